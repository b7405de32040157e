"""Removes records before each fault of a soak, and undoes that afterwards with `cairn undo`."""

import collections
import contextlib

from .faults.space import PATIENCE_S
from .streams import path


class UndoDrill:
    def __init__(self, faults):
        self.faults, self.case, self.rng = faults, faults.case, faults.rng
        self.counts = collections.Counter()

    def read(self, target):
        return self.faults.insist("GET", target + "&consistency=linearizable").json()

    def records(self, name):
        page = self.read(path(name, "/records?limit=1000"))
        return [(one["offset"], one["timestamp"], one["value"]) for one in page["records"]]

    @contextlib.contextmanager
    def around(self):
        # A name is never used again: a removal that timed out may still arrive.
        name = f"undo/{self.rng.getrandbits(64):016x}"
        for _ in range(self.rng.randint(2, 8)):
            self.faults.insist("POST", path(name, "/records"), self.rng.randbytes(20_000).hex())
        before = self.records(name)
        kind = self.rng.choice(["delete", "delete", "trim"])
        if kind == "delete":
            self.faults.insist("DELETE", path(name))
        else:
            self.faults.insist("POST", path(name, "/trim"), {"before_offset": self.rng.randint(1, len(before))})
        yield
        copy = f"{name}-back"
        done = self.case.cluster.command("--retry", PATIENCE_S, "undo", name, "--as", copy, timeout_s=2 * PATIENCE_S)
        if done.returncode == 0:
            self.case.assertTrue(self.records(copy) == before, f"the undo of {name} gives other records")
        else:  # its time is up, or its space was needed
            listed = self.read(f"/v1/removals?prefix={name}")["removals"]
            self.case.assertNotIn(name, [one["stream"] for one in listed], done.stderr)
        self.counts[kind if done.returncode == 0 else "too late"] += 1
        for one in (name, copy):
            self.faults.insist("DELETE", path(one))

    def conclude(self):
        """Every fault may have outlasted its removal, so the last undo has none."""
        with self.around():
            pass
        self.case.assertGreater(self.counts["delete"] + self.counts["trim"], 0, "no removal was undone")
        return f"undos {dict(self.counts)}"
