//! Tests of `Board::tick`.

use sim::failure::Outcome;

use super::{BoardUnderTest, World, pin, read, to};
use crate::harness::protocol::{Content, Input, NoticeBoard};

holes::graded_tests!(NoticeBoard);

fn expired(client: u64, name: &str) -> crate::harness::protocol::Letter {
    to(client, Content::Expired { name: name.to_owned() })
}

// graded: 0 after 0.borrow, seeds 2, chapter-0.md#time
/// A notice can be read until it expires, and not afterwards.
///
/// A notice with `until` 10 can be read at second 9 and is gone at second 10.
///
/// Hint: a loop over the map keeps it borrowed. Collect the names first, and remove the notices
/// after the loop.
fn a_notice_is_removed_when_it_expires(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    board.say([pin(1, "bike", "for sale", 10), pin(2, "flat", "to let", 11), Input::TakeOutbox])?;
    board.say([Input::Tick(9), read(3, "bike")])?;
    let text = Content::Text(Some("for sale".to_owned()));
    board.expect("at second 9, a notice until second 10 is gone", &[to(3, text)])?;
    board.say([Input::Tick(10)])?;
    board
        .expect("at second 10, a notice until second 10 has not expired", &[expired(1, "bike")])?;
    board.say([read(3, "bike"), read(3, "flat")])?;
    let right = [to(3, Content::Text(None)), to(3, Content::Text(Some("to let".to_owned())))];
    board.expect("an expired notice can be read, or a valid one cannot", &right)
}

// graded: 0 after 0.borrow, seeds 2, chapter-0.md#time
/// Each author is told once about each expired notice, in the order of the notices' names.
///
/// The names are the keys of a `BTreeMap`, so this order is the same in every run.
///
/// Hint: remove a notice when you report it, or the next tick reports it again.
fn authors_are_told_in_the_order_of_the_names(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    let (mut right, mut later) = (Vec::new(), 0);
    for number in 0..20 {
        let (author, until) = (board.draw(9), 1 + board.draw(20));
        let name = format!("notice {number:02}");
        board.say([pin(author, &name, "", until), Input::TakeOutbox])?;
        if until <= 10 {
            right.push(expired(author, &name));
        } else {
            later += 1;
        }
    }
    board.say([Input::Tick(10)])?;
    board.expect(
        "the reports of expired notices are wrong, or not in the order of their names",
        &right,
    )?;
    board.say([Input::Tick(10)])?;
    board.expect("an expired notice was reported twice", &[])?;
    board.say([Input::Tick(20)])?;
    let told = board.ask(Input::TakeOutbox)?.len();
    sim::failure::expect_eq(|| "a later tick does not take the rest down".into(), &later, &told)
}
