//! The state in which a node starts.

use proto::eraftpb::Entry;

use crate::messages;
use crate::protocol::Config;
use crate::world::disk::Image;

/// A configuration and a disk, described on one line: `Setup::new(1, 3).term(2).vote(3).log(&[1, 1,
/// 2]).commit(2)`.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The node's configuration. A seed of 0 is replaced by one that depends on the run.
    pub config: Config,
    /// The contents of the node's disk.
    pub image: Image,
}

impl Setup {
    /// Creates the setup of node `id`, a new node in a group of `size` nodes 1, 2, ...
    pub fn new(id: u64, size: u64) -> Self {
        Self::of(id, &(1..=size).collect::<Vec<_>>())
    }

    /// Creates the setup of node `id` in a group of these voters.
    pub fn of(id: u64, ids: &[u64]) -> Self {
        let config = Config { seed: 0, ..Config::new(id) };
        Setup { config, image: Image { conf: messages::voters(ids), ..Image::default() } }
    }

    /// Sets the node's term.
    #[must_use]
    pub fn term(mut self, term: u64) -> Self {
        self.image.hard.term = term;
        self
    }

    /// Sets the candidate that has the node's vote in its term.
    #[must_use]
    pub fn vote(mut self, vote: u64) -> Self {
        self.image.hard.vote = vote;
        self
    }

    /// Sets the commit index that the node knows. It has applied nothing.
    #[must_use]
    pub fn commit(mut self, commit: u64) -> Self {
        self.image.hard.commit = commit;
        self
    }

    /// Sets the index up to which the node has applied all entries. These entries are committed.
    #[must_use]
    pub fn applied(mut self, applied: u64) -> Self {
        self.config.applied = applied;
        self.image.hard.commit = self.image.hard.commit.max(applied);
        self
    }

    /// Fills the log with entries of these terms. The node's term is at least the last of them.
    #[must_use]
    pub fn log(self, terms: &[u64]) -> Self {
        let first = self.image.truncated.0 + 1;
        self.entries(messages::entries(first, terms))
    }

    /// Fills the log with these entries.
    #[must_use]
    pub fn entries(mut self, entries: Vec<Entry>) -> Self {
        self.image.entries = entries;
        self.image.hard.term = self.image.hard.term.max(self.image.last().1);
        self
    }

    /// Starts the log after a snapshot at `index@term`, which is applied.
    #[must_use]
    pub fn snapshot(mut self, index: u64, term: u64, data: &[u8]) -> Self {
        self.image.truncated = (index, term);
        self.image.snapshot_data = data.to_vec();
        self.image.hard.term = self.image.hard.term.max(term);
        self.applied(index)
    }

    /// Adds learners to the group.
    #[must_use]
    pub fn learners(mut self, ids: &[u64]) -> Self {
        self.image.conf.learners = ids.to_vec();
        self
    }

    /// Makes the configuration joint, with the given voters as its outgoing half. The group does
    /// not leave the joint configuration automatically.
    #[must_use]
    pub fn outgoing(mut self, ids: &[u64]) -> Self {
        self.image.conf.voters_outgoing = ids.to_vec();
        self
    }

    /// Changes the configuration.
    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut Config)) -> Self {
        change(&mut self.config);
        self
    }
}
