//! `execute` depends on the changes of its command, on the storage's term and faults, and on the
//! other requests for its keys. The commands here are given code.

use proto::errorpb;
use proto::kvrpcpb::{
    Context, GcRequest, PessimisticLockRequest, PessimisticLockResponse,
    PessimisticRollbackRequest, TxnHeartBeatRequest,
};
use sim::contract::{Check, Checks, begin_small_case};
use sim::failure::Outcome;
use sim::rng::Rng;

use crate::harness::cases::keys::{Intent, KEY, NEIGHBOUR, START};
use crate::harness::cases::{Choices, Group, show_change, try_all};
use crate::harness::model::{Key, Model};
use crate::harness::protocol::{Fault, Txn};
use crate::harness::rows::{Row, text};
use crate::harness::world::{self, Brief, Responds, Store, TTL, World, lock, region_context};

holes::graded_tests!(Txn);

type Keys = &'static [&'static [u8]];

/// A command of transaction [`START`], which holds [`KEY`] and [`NEIGHBOUR`].
#[derive(Clone, Copy)]
enum Command {
    Locks(Keys),
    Releases(Keys),
    Extends,
    /// Removes the old versions of two keys, and changes no lock.
    Collects,
}

struct Case {
    command: Command,
    /// The storage's term, or 0 if it has none.
    term: u64,
    /// The context of the request. With a region, the storage acts as its replica.
    context: Context,
    fault: Option<Fault>,
    /// The key for which a request of another transaction waits.
    awaited: Option<&'static [u8]>,
}

struct Call {
    case: Case,
    /// The rows that the command leaves in a storage without terms and faults.
    usual: Vec<Row>,
    after: Vec<Row>,
    /// The region error of the response, or `Err` for a gRPC status.
    answer: Result<Option<errorpb::Error>, String>,
    is_woken: bool,
}

impl Call {
    fn has_changes(&self) -> bool {
        !matches!(self.case.command, Command::Locks([KEY]) | Command::Releases([b"a"]))
    }

    fn releases_awaited_key(&self) -> bool {
        let Command::Releases(keys) = self.case.command else { return false };
        self.case.awaited.is_some_and(|key| keys.contains(&key))
    }
}

const CHECKS: [Check<Call>; 5] = [
    Check::new(
        "4B.execute",
        "The changes are written in one batch, with a context whose `term` is the reader's. ... \
         The reader and the write both use the region, epoch and peer of `context`.",
        |call| Some(!matches!(call.answer, Ok(Some(_)))),
    ),
    Check::new("4B.execute", "then writes its changes and returns its response.", |call| {
        let is_written = call.after != content().rows() && call.answer.is_ok();
        (call.has_changes() && call.case.fault.is_none()).then_some(is_written)
    }),
    Check::new("4B.execute", "Without changes, there is no write.", |call| {
        (!call.has_changes()).then_some(call.answer.is_ok())
    }),
    Check::new(
        "4B.execute",
        "A successful write wakes the requests that wait for the changed locks, and removes the \
         memory locks of these keys. ... A failed write does neither.",
        |call| call.releases_awaited_key().then_some(call.is_woken == call.case.fault.is_none()),
    ),
    Check::new(
        "4B.execute",
        "The changes are written in one batch ... If the storage fails, the write may have \
         happened, unless the error is definite.",
        |call| {
            let fault = call.case.fault.filter(|_| call.has_changes())?;
            let is_whole = match fault {
                Fault::WriteWithoutAnswer => call.after == call.usual,
                _ => call.after == content().rows(),
            };
            Some(call.answer.is_err() && is_whole)
        },
    ),
];

/// Returns the store before each command.
fn content() -> Model {
    let mut key = Key::default();
    key.add_commit((5, 8), Some(Intent::LongPut));
    key.add_commit((10, 15), Some(Intent::Put));
    key.add_lock(START, Intent::Pessimistic);
    Model::default().with(KEY, key.clone()).with(NEIGHBOUR, key)
}

fn any_command(choices: &mut Choices) -> Case {
    let command = choices.of(&[
        Command::Locks(&[b"a"]),
        Command::Locks(&[KEY]),
        Command::Locks(&[b"c", KEY, b"a", b"b", b"d"]),
        Command::Releases(&[KEY]),
        Command::Releases(&[KEY, NEIGHBOUR]),
        Command::Releases(&[b"a", NEIGHBOUR]),
        Command::Releases(&[b"a"]),
        Command::Extends,
        Command::Collects,
    ]);
    let (term, is_replica) = choices.of(&[(0, false), (5, false), (5, true)]);
    let route = if is_replica { region_context(7) } else { Context::default() };
    // Clients may send any term, and only the reader's counts.
    let context = Context { term: choices.of(&[0, 4, 6]), ..route };
    let fault = choices.of(&[None, Some(Fault::WriteLost), Some(Fault::WriteWithoutAnswer)]);
    Case { command, term, context, fault, awaited: choices.of(&[None, Some(KEY), Some(NEIGHBOUR)]) }
}

fn send(
    store: &mut Store,
    command: Command,
    context: Option<Context>,
) -> Outcome<Result<Option<errorpb::Error>, String>> {
    let answer = match command {
        Command::Locks(keys) => {
            let primary_lock = KEY.into();
            let request =
                PessimisticLockRequest { context, primary_lock, ..lock(START, START, keys) };
            store.try_call(&request)?.map(|response| response.region_error)
        }
        Command::Releases(keys) => {
            let keys = keys.iter().map(|&key| key.into()).collect();
            let request = PessimisticRollbackRequest {
                context,
                start_version: START,
                for_update_ts: START,
                keys,
            };
            store.try_call(&request)?.map(|response| response.region_error)
        }
        Command::Extends => {
            let request = TxnHeartBeatRequest {
                context,
                primary_lock: KEY.into(),
                start_version: START,
                advise_lock_ttl: 2 * TTL,
                ..Default::default()
            };
            store.try_call(&request)?.map(|response| response.region_error)
        }
        Command::Collects => {
            let request = GcRequest { context, safe_point: 16 };
            store.try_call(&request)?.map(|response| response.region_error)
        }
    };
    Ok(answer.map_err(|status| status.text))
}

fn run_command(store: &mut Store, case: Case) -> Outcome<Call> {
    // The order of the command and a waiting request must not depend on the seed.
    *store.rng() = Rng::new(1);
    let (before, mut usual) = (content().rows(), Vec::new());
    if matches!(case.fault, Some(Fault::WriteWithoutAnswer)) {
        store.reload(&before)?;
        drop(send(store, case.command, None)?);
        usual = Model::of(store.rows()?).rows();
        // A failure describes only the run with the fault.
        begin_small_case();
    }
    store.reload(&before)?;
    if case.context.region_id > 0 {
        store.become_replica()?;
    }
    store.set_term(case.term)?;
    let context = Some(case.context.clone()).filter(|context| *context != Context::default());
    let mut waiter = None;
    if let Some(key) = case.awaited {
        let request = PessimisticLockRequest { context: context.clone(), ..lock(40, 40, &[key]) };
        waiter = Some(store.begin_one(&request)?);
    }
    if let Some(fault) = case.fault {
        store.fail_once(fault)?;
    }
    let answer = send(store, case.command, context)?;
    store.show_before(before);
    let is_woken = match waiter {
        Some(waiter) => store.poll(&waiter)?.is_some(),
        None => false,
    };
    Ok(Call { case, usual, after: Model::of(store.rows()?).rows(), answer, is_woken })
}

fn show_call(call: &Call) -> String {
    let mut parts = vec![match &call.answer {
        Ok(None) => "it succeeds".to_owned(),
        Ok(Some(error)) => error.brief(),
        Err(status) => format!("it fails with \"{status}\""),
    }];
    match call.case.fault {
        Some(Fault::WriteLost) => parts.push("the disk was to lose the next write".into()),
        Some(_) => parts.push("the disk was to make the next write, and report an error".into()),
        None => {}
    }
    if let Some(key) = call.case.awaited {
        let state = if call.is_woken { "was woken" } else { "still waits" };
        parts.push(format!("a request that waited for {} {state}", text(key)));
    }
    parts.push(show_change(&content(), &Model::of(call.after.clone())));
    parts.join("; ")
}

fn show_expected(call: &Call) -> String {
    let mut result = match call.case.fault {
        _ if !call.has_changes() => "it succeeds without a write",
        None => "it succeeds, and all its changes are written",
        Some(Fault::WriteLost) => "it fails, and no row changes",
        Some(_) => "it fails, although all its changes are written",
    }
    .to_owned();
    if call.releases_awaited_key() {
        result += if call.case.fault.is_none() {
            "; the request is woken"
        } else {
            "; the request waits"
        };
    }
    result
}

/// The number of racing requests for a common key that have succeeded.
struct Winners(usize);

const RACE: [Check<Winners>; 1] = [Check::new(
    "4B.execute",
    "calls `decide` with the latches of all `keys` held ... All latches are held from before the \
     reader is opened until the write has completed.",
    |winners| Some(winners.0 == 1),
)];

/// Two requests for [`KEY`] and other keys, and the seed of their order.
struct Race {
    requests: Vec<world::Call>,
    has_term: bool,
    order: u64,
}

fn any_race(choices: &mut Choices) -> Race {
    let mut request = |start, lists: &[Keys]| {
        PessimisticLockRequest { wait_timeout: -1, ..lock(start, start, choices.of(lists)) }.call()
    };
    let requests = vec![
        request(10, &[&[KEY], &[KEY, b"z"], &[b"a", KEY], &[b"a", b"a", b"b", b"c", KEY, b"z"]]),
        request(11, &[&[KEY], &[KEY, b"d"], &[b"y", KEY], &[KEY, KEY]]),
    ];
    Race { requests, has_term: choices.flag(), order: choices.of(&[1, 2, 3, 4]) }
}

fn run_race(store: &mut Store, race: Race) -> Outcome<Winners> {
    // The store draws the order of its handlers from this generator.
    *store.rng() = Rng::new(race.order);
    store.anew()?;
    store.set_term(u64::from(race.has_term))?;
    let mut winners = 0;
    for answer in store.race(race.requests)? {
        winners += usize::from(answer.to::<PessimisticLockResponse>()?.errors.is_empty());
    }
    Ok(Winners(winners))
}

// graded: 4B after 4B.execute, chapter-4b.md#latches, since 0.1.18
/// `execute` keeps its contract for every small command.
///
/// The test goes through commands that change no key, one key or several. The storage may have a
/// term and may fail, and another request may wait for a key or race for it.
///
/// Hint: `execute` takes the same steps for every command. Only the write is left out, and only if
/// there are no changes.
fn every_small_command_keeps_the_contract(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mut checks = Checks::new(&CHECKS);
    let count = try_all(&[Group::Triples(any_command)], &mut |case| {
        let call = run_command(&mut store, case)?;
        let verdict = checks.judge(&call, || show_call(&call));
        verdict.inspect_err(|_| store.show_expected(show_expected(&call)))
    })?;
    checks.finish(count)?;
    let mut checks = Checks::new(&RACE);
    let count = try_all(&[Group::Triples(any_race)], &mut |race| {
        let winners = run_race(&mut store, race)?;
        let result = || format!("{} of two racing requests have locked k, not one", winners.0);
        checks.judge(&winners, result)
    })?;
    checks.finish(count)
}
