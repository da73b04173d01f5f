//! Tests of the results of proposals, and of the answers to their clients.

use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, INIT, Tester, all_wait, must, same, told};
use crate::harness::unit::leader::Settled;
use crate::harness::unit::messages::{append, header, kind, mark, propose, put, vote};
use crate::harness::unit::protocol::{ClientAnswer, Entry, Header, Input, Parts};

holes::graded_tests!(Parts);

fn verdict(told: &ClientAnswer) -> &'static str {
    match told {
        ClientAnswer::Written => "written",
        ClientAnswer::Granted(..) => "granted",
        ClientAnswer::Refused(refused) => kind(refused),
        ClientAnswer::Abandoned => "no answer",
    }
}

fn verdicts(settled: &Settled) -> Vec<(u32, &'static str)> {
    settled.told.iter().map(|(number, told)| (*number, verdict(told))).collect()
}

/// Lets the leader propose two writes, entries 7 and 8 of term 6. Then the leader of term 7 keeps
/// the log up to `kept`, appends `new`, and commits all of it.
fn depose(bench: &mut Bench<'_, '_>, kept: u64, new: Vec<Entry>) -> Outcome<Settled> {
    for number in 1..=2 {
        bench.taken(propose(number, header(), "k", "old"))?.ok();
    }
    bench.settle()?;
    let last = kept + new.len() as u64;
    bench.done(append(2, 7, (kept, 6), new, last))?;
    bench.settle()
}

// graded: 2B after 2B.applied, chapter-2b.md#the-fate-of-a-proposal
/// A write is answered when its entry is applied.
///
/// The entry is then on the disks of a majority, and the next read sees it.
///
/// Hint: keep the proposal under its entry's index and term.
fn a_write_is_answered_when_it_is_applied(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    bench.taken(propose(1, header(), "k", "v"))?.ok();
    let mine = bench.settle()?;
    all_wait(
        &mine.told,
        "a client was answered before its entry was committed",
        "entry 7 is on the leader's disk alone",
    )?;
    let after = bench.acknowledged(3, 7)?;
    same(
        "a write was not answered when its entry was applied",
        "entry 7 is on all disks and applied; the answers are",
        &vec![(1, "written")],
        &verdicts(&after),
    )?;
    same(
        "an answered write cannot be read",
        "k was written; the value is",
        &Some("v".to_owned()),
        &bench.get("k")?,
    )
}

// graded: 2B after 2B.applied, since 0.1.16, chapter-2b.md#writers-first-readers-later
/// A peer knows up to which index readers can see its data.
///
/// Reads wait for this index.
///
/// Hint: which field does `Peer::applied` return, and who sets it?
fn the_peer_learns_the_applied_index(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 6, INIT, vec![mark(6, 6), mark(7, 6)], 7))?;
    bench.persist_all()?;
    same(
        "the peer's applied index is wrong after `on_applied`",
        "entries 6 and 7 are applied and visible; `Peer::applied`",
        &7,
        &bench.round(Input::Applied(vec![(6, 6), (7, 6)]))?.applied,
    )
}

// graded: 2B after 2B.applied, chapter-2b.md#the-fate-of-a-proposal
/// Each waiting write is answered once, when its own entry is applied.
///
/// The empty entry of the leader's term completes none of them.
///
/// Hint: `split_off` returns the rest of a map.
fn each_write_gets_its_own_answer(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 3)?;
    for number in 1..=4u32 {
        let epoch = if number == 3 { None } else { header().epoch };
        bench.taken(propose(number, Header { epoch, ..header() }, "k", &number.to_string()))?.ok();
    }
    let early = bench.settle()?;
    all_wait(
        &early.told,
        "a client was answered before its entry was committed",
        "no follower has acknowledged an entry",
    )?;
    let first = bench.acknowledged(3, 8)?;
    same(
        "the wrong writes were answered",
        "the writes are entries 7 to 10, applied up to 8; the answers are",
        &vec![(1, "written"), (2, "written")],
        &verdicts(&first),
    )?;
    let rest = bench.acknowledged(3, 10)?;
    same(
        "the wrong writes were answered",
        "the rest is applied, up to 10; the answers are",
        &vec![(3, "written"), (4, "written")],
        &verdicts(&rest),
    )
}

// graded: 2B after 2B.applied, chapter-2b.md#the-fate-of-a-proposal
/// A write gets `StaleCommand` when another leader's entry is applied at its index.
///
/// A leader was deposed, and entries of the next leader replaced its own. The replaced writes have
/// not happened and never will. `StaleCommand` is definite, so the client may try again.
///
/// Hint: compare the terms at the same index.
fn a_write_whose_entry_was_replaced_is_stale(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    let after = depose(&mut bench, 6, vec![mark(7, 7), put(8, 7, &[("k", "new")])])?;
    same(
        "replaced writes were not answered with StaleCommand",
        "entries 7 and 8 of term 7 have replaced those of term 6; the answers are",
        &vec![(1, "StaleCommand"), (2, "StaleCommand")],
        &verdicts(&after),
    )?;
    let definite = after
        .told
        .iter()
        .all(|(_, told)| matches!(told, ClientAnswer::Refused(refused) if refused.definite));
    must(
        definite,
        "StaleCommand is not definite",
        "the entries were replaced and can never be committed",
        format!("{:?}", after.told),
    )?;
    same("a refused write changed the data", "k is", &Some("new".to_owned()), &bench.get("k")?)
}

// graded: 2B after 2B.applied, since 0.1.17, chapter-2b.md#the-fate-of-a-proposal
/// A write succeeds when its entry is applied, even if another leader has committed it.
///
/// The next leader keeps every entry that has reached it. Such a write has happened. After a
/// definite refusal, its client would send it again, and it would happen twice.
///
/// Hint: only the index and the term of the applied entry decide, not the role of this peer.
fn a_write_that_the_next_leader_commits_succeeds(run: &mut Tester<'_>) -> Outcome {
    for (kept, story, second) in [
        (8, "has kept both", "written"),
        (7, "has kept the first and replaced the second", "StaleCommand"),
    ] {
        let mut bench = Bench::leader(run, 3)?;
        let after = depose(&mut bench, kept, vec![mark(kept + 1, 7)])?;
        same(
            "the writes of a deposed leader got the wrong answers",
            format!(
                "they were 7@6 and 8@6; the leader of term 7 {story}, and its whole log is \
                 applied; the answers are"
            ),
            &vec![(1, "written"), (2, second)],
            &verdicts(&after),
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.applied, chapter-2b.md#the-fate-of-a-proposal
/// An applied entry confirms a proposal only if both the index and the term match.
///
/// A peer that led term 6 leads again in term 8. Its proposals of term 6 still wait. The empty
/// entry of term 8 takes the index of one of them, which must get `StaleCommand`.
///
/// Hint: the key is (index, term). With the index alone, a new proposal could also overwrite an old
/// one, whose client would then get no answer.
fn two_terms_at_one_index_are_told_apart(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    for number in 1..=2 {
        bench.taken(propose(number, header(), "k", "old"))?.ok();
    }
    bench.settle()?;
    // The leader of term 7 replaces entry 7 and removes entry 8. The new entry is not committed.
    bench.done(append(2, 7, (6, 6), vec![mark(7, 7)], 6))?;
    bench.settle()?;
    bench.done(Input::Campaign)?;
    bench.settle()?;
    bench.done(vote(3, 8))?;
    // The empty entry of term 8 is entry 8, and the write is entry 9. The empty entry decides the
    // proposal of term 6 at index 8.
    bench.taken(propose(3, header(), "k", "new"))?.ok();
    bench.settle()?;
    for follower in 2..=3 {
        bench.done(crate::harness::unit::messages::accept(follower, 8, 9))?;
    }
    let after = bench.settle()?;
    let mut seen = verdicts(&after);
    seen.sort_unstable();
    same(
        "the writes of two terms got the wrong answers",
        "7@7, 8@8 and 9@8 are applied; the writes were 7@6, 8@6 and 9@8; the answers are",
        &vec![(1, "StaleCommand"), (2, "StaleCommand"), (3, "written")],
        &seen,
    )
}

// graded: 2B after 2B.applied, chapter-2b.md#the-fate-of-a-proposal
/// A write is not answered with `StaleCommand` as long as its entry may still be committed.
///
/// A deposed leader does not know whether its entry has reached a majority. It learns that only
/// when an entry is applied at the same index. At the deadline it answers that the result is
/// unknown.
///
/// Hint: only an applied entry decides. (`Peer::tick` does the rest.)
fn a_write_that_is_undecided_waits(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    let deadline = 5_000_000;
    let puts = vec![(b"k".to_vec(), b"v".to_vec().into())];
    bench.taken(Input::Propose { number: 1, header: header(), puts, deadline })?.ok();
    bench.settle()?;
    bench.done(crate::harness::unit::messages::heartbeat(2, 7, INIT.0))?;
    let deposed = bench.settle()?;
    all_wait(
        &deposed.told,
        "a write was answered before its result was known",
        "entry 7 of term 6 is in the log, and no entry is applied at index 7",
    )?;
    let early = bench.round(Input::Tick(1, deadline - 1))?;
    all_wait(
        &early.told,
        "a write was answered before its result was known",
        "its deadline has not passed",
    )?;
    let late = bench.round(Input::Tick(1, deadline))?;
    let said = told(&late.told, 1).map(verdict);
    same(
        "a write got the wrong answer at its deadline",
        "its result is unknown; the answer is",
        &Some("Unknown"),
        &said,
    )
}

// graded: 2B after 2B.applied, since 0.1.4, chapter-2b.md#the-fate-of-a-proposal
/// An applied entry answers all proposals at its index.
///
/// Hint: after two terms as leader, a peer can have two proposals for one index.
fn two_proposals_at_one_index_are_both_answered(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    for number in 1..=3 {
        bench.taken(propose(number, header(), "k", "old"))?.ok();
    }
    bench.settle()?;
    bench.done(append(2, 7, (6, 6), vec![mark(7, 7)], 6))?;
    bench.settle()?;
    bench.done(Input::Campaign)?;
    bench.settle()?;
    bench.done(vote(3, 8))?;
    bench.taken(propose(4, header(), "k", "new"))?.ok();
    bench.settle()?;
    bench.done(crate::harness::unit::messages::accept(3, 8, 9))?;
    let answers = bench.settle()?.told;
    same(
        "two proposals for one index did not each get their own answer",
        "this peer proposed an entry 9 in term 6 and another in term 8; the second is applied; the answers",
        &["StaleCommand", "written"],
        &[3, 4].map(|number| told(&answers, number).map_or("still waits", verdict)),
    )
}
