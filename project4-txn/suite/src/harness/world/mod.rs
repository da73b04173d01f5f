//! The store under test, as the tests of stages 4A to 4C see it.
//!
//! The methods of [`Store`] send inputs through the seam and return plain values. If the store
//! panics, dies or sends an unexpected answer, they return a failure, and `?` ends the test.

mod advice;
mod brief;
mod calls;
mod expect;
mod last_call;
mod read_errors;
mod recorder;
mod requests;

use std::collections::BTreeMap;

use prost::Message;
use proto::kvrpcpb::Context;
use serde_bytes::ByteBuf;
use sim::coverage::Coverage;
use sim::disk::DiskImage;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::Link;
use sim::rng::Rng;

use crate::harness::protocol::{
    Backend, Change, Effect, Fact, Fault, Input, Question, Step, Trouble, Txn,
};
use crate::harness::rows::Row;

pub(crate) use brief::{Brief, show_keys};
pub use calls::{Answers, Call, Pending, Raced, Responds};
pub(crate) use expect::expect_rows;
pub use expect::{expect_ok, show_error, wrong};
use last_call::LastCall;
pub(crate) use read_errors::{expect_read_errors, expect_reader_errors};
use recorder::Recorder;
pub(crate) use recorder::{asked, call};
pub use requests::*;

/// One run of a test.
pub type World<'a> = Run<'a, Txn>;

/// The number of inputs up to which the rows are read before each call.
const SHORT_TEST: u64 = 200;

/// A store under test.
pub struct Store<'w, 'a> {
    run: &'w mut World<'a>,
    link: Box<dyn Link<Txn>>,
    backend: Backend,
    /// The state of the store's disk, as the judge has recorded it.
    disk: DiskImage,
    next_call: u64,
    answers: BTreeMap<u64, Result<ByteBuf, Trouble>>,
    waiting: u32,
    recorder: Recorder,
    last_call: Option<LastCall>,
    /// True if the rows are read before each call, however long the test is.
    watches_rows: bool,
}

impl<'w, 'a> Store<'w, 'a> {
    /// Starts a store in memory.
    ///
    /// # Errors
    /// If the store does not start, panics or sends an unexpected answer. The same holds for
    /// all methods of this type.
    pub(crate) fn in_memory(run: &'w mut World<'a>) -> Outcome<Self> {
        Self::start(run, Backend::Memory)
    }

    /// Starts a store on an empty simulated disk.
    pub(crate) fn on_disk(run: &'w mut World<'a>) -> Outcome<Self> {
        Self::start(run, Backend::Disk)
    }

    fn start(run: &'w mut World<'a>, backend: Backend) -> Outcome<Self> {
        let recorder = Recorder::new(run.recording(), run.seed);
        let link = run.start()?;
        let mut store = Store {
            run,
            link,
            backend,
            disk: DiskImage::default(),
            next_call: 0,
            answers: BTreeMap::new(),
            waiting: 0,
            recorder,
            last_call: None,
            watches_rows: false,
        };
        store.recorder.begins();
        store.open(Vec::new())?;
        Ok(store)
    }

    fn open(&mut self, disk: Vec<u8>) -> Outcome {
        let seed = self.run.rng.next_u64();
        self.answers.clear();
        self.last_call = None;
        self.done(Input::Open { backend: self.backend, disk, seed })
    }

    /// The random number generator of this run.
    pub(crate) fn rng(&mut self) -> &mut Rng {
        &mut self.run.rng
    }

    /// Replaces the store with an empty one that uses a different order of concurrent handlers.
    pub(crate) fn anew(&mut self) -> Outcome {
        self.disk = DiskImage::default();
        self.recorder.begins();
        self.open(Vec::new())
    }

    /// Drops the trace so far. A small case that needs no new store calls this at its start.
    pub(crate) fn clear_trace(&mut self) {
        self.recorder.begins();
    }

    /// Replaces the store with one that holds these rows.
    pub(crate) fn reload(&mut self, rows: &[Row]) -> Outcome {
        self.anew()?;
        self.load(rows.iter().cloned())
    }

    /// Makes the store act as the leader of one of many regions (see [`Input::Sync`]). Returns the
    /// context that requests need from now on.
    pub(crate) fn become_replica(&mut self) -> Outcome<Context> {
        self.set_term(5)?;
        self.sync(7, 1, 1)?;
        Ok(region_context(7))
    }

    /// Cuts the power and restarts the store. Any part of the unsynced data may be lost.
    pub fn crash(&mut self) -> Outcome {
        let disk = self.disk.crash(&mut self.run.rng);
        self.recorder.crashes();
        self.link = self.run.start()?;
        self.recorder.opens();
        self.disk = DiskImage::of(disk.clone());
        self.open(disk)
    }

    /// Sends an input, records disk operations and answers, and returns the other effects.
    fn say(&mut self, input: Input) -> Outcome<Vec<Effect>> {
        self.run.count_input();
        if let Some(mut call) = LastCall::of(&input) {
            // Long tests save this time, unless a failure is being explained.
            if self.watches_rows || self.recorder.on() || self.run.findings().inputs < SHORT_TEST {
                call.before = self.peek();
            }
            self.last_call = Some(call);
        }
        if let Input::Calls(calls) = &input {
            for (number, method, request) in calls {
                self.recorder.asks(*number, method, request);
            }
        }
        let changes =
            !matches!(input, Input::Look | Input::Ask(..) | Input::Count | Input::Key(..));
        let is_plain_call = matches!(input, Input::Key(..) | Input::Steps(..));
        let plain_call = (is_plain_call && self.recorder.on()).then(|| call(&input));
        let (mut effects, mut told) = (Vec::new(), Vec::new());
        for mut effect in self.link.exchange(input)? {
            advice::remove_advice(&mut effect);
            match effect {
                Effect::Disk(op) => self.disk.apply(op),
                Effect::Answer(call, answer) => {
                    told.push((call, answer.clone()));
                    self.answers.insert(call, answer);
                }
                Effect::Waiting(count) => self.waiting = count,
                other => effects.push(other),
            }
        }
        if let Some(call) = plain_call {
            self.recorder.calls(call, &effects);
        }
        if changes
            && self.recorder.on()
            && let Some(rows) = self.peek()
        {
            self.recorder.holds(&rows);
        }
        // Record the changes of an input before its answers.
        for (call, answer) in &told {
            self.recorder.is_told(*call, answer);
        }
        Ok(effects)
    }

    // Returns the rows for a trace or a failure. This does not count as an input of the test. It
    // ignores a wrong answer, because the test itself will report one.
    fn peek(&mut self) -> Option<Vec<Row>> {
        let Some(Effect::Rows(rows)) = self.link.exchange(Input::Look).ok()?.pop() else {
            return None;
        };
        Some(rows.iter().map(|(cf, key, value)| Row::parse(*cf, key, value)).collect())
    }

    /// Makes the failure show all rows of `key`, the first key with a wrong result. Returns the
    /// current rows of the store.
    pub(crate) fn blame(&mut self, key: &[u8]) -> Vec<Row> {
        let rows = self.peek();
        if let Some(call) = &mut self.last_call {
            call.wrong_key = Some(key.to_vec());
            call.after.clone_from(&rows);
        }
        rows.unwrap_or_default()
    }

    /// Makes a failure show these rows as the state before the last call.
    pub(crate) fn show_before(&mut self, rows: Vec<Row>) {
        if let Some(call) = &mut self.last_call {
            call.before = Some(rows);
        }
    }

    /// Makes a failure show this result of the last call as the expected one.
    pub(crate) fn show_expected(&mut self, result: String) {
        if let Some(call) = &mut self.last_call {
            call.expected = Some(result);
        }
    }

    /// Reads the rows before each call from now on, so that a failure can show them.
    pub(crate) fn watch_rows(&mut self) {
        self.watches_rows = true;
    }

    fn done(&mut self, input: Input) -> Outcome {
        match self.say(input)?.pop() {
            Some(Effect::Done(Ok(()))) => Ok(()),
            Some(Effect::Done(Err(trouble))) => Err(Failure::broke(
                "the store under the handlers failed",
                "the disk had no fault",
                format!("it said: {}", trouble.text),
            )),
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Sets the storage's term.
    pub(crate) fn set_term(&mut self, term: u64) -> Outcome {
        self.done(Input::SetTerm(term))
    }

    /// Makes the storage fail once.
    pub(crate) fn fail_once(&mut self, fault: Fault) -> Outcome {
        self.done(Input::Fail(fault))
    }

    /// Advances the clock.
    pub fn pass(&mut self, millis: u64) -> Outcome {
        self.done(Input::Pass(millis))
    }

    /// Tells the store that it has begun to lead `region`.
    pub(crate) fn unsync(&mut self, region: u64, leadership: u64) -> Outcome {
        self.done(Input::Unsync { region, leadership })
    }

    /// Tells the store that the timestamp oracle has handed out `ts` since `leadership` began.
    pub(crate) fn sync(&mut self, region: u64, leadership: u64, ts: u64) -> Outcome {
        self.done(Input::Sync { region, leadership, ts })
    }

    /// Writes rows directly to the storage, without the handlers.
    pub fn load(&mut self, rows: impl IntoIterator<Item = Row>) -> Outcome {
        let changes = rows.into_iter().map(|row| row.change()).collect();
        self.done(Input::Load(changes))
    }

    /// Returns all transactional rows: locks, then records, then values, each in key order.
    pub fn rows(&mut self) -> Outcome<Vec<Row>> {
        match self.say(Input::Look)?.pop() {
            Some(Effect::Rows(rows)) => {
                Ok(rows.iter().map(|(cf, key, value)| Row::parse(*cf, key, value)).collect())
            }
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Returns the engine keys of a lock and of a version, and the decoded form of the latter.
    pub fn keys(&mut self, key: &[u8], ts: u64) -> Outcome<EngineKeys> {
        match self.say(Input::Key(key.to_vec(), ts))?.pop() {
            Some(Effect::Key(lock, version, decoded)) => {
                Ok(EngineKeys { lock, version, decoded: decoded.map_err(|e| e.text) })
            }
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Returns the changes that a transaction writes for these steps.
    pub fn steps(&mut self, start: u64, steps: Vec<Step>) -> Outcome<Vec<Change>> {
        match self.say(Input::Steps(start, steps))?.pop() {
            Some(Effect::Changes(changes)) => Ok(changes),
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Asks a question about a key.
    ///
    /// # Errors
    /// As [`Store::in_memory`], and if the reader fails.
    pub fn ask(&mut self, key: &[u8], question: Question) -> Outcome<Fact> {
        self.try_ask(key, question)?.map_err(|trouble| {
            self.blame(key);
            Failure::broke(
                format!("a reader failed in a call of `{}`", question.hole()),
                format!("{question:?} was asked about {}", crate::harness::rows::text(key)),
                format!("it returned the error: {}", trouble.text),
            )
        })
    }

    /// Asks a question that the reader may answer with an error.
    pub(crate) fn try_ask(
        &mut self,
        key: &[u8],
        question: Question,
    ) -> Outcome<Result<Fact, Trouble>> {
        match self.say(Input::Ask(key.to_vec(), vec![question]))?.pop() {
            Some(Effect::Facts(mut facts)) if facts.len() == 1 => {
                self.recorder.reads(self.next_call, key, question, &facts[0]);
                self.next_call += 1;
                Ok(facts.remove(0))
            }
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Returns the number of storage reads since the last call of this method.
    pub(crate) fn count_reads(&mut self) -> Outcome<u64> {
        match self.say(Input::Count)?.pop() {
            Some(Effect::Operations(count)) => Ok(count),
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// The number of calls that wait.
    pub(crate) fn waiting(&self) -> u32 {
        self.waiting
    }

    /// Starts several calls at the same instant, and returns their numbers.
    pub fn begin(&mut self, calls: Vec<Call>) -> Outcome<Vec<u64>> {
        let numbers: Vec<u64> = (self.next_call..).take(calls.len()).collect();
        self.next_call += calls.len() as u64;
        let calls = numbers
            .iter()
            .zip(calls)
            .map(|(number, call)| (*number, call.method.to_owned(), ByteBuf::from(call.request)))
            .collect();
        self.say(Input::Calls(calls))?;
        Ok(numbers)
    }

    /// Returns the answer to a call, or `None` if it still waits.
    ///
    /// # Errors
    /// If the answer cannot be decoded.
    pub fn answer<R: Message + Default>(
        &mut self,
        call: u64,
    ) -> Outcome<Option<Result<R, Trouble>>> {
        match self.answers.remove(&call) {
            None => Ok(None),
            Some(Err(trouble)) => Ok(Some(Err(trouble))),
            Some(Ok(bytes)) => Ok(Some(Ok(R::decode(&bytes[..]).map_err(|_| nonsense(None))?))),
        }
    }
}

impl Drop for Store<'_, '_> {
    fn drop(&mut self) {
        let trace = std::mem::take(&mut self.recorder).into_trace();
        self.run.describe_state(self.last_call.take().map(LastCall::facts).unwrap_or_default());
        self.run.deposit(0, trace, &Coverage::default());
    }
}

/// The engine keys of a user key.
pub struct EngineKeys {
    /// The engine key of its lock.
    pub lock: Vec<u8>,
    /// The engine key of a version.
    pub version: Vec<u8>,
    /// The key and timestamp that the version's engine key decodes to.
    pub decoded: Result<(Vec<u8>, u64), String>,
}

fn nonsense(effect: Option<&Effect>) -> Failure {
    Failure::Ended { how: format!("the subject's answer does not fit the input: {effect:?}") }
}
