//! Sources and targets on every small case.
//!
//! The answers for a store depend on its state, its silence, its last report and its two budgets.
//! They also show whether an announcement has ended the silence and kept the budgets.

use std::fmt;

use proto::metapb::StoreState;
use sim::failure::Outcome;

use crate::harness::scheduler::cases::check_all;
use crate::harness::scheduler::cases::{Case, Check, Choices, Host, Report, Scene, Silence};
use crate::harness::scheduler::protocol::{Change, PLACES, Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, World};

holes::graded_tests!(Scheduler);

/// The time in which a budget gains one operator, in milliseconds.
const REFILL: u64 = 60_000;

/// Store 2, which may gain one peer and lose one per minute.
struct Place {
    scene: Scene,
    /// The operators that start at first.
    spent: &'static [Change],
    /// The time that passes then, in milliseconds.
    pause: u64,
    /// True if the store then announces itself again.
    announces: bool,
}

struct Answer {
    is_target: bool,
    is_source: bool,
}

impl Case for Place {
    type Result = Answer;

    fn run(&self, pd: &mut Pd) -> Outcome<Answer> {
        self.scene.open(pd)?;
        for &change in self.spent {
            pd.start_operator(if change == Change::Add(2) { 8 } else { 9 }, change)?;
        }
        pd.now.uptime += self.pause;
        if self.announces {
            pd.hear([(2, Host { report: Report::Announcement, ..Host::UP })])?;
        }
        let (targets, sources): (Vec<u64>, Vec<u64>) = pd.inspect(PLACES, &())?;
        Ok(Answer { is_target: targets.contains(&2), is_source: sources.contains(&2) })
    }

    fn describe(&self) -> Vec<String> {
        let mut lines = vec![
            "the case: the store limit is 1 per minute, and `disconnect_after` is 20000 ms"
                .to_owned(),
            format!("s2: {}", self.host().describe()),
        ];
        lines.extend(self.spent.iter().map(|change| format!("an operator: {}", change.describe())));
        lines.extend((self.pause > 0).then(|| format!("{} ms pass", self.pause)));
        lines.extend(self.announces.then(|| "s2 announces itself again".to_owned()));
        lines
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "for s2, `is_target` is {} and `is_source` is {}", self.is_target, self.is_source)
    }
}

impl Place {
    fn host(&self) -> Host {
        self.scene.host(2)
    }

    /// Returns true if the store is alive and meant to stay, and its limit allows this change.
    fn allows(&self, change: Change) -> bool {
        let silence = if self.announces { 0 } else { self.host().silence.millis() + self.pause };
        self.host().state == StoreState::Up
            && silence <= self.scene.settings.disconnect_after
            && (!self.spent.contains(&change) || self.pause >= REFILL)
    }

    fn is_target(&self) -> bool {
        self.allows(Change::Add(2)) && self.host().report != Report::Busy
    }

    fn is_source(&self) -> bool {
        self.allows(Change::Remove(2))
    }
}

const PLACING: [Check<Place>; 3] = [
    Check::new(
        "3C.places",
        "Returns true if a new peer may be placed on this store: the store is meant to stay, its \
         `health` is alive, and its limit allows one more peer. It has not reported itself as \
         busy, and need not have reported at all.",
        |(case, answer)| (!case.announces).then(|| answer.is_target == case.is_target()),
    ),
    Check::new(
        "3C.places",
        "Returns true if balancing may take a peer from this store: its limit allows that, and it \
         is alive and meant to stay. ... A busy store may well lose a peer.",
        |(case, answer)| (!case.announces).then(|| answer.is_source == case.is_source()),
    ),
    Check::new(
        "3C.announce",
        "... its silence counts from `now`. ... No announcement renews a store's budgets, either.",
        |(case, answer)| {
            let wanted = (case.is_target(), case.is_source());
            case.announces.then_some((answer.is_target, answer.is_source) == wanted)
        },
    ),
];

fn place(host: Host, choices: &mut Choices, announces: bool) -> Place {
    let spent: &[Change] = choices.pick(&[
        &[][..],
        &[Change::Add(2)],
        &[Change::Remove(2)],
        &[Change::Add(2), Change::Remove(2)],
    ]);
    let pause = choices.pick(&[0, 20_000, if announces { REFILL } else { 20_001 }]);
    let scene = Scene {
        settings: Settings { store_limit: 1, ..Settings::default() },
        hosts: vec![Host::UP, host],
        regions: vec![Scene::region(8, &[1]), Scene::region(9, &[1, 2])],
        ..Scene::default()
    };
    Place { scene, spent, pause, announces }
}

fn any_store(choices: &mut Choices) -> Place {
    let state = choices.pick(&[StoreState::Up, StoreState::Offline, StoreState::Tombstone]);
    let silence = choices.pick(&[Silence::None, Silence::Short, Silence::Long]);
    let report = choices.pick(&[Report::Plain, Report::Busy, Report::Announcement]);

    // A store that has sent nothing since the start has no report.
    let is_heard = state != StoreState::Tombstone && silence != Silence::Long;
    choices.require(is_heard || (silence == Silence::Long && report == Report::Plain));
    place(Host { state, silence, report }, choices, false)
}

/// The store is never busy, because an announcement may keep or forget the last report.
fn after_an_announcement(choices: &mut Choices) -> Place {
    let unreported = Host { report: Report::Announcement, ..Host::UP };
    let host = choices.pick(&[Host::UP, unreported, Host::SILENT, Host::LOST, Host::LEAVING]);
    place(host, choices, true)
}

// graded: 3C after 3C.places, chapter-3c.md#sources-and-targets, since 0.1.18
/// A store keeps the contracts of `is_target` and `is_source` in every small case.
///
/// The test goes through all states and healths of a store that is busy, is not, or has not
/// reported. Its budgets are full or used up, and it may announce itself again.
///
/// Hint: the failure names the sentence. Each of its conditions holds whatever the others are.
fn every_small_place_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &PLACING, &[any_store, after_an_announcement])
}
