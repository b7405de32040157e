"""Every restore gives a state that the cluster has had: whole appends and transactions, with their offsets."""

import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from harness.backups import BackupCase, cursors, fill
from harness.case import long, main, wait_until
from harness.kafka.batch import Record
from harness.kafka.brokers import ANY_PORT
from harness.kafka.transactions import Transactor
from harness.kafka.wire import PATIENCE_S, Connection, Error
from harness.node import address_of, cairn
from harness.streams import Streams, path
from harness.uploads import DirectoryTarget, store, wait_moved


@contextmanager
def repeating(step):
    """Calls `step` with 1, 2, and so on."""
    stop = threading.Event()

    def repeat():
        for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
            step(number)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        running.result()


def moment():
    """A millisecond between the earlier writes and the later ones."""
    now_ms = time.time_ns() // 1_000_000 + 10
    time.sleep(0.02)
    return now_ms


class Bank(BackupCase):
    def bank(self, *args):
        self.api = self.cluster(*ANY_PORT, *args)
        self.kafka = self.enterContext(Connection(address_of(self.node.ports, "kafka")))
        self.kafka.wait_coordinating()
        self.ada, self.bob = Transactor(self.kafka, "ada"), Transactor(self.kafka, "bob")
        self.ok(self.kafka.create("bank", 2, {"max.message.bytes": "70000"}), self.ada.init(), self.bob.init())
        self.copies = (f"copy{number}" for number in itertools.count())

    def ok(self, *errors):
        self.assertEqual(set(errors), {Error.NONE})

    def debit(self, who, number):
        self.ok(who.write("bank", Record(b"1", key=b"%d" % number)))

    def credit(self, who, number):
        self.ok(who.write("bank", Record(b"1", key=b"%d" % number), partition=1), who.add_group("g"),
                who.send_offset("bank", number, group="g"))

    def transfer(self, number, commits=True):
        self.debit(self.ada, number)
        self.credit(self.ada, number)
        self.ok(self.ada.commit() if commits else self.ada.abort())

    def keys(self, topic="bank"):
        found = [one for one in self.api.log(topic + "~") if "event" not in one]
        return [[int(one["key"]) for one in found if one["stream"] == name] for name in (topic, topic + "~1")]

    def copy(self, *point):
        """The debits, the credits, and the group's offset."""
        name = next(self.copies)
        self.cairn("restore", self.target, "--prefix", "bank", "--as", name, *point)
        return *self.keys(name), self.kafka.committed("g", name)[1]

    def points(self):
        return ("--before-position", self.api.append("mark", 1)["position"]), ("--time", moment())


class Transactions(Bank):
    def test_an_offset_beyond_the_end_stays_there_after_an_abort(self):
        self.bank()
        self.transfer(1, commits=False)
        self.transfer(70)
        points = self.points()
        self.transfer(71)
        self.cairn("backup", self.target)
        self.assertEqual([self.copy(*point) for point in points], [([70], [70], 70)] * 2)

    def test_an_incremental_backup_needs_no_pack_to_learn_how_a_transaction_ended(self):
        bucket = DirectoryTarget(self.dir / "bucket")
        self.bank("--history-after-ms", "1s", "--history-target", bucket.name)
        self.debit(self.ada, 1)
        self.debit(self.bob, 2)
        wait_moved([self.node], store(self.node, {"mark": [1]}))
        self.cairn("settings", "set", "history_after_ms", "1h")
        self.cairn("backup", self.target)
        self.ok(self.ada.commit(), self.bob.abort())
        self.node.stop()
        for name in bucket.packs():
            bucket.delete(name)
        self.start().append("mark", 2)
        self.cairn("backup", self.target)
        self.api = self.cluster()
        self.cairn("restore", self.target)
        self.assertEqual(self.keys(), [[1], []])

    def back_up_during_transfers(self, streams, *args):
        self.bank(*args)
        self.api.call("PUT", "/v1/subscriptions/s", {"prefix": "jobs/"}, 201)
        for first in range(0, streams, 500):
            self.api.append_many({f"s/{first + i}": [1] for i in range(500)})
        self.transfer(1)
        with repeating(lambda number: self.transfer(number + 1)):
            for _ in range(8):
                self.cairn("backup", self.target)
        for number in self.backups():
            debits, credits, offset = self.copy("--backup", number)
            self.assertEqual((debits, credits), (list(range(1, offset + 1)),) * 2)

    def test_a_backup_has_the_offsets_of_its_transactions(self):
        self.back_up_during_transfers(2000)

    @long
    def test_so_it_has_with_several_pages_of_streams_before_the_version_rises(self):
        self.back_up_during_transfers(20_000, "--max-cluster-version", "10")

    def test_a_point_between_overlapping_transactions_has_the_committed_ones(self):
        self.bank()
        committed, expected = [], {}
        self.debit(self.ada, 1)
        for number, (who, other) in enumerate([(self.ada, self.bob), (self.bob, self.ada)] * 2, 1):
            self.debit(other, number + 1)
            self.credit(who, number)
            expected |= dict.fromkeys(self.points(), (committed, committed, max(committed, default=-1)))
            if number == 2:
                self.cairn("backup", self.target)
            self.ok(who.abort() if number == 2 else who.commit())
            committed = committed + [number] * (number != 2)
        self.cairn("backup", self.target)
        self.assertEqual({point: self.copy(*point) for point in expected}, expected)
        self.cairn("backup", "prune", self.target, "--keep", 1)
        first = next(iter(expected))
        self.assertEqual(self.copy(*first), expected[first])

    def test_a_deleted_topic_comes_back_as_it_was(self):
        self.bank()
        for number in (1, 2, 3):
            self.transfer(number, commits=number != 2)
        self.debit(self.ada, 4)
        settings = self.api.get(path("bank"))["settings"]
        self.api.call("DELETE", path("bank"), status=204)
        self.ok(self.ada.commit())
        self.api.append("banks", 1)
        self.cairn("backup", self.target)
        of_prefix = self.cairn("restore", self.target, "--prefix", "bank", "--as", "old", "--dry-run")
        self.assertIn(b"'bank' was deleted at", of_prefix.stderr)
        said = self.cairn("restore", self.target, "--skip-existing", "--dry-run").stderr.decode()
        position = self.api.log("bank")[0]["position"]
        self.assertRegex(said, f"'bank' was deleted at .* --before-position {position} or --time")
        self.cairn("restore", self.target, "--skip-existing", "--before-position", position)
        self.assertEqual((self.keys(), self.kafka.committed("g", "bank")[1]), ([[1, 3]] * 2, 3))
        self.assertEqual(self.api.get(path("bank"))["settings"], settings)

    def test_a_time_inside_a_transaction_of_an_earlier_life_is_in_doubt(self):
        self.bank()
        self.debit(self.ada, 1)
        inside = moment()
        self.credit(self.ada, 1)
        self.ok(self.ada.commit())
        self.cairn("backup", self.target)
        self.restored()
        self.cairn("backup", self.dir / "second")
        done = self.cairn("restore", self.dir / "second", "--as", "x", "--time", inside, code=1)
        self.assertIn(b"a transaction may lack records", done.stderr)

    @long
    def test_the_bucket_alone_has_whole_transactions_and_appends(self):
        bucket = self.dir / "bucket"
        self.bank("--history-target", str(bucket), "--history-after-ms", "1s")

        def step(number):  # one transaction always lacks its credit
            who, other = (self.ada, self.bob) if number % 2 else (self.bob, self.ada)
            self.debit(other, number + 1)
            self.credit(who, number)
            self.ok(who.commit())
            self.api.append_many({"left": [os.urandom(20_000).hex()], "right": [1]})
        self.debit(self.ada, 1)
        old, new = self.node, self.cluster()
        with repeating(step):
            wait_until(lambda: b"records newer than" in cairn("restore", "--history", bucket, "--dry-run",
                                                              env=self.env).stderr, 120, "a catalog with packs")
        old.kill()
        self.cairn("restore", "--history", bucket)
        self.api = new
        debits, credits = self.keys()
        self.assertEqual((debits[:1], debits), ([1], credits))
        self.assertEqual(len(new.values("left")), len(new.values("right")))


class Streaming(BackupCase):
    def test_a_position_inside_an_atomic_append_leaves_it_out_and_has_its_cursors(self):
        api = self.cluster()
        api.append_many({"a": [1], "b": [1]})
        api.call("PUT", path("a", "/cursors/c"), {"offset": 0})
        first = api.append_many({"a": [2, 3], "b": [2, 3]})["appends"][0]["position"]
        api.call("PUT", path("a", "/cursors/c"), {"offset": 3})
        self.cairn("backup", self.target)
        for passed in range(5):
            self.cairn("restore", self.target, "--as", f"{passed}/", "--before-position", first + passed)
            self.assertEqual([api.values(f"{passed}/{name}") for name in "ab"], [[1, 2, 3] if passed == 4 else [1]] * 2)
            self.assertEqual(cursors(api, f"{passed}/a"), {"c": 0})

    def test_an_invalid_new_name_is_refused_at_once(self):
        self.cluster().append("orders", 1)
        self.cairn("backup", self.target)
        done = self.cairn("restore", self.target, "--prefix", "orders", "--as", "old/", "--dry-run", code=1)
        self.assertIn(b"--as old/orders", done.stderr)

    def test_a_restore_finishes_although_its_oldest_records_expire(self):
        old = self.cluster()
        old.append("gone", 1)
        fill(old, "large", 12)
        last = old.append("intact", 1)["position"]
        old.call("PUT", "/v1/log/cursors/c", {"position": last})
        self.cairn("backup", self.target)
        parcel = max(self.target.glob("records-*"))
        good = parcel.read_bytes()
        parcel.write_bytes(bytes(len(good)))
        new = self.cluster("--retention-bytes", "4MiB")
        self.cairn("restore", self.target, code=1)
        wait_until(lambda: new.get(path("large"))["lowest_offset"] > 0, PATIENCE_S, "records expire")
        parcel.write_bytes(good)
        self.assertIn(b"past their retention", self.cairn("restore", self.target).stderr)
        self.assertEqual([one["stream"] for one in new.get("/v1/log/records?from=cursor:c")["records"]], ["intact"])
        self.assertEqual([new.append(name, 2)["offset"] for name in ("gone", "large", "intact")], [1, 24, 1])

    @long
    def test_a_stream_with_short_lived_tombstones_does_not_fail_a_slow_backup(self):
        api = self.cluster()
        writer = Streams(self.node)
        for name in ("deleting", "plain"):
            api.call("PUT", path(name), {"compact": True, "compact_within_ms": 1000, "tombstone_ms": 100}, 201)

        def step(number):  # leaves 200 keys
            changes = [{"key": str(number), "value": 1}, {"key": str(number - 200), "tombstone": True}]
            writer.call("POST", "/v1/append", {"appends": [
                {"stream": "deleting", "records": changes},
                {"stream": "plain", "records": [{"key": str(number % 200), "value": number}]}]}, 201)
            time.sleep(0.01)
        with repeating(step):
            fill(api, "large", 12)
            self.cairn("backup", self.target, "--rate", "2MB")
        new = self.restored("--no-retention")
        last = new.values("plain")[-1]
        latest = {int(one["key"]): one for one in new.log("deleting")}
        self.assertEqual({key for key, one in latest.items() if not one.get("tombstone")},
                         set(range(max(last - 199, 1), last + 1)))


if __name__ == "__main__":
    main()
