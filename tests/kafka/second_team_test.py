"""A second team is added, limited and revoked with one command each. Its clients are curl and kcat."""

import json
import subprocess

from harness.kafka.clients import run_kcat  # first, because it may start another Python

from harness.case import main, wait_until
from harness.kafka.brokers import SecureBroker
from harness.node import cairn
from harness.secure import SecureCase


class SecondTeam(SecureCase):
    def setUp(self):
        super().setUp()
        self.nodes = []
        for name in ("n1", "n2", "n3"):
            join = ["--join", self.nodes[0].ports["peer"]] if self.nodes else []
            node = self.enterContext(SecureBroker(self.certs, ["--election-ms", "5000", *join], name))
            self.nodes.append(node.start())
        wait_until(lambda: [one["role"] for one in self.show("/v1/log")["replicas"]] == ["voter"] * 3, 60, "voters")

    def show(self, target):
        return self.nodes[0].get(target, name="admin").json()

    def command(self, *words):
        done = cairn(*self.nodes[1].as_admin(), *words)
        self.assertEqual(done.returncode, 0, done)
        for node in filter(SecureBroker.alive, self.nodes):
            if node.node_id.encode() in done.stderr:  # a busy machine has left it behind
                node.get("/v1/policy?consistency=linearizable", name="admin")
        return done

    def curl(self, stream, value="1"):
        """The statuses of an append to each running node."""
        return {int(subprocess.check_output(
            ["curl", "-qsS", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "--cacert",
             self.certs.dir / "ca.crt", "--oauth2-bearer", self.token, "-d", value,
             f"https://{node.ports['http']}/v1/streams/{stream}/records"])) for node in self.nodes if node.alive()}

    def kcat(self, *words, data=b""):
        settings = ["security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "sasl.username=shop",
                    f"sasl.password={self.token}", f"ssl.ca.location={self.certs.dir / 'ca.crt'}"]
        return run_kcat(self.nodes[0].bootstrap, *(f"-X{one}" for one in settings), *words, data=data)

    def as_team(self, *words):
        return cairn("--server", f"https://{self.nodes[1].ports['http']}", "--ca", self.certs.dir / "ca.crt", *words,
                     env={"CAIRN_TOKEN": self.token}, text=True)

    def assert_it_sees_only_its_quotas(self):
        for prefix in ("", "shop", "shop.orders~", "mill."):
            self.command("quotas", "set", prefix, "1GiB")
        listed = json.loads(self.as_team("quotas", "-o", "json").stdout)["quotas"]
        self.assertEqual([one["prefix"] for one in listed], ["shop.", "shop.orders~"])
        self.assertRegex(self.as_team("quotas").stdout, r"shop\. .* full")

    def test_it_is_added_limited_and_revoked(self):
        issued = json.loads(self.command("tokens", "issue", "--subject", "shop", "--json").stdout)
        self.token = issued["token"]
        self.assertEqual(self.curl("shop.orders"), {403})

        self.command("auth", "grant", "shop", "append,read", "shop.**")
        self.assertEqual((self.curl("shop.orders"), self.curl("default")), ({201}, {403}))
        self.assertEqual(self.kcat("-Pt", "shop.orders", data=b"2\n").returncode, 0)
        self.assertIn(b"authorization failed", self.kcat("-Pt", "default", data=b"2\n").stderr)

        self.assertIn("observe", self.as_team("quotas").stderr)
        self.command("quotas", "set", "shop.", "10KiB")
        wait_until(lambda: self.curl("shop.bulk", "1" * 4000) == {409}, 60, "the quota")
        self.assert_it_sees_only_its_quotas()
        self.assertIn(b"Policy violation", self.kcat("-Pt", "shop.orders", data=b"3\n").stderr)
        self.assertEqual(self.kcat("-Cet", "shop.orders").stdout.split(), [b"1", b"1", b"1", b"2"])
        self.assertEqual(cairn(*self.nodes[0].as_admin(), "append", input=b"1\n").returncode, 0)

        self.nodes[2].kill()
        self.assertRegex(self.command("tokens", "revoke", issued["id"], "--quiet").stderr, rb"warning: .*n3")
        self.assertEqual(self.curl("shop.orders"), {401})
        self.assertIn(b"SASL authentication error", self.kcat("-Pt", "shop.orders", data=b"4\n").stderr)


if __name__ == "__main__":
    main()
