#!/usr/bin/env python3
"""What a node meets in a container, with plain processes. tests/compose runs the real image."""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess

from harness.case import REPOSITORY, Case, bin_dir, main, wait_until
from harness.node import Node, cairn, clean_environment
from harness.secure import Certs

FREE_PORTS = [f"--{port}=127.0.0.1:0" for port in ("http", "grpc", "peer")]


class Settings(Case):
    def refusal(self, *words, **variables):
        done = subprocess.run([bin_dir().resolve() / "cairnd", *FREE_PORTS, "--prefill-bytes=1MiB", *words], text=True,
                              env=clean_environment() | variables, cwd=self.dir, capture_output=True, timeout=30)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertEqual(list(self.dir.rglob("meta.toml")), [])
        return done.stderr

    def wait_warning(self, node, pattern):
        wait_until(lambda: re.search("warning .*" + pattern, node.output()), 60, node.output)

    def test_a_directory_in_place_of_any_file_starts_no_cluster(self):
        self.assertRegex(self.refusal(CAIRN_CONFIG="."), "CAIRN_CONFIG.*is a directory")
        Certs(self.dir / "certs").run("certs", "node", "n1", "localhost")
        provider = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        needs = {"--tls-public-cert": ["--tls-public-key=certs/n1.key"],
                 "--tls-public-key": ["--tls-public-cert=certs/n1.crt"],
                 "--auth-jwks-ca": [f"--auth-jwks=https://127.0.0.1:{provider}/keys"]}
        flags = re.findall(r"^  (--\S+) FILE", subprocess.check_output([bin_dir() / "cairnd", "-h"], text=True), re.M)
        self.assertIn("--config", flags)
        for flag in flags:
            with self.subTest(flag):
                said = self.refusal("--certs-dir=certs", "--webhook-allow=localhost", flag, ".", *needs.get(flag, []))
                self.assertIn("is a directory", said)

    def test_what_only_a_shell_would_remove_is_refused_by_name(self):
        for name, value, cause in (
                ("BACKUP_TARGET", '"/backups"', "quotes"), ("BACKUP_TARGET", '"s3://a/b"', "quotes"),
                ("BACKUP_TARGET", "b # daily", "comment"), ("BACKUP_TARGET", "$HOME/b", "unexpanded"),
                ("DATA_DIR", "'d'", "quotes"), ("DATA_DIR", "d\r", "carriage return"), ("DATA_DIR", " d", "space"),
                ("DATA_DIR", "~/d", "unexpanded"), ("HISTORY_TARGET", "./h\n", "line feed"),
                ("INSECURE", "true\r", "carriage return"),
                ("CONFIG", '"c.toml"', "quotes")):
            with self.subTest(name=name, value=value):
                self.assertRegex(self.refusal(**{f"CAIRN_{name}": value}), f"CAIRN_{name}.*{cause}")
        self.assertRegex(self.refusal('--data-dir="d"'), "--data-dir.*quotes")

    def test_a_quoted_directory_that_exists_stays_in_use_with_warnings(self):
        (self.dir / 'n1/"/backups"').mkdir(parents=True)
        node = self.enterContext(Node(self.dir.resolve() / "n1", cairnd=bin_dir().resolve() / "cairnd", env={
            "CAIRN_BACKUP_TARGET": '"/backups"', "CAIRN_DATA_DIR": '"overridden"', "AWS_SESSION_TOKEN": '"hush"',
            "CAIRN_AUTH_ISSUER": '"us"'}))
        with contextlib.chdir(node.directory):
            node.start()
        for pattern in ("CAIRN_BACKUP_TARGET.*quotes", "inside --data-dir", "AWS_SESSION_TOKEN has quotes", "ISSUER"):
            self.wait_warning(node, pattern)
        self.assertNotIn("hush", node.output())
        self.assertRegex(cairn("-s", node.url, "doctor").stdout.decode(), "CAIRN_BACKUP_TARGET.*quotes")
        self.assertIn(b"CAIRN_STREAM has quotes", cairn("-s", node.url, "read", env={"CAIRN_STREAM": '"a"'}).stderr)

    def test_an_empty_config_flag_means_no_file_and_gets_a_warning(self):
        # Scripts pass an optional file as --config "$FILE", and every release has accepted that.
        self.wait_warning(self.enterContext(Node(self.dir / "n1", args=["--config", ""])).start(), "--config is empty")

    def test_a_variable_of_the_image_that_overrides_the_file_gets_a_warning(self):
        (self.dir / "cairn.toml").write_text('data_dir = "elsewhere"\n', encoding="utf-16")
        node = self.enterContext(Node(self.dir / "n1", env={
            "CAIRN_CONFIG": str(self.dir / "cairn.toml"), "CAIRN_DATA_DIR": str(self.dir / "n1")})).start()
        self.wait_warning(node, "data_dir is ignored.*CAIRN_DATA_DIR")


class Process(Case):
    def health(self, node):
        """Runs the Dockerfile's command, with time for a busy machine. It never tries the default ports."""
        _, *words = json.loads(re.search(r"HEALTHCHECK.*\n +CMD (.*)", (REPOSITORY / "Dockerfile").read_text())[1])
        words[words.index("--timeout") + 1] = "30"
        return cairn(*words, env={"CAIRN_DATA_DIR": str(node.directory), "CAIRN_SERVER": node.ports["grpc"]})

    def test_the_health_check_finds_the_port_and_the_certificates(self):
        certs = Certs(self.dir / "certs")
        for name, host, clients in (("plain", None, None), ("a", "log.example", "optional"),
                                    ("b", "192.0.2.1", "required"), ("c", "*.log.example", "off")):
            flags = ["--certs-dir", str(certs.dir), "--tls-client-certs", clients] if host else []
            with self.subTest(name), Node(self.dir / name, name, flags) as node:
                if host:
                    certs.run("certs", "node", name, host)
                    node.http = "0.0.0.0:0"
                node.spawn().wait_listening()
                wait_until(lambda node=node: self.health(node).returncode == 0, 60, lambda node=node: self.health(node))

    def test_a_node_that_waits_to_join_is_not_healthy(self):
        node = self.enterContext(Node(self.dir / "n1", args=["--join", "none"]))
        node.spawn([word for word in node.command() if word != "--bootstrap"]).wait_listening()
        self.assertEqual(self.health(node).returncode, 1)

    def test_a_second_signal_ends_process_1(self):
        alone = ["unshare", "--pid", "--kill-child"]
        if subprocess.run([*alone, "true"], capture_output=True).returncode != 0:
            self.skipTest("needs root, for a namespace")
        node = self.enterContext(Node(self.dir / "n1"))
        node.spawn([*alone, *node.command()]).wait_ready()
        with open(f"/proc/{node.process.pid}/task/{node.process.pid}/children") as children:
            pid = int(children.read())
        os.kill(pid, signal.SIGSTOP)  # so that it cannot finish between the two
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGCONT):
            os.kill(pid, number)
        self.assertEqual(node.wait(60), 128 + signal.SIGTERM)


if __name__ == "__main__":
    main()
