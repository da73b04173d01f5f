//! `tinykv scheduler` and `tinykv store`: one server of a cluster, in a separate process.
//! `tinykv recover-scheduler` prepares the directory of a scheduler.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use multiraft::raftstore::server as store;
use multiraft::scheduler::server::{self as scheduler, Scheduler};
use txn::server::start_store_with_options;

use super::gc::Collector;
use super::show::say;
use crate::{AnyError, dashboard};
use standalone::server::interrupted;

/// Runs a scheduler, and the garbage collector beside it.
pub async fn scheduler(
    settings: &scheduler::Settings,
    options: &scheduler::Options,
    collector: Arc<Collector>,
) -> Result<(), AnyError> {
    // Watch for signals before anything is open. Then a signal during the start also causes a clean
    // shutdown.
    let interrupted = interrupted()?;
    let pages = |driver| dashboard::of_scheduler(driver, collector.clone());
    let scheduler = Scheduler::start_with_options(settings, options, pages).await?;
    let (addr, status_addr) = (scheduler.addr(), scheduler.status_addr());
    // One line for programs that start this one; everything else is log output. Ignore a closed
    // pipe.
    let data = settings.data.display();
    let _ = writeln!(io::stdout(), "ready addr={addr} status-addr={status_addr} data={data}");
    // The collector is a client, so it uses the address that the certificate names.
    let public = options.advertise_addr.clone().unwrap_or_else(|| addr.to_string());
    let collecting = collector.start(public, settings.security.clone());
    let failed = tokio::select! {
        () = scheduler.ended() => true,
        () = interrupted => false,
    };
    drop(collecting);
    scheduler.shutdown().await;
    if failed {
        Err("the disk has failed: free some space or repair it, then start the scheduler again"
            .into())
    } else {
        Ok(())
    }
}

/// Rebuilds the directory of a scheduler, and prints the next step.
pub fn recover_scheduler(data: &Path, from: &[PathBuf]) -> Result<(), AnyError> {
    let stores = scheduler::recover(data, from)?;
    Ok(say(format_args!(
        "rebuilt {0} for the stores {stores:?}. Start all of them, and run \
         `tinykv scheduler --data {0}` with its usual options",
        data.display()
    ))?)
}

/// Runs a store.
pub async fn store(settings: &store::Settings, options: &store::Options) -> Result<(), AnyError> {
    let interrupted = interrupted()?;
    tokio::pin!(interrupted);
    // Startup waits for the scheduler indefinitely. A signal may cut it short, like a crash.
    let starting = Box::pin(start_store_with_options(settings, options, dashboard::of_store));
    let mut store = tokio::select! {
        started = starting => started?,
        () = &mut interrupted => return Ok(()),
    };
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
