//! Instructions for replacing a store that has lost data.
//!
//! A store without its log has forgotten its votes and the entries that it acknowledged. With its
//! old id, it could help to elect a leader that lacks committed entries. So it must never return,
//! neither empty nor from an older copy. The other stores have its data, and the scheduler copies
//! it to a new store.

use std::path::Path;

use raftkv::Error;

use super::identity;

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Returns the command that removes a store permanently.
pub(super) fn removal(store: &str) -> String {
    format!("curl -X POST http://STATUS-ADDR/stores/{store}/remove (the scheduler's `status-addr`)")
}

/// Adds the next step to an error of the store in `data`.
pub(super) fn advise(data: &Path, error: Error) -> AnyError {
    match error {
        error @ Error::Corrupt(_) => {
            let known = identity::read(data).ok().flatten().and_then(|known| known.store);
            let id = known.map_or("ID".into(), |store| store.id.to_string());
            let removal = removal(&id);
            format!(
                "{error}. To replace it, start a new store with an empty `data` and another `addr`, then \
                 remove this one: {removal}"
            )
            .into()
        }
        Error::WrongStore { found, wanted } => format!(
            "{} contains files of two stores: `identity` is that of store {wanted}, and `store` that of store {found}. Put the \
             `identity` of store {found} back",
            data.display()
        )
        .into(),
        other => other.into(),
    }
}
