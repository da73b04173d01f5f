//! A redb database without our engine.

use redb::{Database, Durability, ReadOnlyTable, ReadableDatabase as _, TableDefinition};
use standalone::engine::CF_DEFAULT;
use tempfile::TempDir;

/// The size of the cache in bytes.
pub const CACHE: usize = 64 << 20;

const TABLE: TableDefinition<&[u8], &[u8]> = TableDefinition::new(CF_DEFAULT);

/// A database with one table.
pub struct Bare(Database);

impl Bare {
    pub fn create(dir: &TempDir) -> Bare {
        let path = dir.path().join("bare.redb");
        Bare(Database::builder().set_cache_size(CACHE).create(path).expect("a new file"))
    }

    pub fn write(&self, pairs: &[(Vec<u8>, Vec<u8>)], durability: Durability) {
        let mut transaction = self.0.begin_write().unwrap();
        transaction.set_durability(durability).unwrap();
        {
            let mut table = transaction.open_table(TABLE).unwrap();
            for (key, value) in pairs {
                table.insert(&key[..], &value[..]).unwrap();
            }
        }
        transaction.commit().unwrap();
    }

    /// Returns the table as of the last commit.
    pub fn snapshot(&self) -> ReadOnlyTable<&'static [u8], &'static [u8]> {
        self.0.begin_read().unwrap().open_table(TABLE).unwrap()
    }
}
