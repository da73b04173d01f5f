//! Tests the two safe points of garbage collection on each kind of PD, before and after kill -9.

use interop::cluster::Cluster;
use interop::group::Group;
use interop::pd::connect;
use interop::server::Server;
use proto::etcdserverpb::kv_client::KvClient;
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{
    AdvanceGcSafePointRequest, AdvanceTxnSafePointRequest, GetGcSafePointRequest,
    GetGcStateRequest, KeyspaceScope, RequestHeader, ResponseHeader, UpdateGcSafePointRequest,
    UpdateServiceGcSafePointRequest,
};
use standalone::pd::SAFE_POINT_KEY;
use tempfile::TempDir;
use tonic::transport::Channel;

use crate::clients::go_clients::{header, range};

#[derive(Clone)]
struct Pd {
    client: PdClient<Channel>,
    header: Option<RequestHeader>,
    keyspace_scope: Option<KeyspaceScope>,
}

fn accepted(header: Option<ResponseHeader>) -> Result<(), String> {
    header.expect("every answer has a header").error.map_or(Ok(()), |error| Err(error.message))
}

impl Pd {
    async fn at(address: &str) -> Pd {
        let mut client = PdClient::new(connect(address).await);
        let header = header(&mut client).await;
        Pd { client, header, keyspace_scope: Some(KeyspaceScope { keyspace_id: u32::MAX }) }
    }

    /// Returns the transaction safe point, the GC safe point and the held timestamps.
    async fn state(&mut self) -> Result<(u64, u64, Vec<u64>), String> {
        let Pd { header, keyspace_scope, .. } = *self;
        let ask = GetGcStateRequest { header, keyspace_scope, exclude_gc_barriers: false };
        let answer = self.client.get_gc_state(ask).await.unwrap().into_inner();
        accepted(answer.header)?;
        let state = answer.gc_state.unwrap();
        let held = state.gc_barriers.iter().map(|hold| hold.barrier_ts).collect();
        Ok((state.txn_safe_point, state.gc_safe_point, held))
    }

    async fn advance_txn(&mut self, target: u64) -> Result<(u64, u64, String), String> {
        let Pd { header, keyspace_scope, .. } = *self;
        let ask = AdvanceTxnSafePointRequest { header, keyspace_scope, target };
        let answer = self.client.advance_txn_safe_point(ask).await.unwrap().into_inner();
        accepted(answer.header)?;
        Ok((answer.old_txn_safe_point, answer.new_txn_safe_point, answer.blocker_description))
    }

    async fn advance_gc(&mut self, target: u64) -> Result<(u64, u64), String> {
        let Pd { header, keyspace_scope, .. } = *self;
        let ask = AdvanceGcSafePointRequest { header, keyspace_scope, target };
        let answer = self.client.advance_gc_safe_point(ask).await.unwrap().into_inner();
        accepted(answer.header)?;
        Ok((answer.old_gc_safe_point, answer.new_gc_safe_point))
    }

    /// Sets the hold of the service "backup", and returns `min_safe_point`.
    async fn hold(&mut self, safe_point: u64, ttl: i64) -> u64 {
        let (header, service_id) = (self.header, "backup".into());
        let ask = UpdateServiceGcSafePointRequest { header, service_id, ttl, safe_point };
        self.client.update_service_gc_safe_point(ask).await.unwrap().get_ref().min_safe_point
    }
}

async fn before_the_crash(address: &str) {
    let mut pd = Pd::at(address).await;
    assert_eq!(pd.state().await, Ok((0, 0, vec![])));
    assert_eq!(pd.advance_txn(100).await, Ok((0, 100, String::new())));
    let for_stores = pd.client.get_gc_safe_point(GetGcSafePointRequest { header: pd.header }).await;
    assert_eq!(for_stores.unwrap().get_ref().safe_point, 0, "the locks are not resolved yet");
    let in_etcd = range(&mut KvClient::new(connect(address).await), SAFE_POINT_KEY, b"").await;
    assert_eq!(in_etcd[SAFE_POINT_KEY], "100", "older clients must give up, too");

    assert_eq!(pd.hold(99, 600).await, 100, "this hold comes too late");
    assert_eq!(pd.state().await, Ok((100, 0, vec![])));
    assert_eq!(pd.hold(200, 600).await, 200);
    let blocker = "service \"backup\" holds timestamp 200".to_owned();
    assert_eq!(pd.advance_txn(300).await, Ok((100, 200, blocker)));
    assert_eq!(pd.advance_gc(150).await, Ok((0, 150)));
}

async fn after_the_crash(address: &str) {
    let mut pd = Pd::at(address).await;
    assert_eq!(pd.state().await, Ok((200, 150, vec![200])));
    pd.hold(0, 0).await;

    assert!(pd.advance_txn(199).await.unwrap_err().contains("below the current one, 200"));
    assert!(pd.advance_txn(u64::MAX).await.unwrap_err().contains("from the future"));
    assert!(pd.advance_gc(149).await.unwrap_err().contains("below the current one, 150"));
    assert!(pd.advance_gc(201).await.unwrap_err().contains("call AdvanceTxnSafePoint"));
    let keyspace_scope = Some(KeyspaceScope { keyspace_id: 0 });
    let header = Some(RequestHeader { cluster_id: 7, sender_id: 0 });
    for (mut wrong, word) in [
        (Pd { keyspace_scope, ..pd.clone() }, "keyspace 0"),
        (Pd { header, ..pd.clone() }, "cluster"),
    ] {
        assert!(wrong.state().await.unwrap_err().contains(word));
        assert!(wrong.advance_txn(300).await.unwrap_err().contains(word));
        assert!(wrong.advance_gc(200).await.unwrap_err().contains(word));
    }
    assert_eq!(pd.state().await, Ok((200, 150, vec![])), "a refused call changes nothing");

    assert_eq!(pd.advance_gc(200).await, Ok((150, 200)));
    let older_call = UpdateGcSafePointRequest { header: pd.header, safe_point: 400 };
    pd.client.update_gc_safe_point(older_call).await.unwrap();
    assert_eq!(pd.state().await, Ok((400, 400, vec![])), "the older call raises both");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_keeps_both_safe_points() {
    let data = TempDir::new().unwrap();
    let server = Server::on(&data);
    before_the_crash(&server.pd_addr).await;
    server.kill();
    let server = Server::on(&data);
    after_the_crash(&server.pd_addr).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fixed_group_keeps_both_safe_points() {
    let mut group = Group::start(1, &[]);
    before_the_crash(&group.addresses()[0]).await;
    group.kill(0);
    group.revive(0);
    after_the_crash(&group.addresses()[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scheduler_keeps_both_safe_points() {
    let mut cluster = Cluster::start(1, "", &[]);
    before_the_crash(&cluster.pd()[0]).await;
    cluster.kill_scheduler();
    cluster.revive_scheduler();
    after_the_crash(&cluster.pd()[0]).await;
}
