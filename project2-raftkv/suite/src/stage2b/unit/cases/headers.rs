//! The fate of a new request depends on the peer's role, and on the region, the peer, the term and
//! the epoch in its header. A write also depends on its keys, and on the writes before it.

use sim::contract::{Check, Checks, begin_small_case};
use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, REGION, Tester};
use crate::harness::unit::messages::{
    header, heartbeat, kind, read, region_error, vote, vote_request,
};
use crate::harness::unit::protocol::{ClientAnswer, Header, Input, Parts, Refused, TAIL_KEY};

holes::graded_tests!(Parts);

const TAIL: u64 = 2;

/// The state of peer 1, and the inputs that lead to it.
#[derive(Clone)]
struct Role {
    text: &'static str,
    members: u64,
    inputs: Vec<Input>,
    term: u64,
    /// The peer's certain leader.
    leader: Option<u64>,
}

impl Role {
    fn leads(&self) -> bool {
        self.leader == Some(1)
    }

    fn enter(&self, bench: &mut Bench<'_, '_>, max_uncommitted: u64) -> Outcome {
        // A failure on the way to this role does not belong to the previous case.
        begin_small_case();
        bench.open()?;
        bench.done(Input::StartPeer { me: 1, max_uncommitted })?;
        self.inputs.iter().try_for_each(|input| bench.ask(input.clone()).map(drop))
    }

    fn show(&self) -> String {
        format!("peer 1 of {} {} in term {}; the epoch is 1:1", self.members, self.text, self.term)
    }

    /// Returns the first refusal of `check` that applies to a header.
    fn refusal(&self, header: &Header) -> Option<&'static str> {
        let refusals = [
            ("RegionNotFound", ![REGION, TAIL].contains(&header.region)),
            ("MismatchPeerId", header.peer.is_some_and(|(peer, store)| store == 1 && peer != 1)),
            ("NotLeader", !self.leads()),
            ("StaleCommand", ![0, self.term].contains(&header.term)),
            ("EpochNotMatch", header.epoch.is_some_and(|(_, version)| version != 1)),
        ];
        refusals.into_iter().find(|(_, applies)| *applies).map(|(kind, _)| kind)
    }
}

fn roles(members: u64) -> Vec<Role> {
    let role = |text, inputs: &[Input], term, leader| {
        let inputs = inputs.to_vec();
        Role { text, members, inputs, term, leader }
    };
    if members == 1 {
        return vec![
            role("leads", &[Input::Campaign], 6, Some(1)),
            role("has started", &[], 5, None),
        ];
    }
    let elected = [Input::Campaign, vote(2, 6)];
    let deposed = [&elected[..], &[vote_request(3, 7, (6, 6))]].concat();
    let forgotten = [heartbeat(2, 6, 0), Input::Tick(4, 0)];
    vec![
        role("leads", &elected, 6, Some(1)),
        role("follows n2", &[heartbeat(2, 6, 0)], 6, Some(2)),
        role("has not heard from its leader for a while", &forgotten, 6, None),
        role("campaigns", &[Input::Campaign], 6, None),
        role("is deposed, and knows no leader", &deposed, 7, None),
    ]
}

fn headers(term: u64) -> Vec<Header> {
    let mut all = Vec::new();
    for region in [REGION, TAIL, 9] {
        for peer in [Some((1, 1)), None, Some((4, 1)), Some((2, 2)), Some((1, 2))] {
            for term in [0, term, term - 1, term + 1] {
                let epochs = [Some((1, 1)), None, Some((1, 0)), Some((2, 1)), Some((2, 2))];
                all.extend(epochs.map(|epoch| Header { region, peer, epoch, term }));
            }
        }
    }
    all
}

fn show_refusal(refused: Option<&Refused>) -> String {
    let Some(refused) = refused else { return "the request is accepted".into() };
    let error = region_error(refused);
    let detail = match error.not_leader.map(|error| error.leader) {
        Some(Some(leader)) => format!(", which names peer {}", leader.id),
        Some(None) => ", which names no leader".into(),
        None => String::new(),
    };
    format!("the request gets {}{detail}", kind(refused))
}

/// One call of `check`.
struct Checked {
    /// The first refusal that applies, and the peer's certain leader.
    applies: Option<&'static str>,
    leader: Option<u64>,
    refused: Option<Refused>,
}

impl Checked {
    /// Returns whether the request got this refusal, if it is the first that applies.
    fn gets(&self, wanted: &str) -> Option<bool> {
        (self.applies == Some(wanted)).then(|| self.refused.as_ref().map(kind) == Some(wanted))
    }
}

const CHECKS: [Check<Checked>; 7] = [
    Check::new(
        "2B.check",
        "Checks whether this peer can serve a request with this header.",
        |call| call.applies.is_none().then_some(call.refused.is_none()),
    ),
    Check::new(
        "2B.check",
        "If several apply, it is the first: 1. `RegionNotFound`: the header names neither this \
         peer's region nor its empty tail",
        |call| call.gets("RegionNotFound"),
    ),
    Check::new(
        "2B.check",
        "If several apply, it is the first: ... 2. `MismatchPeerId`: it names another peer on this \
         store.",
        |call| call.gets("MismatchPeerId"),
    ),
    Check::new(
        "2B.check",
        "If several apply, it is the first: ... 3. `NotLeader`: this peer does not lead.",
        |call| call.gets("NotLeader"),
    ),
    Check::new("2B.check", "The error names the `Peer::certain_leader`, if any.", |call| {
        let named = region_error(call.refused.as_ref()?).not_leader?.leader;
        Some(named.map(|peer| peer.id) == call.leader)
    }),
    Check::new(
        "2B.check",
        "If several apply, it is the first: ... 4. `StaleCommand`: the header has a term (not 0) \
         other than the current one.",
        |call| call.gets("StaleCommand"),
    ),
    Check::new("2B.check", "5. `EpochNotMatch`: it has an epoch of another range", |call| {
        call.gets("EpochNotMatch")
    }),
];

// graded: 2B after 2B.check, chapter-2b.md#who-is-served, since 0.1.18
/// Every header gets the answer that the contract gives it, in every small case.
///
/// The test combines regions, peers, terms and epochs, and asks a peer in each role.
///
/// Hint: each of the five checks applies whatever the other fields are, also for the tail.
fn every_small_header_is_checked(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut count = 0;
    for members in [3, 1] {
        let mut bench = Bench::region(run, members)?;
        for role in roles(members) {
            role.enter(&mut bench, u64::MAX)?;
            let state = role.show();
            for header in headers(role.term) {
                count += 1;
                bench.begin_case(&state);
                let applies = role.refusal(&header);
                let refused = bench.taken(read(1, header))?.err();
                let call = Checked { applies, leader: role.leader, refused };
                checks.judge(&call, || show_refusal(call.refused.as_ref()))?;
            }
        }
    }
    checks.finish(count)
}

/// One call of `propose`, and the time until its deadline.
struct Proposed {
    /// The refusals that apply. The contract gives them no order.
    applies: Vec<&'static str>,
    /// True if the write puts a key, and its header names the tail. That is always empty, so it may
    /// refuse any key. But it must accept a range, because each range without an end reaches it.
    puts_in_tail: bool,
    refused: Option<Refused>,
    /// The last index before and after the call.
    last: [u64; 2],
    /// Whether the client is answered before its deadline, and at it, after the peer is deposed.
    is_answered: [bool; 2],
    /// True if the wait has ended before the deadline because the callback was dropped.
    is_dropped: bool,
}

impl Proposed {
    fn show(&self) -> String {
        let answer = match self.is_answered {
            _ if self.refused.is_some() => "",
            _ if self.is_dropped => "; its callback is dropped without an answer",
            [true, _] => "; its client is answered before the deadline",
            [false, true] => "; its client waits until the deadline",
            [false, false] => "; its client is not answered at the deadline",
        };
        let [before, after] = self.last;
        let verdict = show_refusal(self.refused.as_ref());
        format!("{verdict}; the last index was {before} and is {after}{answer}")
    }
}

const WRITE_CHECKS: [Check<Proposed>; 4] = [
    Check::new(
        "2B.propose",
        "The refusals of `Peer::check`, `cmd::fit` and `cmd::encode`. `Refusal::Later` ... if the \
         node refuses the proposal.",
        |call| {
            Some(match &call.refused {
                Some(refused) if call.puts_in_tail && kind(refused) == "KeyNotInRegion" => true,
                Some(refused) => call.applies.contains(&kind(refused)),
                None => call.applies.is_empty(),
            })
        },
    ),
    Check::new("2B.propose", "An accepted write is one new entry in this leader's log.", |call| {
        call.refused.is_none().then_some(call.last[1] == call.last[0] + 1)
    }),
    Check::new(
        "2B.propose",
        "A refused write has appended nothing, so every refusal is definite.",
        |call| Some(call.refused.as_ref()?.definite && call.last[1] == call.last[0]),
    ),
    Check::new(
        "2B.propose",
        "Its client waits, with its deadline, for the result of this very entry.",
        |call| call.refused.is_none().then_some(call.is_answered == [false, true]),
    ),
];

/// The writes that wait before that of a case.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Backlog {
    Empty,
    One,
    /// One write, which is all that the node accepts.
    Full,
}

const DEADLINE: u64 = 10;

/// Returns a write that sets one key in each of these regions. Without any, it deletes a range of the
/// tail, which both regions accept.
fn write(number: u32, header: Header, regions: &[u64], deadline: u64) -> Input {
    let key = |region| if region == TAIL { TAIL_KEY.to_vec() } else { b"k".to_vec() };
    let puts = regions.iter().map(|&region| (key(region), b"v".to_vec().into())).collect();
    Input::Propose { number, header, puts, deadline }
}

fn propose(
    bench: &mut Bench<'_, '_>,
    role: &Role,
    backlog: Backlog,
    named: &Header,
    regions: &[u64],
) -> Outcome<Proposed> {
    role.enter(bench, if backlog == Backlog::Full { 1 } else { u64::MAX })?;
    let mut state = role.show();
    if backlog != Backlog::Empty {
        bench.ask(write(1, header(), &[REGION], u64::MAX))?;
        state += "; one write waits";
    }
    let mut applies = Vec::from_iter(role.refusal(named));
    if regions.iter().any(|region| *region != named.region) {
        applies.push("KeyNotInRegion");
    }
    if backlog == Backlog::Full {
        applies.push("Later");
        state += ", and the node accepts no other";
    }
    let before = bench.round(Input::Tick(0, 0))?.last;
    bench.begin_case(state);
    let refused = bench.taken(write(2, named.clone(), regions, DEADLINE))?.err();
    let has_answer = |told: &[(u32, ClientAnswer)]| told.iter().any(|(number, _)| *number == 2);
    let after = bench.round(Input::Tick(0, 0))?;
    let mut early = after.told;
    let mut is_answered_at_deadline = true;
    // A deadline counts only when the leadership has ended, and a single voter keeps it.
    if refused.is_none() && role.members > 1 {
        let story = bench.case();
        bench.done(heartbeat(2, role.term + 1, 0))?;
        early.extend(bench.round(Input::Tick(1, DEADLINE - 1))?.told);
        is_answered_at_deadline = has_answer(&bench.round(Input::Tick(1, DEADLINE))?.told);
        let end = "then:     n2 deposes the peer, and the write's deadline passes".into();
        bench.describe_case([story, vec![end]].concat());
    }
    let puts_in_tail = named.region == TAIL && !regions.is_empty();
    Ok(Proposed {
        applies,
        puts_in_tail,
        refused,
        last: [before, after.last],
        is_answered: [has_answer(&early), is_answered_at_deadline],
        is_dropped: early.contains(&(2, ClientAnswer::Abandoned)),
    })
}

// graded: 2B after 2B.propose, chapter-2b.md#proposals, since 0.1.20
/// A proposal keeps its contract, in every small case.
///
/// The test combines headers with keys inside and outside their region, and with a range of the tail.
/// It asks peers that lead or do not, and whose node has room or has none.
///
/// Hint: every write goes through all checks, and only the last step changes the log.
fn every_small_write_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&WRITE_CHECKS);
    let mut count = 0;
    let mut headers = Vec::new();
    for region in [REGION, TAIL] {
        let right = Header { region, ..header() };
        headers.extend([
            right.clone(),
            Header { region, ..Header::default() },
            Header { term: 6, ..right.clone() },
            Header { term: 5, ..right.clone() },
            Header { epoch: Some((1, 0)), ..right.clone() },
            Header { peer: Some((4, 1)), ..right },
        ]);
    }
    let keys: [&[u64]; 5] = [&[REGION], &[TAIL], &[REGION, TAIL], &[REGION, REGION], &[]];
    for members in [3, 1] {
        let mut bench = Bench::region(run, members)?;
        // The other roles differ only in their refusal from `check`.
        for role in roles(members).iter().take(2) {
            let backlogs = [Backlog::Empty, Backlog::One, Backlog::Full];
            for backlog in backlogs.into_iter().take(if role.leads() { 3 } else { 1 }) {
                for named in &headers {
                    for regions in keys {
                        count += 1;
                        let call = propose(&mut bench, role, backlog, named, regions)?;
                        checks.judge(&call, || call.show())?;
                    }
                }
            }
        }
    }
    checks.finish(count)
}
