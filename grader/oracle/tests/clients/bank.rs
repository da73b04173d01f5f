//! One run: clients move money between accounts and read all of them, under faults. Then the faults
//! end, all locks expire, and one more client resolves each lock that it meets, once.

use std::pin::pin;

use futures_util::future::{Either, select};
use proto::kvrpcpb::{KeyError, Op, PessimisticLockRequest, PessimisticRollbackRequest};
use standalone::raw::MAX_KEY_LEN;
use txn::client::Key;
use txn_suite::harness::world::{TTL, lock};

use crate::client::Transaction;
use crate::cluster::{Cluster, LETTERS, region_of};
use crate::history::{Event, History, balance};
use crate::net::{Faults, Net, TICK};
use crate::resolver::resolve;

/// The time after which clients begin no more transactions, in milliseconds.
const LENGTH: u64 = 20_000;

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
                if client < WRITERS {
                    transfer(&net).await;
                } else {
                    audit(&net).await;
                }
                net.sleep(net.between(0, 400)).await;
            }
        });
    }
    cluster.run();
    net.state().faults = Faults::NONE;
    cluster.spawn(resolve_all(net.clone()));
    cluster.run();
    let mut history = std::mem::take(&mut net.state().history);
    if !history.has_failed() {
        history.check(&cluster.rows());
    }
    history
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

/// The choices of one transfer. The first account pays the others.
struct Plan {
    accounts: Vec<Key>,
    is_pessimistic: bool,
    /// A further account that is locked in share mode.
    shared: Option<Key>,
}

async fn transfer(net: &Net) {
    let (mut accounts, is_pessimistic) = (choose_accounts(net), net.chance(35));
    let spare = if net.chance(70) { accounts.pop() } else { None };
    let shared = spare.filter(|_| is_pessimistic && net.chance(40));
    // The Go client commits shared locks in two phases.
    let may = |percent| shared.is_none() && net.chance(percent);
    let mut txn = Transaction::begin(net, may(70), may(50)).await;
    let start = txn.start;
    if net.chance(15) {
        net.note(start, Event::OpenForSeconds);
        net.sleep(TTL + TICK).await;
    }
    if prepare(net, &mut txn, &Plan { accounts, is_pessimistic, shared }).await.is_none() {
        return;
    }
    if !net.chance(net.faults().deaths) {
        return txn.commit().await;
    }
    // The client dies with only its pessimistic locks, or at any point of its commit.
    if is_pessimistic && net.chance(50) {
        return net.note(start, Event::Died);
    }
    if let Either::Right(_) = select(pin!(txn.commit()), net.sleep(net.between(1, 6 * TICK))).await
    {
        net.note(start, Event::Died);
    }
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
    let amount = net.between(1, 1_000).cast_signed();
    let total = amount * (plan.accounts.len() as u64 - 1).cast_signed();
    for (at, (account, value)) in plan.accounts.iter().zip(values).enumerate() {
        let money = balance(value.as_deref()) + if at == 0 { -total } else { amount };
        txn.put(account.clone(), money.to_string().into_bytes());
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
    for account in accounts() {
        let (start, region) = (net.timestamp(), region_of(&account));
        let request =
            PessimisticLockRequest { wait_timeout: -1, ..lock(start, start, &[&account]) };
        let response = net.insist(region, request).await;
        if let Some(KeyError { locked: Some(lock), .. }) = response.errors.first() {
            resolve(&net, lock, 0).await;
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
