//! A follower's holes on every small case.
//!
//! The result of an append depends on the follower's log, its commit index and its role, on where the
//! log's last entries are (durable, being written, or only in memory), and on the leader's log, the
//! append's base, its length and its commit index.

use std::collections::BTreeSet;

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::cases::{Call, Case, Check, Event, History, Step, check_all};
use crate::harness::messages::{append, entries};
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

/// The terms of the logs that a group may have. Two of them agree up to any entry that they share.
const LOGS: [&[u64]; 7] = [&[], &[1], &[1, 1], &[1, 2], &[1, 1, 1], &[1, 2, 2], &[1, 1, 3]];

/// The term of the earlier leader n3. The leader n2 has the next one.
const TERM: u64 = 3;

/// A follower's log.
#[derive(Clone, Copy)]
struct Follower {
    log: &'static [u64],
    commit: usize,
    is_compacted: bool,
}

/// Where the uncommitted entries of a follower's log are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tail {
    Durable,
    BeingWritten,
    InMemory,
    /// The last entry is in memory, and the others are durable.
    Divided,
}

fn followers() -> Vec<Follower> {
    let mut all = Vec::new();
    for log in LOGS {
        for commit in 0..=log.len() {
            all.push(Follower { log, commit, is_compacted: false });
            if commit > 0 {
                all.push(Follower { log, commit, is_compacted: true });
            }
        }
    }
    all
}

/// Returns an append of the entries from `base` to `end` of a leader's log.
fn part_of(log: &[u64], from: u64, term: u64, (base, end): (usize, usize)) -> Message {
    let base_term = base.checked_sub(1).map_or(0, |at| log[at]);
    append(from, 1, term, (base as u64, base_term), entries(base as u64 + 1, &log[base..end]))
}

impl Follower {
    /// Returns the case that brings a node into this state, or `None` if the log has no such tail.
    fn reached(self, tail: Tail) -> Option<Case> {
        let Follower { log, commit, is_compacted } = self;
        let stored = match tail {
            Tail::Durable => log,
            Tail::BeingWritten | Tail::InMemory if commit < log.len() => &log[..commit],
            Tail::Divided if commit + 1 < log.len() => &log[..log.len() - 1],
            _ => return None,
        };
        let mut setup = Setup::new(1, 3).term(TERM).commit(commit as u64);
        setup = if is_compacted {
            setup.snapshot(commit as u64, log[commit - 1], b"").log(&stored[commit..])
        } else {
            setup.log(stored)
        };
        let rest = Box::new(part_of(log, 3, TERM, (stored.len(), log.len())));
        match tail {
            Tail::Durable => Some(Case::new(setup)),
            Tail::BeingWritten => Some(Case::new(setup).then([Step::Arrives(rest)])),
            Tail::InMemory | Tail::Divided => {
                Some(Case::new(setup).then([Step::ArrivesUnwritten(rest)]))
            }
        }
    }

    /// Returns each different append that the next leader may send.
    fn appends(self) -> Vec<Message> {
        let mut appends = Vec::new();
        let mut seen = BTreeSet::new();
        for log in LOGS.iter().filter(|log| log.starts_with(&self.log[..self.commit])) {
            let log = [log, &[TERM + 1][..]].concat();
            for base in 0..=log.len() {
                for end in base..=log.len().min(base + 2) {
                    if seen.insert((base, log[base.saturating_sub(1)..end].to_vec())) {
                        // The commit index is before, at and after the end of the append in turn.
                        let commit = [log.len(), end, base, 0][appends.len() % 4] as u64;
                        appends.push(Message { commit, ..part_of(&log, 2, TERM + 1, (base, end)) });
                    }
                }
            }
        }
        appends
    }

    fn lacks_base_of(self, append: &Message) -> bool {
        let at = usize::try_from(append.index).expect("the logs are short");
        at > 0 && self.log.get(at - 1) != Some(&append.log_term)
    }
}

/// Gives each follower each append that it must refuse, or each other one. In every third case, the
/// node has just campaigned in the leader's term.
fn cases(are_refused: bool, tails: &[Tail]) -> Vec<Case> {
    let mut cases = Vec::new();
    for follower in followers() {
        for start in tails.iter().filter_map(|&tail| follower.reached(tail)) {
            for append in follower.appends() {
                if follower.lacks_base_of(&append) == are_refused {
                    let campaign = (cases.len() % 3 == 2).then_some(Step::Campaigns);
                    cases.push(start.then(campaign).then([Step::Arrives(Box::new(append))]));
                }
            }
        }
    }
    cases
}

/// Lets the last message of each case arrive a second time. In every second case, no Ready is taken
/// in between.
fn twice(mut cases: Vec<Case>) -> Vec<Case> {
    for (number, case) in cases.iter_mut().enumerate() {
        if let Some(Step::Arrives(message)) = case.steps.last().cloned() {
            let before = case.steps.len() - 1;
            if number % 2 == 1 {
                case.steps[before] = Step::ArrivesUnwritten(message.clone());
            }
            case.steps.push(Step::Arrives(message));
        }
    }
    cases
}

/// Follows each append of two entries with an empty one after the first. No Ready is taken in between,
/// so the log must know the term of the first entry without the storage.
fn overlapping(cases: &[Case]) -> Vec<Case> {
    let mut all = Vec::new();
    for case in cases {
        let Some((Step::Arrives(long), earlier)) = case.steps.split_last() else { continue };
        let [first, _] = &long.entries[..] else { continue };
        // With a higher commit index, the second append would be late.
        let long = Message { commit: 0, ..(**long).clone() };
        let short = append(2, 1, long.term, (first.index, first.term), Vec::new());
        let start = Case { steps: earlier.to_vec(), ..case.clone() };
        all.push(start.then([Step::ArrivesUnwritten(Box::new(long)), Step::arrives(short)]));
    }
    all
}

/// Returns the cases in which a third leader brings back the entries that the second has replaced.
/// Neither append is written yet.
fn replaced_and_back() -> Vec<Case> {
    let mut cases = Vec::new();
    for follower in followers() {
        let Some(start) = follower.reached(Tail::BeingWritten) else { continue };
        let Follower { log, commit, .. } = follower;
        let back = Box::new(part_of(log, 3, TERM + 2, (commit, log.len())));
        for kept in commit..log.len() {
            let other = [&log[..kept], &[TERM + 1]].concat();
            let replacing = Box::new(part_of(&other, 2, TERM + 1, (kept, kept + 1)));
            cases.push(start.then([replacing, back.clone()].map(Step::ArrivesUnwritten)));
        }
    }
    cases
}

/// Returns the last call and its append, if that has arrived and a Ready was taken.
fn handled(history: &History) -> Option<(&Call, &Message)> {
    let call = history.last();
    Some((call, call.arrived(MessageType::MsgAppend).filter(|_| call.has_ready)?))
}

fn late(history: &History) -> Option<(&Call, &Message)> {
    handled(history).filter(|(call, append)| append.index < call.before.status.committed)
}

/// Works like `handled`, for an append that is not late, and whose base the log has or lacks.
fn with_base(history: &History, has_base: bool) -> Option<(&Call, &Message)> {
    handled(history).filter(|(call, append)| {
        append.index >= call.before.status.committed
            && (call.before.log.term(append.index) == Some(append.log_term)) == has_base
    })
}

/// Returns whether an answer to the sender keeps a rule. The Ready may also have the answer to an
/// earlier append.
fn answers(call: &Call, append: &Message, rule: impl Fn(&Message) -> bool) -> Option<bool> {
    let answers = call.sent_to(append.from, MessageType::MsgAppendResponse);
    answers.into_iter().map(rule).reduce(|any, next| any || next)
}

fn end_of(append: &Message) -> u64 {
    append.index + append.entries.len() as u64
}

fn changes_nothing(call: &Call) -> bool {
    call.after.log == call.before.log && call.after.status.committed == call.before.status.committed
}

/// Returns true if the log lacks an entry of the append, or has another one there.
fn brings_news(call: &Call, append: &Message) -> bool {
    append.entries.iter().any(|entry| call.before.log.term(entry.index) != Some(entry.term))
}

const ONE_ANSWER: Check =
    Check::new("2AB.handle_append", "Sends exactly one MsgAppendResponse.", |history| {
        let (call, append) = handled(history)?;
        let unanswered = history.earlier().iter().rev().take_while(|call| !call.has_ready);
        let earlier = unanswered.filter_map(|call| call.arrived(MessageType::MsgAppend));
        let due = 1 + earlier.filter(|earlier| earlier.from == append.from).count();
        Some(call.sent_to(append.from, MessageType::MsgAppendResponse).len() == due)
    });

const ACCEPTING: [Check; 7] = [
    ONE_ANSWER,
    Check::new(
        "2AB.handle_append",
        "An append whose base is before the commit index is late, and its base may be \
         compacted. It changes nothing, and is acknowledged with the commit index.",
        |history| {
            let (call, append) = late(history)?;
            let commit = call.before.status.committed;
            let names_commit = answers(call, append, |m| !m.reject && m.index == commit)?;
            Some(names_commit && changes_nothing(call))
        },
    ),
    Check::new(
        "2AB.handle_append",
        "An acknowledgement promises that both logs agree up to its `index`: the end of \
         the append.",
        |history| {
            let (call, append) = with_base(history, true)?;
            answers(call, append, |answer| !answer.reject && answer.index == end_of(append))
        },
    ),
    Check::new(
        "2AB.maybe_append",
        "The log has the message's entries. A conflicting entry is gone, with all after it.",
        |history| {
            let (call, append) = with_base(history, true)?;
            let log = &call.after.log;
            let has_all = append.entries.iter().all(|entry| log.entry(entry.index) == Some(entry));
            brings_news(call, append).then(|| has_all && log.last().0 == end_of(append))
        },
    ),
    Check::new(
        "2AB.maybe_append",
        "No other entry is removed: messages arrive late and twice, and the leader has \
         counted the acknowledged entries.",
        |history| {
            let (call, append) = with_base(history, true)?;
            let kept_up_to = if brings_news(call, append) { append.index } else { u64::MAX };
            let mut kept = call.before.log.entries.iter().filter(|entry| entry.index <= kept_up_to);
            Some(kept.all(|entry| call.after.log.entry(entry.index) == Some(entry)))
        },
    ),
    Check::new(
        "2AB.maybe_append",
        "Entries up to `commit` are committed, as far as this message proves that the \
         logs agree.",
        |history| {
            let (call, append) = with_base(history, true)?;
            let proved = append.commit.min(end_of(append));
            Some(call.after.status.committed == proved.max(call.before.status.committed))
        },
    ),
    Check::new(
        "2AB.replace_after",
        "Afterwards, this part holds exactly the entries that the storage lacks.",
        |history| {
            let after = &handled(history)?.0.after;
            let reported = (after.status.last_index, after.status.last_term);
            Some(after.written == after.log.entries && reported == after.log.last())
        },
    ),
];

const PERSISTING: [Check; 1] = [Check::new(
    "2AB.maybe_persist",
    "`persisted` promises that a restart finds this log's entries up to there. It rises \
     to `index` if that is true now.",
    // An entry is handed out as soon as it is committed and counts as persisted. `Discipline` checks
    // that none is handed out earlier.
    |history| {
        let call = history.last();
        let Event::Sync { last: Some((index, term)) } = call.event else { return None };
        let due = index.min(call.after.status.committed);
        (call.after.log.term(index) == Some(term)).then_some(call.after.handed_out >= due)
    },
)];

const REFUSING: [Check; 4] = [
    ONE_ANSWER,
    Check::new(
        "2AB.maybe_append",
        "If this log lacks the base, changes nothing and returns `None`.",
        |history| with_base(history, false).map(|(call, _)| changes_nothing(call)),
    ),
    Check::new(
        "2AB.handle_append",
        "A refusal has `reject`, and the refused base in `index`.",
        |history| {
            let (call, append) = with_base(history, false)?;
            answers(call, append, |answer| answer.reject && answer.index == append.index)
        },
    ),
    Check::new(
        "2AB.find_conflict_by_term",
        "Returns the index and the term of the last entry at or before `index` whose term \
         is at most `term`.",
        |history| {
            let (call, append) = with_base(history, false)?;
            let log = &call.before.log;
            let last_up_to = |index| {
                let mut places = (0..=index).rev().filter_map(|at| Some((at, log.term(at)?)));
                places.find(|(_, term)| *term <= append.log_term)
            };
            // The search may begin at the base, or before it, because the base is known to differ.
            let choices = [last_up_to(append.index), last_up_to(append.index - 1)];
            answers(call, append, |m| choices.contains(&Some((m.reject_hint, m.log_term))))
        },
    ),
];

const ALL_TAILS: [Tail; 4] = [Tail::Durable, Tail::BeingWritten, Tail::InMemory, Tail::Divided];

// graded: 2AB after 2AB.replace_after, chapter-2ab.md#replacing-entries, since 0.1.18
/// A follower keeps the contracts of its holes for every small append that fits its log.
///
/// The test goes through short logs, commit indexes and compactions, with entries that are durable,
/// being written or only in memory. Each append arrives twice, or before a shorter one.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_append_that_fits_keeps_the_contracts(run: &mut World) -> Outcome {
    let cases = cases(false, &ALL_TAILS);
    check_all(run, &ACCEPTING, [overlapping(&cases), twice(cases)].concat())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log, since 0.1.18
/// In every small case, an entry counts as durable exactly when its write has finished.
///
/// The test lets an append meet an unfinished write, and then finishes the writes one by one.
///
/// Hint: the failure shows the writes. Which entries would a restart find after each of them?
fn every_small_write_counts_when_it_has_finished(run: &mut World) -> Outcome {
    let cases = [cases(false, &[Tail::BeingWritten]), replaced_and_back()].concat();
    check_all(run, &PERSISTING, cases.iter().map(|case| case.then([Step::Syncs])).collect())
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#hints, since 0.1.18
/// A follower keeps the contracts of its holes for every small append that it must refuse.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_refusal_keeps_the_contracts(run: &mut World) -> Outcome {
    check_all(run, &REFUSING, cases(true, &ALL_TAILS))
}
