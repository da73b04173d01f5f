//! The largest timestamp that the scheduler gave to this store.
//!
//! A scheduler may have been restored from an older copy of its data. It then does not know which
//! timestamps it has issued since, and its clock may be behind. The stores know: each of them asks
//! for the time every second. So each store reports the largest timestamp that it was given. The
//! scheduler waits for these reports before it issues new timestamps (`multiraft::scheduler`,
//! "After a restart").
//!
//! Only answers of the scheduler count. Clients can send any number, and an invalid one must not
//! change the time.
//!
//! The timestamp is saved in a separate file beside the data, because all machines may lose power
//! at once. It is written every two seconds, and the scheduler leaves a gap for this time. A store
//! without the file reports nothing until the scheduler has given it a timestamp.

use std::path::PathBuf;
use std::{fs, io};

use multiraft::raftstore::server::{Pd, PdError};
use proto::pdpb::{RequestHeader, SyncMaxTsRequest, Timestamp};
use standalone::engine::replace_file;

use crate::TimeStamp;

/// The name of the file. It contains the timestamp as a decimal number.
const FILE_NAME: &str = "timestamp";

/// The minimum difference between the saved timestamp and the next one to save, in milliseconds.
const SAVE_INTERVAL_MS: u64 = 2_000;

/// The largest timestamp that the scheduler gave to this store, and the saved one.
pub(super) struct LastTimestamp {
    store_id: u64,
    data_dir: PathBuf,
    largest: TimeStamp,
    saved: TimeStamp,
}

impl LastTimestamp {
    /// Reads the timestamp that an earlier run of the store has saved in its data directory. An
    /// invalid file counts as missing, because the other stores have theirs.
    pub(super) fn load(data: PathBuf, store: u64) -> LastTimestamp {
        let path = data.join(FILE_NAME);
        let saved = match fs::read_to_string(&path).map(|text| text.trim().parse().ok()) {
            Ok(Some(saved)) => TimeStamp::new(saved),
            Err(error) if error.kind() == io::ErrorKind::NotFound => TimeStamp::ZERO,
            failed => {
                tracing::warn!(file = %path.display(), ?failed, "ignored: not a valid timestamp");
                TimeStamp::ZERO
            }
        };
        LastTimestamp { store_id: store, data_dir: data, largest: saved, saved }
    }

    /// Reports the timestamp to the scheduler. If a report is lost, the next one follows a second
    /// later.
    pub(super) async fn report(&self, pd: &Pd) {
        let physical = self.largest.physical().cast_signed();
        let logical = (self.largest.get() % (1 << 18)).cast_signed();
        let request = SyncMaxTsRequest {
            header: Some(RequestHeader { sender_id: self.store_id, ..pd.header() }),
            max_ts: Some(Timestamp { physical, logical, suffix_bits: 0 }),
        };
        match pd.call(async |client| client.sync_max_ts(request).await).await {
            Ok(_) => {}
            Err(PdError::Refused(error)) => {
                let file = self.data_dir.join(FILE_NAME);
                tracing::warn!(why = error.message, file = %file.display(), "the scheduler refused this store's largest timestamp");
            }
            Err(error) => tracing::debug!(%error, "cannot reach our scheduler"),
        }
    }

    /// Records a timestamp that the scheduler has issued. Saves it if the saved one is more than
    /// two seconds older.
    pub(super) async fn note(&mut self, ts: TimeStamp) {
        self.largest = self.largest.max(ts);
        if self.largest.physical() < self.saved.physical() + SAVE_INTERVAL_MS {
            return;
        }
        let (path, largest) = (self.data_dir.join(FILE_NAME), self.largest);
        let text = largest.get().to_string();
        let saving = tokio::task::spawn_blocking(move || replace_file(&path, text.as_bytes()));
        match saving.await {
            Ok(Ok(())) => self.saved = largest,
            failed => tracing::warn!(?failed, "cannot save the largest timestamp"),
        }
    }
}
