"""Shows that the checker accepts correct histories, and fails on wrong ones."""

import unittest

from checker import Checker


class CheckerTest(unittest.TestCase):
    def setUp(self):
        """Writes 2 with an acknowledgement, and 3 without."""
        self.checker = Checker()
        for key in "ab":
            self.checker.sending(key, 2)
            self.checker.acknowledged(key, 2)
            self.checker.sending(key, 3)

    def violations(self, *values):
        for value in values:
            self.checker.read(self.checker.floors(["a"]), {"a": value})
        return len(self.checker.violations)

    def test_a_write_without_an_answer_may_happen_late(self):
        self.assertEqual(self.violations(2, 2, 3), 0)

    def test_a_read_may_miss_a_concurrent_write(self):
        floors = self.checker.floors(["a"])
        self.checker.acknowledged("a", 3)
        self.checker.read(floors, {"a": 2})
        self.assertEqual(self.violations(), 0)

    def test_a_lost_key_is_found(self):
        self.checker.read(self.checker.floors(), {"a": 2})
        self.assertEqual(self.violations(), 1)

    def test_a_stale_read_is_found(self):
        self.assertEqual(self.violations(1), 1)

    def test_a_value_that_was_read_must_stay(self):
        self.assertEqual(self.violations(3, 2), 1)

    def test_an_invented_value_is_found(self):
        self.assertEqual(self.violations(4), 1)

    def test_half_of_a_transaction_is_found(self):
        self.checker.snapshot(self.checker.floors(), {"a": 2, "b": 3})
        self.assertEqual(self.violations(), 1)
