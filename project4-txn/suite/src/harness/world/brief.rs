//! Short text forms of responses, for failure messages.

use proto::errorpb;
use proto::kvrpcpb::{
    BatchRollbackResponse, CheckTxnStatusResponse, CommitResponse, GetResponse, KeyError, KvPair,
    LockInfo, PrewriteResponse, ResolveLockResponse, ScanResponse,
};
use sim::failure::show;

use super::show_error;
use crate::harness::rows::text;

/// A response, or a part of one, with a text form that leaves out the empty fields.
pub(crate) trait Brief {
    /// Returns the text form.
    fn brief(&self) -> String;
}

impl Brief for errorpb::Error {
    fn brief(&self) -> String {
        format!("region error: {}", self.message)
    }
}

impl Brief for [KeyError] {
    fn brief(&self) -> String {
        let errors: Vec<String> = self.iter().map(|error| show_error(Some(error))).collect();
        if errors.is_empty() { "no error".into() } else { errors.join(", ") }
    }
}

impl Brief for GetResponse {
    fn brief(&self) -> String {
        match self {
            GetResponse { region_error: Some(error), .. } => error.brief(),
            GetResponse { error: Some(error), .. } => show_error(Some(error)),
            GetResponse { not_found: true, .. } => "not found".into(),
            GetResponse { value, .. } => show(value),
        }
    }
}

impl Brief for PrewriteResponse {
    fn brief(&self) -> String {
        match (&self.region_error, self.one_pc_commit_ts, self.min_commit_ts) {
            (Some(error), ..) => error.brief(),
            (None, 0, 0) => self.errors.brief(),
            (None, 0, ts) => format!("{}, min_commit_ts {ts}", self.errors.brief()),
            (None, ts, _) => format!("{}, committed at {ts}", self.errors.brief()),
        }
    }
}

impl Brief for CommitResponse {
    fn brief(&self) -> String {
        match &self.error {
            Some(error) => show_error(Some(error)),
            None => format!("committed at {}", self.commit_version),
        }
    }
}

impl Brief for BatchRollbackResponse {
    fn brief(&self) -> String {
        show_error(self.error.as_ref())
    }
}

impl Brief for ResolveLockResponse {
    fn brief(&self) -> String {
        show_error(self.error.as_ref())
    }
}

impl Brief for CheckTxnStatusResponse {
    fn brief(&self) -> String {
        if self.error.is_some() {
            return show_error(self.error.as_ref());
        }
        let lock = self.lock_info.as_ref().map_or("no lock_info".into(), Brief::brief);
        let (commit, ttl) = (self.commit_version, self.lock_ttl);
        format!("{:?}, commit_version {commit}, lock_ttl {ttl}, {lock}", self.action())
    }
}

impl Brief for ScanResponse {
    fn brief(&self) -> String {
        let show_pair = |pair: &KvPair| match &pair.error {
            Some(error) => show_error(Some(error)),
            None => format!("{} = {}", text(&pair.key), show(&pair.value)),
        };
        format!("[{}]", self.pairs.iter().map(show_pair).collect::<Vec<_>>().join(", "))
    }
}

impl Brief for LockInfo {
    fn brief(&self) -> String {
        let (key, primary) = (text(&self.key), text(&self.primary_lock));
        format!("{key}: lock of {}, primary {primary}, ttl {}", self.lock_version, self.lock_ttl)
    }
}

impl<T: Brief> Brief for Option<T> {
    fn brief(&self) -> String {
        self.as_ref().map_or("no answer yet".into(), Brief::brief)
    }
}

/// Returns the text form of a list of keys or values, such as `[a b]`.
pub(crate) fn show_keys(keys: &[impl AsRef<[u8]>]) -> String {
    let keys: Vec<String> = keys.iter().map(|key| text(key.as_ref())).collect();
    format!("[{}]", keys.join(" "))
}
