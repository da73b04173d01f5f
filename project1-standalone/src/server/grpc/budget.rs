//! The memory that the calls of one connection may take.
//!
//! A connection has three accounts. A call draws on them in this order, and gives everything back
//! when the client has taken its answer:
//!
//! | account | counts | if it is used up |
//! |---|---|---|
//! | [`MAX_RECEIVED_BYTES`] | requests as they are on the wire | the call is refused, or its stream waits |
//! | [`MAX_DECODED_WEIGHT`] | their [`weight`](super::weight), and [`CALL_WEIGHT`] | the call waits |
//! | [`MAX_UNSENT_ANSWER_BYTES`] | answers that the client has not taken | the call waits, and runs again |
//!
//! A call that waits for an account holds nothing of it or of a later one. So calls cannot wait for
//! each other in a circle.
//!
//! The size of an answer is only known when it is there. Reserving the largest possible size would
//! allow only a few calls at a time. So a call runs without a reservation. If its answer does not
//! fit, the answer is dropped at once. The call then waits for room, and runs again. The client
//! notices only the delay.
//!
//! Running again must be harmless. An answer that is not much larger than its request always fits,
//! and that covers raw writes and successful swaps. Larger answers come from reads, failed swaps,
//! and commands of transactions, which clients repeat, too.
//!
//! Left out: a budget for all connections together.

use std::future::Future;
use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::{OwnedSemaphorePermit as Permit, Semaphore};
use tonic::{Request, Status};

use super::blocking::{as_scan, few_at_once, is_blocking_thread, on_blocking_thread};
use super::weight::{MAX_WEIGHT, Weight};
use crate::Error;
use crate::raw::MAX_ANSWER_LEN;
use crate::server::MAX_REQUEST_LEN;

/// The bytes of a connection's requests in progress (128 MiB).
const MAX_RECEIVED_BYTES: usize = 2 * MAX_REQUEST_LEN;

/// The weight of a connection's requests in progress (128 MiB).
const MAX_DECODED_WEIGHT: usize = MAX_WEIGHT;

/// The bytes of the answers that a connection's client has not taken yet (64 MiB).
const MAX_UNSENT_ANSWER_BYTES: usize = MAX_ANSWER_LEN;

/// The weight of a call without lists, in bytes. It covers the call's task, and
/// [`SMALL_ANSWER_BYTES`].
const CALL_WEIGHT: usize = 32 << 10;

/// The bytes by which an answer can be larger than its request without drawing on
/// [`MAX_UNSENT_ANSWER_BYTES`].
const SMALL_ANSWER_BYTES: usize = 16 << 10;

/// The accounts of one connection. Clones share them.
#[derive(Clone)]
pub struct Budget(Arc<Accounts>);

struct Accounts {
    received_bytes: Arc<Semaphore>,
    decoded_weight: Arc<Semaphore>,
    answer_bytes: Arc<Semaphore>,
}

/// Returns the permits for these bytes. More than an account has counts as the whole account.
fn permits(bytes: usize, account: usize) -> u32 {
    u32::try_from(bytes.min(account)).expect("an account is below 4 GiB")
}

async fn wait_for(account: &Arc<Semaphore>, permits: u32) -> Permit {
    account.clone().acquire_many_owned(permits).await.expect("an account is never closed")
}

impl Budget {
    pub(super) fn new() -> Budget {
        let [received, decoded, answers] =
            [MAX_RECEIVED_BYTES, MAX_DECODED_WEIGHT, MAX_UNSENT_ANSWER_BYTES]
                .map(|bytes| Arc::new(Semaphore::new(bytes)));
        Budget(Arc::new(Accounts {
            received_bytes: received,
            decoded_weight: decoded,
            answer_bytes: answers,
        }))
    }

    /// Returns the budget of a request's connection. A request that did not come through a
    /// [`Listener`](super::net::Listener) gets its own.
    pub(super) fn of(extensions: &tonic::Extensions) -> Budget {
        extensions.get().cloned().unwrap_or_else(Budget::new)
    }

    /// Reserves room for `len` bytes of requests. It does not wait: the unread bytes of a few
    /// waiting calls would fill HTTP/2's window, and the calls that have room could never finish.
    ///
    /// # Errors
    /// Unavailable, if there is no room.
    pub(super) fn try_receive(&self, len: usize) -> Result<Permit, Status> {
        let needed = permits(len, MAX_RECEIVED_BYTES);
        self.0.received_bytes.clone().try_acquire_many_owned(needed).map_err(|_| {
            Status::unavailable(format!(
                "this connection has over {MAX_RECEIVED_BYTES} bytes of requests in progress: wait \
                 for their answers, or use more connections"
            ))
        })
    }

    /// Waits for room for `len` bytes of requests.
    pub(super) async fn receive(&self, len: usize) -> Permit {
        wait_for(&self.0.received_bytes, permits(len, MAX_RECEIVED_BYTES)).await
    }

    /// Waits until a request of `len` bytes may be decoded. `received` is its room, which it may
    /// share with other requests.
    pub(super) async fn admit(
        &self,
        received: Arc<Permit>,
        len: usize,
        weight: Weight,
    ) -> Admitted {
        let decoded = wait_for(
            &self.0.decoded_weight,
            permits(weight.bytes + CALL_WEIGHT, MAX_DECODED_WEIGHT),
        )
        .await;
        Admitted(Arc::new(Share {
            answer_bytes: self.0.answer_bytes.clone(),
            free_bytes: len + SMALL_ANSWER_BYTES,
            is_long: weight.is_long(),
            answer: Mutex::default(),
            _request: (received, decoded),
        }))
    }
}

/// The part of a budget that one call holds.
struct Share {
    answer_bytes: Arc<Semaphore>,
    /// The length up to which the answer does not draw on `answer_bytes`.
    free_bytes: usize,
    is_long: bool,
    answer: Mutex<Answer>,
    _request: (Arc<Permit>, Permit),
}

/// The answer of a call, while it is made.
#[derive(Default)]
struct Answer {
    room: Option<Permit>,
    /// The room that this attempt needed and did not get.
    missed_bytes: Option<usize>,
    /// Encoded fields that follow the handler's answer; see [`Pairs`](crate::server::Pairs).
    appended_fields: Vec<Bytes>,
}

impl Share {
    /// Makes room for an answer of `len` bytes. Returns false if the call must run again.
    fn make_room(&self, len: usize) -> bool {
        let needed = len.saturating_sub(self.free_bytes).min(MAX_UNSENT_ANSWER_BYTES);
        if needed == 0 {
            return true;
        }
        let mut answer = self.answer.lock();
        let more = needed.saturating_sub(answer.room.as_ref().map_or(0, Permit::num_permits));
        match (
            self.answer_bytes
                .clone()
                .try_acquire_many_owned(permits(more, MAX_UNSENT_ANSWER_BYTES)),
            &mut answer.room,
        ) {
            (Ok(more), Some(room)) => room.merge(more),
            (Ok(more), room) => *room = Some(more),
            (Err(_), _) => answer.missed_bytes = Some(needed),
        }
        answer.missed_bytes.is_none()
    }
}

/// A request that may run. Its share of the budget returns when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Admitted(Arc<Share>);

impl Admitted {
    /// Runs `attempt` until its encoded answer fits, and returns the parts of that answer. A long
    /// request runs on a separate thread, from its decoding to the encoding of its answer.
    pub(super) async fn run<F>(
        &self,
        mut attempt: impl FnMut(Call) -> F,
    ) -> Result<Vec<Bytes>, Status>
    where
        F: Future<Output = Result<Bytes, Status>> + Send + 'static,
    {
        loop {
            let (share, encoded) = (self.0.clone(), attempt(Call(Some(self.0.clone()))));
            let parts = async move {
                let mut parts = vec![encoded.await?];
                parts.append(&mut share.answer.lock().appended_fields);
                let fits = share.make_room(parts.iter().map(Bytes::len).sum());
                Ok(if fits { parts } else { Vec::new() })
            };
            let parts: Result<Vec<Bytes>, Status> = if self.0.is_long {
                let done = on_blocking_thread(few_at_once(Box::pin(parts))).await;
                done.unwrap_or_else(|panic| Err(Status::unavailable(panic.to_string())))
            } else {
                parts.await
            };
            let Answer { room, missed_bytes: missed, .. } = mem::take(&mut *self.0.answer.lock());
            let Some(missed) = missed else {
                let len: usize = parts.iter().flatten().map(Bytes::len).sum();
                let needed = len.saturating_sub(self.0.free_bytes);
                self.0.answer.lock().room =
                    room.and_then(|mut room| room.split(needed.min(room.num_permits())));
                return parts;
            };
            drop((parts, room));
            // A scan may need more than it had read. Doubling bounds the work that is repeated.
            let room =
                wait_for(&self.0.answer_bytes, permits(2 * missed, MAX_UNSENT_ANSWER_BYTES)).await;
            self.0.answer.lock().room = Some(room);
        }
    }
}

/// A handler's access to the budget of its connection.
///
/// The default is a call without a budget, such as a direct call of a service's method.
#[derive(Clone, Default)]
pub struct Call(Option<Arc<Share>>);

impl Call {
    /// Returns the call that a request belongs to.
    pub fn of<T>(request: &Request<T>) -> Call {
        request.extensions().get().cloned().unwrap_or_default()
    }

    /// Returns a request that belongs to this call.
    pub fn request<T>(self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.extensions_mut().insert(self);
        request
    }

    /// Runs a write to its end, even if no client waits for it any longer. A write must not release
    /// its latches while its batch may still be on the way to the disk.
    ///
    /// # Errors
    /// Those of the write. [`Error::Io`] if it panicked. [`Error::AnswerTooLarge`] if the call must
    /// run again, which its client does not see.
    pub async fn to_the_end<R, E>(
        self,
        write: impl Future<Output = Result<R, E>> + Send + 'static,
    ) -> Result<R, E>
    where
        R: Message + 'static,
        E: From<Error> + Send + 'static,
    {
        // With its type erased, the code below is compiled once for each response, not each caller.
        let write: BoxFuture<_> = Box::pin(async move { self.fit(write.await?) });
        // A separate thread already runs to its end, and a task would return to Raft's thread.
        if is_blocking_thread() {
            return write.await;
        }
        tokio::spawn(write).await.unwrap_or_else(|panic| {
            let what = format!("this is a bug: {panic}");
            Err(Error::Io { doing: "finish a write", what }.into())
        })
    }

    /// Runs a read whose answer may be large on a separate thread.
    pub async fn scan<R, E>(
        self,
        read: impl Future<Output = Result<R, E>> + Send + 'static,
    ) -> Result<R, E>
    where
        R: Message + 'static,
        E: From<Error> + Send + 'static,
    {
        as_scan(Box::pin(async move { self.fit(read.await?) })).await?
    }

    /// Drops an answer that does not fit, before it waits anywhere.
    fn fit<R: Message, E: From<Error>>(&self, answer: R) -> Result<R, E> {
        self.make_room(answer.encoded_len())?;
        Ok(answer)
    }

    /// Makes room for an answer of `len` bytes. After an error, the call runs again.
    pub(super) fn make_room(&self, len: usize) -> Result<(), Error> {
        match &self.0 {
            Some(share) if !share.make_room(len) => {
                Err(Error::AnswerTooLarge { limit: MAX_UNSENT_ANSWER_BYTES })
            }
            _ => Ok(()),
        }
    }

    /// Returns true if the answer goes to a connection, so that [`Call::append`] has an effect.
    pub(super) fn is_on_the_wire(&self) -> bool {
        self.0.is_some()
    }

    /// Sets the encoded fields that are sent after those of the handler's answer.
    pub(super) fn append(&self, fields: Vec<Bytes>) {
        if let Some(share) = &self.0 {
            share.answer.lock().appended_fields = fields;
        }
    }
}
