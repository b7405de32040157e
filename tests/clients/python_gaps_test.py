"""The Python client, the command line and subscriptions on streams with gaps and open transactions."""

import json

from python_support import cairn

from harness import node as programs
from harness.case import main, wait_until
from harness.kafka.batch import Record
from harness.kafka.case import WireCase
from harness.kafka.transactions import Transactor


class Gaps(WireCase):
    def setUp(self):
        super().setUp()
        self.api = self.enterContext(cairn.Client(self.node.url))

    def cli(self, *words):
        done = programs.cairn("--server", self.node.url, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode()

    def subscribe(self, stream, tag=""):
        names = []
        for order in ("stream", "none"):
            for selector in ("stream", "prefix"):
                names.append(f"{stream}-{order}-{selector}{tag}")
                self.api.create_subscription(names[-1], order=order, span_gaps=None if tag else True,
                                             **{selector: stream})
        return names

    def work_off(self, name, lag=0):
        """Returns the offsets, and how many records are done and expired."""
        offsets = []

        def is_through():
            for lease in self.api.pull(name, records=10):
                got = [one.offset for one in lease.records]
                if name.endswith("-late"):
                    self.assertEqual(got, list(range(got[0], got[-1] + 1)))
                offsets.extend(got)
                self.api.ack(name, lease)
            return self.api.subscription(name).lag_records == lag

        wait_until(is_through, 120, f"the end of {name}")
        about = self.api.subscription(name)
        return sorted(offsets), about.done, about.expired

    def test_a_compacted_stream(self):
        names = self.subscribe("prices")
        for keys in ("aa", "bcacd", "a" * 5000, "a" * 5000, "ae"):
            self.api.append_batch("prices", [cairn.Message(1, key) for key in keys])
        self.api.append("prices", cairn.Tombstone("e"))
        kept = [2, 5, 6, 10_007, 10_009]
        self.cli("streams", "set", "prices", "--compact", "--compact-within-ms", "1s")
        wait_until(lambda: self.api.stream("prices").compacted_offset == 10_010, 120, "compaction")
        self.assertRegex(self.cli("streams", "describe", "prices"), r"(?s)compacted to +10010.*compact +true")
        with self.assertRaisesRegex(cairn.InvalidRequest, "needs a key.*Cairn-Key"):
            self.api.append("prices", 1)

        self.assertEqual([(one.offset, one.tombstone) for one in self.api.read("prices")],
                         [(offset, offset == kept[-1]) for offset in kept])
        for words in (["read"], ["tail", "--cursor", "c"]):
            lines = self.cli(*words, "--stream", "prices").splitlines()
            self.assertEqual([json.loads(line)["offset"] for line in lines], kept)
        for name in self.subscribe("prices", "-late"):
            wait_until(lambda name=name: self.api.subscription(name).lag_records == 10_010, 120, "the count")
            names.append(name)
        for name in names:
            self.assertEqual(self.work_off(name), (kept, 5, 10_005), name)

        self.cli("streams", "set", "prices", "--compact", "false", "--tombstone-ms", "none")
        settings = self.api.stream("prices").settings
        self.assertEqual((settings.compact, settings.tombstone_ms), (False, 86_400_000))

    def test_transactions(self):
        names = self.subscribe(self.name)
        self.api.append(self.name, 0)
        producer = Transactor(self.kafka, "t")
        self.assertFalse(producer.init(timeout_ms=600_000) or producer.write(self.name, Record(b"1"), Record(b"2")))
        self.api.append(self.name, 3)
        self.assertEqual([one.offset for one in self.api.read(self.name)], [0])
        self.assertEqual(len(self.cli("read", "--topic", self.name).splitlines()), 1)
        for command in ("read", "tail"):
            done = programs.cairn("--server", self.node.url, command, "--stream", self.name)
            self.assertIn(b"from offset 1 on wait for an open transaction", done.stderr)
        for name in names:
            self.assertEqual(self.work_off(name, lag=3), ([0], 1, 0), name)
            self.assertEqual(self.api.pull(name), [])
        self.assertFalse(producer.abort() or producer.write(self.name, Record(b"4")) or producer.commit())
        self.assertFalse(producer.write(self.name, Record(b"5")) or producer.abort())
        for name in names:
            self.assertEqual(self.work_off(name), ([3, 4], 3, 3), name)
        self.assertEqual(len(self.cli("tail", "--cursor", "c", "--stream", self.name).splitlines()), 3)
        self.assertEqual(self.api.cursors(self.name), {"c": 6})
        self.assertFalse(Transactor(self.kafka, "t").init())
        self.assertTrue(producer.commit())
        wait_until(lambda: "id 't' is fenced" in self.node.output(), 120, self.node.output)


if __name__ == "__main__":
    main()
