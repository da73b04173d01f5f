//! The deletion of a range: beside the locks that need its records, beside other calls, and
//! interrupted.

use proto::kvrpcpb::{
    Context, DeleteRangeRequest, GcRequest, MvccInfo, Op, PrewriteRequest, TxnHeartBeatRequest,
};
use txn::{Caller, Error, Result};
use txn_suite::harness::protocol::Fault;
use txn_suite::harness::world::{
    check, commit, get, prewrite, prewrite_under, put, resolve, rollback,
};

use super::{COMMIT, LATE, SOON, START, World, go_lock, write, write_async};
use crate::sender::Server;

/// The number of orders in which the calls are run.
const SEEDS: u64 = 200;

/// A value that is stored outside its record.
const LONG: &[u8] = &[7; 400];

/// The number of rows in a range that needs three portions.
const MANY: u64 = 9_000;

/// Creates the deletion of all keys that begin with this prefix.
fn deletion(prefix: &str) -> DeleteRangeRequest {
    let (start_key, end_key) = (prefix.to_owned().into(), format!("{prefix}~").into());
    DeleteRangeRequest { start_key, end_key, ..Default::default() }
}

fn numbered(number: u64) -> Vec<u8> {
    format!("a{number:05}").into_bytes()
}

fn has_data(info: &MvccInfo) -> bool {
    let has_put = info.lock.as_ref().is_some_and(|lock| lock.r#type() == Op::Put)
        || info.writes.iter().any(|write| write.r#type() == Op::Put);
    has_put || !info.values.is_empty()
}

impl World {
    fn delete_as_go(&mut self, prefix: &str) -> Result<()> {
        let request = deletion(prefix);
        self.serve(prefix.as_bytes(), Caller::Other, |it| it.kv_delete_range(request)).map(drop)
    }

    /// Sends one call of another store. Returns true if the range is done.
    fn delete_as_store(&mut self, prefix: &str, cutoff: u64) -> Result<bool> {
        let context = Some(Context { task_id: cutoff, ..Default::default() });
        let request = DeleteRangeRequest { context, ..deletion(prefix) };
        match self.serve(prefix.as_bytes(), Caller::Store, |it| it.kv_delete_range(request)) {
            Err(Error::Storage(standalone::Error::Region(error)))
                if error.server_is_busy.is_some() =>
            {
                Ok(false)
            }
            answer => answer.map(|_| true),
        }
    }

    /// Repeats a store's call until the range is done, and returns the number of calls.
    fn finish_as_store(&mut self, prefix: &str, cutoff: u64) -> usize {
        (1..100).find(|_| self.delete_as_store(prefix, cutoff).unwrap()).expect("it never ends")
    }

    /// Commits these keys in a new transaction, and returns its commit timestamp.
    fn put_now(&mut self, keys: &[Vec<u8>], value: &[u8]) -> u64 {
        let puts: Vec<_> = keys.iter().map(|key| put(key, value)).collect();
        let start = self.timestamp();
        self.prewrite(prewrite(start, &puts));
        let at = self.timestamp();
        let request = commit(start, at, &keys.iter().map(Vec::as_slice).collect::<Vec<_>>());
        self.serve(&keys[0], Caller::Other, |it| it.kv_commit(request)).unwrap();
        at
    }

    fn with_many_keys() -> World {
        let mut world = World::new();
        world.put_now(&(0..MANY).map(numbered).collect::<Vec<_>>(), b"old");
        world
    }

    /// Does what a reader does with the expired lock on `key`, and returns the value.
    fn resolve_and_read(&mut self, key: &[u8], primary: &[u8]) -> String {
        let outcome = self.status(check(primary, START, LATE)).unwrap().commit_version;
        let request = resolve(START, outcome);
        self.serve(key, Caller::Other, |it| it.kv_resolve_lock(request)).unwrap();
        self.value(key)
    }
}

#[test]
fn a_deletion_keeps_the_outcome_of_each_transaction() {
    for is_committed_first in [true, false] {
        let mut world = World::new();
        world.prewrite(write(b"alice", b"alice"));
        world.prewrite(write(b"carol", b"alice"));
        if is_committed_first {
            world.commit(b"alice", COMMIT).unwrap();
        }
        world.delete_as_go("a").unwrap();
        assert_eq!(world.questions(), 0, "a deletion asks no other region");
        world.commit(b"alice", COMMIT).unwrap();
        assert_eq!(world.resolve_and_read(b"carol", b"alice"), "new");
        assert_eq!(world.value(b"alice"), "absent");
    }
}

#[test]
fn a_deletion_keeps_the_other_keys_of_an_acknowledged_async_commit() {
    let keys: [&[u8]; 3] = [b"alice", b"bob", b"carol"];
    for (prefix, values) in [("a", ["absent", "new", "new"]), ("c", ["new", "new", "absent"])] {
        let mut world = World::new();
        for key in keys {
            world.prewrite(write_async(key, &keys));
        }
        world.delete_as_go(prefix).unwrap();
        assert_eq!(keys.map(|key| world.resolve_and_read(key, b"alice")), values);
    }
}

#[test]
fn a_deletion_keeps_rollbacks_and_pessimistic_locks() {
    let mut world = World::new();
    // The second rollback overlaps a commit.
    let overlapped = world.put_now(&[b"amy".to_vec()], b"old");
    for (start, key) in [(START, &b"alice"[..]), (overlapped, b"amy")] {
        let request = rollback(start, &[key]);
        world.serve(key, Caller::Other, |it| it.kv_batch_rollback(request)).unwrap();
    }
    world.lock(go_lock(b"ann", b"ann", START)).unwrap();
    let held = world.stored(b"ann");
    world.delete_as_go("a").unwrap();
    assert_eq!((world.stored(b"ann"), world.value(b"amy")), (held, "absent".into()));
    for (start, key) in [(START, &b"alice"[..]), (overlapped, b"amy")] {
        let late = prewrite(start, &[put(key, b"new")]);
        let answer = world.serve(key, Caller::Other, |it| it.kv_prewrite(late)).unwrap();
        assert!(answer.errors[0].conflict.is_some(), "{answer:?}");
    }
}

#[test]
fn a_deletion_removes_all_values_and_the_collector_the_rest() {
    let mut world = World::new();
    let keys = [&b"a"[..], b"am", b"am\xff", b"an"].map(<[u8]>::to_vec);
    let first = world.put_now(&keys, LONG);
    world.put_now(&keys, b"short");
    let request =
        DeleteRangeRequest { start_key: "am".into(), end_key: "an".into(), ..Default::default() };
    world.serve(b"a", Caller::Other, |it| it.kv_delete_range(request)).unwrap();
    assert_eq!(keys.clone().map(|key| has_data(&world.stored(&key))), [true, false, false, true]);
    let old = world.call(b"am", async move |store| store.api.kv_get(get(b"am", first)).await);
    assert!(old.unwrap().not_found);

    let collect = GcRequest { context: None, safe_point: LATE };
    world.call(b"a", async move |store| store.api.kv_gc(collect).await).unwrap();
    assert_eq!(world.stored(b"am"), MvccInfo::default());
}

/// Sends one of the commands that write what they have read from the lock on `key`.
async fn send(store: Server, command: u64, key: &'static [u8]) -> Result<()> {
    let (api, handlers) = (&store.api, store.handlers(Caller::Other));
    let primary_lock = key.into();
    let beat = TxnHeartBeatRequest {
        primary_lock,
        start_version: START,
        advise_lock_ttl: 9_000,
        ..Default::default()
    };
    match command {
        0 => api.kv_commit(commit(START, COMMIT, &[key])).await.map(drop),
        1 => handlers.kv_resolve_lock(resolve(START, COMMIT)).await.map(drop),
        2 => handlers.kv_check_txn_status(check(key, START, SOON)).await.map(drop),
        _ => api.kv_txn_heart_beat(beat).await.map(drop),
    }
}

#[test]
fn a_command_beside_a_deletion_succeeds_and_brings_no_value_back() {
    for command in 0..4 {
        for seed in 0..SEEDS {
            let mut world = World::with_seed(seed);
            let long_value = prewrite(START, &[put(b"amy", LONG)]);
            world.prewrite(PrewriteRequest { min_commit_ts: START + 1, ..long_value });
            let answer = world.begin(b"amy", |store| send(store, command, b"amy"));
            world.delete_as_go("a").unwrap();
            answer.recv().unwrap().unwrap();
            let left = world.stored(b"amy");
            let is_committed = left.lock.is_none() && left.writes.len() == 1;
            assert!(
                !has_data(&left) && is_committed == (command < 2),
                "command {command}, seed {seed}: {left:?}"
            );
        }
    }
}

#[test]
fn an_interrupted_deletion_uncovers_no_older_version() {
    // With keys this long, a portion has few rows.
    let key = vec![b'a'; 4_000];
    for fault in [Fault::WriteLost, Fault::WriteWithoutAnswer] {
        let mut world = World::new();
        for _ in 0..150 {
            world.put_now(std::slice::from_ref(&key), b"old");
        }
        let cutoff = world.timestamp();
        assert!(!world.delete_as_store("a", cutoff).unwrap());
        world.storage(b"a").fail_once(fault);
        world.delete_as_store("a", cutoff).unwrap_err();
        assert!(has_data(&world.stored(&key)), "the deletion must be unfinished");
        assert_eq!(world.value(&key), "absent");
        world.delete_as_go("a").unwrap();
        assert!(!has_data(&world.stored(&key)));
    }
}

#[test]
fn a_deletion_spares_the_transactions_that_began_after_its_arrival() {
    let mut world = World::with_many_keys();
    let cutoff = world.timestamp();
    assert!(!world.delete_as_store("a", cutoff).unwrap());
    let (passed, ahead, locked) = (numbered(0), numbered(MANY - 1), numbered(MANY - 2));
    world.put_now(&[passed.clone(), ahead.clone()], b"later");
    let start = world.timestamp();
    world.prewrite(prewrite_under(&locked, start, &[put(&locked, b"later")]));
    world.finish_as_store("a", cutoff);
    assert_eq!([world.value(&passed), world.value(&ahead)], ["later", "later"]);
    assert_eq!(world.stored(&locked).lock.unwrap().r#type(), Op::Put);
    assert_eq!(world.value(&numbered(MANY - 3)), "absent");
}

#[test]
fn a_repeated_call_goes_on_where_the_last_one_has_stopped() {
    let mut world = World::with_many_keys();
    // Each call has a new cutoff, as each retry of a client has.
    let mut call = || {
        let cutoff = world.timestamp();
        world.delete_as_store("a", cutoff).unwrap()
    };
    assert_eq!([call(), call(), call()], [false, false, true]);
    world.put_now(&[b"a~".to_vec()], b"outside");
    let cutoff = world.timestamp();
    assert_eq!(world.finish_as_store("a", cutoff), 1);
    assert_eq!(world.value(&numbered(MANY - 1)), "absent");
}

#[test]
fn a_new_call_also_deletes_what_was_committed_since_the_last_one_began() {
    // The commit comes before the first portion, between two, or after the last.
    for portions in 0..4 {
        let mut world = World::with_many_keys();
        let first = world.timestamp();
        (0..portions).for_each(|_| _ = world.delete_as_store("a", first).unwrap());
        world.put_now(&[numbered(0)], b"later");
        world.finish_as_store("a", first);
        assert_eq!(world.value(&numbered(0)), "later");
        world.delete_as_go("a").unwrap();
        assert_eq!(world.value(&numbered(0)), "absent", "after {portions} portions");
    }
}

#[test]
fn a_deletion_ends_although_others_keep_writing_and_deleting() {
    let mut world = World::with_many_keys();
    let cutoff = world.timestamp();
    let round = |_: &u64| {
        world.put_now(&[numbered(0)], b"later");
        let later = world.timestamp();
        world.delete_as_store("a", later).unwrap();
        world.delete_as_store("a", cutoff).unwrap()
    };
    assert_eq!((1..10).find(round), Some(2));
}

#[test]
fn a_deletion_does_not_rely_on_a_pass_of_an_earlier_term() {
    let mut world = World::new();
    world.storage(b"a").set_term(1);
    world.delete_as_go("a").unwrap();
    // The handlers of this store do not see what another leader writes.
    world.storage(b"a").set_term(2);
    let request = write(b"alice", b"alice");
    world.call(b"a", async move |store| store.api.kv_prewrite(request).await).unwrap();
    world.commit(b"alice", COMMIT).unwrap();
    world.storage(b"a").set_term(3);
    world.delete_as_go("a").unwrap();
    assert_eq!(world.value(b"alice"), "absent");
}
