"""Subscriptions and cursors on the log in backups and restores."""

import contextlib
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.backups import BackupCase, fill
from harness.case import REPOSITORY, main, wait_until
from harness.commands import ReadsStderr
from harness.receiver import Receiver, in_turn
from harness.streams import Streams, path
from harness.subscriptions import NEVER_MS, PATIENCE_S, Subscription, places

KEPT = ("id", "settings", "created", "done", "dead", "skipped", "expired", "parked", "delayed", "last_error")


def kept(subscription):
    about = subscription.describe()
    return {name: about[name] for name in KEPT}


def set_cursor(api, name, position, prefix=""):
    api.call("PUT", f"/v1/log/cursors/{name}", {"position": position, "prefix": prefix}, 200)


def unread(api, cursor):
    page = api.get(f"/v1/log/records?from=cursor:{cursor}&limit=10000&consistency=linearizable")
    return [record["value"] for record in page["records"] if "event" not in record]


def commit_all(subscription, leases):
    """Acknowledges the leases, and copies their records from in/NAME to out/NAME."""
    results = {}
    for lease in leases:
        results.setdefault("out" + lease["stream"][2:], []).extend({"value": r["value"]} for r in lease["records"])
    subscription.call("POST", "/ack", {"acks": [{"lease": lease["lease"]} for lease in leases], "appends": [
        {"stream": stream, "records": records} for stream, records in results.items()]}, 201)


def finish(subscription, **options):
    def is_finished():
        while leases := subscription.pull(**options):
            commit_all(subscription, leases)
        return subscription.describe()["lag_records"] == 0

    wait_until(is_finished, PATIENCE_S, "all records are done")


@contextlib.contextmanager
def running(*steps):
    """Repeats each step in a thread of its own."""
    stop = threading.Event()

    def repeat(step):
        while not stop.is_set():
            step()

    with ThreadPoolExecutor(len(steps)) as pool:
        threads = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            stop.set()
        for thread in threads:
            thread.result()


def populate(node):
    """A row in each state, records that no row has yet, and a cursor inside a batch."""
    api = Streams(node)
    api.append_many({"in/done": [1], "in/parked": [2, 3], "in/delayed": [4], "in/leased": [5, 6], "other": [0]})
    work = Subscription(node).create(prefix="in/", max_attempts=7)
    leases = {lease["stream"]: lease for lease in work.pull(leases=4)}
    work.ack(leases["in/done"])
    work.ack(leases["in/delayed"], action="retry", delay_ms=NEVER_MS, error="later")
    work.ack(leases["in/parked"], action="dead", error="poison")
    api.append_many({"in/done": [7, 8, 9]})
    set_cursor(api, "view", api.log("in/")[-2]["position"], "in/")
    return work, leases["in/leased"]


class Case(ReadsStderr, BackupCase):
    def work(self, name="work"):
        return Subscription(self.node, name)

    def assert_populated(self, api, delay_has_passed=False):
        delayed = [] if delay_has_passed else [("in/delayed", 0, 1, "later")]
        self.work().wait_for(lag_records=8, leased=0, done=1, delayed=len(delayed))
        self.assertEqual([(row["stream"], row["offset"], row["attempt"], row["last_error"])
                          for state in ("parked", "delayed") for row in self.work().pending(state)],
                         [("in/parked", 0, 1, "poison"), *delayed])
        self.assertEqual(unread(api, "view"), [8, 9])
        due = {"in/delayed": [4]} if delay_has_passed else {}
        self.assertEqual(self.work().drain(), {"in/leased": [5, 6], "in/done": [7, 8, 9], **due})


class AtTheEndOfABackup(Case):
    def test_redriven_and_scheduled_records_and_a_seek_are_kept(self):
        api = self.cluster()
        later = {"value": 5, "headers": {"due": "2999-01-01T00:00:00Z"}}
        api.append_many({"in": [0, 1, 2, 3, 4]})
        api.call("POST", "/v1/append", {"appends": [{"stream": "in", "records": [later]}]}, 201)
        work = self.work().create(stream="in", dead_letter="dead", due_header="due")
        for action in ("dead", "done", "dead", "dead", "done"):
            work.ack(work.one(), action=action)
        self.assertEqual(work.pull(), [])
        work.wait_for(dead=3, delayed=1)
        work.call("POST", "/redrive", {"limit": 2})
        self.work("sought").create(stream="in").call("POST", "/seek", {"from_position": api.log("in")[3]["position"]})
        before = kept(work)
        self.cairn("backup", self.target)
        self.cluster()
        self.restore()
        self.assertEqual((kept(self.work()), self.work().drain()), (before, {"in": [0, 2]}))
        self.work().call("POST", "/redrive")
        self.assertEqual((self.work().drain(), self.work("sought").drain()), ({"in": [3]}, {"in": [3, 4, 5]}))

    def test_work_that_went_on_during_the_backup_is_finished_exactly_once(self):
        api = self.cluster()
        work = self.work().create(prefix="in/")
        producer, count = Streams(self.node), [0]

        def produce():
            count[0] += 1
            producer.append_many({f"in/{count[0] % 7}": [count[0], -count[0]], f"in/new/{count[0]}": [0], "other": [0]})

        def worker(own):
            return lambda: (leases := own.pull(leases=3, records=3, wait_ms=100)) and commit_all(own, leases)

        with running(produce, worker(self.work()), worker(self.work())):
            work.one()  # this worker never answers
            for _ in range(3):
                wanted = work.describe()["done"] + 20
                wait_until(lambda wanted=wanted: work.describe()["done"] > wanted, PATIENCE_S, "the workers work")
                self.cairn("backup", self.target)
        for number in (1, 3):
            api = self.restored("--backup", number)
            self.assertEqual(self.work().describe()["done"], len(api.log("out/")))
            finish(self.work(), leases=50, records=100)
            self.assertEqual({"in" + stream[3:]: values for stream, values in api.log_by_stream("out/").items()},
                             api.log_by_stream("in/"))

    def test_a_full_subscription_changes_while_its_pages_are_read(self):
        api, total = self.cluster(), 110_000
        for start in range(0, total, 10_000):
            api.append_many({"in/queue": range(start, start + 10_000)})
        work = self.work().create(prefix="in/", order="none")
        held = []
        while len(held) < 99_999:
            held += work.pull(leases=min(1000, 99_999 - len(held)))
        commit_all(work, [held.pop()])
        with running(lambda: commit_all(work, [held.pop(), held.pop(0)] + work.pull())):
            self.cairn("backup", self.target)
        api = self.restored()
        values = api.values("out/queue") + self.work().drain()["in/queue"]
        self.assertEqual(sorted(values), list(range(total)))

    def test_rows_and_counters_are_kept_and_leases_end(self):
        self.cluster()
        old, lease = populate(self.node)
        self.assertIn(b"saved 1 subscription ('work') and 1 cursor", self.cairn("backup", self.target).stderr)
        self.assertIn(b"1 subscription ('work')", self.cairn("backup", "verify", self.target).stderr)
        self.cluster()
        self.assertIn("would restore 1 subscription", self.restore("--dry-run"))
        self.work().call("GET", status=404)
        self.assertIn("restored 1 subscription ('work') and 1 cursor on the log ('view')", self.restore())
        self.node.kill()
        api = self.start()
        self.assertEqual(kept(self.work()), kept(old))
        self.assertEqual(self.work().ack(lease), [lease["lease"]])
        self.assert_populated(api)

    def test_a_webhook_is_paused_and_keeps_its_ids_and_its_secret(self):
        (self.dir / "key").write_text("0123456789abcdef" * 2)
        flags = ("--webhook-allow", "127.0.0.1", "--webhook-key-file", str(self.dir / "key"))
        receiver = self.enterContext(Receiver(in_turn(500))).start()
        self.cluster(*flags).append("in/a", 1)
        settings = {"prefix": "in/", "max_attempts": 1, "webhook": {"url": receiver.url, "headers": {"X-Token": "t"}}}
        secret = self.work().call("PUT", "", settings, 201)["secret"]
        self.work().wait_for(parked=1)
        self.cairn("backup", self.target)
        self.cluster(*flags)
        self.assertIn("webhooks are paused", self.restore())
        about = self.work().describe()
        self.assertEqual((about["settings"]["paused"], "restore" in about["last_error"]), (True, True))
        self.work().call("POST", "/resume", {})
        self.work().call("PATCH", "", {"paused": False})
        before, after = receiver.wait(2)
        self.assertEqual((after.id, after.headers["webhook-signature"]), (before.id, after.signature(secret)))
        self.assertEqual(after.headers["x-token"], "t")

    def test_the_released_format_can_be_restored(self):
        self.target.mkdir()
        subprocess.run(["tar", "-xf", REPOSITORY / "tests/data/golden/backup_consumers.tar.gz", "-C", self.target],
                       check=True)
        self.assert_populated(self.restored(), delay_has_passed=True)

    def test_a_running_cluster_gives_other_ids_and_positions(self):
        self.cluster()
        populate(self.node)
        self.cairn("backup", self.target)
        api = self.cluster()
        api.append_many({f"busy/{i}": range(9) for i in range(20)})
        with running(lambda: api.append("busy/0", 0)):
            self.restore()
        self.assert_populated(api)

    def test_who_was_caught_up_gets_only_new_records(self):
        api = self.cluster()
        api.append_many({"in/a": [1], "in/trimmed": [2, 3], "in/deleted": [4]})
        self.work("latest").create(stream="in/a", **{"from": "latest"})
        work = self.work().create(prefix="in/")
        work.ack(*work.pull(leases=3), action="dead")
        api.call("POST", path("in/trimmed", "/trim"), {"before_offset": 1}, 200)
        api.call("DELETE", path("in/deleted"), status=204)
        set_cursor(api, "view", api.log()[-1]["position"] + 1)
        self.cairn("backup", self.target)
        api = self.restored()
        api.append("in/a", 5)
        self.assertEqual((self.work("latest").drain(), unread(api, "view")), ({"in/a": [5]}, [5]))
        self.assertEqual(self.work().drain(), {"in/trimmed": [3]})

    def test_an_interrupted_restore_is_repeated(self):
        api = self.cluster()
        populate(self.node)
        fill(api, "large", 14)
        self.cairn("backup", self.target)
        for deletes in (False, True):
            api = self.cluster()
            restoring = self.spawn("restore", self.target, "--rate", "4MB")
            wait_until(lambda api=api: api.call("GET", path("in/done")).json().get("next_offset"), PATIENCE_S,
                       "the first records are restored")
            restoring.kill()
            restoring.wait()
            if not deletes:
                self.restore()
                self.assert_populated(api)
                continue
            api.call("DELETE", path("in/done"), status=204)  # it comes back behind later records
            self.assertIn("cannot keep their place", self.restore())
            self.assertEqual(sorted(unread(api, "view")), list(range(1, 10)))


class OtherCases(Case):
    def setUp(self):
        super().setUp()
        self.api = self.cluster()
        self.old, _ = populate(self.node)
        self.cairn("backup", self.target)

    def assert_starts_over(self, name, expected):
        about = self.work(name).describe()
        self.assertTrue(about["settings"]["paused"])
        self.assertIn("restore", about["last_error"])
        self.work(name).call("PATCH", "", {"paused": False})
        self.assertEqual(sorted(sum(self.work(name).drain().values(), [])), expected)

    def test_between_two_backups_the_earlier_one_counts(self):
        self.work("newer").create(stream="in/done")
        self.old.drain()
        self.api.append("in/done", 10)
        point = self.api.log()[-1]["position"]
        self.cairn("backup", self.target)
        api = self.cluster()
        self.assertIn("as of backup 1", self.restore("--before-position", point))
        self.assert_populated(api)
        self.assert_starts_over("newer", [1, 7, 8, 9])

    def test_existing_names_are_not_changed(self):
        api = self.cluster()
        own = kept(self.work().create(stream="in/leased"))
        set_cursor(api, "view", 0, "other")
        self.assertRegex(self.restore(), r"already exist.*'work'.*'view'")
        self.assertEqual((kept(self.work()), unread(api, "view")), (own, [0]))
        self.assertEqual(places(self.work().pull(leases=9, records=9)), [("in/leased", [0, 1])])

    def test_records_that_the_cluster_had_before_are_not_passed_over(self):
        api = self.cluster()
        api.append("in/early", 0)
        self.assertIn("cannot keep their place", self.restore())
        self.assertEqual(sorted(unread(api, "view")), list(range(10)))
        self.assert_starts_over("work", list(range(10)))

    def test_a_prefix_takes_those_that_read_only_its_streams(self):
        self.work("all").create(prefix="")
        self.work("apart").create(stream="other")
        self.cairn("backup", self.target)
        said = self.cairn("backup", self.dir / "part", "--prefix", "in/").stderr.decode()
        self.assertRegex(said, r"saved 1 subscription \('work'\).*\n.*left out.*: 1 subscription \('all'\)")
        for words in ((self.target, "--prefix", "in/"), (self.dir / "part",)):
            api = self.cluster()
            self.cairn("restore", *words)
            self.assertEqual([one["name"] for one in api.get("/v1/subscriptions")["subscriptions"]], ["work"])
            self.assert_populated(api)

    def test_a_copy_under_other_names_has_no_consumers(self):
        api = self.cluster()
        self.assertIn("left out 1 subscription", self.restore("--prefix", "in/", "--as", "old/"))
        self.assertEqual(api.get("/v1/subscriptions")["subscriptions"] + api.get("/v1/log/cursors")["cursors"], [])

    def test_an_older_cluster_version_takes_only_the_streams(self):
        api = self.cluster("--max-cluster-version", "3")
        self.assertIn("--no-consumers", self.restore(code=1))
        self.assertEqual(api.log(), [])
        self.restore("--no-consumers")
        self.assertEqual(api.values("in/done"), [1, 7, 8, 9])
        self.cairn("backup", self.dir / "held")

    def test_pruning_keeps_only_the_newest(self):
        self.old.call("DELETE", status=204)
        self.erase()
        self.assertFalse([file for file in self.target.iterdir() if b"poison" in file.read_bytes()])
        self.assertEqual(unread(self.restored(), "view"), [8, 9])
        self.work().call("GET", status=404)

    def test_bad_pages_and_places_are_refused(self):
        def field(number, body):
            return bytes([number << 3 | 2, len(body)]) + body

        def subscription(name, settings):
            return field(1, name) + b"\x10\x01" + field(13, field(1, field(2, settings)) + b"\x18\x01\x20\x00")

        def post(command):
            page = bytes([1, *[0] * 10, 1, *[0] * 5, len(command)]) + command
            return self.api.http.request("POST", "/v1/restore", {}, page).status

        for command in (b"\xff", field(1, b"work") + field(5, b""), subscription(b"_x", field(1, b"a")),
                        subscription(b"x", field(1, b"_trace")), subscription(b"x", field(2, b"a b")),
                        subscription(b"x", field(1, b"a") + field(9, b"_trace")), subscription(b"x", b""),
                        subscription(b"x", field(1, b"a") + field(11, field(1, b"http://a\n")))):
            self.assertEqual(post(command), 400, command)
        self.assertEqual([post(subscription(name, field(1, b"a"))) for name in (b"work", b"x", b"x")], [409, 204, 204])
        for place in ("x", "1-2-3", "1-2-3-", "1-2-3-4-5"):
            self.api.get(f"/v1/backup/streams?consumers={place}", 400)


if __name__ == "__main__":
    main()
