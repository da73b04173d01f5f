"""Finds lost acknowledged writes and stale reads.

Each key has one writer, which writes growing numbers; a missing key counts as 0. The *floor* of a
key is the largest number that was acknowledged or read. A read must return at least the floor from
before the read began, and at most the largest number that was sent. A write without an answer may
or may not have happened, so it does not raise the floor until it is read.
"""

import threading


class Checker:
    def __init__(self):
        self._lock = threading.Lock()
        self._sent, self._floors = {}, {}
        self.writes = self.reads = 0
        self.violations = []

    def sending(self, key, value):
        with self._lock:
            self._sent[key] = value

    def acknowledged(self, key, value):
        with self._lock:
            self.writes += 1
            self._raise_floor(key, value)

    def floors(self, keys=None):
        """Returns the floors of these keys, or of all. Call this before the read is sent."""
        with self._lock:
            return {key: self._floors.get(key, 0) for key in keys or self._floors}

    def read(self, floors, values):
        """Checks the result of a read of the keys in `floors`."""
        with self._lock:
            for key, floor in floors.items():
                self.reads += 1
                value = values.get(key, 0)
                if value < floor:
                    self.violations.append(
                        f"lost write or stale read: {key} was {floor}, and then {value}")
                elif value > self._sent.get(key, 0):
                    self.violations.append(f"{key} is {value}, which was never written")
                self._raise_floor(key, value)

    def snapshot(self, floors, values):
        """Checks a transaction's read of keys that are always written together."""
        self.read(floors, values)
        if len(set(values.values())) > 1:
            self.violations.append(f"a snapshot has half of a transaction: {values}")

    def _raise_floor(self, key, value):
        self._floors[key] = max(value, self._floors.get(key, 0))
