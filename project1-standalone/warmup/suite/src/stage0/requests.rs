//! Tests of `Board::step`.

use sim::failure::Outcome;

use super::{BoardUnderTest, World, pin, read, remove, to};
use crate::harness::protocol::{Content, NoticeBoard};

holes::graded_tests!(NoticeBoard);

fn text(text: &str) -> Content {
    Content::Text(Some(text.to_owned()))
}

// graded: 0 after 0.match, seeds 2, chapter-0.md#requests
/// Every client can read a pinned notice, as often as it likes.
///
/// For a name without a notice, the answer is `None`.
///
/// Hint: `get` returns a reference to the notice. The reply needs its own copy of the text.
fn a_pinned_notice_can_be_read(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    board.say([pin(1, "bike", "for sale", 99)])?;
    board.expect("the reply to a `Pin` is wrong", &[to(1, Content::Pinned { replaced: false })])?;
    board.say([read(2, "bike"), read(3, "bike"), read(2, "bik")])?;
    let right = [to(2, text("for sale")), to(3, text("for sale")), to(2, Content::Text(None))];
    board.expect("a `Read` does not return the pinned text", &right)
}

// graded: 0 after 0.match, seeds 2, chapter-0.md#requests
/// A name has one notice: the last one that was pinned.
///
/// The reply to a `Pin` says whether it replaced a notice.
///
/// Hint: look at the return value of `insert`.
fn a_second_pin_takes_the_place_of_the_first(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    board.say([pin(1, "bike", "for sale", 99), pin(2, "bike", "stolen", 99), read(3, "bike")])?;
    let right = [
        to(1, Content::Pinned { replaced: false }),
        to(2, Content::Pinned { replaced: true }),
        to(3, text("stolen")),
    ];
    board.expect("a second `Pin` does not replace the notice", &right)
}

// graded: 0 after 0.match, seeds 2, chapter-0.md#requests
/// A removed notice is gone.
///
/// `Remove` replies with the text that the notice had. Removing an absent notice is not an error:
/// the answer is `None`.
///
/// Hint: look at the return value of `remove`.
fn a_removed_notice_is_gone(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    board.say([
        pin(1, "bike", "for sale", 99),
        remove(2, "bike"),
        read(1, "bike"),
        remove(2, "bike"),
    ])?;
    let right = [
        to(1, Content::Pinned { replaced: false }),
        to(2, Content::Removed(Some("for sale".to_owned()))),
        to(1, Content::Text(None)),
        to(2, Content::Removed(None)),
    ];
    board.expect("a removed notice is still there", &right)
}

// graded: 0 after 0.match, seeds 2, chapter-0.md#requests
/// Each request gets exactly one reply, sent to the client that asked.
///
/// The replies are in the same order as the requests. Without a reply, the client would wait
/// forever.
///
/// Hint: send the reply once, after the `match`, so that no branch can forget it.
fn each_request_gets_one_reply(run: &mut World) -> Outcome {
    let mut board = BoardUnderTest::start(run)?;
    let mut right = Vec::new();
    for _ in 0..40 {
        let client = board.draw(5);
        let name = format!("no client pinned {}", board.draw(9));
        if board.draw(2) == 0 {
            board.say([read(client, &name)])?;
            right.push(to(client, Content::Text(None)));
        } else {
            board.say([remove(client, &name)])?;
            right.push(to(client, Content::Removed(None)));
        }
    }
    board.expect("there is not one reply per request, to its client", &right)
}
