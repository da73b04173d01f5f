//! Mistakes that are injected into a node, so that a test must fail.
//!
//! A fault is injected between the suite and raft-rs. It changes the inputs or the answers, so the
//! suite sees a broken Raft although raft-rs is correct. The environment variable `ORACLE_LIE`
//! selects the fault; by default there is none. Some faults affect only one node.

use std::sync::atomic::{AtomicU64, Ordering};

use protobuf::Message as _;
use raft::eraftpb::{Entry, HardState, Message, MessageType};
use raft_harness::protocol::{Durable, Effect, Input, ReadyOut, Role, Status};
use serde_bytes::ByteBuf;

macro_rules! faults {
    ($($(#[$doc:meta])* $fault:ident = $name:literal,)+) => {
        /// A mistake in a Raft implementation, as it appears from outside.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum InjectedFault { $($(#[$doc])* $fault,)+ }

        impl InjectedFault {
            /// All faults.
            pub const ALL: &'static [InjectedFault] = &[$(InjectedFault::$fault,)+];

            /// Returns the fault's name in `ORACLE_LIE`.
            pub fn name(self) -> &'static str {
                match self { $(InjectedFault::$fault => $name,)+ }
            }
        }
    };
}

faults! {
    /// A node has lost its vote after a restart.
    ForgetsVote = "forgets-vote",
    /// A node has lost its term, vote and commit index after a restart.
    ForgetsTerm = "forgets-term",
    /// No Ready contains a hard state.
    KeepsHardState = "keeps-hard-state",
    /// Messages that should wait for the disk are sent at once.
    SendsEarly = "sends-early",
    /// A follower acknowledges entries that no Ready contains.
    StoresNothing = "stores-nothing",
    /// Refused votes are sent as granted.
    VotesForAll = "votes-for-all",
    /// A candidate counts answers to its vote requests of older terms.
    CountsOldVotes = "counts-old-votes",
    /// A leader counts answers to its appends of older terms.
    CountsOldAnswers = "counts-old-answers",
    /// An acknowledgement contains an index that is one too high.
    AcknowledgesMore = "acknowledges-more",
    /// A write counts as durable as soon as it is requested.
    TrustsTheDisk = "trusts-the-disk",
    /// A leader writes its entries one index too low, over existing ones.
    OverwritesItself = "overwrites-itself",
    /// One node changes the data of entries.
    ChangesData = "changes-data",
    /// The first committed entry of a Ready appears twice.
    AppliesTwice = "applies-twice",
    /// The data of a committed entry differs from that in the log.
    AppliesOther = "applies-other",
    /// A follower reports that it is the leader.
    ClaimsToLead = "claims-to-lead",
    /// The reported commit index sometimes decreases.
    CommitFalls = "commit-falls",
    /// The reported match indexes of the followers sometimes decrease.
    MatchFalls = "match-falls",
    /// A node releases reads without asking the others.
    ReadsAlone = "reads-alone",
    /// There is always another Ready.
    NeverQuiet = "never-quiet",
    /// Ticks have no effect.
    NeverTicks = "never-ticks",
    /// The numbers of the Readys have gaps.
    SkipsNumbers = "skips-numbers",
    /// A node has lost the last entry of its log after a restart.
    LosesTail = "loses-tail",
    /// A refused append counts as an acknowledgement of the leader's whole log.
    CountsRefusals = "counts-refusals",
    /// A voter considers every candidate's log to be better than its own.
    IgnoresLogs = "ignores-logs",
    /// The election timeouts do not depend on the seed.
    Unseeded = "unseeded",
}

impl InjectedFault {
    /// Returns the fault that `ORACLE_LIE` selects.
    ///
    /// # Panics
    /// The variable contains an unknown name.
    pub fn from_environment() -> Option<Self> {
        let name = std::env::var("ORACLE_LIE").ok()?;
        let fault = InjectedFault::ALL.iter().find(|fault| fault.name() == name);
        Some(*fault.unwrap_or_else(|| panic!("ORACLE_LIE selects an unknown fault: {name}")))
    }
}

/// The state of a fault on one node.
#[derive(Debug, Default)]
pub struct Injector {
    fault: Option<InjectedFault>,
    id: u64,
    told: u64,
    shift: u64,
    reads: Vec<ByteBuf>,
}

/// Returns the seed for a node: the given one, or with [`InjectedFault::Unseeded`] a different one
/// at each start.
pub(crate) fn seed(fault: Option<InjectedFault>, seed: u64) -> u64 {
    static STARTS: AtomicU64 = AtomicU64::new(1);
    match fault {
        Some(InjectedFault::Unseeded) => STARTS.fetch_add(1, Ordering::Relaxed),
        _ => seed,
    }
}

fn each(all: &mut [ByteBuf], change: impl Fn(&mut Message)) {
    for bytes in all {
        // The adapter has encoded these bytes itself, so they can be decoded.
        let mut message = Message::parse_from_bytes(bytes).expect("raft-rs's own message");
        change(&mut message);
        *bytes = ByteBuf::from(message.write_to_bytes().expect("proto3 messages always encode"));
    }
}

fn each_entry(all: &mut [ByteBuf], change: impl Fn(&mut Entry)) {
    for bytes in all {
        let mut entry = Entry::parse_from_bytes(bytes).expect("raft-rs's own entry");
        change(&mut entry);
        *bytes = ByteBuf::from(entry.write_to_bytes().expect("proto3 messages always encode"));
    }
}

impl Injector {
    pub(crate) fn new(fault: Option<InjectedFault>, id: u64) -> Self {
        Injector { fault, id, ..Self::default() }
    }

    fn every(&mut self, n: u64) -> bool {
        self.told += 1;
        self.told.is_multiple_of(n)
    }

    pub(crate) fn on_start(&self, durable: &mut Durable) {
        match self.fault {
            Some(InjectedFault::ForgetsVote) => {
                let mut hard = HardState::parse_from_bytes(&durable.hard_state).unwrap_or_default();
                hard.vote = 0;
                durable.hard_state = ByteBuf::from(hard.write_to_bytes().unwrap_or_default());
            }
            Some(InjectedFault::ForgetsTerm) => durable.hard_state = ByteBuf::new(),
            Some(InjectedFault::LosesTail) => {
                let hard = HardState::parse_from_bytes(&durable.hard_state).unwrap_or_default();
                let last = durable.truncated.0 + durable.entries.len() as u64;
                if last > hard.commit {
                    durable.entries.pop();
                }
            }
            _ => {}
        }
    }

    pub(crate) fn on_input(&mut self, input: &mut Input, status: &Status) {
        let (Some(fault), Input::Step(bytes)) = (self.fault, &mut *input) else {
            if let (Some(InjectedFault::ReadsAlone), Input::ReadIndex(context)) =
                (self.fault, &input)
            {
                self.reads.push(context.clone());
            }
            return;
        };
        let Ok(mut message) = Message::parse_from_bytes(bytes) else { return };
        let older = message.term < status.term;
        let changed = match (fault, message.get_msg_type()) {
            (InjectedFault::CountsOldVotes, MessageType::MsgRequestVoteResponse)
            | (InjectedFault::CountsOldAnswers, MessageType::MsgAppendResponse) => {
                message.term = message.term.max(status.term);
                older
            }
            (InjectedFault::CountsRefusals, MessageType::MsgAppendResponse) if message.reject => {
                message.reject = false;
                message.index = status.last_index;
                true
            }
            (InjectedFault::IgnoresLogs, MessageType::MsgRequestVote) => {
                (message.index, message.log_term) = (u64::MAX, u64::MAX);
                true
            }
            _ => false,
        };
        if changed {
            *bytes = ByteBuf::from(message.write_to_bytes().unwrap_or_default());
        }
    }

    pub(crate) fn swallows(&self, input: &Input) -> bool {
        matches!(
            (self.fault, input),
            (Some(InjectedFault::NeverTicks), Input::Tick)
                | (Some(InjectedFault::ReadsAlone), Input::ReadIndex(_))
        )
    }

    pub(crate) fn persists_at_once(&self) -> bool {
        self.fault == Some(InjectedFault::TrustsTheDisk)
    }

    pub(crate) fn on_effect(&mut self, effect: &mut Effect, status: &Status) {
        let Some(fault) = self.fault else { return };
        match effect {
            Effect::Ready(ready) => self.on_ready(fault, ready, status),
            Effect::Idle if fault == InjectedFault::NeverQuiet => {
                self.shift += 1;
                let number = self.told + self.shift;
                *effect = Effect::Ready(Box::new(ReadyOut { number, ..ReadyOut::default() }));
            }
            Effect::Idle if fault == InjectedFault::ReadsAlone && !self.reads.is_empty() => {
                self.shift += 1;
                let read_states =
                    self.reads.drain(..).map(|context| (status.committed, context)).collect();
                let number = self.told + self.shift;
                let ready = ReadyOut { number, read_states, ..ReadyOut::default() };
                *effect = Effect::Ready(Box::new(ready));
            }
            Effect::Status(status) => self.on_status(fault, status),
            _ => {}
        }
    }

    fn on_ready(&mut self, fault: InjectedFault, ready: &mut ReadyOut, status: &Status) {
        match fault {
            InjectedFault::KeepsHardState => ready.hard_state = None,
            InjectedFault::SendsEarly => ready.messages.append(&mut ready.persisted_messages),
            InjectedFault::StoresNothing if status.role == Role::Follower => ready.entries.clear(),
            InjectedFault::VotesForAll => each(&mut ready.persisted_messages, |m| {
                if m.get_msg_type() == MessageType::MsgRequestVoteResponse {
                    m.reject = false;
                }
            }),
            InjectedFault::AcknowledgesMore => each(&mut ready.persisted_messages, |m| {
                if m.get_msg_type() == MessageType::MsgAppendResponse && !m.reject && m.index > 0 {
                    m.index += 1;
                }
            }),
            InjectedFault::OverwritesItself
                if status.role == Role::Leader && status.last_index > 3 =>
            {
                each_entry(&mut ready.entries, |entry| entry.index -= 1);
            }
            InjectedFault::ChangesData if self.id == 2 => {
                each_entry(&mut ready.entries, |entry| entry.data = vec![b'!'].into());
                each_entry(&mut ready.committed, |entry| entry.data = vec![b'!'].into());
            }
            InjectedFault::AppliesTwice if ready.committed.len() > 1 => {
                let first = ready.committed[0].clone();
                ready.committed.insert(1, first);
            }
            InjectedFault::AppliesOther if self.id == 2 => {
                each_entry(&mut ready.committed, |entry| entry.data = vec![b'!'].into());
            }
            InjectedFault::SkipsNumbers => ready.number *= 2,
            InjectedFault::NeverQuiet | InjectedFault::ReadsAlone => {
                self.told = ready.number;
                ready.number += self.shift;
            }
            _ => {}
        }
    }

    fn on_status(&mut self, fault: InjectedFault, status: &mut Status) {
        match fault {
            InjectedFault::ClaimsToLead
                if self.id == 2 && status.role == Role::Follower && status.term > 0 =>
            {
                status.role = Role::Leader;
            }
            InjectedFault::CommitFalls if self.every(10) => status.committed = 0,
            InjectedFault::MatchFalls if self.every(10) => {
                status.progress.iter_mut().for_each(|(_, matched, _)| *matched = 0);
            }
            _ => {}
        }
    }
}
