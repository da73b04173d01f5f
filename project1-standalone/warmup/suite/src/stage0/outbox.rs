//! Tests of `Board::take_outbox`.

use sim::failure::Outcome;

use super::{BoardUnderTest, World, to};
use crate::harness::protocol::{Content, Input, NoticeBoard};

holes::graded_tests!(NoticeBoard);

// graded: 0 after 0.outbox, seeds 2, chapter-0.md#the-outbox
/// Letters leave the outbox in the order in which they were sent.
///
/// Hint: the vector has the right order already. The question is how to move it out of `&mut self`.
fn letters_leave_in_the_order_of_sending(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    board.expect("a new outbox has letters", &[])?;
    board.say([7, 3, 5].map(Input::Join))?;
    let right = [7, 3, 5].map(|client| to(client, Content::Welcome));
    board.expect("the letters are not those that were sent, in that order", &right)
}

// graded: 0 after 0.outbox, seeds 2, chapter-0.md#the-outbox
/// A letter leaves the outbox once.
///
/// After `take_outbox`, the outbox holds only letters that were sent later. A letter that leaves
/// twice is a message that is delivered twice, and later projects have to deal with those.
///
/// Hint: a clone leaves the letters in the outbox.
fn a_letter_leaves_once(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    board.say([Input::Join(1)])?;
    board.expect("the first letter is missing", &[to(1, Content::Welcome)])?;
    board.expect("a letter is still there after it was taken", &[])?;
    board.say([Input::Join(2)])?;
    board.expect("a letter that was sent later is missing", &[to(2, Content::Welcome)])
}
