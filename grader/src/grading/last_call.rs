//! Finds the call into the student's code in which a test has died, or has spent too long.
//!
//! A process that loops, overflows its stack or runs out of memory reports nothing, not even its
//! seed. So the test runs once more, and keeps its current call in a file. The verdict stays.

use std::fs;
use std::path::Path;
use std::time::Duration;

use sim_base::harness::OPEN_CALL;

use crate::grading::run::{Job, Runner};
use crate::grading::verdict::{Outcome, Status};

/// A call that takes this long is stopped. It may be endless, or only slow.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

const FACT: &str = "this call into your code ";

/// Returns true if a test has hung or died.
pub(crate) fn never_returned(outcome: &Outcome) -> bool {
    outcome.status == Status::Undecided
        || outcome.status == Status::Fail && outcome.seed.is_none()
        || is_known(outcome)
}

/// Returns true if [`add`] has found the call.
pub(crate) fn is_known(outcome: &Outcome) -> bool {
    outcome.facts.iter().any(|fact| fact.starts_with(FACT))
}

/// Runs `job` again, and adds the call and its seed to the outcome if it finds them.
pub(crate) fn add(outcome: &mut Outcome, mut job: Job, runner: &Runner, scratch: &Path) {
    // Any call can be slow while it prints, so the last one would say nothing.
    if outcome.is_noisy() {
        return;
    }
    // The thread of the early explanation may do the same.
    let thread = format!("{:?}", std::thread::current().id());
    let file = scratch.join(format!("call-{}-{thread}.txt", std::process::id()));
    if fs::create_dir_all(scratch).and_then(|()| fs::write(&file, "")).is_err() {
        return;
    }
    let read = || {
        let text = fs::read(&file).unwrap_or_default();
        String::from_utf8_lossy(&text).lines().next().unwrap_or_default().to_owned()
    };
    job.env.push((OPEN_CALL.into(), file.display().to_string()));
    let timeout = CALL_TIMEOUT.min(Duration::from_secs(runner.limits().cpu_seconds) / 2);
    let (mut call, mut since) = (String::new(), Duration::ZERO);
    let mut is_stopped = false;
    let again = runner.until(&job, &mut |now| {
        if std::mem::replace(&mut call, read()) != call {
            since = now;
        }
        is_stopped = now > since + timeout;
        is_stopped
    });
    // A test that reaches its own limit is stopped in the middle of an innocent call.
    let has_died = again.status == Status::Fail && again.seed.is_none();
    if let [seed, _, call] = read().splitn(3, ' ').collect::<Vec<_>>()[..]
        && (has_died || is_stopped)
    {
        outcome.seed = seed.parse().ok();
        let end = if has_died {
            "never returned".to_owned()
        } else {
            format!("was stopped after {} s, so it is endless or slow", timeout.as_secs_f64())
        };
        outcome.facts.push(format!("{FACT}{end}: {call}"));
    }
    let _ = fs::remove_file(file);
}
