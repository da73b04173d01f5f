//! The ids for a split on every small case.
//!
//! The result depends on the request's epoch beside the known one, on its peers, and on the number
//! of new regions.

use std::collections::BTreeSet;
use std::fmt;

use proto::pdpb::{AskBatchSplitRequest, ErrorType, SplitId};
use sim::failure::Outcome;

use crate::harness::scheduler::cases::check_all;
use crate::harness::scheduler::cases::{Case, Check, Choices, FIRST_ID, Health, Host, Scene};
use crate::harness::scheduler::protocol::Scheduler;
use crate::harness::scheduler::world::{Pd, Shape, World};

holes::graded_tests!(Scheduler);

/// The largest number of new regions.
const MAX_SPLIT: u32 = 1024;

/// A request that is sent twice.
struct Request {
    scene: Scene,
    region: Shape,
    count: u32,
}

struct Answers([Result<Vec<SplitId>, ErrorType>; 2]);

impl Case for Request {
    type Result = Answers;

    fn run(&self, pd: &mut Pd) -> Outcome<Answers> {
        self.scene.open(pd)?;
        let mut ask = || -> Outcome<_> {
            let (region, split_count) = (Some(self.region.region()), self.count);
            let answer = pd.call(AskBatchSplitRequest { header: None, region, split_count })?;
            let error = answer.header.and_then(|header| header.error);
            Ok(error.map_or(Ok(answer.ids), |error| Err(error.r#type())))
        };
        Ok(Answers([ask()?, ask()?]))
    }

    fn describe(&self) -> Vec<String> {
        let known = match self.scene.regions.first() {
            Some(_) => "from its leader",
            None => "from before a restart",
        };
        let show = |shape: &Shape| {
            let Shape { id, version, conf_ver, .. } = shape;
            format!("r{id} at conf_ver {conf_ver} version {version}, on {}", shape.members())
        };
        vec![
            format!("the case: the map has {}, {known}", show(self.known())),
            format!(
                "sent twice: a request for {} new regions of {}",
                self.count,
                show(&self.region)
            ),
        ]
    }
}

impl fmt::Display for Answers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part =
            |id: &SplitId| format!("r{} with the peers {:?}", id.new_region_id, id.new_peer_ids);
        let show = |answer: &Result<Vec<SplitId>, ErrorType>| match answer {
            Ok(ids) if ids.len() > 3 => format!("{} regions", ids.len()),
            Ok(ids) => format!("[{}]", ids.iter().map(part).collect::<Vec<_>>().join(", ")),
            Err(error) => error.as_str_name().to_owned(),
        };
        write!(f, "the answers are {}, and then {}", show(&self.0[0]), show(&self.0[1]))
    }
}

impl Request {
    fn known(&self) -> &Shape {
        self.scene.regions.first().unwrap_or_else(|| &self.scene.unheard[0])
    }

    fn is_unknown(&self) -> bool {
        self.region.id != self.known().id
    }

    fn is_older(&self) -> bool {
        let (new, old) = (&self.region, self.known());
        !self.is_unknown() && (new.version < old.version || new.conf_ver < old.conf_ver)
    }

    fn has_bad_count(&self) -> bool {
        !(1..=MAX_SPLIT).contains(&self.count)
    }

    /// Returns true if both answers are errors whose conditions hold.
    fn is_refused(&self, answers: &Answers) -> bool {
        answers.0.iter().all(|answer| match answer {
            Err(ErrorType::RegionNotFound) => self.is_unknown(),
            Err(ErrorType::InvalidValue) => self.is_older() || self.has_bad_count(),
            _ => false,
        })
    }
}

const HOLE: &str = "3C.split";

const SPLITTING: [Check<Request>; 5] = [
    Check::new(HOLE, "REGION_NOT_FOUND: the region is unknown.", |(case, answers)| {
        case.is_unknown().then(|| case.is_refused(answers))
    }),
    Check::new(
        HOLE,
        "INVALID_VALUE: the request's epoch is older than the known one",
        |(case, answers)| case.is_older().then(|| case.is_refused(answers)),
    ),
    Check::new(HOLE, "INVALID_VALUE: `count` is 0 or more than `MAX_SPLIT`.", |(case, answers)| {
        case.has_bad_count().then(|| case.is_refused(answers))
    }),
    Check::new(
        HOLE,
        "Allocates ids for `count` new regions: for each region, and for each of its peers. A new \
         region has as many peers as `region`.",
        |(case, answers)| {
            let is_complete = |ids: &Vec<SplitId>| {
                ids.len() == case.count as usize
                    && ids.iter().all(|id| id.new_peer_ids.len() == case.region.peers.len())
            };
            let is_valid = !case.is_unknown() && !case.is_older() && !case.has_bad_count();
            is_valid.then(|| answers.0.iter().all(|answer| answer.as_ref().is_ok_and(is_complete)))
        },
    ),
    Check::new(HOLE, "All ids are new, even if a region asks again", |(_, answers)| {
        let parts = answers.0.iter().flatten().flatten();
        let mut ids = parts.flat_map(|id| id.new_peer_ids.iter().chain([&id.new_region_id]));
        let mut seen = BTreeSet::new();
        Some(ids.all(|&id| id >= FIRST_ID && seen.insert(id)))
    }),
];

/// Region 8 is known at the epoch 3:3.
fn request(choices: &mut Choices) -> Request {
    let id = choices.pick(&[8, 8, 8, 9]);
    let (version, conf_ver) = (choices.pick(&[3, 4, 2]), choices.pick(&[3, 4, 2]));
    let count = choices.pick(&[1, 2, 3, 0, MAX_SPLIT + 1]);
    let groups = [(&[1, 2, 3][..], false), (&[1], false), (&[1, 2], true), (&[1, 2, 3], true)];
    let (old_group, new_group) = (choices.pick(&groups), choices.pick(&groups));
    // A region from before a restart has no report.
    let health = choices.pick(&[Some(Health::Fit), Some(Health::PendingAndDown), None]);

    let shape = |id, end, (voters, has_learner): (&[u64], bool)| {
        let shape = Shape::new(id, "c", end).on(voters);
        if has_learner { shape.with_learner(4, 77) } else { shape }
    };
    let mut known = shape(8, "f", old_group).at(3, 3);
    let mut scene = Scene { hosts: vec![Host::UP], ..Scene::default() };
    if let Some(health) = health {
        known.set_health(2, health);
        scene.regions.push(known);
    } else {
        scene.unheard.push(known);
    }
    // A region's range changes only with its version, and its peers only with its `conf_ver`.
    let end = if version > 3 { "e" } else { "f" };
    let group = if conf_ver == 3 { old_group } else { new_group };
    let case = Request { scene, region: shape(id, end, group).at(version, conf_ver), count };
    choices.require(case.is_unknown() || case.region.is_comparable_with(case.known()));
    case
}

// graded: 3C after 3C.split, chapter-3c.md#splits, since 0.1.18
/// The scheduler keeps the contract of `split_ids` in every small case.
///
/// The test goes through requests whose version and `conf_ver` are below, at and above the known
/// ones. They have other peers than the known region or the same, and each is sent twice.
///
/// Hint: the failure names the sentence. An epoch is older if either of its counters is.
fn every_small_split_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &SPLITTING, &[request])
}
