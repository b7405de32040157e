"""Faults for a cluster whose history is in MinIO: those of the bucket, and those of nodes that spare the files."""

import time

from ..buckets import KEY, SECRET, Front, Minio
from .space import SpaceFaults

OF_NODES = ("kill_leader", "kill_follower", "kill_all", "kill_two", "pause_leader", "pause_follower", "restart_one",
            "slow_disk", "failed_sync", "power_cut_one", "power_cut_all", "backup")


class BucketFaults(SpaceFaults):
    def __init__(self, case, size):
        super().__init__(case, size)
        self.network = None  # the nodes must reach MinIO on loopback
        (case.dir / "minio").mkdir()
        minio = case.enterContext(Minio(case.dir / "minio", "us-east-1"))
        self.front = case.enterContext(Front(minio))
        self.args = ("--history-target", f"s3://{minio.bucket()}/history", "--history-after-ms", "5s",
                     "--history-cache-bytes", "4MiB")

    def environment(self, node_id):
        return {**super().environment(node_id), "HOME": str(self.case.dir), "AWS_ENDPOINT_URL": self.front.url,
                "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}

    def all(self):
        return [name for name in super().all() if name in OF_NODES] + ["bucket_down", "lost_answers", "wrong_bytes"]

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
