//! An administrator removes a copy or a store, just after a store has died.

use interop::binary::ctl;
use interop::cluster::Cluster;
use interop::pd::Pd;
use interop::wait::until;
use tokio::task::block_in_place;

struct Scene {
    cluster: Cluster,
    pd: Pd,
    region: String,
}

impl Scene {
    /// Starts three stores. The first one leads.
    async fn start() -> Scene {
        let mut config = tempfile::NamedTempFile::new().unwrap();
        std::io::Write::write_all(&mut config, b"[schedule]\nleader-schedule-limit = 0\n").unwrap();
        let cluster = Cluster::tinykv(3, &["--config", config.path().to_str().unwrap()], &[]);
        let pd = Pd::connect(&cluster.pd()[0]).await;
        pd.wait_for_replicas(3).await;
        let mut scene = Scene { cluster, pd, region: String::new() };
        until("health", async || scene.run(&["health"]).ok()).await;
        scene.region = scene.pd.region(b"key").await.unwrap().region.unwrap().id.to_string();
        scene
    }

    /// Returns the output of a command of `ctl`, or its errors.
    fn run(&self, words: &[&str]) -> Result<String, String> {
        let (pd, pages) = (&self.cluster.pd()[0], self.cluster.scheduler_pages());
        let output = block_in_place(|| ctl(pd, pages, words));
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }

    fn id_of(&self, store: usize) -> String {
        self.cluster.store(store).field("id").expect("a store prints its id").to_owned()
    }

    fn remove_peer(&self, store: &str) -> Result<String, String> {
        self.run(&["remove-peer", &self.region, store])
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_healthy_copy_is_not_removed_just_after_another_store_has_died() {
    let mut scene = Scene::start().await;
    let (healthy, dead) = (scene.id_of(1), scene.id_of(2));
    scene.cluster.kill(2);
    let refusal = scene.remove_peer(&healthy).unwrap_err();
    assert!(refusal.contains("no working majority"), "{refusal}");
    scene.remove_peer(&dead).unwrap();
    until("a put", async || scene.run(&["put", "key", "v"]).ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_is_removed_while_all_stores_run() {
    let scene = Scene::start().await;
    let version = async || scene.pd.region(b"key").await?.region?.region_epoch;
    let before = version().await.unwrap().conf_ver;
    scene.remove_peer(&scene.id_of(1)).unwrap();
    until("the removal", async || version().await.filter(|now| now.conf_ver > before)).await;
}

/// Otherwise its replacement would get a vote beside the dead voter.
#[tokio::test(flavor = "multi_thread")]
async fn the_removal_of_a_store_begins_only_when_its_death_is_known() {
    let mut scene = Scene::start().await;
    let dead = scene.id_of(2);
    scene.run(&["put", "key", "v"]).unwrap();
    scene.cluster.kill(2);
    scene.run(&["remove-store", &dead]).unwrap();
    let down = scene.pd.region(b"key").await.unwrap().down_peers;
    let down: Vec<_> = down.iter().map(|it| it.peer.unwrap().store_id.to_string()).collect();
    assert_eq!(down, [dead]);
}
