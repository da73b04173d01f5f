//! Clients' calls. They run project 1's handlers on the replicated storage, on a seeded executor.
//! There is also `RaftCmd`, a raw command, for tests that check a single answer.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use prost::Message;
use proto::raft_cmdpb::{RaftCmdRequest, RaftCmdResponse, RaftResponseHeader};
use raftkv::Refusal;
use raftkv::apply::Applied;
use raftkv::callback::callback;
use raftkv::observer::PeerObserver;
use raftkv::storage::{Inbox, RaftStorage};
use raftkv::store::Request;
use serde_bytes::ByteBuf;
use sim::cluster::protocol::{Effect, Micros, Status};
use sim::executor::Executor;
use standalone::clock::{Clock, UnixSeconds};
use standalone::latches::Latches;
use standalone::raw::{RawApi, Response, respond};
use standalone::{Error, Result};

type Requests = Arc<Mutex<Vec<(Request, Micros)>>>;
type Outcome = (u64, std::result::Result<ByteBuf, Status>);
type Ended = Arc<Mutex<Vec<Outcome>>>;

/// The service for a store's clients.
pub trait Service {
    /// Creates the service when the store starts.
    fn new(seed: u64) -> Self;
    /// Returns an observer that is told about changes of leaders, if the service needs one.
    fn observer(&self) -> Option<Box<dyn PeerObserver>> {
        None
    }
    /// Sets the store's clock, in microseconds.
    fn set_now(&mut self, now: Micros);
    /// Starts a call. [`Service::run`] continues it.
    fn begin(&mut self, id: u64, method: &str, bytes: &[u8], deadline: Micros);
    /// Handles a message that is neither for Raft nor from the scheduler.
    fn message(&mut self, from: u64, bytes: &[u8]) {
        let _ = (from, bytes);
    }
    /// Runs all handlers until each of them waits or has finished.
    fn run(&mut self);
    /// Returns the handlers' requests to the store, each with its deadline.
    fn take_asked(&self) -> Vec<(Request, Micros)>;
    /// Returns the answers and messages that are ready.
    fn take_effects(&mut self) -> Vec<Effect>;
    /// Returns the answers to calls whose deadline has passed.
    fn take_overdue(&mut self, now: Micros) -> Vec<Effect>;
}

#[derive(Default)]
struct Seconds(AtomicU64);

impl Clock for Seconds {
    fn now(&self) -> UnixSeconds {
        self.0.load(Ordering::Relaxed)
    }
}

/// Collects the requests that the handlers of one call send to the store.
struct CallInbox {
    asked: Requests,
    deadline: Micros,
}

impl Inbox for CallInbox {
    async fn send(&self, request: Request) {
        self.asked.lock().unwrap_or_else(PoisonError::into_inner).push((request, self.deadline));
    }
}

/// The calls since the store's start.
pub struct Calls {
    executor: Executor,
    latches: Latches,
    clock: Arc<Seconds>,
    asked: Requests,
    ended: Ended,
    /// The calls without an answer, each with its deadline.
    open: BTreeMap<u64, Micros>,
}

impl Service for Calls {
    fn new(seed: u64) -> Self {
        Calls {
            executor: Executor::new(seed),
            latches: Latches::new(),
            clock: Arc::default(),
            asked: Requests::default(),
            ended: Ended::default(),
            open: BTreeMap::new(),
        }
    }

    fn set_now(&mut self, now: Micros) {
        self.clock.0.store(now / 1_000_000, Ordering::Relaxed);
    }

    fn begin(&mut self, id: u64, method: &str, bytes: &[u8], deadline: Micros) {
        let inbox = CallInbox { asked: self.asked.clone(), deadline };
        let storage = Arc::new(RaftStorage::new(inbox));
        let api = RawApi::new(storage, self.latches.clone(), self.clock.clone());
        self.open.insert(id, deadline);
        if method == "RaftCmd" {
            return self.command(id, bytes, deadline);
        }
        macro_rules! serve {
            ($($name:literal => $handler:ident),+) => {
                match method {
                    $($name => match Message::decode(bytes) {
                        Ok(request) => {
                            let ended = self.ended.clone();
                            self.executor.spawn(async move {
                                let result = answer(api.$handler(request).await);
                                ended.lock().unwrap_or_else(PoisonError::into_inner).push((id, result));
                            });
                        }
                        Err(error) => self.end(id, &error.to_string()),
                    },)+
                    _ => self.end(id, "the store has no such method"),
                }
            };
        }
        serve!(
            "RawGet" => raw_get,
            "RawPut" => raw_put,
            "RawDelete" => raw_delete,
            "RawCompareAndSwap" => raw_compare_and_swap,
            "RawBatchGet" => raw_batch_get,
            "RawBatchPut" => raw_batch_put,
            "RawScan" => raw_scan
        );
    }

    fn run(&mut self) {
        self.executor.run(1_000_000);
    }

    fn take_asked(&self) -> Vec<(Request, Micros)> {
        std::mem::take(&mut *self.asked.lock().unwrap_or_else(PoisonError::into_inner))
    }

    // A call that was already answered gets no second answer.
    fn take_effects(&mut self) -> Vec<Effect> {
        let ended = std::mem::take(&mut *self.ended.lock().unwrap_or_else(PoisonError::into_inner));
        let ended = ended.into_iter().filter(|(id, _)| self.open.remove(id).is_some());
        ended.map(|(id, result)| Effect::Reply { id, result }).collect()
    }

    // The handlers continue after the deadline: a write that has started must finish, and holds its
    // latches until then.
    fn take_overdue(&mut self, now: Micros) -> Vec<Effect> {
        let late: Vec<u64> =
            self.open.iter().filter(|(_, deadline)| **deadline <= now).map(|(id, _)| *id).collect();
        let too_late = |id: &u64| {
            let status = Status { definite: false, text: "no answer before the deadline".into() };
            Effect::Reply { id: *id, result: Err(status) }
        };
        late.iter().filter(|id| self.open.remove(id).is_some()).map(too_late).collect()
    }
}

impl Calls {
    fn command(&mut self, id: u64, bytes: &[u8], deadline: Micros) {
        let request = match RaftCmdRequest::decode(bytes) {
            Ok(request) => Box::new(request),
            Err(error) => return self.end(id, &error.to_string()),
        };
        let (callback, applied) = callback::<Applied>();
        let asked = (Request::Write(request, callback), deadline);
        self.asked.lock().unwrap_or_else(PoisonError::into_inner).push(asked);
        let ended = self.ended.clone();
        self.executor.spawn(async move {
            let indefinite = |text: String| Err(Status { definite: false, text });
            let result = match applied.await {
                Some(Ok(response)) => Ok(response.encode_to_vec().into()),
                Some(Err(Refusal::Region(error))) => {
                    let header = RaftResponseHeader { error: Some(*error), ..Default::default() };
                    let response = RaftCmdResponse { header: Some(header), ..Default::default() };
                    Ok(response.encode_to_vec().into())
                }
                Some(Err(refusal)) if refusal.is_definite() => {
                    Err(Status { definite: true, text: refusal.to_string() })
                }
                Some(Err(refusal)) => indefinite(refusal.to_string()),
                None => indefinite("the outcome is unknown".into()),
            };
            ended.lock().unwrap_or_else(PoisonError::into_inner).push((id, result));
        });
    }

    fn end(&mut self, id: u64, why: &str) {
        let status = Status { definite: true, text: why.to_owned() };
        self.ended.lock().unwrap_or_else(PoisonError::into_inner).push((id, Err(status)));
    }
}

fn answer<R: Response + Message>(result: Result<R>) -> std::result::Result<ByteBuf, Status> {
    match respond(result) {
        Ok(response) => Ok(response.encode_to_vec().into()),
        Err(error @ (Error::Io { .. } | Error::Corrupt { .. })) => {
            Err(Status { definite: false, text: error.to_string() })
        }
        Err(error) => Err(Status { definite: error.is_definite(), text: error.to_string() }),
    }
}
