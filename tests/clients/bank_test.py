"""The two banks of examples/, copied out of the checkout, and the guides that quote the examples."""

from python_support import LIMIT_S, SMALL, values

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
from harness.pages import all_blocks, blocks, check_output, steps

EXAMPLES = REPOSITORY / "examples"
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
import { book, statement } from "./build/bank.js";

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


class Guides(Case):
    def test_the_code_of_the_guides_is_quoted_from_the_examples(self):
        quotes = [one.text for one in (*BLOCKS, *all_blocks("build/browsers")) if one.language in ("python", "ts")]
        self.assertTrue(quotes)
        for quote in quotes:
            name, code = re.fullmatch(r"(?:#|//) ([\w.]+)\n(.*)", quote, re.S).groups()
            [file] = [*EXAMPLES.glob(f"*/{name}"), *EXAMPLES.glob(f"*/tests/{name}")]
            self.assertIn(code, file.read_text(), name)
        [(_, shown)] = steps(*blocks("../examples/bank-python/README", language="console"))
        self.assertEqual("".join(one.text for one in BLOCKS if one.language == "text"), shown)

    def test_other_pages_leave_the_accounts_of_the_bank_alone(self):
        for page in ("README.md", "clients/python/README.md", "clients/typescript/README.md",
                     "docs/build/modelling.md"):
            self.assertNotIn("accounts/", (REPOSITORY / page).read_text(), page)


class Bank:
    """A subclass names its `example`, and the commands `callers`, `unit_tests` and `holder`."""

    @classmethod
    def copy_and_start(cls, **variables):
        """The first start installs the library in `app`."""
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="cairn-bank-")))
        cls.app = shutil.copytree(EXAMPLES / cls.example, folder / "my bank",
                                  ignore=shutil.ignore_patterns("build", "node_modules"))
        [(command, cls.shown)] = steps(*blocks(f"../examples/{cls.example}/README", language="console"))
        with Node(folder / "n1", args=SMALL) as node:
            cls.printed = cls.call(*command.split(), CAIRN_SERVER=node.start().url, CAIRN_SOURCE=str(REPOSITORY),
                                   **variables)

    @staticmethod
    def variables(**more):
        inherited = {name: value for name, value in clean_environment().items() if name not in ("PYTHONPATH", "CAIRND")}
        inherited["NODE_DISABLE_COMPILE_CACHE"] = "1"  # from Node 22 on, npm and tsc would leave it in TMPDIR
        return {**inherited, "PATH": f"{bin_dir().resolve()}:{os.environ['PATH']}", **more}

    @classmethod
    def call(cls, *command, **variables):
        done = subprocess.run(command, cwd=cls.app, env=cls.variables(**variables), text=True,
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

    def test_it_prints_what_its_readme_shows(self):
        check_output(self.printed, self.shown)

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
    example = "bank-python"
    callers = ["build/venv/bin/python", "-c", PYTHON_CALLERS]
    unit_tests, passed = ["./run", "test"], "3 passed"
    holder = ["build/venv/bin/python", "-c",
              "import cairn, time; node = cairn.DevNode(); print('ready', flush=True); time.sleep(600)"]

    @classmethod
    def setUpClass(cls):
        if not all(map(importlib.util.find_spec, ("pip", "setuptools", "wheel", "pytest"))):
            raise unittest.SkipTest("pip, setuptools, wheel or pytest is missing: scripts/test installs them")
        # The packages of this Python replace the network.
        cls.copy_and_start(PATH=f"{Path(sys.executable).parent}:{os.environ['PATH']}", PIP_NO_INDEX="1",
                           PIP_NO_CACHE_DIR="1", PIP_DISABLE_PIP_VERSION_CHECK="1")


class TypeScript(Bank, Case):
    example = "bank-typescript"
    callers = ["node", "--input-type=module", "-e", JAVASCRIPT_CALLERS]
    unit_tests, passed = ["npm", "test"], " pass 2"
    holder = ["node", "--input-type=commonjs", "-e", "require('cairn-client').startDevNode().then(() => "
              "{ console.log('ready'); setTimeout(() => {}, 600_000); })"]

    @classmethod
    def setUpClass(cls):
        if not have("npm"):
            raise unittest.SkipTest("npm is missing: scripts/test installs it")
        # The compiler is in npm's cache since the linters were fetched.
        cls.copy_and_start(npm_config_prefer_offline="true", npm_config_audit="false",
                           npm_config_update_notifier="false")

    @long
    def test_each_deposit_is_stored_once_while_the_leader_is_killed(self):
        super().test_each_deposit_is_stored_once_while_the_leader_is_killed()

    @long
    def test_killed_tests_leave_nothing(self):
        super().test_killed_tests_leave_nothing()


main()
