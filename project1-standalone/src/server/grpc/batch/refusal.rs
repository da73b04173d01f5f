//! The answer to a command whose unary call would end with a gRPC status.
//!
//! An answer in a stream has no field for a status. The stream cannot end with it, because it
//! carries other calls, too. The Go client's reaction decides what we send instead:
//!
//! | the failure | the answer | the Go client |
//! |---|---|---|
//! | a retry cannot fix it | `region_error.raft_entry_too_large` | reports our text at once |
//! | the command did not fit its frame | `region_error.server_is_busy` | sends it again later |
//! | a write may have happened | no content | treats it as a failed call, and tries again |
//!
//! `raft_entry_too_large` is the only error that fits every kind of answer and that this client
//! passes on with its text. Raw scans, for example, have no error field that it reads.

use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

use bytes::Bytes;
use parking_lot::Mutex;
use prost::encoding::message;
use proto::errorpb::{self, RaftEntryTooLarge, ServerIsBusy};
use proto::tikvpb::batch_commands_request::request::Cmd;
use tonic::{Code, Status};

/// The kind of the command whose answer has its `region_error` in field 2. All others use field 1.
const COPROCESSOR_COMMAND_KIND: u32 = 22;

/// Returns the one region error that official clients do not retry. They give `reason` to their
/// users. It carries the refusals that have no other place which all clients read.
pub fn final_refusal(reason: &str) -> errorpb::Error {
    let raft_entry_too_large = Some(RaftEntryTooLarge::default());
    errorpb::Error { message: reason.into(), raft_entry_too_large, ..Default::default() }
}

/// Returns the status of a command that is not served. It names the command.
pub(crate) fn unserved(command: &Cmd) -> Status {
    /// Keeps the first part of a debug output, which is the variant's name.
    struct Name(String);
    impl fmt::Write for Name {
        fn write_str(&mut self, part: &str) -> fmt::Result {
            if !self.0.is_empty() {
                return Err(fmt::Error);
            }
            self.0 += part;
            Ok(())
        }
    }
    let mut name = Name(String::new());
    // The error only says that the rest, which can be megabytes, was not written.
    let _ = write!(name, "{command:?}");
    not_served(&name.0)
}

/// Returns the status of a command that our `.proto` files do not have.
pub(super) fn unknown(kind: u32) -> Status {
    match kind {
        5 => not_served("Import"),
        COPROCESSOR_COMMAND_KIND => not_served("Coprocessor"),
        35 => not_served("FlashbackToVersion"),
        36 => not_served("PrepareFlashbackToVersion"),
        39 => not_served("GetHealthFeedback"),
        40 => not_served("BroadcastTxnStatus"),
        _ => not_served(&format!("number {kind}")),
    }
}

fn not_served(name: &str) -> Status {
    Status::unimplemented(format!("the command {name} is not served here"))
}

/// Returns the status of a command that is within the limit, but not together with its frame.
pub(super) fn crowded_out() -> Status {
    Status::aborted("the command's frame is too large: send the command again")
}

/// The refusals of one stream.
#[derive(Default)]
pub(super) struct Refusals {
    /// The kinds of commands and the codes that were logged. Clients choose the kinds, so all kinds
    /// from 255 on count as one.
    logged: Mutex<BTreeSet<(u32, i32)>>,
}

impl Refusals {
    /// Returns the encoded answer for a failed command, or `None` for an answer without content.
    /// Logs the first refusal of each sort.
    pub(super) fn answer(&self, kind: u32, status: &Status) -> Option<Bytes> {
        let error = match status.code() {
            _ if kind == 0 => return None,
            Code::Unimplemented
            | Code::ResourceExhausted
            | Code::OutOfRange
            | Code::InvalidArgument => final_refusal(status.message()),
            Code::Aborted => {
                let message = status.message().to_owned();
                let busy = ServerIsBusy { reason: message.clone(), ..Default::default() };
                errorpb::Error { message, server_is_busy: Some(busy), ..Default::default() }
            }
            _ => return None,
        };
        let sort = (kind.min(255), status.code().into());
        if self.logged.lock().insert(sort) {
            tracing::warn!("{}", status.message());
        }
        let mut encoded = Vec::new();
        message::encode(if kind == COPROCESSOR_COMMAND_KIND { 2 } else { 1 }, &error, &mut encoded);
        Some(encoded.into())
    }
}

#[cfg(test)]
mod tests {
    use proto::kvrpcpb::RawCoprocessorRequest;

    use super::*;

    #[test]
    fn an_unserved_command_is_named_without_its_content() {
        let request = RawCoprocessorRequest { data: vec![7; 1 << 20].into(), ..Default::default() };
        let status = unserved(&Cmd::RawCoprocessor(request));
        assert_eq!(status.message(), "the command RawCoprocessor is not served here");
    }
}
