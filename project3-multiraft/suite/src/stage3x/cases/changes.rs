//! Changes of several members: applied, proposed, forwarded and ended.
//!
//! The result depends on the group and whether it is joint, on the changes and their order, on the
//! transition, on how far the last change has got, and on the voters that could take over.

use proto::eraftpb::{ConfChange, ConfChangeTransition, ConfChangeV2, Entry, MessageType};
use raft_harness::cases::{Call, Case, Check, Event, Step, check_all, pairs_and_triples};
use raft_harness::members::{self, Change, add, add_learner, at_once, at_once_until_told};
use raft_harness::members::{joint, leave, remove};
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Setup, World};
use sim::failure::Outcome;

use crate::harness::joint_scene::{between, joint_entry};
use crate::harness::scene::change_entry;
use crate::stage3a::cases::changes::changes_of;
use crate::stage3a::cases::rules;
use crate::stage3a::cases::starts::{
    commits, elected_again, follower, hands_over, leader, messages_of,
};
use crate::stage3a::cases::starts::{
    limited_leader, probes, proposes, replicates, start, wins, write,
};

holes::graded_tests!(RaftNode);

const USES_ITS_MEMBERS: Check = Check::new(
    "3X.apply",
    "Applies a committed change, which takes effect now.",
    rules::uses_its_members,
);

// graded: 3X after 3X.leave, chapter-3a.md#enter-and-leave, since 0.1.18
/// Entering and leaving give the members that the contracts name, in every small case.
///
/// The lists have each pair of changes of a voter, a learner, a new node and node 0, and each triple
/// of changes of one node.
///
/// Hint: apply the changes of the list in order. Each one replaces the earlier ones of its node.
fn every_small_joint_configuration_keeps_the_contracts(run: &mut World) -> Outcome {
    let changes = changes_of(&[3, 4, 5, 0, 1]);
    let mut lists: Vec<Vec<ConfChange>> = vec![Vec::new()];
    for first in &changes {
        lists.push(vec![first.clone()]);
        for second in &changes {
            let pair = [first.clone(), second.clone()];
            let same_node =
                changes_of(&[first.node_id]).into_iter().filter(|it| it.node_id == second.node_id);
            lists.extend(same_node.map(|third| [&pair[..], &[third]].concat()));
            lists.push(pair.into());
        }
    }
    lists.push(vec![remove(1), remove(2), add_learner(3)]);
    let transitions = [
        ConfChangeTransition::Explicit,
        ConfChangeTransition::Auto,
        ConfChangeTransition::Implicit,
    ];
    let voter = start(Setup::new(1, 3).learners(&[4]));
    let mut cases = Vec::new();
    for (at, list) in lists.iter().enumerate() {
        // The transition matters most for the shortest lists.
        let count = if list.len() < 2 { transitions.len() } else { 1 };
        for &transition in transitions.iter().cycle().skip(at).take(count) {
            let entries = [joint(transition, list), leave()].map(|change| joint_entry(&change));
            cases.push(voter.then([commits(entries[..1].into()), Step::Campaigns]));
            cases.push(voter.then([commits(entries.into()), Step::Campaigns]));
        }
    }
    check_all(run, &[USES_ITS_MEMBERS], cases)
}

const APPENDS_IF_ALLOWED: Check = Check::new(
    "3X.propose",
    "The rules are those of `MemberNode::propose_conf_change`, except that a leader hands over \
     before every change that takes away its vote. If no node can take over, it refuses.",
    rules::appends_if_allowed,
);

const PROPOSING: [Check; 5] = [
    APPENDS_IF_ALLOWED,
    Check::new(
        "3X.propose",
        "`ChangePending` for every change, while an earlier one may be unapplied here.",
        rules::is_told_to_wait,
    ),
    Check::new(
        "3X.propose",
        "On a follower, the proposal was only sent to the leader.",
        rules::is_forwarded,
    ),
    Check::new(
        "3X.apply",
        "A transfer ends if its transferee is not among the new `voters`, even if it is still in \
         the old half.",
        rules::accepts_unless_handing_over,
    ),
    USES_ITS_MEMBERS,
];

fn single(change: ConfChange) -> ConfChangeV2 {
    joint(ConfChangeTransition::Auto, &[change])
}

// graded: 3X after 3X.propose, chapter-3a.md#a-joint-change-is-proposed, since 0.1.19
/// Every proposed change keeps the contracts, in every small case.
///
/// Changes reach a leader before, in and after a joint configuration, between commits, applied entries
/// and transfers. Followers get them, too.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_joint_proposal_keeps_the_contracts(run: &mut World) -> Outcome {
    let changes = [
        at_once_until_told([add(4), remove(3)]),
        at_once_until_told([add_learner(3)]),
        single(add_learner(5)),
        leave(),
    ];
    let simple = leader(Setup::new(1, 3), &[2, 3]);
    let new = start(between(&[1, 2], &[1, 2, 3]));
    let mut starts = vec![new.then([wins(&new)]), leader(between(&[1, 2], &[1, 2, 3]), &[2, 3])];
    starts.extend(changes[..3].iter().map(|it| simple.then([proposes(it), replicates(&[2, 3])])));
    starts.push(simple);
    let others = [replicates(&[2, 3]), Step::Applies, hands_over(3), hands_over(2)];
    let steps: Vec<Step> = changes.iter().map(proposes).chain(others).collect();
    let end = [Step::Proposes(1), proposes(&changes[2])];
    let mut cases: Vec<Case> =
        pairs_and_triples(&starts, &steps, 1).iter().map(|it| it.then(end.clone())).collect();
    for change in &changes {
        let dropped = limited_leader().then([Step::Proposes(9), proposes(change)]);
        cases.push(dropped.then([replicates(&[2]), proposes(change)]));
        for group in [Setup::new(1, 2), between(&[2], &[1, 2])] {
            cases.push(follower(group).then([proposes(change), proposes(change)]));
        }
    }
    check_all(run, &PROPOSING, cases)
}

const SUCCESSOR: &str = "Returns a voter that can lead now and keeps its vote in the group `then`.";

// graded: 3X after 3X.go, chapter-3a.md#the-leader-must-stay, since 0.1.18
/// A leader that would lose its vote hands over to a voter that stays, in every small case.
///
/// Each other member stays, goes or changes its role, and has or lacks the last change. The write at
/// the end shows whether a transfer is under way.
///
/// Hint: go through all voters that stay, until one of them can lead.
fn every_small_choice_of_a_successor_keeps_the_contract(run: &mut World) -> Outcome {
    let mut cases = Vec::new();
    for current in [&[2, 3, 4][..], &[2, 4], &[3, 4], &[2, 3]] {
        let leader = leader(Setup::new(1, 3).learners(&[4]), current);
        for own in [remove(1), add_learner(1), add(1)] {
            cases.push(leader.then([proposes(&single(own.clone()))]));
            for second in changes_of(&[2]) {
                for third in changes_of(&[3]) {
                    for fourth in [add(4), add(5)] {
                        let change = at_once_until_told([
                            own.clone(),
                            second.clone(),
                            third.clone(),
                            fourth,
                        ]);
                        cases.push(leader.then([proposes(&change)]));
                    }
                }
            }
        }
    }
    for current in [&[2, 3, 4][..], &[2, 3], &[3, 4]] {
        cases.push(leader(between(&[2, 3, 4], &[1, 3]), current).then([proposes(&leave())]));
    }
    let checks = [&[APPENDS_IF_ALLOWED][..], &rules::transfer_checks("3X.go", SUCCESSOR)].concat();
    check_all(run, &checks, cases.iter().map(|case| case.then([Step::Proposes(1)])).collect())
}

const SIFTING: [Check; 2] = [
    Check::new(
        "3X.sift",
        "A change that may not be made is replaced by an empty entry. ... A change that takes away \
         this leader's vote is replaced, too. Changes of both entry types are accepted, but only \
         the first valid one in a message stays.",
        |history| {
            rules::is_sifted(history, |entry| match Change::of(entry).ok()? {
                Change::One(change) => Some(Change::Many(single(change))),
                many @ Change::Many(_) => Some(many),
            })
        },
    ),
    Check::new(
        "3X.sift",
        "Returns the position of the change that stays, if there is one.",
        rules::appends_if_allowed,
    ),
];

// graded: 3X after 3X.sift, chapter-3a.md#a-joint-change-is-proposed, since 0.1.18
/// Every forwarded message is sifted as the contract says, in every small case.
///
/// Writes and changes of both types stand at each position of a message, in a simple and in a joint
/// configuration. More changes follow, which show how long the one that stays is pending.
///
/// Hint: the failure names the sentence. Follow the entries of the message through your loop.
fn every_small_joint_message_keeps_the_contract(run: &mut World) -> Outcome {
    let entries = [
        write(),
        change_entry(0, 0, &add_learner(4)),
        change_entry(0, 0, &remove(1)),
        joint_entry(&at_once_until_told([add_learner(4), add_learner(5)])),
        joint_entry(&at_once_until_told([add_learner(1), add(4)])),
        joint_entry(&leave()),
        Entry { data: vec![0xff].into(), ..joint_entry(&leave()) },
    ];
    let simple = leader(Setup::new(1, 3), &[2]);
    let others = [
        leader(between(&[1, 2], &[1, 2, 3]), &[2]),
        leader(between(&[2], &[1, 2]), &[2]),
        simple.then([proposes(&single(add_learner(5)))]),
    ];
    let mut cases = Vec::new();
    for message in messages_of(&entries) {
        cases.push(simple.then([message.clone(), probes(&proposes(&single(add_learner(5))))]));
        cases.extend(others.iter().map(|start| start.then([message.clone()])));
    }
    check_all(run, &SIFTING, cases)
}

fn has_proposed_to_leave(call: &Call) -> bool {
    rules::appended(call).iter().any(|entry| rules::holds(entry, &Change::Many(leave())))
}

/// Returns true if the leader must end the joint configuration, or hand over for that, in this call.
fn is_due(call: &Call) -> bool {
    let is_waiting = rules::is_pending(&call.after) && !has_proposed_to_leave(call);
    let is_called = matches!(call.event, Event::Tick | Event::Applied(_));
    is_called && call.after.leads() && call.after.log.conf.auto_leave && !is_waiting
}

const LEAVING: [Check; 4] = [
    Check::new(
        "3X.auto_leave",
        "Proposes to leave the joint configuration. ... Another leader may have proposed that entry.",
        |history| {
            let call = history.last();
            let stays = call.after.log.conf.voters.contains(&1);
            let is_free = rules::transfer_after(history, history.calls.len()).is_none();
            (is_due(call) && stays && is_free).then(|| has_proposed_to_leave(call))
        },
    ),
    Check::new("3X.auto_leave", "The proposal may be refused for a while.", |history| {
        let call = Some(history.last()).filter(|call| has_proposed_to_leave(call))?;
        let conf = &call.after.log.conf;
        let unapplied =
            call.after.log.entries.iter().filter(|it| it.index > call.after.status.applied);
        let count = unapplied.filter(|entry| rules::holds(entry, &Change::Many(leave()))).count();
        let is_free = rules::transfer_after(history, history.calls.len()).is_none();
        Some(members::is_joint(conf) && conf.voters.contains(&1) && count == 1 && is_free)
    }),
    Check::new(
        "3X.auto_leave",
        "The proposal may ... start a transfer of leadership.",
        |history| {
            let call = history.last();
            let voters = &call.after.log.conf.voters;
            let can_all_lead =
                voters.iter().all(|&id| id != 1 && rules::has_whole_log(&call.after, id));
            let has_let_go = |call: &Call| !call.receivers(MessageType::MsgTimeoutNow).is_empty();
            (is_due(call) && can_all_lead).then(|| history.calls.iter().any(has_let_go))
        },
    ),
    Check::new("3X.auto_leave", "Neither is an error: the next tick tries again.", |history| {
        let call = history.last();
        matches!(call.event, Event::Tick).then_some(call.refusal.is_none())
    }),
];

// graded: 3X after 3X.auto_leave, chapter-3a.md#a-joint-change-is-proposed, since 0.1.19
/// A leader ends a joint configuration as soon as it may, in every small case.
///
/// The leader has proposed the change or inherited it, and stays or goes. Ticks, commits, applied
/// entries, transfers and a second election come in every order.
///
/// Hint: go through `propose_conf_change`, and drop each of its refusals.
fn every_small_end_of_a_joint_change_keeps_the_contract(run: &mut World) -> Outcome {
    let inherited = |change| {
        let entry = Entry { index: 1, term: 1, ..joint_entry(&change) };
        let case = start(Setup::new(1, 3).entries(vec![entry]));
        case.then([wins(&case), replicates(&[2, 3])])
    };
    let own =
        leader(Setup::new(1, 3), &[2, 3]).then([proposes(&at_once([remove(3), add_learner(4)]))]);
    let starts = [
        own.then([replicates(&[2, 3])]),
        inherited(at_once([add_learner(3)])),
        inherited(at_once([remove(1), add_learner(3)])),
        inherited(at_once([remove(1), add(4)])),
    ];
    let steps =
        [Step::Ticks, Step::AppliesOne, replicates(&[2, 3]), hands_over(2), elected_again()];
    let end = [Step::Applies, Step::Ticks, Step::Ticks, Step::Ticks];
    let cases = pairs_and_triples(&starts, &steps, 2);
    check_all(run, &LEAVING, cases.iter().map(|case| case.then(end.clone())).collect())
}
