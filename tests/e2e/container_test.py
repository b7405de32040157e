#!/usr/bin/env python3
"""What a node meets in a container, with plain processes. tests/compose runs the real image."""

import contextlib
import re
import socket
import subprocess

from harness.case import Case, bin_dir, main, wait_until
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

    def test_a_variable_of_the_image_that_overrides_the_file_gets_a_warning(self):
        (self.dir / "cairn.toml").write_text('data_dir = "elsewhere"\n', encoding="utf-16")
        node = self.enterContext(Node(self.dir / "n1", env={
            "CAIRN_CONFIG": str(self.dir / "cairn.toml"), "CAIRN_DATA_DIR": str(self.dir / "n1")})).start()
        self.wait_warning(node, "data_dir is ignored.*CAIRN_DATA_DIR")


if __name__ == "__main__":
    main()
