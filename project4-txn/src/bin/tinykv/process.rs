//! `tinykv scheduler` and `tinykv store`: one server of a cluster, in a separate process.
//! `tinykv recover-scheduler` prepares the directory of a scheduler.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use multiraft::process::{run_scheduler, run_store};
use multiraft::raftstore::server as store;
use multiraft::scheduler::server::{self as scheduler, Scheduler};
use txn::server::start_store;

use crate::gc::Collector;
use crate::show::say;
use crate::{AnyError, dashboard};

/// Runs a scheduler, and the garbage collector beside it.
pub async fn scheduler(
    settings: &scheduler::Settings,
    collector: Arc<Collector>,
) -> Result<(), AnyError> {
    let pages = |driver| {
        collector.attach(&driver);
        dashboard::of_scheduler(driver, collector.clone())
    };
    let collect = |scheduler: &Scheduler| {
        let (address, security) = scheduler.for_own_client();
        collector.clone().start(address, security)
    };
    run_scheduler(settings, pages, collect).await
}

/// Rebuilds the directory of a scheduler, and prints the next step.
pub fn recover_scheduler(data: &Path, from: &[PathBuf]) -> Result<(), AnyError> {
    let stores = scheduler::recover(data, from)?;
    Ok(say(format_args!(
        "rebuilt {0} for the stores {stores:?}. If a majority of the scheduler's members still has \
         its data, delete {0} and start this member with --members. Otherwise start all stores, and run \
         `tinykv scheduler --data {0}` with its usual options",
        data.display()
    ))?)
}

/// Runs a store.
pub async fn store(settings: &store::Settings) -> Result<(), AnyError> {
    // With the same type as in the playground, the store is compiled only once.
    let start = start_store(settings, dashboard::of_store as fn(_) -> _);
    run_store(&settings.data, Box::pin(start)).await
}
