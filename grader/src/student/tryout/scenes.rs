//! The steps that `cargo grade try` plays with each system.
//!
//! A step is printed after it has happened, with the main holes that it needs. The test of the
//! starter in `grader/interop` checks that the servers really enter these holes. Each scene ends
//! with all servers running.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::{Read, Write};
use std::net::TcpStream;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use super::rig::{Rig, TIMEOUT, field, free_addresses};
use crate::grading::report::fit;
use crate::grading::report::paint::Paint;
use crate::grading::report::paint::say;
use crate::model::checkpoint::Solved;
use crate::model::track;

const KEY: &str = "greeting";

/// The name of a whole Raft that the student has not written.
pub(super) const COURSE_RAFT: &str = "the course's Raft";

/// The length at which the replicas truncate their log. A leader waits for a dead follower until
/// the log is twice as long.
const LOG_ENTRIES: u64 = 10;

/// The length of the values that fill a region. A command line on Windows has at most 32,767
/// characters.
const LARGE: usize = 30_000;

/// The number of such values. Together they have half more than the size at which regions split.
const LARGE_VALUES: usize = 54;

/// The opening balance of each account.
const BALANCE: u64 = 100;

/// A run in progress.
pub(super) struct Scene {
    pub(super) rig: Rig,
    pub(super) paint: Paint,
    /// The name of the Raft that runs, if the student has not written it as holes.
    pub(super) whole_raft: Option<&'static str>,
    pub(super) solved: Solved,
}

/// The addresses of a running system.
pub(super) struct Addresses {
    pub(super) pd: String,
    /// The status pages of the scheduler, if there is one.
    pub(super) status: Option<String>,
}

impl Scene {
    fn tell(&self, step: &str, what: &str, holes: &str) {
        let mut text = format!("  {} {what}\n", self.paint.good(format!("{step:<8}")));
        let mut parts: Vec<&str> = holes.split(", ").filter(|hole| !hole.is_empty()).collect();
        if let Some(raft) = self.whole_raft.filter(|_| parts.iter().any(|id| track::replaces(id))) {
            parts.retain(|id| !track::replaces(id));
            parts.insert(0, raft);
        }
        let (given, own): (Vec<&str>, Vec<&str>) =
            parts.iter().partition(|part| **part == COURSE_RAFT || self.solved.has(part));
        for (label, holes) in [("your code", own), ("came solved", given)] {
            if !holes.is_empty() {
                let line = format!("           {label}: {}", holes.join(", "));
                text += &self.paint.dim(fit::hanging(&line, self.paint.room(0)) + "\n");
            }
        }
        say(&text);
    }

    fn put(&mut self, pd: &str, key: &str, value: &str) -> Result<()> {
        let words = ["standalone", "put", key, value, "--pd-addr", pd];
        self.rig.until("a write did not succeed", |rig| rig.call(&words).map(drop))
    }

    /// Reads [`KEY`], which must have this value. Returns the id of the store that answered.
    fn expect(&mut self, pd: &str, value: &str) -> Result<String> {
        let words = ["standalone", "get", KEY, "--pd-addr", pd];
        let line = self.rig.until("a read did not succeed", |rig| rig.call(&words))?;
        let (found, store) = answer(&line)?;
        ensure!(found == value, "{KEY} was written as {value}, but a read returned: {found}");
        Ok(store.to_owned())
    }

    fn kill(&mut self, server: usize, role: &str) -> Result<()> {
        let process = self.rig.kill(server)?;
        let name = self.rig.name(server);
        self.tell(
            "kill",
            &format!("{name}{role} is killed without warning (process {process})"),
            "",
        );
        Ok(())
    }

    /// Describes the options of stage 2X, from the start-up line of a store.
    fn extras(&self, server: usize) -> Result<String> {
        let line = self.rig.last_line(server, "ready ")?;
        let [pre_vote, check_quorum, leases] =
            ["pre-vote", "check-quorum", "leases"].map(|name| field(&line, name));
        Ok(format!("PreVote {}, CheckQuorum {}, leases {}", pre_vote?, check_quorum?, leases?))
    }
}

/// Splits the client's line `VALUE (region 2, store 1 at ADDRESS)` into the value and the store.
fn answer(line: &str) -> Result<(&str, &str)> {
    let parts = line
        .rsplit_once(" (")
        .and_then(|(value, place)| Some((value, place.split_once("store ")?.1.split(' ').next()?)));
    parts.with_context(|| format!("the client printed `{line}`"))
}

/// Returns a number that differs from run to run.
fn random() -> u64 {
    1_000 + RandomState::new().build_hasher().finish() % 9_000
}

/// After stage 1: a write survives the death of the only store.
pub(super) fn one_store(scene: &mut Scene) -> Result<Addresses> {
    let at = free_addresses(2)?;
    let (pd, value) = (&at[0], format!("hello-{}", random()));
    let store = scene.rig.start("the store", &["standalone", "--pd-addr", pd, "--addr", &at[1]])?;
    scene.tell("start", &format!("one process serves TiKV's protocol at {pd}"), "");
    scene.put(pd, KEY, &value)?;
    scene.tell("write", &format!("{KEY} = {value} is on the disk"), "1.raw_put, 1.write");
    scene.kill(store, "")?;
    scene.rig.restart(store)?;
    scene.expect(pd, &value)?;
    scene.tell("read", &format!("a new process returns {value}"), "1.raw_get, 1.read");
    Ok(Addresses { pd: pd.clone(), status: None })
}

/// The state that a member of a group has last logged.
#[derive(Clone, Copy)]
struct Replica {
    leader: u64,
    term: u64,
    truncated: u64,
    applied: u64,
    last: u64,
}

fn replica(rig: &Rig, server: usize) -> Result<Replica> {
    let line = rig.last_line(server, " replica: ")?;
    let number = |name| anyhow::Ok(field(&line, name)?.parse()?);
    Ok(Replica {
        leader: number("leader")?,
        term: number("term")?,
        truncated: number("truncated")?,
        applied: number("applied")?,
        last: number("last")?,
    })
}

/// Waits until these members follow one of them and have applied all its entries. Returns the
/// leader's number and state. Server `n` is store `n + 1`.
fn agreed(rig: &mut Rig, servers: &[usize]) -> Result<(usize, Replica)> {
    rig.until("the replicas did not agree on a leader and its entries", |rig| {
        let states: Vec<_> = servers.iter().map(|&n| replica(rig, n)).collect::<Result<_>>()?;
        let leader = servers.iter().position(|&n| n as u64 + 1 == states[0].leader);
        let leader = leader.context("there is no leader")?;
        let led = states[leader];
        for (n, state) in servers.iter().zip(&states) {
            let (name, Replica { leader, term, applied, .. }) = (rig.name(*n), state);
            ensure!(
                (*leader, *term, *applied) == (led.leader, led.term, led.last),
                "store {} leads term {} with {} entries, but {name} follows store {leader} in term \
                 {term} and has applied {applied}",
                led.leader,
                led.term,
                led.last
            );
        }
        Ok((servers[leader], led))
    })
}

/// After stage 2B: a write survives the death of the leader.
pub(super) fn replicas(scene: &mut Scene) -> Result<Addresses> {
    group(scene, false)
}

/// After stage 2C: the killed leader also misses entries that the others truncate.
pub(super) fn snapshots(scene: &mut Scene) -> Result<Addresses> {
    group(scene, true)
}

fn group(scene: &mut Scene, truncates: bool) -> Result<Addresses> {
    let (at, all) = (free_addresses(3)?, [0, 1, 2]);
    let peers = format!("1={},2={},3={}", at[0], at[1], at[2]);
    let entries = LOG_ENTRIES.to_string();
    for id in ["1", "2", "3"] {
        let mut words =
            vec!["raftkv", "--id", id, "--peers", &peers, "--log", "info,replica=debug"];
        if truncates {
            words.extend(["--log-entries", &entries]);
        }
        scene.rig.start(&format!("store {id}"), &words)?;
    }
    scene.tell("start", &format!("three processes, with {}", scene.extras(0)?), "");
    let (_, Replica { leader, term, .. }) = agreed(&mut scene.rig, &all)?;
    let holes = "2AA.tick, 2AA.campaign, 2AA.request_vote, 2AA.become_leader";
    scene.tell("elect", &format!("store {leader} leads term {term}"), holes);
    let value = format!("hello-{}", random());
    scene.put(&at[0], KEY, &value)?;
    let holes = "2B.propose, 2AB.handle_append, 2B.persist, 2AB.maybe_commit, 2B.apply";
    scene.tell("write", &format!("{KEY} = {value} is on a majority of the disks"), holes);

    let (killed, _) = agreed(&mut scene.rig, &all)?;
    scene.kill(killed, ", the leader,")?;
    let others: Vec<usize> = all.into_iter().filter(|&n| n != killed).collect();
    let pd = &at[others[0]];
    let store = scene.expect(pd, &value)?;
    let what = format!("store {store} is the new leader, and returns {value}");
    scene.tell("read", &what, "2AB.open_term, 2AB.read_index, 2B.read");

    let (mut how, mut holes) = ("from the leader's log", "2B.restart, 2AB.send_append");
    if truncates {
        truncate(scene, pd, &others)?;
        how = "with a snapshot";
        holes = "2CA.send_snapshot, 2CB.snap_build, 2CA.restore, 2CB.snap_install";
    }
    scene.rig.restart(killed)?;
    let (leader, _) = agreed(&mut scene.rig, &all)?;
    scene.tell("restart", &format!("store {} has caught up {how}", killed + 1), holes);
    say("\n");
    for n in all {
        let Replica { term, truncated, applied, .. } = replica(&scene.rig, n)?;
        let (name, role) = (scene.rig.name(n), if n == leader { "leader" } else { "follower" });
        let first = truncated + 1;
        say(&format!(
            "  {name}  {role:<8}  term {term}, applied index {applied}, log from {first}\n"
        ));
    }
    Ok(Addresses { pd: pd.clone(), status: None })
}

/// Writes until the running members have dropped entries that the killed one never had.
fn truncate(scene: &mut Scene, pd: &str, running: &[usize]) -> Result<()> {
    let (_, before) = agreed(&mut scene.rig, running)?;
    let writes = 3 * LOG_ENTRIES;
    for n in 0..writes {
        scene.put(pd, &format!("key-{n:02}"), "more")?;
    }
    let dropped = scene.rig.until("the log was not truncated", |rig| {
        let both = replica(rig, running[0])?.truncated.min(replica(rig, running[1])?.truncated);
        ensure!(both > before.last, "it still begins at entry {}", both + 1);
        Ok(both)
    })?;
    let what = format!("after {writes} more writes, the entries up to {dropped} are removed");
    scene.tell("truncate", &what, "2CB.log_gc, 2CB.compact_log");
    Ok(())
}

/// The parts of the scheduler's page `/status` that show whether all regions have their copies.
#[derive(Deserialize)]
struct Status {
    regions: usize,
    tail_split_off: bool,
    stores: Vec<StoreStatus>,
    operators: Vec<String>,
}

#[derive(Deserialize)]
struct StoreStatus {
    regions: usize,
    pending: usize,
}

/// A scheduler and three stores.
struct Cluster {
    pd: String,
    status: String,
    /// The number and the id of each store.
    stores: Vec<(usize, String)>,
}

impl Cluster {
    fn start(scene: &mut Scene) -> Result<Cluster> {
        let at = free_addresses(5)?;
        let (pd, status) = (at[3].clone(), at[4].clone());
        let words = ["tinykv", "scheduler", "--addr", &pd, "--status-addr", &status];
        scene.rig.start("scheduler", &words)?;
        let mut stores = Vec::new();
        for (n, addr) in (1..).zip(&at[..3]) {
            let words = ["tinykv", "store", "--scheduler", &pd, "--addr", addr, "--split-mib", "1"];
            let server = scene.rig.start(&format!("node {n}"), &words)?;
            let id = field(&scene.rig.last_line(server, "ready ")?, "id")?.to_owned();
            scene.rig.rename(server, format!("store {id}"));
            stores.push((server, id));
        }
        let what = format!("a scheduler and three stores, with {}", scene.extras(stores[0].0)?);
        scene.tell("start", &what, "3C.ids, 3C.announce");
        let cluster = Cluster { pd, status, stores };
        cluster.copied(&mut scene.rig, 2)?;
        let holes = "3C.replica_checker, 3C.plan, 3A.propose, 3B.conf_apply, 2CB.snap_install";
        scene.tell("copy", "the scheduler has put a replica of each region on each store", holes);
        Ok(cluster)
    }

    /// Waits for at least this many regions, each on all stores. Returns their number.
    fn copied(&self, rig: &mut Rig, least: usize) -> Result<usize> {
        rig.until(&format!("the cluster did not get {least} regions on three stores"), |_| {
            let Status { regions, tail_split_off, stores, operators } = self.status()?;
            ensure!(tail_split_off && regions >= least, "it has {regions}");
            ensure!(operators.is_empty(), "the scheduler still runs {}", operators.join(", "));
            let complete = |store: &StoreStatus| store.regions == regions && store.pending == 0;
            ensure!(stores.iter().all(complete), "a store lacks a replica, or is behind");
            Ok(regions)
        })
    }

    fn status(&self) -> Result<Status> {
        let mut stream = TcpStream::connect(&self.status)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(b"GET /status HTTP/1.0\r\n\r\n")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let (_, page) = answer.split_once("\r\n\r\n").unwrap_or_default();
        serde_json::from_str(page).with_context(|| format!("the scheduler answered: {page}"))
    }

    /// Kills the store with this id and role, calls `read`, and starts the store again.
    fn fail_over(
        self,
        scene: &mut Scene,
        id: &str,
        role: &str,
        read: impl FnOnce(&mut Scene) -> Result<()>,
    ) -> Result<Addresses> {
        let found = self.stores.iter().find(|(_, known)| known == id);
        let &(server, _) = found.with_context(|| format!("the leader's store {id} is unknown"))?;
        scene.kill(server, role)?;
        read(scene)?;
        scene.rig.restart(server)?;
        scene.tell("restart", &format!("store {id} runs again on its old data"), "2B.restart");
        Ok(Addresses { pd: self.pd, status: Some(self.status) })
    }
}

/// After stage 3C: a region grows and splits, and a write survives the death of its leader.
pub(super) fn regions(scene: &mut Scene) -> Result<Addresses> {
    let cluster = Cluster::start(scene)?;
    let (pd, large) = (cluster.pd.clone(), "x".repeat(LARGE));
    for n in 0..LARGE_VALUES {
        scene.put(&pd, &format!("key-{n:02}"), &large)?;
    }
    let regions = cluster.copied(&mut scene.rig, 3)?;
    let kib = (LARGE * LARGE_VALUES) >> 10;
    let what = format!("after {kib} KiB of writes, the 2 regions have become {regions}");
    scene.tell("split", &what, "3B.split_size, 3C.split, 3B.split_apply, 3B.split_ready");
    let value = format!("hello-{}", random());
    scene.put(&pd, KEY, &value)?;
    scene.tell("write", &format!("{KEY} = {value} is in its region"), "3C.region_map, 3B.propose");
    let leader = scene.expect(&pd, &value)?;
    cluster.fail_over(scene, &leader, ", the leader of that key's region,", |scene| {
        let store = scene.expect(&pd, &value)?;
        let what =
            format!("the scheduler names store {store} as the leader, which returns {value}");
        scene.tell("read", &what, "2AA.campaign, 3C.region_heartbeat");
        Ok(())
    })
}

/// After stage 4C: a transfer between two regions is all or nothing, although its client dies. The
/// first transfer also loses the store that leads its secondary.
pub(super) fn transactions(scene: &mut Scene) -> Result<Addresses> {
    let cluster = Cluster::start(scene)?;
    let bank = Bank { pd: cluster.pd.clone() };
    bank.open(scene)?;
    cluster.copied(&mut scene.rig, 3)?;
    let what = format!("alice and bob have {BALANCE} each, in two regions");
    scene.tell("commit", &what, "3C.tso, 4B.execute, 4B.prewrite, 4B.commit, 4A.txn");

    let amount = 1 + random() % (BALANCE / 2);
    let balances = [BALANCE - amount, BALANCE + amount];
    bank.die_in_transfer(scene, "after-commit", balances)?;
    let what = format!("a client sends {amount} from alice to bob, commits only alice, and dies");
    scene.tell("transfer", &what, "");
    // The raw key is in the region of `bob`. It is also for `--stay`.
    scene.put(&bank.pd, KEY, "hello")?;
    let leader = scene.expect(&bank.pd, "hello")?;
    cluster.fail_over(scene, &leader, ", the leader of bob's region,", |scene| {
        let found = bank.expect(scene, balances)?;
        let what = format!("a reader meets the lock on bob, and commits it: {found}");
        scene.tell("resolve", &what, "4B.blocks, 4C.check_txn_status, 4C.resolve_lock");

        bank.die_in_transfer(scene, "before-commit", [BALANCE, BALANCE])?;
        let what = format!("a client sends the {amount} back, locks both keys, and dies");
        scene.tell("transfer", &what, "");
        let found = bank.expect(scene, balances)?;
        let what = format!("a reader lets the locks expire, and rolls them back: {found}");
        let holes = "4C.check_txn_status, 4C.rollback, 4C.resolve_lock, 4A.get_value";
        scene.tell("resolve", &what, holes);
        Ok(())
    })
}

/// The two accounts of [`transactions`], in the cluster at this address.
struct Bank {
    pd: String,
}

impl Bank {
    /// Runs a client of `tinykv` once, and returns its output.
    fn call(&self, rig: &Rig, client: &str, words: &[&str]) -> Result<String> {
        rig.call(&[&["tinykv", client, "--pd", &self.pd], words].concat())
    }

    fn ctl(&self, scene: &mut Scene, words: &[&str]) -> Result<String> {
        let failure = format!("`ctl {}` did not succeed", words.join(" "));
        scene.rig.until(&failure, |rig| self.call(rig, "ctl", words))
    }

    /// Opens both accounts, with the border of a region between them.
    fn open(&self, scene: &mut Scene) -> Result<()> {
        self.ctl(scene, &["split", "b"])?;
        for account in ["alice", "bob"] {
            self.ctl(scene, &["txn", "put", account, &BALANCE.to_string()])?;
        }
        Ok(())
    }

    /// Runs a client that writes these balances and dies at `moment`. Its primary is `alice`.
    fn die_in_transfer(&self, scene: &mut Scene, moment: &str, balances: [u64; 2]) -> Result<()> {
        let [alice, bob] = balances.map(|balance| balance.to_string());
        scene.rig.until("a client did not get as far as its death", |rig| {
            // These reads resolve the locks of an attempt that has failed.
            self.call(rig, "ctl", &["txn", "get", "alice"])?;
            self.call(rig, "ctl", &["txn", "get", "bob"])?;
            self.call(rig, "dying-client", &[moment, "alice", &alice, "bob", &bob])
        })?;
        ensure!(self.is_bob_locked(scene)?, "a client has prewritten bob, but bob has no lock");
        Ok(())
    }

    /// Reads both accounts, which must have these balances. Returns them in words.
    fn expect(&self, scene: &mut Scene, [alice, bob]: [u64; 2]) -> Result<String> {
        // The secondary comes first, so that its reader must ask at the primary.
        for (account, balance) in [("bob", bob), ("alice", alice)] {
            let found = self.ctl(scene, &["txn", "get", account])?;
            ensure!(
                found == balance.to_string(),
                "{account} must have {balance} after that transfer, but a read returned: {found}"
            );
        }
        ensure!(
            !self.is_bob_locked(scene)?,
            "a read has passed the lock on bob, which is still there"
        );
        Ok(format!("alice {alice}, bob {bob}"))
    }

    fn is_bob_locked(&self, scene: &mut Scene) -> Result<bool> {
        Ok(self.ctl(scene, &["mvcc", "bob"])?.starts_with("locked"))
    }
}
