//! Splits: ids for new regions, and reports of completed splits.

use proto::metapb::Region;
use proto::pdpb::{
    AskBatchSplitRequest, AskBatchSplitResponse, AskSplitRequest, AskSplitResponse, Error,
    ErrorType, ReportBatchSplitRequest, ReportBatchSplitResponse, ReportSplitRequest,
    ReportSplitResponse, SplitId,
};

use super::regions::{is_older, no_region};
use super::{Cluster, named, refusal};
use crate::scheduler::region::RegionInfo;

/// The maximum number of new regions that one request may ask for.
pub(super) const MAX_SPLIT: u32 = 1024;

/// The maximum number of peers that a region in a request may have. Each peer costs one id per new
/// region. Regions usually have three or five peers, and one or two more during a move.
const MAX_PEERS: usize = 64;

impl Cluster {
    /// Allocates the ids for the new regions of a split. Refuses while the scheduler waits for
    /// reports after a restart ([`Cluster::gives_ids`]).
    pub fn ask_batch_split(&mut self, request: &AskBatchSplitRequest) -> AskBatchSplitResponse {
        let ids = self.check_open(request.header.as_ref()).and_then(|()| {
            let region = request.region.clone().unwrap_or_default();
            has_few_peers(&region)?;
            self.skip_ids_of(&region);
            self.check_ids()?;
            self.split_ids(&region, request.split_count)
        });
        let header = self.header(ids.as_ref().err().cloned());
        AskBatchSplitResponse { header, ids: ids.unwrap_or_default() }
    }

    /// Allocates ids for `count` new regions: for each region, and for each of its peers. A new
    /// region has as many peers as `region`. All ids are new, even if a region asks again, because
    /// the first answer may have been used.
    ///
    /// # Errors
    /// - REGION_NOT_FOUND: the region is unknown.
    /// - INVALID_VALUE: the request's epoch is older than the known one, so the split would fail
    ///   anyway.
    /// - INVALID_VALUE: `count` is 0 or more than `MAX_SPLIT`.
    fn split_ids(&mut self, region: &Region, count: u32) -> Result<Vec<SplitId>, Error> {
        // BEGIN SOLUTION 3C.split
        let known = self.regions.get(region.id).ok_or_else(|| no_region(region.id))?;
        // This only saves ids, because the replicas would refuse the split. A newer epoch must
        // pass: its report may still be on the way.
        if is_older(region.region_epoch.unwrap_or_default(), known.epoch()) {
            let text = format!("stale: {} is known, not {}", named(&known.region), named(region));
            return Err(refusal(ErrorType::InvalidValue, text));
        }
        // Without a limit, one request could use up the scheduler's memory.
        if !(1..=MAX_SPLIT).contains(&count) {
            let text = format!("cannot split into {count} new regions: ask for 1 to {MAX_SPLIT}");
            return Err(refusal(ErrorType::InvalidValue, text));
        }
        let mut id = || self.ids.next(&mut self.outbox);
        let ids = (0..count).map(|_| SplitId {
            new_region_id: id(),
            // The request's peers count, because the map may lack the latest change of members. The
            // leader refuses a split with the wrong number of ids.
            new_peer_ids: region.peers.iter().map(|_| id()).collect(),
        });
        Ok(ids.collect())
        // END SOLUTION
    }

    /// Works like [`Cluster::ask_batch_split`], for one new region.
    pub fn ask_split(&mut self, request: AskSplitRequest) -> AskSplitResponse {
        let AskSplitRequest { header, region } = request;
        let answer = self.ask_batch_split(&AskBatchSplitRequest { header, region, split_count: 1 });
        let id = answer.ids.into_iter().next().unwrap_or_default();
        AskSplitResponse {
            header: answer.header,
            new_region_id: id.new_region_id,
            new_peer_ids: id.new_peer_ids,
        }
    }

    /// Handles the report of a completed split. The map gets the new ranges at once. The leaders of
    /// new regions stay unknown until they report.
    pub fn report_batch_split(
        &mut self,
        request: ReportBatchSplitRequest,
    ) -> ReportBatchSplitResponse {
        let done = self.check_open(request.header.as_ref());
        let done = done.and_then(|()| self.take_parts(request.regions));
        ReportBatchSplitResponse { header: self.header(done.err()) }
    }

    /// Works like [`Cluster::report_batch_split`], for a split into two regions.
    pub fn report_split(&mut self, request: ReportSplitRequest) -> ReportSplitResponse {
        let regions = request.left.into_iter().chain(request.right).collect();
        let done = self.check_open(request.header.as_ref()).and_then(|()| self.take_parts(regions));
        ReportSplitResponse { header: self.header(done.err()) }
    }

    fn take_parts(&mut self, regions: Vec<Region>) -> Result<(), Error> {
        let joined = regions.windows(2).all(|pair| {
            pair[0].end_key == pair[1].start_key && pair[0].start_key < pair[0].end_key
        });
        // Only the last region may have an empty end key.
        let forward =
            |region: &Region| region.end_key.is_empty() || region.start_key < region.end_key;
        let sound = regions
            .iter()
            .all(|region| region.id != 0 && region.region_epoch.is_some() && forward(region));
        if regions.len() < 2 || !joined || !sound {
            let text = "the parts of a split need ids, epochs, and non-empty ranges without gaps";
            return Err(refusal(ErrorType::InvalidValue, text.into()));
        }
        for region in regions {
            self.skip_ids_of(&region);
            let mut info = RegionInfo::unheard(region);
            if let Some(known) = self.regions.get(info.id()) {
                // A leader's own report is more exact than this one.
                if !is_older(known.epoch(), info.epoch()) {
                    continue;
                }
                info.leader = known.leader.filter(|old| info.region.peers.contains(old));
                info.term = known.term;
            }
            // The split itself is valid, even if one of its regions has changed since.
            let _ = self.accept(info);
        }
        Ok(())
    }
}

/// Checks the number of peers of a region in a request. The known region does not matter, because
/// the region may have changed since its last heartbeat.
///
/// # Errors
/// The region has no peers, or more than `MAX_PEERS` (INVALID_VALUE).
fn has_few_peers(region: &Region) -> Result<(), Error> {
    let peers = region.peers.len();
    if (1..=MAX_PEERS).contains(&peers) {
        return Ok(());
    }
    let text = format!("region {} has {peers} peers, but 1 to {MAX_PEERS} are allowed", region.id);
    Err(refusal(ErrorType::InvalidValue, text))
}
