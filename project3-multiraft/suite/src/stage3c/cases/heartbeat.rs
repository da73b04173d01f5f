//! A region's report on every small case.
//!
//! The result depends on the report's epoch and term beside the known ones, on the neighbours that
//! its range overlaps, and on whether the scheduler has restarted since it learned of them.

use std::fmt;

use prost::Message;
use proto::metapb::{Region, RegionEpoch};
use proto::pdpb::{self, ErrorType, ScanRegionsRequest};
use sim::failure::Outcome;

use crate::harness::notation;
use crate::harness::scheduler::cases::{Case, Check, Choices, Health, Host, Scene, check_all};
use crate::harness::scheduler::protocol::Scheduler;
use crate::harness::scheduler::world::{Pd, Shape, TAIL, World};

holes::graded_tests!(Scheduler);

struct Heartbeat {
    scene: Scene,
    report: Shape,
}

struct Answer {
    error: Option<ErrorType>,
    map: Vec<pdpb::Region>,
    /// The regions on disk, by key, if no write is lost.
    disk: Vec<Region>,
    writes: usize,
    has_synced: bool,
    /// True if the same report is accepted once more, without a write.
    is_repeatable: bool,
    /// True if the same report with the term before is then refused.
    knows_term: bool,
}

impl Case for Heartbeat {
    type Result = Answer;

    fn run(&self, pd: &mut Pd) -> Outcome<Answer> {
        let send = |pd: &mut Pd, report: &Shape| -> Outcome<Option<ErrorType>> {
            Ok(pd.beats(vec![report.beat()])?.pop().flatten().map(|error| error.r#type()))
        };
        self.scene.open(pd)?;
        let (saves, unsynced) = (pd.saves, pd.unsynced_writes());
        let error = send(pd, &self.report)?;
        let (has_synced, written) = (pd.saves > saves, pd.unsynced_writes());
        let map = pd.call(ScanRegionsRequest::default())?.regions;
        let pairs = pd.copy().into_iter().filter(|(key, _)| key.starts_with(b"region/"));
        let mut disk: Vec<Region> =
            pairs.map(|(_, value)| Region::decode(&value[..]).unwrap_or_default()).collect();
        disk.sort_by(|one, other| one.start_key.cmp(&other.start_key));
        let is_accepted = error.is_none();
        let is_repeatable =
            is_accepted && send(pd, &self.report)?.is_none() && pd.unsynced_writes() == written;
        let deposed = Shape { term: self.report.term - 1, ..self.report.clone() };
        let knows_term = is_accepted && send(pd, &deposed)?.is_some();
        let writes = written.saturating_sub(unsynced);
        Ok(Answer { error, map, disk, writes, has_synced, is_repeatable, knows_term })
    }

    fn describe(&self) -> Vec<String> {
        let heard = |shape: &Shape| {
            format!("{} in term {}, on {}", outline(&shape.region()), shape.term, shape.members())
        };
        let mut lines = vec!["the case: the map has the tail, at version 9".to_owned()];
        lines.extend(self.scene.regions.iter().map(|shape| format!("known: {}", heard(shape))));
        let unheard = self.scene.unheard.iter().map(|shape| saved(&shape.region()));
        lines.extend(unheard.map(|region| format!("known from before a restart: {region}")));
        lines.push(format!("the report: {}", heard(&self.report)));
        lines
    }
}

/// Formats a region's id, range and epoch.
fn outline(region: &Region) -> String {
    let range = notation::range(&region.start_key, &region.end_key);
    let RegionEpoch { conf_ver, version } = region.region_epoch.unwrap_or_default();
    format!("r{} {range} conf_ver {conf_ver} version {version}", region.id)
}

/// Formats a region's outline and stores.
fn saved(region: &Region) -> String {
    let stores: Vec<String> =
        region.peers.iter().map(|peer| format!("s{}", peer.store_id)).collect();
    format!("{} on {}", outline(region), stores.join(" "))
}

/// Formats a region of the map, with what its leader has reported.
fn mapped(entry: &pdpb::Region) -> String {
    let region = entry.region.clone().unwrap_or_default();
    let Some(leader) = entry.leader else { return saved(&region) };
    let down = entry.down_peers.iter().filter_map(|down| down.peer);
    let group = Shape {
        peers: region.peers.clone(),
        leader: leader.store_id,
        pending: entry.pending_peers.iter().map(|peer| peer.store_id).collect(),
        down: down.map(|peer| peer.store_id).collect(),
        ..Shape::new(region.id, "", "")
    };
    format!("{} on {}", outline(&region), group.members())
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.error {
            Some(error) => write!(f, "refused with {}", error.as_str_name())?,
            None => write!(f, "accepted")?,
        }
        // Without the tail, the scheduler shows no regions.
        match self.map.split_last() {
            Some((_tail, map)) => {
                let map: Vec<String> = map.iter().map(mapped).collect();
                write!(f, "; the map has the tail and [{}]", map.join(", "))?;
            }
            None => write!(f, "; the map has lost the tail")?,
        }
        if !self.regions().eq(&self.disk) {
            let disk = self.disk.iter().filter(|region| region.id != TAIL);
            write!(f, "; the disk has [{}]", disk.map(saved).collect::<Vec<_>>().join(", "))?;
        }
        let is_accepted = self.error.is_none();
        for (applies, remark) in [
            (self.has_synced, "the answer waits for the disk"),
            (self.writes > 0, "the call has written"),
            (is_accepted && !self.is_repeatable, "a repetition is refused or written"),
            (is_accepted && !self.knows_term, "the same report with a lower term is accepted"),
        ] {
            if applies {
                write!(f, "; {remark}")?;
            }
        }
        Ok(())
    }
}

impl Answer {
    fn regions(&self) -> impl Iterator<Item = &Region> {
        self.map.iter().filter_map(|entry| entry.region.as_ref())
    }

    /// Returns true if the map has exactly these regions and the tail, with all that their leaders
    /// have reported.
    fn has_exactly(&self, heard: &[&Shape], unheard: &[&Shape]) -> bool {
        let has_report = |shape: &&Shape| {
            let beat = shape.beat();
            self.map.contains(&pdpb::Region {
                region: beat.region,
                leader: beat.leader,
                down_peers: beat.down_peers,
                pending_peers: beat.pending_peers,
            })
        };
        let has_region = |shape: &&Shape| self.regions().any(|region| *region == shape.region());
        self.map.len() == heard.len() + unheard.len() + 1
            && heard.iter().all(has_report)
            && unheard.iter().all(has_region)
    }
}

impl Heartbeat {
    fn known(&self) -> impl Iterator<Item = &Shape> {
        self.scene.regions.iter().chain(&self.scene.unheard)
    }

    fn overlaps(&self, other: &Shape) -> bool {
        let is_before = |a: &Shape, b: &Shape| !a.end.is_empty() && a.end <= b.start;
        !is_before(&self.report, other) && !is_before(other, &self.report)
    }

    fn lowers_epoch(&self) -> bool {
        let new = &self.report;
        let mut own = self.known().filter(|old| old.id == new.id);
        own.any(|old| new.version < old.version || new.conf_ver < old.conf_ver)
    }

    /// Terms are not saved, so this looks only at the reports since the start.
    fn lowers_term(&self) -> bool {
        let epoch = |shape: &Shape| (shape.id, shape.version, shape.conf_ver);
        let mut same = self.scene.regions.iter().filter(|old| epoch(old) == epoch(&self.report));
        same.any(|old| self.report.term < old.term)
    }

    fn lowers_version_of_a_key(&self) -> bool {
        let is_newer = |other: &Shape| self.overlaps(other) && other.version > self.report.version;
        self.known().any(is_newer) || is_newer(&Scene::tail())
    }

    /// Returns true if the report's epoch fits those of the known regions.
    fn is_possible(&self) -> bool {
        let new = &self.report;
        let own = self.known().find(|old| old.id == new.id);
        // Of two regions that overlap, one has inherited the other's epoch at a split.
        let mut others = self.known().filter(|old| old.id != new.id && self.overlaps(old));
        let has_relatives =
            others.all(|old| old.version != new.version && new.is_comparable_with(old));
        // No store merges regions, so a known region never grows into a newer one.
        let has_grown = own.is_some() && !self.lowers_epoch() && self.lowers_version_of_a_key();
        own.is_none_or(|old| new.is_comparable_with(old)) && has_relatives && !has_grown
    }

    fn is_stale(&self) -> bool {
        self.lowers_epoch() || self.lowers_term() || self.lowers_version_of_a_key()
    }
}

const HOLE: &str = "3C.region_heartbeat";

const ACCEPTING: [Check<Heartbeat>; 9] = [
    Check::new(HOLE, "Neither counter of a region's epoch ever falls.", |(case, answer)| {
        case.lowers_epoch().then_some(answer.error.is_some())
    }),
    Check::new(
        HOLE,
        "While the epoch stays the same, the term does not fall either.",
        |(case, answer)| match answer.error {
            Some(_) => case.lowers_term().then_some(true),
            None => Some(!case.lowers_term() && answer.knows_term),
        },
    ),
    Check::new(HOLE, "No key passes to a region with a smaller `version`.", |(case, answer)| {
        case.lowers_version_of_a_key().then_some(answer.error.is_some())
    }),
    Check::new(
        HOLE,
        "The report is stale (INVALID_VALUE). Then nothing has changed.",
        |(case, answer)| {
            let Scene { regions, unheard, .. } = &case.scene;
            let is_unchanged = answer.writes == 0
                && answer.has_exactly(&Vec::from_iter(regions), &Vec::from_iter(unheard));
            case.is_stale().then_some(answer.error == Some(ErrorType::InvalidValue) && is_unchanged)
        },
    ),
    Check::new(HOLE, "Every other report is accepted.", |(case, answer)| {
        (!case.is_stale()).then_some(answer.error.is_none())
    }),
    Check::new(
        HOLE,
        "The map then has all that it says, and no region that overlaps it.",
        |(case, answer)| {
            let stays = |old: &&Shape| old.id != case.report.id && !case.overlaps(old);
            let heard: Vec<&Shape> =
                case.scene.regions.iter().filter(stays).chain([&case.report]).collect();
            let unheard: Vec<&Shape> = case.scene.unheard.iter().filter(stays).collect();
            answer.error.is_none().then(|| answer.has_exactly(&heard, &unheard))
        },
    ),
    Check::new(
        HOLE,
        "The disk follows the map, so that a restart finds the same ranges, epochs and peers under \
         `saved::region_key`.",
        |(_, answer)| Some(answer.regions().eq(&answer.disk)),
    ),
    Check::new(HOLE, "A report that changes none of these writes nothing.", |(case, answer)| {
        let is_known = case.known().any(|old| old.region() == case.report.region());
        answer.error.is_none().then_some(answer.is_repeatable && (!is_known || answer.writes == 0))
    }),
    Check::new(
        HOLE,
        "No answer waits for these writes, because leaders will report again.",
        |(_, answer)| Some(!answer.has_synced),
    ),
];

/// Region 8 reports. It is known as `["c", "f")` at the epoch 3:3 in term 5, or not at all.
fn report_between_neighbours(choices: &mut Choices) -> Heartbeat {
    let version = choices.pick(&[3, 4, 4, 2]);
    let conf_ver = choices.pick(&[3, 4, 2]);
    let term = choices.pick(&[5, 6, 4]);
    let range = choices.pick(&[
        ("c", "f"),
        ("c", "d"),
        ("d", "f"),
        ("b", "f"),
        ("c", "g"),
        ("", "h"),
        ("f", "h"),
        ("c", ""),
    ]);
    let is_known = choices.pick(&[true, true, false]);
    // Each neighbour has a version, which is also its `conf_ver`, and a term.
    let neighbours = [None, Some((3, 1)), Some((2, 9)), Some((4, 9)), Some((5, 1))];
    let (left, right) = (choices.pick(&neighbours), choices.pick(&neighbours));
    let (leader, health) = choices.pick(&[
        (1, Health::Fit),
        (2, Health::Fit),
        (1, Health::Pending),
        (1, Health::Down),
    ]);
    let old_health = choices.pick(&[Health::Fit, Health::PendingAndDown]);
    let has_other_peers = choices.pick(&[false, true]);
    let has_restarted = choices.pick(&[false, false, true]);

    let mut old = Shape::new(8, "c", "f").on(&[1, 2, 3]).at(3, 3);
    old.set_health(3, old_health);
    let mut known = Vec::from_iter(is_known.then_some(old));
    for (shape, numbers) in [(Shape::new(7, "a", "c"), left), (Shape::new(9, "f", "h"), right)] {
        let Some((version, term)) = numbers else { continue };
        known.push(Shape { term, ..shape.on(&[1]).at(version, version) });
    }
    // A region's range changes only with its version, its peers with its `conf_ver`, and its leader
    // with its term.
    let (start, end) = if is_known && version == 3 { ("c", "f") } else { range };
    let stores: &[u64] = if has_other_peers && conf_ver != 3 { &[1, 2] } else { &[1, 2, 3] };
    let leader = if term == 5 { 1 } else { leader };
    let mut report =
        Shape { leader, term, ..Shape::new(8, start, end).on(stores).at(version, conf_ver) };
    report.set_health(3, health);
    let (regions, unheard) = if has_restarted { (Vec::new(), known) } else { (known, Vec::new()) };
    let scene = Scene { hosts: vec![Host::UP; 2], regions, unheard, ..Scene::default() };
    let case = Heartbeat { scene, report };
    choices.require(case.is_possible());
    case
}

// graded: 3C after 3C.region_heartbeat, chapter-3c.md#reports, since 0.1.19
/// The scheduler keeps the contract of `accept` in every small case.
///
/// The test goes through reports whose version, `conf_ver` and term are below, at and above the
/// known ones. Their ranges overlap up to two older or newer neighbours, before and after a
/// restart.
///
/// Hint: the failure names the sentence. Look for a shortcut that skips a comparison or a write.
fn every_small_report_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &ACCEPTING, &[report_between_neighbours])
}
