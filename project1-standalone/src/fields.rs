//! The checks of fields that every request has.
//!
//! A server that skips a field gives an answer to another question, and the client cannot tell. So
//! each field of a request is honoured, harmless to ignore, or refused by name. The book has the
//! table (`docs/src/fields.md`).

use proto::errorpb::{self, StoreNotMatch};
use proto::kvrpcpb::{ApiVersion, CommandPri, Context, DiskFullOpt, IsolationLevel, RequestOrigin};
use proto::metapb::PeerRole;

use crate::{Error, Result};

/// Converts the number in an enum field. The generated accessors would take an unknown number for
/// the first value.
///
/// # Errors
/// [`Error::Refused`], which names the `field`.
pub fn known<E: TryFrom<i32>>(field: &str, number: i32) -> Result<E> {
    E::try_from(number).map_err(|_| {
        Error::Refused(format!("the value {number} of `{field}` is not known to this server"))
    })
}

/// Checks the context of a request to a store of this `cluster`. If either cluster id is 0, they
/// are not compared.
///
/// # Errors
/// - [`Error::Region`]: the request is for another cluster, whose store once had this address.
/// - [`Error::Refused`]: the request is for a keyspace, or has an unknown number in an enum.
pub fn check_context(context: &Context, cluster: u64) -> Result<()> {
    let theirs = context.cluster_id;
    if theirs != 0 && cluster != 0 && theirs != cluster {
        let message = format!(
            "this store belongs to cluster {cluster}, but `cluster_id` is {theirs}: ask PD again"
        );
        let store_not_match = Some(StoreNotMatch::default());
        let error = errorpb::Error { message, store_not_match, ..Default::default() };
        return Err(Error::Region(Box::new(error)));
    }
    known::<CommandPri>("priority", context.priority)?;
    known::<IsolationLevel>("isolation_level", context.isolation_level)?;
    known::<DiskFullOpt>("disk_full_opt", context.disk_full_opt)?;
    known::<RequestOrigin>("request_origin", context.request_origin)?;
    known::<PeerRole>("role", context.peer.unwrap_or_default().role)?;
    match known("api_version", context.api_version)? {
        ApiVersion::V1 | ApiVersion::V1ttl => Ok(()),
        ApiVersion::V2 => Err(Error::Refused(
            "`api_version` V2 is not served: open the client without a keyspace".into(),
        )),
    }
}

/// Checks that a request is meant for this `store`. If either store id is 0, they are not compared.
///
/// # Errors
/// [`Error::Region`] with `store_not_match`: the other store once had this address. Clients look up
/// its address again after this error, but not after `not_leader`.
pub fn check_store(context: &Context, store: u64) -> Result<()> {
    let wanted = context.peer.map_or(0, |peer| peer.store_id);
    if wanted == 0 || store == 0 || wanted == store {
        return Ok(());
    }
    let message =
        format!("this is store {store}, but the request is for store {wanted}: ask PD again");
    let store_not_match = Some(StoreNotMatch { request_store_id: wanted, actual_store_id: store });
    let error = errorpb::Error { message, store_not_match, ..Default::default() };
    Err(Error::Region(Box::new(error)))
}
