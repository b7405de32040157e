"""Faults of the soak test that concern the streams' files and the space that they take.

Each waits for conditions, and for a long time: a slow machine must not look like a fault.
"""

import contextlib
import os
import threading

from ..case import wait_until
from ..cluster import LOG, STREAM
from ..http import NotSent, Unknown
from ..replicas import stores_of
from ..streams import Streams, path
from .disks import SIZE_MB, sync_directory
from .nodes import Faults

PATIENCE_S = 300
MB = 1 << 20
# What the live records of the ordinary load can grow by during one fault.
GROWTH_MB = 24


def patiently(condition, what):
    """Like wait_until, but looks only five times a second."""
    return wait_until(lambda: condition() or threading.Event().wait(0.2), PATIENCE_S, what)


def content_of(file):
    try:
        return file.read_bytes()
    except FileNotFoundError:
        return None


@contextlib.contextmanager
def ballast(node, free_mb):
    """Another program takes all but `free_mb` of the node's disk."""
    file = node.directory.parent / "ballast"
    disk = os.statvfs(file.parent)
    with open(file, "wb") as taken, contextlib.suppress(OSError):  # the node writes too
        os.posix_fallocate(taken.fileno(), 0, max(1, disk.f_bavail * disk.f_frsize - free_mb * MB))
    yield
    file.unlink()
    sync_directory(file.parent)  # otherwise the next power cut restores it


class SpaceFaults(Faults):
    """All of Faults, and more. The nodes' disks have different sizes."""

    def __init__(self, case, size):
        super().__init__(case, size)
        self.target = case.dir / "backups"
        self.value = self.rng.randbytes(MB // 4).hex()
        if self.images:
            extras = self.rng.sample(range(size), size)
            self.images.sizes_mb = {f"n{i}": SIZE_MB + 32 * extra for i, extra in enumerate(extras, 1)}

    def all(self):
        names = ["dead_records_under_a_cap", "rot_table", "rot_manifest", "rot_checkpoint", "backup"]
        if self.images:
            names += ["unequally_full_disks", "delete_on_full_disks", "copy_without_room"]
        return super().all() + names

    # --- tools ---------------------------------------------------------------------------------------------------

    def insist(self, method, target, body=None):
        """Repeats a request at the leader until it is answered. A repeated append only makes more filling."""
        last = None

        def answered():
            nonlocal last
            with contextlib.suppress(NotSent, Unknown):
                last = Streams(self.leader(), 60).call(method, target, body)
                return last.status not in (429, 503, 504)
            return False
        patiently(answered, lambda: f"an answer to {method} {target}, after {last}; {self.case.cluster.said()}")
        self.case.assertTrue(last.status < 300 or (method, last.status) == ("DELETE", 404), last)
        return last

    def fill(self, megabytes):
        """Returns the name of a new stream of that size."""
        name = f"filling/{self.rng.getrandbits(64):x}"
        for _ in range(2 * megabytes):
            self.insist("POST", path(name, "/records"), self.value)
        return name

    def churn(self, megabytes):
        """Writes that much, and deletes or trims it piece by piece."""
        trimmed = []
        for _ in range(megabytes // 4):
            name = self.fill(4)
            if self.rng.random() < 0.5:
                self.insist("DELETE", path(name))
            else:
                self.insist("POST", path(name, "/trim"), {"before_offset": 8})
                trimmed.append(name)
        for name in trimmed:
            self.insist("DELETE", path(name))

    def log_of(self, node):
        return patiently(lambda: node.ask(LOG), lambda: f"the log of {node.node_id}; {self.case.cluster.said()}")

    def wait_caught_up(self, node):
        end = self.log_of(self.leader())["next_position"]
        patiently(lambda: self.log_of(node)["next_position"] >= end and node.ask("/v1/streams?limit=1"),
                  lambda: f"{node.node_id} catches up; {self.case.cluster.said()}")

    def end_removals(self):
        self.insist("PATCH", "/v1/settings", {"undo_ms": 0})
        patiently(lambda: not self.insist("GET", "/v1/removals").json()["removals"], self.case.cluster.said)
        self.insist("PATCH", "/v1/settings", {"undo_ms": None})

    def wait_below(self, cap, nodes):
        """The cleaner alone must bring the nodes below the cap."""
        self.end_removals()  # kept records may fill it to the brim
        for node in nodes:
            patiently(lambda node=node: self.log_of(node)["bytes"] < cap,
                      lambda node=node: f"{node.node_id} cleans down to {cap} bytes; {self.case.cluster.said()}")
        self.case.assertEqual(self.insist("GET", STREAM).json()["lowest_offset"], 0, "the cap took live records")

    @contextlib.contextmanager
    def cap(self, more_mb):
        """Runs the nodes with a --retention-bytes that has room for all live records, and `more_mb` more."""
        nodes = list(self.case.cluster)
        cap = max(self.log_of(node)["bytes"] for node in nodes) + (GROWTH_MB + more_mb) * MB
        flags = ["--retention-bytes", str(cap), "--retention-check-ms", "200"]
        for node in nodes:
            node.args += flags
        self.kill_and_restart(nodes)
        self.end_removals()  # a new cap is one, and limits no files until then
        yield cap
        for node in nodes:
            del node.args[-len(flags):]
        self.kill_and_restart(nodes)

    # --- space ---------------------------------------------------------------------------------------------------

    def dead_records_under_a_cap(self):
        with self.cap(4) as cap:
            follower = self.follower()
            self.case.kill(follower)
            self.churn(12)
            follower.spawn()
            self.churn(24)
            self.wait_back(follower)
            self.wait_below(cap, self.case.cluster)

    def wait_back(self, node):
        node.wait_listening(PATIENCE_S)
        self.wait_caught_up(node)
        node.wait_ready(PATIENCE_S)
        self.case.load.open(node)

    def copy_without_room(self):
        """The others must go on cleaning. Once the live records fit, the follower must catch up by itself."""
        with self.cap(32 + 4) as cap:
            follower = self.follower()
            self.wait_caught_up(follower)
            self.case.kill(follower)
            others = self.case.cluster.live()
            needed = max(stores_of(node)[-1].name for node in others)
            large = self.fill(32)

            def is_cleaned():
                self.churn(4)
                self.end_removals()
                return all(stores_of(node)[0].name > needed for node in others)
            patiently(is_cleaned, lambda: f"the others drop {needed}; {self.case.cluster.said()}")
            with ballast(follower, 20):
                follower.spawn().wait_listening(PATIENCE_S)
                self.churn(40)
                self.wait_below(cap, others)
                self.insist("DELETE", path(large))
                self.wait_back(follower)

    def unequally_full_disks(self):
        nodes = list(self.case.cluster)
        with contextlib.ExitStack() as full:
            for node in self.rng.sample(nodes, self.rng.randint(2, len(nodes))):
                full.enter_context(ballast(node, self.rng.choice((0, 1, 3, 6))))
            self.moment(8)

    def delete_on_full_disks(self):
        """Trims that free nothing must not use up the room for a deletion."""
        large = self.fill(8)
        for node in self.case.cluster:
            self.wait_caught_up(node)
        with contextlib.ExitStack() as full:
            for node in self.case.cluster:
                full.enter_context(ballast(node, 3))
            self.moment(4)
            with contextlib.suppress(NotSent, Unknown):
                api = Streams(self.leader())
                for _ in range(100):
                    if api.call("POST", path(large, "/trim"), {"before_offset": 0}).status == 504:
                        break
            self.insist("DELETE", path(large))

    # --- damage --------------------------------------------------------------------------------------------------

    def rot_file(self, *patterns):
        """Flips a bit in one such file of one node, which may then crash. The node must replace the file."""
        node = self.some()
        self.wait_caught_up(node)

        def flip():
            files = sorted(file for one in patterns for file in node.directory.glob(f"logs/*/streams/{one}")
                           if file.suffix != ".tmp")
            with contextlib.suppress(FileNotFoundError, IndexError), open(self.rng.choice(files), "r+b") as file:
                data = bytearray(file.read())
                if data:
                    # Half of the flips hit the end, where a run table has its directory.
                    at = len(data) - 1 - self.rng.randrange(min(len(data), self.rng.choice((200, len(data)))))
                    data[at] ^= 1 << self.rng.randrange(8)
                    os.pwrite(file.fileno(), data[at:at + 1], at)
                    os.fdatasync(file.fileno())
                    return node.directory / file.name, data
            return None
        file, damaged = patiently(flip, f"{node.node_id} has a file like {patterns}")
        if self.rng.random() < 0.5:
            self.kill_and_restart([node])
        patiently(lambda: content_of(file) != damaged, lambda: f"the repair of {file}; {self.case.cluster.said()}")

    def rot_table(self):
        self.rot_file("*.runs*", "*.cleaned*")

    def rot_manifest(self):
        self.rot_file("manifest*")

    def rot_checkpoint(self):
        self.rot_file("*.state*")

    # --- backups -------------------------------------------------------------------------------------------------

    def backup(self):
        """No fault: the backup at the end builds on these, which are taken under load."""
        def taken():
            done = self.case.cluster.command("--retry", PATIENCE_S, "backup", self.target, timeout_s=2 * PATIENCE_S)
            # On a slow machine the cleaner may win.
            self.case.assertTrue(done.returncode == 0 or b"removed faster" in done.stderr, done.stderr)
            return done.returncode == 0
        patiently(taken, "a backup")
        done = self.case.cluster.command("backup", "prune", self.target, "--keep", 2, timeout_s=PATIENCE_S)
        self.case.assertEqual(done.returncode, 0, done.stderr)
