//! The checks of a store's files at its start, in the server and in the simulator.
//!
//! A counter shows whether the two databases of a store belong together: both contain the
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
//! in the log (rule R1), and so must its first entry ([`check_log_start`]). The data must also know
//! each region of the log ([`check_regions`]).

use proto::raft_serverpb::RaftLocalState;
use standalone::engine::{CF_DEFAULT, Direction, Durability, Engine, WriteBatch};

use crate::error::Error;
use crate::log_store::LogStore;
use crate::peer_storage::{INIT_INDEX, load, load_region};
use crate::{Result, keys};

/// The file with the data.
pub const DATA: &str = "kv.redb";
/// The file with the log.
pub const LOG: &str = "raft.redb";
/// The file with the log's journal.
pub const JOURNAL: &str = "raft.wal";
/// All files of a store.
pub const FILES: [&str; 3] = [DATA, LOG, JOURNAL];

/// Returns the first file that a store lacks. If the store was opened before, it must not start.
pub fn missing(exists: impl Fn(&str) -> bool) -> Option<&'static str> {
    FILES.into_iter().find(|name| !exists(name))
}

/// Checks that both databases were opened the same number of times, and counts this opening.
///
/// # Errors
/// [`Error::Corrupt`], which names the older file, and any error of the disk.
pub fn count(kv: &Engine, log: &Engine) -> Result<()> {
    let (data, entries) = (read(kv)?, read(log)?);
    // Files of release 0.1.0 have no counter. They count as opened 0 times.
    let here = entries.first().copied().unwrap_or(0);
    let expected = data.first().copied().unwrap_or(0);
    if !data.contains(&here) && here != expected {
        let (older, newer) = if here < expected { (LOG, DATA) } else { (DATA, LOG) };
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

/// Checks that the data knows every region that has entries in the log. Call this after the journal
/// was opened, when the table `log` is complete.
///
/// A split or a snapshot is durable in the data before its region gets entries (R3). A store whose
/// data has lost that commit would create the region again, without its acknowledged entries.
///
/// # Errors
/// [`Error::Corrupt`], which names the region, and any error of the disk.
pub fn check_regions(kv: &Engine, log: &Engine) -> Result<()> {
    let (data, entries) = (kv.snapshot()?, log.snapshot()?);
    let mut rest = keys::raft_range(0);
    rest.end = keys::raft_range(u64::MAX).end;
    loop {
        let mut cursor = entries.cursor(CF_DEFAULT, rest.clone(), Direction::Forward)?;
        let next = if cursor.advance()? { keys::region_of(cursor.key()) } else { None };
        let Some(region) = next else { return Ok(()) };
        let state: Option<RaftLocalState> =
            load(&entries, &keys::raft_state_key(region), "the raft state")?;
        let has_entries = state.is_some_and(|state| state.last_index > INIT_INDEX);
        if has_entries && load_region(&data, region)?.is_none() {
            return Err(behind_the_log(&format!("it lacks region {region}")));
        }
        rest.start = keys::raft_range(region).end;
    }
}

fn behind_the_log(what: &str) -> Error {
    Error::Corrupt(format!("{DATA} is damaged or older than the log: {what}"))
}

/// Checks that a region's log still has all entries after the truncated state in the data.
///
/// After a crash, redb mistakes damage in its last commit for a torn write, and returns to the
/// previous commit. The log may already have dropped the entries that the lost commit had replaced
/// (R4).
///
/// # Errors
/// [`Error::Corrupt`] if the first entry is missing, and any error of the disk.
pub fn check_log_start(log: &dyn LogStore, region: u64, truncated: u64) -> Result<()> {
    if log.state(region)?.is_none_or(|state| state.last_index <= truncated) {
        return Ok(());
    }
    log.entries(region, truncated + 1, truncated + 2, 0).map(drop).map_err(|error| match error {
        Error::Corrupt(what) => behind_the_log(&what),
        other => other,
    })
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
