//! Transfers of the leadership.
//!
//! The result depends on the transferee's role and progress, on the transfer that is under way and its
//! age, on the way by which the request comes, and on what else happens to the leader meanwhile. A
//! write ends each case, because the leader's answer shows whether it is handing over.

use proto::eraftpb::MessageType;
use raft_harness::cases::{Case, Check, Event, Step, check_all, pairs_and_triples};
use raft_harness::members::{add, add_learner, remove};
use raft_harness::messages::heartbeat;
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Setup, World};
use sim::failure::Outcome;

use super::changes::{SIFTS, changes_of};
use super::rules;
use super::starts::{elected_again, follower, forwards, hands_over, leader, proposes};
use super::starts::{replicates, start, wins, write};
use crate::harness::scene::{change_entry, transfer_request};

holes::graded_tests!(RaftNode);

const CAN_LEAD: Check = Check::new(
    "3A.transfer",
    "Only a voter can lead. Writes wait for the transferee, so it must not be waiting for a \
     snapshot. It must also have every entry that counts as a change.",
    |history| {
        let call = Some(history.last()).filter(|call| call.before.leads())?;
        let Event::Transfer(to) = call.event else { return None };
        let current = rules::transfer_after(history, history.calls.len() - 1);
        let is_new = current.is_none_or(|current| current.to != [to]);
        let is_valid = to == 1 || rules::can_lead(&history.calls, to);
        // Two rules apply to a repeated request for a node that can no longer lead.
        (is_new || is_valid).then_some(call.refusal.is_none() == is_valid)
    },
);

const REPLACES: Check = Check::new(
    "3A.transfer",
    "A request for another node replaces the first one. ... A request for this node, which leads \
     already, only cancels a transfer. A request that `can_lead` refuses fails and changes nothing.",
    rules::accepts_unless_handing_over,
);

const LETS_GO: [Check; 2] = [
    Check::new(
        "3A.let_go",
        "Sends the transferee a `MsgTimeoutNow`, once it has the whole log.",
        rules::lets_only_the_transferee_go,
    ),
    Check::new(
        "3A.let_go",
        "Sends the transferee a `MsgTimeoutNow`, once it has the whole log.",
        rules::lets_the_transferee_go,
    ),
];

const ENDS_WITH_THE_VOTE: Check =
    Check::new("3A.apply", "A transfer ends if its transferee loses its vote.", |history| {
        let has_changed =
            history.earlier().last().is_some_and(|it| it.before.log.conf != it.after.log.conf);
        rules::accepts_unless_handing_over(history).filter(|_| has_changed)
    });

const REFUSES_CHANGES: Check = Check::new(
    "3A.propose",
    "During a transfer, every change is refused like any other proposal.",
    |history| rules::appends_if_allowed(history).filter(|_| rules::is_handing_over(history)),
);

/// Returns leaders of `{n1 n2 n3, learner n4}`. n2 has all changes, and n3 is in each state.
fn leaders() -> Vec<Case> {
    let group = Setup::new(1, 3).learners(&[4]);
    let complete = leader(group.clone(), &[2, 3, 4]);
    let committed = |change| complete.then([proposes(&change), replicates(&[2, 3])]);
    // n3 has the leader's first entry, but then it misses a write that is compacted.
    let missed = complete.then([Step::Proposes(1), replicates(&[2]), Step::Applies]);
    let compacted = missed.then([Event::NewSnapshot(2), Event::Compaction(2)].map(Step::Gets));
    vec![
        complete.then([Step::Proposes(1)]),
        complete.then([proposes(&add(4)), replicates(&[2])]),
        committed(remove(3)),
        committed(add_learner(3)),
        committed(add(4)),
        leader(group, &[2]),
        compacted.then([Step::Ticks, Step::AnswersNewest(3), Step::AnswersNewest(3)]),
        complete,
    ]
}

// graded: 3A after 3A.let_go, chapter-3a.md#who-can-take-over, since 0.1.19
/// Every request for a transfer keeps the contracts, in every small case.
///
/// Requests for each member and for a stranger follow each other, while members catch up, lose their
/// votes, or depose the leader. The write at the end shows whether a transfer is under way.
///
/// Hint: the failure names the hole and the sentence. Follow the requests of the case through your code.
fn every_small_transfer_keeps_the_contracts(run: &mut World) -> Outcome {
    let others = [Step::Answers(3), Step::Applies, proposes(&add(5)), elected_again()];
    let steps: Vec<Step> = [3, 2, 1, 4].map(hands_over).into_iter().chain(others).collect();
    let mut cases = pairs_and_triples(&leaders(), &steps, 1);
    cases.retain(|case| {
        case.steps.iter().any(|step| matches!(step, Step::Gets(Event::Transfer(_))))
    });
    cases.extend(leaders().iter().map(|leader| leader.then([hands_over(3), hands_over(5)])));
    let checks = [CAN_LEAD, ENDS_WITH_THE_VOTE, REPLACES, REFUSES_CHANGES, LETS_GO[0], LETS_GO[1]];
    check_all(run, &checks, cases.iter().map(|case| case.then([Step::Proposes(1)])).collect())
}

const GIVES_UP: &str = "Counts one tick of a transfer, and gives up after `election_tick` ticks. \
    ... The ticks count from the request that named this transferee. Neither the transferee's \
    progress nor a `MsgTimeoutNow` restarts the count.";

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up, since 0.1.19
/// A transfer lasts exactly one election timeout, in every small case.
///
/// Other requests, answers and changes arrive between its ticks. A write after each tick shows whether
/// the transfer is still under way.
///
/// Hint: only a request for a new transferee restarts the count, and each new transfer begins at 0.
fn every_small_timeout_of_a_transfer_keeps_the_contract(run: &mut World) -> Outcome {
    let complete = leader(Setup::new(1, 3).learners(&[4]), &[2, 3]);
    let starts = [
        complete.then([Step::Proposes(1)]),
        complete.then([proposes(&remove(3)), replicates(&[2, 3])]),
        complete,
    ];
    let leads_again = Step::All(vec![elected_again(), replicates(&[2])]);
    let others = [Step::Answers(3), Step::Applies, Step::Ticks, leads_again];
    let steps: Vec<Step> = [3, 2, 1, 4].map(hands_over).into_iter().chain(others).collect();
    let end = [
        Step::Ticks,
        Step::Proposes(1),
        Step::Ticks,
        Step::Proposes(1),
        Step::Ticks,
        Step::Proposes(1),
    ];
    let mut cases = Vec::new();
    for start in starts {
        let begun = start.then([hands_over(3), Step::Ticks]);
        // The next transfer must not inherit the ticks of one that has timed out.
        let given_up = begun.then([Step::Ticks, Step::Ticks]);
        cases.extend([3, 2].map(|to| given_up.then([hands_over(to)]).then(end.clone())));
        for first in &steps {
            for second in &steps {
                cases.push(begun.then([first.clone(), second.clone()]).then(end.clone()));
            }
        }
    }
    check_all(run, &rules::transfer_checks("3A.give_up", GIVES_UP), cases)
}

const PASSING_ON: [Check; 2] = [
    Check::new(
        "3A.pass_on",
        "Forwards a request for a transfer to the leader. The `MsgTransferLeader` names the \
         transferee in `from`.",
        |history| {
            let call = history.last();
            let Event::Transfer(to) = call.event else { return None };
            let leader = Some(call.before.status.leader).filter(|&id| id > 1)?;
            let sent = call.sent_to(leader, MessageType::MsgTransferLeader);
            let is_sent = matches!(sent[..], [it] if it.from == to) && call.refusal.is_none();
            Some(is_sent && call.after.status == call.before.status)
        },
    ),
    Check::new("3A.pass_on", "Without a known leader, the error is `NoLeader`.", |history| {
        let call = Some(history.last()).filter(|call| call.before.status.leader == 0)?;
        let does_nothing = call.sent.is_empty() && call.after.status == call.before.status;
        matches!(call.event, Event::Transfer(_)).then_some(call.refusal.is_some() && does_nothing)
    }),
];

const HEARS: &str = "A leader treats it like a request from its own driver. ... A message from \
    another term is ignored, and so is one that is addressed to another node (`m.to` may be 0).";

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over, since 0.1.18
/// A request for a transfer reaches the leader, in every small case.
///
/// Nodes of each role are asked to make each node the leader, also themselves. Leaders get such
/// requests with each term and receiver.
///
/// Hint: the failure names the sentence. Follow the last request of the case through your code.
fn every_small_request_by_message_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut cases = Vec::new();
    for group in [Setup::new(1, 2), Setup::new(1, 3), Setup::of(1, &[2, 3]).learners(&[1])] {
        let former = start(group.clone());
        let former = former.then([wins(&former), Step::arrives(heartbeat(2, 1, 9, 0))]);
        let follower = follower(group.clone());
        let campaigns = follower.then([Step::Campaigns]);
        for node in [start(group.term(1).vote(2)), follower, campaigns, former] {
            cases.extend((1..=4).map(|to| node.then([hands_over(to), hands_over(to)])));
        }
    }
    // This node leads term 2.
    let idle = leader(Setup::new(1, 3).term(1).learners(&[4]), &[2, 3]);
    for leader in [idle.then([Step::Proposes(1)]), idle.then([hands_over(3)]), idle] {
        for (to, term) in [1, 0, 3].into_iter().flat_map(|to| [2, 1, 3].map(|term| (to, term))) {
            let request = |from| Step::arrives(transfer_request(from, to, term));
            cases.extend((1..=4).map(|from| leader.then([request(from), Step::Proposes(1)])));
        }
    }
    check_all(run, &[&PASSING_ON[..], &rules::transfer_checks("3A.pass_on", HEARS)].concat(), cases)
}

const STARTS_A_TRANSFER: &str =
    "If `must_go_to` names a node, the leader starts a transfer to it instead.";

const GOING: [Check; 3] = [
    Check::new("3A.apply", "A leader that becomes a learner starts no transfer", |history| {
        let call = history.last();
        let is_demoted =
            call.before.log.conf.voters.contains(&1) && call.after.log.conf.learners.contains(&1);
        (is_demoted && !rules::is_handing_over(history))
            .then(|| call.receivers(MessageType::MsgTimeoutNow).is_empty())
    }),
    Check::new(
        "3A.go",
        "The remaining voters must still be able to elect a leader. But a transfer stops the \
         group's writes, so a leader hands over only if this promise requires it.",
        rules::appends_if_allowed,
    ),
    SIFTS,
];

// graded: 3A after 3A.go, chapter-3a.md#the-leader-goes, since 0.1.18
/// A leader hands over before a change exactly if the group needs that, in every small case.
///
/// Each change of the leader and of another member is proposed or forwarded, in groups of one to four
/// voters, with and without learners.
///
/// Hint: count only voters, and treat a leader that becomes a learner like one that is removed.
fn every_small_change_of_the_leader_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut cases = Vec::new();
    for voters in 1..=4 {
        for learners in [&[][..], &[5]] {
            let idle = leader(Setup::new(1, voters).learners(learners), &[2, 3, 5]);
            let has_grown = idle.then([proposes(&add(4)), replicates(&[2, 3]), Step::Applies]);
            // A leader of three or more voters goes on leading as a learner.
            let demotes = |id| [proposes(&add_learner(id)), replicates(&[2, 3, 4]), Step::Applies];
            let demoted = idle.then(demotes(1)).then(demotes(3));
            let demoted = (voters > 2).then_some(demoted);
            for leader in
                [idle.then([Step::Proposes(1)]), has_grown, idle].into_iter().chain(demoted)
            {
                for change in changes_of(&[1, 2]) {
                    let forwarded = forwards(&[&change_entry(0, 0, &change), &write()]);
                    for way in [proposes(&change), forwarded] {
                        cases.push(leader.then([way, Step::Proposes(1)]));
                    }
                }
            }
        }
    }
    check_all(
        run,
        &[&GOING[..], &rules::transfer_checks("3A.propose", STARTS_A_TRANSFER)].concat(),
        cases,
    )
}
