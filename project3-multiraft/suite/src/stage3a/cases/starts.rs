//! The starts and the steps that the cases of several holes share.

use proto::eraftpb::{Entry, Message};
use raft_harness::cases::{Case, Event, Step};
use raft_harness::members::{self, Change};
use raft_harness::messages::{append, entry, heartbeat, request_vote};
use raft_harness::world::Setup;

use crate::harness::scene::forward;

/// The election timeout. It is short, so that a few ticks end a transfer.
pub(crate) const ELECTION_TICK: u64 = 3;

pub(crate) fn start(setup: Setup) -> Case {
    Case::new(setup.with(|config| config.election_tick = ELECTION_TICK))
}

/// Returns the step in which these peers answer until they have the leader's log, which is durable.
pub(crate) fn replicates(peers: &[u64]) -> Step {
    let answers = || peers.iter().copied().map(Step::Answers);
    Step::All([Step::Syncs].into_iter().chain(answers()).chain(answers()).collect())
}

/// Returns the step in which n1 campaigns, and gets the votes that it needs.
pub(crate) fn wins(case: &Case) -> Step {
    let conf = &case.setup.image.conf;
    let voters = (2..=5).filter(|id| conf.voters.contains(id) || conf.voters_outgoing.contains(id));
    // A voter that answers after the win would also store the leader's first entry.
    let needed = if conf.voters_outgoing.is_empty() { conf.voters.len() / 2 } else { usize::MAX };
    let votes = voters.take(needed).map(Step::Answers);
    Step::All([Step::Campaigns, Step::Syncs].into_iter().chain(votes).collect())
}

/// Returns a leader that has applied its first entry. Of the other members, `peers` have it.
pub(crate) fn leader(setup: Setup, peers: &[u64]) -> Case {
    let case = start(setup);
    let conf = &case.setup.image.conf;
    let holders = [1].iter().chain(peers).filter(|&&id| members::has(conf, id));
    let holders = holders.map(|id| format!("n{id}")).collect::<Vec<_>>().join(" ");
    let text = format!("n1 is elected, and applies its first entry, which is on {holders}");
    case.then([Step::Prelude(text, vec![wins(&case), replicates(peers), Step::Applies])])
}

/// Returns the step in which a much later term deposes n1, and all voters but n3 elect it again.
pub(crate) fn elected_again() -> Step {
    let deposed = Step::arrives(request_vote(2, 1, 20, (0, 0)));
    let campaign = [Step::Campaigns, Step::Syncs].into_iter().chain([2, 4, 5].map(Step::Answers));
    Step::All([deposed, Step::Syncs, Step::Applies].into_iter().chain(campaign).collect())
}

/// Returns a leader of three that drops each proposal while another one waits for its commit.
pub(crate) fn limited_leader() -> Case {
    let limited = Setup::new(1, 3).with(|config| {
        config.max_uncommitted_size = 1;
        config.max_size_per_msg = 0;
    });
    leader(limited, &[2])
}

/// Returns a follower of n2 in term 1.
pub(crate) fn follower(setup: Setup) -> Case {
    start(setup.term(1)).then([Step::arrives(heartbeat(2, 1, 1, 0))])
}

/// Returns the step in which a follower with an empty log gets these entries, and applies them.
pub(crate) fn commits(entries: Vec<Entry>) -> Step {
    let entries: Vec<Entry> =
        (1..).zip(entries).map(|(index, it)| Entry { index, term: 1, ..it }).collect();
    let message = Message { commit: entries.len() as u64, ..append(2, 1, 1, (0, 0), entries) };
    Step::All(vec![Step::arrives(message), Step::Syncs, Step::Applies])
}

pub(crate) fn proposes(change: impl Into<Change>) -> Step {
    Step::Gets(Event::Change(change.into()))
}

pub(crate) fn forwards(entries: &[&Entry]) -> Step {
    Step::arrives(forward(2, 1, entries.iter().copied().cloned().collect()))
}

pub(crate) fn hands_over(to: u64) -> Step {
    Step::Gets(Event::Transfer(to))
}

pub(crate) fn write() -> Entry {
    entry(0, 0, b"a write")
}

/// Returns each message of one or two of these entries. One with three has a write in the middle.
pub(crate) fn messages_of(entries: &[Entry]) -> Vec<Step> {
    let mut all = Vec::new();
    for first in entries {
        all.push(forwards(&[first]));
        for second in entries {
            all.push(forwards(&[first, second]));
            all.push(forwards(&[first, &write(), second]));
        }
    }
    all
}

/// Returns the steps that propose a change after each of three entries is applied. So they show up
/// to which entry an earlier change is pending.
pub(crate) fn probes(change: &Step) -> Step {
    let one_by_one = (0..3).flat_map(|_| [Step::AppliesOne, change.clone()]);
    Step::All([change.clone(), replicates(&[2, 3])].into_iter().chain(one_by_one).collect())
}
