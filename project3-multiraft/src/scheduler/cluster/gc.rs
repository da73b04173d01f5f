//! The safe points of garbage collection. They never go back, and services can hold them for a
//! while. [`SafePoints`] has the rules that all PDs share.

use proto::pdpb::{
    AdvanceGcSafePointRequest, AdvanceGcSafePointResponse, AdvanceTxnSafePointRequest,
    AdvanceTxnSafePointResponse, Error, ErrorType, GcBarrierInfo, GetGcSafePointRequest,
    GetGcSafePointResponse, GetGcStateRequest, GetGcStateResponse, UpdateGcSafePointRequest,
    UpdateGcSafePointResponse, UpdateServiceGcSafePointRequest, UpdateServiceGcSafePointResponse,
};
use standalone::pd::{SafePoints, barrier, check_new_hold};

use super::{Cluster, refusal};
use crate::scheduler::saved;

/// A time in seconds since 1970, by the machine's clock.
pub type UnixSeconds = u64;

impl Cluster {
    /// Returns the safe point.
    pub fn get_gc_safe_point(&self, request: &GetGcSafePointRequest) -> GetGcSafePointResponse {
        // A caller that overlooks the refusal must not collect anything.
        let checked = self.check(request.header.as_ref());
        let safe_point = if checked.is_ok() { self.gc_safe_point } else { 0 };
        GetGcSafePointResponse { header: self.header(checked.err()), safe_point }
    }

    /// Raises the safe point, but not above the lowest point that a service holds. A request below
    /// the current safe point changes nothing. The answer has the resulting safe point.
    ///
    /// Refuses a safe point from the future (INVALID_VALUE). Until that time no transaction could
    /// write, and the safe point can never be lowered.
    pub fn update_gc_safe_point(
        &mut self,
        request: &UpdateGcSafePointRequest,
        wall: UnixSeconds,
    ) -> UpdateGcSafePointResponse {
        let checked = self
            .check(request.header.as_ref())
            .and_then(|()| self.check_reached(request.safe_point, wall));
        let held =
            self.holds.values().filter(|(end, _)| *end > wall).map(|(_, point)| *point).min();
        let wanted = request.safe_point.min(held.unwrap_or(u64::MAX));
        if checked.is_ok() && wanted > self.gc_safe_point {
            self.gc_safe_point = wanted;
            self.outbox.save(saved::GC_SAFE_POINT.to_vec(), saved::number(wanted));
        }
        let header = self.header(checked.err());
        UpdateGcSafePointResponse { header, new_safe_point: self.gc_safe_point }
    }

    /// Holds the safe point for a service for `ttl` seconds: versions from the requested point on
    /// must stay. A `ttl` of 0 or less ends the hold.
    ///
    /// The answer has the lowest point that is held. If it is above the requested point, the
    /// request came too late: the versions may be deleted already, and nothing was held. A new hold
    /// beyond the limits of [`check_new_hold`] is refused (INVALID_VALUE).
    pub fn update_service_gc_safe_point(
        &mut self,
        request: &UpdateServiceGcSafePointRequest,
        wall: UnixSeconds,
    ) -> UpdateServiceGcSafePointResponse {
        if let Err(error) = self.check(request.header.as_ref()) {
            let header = self.header(Some(error));
            return UpdateServiceGcSafePointResponse { header, ..Default::default() };
        }
        let over: Vec<_> = self
            .holds
            .iter()
            .filter(|(_, (end, _))| *end <= wall)
            .map(|(name, _)| name.clone())
            .collect();
        for name in over {
            self.holds.remove(&name);
            self.outbox.forget(saved::hold_key(&name));
        }
        let name = &request.service_id;
        let mut too_late = 0;
        match u64::try_from(request.ttl) {
            Err(_) | Ok(0) => {
                if self.holds.remove(name).is_some() {
                    self.outbox.forget(saved::hold_key(name));
                }
            }
            // Versions below the safe point may be deleted already, and no hold brings them back.
            Ok(ttl) if request.safe_point >= self.safe_points().txn() => {
                if !self.holds.contains_key(name)
                    && let Err(why) = check_new_hold(name, self.holds.len())
                {
                    let header = self.header(Some(refusal(ErrorType::InvalidValue, why)));
                    return UpdateServiceGcSafePointResponse { header, ..Default::default() };
                }
                let end = wall.saturating_add(ttl);
                self.holds.insert(name.clone(), (end, request.safe_point));
                self.outbox.save(saved::hold_key(name), saved::hold(end, request.safe_point));
            }
            Ok(_) => too_late = self.safe_points().txn(),
        }
        let lowest = self.holds.iter().min_by_key(|(_, (_, point))| *point);
        let (service_id, end, min_safe_point) = lowest
            .map_or((bytes::Bytes::new(), wall, self.gc_safe_point), |(name, &(end, point))| {
                (name.clone(), end, point)
            });
        UpdateServiceGcSafePointResponse {
            header: self.header(None),
            service_id,
            ttl: i64::try_from(end - wall).unwrap_or(i64::MAX),
            // A service that came too late must see this: it gets at least the safe point.
            min_safe_point: min_safe_point.max(too_late),
        }
    }

    /// Returns both safe points and the holds.
    pub fn get_gc_state(
        &self,
        request: &GetGcStateRequest,
        wall: UnixSeconds,
    ) -> GetGcStateResponse {
        let state = self
            .check(request.header.as_ref())
            .and_then(|()| self.safe_points().state(request, self.barriers(wall)));
        let header = self.header(state.as_ref().err().cloned());
        GetGcStateResponse { header, gc_state: state.ok() }
    }

    /// Advances the transaction safe point by the rules of [`SafePoints::next_txn`]. Also refuses a
    /// target from the future (INVALID_VALUE).
    pub fn advance_txn_safe_point(
        &mut self,
        request: &AdvanceTxnSafePointRequest,
        wall: UnixSeconds,
    ) -> AdvanceTxnSafePointResponse {
        let next = self
            .check(request.header.as_ref())
            .and_then(|()| self.check_reached(request.target, wall))
            .and_then(|()| self.safe_points().next_txn(request, &self.barriers(wall)));
        if let Ok(next) = &next {
            self.txn_safe_point = next.new_txn_safe_point;
            self.outbox.save(saved::TXN_SAFE_POINT.to_vec(), saved::number(self.txn_safe_point));
        }
        let header = self.header(next.as_ref().err().cloned());
        AdvanceTxnSafePointResponse { header, ..next.unwrap_or_default() }
    }

    /// Advances the GC safe point by the rules of [`SafePoints::next_gc`].
    pub fn advance_gc_safe_point(
        &mut self,
        request: &AdvanceGcSafePointRequest,
    ) -> AdvanceGcSafePointResponse {
        let next =
            self.check(request.header.as_ref()).and_then(|()| self.safe_points().next_gc(request));
        if let Ok(next) = &next {
            self.gc_safe_point = next.new_gc_safe_point;
            self.outbox.save(saved::GC_SAFE_POINT.to_vec(), saved::number(self.gc_safe_point));
        }
        let header = self.header(next.as_ref().err().cloned());
        AdvanceGcSafePointResponse { header, ..next.unwrap_or_default() }
    }

    fn safe_points(&self) -> SafePoints {
        SafePoints::new(self.txn_safe_point, self.gc_safe_point)
    }

    /// Lists the holds that have not ended.
    fn barriers(&self, wall: UnixSeconds) -> Vec<GcBarrierInfo> {
        let active = self.holds.iter().filter(|(_, (end, _))| *end > wall);
        active.map(|(service, &(end, point))| barrier(service, point, end - wall)).collect()
    }

    /// Refuses a safe point from the future.
    fn check_reached(&self, safe_point: u64, wall: UnixSeconds) -> Result<(), Error> {
        if self.tso.is_from_the_future(safe_point, wall.saturating_add(1).saturating_mul(1_000)) {
            let text = format!(
                "safe point {safe_point} is from the future: use a timestamp that PD has issued"
            );
            return Err(refusal(ErrorType::InvalidValue, text));
        }
        Ok(())
    }
}
