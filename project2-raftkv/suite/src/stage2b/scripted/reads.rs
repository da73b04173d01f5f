//! Tests of the moment at which a read is granted, with a node whose answers the test chooses.

use sim::failure::Outcome;

use crate::harness::scripted::{Handoff, Subjects, TERM, Tester, ToPeer};
use crate::harness::unit::bench::{INIT, same};
use crate::harness::unit::messages::mark;

holes::graded_tests!(Handoff);

// graded: 2B after 2B.read, since 0.1.16, chapter-2b.md#reads
/// A read waits until its entry's data is committed, although the writer is answered earlier.
///
/// Until then the data is only in a batch, and the read would return the old value.
///
/// Hint: the store calls `answer` before the commit, and `on_applied` after it. Which of them may
/// advance `applied`?
fn a_read_waits_for_the_commit_of_the_data(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.peer(ToPeer::Read)?;
    subjects.peer(ToPeer::Confirm { request: 0, index: 6 })?;
    subjects.peer(ToPeer::Apply(vec![mark(6, TERM)]))?;
    let early = subjects.peer(ToPeer::Answer)?.granted + subjects.peer(ToPeer::EmptyReady)?.granted;
    same(
        "a read is not granted at the moment when its data becomes visible",
        "a read waits for entry 6, and `answer` has got that entry; the reads granted (before, by) \
         `on_applied`",
        &(0, 1),
        &(early, subjects.peer(ToPeer::Applied)?.granted),
    )
}

// graded: 2B after 2B.read, since 0.1.16, chapter-2b.md#reads
/// An answer also confirms the reads of an earlier request that got no answer.
///
/// Hint: one call of `reads_answered` may have to move several groups.
fn a_missing_answer_blocks_no_read(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.peer(ToPeer::Read)?;
    subjects.peer(ToPeer::Read)?;
    same(
        "a read still waits although a later request was answered",
        "two reads arrived in two rounds, and the node answers only the second request, with an \
         applied index; the granted reads",
        &2,
        &subjects.peer(ToPeer::Confirm { request: 1, index: INIT.0 })?.granted,
    )
}
