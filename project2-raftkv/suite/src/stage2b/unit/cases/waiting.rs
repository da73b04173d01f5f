//! The answer to a write depends on the entry at its index, on the entries that are applied with
//! it, and on the peer's role by then. The answer to a read depends on the other reads, on the
//! order of confirmations, and on how far the data is behind.

use proto::eraftpb::MessageType;
use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::history::{Function, History, Read, Stage};
use crate::harness::cases::peer::Step::{
    Acknowledges, Appends, AppendsOlder, Applies, AppliesOne, Commits, ConfirmsNewest,
    ConfirmsOldest, Expires, Proposes, Reads, Ready, Syncs,
};
use crate::harness::cases::peer::{Cases, Disk, ELECTION, Step, check_all};
use crate::harness::cases::{all_hold, sequences};
use crate::harness::unit::bench::{REGION, Tester};
use crate::harness::unit::messages::kind;
use crate::harness::unit::protocol::{ClientAnswer, Parts};

holes::graded_tests!(Parts);

fn is_stale(answer: Option<&ClientAnswer>) -> bool {
    matches!(answer, Some(ClientAnswer::Refused(refused)) if kind(refused) == "StaleCommand")
}

/// Returns the reads that the last call has granted, with the region and the term of each grant.
fn granted(history: &History) -> impl Iterator<Item = (&Read, u64, u64)> {
    history.reads.iter().filter_map(|read| match history.answer(read.number)? {
        ClientAnswer::Granted(region, term) => Some((read, *region, *term)),
        _ => None,
    })
}

/// Returns whether a call of this function has answered all confirmed reads whose index is applied.
fn grants_all(history: &History, function: Function) -> Option<bool> {
    let is_due = |read: &&Read| {
        let is_visible = matches!(read.stage, Stage::Confirmed(at) if at <= history.applied.0);
        history.function == function && is_visible && !read.is_doomed
    };
    all_hold(history.reads.iter().filter(is_due).map(|read| history.answer(read.number).is_some()))
}

const CHECKS: [Check<History>; 11] = [
    Check::new(
        "2B.applied",
        "A proposer gets the result of its own entry, and of no other.",
        |history| {
            all_hold(history.writes.iter().map(|&(number, (index, term))| {
                let (answer, (applied, applied_term)) = (history.answer(number), history.applied);
                if index > applied {
                    // Terms never decrease along a log, so an older entry has lost its place.
                    return answer.is_none() || (term < applied_term && is_stale(answer));
                }
                !history.node.log.contains(&(index, term)) || answer == Some(&ClientAnswer::Written)
            }))
        },
    ),
    Check::new(
        "2B.applied",
        "If another entry has taken its index, it gets `StaleCommand`. Each is told exactly once, \
         even if this peer no longer leads.",
        |history| {
            let decided = history.writes.iter().filter(|(_, place)| place.0 <= history.applied.0);
            let replaced = decided.filter(|(_, place)| !history.node.log.contains(place));
            all_hold(replaced.map(|(number, _)| is_stale(history.answer(*number))))
        },
    ),
    Check::new(
        "2B.applied",
        "`Peer::applied` and the node both know the applied index.",
        |history| Some(history.round.applied == history.applied.0),
    ),
    Check::new(
        "2B.read",
        "Asks consensus for one index on behalf of all fresh reads.",
        |history| {
            let asks = history.sent.iter().any(|sent| sent.msg_type() == MessageType::MsgHeartbeat);
            history.must_ask.then_some(asks)
        },
    ),
    Check::new(
        "2B.read",
        "No read is lost or refused for that: a later round asks again.",
        |history| {
            let waiting = history.reads.iter().filter(|read| !read.is_doomed);
            all_hold(waiting.map(|read| {
                matches!(history.answer(read.number), None | Some(ClientAnswer::Granted(..)))
            }))
        },
    ),
    Check::new(
        "2B.read",
        "Only an answer to a request that was made after a read arrived may confirm that read.",
        |history| {
            let is_confirmed = |read: &Read| matches!(read.stage, Stage::Confirmed(_));
            all_hold(granted(history).map(|(read, ..)| is_confirmed(read)))
        },
    ),
    Check::new(
        "2B.read",
        "Grants every confirmed read whose index readers can see (`Peer::applied`), and no other.",
        |history| all_hold(granted(history).map(|(read, ..)| read.index <= history.applied.0)),
    ),
    Check::new(
        "2B.read",
        "A grant has the current term, and the region that the read's header names",
        |history| {
            let now = history.round.term;
            all_hold(
                granted(history).map(|(read, region, term)| (region, term) == (read.region, now)),
            )
        },
    ),
    Check::new(
        "2B.read",
        "So an answer confirms the reads of its own request and of earlier ones ... Grants every \
         confirmed read whose index readers can see",
        |history| {
            // If one read is granted, the peer has called `grant`.
            granted(history).next()?;
            grants_all(history, history.function)
        },
    ),
    Check::new(
        "2B.ready",
        "A read that it confirms is granted as soon as its index is applied, which may be now.",
        |history| grants_all(history, Function::HandleReady),
    ),
    Check::new(
        "2B.applied",
        "Afterwards no proposer of `result.entries` and no confirmed read waits for these entries.",
        |history| grants_all(history, Function::OnApplied),
    ),
];

/// The steps that commit a leader's new entries.
const COMMIT: &[Step] = &[Ready, Syncs, Acknowledges, Ready];

/// Continues `start` with all sequences of up to `most` moves, and then with `end`.
fn continued(start: &[&[Step]], moves: &[&[Step]], most: usize, end: &[Step]) -> Vec<Vec<Step>> {
    let start = start.concat();
    sequences(moves, most).iter().map(|moves| [&start, &moves.concat(), end].concat()).collect()
}

/// Returns the cases of a leader with two writes that another leader keeps or replaces.
fn of_writes() -> Vec<Vec<Step>> {
    let other = |replaced| [Appends { replaced, commits: false }, Ready];
    let others = [other(0), other(1), other(2), other(3)];
    let leads_again = [ELECTION, &[Proposes, Ready, Syncs, Acknowledges]].concat();
    let mut moves: Vec<&[Step]> = vec![&[Syncs, Acknowledges, Ready, AppliesOne], &leads_again];
    moves.extend(others.iter().map(|steps| &steps[..]));
    let start = [ELECTION, &[Proposes, Proposes, Ready]];
    let as_leader = [Syncs, Acknowledges, Ready, Acknowledges, Ready];
    let as_follower = [Commits, Ready, Syncs, Ready];
    let mut cases = Vec::new();
    for commit in [&as_leader[..], &as_follower] {
        for apply in [&[Applies][..], &[AppliesOne, AppliesOne, AppliesOne, Applies]] {
            cases.extend(continued(&start, &moves, 2, &[commit, apply].concat()));
        }
    }
    cases
}

// graded: 2B after 2B.read, chapter-2b.md#reads, since 0.1.18
/// Every waiting write and read gets the right answer at the right time, in every small case.
///
/// Writes wait while leaders change, and their entries are applied one by one or together. Reads of
/// the region and of its tail wait for the leader's first commit, for confirmations and for data.
///
/// Hint: the failure names the hole and the sentence. Write down `self.proposals` or the three
/// lists of `self.reads` after each call.
fn every_small_request_is_answered(run: &mut Tester<'_>) -> Outcome {
    let read: &[Step] = &[Reads(REGION), Ready];
    let read_tail: &[Step] = &[Reads(2), Ready];
    let read_both: &[Step] = &[Reads(REGION), Reads(2), Ready];
    let write: &[Step] = &[Proposes, Ready, Syncs, Acknowledges, Ready];
    let moves = [
        read,
        read_tail,
        read_both,
        &[ConfirmsOldest, Ready],
        &[ConfirmsNewest, Proposes, Ready],
        &[Expires],
        write,
        &[AppliesOne],
        &[Proposes, Ready, Syncs, Acknowledges, ConfirmsOldest, Ready],
    ];
    let end =
        [COMMIT, &[ConfirmsOldest, Ready, AppliesOne, ConfirmsNewest, Ready, Applies]].concat();
    let late_data =
        [COMMIT, &[ConfirmsOldest, ConfirmsNewest, Ready, AppliesOne, Applies]].concat();
    let deposed = [Appends { replaced: 0, commits: true }, Applies, Ready];
    let of_three = [
        of_writes(),
        continued(&[ELECTION], &moves[..6], 2, &end),
        continued(&[ELECTION, COMMIT, &[Applies], read], &moves, 2, &end),
        continued(&[ELECTION, COMMIT, read, write, read_tail], &moves, 2, &end),
        continued(
            &[ELECTION, COMMIT, read_both, &[ConfirmsOldest, Ready], write],
            &moves,
            2,
            &late_data,
        ),
        continued(&[ELECTION, COMMIT, read, &deposed, ELECTION, COMMIT], &moves, 1, &end),
    ];
    let alone = [read, read_tail, &[Proposes, Ready], &[Syncs, Ready], &[AppliesOne]];
    let replaced =
        [ELECTION, &[Proposes, Proposes, Ready, AppendsOlder, Commits, Ready, Syncs, Ready]];
    let cases = vec![
        Cases {
            members: 3,
            disk: Disk::Restarted,
            steps: continued(&replaced, &[&[AppliesOne, AppliesOne]], 2, &[Applies]),
        },
        Cases { members: 3, disk: Disk::New, steps: of_three.concat() },
        Cases {
            members: 1,
            disk: Disk::Restarted,
            steps: continued(&[&ELECTION[..2]], &alone, 2, &end),
        },
    ];
    check_all(run, &CHECKS, cases)
}
