//! A map that remembers.

#![allow(dead_code, unused_imports)] // until the holes are written

mod hole;
#[allow(unused_imports)]
pub(crate) use hole::hole;

/// The map.
#[derive(Default)]
pub struct Store {
    pairs: std::collections::BTreeMap<String, String>,
}

impl Store {
    /// Stores a pair. You will need a field.
    pub fn put(&mut self, key: &str, value: &str) {
        self.pairs.entry(key.into()).or_insert(value.into());
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<String> {
        self.pairs.get(key).cloned()
    }

    /// All keys, in order.
    pub fn scan(&self) -> Vec<String> {
        crate::hole("2.scan", (self,))
    }

    /// How many pairs there are.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
