"""An operator with standbys, slow links between the nodes, and clients that keep writing."""

import contextlib
import http.client
import itertools
import json
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.case import helper_path, wait_until
from harness.kafka.transactions import Transactor
from harness.kafka.wire import Connection
from harness.pages import ten_commands
from reader import PATIENCE_S, Operator

WRITERS = 4


class TwoSites(Operator):
    """Each transfer is one atomic append to `debits` and `credits`."""

    def setUp(self):
        super().setUp()
        self.addCleanup(self.power_off, 5, 6)
        # All nodes share one interface, so those in the same site are 50 ms apart too.
        delay = self.enterContext(subprocess.Popen([helper_path("nfqdelay"), "7", "50", "0", "0", "0", "1"],
                                                   stdout=subprocess.PIPE))
        self.addCleanup(delay.kill)
        if delay.stdout.readline() != b"ready\n":
            self.skipTest("no netfilter queue here")
        self.sh("iptables -A INPUT -p tcp --dport 7080 -j NFQUEUE --queue-num 7")
        self.addCleanup(self.sh, "iptables -F INPUT")
        self.tls = ssl.create_default_context(cafile=self.dir / "certs/ca.crt")
        self.tls.load_cert_chain(self.dir / "certs/admin.crt", self.dir / "certs/admin.key")
        self.acknowledged, self.numbers = {}, itertools.count()  # the transfer at each offset

    def add_standby(self, number, setting=""):
        self.sh("\n".join(ten_commands()[3:7]).replace("in 1 2 3", f"in {number}"))
        self.sh(f"echo '{setting}' | ssh 10.0.0.{number} 'cat >> /etc/cairn/cairn.toml'")
        self.done = {one for one in self.done if one[0] != "operate/standby"}
        printed = self.follow("operate/standby", instead={"10.0.0.4": f"10.0.0.{number}"})
        self.assertRegex(printed, rf"n{number} +\w+ +standby .* west")

    def transfer(self, host, number):
        body = {"appends": [{"stream": name, "records": [{"value": number}]} for name in ("debits", "credits")]}
        link = http.client.HTTPSConnection(f"10.0.0.{host}", 8080, timeout=5, context=self.tls)
        with contextlib.closing(link), contextlib.suppress(OSError, http.client.HTTPException):
            link.request("POST", "/v1/append", json.dumps(body),
                         {"Content-Type": "application/json", "Idempotency-Key": str(number)})
            answer = link.getresponse()
            if answer.status == 201:
                offset = json.load(answer)["appends"][0]["offset"]
                self.assertEqual(self.acknowledged.setdefault(offset, number), number)
                return True
        return False

    @contextlib.contextmanager
    def load(self, *hosts):
        ending = threading.Event()

        def write():
            number = next(self.numbers)
            for host in itertools.cycle(hosts):
                if ending.wait(0.005):
                    return
                if self.transfer(host, number):
                    number = next(self.numbers)
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(write) for _ in range(WRITERS)]
            try:
                self.wait_transfers()
                yield
            finally:
                ending.set()
        for writer in writers:
            writer.result()

    def wait_transfers(self):
        wanted = len(self.acknowledged) + 50
        wait_until(lambda: len(self.acknowledged) >= wanted, PATIENCE_S, "more transfers")

    def values_on(self, host, stream):
        return list(map(int, self.sh(f"cairn -s 10.0.0.{host} read --stream {stream} --format raw | jq -r .").split()))

    def transfers_on(self, host):
        """Checks that each is whole, and stored once."""
        self.wait_in_sync(host)
        debits = self.values_on(host, "debits")
        self.assertEqual(debits, self.values_on(host, "credits"))
        self.assertEqual(len(debits), len(set(debits)))
        return dict(enumerate(debits))

    def open_transaction(self):
        """Commits a 1 to the topics `left` and `right`. Returns the producer, which has written a 2 only to `left`."""
        self.sh("""echo 'kafka = "10.0.0.3:9092"' | ssh 10.0.0.3 'cat >> /etc/cairn/cairn.toml'
                   ssh 10.0.0.3 systemctl restart cairn""")
        self.wait_in_sync(3)
        kafka = self.enterContext(Connection(("10.0.0.3", 9092), self.tls))
        kafka.wait_coordinating()
        producer = Transactor(kafka, "halved")
        errors = [kafka.create("left"), kafka.create("right"), producer.init(), producer.write("left", b"1"),
                  producer.write("right", b"1"), producer.commit(), producer.write("left", b"2")]
        self.assertFalse(any(errors), errors)
        return producer
