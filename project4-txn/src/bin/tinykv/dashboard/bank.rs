//! The bank workload of `tinykv bench`, started from the dashboard.

use std::sync::{Arc, Mutex, PoisonError};

use standalone::server::task;
use txn::server::Part;

use crate::bench::{Load, run};
use crate::client::Client;

/// The current or last run of the bank.
#[derive(Default)]
pub(super) struct Bank(Arc<Mutex<Ledger>>);

#[derive(Default)]
struct Ledger {
    load: Option<Arc<Load>>,
    says: Option<String>,
}

impl Bank {
    /// Returns the bank's progress, or `None` before the first run.
    pub(super) fn says(&self) -> Option<String> {
        if Part::Client.require().is_err() {
            return Some("needs stage 4D (extra credit)".into());
        }
        self.0.lock().unwrap_or_else(PoisonError::into_inner).says.clone()
    }

    /// Starts a bank and returns at once.
    ///
    /// # Errors
    /// Stage 4D is not written, or a bank is already running.
    pub(super) fn run(&self, client: Arc<Client>, clients: u32) -> Result<String, String> {
        Part::Client.require()?;
        let mut ledger = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if ledger.load.is_some() {
            return Err("a bank is already running: end it first".into());
        }
        let load = Arc::new(Load::bank(client, clients));
        ledger.load = Some(load.clone());
        ledger.says = Some("opening accounts".into());
        let shared = self.0.clone();
        tokio::spawn(task(async move {
            let say = |text: String| {
                shared.lock().unwrap_or_else(PoisonError::into_inner).says = Some(text);
            };
            let done = async {
                load.fill(|progress| say(format!("opening accounts: {} so far", progress.done)))
                    .await?;
                run(&load, |progress| {
                    let (done, failed) = (progress.done, progress.failed);
                    let pace = progress.per_second;
                    say(format!("{done} transfers and sums, {pace:.0}/s, {failed} failed, every sum was right"));
                })
                .await
            };
            match done.await {
                Ok(outcome) => {
                    let done: u64 = outcome.times.iter().map(|(_, times)| times.len()).sum();
                    say(format!(
                        "ended: {done} transfers and sums, {} failed, every sum was right",
                        outcome.failed
                    ));
                }
                Err(error) => say(format!("ended: {error}")),
            }
            shared.lock().unwrap_or_else(PoisonError::into_inner).load = None;
        }));
        Ok(format!("started a bank with {clients} clients"))
    }

    /// Stops the bank after its current operations.
    ///
    /// # Errors
    /// No bank is running.
    pub(super) fn end(&self) -> Result<String, String> {
        let ledger = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let load = ledger.load.as_ref().ok_or("no bank is running")?;
        load.end();
        Ok("the bank is ending".into())
    }
}
