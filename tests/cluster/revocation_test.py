#!/usr/bin/env python3
"""A revocation while members are down, cut off, new or recovered."""

import contextlib
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.access import Access, GuardedCluster, owner_rules
from harness.case import bin_dir, main, wait_until
from harness.faults.network import Network
from harness.http import Unknown
from harness.mounts import tmpfs
from harness.node import STEADY_LEADER
from harness.secure import SecureCase, bearer

RECORDS = "/v1/streams/s/records"
PATIENCE_S = 120


class Revocation(SecureCase):
    def begin(self, size=3, args=(), **options):
        self.cluster = self.enterContext(GuardedCluster(self.dir, self.certs, size, [*STEADY_LEADER, *args], **options))
        self.admin = Access(self.cluster.start().wait_leader()).wait_usable()
        self.admin.append("s", "early")
        self.admin.patch(*owner_rules("ada"))
        self.kept, self.lost = self.admin.issue("ada"), self.admin.issue("ada")
        for node in self.cluster:
            node.wait_idle()

    def revoke(self, *behind):
        self.assertLessEqual({node.node_id for node in behind}, set(self.admin.revoke(self.lost)["behind"]))
        self.admin.append("s", "late")

    @contextlib.contextmanager
    def retrying(self, node, may_read=True):
        """The revoked client tries until it gets 401. It must change nothing, and see nothing new."""
        stop = threading.Event()

        def retry(*request):
            client = Access(node, self.lost["token"])
            while not stop.is_set() and (answer := client.call(*request)).status != 401:
                self.assertIn(answer.status, (503, 504, 200 if may_read and request[0] == "GET" else 0), answer)
                self.assertNotIn(b'"late"', answer.body)
        with ThreadPoolExecutor(5) as pool:
            tries = [pool.submit(retry, *request) for request in (
                ("GET", RECORDS), ("GET", RECORDS + "?consistency=linearizable"),
                ("GET", RECORDS + "?from=1&wait_ms=9000"), ("POST", RECORDS, "stolen"),
                ("POST", "/v1/tokens", {"subject": "ada"}))]
            try:
                yield
                for one in tries:
                    one.result(PATIENCE_S)
            finally:
                stop.set()
        node.wait_idle()
        owner = Access(node, self.kept["token"])
        self.assertEqual(owner.values("s"), ["early", "late"])
        self.assertEqual([one["id"] for one in owner.get("/v1/tokens")["tokens"]], [self.kept["id"]])

    def test_a_change_holds_on_every_member_that_is_not_named(self):
        self.begin()

        def change_through(node):
            owner, confirmed = Access(node, self.kept["token"]), 0

            def check(answer, token, status):
                current = [other for other in self.cluster if other.node_id not in answer["behind"]]
                for other in current:
                    Access(other, token).get(RECORDS, status)
                return len(current) == 3
            for number in range(5):
                issued = owner.issue(name := f"{node.node_id}-{number}")
                confirmed += check(issued, issued["token"], 403)
                confirmed += check(owner.patch(f"p, {name}, s, read"), issued["token"], 200)
                confirmed += check(owner.revoke(issued), issued["token"], 401)
            return confirmed
        with ThreadPoolExecutor() as pool:
            self.assertTrue(all(list(pool.map(change_through, self.cluster))))
        for node in self.cluster:
            self.assertEqual(node.stop(), 0, node.output())

    def test_a_member_that_was_down_does_nothing_new_for_the_token(self):
        self.begin()
        away = self.cluster.followers()[0]
        away.kill()
        self.revoke(away)
        others = self.cluster.live()
        for node in others:
            node.pause()
        with self.retrying(away.spawn().wait_listening()):
            Access(away).get("/v1/node")
            for node in others:
                node.resume()

    def test_a_member_that_is_cut_off_serves_only_older_records(self):
        network = self.enterContext(Network(3))
        self.begin(network=network)
        away = self.cluster.followers()[0]
        reader, seen = self.enterContext(away.client(PATIENCE_S)), []
        self.assertEqual(reader.stream(RECORDS, {"Accept": "text/event-stream", **bearer(self.lost["token"])})[0], 200)
        network.isolate(int(away.node_id[1:]))
        self.revoke(away)
        with self.retrying(away):
            self.assertEqual(len(Access(away, self.lost["token"]).get(RECORDS)["records"]), 1)
            network.heal()
        with contextlib.suppress(Unknown, ConnectionError):
            seen.extend(reader.chunks())
        self.assertEqual(re.findall(rb'"value":"(\w+)"', b"".join(seen)), [b"early"])

    def test_a_member_that_is_linked_but_full_passes_nothing_on(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 16))
        self.begin(args=["--segment-bytes", "1MiB"], place=lambda name: (disk if name == "n3" else self.dir) / name)
        self.admin.call("POST", "/v1/log/leader", {"node": "n1"}, 200)
        for _ in range(20):
            self.admin.append("filler", "x" * 1_000_000)
        self.revoke(self.cluster["n3"])
        stale = Access(self.cluster["n3"], self.lost["token"])
        stale.get(RECORDS)
        for method, target, body in (("DELETE", "/v1/cluster/members/n2", None),
                                     ("POST", "/v1/log/leader", {"node": "n2"}), ("DELETE", "/v1/streams/s", None)):
            self.assertIn(stale.call(method, target + "?timeout_ms=700", body).status, (503, 504))
        self.assertEqual(self.cluster.voters(), {"n1", "n2", "n3"})
        self.assertEqual(self.admin.values("s"), ["early", "late"])
        Access(self.cluster["n2"], self.kept["token"]).call("DELETE", "/v1/cluster/members/n3", status=200)

    def test_a_new_member_never_takes_the_token(self):
        self.begin(1, ["--segment-bytes", "64KiB", "--undo-ms", "0"])
        for _ in range(40):
            self.admin.append("filler", "x" * 50_000)
        self.revoke()
        for by_copy in (False, True):
            if by_copy:
                self.admin.call("DELETE", "/v1/streams/filler", status=204)
                wait_until(lambda: self.admin.get("/v1/log")["bytes"] < 1_000_000, PATIENCE_S, "the cleaner")
            node = self.cluster.make().spawn().wait_listening()
            with self.retrying(node, may_read=False):
                self.cluster.wait_voters(self.cluster.nodes)
            self.assertEqual("copied the streams" in node.log.read_text(), by_copy)

    def test_a_recovery_keeps_what_the_node_had_and_warns_of_the_rest(self):
        self.begin()
        survivor = self.cluster.followers()[0]
        self.revoke()
        survivor.wait_idle().kill()
        self.admin.revoke(self.kept)
        for node in self.cluster.live():
            node.kill()
        command = [bin_dir() / "cairnd", "recover", "--data-dir", survivor.directory]
        code = re.search(r"--confirm (\w+)", subprocess.check_output(command, text=True, stderr=subprocess.STDOUT))[1]
        self.assertIn("repeat recent revocations", subprocess.check_output([*command, "--confirm", code], text=True))
        Access(survivor.start(), self.lost["token"]).get(RECORDS, 401)
        self.assertEqual(Access(survivor).revoke(self.kept), {"behind": []})
        Access(survivor, self.kept["token"]).get(RECORDS, 401)


if __name__ == "__main__":
    main()
