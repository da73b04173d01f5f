//! The client's side of `BatchCommands`: the requests of many transactions share one gRPC stream.
//!
//! A unary call needs an HTTP/2 stream with headers and trailers. For a small request, these cost
//! more than the request itself. TiKV's Go client avoids them in the same way. The price is that
//! a failed command has no error text.

use std::collections::BTreeMap;

use proto::tikvpb::BatchCommandsRequest;
use proto::tikvpb::batch_commands_request::{Request as Command, request::Cmd};
use proto::tikvpb::batch_commands_response::response::Cmd as Answered;
use proto::tikvpb::tikv_client::TikvClient;
use standalone::server::task;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Status;
use tonic::transport::Channel;
use txn::client::{Request, Response};

use super::calls::ANSWER_TIMEOUT;

/// The maximum number of unanswered requests, and of queued ones. Further callers wait.
const MAX_PENDING_REQUESTS: usize = 1024;

type Call = (Box<Request>, oneshot::Sender<Box<Answered>>);

/// A stream to one store, which reconnects when needed. Clones share it.
#[derive(Clone)]
pub struct CommandStream(mpsc::Sender<Call>);

impl CommandStream {
    /// Starts the stream's task on the current runtime. It ends when all clones are dropped.
    pub fn new(mut store: TikvClient<Channel>) -> Self {
        let (queue, mut calls) = mpsc::channel(MAX_PENDING_REQUESTS);
        tokio::spawn(task(async move {
            while let Some(first) = calls.recv().await {
                // After a failure, the callers see their channel closed.
                if let Err(status) = converse(&mut store, &mut calls, first).await {
                    tracing::debug!(error = status.message(), "a stream of commands has failed");
                    while calls.try_recv().is_ok() {}
                }
            }
        }));
        CommandStream(queue)
    }

    /// Sends a request to the peer in its context.
    ///
    /// # Errors
    /// `Unavailable` if there is no answer. The request may have taken effect.
    pub async fn deliver(&self, request: Request) -> Result<Response, Status> {
        let (answer, answered) = oneshot::channel();
        let call = (Box::new(request), answer);
        let exchange = async {
            self.0.send(call).await.ok()?;
            response(*answered.await.ok()?)
        };
        let response = timeout(ANSWER_TIMEOUT, exchange).await.ok().flatten();
        response.ok_or_else(|| Status::unavailable("no answer: check the store and its log"))
    }
}

/// Uses one stream until it breaks, an answer is overdue, or there are no more callers.
async fn converse(
    store: &mut TikvClient<Channel>,
    calls: &mut mpsc::Receiver<Call>,
    first: Call,
) -> Result<(), Status> {
    // `open` bounds this queue. tonic sends all frames that are ready with one write.
    let (frames, outgoing) = mpsc::unbounded_channel();
    let mut last_id = 0;
    let mut send = |(request, caller): Call, open: &mut BTreeMap<_, _>| {
        // If the caller has given up, its prewrite would only leave locks behind.
        if caller.is_closed() {
            return;
        }
        last_id += 1;
        open.insert(last_id, (caller, Instant::now()));
        let mut frame = BatchCommandsRequest::default();
        frame.requests.push(Command { cmd: Some(command(*request)) });
        frame.request_ids.push(last_id);
        // If the stream has ended, `answers` reports that.
        let _ = frames.send(frame);
    };
    let mut open = BTreeMap::new();
    // Send first: a server may delay its headers until it has an answer.
    send(first, &mut open);
    let answers = store.batch_commands(UnboundedReceiverStream::new(outgoing)).await?;
    let mut answers = answers.into_inner();
    let mut checks = tokio::time::interval(ANSWER_TIMEOUT / 5);
    loop {
        tokio::select! {
            call = calls.recv(), if open.len() < MAX_PENDING_REQUESTS => match call {
                Some(call) => send(call, &mut open),
                None => return Ok(()),
            },
            _ = checks.tick() => {
                if open.values().next().is_some_and(|(_, sent)| sent.elapsed() > ANSWER_TIMEOUT) {
                    return Err(Status::deadline_exceeded("an answer is overdue"));
                }
            }
            frame = answers.message() => {
                let frame = frame?.ok_or_else(|| Status::unavailable("the stream has ended"))?;
                for (id, response) in frame.request_ids.iter().zip(frame.responses) {
                    if let Some(((caller, _), answer)) = open.remove(id).zip(response.cmd) {
                        // The caller may have given up.
                        let _ = caller.send(Box::new(answer));
                    }
                }
            }
        }
    }
}

macro_rules! conversions {
    ($($name:ident),+) => {
        fn command(request: Request) -> Cmd {
            match request {
                $(Request::$name(request) => Cmd::$name(request),)+
            }
        }

        fn response(answer: Answered) -> Option<Response> {
            match answer {
                $(Answered::$name(response) => Some(Response::$name(response)),)+
                _ => None,
            }
        }
    };
}

conversions!(BatchGet, Prewrite, Commit, BatchRollback, CheckTxnStatus, ResolveLock);
