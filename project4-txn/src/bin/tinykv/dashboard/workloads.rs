//! The two workloads of `tinykv bench` that the dashboard starts. Both check their own results.
//!
//! `read-back` needs only a cluster. The bank needs the client of stage 4D.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};
use standalone::server::task;
use txn::server::Part;

use crate::AnyError;
use crate::bench::{Load, MIN_PAUSE, Outcome, Progress, Workload, run};
use crate::client::Client;

/// Starts and ends one workload, and remembers its last run. Clones share the state.
#[derive(Clone)]
pub(super) struct Runner {
    workload: Workload,
    last: Arc<Mutex<Option<Run>>>,
}

/// The current or last run of a workload.
struct Run {
    load: Arc<Load>,
    phase: Phase,
}

enum Phase {
    /// The bank has opened this number of accounts.
    Filling(u64),
    Running(Progress),
    Ended(Result<Outcome, String>),
}

impl Run {
    fn has_ended(&self) -> bool {
        matches!(self.phase, Phase::Ended(_))
    }
}

impl Runner {
    pub(super) fn new(workload: Workload) -> Runner {
        Runner { workload, last: Arc::default() }
    }

    /// Returns true if the last run has ended with an error.
    pub(super) fn has_failed(&self) -> bool {
        self.last.lock().as_ref().is_some_and(|run| matches!(run.phase, Phase::Ended(Err(_))))
    }

    /// Returns the workload's name for messages.
    fn name(&self) -> &'static str {
        if self.workload == Workload::Bank { "bank" } else { "read-back test" }
    }

    /// Starts a run and returns at once.
    ///
    /// # Errors
    /// The workload needs a stage that is not written, or it is already running.
    pub(super) fn start(&self, client: Arc<Client>, clients: u32) -> Result<String, String> {
        self.workload.require_stages()?;
        let name = self.name();
        let mut last = self.last.lock();
        if last.as_ref().is_some_and(|run| !run.has_ended()) {
            return Err(format!("a {name} is already running: end it first"));
        }
        let load = Arc::new(Load::endless(client, self.workload, clients));
        *last = Some(Run { load: load.clone(), phase: Phase::Filling(0) });
        let runner = self.clone();
        tokio::spawn(task(async move {
            let outcome = runner.fill_and_run(&load).await;
            runner.enter(Phase::Ended(outcome.map_err(|error| error.to_string())));
        }));
        Ok(format!("started a {name} with {clients} clients"))
    }

    async fn fill_and_run(&self, load: &Arc<Load>) -> Result<Outcome, AnyError> {
        load.fill(|progress| self.enter(Phase::Filling(progress.succeeded))).await?;
        run(load, |progress| self.enter(Phase::Running(progress))).await
    }

    fn enter(&self, phase: Phase) {
        if let Some(run) = self.last.lock().as_mut() {
            run.phase = phase;
        }
    }

    /// Stops the run after its current operations.
    ///
    /// # Errors
    /// The workload is not running.
    pub(super) fn end(&self) -> Result<String, String> {
        let name = self.name();
        match self.last.lock().as_ref() {
            Some(run) if !run.has_ended() => run.load.end(),
            _ => return Err(format!("no {name} is running")),
        }
        Ok(format!("the {name} is ending"))
    }
}

/// Returns the bank's progress as a sentence, or `None` before the first run.
pub(super) fn view_of_bank(bank: &Runner) -> Option<String> {
    if Part::Client.require().is_err() {
        return Some("needs stage 4D (extra credit)".into());
    }
    let sentence = match &bank.last.lock().as_ref()?.phase {
        Phase::Filling(0) => "opening accounts".into(),
        Phase::Filling(accounts) => format!("opening accounts: {accounts} so far"),
        Phase::Running(Progress { succeeded: done, per_second, failed, .. }) => format!(
            "{done} transfers and sums, {per_second:.0}/s, {failed} failed, every sum was right"
        ),
        Phase::Ended(Ok(Outcome { latencies: times, failed, .. })) => {
            let done: u64 = times.iter().map(|(_, times)| times.len()).sum();
            format!("ended: {done} transfers and sums, {failed} failed, every sum was right")
        }
        Phase::Ended(Err(error)) => format!("ended: {error}"),
    };
    Some(sentence)
}

/// Returns the type `ReadBack` of `page/readback.js`, or `None` before the first run.
pub(super) fn view_of_read_back(read_back: &Runner) -> Option<Value> {
    let last = read_back.last.lock();
    let run = last.as_ref()?;
    let summary = run.load.summary();
    let error = match &run.phase {
        Phase::Ended(Err(error)) => Some(error),
        _ => None,
    };
    Some(json!({
        "ended": run.has_ended(),
        "error": error,
        "acknowledged": summary.acknowledged,
        "read_back": summary.read_back,
        "unknown": summary.unknown,
        "waiting_seconds": summary.longest_current_wait.as_secs_f64(),
        "is_paused": summary.longest_current_wait >= MIN_PAUSE,
        "pauses": summary.pauses,
        "longest_wait_seconds": summary.longest_wait.as_secs_f64(),
    }))
}
