//! The test environment of stage 3C: a scheduler, its disk and its clocks.
//!
//! [`Pd`] sends `pdpb` requests and collects the resulting orders. It also acts as the scheduler's
//! disk. After a crash, the disk has all synced writes and a random prefix of the later ones. A
//! test gets an answer only after the writes that the answer waits for are on disk.

use std::collections::BTreeMap;

use prost::Message;
use proto::metapb::Store;
use proto::pdpb::{
    self, BootstrapRequest, GetRegionByIdRequest, GetRegionRequest, GetRegionResponse,
    PutStoreRequest, RegionHeartbeatRequest, RegionHeartbeatResponse, RequestHeader,
    ResponseHeader, StoreHeartbeatRequest, StoreReport, StoreStats,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::Link;
use sim::rng::Rng;
use sim::seam::{read_frame, write_frame};
use sim::trace::Story;

use super::narrator::{Narrator, SCHEDULER};
use super::overview::Overview;
use super::protocol::{Change, Effect, Input, Now, PUT_REGION, Scheduler, Settings};
pub use super::shape::{Shape, peer_id};
use crate::harness::notation;
pub use crate::harness::notation::TAIL_START;

/// One run of a test.
pub type World<'a> = Run<'a, Scheduler>;

/// The region id of the tail in these tests.
pub const TAIL: u64 = 2;

/// The wall clock at the start of a test, in milliseconds since 1970.
pub(super) const DAWN: u64 = 1_700_000_000_000;

/// A scheduler under test.
pub struct Pd<'w, 'a> {
    pub(super) run: &'w mut World<'a>,
    link: Box<dyn Link<Scheduler>>,
    /// The settings. A restart uses them again.
    pub settings: Settings,
    pub now: Now,
    /// The cluster id that the scheduler has reported.
    pub cluster: u64,
    /// The orders that the test has not taken yet.
    pub orders: Vec<RegionHeartbeatResponse>,
    /// The number of synced saves.
    pub saves: u64,
    /// The durable pairs.
    pub(super) disk: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(super) unsynced: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// The cluster that a failure lists, after [`Pd::list_cluster`].
    pub(super) overview: Option<Overview>,
    narrator: Narrator,
}

/// A request, with its RPC and its response type.
pub trait Call: Message + std::fmt::Debug {
    /// The name of the RPC.
    const METHOD: &'static str;
    /// The response type.
    type Response: Message + Default + std::fmt::Debug;
    /// Sets the request's header, if it has none.
    fn with_header(&mut self, header: RequestHeader);
    /// Returns the header of a response.
    fn header(response: &Self::Response) -> Option<&ResponseHeader>;
}

macro_rules! calls {
    ($($method:literal $request:ident -> $response:ident),+ $(,)?) => {
        $(impl Call for pdpb::$request {
            const METHOD: &'static str = $method;
            type Response = pdpb::$response;
            fn with_header(&mut self, header: RequestHeader) {
                self.header.get_or_insert(header);
            }
            fn header(response: &Self::Response) -> Option<&ResponseHeader> {
                response.header.as_ref()
            }
        })+
    };
}

calls! {
    "Bootstrap" BootstrapRequest -> BootstrapResponse,
    "IsBootstrapped" IsBootstrappedRequest -> IsBootstrappedResponse,
    "AllocID" AllocIdRequest -> AllocIdResponse,
    "Tso" TsoRequest -> TsoResponse,
    "PutStore" PutStoreRequest -> PutStoreResponse,
    "GetStore" GetStoreRequest -> GetStoreResponse,
    "GetAllStores" GetAllStoresRequest -> GetAllStoresResponse,
    "StoreHeartbeat" StoreHeartbeatRequest -> StoreHeartbeatResponse,
    "SyncMaxTS" SyncMaxTsRequest -> SyncMaxTsResponse,
    "GetRegionByID" GetRegionByIdRequest -> GetRegionResponse,
    "ScanRegions" ScanRegionsRequest -> ScanRegionsResponse,
    "AskSplit" AskSplitRequest -> AskSplitResponse,
    "AskBatchSplit" AskBatchSplitRequest -> AskBatchSplitResponse,
    "ReportBatchSplit" ReportBatchSplitRequest -> ReportBatchSplitResponse,
    "ScatterRegion" ScatterRegionRequest -> ScatterRegionResponse,
    "GetOperator" GetOperatorRequest -> GetOperatorResponse,
    "GetGCSafePoint" GetGcSafePointRequest -> GetGcSafePointResponse,
    "UpdateGCSafePoint" UpdateGcSafePointRequest -> UpdateGcSafePointResponse,
    "UpdateServiceGCSafePoint" UpdateServiceGcSafePointRequest -> UpdateServiceGcSafePointResponse,
}

impl<'w, 'a> Pd<'w, 'a> {
    /// Starts a scheduler on an empty disk.
    ///
    /// # Errors
    /// The scheduler does not start, or the link to it fails. This can also happen in all methods
    /// below.
    pub fn start(run: &'w mut World<'a>, settings: Settings) -> Outcome<Self> {
        Self::start_on(run, settings, BTreeMap::new())
    }

    /// Starts a scheduler with these saved pairs on its disk.
    pub(crate) fn start_on(
        run: &'w mut World<'a>,
        settings: Settings,
        disk: BTreeMap<Vec<u8>, Vec<u8>>,
    ) -> Outcome<Self> {
        let link = run.start()?;
        run.tell(Story::start_over);
        let now = Now { uptime: 0, wall: DAWN };
        let mut pd = Pd {
            run,
            link,
            settings,
            now,
            cluster: 0,
            orders: Vec::new(),
            saves: 0,
            disk,
            unsynced: Vec::new(),
            overview: None,
            narrator: Narrator::default(),
        };
        pd.open()?;
        Ok(pd)
    }

    fn open(&mut self) -> Outcome {
        let saved = self.disk.iter();
        let saved =
            saved.map(|(k, v)| (ByteBuf::from(k.clone()), ByteBuf::from(v.clone()))).collect();
        self.say(Input::Open { settings: self.settings.clone(), saved, now: self.now })?;
        // A request without a header is refused, but the answer contains the cluster's id.
        let mut asked = pdpb::IsBootstrappedRequest::default();
        asked.with_header(RequestHeader::default());
        let answer = self.call(asked)?;
        self.cluster = answer.header.map_or(0, |header| header.cluster_id);
        Ok(())
    }

    /// Makes a failure list all stores and regions that the scheduler learns of from now on.
    pub(crate) fn list_cluster(&mut self) {
        self.overview = Some(Overview::default());
    }

    /// Returns the number of writes that are not synced yet.
    pub(crate) fn unsynced_writes(&self) -> usize {
        self.unsynced.len()
    }

    /// Returns the random number generator of this run.
    pub(crate) fn rng(&mut self) -> &mut Rng {
        &mut self.run.rng
    }

    /// Kills the scheduler and starts it again. Uptime restarts at 0. A random prefix of the
    /// unsynced writes survives on disk.
    pub fn crash(&mut self) -> Outcome {
        let kept = self.run.rng.below(self.unsynced.len() + 1);
        let unsynced = std::mem::take(&mut self.unsynced);
        let loss = |story: &mut Story| {
            story.power_cut(
                SCHEDULER,
                &format!("keeps {kept} of {} unsynced pairs", unsynced.len()),
            );
        };
        self.run.tell(loss);
        self.write(unsynced.into_iter().take(kept));
        self.orders.clear();
        self.link = self.run.start()?;
        self.now.uptime = 0;
        self.open()
    }

    /// Returns a copy of the disk, like one that an administrator makes while the scheduler is
    /// stopped.
    pub fn copy(&self) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let mut copy = self.disk.clone();
        for (key, value) in self.unsynced.iter().cloned() {
            match value {
                Some(value) => copy.insert(key, value),
                None => copy.remove(&key),
            };
        }
        copy
    }

    /// Kills the scheduler, replaces its disk by this copy, and starts it again.
    pub(crate) fn restore(&mut self, copy: BTreeMap<Vec<u8>, Vec<u8>>) -> Outcome {
        self.unsynced.clear();
        self.disk = copy;
        self.run.tell(|story| story.fault(SCHEDULER, "its disk is replaced by an earlier copy"));
        self.crash()
    }

    fn write(&mut self, writes: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>) {
        for (key, value) in writes {
            match value {
                Some(value) => self.disk.insert(key, value),
                None => self.disk.remove(&key),
            };
        }
    }

    pub(super) fn say(&mut self, input: Input) -> Outcome<Vec<Effect>> {
        self.run.count_input();
        if let Some(lines) = self.overview.as_mut().and_then(|overview| overview.input(&input)) {
            self.run.describe_state(lines);
        }
        let mut others = Vec::new();
        self.run.tell(|story| self.narrator.input(story, &input));
        for effect in self.link.exchange(input)? {
            self.run.tell(|story| self.narrator.effect(story, &effect));
            match effect {
                Effect::Save { writes, sync } => {
                    let writes = writes.into_iter();
                    self.unsynced
                        .extend(writes.map(|(k, v)| (k.into_vec(), v.map(ByteBuf::into_vec))));
                    if sync {
                        self.saves += 1;
                        let all = std::mem::take(&mut self.unsynced);
                        self.write(all);
                    }
                }
                Effect::Order(order) => {
                    let order = decode(&order)?;
                    if let Some(overview) = &mut self.overview {
                        overview.order(&order);
                    }
                    self.orders.push(order);
                }
                other => others.push(other),
            }
        }
        Ok(others)
    }

    /// Sends a request and returns its response.
    ///
    /// # Errors
    /// As [`Pd::start`], or the request was refused with a gRPC status.
    pub fn call<Q: Call>(&mut self, request: Q) -> Outcome<Q::Response> {
        self.try_call(request)?.map_err(|text| {
            let fact = format!("{} was refused with a gRPC status: {text}", Q::METHOD);
            Failure::broke(
                "a request got no response",
                "a response with a header is expected",
                fact,
            )
        })
    }

    /// Sends a request that may be refused with a gRPC status.
    pub(crate) fn try_call<Q: Call>(
        &mut self,
        mut request: Q,
    ) -> Outcome<Result<Q::Response, String>> {
        request.with_header(RequestHeader { cluster_id: self.cluster, sender_id: 0 });
        let mut answers = self.calls(vec![(Q::METHOD, request.encode_to_vec())])?;
        match answers.pop() {
            Some(Ok(bytes)) => Ok(Ok(decode(&bytes)?)),
            Some(Err(text)) => Ok(Err(text)),
            None => Err(nonsense("no answer")),
        }
    }

    /// Sends a request that must succeed.
    ///
    /// # Errors
    /// As [`Pd::start`], or the response contains an error.
    pub fn done<Q: Call>(&mut self, request: Q) -> Outcome<Q::Response> {
        let text = notation::request(Q::METHOD, &request.encode_to_vec());
        let response = self.call(request)?;
        match Q::header(&response).and_then(|header| header.error.clone()) {
            None => Ok(response),
            Some(error) => Err(Failure::broke(
                "the scheduler refused a valid request",
                format!("request: {text}"),
                format!("error: {} ({:?})", error.message, error.r#type()),
            )),
        }
    }

    /// Sends a request that must be refused, and returns the error.
    ///
    /// # Errors
    /// As [`Pd::start`], or the response contains no error.
    pub fn refused<Q: Call>(&mut self, request: Q) -> Outcome<pdpb::Error> {
        let text = notation::request(Q::METHOD, &request.encode_to_vec());
        let response = self.call(request)?;
        Q::header(&response).and_then(|header| header.error.clone()).ok_or_else(|| {
            Failure::broke(
                "the scheduler accepted a request that it must refuse",
                format!("request: {text}"),
                "the response has no error",
            )
        })
    }

    pub(super) fn calls(
        &mut self,
        calls: Vec<(&str, Vec<u8>)>,
    ) -> Outcome<Vec<Result<Vec<u8>, String>>> {
        let count = calls.len();
        let calls = calls.into_iter().map(|(m, r)| (m.to_owned(), r.into())).collect();
        let answers: Vec<_> = self
            .say(Input::Calls(calls, self.now))?
            .into_iter()
            .filter_map(|effect| match effect {
                Effect::Answer(answer) => Some(answer.map(ByteBuf::into_vec)),
                _ => None,
            })
            .collect();
        if answers.len() != count {
            return Err(nonsense(&format!("{} answers to {count} calls", answers.len())));
        }
        Ok(answers)
    }

    /// Makes the call [`PUT_REGION`], and returns its answer.
    pub(crate) fn put_region(&mut self, region: &Shape) -> Outcome<String> {
        let answer = self.calls(vec![(PUT_REGION, region.beat().encode_to_vec())])?.pop();
        Ok(String::from_utf8_lossy(&answer.and_then(Result::ok).unwrap_or_default()).into_owned())
    }

    /// Makes a call whose request and answer are frames, such as `PLAN`.
    pub(crate) fn inspect<R: DeserializeOwned>(
        &mut self,
        method: &str,
        request: &impl Serialize,
    ) -> Outcome<R> {
        let mut frame = Vec::new();
        write_frame(&mut frame, request).map_err(|e| nonsense(&e.to_string()))?;
        let answer = self.calls(vec![(method, frame)])?.pop().and_then(Result::ok);
        let answer = read_frame(&mut &answer.unwrap_or_default()[..]).ok().flatten();
        answer.ok_or_else(|| nonsense(&format!("to a call of {method}")))
    }

    /// Asks for the region with this key.
    pub(crate) fn get_region(&mut self, key: &[u8]) -> Outcome<GetRegionResponse> {
        self.find("GetRegion", key)
    }

    /// Asks for the region to the left of the one with this key.
    pub(crate) fn get_prev_region(&mut self, key: &[u8]) -> Outcome<GetRegionResponse> {
        self.find("GetPrevRegion", key)
    }

    fn find(&mut self, method: &str, key: &[u8]) -> Outcome<GetRegionResponse> {
        let header = Some(RequestHeader { cluster_id: self.cluster, sender_id: 0 });
        let request =
            GetRegionRequest { header, region_key: key.to_vec().into(), ..Default::default() };
        let mut answers = self.calls(vec![(method, request.encode_to_vec())])?;
        let answer = answers.pop().and_then(Result::ok).ok_or_else(|| nonsense("a status"))?;
        decode(&answer)
    }

    /// Asks for the region with this id. The response has no region if there is none.
    pub(crate) fn by_id(&mut self, region_id: u64) -> Outcome<GetRegionResponse> {
        self.call(GetRegionByIdRequest { region_id, ..Default::default() })
    }

    /// Sends these region heartbeats, and returns each one's error or `None`.
    pub(crate) fn beats(
        &mut self,
        beats: Vec<RegionHeartbeatRequest>,
    ) -> Outcome<Vec<Option<pdpb::Error>>> {
        if self.overview.is_none() {
            self.run.describe_state(Vec::new());
        }
        let header = Some(RequestHeader { cluster_id: self.cluster, sender_id: 0 });
        let calls = beats.into_iter().map(|mut beat| {
            beat.header = header;
            ("RegionHeartbeat", beat.encode_to_vec())
        });
        let answers = self.calls(calls.collect())?;
        let header = |answer: Result<Vec<u8>, String>| -> Outcome<Option<pdpb::Error>> {
            let answer = answer.map_err(|text| nonsense(&text))?;
            Ok(decode::<ResponseHeader>(&answer)?.error)
        };
        answers.into_iter().map(header).collect()
    }

    /// Sends a region heartbeat that must be accepted.
    ///
    /// # Errors
    /// As [`Pd::start`], or the heartbeat was refused.
    pub(crate) fn beat(&mut self, region: &Shape) -> Outcome {
        match self.beats(vec![region.beat()])?.pop().flatten() {
            None => {
                match &mut self.overview {
                    Some(overview) => overview.report(region),
                    None => {
                        self.run
                            .describe_state(vec![format!("the last accepted report: {region}")]);
                    }
                }
                Ok(())
            }
            Some(error) => Err(Failure::broke(
                "a region's report was refused although it is not stale",
                format!("reported: {region}"),
                format!("answered: {}", error.message),
            )),
        }
    }

    /// Sends a stale region heartbeat, which must be refused.
    ///
    /// # Errors
    /// As [`Pd::start`], or the heartbeat was accepted.
    pub(crate) fn stale_beat(&mut self, region: &Shape, because: &str) -> Outcome {
        if self.beats(vec![region.beat()])?.pop().flatten().is_some() {
            return Ok(());
        }
        Err(Failure::broke(
            "an outdated report of a region was accepted",
            format!("known: {because}"),
            format!("accepted: {region}"),
        ))
    }

    /// Sends the heartbeats of these stores. Their lists of peers are empty, because the tests rely
    /// on the leaders' reports.
    ///
    /// # Errors
    /// As [`Pd::start`], or a heartbeat was refused.
    pub(crate) fn store_beats(&mut self, stores: &[u64]) -> Outcome {
        let all: Vec<_> = stores.iter().map(|&store| (store, StoreReport::default())).collect();
        self.store_reports(all)
    }

    /// Sends the heartbeats of these stores, with these reports of their peers.
    pub(crate) fn store_reports(&mut self, stores: Vec<(u64, StoreReport)>) -> Outcome {
        let header = Some(RequestHeader { cluster_id: self.cluster, sender_id: 0 });
        let calls = stores.into_iter().map(|(store_id, report)| {
            let stats = Some(StoreStats { store_id, ..Default::default() });
            let store_report = Some(report);
            let beat = StoreHeartbeatRequest { header, stats, store_report };
            ("StoreHeartbeat", beat.encode_to_vec())
        });
        for answer in self.calls(calls.collect())? {
            let answer = answer.map_err(|text| nonsense(&text))?;
            let answer: pdpb::StoreHeartbeatResponse = decode(&answer)?;
            if let Some(error) = answer.header.and_then(|header| header.error) {
                return Err(Failure::broke(
                    "a store's heartbeat was refused",
                    "the store is known and not a tombstone",
                    error.message,
                ));
            }
        }
        Ok(())
    }

    /// After a restart, sends the heartbeats of these stores every second until the scheduler
    /// allocates ids. The scheduler may wait for reports for at most a minute.
    ///
    /// # Errors
    /// As [`Pd::start`], or the scheduler still allocates no ids after a minute.
    pub(crate) fn wait_for_ids(&mut self, stores: &[u64]) -> Outcome {
        for _ in 0..60 {
            self.store_beats(stores)?;
            self.wait(1_000)?;
            let answer = self.call(pdpb::AllocIdRequest::default())?;
            if answer.header.is_some_and(|header| header.error.is_none()) {
                return Ok(());
            }
        }
        Err(Failure::broke(
            "a restarted scheduler never allocates ids again",
            format!("stores {stores:?} have sent a heartbeat every second for a minute"),
            "AllocID was refused each time",
        ))
    }

    /// Advances both clocks and lets the scheduler tick.
    pub(crate) fn wait(&mut self, millis: u64) -> Outcome {
        self.now.uptime += millis;
        self.now.wall += millis;
        self.say(Input::Tick(self.now)).map(drop)
    }

    /// Asks for changes to a region, as an administrator does. Returns the reason if they are
    /// refused.
    pub fn plan(&mut self, region: u64, changes: Vec<Change>) -> Outcome<Result<(), String>> {
        match self.say(Input::Admin(region, changes, self.now))?.pop() {
            Some(Effect::Planned(done)) => Ok(done),
            other => Err(nonsense(&format!("{other:?}"))),
        }
    }

    /// Asks to empty a store, as an administrator does.
    ///
    /// # Errors
    /// As [`Pd::start`], or the request was refused.
    pub(crate) fn remove_store(&mut self, store: u64) -> Outcome {
        match self.say(Input::RemoveStore(store, self.now))?.pop() {
            Some(Effect::Planned(Ok(()))) => Ok(()),
            other => Err(nonsense(&format!("{other:?}"))),
        }
    }

    /// Sends an input that needs no cluster, and returns its effect.
    pub fn ask(&mut self, input: Input) -> Outcome<Effect> {
        self.say(input)?.pop().ok_or_else(|| nonsense("nothing"))
    }

    /// Returns the orders since the last call.
    pub(crate) fn take_orders(&mut self) -> Vec<RegionHeartbeatResponse> {
        std::mem::take(&mut self.orders)
    }

    /// Bootstraps the cluster with store 1, and registers stores 2 to `stores`. Region 1 covers all
    /// keys and has one peer, on store 1.
    ///
    /// # Errors
    /// As [`Pd::start`], or a request was refused.
    pub(crate) fn open_cluster(&mut self, stores: u64) -> Outcome {
        let mut whole = Shape::new(1, "", "").on(&[1]);
        // All other ids of these tests are far above those that the scheduler allocates.
        whole.peers[0].id = 3;
        self.done(BootstrapRequest {
            store: Some(store(1)),
            region: Some(whole.region()),
            ..Default::default()
        })?;
        for id in 2..=stores {
            self.done(PutStoreRequest { store: Some(store(id)), ..Default::default() })?;
        }
        Ok(())
    }

    /// Works like [`Pd::open_cluster`], and then splits off the tail. Region 1 has the range `["",
    /// TAIL_START)`, and [`TAIL`] has the rest. Both are at version 2.
    pub(crate) fn open_with_tail(&mut self, stores: u64) -> Outcome {
        self.open_cluster(stores)?;
        let mut left = Shape::new(1, "", "").on(&[1]).at(2, 1);
        left.end = TAIL_START.to_vec();
        self.beat(&left)?;
        self.beat(&Shape::tail(&[1]))?;
        self.take_orders();
        Ok(())
    }
}

/// Returns a store's announcement.
pub fn store(id: u64) -> Store {
    Store { id, address: format!("127.0.0.1:{}", 20_000 + id), ..Default::default() }
}

fn decode<R: Message + Default>(bytes: &[u8]) -> Outcome<R> {
    R::decode(bytes).map_err(|e| nonsense(&e.to_string()))
}

/// Returns the failure for an answer that breaks the protocol.
pub(crate) fn nonsense(what: &str) -> Failure {
    Failure::Ended { how: format!("the scheduler sent an invalid answer: {what}") }
}
