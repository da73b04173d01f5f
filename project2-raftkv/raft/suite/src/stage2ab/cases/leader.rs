//! A leader's holes on every small case of proposals, writes and answers.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use super::leaders::{elected, groups, is_redundant, logs, majority};
use crate::harness::cases::{Call, Case, Check, Event, History, Step};
use crate::harness::cases::{check_all, pairs_and_triples};
use crate::harness::messages::request_vote;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

/// The limit for uncommitted proposals, in bytes. Two proposals of the cases reach it.
const MAX_UNCOMMITTED: u64 = 4;

/// Returns the last call if the node was the leader before it.
fn leading(history: &History) -> Option<&Call> {
    Some(history.last()).filter(|call| call.before.leads())
}

fn appends_to(call: &Call, member: u64) -> Vec<&Message> {
    call.sent_to(member, MessageType::MsgAppend)
}

fn end_of(append: &Message) -> u64 {
    append.index + append.entries.len() as u64
}

fn answer_of(call: &Call, member: u64) -> Option<&Message> {
    answer_in(call).filter(|answer| answer.from == member)
}

/// Returns the answer to an append of this term, if one has arrived.
fn answer_in(call: &Call) -> Option<&Message> {
    let answer = call.arrived(MessageType::MsgAppendResponse);
    answer.filter(|answer| answer.term == call.before.status.term)
}

/// Returns the calls since the last election.
fn leadership(calls: &[Call]) -> &[Call] {
    &calls[calls.iter().rposition(|call| !call.before.leads()).unwrap_or(0)..]
}

/// Returns true if the window has room for only one append.
fn is_narrow(history: &History) -> bool {
    history.config.max_inflight_msgs == 1
}

/// Returns the largest index that a member has acknowledged in these calls.
fn acknowledged(calls: &[Call], member: u64) -> u64 {
    let answers = leadership(calls).iter().filter_map(|call| answer_of(call, member));
    answers.filter(|answer| !answer.reject).map(|answer| answer.index).max().unwrap_or(0)
}

/// Returns the largest index that was sent to a member in these calls.
fn sent_up_to(calls: &[Call], member: u64) -> u64 {
    leadership(calls)
        .iter()
        .flat_map(|call| appends_to(call, member))
        .map(end_of)
        .max()
        .unwrap_or(0)
}

/// Returns true if a member is certainly in `Replicate` after these calls: it has acknowledged
/// something new, and refused nothing beyond that since.
fn streams(calls: &[Call], member: u64) -> bool {
    let (mut matched, mut streams) = (0, false);
    for answer in leadership(calls).iter().filter_map(|call| answer_of(call, member)) {
        if answer.index > matched {
            streams = !answer.reject;
            matched = if answer.reject { matched } else { answer.index };
        }
    }
    streams
}

/// Returns the members that are certainly in `Replicate` before and after the last call.
fn streaming(history: &History) -> impl Iterator<Item = u64> {
    (2..=3).filter(|&member| streams(history.earlier(), member) && streams(&history.calls, member))
}

/// Returns the last call and its answer, if that is a refusal or an acknowledgement.
fn answered(history: &History, reject: bool) -> Option<(&Call, &Message)> {
    let call = leading(history)?;
    Some((call, answer_in(call).filter(|answer| answer.reject == reject)?))
}

/// Returns whether all appends of the last call keep a rule, or `None` if it has none.
fn all_appends(history: &History, rule: impl Fn(&Call, &Message) -> bool) -> Option<bool> {
    let call = history.last();
    let appends = call.sent.iter().filter(|sent| sent.msg_type() == MessageType::MsgAppend);
    appends.map(|append| rule(call, append)).reduce(|all, next| all && next)
}

/// Returns true if the call has added exactly one entry, of this term and with this data.
fn appends_one(call: &Call, data: &[u8]) -> bool {
    let Some((last, earlier)) = call.after.log.entries.split_last() else { return false };
    earlier == call.before.log.entries && last.term == call.after.status.term && last.data == data
}

const NAMES_ITS_BASE: Check = Check::new(
    "2AB.send_append",
    "It names its base in `index` and `log_term`, and carries the commit index.",
    |history| {
        all_appends(history, |call, append| {
            let commits = call.before.status.committed..=call.after.status.committed;
            call.after.log.term(append.index) == Some(append.log_term)
                && commits.contains(&append.commit)
        })
    },
);

const HAS_THE_ENTRIES: Check = Check::new(
    "2AB.send_append",
    "The append has the entries from `next_index` on, within `Config::max_size_per_msg`. \
     It is empty if the member only needs the commit index.",
    |history| {
        let most = if history.config.max_size_per_msg == 0 { 1 } else { usize::MAX };
        all_appends(history, |call, append| {
            let later = call.after.log.entries.iter().filter(|entry| entry.index > append.index);
            // An append need not use all of its room.
            later.take(append.entries.len().clamp(1, most)).eq(&append.entries)
        })
    },
);

const COMMITS_BY_QUORUM: Check = Check::new(
    "2AB.maybe_commit",
    "Commits all entries up to the last one *of this leader's term* that a quorum has \
     (paper, 5.4.2). The commit index never falls.",
    |history| {
        let Call { before, after, .. } = Some(history.last()).filter(|call| call.after.leads())?;
        let copy = |id| if id == 1 { after.durable } else { acknowledged(&history.calls, id) };
        let is_committed = |index: &u64| {
            after.log.term(*index) == Some(after.status.term)
                && majority(after, |id| copy(id) >= *index)
        };
        let last = (1..=after.status.last_index).rfind(is_committed);
        Some(after.status.committed == last.unwrap_or(before.status.committed))
    },
);

const REPLICATING: [Check; 12] = [
    Check::new(
        "2AB.open_term",
        "Writes the first entry of this leader's term, which is empty. A term gets only one.",
        |history| match history.last() {
            call if !call.before.leads() => call.after.leads().then(|| appends_one(call, b"")),
            Call { event: Event::Proposal(_), .. } => None,
            call => Some(call.after.log == call.before.log),
        },
    ),
    Check::new(
        "2AB.propose",
        "Appends proposals to this leader's log: all of them or none.",
        |history| {
            let call = leading(history)?;
            let Event::Proposal(data) = &call.event else { return None };
            Some(match call.refusal {
                None => appends_one(call, data),
                Some(_) => call.after.log == call.before.log,
            })
        },
    ),
    Check::new(
        "2AB.propose",
        "`ProposalDropped` if more than `Config::max_uncommitted_size` bytes would be \
         waiting, unless none are waiting yet or the proposals have none.",
        |history| {
            let Call { before, event, refusal, .. } = leading(history)?;
            let Event::Proposal(data) = event else { return None };
            let own = before.log.entries.iter().filter(|entry| entry.term == before.status.term);
            let unapplied = own.filter(|entry| entry.index > before.handed_out);
            let waiting: usize = unapplied.map(|entry| entry.data.len()).sum();
            let is_over = (waiting + data.len()) as u64 > history.config.max_uncommitted_size;
            Some(refusal.is_some() == (is_over && waiting > 0 && !data.is_empty()))
        },
    ),
    NAMES_ITS_BASE,
    HAS_THE_ENTRIES,
    Check::new(
        "2AB.send_append",
        "Sends one append to a member, if it needs one and is not paused.",
        |history| {
            let last_index = leading(history)?.after.status.last_index;
            let is_served = |member| {
                let sent = sent_up_to(&history.calls, member);
                let may_be_full = is_narrow(history) && acknowledged(&history.calls, member) < sent;
                sent == last_index || may_be_full
            };
            streaming(history).map(is_served).reduce(|all, next| all && next)
        },
    ),
    Check::new("2AB.send_append", "It counts against the member's window.", |history| {
        let fits = |member| {
            let matched = acknowledged(&history.calls, member);
            let sent = leadership(&history.calls).iter().flat_map(|call| appends_to(call, member));
            let waiting =
                sent.filter(|append| !append.entries.is_empty() && end_of(append) > matched);
            // Given code makes room for one more append at each answer to a heartbeat.
            let beats = history
                .calls
                .iter()
                .filter_map(|call| call.arrived(MessageType::MsgHeartbeatResponse));
            waiting.count() <= 1 + beats.filter(|answer| answer.from == member).count()
        };
        streaming(history).filter(|_| is_narrow(history)).map(fits).reduce(|all, next| all && next)
    }),
    Check::new(
        "2AB.accepted",
        "Records that the member has accepted an append that ended at `index`. Answers \
         may arrive late, twice and in any order.",
        |history| {
            let (call, answer) = answered(history, false)?;
            let (matched, next) = call.after.progress(answer.from)?;
            Some(matched == acknowledged(&history.calls, answer.from) && matched < next)
        },
    ),
    Check::new(
        "2AB.accepted",
        "A member in `Probe` gets a stream of appends from now on.",
        |history| {
            let (call, answer) = answered(history, false)?;
            let (member, last_index) = (answer.from, call.after.status.last_index);
            let is_first = acknowledged(history.earlier(), member) == 0;
            let reached = sent_up_to(std::slice::from_ref(call), member).max(answer.index);
            (is_first && !is_narrow(history)).then_some(reached == last_index)
        },
    ),
    Check::new("2AB.accepted", "Entries that are on their way are not sent again.", |history| {
        let (call, answer) = answered(history, false)?;
        let member = streaming(history).find(|member| *member == answer.from)?;
        let sent = sent_up_to(history.earlier(), member);
        Some(appends_to(call, member).iter().all(|append| append.index >= sent))
    }),
    COMMITS_BY_QUORUM,
    Check::new(
        "2AB.maybe_commit",
        "The members learn of a new commit index (`tell_commit`). Without one, they get \
         no message.",
        |history| {
            let call = leading(history)?;
            let commit = call.after.status.committed;
            if commit == call.before.status.committed {
                return matches!(call.event, Event::Sync { .. }).then_some(call.sent.is_empty());
            }
            let learns = |member| appends_to(call, member).iter().any(|sent| sent.commit == commit);
            streaming(history)
                .filter(|_| !is_narrow(history))
                .map(learns)
                .reduce(|all, next| all && next)
        },
    ),
];

/// Returns the last call and its refusal, if the member has acknowledged nothing, and so is in `Probe`.
fn refused_in_probe(history: &History) -> Option<(&Call, &Message)> {
    answered(history, true).filter(|(_, refusal)| acknowledged(&history.calls, refusal.from) == 0)
}

/// Returns true if a refusal is about the latest append to its sender before the last call.
fn refuses_latest(history: &History, refusal: &Message) -> bool {
    let latest = history.earlier().iter().flat_map(|call| appends_to(call, refusal.from)).last();
    latest.is_some_and(|append| append.index == refusal.index)
}

const GOING_BACK: [Check; 6] = [
    NAMES_ITS_BASE,
    HAS_THE_ENTRIES,
    COMMITS_BY_QUORUM,
    Check::new(
        "2AB.refused",
        "The leader goes back (`maybe_decrease`) to the last of its entries that can be in both logs. A \
         probe leaves with the next Ready.",
        |history| {
            let (call, refusal) = refused_in_probe(history)?;
            let log = &call.before.log;
            let can_agree = |index: &u64| {
                refusal.log_term == 0
                    || log.term(*index).is_none_or(|term| term <= refusal.log_term)
            };
            let base = (0..=refusal.reject_hint.min(refusal.index - 1)).rfind(can_agree)?;
            let probes = appends_to(call, refusal.from);
            let goes_back = matches!(probes[..], [probe] if probe.index == base);
            refuses_latest(history, refusal).then_some(goes_back)
        },
    ),
    Check::new(
        "2AB.refused",
        "In `Replicate`, an append was lost, so the stream ends. A probe leaves with the \
         next Ready.",
        |history| {
            let (call, refusal) = answered(history, true)?;
            let matched = acknowledged(&history.calls, refusal.from);
            let bases = matched..refusal.index;
            let probes = appends_to(call, refusal.from);
            let goes_back = matches!(probes[..], [probe] if bases.contains(&probe.index));
            (streams(history.earlier(), refusal.from) && !bases.is_empty()).then_some(goes_back)
        },
    ),
    Check::new(
        "2AB.refused",
        "Late refusals change nothing, or each would start another series of probes. They \
         refuse an acknowledged base in `Replicate`, or an earlier probe in `Probe`.",
        |history| {
            let (call, refusal) = answered(history, true)?;
            let member = refusal.from;
            let in_probe = refused_in_probe(history).is_some() && !refuses_latest(history, refusal);
            let is_late = in_probe || streaming(history).any(|streaming| streaming == member);
            let is_unchanged = call.after.progress(member) == call.before.progress(member);
            is_late.then_some(is_unchanged && call.sent.is_empty())
        },
    ),
];

/// Gives half of the cases the smallest appends, and a limit for uncommitted proposals.
fn with_limits(mut cases: Vec<Case>) -> Vec<Case> {
    for (number, case) in cases.iter_mut().enumerate() {
        // Unlike the number itself, the parity of its bits has no period that the loops could share.
        if number.count_ones() % 2 == 1 {
            case.setup.config.max_uncommitted_size = MAX_UNCOMMITTED;
            case.setup.config.max_size_per_msg = 0;
        }
    }
    cases
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication, since 0.1.19
/// A leader keeps the contracts of its holes in every small case of proposals, writes and
/// acknowledgements.
///
/// The test goes through groups of one to five voters, with new, restarted and compacted logs.
/// Answers come in order, late and twice.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_acknowledgement_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut starts = Vec::new();
    for group in groups() {
        for setup in logs(&group) {
            let leader = elected(Case::new(setup));
            starts.push(leader.then([Step::Answers(2), Step::Proposes(2)]));
            starts.push(leader);
        }
    }
    for voters in [2, 3] {
        // This node leads for the second time, and heartbeats of its first leadership are on their way.
        // All members have its log, because a refusal needs a later hole.
        let answers = (0..4).flat_map(|_| (2..=voters).map(Step::Answers));
        let first =
            elected(Case::new(Setup::new(1, voters))).then([Step::Proposes(3)]).then(answers);
        let deposed = first.then([Step::Ticks, Step::arrives(request_vote(2, 1, 2, (0, 0)))]);
        starts.push(elected(deposed));
    }
    let steps = [
        Step::Proposes(0),
        Step::Proposes(2),
        Step::Proposes(3),
        Step::Proposes(5),
        Step::Syncs,
        Step::Answers(2),
        Step::Answers(3),
        Step::Repeats(2),
    ];
    let mut cases = with_limits(pairs_and_triples(&starts, &steps, 1));
    for case in cases.iter_mut().step_by(3) {
        case.setup.config.max_inflight_msgs = 1;
    }
    cases.retain(|case| !is_redundant(case));
    check_all(run, &REPLICATING, cases)
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.19
/// A leader keeps the contracts of its holes in every small case of refusals.
///
/// The followers' logs are shorter than the leader's, or differ from it. Appends overtake each other,
/// and answers come late and twice.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_way_back_keeps_the_contracts(run: &mut World) -> Outcome {
    let group = Setup::new(1, 3).term(4);
    let own = [group.clone().log(&[1, 1, 3, 3]), group.clone().snapshot(1, 1, b"").log(&[1, 3, 3])];
    let theirs: [&[u64]; 5] = [&[1], &[1, 1, 3], &[1, 2, 2], &[1, 1, 1, 1, 1], &[1, 2, 4, 4]];
    let mut starts = Vec::new();
    for setup in own {
        for log in theirs {
            starts
                .push(elected(Case { peers: group.clone().log(log), ..Case::new(setup.clone()) }));
        }
        // The second proposal may overtake the first.
        let streaming = [Step::Answers(2), Step::Proposes(1), Step::Proposes(1)];
        starts.push(elected(Case::new(setup)).then(streaming));
    }
    let steps = [
        Step::Answers(2),
        Step::AnswersNewest(2),
        Step::Repeats(2),
        Step::Proposes(1),
        Step::Ticks,
    ];
    check_all(run, &GOING_BACK, with_limits(pairs_and_triples(&starts, &steps, 4)))
}
