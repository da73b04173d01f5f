//! One node, which can be controlled, crashed and restarted.
//!
//! A test can take single steps, to look at the node in between: [`Node::ready`] (or [`Node::take`]
//! and [`Node::advance`]), [`Node::persisted`] and [`Node::applied`]. Or it calls [`Node::settle`],
//! which takes every Ready, makes it durable, applies it, and returns the messages that left the
//! node. [`Node::tell`], [`Node::ticks`] and similar functions end by settling the node.
//!
//! Every answer is checked against the rules for a single node; see [`Discipline`].

mod describe;
mod discipline;
mod steps;

use std::collections::VecDeque;

use proto::eraftpb::{ConfState, Entry, EntryType, HardState, Message, Snapshot};
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome};
use sim::link::Link;

pub(crate) use describe::call;
pub use describe::self_check;
pub use discipline::Discipline;

use crate::members::{self, Change};
use crate::messages::{Packet, decode};
use crate::notation;
use crate::protocol::{Config, Effect, Input, RaftNode, ReadyOut, Role, Status};
use crate::world::disk::Write;
use crate::world::{Disk, Lab, Setup};

/// A Ready, decoded.
#[derive(Debug, Clone, Default)]
pub struct Taken {
    /// The number of the Ready.
    pub number: u64,
    /// True if its data must be synced.
    pub must_sync: bool,
    /// The hard state, if it has changed.
    pub hard_state: Option<HardState>,
    /// The entries to store.
    pub entries: Vec<Entry>,
    /// The snapshot to install.
    pub snapshot: Option<Snapshot>,
    /// The messages that may leave at once.
    pub messages: Vec<Packet>,
    /// The messages that may leave when this Ready is durable.
    pub persisted_messages: Vec<Packet>,
    /// The entries to apply.
    pub committed: Vec<Entry>,
    /// Index and context of each read that may be served.
    pub reads: Vec<(u64, Vec<u8>)>,
}

/// A node under test.
pub struct Node<'l> {
    lab: &'l Lab<'l>,
    // `None` if the node is down.
    link: Option<Box<dyn Link<RaftNode>>>,
    config: Config,
    pub id: u64,
    /// The data that the node asked to store.
    pub disk: Disk,
    /// The rules for a single node, and the history that they need.
    pub discipline: Discipline,
    /// The Ready that was taken last, until it is stored.
    taken: Option<Taken>,
    /// Messages that wait until their Ready is durable, by Ready number.
    held: Vec<(u64, Vec<Packet>)>,
    /// All entries that were applied since the last start, in order. Entries of snapshots are not
    /// included.
    pub executed: Vec<Entry>,
    /// The reads that were released since the last start: index and context.
    pub reads: Vec<(u64, Vec<u8>)>,
    /// Membership changes that were handed out but not yet applied.
    changes: VecDeque<Entry>,
    /// Index and result of each membership change that was applied since the last start.
    pub confs: Vec<(u64, ConfState)>,
    /// The number of Readys since the last input that can cause new work.
    readys: usize,
}

/// The maximum number of Readys after one input.
const ROUNDS: usize = 50;

/// The same for a test that takes the Readys itself, perhaps with one entry in each.
const SMALL_READYS: usize = 2_000;

impl<'l> Node<'l> {
    /// Starts a node. It replaces the `earlier` one in that node's subject, or else gets a new subject.
    pub(super) fn start(lab: &'l Lab<'l>, earlier: Option<Self>, setup: Setup) -> Outcome<Self> {
        let Setup { mut config, image } = setup;
        if config.seed == 0 {
            config.seed = lab.seed().wrapping_mul(1000).wrapping_add(config.id);
        }
        config.level = lab.level();
        let mut node = Node {
            lab,
            link: None,
            id: config.id,
            discipline: Discipline::new(config.id, 0),
            config,
            disk: Disk::new(image),
            taken: None,
            held: Vec::new(),
            executed: Vec::new(),
            reads: Vec::new(),
            changes: VecDeque::new(),
            confs: Vec::new(),
            readys: 0,
        };
        lab.tell(|to, now| to.starts(now, node.id));
        node.begin(earlier.and_then(|node| node.link), node.config.applied)?;
        Ok(node)
    }

    /// Starts the node from its durable state. All entries up to `applied`, and at least up to the
    /// last membership change, were already applied.
    ///
    /// # Errors
    /// The node does not start. The functions below also fail if the node's process has ended, or
    /// if the node breaks one of its rules.
    pub fn boot(&mut self, applied: u64) -> Outcome {
        self.lab.tell(|to, now| to.boots(now, self.id));
        self.begin(None, applied)
    }

    fn begin(&mut self, link: Option<Box<dyn Link<RaftNode>>>, applied: u64) -> Outcome {
        self.link = Some(link.map_or_else(|| self.lab.launch(), Ok)?);
        let applied = applied.max(self.disk.durable().conf_index);
        self.config.applied = applied;
        self.discipline = Discipline::new(self.id, applied);
        self.taken = None;
        self.held.clear();
        self.executed.clear();
        self.reads.clear();
        self.changes.clear();
        self.confs.clear();
        let start = Input::Start(self.config.clone(), self.disk.durable().to_durable());
        self.done(start)?.map_err(|refusal| {
            Failure::broke(
                format!("n{} does not start", self.id),
                format!("its disk holds {}", self.show_disk()),
                format!("it answers: {refusal}"),
            )
        })?;
        self.show();
        Ok(())
    }

    /// Crashes the node. Of the Readys that wait for the disk, the first `lucky` have just become
    /// durable.
    pub fn kill(&mut self, lucky: usize) {
        let waiting = self.disk.waiting().saturating_sub(lucky);
        self.lab.tell(|to, now| to.dies(now, self.id, waiting));
        self.link = None;
        self.taken = None;
        self.held.clear();
        self.disk.crash(lucky);
    }

    /// Simulates a power failure, which loses all data that was not durable. Then restarts the node
    /// from its last snapshot, with no later entry applied.
    pub fn crash(&mut self) -> Outcome {
        self.kill(0);
        self.boot(self.disk.durable().truncated.0)
    }

    /// Returns whether the node is running.
    pub fn is_up(&self) -> bool {
        self.link.is_some()
    }

    /// Returns the voters in the configuration on the node's disk.
    pub fn voters(&self) -> &[u64] {
        &self.conf().voters
    }

    /// Returns the configuration on the node's disk.
    pub fn conf(&self) -> &ConfState {
        &self.disk.written().conf
    }

    /// Returns the node's settings.
    pub fn config(&self) -> &Config {
        &self.config
    }

    fn say(&mut self, input: Input) -> Outcome<Effect> {
        self.lab.count_input();
        if matches!(input, Input::Start(..) | Input::Tick | Input::Step(_) | Input::Propose(_)) {
            self.readys = 0;
        }
        let link = self.link.as_mut().ok_or_else(|| Failure::Undecided {
            why: "the test sent an input to a node that is down".into(),
        })?;
        let mut effects = link.exchange(input.clone()).map_err(|failure| {
            self.describe_call(&input);
            describe::failed_check(failure, self.id, &input)
        })?;
        match (effects.pop(), effects.is_empty()) {
            (Some(effect), true) => Ok(effect),
            (effect, _) => Err(nonsense(effect.as_ref())),
        }
    }

    /// Shows an input and the node's disk with a failure that has no facts of its own.
    fn describe_call(&self, input: &Input) {
        self.lab.call_failed(vec![
            format!("call:   n{} handled {}", self.id, describe::describe(input)),
            format!("before: its disk held {}", self.show_disk()),
        ]);
    }

    /// Sends an input that the node must not refuse.
    fn insist(&mut self, what: &'static str, input: Input) -> Outcome {
        self.order(input.clone())?.map_err(|why| {
            self.describe_call(&input);
            refused(what)(why)
        })
    }

    fn done(&mut self, input: Input) -> Outcome<Result<(), String>> {
        match self.say(input)? {
            Effect::Done(result) => Ok(result),
            other => Err(nonsense(Some(&other))),
        }
    }

    /// Sends an input that is answered with `Done`, and returns the node's answer.
    pub fn order(&mut self, input: Input) -> Outcome<Result<(), String>> {
        self.lab.note(self.id);
        let done = self.done(input)?;
        self.show();
        Ok(done)
    }

    // This request is only for the trace and is not an input of the test. Wrong answers are found
    // elsewhere.
    pub(crate) fn show(&mut self) {
        if !self.lab.recording() {
            return;
        }
        let Some(link) = &mut self.link else { return };
        if let Ok(effects) = link.exchange(Input::Status)
            && let Some(Effect::Status(status)) = effects.first()
        {
            self.lab.shows(self.id, status, &self.disk);
        }
    }

    /// Delivers a message exactly as it was sent. The node may refuse it; that is not a failure.
    pub fn deliver(&mut self, packet: &Packet) -> Outcome {
        self.lab.note_bytes(&packet.bytes);
        self.lab.tell(|to, now| to.arrives(now, self.id, packet));
        self.done(Input::Step(packet.bytes.clone()))?.ok();
        self.show();
        Ok(())
    }

    /// Takes a Ready, if there is one, and puts its data into the disk's queue.
    pub fn ready(&mut self) -> Outcome<Option<Taken>> {
        let taken = self.take()?;
        self.advance()?;
        Ok(taken)
    }

    /// Takes a Ready, if there is one, but does not store its data. Unless [`Node::advance`]
    /// follows, the Ready is dropped.
    pub fn take(&mut self) -> Outcome<Option<Taken>> {
        let out = match self.say(Input::Ready)? {
            Effect::Idle => return Ok(None),
            Effect::Ready(out) => *out,
            other => return Err(nonsense(Some(&other))),
        };
        let mut taken = self.decoded(out)?;
        self.lab.leave(&mut taken.messages);
        self.lab.judge(self.discipline.on_ready(&self.disk, &taken))?;
        self.taken = Some(taken.clone());
        self.readys += 1;
        if self.readys > SMALL_READYS {
            return Err(self.restless());
        }
        Ok(Some(taken))
    }

    /// Puts the data of the last Ready into the disk's queue, and tells the node.
    pub fn advance(&mut self) -> Outcome {
        let Some(taken) = self.taken.take() else { return Ok(()) };
        let restored = taken.snapshot.is_some();
        let write = Write {
            hard_state: taken.hard_state,
            entries: taken.entries,
            snapshot: taken.snapshot,
        };
        self.disk.write(taken.number, write);
        self.held.push((taken.number, taken.persisted_messages));
        self.executed.extend_from_slice(&taken.committed);
        if restored {
            // The snapshot already contains these changes.
            self.changes.clear();
        }
        let change = |entry: &&Entry| entry.entry_type != i32::from(EntryType::EntryNormal);
        self.changes.extend(taken.committed.iter().filter(change).cloned());
        self.reads.extend_from_slice(&taken.reads);
        self.done(Input::Advance)?.map_err(refused("Advance"))?;
        self.show();
        Ok(())
    }

    fn decoded(&self, out: ReadyOut) -> Outcome<Taken> {
        let packets = |all: Vec<ByteBuf>| -> Outcome<Vec<Packet>> {
            all.into_iter()
                .map(|bytes| {
                    self.lab.note_bytes(&bytes);
                    Packet::decode(bytes)
                })
                .collect()
        };
        let entries = |all: Vec<ByteBuf>| -> Outcome<Vec<Entry>> {
            all.iter().map(|bytes| decode(bytes)).collect()
        };
        Ok(Taken {
            number: out.number,
            must_sync: out.must_sync,
            hard_state: out.hard_state.map(|bytes| decode(&bytes)).transpose()?,
            entries: entries(out.entries)?,
            snapshot: out.snapshot.map(|bytes| decode(&bytes)).transpose()?,
            messages: packets(out.messages)?,
            persisted_messages: packets(out.persisted_messages)?,
            committed: entries(out.committed)?,
            reads: out.read_states.into_iter().map(|(i, ctx)| (i, ctx.into_vec())).collect(),
        })
    }

    /// Makes Ready `number` and all earlier ones durable, and tells the node. Returns the messages
    /// that were waiting for that.
    pub fn persisted(&mut self, number: u64) -> Outcome<Vec<Packet>> {
        self.lab.note(number);
        self.disk.persist(number);
        self.lab.tell(|to, now| to.synced(now, self.id));
        self.insist("Persisted", Input::Persisted(number))?;
        let later = self.held.iter().position(|(n, _)| *n > number).unwrap_or(self.held.len());
        let mut packets: Vec<Packet> =
            self.held.drain(..later).flat_map(|(_, packets)| packets).collect();
        self.lab.leave(&mut packets);
        Ok(packets)
    }

    /// Applies the membership changes up to `index`, and tells the node that all entries up to
    /// there are applied.
    ///
    /// # Errors
    /// See [`Node::boot`]. Also fails if the new members are not those that the entries specify.
    pub fn applied(&mut self, index: u64) -> Outcome {
        while self.has_change(index)
            && let Some(entry) = self.changes.pop_front()
        {
            if let Ok(conf) = self.apply_change(Change::of(&entry)?)? {
                self.disk.change(entry.index, &conf);
                self.confs.push((entry.index, conf));
            }
        }
        self.insist("Applied", Input::Applied(index))
    }

    /// Returns whether there is a membership change up to `index` that was handed out but not
    /// applied.
    pub(crate) fn has_change(&self, index: u64) -> bool {
        self.changes.front().is_some_and(|entry| entry.index <= index)
    }

    /// Tells the node that this change is applied, and checks the new members in its answer.
    ///
    /// # Errors
    /// See [`Node::boot`]. Also fails if the new members are wrong.
    pub fn apply_change(
        &mut self,
        change: impl Into<Change>,
    ) -> Outcome<Result<ConfState, String>> {
        let change = change.into();
        let wanted = change.made_of(self.conf());
        let answer = match self.say(change.applied())? {
            Effect::Conf(answer) => answer,
            other => return Err(nonsense(Some(&other))),
        };
        let before = format!(
            "the members of n{} were {}, and it applied: {}",
            self.id,
            members::show(self.conf()),
            change.show()
        );
        match (answer, wanted) {
            (Err(why), None) => Ok(Err(why)),
            (Err(why), Some(wanted)) => Err(Failure::broke(
                "a node refuses to apply a committed membership change",
                before,
                format!("it answers: {why}; the new members should be {}", members::show(&wanted)),
            )),
            (Ok(bytes), wanted) => {
                let conf = members::sorted(decode(&bytes)?);
                // A node may also refuse a change by returning the same members.
                if conf != wanted.unwrap_or_else(|| members::sorted(self.conf().clone())) {
                    let seen = format!("now it reports the members {}", members::show(&conf));
                    return Err(Failure::broke(
                        "a membership change has the wrong result",
                        before,
                        seen,
                    ));
                }
                Ok(Ok(conf))
            }
        }
    }

    /// Applies a membership change that is not in the log. It takes effect at once.
    ///
    /// # Errors
    /// See [`Node::boot`]. Also fails if the node refuses the change.
    pub fn impose(&mut self, change: impl Into<Change>) -> Outcome {
        let conf = self.apply_change(change)?.map_err(refused("ApplyConfChange"))?;
        self.disk.change(self.discipline.applied(), &conf);
        Ok(())
    }

    /// Proposes a membership change without settling. Returns the node's answer.
    pub fn propose_change(&mut self, change: impl Into<Change>) -> Outcome<Result<(), String>> {
        self.order(change.into().proposed())
    }

    /// Asks the node to transfer its leadership, and settles. The node's answer is ignored, because
    /// its messages show the result.
    pub fn transfer(&mut self, to: u64) -> Outcome<Vec<Packet>> {
        let _ = self.order(Input::TransferLeader(to))?;
        self.settle()
    }

    /// Takes every Ready, makes each one durable and applies it. Returns the messages that left the
    /// node.
    pub fn settle(&mut self) -> Outcome<Vec<Packet>> {
        let mut sent = Vec::new();
        for _ in 0..ROUNDS {
            let Some(taken) = self.ready()? else { return Ok(sent) };
            sent.extend(taken.messages);
            sent.extend(self.persisted(taken.number)?);
            let restored = taken.snapshot.and_then(|s| s.metadata).map(|m| m.index);
            if let Some(index) = taken.committed.last().map(|e| e.index).or(restored) {
                self.applied(index)?;
            }
        }
        self.take()?;
        Err(self.restless())
    }

    /// Returns the failure of a node that always has another Ready.
    pub fn restless(&self) -> Failure {
        Failure::broke(
            "a node never runs out of Readys",
            format!("after one input, at least {ROUNDS} Readys were taken from n{}", self.id),
            format!(
                "each was handled, but there is still {}",
                self.taken.as_ref().map_or("another one".into(), Taken::show)
            ),
        )
    }

    /// Delivers a message and settles.
    pub fn tell(&mut self, message: Message) -> Outcome<Vec<Packet>> {
        self.deliver(&message.into())?;
        self.settle()
    }

    /// Advances the clock by `count` ticks and settles after each.
    pub fn ticks(&mut self, count: u64) -> Outcome<Vec<Packet>> {
        let mut sent = Vec::new();
        for _ in 0..count {
            self.insist("Tick", Input::Tick)?;
            sent.extend(self.settle()?);
        }
        Ok(sent)
    }

    /// Asks the node to start a campaign, and settles.
    pub fn campaign(&mut self) -> Outcome<Vec<Packet>> {
        // If the node refuses, its next messages show it.
        let _ = self.order(Input::Campaign)?;
        self.settle()
    }

    /// Proposes an entry without settling. Returns the node's answer.
    pub fn propose(&mut self, data: &[u8]) -> Outcome<Result<(), String>> {
        self.lab.note_bytes(data);
        self.order(Input::Propose(data.to_vec().into()))
    }

    /// Proposes an entry that the node must accept, and settles.
    ///
    /// # Errors
    /// See [`Node::boot`]. Also fails if the node refuses the proposal.
    pub fn offer(&mut self, data: &[u8]) -> Outcome<Vec<Packet>> {
        self.propose(data)?.map_err(|refusal| {
            Failure::broke(
                "a leader refuses a proposal",
                format!("n{} leads, and the proposal was {}", self.id, sim::failure::show(data)),
                format!("it answers: {refusal}"),
            )
        })?;
        self.settle()
    }

    /// Returns the state that the node reports.
    pub fn status(&mut self) -> Outcome<Status> {
        let status = match self.say(Input::Status)? {
            Effect::Status(status) => *status,
            other => return Err(nonsense(Some(&other))),
        };
        self.lab.note(status.term << 32 | status.committed);
        self.lab.judge(self.discipline.on_status(&status))?;
        Ok(status)
    }

    /// Returns the node's log from `first` to `end` (exclusive), or the node's refusal.
    pub fn log(&mut self, first: u64, end: u64) -> Outcome<Result<Vec<Entry>, String>> {
        match self.say(Input::Log(first, end))? {
            Effect::Log(Ok(entries)) => {
                entries.iter().map(|bytes| decode(bytes)).collect::<Outcome<_>>().map(Ok)
            }
            Effect::Log(Err(why)) => Ok(Err(why)),
            other => Err(nonsense(Some(&other))),
        }
    }

    /// Returns whether the node is the leader.
    pub fn leads(&mut self) -> Outcome<bool> {
        Ok(self.status()?.role == Role::Leader)
    }

    fn show_disk(&self) -> String {
        let image = self.disk.durable();
        let hard = notation::hard_state(&image.hard);
        let (index, term) = image.truncated;
        format!("{hard}, {} after {}", notation::entries(&image.entries), notation::at(index, term))
    }
}

fn refused(what: &'static str) -> impl Fn(String) -> Failure {
    move |why| Failure::Ended {
        how: format!("your code returned an error for the input {what}: {why}"),
    }
}

fn nonsense(effect: Option<&Effect>) -> Failure {
    Failure::Ended {
        how: format!("the node under test gave an answer of the wrong kind: {effect:?}"),
    }
}
