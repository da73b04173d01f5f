//! "Old maps": what does a store answer to a client with an old map of the regions?
//!
//! The cluster of `cargo grade play` splits its regions, and moves their peers and leaders. Each
//! epoch that a region has on the way is one that a client could have seen. When all is quiet, the
//! question sends reads with such epochs to the stores.
//!
//! A store makes its checks in a fixed order: it has a peer of the region, that peer leads, and the
//! version is current. So a follower answers `NotLeader` even to a read with an old version. Each
//! question has three of the four [`Trap`]s, and one more read, so that answers may repeat.

use std::collections::BTreeSet;

use multiraft_game::picture::{Epoch, Peer, Picture, Region, Role, Store};
use sim::failure::Outcome;
use sim::play::Request;

use crate::beliefs::Belief;
use crate::dice::Dice;
use crate::figure::{Figure, QuietPeer, QuietRegion};
use crate::question::{Part, Question};

const STORES: usize = 4;
const SPLIT_KEYS: [&str; 6] = ["d", "g", "k", "m", "p", "t"];

/// The changes between the first split and the last move, which happen in a random order.
const CHANGES: [Change; 4] = [Change::Split, Change::Move, Change::Lead, Change::Lead];

const TEXT: &str = "This cluster is quiet, and each peer knows its leader. In an epoch, v is the \
    version and c the conf_ver. Each read below names a region and an epoch. Its key is in \
    that region, and nothing else is wrong with it. What does the store answer?";

/// The answer to one read.
#[derive(Clone, Copy)]
enum Answer {
    Served,
    RegionNotFound,
    NotLeader,
    EpochNotMatch,
}

const ANSWERS: [Answer; 4] =
    [Answer::Served, Answer::RegionNotFound, Answer::NotLeader, Answer::EpochNotMatch];

const EPOCH_FIRST: Belief = "A store checks the epoch before it checks who leads.";
const FOLLOWERS_SERVE: Belief = "Any peer of the region serves a read.";
const WHOLE_EPOCH: Belief = "A read needs the current conf_ver, too.";
const ANY_EPOCH: Belief = "A leader serves any read whose key is in its region.";
const TOMBSTONE_FOLLOWS: Belief = "A tombstone answers like a follower.";
const BELIEFS: [Belief; 5] =
    [EPOCH_FIRST, FOLLOWERS_SERVE, WHOLE_EPOCH, ANY_EPOCH, TOMBSTONE_FOLLOWS];

/// A read that some belief gets wrong.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trap {
    OldVersionAtFollower,
    OldVersionAtLeader,
    OldConfVerAtLeader,
    Tombstone,
}

const TRAPS: [Trap; 4] = [
    Trap::OldVersionAtFollower,
    Trap::OldVersionAtLeader,
    Trap::OldConfVerAtLeader,
    Trap::Tombstone,
];

/// The trap that a question leaves out.
const CASES: [Trap; 3] = [Trap::OldVersionAtLeader, Trap::OldConfVerAtLeader, Trap::Tombstone];

#[derive(Clone, Copy)]
enum Change {
    Split,
    /// A peer moves to another store.
    Move,
    /// Another peer becomes the leader.
    Lead,
}

/// What a request says about its region.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Header {
    region: u64,
    epoch: Epoch,
}

/// A read, and the store that gets it.
#[derive(Clone, Copy, PartialEq)]
struct Read {
    store: usize,
    header: Header,
    /// What the store has of the region.
    role: Role,
    /// The epoch that the region really has.
    current: Epoch,
}

/// A cluster with its moves so far.
#[derive(Default)]
struct Cluster {
    script: String,
    /// The regions after the last move.
    regions: Vec<Region>,
    /// The header of each region after each move.
    seen: BTreeSet<Header>,
}

pub(crate) fn attempt(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let mut cluster = Cluster::random(dice);
    if !cluster.peers().all(is_quiet) {
        return Ok(None);
    }
    let figure = cluster.figure();

    let left_out = dice.case(&CASES);
    let possible = cluster.reads();
    let mut reads = Vec::new();
    for trap in TRAPS.into_iter().filter(|trap| *trap != left_out) {
        let setting = possible.iter().filter(|read| read.trap() == Some(trap));
        let Some(read) = dice.one(setting) else { return Ok(None) };
        reads.push(read);
    }
    let others =
        possible.iter().filter(|read| read.trap() != Some(left_out) && !reads.contains(read));
    let other = dice.one(others);
    reads.extend(other);

    let mut parts = Vec::new();
    for read in dice.shuffled(reads) {
        let said = cluster.make(&read.line());
        let answer = ANSWERS.into_iter().find(|answer| answer.word() == said);
        let answer = answer.unwrap_or_else(|| panic!("\"{said}\" ends:\n{}", cluster.script));
        let part =
            Part::one(read.text(), &ANSWERS.map(Answer::word), &answer.word(), read.reason(answer));
        parts.push(part.with_guesses(&BELIEFS, |belief| [read.guess(belief).word()]));
    }
    Ok(Some(Question::new(TEXT, figure, parts)))
}

/// Returns false for a peer in the middle of a change, whose answer would depend on timing.
fn is_quiet(peer: &Peer) -> bool {
    let is_settled =
        matches!(peer.role, Role::Leader | Role::Follower | Role::Tombstone | Role::None);
    is_settled && !peer.is_old
}

impl Answer {
    /// Returns the answer as the game says it, and as the sheet prints it.
    fn word(self) -> &'static str {
        match self {
            Answer::Served => "served",
            Answer::RegionNotFound => "RegionNotFound",
            Answer::NotLeader => "NotLeader",
            Answer::EpochNotMatch => "EpochNotMatch",
        }
    }
}

impl Cluster {
    /// Starts a cluster, changes it at random, and lets it come to rest.
    fn random(dice: &mut Dice<'_>) -> Self {
        let mut cluster = Cluster::default();
        cluster.make(&format!("stores {STORES}"));
        let mut keys = dice.some(2, SPLIT_KEYS);
        // The first change is a split, so that the others have two regions to choose from.
        // The last move leaves a tombstone, and an old conf_ver with a current version.
        let changes = [Change::Split].into_iter().chain(dice.shuffled(CHANGES));
        for change in changes.chain([Change::Move]) {
            let line = match change {
                Change::Split => format!("split {}", keys.remove(0)),
                Change::Move => cluster.draw_offer(dice, "move"),
                Change::Lead => cluster.draw_offer(dice, "lead"),
            };
            cluster.make(&line);
        }
        cluster.make("wait 1");
        cluster
    }

    /// Draws one of the moves with this verb that the game offers at its peers.
    fn draw_offer(&self, dice: &mut Dice<'_>, verb: &str) -> String {
        let offers = self.peers().flat_map(|peer| &peer.moves);
        let offer = dice.one(offers.filter(|offer| offer.text.starts_with(verb)));
        offer.expect("a healthy cluster can move its peers and its leaders").text.clone()
    }

    /// Makes a move, and returns the first line of its text. For a read, that is the answer.
    fn make(&mut self, line: &str) -> String {
        self.script.extend([line, "\n"]);
        let played = multiraft_game::play_remembering(&Request::new(&self.script), None);
        assert_eq!(played.stop, None, "{}", self.script);

        let picture: Picture =
            serde_json::from_value(played.board.picture).expect("the picture of a cluster");
        self.regions = picture.regions;
        self.seen.extend(self.current_headers());

        let step = played.steps.last().expect("the script has a move");
        step.said.lines().next().unwrap_or_default().into()
    }

    fn peers(&self) -> impl Iterator<Item = &Peer> {
        self.regions.iter().flat_map(|region| &region.peers)
    }

    fn current_headers(&self) -> Vec<Header> {
        let header = |region: &Region| Header { region: region.id, epoch: region.epoch };
        self.regions.iter().map(header).collect()
    }

    /// Returns a read with each header that a client could have seen, for each store.
    fn reads(&self) -> Vec<Read> {
        let mut reads = Vec::new();
        for region in &self.regions {
            for &header in self.seen.iter().filter(|header| header.region == region.id) {
                for (store, peer) in (1..).zip(&region.peers) {
                    reads.push(Read { store, header, role: peer.role, current: region.epoch });
                }
            }
        }
        reads
    }

    fn figure(&self) -> Figure {
        Figure::Cluster {
            regions: self.regions.iter().map(quiet_region).collect(),
            stores: (1..=STORES as u64).map(healthy_store).collect(),
            plans: Vec::new(),
        }
    }
}

impl Read {
    fn has_old_version(&self) -> bool {
        self.header.epoch.version != self.current.version
    }

    fn trap(&self) -> Option<Trap> {
        match self.role {
            Role::Tombstone => Some(Trap::Tombstone),
            Role::Follower if self.has_old_version() => Some(Trap::OldVersionAtFollower),
            Role::Leader if self.has_old_version() => Some(Trap::OldVersionAtLeader),
            Role::Leader if self.header.epoch != self.current => Some(Trap::OldConfVerAtLeader),
            _ => None,
        }
    }

    /// Returns the answer that a student with this belief expects.
    fn guess(&self, belief: Belief) -> Answer {
        let is_stale = match belief {
            WHOLE_EPOCH => self.header.epoch != self.current,
            ANY_EPOCH => false,
            _ => self.has_old_version(),
        };
        match self.role {
            Role::Tombstone if belief == TOMBSTONE_FOLLOWS => Answer::NotLeader,
            Role::Tombstone | Role::None => Answer::RegionNotFound,
            _ if is_stale && belief == EPOCH_FIRST => Answer::EpochNotMatch,
            Role::Follower if belief != FOLLOWERS_SERVE => Answer::NotLeader,
            _ if is_stale => Answer::EpochNotMatch,
            _ => Answer::Served,
        }
    }

    /// Returns the move that sends it.
    fn line(&self) -> String {
        let Header { region, epoch } = self.header;
        format!("ask s{} r{region} v{} c{}", self.store, epoch.version, epoch.conf_ver)
    }

    fn text(&self) -> String {
        let Header { region, epoch } = self.header;
        format!(
            "s{} gets a read for r{region} with the epoch v{} c{}.",
            self.store, epoch.version, epoch.conf_ver
        )
    }

    /// Explains the answer.
    fn reason(&self, answer: Answer) -> String {
        let Read { store, current, .. } = self;
        let Header { region, epoch } = self.header;
        match answer {
            Answer::RegionNotFound => {
                format!("s{store} has no peer of r{region}. That is the first check.")
            }
            Answer::NotLeader if epoch.version == current.version => {
                format!("s{store} has a peer of r{region}, but only the leader serves.")
            }
            Answer::NotLeader => format!(
                "s{store} does not lead r{region}. That check comes before the one of the epoch."
            ),
            Answer::EpochNotMatch => format!(
                "s{store} leads r{region}, but its version is {}, and not {}.",
                current.version, epoch.version
            ),
            Answer::Served if epoch.conf_ver == current.conf_ver => {
                format!("s{store} leads r{region}, and the epoch is current.")
            }
            Answer::Served => format!(
                "s{store} leads r{region}, and the version is current. An old conf_ver does not \
                 matter for a read."
            ),
        }
    }
}

fn quiet_region(region: &Region) -> QuietRegion {
    let quiet_peer =
        |peer: &Peer| QuietPeer { role: peer.role, epoch: peer.epoch, moves: Vec::new() };
    QuietRegion {
        id: region.id,
        start: region.start.clone(),
        end: region.end.clone(),
        epoch: region.epoch,
        keys: region.keys,
        peers: region.peers.iter().map(quiet_peer).collect(),
        known: (),
        moves: Vec::new(),
    }
}

fn healthy_store(id: u64) -> Store {
    Store { id, ..Store::default() }
}
