#!/usr/bin/env python3
"""What an operator sees of cluster settings and of the bucket's decisions: routes, commands, doctor and metrics."""

import json
import os
import shlex
import shutil
import subprocess

from harness.case import Case, bin_dir, long, main, wait_until
from harness.cluster import Cluster
from harness.mounts import tmpfs
from harness.node import STEADY_LEADER, Node, cairn, clean_environment
from harness.streams import Streams
from harness.terminal import Terminal

SETTINGS = "/v1/settings"
TAKEOVER, DISCARD = "/v1/log/history/takeover", "/v1/log/history/discard"
HOUR_MS = 3_600_000
SMALL = ("--segment-bytes", "16KiB", "--retention-check-ms", "100")


def settings(node):
    return Streams(node).get(SETTINGS + "?consistency=linearizable")["settings"]


def patch(node, status=200, **values):
    return Streams(node).call("PATCH", SETTINGS, values, status)


def history(node):
    return Streams(node).get("/v1/log")["history"]


def findings(node, topic):
    found = json.loads(cairn("-s", node.url, "doctor", "-o", "json").stdout)["findings"]
    return [f"{one['severity']}: {one['text']}" for one in found if one["topic"] == topic]


def on_terminal(node, line, answer=None):
    """The exit code and the output of a command. Without an answer, it must not ask."""
    with Terminal([bin_dir() / "cairn", "-s", node.url, *line.split()], clean_environment()) as terminal:
        if answer:
            terminal.expect("[y/N]", 120)
            terminal.line(answer)
        return terminal.wait(120), terminal.text()


def fill(node, count=40):
    api = Streams(node)
    for _ in range(count):
        api.append("s", os.urandom(2000).hex())


def wait_trimmed(node, beyond=0):
    def lowest():
        return Streams(node).get("/v1/streams/s")["lowest_offset"]
    wait_until(lambda: lowest() > beyond, 120, node.output)


class OneNode(Case):
    def start(self, *args):
        return self.enterContext(Node(self.dir / "n1", args=args)).start()

    def test_a_set_value_beats_the_flag_until_it_is_reset(self):
        node = self.start("--retention-ms", "1h")
        flags = {"retention_ms": HOUR_MS, "retention_bytes": 0, "backup_keep": 14, "history_after_ms": 24 * HOUR_MS,
                 "erase_within_ms": 0, "transaction_timeout_max_ms": 24 * HOUR_MS, "undo_ms": HOUR_MS,
                 "backup_keep_days": 0}
        before = {name: {"value": value, "source": "flags", "flags": {"n1": value}} for name, value in flags.items()}
        self.assertEqual(settings(node), before)
        self.assertEqual(patch(node, backup_keep=3)["conflicts"], [], "that flag was not given")
        answer = patch(node, retention_ms=0, backup_keep=None)
        after = {**before, "retention_ms": {"value": 0, "source": "set", "flags": {"n1": HOUR_MS}}}
        self.assertEqual(answer["settings"], after)
        node.kill()
        self.assertEqual(settings(node.start()), after)
        self.assertRegex(*findings(node, "settings"), "^bad.*--retention-ms.*n1")
        node.wait_metric("cairn_settings_conflicts", 1)
        self.assertEqual(patch(node, retention_ms=None), {"settings": before, "conflicts": []})
        self.assertRegex(*findings(node, "settings"), "^good")
        node.wait_metric('cairn_settings_value{setting="retention_ms"}', HOUR_MS)

    def test_bad_input_changes_nothing(self):
        node = self.start("--history-target", str(self.dir / "bucket"))
        before = settings(node)
        bad = {"retention_ms": (-1, 1.5, "7d", True, [], 2**63), "retention_bytes": (1 << 30,), "segment_ms": (1, None),
               "history_after_ms": (0, 999), "erase_within_ms": (999,), "backup_keep": (2**31,),
               "transaction_timeout_max_ms": (0, 999, 24 * HOUR_MS + 1), "undo_ms": (-1, "1h", 2**62),
               "backup_keep_days": (36_601,)}
        for name, values in bad.items():
            for value in values:
                refused = patch(node, 400, **{"backup_keep": 3, name: value})
                self.assertEqual((refused["code"], refused["outcome"]), ("invalid-argument", "rejected"))
                self.assertIn(name, refused["detail"])
        with node.client() as client:
            for body in (b"", b"[]", b"{", b'{"backup_keep":1,"backup_keep":2}', b'{"backup_keep":%d}' % 2**64):
                self.assertEqual(client.request("PATCH", SETTINGS, {}, body).status, 400, body)
        for target, body in ((TAKEOVER, {"force": True}), (DISCARD, {}), (DISCARD, {"unknown": None})):
            Streams(node).call("POST", target, body, 400)
        for line in ("set segment_ms 1", "set retention_ms 1GiB", "set erase_within_ms 5", "set backup_keep", "reset"):
            self.assertEqual(cairn("-s", node.url, "settings", *line.split()).returncode, 2, line)
        self.assertEqual(cairn("-s", node.url, "settings", "set", "retention_bytes", "1GiB").returncode, 1)
        self.assertEqual(patch(node)["settings"], before)

    def test_the_command_asks_only_before_the_cluster_keeps_less(self):
        node = self.start("--retention-ms", "2h")
        for line, answer, hours in (("set retention_ms 1h", "n", 2), ("set retention_ms 1h", "y", 1),
                                    ("set retention_ms 0", None, 0), ("reset retention_ms", "n", 0),
                                    ("reset retention_ms --yes", None, 2)):
            code, shown = on_terminal(node, "settings " + line, answer)
            self.assertEqual((code, settings(node)["retention_ms"]["value"]), (answer == "n", hours * HOUR_MS), shown)
        self.assertRegex(on_terminal(node, "settings")[1], r"retention_ms +7200000 .* flags +n1=7200000")
        done = cairn("-s", node.url, "settings", "set", "backup_keep", "2", "-o", "json")
        self.assertEqual(json.loads(done.stdout)["settings"]["backup_keep"]["value"], 2)
        self.assertIn(b"backup_keep", done.stderr)
        self.assertEqual(cairn("complete-words", "settings", "set", "b").stdout, b"backup_keep\nbackup_keep_days\n")

    def test_both_retentions_apply_without_a_restart(self):
        node = self.start(*SMALL)
        fill(node)
        patch(node, retention_bytes=100_000)
        wait_trimmed(node)
        patch(node, retention_bytes=None, retention_ms=1)
        wait_trimmed(node, 34)

    def test_erasure_starts_without_a_restart(self):
        node = self.start()
        api, secret = Streams(node), os.urandom(16).hex()
        api.append("s", secret)
        api.call("DELETE", "/v1/streams/s", status=204)
        end = api.get("/v1/log")["next_position"]
        patch(node, erase_within_ms=1000)
        self.assertEqual(api.get("/v1/log")["erase_within_ms"], 1000)
        wait_until(lambda: api.get("/v1/log")["erased_to"] >= end, 120, node.output)
        node.kill()
        files = [file for file in node.directory.rglob("*") if file.is_file()]
        self.assertEqual([file for file in files if secret.encode() in file.read_bytes()], [])

    def test_a_retention_frees_a_full_disk(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 16))
        node = self.enterContext(Node(disk / "n1", args=SMALL[2:], log=self.dir / "log")).start()
        api = Streams(node)
        wait_until(lambda: api.append("s", "x" * 200_000, None).json().get("code") == "disk-full", 120, node.output)
        patch(node, retention_bytes=1 << 20)
        wait_trimmed(node)
        wait_until(lambda: api.append("s", "x" * 200_000, None).status == 201, 120, node.output)

    def test_decisions_about_a_bucket_need_one(self):
        node = self.start()
        for command in ("takeover", "discard"):
            done = cairn("-s", node.url, "history", command)
            self.assertEqual(done.returncode, 1)
            self.assertIn(b"--history-target", done.stderr)

    def start_with_packs(self):
        node = self.start(*SMALL, "--history-target", str(self.dir / "bucket"))
        fill(node, 10)
        self.assertEqual(history(node)["packs"], 0)
        patch(node, history_after_ms=1000)
        wait_until(lambda: history(node)["packs"] > 0, 120, node.output)
        return node

    def test_uploads_start_without_a_restart(self):
        node = self.start_with_packs()
        healthy = {"writes": True, "taking_over": False, "unknown": 0, "missing": 0, "foreign": None}
        self.assertLessEqual(healthy.items(), history(node).items())
        node.wait_metric('cairn_history_writes{log="default"}', 1)
        for command in ("takeover", "discard"):
            self.assertEqual(on_terminal(node, "history " + command, "n")[0], 1)
        self.assertFalse(history(node)["taking_over"])
        Streams(node).call("POST", DISCARD, {"unknown": 1}, 409)
        Streams(node).call("POST", TAKEOVER, None, 202)

    @long
    def test_the_commands_take_over_and_discard(self):
        node = self.start(*SMALL, "--history-target", str(self.dir / "bucket"), "--history-after-ms", "1s")
        fill(node, 10)
        wait_until(lambda: history(node)["packs"] > 0, 120, node.output)
        node.stop()
        pack = min((self.dir / "bucket").glob("*.pack"))
        stray = shutil.copy(pack, pack.with_stem(pack.stem[:-8] + "0" * 8))
        node.start().wait_metric('cairn_history_unknown_packs{log="default"}', 1)
        self.assertRegex(*findings(node, "packs"), "^note.* 1 unknown pack")
        for command, told in (("takeover", "taken over"), ("discard", "Moved 1 unknown pack")):
            code, shown = on_terminal(node, "history " + command, "y")
            self.assertEqual((code, told in shown), (0, True), shown)
        wait_until(lambda: not stray.exists(), 120, node.output)

        node.pause()
        shutil.copytree(node.directory, self.dir / "copy", ignore=shutil.ignore_patterns("ports.json"))
        node.resume()
        copy = self.enterContext(Node(self.dir / "copy", args=node.args)).start()
        done = cairn("-s", copy.url, "history", "takeover")
        self.assertEqual((done.returncode, b"catalog-" in done.stderr), (1, True), done)


class Members(Case):
    def start(self, *flags):
        cluster = self.enterContext(Cluster(self.dir, len(flags), STEADY_LEADER))
        for node, its in zip(cluster, flags, strict=True):
            node.args += shlex.split(its)
        return list(cluster.start())

    def test_a_member_that_is_down_holds_a_value_and_its_removal_says_so(self):
        n1, n2, n3 = self.start("--retention-ms 1h", "--retention-ms 2h", "")
        n3.kill()
        self.assertRegex(*findings(n1, "settings"), r"^bad: --retention-ms.*\b0 on n3")
        code, shown = on_terminal(n2, "cluster remove n3", "n")
        self.assertEqual((code, settings(n1)["retention_ms"]["value"]), (1, 0), shown)
        done = cairn("-s", n2.url, "cluster", "remove", "n3")
        self.assertRegex(done.stderr, b"retention_ms .* from 0 .* to 7200000")
        self.assertEqual(settings(n1)["retention_ms"]["value"], 2 * HOUR_MS)
        self.assertEqual(patch(n2, backup_keep=5)["settings"]["backup_keep"]["value"], 5)

        def preview(node):
            node.kill()
            return subprocess.run([node.cairnd, "recover", "--data-dir", node.directory], capture_output=True,
                                  text=True, timeout=120, check=True).stdout
        self.assertRegex(preview(n1), "(?s)retention_ms .* from 7200000 .* to 3600000.*takeover")
        self.assertNotIn("retention_ms", preview(n2))

    def test_doctor_compares_the_flags_of_each_node_and_shows_no_key(self):
        keys = {self.dir / name: os.urandom(32).hex() for name in "ab"}
        for file, key in keys.items():
            file.write_text(key)
        folder = shlex.quote(str(self.dir))
        n1, _ = self.start(
            f"--webhook-allow a.example,b.example --webhook-key-file {folder}/a --history-target {folder}/h",
            f"--webhook-allow b.example,a.example --webhook-key-file {folder}/b --history-target {folder}/h/ "
            "--auto-create false --max-record-bytes 1024KiB --heartbeat-ms 50")
        found = findings(n1, "flags")
        self.assertCountEqual([one.split()[:2] for one in found],
                              [["bad:", "--auto-create"], ["bad:", "--webhook-key-file"], ["note:", "--heartbeat-ms"]])
        for key in keys.values():
            self.assertNotIn(key[:16], f"{found} {n1.ask('/v1/node?cluster=true')}")

    def test_version_6_refuses_the_routes_but_doctor_finds_a_wrong_flag(self):
        n1, _ = self.start("--max-cluster-version 6", "--retention-ms 1h")
        for request in (("GET", SETTINGS, None), ("PATCH", SETTINGS, {"backup_keep": 1}), ("POST", TAKEOVER, None),
                        ("POST", DISCARD, {"unknown": 0})):
            Streams(n1).call(*request, 501)
        self.assertRegex(*findings(n1, "flags"), "^bad: --retention-ms.*3600000 on n2")
        self.assertEqual(on_terminal(n1, "cluster remove n2")[0], 0)


if __name__ == "__main__":
    main()
