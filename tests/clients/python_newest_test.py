"""Runs the tests of the Python client's connections again with the newest aiohttp, whose inner classes it uses."""

import os
import subprocess
from pathlib import Path

from harness.case import Case, cache_dir, main

PYTHON = cache_dir() / "aiohttp/conda/bin/python"


class Newest(Case):
    def test_the_client_works_as_with_the_aiohttp_of_debian(self):
        if not PYTHON.exists():
            self.skipTest(f"{PYTHON} is missing: scripts/test --long fetches it")
        for name in ("python", "python_network", "python_process", "python_producer", "python_sharing", "proxies"):
            with self.subTest(name):
                done = subprocess.run([PYTHON, "-B", Path(__file__).with_name(f"{name}_test.py")], text=True,
                                      env={**os.environ, "CAIRN_TIER": "default"}, capture_output=True, check=False)
                self.assertEqual(done.returncode, 0, done.stderr)


main()
