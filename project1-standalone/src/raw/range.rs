//! The raw call that removes a range of keys.

use proto::kvrpcpb::{RawDeleteRangeRequest, RawDeleteRangeResponse};

use super::{RawApi, context};
use crate::engine::parse_cf;
use crate::{Modify, Result, Storage, keys};

impl<S: Storage> RawApi<S> {
    /// Removes every key in `[start_key, end_key)`. An empty `end_key` means the end of the region.
    /// The range must start in the region, and is cut at the region's end.
    ///
    /// The call takes no latches, because it does not know its keys. A server keeps it apart from
    /// a compare-and-swap inside the range, with [turns](crate::turns).
    pub async fn raw_delete_range(
        &self,
        request: RawDeleteRangeRequest,
    ) -> Result<RawDeleteRangeResponse> {
        let cf = parse_cf(&request.cf)?;
        let range = keys::raw_range(&request.start_key, &request.end_key);
        let delete = Modify::DeleteRange { cf, range };
        self.storage.write(&context(request.context.as_ref()), vec![delete]).await?;
        Ok(RawDeleteRangeResponse::default())
    }

    /// Works like [`RawApi::raw_delete_range`], but refuses a range that would be cut.
    #[cfg(feature = "server")]
    pub(crate) async fn delete_whole_range(
        &self,
        request: RawDeleteRangeRequest,
    ) -> Result<RawDeleteRangeResponse> {
        use crate::engine::Direction;
        use crate::server::check_whole_range;

        // An invalid request is refused in every region.
        parse_cf(&request.cf)?;
        let range = keys::raw_range(&request.start_key, &request.end_key);
        let reader = self.storage.reader(&context(request.context.as_ref())).await?;
        let advice = "give it an end key, and send each region its own part";
        check_whole_range(&reader, &range, Direction::Forward, advice)?;
        drop(reader);
        self.raw_delete_range(request).await
    }
}
