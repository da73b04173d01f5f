//! The states in which the small cases of a leader begin.

use crate::harness::cases::{Case, State, Step};
use crate::harness::messages::{entries, entry};
use crate::harness::world::Setup;

/// Returns n1 in each small group.
pub(crate) fn groups() -> [Setup; 5] {
    let voters = |count| Setup::new(1, count);
    [voters(1), voters(1).learners(&[2]), voters(2), voters(3), voters(5)]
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
    case.then([Step::Campaigns, Step::Syncs, majority_answers(&case.setup)])
}

/// Returns the step in which n2 answers, and as many further voters as a majority needs.
pub(super) fn majority_answers(group: &Setup) -> Step {
    let needed = group.image.conf.voters.len() as u64 / 2 + 1;
    Step::All((2..=needed.max(2)).map(Step::Answers).collect())
}

/// Returns true if a case lets n3 answer in a group without n3. It only repeats a shorter case.
pub(super) fn is_redundant(case: &Case) -> bool {
    let is_of_n3 = |step: &Step| matches!(step, Step::Answers(3) | Step::AnswersNewest(3));
    !case.setup.image.conf.voters.contains(&3) && case.steps.iter().any(is_of_n3)
}

/// Returns true if more than half of the voters have a property.
pub(super) fn majority(state: &State, has: impl Fn(u64) -> bool) -> bool {
    let voters = &state.log.conf.voters;
    2 * voters.iter().filter(|&&id| has(id)).count() > voters.len()
}
