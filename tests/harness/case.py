"""The base of every end-to-end test: finds the programs, makes a scratch directory, and waits with deadlines.

CAIRN_BIN_DIR      where cairnd and cairn are (ctest sets it; else the newest of build/release/bin, build/dev/bin)
CAIRN_E2E_DIR      where tests put their data, on a real disk (ctest sets it; else the machine's temporary directory)
CAIRN_E2E_KEEP=1   keep the data of tests that passed, too
CAIRN_TIER         default: leave out the cases that are marked with `long`; long: run only those; unset: run all
CAIRN_CLUSTER_SEED the seed of random faults, instead of the fixed one
"""

import os
import random
import shutil
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

from . import mounts

REPOSITORY = Path(__file__).resolve().parents[2]
SKIPPED = 77  # ctest's SKIP_RETURN_CODE
FIXED_SEED = 1


def with_runtime():
    """The environment for a program that is outside the build folder, and needs the compiler's C++ runtime."""
    return {**os.environ, "LD_LIBRARY_PATH": str(bin_dir().resolve().parent / "lib/cairn")}


def bin_dir():
    named = os.environ.get("CAIRN_BIN_DIR")
    if named:
        return Path(named)
    built = [REPOSITORY / "build" / preset / "bin" for preset in ("release", "dev")]
    built = [folder for folder in built if (folder / "cairnd").exists()]
    if not built:
        sys.exit("no cairnd has been built (build/release/bin, build/dev/bin): scripts/build, or set CAIRN_BIN_DIR")
    return max(built, key=lambda folder: (folder / "cairnd").stat().st_mtime)


def helper_path(name):
    """The path of a helper that is built with the tests, such as sync_shim.so. Skips the test if it is missing."""
    path = bin_dir().resolve().parent / "tests" / name
    if not path.exists():
        raise unittest.SkipTest(f"{path} is missing: scripts/test builds it")
    return str(path)


def preloading(library):
    """The variables that preload a library. LD_PRELOAD is split at spaces, so it gets only the file's name."""
    path = Path(library).resolve()
    folders = filter(None, (str(path.parent), os.environ.get("LD_LIBRARY_PATH")))
    return {"LD_PRELOAD": path.name, "LD_LIBRARY_PATH": ":".join(folders)}


def cache_dir():
    """Where scripts/setup keeps what it fetches."""
    caches = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return Path(os.environ.get("CAIRN_CACHE") or caches / "cairn")


def wait_until(condition, timeout_s, what):
    """Returns the first true value of condition(); fails with `what` (text or function) after timeout_s."""
    begun = time.monotonic()
    pause = threading.Event()  # never set: it only delays the next poll
    while True:
        value = condition()
        if value:
            return value
        waited_s = time.monotonic() - begun
        if waited_s > timeout_s:
            raise AssertionError(f"not within {timeout_s} s: {what() if callable(what) else what}")
        pause.wait(min(max(0.01, waited_s / 20), 0.05))  # a long wait leaves the processor to the nodes


def choose_seed(given=None, soak=False):
    """Only a soak tries a new seed. Other runs repeat their faults, so that a failure points to the last change."""
    if given is not None:
        return given
    return int(os.environ.get("CAIRN_CLUSTER_SEED") or (random.getrandbits(32) if soak else FIXED_SEED))


def long(test):
    """Marks a test method for `scripts/test --long`: it has large sizes, waits for a real clock, or repeats another."""
    test.tier = "long"
    return test


class TierLoader(unittest.TestLoader):
    """Does not load the cases of another tier, so that a skip still means that something is missing."""

    def getTestCaseNames(self, case):
        tier = os.environ.get("CAIRN_TIER")
        if tier and tier not in ("default", "long"):
            sys.exit(f"CAIRN_TIER is '{tier}'; use default or long")
        return [name for name in super().getTestCaseNames(case)
                if not tier or getattr(getattr(case, name), "tier", "default") == tier]


class Case(unittest.TestCase):
    """A test with its own directory (self.dir), which is kept if the test fails."""

    def setUp(self):
        base = os.environ.get("CAIRN_E2E_DIR")
        if base:
            os.makedirs(base, exist_ok=True)
        self.dir = Path(tempfile.mkdtemp(prefix=self.id().split(".", 1)[-1] + "-", dir=base))
        self.addCleanup(self._remove_dir)

    def _failed(self):
        outcome = getattr(self, "_outcome", None)
        result = getattr(outcome, "result", None)
        return result is not None and any(test is self for test, _ in result.errors + result.failures)

    def _remove_dir(self):
        if os.environ.get("CAIRN_E2E_KEEP") == "1" or self._failed():
            print(f"data kept in {self.dir}", file=sys.stderr)
        else:
            shutil.rmtree(self.dir, ignore_errors=True)

    def note(self, text):
        """Prints a line for the test log, such as a measurement or why something was skipped."""
        print(f"  {self.id().split('.')[-1]}: {text}", file=sys.stderr, flush=True)


def main():
    """unittest.main, but exit 77 when every test was skipped (ctest then says Skipped)."""
    mounts.keep_private()
    program = unittest.main(exit=False, verbosity=2, testLoader=TierLoader())
    result = program.result
    if not result.wasSuccessful():
        sys.exit(1)
    if result.testsRun and len(result.skipped) >= result.testsRun:
        sys.exit(SKIPPED)
