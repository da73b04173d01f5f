//! The parts of a failure that the tests of the stores share: the calls, and a store's error.
//! [`transactions`] has the failures of project 4.

#[path = "../../../project2-raftkv/tests/adapters/cause.rs"]
mod cause;
#[path = "../../../project4-txn/tests/adapters"]
mod project4 {
    mod other_regions;
    pub mod subject;
    #[allow(dead_code, reason = "only the tests of project 4 set the clock")]
    mod time;
    mod tricky;
}
#[path = "failure_texts/transactions.rs"]
mod transactions;

use cause::cause;
use raftkv::Error;
use raftkv_harness::call_log::CallLog;

#[test]
fn only_an_operator_gets_advice() {
    let corrupt = Error::Corrupt("the log has a hole".into());
    let through_consensus = Error::Raft(raftcore::StorageError::Other(corrupt.to_string()).into());
    let wrong_store = Error::WrongStore { found: 1, wanted: 2 };
    for (error, advice, wanted) in [
        (corrupt, "must not come back", "the store is corrupt (the log has a hole)"),
        (
            through_consensus,
            "must not come back",
            "the log storage failed: the store is corrupt (the log has a hole)",
        ),
        (wrong_store, "check --id", "this disk belongs to store 1 and was opened as store 2"),
    ] {
        assert!(error.to_string().contains(advice), "{error}");
        assert_eq!(cause(&error), wanted);
    }
}

#[test]
fn a_call_is_shown_with_the_state_before_it_and_its_follow_ups() {
    let mut log = CallLog::new("empty");
    log.call("start");
    log.saw("follower".into());
    log.call("vote");
    for follow_up in ["ready", "ready", "write"] {
        log.follow_up(follow_up);
        log.saw("leader".into());
    }
    let wanted = ["before:   follower", "call:     vote", "then:     ready (2 times), write"];
    assert_eq!(log.facts(), wanted);
}

#[test]
fn an_outdated_state_is_shown_with_all_calls_since() {
    let mut log = CallLog::new("empty");
    log.call("start");
    log.saw("follower".into());
    log.follow_up("power cut");
    log.call("open");
    let wanted = ["before:   empty", "call:     start", "then:     power cut", "call:     open"];
    assert_eq!(log.facts(), wanted);
}

#[test]
fn a_long_test_shows_only_its_end() {
    let mut log = CallLog::new("empty");
    (1..=100).for_each(|number| log.call(format!("write {number}")));
    (1..=100).for_each(|number| log.follow_up(number.to_string()));
    let facts = log.facts();
    assert_eq!(facts[1..3], ["call:     ... (94 not shown)", "call:     write 95"]);
    assert_eq!(facts[7..], ["call:     write 100", "then:     ..., 95, 96, 97, 98, 99, 100"]);
}
