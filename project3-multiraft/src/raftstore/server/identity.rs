//! The store's id. The scheduler assigns it once, and a file beside the data stores it.
//!
//! The first store of a cluster also *bootstraps* it: it proposes a first region, with itself as
//! the only member. Two stores may try at once, and a crash may come at any point, so the order
//! matters:
//!
//! 1. Get the ids from the scheduler, and store them with the region that is to be proposed.
//! 2. Propose the region. If another store was faster, this one begins empty.
//! 3. Open the data, with the region in it.
//! 4. Announce the store: from now on, others look for it at this address.
//!
//! After a crash between 2 and 3, the cluster depends on this store's region. At the next start,
//! the scheduler knows the store, but no address of it. So the store recognizes the region as its
//! own.
//!
//! Step 4 comes last, so that a failed start changes nothing for a running store. It also means
//! that an announced store had data: if the data is missing, it was lost.

use std::fs;
use std::path::Path;

use prost::Message as _;
use proto::metapb::{Peer, Region, RegionEpoch, Store, StoreLabel};
use proto::pdpb::{
    AllocIdRequest, BootstrapRequest, ErrorType, GetStoreRequest, IsBootstrappedRequest,
    PutStoreRequest,
};
use raftkv::server::STORE;
use standalone::engine::replace_file;
use standalone::server::DataDir;
use tonic::Request;

use super::pd::{Pd, PdError, Retries};
use super::record::STAMP;
use super::replace::advise;
use crate::process::AnyError;
use crate::raftstore::raw_splits::RAW_ONLY;

/// The store's id, and its initial regions.
pub(super) struct Identity {
    pub(super) store_id: u64,
    /// The first regions of a cluster that begins on this store. Ignored if the disk is already in
    /// use.
    pub(super) first_regions: Vec<Region>,
}

/// The name of the file that stores the id.
pub(super) const FILE_NAME: &str = "identity";

/// Steps 1 and 2: reads the store's id, or gets a new one. Bootstraps the cluster if no other store
/// has done so.
///
/// # Errors
/// The disk or the scheduler fails, the disk belongs to another cluster, or the directory has lost
/// `identity` or its data.
pub(super) async fn identify(data: &DataDir, pd: &Pd) -> Result<Identity, AnyError> {
    let path = data.path();
    let lost = |error: raftkv::Error| advise(path, error);
    let has_data = path.join(STORE).exists();
    if has_data {
        data.require(&[FILE_NAME]).map_err(|e| lost(e.into()))?;
    }
    let known = match read(path).map_err(lost)? {
        Some(known) => known,
        None => draw(path, pd).await?,
    };
    let cluster = known.header.map_or(0, |header| header.cluster_id);
    if cluster != pd.cluster() {
        return Err(format!(
            "`data` is {0}: it belongs to cluster {cluster}, and the scheduler to cluster {1}. \
             Correct --scheduler. If one of several members has lost its directory, start it on an \
             empty one, with --members. Only if the whole scheduler is lost, stop it and run \
             `tinykv recover-scheduler --data SCHEDULER-DIR --from {0}`",
            path.display(),
            pd.cluster()
        )
        .into());
    }
    let store = known.store.as_ref().map_or(0, |store| store.id);
    // A directory of release 0.1.0 has no record of a complete start, so ask the scheduler.
    let is_announced = |address: String| !address.is_empty();
    if !has_data && !data.is_complete() && known_address(store, pd).await?.is_some_and(is_announced)
    {
        data.require(&[STORE]).map_err(|e| lost(e.into()))?;
    }
    let first = bootstrap(&known, pd).await?;
    Ok(Identity { store_id: store, first_regions: first.into_iter().collect() })
}

/// Returns the store's address at the scheduler, or `None` if the scheduler does not know the store.
/// The address is empty if the store has bootstrapped the cluster, but has never reached step 4.
async fn known_address(store_id: u64, pd: &Pd) -> Result<Option<String>, PdError> {
    let request = GetStoreRequest { header: Some(pd.header()), store_id };
    match pd.call(async |client| client.get_store(request).await).await {
        Err(error) if error.is(ErrorType::Unknown) || error.is(ErrorType::NotBootstrapped) => {
            Ok(None)
        }
        answer => Ok(answer?.store.map(|store| store.address)),
    }
}

/// Step 4: tells the scheduler the store's address and its stamp. `previous` is the stamp that the
/// store had before.
///
/// # Errors
/// The scheduler cannot be reached, the store was removed, another store has the address
/// (DUPLICATED_ENTRY), or the scheduler knows a stamp after `previous` (INCOMPATIBLE_VERSION).
pub(super) async fn announce(store: &Store, previous: i64, pd: &Pd) -> Result<(), PdError> {
    let mut request =
        Request::new(PutStoreRequest { header: Some(pd.header()), store: Some(store.clone()) });
    request.metadata_mut().insert(STAMP, previous.into());
    pd.call(async |client| client.put_store(request).await).await.map(drop)
}

/// Returns the labels of a store. In a cluster of raw keys, one tells the scheduler that the store
/// can apply its splits. The copy in the file restores the cluster's kind if the scheduler is lost.
pub(super) fn labels(pd: &Pd) -> Vec<StoreLabel> {
    let label = StoreLabel { key: RAW_ONLY.into(), value: "true".into() };
    pd.is_raw_only().then_some(label).into_iter().collect()
}

async fn new_id(pd: &Pd) -> Result<u64, PdError> {
    let request = AllocIdRequest { header: Some(pd.header()) };
    Ok(pd.call(async |client| client.alloc_id(request).await).await?.id)
}

/// Gives a new store its id before its first start. Until a store runs, regions and peers take no
/// ids. So the stores of a new cluster get 1, 4, 7 and so on.
///
/// # Errors
/// The disk or the scheduler fails.
pub async fn reserve_id(data: &Path, pd: &Pd) -> Result<(), AnyError> {
    let (_locked, mut retries) = (DataDir::open(data, &super::start::LAYOUT)?, Retries::default());
    while !data.join(STORE).exists() && read(data)?.is_none() {
        if let Err(error) = draw(data, pd).await {
            retries.wait(error).await?;
        }
    }
    Ok(())
}

/// Returns true if `data` has a store's id or its data. Otherwise a start there creates a new store.
pub fn has_store(data: &Path) -> bool {
    super::start::LAYOUT.files.iter().any(|file| data.join(file).exists())
}

/// Returns the id of the store in `data`, if it can be read. The store's start reports why it cannot.
pub fn stored_id(data: &Path) -> Option<u64> {
    Some(read(data).ok()??.store?.id)
}

/// Step 1: gets the ids from the scheduler and stores them.
async fn draw(data: &Path, pd: &Pd) -> Result<BootstrapRequest, AnyError> {
    let id = new_id(pd).await?;
    let asked = IsBootstrappedRequest { header: Some(pd.header()) };
    let begun = pd.call(async |client| client.is_bootstrapped(asked).await).await?;
    let region = if begun.bootstrapped {
        None
    } else {
        let (region, peer) = (new_id(pd).await?, new_id(pd).await?);
        Some(Region {
            id: region,
            region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
            peers: vec![Peer { id: peer, store_id: id, ..Default::default() }],
            ..Default::default()
        })
    };
    let store = Some(Store { id, labels: labels(pd), ..Default::default() });
    let known = BootstrapRequest { header: Some(pd.header()), store, region };
    replace_file(&data.join(FILE_NAME), &known.encode_to_vec())?;
    Ok(known)
}

/// Reads the file in `data`. Returns `None` if it does not exist.
///
/// # Errors
/// The file cannot be read, or is damaged.
pub(super) fn read(data: &Path) -> raftkv::Result<Option<BootstrapRequest>> {
    let path = data.join(FILE_NAME);
    if !path.exists() {
        return Ok(None);
    }
    let failed = |what| raftkv::Error::System { doing: "read the store's identity", what };
    let bytes = fs::read(&path).map_err(|e| failed(e.to_string()))?;
    let known = BootstrapRequest::decode(&bytes[..]);
    let damaged = |what| raftkv::Error::Corrupt(format!("{} is damaged: {what}", path.display()));
    let known = known.map_err(|e| damaged(e.to_string()))?;
    // An empty file can be decoded, too, so check the id.
    let named = known.store.as_ref().is_some_and(|store| store.id != 0);
    if named { Ok(Some(known)) } else { Err(damaged("it has no store id".into())) }
}

/// Step 2: proposes the first region. Returns it if the cluster uses this store's region.
async fn bootstrap(known: &BootstrapRequest, pd: &Pd) -> Result<Option<Region>, AnyError> {
    let Some(region) = known.region.clone() else { return Ok(None) };
    let request = BootstrapRequest { header: Some(pd.header()), ..known.clone() };
    match pd.call(async |client| client.bootstrap(request).await).await {
        Err(error) if error.is(ErrorType::AlreadyBootstrapped) => {
            let store = known.store.as_ref().map_or(0, |store| store.id);
            let address = known_address(store, pd).await?;
            Ok(address.is_some_and(|address| address.is_empty()).then_some(region))
        }
        answer => Ok(answer.map(|_| Some(region))?),
    }
}
