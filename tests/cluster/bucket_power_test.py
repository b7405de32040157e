#!/usr/bin/env python3
"""A store that loses its last writes in a power cut: a directory, MinIO and SeaweedFS."""

import shutil

from harness.case import long
from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import STEADY_LEADER, Node, cairn
from harness.streams import Streams
from harness.uploads import (
    HEALTHY,
    PATIENCE_S,
    DirectoryTarget,
    MinioTarget,
    SeaweedTarget,
    history_of,
    store,
    wait_history,
    wait_moved,
)

VALUES = [{"order": number} for number in range(500)]


class PowerCuts(Case):
    def start_cluster(self, target, **settle):
        args = ["--history-target", target.name, "--history-after-ms", "1s", *STEADY_LEADER]
        cluster = self.enterContext(Cluster(self.dir, 3, args, environment=lambda _: {**target.env, **settle})).start()
        wait_history(cluster["n1"], **HEALTHY)
        return cluster

    def upload(self, cluster, target, stream):
        """Returns the end of the records, when a catalog names their pack."""
        before = target.packs()
        end = store(cluster["n1"], {stream: VALUES})
        for node in cluster:
            wait_history(node, next_position=lambda position: position >= end)
        job = max(target.packs() - before).split("-")[0]
        wait_until(lambda: max(target.catalogs()).split("-")[1] > job, PATIENCE_S, "a catalog")
        return end

    def check_whole(self, cluster, target, end, *streams):
        wait_moved(cluster, end)
        for node in cluster:
            wait_history(node, trouble=None, missing=0)
            for stream in streams:
                self.assertEqual(Streams(node).values(stream), VALUES)
        self.assertEqual(cluster["n3"].stop(), 0)
        cairn("verify", cluster["n3"].directory, "--history-target", target.name, env=target.env, check=True)

    def test_by_default_the_nodes_still_have_a_pack_that_is_lost_with_its_catalog(self):
        target = DirectoryTarget(self.dir / "history")
        cluster = self.start_cluster(target, CAIRN_BUCKET_SETTLE_MS=None)
        synced = {name: target.get(name) for name in target.names()}
        end = self.upload(cluster, target, "orders")
        for node in cluster:
            self.assertEqual(history_of(node.wait_idle())["local_from"], 0)
        for node in cluster:
            node.kill()
        for name in target.names():
            target.delete(name)
        for name, data in synced.items():
            target.put(name, data)
        for node in cluster:
            node.env["CAIRN_BUCKET_SETTLE_MS"] = "200ms"
            node.spawn()
        for node in cluster:
            node.wait_ready()
        self.check_whole(cluster, target, end, "orders")

    @long
    def test_seaweedfs_loses_objects_and_then_only_their_bytes(self):
        target = SeaweedTarget(self)
        weed, synced = target.server, self.dir / "synced"
        cluster = self.start_cluster(target, CAIRN_BUCKET_SETTLE_MS="15s")
        for stream, lost in (("objects", "*"), ("bytes", f"{target.bucket}_*")):
            weed.kill()
            shutil.copytree(weed.data, synced)
            weed.start()
            end = self.upload(cluster, target, stream)
            packs = target.packs()
            weed.kill()
            for one in list(weed.data.glob(lost)):
                shutil.rmtree(one) if one.is_dir() else one.unlink()
            for one in list(synced.glob(lost)):
                one.rename(weed.data / one.name)
            shutil.rmtree(synced)
            weed.start()
            wait_until(lambda packs=packs: target.packs() - packs, 3 * PATIENCE_S, cluster["n1"].output)
            wait_moved(cluster, end)
        self.check_whole(cluster, target, end, "objects", "bytes")

    @long
    def test_a_scheduled_backup_pushes_out_no_other_before_it_has_settled(self):
        target = MinioTarget(self)
        args = ["--backup-target", target.name, "--backup-interval-ms", "2s", "--backup-keep", "1",
                "--bucket-settle-ms", "7s"]
        node = self.enterContext(Node(self.dir / "n1", args=args, env=target.env)).start()
        store(node, {"orders": VALUES})

        def manifests():
            return sorted(name for name in target.names() if name.startswith("backup-"))
        first = wait_until(manifests, PATIENCE_S, node.output)[0]
        wait_until(lambda: first not in manifests(), PATIENCE_S, node.output)
        self.assertGreaterEqual(len(manifests()), 2)


if __name__ == "__main__":
    main()
