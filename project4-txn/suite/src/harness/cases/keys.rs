//! The dimensions of a key's state: its records and its lock.
//!
//! The commands of a case belong to transaction 20, which commits at 30. Other transactions have
//! used the key before it, at the same time, and after it:
//!
//! ```text
//!   5..8    10..15    17..20    18..25    28..30    40..45       their commits
//!                         20 ................ 30                 the transaction of the case
//! ```

use super::Choices;
use crate::harness::model::Key;
use crate::harness::rows::{Kind, Lock, Ts};
use crate::harness::world::TTL;

/// The start timestamp of the transaction that a case is about.
pub(crate) const START: Ts = 20;
/// Its commit timestamp.
pub(crate) const COMMIT: Ts = 30;

/// The key that a case is about.
pub(crate) const KEY: &[u8] = b"k";
/// The key that follows [`KEY`].
pub(crate) const NEIGHBOUR: &[u8] = b"k\0";
/// A primary in another region.
pub(crate) const ELSEWHERE: &[u8] = b"p";

/// The length of the longest value that is stored in a lock or a record, in bytes.
pub(crate) const SHORT_VALUE_MAX: usize = 255;

/// A transaction's operation on a key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    Put,
    LongPut,
    EmptyPut,
    Delete,
    Lock,
    /// Only in a lock.
    Pessimistic,
}

use Intent::{Delete, EmptyPut, LongPut, Pessimistic, Put};

/// Each kind of lock.
pub(crate) const LOCKS: [Intent; 6] = [Put, LongPut, EmptyPut, Delete, Intent::Lock, Pessimistic];
/// No commit, or one of each kind.
pub(crate) const ANY_COMMIT: [Option<Intent>; 5] =
    [None, Some(Put), Some(LongPut), Some(Delete), Some(Intent::Lock)];
/// No lock, or that of one of two older transactions or of a younger one.
pub(crate) const OTHERS: [Option<Ts>; 4] = [None, Some(12), Some(START - 1), Some(60)];

impl Key {
    /// Adds a lock whose primary is [`KEY`]. Only a pessimistic transaction can have locked the key
    /// after a commit that is newer than its start, so such a lock has a `for_update_ts`.
    pub(crate) fn add_lock(&mut self, start: Ts, intent: Intent) -> &mut Lock {
        let (kind, value) = match intent {
            Put => (Kind::Put, Some(format!("v{start}").into_bytes())),
            LongPut => (Kind::Put, None),
            EmptyPut => (Kind::Put, Some(Vec::new())),
            Delete => (Kind::Delete, None),
            Intent::Lock => (Kind::Lock, None),
            Pessimistic => (Kind::Pessimistic, None),
        };
        if intent == LongPut {
            let mut long = format!("v{start}").into_bytes();
            long.resize(SHORT_VALUE_MAX + 1, b'.');
            self.values.insert(start, long);
        }
        let newest = self.commits.keys().copied().fold(start, Ts::max);
        let for_update = if intent == Pessimistic || newest > start { newest } else { 0 };
        self.lock.insert(Lock { value, for_update, ..Lock::new(kind, KEY, start, TTL) })
    }

    /// Adds a commit, if there is an `intent`. Call this before the key gets its lock.
    pub(crate) fn add_commit(&mut self, (start, commit): (Ts, Ts), intent: Option<Intent>) {
        if let Some(intent) = intent {
            self.add_lock(start, intent);
            self.commit(start, commit);
        }
    }

    /// Adds a rollback, which is a flag if there is a commit at its timestamp.
    pub(crate) fn add_rollback(&mut self, start: Ts, is_protected: bool) {
        self.dead.insert(start);
        if is_protected && !self.commits.contains_key(&start) {
            self.protected.insert(start);
        }
    }
}

/// Makes a prewritten lock that of an async commit.
pub(crate) fn make_async(lock: &mut Lock) {
    if lock.kind != Kind::Pessimistic {
        lock.secondaries = Some(Vec::new());
        lock.min_commit = lock.min_commit.max(lock.start.max(lock.for_update) + 1);
    }
}

/// Adds rollbacks that have happened under the key's lock. Each leaves a record and a note. Only an
/// async commit can meet a rollback at [`COMMIT`], and it always finds both.
pub(crate) fn add_noted_rollbacks(key: &mut Key, starts: &[Ts]) {
    let Some(lock) = &mut key.lock else { return };
    lock.rollbacks = starts.to_vec();
    key.dead.extend(starts);
    if key.dead.contains(&COMMIT) {
        make_async(lock);
        if !starts.contains(&COMMIT) {
            lock.rollbacks.push(COMMIT);
        }
    }
}

/// Returns a key with commits in the snapshot of [`START`], and rollbacks of other transactions.
pub(crate) fn earlier_records(choices: &mut Choices) -> Key {
    let mut key = Key::default();
    key.add_commit((5, 8), choices.of(&[None, Some(LongPut)]));
    key.add_commit(choices.of(&[(10, 15), (17, START)]), choices.of(&ANY_COMMIT));
    key.dead.extend(choices.of::<&[Ts]>(&[&[], &[16], &[COMMIT], &[15, 22, 45]]));
    key
}

/// Returns a key with records of other transactions before and after [`START`].
pub(crate) fn other_records(choices: &mut Choices) -> Key {
    let mut key = earlier_records(choices);
    let times = choices.of(&[(40, 45), (18, 25), (28, COMMIT)]);
    key.add_commit(times, choices.of(&[None, Some(Put), Some(Delete), Some(Intent::Lock)]));
    key
}

/// Returns a key on which [`START`] has committed or was rolled back, among other records.
pub(crate) fn own_record(choices: &mut Choices) -> Key {
    let mut key = other_records(choices);
    let is_protected = choices.flag();
    match choices.of(&ANY_COMMIT) {
        None => key.add_rollback(START, is_protected),
        intent => key.add_commit((START, COMMIT), intent),
    }
    key
}

/// Returns a key that [`START`] has locked, and on which it can commit at [`COMMIT`].
pub(crate) fn own_lock(choices: &mut Choices) -> Key {
    let mut key = earlier_records(choices);
    key.add_commit((18, 25), choices.of(&[None, Some(Put)]));
    key.lock = Some(any_lock(choices, &mut key, START));
    key
}

/// Adds the lock of one of these transactions to a key, or none for a `None`.
pub(crate) fn with_lock(choices: &mut Choices, key: Key, owners: &[Option<Ts>]) -> Key {
    let (owner, mut locked) = (choices.of(owners), key.clone());
    locked.lock = Some(any_lock(choices, &mut locked, owner.unwrap_or(START)));
    if owner.is_some() { locked } else { key }
}

/// Returns a lock of any kind, and adds its long value to the key.
fn any_lock(choices: &mut Choices, key: &mut Key, start: Ts) -> Lock {
    let mut lock = key.add_lock(start, choices.of(&LOCKS)).clone();
    lock.primary = choices.of(&[KEY, ELSEWHERE]).to_vec();
    if choices.flag() {
        lock.for_update = lock.for_update.max(start);
    }
    if choices.flag() {
        make_async(&mut lock);
    }
    lock
}

/// Returns one of the states that [`START`] can find on a key, for requests with several keys.
pub(crate) fn any_state(choices: &mut Choices) -> Key {
    #[derive(Clone, Copy)]
    enum State {
        Absent,
        Locked(Ts, Intent),
        Committed(Ts, Ts),
        RolledBack,
    }
    let mut key = Key::default();
    match choices.of(&[
        State::Locked(START, Put),
        State::Absent,
        State::Locked(START, LongPut),
        State::Locked(START, Pessimistic),
        State::Committed(START, COMMIT),
        State::RolledBack,
        State::Locked(12, LongPut),
        State::Committed(17, START),
    ]) {
        State::Absent => {}
        State::Locked(start, intent) => {
            key.add_lock(start, intent);
        }
        State::Committed(start, commit) => key.add_commit((start, commit), Some(Put)),
        State::RolledBack => key.add_rollback(START, true),
    }
    key
}

/// Returns the keys of a request in a store with [`KEY`] and [`NEIGHBOUR`].
pub(crate) fn named_keys(choices: &mut Choices) -> &'static [&'static [u8]] {
    choices.of::<&[&[u8]]>(&[&[KEY], &[KEY, NEIGHBOUR], &[NEIGHBOUR, KEY], &[KEY, KEY, NEIGHBOUR]])
}
