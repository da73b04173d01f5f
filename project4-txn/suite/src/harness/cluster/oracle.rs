//! The judge's part in these worlds ([`Dialect`]): it sends whole transactions to entry nodes, and
//! plays the scheduler and the timestamp oracle.

use std::cell::RefCell;
use std::rc::Rc;

use multiraft_harness::store::dialect::ManyRegions;
use multiraft_harness::store::messages::SCHEDULER;
use multiraft_harness::store::pd::Pd;
use prost::Message as _;
use sim::cluster::dialect::{Answer, Dialect, MessageInfo};
use sim::cluster::protocol::{Channel, Micros, NodeId};
use sim::cluster::setup::SECOND;
use sim::history::{Op, OpResult};
use sim::trace::Event;

use super::config::{ENTRY_NODE, TIMEOUT};
use super::messages::{
    FromOracle, FromStore, ORACLE, ToOracle, ToStore, TxnReport, decode, encode,
};
use super::spans::Spans;
use crate::harness::unit::client::position;

/// The client whose operations are single commands: see [`Order`].
pub const COMMANDER: u64 = 999;

/// A command that goes to a store unchanged, and its response.
#[derive(Debug, Default)]
pub struct Order {
    /// The name of the RPC and the encoded request. The next operation of [`COMMANDER`] takes them.
    pub command: Option<(String, Vec<u8>)>,
    /// The encoded response.
    pub answered: Option<Vec<u8>>,
}

/// The scheduler, the timestamp oracle and the trace of transactions.
pub struct Oracle {
    regions: ManyRegions,
    last_ts: u64,
    /// True if the safe point advances, so that stores collect garbage.
    collects: bool,
    order: Rc<RefCell<Order>>,
    spans: Spans,
}

impl Oracle {
    /// Creates an oracle with this scheduler.
    pub fn new(pd: Pd) -> Self {
        Self::beside(Rc::new(RefCell::new(pd)))
    }

    /// Creates an oracle with a scheduler that the test shares.
    pub fn beside(pd: Rc<RefCell<Pd>>) -> Self {
        let order = Rc::default();
        Oracle {
            regions: ManyRegions { pd },
            last_ts: 0,
            collects: false,
            order,
            spans: Spans::default(),
        }
    }

    /// Takes the commands of [`COMMANDER`] from `order`, and puts the responses there.
    #[must_use]
    pub(crate) fn commanded_by(self, order: Rc<RefCell<Order>>) -> Self {
        Oracle { order, ..self }
    }

    /// Lets the safe point advance, so that stores collect garbage.
    #[must_use]
    pub(crate) fn collecting(self) -> Self {
        Oracle { collects: true, ..self }
    }

    fn answer_to(&mut self, now: Micros, question: ToOracle) -> FromOracle {
        match question {
            ToOracle::Timestamp(id) => {
                self.last_ts = ((now / 1_000) << 18).max(self.last_ts + 1);
                FromOracle::Timestamp(id, self.last_ts)
            }
            ToOracle::Region(id, position) => {
                let pd = self.regions.pd.borrow();
                let found = pd.find(&position).map(|(region, leader)| {
                    (region.encode_to_vec().into(), leader.encode_to_vec().into())
                });
                FromOracle::Region(id, found)
            }
            // The client, or the entry node at its next tick, has given up all transactions that
            // began before this time.
            ToOracle::SafePoint => {
                let over = if self.collects { now.saturating_sub(TIMEOUT + SECOND) } else { 0 };
                FromOracle::SafePoint((over / 1_000) << 18)
            }
        }
    }
}

impl Dialect for Oracle {
    fn request(&mut self, client: u64, op: &Op, _: NodeId) -> (String, Vec<u8>) {
        match op {
            _ if client == COMMANDER => self.order.borrow_mut().command.take().unwrap_or_default(),
            Op::Txn(steps) => ("Txn".into(), encode(steps).into_vec()),
            _ => ("nothing".into(), Vec::new()),
        }
    }

    fn answer(&mut self, client: u64, _: &Op, _: NodeId, response: &[u8]) -> Answer {
        if client == COMMANDER {
            self.order.borrow_mut().answered = Some(response.to_vec());
            return Answer::Refused("answered".into());
        }
        match decode(response) {
            Some(TxnReport::Committed(values)) => Answer::Result(OpResult::Txn(values)),
            Some(TxnReport::Aborted(why)) => Answer::Refused(why),
            Some(TxnReport::Unknown(why)) => Answer::Unknown(why),
            None => Answer::Nonsense("an entry node's answer does not decode".into()),
        }
    }

    fn hears(
        &mut self,
        now: Micros,
        from: NodeId,
        to: NodeId,
        bytes: &[u8],
    ) -> Vec<(NodeId, Vec<u8>)> {
        match to {
            SCHEDULER => self.regions.hears(now, from, to, bytes),
            ORACLE => {
                let question = decode::<ToOracle>(bytes);
                let answer = question.map(|question| self.answer_to(now, question));
                answer.iter().map(|answer| (from, encode(answer).into_vec())).collect()
            }
            _ => Vec::new(),
        }
    }

    fn message(&mut self, from: NodeId, to: NodeId, channel: Channel, bytes: &[u8]) -> MessageInfo {
        let said = |kind: &str, text: String| MessageInfo {
            kind: kind.to_owned(),
            text,
            ..MessageInfo::default()
        };
        match channel {
            Channel::Client if from >= ENTRY_NODE => match decode::<ToStore>(bytes) {
                Some(asked) => said(&asked.method, format!("request {}", asked.id)),
                None => said("nonsense", String::new()),
            },
            Channel::Client => match decode::<FromStore>(bytes) {
                Some(given) => said(&given.method, format!("answer {}", given.id)),
                None => said("nonsense", String::new()),
            },
            Channel::Scheduler if to == ORACLE => match decode(bytes) {
                Some(ToOracle::Timestamp(id)) => {
                    said("Oracle", format!("request {id}: a timestamp"))
                }
                Some(ToOracle::Region(id, key)) => said(
                    "Oracle",
                    format!("request {id}: the region of {}", sim::history::boundary(&key)),
                ),
                Some(ToOracle::SafePoint) => said("Oracle", "the safe point".into()),
                None => said("nonsense", String::new()),
            },
            _ => self.regions.message(from, to, channel, bytes),
        }
    }

    fn traced(
        &mut self,
        (from, to, channel): (NodeId, NodeId, Channel),
        bytes: &[u8],
        info: &mut MessageInfo,
    ) -> Vec<Event> {
        if channel != Channel::Client {
            return Vec::new();
        }
        if from >= ENTRY_NODE {
            if let Some(question) = decode::<ToStore>(bytes) {
                info.text = self.spans.asks(from, question);
            }
            return Vec::new();
        }
        let Some(answer) = decode::<FromStore>(bytes) else { return Vec::new() };
        let pd = self.regions.pd.borrow();
        self.spans.answers(from, to, &answer, |region, key| {
            pd.find(&position(key)).is_some_and(|(found, _)| found.id == region)
        })
    }
}
