//! The small cases of this stage, with the options that only `raftcore` has.

use sim::failure::Outcome;

use crate::harness::cases::{Case, Check, Step, check_all_in};
use crate::harness::hooks::{Seams, Setting, Tester, lab_with};
use crate::harness::world::Setup;
use crate::stage2ab::cases::leaders::elected;
use crate::stage2ac::cases::{CHECKS, all_readys, of_followers, of_leaders};

holes::graded_tests!(Seams);

const IS_LIMITED: Check = Check::new(
    "2AC.ready",
    "`Config::max_committed_size_per_ready` limits those of one Ready.",
    |history| all_readys(history, |ready| Some(ready.taken.committed.len() <= 1)),
);

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready, since 0.1.19
/// Every Ready keeps the contracts of this stage with the options for fewer messages and smaller Readys.
///
/// `skip_bcast_commit` is on, so a new commit index may be the only content of a Ready.
/// `max_committed_size_per_ready` is 0, so each Ready has at most one entry to apply.
///
/// Hint: the failure names the hole and the sentence. Follow the Readys of its last call through
/// your code.
fn every_small_ready_keeps_the_contracts_with_options(run: &mut Tester) -> Outcome {
    let lab =
        lab_with(run, &[Setting::RawNode, Setting::SkipBcastCommit, Setting::MaxCommittedSize(0)]);
    let cases = [of_followers(), of_leaders()].concat();
    // The followers commit an entry that the leader's disk lacks, so there is nothing to apply.
    let answers = || Step::All(vec![Step::Answers(2), Step::Answers(3)]);
    let leader = elected(Case::new(Setup::new(1, 3)));
    let overtaken = leader.then([answers(), Step::Proposes(1), answers()]);
    let cases = cases.iter().step_by(2).chain([&overtaken]).map(|case| case.then([Step::Syncs]));
    check_all_in(&lab, &[&CHECKS[..], &[IS_LIMITED]].concat(), cases.collect())
}
