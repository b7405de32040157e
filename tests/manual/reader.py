"""Someone who types what the manual shows, in a private network that has the manual's addresses and ports."""

import functools
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

from harness import mounts
from harness.case import REPOSITORY, SKIPPED, Case, bin_dir, wait_until
from harness.pages import all_blocks, check_output, is_shown, script_of, steps, ten_commands

PATIENCE_S = 180
covered = set()


def isolate():
    """Runs this program again with no route to the outside. Whatever it starts then ends with it."""
    if os.environ.pop("MANUAL_IS_ISOLATED", None):
        mounts.run("ip", "link", "set", "lo", "up")
        for number in range(1, 7):
            mounts.run("ip", "address", "add", f"10.0.0.{number}/32", "dev", "lo")
        return
    alone = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
    if subprocess.run([*alone, "true"], capture_output=True).returncode != 0:
        print("skipped: needs root, for namespaces")
        sys.exit(SKIPPED)
    # The shell stays as process 1, to reap the nodes.
    os.execvpe("unshare", [*alone, "bash", "-c", '"$@"; exit $?', "init", *sys.orig_argv],
               {**os.environ, "MANUAL_IS_ISOLATED": "1"})


def commands_of(page):
    return [one for one in all_blocks(page) if script_of(one) or one.language in ("console", "python")]


def covers(*pages):
    """The test fails unless it has run all commands of these pages."""
    covered.update(pages)

    def decorate(test):
        @functools.wraps(test)
        def checked(self):
            test(self)
            self.assertEqual([one for page in pages for one in commands_of(page) if (page, one) not in self.done], [])
        return checked
    return decorate


class Reader(Case):
    def setUp(self):
        super().setUp()
        self.done, self.exports = set(), ""
        # An HTTP error fails the command. The retries are for a test that types faster than a policy is reloaded.
        (self.dir / ".curlrc").write_text("fail\nsilent\nshow-error\nretry = 5\nretry-all-errors\n")
        self.env = {"PATH": f"{self.dir}/bin:{bin_dir().resolve()}:{os.environ['PATH']}", "HOME": str(self.dir),
                    "LANG": "C.UTF-8", "CAIRN_PREFILL_BYTES": "1MiB", "CAIRN_ELECTION_MS": "2000",
                    "CAIRN_BUCKET_SETTLE_MS": "0"}

    def attempt(self, script):
        return subprocess.run(["bash", "-eo", "pipefail", "-c", f"{self.exports}\n{script}"], cwd=self.dir, text=True,
                              env=self.env, stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE_S)

    def sh(self, script):
        done = self.attempt(script)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def wait(self, script):
        wait_until(lambda: self.attempt(script).returncode == 0, PATIENCE_S, lambda: self.attempt(script))

    def follow(self, page, count=None, instead=None):
        """Runs the page's next `count` blocks, or all that are left, and returns what they print.

        `instead` maps a placeholder to what the reader types there.
        """
        printed = ""
        for block in [one for one in commands_of(page) if (page, one) not in self.done][:count]:
            self.done.add((page, block))
            text = script_of(block) or block.text
            if instead:  # in one pass, because a replacement such as a random path may contain another key
                text = re.sub("|".join(map(re.escape, instead)), lambda found: instead[found[0]], text)
            if block.language == "console":
                for command, shown in steps(text):
                    check_output(self.sh(command), shown)
            elif block.language == "python":
                printed += self.sh(shlex.join(["/usr/bin/python3", "-c", text]))
            else:
                printed += self.compare(text, block) if block.output else self.sh(text)
                self.exports += "".join(f"\n{line}" for line in re.findall(r"(?m)^export CAIRN_SERVER=.*", text))
        return printed

    def compare(self, script, block):
        """Runs the script as in a terminal, and looks for the block's output in what it prints.

        A check is repeated until it prints that output and nothing else.
        """
        script = f"set +o pipefail; exec 2>&1\n{script}"
        if not block.is_check:
            printed = self.sh(script)
            check_output(printed, f"...{block.output}...")
            return printed

        def passed():
            done = self.attempt(script)
            return done.returncode == 0 and is_shown(done.stdout, block.output) and done.stdout
        return wait_until(passed, PATIENCE_S, lambda: f"{block.output} from {self.attempt(script)}")

    def wait_values(self, stream, command):
        """Until the stream has the lines that the command prints."""
        self.wait(f"cairn read --stream {stream} --format raw | cmp - <({command})")


class Developer(Reader):
    """Works in something like the source tree, after scripts/up."""

    def setUp(self):
        super().setUp()
        for name in ("docs", "examples", "proto"):
            (self.dir / name).symlink_to(REPOSITORY / name)
        up = self.dir / "scripts/up"
        up.parent.mkdir()
        up.write_text(f'#!/bin/sh\nexec "{REPOSITORY}/scripts/up" --bin "{bin_dir().resolve()}" --data data/up "$@"\n')
        up.chmod(0o755)
        self.addCleanup(self.sh, "scripts/up --down")
        self.sh("scripts/up")


class Operator(Reader):
    """Has deployed the secure cluster, on the machines of stand_in.sh, and stored the numbers to 100 in `orders`."""

    def setUp(self):
        super().setUp()
        (self.dir / "bin").mkdir()
        for name in ("ssh", "scp", "apt-get", "systemctl", "journalctl", "runuser"):
            (self.dir / "bin" / name).symlink_to(Path(__file__).resolve().with_name("stand_in.sh"))
        (self.dir / "cairn_1.deb").touch()
        self.machines = self.dir / "machines"
        self.env.update(MACHINES=str(self.machines), PACKAGE_SETTINGS=str(REPOSITORY / "deploy/debian/cairn.toml"))
        self.addCleanup(self.power_off, 1, 2, 3, 4)
        self.follow("operate/deploy")
        self.sh("seq 100 | cairn append --stream orders")

    def power_off(self, *numbers):
        for number in numbers:
            self.sh(f"ssh 10.0.0.{number} '[ ! -e pid ] || kill -9 $(cat pid) || true; systemctl stop cairn'")

    def wait_in_sync(self, *numbers):
        for number in numbers:
            self.wait(f"cairn -s 10.0.0.{number} ready --in-sync")

    def lose_the_site(self):
        """Then deploys an empty cluster."""
        self.power_off(1, 2, 3)
        self.sh("rm -r machines\n" + "\n".join(ten_commands()[4:9]))
        self.wait_in_sync(1, 2, 3)
