#!/usr/bin/env python3
"""The set-up takes CAF and Boost from a second source if Debian lacks them, and never trusts a wrong file."""

import hashlib
import http.server
import io
import os
import subprocess
import tarfile
import threading

from harness.case import REPOSITORY, Case, main

CAF, BOOST = "actor-framework_0.18.7.orig.tar.gz", "boost_1_88_0.tar.bz2"


def small_boost():
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:bz2") as archive:
        archive.addfile(tarfile.TarInfo("boost_1_88_0/boost/version.hpp"))
    return data.getvalue()


CONTENT = small_boost()
DOWNLOAD = f"""boost_tarball_sha256={hashlib.sha256(CONTENT).hexdigest()}
    find_boost; test -f "$boost_root/include/boost/version.hpp"; rm -r "$boost_root" """


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.asked.append(self.path)
        body = self.server.files.get(self.path)
        self.send_response(404 if body is None else 200)
        self.end_headers()
        self.wfile.write(body or b"")

    def log_message(self, *_):
        pass


class Downloads(Case):
    def setUp(self):
        super().setUp()
        self.server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        self.server.files, self.server.asked = {}, []
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.addCleanup(self.server.shutdown)
        self.downloads = self.dir / "downloads"

    def shell(self, command):
        """Both sources are the test's server, whose Debian archive is empty."""
        url = "http://%s:%d" % self.server.server_address
        (self.dir / "apt.conf").write_text('Acquire::http::Proxy::127.0.0.1 "DIRECT";\n')
        script = f"""set -euo pipefail
            for part in common packages caf debs pinned boost; do . scripts/lib/$part.sh; done
            debian_archives() {{ echo {url}/debian; }}
            {command}"""
        env = {"PATH": os.environ["PATH"], "CAIRN_CACHE": str(self.dir), "CAIRN_MIRROR": f"{url}/files/",
               "APT_CONFIG": str(self.dir / "apt.conf")}
        return subprocess.run(["bash", "-c", script], cwd=REPOSITORY, env=env, capture_output=True, text=True,
                              check=False)

    def test_the_second_source_is_asked_after_debian_and_only_once(self):
        self.server.files[f"/files/{BOOST}"] = CONTENT
        done = self.shell(f"{DOWNLOAD}; {DOWNLOAD}")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual({file.name: file.read_bytes() for file in self.downloads.iterdir()}, {BOOST: CONTENT})
        self.assertRegex(" ".join(self.server.asked), rf"^(/debian/\S+ )+/files/{BOOST}$")

    def test_a_file_that_was_saved_by_hand_is_checked(self):
        self.downloads.mkdir()
        (self.downloads / BOOST).write_bytes(CONTENT)
        self.assertEqual((self.shell(DOWNLOAD).returncode, self.server.asked), (0, []))
        (self.downloads / BOOST).write_bytes(CONTENT[:-1])
        done = self.shell(DOWNLOAD)
        self.assertEqual(done.returncode, 1)
        self.assertIn("has the wrong SHA-256", done.stderr)

    def test_the_error_says_why_and_where_to_put_the_file(self):
        for name, command in ((CAF, "fetch_caf"), (BOOST, "find_boost")):
            for body, cause in ((None, "error: 404"), (b"a login page", "SHA-256 is not")):
                self.server.files[f"/files/{name}"] = body
                done = self.shell(command)
                self.assertEqual(done.returncode, 1, done.stderr)
                self.assertIn(cause, done.stderr)
                self.assertIn(f"save it as {self.downloads / name},", done.stderr)
                self.assertEqual(list(self.downloads.iterdir()), [])


if __name__ == "__main__":
    main()
