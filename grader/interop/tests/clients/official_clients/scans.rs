//! A raw scan of the Rust or Python client is whole, or an error.

use interop::pd::endpoint;
use interop::wait::until;
use proto::kvrpcpb::RawScanRequest;
use proto::tikvpb::tikv_client::TikvClient;
use standalone::server::Pairs;
use standalone::server::net::OWN_AGENT;
use tikv_client::{Key, RawClient};
use tonic::{Code, Status};

use super::caller::Caller;
use super::still::StillCluster;

/// Starts a cluster with the regions of `a`, `m`, `q` and `x`, on three stores.
async fn four_regions() -> StillCluster {
    let cluster = StillCluster::start().await;
    cluster.split_at_each(&["m", "q", "x"]).await;
    for (key, store) in [("a", 0), ("m", 1), ("q", 2), ("x", 0)] {
        cluster.lead(key, store).await;
    }
    cluster
}

async fn write(client: &RawClient, keys: &[String]) {
    client.batch_put(keys.iter().map(|key| (key.clone(), "v"))).await.unwrap();
}

/// Sends a scan without an end to the first region, and returns the number of pairs.
async fn open_scan(
    cluster: &StillCluster,
    agent: Option<&str>,
    limit: u32,
) -> Result<usize, Status> {
    until("a response without a region error", async || {
        let (address, context) = cluster.route("a").await;
        let mut endpoint = endpoint(&address);
        if let Some(agent) = agent {
            endpoint = endpoint.user_agent(agent).unwrap();
        }
        let scan = RawScanRequest { context: Some(context), limit, ..Default::default() };
        match TikvClient::new(endpoint.connect_lazy()).raw_scan(scan).await {
            Ok(answer) if answer.get_ref().region_error.is_some() => None,
            answer => Some(answer.map(|answer| answer.into_inner().kvs.len())),
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_without_an_end_has_each_pair_once() {
    let cluster = four_regions().await;
    let client = cluster.raw_client().await;
    // The second region has more than one portion, and the third is empty.
    let many = (0..Pairs::PORTION + 7).map(|n| format!("m{n:05}"));
    let few = |keys: [&str; 2]| keys.map(String::from);
    let keys: Vec<String> =
        few(["a", "b"]).into_iter().chain(many).chain(few(["y", "z"])).collect();
    write(&client, &keys).await;
    let count = u32::try_from(keys.len()).unwrap();
    for limit in [1, 2, 3, 2 + Pairs::PORTION, count - 1, count, count + 1] {
        // A store on a busy machine may give up on another one.
        let scan = async || client.scan_keys("a".to_owned().., limit).await.ok();
        let found = until("a scan", scan).await;
        let wanted = keys.iter().take(limit as usize).map(|key| Key::from(key.clone()));
        assert!(found.iter().cloned().eq(wanted), "{} keys with the limit {limit}", found.len());
    }
    let bounded = client.scan_keys("a".to_owned().."zz".to_owned(), count + 1).await.unwrap();
    assert_eq!(bounded.len(), keys.len());

    // A client that goes on by itself must not get the other regions' pairs.
    for agent in [OWN_AGENT, "grpc-go/1.64.0"] {
        assert_eq!(open_scan(&cluster, Some(agent), 9).await.unwrap(), 2, "{agent}");
    }
    let refusal = open_scan(&cluster, None, 9).await.unwrap_err();
    assert_eq!(refusal.code(), Code::InvalidArgument, "{refusal}");
    assert_eq!(open_scan(&cluster, None, 2).await.unwrap(), 2, "this scan ends in its region");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_without_an_end_fails_if_it_cannot_find_the_other_regions() {
    let mut cluster = four_regions().await;
    let client = cluster.raw_client().await;
    write(&client, &["a", "z"].map(String::from)).await;
    cluster.kill_scheduler();
    let error = client.scan("a".to_owned().., 9).await.unwrap_err().to_string();
    assert!(error.contains("a region of the scan cannot be read"), "{error}");
    assert_eq!(client.scan("a".to_owned().., 1).await.unwrap().len(), 1);
    assert_eq!(
        client.scan("x0".to_owned().., 9).await.unwrap().len(),
        1,
        "this is the last region"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn python_gets_each_pair_once_from_outdated_regions() {
    let cluster = StillCluster::start().await;
    cluster.split("m").await;
    let Some(mut python) = Caller::python(cluster.pd_addr()).await else { return };
    for line in ["raw-put a1 g1 low", "raw-put n1 x1 high"] {
        python.call(line).await.unwrap();
    }
    for (split_key, store) in [("c", 1), ("p", 2), ("h", 0)] {
        cluster.split(split_key).await;
        cluster.lead(split_key, store).await;
        for (range, values) in [
            ("a z", "low low high high"),
            ("a NONE", "low low high high"),
            ("b o", "low high"),
            ("a g", "low"),
        ] {
            let line = format!("raw-scan {range}");
            let found = until("a scan", async || python.call(&line).await.ok()).await;
            assert_eq!(found, values, "{range}, after the split at {split_key}");
        }
    }
}
