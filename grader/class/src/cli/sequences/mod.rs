//! Checks that no sequence of an instructor's steps changes a grade in silence.
//!
//! A report folder carries records and decisions from one run to the next. So each run can be right
//! by itself, and the upload still wrong. These tests take the [steps](Step) of a semester in every
//! order, and compare each upload with a [`model`] that knows only the facts.
//!
//! After each run, every cell has the model's number, or it is empty and listed for review. Or the
//! run has stopped, and has named the cause. The model also says when a cell may be empty and when a
//! run may stop, because a program that refuses everything would pass otherwise.
//!
//! The [`program`] is the real one, from its command line to its files. Only the builds and the
//! tests of submissions are replaced. [`guards`] tests single cases that the model has no facts for.

mod guards;
mod instructor;
mod model;
mod program;

use std::collections::HashSet;
use std::thread;

use sim_base::rng::Rng;

use instructor::{Fault, Instructor, Step};
use model::{Facts, Table, Work};
use program::Program;

const ADA: usize = 0;
const BO: usize = 1;
const CY: usize = 2;

/// Each kind of step, for the student to whom it matters most.
const STEPS: [Step; 16] = [
    Step::Grade,
    Step::TypedExport,
    Step::BareExport,
    Step::HandIn(CY),
    Step::HandIn(BO),
    Step::Withdraw(BO),
    Step::Accept(BO),
    Step::Override(CY),
    Step::Appeal(ADA),
    Step::Add(Table::Report),
    Step::Add(Table::Bonus),
    Step::Only(ADA),
    Step::Upload,
    Step::Merge,
    Step::MergeAnew,
    Step::MergeOldShard,
];

/// The steps that only the longer sequences take, too.
const MORE_STEPS: [Step; 6] = [
    Step::Withdraw(CY),
    Step::Accept(CY),
    Step::Override(BO),
    Step::Appeal(BO),
    Step::Only(BO),
    Step::Only(CY),
];

/// The sequences that have failed.
#[derive(Default)]
struct Faults(Vec<(Vec<Step>, Fault)>);

impl Faults {
    /// Adds a fault, unless its sequence only has more steps than one that has failed before.
    fn add(&mut self, steps: Vec<Step>, fault: Fault) {
        let contains = |shorter: &[Step]| {
            let mut rest = steps.iter();
            shorter.iter().all(|step| rest.any(|other| other == step))
        };
        if !self.0.iter().any(|(known, _)| contains(known)) {
            self.0.push((steps, fault));
        }
    }

    #[track_caller]
    fn assert_none(&self) {
        let lines = self.0.iter().map(|(steps, fault)| format!("{steps:?}: {fault}\n"));
        assert!(self.0.is_empty(), "{}", String::from_iter(lines));
    }
}

/// Takes one more step after each sequence.
fn extend_all(
    sequences: &[(Vec<Step>, Instructor)],
    step: Step,
    program: &Program,
) -> Vec<(Vec<Step>, Result<Instructor, Fault>)> {
    let extend = |(steps, before): &(Vec<Step>, Instructor)| {
        let mut after = before.clone();
        let result = after.take(step, program).map(|()| after);
        ([&steps[..], &[step]].concat(), result)
    };
    sequences.iter().map(extend).collect()
}

#[test]
fn every_sequence_of_up_to_three_steps_gives_the_models_upload() {
    let (program, mut faults) = (Program::new(), Faults::default());
    let start = Instructor::begin(Facts::new(Some(Work::Broken)), Step::Grade, &program);
    // Two sequences that lead to the same state go on in the same way.
    let mut seen = HashSet::from([start.clone()]);
    let mut shorter = vec![(Vec::new(), start)];
    for length in 1..=3 {
        // An edit at the end leaves the upload as it is.
        let next = STEPS.into_iter().filter(|step| length < 3 || !step.is_edit());
        let longer: Vec<_> = thread::scope(|scope| {
            let (shorter, program) = (&shorter, &program);
            let spawn = |step| scope.spawn(move || extend_all(shorter, step, program));
            let threads: Vec<_> = next.map(spawn).collect();
            threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
        });
        shorter.clear();
        for (steps, result) in longer {
            match result {
                Err(fault) => faults.add(steps, fault),
                Ok(after) if seen.insert(after.clone()) => shorter.push((steps, after)),
                Ok(_) => {}
            }
        }
    }
    faults.assert_none();
}

#[test]
fn seeded_longer_sequences_give_the_models_upload() {
    let (program, mut faults) = (Program::new(), Faults::default());
    let choices = [&STEPS[..], &MORE_STEPS].concat();
    for seed in 0..40 {
        let mut rng = Rng::new(seed);
        let bo = *rng.pick(&[None, Some(Work::Broken), Some(Work::Full)]);
        let mut steps = vec![*rng.pick(&[Step::Grade, Step::Merge])];
        let mut instructor = Instructor::begin(Facts::new(bo), steps[0], &program);
        while steps.len() < 16 {
            let step = *rng.pick(&choices);
            steps.push(step);
            if let Err(fault) = instructor.take(step, &program) {
                faults
                    .add(steps, format!("with seed {seed}, where Bo begins with {bo:?}: {fault}"));
                break;
            }
        }
    }
    faults.assert_none();
}
