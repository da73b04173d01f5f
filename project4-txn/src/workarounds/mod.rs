//! Workarounds for the mistakes of official clients.
//!
//! Nothing here is a lesson, and no hole depends on it. Each case changes a request before the
//! ordinary handler sees it, or that handler's answer. A store recognizes a client by its user
//! agent. Any other client gets TiKV's answer. The first two cases apply to all programs that use
//! tonic, because forks of the Rust client have other versions of it.
//!
//! | client | its mistake | the store | file |
//! |---|---|---|---|
//! | Rust 0.4.0 | reports `txn_not_found` to its user | waits for the primary itself | `status.rs` |
//! | Rust 0.4.0 | its `gc` overlooks a missing secondary | lets it ask again | `status.rs` |
//! | Rust 0.4.0, Python 0.0.4 | commits a key that it has only checked | locks that key | `requests.rs` |
//! | Java 3.3.5 | keeps the connection to an old leader | does not compare the store | `requests.rs` |
//! | Go c3b50791b9fb, Java 3.3.5 | overlooks an error | repeats it in another field | `overlooked.rs` |
//!
//! The last case needs no recognition: the error also stays where TiKV puts it. Raw calls have
//! cases of that kind, too. They are in project 1, and `docs/src/errors.md` lists them.
//!
//! Each case names the test that shows the mistake, in `grader/interop/tests/clients`. When a new
//! release of a client passes that test without the case, it does not need to be recognized.
//!
//! Mistakes that no answer can prevent are listed in `docs/src/clients.md`.

#[cfg(feature = "server")]
mod overlooked;
#[cfg(feature = "server")]
mod requests;
mod status;

#[cfg(feature = "server")]
pub(crate) use overlooked::repeat_error;
#[cfg(feature = "server")]
pub(crate) use requests::Client;
pub(crate) use status::FirstAsked;
