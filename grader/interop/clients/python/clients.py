"""Works on a cluster with two Python clients, and checks every value that the cluster acknowledged.

Usage: clients.py [--seconds N | --calls PACKAGE] PD_ADDRESS

The official package `tikv-client` writes raw keys and transactions. The package `tikv-python`
writes raw keys. Each task is the only writer of its keys, so it always knows what a read must
return. Neither package can move the GC safe point.

With --calls, one package makes the calls that the input names instead.
"""

import argparse
import asyncio
import functools
import os
import sys
import time

import tikv
import tikv_client.asynchronous as official

PAUSE = 0.01
"""The time between two rounds of a task, in seconds."""

PATIENCE = 30
"""How long to repeat a call of the official client, in seconds. It gives up after about 1.5 s by
itself, and an election may take longer on a busy machine."""


class Wrong(Exception):
    """A read did not return the last acknowledged value."""


def check(call, found, expected):
    if found != expected:
        raise Wrong(f"{call}: found {found!r}, but the last acknowledged value is {expected!r}")


class Task:
    """Writes until its time is over, and remembers the acknowledged values."""

    def __init__(self, pd, prefix, until):
        self.pd = pd
        self.prefix = prefix.encode()
        self.end = self.prefix + b"~"
        self.until = until
        self.values = {}
        self.writes = self.scans = self.repeated = 0
        self.longest = 0.0

    def key(self, n):
        """Returns a key. The numbers are spread over ten groups, which are in different regions."""
        return self.prefix + b"%d/%03d" % (n % 10, n % 200)

    async def run(self):
        number = 0
        while time.monotonic() < self.until:
            began = time.monotonic()
            await self.round(number)
            self.longest = max(self.longest, time.monotonic() - began)
            number += 1
            await asyncio.sleep(PAUSE)
        await self.finish()


class PurePython(Task):
    """Uses `tikv-python`. This client repeats failed calls by itself."""

    async def run(self):
        async with tikv.AsyncRawClient(self.pd, timeout=PATIENCE) as self.client:
            await self.client.delete_range(self.prefix, self.end)
            await super().run()

    async def round(self, n):
        key, value = self.key(n), b"value %d" % n
        if n % 8 == 0:
            pairs = {self.key(other): value for other in range(n, n + 10)}
            await self.client.put_many(pairs)
            self.values.update(pairs)
            self.writes += len(pairs)
            check("get_many", await self.client.get_many(pairs), pairs)
        elif n % 8 == 4:
            await self.client.delete(key)
            self.values.pop(key, None)
            self.writes += 1
        else:
            await self.client.put(key, value)
            self.values[key] = value
            self.writes += 1
        for key in (key, self.key(n * 7)):
            check(f"get({key})", await self.client.get(key), self.values.get(key))
        if n % 100 == 99:
            await self.finish()

    async def finish(self):
        """Compares the whole range with the acknowledged values, forwards and backwards."""
        expected = sorted(self.values.items())
        found = [pair async for pair in self.client.scan(self.prefix, self.end)]
        check("scan", found, expected)
        found = [pair async for pair in self.client.scan(self.prefix, self.end, reverse=True)]
        check("reverse scan", found, expected[::-1])
        self.scans += 2


class Official(Task):
    """Uses `tikv-client`."""

    async def patiently(self, name, call):
        """Repeats a call until it succeeds."""
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                return await call()
            except Wrong:
                raise
            except Exception as error:  # The client has no classes for its errors.
                if time.monotonic() > deadline:
                    raise RuntimeError(f"{name} failed for {PATIENCE} s: {error}") from error
                self.repeated += 1
                await asyncio.sleep(0.1)


class OfficialRaw(Official):
    async def run(self):
        self.client = await official.RawClient.connect(self.pd)
        await self.client.delete_range(self.prefix, self.end)
        await super().run()

    async def round(self, n):
        key, value = self.key(n), b"value %d" % n
        if n % 8 == 4:
            await self.patiently("raw delete", lambda: self.client.delete(key))
            self.values.pop(key, None)
        else:
            await self.patiently("raw put", lambda: self.client.put(key, value))
            self.values[key] = value
        self.writes += 1
        for key in (key, self.key(n * 7)):
            found = await self.patiently("raw get", lambda: self.client.get(key))
            check(f"raw get({key})", found, self.values.get(key))

    async def finish(self):
        found = await self.patiently(
            "raw scan", lambda: self.client.scan(self.prefix, self.end, 1000)
        )
        check("raw scan", found, sorted(self.values.items()))
        self.scans += 1


class OfficialTransactions(Official):
    async def run(self):
        self.client = await official.TransactionClient.connect(self.pd)
        # One transaction in all regions, while all stores run.
        pairs = {self.key(n): b"start" for n in range(200)}
        await self.patiently("first transaction", lambda: self.commit(pairs, False))
        self.values = pairs
        await super().run()

    async def commit(self, pairs, pessimistic):
        """Writes the pairs in one transaction. Reads the old values first."""
        txn = await self.client.begin(pessimistic)
        try:
            for key, value in pairs.items():
                found = await (txn.get_for_update(key) if pessimistic else txn.get(key))
                # An attempt that failed may have committed nevertheless.
                if self.values and found != value:
                    check(f"get({key}) in a transaction", found, self.values[key])
                await txn.put(key, value)
            await txn.commit()
        except BaseException:
            try:
                await txn.rollback()
            except Exception:
                pass  # The locks expire.
            raise

    async def read(self, keys):
        snapshot = self.client.snapshot(await self.client.current_timestamp(), False)
        return {key: await snapshot.get(key) for key in keys}

    async def round(self, n):
        value = b"value %d" % n
        pairs = {self.key(n): value, self.key(n + 10): value}
        await self.patiently("transaction", lambda: self.commit(pairs, n % 2 == 1))
        found = await self.patiently("get", lambda: self.read(pairs))
        check("get after commit", found, pairs)
        self.values.update(pairs)
        self.writes += 1

    async def finish(self):
        async def read():
            snapshot = self.client.snapshot(await self.client.current_timestamp(), False)
            pairs = await snapshot.scan(self.prefix, self.end, 1000)
            return list(pairs), dict(await snapshot.batch_get(list(self.values)))

        scanned, found = await self.patiently("scan and batch get", read)
        check("scan", scanned, sorted(self.values.items()))
        check("batch get", found, self.values)
        self.scans += 1


async def official_call(raw, transactions, name, first, second=None, value=None):
    """Makes one call with `tikv-client`, and returns the values that it has read."""
    if name == b"raw-get":
        return [await raw.get(first)]
    if name == b"raw-scan":
        return [found for _, found in await raw.scan(first, second, 10)]
    if name == b"raw-put":
        await raw.batch_put({first: value, second: value})
        return []
    if name == b"raw-delete":
        await raw.delete_range(first, second)
        return []
    if name == b"put":
        txn = await transactions.begin(False)
        await txn.put(first, value)
        await txn.put(second, value)
        await txn.commit()
        return []
    snapshot = transactions.snapshot(await transactions.current_timestamp(), False)
    if name == b"get":
        return [await snapshot.get(first)]
    return [found for _, found in await snapshot.scan(first, second, 10)]


async def pure_call(client, name, first, second=None, value=None):
    """Makes one call with `tikv-python`, and returns the values that it has read."""
    if name == b"raw-get":
        return [await client.get(first)]
    if name == b"raw-scan":
        return [found async for _, found in client.scan(first, second)]
    if name == b"raw-delete":
        await client.delete_range(first, second)
        return []
    await client.put_many({first: value, second: value})
    return []


async def answer(call):
    """Makes one call for each line of the input. The test's `caller.rs` has the format."""
    bounds = {b"NONE": None, b"TAIL": b"\xff" * 10}
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        try:
            values = await call(*(bounds.get(word, word) for word in line.split()))
            print("ok", *(value.decode() for value in values if value), flush=True)
        except Exception as error:  # The official client has no classes for its errors.
            print("error", repr(error), flush=True)


async def answer_calls(package, pd):
    if package == "tikv-python":
        async with tikv.AsyncRawClient([pd], timeout=PATIENCE) as client:
            await answer(functools.partial(pure_call, client))
    else:
        raw = await official.RawClient.connect([pd])
        transactions = await official.TransactionClient.connect([pd])
        await answer(functools.partial(official_call, raw, transactions))


async def main():
    parser = argparse.ArgumentParser(description="Tests a cluster with two Python clients.")
    parser.add_argument("--seconds", type=int, default=110)
    parser.add_argument("--calls", choices=["tikv-client", "tikv-python"])
    parser.add_argument("pd", metavar="PD_ADDRESS")
    args = parser.parse_args()
    if args.calls:
        await answer_calls(args.calls, args.pd)
        os._exit(0)
    began = time.monotonic()
    until = began + args.seconds
    raw = OfficialRaw([args.pd], "py/raw/", until)
    txn = OfficialTransactions([args.pd], "py/txn/", until)
    pure = PurePython([args.pd], "pp/raw/", until)
    try:
        await asyncio.gather(raw.run(), txn.run(), pure.run())
    except Exception as error:
        after = time.monotonic() - began
        sys.exit(f"FAILED: after {after:.1f} s: {type(error).__name__}: {error}")
    print(
        f"ok: {time.monotonic() - began:.0f} s; tikv-client: {raw.writes} raw writes,"
        f" {txn.writes} transactions, {raw.scans + txn.scans} scans,"
        f" {raw.repeated + txn.repeated} calls repeated,"
        f" longest {max(raw.longest, txn.longest):.1f} s;"
        f" tikv-python: {pure.writes} raw writes, {pure.scans} scans, longest {pure.longest:.1f} s",
        flush=True,
    )
    # The threads of the native clients can crash Python while it shuts down.
    os._exit(0)


if __name__ == "__main__":
    asyncio.run(main())
