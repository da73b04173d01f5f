"""The mistakes of an operator, each followed by its repair from docs/src/operations.md.

A mistake gets a healthy cluster under load, and a random generator.
"""

import ctypes
import glob
import json
import os
import re
import resource
import shutil
import time
from pathlib import Path

from cluster import DEGRADED, HEALTHY, Server, expect, expect_in, wait
from load import PREFIXES, NoAnswer, Session

MISTAKES = {}

START = "the same tinykv store / tinykv scheduler again"
REPLACE = "tinykv ctl remove-store ID; tinykv store --data NEW --addr NEW"
RECOVER = "tinykv recover-scheduler --data DIR --from STORE-DIR; tinykv scheduler"
DATABASES = ["store/kv.redb", "store/raft.redb", "store/raft.wal"]


def mistake(repair):
    def register(function):
        MISTAKES[function.__name__.replace("_", "-")] = (function, repair)
        return function
    return register


class Clock:
    """The wall clock of one server's next start, faked by libfaketime in that process only."""

    @staticmethod
    def library():
        found = glob.glob("/usr/lib*/**/faketime/libfaketimeMT.so.1")
        expect(found, "libfaketime is missing: run `apt-get install libfaketime`")
        return found[0]

    def __init__(self, server, seconds=0):
        self.file = server.data.with_suffix(".clock")
        self.set(seconds)
        server.env = {"LD_PRELOAD": self.library(), "FAKETIME_TIMESTAMP_FILE": str(self.file),
                      "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}

    def set(self, seconds):
        making = self.file.with_suffix(".new")
        making.write_text(f"{seconds:+d}\n")
        making.rename(self.file)


def record(store):
    return json.loads((store.data / "store/cluster.json").read_text())


def stamp(store, witness):
    return record(witness)["stores"].get(store.id, {"stamp": 0})["stamp"]


def wait_for_witness(store, witness):
    """Waits until `witness` knows a later stamp than the store has now."""
    now = stamp(store, store)
    wait("a new stamp", lambda: stamp(store, witness) > now)


def refused_and_replaced(cluster, store, *parts):
    store.refuses("tinykv ctl remove-store", *parts)
    cluster.replace(store)
    shutil.rmtree(store.data)


@mistake(START)
def kill_one(cluster, _, rng):
    server = rng.choice(cluster.members())
    server.kill()
    time.sleep(rng.uniform(0, 6))
    server.start()


@mistake(START)
def kill_several(cluster, _, rng):
    servers = rng.sample(cluster.members(), rng.randint(2, 4))
    for server in servers:
        server.process.kill()
    for server in servers:
        server.kill()
    time.sleep(rng.uniform(0, 3))
    cluster.start()


def restart_each(cluster, load, end):
    for store in cluster.stores:
        end(store)
        load.progress()
        cluster.start()
        load.progress()


@mistake(START)
def rolling_sigterm(cluster, load, _):
    restart_each(cluster, load, Server.stop)


@mistake(START)
def rolling_kill(cluster, load, _):
    restart_each(cluster, load, Server.kill)


@mistake("none: one of the two processes ends")
def twin(cluster, _, rng):
    """Starts a copy of a store's directory while the store runs, or at the same time as the store."""
    store, copy = rng.choice(cluster.stores), Server(cluster, "store")
    end, resume = rng.choice([(Server.freeze, Server.thaw), (Server.kill, Server.spawn)])
    end(store)
    shutil.copytree(store.data, copy.data)
    resume(store)
    copy.spawn()
    wait("the end of one twin", lambda: not (store.runs() and copy.runs()))
    winner, loser = (store, copy) if store.runs() else (copy, store)
    loser.ends(1, "copy")
    winner.ready()
    cluster.stores[cluster.stores.index(store)] = winner
    shutil.rmtree(loser.data)


def trace(request, thread):
    libc = ctypes.CDLL(None, use_errno=True)
    expect(libc.ptrace(request, thread, None, None) == 0, f"ptrace: {os.strerror(ctypes.get_errno())}")


@mistake("repair the disk")
def hung_disk(cluster, load, rng):
    """Suspends the thread that commits one of a store's files, as if its fsync did not return."""
    seize, interrupt, detach, any_thread = 0x4206, 0x4207, 17, 0x40000000
    store, name = rng.choice(cluster.stores), rng.choice(["log writer\n", "kv writer\n"])
    tasks = Path(f"/proc/{store.process.pid}/task").iterdir()
    thread = next(int(task.name) for task in tasks if (task / "comm").read_text() == name)
    trace(seize, thread)
    try:
        trace(interrupt, thread)
        os.waitpid(thread, any_thread)
        wait("the report of a stuck store", lambda: cluster.state(store) == "Stuck")
        expect_in(cluster.health(DEGRADED), f"store {store.id} at {store.addr} is stuck")
        load.progress()
    finally:
        trace(detach, thread)


@mistake(REPLACE)
def damaged_page(cluster, load, rng):
    """Changes digits in the file of a running store whose cache is smaller than its data."""
    store, value = rng.choice(cluster.stores), "7" * 4000
    keys = [f"{PREFIXES[number % len(PREFIXES)]}{number}-large" for number in range(600)]
    store.stop()
    store.start("--cache-mib", "1")

    def write_all():
        session = Session(cluster)
        for key in keys:
            load.checker.sending(key, int(value))
            try:
                session.ask(f"put {key} {value}", f"get {key}")
                load.checker.acknowledged(key, int(value))
            except NoAnswer:
                pass
        session.close()

    write_all()
    # Both of the file's commits must have the damaged pages.
    time.sleep(3)
    with open(store.data / "store/kv.redb", "r+b") as file:
        for found in re.finditer(b"7{4000}", file.read()):
            os.pwrite(file.fileno(), b"9", found.start() + rng.randrange(4000))
    write_all()
    store.ends(1, "has changed on the disk", "start the store again")
    refused_and_replaced(cluster, store, "kv.redb")


@mistake("kill -CONT PID")
def sigstop(cluster, _, rng):
    servers = rng.sample(cluster.members(), rng.randint(1, 2))
    for server in servers:
        server.freeze()
    time.sleep(rng.uniform(1, 25))
    for server in servers:
        server.thaw()


@mistake("kill -CONT PID")
def lost_majority(cluster, _, rng):
    """Lets the leader of the bank outlive its majority. Its memory keeps what a kill would clear."""
    def leader():
        found = re.search(r"on store (\d+) leads", cluster.ctl("region", "bank/"))
        return found and next(store for store in cluster.stores if store.id == found[1])

    survivor = wait("a leader", leader)
    others = [store for store in cluster.stores if store is not survivor]
    for store in others:
        store.freeze()
    # A store answers "unknown" after five seconds.
    time.sleep(rng.uniform(6, 10))
    # The survivor has the longest log, and would be elected again.
    survivor.freeze()
    for store in others:
        store.thaw()
    wait("another leader", lambda: leader() in others)
    survivor.thaw()


@mistake("none: the second process is refused")
def double_start(cluster, _, rng):
    first = rng.choice(cluster.members())
    second = Server(cluster, first.kind)
    second.data, second.addr = first.data, rng.choice([first.addr, second.addr])
    second.refuses("in use by another process")


@mistake(REPLACE)
def missing_file(cluster, _, rng):
    store = rng.choice(cluster.stores)
    name = rng.choice([*DATABASES, "store/cluster.json", "identity"])
    store.kill()
    (store.data / name).unlink()
    refused_and_replaced(cluster, store, name)


@mistake(REPLACE)
def empty_disk(cluster, _, rng):
    store = rng.choice(cluster.stores)
    store.kill()
    shutil.rmtree(store.data)
    refused_and_replaced(cluster, store, "another --addr")


def outdated_copy(server, load):
    """Copies a stopped server, lets it work, and kills it."""
    server.stop()
    copy = server.back_up()
    server.start()
    load.progress()
    server.kill()
    return copy


@mistake(REPLACE)
def old_file(cluster, load, rng):
    store, name = rng.choice(cluster.stores), rng.choice(DATABASES)
    copy = outdated_copy(store, load)
    shutil.copy(copy / name, store.data / name)
    shutil.rmtree(copy)
    refused_and_replaced(cluster, store, "copy")


@mistake(REPLACE)
def old_store(cluster, load, rng):
    store = rng.choice(cluster.stores)
    outdated_copy(store, load)
    store.restore()
    refused_and_replaced(cluster, store, "older copy")


@mistake(REPLACE)
def old_machine(cluster, _, rng):
    """Restores a snapshot of a running machine with a store and the scheduler."""
    store, witness = rng.sample(cluster.stores, 2)
    for step in [Server.freeze, Server.back_up, Server.thaw]:
        step(cluster.scheduler)
        step(store)
    wait_for_witness(store, witness)
    for server in [store, cluster.scheduler]:
        server.kill()
        server.restore()
    cluster.scheduler.start()
    refused_and_replaced(cluster, store, "older copy")


@mistake("tinykv scheduler")
def old_scheduler(cluster, load, rng):
    scheduler = cluster.scheduler
    scheduler.stop()
    scheduler.back_up()
    scheduler.start()
    cluster.split(f"g{rng.randrange(10**6)}")
    load.progress()
    scheduler.kill()
    scheduler.restore()
    scheduler.start()


@mistake(RECOVER)
def lost_scheduler(cluster, _, rng):
    scheduler = cluster.scheduler
    for server in [scheduler, *rng.sample(cluster.stores, rng.randint(0, 3))]:
        server.kill()
    (scheduler.data / "scheduler.redb").unlink()
    scheduler.refuses("tinykv recover-scheduler")
    shutil.rmtree(scheduler.data)
    done = cluster.recover_scheduler(*cluster.stores)
    expect(done.returncode == 0, done.stdout)
    for server in cluster.members():
        if not server.runs():
            server.start()
    # The records may lack the latest removal.
    for _, store, _, state, *_ in map(str.split, cluster.ctl("store").splitlines()):
        if state == "Down" and all(store != member.id for member in cluster.stores):
            cluster.ctl("remove-store", store)


def fill_disk(server, rng):
    """Fails all writes of a process beyond the first pages of a file."""
    limit = rng.choice([0, 4096, 10_000])
    resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (limit, limit))
    server.ends(1, "some space")
    server.start()


@mistake("free some space; tinykv store")
def full_store_disk(cluster, _, rng):
    fill_disk(rng.choice(cluster.stores), rng)


@mistake("free some space; tinykv scheduler")
def full_scheduler_disk(cluster, _, rng):
    fill_disk(cluster.scheduler, rng)


def step_clock(cluster, server, load, rng):
    server.stop()
    clock = Clock(server)
    server.start()
    cluster.health(HEALTHY)
    for seconds in [rng.choice([-3600, -30, 30, 3600]), 0]:
        clock.set(seconds)
        time.sleep(rng.uniform(2, 7))
        load.progress()
    if server is cluster.scheduler:
        server.logs("the clock was set back")
    # The faked clock is slow, because it reads its file at each call.
    server.env = {}
    server.stop()
    server.start()


@mistake("correct the clock")
def store_clock_step(cluster, load, rng):
    step_clock(cluster, rng.choice(cluster.stores), load, rng)


@mistake("correct the clock")
def scheduler_clock_step(cluster, load, rng):
    step_clock(cluster, cluster.scheduler, load, rng)
