//! The client under test, with all requests that it has sent.
//!
//! A [`ClientUnderTest`] answers requests for regions and timestamps itself. With
//! [`ClientUnderTest::keeps_timestamps`], the test answers those for timestamps. A test takes the
//! requests to stores with [`ClientUnderTest::sent`], and answers them.

use std::fmt::Display;

use prost::Message;
use proto::errorpb;
use proto::kvrpcpb::{
    BatchGetRequest, BatchRollbackRequest, CheckTxnStatusRequest, CommitRequest, Context, KeyError,
    LockInfo, PrewriteRequest, ResolveLockRequest,
};
use proto::metapb::{Peer, Region, RegionEpoch};
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome as Verdict};
use sim::harness::Run;
use sim::link::Link;

use super::narrator::Narrator;
use super::protocol::{Coordinator, Effect, Input, Key, Outcome, Settings, What};
use crate::harness::rows::text;
use crate::harness::world::Brief;

/// One run of a test.
pub type World<'a> = Run<'a, Coordinator>;

/// A decoded request to a store.
#[derive(Debug, Clone, PartialEq)]
pub enum StoreRequest {
    BatchGet(BatchGetRequest),
    Prewrite(PrewriteRequest),
    Commit(CommitRequest),
    BatchRollback(BatchRollbackRequest),
    CheckTxnStatus(CheckTxnStatusRequest),
    ResolveLock(ResolveLockRequest),
}

/// A request that the client has sent.
#[derive(Debug, Clone)]
pub struct Sent {
    pub id: u64,
    pub store: u64,
    pub asked: StoreRequest,
}

impl Sent {
    /// The region, epoch and peer that the request names.
    pub(crate) fn context(&self) -> Context {
        let context = match &self.asked {
            StoreRequest::BatchGet(r) => &r.context,
            StoreRequest::Prewrite(r) => &r.context,
            StoreRequest::Commit(r) => &r.context,
            StoreRequest::BatchRollback(r) => &r.context,
            StoreRequest::CheckTxnStatus(r) => &r.context,
            StoreRequest::ResolveLock(r) => &r.context,
        };
        context.clone().unwrap_or_default()
    }

    /// The keys of the request, sorted.
    pub fn keys(&self) -> Vec<Key> {
        let plain = |keys: &[prost::bytes::Bytes]| keys.iter().map(|key| key.to_vec()).collect();
        let mut keys: Vec<Key> = match &self.asked {
            StoreRequest::BatchGet(r) => plain(&r.keys),
            StoreRequest::Prewrite(r) => r.mutations.iter().map(|m| m.key.to_vec()).collect(),
            StoreRequest::Commit(r) => plain(&r.keys),
            StoreRequest::BatchRollback(r) => plain(&r.keys),
            StoreRequest::CheckTxnStatus(r) => vec![r.primary_key.to_vec()],
            StoreRequest::ResolveLock(_) => Vec::new(),
        };
        keys.sort();
        keys
    }

    pub(super) fn method(&self) -> &'static str {
        match &self.asked {
            StoreRequest::BatchGet(_) => "KvBatchGet",
            StoreRequest::Prewrite(_) => "KvPrewrite",
            StoreRequest::Commit(_) => "KvCommit",
            StoreRequest::BatchRollback(_) => "KvBatchRollback",
            StoreRequest::CheckTxnStatus(_) => "KvCheckTxnStatus",
            StoreRequest::ResolveLock(_) => "KvResolveLock",
        }
    }

    /// The text form, such as `KvPrewrite [a b] to store 1`.
    pub fn show(&self) -> String {
        let keys: Vec<String> = self.keys().iter().map(|key| text(key)).collect();
        format!("{} [{}] to store {}", self.method(), keys.join(" "), self.store)
    }
}

/// A failure with the situation, the expected behaviour of the client and the actual one.
pub fn wrong(when: impl Display, right: impl Display, is: impl Display) -> Failure {
    crate::harness::world::wrong(format!("the client fails the step \"{when}\""), right, is)
}

/// The text form of several requests.
pub fn show(sent: &[Sent]) -> String {
    if sent.is_empty() {
        return "nothing".into();
    }
    sent.iter().map(Sent::show).collect::<Vec<_>>().join(", ")
}

/// The client under test, and the judge's side of its environment.
pub struct ClientUnderTest<'w, 'a> {
    run: &'w mut World<'a>,
    link: Box<dyn Link<Coordinator>>,
    now: u64,
    last_ts: u64,
    regions: Vec<(Region, Peer)>,
    sent: Vec<Sent>,
    done: Vec<Outcome>,
    wakes_at: Option<u64>,
    narrator: Narrator,
    /// The number of requests for regions so far.
    pub region_asks: u32,
    /// Unanswered requests for timestamps, if `keeps_timestamps` is set.
    pub kept: Vec<u64>,
    /// True if the test answers the requests for timestamps.
    pub keeps_timestamps: bool,
    /// The lead of the oracle's clock over the client's, in milliseconds.
    pub oracle_ahead: u64,
}

/// The settings of official clients, except for the number of tries.
pub const SETTINGS: Settings =
    Settings { lock_ttl: 3_000, one_pc: false, tries: 5, pauses: (2, 500) };

fn region(id: u64, start: &[u8], end: &[u8], store: u64) -> (Region, Peer) {
    let bound = |key: &[u8]| if key.is_empty() { Vec::new() } else { position(key) };
    let peers: Vec<Peer> =
        (1..=3).map(|s| Peer { id: id * 10 + s, store_id: s, ..Default::default() }).collect();
    let leader = peers[usize::try_from(store - 1).unwrap_or_default()];
    let region = Region {
        id,
        start_key: bound(start).into(),
        end_key: bound(end).into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: id }),
        peers,
    };
    (region, leader)
}

/// Returns the memcomparable encoding of a key. This is a second implementation, independent of the
/// student's.
pub(crate) fn position(key: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::new();
    for at in 0..=key.len() / 8 {
        let group = &key[at * 8..key.len().min((at + 1) * 8)];
        encoded.extend_from_slice(group);
        encoded.resize((at + 1) * 9 - 1, 0);
        encoded.push(0xff - u8::try_from(8 - group.len()).unwrap_or(0));
    }
    encoded
}

/// The client's clock at the start, in milliseconds. Timestamps have the milliseconds in their
/// upper bits.
const FIRST_MS: u64 = 1_000;

impl<'w, 'a> ClientUnderTest<'w, 'a> {
    /// Creates a client and three regions: keys below `m` on store 1, below `t` on store 2, and the
    /// rest on store 3.
    pub fn new(run: &'w mut World<'a>, settings: Settings) -> Verdict<Self> {
        let link = run.start()?;
        let regions =
            vec![region(1, b"", b"m", 1), region(2, b"m", b"t", 2), region(3, b"t", b"", 3)];
        let mut client = ClientUnderTest {
            run,
            link,
            now: FIRST_MS,
            last_ts: 0,
            regions,
            sent: Vec::new(),
            done: Vec::new(),
            wakes_at: None,
            narrator: Narrator::default(),
            region_asks: 0,
            kept: Vec::new(),
            keeps_timestamps: false,
            oracle_ahead: 0,
        };
        client.say(What::Open(settings))?;
        Ok(client)
    }

    /// Splits region 1, which contains the first keys, at the key `at`. The left part becomes
    /// region 4, and store 3 leads it. The client is not told.
    pub(crate) fn split_first_region(&mut self, at: &[u8]) {
        let mut left = region(4, b"", at, 3);
        let mut right = region(1, at, b"m", 1);
        for (region, _) in [&mut left, &mut right] {
            region.region_epoch = Some(RegionEpoch { conf_ver: 1, version: 9 });
        }
        self.regions.retain(|(region, _)| region.id != 1);
        self.regions.extend([left, right]);
    }

    /// Makes `store` the leader of `region`. The client is not told.
    pub fn lead(&mut self, region: u64, store: u64) {
        for (known, leader) in self.regions.iter_mut().filter(|(known, _)| known.id == region) {
            if let Some(peer) = known.peers.iter().find(|peer| peer.store_id == store) {
                *leader = *peer;
            }
        }
    }

    /// Returns a region and its leader, as the scheduler knows them.
    pub fn region(&self, id: u64) -> (Region, Peer) {
        self.regions.iter().find(|(region, _)| region.id == id).cloned().unwrap_or_default()
    }

    /// The client's clock, in milliseconds.
    pub fn now(&self) -> u64 {
        self.now
    }

    /// The last timestamp that was handed out.
    pub(crate) fn last_ts(&self) -> u64 {
        self.last_ts
    }

    /// Sends an input, and records the effects. Answers requests for regions, and those for
    /// timestamps unless the test keeps them.
    pub fn say(&mut self, what: What) -> Verdict {
        let mut queue = vec![what];
        while let Some(what) = queue.pop() {
            self.run.count_input();
            let input = Input { now: self.now, what };
            self.run.tell(|story| self.narrator.input(story, &input));
            for effect in self.link.exchange(input)? {
                self.run.tell(|story| self.narrator.effect(story, &effect));
                match effect {
                    Effect::AskTimestamp(id) if self.keeps_timestamps => self.kept.push(id),
                    Effect::AskTimestamp(id) => queue.push(What::Timestamp(id, self.next_ts())),
                    Effect::AskRegion(id, position) => {
                        self.region_asks += 1;
                        queue.push(self.find(id, &position)?);
                    }
                    Effect::Send(id, store, method, bytes) => {
                        self.sent.push(Sent { id, store, asked: decode(&method, &bytes)? });
                    }
                    Effect::Done(outcome) => self.done.push(outcome),
                    Effect::WakesAt(at) => self.wakes_at = at,
                }
            }
            if self.run.findings().inputs > 10_000 {
                return Err(Failure::broke(
                    "the client sends requests in an endless loop, without a pause",
                    "a test of this size needs less than 10,000 messages",
                    "the client has caused more",
                ));
            }
        }
        Ok(())
    }

    fn find(&self, id: u64, position: &[u8]) -> Verdict<What> {
        let has = |region: &Region| {
            position >= &region.start_key[..]
                && (region.end_key.is_empty() || position < &region.end_key[..])
        };
        let found = self.regions.iter().find(|(region, _)| has(region));
        let (region, leader) = found.ok_or_else(|| {
            wrong("a position outside all regions", "a key's encoding", text(position))
        })?;
        let bytes = |message: &dyn Fn() -> Vec<u8>| ByteBuf::from(message());
        let region = bytes(&|| region.encode_to_vec());
        Ok(What::Region(id, region, bytes(&|| leader.encode_to_vec())))
    }

    fn next_ts(&mut self) -> u64 {
        self.last_ts = ((self.now + self.oracle_ahead) << 18).max(self.last_ts + 1);
        self.last_ts
    }

    /// Begins a transaction, and returns its start timestamp.
    pub fn begin(&mut self) -> Verdict<u64> {
        self.say(What::Begin)?;
        match self.done.pop() {
            Some(Outcome::Began(ts)) if ts == self.last_ts => Ok(ts),
            other => Err(wrong(
                "a transaction begins with the oracle's timestamp",
                format!("Began({})", self.last_ts),
                other.brief(),
            )),
        }
    }

    /// Writes `new KEY` to each key.
    pub fn put(&mut self, keys: &[&[u8]]) -> Verdict {
        for key in keys {
            self.say(What::Put(key.to_vec(), [b"new ", *key].concat()))?;
        }
        Ok(())
    }

    /// Starts a read of these keys.
    pub fn get(&mut self, keys: &[&[u8]]) -> Verdict {
        self.say(What::Get(keys.iter().map(|key| key.to_vec()).collect()))
    }

    /// Takes the requests that were sent since the last call, in the order of their stores.
    pub(crate) fn sent(&mut self) -> Vec<Sent> {
        let mut sent = std::mem::take(&mut self.sent);
        sent.sort_by_key(|sent| (sent.store, sent.id));
        sent
    }

    /// Takes the only request that was sent since the last call. Fails if there is none or more
    /// than one.
    pub fn one(&mut self, what: &str) -> Verdict<Sent> {
        let mut sent = self.sent();
        match sent.len() {
            1 => Ok(sent.remove(0)),
            _ => Err(wrong(what, "one request", show(&sent))),
        }
    }

    /// Passes if no request was sent since the last call.
    pub(crate) fn silent(&mut self, what: &str) -> Verdict {
        let sent = self.sent();
        if sent.is_empty() { Ok(()) } else { Err(wrong(what, "nothing is sent", show(&sent))) }
    }

    /// Answers a request with a store's response.
    pub fn answer(&mut self, to: &Sent, response: &impl Message) -> Verdict {
        self.say(What::Response(to.id, to.method().into(), response.encode_to_vec().into()))
    }

    /// Answers a request with a region error.
    pub(crate) fn refuse(&mut self, to: &Sent, error: errorpb::Error) -> Verdict {
        // Every response has its region error in field 1.
        let response =
            proto::kvrpcpb::CommitResponse { region_error: Some(error), ..Default::default() };
        self.answer(to, &response)
    }

    /// Tells the client that a request will get no answer.
    pub(crate) fn lose(&mut self, to: &Sent) -> Verdict {
        self.say(What::Nothing(to.id))
    }

    /// Advances the clock by this many milliseconds.
    pub fn pass(&mut self, millis: u64) -> Verdict {
        self.now += millis;
        self.say(What::Tick)
    }

    /// Advances the clock until the client needs a tick.
    pub(crate) fn wait(&mut self, what: &str) -> Verdict {
        match self.wakes_at {
            Some(at) => {
                self.now = self.now.max(at);
                self.say(What::Tick)
            }
            None => Err(wrong(what, "a pause, and then another try", "the client never wakes up")),
        }
    }

    /// Returns the result of the last call, if it has finished.
    pub fn done(&mut self) -> Option<Outcome> {
        if self.done.is_empty() { None } else { Some(self.done.remove(0)) }
    }

    /// Passes if the last call has finished with this result.
    pub(crate) fn expect(&mut self, what: &str, outcome: &Outcome) -> Verdict {
        match self.done() {
            Some(done) if done == *outcome => Ok(()),
            Some(other) => Err(wrong(what, outcome.brief(), other.brief())),
            None => Err(wrong(what, outcome.brief(), "the call has not finished")),
        }
    }

    /// Passes if the last call has not finished.
    pub(crate) fn expect_open(&mut self, what: &str) -> Verdict {
        match self.done() {
            None => Ok(()),
            Some(outcome) => Err(wrong(what, "the call goes on", outcome.brief())),
        }
    }

    /// Begins a transaction, writes these keys and starts the commit. Returns the start timestamp
    /// and the prewrites.
    pub(crate) fn committing(&mut self, keys: &[&[u8]]) -> Verdict<(u64, Vec<Sent>)> {
        let start = self.begin()?;
        self.put(keys)?;
        self.say(What::Commit)?;
        Ok((start, self.sent()))
    }

    /// Does the same as `committing`, for a transaction that puts `n`, puts `a` and deletes `z`.
    pub(crate) fn committing_mixed(&mut self) -> Verdict<(u64, Vec<Sent>)> {
        let start = self.begin()?;
        self.put(&[b"n", b"a"])?;
        self.say(What::Delete(b"z".to_vec()))?;
        self.say(What::Commit)?;
        Ok((start, self.sent()))
    }
}

/// A key error: another transaction's lock is in the way.
pub fn locked(key: &[u8], primary: &[u8], start: u64) -> KeyError {
    let lock = LockInfo {
        key: key.to_vec().into(),
        primary_lock: primary.to_vec().into(),
        lock_version: start,
        lock_ttl: 3_000,
        ..Default::default()
    };
    KeyError { locked: Some(lock), ..Default::default() }
}

pub(super) fn decode(method: &str, bytes: &[u8]) -> Verdict<StoreRequest> {
    fn as_message<M: Message + Default>(bytes: &[u8]) -> Option<M> {
        M::decode(bytes).ok()
    }
    let asked = match method {
        "KvBatchGet" => as_message(bytes).map(StoreRequest::BatchGet),
        "KvPrewrite" => as_message(bytes).map(StoreRequest::Prewrite),
        "KvCommit" => as_message(bytes).map(StoreRequest::Commit),
        "KvBatchRollback" => as_message(bytes).map(StoreRequest::BatchRollback),
        "KvCheckTxnStatus" => as_message(bytes).map(StoreRequest::CheckTxnStatus),
        "KvResolveLock" => as_message(bytes).map(StoreRequest::ResolveLock),
        _ => None,
    };
    asked.ok_or_else(|| wrong("a request with an unknown method", "one of the six RPCs", method))
}
