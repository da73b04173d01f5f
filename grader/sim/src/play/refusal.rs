//! The kinds of refused moves, so that a game can name a remedy without reading their text.

/// The reason why a move is not possible. Only reasons that have a remedy are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The words are not a move of this game.
    NotAMove,
    /// The move needs a leader, and the node does not lead.
    NotLeader,
    /// The move needs a follower or a candidate, and the node leads.
    IsLeader,
    /// The node is down.
    Down,
    /// No message in flight fits the description.
    NoSuchMessage,
    /// The node has applied no entry that it could remove from its log.
    NothingApplied,
    /// The move depends on whether a disk has an unfinished write.
    UnfinishedWrite,
    /// The client has noted no write of the key.
    NotPut,
    /// The client has met no lock that it could resolve.
    NoLockMet,
    /// The client's transaction has not begun.
    NotBegun,
    /// The client has prewritten the key already.
    Prewritten,
    /// The client is dead.
    Dead,
}
