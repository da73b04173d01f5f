//! A `CompactLog` command depends on its index, compared with the truncated and the applied index,
//! on its form, and on the command before it.

use proto::raft_cmdpb::{AdminCmdType, AdminRequest, CompactLogRequest};
use sim::contract::{Check, Checks, begin_small_case};
use sim::failure::Outcome;

use crate::harness::cases::{Place, show_places};
use crate::harness::unit::bench::{Bench, REGION, Tester};
use crate::harness::unit::describe::apply_state;
use crate::harness::unit::messages::{admin, mark, results};
use crate::harness::unit::protocol::{ApplyState, Entry, Input, Op, Parts, State};

holes::graded_tests!(Parts);

/// The applied index before each case.
const APPLIED: u64 = 8;

/// Returns an entry of the log. The entries 7 and 8 share a term, and so do those from 9 on.
fn place(index: u64) -> Place {
    match index {
        ..=5 => (index, 5),
        6 => (index, 6),
        7..=8 => (index, 7),
        _ => (index, 8),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Right,
    WithoutTerm,
    OfOtherType,
}

/// A command that truncates the log up to an index.
#[derive(Clone, Copy)]
struct Command {
    index: u64,
    form: Form,
}

impl Command {
    fn entry(self, at: u64) -> Entry {
        let compact_term = if self.form == Form::WithoutTerm { 0 } else { place(self.index).1 };
        let compact_log = Some(CompactLogRequest { compact_index: self.index, compact_term });
        let kind = match self.form {
            Form::OfOtherType => AdminCmdType::TransferLeader,
            _ => AdminCmdType::CompactLog,
        };
        let request = AdminRequest { cmd_type: kind.into(), compact_log, ..Default::default() };
        admin(at, place(at).1, request)
    }
}

/// One task, judged by its last command. An earlier case has judged the commands before that one.
struct Call {
    command: Command,
    /// The applied and the truncated index before the command, and the outcomes before it.
    applied: u64,
    truncated: u64,
    earlier: Vec<Place>,
    result: &'static str,
    outcomes: Vec<Place>,
    stored: Option<ApplyState>,
}

impl Call {
    fn is_valid(&self) -> bool {
        self.command.form == Form::Right && self.command.index <= self.applied
    }

    fn has_truncated(&self, index: u64) -> bool {
        self.stored.is_some_and(|state| state.truncated == place(index))
    }

    fn has_no_effect(&self) -> bool {
        self.outcomes == self.earlier && self.has_truncated(self.truncated)
    }

    fn show(&self) -> String {
        let stored = self.stored.as_ref().map_or("no apply state".into(), apply_state);
        let (result, outcomes) = (self.result, show_places(&self.outcomes));
        format!("the last result is {result}; the outcomes are {outcomes}; the disk has {stored}")
    }
}

const CHECKS: [Check<Call>; 3] = [
    Check::new(
        "2CB.compact_log",
        "The truncated state names the command's index and term, and so does the outcome.",
        |call| {
            let index = call.command.index;
            let has_outcome = call.outcomes == [&call.earlier[..], &[place(index)]].concat();
            let has_moved = call.result == "success" && has_outcome && call.has_truncated(index);
            (call.is_valid() && index > call.truncated).then_some(has_moved)
        },
    ),
    Check::new(
        "2CB.compact_log",
        "It never moves back. A command that comes too late to move it succeeds without an \
         outcome.",
        |call| {
            let is_late = call.is_valid() && call.command.index <= call.truncated;
            is_late.then(|| call.result == "success" && call.has_no_effect())
        },
    ),
    Check::new(
        "2CB.compact_log",
        "No entry is lost before it is applied, not even the one that contains the command. A \
         command that asks for that, or is malformed, is refused with `Refusal::Invalid`.",
        |call| {
            // A malformed command that is also too late may get either result.
            let may_succeed = call.command.index <= call.truncated;
            let is_allowed = call.result == "Invalid" || (may_succeed && call.result == "success");
            (!call.is_valid()).then(|| is_allowed && call.has_no_effect())
        },
    ),
];

/// Applies a command to a log that is truncated up to `truncated`. If there is a `first` index, a
/// valid command for it comes before, in the same task.
fn apply(
    bench: &mut Bench<'_, '_>,
    truncated: u64,
    first: Option<u64>,
    command: Command,
) -> Outcome<Call> {
    let start =
        ApplyState { applied: APPLIED, truncated: place(truncated), commit: place(APPLIED) };
    begin_small_case();
    bench.done(Input::PutApplyState(start))?;
    bench.open()?;
    let first_command = first.map(|index| Command { index, form: Form::Right });
    let commands = first_command.into_iter().chain([command]);
    let outcome = bench.apply(commands.zip(APPLIED + 1..).map(|(c, at)| c.entry(at)).collect())?;
    Ok(Call {
        command,
        applied: APPLIED + u64::from(first.is_some()),
        truncated: truncated.max(first.unwrap_or(0)),
        earlier: first.filter(|index| *index > truncated).map(place).into_iter().collect(),
        result: results(&outcome).pop().unwrap_or("missing"),
        outcomes: outcome.cuts,
        stored: bench.dump()?.apply,
    })
}

// graded: 2CB after 2CB.compact_log, chapter-2c.md#cutting-the-log, since 0.1.18
/// A `CompactLog` command keeps its contract, in every small case.
///
/// The test goes through indexes below, at and above the truncated and the applied index, with
/// malformed commands, and with two commands in one task.
///
/// Hint: check the form first. Then compare only indexes, because many entries share a term.
fn every_small_command_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut bench = Bench::region(run, 3)?;
    let log = (6..=10).map(|index| mark(index, place(index).1)).collect();
    let state = State { term: 8, vote: 0, commit: 10, last: 10 };
    bench.write_log(vec![Op::Append(REGION, log), Op::State(REGION, state)])?;
    let mut cases = Vec::new();
    for truncated in [5, 7, 8] {
        cases.extend((5..=10).map(|index| (truncated, None, Command { index, form: Form::Right })));
        for form in [Form::WithoutTerm, Form::OfOtherType] {
            cases.extend([5, 7, 8].map(|index| (truncated, None, Command { index, form })));
        }
    }
    for (truncated, first) in [(5, 6), (5, 8), (6, 7), (7, 7), (8, 7)] {
        let second = |index| (truncated, Some(first), Command { index, form: Form::Right });
        cases.extend((6..=10).map(second));
    }
    for &(truncated, first, command) in &cases {
        let call = apply(&mut bench, truncated, first, command)?;
        checks.judge(&call, || call.show())?;
    }
    checks.finish(cases.len())
}
