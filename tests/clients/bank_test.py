"""The bank of the guides, as printed, with the libraries installed outside the checkout."""

from python_support import CLIENT, LIMIT_S, SMALL, values

import importlib.util
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from contextlib import suppress
from pathlib import Path

import cairn
from harness.case import REPOSITORY, Case, bin_dir, long, main, wait_until
from harness.cluster import Cluster
from harness.node import Node, clean_environment, have
from harness.pages import all_blocks

TOOLS = REPOSITORY / "scripts/linters/node_modules"
BLOCKS = [*all_blocks("build/payment"), *all_blocks("build/testing")]

# Sixteen callers. Each sends a request twice at once, and then again. The amount names the request.
PYTHON_CALLERS = """
import itertools, json, os
from concurrent.futures import ThreadPoolExecutor
import cairn
from bank import book, statement

client, amounts, answers = cairn.Client(retry_for=120), itertools.count(1), {}

def deposit(amount):
    return book(client, "ada", amount, f"deposit-{amount}").offset

def call(_):
    with ThreadPoolExecutor(2) as both:
        while not os.path.exists(os.environ["STOP"]):
            amount = next(amounts)
            answers[amount] = [*both.map(deposit, [amount, amount]), deposit(amount)]

with ThreadPoolExecutor(16) as callers:
    list(callers.map(call, range(16)))
client.work("statements", statement, until_idle=True)
print(json.dumps(answers))
"""
JAVASCRIPT_CALLERS = """
import { existsSync } from "node:fs";
import { Cairn } from "cairn-client";
import { book, statement } from "./bank.js";

const [cairn, answers] = [new Cairn({ retryForMs: 120_000 }), {}];
const deposit = async (amount) => (await book(cairn, "ada", amount, `deposit-${amount}`)).offset;
let amounts = 0;
await Promise.all(Array.from({ length: 16 }, async () => {
  while (!existsSync(process.env.STOP)) {
    const amount = ++amounts;
    answers[amount] = [...(await Promise.all([deposit(amount), deposit(amount)])), await deposit(amount)];
  }
}));
await cairn.subscription("statements").work(statement, { untilIdle: true });
console.log(JSON.stringify(answers));
"""


def processes_with(variable):
    found = []
    for file in Path("/proc").glob("[0-9]*/environ"):
        with suppress(OSError):
            if variable.encode() in file.read_bytes().split(b"\0"):
                found.append(file.parent.name)
    return found


class Bank:
    """A subclass installs its library in `app`, and names the commands `callers`, `unit_tests` and `holder`."""

    @classmethod
    def make_app(cls, language):
        cls.app = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="cairn-bank-")))
        for block in BLOCKS:
            if block.language == language:
                (cls.app / re.match(r"(?:#|//) ([\w.]+)\n", block.text)[1]).write_text(block.text)

    @staticmethod
    def variables(**more):
        inherited = {name: value for name, value in clean_environment().items() if name not in ("PYTHONPATH", "CAIRND")}
        return {**inherited, "PATH": f"{bin_dir().resolve()}:{TOOLS}/.bin:{os.environ['PATH']}", **more}

    @classmethod
    def call(cls, *command, cwd=".", **variables):
        done = subprocess.run(command, cwd=cls.app / cwd, env=cls.variables(**variables), text=True,
                              capture_output=True, timeout=3 * LIMIT_S)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout

    def start(self, command, **variables):
        process = self.enterContext(subprocess.Popen(command, cwd=self.app, env=self.variables(**variables), text=True,
                                                     stdout=subprocess.PIPE, start_new_session=True))
        self.addCleanup(process.kill)
        return process

    def scratch(self):
        folder = self.dir.resolve() / "tmp"
        folder.mkdir()
        return folder

    def test_each_deposit_is_stored_once_while_the_leader_is_killed(self):
        cluster = self.enterContext(Cluster(self.dir, 3, SMALL)).start()
        leader = cluster.wait_leader()
        servers = ",".join(node.http for node in (leader, *cluster.followers()))
        client = self.enterContext(cairn.Client(servers, retry_for=LIMIT_S))
        client.create_stream("accounts/ada")
        client.create_subscription("statements", prefix="accounts/")
        callers = self.start(self.callers, CAIRN_SERVER=servers, STOP=str(self.dir.resolve() / "stop"))

        def wait_for_deposits():
            wanted = client.stream("accounts/ada").next_offset + 8
            wait_until(lambda: callers.poll() is not None or client.stream("accounts/ada").next_offset >= wanted,
                       LIMIT_S, cluster.said)
            self.assertIsNone(callers.poll())

        wait_for_deposits()
        cluster.wait_leader().kill()
        wait_for_deposits()
        (self.dir / "stop").touch()
        printed = callers.communicate(timeout=3 * LIMIT_S)[0]
        self.assertEqual(callers.returncode, 0)

        answers, bookings = json.loads(printed), values(client.read("accounts/ada"))
        amounts = [one["amount"] for one in bookings]
        self.assertEqual(sorted(amounts), list(range(1, len(answers) + 1)))
        self.assertEqual(answers, {str(amount): [offset] * 3 for offset, amount in enumerate(amounts)})
        self.assertEqual(values(client.read("statements/ada")),
                         [f"+{amount}, now {sum(amounts[:at + 1])}" for at, amount in enumerate(amounts)])

    def test_the_unit_tests_pass_and_leave_nothing(self):
        folder = self.scratch()
        real = self.enterContext(Node(self.dir / "real", args=SMALL)).start()
        printed = self.call(*self.unit_tests, TMPDIR=str(folder), CAIRN_SERVER=real.url, CAIRN_TOKEN_FILE="missing")
        self.assertIn(self.passed, printed)
        self.assertEqual((processes_with(f"TMPDIR={folder}"), list(folder.iterdir())), ([], []))
        with cairn.Client(real.url) as client:
            self.assertEqual([one.stream for one in client.streams()], ["default"])

    def test_killed_tests_leave_nothing(self):
        folder = self.scratch()
        for command in (self.unit_tests, self.holder):  # the first is likely to be killed while its node starts
            process = self.start(command, TMPDIR=str(folder))
            if command is self.holder:
                self.assertEqual(process.stdout.readline(), "ready\n")
            wait_until(lambda: list(folder.glob("cairn-dev-*")), LIMIT_S, "a node")
            os.killpg(process.pid, signal.SIGKILL)
            self.assertEqual(process.wait(), -signal.SIGKILL)
            wait_until(lambda: not processes_with(f"TMPDIR={folder}"), LIMIT_S, "the end of the node")
            self.assertEqual(list(folder.iterdir()), [])


class Python(Bank, Case):
    callers = ["venv/bin/python", "-c", PYTHON_CALLERS]
    unit_tests, passed = ["venv/bin/python", "-m", "pytest", "test_bank.py"], "3 passed"
    holder = ["venv/bin/python", "-c",
              "import cairn, time; node = cairn.DevNode(); print('ready', flush=True); time.sleep(600)"]

    @classmethod
    def setUpClass(cls):
        if not all(map(importlib.util.find_spec, ("pip", "setuptools", "wheel", "pytest"))):
            raise unittest.SkipTest("pip, setuptools, wheel or pytest is missing: scripts/test installs them")
        cls.make_app("python")
        source = shutil.copytree(CLIENT, cls.app / "source",
                                 ignore=shutil.ignore_patterns("build", "*.egg-info", "__pycache__"))
        cls.call(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
        cls.call("venv/bin/python", "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-cache-dir",
                 "--disable-pip-version-check", source)
        shutil.rmtree(source)

    def test_the_programs_print_what_the_guide_shows(self):
        node = self.enterContext(Node(self.dir / "n1", args=SMALL)).start()
        printed = [self.call("venv/bin/python", name, CAIRN_SERVER=node.url) for name in ("pay.py", "project.py")]
        self.assertEqual(printed, [block.text for block in BLOCKS if block.language == "text"])


class TypeScript(Bank, Case):
    callers = ["node", "--input-type=module", "-e", JAVASCRIPT_CALLERS]
    unit_tests, passed = ["node", "--test", "--test-reporter=tap", "bank.test.js"], "# pass 2"
    holder = ["node", "--input-type=commonjs", "-e", "require('cairn-client').startDevNode().then(() => "
              "{ console.log('ready'); setTimeout(() => {}, 600_000); })"]

    @classmethod
    def setUpClass(cls):
        if not (TOOLS / ".bin/tsc").exists() or not have("npm"):
            raise unittest.SkipTest("tsc or npm is missing: scripts/test fetches them")
        cls.make_app("ts")
        source = shutil.copytree(CLIENT.parent / "typescript", cls.app / "source",
                                 ignore=shutil.ignore_patterns("dist", "node_modules"))
        offline = {"npm_config_offline": "true", "npm_config_audit": "false", "npm_config_update_notifier": "false"}
        cls.call("npm", "pack", cwd="source", **offline)
        (cls.app / "package.json").write_text('{"type":"module"}')
        cls.call("npm", "install", *source.glob("*.tgz"), **offline)
        shutil.rmtree(source)
        cls.call(TOOLS / ".bin/tsc", "--strict", "--target", "es2022", "--module", "nodenext", "--lib", "es2022",
                 "--types", "node", "--typeRoots", TOOLS / "@types", "--skipLibCheck", "bank.test.ts")

    # Building the package takes long.

    @long
    def test_each_deposit_is_stored_once_while_the_leader_is_killed(self):
        super().test_each_deposit_is_stored_once_while_the_leader_is_killed()

    @long
    def test_the_unit_tests_pass_and_leave_nothing(self):
        super().test_the_unit_tests_pass_and_leave_nothing()

    @long
    def test_killed_tests_leave_nothing(self):
        super().test_killed_tests_leave_nothing()


main()
