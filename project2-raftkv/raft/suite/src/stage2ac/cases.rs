//! The contracts of this stage on every small case; see [`crate::harness::cases`].
//!
//! A Ready depends on the node's role and group, on the inputs since the last Ready, and on which
//! earlier writes are unfinished.

use proto::eraftpb::Message;
use sim::failure::Outcome;

use crate::harness::cases::{Case, Check, History, Ready, Step, check_all, pairs_and_triples};
use crate::harness::messages::{append, entries, heartbeat, request_vote};
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Setup, World};
use crate::stage2ab::cases::leaders::{elected, groups};

holes::graded_tests!(RaftNode);

/// Returns whether all Readys of the last call keep a rule, or `None` if it applies to none.
pub(super) fn all_readys(history: &History, rule: fn(&Ready) -> Option<bool>) -> Option<bool> {
    history.last().readys.iter().filter_map(rule).reduce(|all, next| all && next)
}

/// Returns the term and the vote that the disk has after this Ready's write.
fn promised(ready: &Ready) -> (u64, u64) {
    let hard = ready.taken.hard_state.unwrap_or(ready.written);
    (hard.term, hard.vote)
}

pub(super) const CHECKS: [Check; 6] = [
    Check::new(
        "2AC.ready",
        "`must_sync` is set exactly if the Ready has entries, a snapshot, a new term or a \
         new vote.",
        |history| {
            all_readys(history, |ready| {
                let is_new = promised(ready) != (ready.written.term, ready.written.vote);
                Some(ready.taken.must_sync == (is_new || !ready.taken.entries.is_empty()))
            })
        },
    ),
    Check::new(
        "2AC.ready",
        "The soft and the hard state are present only if they differ from those of the \
         Ready that was advanced last.",
        |history| {
            all_readys(history, |ready| ready.taken.hard_state.map(|hard| hard != ready.written))
        },
    ),
    Check::new(
        "2AC.ready",
        "No message leaves while a crash could undo the node's term or vote.",
        |history| {
            all_readys(history, |ready| {
                let could_undo = promised(ready) != (ready.durable.term, ready.durable.vote);
                could_undo.then_some(ready.taken.messages.is_empty())
            })
        },
    ),
    Check::new("2AC.ready", "No later Ready repeats its contents.", |history| {
        let first = history.last().readys.first()?;
        let is_new = |entry| !history.last().before.written.contains(entry);
        // Without a Ready in between, an entry may have been replaced and brought back.
        let is_plain = history.earlier().last().is_none_or(|call| call.has_ready);
        is_plain.then(|| first.taken.entries.iter().all(is_new))
    }),
    Check::new(
        "2AC.has_ready",
        "A driver sleeps while this is false, and loops while it is true. So each kind of \
         content in a `Ready` counts by itself.",
        |history| {
            let after = &Some(history.last()).filter(|call| call.has_ready)?.after;
            let (status, hard) = (&after.status, after.written_hard);
            let has_state = (hard.term, hard.vote) == (status.term, status.vote);
            Some(has_state && hard.commit == status.committed && after.written == after.log.entries)
        },
    ),
    Check::new(
        "2AC.on_persist",
        "Their terms, votes, snapshots and entries now count as durable. ... Each committed \
         and durable entry is handed out once.",
        |history| {
            let call = history.last();
            let is_settled = call.has_ready && !call.after.is_writing;
            is_settled.then_some(call.after.handed_out == call.after.status.committed)
        },
    ),
];

/// Returns the cases of a node that does not lead. n2 leads term 2, and n3 term 3.
pub(super) fn of_followers() -> Vec<Case> {
    let new = Setup::new(1, 3).term(1);
    let starts = [new.clone().log(&[1]), new.snapshot(1, 1, b"")].map(Case::new);
    let entry_of = |leader, commit| {
        let message = append(leader, 1, leader, (1, 1), entries(2, &[leader]));
        Box::new(Message { commit, ..message })
    };
    let steps = [
        Step::Arrives(entry_of(2, 1)),
        Step::ArrivesUnwritten(entry_of(2, 0)),
        Step::Arrives(entry_of(3, 2)),
        Step::Arrives(Box::new(heartbeat(2, 1, 2, 1))),
        Step::Arrives(Box::new(request_vote(3, 1, 3, (2, 2)))),
        Step::Campaigns,
        Step::Syncs,
    ];
    let unadvanced =
        starts.clone().map(|start| start.then([Step::ArrivesUnadvanced(entry_of(2, 0))]));
    let [.., heartbeat, request, campaign, sync] = steps.clone();
    let meanwhile = [Step::Arrives(entry_of(2, 2)), heartbeat, request, campaign, sync];
    [pairs_and_triples(&starts, &steps, 1), pairs_and_triples(&unadvanced, &meanwhile, 1)].concat()
}

/// Returns the cases of a voter that may learn of a term before it votes in it.
fn of_voters() -> Vec<Case> {
    let refused = Step::Arrives(Box::new(request_vote(2, 1, 2, (0, 0))));
    let granted = Step::Arrives(Box::new(request_vote(3, 1, 2, (1, 1))));
    let voter = Case::new(Setup::new(1, 3).log(&[1]));
    let starts = [voter.then([refused.clone()]), voter];
    pairs_and_triples(&starts, &[refused, granted, Step::SyncsOne], starts.len())
}

pub(super) fn of_leaders() -> Vec<Case> {
    let mut starts = Vec::new();
    // More voters would only add messages of the same kinds to a Ready.
    for group in groups().into_iter().filter(|group| group.image.conf.voters.len() <= 3) {
        for setup in [group.clone(), group.log(&[1, 1]).commit(1)] {
            let elected = elected(Case::new(setup));
            starts.push(elected.then([Step::Syncs, Step::Answers(2)]));
            starts.push(elected);
        }
    }
    let steps = [
        Step::Proposes(1),
        Step::Reads(1),
        Step::Ticks,
        Step::All(vec![Step::Answers(2), Step::Answers(3)]),
        Step::Syncs,
        Step::Arrives(Box::new(request_vote(2, 1, 9, (9, 8)))),
    ];
    let mut cases = pairs_and_triples(&starts, &steps, 1);
    // A single voter has no other node that could depose it.
    cases.retain(|case| {
        let is_deposed = case.steps.iter().any(|step| matches!(step, Step::Arrives(_)));
        !is_deposed || case.setup.image.conf.voters.len() > 1
    });
    cases
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready, since 0.1.19
/// Every Ready keeps the contracts of this stage, in every small case.
///
/// The test goes through followers, candidates and leaders, with inputs that arrive while earlier
/// writes are unfinished.
///
/// Hint: the failure names the hole and the sentence. Follow the Readys of its last call through
/// your code.
fn every_small_ready_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut cases = [of_followers(), of_voters(), of_leaders()].concat();
    // A single voter of raft-rs sends to its learners before its term is durable. `hooks` has these.
    cases.retain(|case| case.setup.image.conf.learners.is_empty());
    check_all(run, &CHECKS, cases.iter().map(|case| case.then([Step::Syncs])).collect())
}
