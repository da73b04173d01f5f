//! A leading peer on the test bench, whose disk and followers respond at once.

use proto::eraftpb::MessageType;
use serde_bytes::ByteBuf;
use sim::failure::Outcome;

use super::bench::{Bench, INIT, Tester, must};
use super::messages::{accept, of_kind, vote};
use super::protocol::{ClientAnswer, Entry, Input, Round};

/// The combined output of several Readys, after all their requested work was done.
#[derive(Debug, Default)]
pub struct Settled {
    /// The messages that were sent, both at once and after a write.
    pub sent: Vec<ByteBuf>,
    /// The entries that were passed on to be applied.
    pub apply: Vec<Entry>,
    /// The answers to requests, each with the number of its request.
    pub told: Vec<(u32, ClientAnswer)>,
    /// The last round.
    pub last: Round,
}

impl<'w, 'a> Bench<'w, 'a> {
    /// Starts peer 1 of a new region with this number of members.
    pub fn peer(run: &'w mut Tester<'a>, members: u64) -> Outcome<Self> {
        let mut bench = Bench::region(run, members)?;
        bench.open()?;
        bench.done(Input::StartPeer { me: 1, max_uncommitted: u64::MAX })?;
        Ok(bench)
    }

    /// Starts peer 1 and lets it become leader of term 6. The empty entry of its term is in its
    /// log, but not on its disk.
    pub fn elected(run: &'w mut Tester<'a>, members: u64) -> Outcome<Self> {
        let mut bench = Bench::peer(run, members)?;
        bench.done(Input::Campaign)?;
        for voter in 2..=members / 2 + 1 {
            bench.done(vote(voter, INIT.1 + 1))?;
        }
        Ok(bench)
    }

    /// Takes Readys and makes each one durable, until none is left. Applies nothing.
    pub fn persist_all(&mut self) -> Outcome<Settled> {
        let mut settled = Settled::default();
        for _ in 0..100 {
            let round = self.round(Input::Ready)?;
            let more = round.more;
            let ready = round.ready;
            settled.add(round);
            if let Some(number) = ready {
                self.done(Input::CommitRound)?;
                let after = self.round(Input::Persisted(number))?;
                settled.add(after);
            }
            if !more {
                return Ok(settled);
            }
        }
        must(
            false,
            "a peer produces Readys without end",
            "it gets no new input",
            "after 100 Readys, it has another one",
        )?;
        Ok(settled)
    }

    /// Persists all Readys, and applies the committed entries, which must be empty or puts.
    pub fn settle(&mut self) -> Outcome<Settled> {
        let mut settled = Settled::default();
        loop {
            let step = self.persist_all()?;
            let entries = step.apply.clone();
            settled.merge(step);
            if entries.is_empty() {
                return Ok(settled);
            }
            let places = entries.iter().map(|entry| (entry.index, entry.term)).collect();
            self.apply(entries)?;
            let after = self.round(Input::Applied(places))?;
            settled.add(after);
        }
    }

    /// Starts peer 1 as leader of term 6. The empty entry of its term, entry 6, is committed and
    /// applied.
    pub fn leader(run: &'w mut Tester<'a>, members: u64) -> Outcome<Self> {
        let mut bench = Bench::elected(run, members)?;
        bench.settle()?;
        bench.acknowledged(members, 6)?;
        Ok(bench)
    }

    /// Lets all followers acknowledge the log up to this index, and settles.
    pub fn acknowledged(&mut self, members: u64, index: u64) -> Outcome<Settled> {
        for follower in 2..=members {
            self.done(accept(follower, INIT.1 + 1, index))?;
        }
        self.settle()
    }

    /// Returns the contexts of the heartbeats among these messages, without repetitions.
    pub fn contexts(sent: &[ByteBuf]) -> Vec<Vec<u8>> {
        let mut found: Vec<Vec<u8>> = of_kind(sent, MessageType::MsgHeartbeat)
            .into_iter()
            .map(|message| message.context.to_vec())
            .filter(|context| !context.is_empty())
            .collect();
        found.dedup();
        found
    }
}

impl Settled {
    fn add(&mut self, round: Round) {
        self.sent.extend(round.sent.iter().cloned());
        self.apply.extend(round.apply.iter().cloned());
        self.told.extend(round.told.iter().cloned());
        self.last = round;
    }

    fn merge(&mut self, later: Settled) {
        self.sent.extend(later.sent);
        self.apply.extend(later.apply);
        self.told.extend(later.told);
        self.last = later.last;
    }
}
