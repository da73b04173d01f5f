//! The programs that call a store, and the way of their calls to its handlers.

use prost::Message;
use serde_bytes::ByteBuf;
use standalone::Storage;
use txn::api::respond;
use txn::{Caller, Handlers, TxnApi, Workarounds};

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
    /// A store that asks about a transaction, or deletes a range.
    Store,
}

impl Sender {
    pub const CLIENTS: [Sender; 4] = [Sender::Go, Sender::OldGo, Sender::Rust, Sender::Own];

    /// Returns what a server makes of this sender's user agent.
    fn caller(self) -> Caller {
        match self {
            Sender::Go | Sender::OldGo => Caller::Other,
            Sender::Rust => Caller::Rust,
            Sender::Own => Caller::Own,
            Sender::Store => Caller::Store,
        }
    }
}

/// The handlers of a store, as a server has them.
pub(crate) struct Server<S = Tricky> {
    pub api: TxnApi<S>,
    pub workarounds: Workarounds,
}

impl<S> Clone for Server<S> {
    fn clone(&self) -> Self {
        Server { api: self.api.clone(), workarounds: self.workarounds.clone() }
    }
}

impl<S: Storage> Server<S> {
    pub fn handlers(&self, caller: Caller) -> Handlers<S> {
        self.workarounds.handlers(self.api.clone(), caller)
    }

    /// Decodes a request, runs its handler, and encodes the response.
    pub async fn handle(
        &self,
        sender: Sender,
        method: &str,
        request: &[u8],
    ) -> standalone::Result<ByteBuf> {
        macro_rules! run {
            ($handler:ident) => {{
                let request = Message::decode(request).expect("a client has encoded it");
                let answer = self.handlers(sender.caller()).$handler(request).await;
                Ok(respond(answer)?.encode_to_vec().into())
            }};
        }
        match method {
            "KvPrewrite" => run!(kv_prewrite),
            "KvCommit" => run!(kv_commit),
            "KvPessimisticLock" => run!(kv_pessimistic_lock),
            "KVPessimisticRollback" => run!(kv_pessimistic_rollback),
            "KvBatchRollback" => run!(kv_batch_rollback),
            "KvCheckTxnStatus" => run!(kv_check_txn_status),
            "KvCheckSecondaryLocks" => run!(kv_check_secondary_locks),
            "KvResolveLock" => run!(kv_resolve_lock),
            "KvDeleteRange" => run!(kv_delete_range),
            _ => call(&self.api, method, request).await,
        }
    }
}
