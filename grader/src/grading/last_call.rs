//! Finds the call into the student's code in which a test has died, or has spent too long.
//!
//! A process that loops, overflows its stack or runs out of memory reports nothing, not even its
//! seed. So the test runs once more, and keeps its current call in a file. The verdict stays.
//! The second run can also begin while the first one is still stuck.

use std::fs;
use std::path::Path;
use std::time::Duration;

use sim_base::harness::OPEN_CALL;

use crate::grading::run::{Job, Runner};
use crate::grading::verdict::{Outcome, Status};

/// A call that takes this long is stopped. It may be endless, or only slow.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(2);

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

/// The call in which a second run has died, or was stopped.
struct Call {
    seed: Option<u64>,
    description: String,
    /// The time for which the call had not returned, or `None` if the process died in it.
    stuck_seconds: Option<f64>,
    /// The outcome of the second run.
    again: Outcome,
}

/// Runs `job` again, and adds the call and its seed to the outcome if it finds them. Gives up when
/// `stop` returns true for the time of that run.
pub(crate) fn add(
    outcome: &mut Outcome,
    job: Job,
    runner: &Runner,
    scratch: &Path,
    stop: &mut dyn FnMut(Duration) -> bool,
) {
    // Any call can be slow while it prints, so the last one would say nothing.
    if outcome.is_noisy() {
        return;
    }
    let Some(call) = find(job, runner, scratch, stop) else { return };
    outcome.seed = call.seed;
    let end = match call.stuck_seconds {
        Some(seconds) => format!("was stopped after {seconds} s, so it is endless or slow"),
        None => "never returned".to_owned(),
    };
    outcome.facts.push(format!("{FACT}{end}: {}", call.description));
}

/// Works like [`add`], for a test that still runs. Returns an outcome with what is known so far, if
/// a call does not return.
pub(crate) fn of_running(
    job: Job,
    runner: &Runner,
    scratch: &Path,
    stop: &mut dyn FnMut(Duration) -> bool,
) -> Option<Outcome> {
    let Call { seed, description, stuck_seconds, again } = find(job, runner, scratch, stop)?;
    let mut facts = vec![format!("{FACT}has not returned for {} s: {description}", stuck_seconds?)];
    facts.extend(again.is_noisy().then_some(again.broke));
    Some(Outcome { seed, facts, said: again.said, ..Outcome::without_line(Status::Undecided, "") })
}

fn find(
    mut job: Job,
    runner: &Runner,
    scratch: &Path,
    stop: &mut dyn FnMut(Duration) -> bool,
) -> Option<Call> {
    // The thread of the early explanation may do the same.
    let thread = format!("{:?}", std::thread::current().id());
    let file = scratch.join(format!("call-{}-{thread}.txt", std::process::id()));
    fs::create_dir_all(scratch).and_then(|()| fs::write(&file, "")).ok()?;
    let read = || {
        let text = fs::read(&file).unwrap_or_default();
        String::from_utf8_lossy(&text).lines().next().unwrap_or_default().to_owned()
    };
    job.env.push((OPEN_CALL.into(), file.display().to_string()));
    let timeout = CALL_TIMEOUT.min(Duration::from_secs(runner.limits().cpu_seconds) / 2);
    let (mut call, mut since) = (String::new(), Duration::ZERO);
    let mut is_stuck = false;
    let again = runner.until(&job, &mut |now| {
        if std::mem::replace(&mut call, read()) != call {
            since = now;
        }
        is_stuck = now > since + timeout;
        is_stuck || stop(now)
    });
    let line = read();
    let _ = fs::remove_file(&file);
    let [seed, _, description] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else { return None };
    // A test that reaches its own limit, or `stop`, ends in the middle of an innocent call.
    let has_died = again.status == Status::Fail && again.seed.is_none();
    (has_died || is_stuck).then(|| Call {
        seed: seed.parse().ok(),
        description: description.to_owned(),
        stuck_seconds: (!has_died).then_some(timeout.as_secs_f64()),
        again,
    })
}
