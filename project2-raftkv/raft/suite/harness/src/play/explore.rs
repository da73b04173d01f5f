//! Tries random moves until a monitor objects, and then removes all moves that do not matter.
//!
//! Each walk draws its own mix of moves, and leaves some kinds out. A mistake often needs many moves
//! of one kind without a repair in between, which an even mix rarely gives (Groce and others, "Swarm
//! testing", 2012). The monitors check safety, so a Raft that only falls silent passes.

use sim::harness::Run;
use sim::link::Launch;
use sim::play::{MAX_MOVES, Request, Step, Stop, Watch};
use sim::rng::Rng;
use sim::shrink::{class, minimise};

use super::group::Group;
use super::moves::{Action, Fate, Kind, Move, Setting, Stage};
use crate::protocol::{RaftNode, Role};
use crate::world::Lab;

/// The number of moves that a walk draws. Those that are not possible are skipped.
const LENGTH: usize = 120;

/// The maximum number of replays for shortening a script.
const REPLAYS: usize = 20_000;

/// A kind of move, without its nodes.
#[derive(Clone, Copy)]
enum Choice {
    At(Action),
    Propose,
    Message(Fate),
    /// Delivers one of the newest messages, which continues an exchange by one step.
    Continue,
    DropAll,
    Run(Option<Kind>),
}

/// Each choice, with its lowest and its highest weight.
const MIX: [(Choice, usize, usize); 16] = [
    (Choice::At(Action::Timeout), 1, 6),
    (Choice::Run(Some(Kind::Vote)), 3, 10),
    (Choice::Run(None), 0, 6),
    (Choice::Continue, 2, 20),
    (Choice::Message(Fate::Deliver), 0, 10),
    (Choice::Message(Fate::Drop), 0, 3),
    (Choice::Message(Fate::Duplicate), 0, 3),
    (Choice::DropAll, 0, 1),
    (Choice::Propose, 0, 8),
    (Choice::At(Action::Heartbeat), 0, 6),
    (Choice::At(Action::Read), 0, 4),
    (Choice::At(Action::Restart), 0, 1),
    (Choice::At(Action::Hold), 0, 1),
    (Choice::At(Action::Finish), 2, 5),
    (Choice::At(Action::Release), 1, 1),
    (Choice::At(Action::Compact), 0, 3),
];

/// A search on the nodes that `launch` starts.
pub struct Search<'a> {
    pub launch: &'a dyn Launch<RaftNode>,
    pub stage: Stage,
    pub watch: &'a mut dyn Watch,
}

impl Search<'_> {
    /// Returns a short script that fails, if a walk that begins with `opening` finds one.
    pub fn run(&mut self, opening: &[Step], request: &Request) -> Option<String> {
        let parse = |step: &Step| Move::parse(&step.text.split(' ').collect::<Vec<_>>());
        let opening: Vec<Move> = opening.iter().filter_map(parse).collect();
        let mut rng = Rng::fork(request.seed, "explore");
        let (moves, stop) = (0..request.walks).find_map(|_| self.walk(&opening, &mut rng))?;
        let mut moves = self.shorten(moves, &class(&stop.what));
        // The script must still mean the same when more stages are written.
        if !moves.iter().any(|one| matches!(one, Move::Set(Setting::Stage(_)))) {
            moves.insert(0, Move::Set(Setting::Stage(self.stage)));
        }
        Some(moves.iter().map(Move::to_string).collect::<Vec<_>>().join("\n"))
    }

    fn walk(&mut self, opening: &[Move], rng: &mut Rng) -> Option<(Vec<Move>, Stop)> {
        let mut mix = Vec::new();
        for (choice, low, high) in MIX {
            mix.extend(vec![choice; if rng.chance(50) { low } else { high }]);
        }
        let mut first = opening.to_vec();
        first.extend(rng.chance(20).then_some(Move::Set(Setting::Nodes(5))));
        first.extend(rng.chance(30).then_some(Move::Set(Setting::LargeAppends)));
        let mut places = 0..(first.len() + LENGTH).min(MAX_MOVES - 1);
        self.failure(&mut |group| {
            let given = first.get(places.next()?).cloned();
            Some(given.unwrap_or_else(|| draw(*rng.pick(&mix), group, rng)))
        })
    }

    /// Makes the possible moves of `source`. After a failure, returns those that were made.
    fn failure(
        &mut self,
        source: &mut dyn FnMut(&Group) -> Option<Move>,
    ) -> Option<(Vec<Move>, Stop)> {
        self.watch.begin();
        let mut run = Run::new(1, "play", self.launch);
        let lab = Lab::new(&mut run);
        let (mut group, mut made) = (Group::new(&lab, self.stage).ok()?, Vec::new());
        loop {
            let next = source(&group)?;
            if group.obstacle(&next).is_none() {
                self.watch.next(&next);
                let result = group.make(&next);
                made.push(next);
                if let Err(stop) = result {
                    return Some((made, stop));
                }
            }
        }
    }

    fn shorten(&mut self, mut best: Vec<Move>, broken: &str) -> Vec<Move> {
        let mut replays = 0..REPLAYS;
        let mut fails = |moves: &[Move]| {
            replays.next()?;
            let mut moves = moves.iter().cloned();
            let (made, stop) = self.failure(&mut |_| moves.next())?;
            (class(&stop.what) == broken).then_some(made)
        };
        loop {
            let before = best.clone();
            let fewer = minimise(best.clone(), |moves| Some(fails(moves).is_some()));
            best = fails(&fewer).unwrap_or(best);
            // A `run` can stand for several deliveries, and does not depend on their numbers.
            for at in 0..best.len() {
                let mut tries = wider(best.get(at)).into_iter();
                let found =
                    tries.find_map(|run| fails(&[&best[..at], &[run], &best[at + 1..]].concat()));
                best = found.unwrap_or(best);
            }
            if best == before {
                return best;
            }
        }
    }
}

/// Returns the moves that deliver more than this one, the widest first.
fn wider(one: Option<&Move>) -> Vec<Move> {
    let (mut ids, kind) = match one {
        Some(Move::Message(Fate::Deliver, pick)) => (vec![pick.from, pick.to], pick.kind),
        Some(Move::Run(ids, kind)) => (ids.clone(), *kind),
        _ => return Vec::new(),
    };
    ids.sort_unstable();
    let runs = [(Vec::new(), None), (ids.clone(), None), (Vec::new(), kind), (ids, kind)];
    runs.into_iter()
        .map(|(ids, kind)| Move::Run(ids, kind))
        .take_while(|run| Some(run) != one)
        .collect()
}

fn draw(choice: Choice, group: &Group, rng: &mut Rng) -> Move {
    let (id, flights) = (1 + rng.below(group.nodes.len()) as u64, group.flights.len());
    let leads = |id: &u64| group.statuses.get(id).is_some_and(|status| status.role == Role::Leader);
    let leader = (id..=group.start.size).chain(1..id).find(leads);
    match choice {
        Choice::At(action @ (Action::Heartbeat | Action::Read)) => {
            Move::At(leader.unwrap_or(id), action)
        }
        Choice::At(action) => Move::At(id, action),
        Choice::Propose => Move::Propose(leader.unwrap_or(id), None),
        _ if flights == 0 => {
            leader.map_or(Move::At(id, Action::Timeout), |id| Move::Propose(id, None))
        }
        Choice::DropAll => Move::DropAll,
        Choice::Message(fate) => Move::Message(fate, group.pick(rng.below(flights))),
        Choice::Continue => {
            Move::Message(Fate::Deliver, group.pick(flights - 1 - rng.below(flights.min(2))))
        }
        Choice::Run(kind) => {
            let mut majority: Vec<u64> = group.nodes.keys().copied().collect();
            for _ in 0..majority.len() / 2 {
                majority.remove(rng.below(majority.len()));
            }
            Move::Run(majority, kind)
        }
    }
}
