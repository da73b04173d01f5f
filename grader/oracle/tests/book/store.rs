//! The real transactional handlers, over a storage in memory.

use std::sync::Arc;

use futures_util::FutureExt;
use standalone::MemStorage;
use standalone::latches::Latches;
use txn::api::{Response, respond};
use txn::timer::{Sleep, Timer};
use txn::{Concurrency, TxnApi};

pub type Store = TxnApi<MemStorage>;

struct StoppedClock;

impl Timer for StoppedClock {
    fn sleep(&self, _millis: u64) -> Sleep {
        Box::pin(std::future::pending())
    }
}

pub fn empty() -> Store {
    let storage = Arc::new(MemStorage::new());
    TxnApi::new(storage, Latches::new(), Concurrency::new(), Arc::new(StoppedClock))
}

/// Runs a call, and returns the response that a client would get.
pub fn answer<R: Response>(call: impl Future<Output = txn::Result<R>>) -> R {
    let result = call.now_or_never().expect("a call that runs alone never waits");
    respond(result).expect("a storage in memory never fails")
}
