#!/usr/bin/env python3
"""`cairn restore --replace` brings back rules, tokens, quotas and settings. Without the flag, only revocations."""

import base64
import json
import subprocess
import tarfile

from harness.access import Access, owner_rules
from harness.backups import fill
from harness.case import REPOSITORY, bin_dir, main, wait_until
from harness.node import Node, cairn, clean_environment
from harness.secure import SecureCase, bearer
from harness.streams import Streams, path

SETTINGS = {"erase_within_ms": 86_400_000, "backup_keep": 3, "retention_ms": 999_000_000}


def id_of(jwt):
    return json.loads(base64.urlsafe_b64decode(jwt.split(".")[1] + "=="))["jti"]


def cluster_of(api):
    """All that --replace must keep."""
    settings = api.get("/v1/settings?consistency=linearizable")["settings"]
    return {"rules": api.get("/v1/policy")["rules"], "tokens": api.get("/v1/tokens")["tokens"],
            "quotas": {one["prefix"]: one["bytes_max"] for one in api.get("/v1/quotas")["quotas"]},
            "settings": {name: one["value"] for name, one in settings.items() if one["source"] == "set"}}


EMPTY = {"rules": [], "tokens": [], "quotas": {}, "settings": {}}


class Replace(SecureCase):
    def setUp(self):
        super().setUp()
        self.target, self.count = self.dir / "backups", 0
        self.new_cluster()
        self.old, self.old_node = self.api, self.node
        self.former = self.certs.token("admin")
        self.old.patch("p, team, team/**, append", f"r, {id_of(self.former)}", *owner_rules("Zoë"))
        self.team, self.leaked = self.old.issue("team", note="ci"), self.old.issue("team")
        Access(self.node, self.team["token"]).append("team/a", 1)
        self.old.call("PATCH", "/v1/quotas", {"prefix": "team/", "bytes_max": 1}, 200)
        self.old.call("PATCH", "/v1/settings", SETTINGS, 200)

    def new_cluster(self, *args):
        self.count += 1
        self.node = self.start(*args, node_id=f"n{self.count}")
        self.api = Access(self.node).wait_usable()

    def said(self, *words, code=0, name="admin"):
        flags = [str(word).replace("/admin.", f"/{name}.") for word in self.node.as_admin()]
        done = cairn(*flags, *words)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr.decode()

    def restore(self, *flags, **options):
        return self.said("restore", self.target, *flags, **options)

    def back_up_and_move(self, *args):
        self.said("backup", self.target)
        self.new_cluster(*args)

    def status(self, token):
        return self.node.get("/v1/whoami", bearer(token)).status

    def expected(self):
        before = cluster_of(self.old)
        del before["settings"]["retention_ms"]
        return before

    def test_teams_go_on_and_the_revoked_stay_out_even_at_an_earlier_point(self):
        self.said("backup", self.target)
        self.old.revoke(self.leaked)
        self.old.issue("admin")
        self.back_up_and_move()
        preview = self.restore("--replace", "--dry-run")
        self.assertEqual(cluster_of(self.api), EMPTY)
        for text in (preview, self.restore("--replace", "--backup", 1)):
            self.assertRegex(text, "owners.*: 'Zoë', 'admin'\n")
            self.assertIn("'cairn settings set retention_ms 999000000'", text)
            self.assertIn("backup 2: repeat the revocations", text)
        self.assertEqual(cluster_of(self.api), self.expected())
        self.assertEqual([self.status(one) for one in (self.team["token"], self.leaked["token"], self.former)],
                         [200, 401, 401])
        self.assertEqual(self.api.values("team/a"), [1])  # above its quota

        self.api.revoke(self.team)
        self.api.call("PATCH", "/v1/quotas", {"prefix": "team/", "bytes_max": None}, 200)
        changed = cluster_of(self.api)
        for flags in ([], ["--backup", 1], ["--backup", 1, "--skip-existing"]):
            self.restore("--replace", *flags, code=1)
        self.assertEqual(cluster_of(self.api), changed)

    def test_without_the_flag_only_revocations_come_and_only_into_an_empty_cluster(self):
        self.back_up_and_move()
        self.assertIn("would restore 1 revocation", self.restore("--dry-run"))
        self.assertEqual(cluster_of(self.api), EMPTY)
        self.assertRegex(self.restore(), "leaves out 6 rules, 2 tokens, 1 quota, 3 cluster settings.*--replace")
        self.assertEqual(cluster_of(self.api), EMPTY | {"rules": [f"r, {id_of(self.former)}"]})
        self.assertEqual([self.status(one) for one in (self.team["token"], self.former)], [401, 401])
        self.new_cluster()
        self.api.append("other", 1)
        self.assertNotIn("revocation", self.restore())
        self.assertEqual(cluster_of(self.api), EMPTY)

    def test_it_needs_an_owner_and_a_cluster_without_records(self):
        self.certs.run("certs", "client", "deputy")
        self.certs.add_to_policy(*(rule for rule in owner_rules("deputy") if "observe" not in rule))
        self.back_up_and_move()
        self.assertIn("only an owner", self.restore("--replace", name="deputy", code=1))
        self.api.get(path("team/a"), 404)
        self.assertIn("leaves out 1 revocation", self.restore(name="deputy"))
        self.assertIn("needs a new cluster", self.restore("--replace", code=1))
        self.api.call("DELETE", path("team/a"), status=204)
        self.assertIn("needs a new cluster", self.restore("--replace", code=1))
        self.api.get(path("team/a"), 404)
        for body, status in ((b"\x0a\x01m", 409), (b"", 400), (b"\xff", 400), (b"\x0a\x01m\x12\x03\x0a\x01x", 400)):
            self.assertEqual(self.api.http.request("POST", "/v1/restore/access", {}, body).status, status)
        self.assertEqual(cluster_of(self.api), EMPTY)

    def test_it_resumes_and_brings_back_nothing_that_was_revoked_meanwhile(self):
        fill(self.old, "large", 14)
        self.back_up_and_move()
        command = [bin_dir() / "cairn", "-q", *self.node.as_admin(), "restore", self.target, "--replace",
                   "--rate", "4MB"]
        with subprocess.Popen(command, env=clean_environment(), stderr=subprocess.DEVNULL) as process:
            wait_until(lambda: self.api.get(path("team/a"), None).status == 200, 60, "the streams are opened")
            process.kill()
        halfway = cluster_of(self.api)
        self.assertEqual((halfway["tokens"], halfway["quotas"]), (self.expected()["tokens"], {}))
        self.node.kill()
        self.api = Access(self.node.start()).wait_usable()
        for api in (self.old, self.api):
            api.revoke(self.leaked)
        self.assertIn("began with --replace", self.restore(code=1))
        self.restore("--replace")
        self.assertEqual(cluster_of(self.api), self.expected())
        self.api.append("large", 1)

    def test_a_damaged_newest_backup_gives_no_older_tokens_in_its_place(self):
        self.said("backup", self.target)
        self.old.revoke(self.leaked)
        self.back_up_and_move()
        newest = self.target / "backup-0000000002"
        newest.write_bytes(b"x" * newest.stat().st_size)
        self.assertIn("move 'backup-0000000002'", self.restore("--replace", "--backup", 1, code=1))
        self.assertEqual(cluster_of(self.api), EMPTY)
        self.assertIn("cannot add revocations", self.restore("--backup", 1))

    def test_it_says_what_a_backup_or_a_cluster_cannot_do(self):
        self.assertIn("without --prefix", self.said("backup", self.dir / "part", "--prefix", "team/"))
        self.back_up_and_move("--max-cluster-version", "16")
        self.assertIn("no effect below cluster version 17", self.restore("--replace"))
        self.assertEqual(cluster_of(self.api), EMPTY | {"rules": [f"r, {id_of(self.former)}"]})
        with tarfile.open(REPOSITORY / "tests/data/golden/backup_v1.tar.gz") as archive:
            archive.extractall(self.dir / "first")
        for target in (self.dir / "part", next((self.dir / "first").rglob("backup-*")).parent):
            self.new_cluster()
            self.assertIn("has no rules, tokens", self.said("restore", target, "--replace", "--clamp-times"))
            self.assertEqual(cluster_of(self.api), EMPTY)
        with Node(self.dir / "open").start() as node:
            done = cairn("-s", node.url, "restore", self.target, "--replace", check=True)
            self.assertIn(b"lets everyone in", done.stderr)
            self.assertEqual(Streams(node).values("team/a"), [1])


if __name__ == "__main__":
    main()
