//! The end of a truncation depends on the start of the log, on the slowest member, on the durable
//! index, and on how the log compares with each of the two limits.

use prost::Message as _;
use proto::raft_cmdpb::{AdminRequest, RaftRequestHeader};
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::cases::Place;
use crate::harness::unit::bench::{Bench, INIT, REGION, Tester};
use crate::harness::unit::messages::{accept, header, mark, propose, vote};
use crate::harness::unit::protocol::{Input, Op, Parts, State};

holes::graded_tests!(Parts);

/// The leader's term. Its log is [6@6 7@6 8@7 9@7 10@7], and all of it is applied.
const TERM: u64 = 7;
const LAST: u64 = 10;

fn place(index: u64) -> Place {
    (index, if index < 8 { 6 } else { TERM })
}

/// One call of `log_gc`.
struct Call {
    truncated: u64,
    /// The last entry that all members are known to have.
    slowest: u64,
    durable: u64,
    /// The length and the size of the log, each with its limit.
    measures: [(u64, u64); 2],
    command: Option<(RaftRequestHeader, Place)>,
}

impl Call {
    fn index(&self) -> Option<u64> {
        self.command.as_ref().map(|(_, (index, _))| *index)
    }

    fn has_twice_a_limit(&self) -> bool {
        self.measures.iter().any(|&(measure, limit)| measure >= 2 * limit)
    }

    /// Returns the last entry that neither a restart nor a member that counts may need.
    fn possible(&self) -> u64 {
        if self.has_twice_a_limit() { self.durable } else { self.durable.min(self.slowest) }
    }

    /// Formats the command, and the reasons for the right one.
    fn show(&self) -> String {
        let [(length, _), (size, _)] = self.measures;
        let members = match self.slowest {
            _ if self.has_twice_a_limit() => {
                "has reached twice a limit, so slow members do not count".into()
            }
            0 => "is below twice both limits, and n3 has not answered yet".into(),
            slowest => {
                format!("is below twice both limits, and the slowest member is at {slowest}")
            }
        };
        let (index, term) = place(self.possible());
        let right = if index > self.truncated {
            format!("the last entry to remove is {index}@{term}")
        } else {
            "all entries must stay".into()
        };
        let command = self.show_command();
        format!(
            "{command}; the log (length {length} up to `durable`, {size} bytes) {members}: {right}"
        )
    }

    fn show_command(&self) -> String {
        let Some((header, (index, term))) = &self.command else { return "no command".into() };
        let (peer, epoch) =
            (header.peer.unwrap_or_default(), header.region_epoch.unwrap_or_default());
        format!(
            "CompactLog up to {index}@{term}, with region={} peer={} store={} epoch={}:{} term={}",
            header.region_id, peer.id, peer.store_id, epoch.conf_ver, epoch.version, header.term
        )
    }
}

const CHECKS: [Check<Call>; 5] = [
    Check::new(
        "2CB.log_gc",
        "After a power failure, the log can restore the effect of all entries after `durable` \
         (R4).",
        |call| Some(call.index()? <= call.durable),
    ),
    Check::new(
        "2CB.log_gc",
        "No member needs a snapshot because of it, unless the log has reached twice one of the \
         `limits`",
        |call| {
            // If n3 is known to need a snapshot already, it loses nothing, and n2 has all entries.
            let needs_snapshot = (1..call.truncated).contains(&call.slowest);
            (!call.has_twice_a_limit() && !needs_snapshot).then_some(call.index()? <= call.slowest)
        },
    ),
    Check::new(
        "2CB.log_gc",
        "Returns the command that removes as many entries as possible from a long log, or `None` \
         if all must stay.",
        |call| {
            let possible = call.possible();
            Some(match call.index() {
                Some(index) => index >= possible && index > call.truncated,
                None => possible <= call.truncated,
            })
        },
    ),
    Check::new(
        "2CB.log_gc",
        "The command has the index and the term of the last entry to remove.",
        |call| call.command.as_ref().map(|(_, named)| *named == place(named.0)),
    ),
    Check::new(
        "2CB.log_gc",
        "The header names this region, this peer, and the current epoch and term.",
        |call| {
            let (header, _) = call.command.as_ref()?;
            let has_peer = header.peer.is_some_and(|peer| (peer.id, peer.store_id) == (1, 1));
            let has_epoch =
                header.region_epoch.is_some_and(|at| (at.conf_ver, at.version) == (1, 1));
            Some(has_peer && has_epoch && (header.region_id, header.term) == (REGION, TERM))
        },
    ),
];

/// Makes peer 1 of new files the leader, whose log n2 has. Returns the size of the log in bytes.
fn lead(bench: &mut Bench<'_, '_>, members: u64, truncated: u64) -> Outcome<u64> {
    bench.begin_case("both files are empty");
    bench.reopen([Vec::new(), Vec::new()])?;
    bench.done(Input::Create((1..=members).collect()))?;
    let state = State { term: 6, vote: 0, commit: INIT.0, last: 7 };
    let log = Op::Append(REGION, vec![mark(6, 6), mark(7, 6)]);
    bench.write_log(vec![log, Op::State(REGION, state)])?;
    bench.open()?;
    bench.done(Input::StartPeer { me: 1, max_uncommitted: u64::MAX })?;
    bench.done(Input::Campaign)?;
    let replicate = |bench: &mut Bench<'_, '_>, index| {
        if members > 1 {
            bench.persist_all()?;
            bench.done(accept(2, TERM, index))?;
        }
        bench.settle()
    };
    if members > 1 {
        bench.persist_all()?;
        bench.done(vote(2, TERM))?;
    }
    replicate(bench, 8)?;
    // The log has no bytes yet, so the peer need not estimate how many are left.
    if truncated > INIT.0 {
        bench.done(Input::Compacted(truncated, place(truncated).1))?;
    }
    for number in 1..=2 {
        bench.ask(propose(number, header(), "k", "v"))?;
    }
    Ok(replicate(bench, LAST)?.apply.iter().map(|entry| entry.data.len() as u64).sum())
}

/// Calls `log_gc` with each durable index and all limits that make the log long. Returns the number
/// of calls.
fn try_limits(
    bench: &mut Bench<'_, '_>,
    checks: &mut Checks<'_, Call>,
    state: &str,
    [truncated, slowest, size]: [u64; 3],
) -> Outcome<usize> {
    let mut count = 0;
    for durable in INIT.0..=LAST {
        let length = durable.saturating_sub(truncated);
        for entries in [1, 2, 100] {
            for bytes in [1 << 20, size / 2 + 1, size / 2] {
                if length < entries && size < bytes {
                    continue;
                }
                count += 1;
                bench.begin_case(state);
                let command = bench.log_gc(entries, bytes, durable)?.map(|(header, admin)| {
                    let admin = AdminRequest::decode(&admin[..]).unwrap_or_default();
                    let compact = admin.compact_log.unwrap_or_default();
                    let header = RaftRequestHeader::decode(&header[..]).unwrap_or_default();
                    (header, (compact.compact_index, compact.compact_term))
                });
                let measures = [(length, entries), (size, bytes)];
                let call = Call { truncated, slowest, durable, measures, command };
                checks.judge(&call, || call.show())?;
            }
        }
    }
    Ok(count)
}

// graded: 2CB after 2CB.log_gc, chapter-2c.md#where-to-cut, since 0.1.18
/// A long log is truncated at the right entry, in every small case.
///
/// The test combines the start of the log, the slowest member and the durable index with limits
/// that the log has reached once or twice, in entries or in bytes.
///
/// Hint: `durable` always counts. Twice either limit only ends the wait for slow members.
fn every_small_log_is_truncated_at_the_right_entry(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut bench = Bench::new(run)?;
    let mut count = 0;
    for (members, truncated) in [(3, 5), (3, 6), (3, 8), (1, 6)] {
        let size = lead(&mut bench, members, truncated)?;
        // n3 begins without any response, and then catches up.
        let progress: &[u64] = if members == 1 { &[LAST] } else { &[0, 7, 8, 9, LAST] };
        for &slowest in progress {
            if members > 1 && slowest > 0 {
                bench.done(accept(3, TERM, slowest))?;
            }
            let state = format!(
                "peer 1 of {members} leads term {TERM} with [6@6 7@6 8@7 9@7 10@7], truncated up \
                 to {truncated}; log_bytes={size} slowest_match={slowest}"
            );
            count += try_limits(&mut bench, &mut checks, &state, [truncated, slowest, size])?;
        }
    }
    checks.finish(count)
}
