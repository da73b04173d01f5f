//! Connects the student's board to the tests. Converts the inputs of the tests into calls, and the
//! board's replies into the types of the tests.

use sim::seam::Subject;
use warmup::{Board, Letter, Reply, Request};
use warmup_suite::harness::protocol::{self, Content, Input, NoticeBoard};

/// A board that handles the inputs of a test.
#[derive(Default)]
pub struct Node(Board);

impl Subject<NoticeBoard> for Node {
    fn handle(&mut self, input: Input) -> Vec<protocol::Letter> {
        match input {
            Input::Join(client) => self.0.join(client),
            Input::Pin { from, name, text, until } => {
                self.0.step(from, Request::Pin { name, text, until });
            }
            Input::Read { from, name } => self.0.step(from, Request::Read { name }),
            Input::Remove { from, name } => self.0.step(from, Request::Remove { name }),
            Input::Tick(now) => self.0.tick(now),
            Input::TakeOutbox => return self.0.take_outbox().into_iter().map(letter).collect(),
        }
        Vec::new()
    }
}

fn letter(Letter { to, reply }: Letter) -> protocol::Letter {
    let content = match reply {
        Reply::Welcome => Content::Welcome,
        Reply::Pinned { replaced } => Content::Pinned { replaced },
        Reply::Text(text) => Content::Text(text),
        Reply::Removed(text) => Content::Removed(text),
        Reply::Expired { name } => Content::Expired { name },
    };
    protocol::Letter { to, content }
}
