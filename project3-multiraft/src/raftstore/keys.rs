//! The keys at which a region can be split.
//!
//! Official raw clients route by the plain key, transactional clients by its memcomparable
//! encoding. Both use the same region map. That works if every boundary is itself an encoding. The
//! cost: raw keys that share their first eight bytes cannot be separated by a split. A cluster that
//! holds only raw keys has no such limit; see `raw_splits`.

use standalone::Error;
use standalone::keys::RAW_PREFIX;
use standalone::raw::MAX_KEY_LEN;

const ENCODING_GROUP_BYTES: usize = 8;

/// The refusal of a transaction in a cluster that holds only raw keys.
pub const NO_TRANSACTIONS: &str = "this cluster was created with --raw-only, so it has no \
     transactions and no timestamps: use a raw client, or create another cluster";

/// Returns the memcomparable encoding of a key, which keeps the order of keys. It consists of
/// groups of eight bytes, each followed by `ff`. The last group is padded with zeros, and followed
/// by `ff` minus the number of these zeros.
pub fn encode(key: &[u8]) -> Vec<u8> {
    let mut encoded =
        Vec::with_capacity((key.len() / ENCODING_GROUP_BYTES + 1) * (ENCODING_GROUP_BYTES + 1));
    for at in 0..=key.len() / ENCODING_GROUP_BYTES {
        let group = &key[at * ENCODING_GROUP_BYTES..key.len().min((at + 1) * ENCODING_GROUP_BYTES)];
        let padding = ENCODING_GROUP_BYTES - group.len();
        encoded.extend_from_slice(group);
        encoded.extend(std::iter::repeat_n(0, padding));
        encoded.push(0xff - u8::try_from(padding).unwrap_or(0));
    }
    encoded
}

/// Returns the complete encoding at the start of these bytes, if there is one.
fn encoding_in(bytes: &[u8]) -> Option<&[u8]> {
    let mut at = 0;
    loop {
        let group = bytes.get(at..=at + ENCODING_GROUP_BYTES)?;
        at += ENCODING_GROUP_BYTES + 1;
        let padding = usize::from(0xff - group[ENCODING_GROUP_BYTES]);
        if padding > ENCODING_GROUP_BYTES
            || group[ENCODING_GROUP_BYTES - padding..ENCODING_GROUP_BYTES]
                .iter()
                .any(|&byte| byte != 0)
        {
            return None;
        }
        if padding > 0 {
            return Some(&bytes[..at]);
        }
    }
}

/// Returns true if a region may begin at this position.
pub fn is_boundary(position: &[u8]) -> bool {
    encoding_in(position).is_some_and(|encoding| encoding.len() == position.len())
}

/// Refuses a position that stands for a key above the limit on keys. Every message about a region
/// carries its boundaries, and regions never merge, so a huge one would do harm for good.
///
/// # Errors
/// [`Error::KeyTooLarge`].
pub fn check_boundary_len(position: &[u8], is_raw_only: bool) -> Result<(), Error> {
    let len = match position.last() {
        Some(marker) if !is_raw_only && is_boundary(position) => {
            let groups = position.len() / (ENCODING_GROUP_BYTES + 1);
            groups * ENCODING_GROUP_BYTES - usize::from(0xff - marker)
        }
        _ => position.len(),
    };
    if len > MAX_KEY_LEN { Err(Error::KeyTooLarge { len, limit: MAX_KEY_LEN }) } else { Ok(()) }
}

/// Returns the boundary for an engine key. A transactional key begins with its encoding, and a
/// timestamp may follow. So its boundary lies *before* the key, and a split there gives the key to
/// the right part.
///
/// A raw key's boundary lies *after* the key, and a split there gives the key to the left part. It
/// is the encoding of the key's first eight bytes, so keys that cannot be separated have the same
/// boundary. If each had its own, a large region of such keys would split off an empty region after
/// every measurement.
pub fn boundary_of(engine_key: &[u8]) -> Option<Vec<u8>> {
    let (letter, position) = engine_key.split_first()?;
    if *letter == RAW_PREFIX {
        return Some(encode(&position[..position.len().min(ENCODING_GROUP_BYTES)]));
    }
    encoding_in(position).map(<[u8]>::to_vec)
}

#[cfg(test)]
mod tests {
    use standalone::keys::raw_key;

    use super::*;

    #[test]
    fn a_boundary_has_the_limit_of_its_key() {
        for (len, fits) in [(0, true), (MAX_KEY_LEN, true), (MAX_KEY_LEN + 1, false)] {
            let key = vec![b'k'; len];
            assert_eq!(check_boundary_len(&encode(&key), false).is_ok(), fits, "{len}, encoded");
            assert_eq!(check_boundary_len(&key, true).is_ok(), fits, "{len}, raw");
        }
        // Without transactions, a key that looks like an encoding stands for itself.
        assert!(check_boundary_len(&encode(&[b'k'; MAX_KEY_LEN]), true).is_err());
    }

    #[test]
    fn raw_keys_that_cannot_be_separated_have_one_boundary() {
        let boundary = |key: &[u8]| boundary_of(&raw_key(key)).unwrap();
        let shared = boundary(b"demo/chunks/1");
        assert_eq!(boundary(b"demo/chunks/2"), shared);
        assert!(is_boundary(&shared));
        assert!(b"demo/chunks/2"[..] < shared[..] && shared[..] < b"demo/chv"[..]);
        assert_eq!(boundary(b"k"), encode(b"k"));
    }
}
