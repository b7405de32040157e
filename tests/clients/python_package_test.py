"""The Python client builds and installs without a network, and then works outside the checkout, with its types."""

from python_support import CLIENT, LIMIT_S, NodeCase, values

import importlib.util
import shutil
import subprocess
import sys

from harness.case import main
from harness.node import clean_environment, have

OFFLINE = ["--no-index", "--no-build-isolation", "--no-cache-dir", "--disable-pip-version-check"]
TYPED_PROGRAM = """
import cairn
from typing import assert_type

async def use(client: cairn.Client, other: cairn.AsyncClient) -> None:
    assert_type(client.append("s", 1, key="k"), cairn.Receipt)
    assert_type(next(client.read_log("s")), cairn.LogRecord)
    assert_type(await anext(other.follow("s")), cairn.Record)
    client.work("s", lambda job: cairn.Append("out", job.value))
    client.append("s", 1, expected_offset="0")  # type: ignore[arg-type]
    client.read("s", curser="c")  # type: ignore[call-arg]
"""


class Package(NodeCase):
    def setUp(self):
        super().setUp()
        if not all(map(importlib.util.find_spec, ("pip", "setuptools", "wheel"))) or not have("git", "mypy"):
            self.skipTest("pip, setuptools, wheel, git or mypy is missing: scripts/test --long installs them")
        # A copy, because a build writes into its source.
        self.source = shutil.copytree(CLIENT, self.dir / "repository/clients/python",
                                      ignore=shutil.ignore_patterns("build", "*.egg-info", "__pycache__"))
        # The machine's packages provide pip, setuptools and aiohttp.
        self.call(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
        self.python = self.dir / "venv/bin/python"

    def call(self, *command):
        environment = {name: value for name, value in clean_environment().items()
                       if name != "PYTHONPATH" and not name.startswith("GIT_")}
        done = subprocess.run(command, cwd=self.dir, env={**environment, "CAIRN_SERVER": self.node.url}, text=True,
                              capture_output=True, timeout=3 * LIMIT_S)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def install_and_use(self, what):
        self.call(self.python, "-m", "pip", "install", *OFFLINE, what)
        shutil.rmtree(self.dir / "repository")
        where = self.call(self.python, "-c",
                          f"import cairn; cairn.Client().append({self.name!r}, 1); print(cairn.__file__)")
        self.assertIn("/venv/lib/", where)
        self.assertEqual(values(self.client.read(self.name)), [1])

    def test_wheel(self):
        self.call(self.python, "-m", "pip", "wheel", *OFFLINE, "--no-deps", "--wheel-dir", "dist", self.source)
        [wheel] = self.dir.glob("dist/cairn_client-*-py3-none-any.whl")
        self.install_and_use(wheel)
        (self.dir / "program.py").write_text(TYPED_PROGRAM)
        (self.dir / "mypy.ini").write_text("[mypy]\n[mypy-aiohttp.*]\nfollow_imports = skip\n")  # saves much time
        self.call("mypy", "--strict", "--python-executable", self.python, "program.py")

    def test_git_url(self):
        git = ["git", "-C", "repository", "-c", "user.name=test", "-c", "user.email=test@example.com"]
        for words in (["init"], ["add", "."], ["commit", "--message", "client"]):
            self.call(*git, *words)
        self.install_and_use(f"git+file://{self.dir}/repository#subdirectory=clients/python")


if __name__ == "__main__":
    main()
