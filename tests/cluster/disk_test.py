#!/usr/bin/env python3
"""Disks that are slow, hang, fail, fill up, lose unsynced data or flip bits, on one node or on all."""

from harness.case import long
from harness.cluster import Cluster
from harness.cluster_case import ClusterCase, main, wait_until
from harness.faults.disks import Images, Shims
from harness.history import check
from harness.http import NotSent, Unknown
from harness.mounts import skip_unless_root, tmpfs
from harness.node import start_all
from harness.replicas import places_in, stores_of
from harness.workload import RECORDS, read_values

HUNG_MS = 600_000


class Syncs(ClusterCase):
    """The sync shim makes fdatasync slow, hang or fail, on one node at a time."""

    def begin_with_shims(self):
        self.shims = Shims(self.dir)
        self.begin(Cluster(self.dir, self.size, self.args, environment=self.shims.environment))

    @long
    def test_a_slow_disk(self):
        """The cluster continues without a slow follower. A slow leader stays correct, or transfers leadership."""
        self.begin_with_shims()
        for milliseconds in (50, 400, 2000):
            for pick in ("follower", "leader"):
                node = self.cluster.wait_leader() if pick == "leader" else self.rng.choice(self.cluster.followers())
                self.shims.say(node, f"slow .store {milliseconds}")
                self.load.wait_progress(60 if pick == "follower" else 8,
                                        f"appends while syncs of the {pick} take {milliseconds} ms more")
                self.shims.say(node, "ok")
                self.load.wait_progress(20, "appends after the disk has recovered")
        self.conclude()

    def test_a_leader_with_a_slow_disk_hands_over(self):
        """It says why, and the next leader stays, although it now has a slow follower."""
        self.begin_with_shims()
        slow = self.cluster.wait_leader()
        self.shims.say(slow, "slow .store 100")
        wait_until(lambda: "because its disk is slow" in slow.output(), 60, "the leader's warning")
        successor = self.cluster.wait_leader(but=slow)
        self.load.wait_progress(200, "appends with the next leader")
        self.assertIs(self.cluster.wait_leader(), successor)
        self.assertIn(f"The disk of {slow.node_id} is slow", str(successor.ask("/v1/explain")))
        self.shims.say(slow, "ok")
        self.conclude()

    def test_a_hung_disk(self):
        """A sync never returns. The other nodes continue, even if it happens on the leader."""
        self.begin_with_shims()
        for pick in ("follower", "leader"):
            node = self.cluster.wait_leader() if pick == "leader" else self.rng.choice(self.cluster.followers())
            self.shims.say(node, f"slow .store {HUNG_MS}")
            self.load.wait_progress(60, f"appends while a sync of the {pick} hangs")
            self.shims.say(node, "ok")
            self.kill(node)  # the sync would never return
            self.restart(node)
            self.load.wait_progress(5, "appends through it after a restart", via=node)
        self.assertGreaterEqual(len(self.load.terms), 2, "a leader with a hung disk did not step down")
        self.conclude()

    def test_a_failed_sync_ends_the_node_and_nothing_else(self):
        self.begin_with_shims()
        for pick in ("follower", "leader", "leader"):
            node = self.cluster.wait_leader() if pick == "leader" else self.rng.choice(self.cluster.followers())
            self.load.wait_progress(self.rng.randint(10, 60), "appends before the fault")
            self.shims.say(node, f"eio .store {self.rng.randint(1, 6)}")
            code = node.wait(60)
            self.load.shut(node)
            self.assertNotIn(code, (0, -6, -11), node.output())
            self.assertRegex(node.output().lower(), r"(sync|input/output error)")
            self.load.wait_progress(30, "appends without it")
            self.shims.say(node, "ok")
            self.restart(node)
            self.load.wait_progress(5, "appends through it again", via=node)
        self.assertGreaterEqual(len(self.load.terms), 2)
        self.conclude()


class FullDisk(ClusterCase):
    def setUp(self):
        skip_unless_root()
        super().setUp()

    def test_of_the_leader(self):
        """Appends are refused or the leader changes. No acknowledged record is lost, and appends resume with space."""
        disks = self.dir / "disks"
        with tmpfs(disks, 96) as disk:
            full = disk / "n1"  # creates the cluster, so it is the leader
            place = lambda node_id: full if node_id == "n1" else self.dir / node_id  # noqa: E731
            try:
                self.begin(Cluster(self.dir, self.size, self.args, place=place))
                node = self.cluster["n1"]
                self.load.wait_progress(50, "appends with room")
                ballast = disk / "ballast"
                self.fill(ballast)
                self.load.wait_progress(60, "appends while the first leader's disk is full", timeout_s=90)
                with node.client() as client:
                    self.assertEqual(client.get("/livez").status, 200)
                    self.assertEqual(client.get(f"{RECORDS}/0").status, 200, "reads continue")
                ballast.unlink()
                self.load.wait_progress(20, "appends through it when there is room", via=node)
                self.conclude()
            finally:
                self.cluster.__exit__()

    def fill(self, ballast):
        with open(ballast, "wb", buffering=0) as file:
            try:
                while file.write(b"x" * 65536):
                    pass
            except OSError:
                pass  # the disk is full


class PowerCut(ClusterCase):
    """A power cut is a copy of the loop images, which lacks what the kernel has not written yet."""

    def setUp(self):
        skip_unless_root()
        super().setUp()

    def begin_on_images(self):
        self.images = Images(self.dir)
        self.addCleanup(self.images.unmount_all)
        self.begin(Cluster(self.dir, self.size, self.args, place=self.images.place))

    def cut_power(self, nodes):
        self.images.cut_power(nodes, self.kill)
        start_all(nodes)
        for node in nodes:
            self.load.open(node)

    def test_of_all_nodes_at_once(self):
        self.begin_on_images()
        for _ in range(2):
            self.load.wait_progress(self.rng.randint(100, 300), "appends before the power cut")
            self.cut_power(list(self.cluster))
        self.conclude()

    @long
    def test_of_one_node_after_the_other(self):
        self.begin_on_images()
        for pick in ("leader", "follower", "leader"):
            node = self.cluster.wait_leader() if pick == "leader" else self.rng.choice(self.cluster.followers())
            self.load.wait_progress(self.rng.randint(50, 200), "appends before the power cut")
            self.cut_power([node])
        self.conclude()


    @long
    def test_disks_that_lie_would_be_caught(self):
        """With syncs disabled, a power cut must lose data. Otherwise these tests would prove nothing."""
        shims = Shims(self.dir)
        self.images = Images(self.dir)
        self.addCleanup(self.images.unmount_all)
        self.begin(Cluster(self.dir, self.size, self.args, place=self.images.place, environment=shims.environment))
        for node in self.cluster:
            shims.say(node, "skip")
        self.load.wait_progress(300, "appends that nobody syncs")
        self.load.stop()
        self.images.cut_power(list(self.cluster), lambda node: node.kill())
        found = set()
        for node in self.cluster:
            node.spawn()
        for node in self.cluster:
            try:
                node.wait_ready(20)
                found |= {kind for kind, _ in check(self.history, read_values(node.http_address))}
            except (AssertionError, NotSent, Unknown) as refused:
                found.add(f"does not serve: {str(refused).splitlines()[0][:100]}")
        self.note(f"without syncs: {found}")
        self.assertTrue(found, "nothing was lost although nothing was synced")


class Rot(ClusterCase):
    # A read checks only the records that it returns. Damage in a header or a refused append is left to the scrubber.
    args = ("--segment-bytes", "65536", "--scrub-interval", "2s")

    @long
    def test_a_flipped_bit_in_a_sealed_segment_of_a_follower(self):
        """The damage is never served or replicated, and the follower repairs it."""
        self.begin()
        self.load.wait_progress(400, "enough for several segments")
        follower = self.rng.choice(self.cluster.followers())
        self.kill(follower)
        place = self.rng.choice(places_in(self.rng.choice(stores_of(follower)[:-1])))
        intact = place.content()
        place.flip(self.rng.randrange(self.rng.choice((64, place.size))))
        self.load.wait_progress(50, "appends without it")
        self.restart(follower)
        wait_until(lambda: place.content() == intact, 60, f"the repair of {place}")
        self.conclude()


if __name__ == "__main__":
    main()
