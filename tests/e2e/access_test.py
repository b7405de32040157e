#!/usr/bin/env python3
"""/v1/policy, /v1/tokens and /v1/whoami on one node."""

import contextlib
import hashlib
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta

from harness.access import ACTIONS, Access, GuardedCluster, owner_rules
from harness.case import main, wait_until
from harness.faults.clocks import Clocks
from harness.mounts import tmpfs
from harness.node import Node, cairn
from harness.secure import SecureCase, SecureNode

STREAM = "/v1/streams/default"


def bytes_in(folder):
    return b"".join(file.read_bytes() for file in folder.rglob("*") if file.is_file())


class OneNode(SecureCase):
    def begin(self, *args):
        self.node = self.start(*args)
        return Access(self.node).wait_usable()

    def run_as(self, name, node, *words):
        return cairn("-s", "%s:%d" % node.http_address, "--ca", self.certs.dir / "ca.crt",
                     "--cert", self.certs.dir / f"{name}.crt", "--key", self.certs.dir / f"{name}.key", *words)

    def test_rules_have_one_spelling_and_change_atomically(self):
        self.certs.add_to_policy("r,in-the-file")
        admin = self.begin()
        ci = Access(self.node, admin.issue("ci")["token"])
        ci.append("builds/1", 1, 403)
        self.assertEqual(admin.patch("p,team,builds/**,produce,allow", "g, ci, team", "g,ci,team", expected=0),
                         {"revision": 1, "added": 2, "removed": 0, "behind": []})
        ci.append("builds/1", 1)
        self.assertEqual(admin.patch("r, a", expected=0, status=412)["revision"], 1)
        for field, body in (("add[1]", {"add": ["r, a", "p, a"]}), ("add[0]", {"add": [1]}), ("add", {"add": "r, a"}),
                            ("add[0]", {"add": ["r, a\nr, b"]}), ("remove", {"remove": ["r, in-the-file"]}),
                            ("remove", {"add": ["r, a"], "remove": ["r,a"]}), ("expected", {"expected": -1}),
                            ("rules", {"rules": []})):
            self.assertEqual(admin.call("PATCH", "/v1/policy", body, 400)["detail"].split(":")[0], field)
        self.assertEqual(admin.patch(*(f"r, {n}" for n in range(9999)), status=409)["code"], "limit-reached")
        self.assertEqual(admin.get("/v1/policy?consistency=linearizable"),
                         {"revision": 1, "rules": ["g, ci, team", "p, team, builds/**, append"]})
        self.assertEqual(admin.patch(remove=["g,ci,team", "r, a"])["removed"], 1)
        ci.append("builds/1", 1, 403)

    def test_tokens_are_listed_expire_and_are_revoked(self):
        admin = self.begin()
        first, second, third = admin.issue("a", note="<b>\n"), admin.issue("b"), admin.issue("b")
        self.assertRegex(first["token"], f"^cairn_{first['id']}_[0-9a-f]{{64}}$")
        [row] = admin.get("/v1/tokens?subject=a")["tokens"]
        self.assertEqual(datetime.fromisoformat(row["expires"]) - datetime.fromisoformat(row.pop("created")),
                         timedelta(days=90))
        self.assertEqual(row, {"id": first["id"], "subject": "a", "note": "<b>\n", "created_by": "admin",
                               "expires": first["expires"]})
        page = admin.get("/v1/tokens?subject=b&limit=1")
        last = admin.get(f"/v1/tokens?subject=b&limit=1&after={page['next']}")
        self.assertEqual([one["id"] for one in page["tokens"] + last["tokens"]], sorted([second["id"], third["id"]]))
        self.assertNotIn("next", last)
        for field, value in (("subject", "*"), ("subject", ""), ("subject", "a\u200b"), ("note", "é" * 129),
                             ("expires_ms", 0), ("expires_ms", None), ("expires_ms", 3654 * 86_400_000)):
            self.assertRegex(admin.issue(**{"subject": "a", field: value}, status=400)["detail"], f"^{field}: ")
        admin.patch("p, a, default, read", f"r, {third['id']}")
        self.assertEqual(Access(self.node, first["token"]).get("/v1/whoami"),
                         {"subject": "a", "owner": False, "token_id": first["id"], "expires": first["expires"],
                          "actions": ["read"], "cluster": None})
        for wrong in (first["token"][:-64] + second["token"][-64:], first["token"][:-1], third["token"]):
            Access(self.node, wrong).get(STREAM, 401)
        brief = Access(self.node, admin.issue("a", expires_ms=50)["token"])
        wait_until(lambda: brief.call("GET", STREAM).status == 401, 60, "the expiry")
        self.assertEqual(admin.revoke(first), {"behind": []})
        admin.revoke(first, 404)
        revoked = Access(self.node, first["token"])
        for _ in range(60):  # as many forgeries would block this address
            revoked.get(STREAM, 401)
        for token in (self.certs.token("a"), admin.issue("a")["token"]):
            Access(self.node, token).get(STREAM)

    def test_issuing_drops_expired_tokens_but_none_by_a_clock_that_has_jumped(self):
        clocks = Clocks(self.dir)
        [node] = self.enterContext(GuardedCluster(self.dir, self.certs, 1, environment=clocks.environment)).start()
        admin = Access(node, Access(node).wait_usable().issue("admin")["token"])
        brief = Access(node, admin.issue("brief", expires_ms=1)["token"])
        wait_until(lambda: brief.call("GET", STREAM).status == 401, 60, "the expiry")
        daily = Access(node, admin.issue("admin", expires_ms=86_400_000)["token"])
        self.assertEqual(admin.get("/v1/tokens?subject=brief"), {"tokens": []})
        clocks.set(node, "+720h")
        daily.get(STREAM, 401)
        admin.issue("a")
        clocks.set(node, "+0s")
        daily.get(STREAM)

    def test_nobody_becomes_an_owner_alone_and_the_last_one_stays(self):
        admin = self.begin()
        admin.patch(*owner_rules("admin", ", deny"), *owner_rules("ops"), "g, ada, ops", "g, bob, ops", "g, eve, ops",
                    "p, eve, pay, read, deny")
        self.assertEqual(admin.get("/v1/whoami")["actions"], list(ACTIONS))
        users = {name: Access(self.node, admin.issue(name)["token"]) for name in ("ada", "bob", "eve")}
        self.assertEqual(users.pop("eve").issue("admin", 403)["action"], "read")
        own = admin.issue("ada")
        Access(self.node, own["token"]).revoke(own)
        (self.certs.dir / "policy.csv").write_text("\n".join(owner_rules("ops")))
        wait_until(lambda: not admin.get("/v1/whoami")["owner"], 60, "the new file")
        self.assertIn("no owner", users["ada"].patch("p, *, pay, read, deny", status=400)["detail"])
        with ThreadPoolExecutor() as pool:
            answers = pool.map(lambda name: users[name].call("PATCH", "/v1/policy", {"remove": [f"g, {name}, ops"]}),
                               users)
            self.assertEqual(sorted(one.status for one in answers), [200, 400])

    def test_the_console_obeys_the_clusters_rules(self):
        admin = self.begin()
        self.certs.run("certs", "client", "viewer")
        for change, works in (("add", True), ("remove", False)):
            admin.call("PATCH", "/v1/policy", {change: ["p, viewer, **, observe"]}, 200)
            done = self.run_as("viewer", self.node, "console", "-c", "raft")
            self.assertEqual(done.returncode == 0, works, done)

    def test_no_secret_is_kept_and_a_restore_brings_no_access_back(self):
        admin = self.begin("--log-level", "debug")
        admin.patch("p, tenant, **, append")
        issued = admin.issue("tenant")
        token, jwt = issued["token"], self.certs.token("tenant")
        Access(self.node, token).append("s", 1)
        said = [answer for one in (token, jwt) for answer in (
            admin.patch(f"r, {one}", status=400), admin.issue(one, 400), admin.issue("a", 400, note=f"was {one}"),
            admin.issue("a", 400, **{one: 1}), admin.revoke({"id": one}, 400), admin.get(f"/v1/tokens/{one}/x", 404))]
        self.assertEqual(self.run_as("admin", self.node, "backup", self.dir / "backup").returncode, 0)
        admin.revoke(issued)
        recording = admin.call("GET", "/v1/recorder").body
        self.assertEqual(self.node.stop(), 0)
        stored, backup = bytes_in(self.node.directory), bytes_in(self.dir / "backup")
        everything = stored + backup + recording + self.node.log.read_bytes() + str(said).encode()
        self.assertEqual([secret.encode() in everything for secret in (token[-64:-40], jwt[-24:])], [False, False])
        self.assertEqual([hashlib.sha256(token.encode()).digest() in one for one in (stored, backup)], [True, True])
        other = self.start(node_id="n2")
        self.assertEqual(self.run_as("admin", other, "restore", self.dir / "backup").returncode, 0)
        self.assertEqual(Access(other).values("s"), [1])
        Access(other, token).append("s", 2, 401)
        Access(other, jwt).append("s", 2, 403)

    def test_a_node_without_its_state_decides_nothing_about_streams(self):
        node = self.enterContext(SecureNode(self.certs, args=["--join", "none"])).spawn().wait_listening()
        Access(node, f"cairn_{'0' * 24}_{'0' * 64}").get("/v1/node", 503)
        for client in (Access(node), Access(node, self.certs.token("stranger"))):
            for target in (STREAM, "/v1/streams", "/v1/stream/default", "/v1/subscriptions/a", "/v1/log/records",
                           "/v1/policy", "/v1/tokens", "/v1/whoami"):
                client.get(target, 503)
            self.assertEqual(client.append_many({"s": [1]}, 503)["outcome"], "rejected")
        Access(node).get("/v1/node")

    def test_it_needs_a_policy_and_the_cluster_version(self):
        plain = Access(self.enterContext(Node(self.dir / "plain")).start())
        old = Access(self.start("--max-cluster-version", "12"))
        for client, status, subject in ((plain, 400, None), (old, 501, "admin")):
            client.get("/v1/policy", status)
            client.get("/v1/tokens", status)
            client.patch("r, a", status=status)
            client.issue("a", status)
            client.revoke({"id": "a"}, status)
            self.assertEqual(client.get("/v1/whoami")["subject"], subject)

    def test_changes_work_on_a_full_disk_and_leave_a_way_out(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 24))
        [node] = self.enterContext(GuardedCluster(self.dir, self.certs, 1, ["--segment-bytes", "1MiB"],
                                                  place=lambda name: disk / name)).start()
        admin = Access(node).wait_usable()
        lost = admin.issue("admin")

        def fill():
            for size in (200_000, 5000, 100, 1):
                while (answer := admin.append("s", "x" * size, None)).status == 201:
                    pass
                self.assertEqual(answer.json()["code"], "disk-full")
        fill()
        with contextlib.suppress(OSError):  # another program takes the rest
            (disk / "other").write_bytes(bytes(24 << 20))
        fill()
        node.kill()
        admin = Access(node.spawn().wait_listening()).wait_usable()
        admin.patch("p, a, s, read")
        Access(node, admin.issue("a")["token"]).get("/v1/streams/s")
        self.assertIn(503, (admin.issue("a", None).status for _ in range(2000)))
        admin.revoke(lost)
        admin.patch("r, a-jwt", remove=["p, a, s, read"])
        Access(node, lost["token"]).get(STREAM, 401)
        admin.call("DELETE", "/v1/streams/s", status=204)


if __name__ == "__main__":
    main()
