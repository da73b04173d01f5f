//! A batch of writes, collected first and then committed at once.

use redb::WriteTransaction;

use super::long_values::LongWrites;
use super::table::{self, Change};
use super::{CF_DEFAULT, CfName, definition, open};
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

impl Op {
    /// Returns the key, or `None` for a range.
    fn key(&self) -> Option<&[u8]> {
        match self {
            Op::Put { key, .. } | Op::Delete { key } => Some(key),
            Op::DeleteRange { .. } => None,
        }
    }

    fn as_change(&self) -> Change<'_> {
        match self {
            Op::Put { key, value } => Change::Put { key, value },
            Op::Delete { key } => Change::Delete { key },
            Op::DeleteRange { range } => Change::DeleteRange { range },
        }
    }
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

    /// Sorts the writes by key, and drops those that a later one replaces. The batch has the same
    /// effect, but commits faster. No write moves past the removal of a range. [`Self::bytes`]
    /// still counts the dropped writes.
    pub fn simplify(&mut self) {
        for run in self.ops.split_mut(|(_, op)| op.key().is_none()) {
            // The sort is stable, so the last write of each key comes first and stays.
            run.reverse();
            run.sort_by(|a, b| (a.1.key(), a.0).cmp(&(b.1.key(), b.0)));
        }
        self.ops.dedup_by(|a, b| a.1.key().is_some() && (a.1.key(), a.0) == (b.1.key(), b.0));
    }

    /// Returns the keys and values that the batch sets.
    pub(super) fn puts(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.ops.iter().filter_map(|(_, op)| match op {
            Op::Put { key, value } => Some((&key[..], &value[..])),
            Op::Delete { .. } | Op::DeleteRange { .. } => None,
        })
    }

    /// Writes the batch. With `min_long_bytes`, such values go to the table of long values.
    pub(super) fn apply(
        &self,
        transaction: &WriteTransaction,
        cfs: &[CfName],
        min_long_bytes: Option<usize>,
    ) -> Result<()> {
        let failed = |e: redb::Error| open::storage_error("apply a batch", e);
        // Check all names before any change, so that an unknown one does not leave half a batch.
        if let Some((cf, _)) = self.ops.iter().find(|(cf, _)| !cfs.contains(cf)) {
            return Err(Error::UnknownCf((*cf).to_owned()));
        }
        let mut long = min_long_bytes.map(|min| LongWrites::new(transaction, min));
        // redb cannot open a table twice at the same time, and each opening costs a look-up. So
        // open each table once and filter the operations. Their order matters only within a column
        // family.
        for &cf in cfs {
            let ops = self.ops.iter().filter(|(of, _)| *of == cf);
            let changes: Vec<Change> = ops.map(|(_, op)| op.as_change()).collect();
            if changes.is_empty() {
                continue;
            }
            let mut table = transaction.open_table(definition(cf)).map_err(|e| failed(e.into()))?;
            let long = long.as_mut().filter(|_| cf == CF_DEFAULT);
            table::write(&mut table, &changes, long).map_err(failed)?;
        }
        long.map_or(Ok(()), LongWrites::finish).map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{DATA_CFS, Durability, Engine, Options};

    #[test]
    fn a_simplified_batch_has_the_same_effect() {
        let engines = [(); 2].map(|()| Engine::in_memory(&Options::default()).unwrap());
        let mut state = 1_u64;
        let mut below = |n: u8| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            state.to_be_bytes()[0] % n
        };
        for _ in 0..200 {
            let mut batch = WriteBatch::new();
            for value in 0..60_u8 {
                let (cf, key) = (DATA_CFS[usize::from(below(2))], below(4));
                match below(10) {
                    0 => batch.delete_range(cf, KeyRange { start: vec![key], end: vec![key + 2] }),
                    1..4 => batch.delete(cf, [key]),
                    _ => batch.put(cf, [key], [value]),
                }
            }
            engines[0].write(&batch, Durability::None).unwrap();
            batch.simplify();
            assert!(batch.len() < 60);
            engines[1].write(&batch, Durability::None).unwrap();
            let [plain, simplified] = engines.each_ref().map(|engine| {
                let view = engine.snapshot().unwrap();
                DATA_CFS.map(|cf| [0, 1, 2, 3].map(|key| view.get(cf, &[key]).unwrap()))
            });
            assert_eq!(plain, simplified);
        }
    }
}
