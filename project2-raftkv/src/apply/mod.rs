//! Apply: turns committed entries into data.
//!
//! All replicas apply the same entries in the same order, and must get the same data. So the result
//! may depend only on the entry and on the effects of earlier entries. It must not depend on a
//! clock, the configuration, or a disk error. An entry that cannot be applied is refused. Examples
//! are an unknown column family, and bytes that do not decode. Every replica refuses it in the same
//! way, and its index still counts as applied.
//!
//! [`Apply`] writes into a batch that its caller owns. It keeps only the region and its apply
//! state. The apply state goes into the *same* batch as the data, so the two always agree after a
//! crash. With two batches, a crash between them would make a replica apply an entry twice or
//! never.
//!
//! An admin command changes the region's state and not its data. An [`AdminExec`] defines the
//! commands. It checks a command when it is proposed, and executes it when it is applied. The
//! effect on the peer is a typed outcome. This project has [`CompactLog`]. Project 3 wraps it and
//! adds more commands.
//!
//! # Invariants
//!
//! - Entries have no gaps: each one follows the last applied entry.
//! - `truncated.index <= applied_index`
//! - `commit_index == applied_index` after each task. An applied entry is committed, and a
//!   snapshot's label needs its term. (TiKV may record a later commit index. Here a peer learns it
//!   again from the leader.)

mod admin;

use prost::Message as _;
use proto::eraftpb::{Entry, EntryType};
use proto::metapb::Region;
use proto::raft_cmdpb::{
    AdminResponse, CmdType, RaftCmdRequest, RaftCmdResponse, RaftResponseHeader, Response,
};
use proto::raft_serverpb::RaftApplyState;
use standalone::Modify;
use standalone::engine::{CF_DEFAULT, WriteBatch};

pub use admin::{AdminExec, AdminScope, CompactLog, Compacted};

use crate::error::{Error, Refusal};
use crate::{Result, cmd, keys, region};

/// Committed entries of one peer, to be applied in order.
#[derive(Debug, Clone, PartialEq)]
pub struct ApplyTask {
    pub region: u64,
    /// The entries. All of them are durable in this store's log (R1).
    pub entries: Vec<Entry>,
}

/// The result of an entry, for its proposer.
pub type Applied = Result<Box<RaftCmdResponse>, Refusal>;

/// The result of a task.
#[derive(Debug)]
pub struct ApplyResult<O> {
    pub region: u64,
    /// The last applied index. It is valid once the batch is committed.
    pub applied_index: u64,
    /// The index and term of each entry, and the result for its proposer.
    pub entries: Vec<(raftcore::Index, raftcore::Term, Applied)>,
    /// The outcomes of admin commands, in their order.
    pub outcomes: Vec<O>,
    /// The total length of written keys and values in bytes, which shows how fast the region grows.
    pub written: u64,
}

/// Applies the entries of one region.
pub struct Apply<A: AdminExec> {
    region: Region,
    state: RaftApplyState,
    admin: A,
}

impl<A: AdminExec> Apply<A> {
    /// Continues from this state.
    pub fn new(region: Region, state: RaftApplyState, admin: A) -> Self {
        Apply { region, state, admin }
    }

    /// Returns the region as of the last applied entry.
    pub fn region(&self) -> &Region {
        &self.region
    }

    /// Returns the apply state. It is valid once all batches are committed.
    pub fn state(&self) -> &RaftApplyState {
        &self.state
    }

    /// Returns the implementation of the admin commands, which also checks proposals.
    pub fn admin(&self) -> &A {
        &self.admin
    }

    /// Continues from the state of an installed snapshot.
    pub fn reset(&mut self, region: Region, state: RaftApplyState) {
        (self.region, self.state) = (region, state);
    }

    /// Writes the unchanged apply state, for a flush that has nothing else to commit.
    pub fn save(&self, batch: &mut WriteBatch) {
        let key = keys::apply_state_key(self.region.id);
        batch.put(CF_DEFAULT, key, self.state.encode_to_vec());
    }

    /// Applies all entries of a task, and writes their effects into `batch`.
    ///
    /// - Every entry counts as applied, even an empty or a refused one. A refusal is that entry's
    ///   result, and the next entries are still applied.
    /// - After a crash, the stored apply state matches the data. It names the last entry as
    ///   applied, and as committed with that entry's term.
    /// - No result depends on how the log is divided into tasks.
    /// - The result has the outcomes and the written bytes of all entries.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CB: An admin command sees the entry before it as the last applied one, also in the middle
    ///   of a task.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if an entry does not follow the last applied one. This store has then
    /// lost a part of its state and must stop.
    pub fn apply(
        &mut self,
        task: ApplyTask,
        batch: &mut WriteBatch,
    ) -> Result<ApplyResult<A::Outcome>> {
        // BEGIN SOLUTION 2B.apply
        let (mut entries, mut outcomes, mut written) = (Vec::new(), Vec::new(), 0);
        for entry in task.entries {
            // Raft hands out each entry once and in order, so a gap is a fault of this store. If it
            // went on, its data would differ from the other replicas' without any error.
            if entry.index != self.state.applied_index + 1 {
                let (here, next) = (self.state.applied_index, entry.index);
                return Err(Error::Corrupt(format!("entry {next} came after entry {here}")));
            }
            // A refusal is only this entry's result. As an error, it would stop every replica at
            // this entry, and again after each restart.
            let answer = self.apply_entry(&entry, batch, &mut outcomes, &mut written);
            // After each entry, because an admin command reads this index, and replicas divide the
            // log into different tasks.
            self.state.applied_index = entry.index;
            self.state.commit_index = entry.index;
            // Also for a refused entry: a snapshot's label takes its term from here. With a wrong
            // term, the receiver would reject the append that follows the snapshot.
            self.state.commit_term = entry.term;
            entries.push((entry.index, entry.term, answer));
        }
        // Use the same batch as for the data. If the index were committed first, a crash could skip
        // these entries forever. If the data were, it would be ahead of the index that a restart
        // and a snapshot's label rely on.
        self.save(batch);
        let applied_index = self.state.applied_index;
        Ok(ApplyResult { region: task.region, applied_index, entries, outcomes, written })
        // END SOLUTION
    }

    /// Applies one entry as a whole, or refuses it as a whole. A refused entry writes nothing.
    ///
    /// An `EntryNormal` without data is a new leader's first entry, which succeeds and changes
    /// nothing. One with data has a `RaftCmdRequest`.
    ///
    /// The response has the entry's term, and one response for each write, with its type. The bytes
    /// of the writes are added to `written`.
    ///
    /// A request takes effect only on the region for which it was made, whatever precedes it in the
    /// log. What counts is the region's range, not its id or its members. A request that does not
    /// say for which range it was made fits any.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CB: A request may have an admin command instead of writes. The response then has the
    ///   entry's term and the admin command's response. The command's outcome is added to
    ///   `outcomes`.
    /// - 3B: An entry whose type is not `EntryNormal` is a change of members. It is left to
    ///   [`AdminExec::conf_change`]. Its response has the entry's term, and its outcome is added to
    ///   `outcomes`, too.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] if the data is not a request, and `EpochNotMatch` if it was made for
    /// another region. Otherwise the refusal of [`cmd::batch`] or of the admin command.
    fn apply_entry(
        &mut self,
        entry: &Entry,
        batch: &mut WriteBatch,
        outcomes: &mut Vec<A::Outcome>,
        written: &mut u64,
    ) -> Applied {
        // BEGIN SOLUTION 2B.apply
        // Before decoding: the data of such an entry is a change of members, not a request.
        if entry.entry_type() != EntryType::EntryNormal {
            let mut scope =
                AdminScope { region: &mut self.region, state: &mut self.state, entry, batch };
            let (response, outcome) = self.admin.conf_change(&mut scope)?;
            outcomes.extend(outcome);
            return Ok(respond(entry, Vec::new(), Some(response)));
        }
        if entry.data.is_empty() {
            return Ok(respond(entry, Vec::new(), None));
        }
        let request = RaftCmdRequest::decode(entry.data.clone())
            .map_err(|error| Refusal::Invalid(format!("the entry is not a command: {error}")))?;
        let header = request.header.unwrap_or_default();
        // The epoch was already checked at the proposal, but an earlier entry may have changed the
        // region since. After a split, this write could change a key of the other region, and
        // overwrite a newer value from that region's log.
        region::check_epoch(&self.region, header.region_epoch.as_ref())?;
        if let Some(admin) = &request.admin_request {
            let mut scope =
                AdminScope { region: &mut self.region, state: &mut self.state, entry, batch };
            let (response, outcome) = self.admin.execute(&mut scope, admin)?;
            outcomes.extend(outcome);
            return Ok(respond(entry, Vec::new(), Some(response)));
        }
        // Decode all commands before the first write. A write cannot be taken out of the batch, so
        // a later refusal would leave half of the entry applied.
        for modify in cmd::batch(&request.requests)? {
            *written += write(batch, modify);
        }
        let kinds = request.requests.iter().map(proto::raft_cmdpb::Request::cmd_type).collect();
        Ok(respond(entry, kinds, None))
        // END SOLUTION
    }
}

fn write(batch: &mut WriteBatch, modify: Modify) -> u64 {
    match modify {
        Modify::Put { cf, key, value } => {
            let bytes = (key.len() + value.len()) as u64;
            batch.put(cf, key, value);
            bytes
        }
        Modify::Delete { cf, key } => {
            let bytes = key.len() as u64;
            batch.delete(cf, key);
            bytes
        }
        Modify::DeleteRange { cf, range } => {
            batch.delete_range(cf, range);
            0
        }
    }
}

fn respond(
    entry: &Entry,
    kinds: Vec<CmdType>,
    admin: Option<AdminResponse>,
) -> Box<RaftCmdResponse> {
    let response = |kind: CmdType| Response { cmd_type: kind.into(), ..Default::default() };
    Box::new(RaftCmdResponse {
        header: Some(RaftResponseHeader { error: None, current_term: entry.term }),
        responses: kinds.into_iter().map(response).collect(),
        admin_response: admin,
    })
}
