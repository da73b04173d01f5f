//! Checks the contracts of stages 4A to 4C on every small case; see [`sim::contract`].
//!
//! A [`Case`] is the content of a store and one request. The store gets the rows, then the request,
//! and then the same request again if the first one has changed anything. Each [`Call`] goes to all
//! checks of the test. They see the store before and after it as a [`Model`], so a rollback is a
//! rollback to them, whether it has its own record or is a flag of a commit.
//!
//! A failure quotes the first check that is broken. So a check tests only its own sentence, and the
//! plain rule comes before its details. The failure also shows one [`Expected`] result, which judges
//! nothing, because a contract may leave choices.
//!
//! - [`keys`] has the dimensions of a key's state, which most tests share.
//! - [`choices`] combines the dimensions, and simplifies a case that fails.
//!
//! The cases do not depend on the seed. All cases of a test run in one subject.

mod choices;
pub(crate) mod keys;

use proto::kvrpcpb::{CommitTsExpired, KeyError, LockInfo};
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::model::{Key, Model};
use crate::harness::rows::{Kind, Lock, Row, Ts, text};
use crate::harness::world::{Brief, Responds, Store, World};

pub(crate) use choices::{Choices, Group, try_all};

/// The content of a store, and a request to it.
pub(crate) struct Case<Q> {
    pub before: Model,
    pub request: Q,
    /// True if each key is in a region of its own. The request then needs a context.
    pub has_regions: bool,
}

impl<Q> Case<Q> {
    /// Creates a case in which only [`keys::KEY`] has rows.
    pub fn new(key: Key, request: Q) -> Self {
        Case { before: Model::default().with(keys::KEY, key), request, has_regions: false }
    }

    /// Adds another key.
    pub fn with(self, name: &[u8], key: Key) -> Self {
        Case { before: self.before.with(name, key), ..self }
    }
}

/// A request and its response, with the store before and after it.
pub(crate) struct Call<Q: Responds> {
    pub before: Model,
    pub request: Q,
    pub response: Q::Response,
    /// Empty after a read.
    pub after: Model,
}

impl<Q: Responds> Call<Q> {
    /// Returns the state of [`keys::KEY`] before and after the call.
    pub(crate) fn key(&self) -> (&Key, &Key) {
        (self.before.at(keys::KEY), self.after.at(keys::KEY))
    }

    pub(crate) fn changes_nothing(&self) -> bool {
        self.changes_only(&[] as &[&[u8]])
    }

    pub(crate) fn changes_only(&self, named: &[impl AsRef<[u8]>]) -> bool {
        let is_named = |name: &[u8]| named.iter().any(|key| key.as_ref() == name);
        let mut names = self.before.names().chain(self.after.names());
        names.all(|name| is_named(name) || self.before.at(name) == self.after.at(name))
    }

    /// Returns whether all of these keys keep a rule, or `None` if it applies to none. The rule
    /// gets a key's name, and its state before and after the call.
    pub(crate) fn all_keys(
        &self,
        names: &[impl AsRef<[u8]>],
        rule: impl Fn(&[u8], &Key, &Key) -> Option<bool>,
    ) -> Option<bool> {
        let judge = |name: &[u8]| rule(name, self.before.at(name), self.after.at(name));
        names.iter().filter_map(|name| judge(name.as_ref())).reduce(|all, next| all && next)
    }
}

/// Returns true if a client learns from `info` what it needs to resolve this lock of `key`.
pub(crate) fn describes(info: &LockInfo, key: &[u8], lock: &Lock) -> bool {
    let is_owner = info.lock_version == lock.start && info.primary_lock == lock.primary;
    let is_async = lock.secondaries.is_some();
    info.key == key && is_owner && info.lock_ttl == lock.ttl && info.use_async_commit == is_async
}

/// Returns what a client needs to resolve this lock of `key`.
pub(crate) fn lock_info(key: &[u8], lock: &Lock) -> LockInfo {
    LockInfo {
        key: key.to_vec().into(),
        lock_version: lock.start,
        primary_lock: lock.primary.clone().into(),
        lock_ttl: lock.ttl,
        use_async_commit: lock.secondaries.is_some(),
        ..Default::default()
    }
}

/// Returns the error for a request that meets this lock of `key`.
pub(crate) fn locked_error(key: &[u8], lock: &Lock) -> KeyError {
    KeyError { locked: Some(lock_info(key, lock)), ..Default::default() }
}

/// Returns the error for a commit at `at`, which is below the `min_commit_ts` of the key's lock.
pub(crate) fn commit_ts_expired(name: &[u8], key: &Key, at: Ts) -> KeyError {
    let expired = key.lock.as_ref().map(|lock| CommitTsExpired {
        start_ts: lock.start,
        attempted_commit_ts: at,
        key: name.to_vec().into(),
        min_commit_ts: lock.min_commit,
    });
    KeyError { commit_ts_expired: expired, ..Default::default() }
}

/// A response that keeps a contract, and the store after it.
pub(crate) type Expected<Q> = (<Q as Responds>::Response, Model);

/// The checks of one test, and the function that computes a result which keeps them.
pub(crate) struct Contract<'c, Q: Responds> {
    sentences: &'c [Check<Call<Q>>],
    checks: Checks<'c, Call<Q>>,
    /// It reads only the request of a call, and the store before it.
    expected: fn(&Call<Q>) -> Expected<Q>,
}

impl<'c, Q: Responds<Response: Brief>> Contract<'c, Q> {
    pub fn new(sentences: &'c [Check<Call<Q>>], expected: fn(&Call<Q>) -> Expected<Q>) -> Self {
        Contract { sentences, checks: Checks::new(sentences), expected }
    }

    /// Runs one case in a store, whatever that has held before.
    ///
    /// # Errors
    /// The first sentence that a call breaks.
    pub fn check(&mut self, store: &mut Store, case: Case<Q>) -> Outcome {
        let Case { mut before, mut request, has_regions } = case;
        let is_read = matches!(Q::METHOD, "KvGet" | "KvScan");
        store.reload(&before.rows())?;
        if has_regions {
            store.become_replica()?;
        }
        for is_repeated in [false, true] {
            let response =
                store.call(&request).inspect_err(|_| store.show_before(before.rows()))?;
            let after = if is_read { Model::default() } else { Model::of(store.rows()?) };
            let call = Call { before, request, response, after };
            if !is_repeated {
                self.assert_expected_is_right(&call);
            }
            let result = || {
                let answer = call.response.brief();
                if is_read {
                    answer
                } else {
                    format!("{answer}; {}", show_change(&call.before, &call.after))
                }
            };
            if let Err(failure) = self.checks.judge(&call, result) {
                store.show_before(call.before.rows());
                store.show_expected(self.describe_expected(&call, is_read));
                return Err(failure);
            }
            if is_read || call.changes_nothing() {
                break;
            }
            (before, request) = (call.after, call.request);
        }
        Ok(())
    }

    /// Ends a test that has run this many cases; see [`Checks::finish`].
    pub fn finish(self, cases: usize) -> Outcome {
        self.checks.finish(cases)
    }

    /// The first call of a case does not depend on the student's code, so only an author can see
    /// this panic.
    fn assert_expected_is_right(&self, call: &Call<Q>) {
        let (response, after) = (self.expected)(call);
        let right =
            Call { before: call.before.clone(), request: call.request.clone(), response, after };
        let verdict = Checks::new(self.sentences).judge(&right, || right.response.brief());
        assert!(verdict.is_ok(), "the expected result of {:?} is wrong: {verdict:?}", call.request);
    }

    fn describe_expected(&self, call: &Call<Q>, is_read: bool) -> String {
        let (response, after) = (self.expected)(call);
        let mut parts = vec![response.brief()];
        let old = call.before.rows();
        for name in after.names().filter(|name| after.at(name) != call.before.at(name)) {
            let rows = show_new_rows(&old, &after.at(name).rows(name));
            parts.push(format!("{} then has {rows}", text(name)));
        }
        if parts.len() == 1 && !is_read {
            parts.push("no row changes".into());
        }
        parts.join("; ")
    }
}

/// Runs the cases of all groups, and applies the checks to each call.
///
/// # Errors
/// The sentence that the simplest failing case breaks, or one that never applied.
pub(crate) fn check_all<Q: Responds<Response: Brief>>(
    run: &mut World,
    mut contract: Contract<Q>,
    groups: &[Group<Case<Q>>],
) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let count = try_all(groups, &mut |case| contract.check(&mut store, case))?;
    contract.finish(count)
}

/// Returns the text form of the rows after a call.
pub(crate) fn show_change(before: &Model, after: &Model) -> String {
    let (old, rows) = (before.rows(), after.rows());
    if old == rows {
        "no row has changed".into()
    } else {
        format!("the store holds {}", show_new_rows(&old, &rows))
    }
}

/// Only these tests look at the mark of a rollback, so the usual text form leaves it out. This one
/// has it, unless the record is among the `old` rows.
fn show_new_rows(old: &[Row], rows: &[Row]) -> String {
    let show = |row: &Row| match row {
        Row::Write(_, _, write) if write.kind == Kind::Rollback && !old.contains(row) => {
            let mark = if write.value.is_some() { "protected" } else { "not protected" };
            format!("{}, {mark}", row.show())
        }
        _ => row.show(),
    };
    if rows.is_empty() {
        return "no rows".into();
    }
    rows.iter().map(show).collect::<Vec<_>>().join(" | ")
}
