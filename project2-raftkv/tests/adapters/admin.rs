//! The admin commands of the part tests.

use proto::metapb::Region;
use proto::raft_cmdpb::{AdminRequest, AdminResponse};
use raftkv::Refusal;
use raftkv::apply::{AdminExec, AdminScope, CompactLog, Compacted};

/// [`CompactLog`], and a split that only shortens the region and raises its version.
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
        let Some(split) = request.splits.as_ref().and_then(|splits| splits.requests.first()) else {
            return CompactLog.execute(scope, request);
        };
        scope.region.end_key.clone_from(&split.split_key);
        scope.region.region_epoch.get_or_insert_default().version += 1;
        Ok((AdminResponse::default(), None))
    }
}
