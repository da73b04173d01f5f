//! A reader's answer depends on the kinds and timestamps of up to three records, on the key's lock,
//! on its neighbours, and on the timestamp of the question.

use serde_bytes::ByteBuf;
use sim::contract::{Check, Checks};
use sim::disk::UNREADABLE;
use sim::failure::Outcome;

use crate::harness::cases::keys::{Intent, KEY, LOCKS, NEIGHBOUR, OTHERS, with_lock};
use crate::harness::cases::{Choices, Group, try_all};
use crate::harness::model::{Key, Model};
use crate::harness::protocol::{Change, Fact, Question, Trouble, Txn};
use crate::harness::rows::{Kind, Row, Ts, show_fact};
use crate::harness::world::{Store, World};
use crate::stage4a::read::record;

holes::graded_tests!(Txn);

/// The content of a store, and a question about [`KEY`].
struct Case {
    before: Model,
    question: Question,
    /// The index of a row among all rows, and the bytes that the disk has in its place.
    damage: Option<(usize, &'static [u8])>,
}

struct Call {
    case: Case,
    answer: Result<Fact, Trouble>,
}

impl Call {
    fn key(&self) -> &Key {
        self.case.before.at(KEY)
    }

    /// Returns the answer that the intact rows give.
    fn right(&self) -> Fact {
        let key = self.key();
        let bytes = |bytes: Vec<u8>| Fact::Bytes(ByteBuf::from(bytes));
        let at = |ts: Option<Ts>| Some(record(ts?, &key.record(ts?)?));
        let found = match self.case.question {
            Question::Lock => key.lock.as_ref().map(|lock| bytes(lock.bytes())),
            Question::SeekWrite(ts) => {
                at(key.commits.keys().chain(&key.dead).copied().filter(|at| *at <= ts).max())
            }
            Question::SeekChange(ts) => at(key.change(ts)),
            Question::Value(ts) => key.value(ts).map(|value| bytes(value.to_vec())),
            Question::Record(start) if key.dead.contains(&start) => Some(Fact::RolledBack),
            Question::Record(start) => at(key.own_commit(start)),
            Question::NewestCommit => at(key.commits.keys().copied().max()),
        };
        found.unwrap_or(Fact::Nothing)
    }

    /// Returns whether the answer is right, if the rows are intact and the sentence `applies`.
    fn is_right_if(&self, applies: bool) -> Option<bool> {
        (applies && self.case.damage.is_none()).then(|| self.answer == Ok(self.right()))
    }

    /// Returns whether a damaged row causes an error or has no effect. A reader need not read it.
    fn reports_damage(&self) -> Option<bool> {
        self.case.damage?;
        Some(self.answer.as_ref().map_or(true, |fact| *fact == self.right()))
    }

    /// Returns true if the question is for a value, and finds a put whose long value is lost.
    fn misses_value(&self) -> bool {
        let Question::Value(ts) = self.case.question else { return false };
        let key = self.key();
        let is_put = key.change(ts).is_some_and(|at| key.commits[&at].kind == Kind::Put);
        is_put && key.value(ts).is_none()
    }
}

const ERRORS: &str =
    "All methods here return the errors of the storage, and `Corrupt` for damaged records.";

const SEEKS: [Check<Call>; 3] = [
    Check::new(
        "4A.seek_write",
        "Returns the lock of `key`, whichever transaction holds it.",
        |call| call.is_right_if(call.case.question == Question::Lock),
    ),
    Check::new(
        "4A.seek_write",
        "Returns the newest record of `key` with a commit timestamp at or below `ts`, and that \
         timestamp. The record can be of any kind. It is never the record of another key.",
        |call| call.is_right_if(call.case.question != Question::Lock),
    ),
    Check::new("4A.seek_write", ERRORS, Call::reports_damage),
];

const VALUES: [Check<Call>; 4] = [
    Check::new(
        "4A.get_value",
        "Returns the newest `Put` or `Delete` record of `key` at or below `ts`, and its commit \
         timestamp. Records of the kinds `Lock` and `Rollback` do not change the key, so the \
         search continues below them.",
        |call| call.is_right_if(matches!(call.case.question, Question::SeekChange(_))),
    ),
    Check::new("4A.get_value", "`Corrupt`. This includes a missing value.", |call| {
        call.misses_value().then_some(call.answer.is_err())
    }),
    Check::new(
        "4A.get_value",
        "Returns the value of `key` for a reader at `ts`, or `None` if the key is absent or \
         deleted. This method ignores locks",
        |call| {
            call.is_right_if(
                matches!(call.case.question, Question::Value(_)) && !call.misses_value(),
            )
        },
    ),
    Check::new("4A.get_value", ERRORS, Call::reports_damage),
];

const RECORDS: [Check<Call>; 5] = [
    Check::new(
        "4A.find_record",
        "Every record of this transaction but a `Rollback` is a commit, even one of the kind \
         `Lock`.",
        |call| {
            let Question::Record(start) = call.case.question else { return None };
            call.is_right_if(call.key().own_commit(start).is_some())
        },
    ),
    Check::new(
        "4A.find_record",
        "Exactly at `start_ts`, another transaction's commit may carry this transaction's rollback \
         ... On a record at any other timestamp, that flag is about another transaction.",
        |call| {
            let Question::Record(start) = call.case.question else { return None };
            let key = call.key();
            let is_overlapped = |at: &Ts| key.commits.contains_key(at);
            let has_own_record = key.dead.contains(&start) && !is_overlapped(&start);
            call.is_right_if(key.dead.iter().any(is_overlapped) && !has_own_record)
        },
    ),
    Check::new(
        "4A.find_record",
        "Returns the outcome of the transaction `start_ts` on `key`.",
        |call| call.is_right_if(call.case.question != Question::NewestCommit),
    ),
    Check::new(
        "4A.find_record",
        "Returns the newest commit of `key`, of any kind except a rollback, and its commit \
         timestamp.",
        |call| call.is_right_if(call.case.question == Question::NewestCommit),
    ),
    Check::new("4A.find_record", ERRORS, Call::reports_damage),
];

/// The start and the commit timestamps of three transactions, the oldest commit first.
const TIMES: [[(Ts, Ts); 3]; 3] = [
    [(10, 15), (20, 25), (30, 35)],
    // A store that chooses commit timestamps can choose another transaction's start.
    [(10, 11), (11, 12), (12, 13)],
    // Pessimistic transactions can commit in any order.
    [(12, 15), (11, 25), (10, 35)],
];

/// Returns a key with up to three records, and a timestamp at or next to one of theirs.
fn history(choices: &mut Choices) -> (Key, Ts) {
    let mut key = Key::default();
    let (times, is_protected) = (choices.of(&TIMES), choices.flag());
    for (start, commit) in times {
        // A pessimistic lock never commits, so it stands for a rollback here.
        match choices.of(&[&[None][..], &LOCKS.map(Some)].concat()) {
            Some(Intent::Pessimistic) => key.add_rollback(start, is_protected),
            intent => key.add_commit((start, commit), intent),
        }
    }
    let (start, commit) = choices.of(&times);
    // This rollback has a record if nothing was committed here, and is a flag otherwise.
    for (_, late) in choices.of(&[&[][..], &[(start, commit)], &times]) {
        if key.own_commit(*late).is_none() {
            key.add_rollback(*late, is_protected);
        }
    }
    (key, choices.of(&[commit, start, commit - 1, Ts::MAX]))
}

/// Returns a case with any history, and any surroundings that must not matter.
fn intact(choices: &mut Choices, questions: &[fn(Ts) -> Question]) -> Case {
    let (mut key, ts) = history(choices);
    if let Some(start) = choices.of(&[None, Some(9), Some(50)]) {
        key.add_lock(start, Intent::LongPut);
    }
    let mut before = Model::default().with(KEY, key);
    if choices.flag() {
        let mut neighbour = Key::default();
        neighbour.add_commit((ts.min(40), 45), Some(Intent::LongPut));
        neighbour.add_commit((5, 8), Some(Intent::Put));
        neighbour.add_lock(60, Intent::Put);
        before = before.with(b"j", neighbour.clone()).with(NEIGHBOUR, neighbour);
    }
    Case { before, question: choices.of(questions)(ts), damage: None }
}

/// Returns a case in which one row cannot be read or decoded.
fn damaged(choices: &mut Choices, questions: &[fn(Ts) -> Question]) -> Case {
    let (mut key, ts) = history(choices);
    if choices.flag() {
        key.add_lock(50, Intent::Put);
    }
    let before = Model::default().with(KEY, key);
    let (rows, index) = (before.rows(), choices.of::<usize>(&[0, 1, 2, 3]));
    let bytes = choices.of(&[UNREADABLE, b"?"]);
    let damage = index.checked_rem(rows.len()).map(|index| match rows[index] {
        // A value has no format that could be wrong.
        Row::Value(..) => (index, UNREADABLE),
        _ => (index, bytes),
    });
    Case { before, question: choices.of(questions)(ts), damage }
}

/// Returns a case in which the long value of a record is lost.
fn lost_value(choices: &mut Choices) -> Case {
    let (mut key, _) = history(choices);
    key.add_commit((40, 45), Some(Intent::LongPut));
    key.values.remove(&40);
    key.dead.extend(choices.of(&[None, Some(45), Some(50)]));
    let question = Question::Value(choices.of(&[45, Ts::MAX]));
    Case { before: Model::default().with(KEY, key), question, damage: None }
}

/// Returns a question for a lock of any kind, on a key that may have records.
fn any_lock(choices: &mut Choices) -> Case {
    let mut key = Key::default();
    key.add_commit((20, 25), choices.of(&[None, Some(Intent::Put)]));
    let key = with_lock(choices, key, &OTHERS);
    Case { before: Model::default().with(KEY, key), question: Question::Lock, damage: None }
}

fn check_all(run: &mut World, checks: &[Check<Call>], groups: &[Group<Case>]) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mut checks = Checks::new(checks);
    let count = try_all(groups, &mut |case| {
        let rows = case.before.rows();
        let mut on_disk = rows.clone();
        if let Some((index, bytes)) = case.damage
            && let Change::Put(cf, key, _) = rows[index].change()
        {
            on_disk[index] = Row::Strange(cf, key, bytes.to_vec());
        }
        store.reload(&on_disk)?;
        let answer = store.try_ask(KEY, case.question);
        store.show_before(rows);
        let call = Call { case, answer: answer? };
        checks.judge(&call, || show_answer(&call))
    })?;
    checks.finish(count)
}

fn show_answer(call: &Call) -> String {
    let rows = call.case.before.rows();
    let show = |fact: &Fact| show_fact(call.case.question, fact, &rows);
    let seen = match &call.answer {
        Ok(fact) => show(fact),
        Err(trouble) => format!("the error \"{}\"", trouble.text),
    };
    let result = match call.case.damage {
        Some((index, _)) => {
            format!("it returns {seen}, although this row is damaged: {}", rows[index].show())
        }
        None if call.misses_value() => format!("it returns {seen}, not an error"),
        None => format!("it returns {seen}, not {}", show(&call.right())),
    };
    if call.key().protected.is_empty() {
        result
    } else {
        format!("{result}; the rollback records are protected")
    }
}

// graded: 4A after 4A.seek_write, chapter-4a.md#finding-a-record, since 0.1.18
/// `load_lock` and `seek_write` keep their contracts, in every small case.
///
/// The test goes through each kind of lock and up to three records of each kind, with and without
/// neighbours. In some cases, one row is damaged.
///
/// Hint: neither method depends on the kind of a row, or on any other row.
fn every_small_seek_keeps_the_contracts(run: &mut World) -> Outcome {
    const QUESTIONS: [fn(Ts) -> Question; 2] = [Question::SeekWrite, |_| Question::Lock];
    let groups = [
        Group::Pairs(any_lock),
        Group::Pairs(|choices| intact(choices, &QUESTIONS)),
        Group::Triples(|choices| intact(choices, &[Question::SeekWrite])),
        Group::Pairs(|choices| damaged(choices, &QUESTIONS)),
    ];
    check_all(run, &SEEKS, &groups)
}

// graded: 4A after 4A.get_value, chapter-4a.md#values, since 0.1.18
/// `seek_change` and `get_value` keep their contracts, in every small case.
///
/// The test goes through up to three records of each kind, with short, long and empty values. In
/// some cases, one row is damaged or a long value is lost.
///
/// Hint: follow your search from record to record, through the rows of the failing case.
fn every_small_value_keeps_the_contracts(run: &mut World) -> Outcome {
    const QUESTIONS: [fn(Ts) -> Question; 2] = [Question::SeekChange, Question::Value];
    let groups = [
        Group::Triples(|choices| intact(choices, &QUESTIONS)),
        Group::Triples(|choices| damaged(choices, &QUESTIONS)),
        Group::Pairs(lost_value),
    ];
    check_all(run, &VALUES, &groups)
}

// graded: 4A after 4A.find_record, chapter-4a.md#what-is-on-record, since 0.1.18
/// `find_record` and `newest_commit` keep their contracts, in every small case.
///
/// The test goes through up to three records of each kind. Their transactions may overlap, and one
/// may commit at the start of another. In some cases, one row is damaged.
///
/// Hint: records are ordered by their commit timestamps. That says nothing about their starts.
fn every_small_history_keeps_the_contracts(run: &mut World) -> Outcome {
    const QUESTIONS: [fn(Ts) -> Question; 2] = [Question::Record, |_| Question::NewestCommit];
    let groups = [
        Group::Triples(|choices| intact(choices, &QUESTIONS)),
        Group::Triples(|choices| damaged(choices, &QUESTIONS)),
    ];
    check_all(run, &RECORDS, &groups)
}
