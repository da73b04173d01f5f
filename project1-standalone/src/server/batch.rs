//! BatchCommands: many calls over one stream, each answered as soon as it is done.
//!
//! The Go client sends all its calls in this way. It needs one HTTP/2 stream per connection instead
//! of one per call, and calls that are ready at the same time share a message (a *frame*). Each
//! answer has the number of its call. So a call that waits for a lock does not delay the calls
//! after it.
//!
//! Each command is handled like its unary call; see [`Commands`]. If that call fails with a gRPC
//! status, the answer has no field for the status. The stream cannot end with that status, because
//! it carries other calls, too. So the client gets an answer without content, treats it like a
//! failed call, and tries again. (TiKV sends no answer in this case, and its client waits until it
//! times out.) A command that is not served is answered in the same way. The server's log names
//! such a command, and an answer that is too large, once per stream.
//!
//! # Bounds
//!
//! At most [`IN_FLIGHT`] commands of a stream run at the same time. Further ones stay unread until
//! there is room, and HTTP/2's flow control then stops the client. A command counts towards this
//! limit until the client reads its answer.
//!
//! Answers share a frame only up to gRPC's usual message limit for clients
//! ([`CLIENT_MESSAGE_LEN`]). If the client refused a frame, the stream would end for all of its
//! calls. An answer above the limit is sent alone. As for a unary call, the client then needs a
//! higher limit.
//!
//! The stream ends when the client has ended its half and the last answer was sent, or when the
//! server stops.

use std::collections::BTreeSet;
use std::fmt::{self, Write as _};
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::stream;
use prost::Message as _;
use proto::tikvpb::batch_commands_request::request::Cmd;
use proto::tikvpb::batch_commands_response::{Response as Answer, response::Cmd as Answered};
use proto::tikvpb::{
    BatchCommandsEmptyRequest, BatchCommandsEmptyResponse, BatchCommandsRequest,
    BatchCommandsResponse,
};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::sleep;
use tonic::codegen::BoxStream;
use tonic::{Code, Status, Streaming};

use super::Stop;
use crate::raw::CLIENT_MESSAGE_LEN;

/// The maximum number of running commands of one stream. Further ones wait in the network.
const IN_FLIGHT: usize = 256;

/// The maximum number of answers in one frame.
const TOGETHER: usize = 64;

/// The bytes that an answer adds to its frame in addition to its content: a tag, a length, and its
/// number.
const FRAMING: usize = 16;

/// The longest delay that an empty command can ask for.
const MAX_DELAY: Duration = Duration::from_secs(10);

/// An answer with the number of its command.
type Numbered = (u64, Answer);

/// A service whose calls can arrive as commands. Clones share the same service.
pub trait Commands: Clone + Send + Sync + 'static {
    /// Runs one command. The error is the status of its unary call, or [`unserved`].
    fn run(&self, command: Cmd) -> impl Future<Output = Result<Answered, Status>> + Send;
}

/// The status of a command that is not served. It names the command.
pub fn unserved(command: &Cmd) -> Status {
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
    Status::unimplemented(format!("the command {} is not served here", name.0))
}

/// Returns the answers to a stream of commands. The stream ends with `stop`. Call this function on
/// a tokio runtime.
pub fn answer_commands<C: Commands>(
    service: C,
    commands: Streaming<BatchCommandsRequest>,
    stop: Stop,
) -> BoxStream<BatchCommandsResponse> {
    // If this channel is full, an answer waits and keeps its permit.
    let (done, answers) = mpsc::channel(TOGETHER);
    tokio::spawn(take_in(service, commands, done, stop));
    let answers = Answers { done: answers, held: None };
    Box::pin(stream::unfold(answers, async |mut answers| {
        let frame = answers.frame().await?;
        Some((Ok(frame), answers))
    }))
}

/// The answers that wait to be sent.
struct Answers {
    done: mpsc::Receiver<Numbered>,
    /// An answer that did not fit into the last frame.
    held: Option<Numbered>,
}

impl Answers {
    /// Returns the next frame, with all answers that are ready, up to the limits. Returns `None` if
    /// no command is running and none will come.
    async fn frame(&mut self) -> Option<BatchCommandsResponse> {
        let mut next = match self.held.take() {
            Some(held) => Some(held),
            None => self.done.recv().await,
        };
        let (mut frame, mut bytes) = (BatchCommandsResponse::default(), 0);
        while let Some((number, answer)) = next {
            bytes += answer.encoded_len() + FRAMING;
            if bytes > CLIENT_MESSAGE_LEN && !frame.responses.is_empty() {
                self.held = Some((number, answer));
                break;
            }
            frame.request_ids.push(number);
            frame.responses.push(answer);
            next = if frame.responses.len() < TOGETHER { self.done.try_recv().ok() } else { None };
        }
        (!frame.responses.is_empty()).then_some(frame)
    }
}

/// Starts the commands, until the stream ends or the client no longer reads the answers.
async fn take_in<C: Commands>(
    service: C,
    mut commands: Streaming<BatchCommandsRequest>,
    done: mpsc::Sender<Numbered>,
    stop: Stop,
) {
    let permits = Arc::new(Semaphore::new(IN_FLIGHT));
    // The messages about unserved commands that this stream has logged: one for each kind of
    // command.
    let logged = Arc::new(Mutex::new(BTreeSet::new()));
    let stopped = stop.thrown();
    tokio::pin!(stopped);
    loop {
        let frame = tokio::select! {
            () = &mut stopped => return,
            () = done.closed() => return,
            frame = commands.message() => frame,
        };
        // An invalid frame ends the stream, because we cannot know where the next one starts.
        let Ok(Some(frame)) = frame else { return };
        for (number, command) in frame.request_ids.into_iter().zip(frame.requests) {
            let permit = tokio::select! {
                () = done.closed() => return,
                permit = permits.clone().acquire_owned() => permit,
            };
            let (service, done, logged) = (service.clone(), done.clone(), logged.clone());
            tokio::spawn(async move {
                let cmd = match command.cmd {
                    Some(Cmd::Empty(request)) => Some(wait(request).await),
                    Some(command) => match service.run(command).await {
                        Ok(answer) => Some(answer),
                        Err(status) => {
                            log_refusal(&logged, &status);
                            None
                        }
                    },
                    None => None,
                };
                // An error means that the client has disconnected, and the answer is not needed.
                let _ = done.send((number, Answer { cmd })).await;
                drop(permit);
            });
        }
    }
}

/// Logs a refusal that a retry cannot fix, because the client never sees its text.
fn log_refusal(logged: &Mutex<BTreeSet<String>>, status: &Status) {
    let kind = match status.code() {
        Code::Unimplemented => status.message(),
        Code::ResourceExhausted => status.code().description(),
        _ => return,
    };
    if logged.lock().unwrap_or_else(PoisonError::into_inner).insert(kind.to_owned()) {
        tracing::warn!("{}", status.message());
    }
}

/// Runs the empty command, with which clients measure the stream. It waits for the requested time,
/// but at most [`MAX_DELAY`].
async fn wait(request: BatchCommandsEmptyRequest) -> Answered {
    sleep(Duration::from_millis(request.delay_time).min(MAX_DELAY)).await;
    Answered::Empty(BatchCommandsEmptyResponse { test_id: request.test_id })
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
