"""Faults for a cluster whose history is in MinIO: those of the bucket and of nodes, and an operator's commands."""

import time

from ..buckets import Front
from ..cluster import LOG
from ..uploads import HEALTHY, MinioTarget
from .space import PATIENCE_S, SpaceFaults, patiently

# These spare the files.
OF_NODES = ("kill_leader", "kill_follower", "kill_all", "kill_two", "pause_leader", "pause_follower", "restart_one",
            "slow_disk", "failed_sync", "power_cut_one", "power_cut_all", "backup")
OF_BUCKET = ("bucket_down", "lost_answers", "wrong_bytes", "change_settings", "takeover", "owner_deleted", "discard")
# None of these removes a record that the checks expect.
SETTINGS = {"history_after_ms": (1000, 15_000), "erase_within_ms": (0, 60_000), "retention_ms": (0, 30 * 86_400_000)}


class BucketFaults(SpaceFaults):
    def __init__(self, case, size):
        super().__init__(case, size)
        self.network = None  # the nodes must reach MinIO on loopback
        self.history = MinioTarget(case)
        self.front = case.enterContext(Front(self.history.minio))
        self.args = ("--history-target", self.history.name, "--history-after-ms", "5s", "--history-cache-bytes", "4MiB",
                     "--bucket-settle-ms", "1s")

    def environment(self, node_id):
        return {**super().environment(node_id), **self.history.env, "AWS_ENDPOINT_URL": self.front.url}

    def all(self):
        return [name for name in super().all() if name in OF_NODES] + list(OF_BUCKET)

    def for_a_while(self, fault):
        self.front.fault = fault
        try:
            time.sleep(self.rng.uniform(2, 8))
            if self.rng.random() < 0.5:
                self.leader().kill()
                time.sleep(2)
        finally:
            self.front.fault = None
        for node in self.case.cluster:
            if not node.alive():
                self.case.cluster.restart(node)

    def bucket_down(self):
        self.for_a_while(lambda *_: (503, {}, b""))

    def lost_answers(self):
        self.for_a_while(lambda _, forward: forward() and (500, {}, b""))

    def wrong_bytes(self):
        self.for_a_while(lambda _, forward: (lambda status, fields, body: (status, fields, body[::-1]))(*forward()))

    def command(self, *words):
        done = self.case.cluster.command("--retry", PATIENCE_S, *words, "--yes", timeout_s=2 * PATIENCE_S)
        self.case.assertEqual(done.returncode, 0, done)

    def wait_history(self, **wanted):
        """Returns the leader's `history` once it is healthy, except for these fields."""
        def history():
            return (self.leader().ask(LOG) or {}).get("history", {})
        return patiently(lambda: (now := history()).items() >= {**HEALTHY, **wanted}.items() and now, history)

    def change_settings(self):
        for name, values in SETTINGS.items():
            value = self.rng.choice([*values, None])
            self.command("settings", *(("reset", name) if value is None else ("set", name, value)))

    def takeover(self):
        """It goes on during the next faults."""
        self.command("history", "takeover", "--wait", 0)

    def owner_deleted(self):
        self.history.delete("owner")

    def discard(self):
        """The count also shows that no earlier fault has left an unknown pack."""
        self.history.add_unknown_pack()
        self.wait_history(unknown=1)
        self.command("history", "discard", "--unknown", 1)
