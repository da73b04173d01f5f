//! Workarounds for the official Rust client, and for the Python package that wraps an older version
//! of it. You can skip them: no hole depends on them.
//!
//! Both clients take some failures for successes. TiKV leaves that to the user. Our servers avoid the
//! answers that cause it, so that a call has a right result or an error. Other clients get TiKV's
//! answers. Project 4 has more workarounds, for transactions.
//!
//! | client | its mistake | the server | file |
//! |---|---|---|---|
//! | Python | takes a raw scan's region error for an empty region, and never looks that region up again | fetches the pairs itself | `scans.rs` |
//! | Rust | ends a raw scan without an end key after one region | adds the other regions' pairs | `scans.rs` |
//! | both | skips the keys of a commit or a batch if PD knows no region, and reports success | names a stand-in | `lookups.rs` |
//! | Python | does the same if the region has no leader, or its store refuses the connection | names a stand-in | `lookups.rs` |
//! | both | follows a hint to a store that refuses the connection, and keeps that leader | drops the hint | `hints.rs` |
//!
//! [`Sender`] recognizes the clients. [`Remote`] calls other stores, which it finds in a
//! [`Directory`]. [`Probes`] tell whether a store is alive. A server with one store needs only the first.
//!
//! Left out: a store may die after it was tested and before Python's first connection to it. And no
//! server can help a client that cannot reach a store, or whose member of PD is dead.
//! `docs/src/clients.md` describes these cases.
//!
//! The tests are in `grader/interop/tests/clients/official_clients`: `outages` and `scans.rs`.

mod hints;
mod lookups;
mod probes;
mod remote;
mod scans;
mod sender;

pub use hints::with_checked_hints;
pub use lookups::with_stand_in;
pub use probes::Probes;
pub use remote::{Directory, Remote};
pub use sender::Sender;
