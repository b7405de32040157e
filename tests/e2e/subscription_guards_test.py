#!/usr/bin/env python3
"""Subscriptions under a policy, with shares, and on a full disk."""

from harness.case import Case, main, wait_until
from harness.mounts import tmpfs
from harness.node import Node
from harness.secure import SecureCase, bearer
from harness.streams import Streams, path
from harness.subscriptions import PATIENCE_S, Subscription, result


class Permissions(SecureCase):
    def test_every_route_needs_its_permission_on_the_whole_prefix(self):
        self.certs.add_to_policy("p, owner, o/**, read", "p, owner, o/**, manage", "p, worker, o/**, read",
                                 "p, worker, results, append", "p, other, o/1, read", "p, other, x/**, read")
        node = self.start()
        admin = Streams(node)
        admin.append_many({"o/1": [1]})
        tokens = {name: bearer(self.certs.token(name)) for name in ("owner", "worker", "other")}
        owner, worker, other = (Subscription(node, **token) for token in tokens.values())
        owner.create(403, prefix="o")
        owner.create(403, prefix="o/", dead_letter="dead")
        worker.create(403, prefix="o/")
        owner.create(prefix="o/")
        lease = worker.one()
        changes = [("PATCH", "", {}), ("DELETE", "", None), ("POST", "/resume", {})]
        for request in changes:
            self.assertIn("for no stream", worker.call(*request, 403)["detail"])
        for request in [*changes, ("GET", "", None), ("GET", "/pending", None), ("POST", "/pull", {}),
                        ("POST", "/ack", {"acks": [{"lease": lease["lease"]}]})]:
            other.call(*request, 403)
        worker.commit(lease, result(1, "elsewhere"), 403)
        worker.commit(lease, result(1))

        cursor = "/v1/log/cursors/view"
        admin.call("PUT", cursor, {"position": 0}, 403, **tokens["worker"])
        admin.call("PUT", cursor, {"position": 0, "prefix": "o/"}, 200, **tokens["worker"])
        admin.call("PUT", cursor, {"position": 0, "prefix": "x/"}, 403, **tokens["other"])
        admin.call("DELETE", cursor, None, 403, **tokens["other"])
        admin.get("/v1/log/records?from=cursor:view", 403, **tokens["other"])
        admin.get("/v1/log/records?from=cursor:view&prefix=", 403, **tokens["worker"])
        admin.get("/v1/log/records?from=cursor:view", **tokens["worker"])
        admin.call("PUT", path("results", "/cursors/c"), {"offset": 0}, 200)
        for target, field, seen in (("/v1/subscriptions", "subscriptions", 1), ("/v1/log/cursors", "cursors", 1),
                                    ("/v1/cursors", "cursors", 0)):
            self.assertEqual([len(admin.get(target, **tokens[name])[field]) for name in ("worker", "other")], [seen, 0])

    def test_a_dead_letter_stream_counts_against_the_share_of_the_owner(self):
        self.certs.add_to_policy(*(f"p, team, t/**, {action}" for action in ("read", "append", "manage")))
        node = self.start()
        api, team = Streams(node), bearer(self.certs.token("team"))
        api.call("PUT", "/v1/limits", {"streams_max": 40}, 200)
        statuses = [api.append(f"t/{n}", 1, None, **team).status for n in range(40)]
        self.assertEqual((statuses[0], statuses[-1]), (201, 429))
        work = Subscription(node, **team).create(stream="t/0", dead_letter="t/dead")
        work.ack(work.one(), action="dead")
        self.assertIn("cannot store the dead letter", work.wait_for(parked=1, dead=0)["last_error"])


def fill(api):
    """Appends until not even one byte fits. Returns the number of records."""
    count = 0
    for size in (100_000, 2000, 1):
        while api.append("junk", "x" * size, None).status == 201:
            count += 1
    return count


class FullDisk(Case):
    def test_acks_still_work(self):
        with tmpfs(self.dir / "disk", 24), Node(self.dir / "disk" / "n1", args=["--segment-bytes", "1MiB"],
                                                log=self.dir / "n1.log").start() as node:
            api = Streams(node)
            api.append_many({f"a/{n}": [n] for n in range(20)})
            work = Subscription(node).create(prefix="a/")
            leases = work.pull(leases=19)
            extension = {"acks": [{"lease": lease["lease"], "action": "extend"} for lease in leases] * 50}

            def nothing_fits():
                """The cleaner borrows from the reserve while it runs, and may free space. So it must finish first."""
                node.wait_idle()
                stored = fill(api)
                while work.call("POST", "/ack", extension, None).status == 200:  # must not use up the acks' reserve
                    stored += 1
                return stored == 0
            wait_until(nothing_fits, 2 * PATIENCE_S, "a full disk")
            self.assertEqual(work.commit(leases[0], result("x" * 1000), 503)["code"], "disk-full")
            for lease in leases:
                self.assertEqual(work.ack(lease), [])
            work.wait_for(done=19)
            self.assertIn("no leases", work.call("POST", "/pull", {}, 503)["detail"])
            work.call("PATCH", "", {"max_attempts": 5})
            api.call("DELETE", path("junk"), None, 204)
            wait_until(lambda: work.call("POST", "/pull", {}, None).status == 200, PATIENCE_S, "a pull with room")


if __name__ == "__main__":
    main()
