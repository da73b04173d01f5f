//! The calls that the clients make, and their text form in a failure.

use proto::errorpb;
use proto::kvrpcpb::{self as pb, KeyError, Mutation};
use txn_suite::harness::rows::text;
use txn_suite::harness::world::{Responds, show_error};

use crate::net::Net;

/// A request that the network can deliver and describe.
pub(crate) trait Rpc: Responds<Response: Send + Sync> + 'static {
    fn context(&mut self) -> &mut pb::Context;
    fn region_error(response: &Self::Response) -> Option<&errorpb::Error>;
    /// Returns the start timestamps of the transactions that the request is about.
    fn txns(&self) -> Vec<u64>;
    fn text(&self) -> String;
    fn answer_text(response: &Self::Response) -> String;
    /// Records that the request has reached its store, if a rule needs to know.
    fn arrives(&self, _net: &Net) {}
}

macro_rules! rpcs {
    ($($request:ident.$txn:ident $(or $infos:ident)?: |$q:ident| $text:expr, |$r:ident| $answer:expr;)+) => {
        $(impl Rpc for pb::$request {
            fn context(&mut self) -> &mut pb::Context {
                self.context.get_or_insert_default()
            }

            fn region_error(response: &Self::Response) -> Option<&errorpb::Error> {
                response.region_error.as_ref()
            }

            fn txns(&self) -> Vec<u64> {
                $(if !self.$infos.is_empty() {
                    return self.$infos.iter().map(|info| info.txn).collect();
                })?
                vec![self.$txn]
            }

            fn text(&self) -> String {
                let $q = self;
                $text
            }

            fn answer_text($r: &Self::Response) -> String {
                $answer
            }
        })+
    };
}

rpcs! {
    GetRequest.version:
        |q| format!("get {}", key(&q.key)),
        |r| answer(&r.error, &[]);
    ScanLockRequest.max_version:
        |q| format!("list the locks up to {}", q.max_version),
        |r| answer(&r.error, &[("locks:", r.locks.len() as u64)]);
    BatchGetRequest.version:
        |q| format!("get {}", keys(&q.keys)),
        |r| answer(r.pairs.iter().flat_map(|pair| &pair.error).chain(&r.error), &[]);
    PessimisticLockRequest.start_version:
        |q| format!(
            "{} at {}, primary {}",
            mutations(&q.mutations),
            q.for_update_ts,
            key(&q.primary_lock),
        ),
        |r| answer(&r.errors, &[]);
    PrewriteRequest.start_version:
        |q| format!(
            "prewrite {}, primary {}{}{}{}",
            mutations(&q.mutations),
            key(&q.primary_lock),
            if q.use_async_commit { ", async" } else { "" },
            if q.try_one_pc { ", one phase" } else { "" },
            numbers(&[("ttl", q.lock_ttl), ("max_commit_ts", q.max_commit_ts)]),
        ),
        |r| answer(
            &r.errors,
            &[("min_commit_ts", r.min_commit_ts), ("committed at", r.one_pc_commit_ts)],
        );
    CommitRequest.start_version:
        |q| format!("commit {} at {}", keys(&q.keys), q.commit_version),
        |r| answer(&r.error, &[("committed at", r.commit_version)]);
    BatchRollbackRequest.start_version:
        |q| format!("roll back {}", keys(&q.keys)),
        |r| answer(&r.error, &[]);
    PessimisticRollbackRequest.start_version:
        |q| format!("release the pessimistic locks of {}", keys(&q.keys)),
        |r| answer(&r.errors, &[]);
    CheckTxnStatusRequest.lock_ts:
        |q| format!(
            "check the status at {}{}{}",
            key(&q.primary_key),
            if q.rollback_if_not_exist { ", rollback_if_not_exist" } else { "" },
            if q.force_sync_commit { ", force_sync_commit" } else { "" },
        ),
        |r| format!(
            "{}, {:?}",
            answer(&r.error, &[("ttl", r.lock_ttl), ("committed at", r.commit_version)]),
            r.action(),
        );
    CheckSecondaryLocksRequest.start_version:
        |q| format!("check the secondaries {}", keys(&q.keys)),
        |r| answer(&r.error, &[("locks:", r.locks.len() as u64), ("committed at", r.commit_ts)]);
    ResolveLockRequest.start_version or txn_infos:
        |q| format!("resolve {} at {}", keys(&q.keys), outcomes(q)),
        |r| answer(&r.error, &[]);
}

/// A deletion is about no transaction, so the history lists it under 0.
impl Rpc for pb::DeleteRangeRequest {
    fn context(&mut self) -> &mut pb::Context {
        self.context.get_or_insert_default()
    }

    fn region_error(response: &Self::Response) -> Option<&errorpb::Error> {
        response.region_error.as_ref()
    }

    fn txns(&self) -> Vec<u64> {
        vec![0]
    }

    fn text(&self) -> String {
        format!("delete from {} to {}", key(&self.start_key), key(&self.end_key))
    }

    fn answer_text(response: &Self::Response) -> String {
        if response.error.is_empty() { "ok".into() } else { response.error.clone() }
    }

    fn arrives(&self, net: &Net) {
        let sent_at = self.context.as_ref().map(|context| context.task_id).filter(|at| *at > 0);
        let at = sent_at.unwrap_or_else(|| net.timestamp());
        let range = self.start_key.to_vec()..self.end_key.to_vec();
        net.state().history.deletions.arrivals.push((range, at));
    }
}

/// Returns the text form of a key. A long key is cut short.
pub(crate) fn key(key: &[u8]) -> String {
    if key.len() > 8 { format!("{}...({} bytes)", text(&key[..4]), key.len()) } else { text(key) }
}

fn keys(keys: &[impl AsRef<[u8]>]) -> String {
    let keys: Vec<String> = keys.iter().map(|one| key(one.as_ref())).collect();
    if keys.is_empty() { "the whole region".into() } else { keys.join(" ") }
}

fn mutations(mutations: &[Mutation]) -> String {
    let one = |mutation: &Mutation| format!("{:?} {}", mutation.op(), key(&mutation.key));
    mutations.iter().map(one).collect::<Vec<_>>().join(" and ")
}

fn outcomes(request: &pb::ResolveLockRequest) -> String {
    if request.txn_infos.is_empty() {
        return request.commit_version.to_string();
    }
    let one = |info: &pb::TxnInfo| format!("{} for {}", info.status, info.txn);
    request.txn_infos.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// Lists the numbers that are not zero, each after a comma.
fn numbers(numbers: &[(&str, u64)]) -> String {
    let set = numbers.iter().filter(|(_, number)| *number > 0);
    set.map(|(name, number)| format!(", {name} {number}")).collect::<Vec<_>>().concat()
}

fn answer<'e>(errors: impl IntoIterator<Item = &'e KeyError>, fields: &[(&str, u64)]) -> String {
    match errors.into_iter().next() {
        None => format!("ok{}", numbers(fields)),
        error => show_error(error),
    }
}
