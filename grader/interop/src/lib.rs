//! Tests our servers as real processes, and shows that they speak the official clients' protocol.
//!
//! The `.proto` files of this course are our own, so only a test can keep them in step with TiKV's.
//! A wrong field number causes no error: the other side skips the field as unknown, and a key
//! arrives empty. This crate contains the comparisons, and `tests/` uses them:
//!
//! - [`schema`] compares the compiled `.proto` files of both sides: names, numbers, types, enum
//!   values and methods. It gives the best explanations, but does not check what the code really
//!   sends.
//! - [`trip`] compares bytes. It sends messages, with each of our fields set in turn ([`fill`]),
//!   through the official client's type and back. A field is lost or fails if the client does not
//!   know it or has another number or type for it. Two swapped fields would come back intact, so
//!   `trip` also compares the names under which each side prints its fields. In the other
//!   direction, it sends the client's messages through our types, including fields that we leave
//!   out.
//! - [`calls`] calls every method of our services with the official client, and checks that each
//!   call reaches the right method.
//!
//! [`process`] runs the real servers for tests and benches, from the programs that [`binary`]
//! finds. [`pd`] asks them about their regions. [`browser`] opens our pages, and [`picture`] draws
//! a cluster's history.
//!
//! The official types come from the crate `official`, in a subfolder. They use older versions of
//! the same libraries (prost 0.12 and tonic 0.10 instead of 0.14), and thus an independent encoder.
//!
//! kvproto has more messages than we do. Nothing here checks that the client needs no others. The
//! tests that run a server with the client check this.

use prost_reflect::DescriptorPool;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::FileDescriptorSet;

pub mod binary;
#[path = "../../play/src/browser.rs"]
pub mod browser;
pub mod calls;
pub mod cluster;
pub mod fill;
pub mod group;
pub mod pair;
pub mod pd;
pub mod picture;
pub mod process;
pub mod refusal;
pub mod schema;
pub mod server;
#[path = "../../sim/base/src/skip.rs"]
pub mod skip;
pub mod trip;
pub mod wait;

/// Compiles the examples in the README.
#[cfg(doctest)]
#[doc = include_str!("../../../README.md")]
struct Readme;

/// The full names of messages and services that the official client does not have. All of them are
/// from a newer kvproto, because kvproto (with raft-rs's `eraftpb`) defines everything that our
/// `.proto` files define, except for the packages in [`FOREIGN`].
pub const ONLY_OURS: &[&str] = &["kvrpcpb.TxnLockNotFound"];

/// Fields of kvproto that the official client does not know yet, each as message and field. They
/// are compared with the Go client's kvproto instead ([`ours_for_go`]), as are all other newer parts.
pub const NEWER_FIELDS: &[(&str, &str)] = &[
    ("BatchGetRequest", "need_commit_ts"),
    ("Context", "cluster_id"),
    ("Context", "request_origin"),
    ("Deadlock", "deadlock_key"),
    ("GetRequest", "need_commit_ts"),
    ("GetResponse", "commit_ts"),
    ("KeyError", "txn_lock_not_found"),
    ("KvPair", "commit_ts"),
    ("RawCASRequest", "delete"),
    ("StoreStats", "is_stopping"),
    ("TxnHeartBeatRequest", "min_commit_ts"),
];

/// Enums of kvproto that the official client does not know yet.
const NEWER_ENUMS: &[&str] = &["RequestOrigin"];

/// Enum values of kvproto that the official client does not know yet, each as enum and value.
const NEWER_VALUES: &[(&str, &str)] = &[("Op", "SharedLock"), ("Op", "SharedPessimisticLock")];

/// Packages that etcd and gRPC define. The official Rust client does not have them.
/// `clients/wire/foreign.rs` compares them with bytes from the original libraries.
pub const FOREIGN: &[&str] = &["etcdserverpb", "grpc.health.v1", "mvccpb"];

/// The package, messages and fields that only our servers exchange. No client sends or reads them.
const OWN_PACKAGE: &str = "schedulerpb";
const OWN_MESSAGES: &[&str] = &["CommittedEntry"];
const OWN_FIELDS: &[(&str, &str)] = &[
    ("SplitRequest", "is_raw"),
    ("StoreStats", "unsplittable_region"),
    ("GetMembersResponse", "inactive_members"),
    ("GetMembersResponse", "overridden_settings"),
    ("StoreStats", "is_short_of_space"),
    ("StoreStats", "reserve"),
    ("StoreStats", "is_overloaded"),
    ("StoreStats", "unreached_store"),
    ("StoreStats", "lagging_store"),
    ("StoreStats", "clock"),
    ("StoreStats", "clock_error_seconds"),
    ("StoreHeartbeatResponse", "clocks"),
    ("RaftMessage", "committed_entry"),
    ("RegionHeartbeatRequest", "asking_peer"),
    ("RegionHeartbeatResponse", "known_region"),
];

/// Our file with the calls for garbage collection that the official Rust client does not know yet.
/// `clients/wire/foreign.rs` compares its messages with bytes from kvproto's own definitions.
pub const NEWER_FILE: &str = "pdpb/gc_state.proto";

/// All our files whose messages that client does not know yet.
const NEWER_FILES: &[&str] =
    &[NEWER_FILE, "pdpb/query.proto", "kvrpcpb/pipelined.proto", "meta_storagepb.proto"];

/// Returns the descriptors of our `.proto` files, without the [`FOREIGN`] packages and without
/// everything that is newer than the official Rust client.
pub fn ours() -> DescriptorPool {
    let mut set = without(NEWER_FILES, NEWER_FIELDS);
    for file in &mut set.file {
        file.enum_type.retain(|kind| !NEWER_ENUMS.contains(&kind.name()));
        for kind in &mut file.enum_type {
            let name = kind.name().to_owned();
            kind.value.retain(|value| !NEWER_VALUES.contains(&(name.as_str(), value.name())));
        }
    }
    DescriptorPool::from_file_descriptor_set(set).expect("no other package uses them")
}

/// Works like [`ours`], for the Go client. It lacks only what its development branch has added.
pub fn ours_for_go() -> DescriptorPool {
    let fields = [("KeyError", "txn_lock_not_found"), ("RawCASRequest", "delete")];
    let set = without(&[NEWER_FILE], &fields);
    DescriptorPool::from_file_descriptor_set(set).expect("no other package uses them")
}

/// Returns our descriptors without the [`FOREIGN`] packages, our own parts, these fields, and the
/// messages of these files with their uses.
fn without(files: &[&str], fields: &[(&str, &str)]) -> FileDescriptorSet {
    let mut set =
        FileDescriptorSet::decode(proto::FILE_DESCRIPTOR_SET).expect("the build has checked it");
    set.file.retain(|file| !FOREIGN.contains(&file.package()) && file.package() != OWN_PACKAGE);
    let fields = [fields, OWN_FIELDS].concat();
    let mut gone = Vec::new();
    for file in set.file.iter_mut().filter(|file| files.contains(&file.name())) {
        let messages = std::mem::take(&mut file.message_type);
        gone.extend(messages.iter().map(|m| format!(".{}.{}", file.package(), m.name())));
    }
    let is_gone = |message: &str| gone.iter().any(|name| name == message);
    for file in &mut set.file {
        for service in &mut file.service {
            service.method.retain(|method| !is_gone(method.input_type()));
        }
        file.service.retain(|service| !service.method.is_empty());
        file.message_type.retain(|message| !OWN_MESSAGES.contains(&message.name()));
        for message in &mut file.message_type {
            let name = message.name().to_owned();
            message.field.retain(|field| !fields.contains(&(name.as_str(), field.name())));
            for nested in &mut message.nested_type {
                nested.field.retain(|field| !is_gone(field.type_name()));
            }
        }
    }
    set
}

/// Returns the descriptors of the official client's `.proto` files.
pub fn official() -> DescriptorPool {
    DescriptorPool::decode(official::FILE_DESCRIPTOR_SET).expect("the build has checked it")
}
