#!/usr/bin/env python3
"""Makes random operator mistakes in a real cluster under load, and repairs each by the manual.

After each repair, the cluster must become healthy and still have all acknowledged writes. At the end,
nothing of the faults may be left in a store. The seed decides the mistakes, but not the timing of the
processes. Needs Linux, libfaketime, and the right to trace its own children.
"""

import argparse
import collections
import random
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback
from pathlib import Path

from cluster import HEALTHY, Cluster, expect, page, wait
from load import ACCOUNT_SPLIT, PREFIXES, Bank, Load
from mistakes import MISTAKES, Clock, lost_majority

# The gauges that are 0 on an idle store.
GAUGES = ["txn_memory_locks", "txn_latches", "txn_lock_waiters", "txn_regions_without_timestamp",
          "multiraft_snapshots_held"]


def schedule(names, rng, seconds):
    """Yields each name once, and then more shuffled rounds until the time is over."""
    deadline = time.monotonic() + seconds
    yield from rng.sample(names, len(names))
    while True:
        for name in rng.sample(names, len(names)):
            if time.monotonic() >= deadline:
                return
            yield name


def expect_nothing_left(cluster):
    """Checks that garbage collection reaches the present, and that no store holds anything."""
    def safe_point():
        said = cluster.ctl("gc", "--life-time", "0")
        found = re.search(r"(?:raised to|stays at) (\d+)", said)
        return int(found[1]) if found else 0

    present = cluster.timestamp()
    wait("garbage collection up to the present", lambda: safe_point() >= present, 1)
    for store in cluster.stores:
        for gauge in GAUGES:
            wait(f"{gauge} of {store.name} to be 0",
                 lambda: f"\n{gauge} 0\n" in page(store.status, "/metrics"))


def run(cluster, load, bank, args, pauses):
    rng, began = random.Random(args.seed), time.monotonic()
    cluster.create()
    for key in [*PREFIXES[1:], ACCOUNT_SPLIT]:
        cluster.split(key)
    with load, bank:
        load.progress()
        for name in schedule(args.only, rng, args.seconds):
            print(f"{time.monotonic() - began:6.0f} s  {name}", flush=True)
            load.longest_pause = 0.0
            MISTAKES[name][0](cluster, load, rng)
            cluster.health(HEALTHY)
            load.progress()
            pauses[name].append(load.longest_pause)
            load.audit()
        # Most mistakes end with a restart, which would hide what the earlier ones have left.
        lost_majority(cluster, load, rng)
        cluster.health(HEALTHY)
    load.audit()
    expect_nothing_left(cluster)
    expect(all(bank.committed.values()), f"a mode has committed nothing: {bank.committed}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, required=True, help="the path of tinykv")
    parser.add_argument("--seconds", type=int, default=0,
                        help="the duration; each kind of mistake is made at least once")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", nargs="+", choices=MISTAKES, default=list(MISTAKES),
                        metavar="MISTAKE", help=", ".join(MISTAKES))
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    Clock.library()
    root, pauses = Path(tempfile.mkdtemp(prefix="tinykv-chaos-")), collections.defaultdict(list)
    print(f"seed {args.seed}, data and logs in {root}")
    # Use a copy, because a build may replace the binary during the run.
    with Cluster(shutil.copy(args.binary, root), root) as cluster:
        load, passed = Load(cluster), False
        bank = Bank(cluster, load.checker)
        try:
            run(cluster, load, bank, args, pauses)
            passed = True
        except (Exception, KeyboardInterrupt):
            traceback.print_exc()
    print("\n| mistake | count | longest pause | the cluster came back with |\n|---|---|---|---|")
    for name in args.only:
        longest = max(pauses[name], default=0)
        print(f"| {name} | {len(pauses[name])} | {longest:.2f} s | {MISTAKES[name][1]} |")
    checker = load.checker
    print(f"\n{checker.writes} acknowledged writes, {checker.reads} values checked, "
          f"{len(checker.violations)} violations")
    print("committed transfers:", ", ".join(f"{n} {mode}" for mode, n in bank.committed.items()))
    if not passed:
        sys.exit(f"FAILED: the data and the logs are in {root}")
    shutil.rmtree(root)
    print("passed")


if __name__ == "__main__":
    main()
