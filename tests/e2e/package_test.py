"""The packages, unpacked but not installed, and `cmake --install`. tests/package tries them on bare systems."""

import gzip
import os
import re
import socket
import subprocess
import tarfile
import tempfile
from pathlib import Path

from harness.case import REPOSITORY, Case, bin_dir, main
from harness.node import Node, have

GLIBC = re.compile(r"lib(c|m|resolv|dl|pthread|rt)\.so\.\d+")


class WithTools(Case):
    def tool(self, *words):
        done = subprocess.run(words, capture_output=True, text=True, cwd=self.dir, umask=0o022)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def check_simulator(self, prefix):
        self.assertEqual((prefix / "bin/cairn-sim").read_bytes()[:4], b"\x7fELF")
        self.assertIn("1 runs, 0 failed", self.tool(prefix / "bin/cairn", "sim", "--seed", "1", "--set", "calm"))


class Package(WithTools):
    @classmethod
    def setUpClass(cls):
        cls.made = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="two words ")))
        if have("cpack", "dpkg-shlibdeps", "file"):
            cls.printed = subprocess.check_output(
                [REPOSITORY / "scripts/package", "--from", bin_dir().resolve().parent, "--to", cls.made], text=True)

    def setUp(self):
        super().setUp()
        if not have("cpack", "dpkg-shlibdeps", "file"):
            self.skipTest("needs CMake, and the packages dpkg-dev and file")

    def from_system(self, prefix):
        """The libraries that are loaded from elsewhere. Checks that the others are used, and have a licence."""
        listing = self.tool("ldd", prefix / "bin/cairnd", prefix / "bin/cairn")
        loaded = {name: Path(file).resolve() for name, file in re.findall(r"\t([^/\s]+) => (.+) \(", listing)}
        private = {name for name, file in loaded.items() if file.is_relative_to(prefix.resolve())}
        self.assertEqual(private, set(os.listdir(prefix / "lib/cairn")))
        licenses = prefix / "share/doc/cairn/licenses"
        packages = dict(re.findall(r"(?m)^(lib\S+) (\S+) \S+=\S+$", (licenses / "README").read_text()))
        self.assertEqual(set(packages), private)
        for package in packages.values():
            self.assertIn(b"copyright", (licenses / f"{package}.copyright").read_bytes().lower())
        return set(loaded) - private

    def test_the_archive_needs_only_glibc_and_runs_through_a_link(self):
        [archive] = self.made.glob("cairn-*-linux-*.tar.gz")
        with tarfile.open(archive) as members:
            self.assertEqual({(one.uid, one.gid, one.mode & 0o026) for one in members}, {(0, 0, 0o004)})
        (self.dir / "any folder").mkdir()
        self.tool("tar", "-xf", archive, "-C", "any folder")
        prefix = self.dir / "any folder" / archive.name.removesuffix(".tar.gz")
        self.assertEqual([name for name in self.from_system(prefix) if not GLIBC.fullmatch(name)], [])
        needs = self.tool("objdump", "-p", *prefix.glob("bin/*"), *prefix.glob("lib/cairn/*"))
        self.assertLessEqual(max(map(int, re.findall(r"GLIBC_2\.(\d+)", needs))), 36)
        self.check_simulator(prefix)

        (self.dir / "link").symlink_to(prefix / "bin/cairnd")
        with Node(self.dir / "n1") as node:
            node.spawn([self.dir / "link", *node.command()[1:]]).wait_ready()
            self.assertIn("any folder", re.search(r".*libssl.*", Path(f"/proc/{node.process.pid}/maps").read_text())[0])

    def test_it_holds_a_node_that_starts_with_its_settings(self):
        [package], root = self.made.glob("*.deb"), self.dir / "unpacked"
        self.assertEqual(self.printed, f"{package.resolve()}\n")
        self.tool("dpkg-deb", "--raw-extract", package, root)
        self.check_simulator(root / "usr")
        from_system = self.from_system(root / "usr")
        self.assertLessEqual({"libssl.so.3", "libcrypto.so.3"}, from_system)
        self.assertNotIn("libstdc++.so.6", from_system)  # Debian's is older than the compiler
        depends = {one.split()[0] for one in self.tool("dpkg-deb", "--field", package, "Depends").split(",")}
        self.assertIn("libssl3", depends)
        # Debian 13 provides these too. Before you add a name, run scripts/test --package.
        self.assertLessEqual(depends, {"passwd", "libc6", "libgcc-s1", "libssl3", "libcurl4", "libnghttp2-14",
                                       "libsasl2-2", "libzstd1", "zlib1g"})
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


class Source(WithTools):
    def test_cmake_installs_both_programs_and_the_client_but_no_settings(self):
        prefix = self.dir / "a prefix"
        self.tool("cmake", "--install", bin_dir().resolve().parent, "--prefix", prefix)
        self.check_simulator(prefix)
        self.assertCountEqual(os.listdir(prefix), ["bin", "include", "lib", "share"])
        self.assertEqual([*prefix.rglob("*.toml"), *prefix.rglob("*.service")], [])
        for name in ("lib/libcairn_client.so", "include/cairn/producer.hpp", "share/man/man1/cairnd.1.gz"):
            self.assertTrue((prefix / name).exists(), name)
        for program in ("cairnd", "cairn"):
            self.assertRegex(self.tool(prefix / "bin" / program, "--version"), rf"^{program} \d")

    def test_on_another_system_the_scripts_say_what_to_use(self):
        unshare = ["unshare", "--map-root-user", "--mount", "--net"]
        if subprocess.run([*unshare, "true"], capture_output=True).returncode != 0:
            self.skipTest("this user cannot create namespaces")
        # A copy without the sources, so that a script that fails to stop cannot build anything.
        self.tool("cp", "-r", REPOSITORY / "scripts", REPOSITORY / "CMakePresets.json", ".")
        for name, codename in (("Fedora Linux 42", ""), ("Ubuntu 24.04 LTS", "noble"), ("Debian 11", "bullseye")):
            (self.dir / "os-release").write_text(f'PRETTY_NAME="{name}"\nVERSION_CODENAME={codename}\n')
            for script in ("up", "build", "setup", "package", "test"):
                command = f"mount --bind os-release /etc/os-release && scripts/{script}"
                done = subprocess.run([*unshare, "sh", "-c", command], capture_output=True, text=True, cwd=self.dir)
                self.assertEqual(done.returncode, 1, done.stderr)
                self.assertRegex(done.stderr, rf"(?s)Debian 12 or 13, and this is {name}.*docker compose.*tar archive")


if __name__ == "__main__":
    main()
