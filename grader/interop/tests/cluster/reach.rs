//! Addresses that only clients can reach, as behind the mapped ports of containers. Here they lead
//! nowhere, and the tests dial the servers' sockets instead.

use interop::binary::ctl;
use interop::cluster::Cluster;
use interop::pd::{Pd, endpoint};
use interop::wait::until;
use proto::kvrpcpb::{Context, RawScanRequest};
use proto::pdpb::GetGcSafePointRequest;
use proto::pdpb::pd_client::PdClient;
use proto::tikvpb::tikv_client::TikvClient;
use tokio::net::TcpSocket;

/// The user agent of the Python client.
const PYTHON: &str = "tonic/0.10.2";

/// Returns an address that refuses connections while its socket lives.
fn nowhere() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    (socket, address)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_the_scheduler_cannot_dial_is_named_while_it_runs() {
    let (_socket, address) = nowhere();
    let mut cluster = Cluster::tinykv(1, &["--max-replicas", "1"], &["--advertise-addr", &address]);
    let python = endpoint(&cluster.pd()[0]).user_agent(PYTHON).unwrap().connect_lazy();
    let pd = Pd { client: PdClient::new(python), ..Pd::connect(&cluster.pd()[0]).await };
    let store = until("the store", async || Some(pd.stores().await?.first()?.id)).await;
    let is_named = async || Some(pd.region(b"a").await?.leader?.store_id == store);
    for _ in 0..3 {
        until("the store's address", async || is_named().await?.then_some(())).await;
    }
    let warnings = || cluster.scheduler_said().matches("cannot connect to a running store").count();
    until("a warning", async || is_named().await.filter(|_| warnings() > 0)).await;
    assert_eq!(warnings(), 1);
    cluster.kill(0);
    until("the stand-in", async || (!is_named().await?).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduler_does_not_dial_its_own_address() {
    let (_socket, address) = nowhere();
    let collector = ["--gc-interval", "1s", "--gc-life-time", "1s"];
    let flags = [&["--max-replicas", "1", "--advertise-addr", &address], &collector[..]].concat();
    let cluster = Cluster::tinykv(1, &flags, &[]);
    let pd = Pd::connect(&cluster.pd()[0]).await;
    until("a put", async || {
        ctl(&cluster.pd()[0], "", &["put", "key", "v"]).status.success().then_some(())
    })
    .await;

    let region_id = pd.region(b"key").await.unwrap().region.unwrap().id;
    let stand_in = endpoint(&cluster.pd()[0]).user_agent(PYTHON).unwrap().connect_lazy();
    let context = Some(Context { region_id, ..Default::default() });
    let scan = RawScanRequest { context, limit: 10, ..Default::default() };
    let pairs = until("a scan at the stand-in", async || {
        Some(TikvClient::new(stand_in.clone()).raw_scan(scan.clone()).await.ok()?.into_inner().kvs)
    });
    assert_eq!(pairs.await.len(), 1);

    until("a garbage collection", async || {
        let ask = GetGcSafePointRequest { header: Some(pd.header) };
        let answer = pd.client.clone().get_gc_safe_point(ask).await.ok()?;
        (answer.get_ref().safe_point > 0).then_some(())
    })
    .await;
}
