//! Short text forms of the client's requests and results, for failure messages.

use sim::failure::show;

use super::client::{Sent, StoreRequest};
use super::protocol::Outcome;
use crate::harness::rows::text;
use crate::harness::world::Brief;

impl Brief for Sent {
    fn brief(&self) -> String {
        let timestamps = match &self.asked {
            StoreRequest::BatchGet(r) => format!("at {}", r.version),
            StoreRequest::Prewrite(r) => format!("of {}", r.start_version),
            StoreRequest::Commit(r) => format!("of {} at {}", r.start_version, r.commit_version),
            StoreRequest::BatchRollback(r) => format!("of {}", r.start_version),
            StoreRequest::CheckTxnStatus(r) => format!(
                "lock_ts {}, caller_start_ts {}, current_ts {}",
                r.lock_ts, r.caller_start_ts, r.current_ts
            ),
            StoreRequest::ResolveLock(r) => format!("{} -> {}", r.start_version, r.commit_version),
        };
        format!("{}, {timestamps}", self.show())
    }
}

impl Brief for Outcome {
    fn brief(&self) -> String {
        let Outcome::Read(found) = self else { return format!("{self:?}") };
        let pairs = found.iter().map(|(key, value)| match value {
            Some(value) => format!("{}={}", text(key), show(value)),
            None => format!("{} is absent", text(key)),
        });
        format!("Read({})", pairs.collect::<Vec<_>>().join(", "))
    }
}
