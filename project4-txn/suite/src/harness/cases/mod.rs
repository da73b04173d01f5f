//! Checks the contracts of stages 4A to 4C on every small case; see [`sim::contract`].
//!
//! A [`Case`] is the content of a store and one request. The store gets the rows, then the request,
//! and then the same request again if the first one has changed anything. Each [`Call`] goes to all
//! checks of the test. They see the store before and after it as a [`Model`], so a rollback is a
//! rollback to them, whether it has its own record or is a flag of a commit.
//!
//! - [`keys`] has the dimensions of a key's state, which most tests share.
//! - [`choices`] combines the dimensions, and simplifies a case that fails.
//!
//! The cases do not depend on the seed. All cases of a test run in one subject.

mod choices;
pub(crate) mod keys;

use proto::kvrpcpb::LockInfo;
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::model::{Key, Model};
use crate::harness::rows::{Kind, Lock, Row};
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
    pub fn key(&self) -> (&Key, &Key) {
        (self.before.at(keys::KEY), self.after.at(keys::KEY))
    }

    pub fn changes_nothing(&self) -> bool {
        self.changes_only(&[] as &[&[u8]])
    }

    pub fn changes_only(&self, named: &[impl AsRef<[u8]>]) -> bool {
        let is_named = |name: &[u8]| named.iter().any(|key| key.as_ref() == name);
        let mut names = self.before.names().chain(self.after.names());
        names.all(|name| is_named(name) || self.before.at(name) == self.after.at(name))
    }

    /// Returns whether all of these keys keep a rule, or `None` if it applies to none. The rule
    /// gets a key's name, and its state before and after the call.
    pub fn all_keys(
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

/// Runs the cases of all groups, and applies the checks to each call.
///
/// # Errors
/// The sentence that the simplest failing case breaks, or one that never applied.
pub(crate) fn check_all<Q: Responds<Response: Brief>>(
    run: &mut World,
    checks: &[Check<Call<Q>>],
    groups: &[Group<Case<Q>>],
) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mut checks = Checks::new(checks);
    let count = try_all(groups, &mut |case| check_case(&mut store, &mut checks, case))?;
    checks.finish(count)
}

/// Runs one case in a store, whatever that has held before.
///
/// # Errors
/// The first sentence that a call breaks.
pub(crate) fn check_case<Q: Responds<Response: Brief>>(
    store: &mut Store,
    checks: &mut Checks<Call<Q>>,
    Case { mut before, mut request, has_regions }: Case<Q>,
) -> Outcome {
    let is_read = matches!(Q::METHOD, "KvGet" | "KvScan");
    store.reload(&before.rows())?;
    if has_regions {
        store.become_replica()?;
    }
    for _ in 0..2 {
        let response = store.call(&request).inspect_err(|_| store.show_before(before.rows()))?;
        let after = if is_read { Model::default() } else { Model::of(store.rows()?) };
        let call = Call { before, request, response, after };
        let result = || {
            let answer = call.response.brief();
            if is_read {
                answer
            } else {
                format!("{answer}; {}", show_change(&call.before, &call.after))
            }
        };
        checks.judge(&call, result).inspect_err(|_| store.show_before(call.before.rows()))?;
        if is_read || call.changes_nothing() {
            break;
        }
        (before, request) = (call.after, call.request);
    }
    Ok(())
}

/// Returns the text form of the rows after a call.
pub(crate) fn show_change(before: &Model, after: &Model) -> String {
    let (old, rows) = (before.rows(), after.rows());
    if old == rows {
        return "no row has changed".into();
    }
    // Only these tests look at the mark of a rollback, so the usual text form leaves it out.
    let show = |row: &Row| match row {
        Row::Write(_, _, write) if write.kind == Kind::Rollback && !old.contains(row) => {
            let mark = if write.value.is_some() { "protected" } else { "not protected" };
            format!("{}, {mark}", row.show())
        }
        _ => row.show(),
    };
    match rows.iter().map(show).collect::<Vec<_>>().join(" | ").as_str() {
        "" => "the store is empty".into(),
        rows => format!("the store holds {rows}"),
    }
}
