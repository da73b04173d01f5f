//! The staged parts on the disk: the check before they are installed, and their removal at a start.

use proto::raft_serverpb::RaftSnapshotData;
use standalone::engine::{CF_DEFAULT, DATA_CFS, Direction, Durability, Engine, WriteBatch};

use super::{Install, label};
use crate::error::Error;
use crate::{Result, keys};

/// The checksum and the size of each column family's parts together, as a label lists them.
#[derive(Default)]
pub(super) struct Files([(crc32fast::Hasher, u64); DATA_CFS.len()]);

impl Files {
    /// Adds the next part, by the checksum and the length of its body. `cf` is an index of
    /// [`DATA_CFS`].
    pub(super) fn add(&mut self, cf: usize, crc: u32, len: u64) {
        let (checksum, size) = &mut self.0[cf];
        checksum.combine(&crc32fast::Hasher::new_with_initial_len(crc, len));
        *size += len;
    }

    pub(super) fn are_those_of(self, label: &RaftSnapshotData) -> bool {
        let wanted = label.meta.as_ref().map_or(&[][..], |meta| &meta.cf_files);
        wanted.len() == DATA_CFS.len()
            && DATA_CFS.iter().zip(self.0).zip(wanted).all(|((&cf, (crc, len)), file)| {
                file.cf == cf && file.size == len && file.checksum == crc.finalize()
            })
    }
}

impl Install {
    /// Works like [`Install::run`], if the staged parts are those on the label.
    ///
    /// This is a second guard. [`Incoming`](super::Incoming) has checked the parts that arrived, but
    /// not that they are still there. [`resume`](super::resume) cannot check, because an
    /// interrupted installation has used up some parts.
    ///
    /// # Errors
    /// Those of `run`. After a mismatch, nothing has changed, and the store must stop. The next
    /// start drops the parts, and the peer gets the snapshot again.
    pub fn check_and_run(&self, kv: &Engine) -> Result<()> {
        if self.has_its_parts(kv)? {
            return self.run(kv);
        }
        let what = format!(
            "the staged parts of region {} do not match their label. The store's data is unchanged, \
             and it gets the snapshot again after a restart",
            self.region_id
        );
        Err(Error::System { doing: "install a snapshot", what })
    }

    fn has_its_parts(&self, kv: &Engine) -> Result<bool> {
        let mut files = Files::default();
        let view = kv.snapshot()?;
        let mut staged =
            view.cursor(CF_DEFAULT, keys::snapshot_parts(self.region_id), Direction::Forward)?;
        while staged.advance()? {
            let body = staged.value();
            let cf = body.first().map(|&cf| usize::from(cf)).filter(|&cf| cf < DATA_CFS.len());
            let Some(cf) = cf else { return Ok(false) };
            files.add(cf, crc32fast::hash(body), body.len() as u64);
        }
        Ok(label(&self.snapshot).is_some_and(|(_, data)| files.are_those_of(&data)))
    }
}

/// Removes the staged parts of all regions, also of those that have no other state on this disk.
/// Call this at a start, after [`resume`](super::resume) has completed each installation.
///
/// # Errors
/// Any error of the disk.
pub fn remove_staged_parts(kv: &Engine) -> Result<()> {
    let mut batch = WriteBatch::new();
    let view = kv.snapshot()?;
    let mut records = view.cursor(CF_DEFAULT, keys::all_raft_ranges(), Direction::Forward)?;
    while records.advance()? {
        let key = records.key();
        if keys::region_of(key).is_some_and(|region| keys::snapshot_parts(region).contains(key)) {
            batch.delete(CF_DEFAULT, key.to_vec());
        }
    }
    Ok(kv.write(&batch, Durability::None)?)
}
