//! The keys and values of records, and the choice of the next record.

use std::hash::Hasher as _;

use rand::{Rng as _, RngExt as _};
use rand_chacha::ChaCha8Rng;
use rand_distr::{Distribution as _, Zipf};

/// YCSB's constant for the zipfian distribution. A larger value concentrates the requests on fewer
/// records.
const ZIPFIAN_SKEW: f64 = 0.99;

/// Returns the key of the `n`th record. Popular records have adjacent numbers, but their keys are
/// far apart, so they do not all belong to one region.
pub(super) fn key(n: u64) -> Vec<u8> {
    format!("user{:016x}", scramble(n)).into_bytes()
}

/// Hashes a number with FNV-1a, as YCSB does.
fn scramble(n: u64) -> u64 {
    let mut hash = fnv::FnvHasher::default();
    hash.write(&n.to_le_bytes());
    hash.finish()
}

/// Returns a random value, which cannot be compressed.
pub(super) fn value(rng: &mut ChaCha8Rng, bytes: u32) -> Vec<u8> {
    let mut value = vec![0; bytes as usize];
    rng.fill_bytes(&mut value);
    value
}

/// Returns a number below `n`. 0 is the most frequent, 1 is half as frequent, and so on.
pub(super) fn zipfian(rng: &mut ChaCha8Rng, n: u64) -> u64 {
    #[expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, clippy::cast_sign_loss)]
    // A rank is between 1 and n, and n is far below 2^52.
    match Zipf::new(n as f64, ZIPFIAN_SKEW) {
        Ok(zipf) => (zipf.sample(rng) as u64).clamp(1, n) - 1,
        Err(_) => 0,
    }
}

/// Returns a number below `n`. The last one is the most frequent.
pub(super) fn latest(rng: &mut ChaCha8Rng, n: u64) -> u64 {
    n - 1 - zipfian(rng, n)
}

/// Returns a number below `n`. All are equally frequent.
pub(super) fn uniform(rng: &mut ChaCha8Rng, n: u64) -> u64 {
    rng.random_range(0..n)
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng as _;

    use super::*;

    /// Returns how often each of ten records is chosen in 100,000 draws.
    fn counts(draw: fn(&mut ChaCha8Rng, u64) -> u64) -> [u32; 10] {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut counts = [0; 10];
        for _ in 0..100_000 {
            counts[usize::try_from(draw(&mut rng, 10)).expect("below ten")] += 1;
        }
        counts
    }

    #[test]
    fn the_first_record_is_twice_as_popular_as_the_second() {
        let counts = counts(zipfian);
        assert!(counts.is_sorted_by(|a, b| a > b), "{counts:?}");
        // The sum of 1/k^0.99 for k from 1 to 10 is 2.95, so record 0 gets a third of all draws.
        assert!((32_000..36_000).contains(&counts[0]), "{counts:?}");
        assert!((16_000..18_500).contains(&counts[1]), "{counts:?}");
    }

    #[test]
    fn latest_mirrors_zipfian_and_uniform_is_flat() {
        let mut mirrored = counts(latest);
        mirrored.reverse();
        assert_eq!(mirrored, counts(zipfian));
        assert!(counts(uniform).iter().all(|count| (9_500..10_500).contains(count)));
    }

    #[test]
    fn keys_are_all_different() {
        let keys: std::collections::BTreeSet<_> = (0..10_000).map(key).collect();
        assert_eq!(keys.len(), 10_000);
    }
}
