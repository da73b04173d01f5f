//! Ids and timestamps on every small case.
//!
//! A crash may follow any answer. So the checks do not wait for one: they compare each answer with
//! the bound that is durable when it leaves.

use std::collections::BTreeMap;
use std::fmt;

use proto::pdpb::{AllocIdRequest, TsoRequest};
use sim::failure::Outcome;

use crate::harness::scheduler::cases::{Case, Check, Choices, check_all};
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, World};

holes::graded_tests!(Scheduler);

/// The number of ids that one save lasts for.
const ID_STEP: u64 = 1000;

/// Calls of `AllocID`, which end early at an id that is not below the durable bound.
struct Allocations {
    /// True if the scheduler has allocated one id and restarted before.
    has_restarted: bool,
    calls: u64,
}

/// The last call that was made.
#[derive(Default)]
struct LastId {
    call: u64,
    id: u64,
    bound: u64,
    saves: u64,
}

impl Case for Allocations {
    type Result = LastId;

    fn run(&self, pd: &mut Pd) -> Outcome<LastId> {
        pd.reopen(Settings::default(), BTreeMap::new())?;
        if self.has_restarted {
            pd.call(AllocIdRequest::default())?;
            pd.restart()?;
        }
        let saves_before = pd.saves;
        let mut last = LastId::default();
        for call in 1..=self.calls {
            let id = pd.call(AllocIdRequest::default())?.id;
            let bound = pd.durable_number(b"id_bound");
            last = LastId { call, id, bound, saves: pd.saves - saves_before };
            if id >= bound {
                break;
            }
        }
        Ok(last)
    }

    fn describe(&self) -> Vec<String> {
        let scheduler = if self.has_restarted { "restarted" } else { "new" };
        vec![format!(
            "the case: a {scheduler} scheduler gets up to {} calls of AllocID",
            self.calls
        )]
    }
}

impl fmt::Display for LastId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LastId { call, id, bound, saves } = self;
        write!(f, "call {call} returns {id}; the durable bound is {bound}, after {saves} saves")
    }
}

const ALLOCATING: [Check<Allocations>; 2] = [
    Check::new(
        "3C.ids",
        "No crash repeats an id: before an answer with the id leaves, a larger bound is on disk, \
         under `saved::ID_BOUND`.",
        |(_, last)| Some(last.id < last.bound),
    ),
    // A scheduler may save a little early, and so once more than it has to.
    Check::new("3C.ids", "One save lasts for `ID_STEP` ids.", |(_, last)| {
        Some(last.saves <= last.call.div_ceil(ID_STEP) + 1)
    }),
];

fn allocations(choices: &mut Choices) -> Allocations {
    let (has_restarted, bounds) = choices.pick(&[(false, 2), (true, 1)]);
    Allocations { has_restarted, calls: bounds * ID_STEP + 3 }
}

// graded: 3C after 3C.ids, chapter-3c.md#ids-and-timestamps, since 0.1.18
/// The source of ids keeps the contract of `next` at every id, up to and beyond a bound.
///
/// The test compares each id with the bound on disk, in a new scheduler and in a restarted one.
///
/// Hint: a restart continues *at* the bound, so the bound itself is not a safe id yet.
fn every_small_id_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &ALLOCATING, &[allocations])
}

/// The largest number of timestamps in one request.
const MAX_COUNT: u32 = (1 << 18) - 1;

#[derive(Clone, Copy)]
struct Request {
    follows_restart: bool,
    /// The step of the clock before the request, in milliseconds.
    step: i64,
    count: u32,
}

/// Requests for timestamps. Only the last one may have an impossible count.
struct Requests(Vec<Request>);

/// The physical and the logical part of a timestamp.
type Stamp = (i64, i64);

struct LastStamp {
    /// The largest timestamp of the earlier answers.
    earlier: Stamp,
    answer: Result<Stamp, String>,
    bound: u64,
}

impl Case for Requests {
    type Result = LastStamp;

    fn run(&self, pd: &mut Pd) -> Outcome<LastStamp> {
        pd.reopen(Settings::default(), BTreeMap::new())?;
        let mut earlier = (0, 0);
        let mut answer = Ok(earlier);
        for &Request { follows_restart, step, count } in &self.0 {
            earlier = earlier.max(answer.unwrap_or_default());
            if follows_restart {
                pd.restart()?;
            }
            pd.now.wall = pd.now.wall.saturating_add_signed(step);
            let response = pd.try_call(TsoRequest { count, ..Default::default() })?;
            let timestamp = response.map(|response| response.timestamp.unwrap_or_default());
            answer = timestamp.map(|timestamp| (timestamp.physical, timestamp.logical));
        }
        Ok(LastStamp { earlier, answer, bound: pd.durable_number(b"tso_bound") })
    }

    fn describe(&self) -> Vec<String> {
        let mut lines = vec!["the case: a new scheduler".to_owned()];
        for request in &self.0 {
            lines.extend(request.follows_restart.then(|| "it crashes and restarts".to_owned()));
            lines.extend(
                (request.step != 0).then(|| format!("the clock moves by {} ms", request.step)),
            );
            lines.push(format!("a request for {} timestamps", request.count));
        }
        lines
    }
}

impl fmt::Display for LastStamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.answer {
            Ok((physical, logical)) => write!(f, "the answer is {physical}.{logical}")?,
            Err(error) => write!(f, "the answer is the error `{error}`")?,
        }
        let (physical, logical) = self.earlier;
        write!(f, ", the one before was {physical}.{logical}; the durable bound is {}", self.bound)
    }
}

impl Requests {
    /// Returns the count of the last request, if it is possible.
    fn count(&self) -> Option<u32> {
        self.0.last().map(|request| request.count).filter(|count| (1..=MAX_COUNT).contains(count))
    }
}

const STAMPING: [Check<Requests>; 3] = [
    Check::new("3C.tso", "`Tso` refuses the count (INVALID_VALUE).", |(case, last)| {
        let is_refused = last.answer.as_ref().is_err_and(|error| error.starts_with("InvalidValue"));
        case.count().is_none().then_some(is_refused)
    }),
    Check::new(
        "3C.tso",
        "No crash repeats a timestamp: before an answer leaves, the bound that `Tso` relies on is \
         on disk, under `saved::TSO_BOUND`.",
        |(_, last)| last.answer.as_ref().ok().map(|stamp| stamp.0.cast_unsigned() < last.bound),
    ),
    Check::new("3C.tso", "Returns the next `count` timestamps of `Tso`.", |(case, last)| {
        let count = i64::from(case.count()?);
        let is_new = |&(physical, logical): &Stamp| {
            logical + 1 >= count && (physical, logical + 1 - count) > last.earlier
        };
        Some(last.answer.as_ref().is_ok_and(is_new))
    }),
];

/// The steps of the clock. The first bound is 3,000 ms ahead of the first request.
const STEPS: [i64; 5] = [0, 2_999, 3_000, 60_000, -3_600_000];

fn requests(choices: &mut Choices) -> Requests {
    let first = Request { follows_restart: false, step: 0, count: 1 };
    let (restart_before, count) = choices.pick(&[
        (false, None),
        (false, Some(1)),
        (false, Some(MAX_COUNT)),
        (true, Some(1)),
        (true, Some(MAX_COUNT)),
    ]);
    let step = choices.pick(&STEPS);
    let second = count.map(|count| Request { follows_restart: restart_before, step, count });
    let last = Request {
        follows_restart: choices.pick(&[false, true]),
        step: choices.pick(&STEPS),
        count: choices.pick(&[1, 2, MAX_COUNT, 0, MAX_COUNT + 1]),
    };
    Requests([first].into_iter().chain(second).chain([last]).collect())
}

// graded: 3C after 3C.tso, chapter-3c.md#ids-and-timestamps, since 0.1.18
/// The scheduler keeps the contract of `timestamps` in every small case.
///
/// The test goes through two or three requests for small, large and impossible counts. Between them
/// the scheduler may restart, and the clock stands still, reaches the bound, jumps or goes back.
///
/// Hint: the failure names the sentence. `Tso` may ask for a save although the clock has not moved.
fn every_small_timestamp_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &STAMPING, &[requests])
}
