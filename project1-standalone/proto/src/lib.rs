//! TiKV's messages and services: the bytes on the wire and on disk.
//!
//! Official TiKV clients talk to the servers of this course, so both must agree on every byte. On
//! the wire, a protobuf message is a list of *field numbers* with values. Names and comments are
//! not sent. So the comments in `proto/` are our own. Every package, message, field number and enum
//! value is the same as in TiKV's `kvproto`. Fields that the four projects do not use are left out,
//! and their numbers are `reserved`. A receiver skips fields that it does not know. The few parts
//! that only our servers exchange are marked "our own".
//!
//! `grader/interop` compares these messages with the official types. The rows of etcd and of health
//! are exceptions: etcd and gRPC define those packages, and the test compares with encoded bytes of
//! the originals.
//!
//! The Rust code is in the folders `generated`. After changing a `.proto` file, renew it with
//! `UPDATE_GENERATED=1 cargo test -p proto-generator`.
//!
//! There is one module per package, from the inside out:
//!
//! | module | content | first used in |
//! |---|---|---|
//! | [`metapb`] | stores, regions, peers, epochs | project 1 |
//! | [`errorpb`] | region errors: the request went to the wrong place | project 1 |
//! | [`kvrpcpb`] | requests from clients to a store, raw and transactional | projects 1, 4 |
//! | [`eraftpb`] | Raft: entries, messages, a node's durable state | project 2 |
//! | [`raft_cmdpb`] | the content of log entries: commands to a region | project 2 |
//! | [`raft_serverpb`] | Raft between stores, and a peer's state on disk | projects 2, 3 |
//! | [`pdpb`], [`keyspacepb`] | requests from stores and clients to the scheduler | project 3 |
//! | [`schedulerpb`] | our own: messages between the members of a scheduler | project 3 |
//! | [`deadlock`] | waits between transactions, for deadlock detection | project 4 |
//! | [`tikvpb`] | the service of a store | projects 1, 3, 4 |
//! | [`etcdserverpb`], [`mvccpb`] | requests from Go clients to the etcd in PD | project 1 |
//! | [`meta_storagepb`] | requests from newer Go clients to PD's registry | project 1 |
//! | [`health`] | gRPC's health protocol | project 1 |
//!
//! The Rust types have some properties that you should know:
//!
//! - Every `bytes` field is a [`bytes::Bytes`], and cloning it copies no data. A message decoded
//!   from a `Bytes` buffer points into that buffer, so a small key can keep a large buffer alive.
//! - A message field is an `Option`. A number or a string that was not sent is 0 or empty, so
//!   "absent" and "zero" look the same. That is why many messages have a `not_found` field next to
//!   the value.
//! - An enum field is an `i32`, because a newer sender may use values that we do not know. Read it
//!   with the accessor of the same name, such as `message.msg_type()`, which returns the first
//!   value for an unknown one. Use `MessageType::try_from` where that would be wrong.
//! - Encoding is deterministic here, because maps are `BTreeMap`s. Protobuf itself does not promise
//!   that.
//!
//! There are two features. `services` adds tonic's clients and servers
//! (`tikvpb::tikv_server::Tikv`, `pdpb::pd_client::PdClient`, ...). Methods that a server leaves
//! out answer UNIMPLEMENTED. Consensus needs only the messages, and without this feature it builds
//! in seconds. `descriptor` adds `FILE_DESCRIPTOR_SET`, the encoded description of all messages.

#[cfg(feature = "services")]
mod unary;

#[cfg(feature = "descriptor")]
pub use proto_messages::FILE_DESCRIPTOR_SET;
pub use proto_messages::{
    deadlock, eraftpb, errorpb, kvrpcpb, metapb, mvccpb, raft_cmdpb, raft_serverpb,
};

/// Declares packages with their messages and the services that tonic generates. Lints about style
/// are off, because we cannot change generated code.
macro_rules! package {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        $(package! { $(#[$doc])* $name in stringify!($name) })+
    };
    ($(#[$doc:meta])* $name:ident in $package:expr) => {
        $(#[$doc])*
        #[allow(missing_docs, deprecated, clippy::all, clippy::pedantic)]
        pub mod $name {
            pub use proto_messages::$name::*;
            #[cfg(feature = "services")]
            include!(concat!("generated/", $package, ".rs"));
        }
    };
}

package! {
    /// Requests from stores and clients to the scheduler (PD, the placement driver).
    pdpb,
    /// Messages between the members of a replicated scheduler. TiKV does not have this package.
    schedulerpb,
    /// Keyspaces: tenants that share one cluster.
    keyspacepb,
    /// PD's registry of further services, which is always empty.
    meta_storagepb,
    /// The service of a store, and the messages that pack many calls into one stream.
    tikvpb,
    /// The two etcd calls that Go clients of TiKV make on PD's port.
    etcdserverpb,
}

package! {
    /// gRPC's health protocol, which tells clients whether a server accepts calls.
    health in "grpc.health.v1"
}
