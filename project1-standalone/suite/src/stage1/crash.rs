//! Durability: the data that survives a crash.
//!
//! The disk is simulated. It keeps all synced data. The seed decides which unsynced data is lost.
//! After a crash, a new store starts on the remaining bytes.

use sim::disk::DiskOp;
use sim::failure::{Failure, Outcome};

use crate::harness::protocol::{CFS, Cf, Change, Standalone};
use crate::harness::world::{Kv, World, show_value};

holes::graded_tests!(Standalone);

fn put(cf: Cf, key: &str, value: &str) -> Change {
    Change::Put(cf, key.into(), value.into())
}

// graded: 1 after 1.write, seeds 4, chapter-1.md#crash-safety
/// An acknowledged write survives a power failure.
///
/// When `write` returns `Ok`, the client is told that its data is safe. So the data must be on the
/// disk before that, in one commit with an fsync (`Durability::Immediate`).
///
/// Hint: readers see a commit without durability at once, but a power failure loses it.
fn an_acknowledged_write_survives_a_power_cut(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    for round in 0..4 {
        let (key, value) = (format!("key{round}"), format!("value{round}"));
        kv.write(vec![put(Cf::Default, &key, &value), put(Cf::Lock, "latest", &key)])?;
        if round % 2 == 0 {
            kv.power_cut()?;
        } else {
            kv.crash()?;
        }
        for (cf, key, expected) in [(Cf::Default, &key[..], &value), (Cf::Lock, "latest", &key)] {
            let seen = kv.get_now(cf, key.as_bytes())?;
            if seen.as_deref() != Some(expected.as_bytes()) {
                return Err(Failure::broke(
                    "an acknowledged write is lost after a power failure",
                    format!(
                        "write() returned Ok for {cf:?} {key:?}={expected:?}, then the power failed"
                    ),
                    format!("after the restart, {key:?} is {}", show_value(seen.as_ref())),
                ));
            }
        }
    }
    Ok(())
}

// graded: 1 after 1.write, seeds 4, chapter-1.md#crash-safety
/// After a crash, a batch is there as a whole or not at all.
///
/// This holds for a crash at any moment of the commit, and across all column families. Later
/// projects rely on it. Project 2 writes data and the applied index in one batch, and project 4
/// writes a lock and its value.
///
/// Hint: use one engine batch for one `write`, not one for each change.
fn a_batch_survives_a_crash_as_a_whole_or_not_at_all(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    kv.write(CFS.map(|cf| put(cf, "k", "old")).to_vec())?;
    let before = kv.disk.clone();
    kv.write(vec![
        put(Cf::Default, "k", "new"),
        Change::Delete(Cf::Lock, b"k".to_vec()),
        put(Cf::Write, "k", "new"),
    ])?;
    let ops: Vec<DiskOp> = kv.last_ops.clone();
    // Cut the power before each operation of the commit, and after the last one.
    for cut in 0..=ops.len() {
        let mut disk = before.clone();
        ops[..cut].iter().cloned().for_each(|op| disk.apply(op));
        let bytes = disk.crash(kv.rng());
        kv.cut_to(bytes, &format!("at step {cut} of {} of the last commit", ops.len()))?;
        let mut state = Vec::new();
        for cf in CFS {
            state.push(kv.get_now(cf, b"k")?);
        }
        let text = |s: &str| Some(s.as_bytes().to_vec());
        let old = [text("old"), text("old"), text("old")];
        let new = [text("new"), None, text("new")];
        if state != old && state != new {
            let shown: Vec<String> = state.iter().map(|v| show_value(v.as_ref())).collect();
            return Err(Failure::broke(
                "after a crash, only a part of a batch is there",
                "k was \"old\" in all column families; one batch put \"new\" in default, deleted k in lock and put \"new\" in write",
                format!(
                    "after a crash at step {cut} of {} of the commit, the three values are {}",
                    ops.len(),
                    shown.join(", ")
                ),
            ));
        }
        if cut == ops.len() && state != new {
            return Err(Failure::broke(
                "an acknowledged batch is gone after a crash",
                "write() had returned Ok",
                "after the restart its column families hold the old values",
            ));
        }
    }
    Ok(())
}

// graded: 1 after 1.write, chapter-1.md#crash-safety
/// A restarted store has all its data, in every column family.
fn a_restart_finds_everything(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    let keys: Vec<String> = (0..50).map(|i| format!("key{i:03}")).collect();
    for cf in CFS {
        kv.write(keys.iter().map(|key| put(cf, key, &format!("{cf:?} {key}"))).collect())?;
    }
    kv.restart()?;
    for cf in CFS {
        for key in &keys {
            let seen = kv.get_now(cf, key.as_bytes())?;
            if seen.as_deref() != Some(format!("{cf:?} {key}").as_bytes()) {
                return Err(Failure::broke(
                    "data is gone after a restart",
                    format!("{cf:?} {key:?} was written, and the store was stopped normally"),
                    format!(
                        "started again on the same disk, it returns {}",
                        show_value(seen.as_ref())
                    ),
                ));
            }
        }
    }
    Ok(())
}
