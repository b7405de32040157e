"""Fixtures for the tests of recoveries and restores, which change stream ids and positions."""

from harness.backups import BackupCase
from harness.streams import path


class BreakCase(BackupCase):
    def id_of(self, stream):
        return self.api.get(path(stream, "?consistency=linearizable"))["stream_id"]

    def end(self):
        return self.api.get("/v1/log/records?from=latest&consistency=linearizable")["end_position"]

    def read(self, stream, offset, stream_id, status=200):
        return self.api.get(path(stream, f"/records?from={offset}&stream_id={stream_id}"), status)

    def assert_rolled_back(self, problem, **facts):
        self.assertEqual({name: problem.get(name) for name in ("code", *facts)}, {"code": "rolled-back", **facts})

    def log_from(self, position):
        return [one.get("value") for one in self.api.pages("/v1/log/records?limit=100", "position", position)]


class RestoreCase(BreakCase):
    """Starts with a backup of the streams a, b and default. `positions` are those of their 21 records."""

    def setUp(self):
        super().setUp()
        self.api = self.cluster()
        for value in range(20):
            self.api.append("ab"[value % 2], value)
        self.api.append("default", 20)
        self.positions = [one["position"] for one in self.api.log()]
        self.ids = {name: self.id_of(name) for name in ("a", "default")}
        self.cairn("backup", self.target)

    def locate(self, position, *flags):
        done = self.cairn("restore", self.target, "--locate", position, *flags)
        return int(done.stdout), done.stderr.decode()
