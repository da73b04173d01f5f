//! Checks the contracts of a store on every small case; see [`sim::contract`].
//!
//! A store takes long to start and to commit, so a *group* of cases shares one:
//!
//! - Cases that leave their peer as it is take turns on the same region.
//! - Any other case has a [`Slot`], with its own region ids and keys. The cases of a group then
//!   take each step together, and share its rounds, commits and restarts.
//!
//! If a group fails, [`check_all`] halves it until one case is left. That case runs alone in the
//! first slot, whose regions are r7 and r8, and the failure shows all its calls. A group lists its
//! simplest cases first. Each run of a group counts as one small case for `replay`, so the last one
//! is the case of the failure.

mod slot;
mod snapshot;
mod store;

use proto::eraftpb::MessageType;
use proto::metapb::Region;
use proto::pdpb::RegionHeartbeatRequest;
use proto::raft_serverpb::RaftMessage;
use sim::cluster::protocol::{Cluster, RegionView};
use sim::contract::begin_small_case;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;

pub use slot::{Keys, Slot, overlap, slots};
pub use snapshot::{SNAPSHOT_INDEX, digest_of_snapshot};
pub use store::{FinishedJob, SharedStore};

use super::test_cluster::CommandOutcome;
use crate::notation;

/// The largest number of lines that a failure shows of a case.
const MAX_LINES: usize = 24;

/// One sentence of a contract, for cases of type `C`.
pub type Check<C> = sim::contract::Check<Call<C>>;
pub type Checks<'c, C> = sim::contract::Checks<'c, Call<C>>;

/// One combination of the things that a hole's result depends on.
pub trait Case: Copy {
    /// Tells the checks which call of a case they see.
    type Moment: Copy;

    /// Returns the regions with which the store of a group starts.
    fn regions(group: &[Self]) -> Vec<Region>;

    /// Runs a group, and has its calls judged. Each part of a group must be a valid group, too.
    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome;

    /// Returns further lines for the failure of a call whose result does not show what is wrong.
    fn remarks(_call: &Call<Self>) -> Vec<String> {
        Vec::new()
    }
}

/// A call of a case, with its results in the case's slot.
pub struct Call<C: Case> {
    pub case: C,
    pub slot: Slot,
    pub moment: C::Moment,
    pub seen: Seen,
}

/// The peers of a slot, and their effects since [`SharedStore::forget_effects`].
pub struct Seen {
    pub peers: Vec<RegionView>,
    pub sent: Vec<RaftMessage>,
    /// The outcomes of the requests, in the order of the requests.
    pub answers: Vec<CommandOutcome>,
    pub heartbeats: Vec<RegionHeartbeatRequest>,
    /// The parts in each report of a split.
    pub splits: Vec<Vec<Region>>,
}

impl<C: Case> Call<C> {
    /// Returns the store's peer of the region that has this id in the first slot.
    pub fn peer(&self, id: u64) -> Option<&RegionView> {
        self.seen.peers.iter().find(|peer| peer.region == self.slot.id(id))
    }

    /// Returns the store's peer of a region, if it has the region's range, epoch and members.
    pub fn peer_with(&self, region: &Region) -> Option<&RegionView> {
        let peer = self.seen.peers.iter().find(|peer| peer.region == region.id)?;
        let (start, end) = peer.range.as_ref()?;
        let epoch = region.region_epoch.unwrap_or_default();
        let has_range = start[..] == region.start_key[..] && end[..] == region.end_key[..];
        let has_epoch = peer.epoch == (epoch.conf_ver, epoch.version);
        let has_members = notation::members(peer) == notation::peers(&region.peers);
        (has_range && has_epoch && has_members).then_some(peer)
    }

    /// Returns true if a peer has told another one of its removal.
    pub fn has_told_removal(&self) -> bool {
        self.seen.sent.iter().any(|sent| sent.is_tombstone)
    }

    /// Returns true if a peer has granted a vote.
    pub fn has_voted(&self) -> bool {
        let mut sent = self.seen.sent.iter().filter_map(|sent| sent.message.as_ref());
        sent.any(|sent| sent.msg_type() == MessageType::MsgRequestVoteResponse && !sent.reject)
    }
}

/// Runs each group on a store of its own, and applies all checks to its calls.
///
/// # Errors
/// The first call that breaks a sentence, with its case. A check that never applies fails, too.
pub fn check_all<C: Case>(
    run: &mut Run<'_, Cluster>,
    checks: &[Check<C>],
    groups: &[Vec<C>],
) -> Outcome {
    let mut checks = Checks::new(checks);
    for group in groups {
        if let Err(failure) = play(run, &mut checks, group, None) {
            return Err(explain(run, &mut checks, group, failure));
        }
    }
    checks.finish(groups.iter().map(Vec::len).sum())
}

fn play<C: Case>(
    run: &mut Run<'_, Cluster>,
    checks: &mut Checks<C>,
    group: &[C],
    story: Option<&mut Vec<String>>,
) -> Outcome {
    begin_small_case();
    C::play(group, &mut SharedStore::start(run, &C::regions(group), story)?, checks)
}

/// Finds a smallest part of a failed group that fails, too. Describes it, and returns its failure.
fn explain<C: Case>(
    run: &mut Run<'_, Cluster>,
    checks: &mut Checks<C>,
    mut group: &[C],
    failure: Failure,
) -> Failure {
    if failure.hole().is_some() || matches!(failure, Failure::Undecided { .. }) {
        run.describe_state(Vec::new());
        return failure;
    }
    while group.len() > 1 {
        let halves: [&[C]; 2] = group.split_at(group.len() / 2).into();
        match halves.into_iter().find(|half| play(run, checks, half, None).is_err()) {
            Some(half) => group = half,
            None => break,
        }
    }
    let mut story = Vec::new();
    let outcome = play(run, checks, group, Some(&mut story));
    if story.len() > MAX_LINES {
        let omitted = story.len() - MAX_LINES;
        story.splice(1..=omitted, [format!("call:     ... ({omitted} not shown)")]);
    }
    run.describe_state(story);
    outcome.err().unwrap_or(failure)
}
