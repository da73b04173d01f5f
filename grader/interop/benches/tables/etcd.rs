//! Starts three etcd processes, and makes the same calls to them as to our stores.

use std::process::Command;

use interop::group::addresses;
use interop::process::Process;
use tempfile::TempDir;
use tonic::transport::Channel;

use super::measure::{Calls, Connection, READ_KEYS, Reader, connect_to_leader, pair};

/// The necessary parts of etcd's API, written by hand. Generating its client would need a compiler
/// for `.proto` files.
pub mod wire {
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct PutRequest {
        #[prost(bytes = "vec", tag = "1")]
        pub key: Vec<u8>,
        #[prost(bytes = "vec", tag = "2")]
        pub value: Vec<u8>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Nothing {}

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct RangeRequest {
        #[prost(bytes = "vec", tag = "1")]
        pub key: Vec<u8>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct RangeResponse {
        #[prost(int64, tag = "4")]
        pub count: i64,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Header {
        #[prost(uint64, tag = "2")]
        pub member_id: u64,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Status {
        #[prost(message, optional, tag = "1")]
        pub header: Option<Header>,
        #[prost(uint64, tag = "4")]
        pub leader: u64,
    }
}

/// A connection to an etcd member.
#[derive(Clone)]
pub struct EtcdConnection(tonic::client::Grpc<Channel>);

impl EtcdConnection {
    /// Creates a client that uses this channel.
    pub fn new(channel: Channel) -> Self {
        EtcdConnection(tonic::client::Grpc::new(channel))
    }

    /// Makes a call, and returns `None` if it fails.
    pub async fn call<Q, A>(&mut self, ask: Q, path: &'static str) -> Option<A>
    where
        Q: prost::Message + Send + Sync + 'static,
        A: prost::Message + Default + Send + Sync + 'static,
    {
        self.0.ready().await.ok()?;
        let path = tonic::codegen::http::uri::PathAndQuery::from_static(path);
        let codec = tonic_prost::ProstCodec::<Q, A>::default();
        let answer = self.0.unary(tonic::Request::new(ask), path, codec).await.ok()?;
        Some(answer.into_inner())
    }
}

impl Calls for EtcdConnection {
    async fn nth(&mut self, n: u64) -> bool {
        let (key, value) = pair(n);
        let put = wire::PutRequest { key, value };
        self.call::<_, wire::Nothing>(put, "/etcdserverpb.KV/Put").await.is_some()
    }
}

impl Calls for Reader<EtcdConnection> {
    async fn nth(&mut self, n: u64) -> bool {
        let get = wire::RangeRequest { key: pair(n % READ_KEYS).0 };
        let found = self.0.call(get, "/etcdserverpb.KV/Range").await;
        found.is_some_and(|found: wire::RangeResponse| found.count == 1)
    }
}

impl Connection for EtcdConnection {
    async fn leads(&mut self) -> bool {
        let path = "/etcdserverpb.Maintenance/Status";
        let status: Option<wire::Status> = self.call(wire::Nothing {}, path).await;
        status.is_some_and(|status| {
            status.leader != 0
                && status.header.is_some_and(|header| header.member_id == status.leader)
        })
    }
}

/// Three etcd processes.
pub struct Etcd {
    /// The name and the version, such as "etcd 3.7.4".
    pub version: String,
    pub addresses: Vec<String>,
    /// The connections to the leader.
    pub connections: Vec<EtcdConnection>,
    _members: Vec<Process>,
    _dir: TempDir,
}

impl Etcd {
    /// Builds etcd, starts three members and waits for a leader. Returns `None` without Go.
    pub async fn start() -> Option<Etcd> {
        let program = &super::clients::go_build("go.etcd.io/etcd/server/v3", "etcd")?;
        let said = Command::new(program).arg("--version").output().expect("it was just built");
        let said = String::from_utf8_lossy(&said.stdout);
        let version = said.lines().next().unwrap_or_default().replace("Version: ", "");
        let dir = TempDir::new().expect("a temporary directory can be created");
        let (clients, peers) = (addresses(3, 2379), addresses(3, 2380));
        let named = |n: usize| format!("n{n}=http://{}", peers[n]);
        let group = (0..3).map(named).collect::<Vec<_>>().join(",");
        let members = (0..3).map(|n| {
            let (client, peer) = (format!("http://{}", clients[n]), format!("http://{}", peers[n]));
            let mut command = Command::new(program);
            command
                .args(["--name", &format!("n{n}"), "--initial-cluster", &group])
                .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
                .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
                .args(["--log-level", "error", "--quota-backend-bytes", "8589934592", "--data-dir"])
                .arg(dir.path().join(n.to_string()));
            let mut member = Process::default();
            member.spawn(&mut command).expect("it has just printed its version");
            member
        });
        let members = members.collect();
        let connections = connect_to_leader(&clients, EtcdConnection::new).await;
        Some(Etcd { version, addresses: clients, connections, _members: members, _dir: dir })
    }
}

/// Returns the words that name the peer in the title of a table.
pub fn beside(etcd: Option<&Etcd>) -> String {
    etcd.map_or("without etcd".into(), |etcd| format!("beside {}", etcd.version))
}
