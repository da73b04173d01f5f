//! Has the engine make a move, and collects its effects.
//!
//! Each [`Line`] takes the same three steps:
//!
//! 1. A move that is not possible is refused before anything changes.
//! 2. [`Raft::watch`] lets the engine work while the [`Witness`] sees each message.
//! 3. The timers and the clients follow the new state, and [`actions`] puts it all into sentences.
//!
//! One line can be any number of the engine's moves. `ann put x` is `propose n1 x` if n1 leads, and
//! no move if it does not. `heal n1` heals all links, and then cuts the others again.

use std::cell::RefCell;
use std::rc::Rc;

use raft_harness::messages::Packet;
use raft_harness::play::group::{Group, Obstacle};
use raft_harness::play::moves::{Action, Move, Setting, Stage};
use raft_harness::protocol::Role;
use sim::play::{Board, Cause, Game, Refusal, Request, Stop};
use story::{Scene, Turn};

use crate::actions::{self, Before};
use crate::clients::{Attempt, Clients, Wish};
use crate::line::{self, Feature, Line};
use crate::members::Order;
use crate::news::News;
use crate::picture;
use crate::timers::Timers;
use crate::witness::Witness;

/// The numbers of answers to clients that a move and an order tell. The board has all of them.
const ANSWERS_OF_MOVE: usize = 2;
const ANSWERS_OF_ORDER: usize = 1;

/// A group with its clients.
pub(crate) struct Raft<'l> {
    pub group: Group<'l>,
    pub clients: Clients,
    pub timers: Timers,
    /// The engine has the other reference, and reports each message to it.
    pub witness: Rc<RefCell<Witness>>,
    /// The news of the last move.
    pub news: News,
    /// True after `stage 3a`.
    pub has_members: bool,
    pub request: &'l Request,
    /// The engine's moves so far. The search needs them when the scene is gone.
    made: &'l RefCell<Vec<Move>>,
}

impl Scene for Raft<'_> {
    fn make(&mut self, words: &[&str]) -> Result<Turn, Stop> {
        let Some(line) = Line::parse(words, &self.group, &self.clients) else {
            return Err(Stop::unknown(words, &line::help()));
        };
        let refuse = |obstacle: Obstacle| obstacle.refuse(&words.join(" "));
        let is_check = matches!(line, Line::ExpectOfNodes | Line::ExpectAnswer { .. });
        let before = self.group.statuses.clone();
        let restarts_running = match line {
            Line::Move(Move::At(id, Action::Restart)) => before.contains_key(&id),
            _ => false,
        };
        let turn = match line {
            Line::Move(next) if self.group.obstacle(&next).is_none() => Ok(self.plain(&next)),
            // The engine words the refusal, or checks the claim.
            Line::Move(_) | Line::ExpectOfNodes => self.group.play(words).map(|_| Turn::default()),
            Line::ExpectAnswer { client, answer } => self.expect_answer(client, answer),
            Line::Enable(feature) => self.enable(feature, words[0]),
            Line::Heal { id, other } => Ok(self.heal(id, other)),
            Line::Order { order, at } => self.order(order, at).map_err(refuse),
            Line::Ask { client, wish, at } => self.ask(client, wish, at).map_err(refuse),
            Line::Retry { client, at } => self.retry(client, at).map_err(refuse),
            Line::GiveUp { client } => self.give_up(client).map_err(refuse),
        }?;
        if !is_check {
            self.news = News::of_move(self, &before, &turn);
            // The node has crashed first, which its state afterwards does not show.
            self.news.matters |= restarts_running;
        }
        Ok(turn)
    }

    fn board(&self) -> Board {
        picture::board(self)
    }

    fn remedy(&self, refusal: Refusal) -> Option<&'static str> {
        Some(match refusal {
            Refusal::NotLeader => {
                "Elect it first, with `timeout` and `run`. \
                 Or let a client be refused: `ann put x at n2`."
            }
            Refusal::IsLeader => {
                "It campaigns again after it has heard of a higher term, or after `restart`."
            }
            Refusal::Down => "`restart` starts it again.",
            Refusal::NoSuchMessage => "`show` lists the messages in flight. A cut link has none.",
            Refusal::NothingApplied => "Commit an entry first, with `propose` and `run`.",
            Refusal::UnfinishedWrite => {
                "`hold` makes a disk keep its writes, and `release` finishes them."
            }
            Refusal::NotAMove => {
                "`help` lists the moves. A script about transactions begins with `clients t1 t2`."
            }
            _ => return None,
        })
    }
}

impl<'l> Raft<'l> {
    pub fn new(group: Group<'l>, request: &'l Request, made: &'l RefCell<Vec<Move>>) -> Self {
        Raft {
            timers: Timers::new(&group),
            group,
            clients: Clients::default(),
            witness: Rc::default(),
            news: News::default(),
            has_members: false,
            request,
            made,
        }
    }

    /// Returns true if the code of an optional stage, such as `2x`, is written.
    pub fn has_stage(&self, stage: &str) -> bool {
        let written = &self.request.stage;
        written.is_empty() || written.split(' ').any(|word| word == stage)
    }

    /// Returns the node that a line names, or else the running leader with the highest term.
    fn addressee(&self, at: Option<u64>) -> Result<u64, Obstacle> {
        let leaders = self.group.statuses.iter().filter(|(_, status)| status.role == Role::Leader);
        let newest = leaders.max_by_key(|(_, status)| status.term).map(|(id, _)| *id);
        let no_leader = "there is no leader; elect one with `timeout n1` and `run`";
        at.or(newest).ok_or_else(|| Obstacle::new(no_leader))
    }

    fn expect_answer(&self, client: &str, expected: &str) -> Result<Turn, Stop> {
        let last = self.clients.last_of(client).expect("such a line names a known client");
        let subject = format!("the last answer to {}", last.client());
        Stop::unless_equal(&subject, expected, &last.answer())?;
        Ok(Turn::default())
    }

    /// Starts the nodes again, with a feature. `word` is its name in the script.
    fn enable(&mut self, feature: Feature, word: &str) -> Result<Turn, Stop> {
        if self.group.has_begun {
            return Err(Stop::wrong(format!("`{word}` must come before all other moves")));
        }
        if self.request.walks > 0 {
            let why = "the search knows no members and no options; remove this line";
            return Err(Stop::wrong(why));
        }
        let mut stage = self.group.start.stage;
        match feature {
            Feature::PreVote => self.group.start.pre_vote = true,
            Feature::CheckQuorum => self.group.start.check_quorum = true,
            Feature::Members => {
                self.has_members = true;
                stage = Stage::Snapshots;
            }
        }
        // The engine starts new nodes at each setting, and those get the new options.
        Ok(self.plain(&Move::Set(Setting::Stage(stage))))
    }

    /// Makes a move of the engine. If it is a request, an idle client sends it.
    fn plain(&mut self, next: &Move) -> Turn {
        let mut turn = self.begin();
        let client = self.clients.idle();
        let asks = match next {
            Move::Propose(id, value) => {
                let value = value.clone().unwrap_or_else(|| self.default_value());
                Some(self.clients.call(&client, Wish::Put(value), *id, false))
            }
            Move::At(id, Action::Read) => Some(self.clients.call(&client, Wish::Get, *id, false)),
            _ => None,
        };
        self.execute(next, &mut turn);
        if let Some(asks) = asks {
            turn.sentences.insert(0, asks);
        }
        turn
    }

    /// Returns the value that the engine gives to its next `propose` if that has none.
    fn default_value(&self) -> String {
        let made = self.made.borrow();
        let proposals = made.iter().filter(|one| matches!(one, Move::Propose(..))).count();
        format!("v{}", proposals + 1)
    }

    /// Heals the links of a node, or its link to `other`.
    fn heal(&mut self, id: u64, other: Option<u64>) -> Turn {
        let mut turn = self.begin();
        // The engine can only heal all links, so those that stay cut are cut again.
        let mut moves = vec![Move::Heal];
        for &(a, b) in &self.group.cut {
            let is_end = |node| node == a || node == b;
            let is_healed = is_end(id) && other.is_none_or(is_end);
            // The set has both directions of a link, and one move cuts both.
            if a < b && !is_healed {
                moves.push(Move::Cut(a, Some(b)));
            }
        }
        for next in &moves {
            self.execute(next, &mut turn);
        }
        turn.sentences = vec![match other {
            Some(other) => format!("The link between n{id} and n{other} works again."),
            None => format!("The links of n{id} work again."),
        }];
        turn
    }

    /// Gives a leader an order about its members. The engine has no move for that.
    fn order(&mut self, order: Order, at: Option<u64>) -> Result<Turn, Obstacle> {
        if !self.has_members {
            return Err(Obstacle::new("the members are fixed; begin the script with `stage 3a`"));
        }
        let leader = self.addressee(at)?;
        if let Some(obstacle) = order.obstacle(&self.group, leader) {
            return Err(obstacle);
        }

        let mut turn = self.begin();
        let before = Before::of_node(&self.group, leader);
        let refusal = self.watch(&mut turn, |group| {
            if !group.nodes.contains_key(&order.id) {
                group.join(order.id)?;
            }
            Ok(group.order(leader, order.input())?)
        });

        let witness = self.witness.borrow();
        self.timers.follow(&self.group, None, &witness.contacts);
        let answers = self.clients.follow(&self.group, None, None, &[]);
        if turn.failure.is_none() {
            turn.sentences = actions::order(&self.group, leader, order, refusal, &before, &witness);
            turn.sentences.extend(answers.into_iter().take(ANSWERS_OF_ORDER));
        }
        Ok(turn)
    }

    /// Lets a client send a new request.
    fn ask(&mut self, client: &str, wish: Wish, at: Option<u64>) -> Result<Turn, Obstacle> {
        if let Some(obstacle) = wish.obstacle() {
            return Err(obstacle);
        }
        if self.clients.last_of(client).is_some_and(Attempt::is_waiting) {
            let why = format!("this client still waits; first type `{client} give up`");
            return Err(Obstacle::new(why));
        }
        self.send(client, wish, at, false)
    }

    /// Lets a client send its last request again.
    fn retry(&mut self, client: &str, at: Option<u64>) -> Result<Turn, Obstacle> {
        let Some(last) = self.clients.last_of(client) else {
            return Err(Obstacle::new("this client has sent no request"));
        };
        self.send(client, last.wish.clone(), at, true)
    }

    fn give_up(&mut self, client: &str) -> Result<Turn, Obstacle> {
        if !self.clients.last_of(client).is_some_and(Attempt::is_waiting) {
            return Err(Obstacle::new("this client waits for nothing"));
        }
        let mut turn = self.begin();
        turn.sentences.extend(self.clients.give_up(client));
        Ok(turn)
    }

    /// Sends a client's request. Unlike `propose`, it may go to a node that does not lead. That is
    /// a possible move, in which the client is refused.
    fn send(
        &mut self,
        client: &str,
        wish: Wish,
        at: Option<u64>,
        is_retry: bool,
    ) -> Result<Turn, Obstacle> {
        let id = self.addressee(at)?;
        let next = match wish.command(client) {
            Some(command) => Move::Propose(id, Some(command.to_string())),
            None => Move::At(id, Action::Read),
        };
        let role = self.group.statuses.get(&id).map(|status| status.role);
        if role == Some(Role::Leader)
            && let Some(obstacle) = self.group.find_obstacle(&next)
        {
            return Err(obstacle);
        }

        let mut turn = self.begin();
        // A retry ends the wait for the attempt before it.
        self.clients.give_up(client);
        let asks = self.clients.call(client, wish, id, is_retry);
        match role {
            Some(Role::Leader) => self.execute(&next, &mut turn),
            Some(_) => turn.sentences.push(self.clients.refuse(format!("n{id} is not the leader"))),
            None => turn.sentences.push(self.clients.refuse(format!("n{id} is down"))),
        }
        turn.sentences.insert(0, asks);
        Ok(turn)
    }

    /// Begins the turn of a line that nothing can refuse any more.
    fn begin(&mut self) -> Turn {
        self.group.has_begun = true;
        self.clients.tick();
        self.witness.borrow_mut().begin();
        Turn::default()
    }

    /// Makes a move of the engine that has no obstacle, and adds its effects to the turn.
    fn execute(&mut self, next: &Move, turn: &mut Turn) {
        self.made.borrow_mut().push(next.clone());
        let before = Before::of_move(&self.group, next);
        turn.notation = before.packet.as_ref().map(Packet::show).unwrap_or_default();
        if let Move::At(id, Action::Heartbeat) = next {
            self.witness.borrow_mut().count_heartbeat(*id);
        }
        let refusal = self.watch(turn, |group| group.make(next));

        let witness = self.witness.borrow();
        self.timers.follow(&self.group, Some(next), &witness.contacts);
        // After a panic or an unwritten hole, the nodes are halfway through the move.
        if turn.failure.as_ref().is_some_and(|stop| stop.cause != Cause::Broke) {
            return;
        }
        let mut answers = self.clients.follow(&self.group, Some(next), refusal, &witness.snapshots);
        answers.truncate(ANSWERS_OF_MOVE);
        turn.harm = self.clients.judge();
        turn.sentences = actions::tell(&self.group, next, &before, &witness, answers);
    }

    /// Lets the witness see some work on the group, and adds its failures to the turn. Returns the
    /// reason of a node that has refused a request.
    fn watch(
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
        match result {
            Ok(refusal) => refusal,
            Err(stop) => {
                turn.failure = Some(stop);
                None
            }
        }
    }
}
