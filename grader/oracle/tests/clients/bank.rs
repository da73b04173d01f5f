//! One run: clients move money between accounts and read all of them, under faults. Then the faults
//! end, all locks expire, and one more client resolves each lock that it meets, once.
//!
//! With [`Faults::mixed_clients`], each transaction chooses its kind of client, and collectors run.
//! The last client may then be Rust's, which has to ask several times.

use std::pin::pin;

use futures_util::future::{Either, select};
use proto::kvrpcpb::{KeyError, Op, PessimisticLockRequest, PessimisticRollbackRequest};
use standalone::raw::MAX_KEY_LEN;
use txn::client::Key;
use txn_suite::harness::world::{TTL, lock, ms};

use crate::client::Transaction;
use crate::cluster::{Cluster, LETTERS, by_region, region_of};
use crate::collector::collect;
use crate::deletions::{choose_receipt, delete_receipts, is_receipt, receipts};
use crate::history::{Event, History, Value, balance};
use crate::net::{Faults, Net, TICK};
use crate::resolver::resolve;
use crate::rust_client::{CallError, Options, RustTransaction, resolve_region};
use crate::sender::Sender;

/// The time after which clients begin no more transactions, in milliseconds.
const LENGTH: u64 = 20_000;

/// The number of times that the last client may ask about a lock if it is the Rust client. It must
/// outlast the three seconds that a store then gives to a missing primary.
const MAX_RUST_QUESTIONS: usize = 40;

const WRITERS: usize = 5;
const READERS: usize = 2;

/// Runs one seed. The history has the broken rule, if there is one.
pub(crate) fn run(seed: u64, faults: Faults) -> History {
    let net = Net::new(seed, faults);
    let mut cluster = Cluster::new(seed, &net);
    for client in 0..WRITERS + READERS {
        let net = net.clone();
        cluster.spawn(async move {
            while net.now() < LENGTH {
                let net = as_one_of(&net, &Sender::CLIENTS);
                match (client < WRITERS, net.sender) {
                    (true, Sender::Rust) => rust_transfer(&net).await,
                    (true, _) => transfer(&net).await,
                    (false, Sender::Rust) => rust_audit(&net).await,
                    (false, _) => audit(&net).await,
                }
                net.sleep(net.between(0, 400)).await;
            }
        });
    }
    if faults.mixed_clients {
        cluster.spawn(collect_often(net.clone()));
    }
    if faults.deletions {
        cluster.spawn(delete_often(net.clone()));
    }
    cluster.run();
    let last_client = as_one_of(&net, &[Sender::Go, Sender::OldGo, Sender::Rust]);
    net.state().faults = Faults::NONE;
    cluster.spawn(resolve_all(last_client));
    cluster.run();
    let mut history = std::mem::take(&mut net.state().history);
    if !history.has_failed() {
        history.check(&net.regions.rows());
    }
    history
}

/// Returns a handle for one of these clients, if the run mixes them.
fn as_one_of(net: &Net, senders: &[Sender]) -> Net {
    if !net.faults().mixed_clients {
        return net.clone();
    }
    let sender = *net.state().rng.pick(senders);
    net.of(sender)
}

/// Runs a collector every few seconds. Its safe point is so recent that it meets live transactions.
async fn collect_often(net: Net) {
    while net.now() < LENGTH {
        net.sleep(net.between(TICK, 4_000)).await;
        let safe_point = ms(net.now().saturating_sub(net.between(TICK, TTL)));
        collect(&as_one_of(&net, &[Sender::OldGo, Sender::Rust]), safe_point).await;
    }
}

async fn delete_often(net: Net) {
    while net.now() < LENGTH {
        net.sleep(net.between(TICK, 1_500)).await;
        delete_receipts(&net).await;
    }
}

/// Adds a receipt to the keys of a transfer, if the run deletes ranges.
fn add_receipt(net: &Net, start: u64, keys: &mut Vec<Key>) {
    if !net.faults().deletions {
        return;
    }
    if net.chance(50) {
        net.note(start, Event::ReceiptIsPrimary);
        keys.insert(0, choose_receipt(net));
    } else {
        keys.push(choose_receipt(net));
    }
}

/// Returns the accounts `a1` to `c4`. The letter determines the region.
fn accounts() -> Vec<Key> {
    LETTERS.iter().flat_map(|letter| b"1234".map(|digit| vec![*letter, digit])).collect()
}

/// Returns three different accounts. They are often in one region, as a one-phase commit needs.
fn choose_accounts(net: &Net) -> Vec<Key> {
    let (mut left, rng) = (accounts(), &mut net.state().rng);
    if rng.chance(30) {
        let letter = *rng.pick(&LETTERS);
        left.retain(|key| key[0] == letter);
    }
    (0..3).map(|_| left.swap_remove(rng.below(left.len()))).collect()
}

async fn audit(net: &Net) {
    let accounts = if net.chance(30) { accounts() } else { choose_accounts(net) };
    Transaction::begin(net, false, false).await.get(&accounts).await;
}

async fn rust_audit(net: &Net) {
    let options = Options { is_pessimistic: false, async_commit: false, one_pc: false, tries: 3 };
    let mut txn = RustTransaction::begin(net, options);
    for account in choose_accounts(net) {
        _ = txn.read(&account, false).await;
    }
}

/// The choices of one transfer. The first account pays the others.
struct Plan {
    accounts: Vec<Key>,
    is_pessimistic: bool,
    /// A further account that is locked in share mode.
    shared: Option<Key>,
}

async fn transfer(net: &Net) {
    let mut accounts = choose_accounts(net);
    let is_pessimistic = net.sender != Sender::Own && net.chance(35);
    let spare = if net.chance(70) { accounts.pop() } else { None };
    let shared = spare.filter(|_| is_pessimistic && net.chance(40));
    // The Go client commits shared locks in two phases.
    let may = |percent| shared.is_none() && net.chance(percent);
    let mut txn = Transaction::begin(net, may(70), may(50)).await;
    let start = txn.start;
    add_receipt(net, start, &mut accounts);
    open(net, start, is_pessimistic, &accounts).await;
    if prepare(net, &mut txn, &Plan { accounts, is_pessimistic, shared }).await.is_some() {
        commit_or_die(net, start, is_pessimistic, txn.commit()).await;
    }
}

async fn rust_transfer(net: &Net) {
    let (mut accounts, is_pessimistic) = (choose_accounts(net), net.chance(60));
    if net.chance(70) {
        accounts.pop();
    }
    let options = Options {
        is_pessimistic,
        async_commit: net.chance(30),
        one_pc: net.chance(30),
        tries: net.between(1, 4),
    };
    let mut txn = RustTransaction::begin(net, options);
    add_receipt(net, txn.start, &mut accounts);
    let abandoned = open(net, txn.start, is_pessimistic, &accounts).await;
    let prepared = async {
        let (mut values, for_update) = (Vec::new(), net.chance(70));
        if is_pessimistic && !for_update {
            net.note(txn.start, Event::ReadWithoutLock);
        }
        let has_batches = is_pessimistic && for_update;
        if has_batches && net.chance(15) {
            // A store cannot tell an abandoned lock from one that the program relies on.
            let is_held = abandoned.contains(&accounts[0]);
            net.note(
                txn.start,
                if is_held { Event::ReleasedHeldKey } else { Event::ReleasedNewKey },
            );
            txn.lock_in_failed_batch(&accounts[0]).await?;
        }
        for account in &accounts {
            values.push(txn.read(account, for_update).await?);
        }
        if has_batches && net.chance(15) {
            net.note(txn.start, Event::ReleasedHeldKey);
            txn.lock_in_failed_batch(&accounts[0]).await?;
            net.sleep(net.between(TICK, 1_000)).await;
            txn.read(&accounts[0], true).await?;
        }
        if is_pessimistic && net.chance(40) {
            net.sleep(net.between(TTL, 2 * TTL)).await;
            net.note(txn.start, Event::OutlivedItsLocks);
        }
        for (account, value) in payments(net, txn.start, &accounts, values) {
            txn.put(&account, value).await?;
        }
        Ok(())
    };
    match prepared.await {
        Ok(()) => commit_or_die(net, txn.start, is_pessimistic, txn.commit()).await,
        Err(CallError::Key(why)) => txn.abort(why).await,
        Err(CallError::GaveUp) => txn.abort("the client has given up".into()).await,
    }
}

/// Spends the time between the start of a transfer and its first read. Returns the keys on which it
/// may have abandoned a lock.
async fn open(net: &Net, start: u64, is_pessimistic: bool, accounts: &[Key]) -> Vec<Key> {
    net.note(start, Event::By(net.sender));
    let mut abandoned = Vec::new();
    if is_pessimistic && net.faults().mixed_clients && net.chance(40) {
        abandoned = abandon_primary(net, start, accounts).await;
    }
    if net.chance(15) {
        net.note(start, Event::OpenForSeconds);
        net.sleep(TTL + TICK).await;
    }
    abandoned
}

/// Makes a first locking call that fails, as if its last key were taken. The client releases the
/// other keys, but gives up on some regions. It chooses a new primary at its next call.
/// Returns the keys whose lock may stay.
async fn abandon_primary(net: &Net, start: u64, accounts: &[Key]) -> Vec<Key> {
    // The abandoned primary may become a secondary.
    let mut keys = choose_accounts(net);
    if net.chance(50) {
        keys.retain(|key| *key != accounts[1]);
        keys.insert(0, accounts[1].clone());
    }
    let for_update_ts = net.timestamp();
    net.state().history.txn(start).asks_for(TTL);
    let mut abandoned = Vec::new();
    for (region, own) in by_region(keys.iter().map(Vec::as_slice)) {
        let request = PessimisticLockRequest {
            primary_lock: keys[0].clone().into(),
            min_commit_ts: if net.sender == Sender::Rust { 0 } else { for_update_ts + 1 },
            wait_timeout: -1,
            ..lock(start, for_update_ts, &own)
        };
        // A request without an answer may arrive after the release.
        if net.call(region, request).await.is_none() {
            abandoned.extend(own.into_iter().map(Key::from));
        }
    }
    if keys[0] != accounts[0] {
        net.state().history.txn(start).abandoned_primary = Some(keys[0].clone());
        net.note(start, Event::ChangedPrimary);
    }
    for (region, own) in by_region(keys) {
        let keys = own.iter().cloned().map(Into::into).collect();
        let release =
            PessimisticRollbackRequest { context: None, start_version: start, for_update_ts, keys };
        let answer = if net.chance(50) { net.call(region, release).await } else { None };
        if answer.is_none_or(|answer| answer.region_error.is_some()) {
            abandoned.extend(own);
        }
    }
    abandoned
}

/// Runs a commit, unless the client dies with only its pessimistic locks, or at any point of it.
async fn commit_or_die(
    net: &Net,
    start: u64,
    is_pessimistic: bool,
    commit: impl Future<Output = ()>,
) {
    if !net.chance(net.faults().deaths) {
        return commit.await;
    }
    if is_pessimistic && net.chance(50) {
        return net.note(start, Event::Died);
    }
    if let Either::Right(_) = select(pin!(commit), net.sleep(net.between(1, 6 * TICK))).await {
        net.note(start, Event::Died);
    }
}

/// Returns the new values of keys that have these `values`. The first account pays the others.
fn payments(net: &Net, start: u64, keys: &[Key], values: Vec<Value>) -> Vec<(Key, Vec<u8>)> {
    let amount = net.between(1, 1_000).cast_signed();
    let accounts: Vec<&Key> = keys.iter().filter(|key| !is_receipt(key)).collect();
    let total = amount * (accounts.len() as u64 - 1).cast_signed();
    let mut writes = Vec::new();
    for (key, value) in keys.iter().zip(values) {
        let money = balance(value.as_deref()) + if key == accounts[0] { -total } else { amount };
        writes.push((key.clone(), money.to_string().into_bytes()));
        net.state().history.txn(start).based_on.insert(key.clone(), value);
    }
    writes
}

/// Reads or locks the accounts, and buffers the writes. Returns `None` if the client gives up.
async fn prepare(net: &Net, txn: &mut Transaction, plan: &Plan) -> Option<()> {
    let mut values = Vec::new();
    let mut too_long = None;
    if plan.is_pessimistic {
        for account in &plan.accounts {
            values.push(txn.lock(account, Op::PessimisticLock).await?);
        }
        if let Some(account) = &plan.shared {
            txn.lock(account, Op::SharedPessimisticLock).await?;
        }
    } else {
        let found = txn.get(&plan.accounts).await?;
        values.extend(plan.accounts.iter().map(|account| found[account].clone()));
        if net.faults().refusals && net.chance(15) {
            too_long = Some(vec![*net.state().rng.pick(&LETTERS); MAX_KEY_LEN + 1]);
        }
    }
    if let Some(key) = too_long.take_if(|_| net.chance(50)) {
        net.note(txn.start, Event::LongPrimary);
        txn.put(key, Vec::new());
    }
    for (account, value) in payments(net, txn.start, &plan.accounts, values) {
        txn.put(account, value);
    }
    if let Some(key) = too_long {
        net.note(txn.start, Event::LongSecondary);
        txn.put(key, Vec::new());
    }
    if let Some(account) = &plan.shared {
        txn.share(account.clone());
    }
    Some(())
}

/// Waits until all locks have expired. Then tries to lock each account, and resolves the lock that
/// is in the way. It must be a writer, because a reader does not meet pessimistic locks.
async fn resolve_all(net: Net) {
    net.sleep(TTL + 2 * TICK).await;
    for account in accounts().into_iter().chain(receipts()) {
        let (start, region) = (net.timestamp(), region_of(&account));
        let request =
            PessimisticLockRequest { wait_timeout: -1, ..lock(start, start, &[&account]) };
        let questions = if net.sender == Sender::Rust { MAX_RUST_QUESTIONS } else { 1 };
        for _ in 0..questions {
            let response = net.insist(region, request.clone()).await;
            let Some(KeyError { locked: Some(lock), .. }) = response.errors.first() else { break };
            match net.sender {
                Sender::Rust => resolve_region(&net, lock, start).await,
                _ => _ = resolve(&net, lock, 0).await,
            }
        }
        let release = PessimisticRollbackRequest {
            start_version: start,
            for_update_ts: start,
            keys: vec![account.into()],
            ..Default::default()
        };
        net.insist(region, release).await;
    }
}
