"""Members with 512 MiB, which end if they take more."""

import os
import unittest
from pathlib import Path

from .case import wait_until
from .cluster import Member
from .streams import Streams, path

MIB = 1024 * 1024
PATIENCE_S = 300


class SmallMember(Member):
    def command(self):
        return ["prlimit", f"--data={512 * MIB}", *super().command()]

    def peak_mib(self):
        return int(self.status_field("VmHWM").split()[0]) // 1024

    def wait_for(self, condition, what):
        wait_until(lambda: not self.alive() or condition(), PATIENCE_S, lambda: f"{what}\n{self.output()}")
        assert self.alive(), f"the node has ended:\n{self.output()}"

    def wait_said(self, text):
        self.wait_for(lambda: text in self.output(), text)

    def wait_log(self, condition, what):
        self.wait_for(lambda: (log := self.ask("/v1/log")) and condition(log), what)

    def erase(self, stream):
        Streams(self).call("DELETE", path(stream), status=204)
        end = Streams(self).get("/v1/log/records?limit=1")["end_position"]
        self.wait_log(lambda log: log["erased_to"] >= end, "the erasure")


class CgroupMember(SmallMember):
    """The kernel counts its resident memory instead, in a cgroup below that of the test."""

    def __init__(self, *words, **options):
        super().__init__(*words, **options)
        own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        parent, limit = ("/memory" + own["memory"], "limit_in_bytes") if "memory" in own else (own[""], "max")
        self.cgroup = Path(f"/sys/fs/cgroup{parent}/cairn-{os.getpid()}-{self.node_id}")
        try:
            self.cgroup.mkdir()
            (self.cgroup / f"memory.{limit}").write_text(str(512 * MIB))
        except OSError as why:
            self.close()
            raise unittest.SkipTest(f"cannot limit the memory of a cgroup: {why}") from None

    def command(self):
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.cgroup / "cgroup.procs"), *Member.command(self)]

    def close(self):
        super().close()
        if self.cgroup.exists():
            self.cgroup.rmdir()
