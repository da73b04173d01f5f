//! Runs clients' calls: project 1's handlers on the replicated storage, in a seeded executor.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use prost::Message;
use raftkv::storage::{Inbox, RaftStorage};
use raftkv::store::Request;
use serde_bytes::ByteBuf;
use sim::cluster::protocol::{Micros, Status};
use sim::executor::Executor;
use standalone::clock::{Clock, UnixSeconds};
use standalone::latches::Latches;
use standalone::raw::{RawApi, Response, respond};
use standalone::{Error, Result};

type Requests = Arc<Mutex<Vec<(Request, Micros)>>>;
type Outcome = (u64, std::result::Result<ByteBuf, Status>);
type Ended = Arc<Mutex<Vec<Outcome>>>;

#[derive(Default)]
struct Seconds(AtomicU64);

impl Clock for Seconds {
    fn now(&self) -> UnixSeconds {
        self.0.load(Ordering::Relaxed)
    }
}

/// Collects the store requests of one call's handler.
struct CallInbox {
    asked: Requests,
    deadline: Micros,
}

impl Inbox for CallInbox {
    async fn send(&self, request: Request) {
        self.asked.lock().unwrap_or_else(PoisonError::into_inner).push((request, self.deadline));
    }
}

/// The calls of one run of a store.
pub struct Calls {
    executor: Executor,
    latches: Latches,
    clock: Arc<Seconds>,
    asked: Requests,
    ended: Ended,
    /// Calls without an answer, and their deadlines.
    open: BTreeMap<u64, Micros>,
}

impl Calls {
    pub fn new(seed: u64) -> Self {
        Calls {
            executor: Executor::new(seed),
            latches: Latches::new(),
            clock: Arc::default(),
            asked: Requests::default(),
            ended: Ended::default(),
            open: BTreeMap::new(),
        }
    }

    pub fn set_now(&self, now: Micros) {
        self.clock.0.store(now / 1_000_000, Ordering::Relaxed);
    }

    /// Begins a call. [`Calls::run`] continues it.
    pub fn begin(&mut self, id: u64, method: &str, bytes: &[u8], deadline: Micros) {
        let inbox = CallInbox { asked: self.asked.clone(), deadline };
        let storage = Arc::new(RaftStorage::new(inbox));
        let api = RawApi::new(storage, self.latches.clone(), self.clock.clone());
        self.open.insert(id, deadline);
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
                    _ => self.end(id, "no such method"),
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

    fn end(&mut self, id: u64, why: &str) {
        let status = Status { definite: true, text: why.to_owned() };
        self.ended.lock().unwrap_or_else(PoisonError::into_inner).push((id, Err(status)));
    }

    /// Runs the handlers until all of them wait.
    pub fn run(&mut self) {
        self.executor.run(1_000_000);
    }

    /// Removes and returns the handlers' new requests to the store.
    pub fn take_asked(&self) -> Vec<(Request, Micros)> {
        std::mem::take(&mut *self.asked.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the answers that are ready. A call that has been answered before gets no second one.
    pub fn take_ended(&mut self) -> Vec<Outcome> {
        let ended = std::mem::take(&mut *self.ended.lock().unwrap_or_else(PoisonError::into_inner));
        ended.into_iter().filter(|(id, _)| self.open.remove(id).is_some()).collect()
    }

    /// Returns the calls whose deadline has passed. Their handlers continue: a write that has begun
    /// must end, and holds its latches until then.
    pub fn take_overdue(&mut self, now: Micros) -> Vec<u64> {
        let late: Vec<u64> =
            self.open.iter().filter(|(_, deadline)| **deadline <= now).map(|(id, _)| *id).collect();
        for id in &late {
            self.open.remove(id);
        }
        late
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
