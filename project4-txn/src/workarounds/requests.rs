//! Recognizes the client that has sent a request, and corrects the request for it.

use proto::kvrpcpb::{
    CheckTxnStatusRequest, CheckTxnStatusResponse, Context, Mutation, Op, PrewriteRequest,
};
use standalone::Storage;
use tonic::Request;

use crate::{Result, TxnApi};

/// The sender of a request. A user agent names only the client's gRPC library.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Client {
    /// The crate `tikv-client` 0.4.0, or the Python package 0.0.4, which wraps an older commit.
    Rust,
    /// A program with another version of tonic: a fork of the Rust client, or our own client. It may
    /// not know `txn_not_found`, like the collector of `tinykv` 0.1.18. It gets no additional lock,
    /// because it may never commit one.
    Tonic,
    /// `tikv-client-java` 3.3.5.
    Java,
    /// Any other client.
    Other,
}

impl Client {
    pub(crate) fn of<T>(request: &Request<T>) -> Client {
        match request.metadata().get("user-agent").and_then(|agent| agent.to_str().ok()) {
            Some(agent) if agent.starts_with("tonic/0.10.") => Client::Rust,
            Some(agent) if agent.starts_with("tonic/") => Client::Tonic,
            Some(agent) if agent.starts_with("grpc-java") => Client::Java,
            _ => Client::Other,
        }
    }

    /// Appends a `Lock` for each `CheckNotExists` of the Rust client. The check itself stays.
    ///
    /// After `insert` and `delete`, a key is only checked, and gets no lock. But this client also
    /// makes it the primary or a secondary, and commits it. Without a lock, that commit fails for all
    /// keys of its request, and a store that finishes an async commit rolls back an acknowledged one.
    ///
    /// Test: `each_short_program_of_the_rust_client_gives_what_a_map_gives`.
    pub(crate) fn lock_checked_keys(self, request: &mut PrewriteRequest) {
        if self != Client::Rust {
            return;
        }
        let lock = |checked: &Mutation| Mutation {
            op: Op::Lock.into(),
            key: checked.key.clone(),
            ..Default::default()
        };
        let checked = request.mutations.iter().filter(|m| m.op() == Op::CheckNotExists);
        let locks: Vec<Mutation> = checked.map(lock).collect();
        request.mutations.extend(locks);
    }

    /// Removes the store's id from a context of the Java client, so that it is not compared.
    ///
    /// In KvScan, KvResolveLock and KVPessimisticRollback, this client looks up the new leader, but
    /// keeps its connection to the old one. Only `not_leader` replaces that connection. After
    /// `store_not_match`, it repeats the call there until it gives up. The region, its epoch and
    /// the leadership are still checked, so a wrong store never serves the call.
    ///
    /// Test: `the_java_client_follows_each_change`.
    pub(crate) fn accept_any_store(self, context: Option<&mut Context>) {
        if self == Client::Java
            && let Some(peer) = context.and_then(|context| context.peer.as_mut())
        {
            peer.store_id = 0;
        }
    }

    /// Returns the status of a transaction, in a form that this client can handle.
    pub(crate) async fn check_txn_status<S: Storage>(
        self,
        txn: TxnApi<S>,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        match self {
            Client::Rust | Client::Tonic => txn.check_txn_status_with_grace(request).await,
            Client::Java | Client::Other => txn.check_txn_status_as_tikv(request).await,
        }
    }
}
