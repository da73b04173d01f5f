//! A batch of writes, collected first and then committed at once.

use redb::WriteTransaction;

use super::{CfName, definition, open};
use crate::keys::KeyRange;
use crate::{Error, Result};

/// Writes that become visible together. They are applied in the order in which they were added.
#[derive(Debug, Clone, Default)]
pub struct WriteBatch {
    ops: Vec<(CfName, Op)>,
    /// The total length of all keys and values.
    bytes: u64,
}

#[derive(Debug, Clone)]
enum Op {
    Put { key: Vec<u8>, value: Vec<u8> },
    Delete { key: Vec<u8> },
    DeleteRange { range: KeyRange },
}

impl WriteBatch {
    /// Creates an empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets `key` to `value`, and replaces an existing value.
    pub fn put(&mut self, cf: CfName, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) {
        let (key, value) = (key.into(), value.into());
        self.bytes += (key.len() + value.len()) as u64;
        self.ops.push((cf, Op::Put { key, value }));
    }

    /// Removes `key`. The key may be absent.
    pub fn delete(&mut self, cf: CfName, key: impl Into<Vec<u8>>) {
        let key = key.into();
        self.bytes += key.len() as u64;
        self.ops.push((cf, Op::Delete { key }));
    }

    /// Removes every key in `range`. The cost is proportional to the number of removed keys,
    /// because redb has no range tombstones.
    pub fn delete_range(&mut self, cf: CfName, range: KeyRange) {
        self.ops.push((cf, Op::DeleteRange { range }));
    }

    /// Returns true if the batch has no operations.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Returns the number of operations.
    pub fn len(&self) -> usize {
        self.ops.len()
    }

    /// Returns the total length of all keys and values in bytes, which is roughly the memory that
    /// the batch uses.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn apply(&self, transaction: &WriteTransaction, cfs: &[CfName]) -> Result<()> {
        let failed = |e: redb::Error| open::storage_error("apply a batch", e);
        // Check all names before any change, so that an unknown one does not leave half a batch.
        if let Some((cf, _)) = self.ops.iter().find(|(cf, _)| !cfs.contains(cf)) {
            return Err(Error::UnknownCf((*cf).to_owned()));
        }
        // redb cannot open a table twice at the same time, and each opening costs a look-up. So
        // open each table once and filter the operations. Their order matters only within a column
        // family.
        for &cf in cfs {
            let mut ops = self.ops.iter().filter(|(of, _)| *of == cf).peekable();
            if ops.peek().is_none() {
                continue;
            }
            let mut table = transaction.open_table(definition(cf)).map_err(|e| failed(e.into()))?;
            for (_, op) in ops {
                match op {
                    Op::Put { key, value } => {
                        table.insert(&key[..], &value[..]).map_err(|e| failed(e.into()))?;
                    }
                    Op::Delete { key } => {
                        table.remove(&key[..]).map_err(|e| failed(e.into()))?;
                    }
                    Op::DeleteRange { range } if range.is_empty() => {}
                    Op::DeleteRange { range } => {
                        table
                            .retain_in(&range.start[..]..&range.end[..], |_, _| false)
                            .map_err(|e| failed(e.into()))?;
                    }
                }
            }
        }
        Ok(())
    }
}
