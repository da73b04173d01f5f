//! Everything that the clients and stores of a run share: the network, the clock, the timestamp
//! oracle, the random numbers and the history.
//!
//! Most calls take a few ticks, and some half a second. If a call is lost, the client waits for
//! seconds and learns nothing. The store may have executed the request, may never get it, or may
//! get it after the client's retry. A request is delivered even if its client has died since.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use futures_util::future::BoxFuture;
use prost::Message;
use sim::failure::Failure;
use sim::rng::Rng;
use txn::timer::{Sleep, Timer};
use txn_suite::harness::world::ms;

use crate::cluster::LETTERS;
use crate::history::{Event, History};
use crate::project4::time::ManualTime;
use crate::regions::{Regions, Replicas};
use crate::rpc::Rpc;
use crate::sender::{Sender, Server};

/// The step of the clock, in milliseconds. It is coarse, so that many calls race in a store.
pub(crate) const TICK: u64 = 25;

/// The faults of a run.
#[derive(Clone, Copy)]
pub(crate) struct Faults {
    /// The percentage of calls without an answer.
    pub losses: u32,
    /// The percentage of transfers whose client dies.
    pub deaths: u32,
    /// Regions refuse for a while, and some transactions have a key that is too long.
    pub refusals: bool,
    /// All kinds of clients and collectors share the keys. Otherwise, all are the later Go client.
    pub mixed_clients: bool,
    /// Ranges are deleted, while one region splits into three and the leaders move.
    pub deletions: bool,
}

impl Faults {
    pub const NONE: Faults =
        Faults { losses: 0, deaths: 0, refusals: false, mixed_clients: false, deletions: false };
}

/// A request on its way.
pub(crate) struct Delivery {
    /// The time of its arrival, in milliseconds.
    pub due: u64,
    pub store: u64,
    /// Executes the request and sends the answer.
    pub serve: Box<dyn FnOnce(Server<Replicas>) -> BoxFuture<'static, ()> + Send>,
}

pub(crate) struct State {
    /// The time in milliseconds.
    pub now: u64,
    pub rng: Rng,
    pub faults: Faults,
    pub in_flight: Vec<Delivery>,
    pub history: History,
    /// The transactions that each version of the Go client remembers as rolled back.
    pub remembered_rollbacks: BTreeSet<(Sender, u64)>,
    last_ts: u64,
}

/// A handle to the shared state. The mutex is there only because tasks must be `Send`.
#[derive(Clone)]
pub(crate) struct Net {
    pub time: ManualTime,
    pub regions: Regions,
    /// The program that calls through this handle.
    pub sender: Sender,
    state: Arc<Mutex<State>>,
}

impl Net {
    pub fn new(seed: u64, faults: Faults) -> Self {
        let (rng, history) = (Rng::fork(seed, "clients"), History::default());
        let state = State {
            now: 0,
            rng,
            faults,
            in_flight: Vec::new(),
            history,
            remembered_rollbacks: BTreeSet::new(),
            last_ts: 0,
        };
        Net {
            time: ManualTime::default(),
            regions: Regions::new(!faults.deletions),
            sender: Sender::Go,
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Returns a handle for the calls of another program.
    pub fn of(&self, sender: Sender) -> Net {
        Net { sender, ..self.clone() }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn now(&self) -> u64 {
        self.state().now
    }

    pub fn faults(&self) -> Faults {
        self.state().faults
    }

    pub fn chance(&self, percent: u32) -> bool {
        self.state().rng.chance(percent)
    }

    /// Returns a random number in `low..high`.
    pub fn between(&self, low: u64, high: u64) -> u64 {
        low + self.state().rng.next_u64() % (high - low)
    }

    pub fn sleep(&self, millis: u64) -> Sleep {
        self.time.sleep(millis)
    }

    /// Returns a new timestamp of the oracle.
    pub fn timestamp(&self) -> u64 {
        let mut state = self.state();
        state.last_ts = ms(state.now).max(state.last_ts + 1);
        state.last_ts
    }

    /// Returns true if a lock of the transaction `start` with this time to live has expired.
    pub fn is_expired(&self, start: u64, ttl: u64) -> bool {
        start / ms(1) + ttl < self.now()
    }

    /// Records an event of the transaction `start`.
    pub fn note(&self, start: u64, event: Event) {
        self.state().history.txn(start).events.insert(event);
    }

    /// Sends a request once. Returns `None` if there is no answer.
    pub async fn call<Q: Rpc>(&self, region: u64, request: Q) -> Option<Q::Response> {
        self.deliver(region, request, self.chance(self.faults().losses)).await
    }

    /// Sends a request once. If it `is_lost`, there is no answer, whether it arrives or not.
    pub async fn deliver<Q: Rpc>(
        &self,
        region: u64,
        mut request: Q,
        is_lost: bool,
    ) -> Option<Q::Response> {
        let route = self.regions.of(LETTERS[usize::try_from(region).expect("1 to 3") - 1]);
        let context = request.context();
        context.region_id = route.id();
        context.region_epoch = Some(route.epoch());
        context.peer = None;
        let (delay, fate) = match is_lost.then(|| self.between(0, 4)) {
            None => (Some(self.between(0, if self.chance(8) { 500 } else { 2 * TICK })), ""),
            Some(0) => (None, ""),
            Some(1) => (Some(self.between(500, 8_000)), " (arrived late; the answer is lost)"),
            Some(_) => (Some(0), " (the answer is lost)"),
        };
        let answer = Arc::new(OnceLock::new());
        if let Some(delay) = delay {
            let (net, answer) = (self.clone(), answer.clone());
            let serve = move |server| -> BoxFuture<'static, ()> {
                Box::pin(async move {
                    let response = net.serve(&server, region, &request, fate).await;
                    answer.get_or_init(|| response);
                })
            };
            let delivery =
                Delivery { due: self.now() + delay, store: route.leader, serve: Box::new(serve) };
            self.state().in_flight.push(delivery);
        }
        if is_lost {
            self.sleep(self.between(500, 6_000)).await;
            return None;
        }
        loop {
            self.sleep(TICK).await;
            if let Some(response) = answer.get() {
                return response.clone();
            }
        }
    }

    /// Repeats a request until its region has executed it and has answered.
    pub async fn insist<Q: Rpc>(&self, region: u64, request: Q) -> Q::Response {
        loop {
            match self.call(region, request.clone()).await {
                Some(response) if Q::region_error(&response).is_none() => return response,
                _ => self.sleep(2 * TICK).await,
            }
        }
    }

    /// Executes a request, and adds it to the history.
    async fn serve<Q: Rpc>(
        &self,
        server: &Server<Replicas>,
        region: u64,
        request: &Q,
        fate: &str,
    ) -> Option<Q::Response> {
        request.arrives(self);
        let answer = server.handle(self.sender, Q::METHOD, &request.encode_to_vec()).await;
        let (txns, asked) = (request.txns(), request.text());
        let State { now, history, .. } = &mut *self.state();
        let bytes = match answer {
            Ok(bytes) => bytes,
            Err(status) => {
                let what = "a call returned a gRPC status, although no disk has failed";
                history.fail(txns[0], Failure::broke(what, asked, status.to_string()));
                return None;
            }
        };
        let response = Q::Response::decode(&bytes[..]).expect("the store has encoded it");
        let told = Q::region_error(&response).map_or_else(
            || Q::answer_text(&response),
            |error| format!("region error: {}", error.message),
        );
        let sender = self.sender;
        let text = format!("{now:>6} ms, {sender:?} to region {region}: {asked} -> {told}{fate}");
        history.calls.extend(txns.into_iter().map(|txn| (txn, text.clone())));
        Some(response)
    }
}
