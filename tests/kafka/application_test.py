#!/usr/bin/env python3
"""Real programs keep running on a secure node, through the commands of three runbooks."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import threading

from harness.case import REPOSITORY, bin_dir, main, wait_until
from harness.cluster import free_ports
from harness.http import NotSent, Unknown
from harness.kafka.brokers import SecureBroker
from harness.kafka.clients import LIMIT_S, GroupMember, Rdkafka, confluent_kafka
from harness.node import cairn as run_cairn
from harness.pages import blocks
from harness.receiver import Receiver
from harness.secure import Https, SecureCase
from harness.streams import Streams, path

sys.path.insert(0, str(REPOSITORY / "clients/python"))
import cairn

cairn._link._FOREIGN_S_MAX = 1


def printed(page, start):
    """The words of the runbook's command that starts like this, without the program."""
    return shlex.split(re.search(rf"{start}[^&'#\n]*", "\n".join(blocks(f"runbooks/{page}")))[0])[1:]


class Program(threading.Thread):
    """Runs `work` again whenever it ends, as a supervisor would."""

    def __init__(self, case):
        super().__init__(daemon=True)
        self.case, self.stopping, self.errors = case, threading.Event(), []
        case.addCleanup(self.stopping.set)
        self.start()

    def client(self):
        files = self.case.certs.dir
        return cairn.Client(self.case.address, ca=files / "ca.crt", cert=files / "admin.crt", key=files / "admin.key",
                            retry_for=1)

    def run(self):
        while not self.stopping.wait(0.1):
            try:
                self.work()
            except (cairn.Error, OSError, NotSent, Unknown) as error:
                self.errors.append(error)


class Worker(Program):
    def __init__(self, case):
        self.jobs = []
        super().__init__(case)

    def work(self):
        with self.client() as client:
            client.work("work", lambda job: self.jobs.append(((job.stream_id, job.offset), job.value)),
                        stop=self.stopping)


class Projection(Program):
    """Keeps its position with its data, resets a stream at its deletion, and reverts what was lost."""

    def __init__(self, case):
        self.position, self.applied, self.needs_place = 0, [], False
        super().__init__(case)

    def work(self):
        with self.client() as client:
            try:
                while not self.stopping.wait(0.05):
                    for record in client.read_log("orders", self.position, events=True):
                        self.applied.append(record)
                        self.position = record.position + 1
            except cairn.RolledBack as error:
                self.needs_place = error.resume_position is None
                if not self.needs_place:
                    self.move(error.resume_position, error.resume_position)

    def move(self, lost_from, position):
        self.applied = [one for one in self.applied if one.position < lost_from]
        self.position, self.needs_place = position, False

    def values(self):
        built = []
        for record in list(self.applied):
            built = [] if record.event == "deleted" else [*built, record.value]
        return built


class Browser(Program):
    """Reconnects with Last-Event-ID, as an EventSource does. When it is refused, the page loads again."""

    def __init__(self, case):
        self.last_id, self.values, self.refusals = None, [], []
        super().__init__(case)

    def work(self):
        with Https(self.case.http_address, self.case.certs.context("admin"), LIMIT_S) as http:
            headers = {"Accept": "text/event-stream", **({"Last-Event-ID": self.last_id} if self.last_id else {})}
            status, head = http.stream(path("orders", "/records?from=earliest"), headers)
            if status == 410:
                self.refusals.append(json.loads(http.read_body(status, head))["code"])
                self.last_id, self.values = None, []
            rest = b""
            for piece in http.chunks() if status == 200 else ():
                *events, rest = (rest + piece).split(b"\n\n")
                for event in events:
                    fields = dict(line.split(": ", 1) for line in event.decode().splitlines() if ": " in line)
                    if "id" in fields and "data" in fields:
                        self.last_id = fields["id"]
                        self.values.append(json.loads(fields["data"])["value"])


class Application(SecureCase):
    def setUp(self):
        super().setUp()
        self.receiver = self.enterContext(Receiver().start())
        self.address, self.kafka = (f"127.0.0.1:{port}" for port in free_ports("127.0.0.1", 2))
        self.start_node()
        self.http_address = self.node.http_address
        files = self.certs.dir
        rd = Rdkafka(self, self.kafka, security_protocol="SSL", ssl_ca_location=str(files / "ca.crt"), log_level=0,
                     ssl_certificate_location=str(files / "admin.crt"), ssl_key_location=str(files / "admin.key"),
                     reconnect_backoff_max_ms=200)
        self.api.call("PUT", "/v1/subscriptions/work", {"stream": "orders", "lease_ms": 2000}, 201)
        self.api.call("PUT", "/v1/subscriptions/hook", {"stream": "orders", "webhook": {"url": self.receiver.url}}, 201)
        self.producer, self.sent = confluent_kafka.Producer(rd.config(enable_idempotence=True)), 0
        self.expected = self.produce(10)
        self.member = GroupMember(rd.config(group_id="billing", auto_offset_reset="earliest", heartbeat_interval_ms=200,
                                            auto_commit_interval_ms=100, topic_metadata_refresh_interval_ms=500),
                                  ["orders"])
        self.addCleanup(self.member.abandon)
        self.worker, self.projection, self.browser = Worker(self), Projection(self), Browser(self)
        self.wait_for_all()

    def start_node(self):
        self.node = self.enterContext(SecureBroker(self.certs, ["--webhook-allow", self.receiver.host]))
        self.node.http = self.address
        self.node.args[self.node.args.index("--kafka") + 1] = self.kafka
        self.api = Streams(self.node.start())

    def cairn(self, *words):
        done = run_cairn(*self.node.as_admin(), *words, cwd=self.dir)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode()

    def produce(self, count):
        values, errors = [str(number) for number in range(self.sent, self.sent + count)], []
        self.sent += count
        for value in values:
            self.producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
        self.assertEqual((self.producer.flush(LIMIT_S), errors), (0, [None] * count))
        return values

    def got(self):
        """With repeats."""
        return {"worker": [value for _, value in self.worker.jobs],
                "consumer": [str(int(value)) for value in self.member.values()],
                "webhook": [one.json["value"] for one in self.receiver.requests]}

    def wait_for_all(self):
        def is_done():
            subscriptions = self.api.get("/v1/subscriptions")["subscriptions"]
            committed = self.api.get(path("orders", "/cursors"))["cursors"]
            return (all(set(self.expected) <= set(values) for values in self.got().values()) and
                    self.projection.values() == self.browser.values == self.expected and
                    not any(one["lag_records"] for one in subscriptions) and
                    [one["offset"] for one in committed] == [len(self.expected)])

        wait_until(is_done, LIMIT_S, lambda: f"{self.expected} in {self.got()}, {self.projection.values()} and "
                                             f"{self.browser.values}; {self.projection.errors[-1:]}, {self.member}")
        self.assertEqual(self.api.values("orders"), self.expected)

    def assert_keys_tell_records_apart(self):
        for pairs in (self.worker.jobs, [(one.id, one.json["value"]) for one in self.receiver.requests]):
            self.assertEqual(len(set(pairs)), len(dict(pairs)))

    def lose_five(self, before=lambda: None):
        """All programs see them."""
        kept = self.expected
        self.expected = kept + self.produce(5)
        self.wait_for_all()
        before()
        self.expected = kept
        self.node.kill()
        shutil.rmtree(self.node.directory)

    def count_in_the_manuals_projection(self):
        files = self.certs.dir
        settings = {"CAIRN_SERVER": self.address, "CAIRN_CA": files / "ca.crt", "CAIRN_CERT": files / "admin.crt",
                    "CAIRN_KEY": files / "admin.key", "PYTHONPATH": REPOSITORY / "clients/python"}
        program = [sys.executable, "-B", "-c", *blocks("build/disasters", language="python")]
        return int(subprocess.check_output(program, cwd=self.dir, env=settings))

    def test_a_wrong_delete(self):
        self.assertEqual(self.count_in_the_manuals_projection(), 10)
        self.cairn("streams", "delete", "orders")
        self.expected += self.produce(15)
        self.cairn(*printed("deletion", "cairn undo orders --merge"))
        self.expected += self.produce(5)
        self.wait_for_all()
        self.assertEqual(self.count_in_the_manuals_projection(), 30)
        got = self.got()
        self.assertEqual(got["consumer"].count("0"), 1)
        self.assertEqual([got[name].count(str(n)) for name in ("worker", "webhook") for n in range(10)], [1] * 20)

    def test_a_lost_site(self):
        self.node.stop()
        shutil.copytree(self.node.directory, self.dir / "standby")
        self.api = Streams(self.node.start())
        self.lose_five(lambda: self.assertEqual(self.count_in_the_manuals_projection(), 15))
        os.rename(self.dir / "standby", self.node.directory)

        def cairnd(start, code=""):
            instead = {"/var/lib/cairn": self.node.directory, "CODE": code}
            words = [instead.get(word, word) for word in printed("site_failover", start)]
            return subprocess.check_output([bin_dir() / "cairnd", *words], text=True, stderr=subprocess.STDOUT)

        cairnd(r"cairnd recover \S+ \S+ --confirm", re.search(r"--confirm (\w+)", cairnd("cairnd recover"))[1])
        self.api = Streams(self.node.start())
        self.expected = self.expected + self.produce(10)
        self.wait_for_all()
        self.assertEqual(self.browser.refusals, ["rolled-back"])
        self.assert_keys_tell_records_apart()
        self.assertEqual(self.count_in_the_manuals_projection(), 20)

    def test_the_loss_of_all_nodes(self):
        self.cairn("backup", "old-backups")
        self.lose_five()
        self.start_node()
        self.cairn(*printed("site_lost", "cairn restore old-backups --replace"))
        self.cairn("subscriptions", "unpause", "hook")
        self.expected = self.expected + self.produce(10)
        wait_until(lambda: self.projection.needs_place, LIMIT_S, "the projection is refused")
        locate = printed("site_lost", "cairn restore old-backups --locate")[:-1]
        found = json.loads(self.cairn(*locate, self.projection.position, "-o", "json"))
        self.projection.move(found["revert_from"], found["position"])
        self.wait_for_all()
        self.assertEqual(self.browser.refusals, ["rolled-back"])
        self.assert_keys_tell_records_apart()


if __name__ == "__main__":
    main()
