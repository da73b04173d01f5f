//! Tests with several Readys in one round, or on their way to the disk together.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, INIT, Tester, same};
use crate::harness::unit::messages::{append, entries, heartbeat, of_kind};
use crate::harness::unit::protocol::{Input, Parts, Round};

holes::graded_tests!(Parts);

/// Delivers a message and takes its Ready. Returns the number that the round's write makes durable.
fn write(bench: &mut Bench<'_, '_>, message: Input) -> Outcome<u64> {
    bench.done(message)?;
    let ready = bench.round(Input::Ready)?.ready.unwrap_or_default();
    bench.done(Input::CommitRound)?;
    Ok(ready)
}

fn acknowledged(round: &Round) -> Vec<u64> {
    of_kind(&round.sent, MessageType::MsgAppendResponse).iter().map(|ack| ack.index).collect()
}

// graded: 2B after 2B.persisted, since 0.1.4, chapter-2b.md#one-ready
/// A Ready adds to the messages and apply tasks that are already in the round.
///
/// Hint: do you assign to a field of `round`, or extend it?
fn a_ready_keeps_the_earlier_work_of_its_round(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, entries(6..=7, 6), 5))?;
    bench.persist_all()?;
    bench.done(heartbeat(2, 6, 6))?;
    bench.done(Input::ReadyAndMore)?;
    bench.done(heartbeat(2, 6, 7))?;
    let round = bench.round(Input::Ready)?;
    same(
        "the round lacks the apply task of one of its Readys",
        "two Readys of one round commit one entry each; `round.apply`",
        &entries(6..=7, 6),
        &round.apply,
    )?;
    same(
        "the round lacks the messages of one of its Readys",
        "two Readys of one round answer one heartbeat each; responses in `round.messages`",
        &2,
        &of_kind(&round.sent, MessageType::MsgHeartbeatResponse).len(),
    )
}

// graded: 2B after 2B.persisted, since 0.1.4, chapter-2b.md#one-ready
/// A round's write of the log makes all Readys of the round durable.
///
/// Hint: if two Readys need a sync, which number belongs in `round.ready`?
fn one_write_covers_all_readys_of_its_round(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, entries(6..=6, 6), 5))?;
    bench.done(Input::ReadyAndMore)?;
    let ready = write(&mut bench, append(2, 6, (6, 6), entries(7..=7, 6), 5))?;
    same(
        "the wrong acknowledgements were sent after the round's write",
        "two Readys of one round have entries 6 and 7, and the write is done; acknowledged are",
        &vec![6, 7],
        &acknowledged(&bench.round(Input::Persisted(ready))?),
    )
}

// graded: 2B after 2B.persisted, since 0.1.4, chapter-2b.md#one-ready
/// The durable index falls as soon as a Ready replaces durable entries.
///
/// Hint: what does `take_apart` do to `self.persisted`?
fn replacing_durable_entries_lowers_the_durable_index(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, entries(6..=9, 6), 5))?;
    bench.persist_all()?;
    bench.done(append(3, 7, (7, 6), entries(8..=10, 7), 5))?;
    same(
        "the peer's durable index is wrong after a Ready has replaced entries",
        "6..=9 of term 6 were durable, and a Ready has 8..=10 of term 7; the durable index",
        &7,
        &bench.round(Input::Ready)?.persisted,
    )
}

// graded: 2B after 2B.persisted, since 0.1.4, chapter-2b.md#one-ready
/// Replaced entries do not count as durable, however many Readys later they were replaced.
///
/// Hint: any waiting Ready may replace entries, and a later Ready may end at a lower index.
fn any_later_ready_can_replace_entries(run: &mut Tester<'_>) -> Outcome {
    for (done, wanted) in [(1, 6), (3, 7)] {
        let mut bench = Bench::peer(run, 3)?;
        let readys = [
            write(&mut bench, append(2, 6, INIT, entries(6..=8, 6), 5))?,
            write(&mut bench, append(2, 6, (8, 6), entries(9..=9, 6), 5))?,
            write(&mut bench, append(3, 7, (6, 6), entries(7..=7, 7), 5))?,
        ];
        same(
            "the peer's durable index is wrong after `on_persisted`",
            format!(
                "three Readys have [6@6 7@6 8@6], [9@6] and [7@7]; with {done} of them written, \
                 the durable index"
            ),
            &wanted,
            &bench.round(Input::Persisted(readys[done - 1]))?.persisted,
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.persisted, since 0.1.4, chapter-2b.md#one-ready
/// A repeated report of a durable Ready does not release later Readys.
///
/// Hint: the reported number may no longer be in `unpersisted`.
fn a_repeated_report_releases_nothing(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    let first = write(&mut bench, append(2, 6, INIT, entries(6..=6, 6), 5))?;
    bench.round(Input::Persisted(first))?;
    write(&mut bench, append(2, 6, (6, 6), entries(7..=7, 6), 5))?;
    same(
        "a repeated report has released an acknowledgement",
        "the Ready of entry 6 is reported again, and that of entry 7 waits; acknowledged are",
        &Vec::new(),
        &acknowledged(&bench.round(Input::Persisted(first))?),
    )
}
