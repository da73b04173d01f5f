//! The effects of a round depend on the kinds of work that it has, on the commit of the data that
//! is running, and on whether a sync is due or requested.

use sim::cluster::setup::SECOND;
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::scripted::{Handoff, Report, Subjects, Tester, ToStore};
use crate::harness::unit::bench::INIT;
use crate::harness::unit::messages::{append, heartbeat, put};

holes::graded_tests!(Handoff);

/// An event that gives a round work.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Event {
    /// A heartbeat needs a response.
    Heartbeat,
    /// A new entry must be written.
    Entry,
    /// A read is refused.
    Read,
    /// A heartbeat commits an entry, which changes the data.
    Commit,
    /// Other code changes the data, and asks for a sync.
    Join,
    /// So much time passes that unsynced data must be synced.
    Wait,
}

const EVENTS: [Event; 6] =
    [Event::Heartbeat, Event::Entry, Event::Read, Event::Commit, Event::Join, Event::Wait];

/// The state of the data before a round.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Data {
    Synced,
    Unsynced,
    /// A commit without a sync is running.
    Committing,
    /// A commit with a sync is running.
    Syncing,
}

/// One round, and the work after it.
struct Call {
    data: Data,
    events: Vec<Event>,
    round: Report,
    /// The next round, before which no event has happened and no write has ended.
    next: Report,
    /// All later rounds, in which the writes end.
    rest: Report,
}

impl Call {
    fn count(&self, events: &[Event]) -> usize {
        self.events.iter().filter(|event| events.contains(event)).count()
    }

    fn is_commit_running(&self) -> bool {
        matches!(self.data, Data::Committing | Data::Syncing)
    }

    fn needs_sync(&self) -> bool {
        let is_unsynced = matches!(self.data, Data::Unsynced | Data::Committing);
        self.events.contains(&Event::Join) || (is_unsynced && self.events.contains(&Event::Wait))
    }

    /// Returns the commits that must carry the round's data: at once, or after the running one.
    fn commits(&self) -> &[bool] {
        if self.is_commit_running() { &self.rest.commits } else { &self.round.commits }
    }

    fn show(&self) -> String {
        let effects = |report: &Report| {
            let mut commits = report.commits.iter();
            let one = |effect: &String| match effect.as_str() {
                "WriteKv" if commits.next() == Some(&true) => "WriteKv (synced)".into(),
                _ => effect.clone(),
            };
            report.effects.iter().map(one).collect::<Vec<_>>().join(", ")
        };
        let [round, next, rest] = [&self.round, &self.next, &self.rest].map(effects);
        format!("the round has [{round}], the next one [{next}], and all later ones [{rest}]")
    }
}

fn count(report: &Report, effect: &str) -> usize {
    report.effects.iter().filter(|seen| *seen == effect).count()
}

const CHECKS: [Check<Call>; 8] = [
    Check::new(
        "2B.round",
        "Its messages and answers are sent, even while a commit of the data is running.",
        |call| {
            let has_messages = call.round.sent >= call.count(&[Event::Heartbeat, Event::Commit]);
            Some(has_messages && call.round.answers.len() >= call.count(&[Event::Read]))
        },
    ),
    Check::new(
        "2B.round",
        "Its changes of the log are written, and the peer learns which Ready that makes durable.",
        |call| {
            let is_acknowledged = count(&call.round, "WriteLog") > 0 && call.rest.sent > 0;
            call.events.contains(&Event::Entry).then_some(is_acknowledged)
        },
    ),
    Check::new("2B.round", "redb has one writer, so two commits never run at once.", |call| {
        let begun = call.round.commits.len() + call.next.commits.len();
        Some(begun + usize::from(call.is_commit_running()) <= 1)
    }),
    Check::new("2B.round", "The collected data gets its commit", |call| {
        (call.count(&[Event::Commit, Event::Join]) > 0).then(|| !call.commits().is_empty())
    }),
    Check::new(
        "2B.round",
        "The driver may wait for that effect, so no message and no write of the log comes after \
         it.",
        |call| {
            let commit = call.round.effects.iter().position(|effect| effect == "WriteKv")?;
            let later = &call.round.effects[commit..];
            Some(later.iter().all(|effect| effect != "Send" && effect != "WriteLog"))
        },
    ),
    Check::new(
        "2B.round",
        "A sync that is due (R5), or that other code has asked for, takes place even if no data \
         has collected.",
        |call| call.needs_sync().then(|| call.commits().first() == Some(&true)),
    ),
    Check::new(
        "2B.round",
        "No other commit is synced, because readers would wait for it.",
        |call| {
            let commits = call.round.commits.iter().chain(&call.rest.commits);
            Some(commits.filter(|is_synced| **is_synced).count() <= usize::from(call.needs_sync()))
        },
    ),
    Check::new(
        "2B.round",
        "Turns the round's work into effects, each piece exactly once.",
        |call| {
            let messages = call.count(&[Event::Heartbeat, Event::Commit, Event::Entry]);
            let has_no_more = call.round.sent + call.rest.sent <= messages
                && count(&call.round, "WriteLog") <= 1
                && count(&call.rest, "WriteLog") == 0;
            Some(has_no_more && call.next.effects.is_empty())
        },
    ),
];

/// A follower of n2, in term 6. Its log has enough durable entries for all cases to commit.
struct Follower<'w, 'a> {
    subjects: Subjects<'w, 'a>,
    last: u64,
    commit: u64,
    now: u64,
}

impl Follower<'_, '_> {
    fn cause(&mut self, event: Event) -> Outcome {
        let input = match event {
            Event::Heartbeat | Event::Commit => {
                self.commit += u64::from(event == Event::Commit);
                return self.subjects.deliver(heartbeat(2, 6, self.commit));
            }
            Event::Entry => {
                let base = (self.last, 6);
                self.last += 1;
                let new = vec![put(self.last, 6, &[("a", "1")])];
                return self.subjects.deliver(append(2, 6, base, new, self.commit));
            }
            Event::Read => ToStore::Read,
            Event::Join => ToStore::Join,
            Event::Wait => {
                self.now += 2 * SECOND;
                ToStore::Now(self.now)
            }
        };
        self.subjects.store(input).map(drop)
    }

    fn run(&mut self, data: Data, events: &[Event]) -> Outcome<Call> {
        let (event, until, text) = match data {
            Data::Synced => (Event::Wait, ToStore::Settle, "all data is synced"),
            Data::Unsynced => (Event::Commit, ToStore::Settle, "some data is not synced"),
            Data::Committing => (Event::Commit, ToStore::Poll, "an unsynced commit is running"),
            Data::Syncing => (Event::Join, ToStore::Poll, "a synced commit is running"),
        };
        self.cause(event)?;
        self.subjects.store(until)?;
        let Follower { last, commit, now, .. } = self;
        let state = format!("a follower with last={last} applied={commit}, at time {now}; {text}");
        self.subjects.begin_case(state);
        events.iter().try_for_each(|event| self.cause(*event))?;
        let round = self.subjects.store(ToStore::Poll)?;
        let next = self.subjects.store(ToStore::Poll)?;
        let rest = self.subjects.store(ToStore::Settle)?;
        Ok(Call { data, events: events.to_vec(), round, next, rest })
    }
}

// graded: 2B after 2B.round, chapter-2b.md#rounds, since 0.1.18
/// A round keeps its contracts, in every small case.
///
/// The test combines messages, entries, answers, new data and due syncs in one round. The data is
/// synced or not, and a commit may be running.
///
/// Hint: each kind of work is independent of the others. Only the commit waits for a running one.
fn every_small_round_keeps_the_contracts(run: &mut Tester<'_>) -> Outcome {
    const LAST: u64 = 300;
    let mut checks = Checks::new(&CHECKS);
    let mut subjects = Subjects::new(run)?;
    let log = (INIT.0 + 1..=LAST).map(|index| put(index, 6, &[("a", "1")])).collect();
    subjects.deliver(append(2, 6, INIT, log, INIT.0))?;
    subjects.store(ToStore::Settle)?;
    let mut follower = Follower { subjects, last: LAST, commit: INIT.0, now: 0 };

    let mut rounds = vec![Vec::new()];
    for event in EVENTS {
        let with_event: Vec<_> =
            rounds.iter().map(|events| [&events[..], &[event]].concat()).collect();
        rounds.extend(with_event);
    }
    rounds.extend(EVENTS.map(|event| vec![event, event]));
    rounds.sort_by_key(Vec::len);
    let states = [Data::Synced, Data::Unsynced, Data::Committing, Data::Syncing];
    for events in &rounds {
        for data in states {
            let call = follower.run(data, events)?;
            checks.judge(&call, || call.show())?;
        }
    }
    checks.finish(rounds.len() * states.len())
}
