//! Tests of the log's file, and of a peer that is opened on it.

use sim::failure::{Failure, Outcome};

use crate::harness::unit::bench::{Bench, REGION, Tester, must, same};
use crate::harness::unit::messages::{entries, entry};
use crate::harness::unit::protocol::{Effect, Entry, Input, Op, Parts, State};

holes::graded_tests!(Parts);

fn append(new: Vec<Entry>) -> Op {
    Op::Append(REGION, new)
}

fn expect(bench: &mut Bench<'_, '_>, low: u64, wanted: &[Entry], story: &str) -> Outcome {
    let high = low + wanted.len() as u64;
    let found = bench.read_log(low, high, u64::MAX)?;
    same(
        "the log's file does not return the entries that were appended",
        story,
        &Ok(wanted.to_vec()),
        &found,
    )
}

/// Stores a raft state that ends with this entry, and checks that a restarted peer finds the entry.
fn restarts_at(bench: &mut Bench<'_, '_>, last: u64, term: u64) -> Outcome {
    bench.commit(vec![Op::State(REGION, State { term, vote: 0, commit: 5, last })])?;
    bench.power_cut()?;
    opens_at(bench, last, term)
}

fn opens_at(bench: &mut Bench<'_, '_>, last: u64, term: u64) -> Outcome {
    let broke = "a restarted peer has the wrong end of the log";
    let fact = |what: &str| format!("the log's file ends with {last}@{term}; the last {what}");
    same(broke, fact("index"), &last, &bench.open()?.last)?;
    same(broke, fact("term"), &Ok(term), &bench.term(last)?)
}

// graded: 2B after 2B.log_append, since 0.1.16, chapter-2b.md#the-log-on-disk
/// New entries can be read back, together with the earlier ones.
///
/// Hint: under which key does a reader look for a round? See the drawing in `log_store/redb.rs`.
fn new_entries_are_read_back(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::new(run)?;
    bench.commit(vec![append(entries(6..=8, 6))])?;
    expect(&mut bench, 6, &entries(6..=8, 6), "6..=8 were appended to an empty log; 6..9 is")?;
    bench.commit(vec![append(entries(9..=10, 6))])?;
    expect(&mut bench, 6, &entries(6..=10, 6), "6..=8 and then 9..=10 were appended; 6..11 is")
}

// graded: 2B after 2B.log_append, since 0.1.11, chapter-2b.md#the-log-on-disk
/// Replaced entries never come back, even when the log becomes longer again.
///
/// Hint: a shorter new round does not hide the old ones forever.
fn replaced_entries_are_not_read_again(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::new(run)?;
    for old in 6..=12u64 {
        bench.commit(vec![append(entries(old..=old, 6))])?;
    }
    bench.commit(vec![append(entries(7..=8, 7))])?;
    for new in 9..=14u64 {
        let wanted = [vec![entry(6, 6)], entries(7..=new - 1, 7)].concat();
        let story = format!(
            "6..=12 of term 6 were appended one by one, then 7..={} of term 7; the log is",
            new - 1
        );
        expect(&mut bench, 6, &wanted, &story)?;
        bench.commit(vec![append(entries(new..=new, 7))])?;
    }
    expect(&mut bench, 6, &[vec![entry(6, 6)], entries(7..=14, 7)].concat(), "the whole log is")
}

// graded: 2B after 2B.log_append, since 0.1.17, chapter-2b.md#the-log-on-disk
/// New entries also replace entries that the same batch has appended.
///
/// One round may have the Readys of two leaders.
///
/// Hint: the operations of a batch take effect in their order, and each append needs its deletion.
fn an_append_replaces_entries_of_its_own_batch(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::new(run)?;
    let old = (6..=9).map(|index| append(entries(index..=index, 6)));
    bench.commit(old.chain([append(entries(7..=9, 7))]).collect())?;
    let wanted = [vec![entry(6, 6)], entries(7..=9, 7)].concat();
    let story = "one batch appended 6..=9 of term 6 one by one, then 7..=9 of term 7; the log is";
    expect(&mut bench, 6, &wanted, story)
}

// graded: 2B after 2B.restart, chapter-2b.md#the-log-on-disk
/// Every range of appended entries can be read back, and a restarted peer finds the last one.
///
/// A range may begin and end anywhere, even within a round or across several. A size limit returns
/// as many entries as fit, but at least one.
///
/// Hint: where does `open` get the last index and its term?
fn appended_entries_are_read_back(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.commit(vec![append(entries(6..=9, 6))])?;
    bench.commit(vec![append(entries(10..=10, 6)), append(entries(11..=12, 7))])?;
    let all = [entries(6..=10, 6), entries(11..=12, 7)].concat();
    for low in 6..=12u64 {
        for high in low + 1..=13 {
            let asked = |entry: &&Entry| (low..high).contains(&entry.index);
            let wanted: Vec<Entry> = all.iter().filter(asked).cloned().collect();
            let story = format!("6..=9, 10 and 11..=12 were appended; {low}..{high} is");
            expect(&mut bench, low, &wanted, &story)?;
        }
    }
    let found = bench.read_log(6, 13, 1)?;
    same("a limit of 1 byte fails", "it must return one entry", &Ok(entries(6..=6, 6)), &found)?;
    restarts_at(&mut bench, 12, 7)
}

// graded: 2B after 2B.restart, chapter-2b.md#the-log-on-disk
/// An append without entries changes nothing, before or after a restart.
fn an_empty_append_changes_nothing(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.commit(vec![append(Vec::new())])?;
    bench.commit(vec![append(entries(6..=8, 6))])?;
    bench.commit(vec![append(Vec::new())])?;
    expect(&mut bench, 6, &entries(6..=8, 6), "6..=8 and two empty lists were appended; 6..9 is")?;
    restarts_at(&mut bench, 8, 6)
}

// graded: 2B after 2B.restart, chapter-2b.md#the-log-on-disk
/// New entries replace all old entries from their first index on, also for a restarted peer.
///
/// A new leader's entries may be fewer than the old ones. The log then ends with the last new
/// entry.
fn a_new_tail_replaces_the_old_one(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.commit(vec![append(entries(5..=6, 6))])?;
    bench.commit(vec![append(entries(7..=9, 6))])?;
    bench.commit(vec![append(entries(6..=7, 7))])?;
    let wanted = [vec![entry(5, 6)], entries(6..=7, 7)].concat();
    expect(&mut bench, 5, &wanted, "6..=7 of term 7 have replaced 6..=9 of term 6; 5..8 is")?;
    match bench.read_log(5, 10, u64::MAX)? {
        Ok(found) if found.iter().any(|entry| entry.index > 7) => Err(Failure::broke(
            "a replaced entry is still in the log",
            "6..=7 of term 7 have replaced 6..=9 of term 6: the log ends with 7",
            format!("reading 5..10 gives {found:?}"),
        )),
        _ => restarts_at(&mut bench, 7, 7),
    }
}

// graded: 2B after 2B.restart, chapter-2b.md#the-log-on-disk
/// Replaced entries never come back, even when the log becomes longer again or the peer restarts.
fn the_old_tail_never_comes_back(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    for old in 6..=12u64 {
        bench.commit(vec![append(entries(old..=old, 6))])?;
    }
    bench.commit(vec![append(entries(7..=8, 7))])?;
    for new in 9..=14u64 {
        let wanted = [vec![entry(6, 6)], entries(7..=new - 1, 7)].concat();
        expect(&mut bench, 6, &wanted, &format!("the log up to {} is", new - 1))?;
        bench.commit(vec![append(entries(new..=new, 7))])?;
    }
    expect(&mut bench, 6, &[vec![entry(6, 6)], entries(7..=14, 7)].concat(), "the whole log is")?;
    restarts_at(&mut bench, 14, 7)
}

// graded: 2B after 2B.restart, chapter-2b.md#the-log-on-disk
/// An append to one region's log does not change other regions, and a peer opens its own log.
///
/// One file has the logs of many regions.
fn a_log_touches_no_other_regions(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    let state = State { term: 6, vote: 2, commit: 5, last: 9 };
    for region in [REGION - 1, REGION + 1, REGION] {
        bench.commit(vec![Op::Append(region, entries(6..=9, 6)), Op::State(region, state)])?;
    }
    bench.commit(vec![append(entries(6..=7, 7))])?;
    same(
        "another region's append changed our raft state",
        "it was",
        &Some(state),
        &bench.read_state()?,
    )?;
    for region in [REGION - 1, REGION + 1] {
        let found = match bench.ask(Input::ReadLog(region, 6, 10, u64::MAX))? {
            Effect::Entries(found) => found,
            _ => Ok(Vec::new()),
        };
        let fact = format!(
            "6..=9 of region {region} were appended, then 6..=7 of region {REGION}; region {region} has"
        );
        same("an append changed the log of another region", fact, &Ok(entries(6..=9, 6)), &found)?;
    }
    restarts_at(&mut bench, 7, 7)
}

// graded: 2B after 2B.restart, seeds 4, chapter-2b.md#the-log-on-disk
/// After a power cut, a peer opens a log with every entry up to the last index in its raft state.
fn a_batch_is_there_as_a_whole_or_not_at_all(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    let state = |last| State { term: 6, vote: 0, commit: 5, last };
    bench.commit(vec![append(entries(6..=8, 6)), Op::State(REGION, state(8))])?;
    let before = bench.disks.clone();
    bench.commit(vec![append(entries(9..=11, 6)), Op::State(REGION, state(11))])?;
    bench.sweep(&before, 8, |bench, done| {
        let last = bench.read_state()?.map_or(0, |state| state.last);
        let right = if done { last == 11 } else { last == 8 || last == 11 };
        must(
            right,
            "after a power cut, the log has neither the old state nor the new one",
            "the last index was 8, and one commit made it 11",
            format!("after a power cut it is {last}; the commit was complete: {done}"),
        )?;
        expect(
            bench,
            6,
            &entries(6..=last, 6),
            &format!("after a power cut the state says last = {last}; 6..={last} is"),
        )?;
        opens_at(bench, last, 6)
    })
}
