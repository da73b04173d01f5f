//! The node's own random numbers (SplitMix64), which are good enough for timeouts. The same seed
//! gives the same numbers on every machine. Do not use them for secrets.

/// A random number generator. Its whole state is one number.
#[derive(Debug, Clone)]
pub(crate) struct Rng(u64);

impl Rng {
    /// Creates a generator. The id is mixed into the seed, so nodes with the same seed draw
    /// different numbers.
    pub(crate) fn new(seed: u64, id: u64) -> Self {
        Rng(seed ^ id.wrapping_mul(0xD6E8_FEB8_6659_FD93))
    }

    /// Returns a number below `bound`, which must not be 0.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        // The remainder has a small bias, which does not matter for timeouts.
        (z ^ (z >> 31)) % bound
    }
}
