//! A node without consensus. It always leads, hands out the test's Readys, and records its calls.

use bytes::Bytes;
use proto::eraftpb::Message;
use raftcore::{Ready, Result, Role, StorageError};
use raftkv::node::{NodeStatus, RaftNode};
use raftkv::peer_storage::PeerStorage;
use raftkv_harness::scripted::{PEER, Report};

pub struct ScriptedNode {
    pub storage: PeerStorage,
    pub term: u64,
    pub committed: u64,
    pub last_index: u64,
    pub ready: Option<Ready>,
    /// True if `on_persist_ready` fails.
    pub is_damaged: bool,
    /// The contexts of all calls of `read_index`.
    pub read_requests: Vec<Bytes>,
    /// The report of the current input.
    pub report: Report,
}

impl RaftNode for ScriptedNode {
    fn storage(&self) -> &PeerStorage {
        &self.storage
    }

    fn storage_mut(&mut self) -> &mut PeerStorage {
        &mut self.storage
    }

    fn status(&self) -> NodeStatus {
        NodeStatus {
            role: Role::Leader,
            term: self.term,
            leader_id: PEER,
            committed: self.committed,
            last_index: self.last_index,
            ..NodeStatus::default()
        }
    }

    fn propose(&mut self, data: Bytes) -> Result<()> {
        self.last_index += 1;
        self.report.data = data.to_vec().into();
        Ok(())
    }

    fn has_ready(&self) -> bool {
        self.ready.is_some()
    }

    fn ready(&mut self) -> Result<Ready> {
        let ready = self.ready.take().unwrap_or_default();
        self.last_index = ready.entries.last().map_or(self.last_index, |entry| entry.index);
        self.committed = ready.hard_state.map_or(self.committed, |hard| hard.commit);
        Ok(ready)
    }

    fn advance_append_async(&mut self, _: Ready) {
        self.report.advanced = true;
    }

    fn advance_apply_to(&mut self, index: u64) {
        self.report.node_applied = Some(index);
    }

    fn on_persist_ready(&mut self, _: u64) -> Result<()> {
        if self.is_damaged { Err(StorageError::Unavailable.into()) } else { Ok(()) }
    }

    fn tick(&mut self) -> Result<()> {
        Ok(())
    }

    fn step(&mut self, _: Message) -> Result<()> {
        Ok(())
    }

    fn campaign(&mut self) -> Result<()> {
        Ok(())
    }

    fn read_index(&mut self, context: Bytes) -> Result<()> {
        self.read_requests.push(context);
        Ok(())
    }

    fn set_now(&mut self, _: u64) {}

    fn report_unreachable(&mut self, _: u64) {}

    fn report_snapshot(&mut self, _: u64, _: bool) {}
}
