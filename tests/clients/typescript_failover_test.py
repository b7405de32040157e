"""The 64 tasks of typescript_failover_load.mjs share one client's requests while leaders are killed."""

import re
import subprocess
from pathlib import Path

from harness.access import Access, GuardedCluster
from harness.case import Case, long, main, wait_until
from harness.secure import Certs

LOAD = Path(__file__).with_name("typescript_failover_load.mjs")


def bulk_requests(node):
    with node.client() as client:
        metrics = client.get("/metrics").body.decode()
    return sum(map(int, re.findall(r'cairn_http_requests_total{.*"/v1/bulk",status="200"} (\d+)', metrics)))


def quota_usage(node):
    return [one["bytes"] for one in (node.ask("/v1/quotas", 60) or {}).get("quotas", [])]


class Failover(Case):
    def check(self, kills):
        certs = Certs(self.dir / "certs")
        certs.add_to_policy("p, app, app/**, append", "p, app, app/**, read")
        cluster = self.enterContext(GuardedCluster(self.dir, certs)).start()
        admin = Access(cluster.wait_leader()).wait_usable()
        admin.call("PATCH", "/v1/quotas", {"prefix": "app/full", "bytes_max": 0}, 200)
        for node in cluster:
            wait_until(lambda node=node: quota_usage(node) == [0], 60, "the quota")

        # The client begins at the leader, so that the first kill breaks its connections too.
        servers = ",".join(f"http://{node.http}" for node in (cluster.wait_leader(), *cluster.followers()))
        command = ["node", LOAD, self.dir, servers, certs.token("app")]
        load = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(load.kill)

        def wait_for_progress():
            print("progress", file=load.stdin, flush=True)
            line = load.stdout.readline()
            if line.startswith("skipped"):
                self.skipTest(line)
            self.assertEqual(line, "progress\n")

        wait_for_progress()
        wait_until(lambda: any(map(bulk_requests, cluster)), 60, "a request to /v1/bulk")
        for _ in range(kills):
            leader = cluster.wait_leader()
            leader.kill()
            wait_for_progress()
            cluster.restart(leader)
            # It may lead next, and enforces no quota until it has measured the usage.
            wait_until(lambda node=leader: quota_usage(node) == [0], 60, "the quota")
        load.stdin.close()
        self.assertEqual(load.wait(300), 0)
        for name in ("secret", "app%2Ffull"):
            Access(cluster.wait_leader()).get(f"/v1/streams/{name}", 404)

    def test_each_call_gets_its_own_result_through_two_kills(self):
        self.check(2)

    @long
    def test_each_call_gets_its_own_result_through_twenty_kills(self):
        self.check(20)


if __name__ == "__main__":
    main()
