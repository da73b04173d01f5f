#!/usr/bin/env python3
"""Tries the recipes of docs/src/operations.md with the real binary, each on its own cluster."""

import argparse
import json
import os
import random
import re
import resource
import shutil
import socket
import sys
import tarfile
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import (DEGRADED, HEALTHY, UNAVAILABLE, Cluster, Failure, Server, expect, expect_in,
                     page, wait)
from load import ACCOUNT_SPLIT, Bank, Load, NoAnswer, Session
from mistakes import Clock, fill_disk, record, wait_for_witness

REPOSITORY = Path(__file__).resolve().parents[2]
MANUAL = (REPOSITORY / "docs/src/operations.md").read_text()
RECIPES = {}

# The number of clusters at a time. They mostly wait for heartbeats.
CLUSTERS = 5


def recipe(function):
    RECIPES[function.__name__] = function
    return function


def write(cluster, value):
    cluster.ctl("put", "raw", value)
    cluster.ctl("txn", "put", "txn", value)


def expect_value(cluster, value):
    found = [cluster.ctl("get", "raw"), cluster.ctl("txn", "get", "txn")]
    expect(found == [value, value], f"wrote {value}, but read {found}")


@recipe
def an_older_copy_of_a_store_is_refused(cluster):
    cluster.create()
    behind, witness, copied = cluster.stores
    for server in [copied, cluster.scheduler]:
        server.stop()
        server.back_up()
    cluster.start()
    behind.stop()
    write(cluster, "acknowledged")
    wait_for_witness(copied, witness)
    witness.kill()
    copied.kill()
    copied.restore()
    # With `behind`, the copy would be a majority that lacks the write. Repeating does not help.
    for _ in range(2):
        copied.refuses("older copy: the scheduler has", f"tinykv ctl remove-store {copied.id}")
    cluster.scheduler.kill()
    cluster.scheduler.restore()
    cluster.scheduler.start()
    witness.start()
    copied.refuses(f"older copy: store {witness.id} has")
    behind.start()
    expect_value(cluster, "acknowledged")


@recipe
def a_lost_scheduler_is_rebuilt(cluster):
    cluster.create()
    scheduler, store = cluster.scheduler, cluster.stores[0]
    cluster.split("m")
    write(cluster, "kept")
    wait("a record of all stores", lambda: len(record(store)["stores"]) == 3)
    regions, timestamp = cluster.ctl("region").replace(" leads", ""), cluster.timestamp()
    largest = max(map(int, re.findall(r"(\d+) on store", regions)))
    ids = cluster.region_ids()
    cluster.stop()
    expect_in(cluster.recover_scheduler(store).stdout, "already holds a cluster")
    shutil.rmtree(scheduler.data)
    scheduler.start()
    store.refuses("tinykv recover-scheduler")
    scheduler.stop()
    expect_in(cluster.recover_scheduler(scheduler).stdout, "Name the --data of a store")
    # Only one store has seen this safe point. The others can learn it only from the scheduler.
    planted = record(store) | {"gc_safe_point": timestamp, "checksum": None}
    (store.data / "store/cluster.json").write_text(json.dumps(planted))
    expect_in(cluster.recover_scheduler(store).stdout, "rebuilt")
    Clock(scheduler, -3600)
    scheduler.start()
    cluster.stores[1].start()
    expect(record(cluster.stores[1])["gc_safe_point"] >= timestamp, "the safe point went back")
    cluster.start()
    expect(cluster.timestamp() > timestamp, "timestamps went back")
    expect_in(cluster.ctl("region").replace(" leads", ""), regions)
    cluster.split("t")
    expect(min(cluster.region_ids() - ids) > largest, "ids went back")
    expect_value(cluster, "kept")


@recipe
def a_store_is_replaced(cluster):
    cluster.create()
    write(cluster, "kept")
    lost = cluster.stores[0]
    lost.kill()
    expect_in(cluster.state(lost), "Down")
    expect_in(cluster.health(DEGRADED), f"tinykv ctl remove-store {lost.id}")
    shutil.rmtree(lost.data)
    lost.refuses("another --addr", "tinykv ctl remove-store")
    wrong = ["ctl", "--pd", cluster.scheduler.addr, "--status", cluster.stores[1].status]
    expect_in(cluster.run(*wrong, "remove-store", lost.id).stdout, "do not belong to PD")
    expect_in(cluster.ctl("remove-store", lost.id), "cannot finish yet", "tinykv store")
    expect_in(cluster.state(lost), "Offline")
    cluster.ctl("keep-store", lost.id)
    expect_in(cluster.state(lost), "Down")
    cluster.replace(lost)
    # The new store moves to the free address, and to another disk.
    new = cluster.stores[0]
    new.stop()
    new.addr, new.data = lost.addr, new.back_up()
    cluster.start()
    cluster.stores[1].kill()
    expect_value(cluster, "kept")
    cluster.stores[2].kill()
    expect_in(cluster.health(UNAVAILABLE), "do not answer a read")
    # Stores that are being removed are still needed.
    for store in cluster.stores[1:]:
        cluster.ctl("remove-store", store.id)
    silent = [f"{store.addr} is being removed, and does not answer" for store in cluster.stores[1:]]
    expect_in(cluster.health(UNAVAILABLE), "start all stores", *silent)


@recipe
def a_backup_of_the_whole_cluster_is_restored(cluster):
    cluster.create()
    write(cluster, "1")
    cluster.stop()
    for server in cluster.members():
        server.back_up()
    cluster.start()
    write(cluster, "2")
    with Load(cluster) as load:
        load.progress()
    load.audit()
    cluster.stop()
    for server in cluster.members():
        server.restore()
    cluster.start()
    expect_value(cluster, "1")
    # The later writes are gone, so the checker of the chaos run must fail here.
    try:
        load.audit()
    except Failure as failure:
        expect_in(str(failure), "lost write")
    else:
        raise Failure("the checker has missed lost writes")


@recipe
def a_clone_is_independent_of_its_original(cluster):
    cluster.create()
    write(cluster, "common")
    cluster.stop()
    with Cluster(cluster.binary, cluster.root / "clone") as clone:
        clone.stores = [Server(clone, "store") for _ in cluster.stores]
        for original, copy in zip(cluster.members(), clone.members()):
            shutil.copytree(original.data, copy.data)
            copy.start()
        cluster.start()
        expect_value(clone, "common")
        write(clone, "clone")
        expect_value(cluster, "common")
        write(cluster, "original")
        expect_value(clone, "clone")
        clone.health(HEALTHY)


@recipe
def only_the_dead_copy_of_a_region_can_be_removed(cluster):
    cluster.create()
    write(cluster, "kept")
    dead, running, _ = cluster.stores
    dead.kill()
    region = str(min(cluster.region_ids()))
    refused = cluster.run(*cluster.ctl_args(), "remove-peer", region, running.id)
    expect(refused.returncode == 1, f"a needed copy was removed: {refused.stdout}")
    cluster.ctl("remove-peer", region, dead.id)

    def stores():
        row = re.search(rf"^region {region} .*", cluster.ctl("region"), re.M)[0]
        return re.findall(r"on store (\d+)", row)

    wait("the removal", lambda: dead.id not in stores())
    new = Server(cluster, "store")
    new.start()
    wait("a new copy", lambda: new.id in stores())
    expect_value(cluster, "kept")


@recipe
def an_older_release_is_upgraded_and_restarted_store_by_store(cluster):
    released = REPOSITORY / "grader/interop/tests/released/b1f549f/cluster-stopped.tar.gz"
    with tarfile.open(released) as archive:
        archive.extractall(cluster.root / "released")
    cluster.scheduler.data = next(cluster.root.rglob("scheduler.redb")).parent
    for identity in cluster.root.rglob("identity"):
        cluster.stores.append(Server(cluster, "store"))
        cluster.stores[-1].data = identity.parent
    # These stores have no record yet. The rebuilt scheduler also lacks their old addresses.
    shutil.rmtree(cluster.scheduler.data)
    expect_in(cluster.recover_scheduler(*cluster.stores).stdout, "rebuilt")
    cluster.start()
    before = cluster.ctl("scan")
    expect(before, "the released cluster has no keys")
    for server in cluster.members():
        server.stop()
        cluster.start()
    expect(cluster.ctl("scan") == before, "the keys have changed")


def write_a_large_value(cluster):
    session, value = Session(cluster), "7" * 2**20

    def attempt():
        try:
            return session.ask(f"put large {value}", "get large")
        except NoAnswer:
            return None

    found = wait("a large write", attempt)
    session.close()
    expect(found == value, "a large value has changed")
    cluster.ctl("delete", "large")


@recipe
def two_releases_serve_together_during_an_upgrade(cluster):
    cluster.further_schedulers = [Server(cluster, "scheduler") for _ in range(2)]
    for scheduler in cluster.schedulers():
        scheduler.flags += ["--members", cluster.pd()]
    cluster.stores = [Server(cluster, "store") for _ in range(3)]
    for server in cluster.members():
        server.binary = cluster.previous
    cluster.start()
    cluster.split(ACCOUNT_SPLIT)

    def upgrade(server):
        server.stop()
        server.binary = cluster.binary
        cluster.start()
        load.progress()

    with Load(cluster) as load, Bank(cluster, load.checker) as bank:
        for scheduler in cluster.schedulers():
            upgrade(scheduler)
        upgrade(cluster.stores[0])
        # A store of each release leads, splits, and sends its snapshots to a store of the other.
        for leader, follower, key in [(0, 1, "g"), (1, 0, "t")]:
            for region in cluster.region_ids():
                cluster.lead(cluster.stores[leader], region)
            write_a_large_value(cluster)
            cluster.split(key)
            load.progress()
            cluster.replace(cluster.stores[follower])
        for store in cluster.stores[1:]:
            upgrade(store)
    load.audit()
    expect(all(bank.committed.values()), f"a mode has committed nothing: {bank.committed}")


@recipe
def the_only_copy_can_be_accepted(cluster):
    cluster.create(1)
    store = cluster.stores[0]
    write(cluster, "old")
    store.stop()
    store.back_up()
    store.start()
    store.stop()
    store.restore()
    store.refuses("older copy")
    store.start("--accept-older-copy")
    store.stop()
    store.start()
    expect_value(cluster, "old")


@recipe
def a_store_returns_the_safe_point_to_the_scheduler(cluster):
    cluster.create(1)
    first, second, point = cluster.stores[0], Server(cluster, "store"), cluster.timestamp()
    first.stop()
    planted = record(first) | {"gc_safe_point": point, "checksum": None}
    (first.data / "store/cluster.json").write_text(json.dumps(planted))
    first.start()
    second.start()
    expect(record(second)["gc_safe_point"] >= point, "the scheduler has the older safe point")


@recipe
def servers_start_and_stop_in_any_order(cluster):
    expect_in(cluster.run("--version").stdout, "tinykv ")
    store = Server(cluster, "store")
    store.spawn()
    store.logs("tinykv scheduler")
    store.stop()
    store.spawn()
    store.logs("tinykv scheduler")
    cluster.scheduler.start()
    store.ready()
    expect_in(cluster.health(DEGRADED), "only 1 of 3")
    second = Server(cluster, "store")
    second.status = store.status
    second.refuses("give --status-addr")
    cluster.scheduler.freeze()
    time.sleep(2.5)  # lets a heartbeat begin
    store.stop()


@recipe
def servers_advertise_another_address(cluster):
    scheduler, store = cluster.scheduler, Server(cluster, "store")
    scheduler.flags = ["--max-replicas", "1"]
    for server in [scheduler, store]:
        for wrong in ["0.0.0.0:1", "host", "host:0", "http://host:1"]:
            server.refuses("--advertise-addr", flags=["--advertise-addr", wrong])
        with socket.create_server(("0.0.0.0", 0)) as free:
            port = free.getsockname()[1]
        server.addr = f"0.0.0.0:{port}"
        server.refuses("--advertise-addr")
        server.start("--advertise-addr", f"{cluster.host}:{port}")
        server.addr = f"{cluster.host}:{port}"
        store.flags = ["--scheduler", scheduler.addr]
    cluster.health(HEALTHY)
    expect_in(cluster.ctl("store"), store.addr)


@recipe
def stores_swap_their_addresses(cluster):
    cluster.create()
    write(cluster, "kept")
    first, second, third = cluster.stores
    first.kill()
    second.kill()
    first.addr, second.addr = second.addr, first.addr
    cluster.start()
    # The address of a running store stays its own.
    first.stop()
    first.refuses(f"store {third.id} already has the address", flags=["--advertise-addr", third.addr])
    expect_value(cluster, "kept")


@recipe
def the_manuals_configuration_and_metrics_exist(cluster):
    cluster.stores = [Server(cluster, "store")]
    for server, text in zip(cluster.members(), re.findall(r"```toml\n(.*?)```", MANUAL, re.S)):
        file = server.data.with_suffix(".toml")
        file.write_text(text)
        server.start("--config", file)
    expect_in(cluster.health(DEGRADED), "only 1 of 3")
    write(cluster, "counted")
    status = json.loads(page(cluster.scheduler.status, "/status"))
    expect(status["stores"][0]["size_mib"] == 0, f"two keys take a MiB: {status}")
    for _ in range(2):
        cluster.stores.append(Server(cluster, "store"))
        cluster.stores[-1].start()
    # The test of certificates checks the metric that needs TLS.
    names = re.findall(r"`((?:tikv|pd|multiraft)_\w+)`(?! \| with TLS)", MANUAL)

    def metrics():
        return "".join(page(server.status, "/metrics") for server in cluster.members())

    wait(f"the metrics {names}", lambda: set(names) <= set(re.findall(r"TYPE (\w+)", metrics())))
    reserved = re.findall(r"\w+_(?:count|sum|bucket|total) gauge|\w+_count counter", metrics())
    expect(not reserved, f"Prometheus rejects {reserved}")


@recipe
def a_playground_has_the_chosen_status_ports(cluster):
    playground = Server(cluster, "playground")
    playground.addr = f"{cluster.host}:0"
    pd, *pages = (cluster.address() for _ in range(4))
    playground.start("--pd-addr", pd, "--store-status-addr", pages[0])
    ids = {json.loads(page(address, "/status"))["store"] for address in pages}
    expect(len(ids) == 3, f"the pages belong to the stores {ids}")


@recipe
def a_playground_with_one_store_is_healthy_and_logs_a_clock_step(cluster):
    playground = Server(cluster, "playground")
    clock = Clock(playground, 3600)
    playground.start("--stores", "1", "--pd-addr", cluster.scheduler.addr)
    cluster.health(HEALTHY)
    expect_in(cluster.ctl("store"), "Up")
    clock.set(0)
    cluster.timestamp()
    playground.logs("the clock was set back")


@recipe
def timestamps_advance_after_the_clock_is_corrected(cluster):
    clock = Clock(cluster.scheduler, 3600)
    cluster.create(1)
    clock.set(0)
    cluster.scheduler.logs("the clock was set back")
    millis = cluster.timestamp() >> 18
    wait("a later physical time", lambda: cluster.timestamp() >> 18 > millis + 500)


@recipe
def a_full_disk_loses_nothing(cluster):
    cluster.create(1)
    with Load(cluster) as load:
        for server in cluster.members():
            load.progress()
            fill_disk(server, random.Random(1))
    load.audit()


@recipe
def a_server_without_file_descriptors_pauses(cluster):
    cluster.create(1)
    server, began = cluster.scheduler, time.monotonic()
    pid, (host, port) = server.process.pid, server.addr.split(":")
    usual = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, usual[1]))
    with socket.create_connection((host, int(port))):
        wait("three attempts", lambda: server.output().count("ulimit -n") >= 3)
    # A slow machine only makes fewer attempts.
    attempts = server.output().count("ulimit -n")
    expect(attempts <= 2 * (time.monotonic() - began) + 1, f"{attempts} attempts to accept")
    resource.prlimit(pid, resource.RLIMIT_NOFILE, usual)
    cluster.health(HEALTHY)


def attempt(args, name):
    root = Path(tempfile.mkdtemp(prefix="tinykv-recipe-"))
    try:
        with Cluster(args.binary, root, args.previous) as cluster:
            RECIPES[name](cluster)
    except Exception:
        print(f"test {name} ... FAILED, see {root}\n{traceback.format_exc()}", flush=True)
        return False
    shutil.rmtree(root)
    print(f"test {name} ... ok", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=os.path.abspath, required=True, help="the path of tinykv")
    parser.add_argument("--previous", type=os.path.abspath,
                        help="tinykv of the previous release; by default, the upgrade stays in one")
    parser.add_argument("--only", nargs="+", choices=RECIPES, default=RECIPES, metavar="RECIPE")
    args = parser.parse_args()
    with ThreadPoolExecutor(CLUSTERS) as pool:
        results = list(pool.map(lambda name: attempt(args, name), args.only))
    passed, failed = results.count(True), results.count(False)
    print(f"test result: {'FAILED' if failed else 'ok'}. {passed} passed; {failed} failed")
    sys.exit(bool(failed))


if __name__ == "__main__":
    main()
