//! Raw calls with one key: get, put, delete, and the remaining time to live.

use proto::kvrpcpb::{
    RawDeleteRequest, RawDeleteResponse, RawGetKeyTtlRequest, RawGetKeyTtlResponse, RawGetRequest,
    RawGetResponse, RawPutRequest, RawPutResponse,
};

use super::{RawApi, check_key, context};
use crate::engine::parse_cf;
use crate::{Modify, Result, Storage, keys};

impl<S: Storage> RawApi<S> {
    /// Returns the value of a key, or `not_found`.
    ///
    /// `not_found` distinguishes an absent key from an empty value. An expired value is absent.
    /// An empty name of a column family means `default`. The storage gets the request's context.
    ///
    /// # Errors
    /// An unknown column family or an over-long key: `error`. A wrong region: `region_error`.
    /// A failed read or a damaged value is an error, never an absent key.
    pub async fn raw_get(&self, request: RawGetRequest) -> Result<RawGetResponse> {
        // BEGIN SOLUTION 1.raw_get
        let cf = parse_cf(&request.cf)?;
        check_key(&request.key)?;
        let reader = self.storage.reader(&context(request.context.as_ref())).await?;
        let found = self.read_live(&reader, cf, &request.key)?;
        Ok(RawGetResponse {
            // Protobuf cannot mark `value` as missing, so without this flag, a client would take an
            // absent key for an empty value.
            not_found: found.is_none(),
            value: found.map(|(value, _)| value.into()).unwrap_or_default(),
            ..Default::default()
        })
        // END SOLUTION
    }

    /// Sets a key. The value expires after `ttl` seconds, or never if `ttl` is 0.
    ///
    /// The put replaces the key's value in the request's column family, and succeeds only if its
    /// write has succeeded. The storage gets the request's context.
    ///
    /// With `for_cas`, this put holds the key's latch until the write is done. So it cannot take
    /// effect between the read and the write of a compare-and-swap. The latch takes the user's key,
    /// and not the stored one.
    ///
    /// # Errors
    /// An unknown column family, or an over-long key or value: `error`, and nothing is written. A
    /// wrong region: `region_error`.
    pub async fn raw_put(&self, request: RawPutRequest) -> Result<RawPutResponse> {
        // BEGIN SOLUTION 1.raw_put
        let cf = parse_cf(&request.cf)?;
        check_key(&request.key)?;
        let value = self.stored_value(&request.value, request.ttl)?;
        // The name keeps the latch until the write is done; `let _` would release it at once. The
        // put could then fall between a swap's read and its write, and be overwritten.
        let _latch = self.latch_for_cas(request.for_cas, cf, [&request.key[..]]).await;
        let put = Modify::Put { cf, key: keys::raw_key(&request.key), value };
        self.storage.write(&context(request.context.as_ref()), vec![put]).await?;
        Ok(RawPutResponse::default())
        // END SOLUTION
    }

    /// Removes a key. Removing an absent key succeeds.
    ///
    /// `for_cas` has the same effect as in [`RawApi::raw_put`].
    ///
    /// # Errors
    /// See [`RawApi::raw_put`].
    pub async fn raw_delete(&self, request: RawDeleteRequest) -> Result<RawDeleteResponse> {
        // BEGIN SOLUTION 1.raw_delete
        let cf = parse_cf(&request.cf)?;
        check_key(&request.key)?;
        // Held until the write is done. Otherwise a swap that has read the old value could write
        // after this delete, and bring the key back.
        let _latch = self.latch_for_cas(request.for_cas, cf, [&request.key[..]]).await;
        let delete = Modify::Delete { cf, key: keys::raw_key(&request.key) };
        self.storage.write(&context(request.context.as_ref()), vec![delete]).await?;
        Ok(RawDeleteResponse::default())
        // END SOLUTION
    }

    /// Returns the remaining time to live of a key in seconds. 0 means that it never expires.
    pub async fn raw_get_key_ttl(
        &self,
        request: RawGetKeyTtlRequest,
    ) -> Result<RawGetKeyTtlResponse> {
        let cf = parse_cf(&request.cf)?;
        check_key(&request.key)?;
        let reader = self.storage.reader(&context(request.context.as_ref())).await?;
        let expires_at = self.read_live(&reader, cf, &request.key)?.map(|(_, at)| at);
        Ok(RawGetKeyTtlResponse {
            not_found: expires_at.is_none(),
            ttl: match expires_at {
                None | Some(0) => 0,
                // At least 1, even if the value has expired since it was read, because 0 means
                // "never".
                Some(at) => at.saturating_sub(self.clock.now()).max(1),
            },
            ..Default::default()
        })
    }
}
