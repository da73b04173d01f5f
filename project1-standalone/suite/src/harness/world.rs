//! The store under test, with its disk and its clock.
//!
//! [`Kv`] sends everything through the protocol and returns plain values. If the store panics, ends
//! or gives an invalid answer, the methods return the failure, and `?` ends the test.

use prost::Message;
use proto::kvrpcpb;
use serde_bytes::ByteBuf;
use sim::disk::{DiskImage, DiskOp};
use sim::failure::{Failure, Outcome, show};
use sim::harness::Run;
use sim::link::Link;
use sim::rng::Rng;
use sim::trace::Story;

use crate::harness::describe::{self, Brief};
use crate::harness::narrator::{Narrator, STORE};
use crate::harness::protocol::{
    Backend, Cf, Change, Effect, Fault, Input, Move, Pair, Standalone, StorageError,
};

/// One run of a test.
pub type World<'a> = Run<'a, Standalone>;

/// A store under test.
pub struct Kv<'w, 'a> {
    run: &'w mut World<'a>,
    link: Box<dyn Link<Standalone>>,
    backend: Backend,
    /// The content of the store's disk, as reported to the judge.
    pub disk: DiskImage,
    /// The disk operations of the last input.
    pub last_ops: Vec<DiskOp>,
    narrator: Narrator,
}

/// The raw calls, with the response type of each request.
pub trait Call: Message + Brief {
    /// The name of the RPC.
    const METHOD: &'static str;
    /// The type of the response.
    type Response: Message + Default + Brief;
}

macro_rules! calls {
    ($($method:literal $request:ident -> $response:ident),+ $(,)?) => {
        $(impl Call for kvrpcpb::$request {
            const METHOD: &'static str = $method;
            type Response = kvrpcpb::$response;
        }

        impl Brief for kvrpcpb::$request {
            fn brief(&self) -> String {
                describe::request($method, &self.encode_to_vec()).text
            }
        }

        impl Brief for kvrpcpb::$response {
            fn brief(&self) -> String {
                describe::response($method, &self.encode_to_vec()).text
            }
        })+
    };
}

calls! {
    "RawGet" RawGetRequest -> RawGetResponse,
    "RawPut" RawPutRequest -> RawPutResponse,
    "RawDelete" RawDeleteRequest -> RawDeleteResponse,
    "RawScan" RawScanRequest -> RawScanResponse,
    "RawBatchGet" RawBatchGetRequest -> RawBatchGetResponse,
    "RawBatchPut" RawBatchPutRequest -> RawBatchPutResponse,
    "RawBatchDelete" RawBatchDeleteRequest -> RawBatchDeleteResponse,
    "RawBatchScan" RawBatchScanRequest -> RawBatchScanResponse,
    "RawDeleteRange" RawDeleteRangeRequest -> RawDeleteRangeResponse,
    "RawGetKeyTTL" RawGetKeyTtlRequest -> RawGetKeyTtlResponse,
    "RawCompareAndSwap" RawCasRequest -> RawCasResponse,
}

impl<'w, 'a> Kv<'w, 'a> {
    /// Starts a store in memory, for tests of the handlers.
    ///
    /// # Errors
    /// The store fails to start. All methods below can fail if the store ends or gives an invalid
    /// answer.
    pub(crate) fn in_memory(run: &'w mut World<'a>) -> Outcome<Self> {
        Self::start(run, Backend::Memory)
    }

    /// Starts the student's storage on an empty simulated disk.
    pub(crate) fn on_disk(run: &'w mut World<'a>) -> Outcome<Self> {
        Self::start(run, Backend::Standalone)
    }

    fn start(run: &'w mut World<'a>, backend: Backend) -> Outcome<Self> {
        let link = run.start()?;
        run.tell(Story::start_over);
        let (disk, narrator) = (DiskImage::default(), Narrator::default());
        let mut kv = Kv { run, link, backend, disk, last_ops: Vec::new(), narrator };
        kv.open(Vec::new())?;
        Ok(kv)
    }

    fn open(&mut self, disk: Vec<u8>) -> Outcome {
        let opened = self.done(Input::Open { backend: self.backend, disk })?;
        expect_ok("opening the store", opened)
    }

    /// Returns the random number generator of this run.
    pub(crate) fn rng(&mut self) -> &mut Rng {
        &mut self.run.rng
    }

    /// Stops the store and starts it again. Its disk keeps all writes.
    pub(crate) fn restart(&mut self) -> Outcome {
        self.run.tell(|story| story.note(STORE, "stops, and its disk keeps all writes"));
        self.restart_on(self.disk.all())
    }

    /// Cuts the power, and starts the store again on `disk`. `loss` says what the disk has lost.
    pub(crate) fn cut_to(&mut self, disk: Vec<u8>, loss: &str) -> Outcome {
        self.run.tell(|story| story.power_cut(STORE, loss));
        self.restart_on(disk)
    }

    fn restart_on(&mut self, disk: Vec<u8>) -> Outcome {
        self.link = self.run.start()?;
        self.disk = DiskImage::of(disk.clone());
        self.open(disk)
    }

    /// Simulates a power failure that loses all unsynced data, and restarts the store.
    pub(crate) fn power_cut(&mut self) -> Outcome {
        let disk = self.disk.synced().to_vec();
        self.cut_to(disk, "loses all unsynced writes")
    }

    /// Simulates a power failure that loses a random part of the unsynced data, and restarts the
    /// store.
    pub fn crash(&mut self) -> Outcome {
        let disk = self.disk.crash(&mut self.run.rng);
        self.cut_to(disk, "loses a random part of the unsynced writes")
    }

    /// Sends an input, applies the disk operations to [`Kv::disk`], and returns the other effects.
    pub fn say(&mut self, input: Input) -> Outcome<Vec<Effect>> {
        self.run.count_input();
        let mut effects = Vec::new();
        self.last_ops.clear();
        self.run.tell(|story| self.narrator.input(story, &input));
        let all = self.link.exchange(input)?;
        self.run.tell(|story| self.narrator.effects(story, &all));
        for effect in all {
            match effect {
                Effect::Disk(op) => {
                    self.last_ops.push(op.clone());
                    self.disk.apply(op);
                }
                other => effects.push(other),
            }
        }
        Ok(effects)
    }

    fn done(&mut self, input: Input) -> Outcome<Result<(), StorageError>> {
        match self.say(input)?.pop() {
            Some(Effect::Done(result)) => Ok(result),
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Sets the clock, in seconds.
    pub(crate) fn set_clock(&mut self, now: u64) -> Outcome {
        let set = self.done(Input::SetClock(now))?;
        expect_ok("setting the clock", set)
    }

    /// Sets the storage's term.
    pub(crate) fn set_term(&mut self, term: u64) -> Outcome {
        let set = self.done(Input::SetTerm(term))?;
        expect_ok("setting the term", set)
    }

    /// Makes the storage serve only this region from now on.
    pub(crate) fn serve(&mut self, region: u64) -> Outcome {
        let set = self.done(Input::Serve(region))?;
        expect_ok("serving one region", set)
    }

    /// Makes the next call of the storage fail with `fault`.
    pub(crate) fn fail_once(&mut self, fault: Fault) -> Outcome {
        let set = self.done(Input::Fail(fault))?;
        expect_ok("setting a fault", set)
    }

    /// Calls `Storage::write` and returns its result.
    pub(crate) fn try_write(&mut self, batch: Vec<Change>) -> Outcome<Result<(), StorageError>> {
        self.done(Input::Write(batch))
    }

    /// Calls `Storage::write`, which must succeed.
    ///
    /// # Errors
    /// See [`Kv::in_memory`]. Also fails if the write is refused.
    pub fn write(&mut self, batch: Vec<Change>) -> Outcome {
        let written = self.try_write(batch)?;
        expect_ok("Storage::write", written)
    }

    /// Calls `Storage::reader`, and keeps the reader under `number`.
    pub(crate) fn open_reader(&mut self, number: u32) -> Outcome<Reader> {
        let opened = self.done(Input::OpenReader(number))?;
        expect_ok("Storage::reader", opened)?;
        Ok(Reader(number))
    }

    /// Calls `get_cf` and returns its result.
    pub(crate) fn try_get(
        &mut self,
        reader: Reader,
        cf: Cf,
        key: &[u8],
    ) -> Outcome<Result<Option<Vec<u8>>, StorageError>> {
        match self.say(Input::Get { reader: reader.0, cf, key: key.to_vec() })?.pop() {
            Some(Effect::Value(result)) => Ok(result.map(|value| value.map(ByteBuf::into_vec))),
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Calls `get_cf`, which must succeed.
    pub fn get(&mut self, reader: Reader, cf: Cf, key: &[u8]) -> Outcome<Option<Vec<u8>>> {
        let got = self.try_get(reader, cf, key)?;
        expect_ok("StorageReader::get_cf", got)
    }

    /// Calls `get_cf` of a new reader.
    pub(crate) fn get_now(&mut self, cf: Cf, key: &[u8]) -> Outcome<Option<Vec<u8>>> {
        let reader = self.open_reader(u32::MAX)?;
        self.get(reader, cf, key)
    }

    /// Calls `iter_cf`, makes these moves, and returns the pair after each of them.
    pub(crate) fn walk(
        &mut self,
        reader: Reader,
        cf: Cf,
        (start, end): (&[u8], &[u8]),
        reverse: bool,
        moves: Vec<Move>,
    ) -> Outcome<Vec<Pair>> {
        let (start, end) = (start.to_vec(), end.to_vec());
        let walk = Input::Walk { reader: reader.0, cf, start, end, reverse, moves };
        match self.say(walk)?.pop() {
            Some(Effect::Walked(result)) => expect_ok("StorageReader::iter_cf", result),
            other => Err(nonsense(other.as_ref())),
        }
    }

    /// Makes one raw call. Returns the response or the gRPC status.
    pub(crate) fn try_call<C: Call>(
        &mut self,
        request: C,
    ) -> Outcome<Result<C::Response, StorageError>> {
        let mut answers = self.calls(0, vec![request])?;
        answers.pop().ok_or_else(|| nonsense(None))
    }

    /// Makes one raw call, which must be answered with a response.
    ///
    /// # Errors
    /// See [`Kv::in_memory`]. Also fails if the answer is a gRPC status.
    pub fn call<C: Call>(&mut self, request: C) -> Outcome<C::Response> {
        let text = request.brief();
        self.try_call(request)?.map_err(|status| {
            Failure::broke(
                format!("{} ended in a gRPC status instead of a response", C::METHOD),
                format!("asked:  {text}"),
                format!("status: {}", status.text),
            )
        })
    }

    /// Makes several raw calls at the same time. The answers are in the order of the calls.
    ///
    /// # Errors
    /// See [`Kv::in_memory`]. Also fails if a call never completes.
    pub fn calls<C: Call>(
        &mut self,
        seed: u64,
        requests: Vec<C>,
    ) -> Outcome<Vec<Result<C::Response, StorageError>>> {
        let mut answers: Vec<_> = requests.iter().map(|_| None).collect();
        let calls: Vec<_> = requests
            .iter()
            .map(|r| (C::METHOD.to_owned(), ByteBuf::from(r.encode_to_vec())))
            .collect();
        for effect in self.say(Input::Calls { seed, calls })? {
            match effect {
                Effect::Answer(at, answer) => {
                    let slot = answers.get_mut(at as usize).ok_or_else(|| nonsense(None))?;
                    *slot = Some(match answer {
                        Ok(bytes) => {
                            Ok(C::Response::decode(&bytes[..]).map_err(|_| nonsense(None))?)
                        }
                        Err(error) => Err(error),
                    });
                }
                Effect::Stuck(count) => {
                    return Err(Failure::broke(
                        format!("a {} never ends", C::METHOD),
                        format!("{} calls were made together", requests.len()),
                        format!("{count} of them wait, and no other call can wake them"),
                    ));
                }
                other => return Err(nonsense(Some(&other))),
            }
        }
        answers.into_iter().collect::<Option<Vec<_>>>().ok_or_else(|| nonsense(None))
    }
}

/// The number of a reader that the store keeps.
#[derive(Debug, Clone, Copy)]
pub struct Reader(u32);

fn nonsense(effect: Option<&Effect>) -> Failure {
    Failure::Ended { how: format!("the subject's answer does not fit the input: {effect:?}") }
}

fn expect_ok<T>(what: &str, result: Result<T, StorageError>) -> Outcome<T> {
    result.map_err(|error| {
        Failure::broke(
            format!("{what} failed"),
            "the request was valid and the disk worked",
            format!("it returned the error: {}", error.text),
        )
    })
}

/// Returns the engine key of a raw key (see `keys.rs`).
pub(crate) fn raw_key(key: &[u8]) -> Vec<u8> {
    [b"r", key].concat()
}

/// Returns the stored bytes of a raw value: the value itself, and the second at which it expires
/// (0: never).
pub(crate) fn raw_value(value: &[u8], expires_at: u64) -> Vec<u8> {
    [value, &expires_at.to_be_bytes()].concat()
}

/// Returns a change that writes a raw pair directly to the storage, without the handlers.
pub(crate) fn raw_pair(cf: Cf, key: &[u8], value: &[u8]) -> Change {
    Change::Put(cf, raw_key(key), raw_value(value, 0))
}

/// The name of a column family in a request.
pub(crate) fn cf_name(cf: Cf) -> &'static str {
    match cf {
        Cf::Default => "default",
        Cf::Lock => "lock",
        Cf::Write => "write",
        Cf::Unknown => "nonsense",
    }
}

/// Formats a value that may be absent.
pub(crate) fn show_value(value: Option<&Vec<u8>>) -> String {
    value.map_or_else(|| "nothing".into(), |value| show(value))
}

/// Formats pairs.
pub(crate) fn show_pairs<'p>(pairs: impl IntoIterator<Item = (&'p [u8], &'p [u8])>) -> String {
    let pairs: Vec<String> =
        pairs.into_iter().map(|(k, v)| format!("{}={}", show(k), show(v))).collect();
    match pairs.len() {
        0 => "no pair".into(),
        n if n > 12 => {
            format!("{n} pairs: {} ... {}", pairs[..6].join(" "), pairs[n - 2..].join(" "))
        }
        n => format!("{n} pairs: {}", pairs.join(" ")),
    }
}
