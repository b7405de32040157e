#!/usr/bin/env python3
"""The tar archive in build/package in a root with nothing but glibc, and a clone of HEAD on a bare Debian 13.

Needs root, micromamba, the Debian archive and the time for a build: scripts/test --package runs it, ctest does not.
"""

import http.server
import json
import shutil
import ssl
import subprocess
import threading
from pathlib import Path

from harness.case import REPOSITORY, Case, main, wait_until
from harness.cluster import free_block
from harness.mounts import run, unmount
from machines import debian

FEDORA_CA = "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
LOCAL_CAS = "usr/local/share/ca-certificates"
# With these settings, an OpenSSL without the FIPS module has no algorithms.
FIPS_ONLY = """openssl_conf = init
[init]
alg_section = algorithms
[algorithms]
default_properties = fips=yes
"""


class RootCase(Case):
    """Commands run in self.root, with an empty environment."""

    def setUp(self):
        super().setUp()
        self.root = self.dir / "root"
        self.root.mkdir()

    def mount(self, *words):
        run("mount", *words)
        self.addCleanup(unmount, words[-1])

    def mount_proc_and_dev(self):
        for name in ("proc", "dev"):
            (self.root / name).mkdir(exist_ok=True)
            self.mount("--bind", f"/{name}", self.root / name)

    def command(self, *words, env=()):
        return [shutil.which("env"), "-i", *env, shutil.which("chroot"), self.root, *words]

    def attempt(self, *words, env=(), data=""):
        return subprocess.run(self.command(*words, env=env), input=data, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=3600)

    def succeed(self, *words, **options):
        done = self.attempt(*words, **options)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout


class Archive(RootCase):
    def unpack(self, system=Path("/")):
        """Fills the root with the glibc of `system`, the archive, and links to its programs."""
        for name in subprocess.check_output(["chroot", system, "dpkg-query", "-L", "libc6"], text=True).split():
            if ".so" in name and "gconv" not in name and not name.startswith("/etc"):
                (self.root / name[1:]).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(system / name[1:], self.root / name[1:], follow_symlinks=False)
        for name in ("lib", "lib64"):
            if not (self.root / name).exists():
                (self.root / name).symlink_to(f"usr/{name}")
        [archive] = (REPOSITORY / "build/package").glob("*.tar.gz")
        (self.root / "any folder").mkdir()
        run("tar", "-xf", archive, "-C", self.root / "any folder", "--strip-components=1")
        for program in ("cairn", "cairnd"):
            (self.root / program).symlink_to(f"any folder/bin/{program}")
        self.mount_proc_and_dev()

    def put(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def certificates(self):
        for words in (["init"], ["client", "admin"], ["node", "n1", "127.0.0.1"]):
            self.succeed("/cairn", "certs", *words)
        return self.root / "certs"

    def start_node(self, *flags):
        """Returns its HTTP address."""
        log, ports = self.dir / "cairnd.log", self.root / "data/ports.json"
        node = subprocess.Popen(
            self.command("/cairnd", "--node-id", "n1", "--data-dir", "/data", "--bootstrap", *flags,
                         *(word for port in ("--http", "--grpc", "--peer") for word in (port, "127.0.0.1:0"))),
            stdout=self.enterContext(open(log, "wb")), stderr=subprocess.STDOUT)
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        wait_until(ports.exists, 90, log.read_text)
        return json.loads(ports.read_text())["http"]

    def append_and_read(self, *flags):
        self.succeed("/cairn", *flags, "--retry", "90", "append", data='"ada"\n')
        self.assertIn('"ada"', self.succeed("/cairn", *flags, "read"))

    def test_with_the_glibc_of_debian_13(self):
        self.unpack(debian("clone", "trixie", "git,sudo,passwd"))
        self.append_and_read("--server", self.start_node())

    def test_tls_with_the_ca_at_fedoras_path_and_foreign_openssl_settings(self):
        self.unpack()
        self.put("usr/lib/ssl/openssl.cnf", FIPS_ONLY)
        certs = self.certificates()
        flags = ["--server", "https://" + self.start_node("--certs-dir", "/certs"),
                 "--cert", "certs/admin.crt", "--key", "certs/admin.key"]
        self.assertIn("issuer", self.attempt("/cairn", *flags, "read").stdout)
        self.put(FEDORA_CA, (certs / "ca.crt").read_text())
        self.append_and_read(*flags)
        asked = self.attempt("/cairn", *flags, "read", env=["OPENSSL_CONF=/usr/lib/ssl/openssl.cnf"])
        self.assertNotEqual(asked.returncode, 0, asked.stdout)

    def test_requests_to_a_bucket_use_the_ca_at_fedoras_path(self):
        self.unpack()
        self.put("usr/lib/ssl/openssl.cnf", FIPS_ONLY)
        certs, requests = self.certificates(), []

        class Refuse(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                requests.append(self.path)
                self.send_error(403)

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Refuse))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certs / "n1.crt", certs / "n1.key")
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)

        def verify():
            return self.attempt("/cairn", "backup", "verify", "s3://bucket/x", env=[
                f"AWS_ENDPOINT_URL=https://127.0.0.1:{server.server_port}", "AWS_ACCESS_KEY_ID=a",
                "AWS_SECRET_ACCESS_KEY=b"]).stdout
        said = verify()
        self.assertEqual(requests, [], said)
        self.put(FEDORA_CA, (certs / "ca.crt").read_text())
        said = verify()
        self.assertNotEqual(requests, [], said)


class Clone(RootCase):
    def as_user(self, script):
        return self.attempt("/usr/sbin/runuser", "--login", "ada", "-c",
                            f"set -e; export XDG_CACHE_HOME=~/'my cache'; cd ~/'my work'; {script}")

    def test_scripts_up_on_debian_13_as_a_user_in_a_path_with_spaces(self):
        for name in ("upper", "scratch"):
            (self.dir / name).mkdir()
        bare = debian("clone", "trixie", "git,sudo,passwd")
        self.mount("-t", "overlay", "overlay", "-o",
                   f"lowerdir={bare},upperdir={self.dir}/upper,workdir={self.dir}/scratch", self.root)
        self.mount_proc_and_dev()
        run("git", "-C", REPOSITORY, "bundle", "create", self.root / "srv/cairn.bundle", "HEAD")
        self.succeed("/bin/sh", "-ec", """useradd --create-home --shell /bin/bash ada
                                          runuser --login ada -c "mkdir 'my work'" """, env=["PATH=/usr/sbin:/usr/bin"])
        first = free_block(12)
        up = f"scripts/up --ports {first},{first + 3},{first + 6},{first + 9}"

        refused = self.as_user(f"git clone /srv/cairn.bundle cairn; cd cairn; {up}")
        self.assertEqual(refused.returncode, 1, refused.stdout)
        self.assertRegex(refused.stdout, r"Run this as root.*\n *apt-get update && apt-get install .* ninja-build ")

        (self.root / "etc/sudoers.d/ada").write_text("ada ALL=(ALL) NOPASSWD: ALL\n")
        # A proxy between this machine and conda-forge may have a certificate authority of its own.
        shutil.copytree(f"/{LOCAL_CAS}", self.root / LOCAL_CAS, dirs_exist_ok=True)
        refused = self.as_user(f"cd cairn; {up}")
        self.assertEqual(refused.returncode, 1, refused.stdout)
        self.assertRegex(refused.stdout, r"(?s)needs GCC 16 or later.*install micromamba")

        shutil.copy(shutil.which("micromamba"), self.root / "usr/local/bin")
        self.addCleanup(self.as_user, f"cd cairn; {up} --down")
        done = self.as_user(f"""cd cairn; {up}
            "$XDG_CACHE_HOME/cairn/tools/bin/cmake" --install build/release --prefix ~/installed
            rm -r "$XDG_CACHE_HOME/cairn/tools"
            echo 1312 | ~/installed/bin/cairn --server 127.0.0.1:{first} append
            ~/installed/bin/cairn --server 127.0.0.1:{first} read --format raw""")
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (0, "1312"), done.stdout)


if __name__ == "__main__":
    main()
