//! Inputs that leave work unfinished, so that a test can add more events.

use proto::eraftpb::Message;
use sim::failure::{Failure, Outcome};

use super::{Node, Taken};
use crate::messages::Packet;
use crate::protocol::Input;

impl Node<'_> {
    /// Delivers a message, and puts the next Ready into the disk's queue. It is not durable yet.
    ///
    /// # Errors
    /// See [`Node::boot`]. Also fails if there is no Ready.
    pub fn begin_write(&mut self, message: Message) -> Outcome<Taken> {
        let packet = Packet::from(message);
        self.deliver(&packet)?;
        self.ready()?.ok_or_else(|| {
            Failure::broke(
                "a node does not react to a message",
                format!("it got {}", packet.show()),
                "it has no Ready",
            )
        })
    }

    /// Requests a read without taking a Ready. A refused read never appears in [`Node::reads`].
    pub fn request_read(&mut self, context: &[u8]) -> Outcome {
        self.order(Input::ReadIndex(context.to_vec().into())).map(drop)
    }
}
