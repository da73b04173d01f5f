//! Calls about regions that are not transactions: splitting a region, and destroying a range in all
//! its regions.

use std::time::Duration;

use multiraft::raftstore::keys;
use multiraft::raftstore::server::{Inputs, Pd};
use proto::kvrpcpb::{Context, DeleteRangeRequest, SplitRegionRequest, SplitRegionResponse};
use proto::metapb::Region;
use proto::pdpb::AskBatchSplitRequest;
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, BatchSplitRequest, RaftRequestHeader, SplitRequest,
};
use raftkv::callback::callback;
use raftkv::storage::{Inbox as _, Shortage};
use raftkv::store::Request;
use raftkv::{Refusal, cmd};
use standalone::Error;
use tokio::time::timeout;
use tonic::Status;

use super::detours::Detours;
use super::leaderships::Leaderships;
use crate::TimeStamp;
use crate::mvcc::key;

/// The time limit for deleting one portion of a range, with all attempts.
const PORTION_TIMEOUT: Duration = Duration::from_secs(20);

/// The store's access to its regions.
pub(super) struct Regions {
    pub(super) storage: std::sync::Arc<raftkv::RaftStorage<Inputs>>,
    pub(super) inputs: Inputs,
    pub(super) pd: Pd,
    pub(super) leaderships: Leaderships,
    pub(super) all: Detours,
}

impl Regions {
    /// Splits a region at these keys. The left parts become the new regions. The keys are encoded,
    /// so that official clients can continue from the new boundaries. Raw keys (`is_raw_kv`) must
    /// already be encoded, unless the cluster holds only raw keys.
    ///
    /// # Errors
    /// A key is too long, the scheduler returns no ids, or the store refuses the split. A wrong region is reported in
    /// the response.
    pub(super) async fn split(
        &self,
        request: SplitRegionRequest,
    ) -> Result<SplitRegionResponse, Status> {
        if let Err(error) = self.check(request.context.as_ref()) {
            return refused(error);
        }
        let named = request.context.unwrap_or_default();
        let Some(led) = self.leaderships.get(named.region_id) else {
            let error = raftkv::region::not_leader(named.region_id, None);
            return refused(error);
        };
        // A client that has missed a split may name keys of another region. It must hear about the
        // epoch, because the Java client gives `key_not_in_region` to its user.
        if let Err(error) = raftkv::region::check_epoch(&led.region, named.region_epoch.as_ref()) {
            return refused(error);
        }
        if let Some(error) = self.storage.refusal_at(Shortage::Floor) {
            return refused(error);
        }
        let encoded = |key: &[u8]| if request.is_raw_kv { key.to_vec() } else { keys::encode(key) };
        #[expect(deprecated, reason = "older clients name their only key this way")]
        let single = Some(&request.split_key).filter(|key| !key.is_empty());
        let keys = single.into_iter().chain(&request.split_keys);
        let mut at: Vec<Vec<u8>> = keys.map(|key| encoded(key)).collect();
        let check = |position: &Vec<u8>| keys::check_boundary_len(position, self.pd.is_raw_only());
        at.iter().try_for_each(check).map_err(|e| Status::invalid_argument(e.to_string()))?;
        at.sort();
        at.dedup();
        let ask = AskBatchSplitRequest {
            header: Some(self.pd.header()),
            region: Some(led.region.clone()),
            split_count: u32::try_from(at.len()).unwrap_or(u32::MAX),
        };
        let given = self.pd.call(async |client| client.ask_batch_split(ask).await).await?;
        let requests = at.into_iter().zip(given.ids).map(|(key, ids)| SplitRequest {
            split_key: key.into(),
            new_region_id: ids.new_region_id,
            new_peer_ids: ids.new_peer_ids,
            is_raw: self.pd.is_raw_only(),
            ..Default::default()
        });
        let splits = BatchSplitRequest { requests: requests.collect(), right_derive: true };
        let admin = AdminRequest {
            cmd_type: AdminCmdType::BatchSplit.into(),
            splits: Some(splits),
            ..Default::default()
        };
        let header = RaftRequestHeader {
            region_id: led.region.id,
            peer: Some(led.me),
            region_epoch: led.region.region_epoch,
            ..Default::default()
        };
        let (callback, applied) = callback();
        let request = cmd::admin_request(header, admin);
        self.inputs.send(Request::Write(request, callback)).await;
        match applied.await {
            None => Err(Status::unavailable("the store is going down")),
            Some(Err(refusal)) => refused(self.unless_outdated(refusal, &led.region)),
            Some(Ok(response)) => {
                let parts = response.admin_response.and_then(|admin| admin.splits);
                let regions = parts.unwrap_or_default().regions;
                let (left, right) = match &regions[..] {
                    [left, right] => (Some(left.clone()), Some(right.clone())),
                    _ => (None, None),
                };
                #[expect(deprecated, reason = "older clients read only these two")]
                Ok(SplitRegionResponse { region_error: None, left, right, regions })
            }
        }
    }

    /// Returns the refusal of a split, or `EpochNotMatch` if the region is no longer `planned`. A change
    /// of members before the split's entry makes its ids invalid, but the client only has to ask again.
    fn unless_outdated(&self, refusal: Refusal, planned: &Region) -> Refusal {
        match (&refusal, self.leaderships.get(planned.id)) {
            (Refusal::Invalid(_), Some(now)) if now.region.region_epoch != planned.region_epoch => {
                raftkv::region::epoch_not_match(&now.region)
            }
            _ => refusal,
        }
    }

    /// Deletes a range through the leaders of all its regions, one after the other, and spares the
    /// transactions that began after `cutoff`.
    ///
    /// The client sends UnsafeDestroyRange to every store, and in TiKV each one deletes its own copies.
    /// If each did only the regions that it leads, a leader could move to a store that has already
    /// answered. So the stores all call the same leaders, which do the work once.
    ///
    /// # Errors
    /// The context is refused, or a region has not deleted its part. Earlier parts stay deleted.
    pub(super) async fn destroy(
        &self,
        mut part: DeleteRangeRequest,
        cutoff: TimeStamp,
    ) -> Result<(), Error> {
        self.check(part.context.as_ref())?;
        part.context = Some(Context { task_id: cutoff.get(), ..Default::default() });
        let end = part.end_key.clone();
        loop {
            let portion = async {
                part.end_key = self.all.regions.end_of_first_part(&part.start_key, &end).await;
                self.all.first_answer(&part, self.all.regions.delete_range(&part)).await
            };
            let answer = timeout(PORTION_TIMEOUT, portion).await.map_err(|_| {
                Error::Refused(format!(
                    "the region of {} has not answered for {PORTION_TIMEOUT:?}: call again",
                    part.start_key.escape_ascii()
                ))
            })?;
            match answer.region_error {
                Some(_) => {}
                None if !answer.error.is_empty() => return Err(Error::Refused(answer.error)),
                None if part.end_key == end => return Ok(()),
                None => part.start_key = part.end_key.clone(),
            }
        }
    }

    /// Checks the context of a call that does not pass it to the storage.
    ///
    /// # Errors
    /// The errors of [`raftkv::RaftStorage::check`].
    pub(super) fn check(&self, context: Option<&Context>) -> Result<(), Error> {
        context.map_or(Ok(()), |context| self.storage.check(context))
    }
}

/// Returns the user keys at which a region starts and ends.
pub(super) fn bounds(region: &Region) -> crate::Result<(Vec<u8>, Vec<u8>)> {
    let user_key = |position: &[u8]| match position {
        [] => Ok(Vec::new()),
        encoded => key::decode(encoded).map(|(key, _)| key),
    };
    Ok((user_key(&region.start_key)?, user_key(&region.end_key)?))
}

fn refused(why: impl Into<Error>) -> Result<SplitRegionResponse, Status> {
    match why.into() {
        Error::Region(error) => {
            Ok(SplitRegionResponse { region_error: Some(*error), ..Default::default() })
        }
        Error::Refused(text) => Err(Status::invalid_argument(text)),
        error => Err(Status::unavailable(error.to_string())),
    }
}
