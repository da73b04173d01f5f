//! Runs a store or a scheduler as a process, from its start until a signal ends it.
//!
//! `multiraft-store`, `multiraft-scheduler` and `tinykv` all use these functions, so they behave
//! alike:
//!
//! - The log goes to standard error.
//! - Standard output gets one line that begins with `ready`, as soon as clients may connect.
//!   Programs that start a server read its addresses from that line.
//! - Ctrl-c, SIGTERM and closing the terminal cause a clean shutdown.
//! - A panic in any thread ends the process.

use std::fmt;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use axum::Router;
use serde::de::{Deserialize as _, DeserializeOwned, Deserializer, Error as _};
use standalone::server::{Security, exit_on_panic, interrupted, log_filter, start_log};
use toml::Value;

use crate::raftstore::server::StoreServer;
use crate::scheduler::server::{Driver, Scheduler, Settings};

/// An error whose text is meant for the operator.
pub type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Sends the log to standard error. Call this only once in a process.
///
/// # Errors
/// `filter` is not a level, such as `info`, or a list such as `warn,multiraft=debug`.
pub fn log_to_stderr(filter: &str) -> Result<(), AnyError> {
    let wrong = |why| format!("`log` is \"{filter}\": {why}. Try `--log info`");
    start_log(log_filter(filter).map_err(wrong)?);
    Ok(())
}

/// Starts a store and runs it until a signal arrives. `data` is the store's data directory.
///
/// # Errors
/// The store cannot start, or it has stopped by itself; see [`StoreServer::ended`].
pub async fn run_store(
    data: &Path,
    start: impl Future<Output = Result<StoreServer, AnyError>>,
) -> Result<(), AnyError> {
    exit_on_panic();
    let interrupted = interrupted()?;
    tokio::pin!(interrupted);
    // Startup waits for the scheduler indefinitely. A signal may cut it short, like a crash.
    let mut store = tokio::select! {
        started = start => started?,
        () = &mut interrupted => return Ok(()),
    };
    let (id, addr, status_addr) = (store.id(), store.addr(), store.status_addr());
    let extras = store.extras();
    print_ready(format_args!("id={id} addr={addr} status-addr={status_addr} {extras}"), data);
    tokio::select! {
        ended = store.ended() => ended,
        () = interrupted => {
            store.shutdown().await;
            Ok(())
        }
    }
}

/// Starts a scheduler and runs it until a signal arrives.
///
/// `pages` are served beside its status pages. `start_tasks` is called when the scheduler is ready,
/// and its result is dropped before the shutdown.
///
/// # Errors
/// The scheduler cannot start (see [`Scheduler::start`]), or its disk has failed.
pub async fn run_scheduler<Tasks>(
    settings: &Settings,
    pages: impl FnOnce(Arc<Driver>) -> Router,
    start_tasks: impl FnOnce(&Scheduler) -> Tasks,
) -> Result<(), AnyError> {
    exit_on_panic();
    // Watch for signals before anything is open. Then a signal during the start also causes a clean
    // shutdown.
    let interrupted = interrupted()?;
    let scheduler = Scheduler::start(settings, pages).await?;
    let (addr, status_addr) = (scheduler.addr(), scheduler.status_addr());
    print_ready(format_args!("addr={addr} status-addr={status_addr}"), &settings.data);
    let tasks = start_tasks(&scheduler);
    let ended = tokio::select! {
        why = scheduler.failure() => Err(why.into()),
        () = interrupted => Ok(()),
    };
    drop(tasks);
    scheduler.shutdown().await;
    ended
}

/// Prints the error, if there is one, and returns the exit code for `main`.
pub fn exit_code(result: Result<(), AnyError>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _ = writeln!(io::stderr(), "error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn print_ready(fields: fmt::Arguments, data: &Path) {
    // The server also runs if the reader has closed the pipe.
    let _ = writeln!(io::stdout(), "ready {fields} data={}", data.display());
}

/// Parses a time such as `500ms`, `20s`, `30m`, `2h` or `7d`, and returns its milliseconds.
pub fn parse_millis(text: &str) -> Option<u64> {
    let units = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
    units.into_iter().find_map(|(unit, millis)| {
        text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(millis)
    })
}

/// Reads the file of `--config`. Without one, no field is set.
pub(crate) fn read_config<T: DeserializeOwned + Default>(path: Option<&Path>) -> Result<T, String> {
    let Some(path) = path else { return Ok(T::default()) };
    let bytes = std::fs::read(path).map_err(|e| {
        format!("--config {} cannot be read: {e}. Correct the path", path.display())
    })?;
    // UTF-16 without its byte-order mark can be valid UTF-8, with a zero beside each letter.
    let Some(text) = str::from_utf8(&bytes).ok().filter(|text| !text.contains('\0')) else {
        return Err(format!("--config {} is not UTF-8 text. Save it as UTF-8", path.display()));
    };
    toml::from_str(text).map_err(|e| format!("--config {}: {e}", path.display()))
}

/// Reads a field as the text of its flag. The file may also have a number, or a list of texts.
pub(crate) fn flag_text<'a, D: Deserializer<'a>>(field: D) -> Result<Option<String>, D::Error> {
    let text = match Value::deserialize(field)? {
        Value::String(text) => Ok(text),
        Value::Integer(number) => Ok(number.to_string()),
        other => other.try_into().map(|list: Vec<String>| list.join(",")),
    };
    text.map(Some).map_err(|_| D::Error::custom("expected a text in quotes"))
}

/// Returns true if `addr` has a host name and a fixed port, and the certificate allows that name.
/// Otherwise a server advertises the address of its socket.
pub(crate) fn is_usable_name(addr: &str, security: &Security) -> bool {
    let is_name = addr.parse::<SocketAddr>().is_err() && addr.contains(char::is_alphabetic);
    is_name && !addr.ends_with(":0") && security.verify(Some(addr)).is_ok()
}
