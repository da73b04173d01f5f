//! A map that remembers.

#![allow(dead_code, unused_imports)] // until the holes are written

mod hole;
#[allow(unused_imports)]
pub(crate) use hole::hole;

/// The map.
#[derive(Default)]
pub struct Store {
}

impl Store {
    /// Stores a pair. You will need a field.
    pub fn put(&mut self, key: &str, value: &str) {
        crate::hole("1.put", (self, key, value))
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<String> {
        crate::hole("1.get", (self, key))
    }

    /// All keys, in order.
    pub fn scan(&self) -> Vec<String> {
        Vec::new()
    }

    /// How many pairs there are.
    pub fn len(&self) -> usize {
        crate::hole("1.put", (self,))
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
