//! The failures of project 4. A store with a mistake is the reference behind a filter, which alters
//! its requests or its responses.

use futures_util::FutureExt as _;
use prost::Message;
use proto::kvrpcpb::{CheckTxnStatusRequest, CommitRequest, Context, ScanResponse};
use serde_bytes::ByteBuf;
use sim::disk::RecordingDisk;
use sim::harness::{Run, panics};
use sim::link::InProcess;
use sim::seam::Subject;
use standalone::engine::{CF_WRITE, Direction, Engine, Options};
use standalone::keys::KeyRange;
use standalone::{MemStorage, StandaloneStorage, Storage, StorageReader as _};
use txn_suite::harness::protocol::{Effect, Input, Txn};

use crate::project4::subject::Store;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mistake {
    CommitsTooLate,
    ExpiresAtCallersStart,
    RepeatsFirstPair,
}

struct Mistaken(Mistake, Store);

impl Subject<Txn> for Mistaken {
    fn handle(&mut self, mut input: Input) -> Vec<Effect> {
        if let Input::Calls(calls) = &mut input {
            for (_, method, request) in calls {
                match (self.0, method.as_str()) {
                    (Mistake::CommitsTooLate, "KvCommit") => {
                        alter(request, |commit: &mut CommitRequest| commit.commit_version += 1);
                    }
                    (Mistake::ExpiresAtCallersStart, "KvCheckTxnStatus") => {
                        alter(request, |check: &mut CheckTxnStatusRequest| {
                            check.current_ts = check.caller_start_ts;
                        });
                    }
                    _ => {}
                }
            }
        }
        let mut effects = self.1.handle(input);
        for effect in &mut effects {
            if let (Mistake::RepeatsFirstPair, Effect::Answer(_, Ok(answer))) = (self.0, effect) {
                alter(answer, |scan: &mut ScanResponse| {
                    scan.pairs = scan.pairs.iter().take(1).cycle().take(4).cloned().collect();
                });
            }
        }
        effects
    }
}

fn alter<M: Message + Default>(bytes: &mut ByteBuf, change: impl FnOnce(&mut M)) {
    let mut message = M::decode(&bytes[..]).unwrap();
    change(&mut message);
    *bytes = message.encode_to_vec().into();
}

/// Runs a graded test that must fail, and checks that its text has these parts.
fn fails_with(make: fn() -> Mistaken, name: &str, parts: &[&str]) {
    let test = txn_suite::tests().into_iter().find(|test| test.name.ends_with(name)).unwrap();
    let launch = InProcess(make);
    let mut run = Run::new(1, &test.name, &launch);
    let failure = (test.run)(&mut run).unwrap_err();
    let text = [&[failure.what()][..], failure.facts(), run.state()].concat().join("\n");
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing in:\n{text}");
    }
}

#[test]
fn a_small_case_quotes_the_broken_sentence_and_gives_the_expected_result() {
    let make = || Mistaken(Mistake::CommitsTooLate, Store::default());
    let parts = [
        "the contract says: \"Commits one key at `commit_ts`\"",
        "after that call: committed at 31; the store holds k@31: Put of 20",
        "expected: committed at 30; k then has k@30: Put of 20",
    ];
    fails_with(make, "every_small_commit_keeps_the_contracts", &parts);
}

#[test]
fn a_status_check_shows_its_times_in_milliseconds() {
    let make = || Mistaken(Mistake::ExpiresAtCallersStart, Store::default());
    let parts = [
        "lock_ts: 20 (0 ms)",
        "caller_start_ts: 3145728000 (12000 ms), current_ts: 30 (0 ms)",
        "If the lock has expired at `current_ts`",
        "expected: NoAction, commit_version 0, lock_ttl 3000",
    ];
    fails_with(make, "every_small_status_check_keeps_the_contracts", &parts);
}

#[test]
fn a_repeated_key_is_called_by_its_name() {
    let make = || Mistaken(Mistake::RepeatsFirstPair, Store::default());
    fails_with(make, "a_reverse_scan_goes_down_from_its_upper_bound", &["returns a key twice"]);
    let parts = ["\"Afterwards, both cursors are past the returned key.\"", "expected: ["];
    fails_with(make, "every_small_scan_keeps_the_contracts", &parts);
}

fn reads_too_early(storage: &impl Storage) {
    let reader = storage.reader(&Context::default()).now_or_never().unwrap().unwrap();
    let range = KeyRange { start: b"a".to_vec(), end: b"z".to_vec() };
    let cursor = reader.iter_cf(CF_WRITE, range, Direction::Forward).unwrap();
    for panic in [panics::catch(|| cursor.key().len()), panics::catch(|| cursor.value().len())] {
        let panic = panic.unwrap_err();
        assert!(panic.at.contains("transactions.rs:"), "{panic:?}");
        assert!(panic.message.contains("`advance`"), "{panic:?}");
    }
}

#[test]
fn a_cursor_that_is_read_too_early_panics_at_the_line_of_its_caller() {
    reads_too_early(&MemStorage::new());
    let engine = Engine::with_backend(RecordingDisk::new(Vec::new()), &Options::default());
    reads_too_early(&StandaloneStorage::new(engine.unwrap()));
}
