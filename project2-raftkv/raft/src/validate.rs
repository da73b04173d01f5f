//! Message validation: refuses messages that no correct node sends, before they change anything.
//!
//! A message is bytes from a network. Its sender may be unknown, run an older version, or have lost
//! half of its log. The network may damage the message. Raft's safety argument assumes that none of
//! this happens. So this module checks each assumption that can be checked, and the other modules
//! rely on it:
//!
//! - The kind is known and may cross a network.
//! - The message is addressed to this node and comes from another one.
//! - Terms and indexes are small enough to add to without overflow.
//! - Entries are consecutive. Their terms never fall, and none is above the sender's term.
//! - Answers come from members.
//!
//! A false but plausible message cannot be detected, such as an acknowledgement of an entry that is
//! not durable. Raft tolerates nodes that fail, not nodes that cheat.

use proto::eraftpb::{Entry, EntryType, Message, MessageType};

use crate::error::{Error, Result};
use crate::raft::Raft;
use crate::storage::Storage;
use crate::wire::{LIMIT, NOBODY};

impl<S: Storage> Raft<S> {
    /// Validates a message and returns its kind.
    pub(crate) fn check_message(&self, m: &Message) -> Result<MessageType> {
        use MessageType as T;
        let kind =
            T::try_from(m.msg_type).map_err(|_| Error::Malformed("it has an unknown kind"))?;
        if m.from == NOBODY || m.from == self.id {
            return Err(Error::Malformed("it has no sender, or the sender is this node"));
        }
        if m.to != NOBODY && m.to != self.id {
            return Err(Error::Malformed("it is addressed to another node"));
        }
        if [m.term, m.index, m.log_term, m.commit, m.reject_hint].iter().any(|&n| n > LIMIT) {
            return Err(Error::Malformed("a term or an index is too large"));
        }
        match kind {
            T::MsgHup | T::MsgBeat | T::MsgUnreachable | T::MsgSnapStatus | T::MsgCheckQuorum => {
                return Err(Error::LocalMessage(kind));
            }
            T::MsgPropose | T::MsgReadIndex => {}
            _ if m.term == 0 => return Err(Error::Malformed("it has no term")),
            T::MsgAppend => check_entries(m)?,
            T::MsgRequestVote | T::MsgRequestPreVote if m.log_term > m.term => {
                return Err(Error::Malformed("the candidate's last entry is newer than its term"));
            }
            T::MsgAppendResponse
            | T::MsgRequestVoteResponse
            | T::MsgHeartbeatResponse
            | T::MsgRequestPreVoteResponse
                if !self.progress.contains_key(&m.from) =>
            {
                return Err(Error::UnknownPeer(m.from));
            }
            _ => {}
        }
        match kind {
            T::MsgPropose => check_proposals(&m.entries)?,
            T::MsgReadIndex | T::MsgReadIndexResp if m.entries.len() != 1 => {
                return Err(Error::Malformed("a read request must have exactly one entry"));
            }
            T::MsgSnapshot => check_snapshot(m)?,
            _ => {}
        }
        Ok(kind)
    }
}

fn check_entries(m: &Message) -> Result<()> {
    let (mut index, mut term) = (m.index, m.log_term);
    for entry in &m.entries {
        if entry.index != index + 1 || entry.index > LIMIT {
            return Err(Error::Malformed("its entries are not consecutive"));
        }
        if entry.term < term {
            return Err(Error::Malformed("the terms of its entries fall"));
        }
        (index, term) = (entry.index, entry.term);
    }
    if term > m.term {
        return Err(Error::Malformed("its entries are newer than the sender's term"));
    }
    Ok(())
}

fn check_proposals(entries: &[Entry]) -> Result<()> {
    if entries.is_empty() {
        return Err(Error::Malformed("the proposal has no entries"));
    }
    if entries.iter().any(|entry| EntryType::try_from(entry.entry_type).is_err()) {
        return Err(Error::Malformed("the proposal has an entry of an unknown type"));
    }
    Ok(())
}

fn check_snapshot(m: &Message) -> Result<()> {
    let meta = m.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref());
    let Some(meta) = meta else {
        return Err(Error::Malformed("the snapshot has no metadata"));
    };
    if meta.index == 0 || meta.index > LIMIT || meta.term > m.term {
        return Err(Error::Malformed("the snapshot's index or term is invalid"));
    }
    let members = meta.conf_state.as_ref().map_or(&[][..], |conf| &conf.voters);
    if members.is_empty() {
        return Err(Error::Malformed("the snapshot has no voters"));
    }
    Ok(())
}
