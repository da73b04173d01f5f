//! `tinykv scheduler` and `tinykv store`: one server of a cluster, in a separate process.

use std::io::{self, Write as _};
use std::sync::Arc;

use multiraft::raftstore::server as store;
use multiraft::scheduler::server::{self as scheduler, Scheduler};
use txn::server::start_store;

use super::gc::Collector;
use crate::{AnyError, dashboard};
use standalone::server::interrupted;

/// Runs a scheduler, and the garbage collector beside it.
pub async fn scheduler(
    settings: &scheduler::Settings,
    collector: Arc<Collector>,
) -> Result<(), AnyError> {
    // Watch for signals before anything is open. Then a signal during the start also causes a clean
    // shutdown.
    let interrupted = interrupted()?;
    let pages = |driver| dashboard::of_scheduler(driver, collector.clone());
    let scheduler = Scheduler::start_with(settings, pages).await?;
    let (addr, status_addr) = (scheduler.addr(), scheduler.status_addr());
    // One line for programs that start this one; everything else is log output. Ignore a closed
    // pipe.
    let data = settings.data.display();
    let _ = writeln!(io::stdout(), "ready addr={addr} status-addr={status_addr} data={data}");
    let collecting = collector.start(addr.to_string(), settings.security.clone());
    let failed = tokio::select! {
        () = scheduler.ended() => true,
        () = interrupted => false,
    };
    drop(collecting);
    scheduler.shutdown().await;
    if failed { Err("the disk has failed: see the log".into()) } else { Ok(()) }
}

/// Runs a store.
pub async fn store(settings: &store::Settings) -> Result<(), AnyError> {
    let interrupted = interrupted()?;
    let mut store = start_store(settings, dashboard::of_store).await?;
    let (id, addr, status_addr) = (store.id(), store.addr(), store.status_addr());
    let data = settings.data.display();
    let _ =
        writeln!(io::stdout(), "ready id={id} addr={addr} status-addr={status_addr} data={data}");
    tokio::select! {
        ended = store.ended() => ended,
        () = interrupted => {
            store.shutdown().await;
            Ok(())
        }
    }
}
