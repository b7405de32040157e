#!/usr/bin/env python3
"""Every part of a history reaches the checker. tests/unit/sim tests the checker itself."""

import unittest

from harness.history import OK, REJECTED, Append, History, Read, check

APPENDS = [Append(["a"], 10, 20, OK, 0), Append(["b", "c"], 30, 40, OK, 1, expected=1), Append(["d"], 50),
           Append(["r"], 50, 60, REJECTED, expected=3, next_offset=4)]
READS = [Read(41, 42, 1, ["b"], 3, exact=True, session="first"), Read(43, 44, 0, ["a"], 1, session="behind")]


def rules(final="abcd", appends=(), reads=(), **replicas):
    return [rule for rule, _ in check(History([*APPENDS, *appends], [*READS, *reads]), final, replicas)]


class Histories(unittest.TestCase):
    def test_an_unknown_append_may_be_stored_or_not(self):
        self.assertEqual(rules("abcd", n2="abcd"), [])
        self.assertEqual(rules("abc"), [])

    def test_wrong_contents(self):
        for final, rule in {"": "final read", "a": "final read", "abcda": "duplicate", "abdc": "agreement",
                            "abcx": "origin", "abcr": "origin"}.items():
            self.assertEqual(rules(final), [rule], final)
            self.assertEqual(rules("abc", n2=final), [rule], final)
        self.assertEqual(rules("abcd", n2="abc"), ["final read"])

    def test_wrong_appends(self):
        for rule, append in {"order inversion": Append(["e"], 1, 2, OK, 3), "batch": Append(["e", "f"], 70),
                             "condition ignored": Append(["e"], 70, expected=2)}.items():
            self.assertEqual(rules("abce", [append]), [rule])
        self.assertEqual(rules(appends=[Append(["e"], 70, 80, REJECTED, expected=4, next_offset=4)]), ["false 412"])

    def test_wrong_reads(self):
        for rule, read in {"stale read": Read(21, 22, 0, [], 0, exact=True), "agreement": Read(70, 80, 1, ["c"]),
                           "read from the future": Read(1, 2, 0, ["a"]), "batch": Read(70, 80, 0, [], 2),
                           "read past end": Read(70, 80, 1, ["b"], 1), "final read": Read(70, 80, 0, [], 5),
                           "shrunk": Read(70, 80, 0, [], 1, session="first")}.items():
            self.assertEqual(rules(reads=[read]), [rule])


if __name__ == "__main__":
    unittest.main()
