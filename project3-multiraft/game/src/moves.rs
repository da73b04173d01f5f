//! The moves of the cluster: their words, their limits, and `expect`.

use sim::cluster::protocol::{Micros, NodeId, RegionView};
use sim::cluster::setup::SECOND;
use sim::play::Stop;

use crate::scene::Game;
use crate::scheduler::Order;
use crate::stores::{self, Hold};

/// The form of each move, and its meaning. The book has the same table.
pub(crate) const HELP: &[(&str, &str)] = &[
    (
        "stores N",
        "the first line: 3 to 6 stores run, and one region on the first three has all keys",
    ),
    (
        "stage 3b",
        "the second line: uses the scripted scheduler of the tests, which only follows orders",
    ),
    (
        "put KEY VALUE",
        "the client writes a key; after a refusal it corrects its map and tries again",
    ),
    ("get KEY", "it reads a key"),
    (
        "ask STORE REGION vN cN",
        "sends one read with this epoch, past the map; the answer is served, or the error's name",
    ),
    ("load N", "it writes up to 100 new keys; a region splits by itself at about 30"),
    ("check", "it reads back every key that was acknowledged"),
    ("split KEY", "orders a new region boundary at this key"),
    (
        "move REGION STORE STORE",
        "orders a peer from one store to another; name the region as r5, or by a key in it",
    ),
    ("lead REGION STORE", "orders the leadership to this store"),
    ("add store", "an empty store joins"),
    ("crash STORE", "it loses its power"),
    ("restart STORE", "it starts from its disk"),
    (
        "cut STORE",
        "it reaches neither the other stores nor the scheduler, but the client still reaches it",
    ),
    ("heal", "all links work again"),
    (
        "hold STORE [snapshots]",
        "the messages of other stores wait in front of it, or only their snapshots",
    ),
    ("release STORE", "it gets those messages"),
    (
        "wait [SECONDS]",
        "2 seconds pass, or up to 10; orders go on, but the scheduler plans nothing",
    ),
    ("schedule [SECONDS]", "the same, and the scheduler repairs and balances (stage 3C)"),
    (
        "expect ANSWER",
        "checks the client's last answer: acknowledged, refused, unknown, a value or nothing",
    ),
    ("expect regions N", "checks the number of regions"),
    ("expect voters REGION STORE...", "checks the stores of its voters"),
    ("expect leader REGION STORE", "checks the store of its leader"),
];

pub(crate) const MAX_STORES: u64 = 6;
const MAX_KEYS: usize = 400;
const MAX_REGIONS: usize = 20;
/// No move begins after this time.
const MAX_TIME: Micros = 300 * SECOND;

/// A move that is possible.
pub(crate) enum Move<'m> {
    Put(&'m str, &'m str),
    Get(&'m str),
    /// A read at a store, with the epoch in place of the region's own.
    Ask(NodeId, Box<RegionView>),
    Load(usize),
    Check,
    Order(Box<RegionView>, Order),
    AddStore,
    Crash(NodeId),
    Restart(NodeId),
    Cut(NodeId),
    Heal,
    Hold(NodeId, Option<Hold>),
    /// With true if the scheduler decides meanwhile.
    Wait(u64, bool),
}

fn store_id(word: &str) -> Option<NodeId> {
    word.strip_prefix('s').unwrap_or(word).parse().ok()
}

fn is_key(word: &str) -> bool {
    word.len() <= 7 && word.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

impl Game<'_, '_> {
    /// Returns the newest view of the region with this name or this key.
    fn region(&self, word: &str) -> Option<RegionView> {
        let stores = self.stores.borrow();
        let regions = stores.regions();
        let id = word.strip_prefix('r').and_then(|digits| digits.parse::<u64>().ok());
        let fits = |view: &&RegionView| {
            id.map_or(is_key(word) && stores::has(view, word), |id| view.region == id)
        };
        regions.into_iter().rfind(fits).cloned()
    }

    pub fn expect(&self, claim: &[&str]) -> Option<Result<String, Stop>> {
        let (subject, expected, seen) = match *claim {
            [answer] => ("the last answer", answer.into(), self.answer.to_lowercase()),
            ["regions", count] => (
                "the number of regions",
                count.into(),
                self.stores.borrow().regions().len().to_string(),
            ),
            ["leader", region, store] => {
                let leader = self.leader(self.region(region)?.region);
                (
                    "the leader",
                    store.into(),
                    leader.map_or("none".into(), |store| format!("s{store}")),
                )
            }
            ["voters", region, ref stores @ ..] => {
                let mut voters: Vec<_> = self
                    .region(region)?
                    .voters
                    .iter()
                    .map(|voter| format!("s{}", voter.store))
                    .collect();
                voters.sort();
                ("the list of voters", stores.join(" "), voters.join(" "))
            }
            _ => return None,
        };
        Some(Stop::unless_equal(subject, &expected, &seen))
    }

    /// Returns true if the game would accept this line.
    pub fn accepts(&self, line: &str) -> bool {
        self.parse(&line.split(' ').collect::<Vec<_>>()).is_ok()
    }

    pub fn parse<'m>(&self, words: &[&'m str]) -> Result<Move<'m>, Stop> {
        let unknown = || {
            let mut stop = Stop::unknown(words, HELP);
            stop.facts.push(format!(
                "A key has up to 7 letters and digits. The stores are s1 to s{}.",
                self.count
            ));
            stop
        };
        let store =
            |word| store_id(word).filter(|id| (1..=self.count).contains(id)).ok_or_else(unknown);
        let region = |word| self.region(word).map(Box::new).ok_or_else(unknown);
        let number = |word: &str, most| {
            word.parse().ok().filter(|number: &u64| (1..=most).contains(number)).ok_or_else(unknown)
        };
        let next = match *words {
            ["put", key, value] if is_key(key) => Move::Put(key, value),
            ["get", key] if is_key(key) => Move::Get(key),
            ["ask", id, name, version, conf] => {
                let part =
                    |word: &str, letter| number(word.strip_prefix(letter).unwrap_or(""), 999);
                let epoch = (part(conf, 'c')?, part(version, 'v')?);
                Move::Ask(store(id)?, RegionView { epoch, ..*region(name)? }.into())
            }
            ["load", count] => Move::Load(usize::try_from(number(count, 100)?).unwrap_or(0)),
            ["check"] => Move::Check,
            ["split", key] if is_key(key) => {
                let found = self
                    .stores
                    .borrow()
                    .regions()
                    .into_iter()
                    .rfind(|view| stores::has(view, key))
                    .cloned();
                Move::Order(found.ok_or_else(unknown)?.into(), Order::Split(key.into()))
            }
            ["move", name, from, to] | ["move", name, "from", from, "to", to] => {
                Move::Order(region(name)?, Order::Move(store(from)?, store(to)?))
            }
            ["lead", name, to] => Move::Order(region(name)?, Order::Lead(store(to)?)),
            ["add", "store"] => Move::AddStore,
            ["crash", id] => Move::Crash(store(id)?),
            ["restart", id] => Move::Restart(store(id)?),
            ["cut", id] => Move::Cut(store(id)?),
            ["heal"] => Move::Heal,
            ["hold", id] => Move::Hold(store(id)?, Some(Hold::Messages)),
            ["hold", id, "snapshots"] => Move::Hold(store(id)?, Some(Hold::Snapshots)),
            ["release", id] => Move::Hold(store(id)?, None),
            [verb @ ("wait" | "schedule")] => Move::Wait(2, verb == "schedule"),
            [verb @ ("wait" | "schedule"), seconds] => {
                Move::Wait(number(seconds, 10)?, verb == "schedule")
            }
            _ => return Err(unknown()),
        };
        let refuse =
            |why: String| Err(Stop::wrong(format!("`{}` is not possible: {why}", words.join(" "))));
        self.obstacle(&next).map_or(Ok(next), refuse)
    }

    fn obstacle(&self, next: &Move) -> Option<String> {
        let (hub, stores) = (self.hub.borrow(), self.stores.borrow());
        let votes = |view: &RegionView, store| view.voters.iter().any(|voter| voter.store == store);
        let learns =
            |view: &RegionView, store| view.learners.iter().any(|learner| learner.store == store);
        Some(match next {
            _ if self.world.now() >= MAX_TIME => {
                format!("a game ends after {} seconds; take moves back", MAX_TIME / SECOND)
            }
            Move::Load(count) if self.written.len() + count > MAX_KEYS => {
                format!("a game has at most {MAX_KEYS} keys")
            }
            Move::Order(_, Order::Split(_)) if stores.regions().len() >= MAX_REGIONS => {
                format!("a game has at most {MAX_REGIONS} ordered regions")
            }
            Move::Order(view, Order::Split(key)) if stores::range(view).0 == *key => {
                format!("r{} already begins there", view.region)
            }
            Move::Order(view, Order::Move(store, _) | Order::Lead(store))
                if !votes(view, *store) =>
            {
                format!("r{} has no voter on s{store}", view.region)
            }
            Move::Order(view, Order::Move(_, to)) if votes(view, *to) || learns(view, *to) => {
                format!(
                    "r{} already has a peer on s{to}; choose another store, or `add store`",
                    view.region
                )
            }
            Move::Order(view, Order::Lead(to)) if self.leader(view.region) == Some(*to) => {
                format!("s{to} already leads r{}", view.region)
            }
            Move::AddStore if self.count == MAX_STORES => {
                format!("a game has at most {MAX_STORES} stores")
            }
            Move::Crash(id) | Move::Ask(id, _) if !self.world.is_up(*id) => {
                format!("s{id} is down; `restart` starts it")
            }
            Move::Restart(id) if !self.crashes.contains_key(id) => {
                format!("s{id} runs; `crash` it first")
            }
            Move::Cut(id) if hub.cut.contains(id) => format!("s{id} is cut off; `heal` ends that"),
            Move::Heal if hub.cut.is_empty() => "no store is cut off".into(),
            Move::Hold(id, hold) if stores.holds.contains_key(id) == hold.is_some() => {
                format!(
                    "s{id} is {}",
                    if hold.is_some() { "held; `release` it first" } else { "not held" }
                )
            }
            Move::Wait(_, true) if !hub.scheduler.is_real() => {
                "this game has the scripted scheduler; write stage 3C, or use `wait`".into()
            }
            _ => return None,
        })
    }
}
