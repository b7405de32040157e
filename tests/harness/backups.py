"""Shared code of the backup and restore tests."""

import subprocess

from .case import Case, bin_dir, wait_until
from .node import Node, cairn, clean_environment
from .streams import Streams, path


def contents(api, prefix=""):
    """All that a restore must keep, by stream."""
    found, after = {}, ""
    while after is not None:
        page = api.get(f"/v1/streams?limit=10000&consistency=linearizable&prefix={prefix}&after={after}")
        found |= {one["stream"]: {**one, "bytes": None, "records": []} for one in page["streams"]}
        after = page.get("next")
    for record in api.log(prefix):
        if "event" not in record:
            found[record["stream"]]["records"].append({**record, "position": None, "term": None, "index": None})
    return found


def fill(api, stream, megabytes):
    for i in range(megabytes * 2):
        api.append(stream, f"{i:05}" * 100_000)


def wait_cleaned(api):
    """Makes all removals final first."""
    api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
    wait_until(lambda: api.get("/v1/log")["bytes"] < 4e6, 60, "the cleaner frees the space")


def cursors(api, stream):
    return {one["name"]: one["offset"] for one in api.get(path(stream, "/cursors"))["cursors"]}


def holders(folder, text):
    """The names of the files below `folder` that contain the text."""
    return [file.name for file in folder.rglob("*") if file.is_file() and text in file.read_bytes()]


class BackupCase(Case):
    def setUp(self):
        super().setUp()
        self.target, self.env, self.count = self.dir / "target", {}, 0

    def cluster(self, *args, **env):
        """A new cluster of one node. Commands go to it from now on."""
        self.count += 1
        self.node = self.enterContext(Node(self.dir / f"c{self.count}", args=["--segment-bytes", "1MiB", *args],
                                           env=self.env | env))
        return self.start()

    def start(self):
        self.env["CAIRN_SERVER"] = "%s:%d" % self.node.start().http_address
        return Streams(self.node)

    def cairn(self, *words, code=0):
        done = cairn(*words, env=self.env)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def spawn(self, *words):
        process = self.enterContext(subprocess.Popen([bin_dir() / "cairn", "-q", *words],
                                                     env={**clean_environment(), **self.env}))
        self.addCleanup(process.kill)
        return process

    def backups(self):
        """Their positions, by number."""
        lines = cairn("backup", "list", self.target, env=self.env).stdout.splitlines()[1:]
        return {int(line.split()[0]): int(line.split()[2]) for line in lines}

    def erase(self, *flags):
        """The commands that docs/operate/erase.md gives. Returns the last."""
        self.cairn("backup", self.target, *flags)
        self.cairn("backup", self.target, "--full", *flags)
        return self.cairn("backup", "prune", self.target, "--keep", 1)

    def restored(self, *flags):
        api = self.cluster()
        self.cairn("restore", self.target, *flags)
        return api
