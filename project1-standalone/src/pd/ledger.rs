//! PD's durable data: a few numbers, and the services that hold back the safe point of garbage
//! collection.

use std::sync::Arc;

use proto::kvrpcpb::Context;

use crate::engine::CF_DEFAULT;
use crate::keys::PD_PREFIX;
use crate::storage::StorageReader;
use crate::{Error, Modify, Result, Storage};

/// A number that survives a restart of PD.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Entry {
    /// The cluster's id, chosen when the data directory was new.
    ClusterId,
    /// The bound of [`Tso`](super::Tso), in milliseconds.
    TsoBound,
    /// The safe point of garbage collection.
    GcSafePoint,
    /// The safe point of transactions.
    TxnSafePoint,
}

impl Entry {
    fn name(self) -> &'static str {
        match self {
            Entry::ClusterId => "cluster_id",
            Entry::TsoBound => "tso_bound",
            Entry::GcSafePoint => "gc_safe_point",
            Entry::TxnSafePoint => "txn_safe_point",
        }
    }
}

fn key(name: &str) -> Vec<u8> {
    [&[PD_PREFIX], name.as_bytes()].concat()
}

/// PD's data in the storage, under its own key prefix.
pub struct Ledger<S> {
    storage: Arc<S>,
}

impl<S: Storage> Ledger<S> {
    /// Creates a ledger in `storage`.
    pub fn new(storage: Arc<S>) -> Self {
        Ledger { storage }
    }

    /// Returns the number, or 0 if it was never saved.
    ///
    /// # Errors
    /// Any error of the storage, and [`Error::Corrupt`] if the value does not have 8 bytes.
    pub async fn load(&self, entry: Entry) -> Result<u64> {
        let name = entry.name();
        let Some(bytes) = self.load_bytes(name).await? else { return Ok(0) };
        let bytes = <[u8; 8]>::try_from(&bytes[..]).map_err(|_| Error::Corrupt {
            file: "that was open".into(),
            what: format!("{name} has {} bytes instead of 8", bytes.len()),
        })?;
        Ok(u64::from_be_bytes(bytes))
    }

    /// Saves the number. It is durable when this returns.
    ///
    /// # Errors
    /// Any error of the storage.
    pub async fn save(&self, entry: Entry, number: u64) -> Result<()> {
        self.save_bytes(entry.name(), number.to_be_bytes().to_vec()).await
    }

    /// Returns the bytes of a record, or `None` if it was never saved.
    ///
    /// # Errors
    /// Any error of the storage.
    pub(super) async fn load_bytes(&self, name: &str) -> Result<Option<Vec<u8>>> {
        let reader = self.storage.reader(&Context::default()).await?;
        reader.get_cf(CF_DEFAULT, &key(name))
    }

    /// Saves the bytes of a record. They are durable when this returns.
    ///
    /// # Errors
    /// Any error of the storage.
    pub(super) async fn save_bytes(&self, name: &str, value: Vec<u8>) -> Result<()> {
        let put = Modify::Put { cf: CF_DEFAULT, key: key(name), value };
        self.storage.write(&Context::default(), vec![put]).await
    }

    /// Returns the cluster's id. If there is none yet, saves `fresh` as the id.
    ///
    /// A client remembers the first id that it sees. So after the restart of a server with its data
    /// in memory, old clients notice that this is another cluster.
    ///
    /// # Errors
    /// See [`Ledger::load`] and [`Ledger::save`].
    pub async fn cluster_id(&self, fresh: u64) -> Result<u64> {
        let known = self.load(Entry::ClusterId).await?;
        if known != 0 {
            return Ok(known);
        }
        self.save(Entry::ClusterId, fresh).await?;
        Ok(fresh)
    }
}
