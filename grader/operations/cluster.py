"""A cluster of real `tinykv` processes, operated with the commands of docs/src/operations.md.

Each cluster has its own loopback address, so a stopped server's port stays free. Nothing here
asserts how long a step takes: steps wait for a condition, and TIMEOUT only ends a hung run.
"""

import itertools
import os
import re
import shutil
import signal
import subprocess
import threading
import time
import urllib.request

TIMEOUT = 240
HEALTHY, UNAVAILABLE, DEGRADED = 0, 1, 3

_numbers = itertools.count(1)


class Failure(Exception):
    """The cluster has broken a promise of the manual."""


def expect(condition, message):
    if not condition:
        raise Failure(message)


def expect_in(text, *parts):
    for part in parts:
        expect(part in text, f"{part!r} is missing in: {text}")


def wait(goal, condition, pause=0.3):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        expect(time.monotonic() < deadline, f"gave up waiting for {goal}")
        time.sleep(pause)
    return result


def page(address, path):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://{address}{path}", timeout=TIMEOUT) as response:
        return response.read().decode()


class Server:
    """A store or a scheduler, with its directory. It can be started many times."""

    def __init__(self, cluster, kind):
        number = len(cluster.servers)
        cluster.servers.append(self)
        self.kind, self.binary = kind, cluster.binary
        self.name = f"{kind}-{number}"
        self.data = cluster.root / self.name
        self.log = cluster.root / f"{self.name}.log"
        self.addr, self.status = cluster.address(), cluster.address()
        self.flags = ["--scheduler", cluster.pd()] if kind == "store" else []
        self.env, self.lines = {}, []
        self.id = self.process = self.reader = None

    def spawn(self, *flags):
        where = ["--data", self.data, "--addr", self.addr, "--status-addr", self.status]
        # The server inherits that Python ignores SIGXFSZ. So a limit on file sizes makes its writes
        # fail, like a full disk. The limit does not apply to the pipe for its log.
        self.process = subprocess.Popen(
            [self.binary, self.kind, *where, *self.flags, *flags],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env=os.environ | self.env, text=True, restore_signals=False)
        self.lines = []
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        with self.process.stdout as output, open(self.log, "a", buffering=1) as log:
            for line in output:
                self.lines.append(line)
                log.write(line)

    def output(self):
        return "".join(self.lines)

    def logs(self, text):
        wait(f"{text!r} from {self.name}", lambda: text in self.output(), 0.05)

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def _banner(self):
        """Waits for the end of the start. Returns the line `ready`, if there is one."""
        def banner():
            return re.search(r"^ready (?:id=(\d+))?", self.output(), re.M)
        wait(f"{self.name} to start", lambda: banner() or not self.reader.is_alive(), 0.05)
        return banner()

    def ready(self):
        banner = self._banner()
        expect(banner, f"{self.name} does not start: {self.output()}")
        self.id = banner[1]

    def start(self, *flags):
        self.spawn(*flags)
        self.ready()

    def refuses(self, *parts, flags=()):
        """Checks that a start fails with an error that contains all `parts`."""
        self.spawn(*flags)
        expect(not self._banner(), f"{self.name} has started, but must refuse with {parts}")
        self.ends(1, *parts)

    def ends(self, code, *parts):
        wait(f"{self.name} to end", lambda: not self.runs(), 0.05)
        self.reader.join()
        found = self.process.returncode
        expect(found == code, f"{self.name} ended with {found}: {self.output()[-2000:]}")
        expect_in(("\n" + self.output()).rpartition("\nerror: ")[2], *parts)

    def stop(self):
        self.process.terminate()
        self.ends(0)

    def kill(self):
        self.process.kill()
        self.ends(-signal.SIGKILL)

    def freeze(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def back_up(self):
        copy = self.data.with_suffix(".copy")
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(self.data, copy)
        return copy

    def restore(self):
        shutil.rmtree(self.data)
        self.data.with_suffix(".copy").rename(self.data)


class Cluster:
    """A scheduler and its stores. Leaving the `with` block kills all processes.

    `previous` is the program of the release before `binary`.
    """

    def __init__(self, binary, root, previous=None):
        self.binary, self.root = binary, root
        self.previous = previous or binary
        pid = os.getpid()
        self.host = f"127.{128 + pid // 256 % 127}.{pid % 256}.{next(_numbers)}"
        self._ports = itertools.count(23000)
        self.servers, self.stores = [], []
        self.scheduler = Server(self, "scheduler")
        self.further_schedulers = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for server in filter(Server.runs, self.servers):
            server.process.kill()
            server.process.wait()

    def address(self):
        return f"{self.host}:{next(self._ports)}"

    def schedulers(self):
        return [self.scheduler, *self.further_schedulers]

    def pd(self):
        return ",".join(scheduler.addr for scheduler in self.schedulers())

    def members(self):
        return [*self.schedulers(), *self.stores]

    def create(self, stores=3):
        self.scheduler.flags += ["--max-replicas", str(stores)]
        self.stores = [Server(self, "store") for _ in range(stores)]
        self.start()

    def start(self):
        """Starts all stopped servers at once, and waits until the cluster is healthy."""
        stopped = [server for server in self.members() if not server.runs()]
        for server in stopped:
            server.spawn()
        for server in stopped:
            server.ready()
        self.health(HEALTHY)

    def stop(self):
        for server in reversed(self.members()):
            server.stop()

    def run(self, *args):
        return subprocess.run(
            [self.binary, *args], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT, check=False)

    def ctl_args(self):
        status = ",".join(scheduler.status for scheduler in self.schedulers())
        return ["ctl", "--pd", self.pd(), "--status", status]

    def ctl(self, *args, code=0):
        """Repeats a command of `ctl` until it ends with `code`, and returns its output."""
        last = None

        def attempt():
            nonlocal last
            last = self.run(*self.ctl_args(), *args)
            return last.returncode == code

        try:
            wait(f"exit code {code} of `ctl {' '.join(args)}`", attempt, 0.5)
        except Failure as failure:
            raise Failure(f"{failure}: {last.stdout}") from None
        return last.stdout.strip()

    def health(self, code):
        return self.ctl("health", code=code)

    def state(self, store):
        rows = (line.split() for line in self.ctl("store").splitlines())
        return next((row[3] for row in rows if row[1] == store.id), None)

    def timestamp(self):
        return int(self.ctl("tso").split()[0])

    def region_ids(self):
        return {int(line.split()[1]) for line in self.ctl("region").splitlines()}

    def split(self, key):
        def attempt():
            self.run(*self.ctl_args(), "split", key)
            return f"[{key}, " in self.ctl("region")
        wait(f"a split at {key}", attempt)

    def lead(self, store, region):
        def attempt():
            self.run(*self.ctl_args(), "transfer-leader", str(region), store.id)
            return f"on store {store.id} leads" in self.ctl("region", str(region))
        wait(f"{store.name} to lead region {region}", attempt)

    def replace(self, old):
        """Follows "Replace a store"."""
        new = Server(self, "store")
        new.binary = old.binary
        self.ctl("remove-store", old.id)
        new.start()
        self.stores[self.stores.index(old)] = new
        wait(f"the removal of store {old.id}", lambda: self.state(old) == "Tombstone", 1)

    def recover_scheduler(self, *stores):
        """Runs the command of "A lost scheduler"."""
        sources = [store.data for store in stores]
        return self.run("recover-scheduler", "--data", self.scheduler.data, "--from", *sources)
