//! Changes of members: applied, proposed and forwarded.
//!
//! The result depends on the group, on the kind of the change and the role of its node, on how far
//! the last change and the leader's first entry have got, and on the other entries of a message.

use proto::eraftpb::{ConfChange, Entry, EntryType};
use raft_harness::cases::{Case, Check, Step, check_all, pairs_and_triples};
use raft_harness::members::{Change, add, add_learner, at_once, remove};
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Setup, World};
use sim::failure::Outcome;

use super::rules;
use super::starts::{commits, elected_again, follower, leader, messages_of, probes, proposes};
use super::starts::{limited_leader, replicates, start, wins, write};
use crate::harness::joint_scene::joint_entry;
use crate::harness::scene::change_entry;

holes::graded_tests!(RaftNode);

const USES_ITS_MEMBERS: Check = Check::new(
    "3A.apply",
    "Applies a committed change, which takes effect now. ... The members change on every node, not \
     only on a leader: any other node may lead next.",
    rules::uses_its_members,
);

const PROPOSING: [Check; 4] = [
    Check::new(
        "3A.propose",
        "A leader appends only a change that `may_change` allows. That change is then pending. A \
         change that the core has dropped is not.",
        rules::appends_if_allowed,
    ),
    Check::new(
        "3A.propose",
        "`ChangePending` for every change, while an earlier one may be unapplied here.",
        rules::is_told_to_wait,
    ),
    Check::new(
        "3A.propose",
        "A follower forwards every change, because its own members may be outdated.",
        rules::is_forwarded,
    ),
    USES_ITS_MEMBERS,
];

pub(super) const SIFTS: Check = Check::new(
    "3A.sift",
    "A change that may not be made is replaced by an empty entry (`Entry::default()`); all other \
     entries stay as they are. ... At most one change stays: the first that this leader may append \
     without a transfer.",
    |history| {
        rules::is_sifted(history, |entry| {
            Change::of(entry).ok().filter(|change| matches!(change, Change::One(_)))
        })
    },
);

const RETURNS_ITS_POSITION: Check = Check::new(
    "3A.sift",
    "Returns the position in `entries` of the change that stays, if there is one.",
    rules::appends_if_allowed,
);

/// Returns each change of each of these nodes.
pub(crate) fn changes_of(nodes: &[u64]) -> Vec<ConfChange> {
    nodes.iter().flat_map(|&id| [add(id), add_learner(id), remove(id)]).collect()
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied, since 0.1.18
/// Every change gives the members that the table at `conf::changed` names, in every small case.
///
/// A voter or a learner applies each pair of changes of itself, of another voter, of a learner, of a
/// new node and of node 0. Its campaign then shows its members.
///
/// Hint: follow the last change of the case through the table.
fn every_small_applied_change_keeps_the_contracts(run: &mut World) -> Outcome {
    let groups =
        [Setup::new(1, 2).learners(&[3]), Setup::of(1, &[2]).learners(&[1, 3]), Setup::new(1, 3)];
    let changes = changes_of(&[3, 4, 1, 0]);
    let mut cases = Vec::new();
    for group in groups {
        for first in &changes {
            for second in changes.iter().chain(&changes_of(&[2])) {
                let entries = [first, second].map(|change| change_entry(0, 0, change));
                cases.push(start(group.clone()).then([commits(entries.into()), Step::Campaigns]));
            }
        }
    }
    check_all(run, &[USES_ITS_MEMBERS], cases)
}

/// Returns leaders at each point from their election to the application of their first entry.
fn new_leaders(group: &Setup) -> Vec<Case> {
    let inherited = group.clone().entries(vec![change_entry(1, 1, &add_learner(5))]);
    let mut leaders = Vec::new();
    for case in [start(group.clone()), start(inherited)] {
        let elected = case.then([wins(&case)]);
        let committed = elected.then([replicates(&[2, 3])]);
        leaders.extend([
            committed.then([Step::AppliesOne]),
            committed.then([Step::Applies]),
            elected,
        ]);
    }
    leaders
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed, since 0.1.19
/// Every proposed change keeps the contracts, in every small case.
///
/// Changes and writes reach a leader before and after each commit, each applied entry and a second
/// election. Followers get them, too.
///
/// Hint: the failure names the sentence. `look` decides which entries a new leader counts as pending.
fn every_small_proposed_change_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut starts = [Setup::new(1, 1), Setup::new(1, 3)].map(|group| new_leaders(&group)).concat();
    starts.push(limited_leader());
    starts.push(leader(Setup::new(1, 1).learners(&[2]).snapshot(2, 1, b""), &[2]));
    let steps = [
        proposes(&add_learner(4)),
        proposes(&remove(3)),
        Step::Proposes(9),
        replicates(&[2]),
        Step::AppliesOne,
        elected_again(),
    ];
    let mut cases = pairs_and_triples(&starts, &steps, 1);
    for case in &mut cases {
        case.steps.push(proposes(&add(4)));
    }
    for start in &starts {
        let is_alone = start.setup.image.conf.voters.len() == 1;
        let mut changes = changes_of(&[0, 2]);
        // Any other change of the leader needs the hole `3A.go`.
        changes.extend([remove(1), add_learner(1)].into_iter().filter(|_| is_alone));
        cases.extend(changes.iter().map(|change| start.then([proposes(change), proposes(change)])));
    }
    let unapplied = Setup::new(1, 3).entries(vec![change_entry(1, 1, &add(4))]);
    for group in [Setup::new(1, 2), Setup::of(1, &[2]).learners(&[1]), unapplied] {
        for change in changes_of(&[1, 2, 4]) {
            cases.push(follower(group.clone()).then([proposes(&change), proposes(&change)]));
        }
    }
    check_all(run, &PROPOSING, cases)
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on, since 0.1.18
/// Every forwarded message is sifted as the contract says, in every small case.
///
/// Writes, valid changes and each kind of invalid change stand at each position of a message. More
/// changes follow, which show how long the one that stays is pending.
///
/// Hint: the failure names the sentence. Follow the entries of the message through your loop.
fn every_small_forwarded_message_keeps_the_contract(run: &mut World) -> Outcome {
    let simple = EntryType::EntryConfChange.into();
    let entries = [
        write(),
        change_entry(0, 0, &add_learner(4)),
        change_entry(0, 0, &remove(5)),
        change_entry(0, 0, &ConfChange { change_type: 9, ..add(4) }),
        Entry { entry_type: simple, data: vec![0xff].into(), ..Entry::default() },
        joint_entry(&at_once([add(4)])),
    ];
    let idle = leader(Setup::new(1, 2), &[2]);
    let starts = [idle.then([Step::Proposes(1)]), idle.then([proposes(&add_learner(3))]), idle];
    let mut cases = Vec::new();
    for message in messages_of(&entries) {
        cases.push(starts[2].then([message.clone(), probes(&proposes(&add_learner(5)))]));
        cases
            .extend(starts[..2].iter().map(|start| start.then([message.clone(), message.clone()])));
    }
    check_all(run, &[SIFTS, RETURNS_ITS_POSITION], cases)
}
