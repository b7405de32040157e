"""`cairn auth` and `cairn tokens` against a cluster, and what the doctor says about the nodes' files."""

import json
import os
import re
import shutil
import time

from harness.access import Access, GuardedCluster, auth_flags
from harness.case import main, wait_until
from harness.faults.clocks import Clocks
from harness.mounts import tmpfs
from harness.node import Node, bin_dir, cairn, clean_environment, sample_value
from harness.secure import Issuer, SecureCase, bearer
from harness.terminal import Terminal


class Commands(SecureCase):
    def setUp(self):
        super().setUp()
        self.node = self.start()

    def run_cairn(self, *words, code=0, **options):
        """Returns stdout, and keeps stderr in `self.said`."""
        done = cairn(*self.node.as_admin(), *words, cwd=self.dir, **options)
        self.assertEqual(done.returncode, code, done)
        self.said = done.stderr.decode()
        return done.stdout.decode()

    def rules(self):
        return self.run_cairn("auth", "list").splitlines()

    def status(self, token, target="/v1/streams"):
        return self.node.get(target, bearer(token)).status

    def test_rules_are_granted_denied_and_revoked(self):
        self.run_cairn("auth", "grant", "ci", "produce, read", "builds/**")
        self.run_cairn("auth", "grant", "ci", "observe")
        self.run_cairn("auth", "deny", "ci", "read", "builds/keys")
        deny = "p, ci, builds/keys, read, deny"
        self.assertEqual(self.rules(),
                         ["p, ci, **, observe", "p, ci, builds/**, append", "p, ci, builds/**, read", deny])
        self.run_cairn("auth", "can", "ci", "read", "builds/1", code=1)
        self.run_cairn("auth", "can", "--cluster", "ci", "read", "builds/1")
        self.assertIn(deny, self.run_cairn("auth", "can", "--cluster", "ci", "read", "builds/keys", code=1))
        self.run_cairn("auth", "revoke", "ci", "read", "builds/*", code=1)
        self.run_cairn("auth", "revoke", "group:admins", "read", "**", code=1)
        self.run_cairn("auth", "revoke", "ci", "read", "", code=2)
        self.run_cairn("auth", "revoke", "ci", "append,read,observe")
        self.assertEqual(self.rules(), [deny])
        self.run_cairn("auth", "grant", "ci", "read", "builds/keys")
        self.run_cairn("auth", "revoke", "ci", "append,read", "builds/keys", code=1)
        self.assertEqual(self.rules(), [deny])
        self.run_cairn("auth", "revoke", "ci", "read", "builds/keys")
        self.assertIn("may give access", self.said)
        for words in (["ci", "read"], ["ci", "admin", "builds/**"], ["ci", "read,write", "a"], ["ci", "", "a"],
                      ["ci, **", "read", "a"], ["ci", "allow", "**, read"], ["b\u043eb", "read", "a"]):
            self.run_cairn("auth", "grant", *words, code=2)
        self.assertEqual(self.rules(), [])

    def test_a_prefix_in_place_of_a_pattern_gets_a_warning(self):
        self.run_cairn("auth", "grant", "ci", "read", "billing.")
        self.assertIn("did you mean 'billing.**'", self.said)
        self.run_cairn("auth", "apply", "-", input=b"p, ci, **, read\np, ci, hr., read, deny\ng, ci, Inc.")
        self.assertEqual(re.findall("did you mean '(.*)'", self.said), ["hr.**"])

    def test_one_rule_gives_each_user_a_prefix(self):
        self.run_cairn("auth", "grant", "*", "read", "users/{subject}/**")
        self.assertEqual([self.status(self.certs.token(name), "/v1/log/records?prefix=users/ada/x/")
                          for name in ("ada", "bob", "ada/x")], [200, 403, 403])

    def test_a_file_replaces_the_rules(self):
        self.run_cairn("tokens", "revoke", "--jwt", "17")
        file = self.dir / "rules.csv"
        file.write_text("kind;who;streams;action\r\np;staff;a/**;consume\r\ng;Zoë;staff;\r\n", encoding="utf-16")
        for answer, code, rules in (("n", 1, ["r, 17"]), ("y", 0, ["g, Zoë, staff", "p, staff, a/**, read"])):
            with self.ask_to_apply(file, "--drop-revocations") as terminal:
                self.assertRegex(terminal.expect("[y/N]"), r"valid again\n- r, 17\n\+ g, Zoë, staff")
                terminal.line(answer)
                self.assertEqual((terminal.wait(), self.rules()), (code, rules))
        again = self.run_cairn("auth", "apply", "-", "--json", input=self.run_cairn("auth", "list").encode())
        self.assertEqual(json.loads(again), {"revision": 2, "added": 0, "removed": 0, "behind": []})
        file.write_text("r, 1\np, a, b, raed\n")
        for wrong, cause in ((file, "line 2"), (self.dir, "directory"), (self.dir / "none", "No such file")):
            self.run_cairn("auth", "apply", wrong, code=2)
            self.assertIn(cause, self.said)
        self.run_cairn("auth", "apply", "-", input=b"", code=2)
        self.assertEqual(len(self.rules()), 2)

    def ask_to_apply(self, *words):
        return Terminal([bin_dir() / "cairn", *self.node.as_admin(), "auth", "apply", *words], clean_environment())

    def test_an_older_file_keeps_the_revocations(self):
        jwt = json.loads(self.certs.token("ci", "--json"))
        issued = json.loads(self.run_cairn("tokens", "issue", "--subject", "ci", "--json"))
        self.run_cairn("auth", "grant", "ci", "read", "a")
        (self.dir / "old.csv").write_text(self.run_cairn("auth", "list"))
        for one in (jwt, issued):
            self.run_cairn("tokens", "revoke", "--jwt", one["id"])
        for words, text in ((["old.csv"], None), (["old.csv", "--yes"], None), (["-", "--yes"], b"")):
            self.assertNotIn("- r,", self.run_cairn("auth", "apply", *words, input=text))
            self.assertIn("keeping 2 revocations", self.said)
            self.assertEqual([self.status(one["token"]) for one in (jwt, issued)], [401, 401])
        self.run_cairn("auth", "apply", "old.csv", "--drop-revocations")
        self.assertEqual([self.status(one["token"]) for one in (jwt, issued)], [200, 200])

    def test_a_file_that_lifts_a_deny_gets_a_warning(self):
        kept = "p, gone, **, read, deny\ng, left, gone\n"
        self.run_cairn("auth", "apply", "-", input=f"{kept}g, eve, left\ng, bob, staff\np, ci, a, read, deny".encode())
        self.run_cairn("--quiet", "auth", "apply", "-", input=kept.encode())
        self.assertEqual(re.findall("removing '(.*)' may give access", self.said),
                         ["g, eve, left", "p, ci, a, read, deny"])

    def test_a_policy_file_that_lacks_a_revocation_gets_a_warning(self):
        policy, older = self.certs.dir / "policy.csv", self.dir / "older.csv"
        shutil.copy(policy, older)
        jwt = json.loads(self.certs.token("ci", "--json"))
        self.certs.add_to_policy(f"r, {jwt['id']}")
        wait_until(lambda: self.status(jwt["token"]) == 401, 60, "the revocation")
        older.replace(policy)
        wait_until(lambda: re.search(f"the new file lacks 1 .*r, {jwt['id']}", self.node.output()), 60,
                   self.node.output)

    def test_a_change_during_the_question_is_not_overwritten(self):
        (self.dir / "rules.csv").write_text("r, 1\n")
        with self.ask_to_apply(self.dir / "rules.csv") as terminal:
            terminal.expect("[y/N]")
            self.run_cairn("tokens", "revoke", "--jwt", "2")
            terminal.line("y")
            self.assertEqual((terminal.wait(), self.rules()), (1, ["r, 2"]))

    def test_all_rules_are_replaced_at_the_limit(self):
        for team in "ab":
            rules = [f"p, ci, {team * 80}/{number:04}, read" for number in range(10_000)]
            self.run_cairn("auth", "apply", "-", input="\n".join(rules).encode())
            self.assertEqual(self.rules(), rules)
        self.run_cairn("auth", "grant", "ci", "observe", code=1)

    def test_tokens_are_issued_listed_and_revoked(self):
        note = "a\x1b[2J\nb\u009b\u202e"
        token = self.run_cairn("tokens", "issue", "--subject", "ci", "--note", note).strip()
        other = json.loads(self.run_cairn("tokens", "issue", "--subject", "a&b c", "--expires", "1h", "--json"))
        (self.dir / "ci.token").write_text(token)
        token_id = json.loads(self.run_cairn("tokens", "show", "ci.token"))["id"]
        for subject, row in (("ci", (token_id, note)), ("a&b c", (other["id"], ""))):
            listed = json.loads(self.run_cairn("tokens", "list", "--subject", subject, "--json"))["tokens"]
            self.assertEqual([(one["id"], one["note"]) for one in listed], [row])
        table = self.run_cairn("tokens", "list")
        self.assertEqual(len(table.splitlines()), 3)
        self.run_cairn("tokens", "revoke", "--jwt", "ci.token", code=2)
        self.run_cairn("auth", "grant", token, "observe", code=2)
        self.assertNotIn(token[-32:], self.said)
        jwt = json.loads(self.certs.token("ci", "--json"))
        self.run_cairn("tokens", "revoke", jwt["id"], code=1)
        self.assertIn("--jwt", self.said)
        for one, words in ((token, [token_id]), (other["token"], [other["token"]]),
                           (jwt["token"], ["--jwt", jwt["id"]])):
            self.assertEqual(self.status(one), 200)
            self.run_cairn("tokens", "revoke", *words)
            self.assertEqual(self.status(one), 401)
        self.node.wait_logged(audit="done", change=f'policy add="r, {jwt["id"]}"')
        self.node.wait_logged(audit="done", change=f'revoke token="{token_id}"')
        self.assertNotRegex(table + self.node.output(), f"[\x1b\u009b\u202e]|{token[-32:]}|{other['token'][-32:]}")

    def test_the_doctor_names_the_nodes_whose_files_differ(self):
        policy, keys = (self.dir / name for name in ("policy.csv", "jwks.json"))
        policy.write_text("\r\n".join(reversed((self.certs.dir / policy.name).read_text().splitlines())))
        shutil.copy(self.certs.dir / keys.name, keys)
        self.start("--join", self.node.ports["peer"], "--auth-policy", str(policy), "--auth-jwks", str(keys),
                   "--auth-issuer", "other", "--auth-audience", "other", node_id="n2")

        def wait_differing(*wanted):
            def agrees():
                self.printed = " ".join(self.run_cairn("doctor", code=1).split())
                return wanted == tuple(flag for flag in ("issuer", "audience", "policy", "jwks")
                                       if f"--auth-{flag} differs" in self.printed)
            wait_until(agrees, 60, lambda: self.printed)
        wait_differing("issuer", "audience")
        self.certs.add_to_policy("r, 17")
        keys.write_text(json.dumps({"keys": [Issuer(self.dir / "issuer", "ES256").jwk]}))
        wait_differing("issuer", "audience", "policy", "jwks")
        self.assertRegex(self.printed, r"--auth-policy differs between the nodes \([^)]* on n\d; [^)]* on n\d\)")
        shutil.copy(self.certs.dir / policy.name, policy)
        wait_differing("issuer", "audience", "jwks")


class Doctor(SecureCase):
    def test_it_names_a_token_that_ends_soon_until_that_is_replaced(self):
        issuer, clocks = Issuer(self.dir / "issuer", "EdDSA"), Clocks(self.dir)
        (self.certs.dir / "jwks.json").write_text(json.dumps({"keys": [issuer.jwk]}))
        clocks.write("n1", "-80d")
        node = self.enterContext(Node(self.dir / "n1", args=auth_flags(self.certs), env=clocks.environment("n1")))
        admin = Access(node.start(), issuer.token()).wait_usable()
        admin.issue("ci")
        lost = admin.issue("a\\b c")
        admin.issue("yearly", expires_ms=365 * 86_400_000)
        clocks.set(node, "+0s")

        def findings():
            done = cairn("--server", node.url, "doctor", "--json", env={"CAIRN_TOKEN": issuer.token()})
            return sorted((one["severity"], one["text"].split("'")[1]) for one in json.loads(done.stdout)["findings"]
                          if one["topic"] == "tokens")
        self.assertEqual(findings(), [("bad", "a\\b c"), ("bad", "ci")])
        with node.client() as client:
            page = client.get("/metrics", bearer(issuer.token())).body.decode()
        ends = sample_value(page, 'cairn_token_expiry_timestamp_seconds{subject="ci"}')
        self.assertEqual(round((ends - time.time()) / 86_400), 10)
        admin.issue("ci")
        admin.revoke(lost)
        self.assertEqual(findings(), [("good", "ci")])
        admin.issue("job", expires_ms=3_600_000)
        self.assertEqual(findings(), [("note", "job")])

    def test_it_names_a_node_that_has_missed_a_revocation(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 24))
        cluster = GuardedCluster(self.dir, self.certs, 3, ["--segment-bytes", "1MiB", "--election-ms", "5000"],
                                 place=lambda name: (disk if name == "n3" else self.dir) / name)
        first, _, _ = self.enterContext(cluster).start()
        admin = Access(first).wait_usable()
        lost = admin.issue("ci")

        def findings():
            done = cairn("--server", first.url, "doctor", env={"CAIRN_TOKEN": first.token})
            self.assertIn(b"n3", done.stdout, done)
            return done.stdout
        for _ in range(60):
            admin.append("large", os.urandom(250_000).hex())
        self.assertNotIn(b"Older rules", findings())
        self.assertIn("n3", admin.revoke(lost)["behind"])
        self.assertRegex(findings(), rb"Older rules or tokens are in use on .*n3")


if __name__ == "__main__":
    main()
