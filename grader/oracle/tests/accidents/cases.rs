//! The test cases. The world's monitors check after each start that a store has kept its promises.

use multiraft_harness::store::pd::Goal;
use raftkv::cmd::MAX_ENTRY_LEN;
use raftkv::startup_checks::{DATA, FILES, JOURNAL, LOG};
use sim::cluster::faults::{Cut, Fault, Point, Who};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::disk::SECTOR;
use sim::failure::{Outcome, expect_eq};
use sim::harness::{Run, Test};
use sim::history::{Op, OpResult};
use sim::world::{CallEnd, Damage};
use standalone::raw::{MAX_KEY_LEN, MAX_VALUE_LEN};

use crate::group::Group;
use crate::list;

/// Returns the tests for the store of this project.
pub fn tests<const PROJECT: u8>() -> Vec<Test<Cluster>> {
    let mut tests = list!("cases.rs", PROJECT:
        a_missing_file_is_refused,
        older_copies_of_some_files_are_refused,
        a_journal_copied_after_any_crash_is_refused_later,
        data_from_before_a_truncation_of_the_log_is_refused,
        a_damaged_record_in_the_journal_is_refused,
        a_flipped_byte_is_refused_or_harmless,
        a_truncated_file_is_refused_or_harmless,
        a_power_cut_is_never_taken_for_damage,
        clock_steps_keep_the_group_linearizable,
        a_batch_of_the_largest_items_reaches_every_store,
    );
    if PROJECT == 3 {
        tests.extend(list!("cases.rs", PROJECT: data_from_before_a_split_is_refused,));
    }
    tests
}

/// A store that lacks a file refuses to start, and names the file.
fn a_missing_file_is_refused(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    for file in FILES {
        let mut group = Group::start(run, project)?;
        group.load()?;
        let crash = group.crash(Cut::Power)?;
        group.world.damage(group.victim, file, Damage::Missing);
        group.restart(crash)?;
        group.expect_refusal(&format!("{file} is missing"))?;
        group.finish()?;
    }
    Ok(())
}

/// Copies these files of the stopped victim, lets it acknowledge a write, and restores the copies.
fn restore_later(mut group: Group<'_, '_>, files: &[&str]) -> Outcome {
    let crash = group.crash(Cut::Power)?;
    let copies: Vec<_> = files.iter().map(|file| (file, group.copy(file))).collect();
    group.restart(crash)?;
    group.put(b"after the copy")?;
    group.world.run_for(100 * MS)?;
    let crash = group.crash(Cut::Kill)?;
    for (file, copy) in copies {
        group.world.damage(group.victim, file, Damage::OlderCopy(copy));
    }
    group.restart(crash)?;
    let databases_match = files.contains(&DATA) == files.contains(&LOG);
    group.expect_refusal(if databases_match {
        "not from the same copy"
    } else {
        "is an older copy than"
    })?;
    group.finish()
}

/// A store refuses to start if one or two of its files are from before its last start.
fn older_copies_of_some_files_are_refused(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let choices: [&[&str]; 6] =
        [&[DATA], &[LOG], &[JOURNAL], &[DATA, LOG], &[DATA, JOURNAL], &[LOG, JOURNAL]];
    for files in choices {
        let mut group = Group::start(run, project)?;
        group.load()?;
        restore_later(group, files)?;
    }
    Ok(())
}

/// An older journal is also refused if it was copied after a crash in the middle of a fold, which
/// moves the journal's records into the table.
fn a_journal_copied_after_any_crash_is_refused_later(
    run: &mut Run<'_, Cluster>,
    project: u8,
) -> Outcome {
    for nth in 1..=3 {
        let mut group = Group::start(run, project)?;
        let victim = Who::Node(group.victim);
        // The second value does not fit into the journal beside the first.
        group.put(&[1; 2_500])?;
        group.world.run_for(2 * SECOND)?;
        group.world.fault(Fault::CrashAt(victim, Point::AfterSync, nth, Cut::Kill), None)?;
        group.put(&[2; 2_500])?;
        restore_later(group, &[JOURNAL])?;
    }
    Ok(())
}

/// An older copy of the data, made after the last start, is refused if the log no longer has the
/// entries that follow it. Otherwise the store applies these entries again.
fn data_from_before_a_truncation_of_the_log_is_refused(
    run: &mut Run<'_, Cluster>,
    project: u8,
) -> Outcome {
    let mut group = Group::start(run, project)?;
    let copy = group.copy(DATA);
    for _ in 0..10 {
        group.load()?;
    }
    group.world.run_for(2 * SECOND)?;
    let crash = group.crash(Cut::Kill)?;
    group.world.damage(group.victim, DATA, Damage::OlderCopy(copy));
    group.restart(crash)?;
    if group.world.coverage().count(sim::coverage::COMPACTIONS) > 0 {
        group.expect_refusal("kv.redb is damaged or older than the log")?;
    }
    group.finish()
}

/// Data from before a split is refused, because repeating the split would empty the new log.
fn data_from_before_a_split_is_refused(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let mut group = Group::start(run, project)?;
    let copy = group.copy(DATA);
    group.pd.borrow_mut().add_goal(b"q", Goal::Split(b"q".to_vec()));
    group.world.run_for(3 * SECOND)?;
    group.put(b"in the new region")?;
    let crash = group.crash(Cut::Kill)?;
    group.world.damage(group.victim, DATA, Damage::OlderCopy(copy));
    group.restart(crash)?;
    group.expect_refusal("it lacks region")?;
    group.finish()
}

/// A damaged record that is followed by durable ones is not mistaken for the journal's end.
fn a_damaged_record_in_the_journal_is_refused(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    const VALUE: &[u8] = b"in the middle";
    let mut group = Group::start(run, project)?;
    // These few writes fit into the journal, so the table does not have them.
    for value in [b"before", VALUE, b"after"] {
        group.put(value)?;
        group.world.run_for(100 * MS)?;
    }
    let crash = group.crash(Cut::Power)?;
    let found = group.copy(JOURNAL).windows(VALUE.len()).position(|bytes| bytes == VALUE);
    let offset = found.expect("the journal has the value");
    group.world.damage(group.victim, JOURNAL, Damage::FlippedByte(offset));
    group.restart(crash)?;
    group.expect_refusal("raft.wal: the record at byte")?;
    group.finish()
}

/// Returns the offsets at which two files differ.
fn differences(old: &[u8], new: &[u8]) -> Vec<usize> {
    let sectors = old.chunks(SECTOR).zip(new.chunks(SECTOR)).enumerate();
    let changed = sectors.filter(|(_, (old, new))| old != new);
    let offsets = changed.flat_map(|(number, _)| number * SECTOR..(number + 1) * SECTOR);
    offsets.filter(|&at| old.get(at) != new.get(at)).collect()
}

/// Damages each file in turn, at a random byte that was written recently. Most other bytes are
/// unused.
fn damage_anywhere(
    run: &mut Run<'_, Cluster>,
    project: u8,
    damage: fn(usize) -> Damage,
) -> Outcome {
    for file in FILES {
        let mut group = Group::start(run, project)?;
        group.load()?;
        let before = group.copy(file);
        for _ in 0..50 {
            group.load()?;
            if group.copy(file) != before {
                break;
            }
        }
        // After a power cut, damage to the journal's last sync would look like a torn end.
        let crash = group.crash(Cut::Kill)?;
        let changed = differences(&before, &group.copy(file));
        let offset = *group.world.rng().pick(&changed);
        group.world.damage(group.victim, file, damage(offset));
        group.restart(crash)?;
        group.finish()?;
    }
    Ok(())
}

/// A store with a damaged byte in any file refuses to start, or has lost nothing.
fn a_flipped_byte_is_refused_or_harmless(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    damage_anywhere(run, project, Damage::FlippedByte)
}

/// A store with a truncated file refuses to start, or has lost nothing.
fn a_truncated_file_is_refused_or_harmless(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    damage_anywhere(run, project, Damage::Truncated)
}

/// A store recovers from torn sectors and lost changes to file lengths, even if they date from its
/// last start.
fn a_power_cut_is_never_taken_for_damage(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let mut group = Group::start(run, project)?;
    for round in 0..10 {
        let nth = 1 + group.world.rng().below(4) as u64;
        let cut = Fault::CrashAt(Who::Node(group.victim), Point::BeforeSync, nth, Cut::Power);
        group.world.fault(cut, Some(100 * MS))?;
        // Small values cross the journal's sectors, and large ones make the databases grow.
        group.put(&vec![round; 600 << round])?;
        let crash = group.crash(Cut::Power)?;
        group.world.heal(crash)?;
        let opening = group.world.rng().below(10_000) as u64;
        group.world.run_for(opening)?;
        let crash = group.crash(Cut::Power)?;
        group.restart(crash)?;
    }
    group.finish()
}

/// No read is stale when a leader's clock jumps, either while the leader is cut off or across a
/// restart.
fn clock_steps_keep_the_group_linearizable(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let mut group = Group::start(run, project)?;
    for seconds in [3_600, -1, 1, -3_600] {
        let by = seconds * SECOND.cast_signed();
        group.victim = group.world.await_leader(10 * SECOND)?;
        group.load()?;
        // A clock may only go back across a restart.
        if by < 0 {
            let crash = group.crash(Cut::Power)?;
            group.world.step_clock(group.victim, by);
            group.restart(crash)?;
        } else {
            group.world.step_clock(group.victim, by);
        }
        group.load()?;
        let cut = group.world.fault(Fault::Isolate(Who::Node(group.victim)), None)?;
        group.put(format!("after a step of {seconds} s").as_bytes())?;
        group.world.call(1, Op::Get(b"probe".to_vec()), group.victim)?;
        group.world.heal(cut)?;
    }
    group.finish()
}

/// Concurrent writes of the largest keys and values succeed, survive a power cut, and reach a store
/// that was down. No append or snapshot part carries two such values in one message.
fn a_batch_of_the_largest_items_reaches_every_store(
    run: &mut Run<'_, Cluster>,
    project: u8,
) -> Outcome {
    let mut group = Group::start(run, project)?;
    group.world.limit_messages(MAX_ENTRY_LEN);
    let leader = group.world.await_leader(10 * SECOND)?;
    group.victim = leader % 3 + 1;
    group.crash(Cut::Power)?;
    let calls = b"xyz".map(|byte| {
        let op = Op::Put(vec![byte; MAX_KEY_LEN], vec![byte; MAX_VALUE_LEN]);
        group.world.begin(byte.into(), op, leader)
    });
    group.world.run_for(SECOND)?;
    for call in calls {
        let end = group.world.ended(call);
        let what = || format!("a write of the largest legal size ended with {end:?}");
        expect_eq(what, &Some(&OpResult::Written), &end.and_then(CallEnd::result))?;
    }
    group.world.fault(Fault::Crash(Who::Node(leader), Cut::Power), None)?;
    group.world.finish()
}
