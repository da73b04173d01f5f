//! Tests of handling a Ready: the writes to the disk, the messages that are sent at once, and those
//! that must wait.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, INIT, REGION, Tester, must, same};
use crate::harness::unit::messages::{
    append, entries, header, heartbeat, of_kind, opened, propose, show, vote_request,
};
use crate::harness::unit::protocol::{Input, Op, Parts};

holes::graded_tests!(Parts);

// graded: 2B after 2B.ready, chapter-2b.md#one-ready
/// The entries and the hard state of a Ready are written to the log in one synced batch.
///
/// Hint: call `storage_mut().append` with `round.log`. If the Ready has `must_sync`, also set
/// `round.log.sync` and `round.ready`.
fn entries_and_hard_state_of_a_ready_go_to_the_log(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, entries(6..=7, 6), 5))?;
    let round = bench.round(Input::Ready)?;
    must(
        round.more,
        "handle_ready did not take a Ready",
        "a leader has sent entries 6 and 7",
        "it returned false",
    )?;
    // The entries may come in several operations.
    let appended = round.ops.iter().flat_map(|op| match op {
        Op::Append(REGION, new) => new.as_slice(),
        _ => &[],
    });
    must(
        appended.eq(&entries(6..=7, 6)),
        "the entries of a Ready are not written",
        "the leader has sent 6..=7 of term 6",
        format!("the round writes {:?}", round.ops),
    )?;
    let stated = round
        .ops
        .iter()
        .any(|op| matches!(op, Op::State(REGION, state) if state.term == 6 && state.last == 7));
    must(
        stated,
        "the state of a Ready is not written",
        "the term is 6 now, the last index 7",
        format!("the round writes {:?}", round.ops),
    )?;
    must(
        round.sync,
        "the write of a Ready is not synced",
        "term and log have changed",
        "sync is false",
    )?;
    must(
        round.ready.is_some(),
        "the peer will not learn that the Ready is durable",
        "`round.ready` must contain the number of the Ready",
        "`round.ready` is None",
    )
}

// graded: 2B after 2B.ready, chapter-2b.md#one-ready
/// A vote is sent only after it is on the disk.
///
/// Otherwise a voter can vote twice in one term: the power fails, and the voter has forgotten its
/// vote.
///
/// Hint: put `persisted_messages` into `unpersisted`, not into the round.
fn a_vote_waits_for_the_disk(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(vote_request(2, 6, INIT))?;
    let round = bench.round(Input::Ready)?;
    let votes = of_kind(&round.sent, MessageType::MsgRequestVoteResponse);
    must(
        votes.is_empty(),
        "a vote was sent before it was durable",
        "peer 2 asked for a vote in term 6; nothing is on the disk yet",
        show(&round.sent),
    )?;
    let stated = round
        .ops
        .iter()
        .any(|op| matches!(op, Op::State(REGION, state) if (state.term, state.vote) == (6, 2)));
    must(
        stated && round.sync,
        "a vote is not written with a sync",
        "the peer votes for peer 2 in term 6",
        format!("the round writes {:?}, sync: {}", round.ops, round.sync),
    )
}

// graded: 2B after 2B.ready, chapter-2b.md#one-ready
/// If one Ready of a round needs a sync, the round's write of the log is synced.
///
/// A store collects several Readys and writes them with one commit. Here, the first one has a vote.
/// The second one has the response to a heartbeat, and writes nothing.
///
/// Hint: a Ready adds to the current content of the round. Never reset `round.log.sync` or
/// `round.ready`.
fn one_ready_that_needs_a_sync_is_enough(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(vote_request(2, 6, INIT))?;
    bench.done(Input::ReadyAndMore)?;
    bench.done(heartbeat(2, 6, 5))?;
    let round = bench.round(Input::Ready)?;
    must(
        round.sync,
        "the vote of an earlier Ready is written without a sync",
        "one round holds two Readys: the first has a vote for peer 2, the second writes nothing",
        "`round.log.sync` is false",
    )?;
    must(
        round.ready.is_some(),
        "a vote is never sent",
        "one round holds two Readys: the first has a vote for peer 2, the second writes nothing",
        "`round.ready` is None, so the peer never learns that the vote is durable",
    )
}

// graded: 2B after 2B.ready, chapter-2b.md#one-ready
/// An acknowledgement is sent only after its entries are on the disk.
///
/// The leader counts the acknowledgement as a durable copy.
///
/// Hint: put `persisted_messages` into `unpersisted`, as for votes.
fn an_acknowledgement_waits_for_the_disk(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, entries(6..=8, 6), 5))?;
    let round = bench.round(Input::Ready)?;
    let answers = of_kind(&round.sent, MessageType::MsgAppendResponse);
    must(
        answers.is_empty(),
        "an acknowledgement was sent before its entries were durable",
        "peer 2 sent 6..=8; nothing is on the disk yet",
        show(&round.sent),
    )
}

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready
/// A vote is sent when its write is durable, in an envelope with sender and receiver.
///
/// Hint: `unpersisted` has the messages. Send those of all Readys up to the durable one.
fn a_promise_leaves_when_it_is_durable(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(vote_request(2, 6, INIT))?;
    let ready = bench.round(Input::Ready)?.ready.unwrap_or_default();
    bench.done(Input::CommitRound)?;
    let sent = bench.round(Input::Persisted(ready))?.sent;
    let votes = of_kind(&sent, MessageType::MsgRequestVoteResponse);
    must(
        votes.len() == 1 && votes.iter().all(|vote| !vote.reject),
        "a durable vote was not sent",
        "peer 2 waits for it",
        show(&sent),
    )?;
    for envelope in opened(&sent) {
        let ids = |peer: Option<proto::metapb::Peer>| peer.map_or((0, 0), |p| (p.id, p.store_id));
        same(
            "an envelope has the wrong addresses",
            "the region, and (peer, store) of the sender and of the receiver",
            &(REGION, (1, 1), (2, 2)),
            &(envelope.region_id, ids(envelope.from_peer), ids(envelope.to_peer)),
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready
/// A durable write releases the messages of its own and earlier Readys, and no others.
///
/// Three writes are under way. When the first one is durable, only its acknowledgement is sent.
///
/// Hint: take Readys from the front of `unpersisted`, up to the reported number.
fn promises_leave_in_their_order(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    let mut readys = Vec::new();
    for index in 6..=8u64 {
        let base = if index == 6 { INIT } else { (index - 1, 6) };
        bench.done(append(2, 6, base, entries(index..=index, 6), 5))?;
        readys.extend(bench.round(Input::Ready)?.ready);
    }
    must(
        readys.len() == 3,
        "three Readys with entries did not get three numbers",
        "each has an entry to write",
        format!("their numbers: {readys:?}"),
    )?;
    bench.done(Input::CommitRound)?;
    let indexes = |sent: &[serde_bytes::ByteBuf]| -> Vec<u64> {
        of_kind(sent, MessageType::MsgAppendResponse).iter().map(|message| message.index).collect()
    };
    let first = bench.round(Input::Persisted(readys[0]))?;
    same(
        "the wrong acknowledgements were sent",
        "entry 6 is durable; acknowledged are",
        &vec![6],
        &indexes(&first.sent),
    )?;
    same("the peer's durable index is wrong", "it must be", &6, &first.persisted)?;
    // One report may cover several writes.
    let rest = bench.round(Input::Persisted(readys[2]))?;
    same(
        "the wrong acknowledgements were sent",
        "entries 7 and 8 are durable; acknowledged are",
        &vec![7, 8],
        &indexes(&rest.sent),
    )?;
    same("the peer's durable index is wrong", "it must be", &8, &rest.persisted)
}

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready
/// A Ready without a write counts as durable only when all earlier Readys are.
///
/// Its messages may depend on the data of the earlier ones. Here, the response to a heartbeat must
/// wait until the new term is durable.
///
/// Hint: a Ready that needs no sync is durable at once if no other one waits. Otherwise it becomes
/// durable with the last one before it.
fn a_ready_without_a_write_waits_for_those_before_it(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, entries(6..=6, 6), 5))?;
    let ready = bench.round(Input::Ready)?.ready.unwrap_or_default();
    bench.done(heartbeat(2, 6, 5))?;
    let kind = MessageType::MsgHeartbeatResponse;
    let early = bench.round(Input::Ready)?.sent;
    must(
        of_kind(&early, kind).is_empty(),
        "a response was sent before its term was durable",
        "the term rose to 6 in the Ready before, which is not durable",
        show(&early),
    )?;
    bench.done(Input::CommitRound)?;
    let sent = bench.round(Input::Persisted(ready))?.sent;
    same(
        "a response was not sent",
        "all earlier Readys are durable; responses to heartbeats:",
        &1,
        &of_kind(&sent, kind).len(),
    )?;
    bench.done(heartbeat(2, 6, 5))?;
    let sent = bench.round(Input::Ready)?.sent;
    same(
        "a response waits although nothing is being written",
        "all Readys are durable; responses to heartbeats:",
        &1,
        &of_kind(&sent, kind).len(),
    )
}

// graded: 2B after 2B.applied, chapter-2b.md#one-ready
/// A leader sends new entries to its followers before its own disk has them.
///
/// So all disks write at the same time (thesis, 10.2.1).
///
/// Hint: put `messages` into the round.
fn a_leader_sends_before_its_own_disk_has_it(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 3)?;
    bench.settle()?;
    bench.acknowledged(3, 6)?;
    bench.taken(propose(1, header(), "k", "v"))?.ok();
    let round = bench.round(Input::Ready)?;
    let carries = |message: &proto::eraftpb::Message| message.entries.iter().any(|e| e.index == 7);
    let appends = of_kind(&round.sent, MessageType::MsgAppend);
    same(
        "a leader waits for its own disk before it sends",
        "entry 7 was proposed; appends that send it at once:",
        &2,
        &appends.iter().filter(|m| carries(m)).count(),
    )?;
    must(
        round.ready.is_some() && round.persisted < 7,
        "a leader counts an entry as durable that its disk does not have",
        "entry 7 is not written yet",
        format!("the peer's durable index is {}", round.persisted),
    )
}

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready
/// An entry does not count as durable if a later Ready has replaced it.
///
/// Entry 6 of term 6 reaches the disk while its replacement, of term 7, is still being written. The
/// old entry will be overwritten in a moment.
///
/// Hint: the durable index is lower than the first entry of every Ready that is not durable yet.
fn a_replaced_entry_is_not_durable(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, entries(6..=8, 6), 5))?;
    let first = bench.round(Input::Ready)?.ready.unwrap_or_default();
    bench.done(append(3, 7, INIT, entries(6..=6, 7), 5))?;
    let second = bench.round(Input::Ready)?.ready.unwrap_or_default();
    bench.done(Input::CommitRound)?;
    let round = bench.round(Input::Persisted(first))?;
    same(
        "the peer counts a replaced entry as durable",
        "the disk has 6..=8 of term 6, but not yet 6 of term 7; the durable index is",
        &5,
        &round.persisted,
    )?;
    let round = bench.round(Input::Persisted(second))?;
    same(
        "the peer's durable index is wrong",
        "both writes are done; it must be",
        &6,
        &round.persisted,
    )
}

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready
/// Committed entries are passed on to be applied in order, without a gap, and each only once.
///
/// Hint: does `take_apart` put `committed_entries` into an `ApplyTask`? The node hands them out
/// only after `on_persisted` has called `on_persist_ready`.
fn committed_entries_are_handed_out_once(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    let mut seen = Vec::new();
    for (index, commit) in [(6u64, 5u64), (7, 6), (8, 6), (9, 9)] {
        let base = if index == 6 { INIT } else { (index - 1, 6) };
        bench.done(append(2, 6, base, entries(index..=index, 6), commit))?;
        let settled = bench.persist_all()?;
        seen.extend(settled.apply.iter().map(|entry| entry.index));
        same(
            "the wrong entries were passed on to be applied",
            format!("the commit index is {commit}; all entries so far:"),
            &(6..=commit).collect::<Vec<_>>(),
            &seen,
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready
/// A store applies an entry only after the entry is durable in the store's own log (R1).
///
/// After a crash, the store must find the entry in its log. A group of one commits an entry when
/// its own disk has it, and not before.
///
/// Hint: a Ready has committed entries only after `on_persist_ready`. Call that in `on_persisted`
/// and nowhere else.
fn nothing_is_applied_before_it_is_durable(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 1)?;
    let mut ready = None;
    loop {
        let round = bench.round(Input::Ready)?;
        must(
            round.apply.is_empty() && round.commit < 6,
            "an entry was applied before it was durable",
            "the group has one member, and its disk does not have entry 6 yet",
            format!("commit index {}, entries to apply: {:?}", round.commit, round.apply),
        )?;
        ready = ready.max(round.ready);
        if !round.more {
            break;
        }
    }
    bench.done(Input::CommitRound)?;
    bench.round(Input::Persisted(ready.unwrap_or_default()))?;
    let apply = bench.persist_all()?.apply;
    let places: Vec<(u64, u64)> = apply.iter().map(|entry| (entry.index, entry.term)).collect();
    same(
        "a durable entry of a group of one is not applied",
        "the only disk has entry 6; entries to apply:",
        &vec![(6, 6)],
        &places,
    )
}
