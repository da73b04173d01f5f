//! The programs that call a store, and the handlers that a server chooses for each of them.

use prost::Message;
use serde_bytes::ByteBuf;
use txn::TxnApi;
use txn::api::respond;

use crate::project4::subject::call;
use crate::project4::tricky::Tricky;

/// The sender of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sender {
    /// The later Go client.
    Go,
    /// The Go client 2.0.7.
    OldGo,
    /// The Rust client 0.4.0.
    Rust,
    /// The coordinator of stage 4D, without additions.
    Own,
    /// A store that asks about a transaction.
    Store,
}

impl Sender {
    pub const CLIENTS: [Sender; 4] = [Sender::Go, Sender::OldGo, Sender::Rust, Sender::Own];

    /// Runs the handler that a server runs for this sender. Our own client has the user agent of
    /// the Rust client. The servers' own choice needs gRPC, so these tests cannot call it.
    pub async fn handle(
        self,
        api: &TxnApi<Tricky>,
        method: &str,
        request: &[u8],
    ) -> standalone::Result<ByteBuf> {
        use Sender::{Go, OldGo, Own, Rust};
        macro_rules! run {
            ($handler:ident) => {{
                let request = Message::decode(request).expect("a client has encoded it");
                Ok(respond(api.$handler(request).await)?.encode_to_vec().into())
            }};
        }
        match (method, self) {
            ("KvPrewrite", _) => run!(prewrite_as_tikv),
            ("KvResolveLock", _) => run!(resolve_lock_by_primary),
            ("KvCheckTxnStatus", Rust | Own) => run!(check_txn_status_with_grace),
            ("KvCheckTxnStatus", _) => run!(check_txn_status_as_tikv),
            ("KvBatchRollback", Rust | Own) => run!(batch_rollback_primary_first),
            ("KVPessimisticRollback", Go | OldGo) => run!(pessimistic_rollback_with_records),
            ("KvCheckSecondaryLocks", Go | OldGo) => run!(check_secondary_locks_by_primary),
            _ => call(api, method, request).await,
        }
    }
}
