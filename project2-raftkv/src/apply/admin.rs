//! Admin commands: the trait for them, and the one admin command of this project.

use proto::eraftpb::Entry;
use proto::metapb::Region;
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, AdminResponse, CompactLogRequest, CompactLogResponse,
};
use proto::raft_serverpb::{RaftApplyState, RaftTruncatedState};
use standalone::engine::WriteBatch;

use crate::error::Refusal;

/// The state that an admin command can read and change.
pub struct AdminScope<'a> {
    pub region: &'a mut Region,
    /// The apply state. It covers all entries before this one.
    pub state: &'a mut RaftApplyState,
    /// The entry with the command.
    pub entry: &'a Entry,
    /// The command's writes. They are in the same transaction as the writes of the neighbouring
    /// entries.
    pub batch: &'a mut WriteBatch,
}

/// Checks and executes admin commands. Every method must return the same result on every replica.
pub trait AdminExec: Send {
    /// The effect of a command on the peer that has applied it.
    type Outcome: Send;

    /// Checks whether a peer with this region can propose the command. A refused command was not
    /// proposed and has no effect.
    ///
    /// # Errors
    /// The refusal for the proposer.
    fn check(&self, region: &Region, request: &AdminRequest) -> Result<(), Refusal>;

    /// Executes a committed command. The outcome is `None` if the command is too late to change
    /// anything.
    ///
    /// # Errors
    /// The refusal for the proposer. The command then has no effect.
    fn execute(
        &mut self,
        scope: &mut AdminScope<'_>,
        request: &AdminRequest,
    ) -> Result<(AdminResponse, Option<Self::Outcome>), Refusal>;

    /// Executes a committed membership change. No peer of this project proposes one.
    fn conf_change(
        &mut self,
        scope: &mut AdminScope<'_>,
    ) -> Result<(AdminResponse, Option<Self::Outcome>), Refusal> {
        let index = scope.entry.index;
        Err(Refusal::Invalid(format!("entry {index} changes members, which is not supported")))
    }
}

/// The outcome of [`CompactLog`]: the log now starts after this entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Compacted(pub RaftTruncatedState);

/// The only admin command of this project. It truncates the log up to an entry.
#[derive(Debug, Clone, Copy, Default)]
pub struct CompactLog;

impl CompactLog {
    /// Creates the command that truncates the log up to entry `index` of term `term`.
    pub fn request(index: u64, term: u64) -> AdminRequest {
        AdminRequest {
            cmd_type: AdminCmdType::CompactLog.into(),
            compact_log: Some(CompactLogRequest { compact_index: index, compact_term: term }),
            ..Default::default()
        }
    }

    fn command(request: &AdminRequest) -> Result<CompactLogRequest, Refusal> {
        match (request.cmd_type(), request.compact_log) {
            (AdminCmdType::CompactLog, Some(compact)) if compact.compact_term > 0 => Ok(compact),
            (kind, _) => Err(Refusal::Invalid(format!("{kind:?} is not a command of this store"))),
        }
    }
}

impl AdminExec for CompactLog {
    type Outcome = Compacted;

    fn check(&self, _: &Region, request: &AdminRequest) -> Result<(), Refusal> {
        Self::command(request).map(drop)
    }

    /// Moves the start of the log. The entries themselves are removed later, when this change is
    /// durable (R4).
    ///
    /// - The truncated state names the command's index and term, and so does the outcome.
    /// - It never moves back. A command that comes too late to move it succeeds without an outcome.
    /// - No entry is lost before it is applied, not even the one that contains the command. A
    ///   command that asks for that, or is malformed, is refused with [`Refusal::Invalid`].
    fn execute(
        &mut self,
        scope: &mut AdminScope<'_>,
        request: &AdminRequest,
    ) -> Result<(AdminResponse, Option<Compacted>), Refusal> {
        // BEGIN SOLUTION 2CB.compact_log
        let compact = Self::command(request)?;
        let response = AdminResponse {
            cmd_type: AdminCmdType::CompactLog.into(),
            compact_log: Some(CompactLogResponse {}),
            ..Default::default()
        };
        // A log that starts after an unapplied entry could never restore that entry's effect. This
        // is a second guard: `log_gc` chooses only entries that the leader has applied.
        if compact.compact_index > scope.state.applied_index {
            let (index, applied) = (compact.compact_index, scope.state.applied_index);
            return Err(Refusal::Invalid(format!(
                "the log cannot be truncated at entry {index}: only {applied} is applied"
            )));
        }
        let before = scope.state.truncated_state.unwrap_or_default();
        // A new leader may propose a cut before it has applied a larger one. Moving back would name
        // entries that may be gone, and the next start would refuse the log.
        if compact.compact_index <= before.index {
            return Ok((response, None));
        }
        let truncated =
            RaftTruncatedState { index: compact.compact_index, term: compact.compact_term };
        scope.state.truncated_state = Some(truncated);
        Ok((response, Some(Compacted(truncated))))
        // END SOLUTION
    }
}
