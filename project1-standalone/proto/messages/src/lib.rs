//! The messages of the crate `proto`, which describes them and adds the gRPC services.
//!
//! Raft and the suites use this crate under the name `proto`. It has no features, so cargo compiles
//! them once, whether a command builds the servers or not.

/// Declares packages with the code that prost generates. Lints about style are off,
/// because we cannot change generated code.
macro_rules! package {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        $(package! { $(#[$doc])* $name in stringify!($name) })+
    };
    ($(#[$doc:meta])* $name:ident in $package:expr) => {
        $(#[$doc])*
        #[allow(missing_docs, deprecated, clippy::all, clippy::pedantic)]
        pub mod $name {
            include!(concat!("generated/", $package, ".rs"));
        }
    };
}

package! {
    /// The parts of a cluster: stores, and regions whose replicas (peers) are on the stores.
    metapb,
    /// Region errors: the request went to the wrong place, or came at the wrong time.
    errorpb,
    /// Requests from clients to a store: the raw API, transactions, and tools.
    ///
    /// Every request starts with a [`Context`](kvrpcpb::Context). An answer can report a failure on
    /// three levels: a `region_error` (ask another store), a [`KeyError`](kvrpcpb::KeyError)
    /// (another transaction is in the way), or an `error` text (the request is invalid).
    kvrpcpb,
    /// Raft itself: the messages between the replicas of one group, and their durable state.
    eraftpb,
    /// Commands that are proposed to a region's Raft group: the content of log entries.
    raft_cmdpb,
    /// Messages between stores, and a store's own state on disk.
    raft_serverpb,
    /// Requests from stores and clients to the scheduler (PD, the placement driver).
    pdpb,
    /// Messages between the members of a replicated scheduler. TiKV does not have this package.
    schedulerpb,
    /// Keyspaces: tenants that share one cluster.
    keyspacepb,
    /// PD's registry of further services, which is always empty.
    meta_storagepb,
    /// Waits between pessimistic transactions, for deadlock detection.
    deadlock,
    /// The service of a store, and the messages that pack many calls into one stream.
    tikvpb,
    /// The two etcd calls that Go clients of TiKV make on PD's port.
    etcdserverpb,
    /// Keys and values in etcd.
    mvccpb,
}

package! {
    /// gRPC's health protocol, which tells clients whether a server accepts calls.
    health in "grpc.health.v1"
}

/// All messages and services as an encoded `google.protobuf.FileDescriptorSet`, without comments.
/// Servers estimate a request's memory with it, and tests check every field.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("generated/descriptors.bin");
