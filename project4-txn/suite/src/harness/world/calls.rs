//! The RPCs of a store: each request type with its method name and response type.

use std::marker::PhantomData;

use prost::Message;
use proto::kvrpcpb;
use sim::failure::{Failure, Outcome};
use sim::rng::Rng;

use super::{Store, nonsense};
use crate::harness::protocol::Trouble;

/// A request in encoded form, without its type.
#[derive(Debug, Clone)]
pub struct Call {
    /// The RPC's name.
    pub method: &'static str,
    /// The encoded request.
    pub request: Vec<u8>,
    /// The text form of the request.
    pub text: String,
}

/// A request with its RPC and its response type.
pub trait Responds: Message + std::fmt::Debug + Clone {
    /// The RPC's name.
    const METHOD: &'static str;
    /// The type of the response.
    type Response: Message + Default + std::fmt::Debug + Clone + PartialEq;

    /// Encodes the request.
    fn call(&self) -> Call {
        Call {
            method: Self::METHOD,
            request: self.encode_to_vec(),
            text: format!("{} {self:?}", Self::METHOD),
        }
    }
}

macro_rules! calls {
    ($($method:literal $request:ident -> $response:ident),+ $(,)?) => {
        $(impl Responds for kvrpcpb::$request {
            const METHOD: &'static str = $method;
            type Response = kvrpcpb::$response;
        })+

        /// Returns all fields of an encoded request, one per line.
        pub(super) fn fields(method: &str, request: &[u8]) -> String {
            match method {
                $($method => format!("{:#?}", kvrpcpb::$request::decode(request).unwrap_or_default()),)+
                other => other.to_owned(),
            }
        }
    };
}

calls! {
    "KvGet" GetRequest -> GetResponse,
    "KvBatchGet" BatchGetRequest -> BatchGetResponse,
    "KvScan" ScanRequest -> ScanResponse,
    "KvPrewrite" PrewriteRequest -> PrewriteResponse,
    "KvCommit" CommitRequest -> CommitResponse,
    "KvBatchRollback" BatchRollbackRequest -> BatchRollbackResponse,
    "KvCleanup" CleanupRequest -> CleanupResponse,
    "KvPessimisticLock" PessimisticLockRequest -> PessimisticLockResponse,
    "KVPessimisticRollback" PessimisticRollbackRequest -> PessimisticRollbackResponse,
    "KvTxnHeartBeat" TxnHeartBeatRequest -> TxnHeartBeatResponse,
    "KvCheckTxnStatus" CheckTxnStatusRequest -> CheckTxnStatusResponse,
    "KvCheckSecondaryLocks" CheckSecondaryLocksRequest -> CheckSecondaryLocksResponse,
    "KvResolveLock" ResolveLockRequest -> ResolveLockResponse,
    "KvScanLock" ScanLockRequest -> ScanLockResponse,
    "KvGC" GcRequest -> GcResponse,
    "KvDeleteRange" DeleteRangeRequest -> DeleteRangeResponse,
    "UnsafeDestroyRange" UnsafeDestroyRangeRequest -> UnsafeDestroyRangeResponse,
}

/// A store that answers calls: a single one that the judge drives, or a replicated one in a
/// simulated world.
pub trait Answers {
    /// Makes one call and returns its response.
    ///
    /// # Errors
    /// If there is no response.
    fn answered<Q: Responds>(&mut self, request: &Q) -> Outcome<Q::Response>;
    /// The random number generator of this run.
    fn luck(&mut self) -> &mut Rng;
    /// Describes the store's content, for failure messages.
    ///
    /// # Errors
    /// If the store cannot be inspected.
    fn holds(&mut self) -> Outcome<String>;
}

impl Answers for Store<'_, '_> {
    fn answered<Q: Responds>(&mut self, request: &Q) -> Outcome<Q::Response> {
        self.call(request)
    }

    fn luck(&mut self) -> &mut Rng {
        self.rng()
    }

    fn holds(&mut self) -> Outcome<String> {
        Ok(format!("the storage holds {}", crate::harness::rows::show_rows(&self.rows()?)))
    }
}

/// A call that has started.
#[derive(Debug)]
pub struct Pending<R> {
    number: u64,
    response: PhantomData<R>,
}

impl Store<'_, '_> {
    /// Makes one call. The inner result is the response or a gRPC status.
    ///
    /// # Errors
    /// As [`Store::in_memory`](super::Store::in_memory), and if the call waits.
    pub(crate) fn try_call<Q: Responds>(
        &mut self,
        request: &Q,
    ) -> Outcome<Result<Q::Response, Trouble>> {
        // Only a failure needs the text form, which is slow for long values.
        let call =
            Call { method: Q::METHOD, request: request.encode_to_vec(), text: String::new() };
        let number = self.begin(vec![call])?[0];
        self.answer(number)?.ok_or_else(|| stuck(&request.call()))
    }

    /// Makes one call and returns its response.
    ///
    /// # Errors
    /// As [`Store::try_call`], and if the answer is a gRPC status.
    pub fn call<Q: Responds>(&mut self, request: &Q) -> Outcome<Q::Response> {
        self.try_call(request)?.map_err(|status| status_instead(&request.call(), &status))
    }

    /// Starts one call.
    ///
    /// # Errors
    /// As [`Store::in_memory`](super::Store::in_memory).
    pub(crate) fn begin_one<Q: Responds>(&mut self, request: &Q) -> Outcome<Pending<Q::Response>> {
        let number = self.begin(vec![request.call()])?[0];
        Ok(Pending { number, response: PhantomData })
    }

    /// Returns the response of a call that has started, or `None` if it still waits.
    ///
    /// # Errors
    /// As [`Store::in_memory`](super::Store::in_memory), and if the answer is a gRPC status.
    pub(crate) fn poll<R: Message + Default>(
        &mut self,
        pending: &Pending<R>,
    ) -> Outcome<Option<R>> {
        match self.answer(pending.number)? {
            None => Ok(None),
            Some(Ok(response)) => Ok(Some(response)),
            Some(Err(status)) => Err(Failure::broke(
                "a call returned a gRPC status instead of a response",
                "the storage had no fault",
                format!("status: {}", status.text),
            )),
        }
    }

    /// Starts several calls at the same instant, in an order that follows from the seed. Returns
    /// their encoded responses in the order of `calls`. Every call must be answered.
    pub(crate) fn race(&mut self, calls: Vec<Call>) -> Outcome<Vec<Raced>> {
        let numbers = self.begin(calls.clone())?;
        numbers
            .into_iter()
            .zip(calls)
            .map(|(number, call)| match self.answers.remove(&number) {
                None => Err(stuck(&call)),
                Some(Err(status)) => Err(status_instead(&call, &status)),
                Some(Ok(bytes)) => Ok(Raced(bytes.into_vec())),
            })
            .collect()
    }
}

/// The encoded response to a call of a race.
pub struct Raced(Vec<u8>);

impl Raced {
    /// Decodes the response.
    ///
    /// # Errors
    /// If the bytes are not a message of this type.
    pub fn to<R: Message + Default>(&self) -> Outcome<R> {
        R::decode(&self.0[..]).map_err(|_| nonsense(None))
    }
}

fn stuck(call: &Call) -> Failure {
    Failure::broke(
        format!("a {} never ends", call.method),
        format!("asked: {}", short(&super::asked(call.method, &call.request).text)),
        "it waits, and no other call is left that could wake it",
    )
}

fn status_instead(call: &Call, status: &Trouble) -> Failure {
    Failure::broke(
        format!("{} returned a gRPC status instead of a response", call.method),
        format!("asked:  {}", short(&super::asked(call.method, &call.request).text)),
        format!("status: {}", status.text),
    )
}

pub(super) fn short(text: &str) -> String {
    match text.char_indices().nth(400) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text.to_owned(),
    }
}
