//! Records the trace of a store with transactions for the viewer: calls, answers, locks and commit
//! records.
//!
//! A client is identified by the start timestamp of its transaction. Requests that clean up for
//! other transactions often do not name their own; they belong to client 0, as do the questions to
//! the reader of stage 4A. The trace has no clock: each event is a step, and calls that start
//! together are consecutive steps. Locks and records come from comparing the storage before and
//! after an input. Reading the storage for this purpose does not count as an input of the test.

use std::collections::BTreeMap;

use prost::Message;
use proto::kvrpcpb as pb;
use sim::failure::show;
use sim::notation::list;
use sim::trace::{Event, Trace};

use super::show_error;
use crate::harness::protocol::{Change, Effect, Fact, Input, Question, Step, Trouble};
use crate::harness::rows::{Kind, Row, show_fact, text};

/// A trace under construction.
#[derive(Debug, Default)]
pub(super) struct Recorder {
    on: bool,
    seed: u64,
    trace: Trace,
    step: u64,
    life: u64,
    /// The methods of open calls, by call number.
    calls: BTreeMap<u64, String>,
    locks: BTreeMap<Vec<u8>, (u64, Kind)>,
    records: BTreeMap<(Vec<u8>, u64), (u64, Kind)>,
}

impl Recorder {
    pub fn new(on: bool, seed: u64) -> Self {
        Recorder { on, seed, ..Recorder::default() }
    }

    pub fn on(&self) -> bool {
        self.on
    }

    pub(crate) fn into_trace(self) -> Trace {
        self.trace
    }

    fn line(&mut self, event: Event) {
        if self.on {
            self.step += 1;
            self.trace.line(self.step * 1_000, || event);
        }
    }

    /// Starts a new trace for an empty store.
    pub fn begins(&mut self) {
        let mut trace = Trace::new(self.on);
        // The hash covers the whole run, so it continues.
        trace.mix(&[self.trace.hash()], &[]);
        *self = Recorder { trace, ..Recorder::new(self.on, self.seed) };
        self.line(Event::start(self.seed, Some("step"), vec![1], Vec::new()));
        self.opens();
    }

    pub fn opens(&mut self) {
        self.life += 1;
        let life = self.life;
        self.line(Event::Open { n: 1, life });
    }

    pub fn crashes(&mut self) {
        self.line(Event::Crash { n: 1, how: "power cut".into(), lost: Vec::new() });
    }

    pub fn asks(&mut self, number: u64, method: &str, request: &[u8]) {
        if !self.on {
            return;
        }
        let RequestSummary { by: client, text, key } = asked(method, request);
        self.calls.insert(number, method.to_owned());
        let op = usize::try_from(number).unwrap_or_default();
        let txn = (client > 0).then_some(client);
        self.line(Event::Call { op, client, n: 1, txn, text, key });
    }

    pub(crate) fn is_told(&mut self, number: u64, answer: &Result<impl AsRef<[u8]>, Trouble>) {
        self.trace.mix(&[number], answer.as_ref().map_or(&[], |bytes| bytes.as_ref()));
        let Some(method) = self.calls.remove(&number) else { return };
        let (how, text) = match answer {
            Ok(bytes) => told(&method, bytes.as_ref()),
            Err(trouble) if trouble.definite => ("never", trouble.text.clone()),
            Err(trouble) => ("unknown", trouble.text.clone()),
        };
        let op = usize::try_from(number).unwrap_or_default();
        self.line(Event::Return { op, how: how.to_owned(), text });
    }

    /// Records a question to the reader as a call with this number, and its answer.
    pub fn reads(
        &mut self,
        number: u64,
        key: &[u8],
        question: Question,
        answer: &Result<Fact, Trouble>,
    ) {
        if !self.on {
            return;
        }
        let (op, key) = (usize::try_from(number).unwrap_or_default(), text(key));
        let words = ask(&key, question);
        self.line(Event::Call { op, client: 0, n: 1, txn: None, text: words, key });
        let (how, text) = match answer {
            Ok(fact) => ("ok", show_fact(question, fact, &[])),
            Err(trouble) => ("never", trouble.text.clone()),
        };
        self.line(Event::Return { op, how: how.to_owned(), text });
    }

    /// Records a call that is not a request, with its results.
    pub fn calls(&mut self, input: String, effects: &[Effect]) {
        let effects = effects.iter().filter_map(result).collect();
        self.line(Event::Exchange { n: 1, input, effects });
    }

    /// Compares the storage's content with the previous one, and records the differences.
    pub fn holds(&mut self, rows: &[Row]) {
        let (mut locks, mut records) = (BTreeMap::new(), BTreeMap::new());
        let mut primaries = BTreeMap::new();
        for row in rows {
            match row {
                Row::Lock(key, lock) => {
                    locks.insert(key.clone(), (lock.start, lock.kind));
                    primaries.insert(key.clone(), lock.primary.clone());
                }
                Row::Write(key, ts, write) => {
                    records.insert((key.clone(), *ts), (write.start, write.kind));
                }
                Row::Value(..) | Row::Strange(..) => {}
            }
        }
        let (before, known) = (std::mem::take(&mut self.locks), std::mem::take(&mut self.records));
        for (key, (txn, _)) in &before {
            if locks.get(key).is_none_or(|(now, _)| now != txn) {
                self.line(Event::Unlock { n: 1, key: text(key), txn: *txn });
            }
        }
        for ((key, ts), (txn, kind)) in &records {
            if known.get(&(key.clone(), *ts)) != Some(&(*txn, *kind)) {
                let (key, kind) = (text(key), format!("{kind:?}"));
                self.line(Event::Record { n: 1, key, txn: *txn, commit: *ts, kind });
            }
        }
        for (key, (txn, kind)) in &locks {
            if before.get(key) != Some(&(*txn, *kind)) {
                let primary = primaries.get(key).map(|key| text(key)).unwrap_or_default();
                let (key, kind) = (text(key), format!("{kind:?}"));
                self.line(Event::Lock { n: 1, key, txn: *txn, primary, kind });
            }
        }
        (self.locks, self.records) = (locks, records);
    }
}

/// Formats an input as the call that it causes.
pub(crate) fn call(input: &Input) -> String {
    match input {
        Input::Key(key, ts) => {
            format!("the engine keys of {} at {ts}, and their decoding", show(key))
        }
        Input::Steps(start, steps) => format!("txn {start}: {}", list(steps, ", ", step)),
        Input::Ask(key, questions) => list(questions, ", ", |question| ask(&text(key), *question)),
        Input::Calls(calls) => list(calls, " and ", |(_, method, bytes)| asked(method, bytes).text),
        Input::Open { .. } => "the store's start".into(),
        Input::Pass(millis) => format!("{millis} ms pass"),
        Input::SetTerm(_)
        | Input::Fail(_)
        | Input::Unsync { .. }
        | Input::Sync { .. }
        | Input::Load(_)
        | Input::Look
        | Input::Count => "the test prepares or reads the storage".into(),
    }
}

fn ask(key: &str, question: Question) -> String {
    match question {
        Question::Lock => format!("load_lock of {key}"),
        Question::SeekWrite(ts) => format!("seek_write of {key} at {ts}"),
        Question::SeekChange(ts) => format!("seek_change of {key} at {ts}"),
        Question::Value(ts) => format!("get_value of {key} at {ts}"),
        Question::Record(start) => format!("find_record of txn {start} on {key}"),
        Question::NewestCommit => format!("newest_commit of {key}"),
    }
}

fn step(step: &Step) -> String {
    match step {
        Step::PutLock(key, _) => format!("put_lock {}", text(key)),
        Step::Unlock(key) => format!("unlock {}", text(key)),
        Step::PutValue(key, value) => format!("put_value {}={}", text(key), show(value)),
        Step::DeleteValue(key) => format!("delete_value {}", text(key)),
        Step::PutWrite(key, ts, _) => format!("put_write {}@{ts}", text(key)),
    }
}

/// Formats the result of [`Input::Key`] or [`Input::Steps`].
fn result(effect: &Effect) -> Option<String> {
    let change = |change: &Change| match change {
        Change::Put(cf, key, _) => format!("put {} in {cf:?}", show(key)),
        Change::Delete(cf, key) => format!("delete {} in {cf:?}", show(key)),
        Change::DeleteRange(cf, start, end) => {
            format!("delete [{}, {}) in {cf:?}", show(start), show(end))
        }
    };
    match effect {
        Effect::Key(lock, version, decoded) => {
            let decoded = match decoded {
                Ok((key, ts)) => format!("{} at {ts}", show(key)),
                Err(trouble) => format!("the error `{}`", trouble.text),
            };
            Some(format!("lock {}, version {}, decoded {decoded}", show(lock), show(version)))
        }
        Effect::Changes(changes) => Some(format!("[{}]", list(changes, ", ", change))),
        _ => None,
    }
}

/// A short description of a request.
pub struct RequestSummary {
    /// The start timestamp of the caller's transaction, or 0 if the request does not name it.
    pub by: u64,
    /// The request in words.
    pub text: String,
    key: String,
}

/// Describes a request.
pub(crate) fn asked(method: &str, bytes: &[u8]) -> RequestSummary {
    // The test itself encoded the request, so it can be decoded.
    fn read<M: Message + Default>(bytes: &[u8]) -> M {
        M::decode(bytes).unwrap_or_default()
    }
    let list = |keys: &[&[u8]]| keys.iter().map(|key| text(key)).collect::<Vec<_>>().join(" ");
    let say = |by, words: String, key: &[u8]| RequestSummary { by, text: words, key: text(key) };
    match method {
        "KvGet" => {
            let r: pb::GetRequest = read(bytes);
            say(r.version, format!("get {}", text(&r.key)), &r.key)
        }
        "KvScan" => {
            let r: pb::ScanRequest = read(bytes);
            say(r.version, format!("scan from {}", text(&r.start_key)), b"")
        }
        "KvPrewrite" => {
            let r: pb::PrewriteRequest = read(bytes);
            let keys: Vec<&[u8]> = r.mutations.iter().map(|m| &m.key[..]).collect();
            let words = format!("prewrite {}, primary {}", list(&keys), text(&r.primary_lock));
            say(r.start_version, words, keys.first().unwrap_or(&&b""[..]))
        }
        "KvCommit" => {
            let r: pb::CommitRequest = read(bytes);
            let keys: Vec<&[u8]> = r.keys.iter().map(|key| &key[..]).collect();
            let words = format!("commit {} @{}", list(&keys), r.commit_version);
            say(r.start_version, words, keys.first().unwrap_or(&&b""[..]))
        }
        "KvBatchRollback" => {
            let r: pb::BatchRollbackRequest = read(bytes);
            let keys: Vec<&[u8]> = r.keys.iter().map(|key| &key[..]).collect();
            say(r.start_version, format!("roll back {}", list(&keys)), b"")
        }
        "KvPessimisticLock" => {
            let r: pb::PessimisticLockRequest = read(bytes);
            let keys: Vec<&[u8]> = r.mutations.iter().map(|m| &m.key[..]).collect();
            say(r.start_version, format!("lock {} for update", list(&keys)), b"")
        }
        "KvCheckTxnStatus" => {
            let r: pb::CheckTxnStatusRequest = read(bytes);
            let words =
                format!("what of txn {}? asked at its primary {}", r.lock_ts, text(&r.primary_key));
            // The maximum means that the caller is not a transaction.
            let by = if r.caller_start_ts == u64::MAX { 0 } else { r.caller_start_ts };
            say(by, words, &r.primary_key)
        }
        "KvResolveLock" => {
            let r: pb::ResolveLockRequest = read(bytes);
            let words = match r.commit_version {
                0 => format!("roll back the locks of txn {}", r.start_version),
                ts => format!("commit the locks of txn {} @{ts}", r.start_version),
            };
            say(0, words, b"")
        }
        other => say(0, other.trim_start_matches("Kv").to_owned(), b""),
    }
}

/// Describes a response.
fn told(method: &str, bytes: &[u8]) -> (&'static str, String) {
    fn read<M: Message + Default>(bytes: &[u8]) -> M {
        M::decode(bytes).unwrap_or_default()
    }
    let ended = |error: Option<&pb::KeyError>, well: String| match error {
        None => ("ok", well),
        error => ("never", show_error(error)),
    };
    match method {
        "KvGet" => {
            let r: pb::GetResponse = read(bytes);
            let value = if r.not_found { "not found".into() } else { text(&r.value) };
            ended(r.error.as_ref(), value)
        }
        "KvScan" => {
            let r: pb::ScanResponse = read(bytes);
            let error = r.pairs.iter().find_map(|pair| pair.error.as_ref());
            ended(error.or(r.error.as_ref()), format!("{} pairs", r.pairs.len()))
        }
        "KvPrewrite" => ended(read::<pb::PrewriteResponse>(bytes).errors.first(), "ok".into()),
        "KvCommit" => ended(read::<pb::CommitResponse>(bytes).error.as_ref(), "ok".into()),
        "KvBatchRollback" => {
            ended(read::<pb::BatchRollbackResponse>(bytes).error.as_ref(), "ok".into())
        }
        "KvResolveLock" => {
            ended(read::<pb::ResolveLockResponse>(bytes).error.as_ref(), "ok".into())
        }
        "KvPessimisticLock" => {
            ended(read::<pb::PessimisticLockResponse>(bytes).errors.first(), "ok".into())
        }
        "KvCheckTxnStatus" => {
            let r: pb::CheckTxnStatusResponse = read(bytes);
            let status = match (r.commit_version, r.lock_ttl) {
                (0, 0) => "it is rolled back".to_owned(),
                (0, ttl) => format!("it lives, ttl {ttl}"),
                (ts, _) => format!("it is committed @{ts}"),
            };
            ended(r.error.as_ref(), status)
        }
        _ => ("ok", "answered".into()),
    }
}
