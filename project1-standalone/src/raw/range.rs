//! The raw call that removes a range of keys.

use proto::kvrpcpb::{RawDeleteRangeRequest, RawDeleteRangeResponse};

use super::{RawApi, context};
use crate::engine::parse_cf;
use crate::{Modify, Result, Storage, keys};

impl<S: Storage> RawApi<S> {
    /// Removes every key in `[start_key, end_key)`. An empty `end_key` means the end of the region.
    /// The range must start in the region, and is cut at the region's end.
    ///
    /// The call takes no latches, because it does not know its keys. So it is not linearizable with
    /// a compare-and-swap inside the range. TiKV has the same limitation.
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
}
