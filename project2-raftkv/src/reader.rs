//! The reader that a peer grants: the data of its region, and nothing outside of it.

use std::sync::Arc;

use proto::metapb::Region;
use standalone::engine::{CfName, Direction, Snapshot};
use standalone::keys::KeyRange;
use standalone::storage::DynCursor;
use standalone::{Error, StorageReader};

use crate::region;

/// A reader of one region at one moment.
pub struct RegionReader {
    view: Arc<Snapshot>,
    region: Region,
    term: u64,
}

impl std::fmt::Debug for RegionReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RegionReader(region {}, term {})", self.region.id, self.term)
    }
}

impl RegionReader {
    /// Creates a reader of `region` on this view. `term` is the term in which the read was granted.
    pub fn new(view: Arc<Snapshot>, region: Region, term: u64) -> Self {
        RegionReader { view, region, term }
    }

    pub fn region(&self) -> &Region {
        &self.region
    }
}

impl StorageReader for RegionReader {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        region::check_key(&self.region, key)?;
        self.view.get(cf, key)
    }

    fn iter_cf(
        &self,
        cf: CfName,
        range: KeyRange,
        direction: Direction,
    ) -> Result<DynCursor, Error> {
        let within = region::clamp(&self.region, &range);
        Ok(Box::new(self.view.cursor(cf, within, direction)?))
    }

    fn check_start(&self, range: &KeyRange, direction: Direction) -> Result<(), Error> {
        Ok(region::check_start(&self.region, range, direction)?)
    }

    fn term(&self) -> u64 {
        self.term
    }
}
