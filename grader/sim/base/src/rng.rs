//! The only source of randomness: a seeded ChaCha8 stream, the same on every machine and release.
//!
//! All random numbers of a run come from here, so a seed describes the run completely. Independent
//! parts have streams of their own ([`Rng::fork`]). So an additional draw in one part does not
//! change the others.

use std::hash::Hasher as _;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

/// A seeded random number generator.
#[derive(Debug)]
pub struct Rng(ChaCha8Rng);

impl Clone for Rng {
    fn clone(&self) -> Self {
        Rng(ChaCha8Rng::deserialize_state(&self.0.serialize_state()))
    }
}

impl Rng {
    /// Creates the generator for a seed.
    pub fn new(seed: u64) -> Self {
        Rng(ChaCha8Rng::seed_from_u64(seed))
    }

    /// Creates a separate generator for the part called `name`. It depends only on the seed and the
    /// name, not on earlier draws.
    #[must_use]
    pub fn fork(seed: u64, name: &str) -> Self {
        let mut hash = fnv::FnvHasher::default();
        hash.write(name.as_bytes());
        Rng(ChaCha8Rng::seed_from_u64(seed ^ hash.finish()))
    }

    /// Returns a number in `0..bound`, or 0 if `bound` is 0.
    pub fn below(&mut self, bound: usize) -> usize {
        if bound == 0 { 0 } else { self.0.random_range(0..bound) }
    }

    /// Returns true with a probability of `percent`.
    pub fn chance(&mut self, percent: u32) -> bool {
        self.0.random_range(0..100) < percent
    }

    /// Returns a random 64-bit number.
    pub fn next_u64(&mut self) -> u64 {
        self.0.random()
    }

    /// Returns `len` random bytes.
    pub fn bytes(&mut self, len: usize) -> Vec<u8> {
        (0..len).map(|_| self.0.random()).collect()
    }

    /// Returns one of `items`.
    ///
    /// # Panics
    /// If `items` is empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        assert!(!items.is_empty(), "pick needs at least one item");
        &items[self.below(items.len())]
    }
}

/// Random numbers that belong to one event of a run. They depend on the event's name (such as a
/// node and a time), not on earlier draws.
///
/// The world uses these, so that an operation or a fault can be removed from a plan without a
/// change to unrelated events. This makes it possible to shrink a failing plan. The generator is
/// SplitMix64.
#[derive(Debug, Clone)]
pub struct Draw(u64);

impl Draw {
    /// Creates the generator with this state.
    pub fn new(state: u64) -> Self {
        Draw(state)
    }

    /// Creates the draws of the event that `what` and `names` identify.
    pub fn of(seed: u64, what: &str, names: &[u64]) -> Self {
        let mut hash = crate::cluster::digest::Hasher::default();
        hash.number(seed);
        hash.bytes(what.as_bytes());
        for name in names {
            hash.number(*name);
        }
        Draw(hash.finish())
    }

    /// Returns a random 64-bit number.
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a number between `low` and `high`, both included.
    pub fn between(&mut self, (low, high): (u64, u64)) -> u64 {
        low + self.number() % (high.saturating_sub(low).saturating_add(1))
    }

    /// Returns true with a probability of `percent`.
    pub fn chance(&mut self, percent: u32) -> bool {
        self.number() % 100 < u64::from(percent)
    }
}
