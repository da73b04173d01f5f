//! The tests of stage 0. The outbox comes first, because all other tests read their results from
//! it. Requests and expiry follow.

mod expiry;
mod outbox;
mod requests;

use sim::failure::{Failure, Outcome};
use sim::harness::{Run, Test};
use sim::link::Link;
use sim::seam::Protocol;
use sim::trace::{Party, Story};

use crate::harness::protocol::{Content, Input, Letter, NoticeBoard};

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<NoticeBoard>> {
    [outbox::tests(), requests::tests(), expiry::tests()].into_iter().flatten().collect()
}

const BOARD: Party = Party::Named("board");
const DRIVER: Party = Party::Caller("driver");

/// The environment of a test.
type World<'a> = Run<'a, NoticeBoard>;

/// A board under test, and the run that counts the inputs sent to it.
struct BoardUnderTest<'r, 'l> {
    run: &'r mut World<'l>,
    link: Box<dyn Link<NoticeBoard>>,
}

impl<'r, 'l> BoardUnderTest<'r, 'l> {
    fn start(run: &'r mut World<'l>) -> Outcome<Self> {
        let link = run.start()?;
        run.tell(|story| {
            story.set_subject(BOARD);
            story.note(BOARD, "Board::new()");
        });
        Ok(BoardUnderTest { run, link })
    }

    /// Draws a random number below `bound`.
    fn draw(&mut self, bound: u64) -> u64 {
        self.run.rng.next_u64() % bound
    }

    fn ask(&mut self, input: Input) -> Outcome<Vec<Letter>> {
        self.run.count_input();
        self.run.tell(|story| story.send(caller(&input), BOARD, &NoticeBoard::describe(&input)));
        let takes_outbox = matches!(input, Input::TakeOutbox);
        let letters = self.link.exchange(input)?;
        if takes_outbox {
            self.run.tell(|story| deliver(story, &letters));
        }
        Ok(letters)
    }

    /// Sends all inputs to the board, in order, and ignores the answers.
    fn say(&mut self, inputs: impl IntoIterator<Item = Input>) -> Outcome {
        inputs.into_iter().try_for_each(|input| self.ask(input).map(drop))
    }

    /// Takes the outbox and compares it with the expected letters.
    fn expect(&mut self, why: &str, right: &[Letter]) -> Outcome {
        let seen = self.ask(Input::TakeOutbox)?;
        if seen == right {
            return Ok(());
        }
        Err(Failure::broke(
            why,
            format!("the outbox should have {}", show(right)),
            format!("the outbox has {}", show(&seen)),
        ))
    }
}

/// Returns the lane from which an input comes.
fn caller(input: &Input) -> Party {
    match input {
        Input::Join(from)
        | Input::Pin { from, .. }
        | Input::Read { from, .. }
        | Input::Remove { from, .. } => Party::Client(*from),
        Input::Tick(_) | Input::TakeOutbox => DRIVER,
    }
}

fn deliver(story: &mut Story, letters: &[Letter]) {
    if letters.is_empty() {
        story.send(BOARD, DRIVER, "nothing");
    }
    for letter in letters {
        story.send(BOARD, Party::Client(letter.to), &letter.content.to_string());
    }
}

fn show(letters: &[Letter]) -> String {
    let one = |letter: &Letter| format!("to {}: {}", letter.to, letter.content);
    match letters {
        [] => "nothing".to_owned(),
        all => all.iter().map(one).collect::<Vec<_>>().join(", "),
    }
}

fn to(client: u64, content: Content) -> Letter {
    Letter { to: client, content }
}

fn pin(from: u64, name: &str, text: &str, until: u64) -> Input {
    Input::Pin { from, name: name.to_owned(), text: text.to_owned(), until }
}

fn read(from: u64, name: &str) -> Input {
    Input::Read { from, name: name.to_owned() }
}

fn remove(from: u64, name: &str) -> Input {
    Input::Remove { from, name: name.to_owned() }
}
