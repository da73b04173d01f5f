//! Compare-and-swap: sets or deletes a key if it still has the value that the client expects.
//!
//! This is the only raw call that writes a value depending on a read. Two events could come between
//! the read and the write. The latch excludes other handlers of this store, and the reader's term
//! excludes a change of leader (see [`storage`](crate::storage)).
//!
//! A client that lost the answer sends the request again. The second request then finds the value
//! of its own first attempt, and reports "not swapped" although the swap happened. If the client
//! marks its repetitions, the server reports an unknown outcome instead (`server/service.rs`).

use proto::kvrpcpb::{RawCasRequest, RawCasResponse};

use super::{RawApi, check_key, context};
use crate::engine::parse_cf;
use crate::storage::StorageReader;
use crate::{Modify, Result, Storage, keys};

impl<S: Storage> RawApi<S> {
    /// Sets the key to `value`, or deletes it if the request has `delete`, provided that the key
    /// has the expected state. The expected state is "absent" if `previous_not_exist`, and
    /// otherwise the value `previous_value`. The `previous_*` fields of the answer describe the
    /// state that was found, whether or not the swap happened.
    pub async fn raw_compare_and_swap(&self, request: RawCasRequest) -> Result<RawCasResponse> {
        let cf = parse_cf(&request.cf)?;
        check_key(&request.key)?;
        let key = keys::raw_key(&request.key);
        let change = if request.delete {
            Modify::Delete { cf, key }
        } else {
            Modify::Put { cf, key, value: self.stored_value(&request.value, request.ttl)? }
        };
        let mut context = context(request.context.as_ref());

        let _latch = self.latch_for_cas(true, cf, [&request.key[..]]).await;
        let reader = self.storage.reader(&context).await?;
        let found = self.read_live(&reader, cf, &request.key)?.map(|(value, _)| value);
        let as_expected = match &found {
            None => request.previous_not_exist,
            Some(value) => !request.previous_not_exist && *value == request.previous_value,
        };
        if as_expected {
            // The write depends on the read, so a leader of a later term must refuse it.
            context.term = reader.term();
            self.storage.write(&context, vec![change]).await?;
        }
        Ok(RawCasResponse {
            succeed: as_expected,
            previous_not_exist: found.is_none(),
            previous_value: found.unwrap_or_default().into(),
            ..Default::default()
        })
    }
}
