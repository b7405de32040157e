"""The Debian package, unpacked but not installed. tests/package installs it on machines with systemd."""

import gzip
import os
import re
import socket
import subprocess

from harness.case import Case, bin_dir, main
from harness.node import Node, have


class Package(Case):
    def tool(self, *words):
        done = subprocess.run(words, capture_output=True, text=True, cwd=self.dir, umask=0o022)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_it_holds_a_node_that_starts_with_its_settings(self):
        if not have("cpack", "dpkg-shlibdeps", "file"):
            self.skipTest("needs the packages cmake, dpkg-dev and file")
        self.tool("cpack", "--config", bin_dir().resolve().parent / "CPackConfig.cmake", "-B", self.dir)
        [package], root = self.dir.glob("*.deb"), self.dir / "unpacked"
        self.tool("dpkg-deb", "--raw-extract", package, root)
        self.assertIn("libssl", self.tool("dpkg-deb", "--field", package, "Depends"))
        for line in self.tool("dpkg-deb", "--contents", package).splitlines():
            self.assertRegex(line, r"^.rw.r-.r-. root/root .* \./(usr|etc|lib)/")
        self.assertTrue((root / "usr/share/bash-completion/completions/cairn").exists())
        for program, *words in (["cairnd"], ["cairn"], ["cairn", "streams", "trim"]):
            page = root / f"usr/share/man/man1/{'-'.join([program, *words])}.1.gz"
            text = gzip.decompress(page.read_bytes()).decode().replace(r"\-", "-")
            for flag in re.findall(r"^  (-\S+)", self.tool(root / "usr/bin" / program, *words, "--help"), re.M):
                self.assertIn(".TP\n\\fB" + flag, text)

        unit = (root / "lib/systemd/system/cairn.service").read_text()
        start = [f"{root}{word}" if word[0] == "/" else word for word in re.search("ExecStart=(.*)", unit)[1].split()]
        systemd, name = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)), os.urandom(8).hex()
        systemd.bind("\0" + name)
        systemd.settimeout(60)
        with Node(self.dir / "n1", env={"NOTIFY_SOCKET": "@" + name}) as node:
            node.spawn(start + node.command()[1:])
            self.assertEqual(systemd.recv(100), b"READY=1")
            with node.wait_listening(timeout_s=0).client() as client:
                self.assertEqual(client.get("/livez").status, 200)


if __name__ == "__main__":
    main()
