//! A store's announcement on every small case.
//!
//! The result depends on what the scheduler knows about the store, on the announced state and
//! address, and on the store that has this address. The test of `places` looks at the silence and
//! the budgets afterwards, because only that later hole shows them.

use std::fmt;

use proto::metapb::{Store, StoreLabel, StoreState};
use proto::pdpb::{ErrorType, GetAllStoresRequest, PutStoreRequest};
use sim::failure::Outcome;

use crate::harness::scheduler::cases::{Case, Check, Choices, Host, Scene, check_all};
use crate::harness::scheduler::protocol::Scheduler;
use crate::harness::scheduler::world::{Pd, World, store};

holes::graded_tests!(Scheduler);

struct Announcement {
    scene: Scene,
    /// A store that has taken over the address of the tombstone s1.
    successor: Option<Store>,
    store: Store,
}

struct Answer {
    error: Option<ErrorType>,
    stores: Vec<Store>,
    after_crash: Vec<Store>,
}

impl Case for Announcement {
    type Result = Answer;

    fn run(&self, pd: &mut Pd) -> Outcome<Answer> {
        let request = |store: &Store| PutStoreRequest { store: Some(store.clone()), header: None };
        self.scene.open(pd)?;
        if let Some(successor) = &self.successor {
            pd.done(request(successor))?;
        }
        let error = pd.call(request(&self.store))?.header.and_then(|header| header.error);
        let stores = pd.call(GetAllStoresRequest::default())?.stores;
        pd.restart()?;
        let after_crash = pd.call(GetAllStoresRequest::default())?.stores;
        Ok(Answer { error: error.map(|error| error.r#type()), stores, after_crash })
    }

    fn describe(&self) -> Vec<String> {
        let mut lines = vec!["the case:".to_owned()];
        for (id, host) in self.scene.stores() {
            lines.push(format!("s{id} at {}: {}", store(id).address, host.describe()));
        }
        lines.extend(
            self.successor.iter().map(|store| format!("announced before: {}", show(store))),
        );
        lines.push(format!("the announcement: {}", show(&self.store)));
        lines
    }
}

/// Formats a store: `s2 at 127.0.0.1:20002 (Up, with a label)`.
fn show(store: &Store) -> String {
    let label = if store.labels.is_empty() { "" } else { ", with a label" };
    format!("s{} at {} ({:?}{label})", store.id, store.address, store.state())
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |stores: &[Store]| stores.iter().map(show).collect::<Vec<_>>().join(", ");
        match self.error {
            Some(error) => write!(f, "refused with {}", error.as_str_name())?,
            None => write!(f, "accepted")?,
        }
        write!(f, "; the stores are {}", list(&self.stores))?;
        if self.after_crash != self.stores {
            write!(f, "; after a crash they are {}", list(&self.after_crash))?;
        }
        Ok(())
    }
}

impl Announcement {
    fn known(&self) -> Vec<Store> {
        let saved =
            self.scene.stores().map(|(id, host)| Store { state: host.state.into(), ..store(id) });
        saved.chain(self.successor.clone()).collect()
    }

    fn state(&self) -> StoreState {
        let known = self.known().into_iter().find(|known| known.id == self.store.id);
        known.map_or(StoreState::Up, |known| known.state())
    }

    /// Returns the errors whose conditions hold. Any of them is right.
    fn errors(&self) -> Vec<ErrorType> {
        let is_twin = |other: &Store| {
            other.id != self.store.id
                && other.address == self.store.address
                && other.state() != StoreState::Tombstone
        };
        let errors = [
            (self.store.id == 0, ErrorType::InvalidValue),
            (self.state() == StoreState::Tombstone, ErrorType::StoreTombstone),
            (self.known().iter().any(is_twin), ErrorType::DuplicatedEntry),
        ];
        errors.into_iter().filter(|(applies, _)| *applies).map(|(_, error)| error).collect()
    }

    /// Judges the answer if the condition of this error holds.
    fn is_refused(&self, error: ErrorType, answer: &Answer) -> Option<bool> {
        let errors = self.errors();
        errors.contains(&error).then(|| {
            let is_unchanged = answer.stores == self.known() && answer.after_crash == answer.stores;
            answer.error.is_some_and(|error| errors.contains(&error)) && is_unchanged
        })
    }
}

const HOLE: &str = "3C.announce";

const ANNOUNCING: [Check<Announcement>; 5] = [
    Check::new(HOLE, "INVALID_VALUE: the id is 0.", |(case, answer)| {
        case.is_refused(ErrorType::InvalidValue, answer)
    }),
    Check::new(HOLE, "STORE_TOMBSTONE: the store was removed for good.", |(case, answer)| {
        case.is_refused(ErrorType::StoreTombstone, answer)
    }),
    Check::new(
        HOLE,
        "DUPLICATED_ENTRY: another store has this address, and is not a tombstone.",
        |(case, answer)| case.is_refused(ErrorType::DuplicatedEntry, answer),
    ),
    Check::new(
        HOLE,
        "Only the scheduler decides a store's *state*, which is `Up` at first.",
        |(case, answer)| {
            let all = answer.stores.iter().chain(&answer.after_crash);
            let mut own = all.filter(|store| store.id == case.store.id);
            answer.error.is_none().then(|| own.all(|store| store.state() == case.state()))
        },
    ),
    Check::new(
        HOLE,
        "Adds a store, or updates a known one. Afterwards the scheduler has the store as \
         announced, also after a crash",
        |(case, answer)| {
            let mut wanted = case.known();
            wanted.retain(|known| known.id != case.store.id);
            wanted.push(Store { state: case.state().into(), ..case.store.clone() });
            wanted.sort_by_key(|store| store.id);
            let is_kept = answer.stores == wanted && answer.after_crash == wanted;
            case.errors().is_empty().then_some(answer.error.is_none() && is_kept)
        },
    ),
];

/// Store 2 announces itself, with its own address, a new one, or that of store 1.
fn beside_another_store(choices: &mut Choices) -> Announcement {
    let (id, known) = choices.pick(&[
        (2, None),
        (2, Some(Host::UP)),
        (2, Some(Host::LEAVING)),
        (2, Some(Host::LOST)),
        (2, Some(Host::LEAVING_AND_LOST)),
        (2, Some(Host::TOMBSTONE)),
        (0, None),
    ]);
    let address = store(choices.pick(&[2, 9, 1])).address;
    let (other, has_successor) = choices.pick(&[
        (Host::UP, false),
        (Host::LEAVING, false),
        (Host::LOST, false),
        (Host::LEAVING_AND_LOST, false),
        (Host::TOMBSTONE, false),
        (Host::TOMBSTONE, true),
    ]);
    let state = choices.pick(&[StoreState::Up, StoreState::Offline, StoreState::Tombstone]);
    let has_label = choices.pick(&[false, true]);

    let scene = Scene { hosts: [other].into_iter().chain(known).collect(), ..Scene::default() };
    let successor = has_successor.then(|| Store { id: 3, ..store(1) });
    let labels =
        Vec::from_iter(has_label.then(|| StoreLabel { key: "zone".into(), value: "z1".into() }));
    let store = Store { id, address, state: state.into(), labels, ..Default::default() };
    Announcement { scene, successor, store }
}

// graded: 3C after 3C.announce, chapter-3c.md#stores, since 0.1.18
/// The scheduler keeps the contract of `announce` in every small case.
///
/// The test goes through a store that is new, up, leaving, lost or a tombstone. It announces each
/// state, and its own address, a new one, or that of another store in each of these conditions.
///
/// Hint: the failure names the sentence. A tombstone and a living store may have the same address.
fn every_small_announcement_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &ANNOUNCING, &[beside_another_store])
}
