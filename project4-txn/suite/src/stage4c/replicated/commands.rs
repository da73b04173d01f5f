//! Runs random sequences of all commands on three replicas, and compares the answers with a
//! map-based model.

use std::cell::RefCell;
use std::rc::Rc;

use multiraft_harness::store::pd::{Goal, Pd};
use prost::Message;
use proto::errorpb;
use proto::kvrpcpb::{Context, RawGetRequest};
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::Op;
use sim::rng::Rng;
use sim::world::World;

use crate::harness::cluster::config::ClusterConfig;
use crate::harness::cluster::oracle::{COMMANDER, Oracle, Order};
use crate::harness::model::{Command, Model, step, transactions};
use crate::harness::rows::show_rows;
use crate::harness::world::{Answers, Responds};

holes::graded_tests!(Cluster);

/// The first field of every response.
#[derive(Clone, PartialEq, prost::Message)]
struct RegionErrorOnly {
    #[prost(message, optional, tag = "1")]
    region_error: Option<errorpb::Error>,
}

/// A cluster of three replicas.
struct Replicas<'w, 'a> {
    world: World<'w, 'a>,
    pd: Rc<RefCell<Pd>>,
    order: Rc<RefCell<Order>>,
    rng: Rng,
}

impl<'w, 'a> Replicas<'w, 'a> {
    fn new(run: &'w mut Run<'a, Cluster>) -> Outcome<Self> {
        let (pd, order) = (Rc::new(RefCell::new(Pd::new())), Rc::<RefCell<Order>>::default());
        let rng = Rng::fork(run.seed, "commands");
        let dialect = Oracle::beside(pd.clone()).commanded_by(order.clone());
        let mut setup = ClusterConfig { entry_nodes: 0, ..ClusterConfig::small() }.setup();
        setup.clients.timeout = SECOND;
        setup.clients.deadline = 800 * MS;
        let world = World::new(run, setup, Box::new(dialect))?;
        Ok(Replicas { world, pd, order, rng })
    }

    /// Sends a command to the leader. Returns `None` if there is no answer or the answer is a
    /// region error.
    fn attempt<Q: Responds>(&mut self, request: &Q) -> Outcome<Option<Q::Response>> {
        let found = self.pd.borrow().find(b"").map(|(region, leader)| (region.clone(), leader));
        let Some((region, leader)) = found else { return Ok(None) };
        let context = Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            peer: Some(leader),
            ..Default::default()
        };
        // Every request has its context in field 1. If a field occurs twice, the later one takes
        // effect.
        let mut bytes = request.encode_to_vec();
        let later = RawGetRequest { context: Some(context), ..Default::default() };
        bytes.extend(later.encode_to_vec());
        self.order.borrow_mut().command = Some((Q::METHOD.into(), bytes));
        self.order.borrow_mut().answered = None;
        self.world.call(COMMANDER, Op::Get(b"~command".to_vec()), leader.store_id)?;
        let Some(bytes) = self.order.borrow_mut().answered.take() else { return Ok(None) };
        let nonsense = |e: prost::DecodeError| {
            Failure::broke(
                "an answer does not decode",
                format!("it answers {}", Q::METHOD),
                e.to_string(),
            )
        };
        if RegionErrorOnly::decode(&bytes[..]).map_err(nonsense)?.region_error.is_some() {
            return Ok(None);
        }
        Q::Response::decode(&bytes[..]).map(Some).map_err(nonsense)
    }
}

impl Answers for Replicas<'_, '_> {
    /// Sends the command until there is an answer, so the store may receive it more than once.
    fn answered<Q: Responds>(&mut self, request: &Q) -> Outcome<Q::Response> {
        for _ in 0..60 {
            if let Some(response) = self.attempt(request)? {
                return Ok(response);
            }
            self.world.run_for(100 * MS)?;
        }
        Err(Failure::broke(
            "a command gets no answer",
            format!(
                "{} was sent 60 times to the leader that the scheduler knows at that time",
                Q::METHOD
            ),
            "each time, there was no answer or a region error",
        ))
    }

    fn luck(&mut self) -> &mut Rng {
        &mut self.rng
    }

    fn holds(&mut self) -> Outcome<String> {
        Ok("the leader has applied all commands before".into())
    }
}

// graded: 4C after 4C.resolve_lock, chapter-4c.md#on-many-replicas
/// On three replicas, every command returns the same answer as a simple map-based model.
///
/// Some commands are sent twice. A command sees all changes of earlier commands. A refused command
/// changes nothing.
fn commands_over_raft_match_the_model(run: &mut Run<'_, Cluster>) -> Outcome {
    commands(run, |_| Ok(()))
}

// graded: 4C after 4C.resolve_lock, seeds 2, chapter-4c.md#on-many-replicas
/// Every command takes effect completely or not at all, even across leader changes and power cuts.
///
/// A command that was computed under one leader is never written under the next. A client without
/// an answer sends the command again. The store then finds it done, or runs it.
fn commands_survive_leader_changes_and_power_cuts(run: &mut Run<'_, Cluster>) -> Outcome {
    commands(run, |replicas| {
        match replicas.rng.below(6) {
            0 => {
                let store = 1 + replicas.rng.below(3) as u64;
                replicas.pd.borrow_mut().add_goal(b"", Goal::Lead(store));
            }
            1 => {
                let lasts = 100 * MS + replicas.rng.below(400) as u64 * MS;
                replicas.world.fault(Fault::Crash(Who::Leader, Cut::Power), Some(lasts))?;
            }
            _ => {}
        }
        Ok(())
    })
}

fn commands(
    run: &mut Run<'_, Cluster>,
    mut before: impl FnMut(&mut Replicas<'_, '_>) -> Outcome,
) -> Outcome {
    let mut replicas = Replicas::new(run)?;
    let (mut model, mut story) = (Model::default(), Vec::new());
    let txns = transactions(&mut replicas.rng);
    let commands = Command::Resolve.and_earlier();
    for _ in 0..40 {
        before(&mut replicas)?;
        let rows = model.rows();
        match step(&mut replicas, &mut model, &commands, &txns, &mut story) {
            Err(Failure::Broke { what, facts: [right, seen] }) => {
                let right = format!("{right}; the model had {}", show_rows(&rows));
                return Err(Failure::broke(what, right, seen));
            }
            outcome => outcome?,
        }
    }
    replicas.world.run_for(2 * SECOND)?;
    replicas.world.compare_replicas()
}
