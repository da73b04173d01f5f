//! Workarounds for the mistakes of official clients.
//!
//! Nothing here is a lesson, and no hole depends on it. Each case changes or refuses a request
//! before the ordinary handler sees it, or changes that handler's answer. A store recognizes a client
//! by its user agent, whatever its version, because forks and later builds inherit a mistake. Any
//! other client gets the ordinary answer, unless the table says "any". `handlers.rs` makes that choice
//! for each call.
//!
//! | client | its mistake | the store | file |
//! |---|---|---|---|
//! | any | resolves a lock by the status of another key | asks the lock's own primary | `own_primary.rs` |
//! | Rust 0.4.0 | rolls back after a commit that may have succeeded | begins at the primary | `own_primary.rs` |
//! | Go | decides an async commit that its owner may roll back | lets the primary decide first | `own_primary.rs` |
//! | any | asks at a primary that the owner has abandoned | decides nothing there | `abandoned_primary.rs` |
//! | Rust 0.4.0, Python 0.0.4 | does not notice that its lock was removed | leaves a record | `lost_locks.rs` |
//! | Rust 0.4.0, Python 0.0.4 | reports the rollback of a committed transaction | asks its primary | `pessimistic_rollback.rs` |
//! | Rust 0.4.0, Python 0.0.4 | locks a key after reading it without a lock | reports a conflict | `blind_locks.rs` |
//! | Rust 0.4.0, Python 0.0.4 | commits twice, at two timestamps | commits the secondaries first | `second_commit.rs` |
//! | any | deletes records that other locks need | removes only the values | `deletion.rs` |
//! | Go | writes a key without a check for conflicts | commits above its last version | `unchecked_keys.rs` |
//! | Rust 0.4.0 | reports `txn_not_found` to its user | waits for the primary itself | `status.rs` |
//! | Rust 0.4.0 | its `gc` overlooks a missing secondary | lets it ask again | `status.rs` |
//! | Rust 0.4.0, Python 0.0.4 | commits a key that it only checks | locks that key | `checked_keys.rs` |
//! | Rust 0.3.0 | sends a reverse scan to only one region | refuses it | `requests.rs` |
//! | Java 3.3.5 | sends a request to another store than it names | serves or redirects it | `java.rs` |
//! | Go c3b50791b9fb, Java 3.3.5 | overlooks an error | repeats it in another field | `overlooked.rs` |
//!
//! The last case needs no recognition: the error also stays where TiKV puts it. Raw calls have
//! cases of that kind, too. They are in project 1, and `docs/src/errors.md` lists them.
//!
//! Each case names the test that shows the mistake, in `grader/interop/tests/clients` or in
//! `grader/oracle/tests/clients/stories`. When a new release of a client passes that test without the
//! case, it does not need to be recognized.
//!
//! Mistakes that no answer can prevent are listed in `docs/src/clients.md`.

mod abandoned_primary;
mod blind_locks;
mod checked_keys;
mod deletion;
mod handlers;
#[cfg(feature = "server")]
mod java;
mod lost_locks;
#[cfg(feature = "server")]
mod overlooked;
mod own_primary;
mod pessimistic_rollback;
mod prewrite;
#[cfg(feature = "server")]
mod requests;
mod second_commit;
mod status;
mod unchecked_keys;

#[cfg(feature = "server")]
pub(crate) use deletion::call_again;
pub use handlers::{Caller, Handlers, Workarounds};
#[cfg(feature = "server")]
pub(crate) use java::{StoreRequest, guide_java};
#[cfg(feature = "server")]
pub(crate) use overlooked::repeat_error;
