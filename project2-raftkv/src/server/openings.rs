//! A counter that shows whether the two databases of a store belong together: both contain the
//! number of times that the store was opened.
//!
//! An operator may restore only one of them from a copy. An older log has forgotten votes and
//! entries that the store has acknowledged. Older data may bring back a peer that was destroyed.
//! The entries alone do not always show the difference.
//!
//! Two files cannot be written at the same time, so the data first announces the next number:
//!
//! ```text
//!   kv.redb    opened 7    8, after 7    8, after 7    8
//!   raft.redb  opened 7    7             8             8
//! ```
//!
//! `8, after 7` means that the data announces opening 8, and that the log may still have 7. A crash
//! leaves one of these pairs. Every other pair is refused.
//!
//! This check cannot detect two copies that were made at different times between the same two
//! starts. Some of these cases are detected later: when a peer is opened, its applied index must be
//! in the log (rule R1).

use standalone::engine::{CF_DEFAULT, Durability, Engine, WriteBatch};

use crate::error::Error;
use crate::{Result, keys};

/// Checks that both databases were opened equally often, and counts this opening.
///
/// # Errors
/// [`Error::Corrupt`], which names the older file, and any error of the disk.
pub fn count(kv: &Engine, log: &Engine) -> Result<()> {
    let (data, entries) = (read(kv)?, read(log)?);
    // Files of release 0.1.0 have no counter. They count as opened 0 times.
    let here = entries.first().copied().unwrap_or(0);
    let expected = data.first().copied().unwrap_or(0);
    if !data.contains(&here) && here != expected {
        let (older, newer) =
            if here < expected { ("raft.redb", "kv.redb") } else { ("kv.redb", "raft.redb") };
        return Err(Error::Corrupt(format!(
            "{older} is an older copy than {newer}: the store was opened {} times according to one, and {} times according to the other",
            here.min(expected),
            here.max(expected)
        )));
    }
    let next = here.max(expected) + 1;
    write(kv, &[next, here])?;
    write(log, &[next])?;
    write(kv, &[next])
}

/// Reads the counter. In the data, it may be followed by the previous number, which the log may
/// still have.
fn read(engine: &Engine) -> Result<Vec<u64>> {
    let Some(bytes) = engine.snapshot()?.get(CF_DEFAULT, &keys::OPENINGS_KEY)? else {
        return Ok(Vec::new());
    };
    let (numbers, rest) = bytes.as_chunks::<8>();
    if !rest.is_empty() || numbers.is_empty() {
        return Err(Error::Corrupt("the number of openings is not a number".into()));
    }
    Ok(numbers.iter().map(|bytes| u64::from_be_bytes(*bytes)).collect())
}

fn write(engine: &Engine, numbers: &[u64]) -> Result<()> {
    let mut batch = WriteBatch::new();
    let bytes: Vec<u8> = numbers.iter().flat_map(|number| number.to_be_bytes()).collect();
    batch.put(CF_DEFAULT, keys::OPENINGS_KEY, bytes);
    Ok(engine.write(&batch, Durability::Immediate)?)
}

#[cfg(test)]
mod tests {
    use standalone::engine::Options;

    use super::*;

    fn engine(numbers: &[u64]) -> Engine {
        let engine = Engine::in_memory(&Options::default()).expect("there is memory");
        if !numbers.is_empty() {
            write(&engine, numbers).expect("there is memory");
        }
        engine
    }

    #[test]
    fn a_crash_between_the_two_files_is_not_damage() {
        let pairs: [(&[u64], &[u64]); 5] =
            [(&[], &[]), (&[1, 0], &[]), (&[7], &[7]), (&[8, 7], &[7]), (&[8, 7], &[8])];
        for (data, log) in pairs {
            let (kv, table) = (engine(data), engine(log));
            count(&kv, &table).unwrap_or_else(|e| panic!("{data:?} and {log:?}: {e}"));
            assert_eq!(read(&kv).unwrap(), read(&table).unwrap());
            count(&kv, &table).expect("the next start, after a stop in order");
        }
    }

    #[test]
    fn a_file_from_another_copy_is_refused_by_name() {
        let pairs: [(&[u64], &[u64], &str); 6] = [
            (&[7], &[6], "raft.redb is an older copy"),
            (&[7], &[], "raft.redb is an older copy"),
            (&[6], &[7], "kv.redb is an older copy"),
            (&[], &[7], "kv.redb is an older copy"),
            (&[8, 7], &[6], "raft.redb is an older copy"),
            (&[8, 7], &[9], "kv.redb is an older copy"),
        ];
        for (data, log, older) in pairs {
            let (kv, table) = (engine(data), engine(log));
            let said = count(&kv, &table).expect_err("they do not belong together").to_string();
            assert!(said.contains(older), "{data:?} and {log:?}: {said}");
            assert_eq!(read(&kv).unwrap(), data, "a refused store is left as it was");
        }
    }
}
