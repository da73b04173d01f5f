"""Light concurrent clients that report to a checker. Each is a script piped into `tinykv ctl`.

Raw keys are written only once, because a repeated raw write may arrive after a later one.
Transactions overwrite pairs of keys in different regions. `ctl` commits only in two phases, so
`Bank` adds the other modes.
"""

import collections
import itertools
import json
import random
import select
import subprocess
import threading
import time
import traceback

from checker import Checker
from cluster import expect, wait

# The first letters of keys. A split at each of them spreads the load over regions.
PREFIXES = "adgmt"
PAIRS = [("a-txn", "m-txn"), ("d-txn", "t-txn")]

# Each client's pause between two operations, and its time limit for an answer, in seconds.
PAUSE, PATIENCE = 0.25, 15

# The flags of `tinykv bench` for each mode of commit.
MODES = {"two-phase": ["--two-pc"], "async": [], "one-phase": ["--one-pc"]}

# The number of accounts, and a split key that leaves most of them in one region. A transfer within a
# region can commit in one phase.
ACCOUNTS, ACCOUNT_SPLIT = 50, "bank/0000000040"


class NoAnswer(Exception):
    """The command may or may not have taken effect."""


class Session:
    """A `ctl` process. It keeps its cached leaders until a command fails."""

    def __init__(self, cluster):
        self.command = [cluster.binary, *cluster.ctl_args()]
        self.process = None

    def ask(self, *commands):
        """Runs commands of which only the last one prints a line. Returns that line."""
        self.process = self.process or subprocess.Popen(
            self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL, bufsize=0)
        try:
            self.process.stdin.write("".join(f"{command}\n" for command in commands).encode())
            if select.select([self.process.stdout], [], [], PATIENCE)[0]:
                if line := self.process.stdout.readline():
                    return line.decode().strip()
        except BrokenPipeError:
            pass
        self.close()
        raise NoAnswer

    def number(self, *commands):
        line = self.ask(*commands)
        return 0 if line == "(nothing)" else int(line)

    def close(self):
        if self.process:
            with self.process:
                self.process.kill()
        self.process = None


class Load:
    """Runs the clients during a `with` block."""

    def __init__(self, cluster):
        self.cluster, self.checker = cluster, Checker()
        self.recent = collections.deque(["a-raw"], maxlen=8)
        self.timestamp = 0
        self.stopping = threading.Event()
        clients = [self.write_raw, self.read_raw, self.write_pair, self.read_pair]
        self.done = {client: 0 for client in clients}
        # The longest time that a client has needed for a success, with all its failed attempts.
        self.longest_pause = 0.0
        self.threads = [threading.Thread(target=self.repeat, args=[client]) for client in clients]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def repeat(self, client):
        session, numbers = Session(self.cluster), itertools.count(1)
        began = None
        while not self.stopping.wait(PAUSE):
            try:
                began = began or time.monotonic()
                client(session, next(numbers))
                self.longest_pause = max(self.longest_pause, time.monotonic() - began)
                began = None
                self.done[client] += 1
            except NoAnswer:
                pass
            except Exception:
                self.checker.violations.append(traceback.format_exc())
                break
        session.close()

    def write_raw(self, session, number):
        key = f"{PREFIXES[number % len(PREFIXES)]}{number}-raw"
        self.checker.sending(key, number)
        # A script ends at its first error, so an answer to `get` acknowledges the `put`.
        value = session.number(f"put {key} {number}", f"get {key}")
        self.checker.acknowledged(key, number)
        self.checker.read({key: number}, {key: value})
        self.recent.append(key)

    def read_raw(self, session, _):
        key = random.choice(self.recent)
        floors = self.checker.floors([key])
        self.checker.read(floors, {key: session.number(f"get {key}")})

    def write_pair(self, session, number):
        pair = PAIRS[number % len(PAIRS)]
        # Read first, or the new value would hide the loss of the previous one.
        self.begin(session, pair)
        for key in pair:
            self.checker.sending(key, number)
        session.ask(*(f"txn put {key} {number}" for key in pair), "txn commit")
        for key in pair:
            self.checker.acknowledged(key, number)

    def read_pair(self, session, _):
        self.begin(session, random.choice(PAIRS))
        session.ask("txn rollback")

    def begin(self, session, pair):
        floors, earlier = self.checker.floors(pair), self.timestamp
        self.timestamp = start = int(session.ask("txn begin").split()[-1])
        if start <= earlier:
            self.checker.violations.append(f"timestamp {start} came after {earlier}")
        self.checker.snapshot(floors, {key: session.number(f"txn get {key}") for key in pair})

    def progress(self):
        """Waits until each client has completed operations that began after this call."""
        goals = {client: done + 3 for client, done in self.done.items()}
        wait("progress of all clients", lambda: self.checker.violations
             or all(self.done[client] >= goal for client, goal in goals.items()))

    def audit(self):
        """Reads all keys, and fails if the checker has found anything so far."""
        floors, scan = self.checker.floors(), ["scan", "--limit", "100000000"]
        lines = self.cluster.ctl(*scan).splitlines() + self.cluster.ctl("txn", *scan).splitlines()
        pairs = (line.split(" = ") for line in lines)
        self.checker.read(floors, {key: int(value) for key, value in pairs})
        expect(not self.checker.violations, "\n".join(self.checker.violations[:10]))


class Bank:
    """Runs `tinykv bench bank` in each mode of commit during a `with` block. It checks its own sums."""

    def __init__(self, cluster, checker):
        self.cluster, self.checker = cluster, checker
        self.committed = dict.fromkeys(MODES, 0)
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.repeat, args=[mode]) for mode in MODES]

    def __enter__(self):
        opened = self.bench("--count", "1")
        expect(opened.returncode == 0, opened.stdout)
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def bench(self, *flags):
        return self.cluster.run("bench", "bank", "--pd", self.cluster.pd(), "--json",
                                "--keys", str(ACCOUNTS), "--clients", "1", *flags)

    def repeat(self, mode):
        try:
            while not self.stopping.wait(PAUSE):
                self.transfer(mode)
        except Exception:
            self.checker.violations.append(traceback.format_exc())

    def transfer(self, mode):
        """Runs the bench once. During a fault it may fail, but it must not find wrong data."""
        done = self.bench("--skip-load", "--seed", str(random.getrandbits(32)), *MODES[mode])
        for wrong in ["the bank is wrong", "accounts are missing", "is not an account", "panicked"]:
            expect(wrong not in done.stdout, done.stdout)
        if done.returncode == 0:
            operations = json.loads(done.stdout.splitlines()[-1])["operations"]
            self.committed[mode] += operations.get("transfer", {"done": 0})["done"]
