//! The test bench of a part test: the parts of a store, and the content of its two files.

use std::fmt::Debug;

use serde_bytes::ByteBuf;
use sim::disk::{DiskImage, DiskOp};
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::Link;
use sim::rng::Rng;
use sim::trace::Story;

use super::describe;
use super::narrator::{Narrator, PARTS};
use super::protocol::{
    ClientAnswer, Dump, Effect, Entry, File, Input, Op, Opened, Outcome as Applied, Parts, Refused,
    Round, State, Stop,
};
use crate::call_log::CallLog;

/// One run of a test.
pub type Tester<'a> = Run<'a, Parts>;

/// The region of all tests.
pub const REGION: u64 = 1;

/// The index and the term of the initial entry. The log of a first region begins after it.
pub const INIT: (u64, u64) = (5, 5);

/// The parts under test.
pub struct Bench<'w, 'a> {
    run: &'w mut Tester<'a>,
    link: Box<dyn Link<Parts>>,
    /// The content of `kv.redb` and `raft.redb`, as the judge knows it.
    pub disks: [DiskImage; 2],
    /// The operations of the last input on the files.
    pub last_ops: Vec<(File, DiskOp)>,
    calls: CallLog,
    narrator: Narrator,
    has_peer: bool,
}

/// Checks a condition. If it does not hold, the failure has two facts: the situation and the
/// observation.
///
/// # Errors
/// The condition does not hold.
pub fn must(
    holds: bool,
    broke: impl Into<String>,
    fact: impl Into<String>,
    seen: impl Into<String>,
) -> Outcome {
    if holds { Ok(()) } else { Err(Failure::broke(broke, fact, seen)) }
}

/// Checks that two values are equal.
///
/// # Errors
/// The values differ.
pub fn same<T: PartialEq + Debug>(
    broke: &str,
    fact: impl Into<String>,
    expected: &T,
    seen: &T,
) -> Outcome {
    must(
        expected == seen,
        broke,
        format!("{}: expected {expected:?}", fact.into().trim_end_matches(':')),
        format!("seen: {seen:?}"),
    )
}

/// Checks the answers to clients. `broke` describes a wrong answer, which a dropped callback is not.
pub fn same_answers(
    broke: &str,
    fact: impl Into<String>,
    expected: &[(u32, ClientAnswer)],
    seen: &[(u32, ClientAnswer)],
) -> Outcome {
    none_dropped(seen)?;
    same(broke, fact, &expected, &seen)
}

/// Checks that no client has an answer yet, and that each can still get one.
pub fn all_wait(told: &[(u32, ClientAnswer)], broke: &str, fact: &str) -> Outcome {
    none_dropped(told)?;
    must(told.is_empty(), broke, fact, format!("{told:?}"))
}

fn none_dropped(told: &[(u32, ClientAnswer)]) -> Outcome {
    let Some((number, _)) = told.iter().find(|(_, it)| *it == ClientAnswer::Abandoned) else {
        return Ok(());
    };
    Err(Failure::broke(
        "a callback was dropped without an answer",
        format!("the peer must keep the callback of request {number} until it has the answer"),
        "the callback no longer exists, so its client will never get that answer",
    ))
}

fn nonsense<T>(effect: &Effect) -> Outcome<T> {
    let (what, text) = match effect {
        Effect::Done(Err(error))
        | Effect::State(Err(error))
        | Effect::Opened(Err(error))
        | Effect::Outcome(Err(error))
        | Effect::Built(Err(error))
        | Effect::Parts(Err(error)) => ("your code returned an error", error.clone()),
        other => ("the parts gave an answer of the wrong kind", format!("{other:?}")),
    };
    let text: String = text.chars().take(200).collect();
    Err(Failure::broke(what, "without faults, each step of this test must succeed", text))
}

impl<'w, 'a> Bench<'w, 'a> {
    /// Starts the parts on empty files.
    ///
    /// # Errors
    /// The parts cannot be opened, have panicked, or have stopped. The same holds for all functions
    /// below.
    pub fn new(run: &'w mut Tester<'a>) -> Outcome<Self> {
        let link = run.start()?;
        run.tell(Story::start_over);
        let mut bench = Bench {
            run,
            link,
            disks: <[DiskImage; 2]>::default(),
            last_ops: Vec::new(),
            calls: CallLog::new("both files are empty"),
            narrator: Narrator::default(),
            has_peer: false,
        };
        bench.done(Input::Open { kv: Vec::new(), log: Vec::new() })?;
        Ok(bench)
    }

    /// Creates a first region with this number of members. Its storage is not opened yet.
    pub fn region(run: &'w mut Tester<'a>, members: u64) -> Outcome<Self> {
        let mut bench = Bench::new(run)?;
        bench.done(Input::Create((1..=members).collect()))?;
        Ok(bench)
    }

    /// Sends an input and returns the answer. Records its operations on the files.
    pub fn ask(&mut self, input: Input) -> Outcome<Effect> {
        self.run.count_input();
        self.last_ops.clear();
        self.has_peer |= matches!(input, Input::StartPeer { .. });
        describe::note_input(&mut self.calls, &input, self.has_peer);
        self.run.describe_state(self.calls.facts());
        let mut answer = None;
        self.run.tell(|story| self.narrator.input(story, &input));
        for effect in self.link.exchange(input)? {
            self.run.tell(|story| self.narrator.effect(story, &effect));
            match effect {
                Effect::Disk(file, op) => {
                    self.last_ops.push((file, op.clone()));
                    self.disks[place(file)].apply(op);
                }
                other => {
                    describe::note_answer(&mut self.calls, &other);
                    answer = Some(other);
                }
            }
        }
        answer.map_or_else(|| nonsense(&Effect::Done(Err("no answer".into()))), Ok)
    }

    /// Sends an input that must succeed.
    pub fn done(&mut self, input: Input) -> Outcome {
        match self.ask(input)? {
            Effect::Done(Ok(())) => Ok(()),
            other => nonsense(&other),
        }
    }

    /// Sends an input that may stop a store.
    pub fn may_stop(&mut self, input: Input) -> Outcome<Result<(), Stop>> {
        match self.ask(input)? {
            Effect::Done(result) => Ok(result),
            Effect::Opened(result) => Ok(result.map(drop)),
            Effect::Outcome(result) => Ok(result.map(drop)),
            Effect::Built(result) => Ok(result.map(drop)),
            other => nonsense(&other),
        }
    }

    /// Commits these operations to the log's file, durably.
    pub fn commit(&mut self, ops: Vec<Op>) -> Outcome {
        self.done(Input::Commit { ops, sync: true })
    }

    /// Reads the entries `low..high` of region 1 from the log's file, up to `max` bytes.
    pub fn read_log(&mut self, low: u64, high: u64, max: u64) -> Outcome<Result<Vec<Entry>, Stop>> {
        match self.ask(Input::ReadLog(REGION, low, high, max))? {
            Effect::Entries(found) => Ok(found),
            other => nonsense(&other),
        }
    }

    /// Reads the raft state from the log's file.
    pub fn read_state(&mut self) -> Outcome<Option<State>> {
        match self.ask(Input::ReadState)? {
            Effect::State(Ok(state)) => Ok(state),
            other => nonsense(&other),
        }
    }

    /// Opens the storage of the peer.
    pub fn open(&mut self) -> Outcome<Opened> {
        match self.ask(Input::OpenStorage)? {
            Effect::Opened(Ok(opened)) => Ok(opened),
            other => nonsense(&other),
        }
    }

    /// Reads the entries `low..high` through the storage, as consensus does.
    pub fn entries(&mut self, low: u64, high: u64) -> Outcome<Result<Vec<Entry>, Stop>> {
        match self.ask(Input::Entries(low, high, u64::MAX))? {
            Effect::Entries(found) => Ok(found),
            other => nonsense(&other),
        }
    }

    /// Reads the term of an entry through the storage.
    pub fn term(&mut self, index: u64) -> Outcome<Result<u64, Stop>> {
        match self.ask(Input::Term(index))? {
            Effect::Term(term) => Ok(term),
            other => nonsense(&other),
        }
    }

    /// Sends an input that produces a round.
    pub fn round(&mut self, input: Input) -> Outcome<Round> {
        match self.ask(input)? {
            Effect::Round(round) => Ok(*round),
            other => nonsense(&other),
        }
    }

    /// Sends a request to the peer, which may refuse it.
    pub fn taken(&mut self, input: Input) -> Outcome<Result<(), Refused>> {
        match self.ask(input)? {
            Effect::Taken(taken) => Ok(taken),
            other => nonsense(&other),
        }
    }

    /// Applies entries.
    pub fn apply(&mut self, entries: Vec<Entry>) -> Outcome<Applied> {
        match self.ask(Input::Apply(entries))? {
            Effect::Outcome(Ok(outcome)) => Ok(outcome),
            other => nonsense(&other),
        }
    }

    /// Reads the value of a raw key from the data.
    pub fn get(&mut self, key: &str) -> Outcome<Option<String>> {
        match self.ask(Input::Get(key.into()))? {
            Effect::Value(value) => Ok(value.map(|v| String::from_utf8_lossy(&v).into_owned())),
            other => nonsense(&other),
        }
    }

    /// Asks the peer for a command that truncates its log. Returns the encoded header and command.
    pub fn log_gc(
        &mut self,
        entries: u64,
        bytes: u64,
        durable: u64,
    ) -> Outcome<Option<(ByteBuf, ByteBuf)>> {
        match self.ask(Input::LogGc { entries, bytes, durable })? {
            Effect::Cut(cut) => Ok(cut),
            other => nonsense(&other),
        }
    }

    /// Builds a snapshot with parts of about this size. Returns its encoded label.
    pub fn build(&mut self, part_bytes: usize) -> Outcome<ByteBuf> {
        match self.ask(Input::Build(part_bytes))? {
            Effect::Built(Ok(label)) => Ok(label),
            other => nonsense(&other),
        }
    }

    /// Returns the parts of the snapshot that was built.
    pub fn parts(&mut self) -> Outcome<Vec<ByteBuf>> {
        match self.ask(Input::BuiltParts)? {
            Effect::Parts(Ok(parts)) => Ok(parts),
            other => nonsense(&other),
        }
    }

    /// Returns all state of the peer in `kv.redb`.
    pub fn dump(&mut self) -> Outcome<Dump> {
        match self.ask(Input::Dump)? {
            Effect::Dump(dump) => Ok(dump),
            other => nonsense(&other),
        }
    }

    /// Returns the random number generator of this run.
    pub(crate) fn rng(&mut self) -> &mut Rng {
        &mut self.run.rng
    }

    /// Begins a case in this state. A failure and its replay show only the calls from here on.
    pub fn begin_case(&mut self, state: impl Into<String>) {
        sim::contract::begin_small_case();
        let state = state.into();
        self.run.tell(|story| story.note(PARTS, &format!("before: {state}")));
        self.calls = CallLog::new(state);
    }

    /// Returns the calls that a failure would show now.
    pub fn case(&self) -> Vec<String> {
        self.calls.facts()
    }

    /// Replaces the calls that a failure shows, until the next input.
    pub fn describe_case(&mut self, lines: Vec<String>) {
        self.run.describe_state(lines);
    }

    /// Commits these operations to the log's file without a sync, which takes less time.
    pub fn write_log(&mut self, ops: Vec<Op>) -> Outcome {
        self.done(Input::Commit { ops, sync: false })
    }

    /// Returns the number of times that the last input has synced this file.
    pub fn syncs(&self, file: File) -> usize {
        self.last_ops.iter().filter(|(of, op)| *of == file && matches!(op, DiskOp::Sync)).count()
    }

    /// Starts the parts again on these files.
    pub(crate) fn restart_on(&mut self, disks: [Vec<u8>; 2]) -> Outcome {
        self.link = self.run.start()?;
        self.reopen(disks)
    }

    /// Like [`Bench::restart_on`], but keeps the subject, because each launch in a class starts a
    /// sandbox. The subject drops all of its parts.
    pub fn reopen(&mut self, disks: [Vec<u8>; 2]) -> Outcome {
        self.has_peer = false;
        self.disks = disks.clone().map(DiskImage::of);
        let [kv, log] = disks;
        self.done(Input::Open { kv, log })
    }

    /// Cuts the power, and starts the parts again with the synced data.
    pub fn power_cut(&mut self) -> Outcome {
        let synced = self.disks.each_ref().map(|disk| disk.synced().to_vec());
        self.calls.follow_up("a power cut");
        self.run.tell(|story| story.power_cut(PARTS, "loses all unsynced writes"));
        self.restart_on(synced)
    }

    /// Replaces `raft.redb` with a new file, and starts the parts again. Returns the result of
    /// opening the storage.
    pub fn restart_with_a_new_log(&mut self) -> Outcome<Result<(), Stop>> {
        let kv = self.disks[0].synced().to_vec();
        self.calls.follow_up("a restart with an empty raft.redb");
        self.run.tell(|story| story.power_cut(PARTS, "and raft.redb is replaced by an empty file"));
        self.restart_on([kv, Vec::new()])?;
        self.may_stop(Input::OpenStorage)
    }

    /// Cuts the power at up to `most` different points during the last input, and starts the parts
    /// again after each cut. `before` is the state of the files before that input. After each
    /// start, `check` verifies the result. Its second argument is true if the input was complete
    /// before the power cut.
    ///
    /// # Errors
    /// See [`Bench::new`]. Also returns the errors of `check`.
    pub fn sweep(
        &mut self,
        before: &[DiskImage; 2],
        most: usize,
        mut check: impl FnMut(&mut Self, bool) -> Outcome,
    ) -> Outcome {
        let (ops, calls) = (self.last_ops.clone(), self.calls.clone());
        // The power can fail before each operation, and after the last one.
        let places = ops.len() + 1;
        let most = most.min(places);
        for visit in 0..most {
            let (from, to) = (visit * places / most, (visit + 1) * places / most);
            let cut =
                if visit + 1 == most { ops.len() } else { from + self.rng().below(to - from) };
            let mut disks = before.clone();
            for (file, op) in &ops[..cut] {
                disks[place(*file)].apply(op.clone());
            }
            let rng = &mut self.run.rng;
            let left = disks.map(|mut disk| disk.crash(rng));
            self.calls = calls.clone();
            let moment = format!("after {cut} of its {} disk operations", ops.len());
            self.calls.follow_up(format!("a power cut {moment}"));
            self.run.tell(|story| story.power_cut(PARTS, &format!("in the same call, {moment}")));
            self.restart_on(left)?;
            check(self, cut == ops.len())?;
        }
        Ok(())
    }
}

fn place(file: File) -> usize {
    match file {
        File::Kv => 0,
        File::Log => 1,
    }
}

/// Returns the answer to this request, if it has one.
pub fn told(all: &[(u32, ClientAnswer)], number: u32) -> Option<&ClientAnswer> {
    all.iter().find(|(of, _)| *of == number).map(|(_, told)| told)
}
