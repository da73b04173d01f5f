//! The states in which the small cases of a leader begin.

use crate::harness::cases::{Case, State, Step};
use crate::harness::messages::{entries, entry};
use crate::harness::world::Setup;

/// Returns n1 in each small group.
pub(crate) fn groups() -> [Setup; 4] {
    [Setup::new(1, 1), Setup::new(1, 1).learners(&[2]), Setup::new(1, 2), Setup::new(1, 3)]
}

/// Returns a new node, a restarted one whose commit index is behind, and one with a compacted log.
pub(super) fn logs(group: &Setup) -> [Setup; 3] {
    // The last leader has written only the first entry of its term.
    let inherited = [entries(1, &[1, 1]), vec![entry(3, 2, b"")]].concat();
    [group.clone(), group.clone().entries(inherited).commit(1), group.clone().snapshot(2, 2, b"")]
}

/// Continues a case until n1 has just become the leader. Its first entry is not durable yet.
pub(crate) fn elected(case: Case) -> Case {
    if case.setup.image.conf.voters.len() == 1 {
        return case.then([Step::Campaigns]);
    }
    case.then([Step::Campaigns, Step::Syncs, Step::Answers(2)])
}

/// Returns true if more than half of the voters have a property.
pub(super) fn majority(state: &State, has: impl Fn(u64) -> bool) -> bool {
    let voters = &state.log.conf.voters;
    2 * voters.iter().filter(|&&id| has(id)).count() > voters.len()
}
