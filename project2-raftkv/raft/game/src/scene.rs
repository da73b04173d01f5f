//! Reads a move, has the engine make it, and collects its effects.

use std::cell::RefCell;
use std::rc::Rc;

use raft_suite::harness::messages::Packet;
use raft_suite::harness::play::group::Group;
use raft_suite::harness::play::moves::{self, Action, Move, Setting};
use raft_suite::harness::protocol::Role;
use sim::play::{Board, Cause, Game, Request, Stop};
use story::{Scene, Turn};

use crate::clients::{Attempt, Clients, Wish};
use crate::members::Order;
use crate::timers::Timers;
use crate::witness::Witness;
use crate::{actions, picture};

/// The moves that this crate adds to the engine's. The book has the same table.
pub(crate) const HELP: &[(&str, &str)] = &[
    ("heal NODE [NODE]", "the links of a node work again, or one link does"),
    ("prevote", "at the start: a node asks whether it could win before it campaigns (stage 2X)"),
    (
        "checkquorum",
        "at the start: a leader steps down after two heartbeats without a majority of answers (stage 2X)",
    ),
    ("stage 3a", "at the start: uses your node of stage 3A, which has the next five moves"),
    (
        "add learner NODE [at NODE]",
        "asks a leader, by default the newest, for a member without a vote; a new node starts",
    ),
    ("add voter NODE [at NODE]", "the same for a member that votes at once"),
    ("promote NODE [at NODE]", "asks it to make a learner a voter"),
    ("remove NODE [at NODE]", "asks it to remove a member; that node keeps running"),
    ("transfer NODE [at NODE]", "asks it to hand over the leadership to this voter"),
    ("NAME put VALUE [at NODE]", "this client writes a value, by default at the newest leader"),
    ("NAME get [at NODE]", "it reads the value"),
    ("NAME buy SEAT [at NODE]", "it asks for a seat, which it gets only if the seat is free"),
    ("NAME give up", "it stops waiting, so the outcome of its request is unknown"),
    ("NAME retry [at NODE]", "it gives up, and sends the same request again"),
    (
        "expect NAME ANSWER",
        "checks its last request: waiting, acknowledged, taken, refused, unknown, or the value that it has read",
    ),
];

/// A part of a refusal, and the way to make the move possible.
const REMEDIES: &[(&str, &str)] = &[
    (
        "is not a leader",
        "Elect it first, with `timeout` and `run`. Or let a client be refused: `ann put x at n2`.",
    ),
    ("is a leader", "It campaigns again after it has heard of a higher term, or after `restart`."),
    ("is down", "`restart` starts it again."),
    ("no such message", "`show` lists the messages in flight. A cut link has none."),
    ("no applied entry", "Commit an entry first, with `propose` and `run`."),
    ("unfinished write", "`hold` makes a disk keep its writes, and `release` finishes them."),
    (
        "is not a move",
        "`help` lists the moves. A script about transactions begins with `clients t1 t2`.",
    ),
];

/// A group with its clients.
pub(crate) struct Raft<'l> {
    pub group: Group<'l>,
    pub clients: Clients,
    pub timers: Timers,
    pub witness: Rc<RefCell<Witness>>,
    /// True after `stage 3a`.
    pub has_members: bool,
    pub request: &'l Request,
    /// The engine's moves so far.
    made: &'l RefCell<Vec<String>>,
}

impl Scene for Raft<'_> {
    fn make(&mut self, words: &[&str]) -> Result<Turn, Stop> {
        self.dispatch(words).map_err(|mut stop| {
            let remedy = REMEDIES.iter().find(|(part, _)| stop.what.contains(part));
            let remedy = remedy.filter(|_| stop.cause == Cause::Wrong);
            stop.facts.extend(remedy.map(|(_, remedy)| (*remedy).into()));
            stop
        })
    }

    fn board(&self) -> Board {
        picture::board(self)
    }
}

impl<'l> Raft<'l> {
    pub fn new(group: Group<'l>, request: &'l Request, made: &'l RefCell<Vec<String>>) -> Self {
        let (clients, mut timers, witness): (_, Timers, _) = Default::default();
        timers.follow(&group, &Move::Heal, &[].into());
        Raft { group, clients, timers, witness, has_members: false, request, made }
    }

    /// Returns the running leader with the highest term.
    pub fn leader(&self) -> Option<u64> {
        let leaders = self.group.statuses.iter().filter(|(_, status)| status.role == Role::Leader);
        leaders.max_by_key(|(_, status)| status.term).map(|(id, _)| *id)
    }

    fn dispatch(&mut self, words: &[&str]) -> Result<Turn, Stop> {
        if let ["expect", name, expected] = *words
            && Move::parse(&[name, "n1"]).is_none()
            && let Some(last) = self.clients.last_of(name).filter(|_| name != "leader")
        {
            let subject = format!("the last answer to {}", last.client());
            return Stop::unless_equal(&subject, expected, &last.answer()).map(|_| Turn::default());
        }
        if let ["prevote" | "checkquorum"] | ["stage", "3a"] = *words {
            return self.set(words[0]);
        }
        match Move::parse(words) {
            Some(next) if self.group.obstacle(&next).is_none() => return Ok(self.plain(&next)),
            None if words.first() != Some(&"expect") => {}
            // The engine checks the claim, or words the refusal.
            _ => return self.group.play(words).map(|_| Turn::default()),
        }
        let unknown = || Stop::unknown(words, &[moves::HELP, HELP].concat());
        let node = |word: &&str| moves::node(word).filter(|id| self.group.nodes.contains_key(id));
        let (name, request, at) = match words {
            ["heal", ends @ ..] if ends.len() <= 2 => {
                let ends = ends.iter().map(node).collect::<Option<Vec<_>>>();
                return Ok(self.heal(&ends.ok_or_else(unknown)?));
            }
            [name, request @ .., "at", id] => (name, request, Some(node(id).ok_or_else(unknown)?)),
            [name, request @ ..] => (name, request, None),
            [] => return Err(unknown()),
        };
        let refuse =
            |why: &str| Stop::wrong(format!("`{}` is not possible: {why}", words.join(" ")));
        let no_leader = || refuse("there is no leader; elect one with `timeout n1` and `run`");
        if let [verb @ .., id] = request
            && let Some((order, id)) = Order::parse(&[&[*name], verb].concat()).zip(moves::node(id))
        {
            if !self.has_members {
                return Err(refuse("the members are fixed; begin the script with `stage 3a`"));
            }
            let at = at.or(self.leader()).ok_or_else(no_leader)?;
            return order
                .obstacle(&self.group, at, id)
                .map_or_else(|| Ok(self.order(order, at, id)), |why| Err(refuse(&why)));
        }
        let last = self.clients.last_of(name);
        let is_waiting = last.is_some_and(Attempt::is_waiting);
        let wish = match *request {
            _ if moves::node(name).is_some() => return Err(unknown()),
            ["put", value] => Wish::Put(value.into()),
            ["get"] => Wish::Get,
            ["buy", seat] | ["buy", "seat", seat] => Wish::Buy(seat.into()),
            ["retry"] => {
                last.ok_or_else(|| refuse("this client has sent no request"))?.wish.clone()
            }
            ["give" | "gives", "up"] if is_waiting => {
                let mut turn = self.begin();
                turn.sentences.extend(self.clients.give_up(name));
                return Ok(turn);
            }
            ["give" | "gives", "up"] => return Err(refuse("this client waits for nothing")),
            _ => return Err(unknown()),
        };
        let is_retry = request == ["retry"];
        if is_waiting && !is_retry {
            return Err(refuse(&format!("this client still waits; first type `{name} give up`")));
        }
        let at = at.or(self.leader());
        let at = at.ok_or_else(no_leader)?;
        let next = match wish.data(name) {
            Some(data) => Move::Propose(at, Some(data)),
            None => Move::At(at, Action::Read),
        };
        let leads = self.group.statuses.get(&at).is_some_and(|status| status.role == Role::Leader);
        if let Some(why) = self.group.obstacle(&next).filter(|_| leads) {
            return Err(refuse(&why));
        }
        let mut turn = self.begin();
        self.clients.give_up(name);
        let asks = self.clients.call(name, wish, at, is_retry);
        if leads {
            self.observe(&next, &mut turn);
        } else {
            let state =
                if self.group.statuses.contains_key(&at) { "not the leader" } else { "down" };
            turn.sentences.push(self.clients.refuse(&format!("n{at} is {state}")));
        }
        turn.sentences.insert(0, asks);
        Ok(turn)
    }

    /// Returns true if the code of an optional stage, such as `2x`, is written.
    pub fn has_stage(&self, stage: &str) -> bool {
        self.request.stage.is_empty() || self.request.stage.split(' ').any(|word| word == stage)
    }

    /// Makes a setting that the engine has no word for.
    fn set(&mut self, word: &str) -> Result<Turn, Stop> {
        if self.group.has_begun {
            return Err(Stop::wrong(format!("`{word}` must come before all other moves")));
        }
        if self.request.walks > 0 {
            return Err(Stop::wrong(
                "the search knows no members and no options; remove this line",
            ));
        }
        self.group.start.pre_vote |= word == "prevote";
        self.group.start.check_quorum |= word == "checkquorum";
        self.has_members |= word == "stage";
        let again = if word == "stage" {
            Setting::Stage(moves::Stage::Snapshots)
        } else {
            Setting::Nodes(self.group.start.size)
        };
        Ok(self.plain(&Move::Set(again)))
    }

    fn order(&mut self, order: Order, leader: u64, id: u64) -> Turn {
        let mut turn = self.begin();
        let before = actions::Before::of(&self.group, &Move::Cut(leader, None));
        let is_new = !self.group.nodes.contains_key(&id);
        let refusal = self.work(&mut turn, |group| {
            if is_new {
                group.join(id)?;
            }
            Ok(group.order(leader, order.input(id))?)
        });
        let witness = self.witness.borrow();
        // To timers and clients, this is a move in which nothing arrives.
        self.timers.follow(&self.group, &Move::Heal, &witness.contacts);
        let answers = self.clients.follow(&self.group, &Move::Heal, None, &[]);
        if turn.failure.is_none() {
            turn.sentences =
                actions::order(&self.group, leader, &order.wish(id), refusal, &before, &witness);
            turn.sentences.extend(answers.into_iter().take(1));
        }
        turn
    }

    /// Lets the witness see some work on the group. Returns a node's refusal.
    fn work(
        &mut self,
        turn: &mut Turn,
        work: impl FnOnce(&mut Group<'l>) -> Result<Option<String>, Stop>,
    ) -> Option<String> {
        let witness = Rc::clone(&self.witness);
        let observer = Rc::new(move |group: &Group<'_>, event, packet: &_| {
            witness.borrow_mut().see(group, event, packet);
        });
        let (result, broken) = self.group.observed(observer, self.request.goes_on, work);
        turn.broken.extend(broken.into_iter().map(Stop::from));
        result.unwrap_or_else(|stop| {
            turn.failure = Some(stop);
            None
        })
    }

    fn begin(&mut self) -> Turn {
        self.group.has_begun = true;
        self.clients.tick();
        self.witness.borrow_mut().begin();
        Turn::default()
    }

    /// Makes a move of the engine. An idle client sends its request, if it has one.
    fn plain(&mut self, next: &Move) -> Turn {
        let mut turn = self.begin();
        let asks = match next {
            Move::Propose(id, value) => {
                let number = self.made.borrow().iter().filter(|m| m.starts_with("propose")).count();
                Some((*id, Wish::Put(value.clone().unwrap_or_else(|| format!("v{}", number + 1)))))
            }
            Move::At(id, Action::Read) => Some((*id, Wish::Get)),
            _ => None,
        };
        let asks = asks.map(|(id, wish)| self.clients.call(&self.clients.idle(), wish, id, false));
        self.observe(next, &mut turn);
        turn.sentences.splice(..0, asks);
        turn
    }

    fn heal(&mut self, ends: &[u64]) -> Turn {
        let mut turn = self.begin();
        let stays = |(a, b): &(u64, u64)| a < b && !ends.iter().all(|end| end == a || end == b);
        let cuts: Vec<_> = self.group.cut.iter().copied().filter(stays).collect();
        for next in [Move::Heal].into_iter().chain(cuts.iter().map(|&(a, b)| Move::Cut(a, Some(b))))
        {
            self.observe(&next, &mut turn);
        }
        turn.sentences = vec![match ends {
            [a, b] => format!("The link between n{a} and n{b} works again."),
            _ => format!("The links of n{} work again.", ends[0]),
        }];
        turn
    }

    /// Makes a move that has no obstacle, and adds its effects to the turn.
    fn observe(&mut self, next: &Move, turn: &mut Turn) {
        self.made.borrow_mut().push(next.to_string());
        let before = actions::Before::of(&self.group, next);
        turn.notation = before.packet.as_ref().map(Packet::show).unwrap_or_default();
        if let Move::At(id, Action::Heartbeat) = next {
            self.witness.borrow_mut().tick(*id);
        }
        let refusal = self.work(turn, |group| group.make(next));
        let witness = self.witness.borrow();
        self.timers.follow(&self.group, next, &witness.contacts);
        if turn.failure.as_ref().is_some_and(|stop| stop.cause != Cause::Broke) {
            return;
        }
        let mut answers = self.clients.follow(&self.group, next, refusal, &witness.snapshots);
        turn.harm = self.clients.judge();
        answers.truncate(2);
        turn.sentences = actions::tell(&self.group, next, &before, &witness, answers);
    }
}
