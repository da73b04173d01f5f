//! The notice board.

use std::collections::BTreeMap;

/// The number that identifies a client.
pub type ClientId = u64;

/// A request of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Pins a notice. An existing notice of the same name is replaced.
    Pin {
        /// The notice's name.
        name: String,
        /// The notice's text.
        text: String,
        /// The second at which the notice expires.
        until: u64,
    },
    /// Reads the notice of this name.
    Read {
        /// The notice's name.
        name: String,
    },
    /// Takes down the notice of this name.
    Remove {
        /// The notice's name.
        name: String,
    },
}

/// A reply to a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// Greets a client that has joined.
    Welcome,
    /// The notice is pinned.
    Pinned {
        /// True if the notice replaced another one.
        replaced: bool,
    },
    /// The text of the notice, or `None` if there is no notice of that name.
    Text(Option<String>),
    /// The text of the removed notice, or `None` if there was no notice of that name.
    Removed(Option<String>),
    /// Tells the author that a notice has expired.
    Expired {
        /// The notice's name.
        name: String,
    },
}

/// A reply and its recipient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Letter {
    pub to: ClientId,
    pub reply: Reply,
}

#[derive(Debug)]
struct Notice {
    text: String,
    until: u64,
    pinned_by: ClientId,
}

/// The notice board. Its replies wait in the outbox until [`Board::take_outbox`] collects them.
#[derive(Debug, Default)]
pub struct Board {
    notices: BTreeMap<String, Notice>,
    outbox: Vec<Letter>,
}

impl Board {
    /// Adds a client, and welcomes it.
    pub fn join(&mut self, client: ClientId) {
        self.send(client, Reply::Welcome);
    }

    /// Appends a letter to the outbox.
    fn send(&mut self, to: ClientId, reply: Reply) {
        self.outbox.push(Letter { to, reply });
    }

    /// Returns all letters in the order in which they were sent, and leaves the outbox empty.
    pub fn take_outbox(&mut self) -> Vec<Letter> {
        // BEGIN SOLUTION 0.outbox
        std::mem::take(&mut self.outbox)
        // END SOLUTION
    }

    /// Carries out a request and sends exactly one reply, to the client `from`.
    ///
    /// - `Pin` stores the notice, replaces an existing one of the same name, and answers
    ///   [`Reply::Pinned`].
    /// - `Read` answers [`Reply::Text`] and changes nothing.
    /// - `Remove` deletes the notice and answers [`Reply::Removed`].
    ///
    /// This function does not check expiry. An expired notice can still be read until
    /// [`Board::tick`] takes care of it.
    pub fn step(&mut self, from: ClientId, request: Request) {
        // BEGIN SOLUTION 0.match
        let reply = match request {
            Request::Pin { name, text, until } => {
                let old = self.notices.insert(name, Notice { text, until, pinned_by: from });
                Reply::Pinned { replaced: old.is_some() }
            }
            Request::Read { name } => {
                Reply::Text(self.notices.get(&name).map(|notice| notice.text.clone()))
            }
            Request::Remove { name } => {
                Reply::Removed(self.notices.remove(&name).map(|notice| notice.text))
            }
        };
        self.send(from, reply);
        // END SOLUTION
    }

    /// Removes every expired notice, that is, every notice whose `until` is at or before `now` (in
    /// seconds). Sends [`Reply::Expired`] to the author of each, in the order of the notices'
    /// names.
    pub fn tick(&mut self, now: u64) {
        // BEGIN SOLUTION 0.borrow
        let over: Vec<(String, ClientId)> = self
            .notices
            .iter()
            .filter(|(_, notice)| notice.until <= now)
            .map(|(name, notice)| (name.clone(), notice.pinned_by))
            .collect();
        for (name, author) in over {
            self.notices.remove(&name);
            self.send(author, Reply::Expired { name });
        }
        // END SOLUTION
    }
}
