//! The admin commands of the part tests.

use proto::metapb::Region;
use proto::raft_cmdpb::{AdminRequest, AdminResponse};
use proto::raft_serverpb::PeerState;
use raftkv::Refusal;
use raftkv::apply::{AdminExec, AdminScope, CompactLog, Compacted};
use raftkv::peer_storage::put_region;

/// [`CompactLog`], a split that only shortens the region and raises its version, and a command that
/// only adds a peer to the stored region.
pub struct WithSplit;

impl AdminExec for WithSplit {
    type Outcome = Compacted;

    fn check(&self, _: &Region, _: &AdminRequest) -> Result<(), Refusal> {
        Ok(())
    }

    fn execute(
        &mut self,
        scope: &mut AdminScope<'_>,
        request: &AdminRequest,
    ) -> Result<(AdminResponse, Option<Compacted>), Refusal> {
        if let Some(change) = &request.change_peer {
            scope.region.peers.extend(change.peer);
            scope.region.region_epoch.get_or_insert_default().conf_ver += 1;
            put_region(scope.batch, scope.region, PeerState::Normal);
            return Ok((AdminResponse::default(), None));
        }
        let Some(split) = request.splits.as_ref().and_then(|splits| splits.requests.first()) else {
            return CompactLog.execute(scope, request);
        };
        scope.region.end_key.clone_from(&split.split_key);
        scope.region.region_epoch.get_or_insert_default().version += 1;
        Ok((AdminResponse::default(), None))
    }
}
