//! The clients that lose an answer, and what they conclude.
//!
//! Any key error of a prewrite counts as a failure, also `locked`: the Go client does not wait for a
//! younger transaction, and the Rust client waits for less than two seconds.

use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CleanupRequest, Op,
    PessimisticRollbackRequest, PrewriteRequest, PrewriteResponse, ResolveLockRequest,
    TxnHeartBeatRequest,
};
use proto::tikvpb::tikv_server::Tikv as _;

use super::world::{
    START, TTL, World, call, commit_request, lock_request, mutation, status_request,
};
use super::{DeathAfter, Fate, Mode, PRIMARY, Question, Regions, SECONDARY, Story, Transaction};

const BOTH: &[&str] = &[PRIMARY, SECONDARY];

/// Makes a call about these keys. If its answer is lost, the others act, and the call is repeated.
macro_rules! send {
    ($world:expr, $method:ident, $keys:expr, $request:expr) => {{
        let request = $request;
        if $world.loses(stringify!($method)) {
            call!($world, $method, request.clone());
            $world.let_others_act().await;
        }
        $world.note_request($keys).await;
        call!($world, $method, request)
    }};
}

/// Plays the story of the case, and returns the belief of its last client.
pub(super) async fn play(world: &mut World) -> Fate {
    match world.case.transaction.story {
        Story::Commits(_) => commit(world).await,
        Story::RollsBack => roll_back(world).await,
        Story::Dies(death, question) => {
            run_until(world, death).await;
            finish(world, question).await
        }
    }
}

/// Returns the keys of each prewrite, as the client groups them at first.
fn groups(transaction: Transaction) -> Vec<&'static [&'static str]> {
    match transaction.regions {
        Regions::One | Regions::Splitting => vec![BOTH],
        Regions::Two => vec![&[PRIMARY], &[SECONDARY]],
    }
}

fn prewrite_request(world: &World, keys: &[&'static str]) -> PrewriteRequest {
    let Transaction { mode, is_pessimistic, story, .. } = world.case.transaction;
    let op_of = |key| match story {
        Story::Commits(op) if key == SECONDARY => op,
        _ => Op::Put,
    };
    let mut request = PrewriteRequest {
        mutations: keys.iter().map(|&key| mutation(op_of(key), key)).collect(),
        primary_lock: PRIMARY.into(),
        secondaries: world.written_keys()[1..].iter().map(|&key| key.into()).collect(),
        start_version: START,
        lock_ttl: TTL,
        use_async_commit: matches!(mode, Mode::Async | Mode::OnePhaseOrAsync),
        try_one_pc: matches!(mode, Mode::OnePhase | Mode::OnePhaseOrAsync) && keys == BOTH,
        ..Default::default()
    };
    if is_pessimistic {
        request.for_update_ts = START;
        request.pessimistic_actions =
            vec![PessimisticAction::DoPessimisticCheck.into(); keys.len()];
    }
    request
}

/// Prewrites all keys. Returns the answers, or `None` after a key error.
async fn prewrite(world: &mut World) -> Option<Vec<PrewriteResponse>> {
    let transaction = world.case.transaction;
    let mut answers = Vec::new();
    for keys in groups(transaction) {
        let mut parts = vec![keys];
        if world.loses("kv_prewrite") {
            call!(world, kv_prewrite, prewrite_request(world, keys));
            world.let_others_act().await;
            if transaction.regions == Regions::Splitting {
                parts = keys.chunks(1).collect();
            }
        }
        for keys in parts {
            world.note_request(keys).await;
            let answer = call!(world, kv_prewrite, prewrite_request(world, keys));
            if !answer.errors.is_empty() {
                return None;
            }
            answers.push(answer);
        }
    }
    Some(answers)
}

/// Runs the whole transaction. Like the Rust client, it cleans up nothing after a failure.
async fn commit(world: &mut World) -> Fate {
    if world.case.transaction.is_pessimistic {
        let locked = send!(world, kv_pessimistic_lock, BOTH, lock_request(START, BOTH));
        if !locked.errors.is_empty() {
            return Fate::Failed;
        }
        let beat = TxnHeartBeatRequest {
            primary_lock: PRIMARY.into(),
            start_version: START,
            advise_lock_ttl: 2 * TTL,
            ..Default::default()
        };
        // An error only ends the heartbeats.
        send!(world, kv_txn_heart_beat, &[PRIMARY], beat);
    }
    let Some(answers) = prewrite(world).await else { return Fate::Failed };
    if answers[0].one_pc_commit_ts != 0 {
        return Fate::Committed(answers[0].one_pc_commit_ts);
    }
    let mut unfinished = world.written_keys();
    let mut commit_ts = answers.iter().map(|answer| answer.min_commit_ts).max().unwrap_or(0);
    if commit_ts == 0 {
        let request = commit_request(START, world.timestamp(), &[PRIMARY]);
        let answer = send!(world, kv_commit, &[PRIMARY], request);
        if answer.error.is_some() {
            return Fate::Failed;
        }
        commit_ts = answer.commit_version;
        unfinished = &unfinished[1..];
    }
    // The user has its answer by now.
    send!(world, kv_commit, unfinished, commit_request(START, commit_ts, unfinished));
    Fate::Committed(commit_ts)
}

/// Prewrites only the primary, and then rolls back both keys.
async fn roll_back(world: &mut World) -> Fate {
    run_until(world, DeathAfter::FirstPrewrite).await;
    let keys: Vec<_> = BOTH.iter().map(|&key| key.into()).collect();
    if world.case.transaction.is_pessimistic {
        let release = PessimisticRollbackRequest {
            start_version: START,
            for_update_ts: START,
            keys: keys.clone(),
            context: None,
        };
        assert_eq!(send!(world, kv_pessimistic_rollback, BOTH, release).errors, []);
    }
    let request = BatchRollbackRequest { start_version: START, keys, context: None };
    assert_eq!(send!(world, kv_batch_rollback, BOTH, request).error, None, "{:?}", world.case);
    Fate::Failed
}

/// Makes the first calls of the transaction, without a loss.
async fn run_until(world: &mut World, death: DeathAfter) {
    if world.case.transaction.is_pessimistic {
        assert_eq!(call!(world, kv_pessimistic_lock, lock_request(START, BOTH)).errors, []);
    }
    for keys in groups(world.case.transaction) {
        assert_eq!(call!(world, kv_prewrite, prewrite_request(world, keys)).errors, []);
        if death == DeathAfter::FirstPrewrite {
            return;
        }
    }
    if death == DeathAfter::PrimaryCommit {
        let request = commit_request(START, world.timestamp(), &[PRIMARY]);
        assert_eq!(call!(world, kv_commit, request).error, None);
    }
}

/// Finds out the fate of a dead client's transaction, and resolves its locks accordingly.
async fn finish(world: &mut World, question: Question) -> Fate {
    let commit_version = match question {
        Question::Status => {
            let request = status_request(START, PRIMARY.as_bytes());
            let status = send!(world, kv_check_txn_status, &[PRIMARY], request);
            assert_eq!((status.error, status.lock_info), (None, None), "{:?}", world.case);
            status.commit_version
        }
        Question::Cleanup => {
            let request =
                CleanupRequest { key: PRIMARY.into(), start_version: START, ..Default::default() };
            let answer = send!(world, kv_cleanup, &[PRIMARY], request);
            assert_eq!(answer.error, None, "{:?}", world.case);
            answer.commit_version
        }
        Question::SecondaryLocks => ask_secondary(world).await,
    };
    let cannot_know = world.cannot_know;
    let request = ResolveLockRequest { start_version: START, commit_version, ..Default::default() };
    assert_eq!(send!(world, kv_resolve_lock, BOTH, request).error, None, "{:?}", world.case);
    // The belief comes from the first answer.
    world.cannot_know = cannot_know;
    if commit_version == 0 { Fate::Failed } else { Fate::Committed(commit_version) }
}

/// Returns the timestamp of an async commit, or 0 if it has failed.
async fn ask_secondary(world: &mut World) -> u64 {
    let primary = world.lock_on(PRIMARY).await.expect("the client has prewritten it");
    let keys = vec![SECONDARY.into()];
    let request = CheckSecondaryLocksRequest { keys, start_version: START, context: None };
    let answer = send!(world, kv_check_secondary_locks, &[SECONDARY], request);
    assert_eq!(answer.error, None, "{:?}", world.case);
    match answer.locks.first() {
        Some(lock) => lock.min_commit_ts.max(primary.min_commit_ts.get()),
        None => answer.commit_ts,
    }
}
