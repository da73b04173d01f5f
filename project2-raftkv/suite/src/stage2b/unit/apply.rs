//! Tests of applying committed entries to the data.

use proto::raft_cmdpb::RaftRequestHeader;
use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, INIT, Tester, must, same};
use crate::harness::unit::messages::{
    delete, delete_range, made_for, mark, put, put_in, results, split, with_header,
};
use crate::harness::unit::protocol::{ApplyState, Entry, Input, Parts, show_pairs};

holes::graded_tests!(Parts);

/// Applies one entry, and checks the data afterwards. `wanted` is in the format of [`show_pairs`].
fn expect_data(bench: &mut Bench<'_, '_>, entry: Entry, story: &str, wanted: &str) -> Outcome {
    let result = results(&bench.apply(vec![entry])?).join(", ");
    let data = show_pairs(&bench.dump()?.pairs);
    must(
        data.trim() == wanted,
        "the data does not have the effect of all writes of an entry",
        format!("{story}; the data must be [{wanted}] (raw keys begin with r)"),
        format!("it is [{}], and the entry's result is: {result}", data.trim()),
    )
}

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#apply
/// Every write of an entry is executed.
///
/// One request can have many writes, for example those of a batch put.
///
/// Hint: `cmd::batch` returns a list, and `write` executes one element of it.
fn every_write_of_an_entry_is_executed(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let entry = put(6, 6, &[("a", "1"), ("b", "2")]);
    expect_data(&mut bench, entry, "entry 6 sets a=1 and b=2", "default ra=1 default rb=2")
}

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#apply
/// An entry can delete a key, delete a range, and write to any column family.
///
/// Hint: `cmd::batch` and `write` handle all kinds of writes.
fn each_kind_of_write_is_executed(run: &mut Tester<'_>) -> Outcome {
    for (entry, story, wanted) in [
        (delete(7, 6, "a"), "deletes a", "default rb=2"),
        (delete_range(7, 6, "b", "z"), "deletes [b, z)", "default ra=1"),
        (
            put_in(7, 6, &[("lock", "a", "3")]),
            "sets a=3 in `lock`",
            "default ra=1 default rb=2 lock ra=3",
        ),
    ] {
        let mut bench = Bench::region(run, 3)?;
        bench.open()?;
        bench.apply(vec![put(6, 6, &[("a", "1"), ("b", "2")])])?;
        let story = format!("entry 6 sets a=1 and b=2, and entry 7 {story}");
        expect_data(&mut bench, entry, &story, wanted)?;
    }
    Ok(())
}

// graded: 2B after 2B.apply, chapter-2b.md#apply
/// Entries are applied in the order of the log.
///
/// A later entry overwrites the effect of an earlier one, even if they come in different tasks.
///
/// Hint: call `apply_entry` for each entry.
fn entries_are_applied_in_log_order(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let outcome = bench.apply(vec![
        put(6, 6, &[("a", "1"), ("b", "1")]),
        put(7, 6, &[("a", "2")]),
        delete(8, 6, "b"),
    ])?;
    same("the applied index is wrong", "the task ends with entry", &8, &outcome.applied)?;
    let results: Vec<_> =
        outcome.entries.iter().map(|(index, term, no)| (*index, *term, no.is_none())).collect();
    same(
        "the results of entries are wrong",
        "the task has three valid entries; (index, term, applied) is",
        &vec![(6, 6, true), (7, 6, true), (8, 6, true)],
        &results,
    )?;
    same(
        "a value is incorrect",
        "a was set to 1, then 2:",
        &Some("2".to_owned()),
        &bench.get("a")?,
    )?;
    same("a value is incorrect", "b was set, then removed:", &None, &bench.get("b")?)?;
    bench.apply(vec![put(9, 7, &[("b", "3")])])?;
    same("a value is incorrect", "b was set again:", &Some("3".to_owned()), &bench.get("b")?)
}

// graded: 2B after 2B.apply, chapter-2b.md#apply
/// An empty entry changes no data, but it counts as applied.
///
/// A leader begins its term with an empty entry. It has no command, but reads wait for its index,
/// and it decides older proposals for that index.
///
/// Hint: empty data also decodes as a request. Count the entry like any other.
fn an_empty_entry_changes_no_data(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let outcome = bench.apply(vec![
        mark(6, 6),
        put(7, 6, &[("a", "1")]),
        mark(8, 7),
        put(9, 7, &[("a", "2")]),
    ])?;
    let places: Vec<_> = outcome.entries.iter().map(|(index, term, _)| (*index, *term)).collect();
    same(
        "the list of applied entries is wrong",
        "they are",
        &vec![(6, 6), (7, 6), (8, 7), (9, 7)],
        &places,
    )?;
    same("a value is incorrect", "a was set to 1, then 2:", &Some("2".to_owned()), &bench.get("a")?)
}

// graded: 2B after 2B.apply, chapter-2b.md#apply
/// After each task, the apply state in the data names the last applied entry.
///
/// It has the applied index, and the commit index with its term (R2). The label of a snapshot needs
/// that term.
///
/// Hint: call `Apply::save` at the end of the task.
fn the_apply_state_names_the_last_applied_entry(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.apply(vec![mark(6, 6), put(7, 8, &[("a", "1")])])?;
    let wanted = ApplyState { applied: 7, truncated: INIT, commit: (7, 8) };
    same(
        "the apply state in the data is wrong",
        "after entry 7 of term 8 it must be",
        &Some(wanted),
        &bench.dump()?.apply,
    )
}

// graded: 2B after 2B.apply, seeds 4, chapter-2b.md#apply
/// The data of an entry and the applied index are committed together.
///
/// The power may fail at any moment of the commit. Afterward, the data must have both or neither.
/// Otherwise the entry would be applied twice, or never.
///
/// Hint: save the apply state into the batch that you were given.
fn data_and_apply_state_are_one_commit(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.apply(vec![put(6, 6, &[("a", "6")])])?;
    let before = bench.disks.clone();
    bench.apply(vec![put(7, 6, &[("a", "7"), ("b", "7")]), put(8, 6, &[("c", "8")])])?;
    bench.sweep(&before, 8, |bench, done| {
        let applied = bench.dump()?.apply.map_or(0, |state| state.applied);
        let (a, b, c) = (bench.get("a")?, bench.get("b")?, bench.get("c")?);
        let data = (a.as_deref(), b.as_deref(), c.as_deref());
        let fits = match applied {
            6 => data == (Some("6"), None, None) && !done,
            8 => data == (Some("7"), Some("7"), Some("8")),
            _ => false,
        };
        must(
            fits,
            "after a power cut, the data and the applied index do not match",
            "entries 7 and 8 set a, b and c, in one commit with the applied index",
            format!("after a power cut the applied index is {applied}, and (a, b, c) is {data:?}"),
        )
    })
}

// graded: 2B after 2B.apply, chapter-2b.md#apply
/// An entry that cannot be applied is refused as a whole, and later entries are still applied.
///
/// Here, the entry names an unknown column family. All replicas refuse it in the same way. It
/// counts as applied.
///
/// Hint: check all writes before you make the first. A refusal is the result of the entry, not an
/// error of the store.
fn a_bad_entry_is_refused_as_a_whole(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let bad = put_in(6, 6, &[("default", "a", "1"), ("no such family", "b", "1")]);
    let outcome = bench.apply(vec![bad, put(7, 6, &[("c", "1")])])?;
    let refused: Vec<bool> = outcome.entries.iter().map(|(.., no)| no.is_some()).collect();
    let story = "entry 6 sets a, and then b in an unknown column family; entry 7 sets c";
    let fact = format!("{story}; entries 6 and 7 refused");
    same("the wrong entry was refused", fact, &vec![true, false], &refused)?;
    same("a refused entry was applied in part", format!("{story}; a is"), &None, &bench.get("a")?)?;
    same(
        "an entry after a refused one was not applied",
        "c is",
        &Some("1".to_owned()),
        &bench.get("c")?,
    )?;
    same("a refused entry must count as applied", "the applied index is", &7, &outcome.applied)
}

// graded: 2B after 2B.apply, chapter-2b.md#apply
/// An entry that cannot be decoded is refused, and later entries are still applied.
///
/// Such an entry comes from a peer with a newer or a faulty version. All replicas refuse it in the
/// same way and continue.
///
/// Hint: `apply_entry` returns a refusal, and `apply` goes on.
fn an_undecodable_entry_does_no_harm(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let rubbish = Entry { index: 6, term: 6, data: vec![0xff; 20] };
    let outcome = bench.apply(vec![rubbish, put(7, 6, &[("c", "1")])])?;
    must(
        outcome.entries.first().is_some_and(|(.., no)| no.is_some()),
        "an entry without a valid command was applied",
        "entry 6 has 20 bytes 0xff, which cannot be decoded",
        format!("{:?}", outcome.entries),
    )?;
    same("a later entry was not applied", "c is", &Some("1".to_owned()), &bench.get("c")?)
}

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#apply
/// An entry that is not a valid request is refused with `Invalid`.
///
/// After a region error, the client would send the same request again.
///
/// Hint: return `Refusal::Invalid` if decoding fails, and pass on the refusal of `cmd::batch`.
fn a_malformed_entry_is_invalid(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let rubbish = Entry { index: 6, term: 6, data: vec![0xff; 20] };
    same(
        "a malformed entry has the wrong result",
        "entry 6 cannot be decoded, and entry 7 names an unknown column family; their results",
        &vec!["Invalid", "Invalid"],
        &results(&bench.apply(vec![rubbish, put_in(7, 6, &[("no such family", "a", "1")])])?),
    )
}

/// The start of the story in which a split comes first in the log.
const SPLIT_COMES_FIRST: &str = "entries 6 and 7 were both proposed while the region had all keys \
    and version 1; entry 6 splits it, and leaves it the keys before m and version 2";

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#the-region-of-a-request
/// A write takes effect only on the region for which it was made, whatever precedes it in the log.
///
/// Otherwise a region writes a key that another region serves, and the replicas of that one differ.
///
/// Hint: `check` has accepted the write. Is everything that it has checked still true?
fn a_write_takes_effect_only_on_its_own_region(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let seen = results(&bench.apply(vec![split(6, 6, "m"), put(7, 6, &[("x", "1")])])?);
    let story = format!("{SPLIT_COMES_FIRST}; entry 7 sets x=1");
    must(
        bench.get("x")?.is_none(),
        "a region has written a key that it no longer has",
        &story,
        format!("the data has x=1, and the results of the two entries are {seen:?}"),
    )?;
    let broke = "a request for a region that has changed got the wrong result";
    same(broke, format!("{story}; their results"), &vec!["success", "EpochNotMatch"], &seen)
}

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#the-region-of-a-request
/// An admin command, too, takes effect only on the region for which it was made.
///
/// Its proposer chose it for the old range.
///
/// Hint: does an admin command take another path through `apply_entry` than a write?
fn an_admin_command_takes_effect_only_on_its_own_region(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    same(
        "an admin command for a region that has changed got the wrong result",
        format!("{SPLIT_COMES_FIRST}; entry 7 splits it at x; their results"),
        &vec!["success", "EpochNotMatch"],
        &results(&bench.apply(vec![split(6, 6, "m"), split(7, 6, "x")])?),
    )
}

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#the-region-of-a-request
/// A request is executed if it was made for the region's current range, or does not name one.
///
/// Hint: `region::check_epoch` accepts all of these. Does it get the region as it is now?
fn a_request_for_the_current_range_is_executed(run: &mut Tester<'_>) -> Outcome {
    expect_executed(run, Some(made_for(1, Some((1, 2)))), "conf_ver=1 version=2")?;
    expect_executed(run, Some(made_for(1, Some((0, 2)))), "conf_ver=0 version=2")?;
    expect_executed(run, Some(made_for(1, None)), "no epoch")?;
    expect_executed(run, None, "no header")
}

// graded: 2B after 2B.apply, since 0.1.17, chapter-2b.md#the-region-of-a-request
/// An entry for the current range is executed even if its `conf_ver` is newer than the region's.
///
/// A client may hear of a change of members before the leader has applied it.
///
/// Hint: `region::check_epoch` compares only one of the two numbers.
fn an_entry_with_a_newer_conf_ver_is_executed(run: &mut Tester<'_>) -> Outcome {
    expect_executed(run, Some(made_for(1, Some((2, 2)))), "conf_ver=2 version=2")
}

/// Checks that a write with this header is executed after a split.
fn expect_executed(run: &mut Tester<'_>, header: Option<RaftRequestHeader>, what: &str) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let write = with_header(put(7, 6, &[("a", "1")]), header);
    same(
        "a request that fits its region was refused",
        format!(
            "entry 6 leaves the region the keys before m, at conf_ver=1 version=2; entry 7 sets a, \
             and has {what}; their results"
        ),
        &vec!["success", "success"],
        &results(&bench.apply(vec![split(6, 6, "m"), write])?),
    )
}

// graded: 2B after 2B.apply, chapter-2b.md#the-region-of-a-request, since 0.1.11
/// An entry that was made for another range is refused, and later entries are still applied.
///
/// That holds even if the region still has the entry's keys.
///
/// Hint: the request's header has the epoch. See `region::check_epoch`.
fn an_entry_of_another_epoch_is_refused(run: &mut Tester<'_>) -> Outcome {
    expect_refused(run, (0, 0), "an older epoch")
}

// graded: 2B after 2B.apply, chapter-2b.md#the-region-of-a-request, since 0.1.17
/// An entry with a newer version than its region is refused, too.
///
/// Any other version stands for another range.
///
/// Hint: `region::check_epoch`.
fn an_entry_of_a_newer_version_is_refused(run: &mut Tester<'_>) -> Outcome {
    expect_refused(run, (1, 2), "a newer version")
}

/// Checks that a write with this epoch is refused by a region with the epoch 1:1.
fn expect_refused(run: &mut Tester<'_>, epoch: (u64, u64), what: &str) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    let stale = with_header(put(6, 6, &[("a", "1")]), Some(made_for(1, Some(epoch))));
    let outcome = bench.apply(vec![stale, put(7, 6, &[("c", "1")])])?;
    let refused: Vec<bool> = outcome.entries.iter().map(|(.., no)| no.is_some()).collect();
    let fact = format!("entry 6 has {what} than its region; entries 6 and 7 refused");
    same("the wrong entries were refused", fact, &vec![true, false], &refused)?;
    same("a refused entry has changed the data", "a is", &None, &bench.get("a")?)
}

// graded: 2B after 2B.apply, chapter-2b.md#apply
/// A gap between applied entries stops the store.
///
/// An entry that does not follow the last applied one means that this store has lost a part of its
/// state. If it continued, its data would differ from that of the other replicas.
///
/// Hint: return `Error::Corrupt`.
fn a_gap_stops_the_store(run: &mut Tester<'_>) -> Outcome {
    for next in [8, 6, 5] {
        expect_stop(run, &[next])?;
    }
    Ok(())
}

// graded: 2B after 2B.apply, since 0.1.17, chapter-2b.md#apply
/// A gap between two entries of one task stops the store, too.
///
/// Hint: check each entry, not only the first one.
fn a_gap_within_a_task_stops_the_store(run: &mut Tester<'_>) -> Outcome {
    expect_stop(run, &[7, 9])?;
    expect_stop(run, &[7, 7])
}

/// Checks that a task with these indexes is an error after entry 6.
fn expect_stop(run: &mut Tester<'_>, indexes: &[u64]) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.apply(vec![put(6, 6, &[("a", "1")])])?;
    let task = indexes.iter().map(|&index| put(index, 6, &[("a", "2")])).collect();
    must(
        bench.may_stop(Input::Apply(task))?.is_err(),
        "the store continued after a gap between entries",
        format!("entry 6 is applied; the next task has the entries {indexes:?}"),
        "`apply` returned Ok, not `Error::Corrupt`",
    )
}
