//! The cases of a peer: the files from which it starts, and a few steps.
//!
//! No write of a case reaches the files: the storage keeps new entries in its cache, and the judge
//! only reports that they are durable or applied. So the next case opens the same files again.

use sim::contract::{Check, Checks};
use sim::failure::{Outcome, show};

use super::history::{History, Image};
use super::trial::Trial;
use crate::unit::bench::{Bench, INIT, REGION, Tester};
use crate::unit::describe;
use crate::unit::messages::mark;
use crate::unit::protocol::{ApplyState, Input, Op, State};

/// Something that happens to the peer. A step that cannot happen in its state is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// A leader sends one entry, and perhaps commits it. If the entry replaces some at the end of
    /// the log, that leader is new.
    Appends {
        replaced: usize,
        commits: bool,
    },
    /// A new leader replaces the entries of this node's term with as many of the term before them, as
    /// in the paper's figure 8. One entry of its own follows.
    AppendsOlder,
    /// A leader commits the whole log with an empty append.
    Commits,
    Heartbeat,
    /// n3 asks for a vote, and gets it.
    Votes,
    /// n2 asks for a vote in a new term, but its log is behind.
    Rejects,
    Campaigns,
    /// n2 votes for this peer.
    Wins,
    Proposes,
    /// n2 acknowledges the entries that were sent to it.
    Acknowledges,
    /// A client reads this region. Only a read of the tail has no deadline.
    Reads(u64),
    /// The deadlines of the waiting reads pass.
    Expires,
    /// n2 answers the oldest heartbeat that asks for reads.
    ConfirmsOldest,
    /// n2 answers the newest one. The others are lost.
    ConfirmsNewest,
    /// A Ready is taken, and ends the round.
    Ready,
    /// A Ready is taken, and the round goes on.
    ReadyAndMore,
    /// The oldest unfinished write is reported.
    SyncsOne,
    /// The newest write is reported, which covers all others.
    Syncs,
    /// The first report arrives again.
    RepeatsReport,
    /// The oldest entry that was handed out is applied.
    AppliesOne,
    /// All entries that were handed out are applied.
    Applies,
}

/// The files from which the peer starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disk {
    New,
    /// The log is `[6@6 7@6]`, and only entry 6 is committed. Nothing is applied.
    Restarted,
    /// The same log is applied and truncated.
    Compacted,
}

/// The cases that begin with the same files.
pub struct Cases {
    pub members: u64,
    pub disk: Disk,
    pub steps: Vec<Vec<Step>>,
}

/// The steps that make the peer a leader, whose first entry is not durable yet.
pub const ELECTION: &[Step] = &[Step::Campaigns, Step::Ready, Step::Syncs, Step::Wins, Step::Ready];

/// Formats the calls of a case for its failure.
fn story(start: &str, inputs: &[Input]) -> Vec<String> {
    let mut lines = vec![format!("before:   {start}")];
    for input in inputs {
        let (is_follow_up, text) = match input {
            Input::Ready | Input::ReadyAndMore | Input::Persisted(_) | Input::Applied(_) => {
                (true, describe::call(input))
            }
            Input::Propose { number, puts, .. } => {
                (false, format!("Peer::propose(write {number}: put {})", show(&puts[0].0)))
            }
            Input::Read { number, header, .. } => {
                (false, format!("Peer::read(read {number}; region={})", header.region))
            }
            Input::Tick(..) => (false, "Peer::tick, at the deadline of region 1's reads".into()),
            _ => (false, describe::call(input)),
        };
        match lines.last_mut() {
            Some(line) if is_follow_up && line.starts_with("then:") => {
                *line = format!("{line}, {text}");
            }
            _ if is_follow_up => lines.push(format!("then:     {text}")),
            _ => lines.push(format!("call:     {text}")),
        }
    }
    lines
}

/// Writes the files of a start. Returns their state, which is also the node's, and the commit
/// index.
fn prepare(bench: &mut Bench<'_, '_>, disk: Disk) -> Outcome<(Image, u64)> {
    if disk == Disk::New {
        return Ok((Image { term: INIT.1, vote: 0, log: vec![INIT] }, INIT.0));
    }
    let state = State { term: 6, vote: 0, commit: 6, last: 7 };
    let log = Op::Append(REGION, vec![mark(6, 6), mark(7, 6)]);
    bench.write_log(vec![log, Op::State(REGION, state)])?;
    if disk == Disk::Restarted {
        return Ok((Image { term: 6, vote: 0, log: vec![INIT, (6, 6), (7, 6)] }, 6));
    }
    let applied = ApplyState { applied: 7, truncated: (7, 6), commit: (7, 6) };
    bench.done(Input::PutApplyState(applied))?;
    Ok((Image { term: 6, vote: 0, log: vec![(7, 6)] }, 7))
}

/// Runs all cases, the shortest of each start first, and applies all checks to each call.
pub fn check_all(run: &mut Tester<'_>, checks: &[Check<History>], all: Vec<Cases>) -> Outcome {
    let mut checks = Checks::new(checks);
    let count = all.iter().map(|cases| cases.steps.len()).sum();
    for Cases { members, disk, mut steps } in all {
        steps.sort_by_key(Vec::len);
        let mut bench = Bench::region(run, members)?;
        let (image, commit) = prepare(&mut bench, disk)?;
        let truncated = image.log[0];
        let start = format!(
            "peer 1 of {members} starts with {}; commit={commit} applied={}",
            image.show(),
            truncated.0
        );
        for steps in steps {
            bench.begin_case(&start);
            bench.open()?;
            bench.done(Input::StartPeer { me: 1, max_uncommitted: u64::MAX })?;
            let mut trial = Trial::new(&mut bench, &mut checks, members, &image, commit);
            let result = steps.into_iter().try_for_each(|step| trial.take(step));
            let inputs = trial.inputs;
            result.inspect_err(|_| bench.describe_case(story(&start, &inputs)))?;
        }
    }
    checks.finish(count)
}
