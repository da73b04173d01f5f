//! Reads the parts of a raw scan that its sender would miss.
//!
//! **Python** goes through the regions in its cache. It sends each the rest of its range, and then
//! continues at the end key that it has cached. It takes a region error for "no pairs", and keeps the
//! outdated region. So the store that it asks must return all pairs up to that end key, and no more.
//! The request names only the region's id. That is enough, because the right part of a split keeps
//! the id, and regions never merge: an id always has the same end key.
//!
//! **Rust 0.4.0** ends a scan without an end key after the first region. So that region's leader adds
//! the pairs of the following ones. Another version might continue by itself, and would get those
//! pairs twice. It gets an error instead.
//!
//! As with a client that goes from region to region, the parts are read at different moments.

use std::time::Duration;

use bytes::Bytes;
use proto::kvrpcpb::{Context, KvPair, RawScanRequest, RawScanResponse};
use proto::tikvpb::tikv_server::Tikv;
use tokio::time::{sleep, timeout};
use tonic::{Code, Request, Status};

use super::Remote;
use super::lookups::UNKNOWN_REGION_ID;
use crate::keys::TAIL_START;
use crate::server::{Call, Pairs};

/// The time limit for one call with all its attempts. It is below the client's two seconds, so that
/// the client learns the reason.
const PROGRESS_TIMEOUT: Duration = Duration::from_millis(1500);

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

impl Remote {
    /// Answers a forward scan of the Python client, whose region is not served here. `own_store` is
    /// the caller's service, if the caller is a store.
    ///
    /// # Errors
    /// A region of the range has not answered in time, or the answer is too large.
    pub async fn scan_named_region(
        &self,
        request: Request<RawScanRequest>,
        own_store: Option<&dyn Tikv>,
    ) -> Result<RawScanResponse, Status> {
        let (mut pairs, mut scan) = (Pairs::new(Call::of(&request)), request.into_inner());
        let region_id = scan.context.as_ref().map_or(0, |context| context.region_id);
        // The stand-in for an unknown region has all keys.
        if region_id != UNKNOWN_REGION_ID && has_keys(&scan) {
            let found = self.insist(|| self.directory.region_with_id(region_id)).await?;
            let region_end = found.region.unwrap_or_default().end_key;
            if !region_end.is_empty() && (scan.end_key.is_empty() || region_end < scan.end_key) {
                scan.end_key = region_end;
            }
        }
        self.scan_into(scan, own_store, &mut pairs).await?;
        Ok(RawScanResponse { kvs: pairs.finish(), ..Default::default() })
    }

    /// Adds the pairs of a forward scan to `pairs`, one region after the other.
    pub(in crate::server) async fn scan_into(
        &self,
        mut scan: RawScanRequest,
        own_store: Option<&dyn Tikv>,
        pairs: &mut Pairs,
    ) -> Result<(), Status> {
        let mut missing = scan.limit;
        while missing > 0 && has_keys(&scan) {
            scan.limit = missing.min(Pairs::PORTION);
            let (portion, region_end) =
                self.insist(|| self.scan_first_region(&scan, own_store)).await?;
            scan.start_key = match portion.get(scan.limit as usize - 1) {
                Some(last) => [&last.key[..], &[0]].concat().into(),
                // A short portion is the region's last one.
                None if region_end.is_empty() => Bytes::from_static(&TAIL_START),
                None => region_end,
            };
            missing = missing.saturating_sub(u32::try_from(portion.len()).unwrap_or(u32::MAX));
            pairs.add(portion).map_err(|error| Status::resource_exhausted(error.to_string()))?;
        }
        Ok(())
    }

    /// Sends a scan to the region of its start. Returns the pairs, and the region's end key.
    async fn scan_first_region(
        &self,
        scan: &RawScanRequest,
        own_store: Option<&dyn Tikv>,
    ) -> Result<(Vec<KvPair>, Bytes), Status> {
        let found = self.directory.region_of(scan.start_key.clone()).await?;
        let (Some(region), Some(leader)) = (found.region, found.leader) else {
            return Err(Status::unavailable("PD knows no leader"));
        };
        let context = Some(Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            peer: Some(leader),
            cluster_id: found.header.unwrap_or_default().cluster_id,
            ..scan.context.clone().unwrap_or_default()
        });
        let scan = RawScanRequest { context, ..scan.clone() };
        let answer = match try_own_store(own_store, &scan).await? {
            Some(answer) => answer,
            None => self.store(leader.store_id).await?.raw_scan(scan).await?.into_inner(),
        };
        match answer.region_error {
            Some(error) if error.store_not_match.is_some() => Err(Status::not_found(error.message)),
            Some(error) => Err(Status::aborted(error.message)),
            None => Ok((answer.kvs, region.end_key)),
        }
    }

    /// Repeats a call until it succeeds or is refused for good, for at most [`PROGRESS_TIMEOUT`].
    async fn insist<T, F: Future<Output = Result<T, Status>>>(
        &self,
        mut call: impl FnMut() -> F,
    ) -> Result<T, Status> {
        let mut reason = "no answer".to_owned();
        let attempts = async {
            loop {
                let status = match call().await {
                    Ok(answer) => return Ok(answer),
                    Err(status) => status,
                };
                match status.code() {
                    Code::InvalidArgument | Code::ResourceExhausted => return Err(status),
                    // The right store has answered, with a region error.
                    Code::Aborted => {}
                    _ => self.reconnect(),
                }
                status.message().clone_into(&mut reason);
                sleep(RETRY_INTERVAL).await;
            }
        };
        let result = timeout(PROGRESS_TIMEOUT, attempts).await;
        result.unwrap_or_else(|_| {
            self.reconnect();
            let text = format!("a region of the scan cannot be read ({reason}): scan again");
            Err(Status::unavailable(text))
        })
    }
}

/// Returns the answer of this store, unless the scan names another one. A store's advertised address
/// is for others, and may not work from inside its container.
async fn try_own_store(
    own_store: Option<&dyn Tikv>,
    scan: &RawScanRequest,
) -> Result<Option<RawScanResponse>, Status> {
    let Some(store) = own_store else { return Ok(None) };
    let answer = store.raw_scan(Request::new(scan.clone())).await?.into_inner();
    let is_for_another = answer.region_error.as_ref().is_some_and(|e| e.store_not_match.is_some());
    Ok((!is_for_another).then_some(answer))
}

/// Returns true if the range of a forward scan can contain a key. The tail region is always empty.
fn has_keys(scan: &RawScanRequest) -> bool {
    scan.start_key < TAIL_START[..] && (scan.end_key.is_empty() || scan.start_key < scan.end_key)
}
