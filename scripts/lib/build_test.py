"""How the scripts choose the number of compilers, and estimate the time that a build has left."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
GIB = 1 << 30


def call(*words, **variables):
    script = 'set -euo pipefail; for name in common memory configure; do . "$0/$name.sh"; done; SECONDS=600; "$@"'
    return subprocess.run(["bash", "-c", script, HERE, *map(str, words)], env={"PATH": os.environ["PATH"], **variables},
                          capture_output=True, text=True, check=False)


class Build(unittest.TestCase):
    def folder(self, files):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(f"{text}\n")
        return root

    def test_the_lowest_limit_on_memory_counts(self):
        for groups, limits, mib in (
                ("", {}, 16384),
                ("0::/", {"memory.max": "max"}, 16384),
                ("0::/", {"memory.max": 4 * GIB}, 4096),
                ("0::/a/b", {"a/b/memory.max": 8 * GIB, "a/memory.max": 3 * GIB, "c/memory.max": GIB}, 3072),
                ("5:cpu:/\n4:memory:/docker/1", {"memory/memory.limit_in_bytes": 2 * GIB}, 2048),
                ("4:memory:/", {"memory/memory.limit_in_bytes": 2**63 - 4096}, 16384)):
            root = self.folder({"proc/meminfo": "MemTotal: 16777216 kB", "proc/self/cgroup": groups,
                                **{f"sys/fs/cgroup/{name}": limit for name, limit in limits.items()}})
            self.assertEqual(call("memory_mib", root).stdout, f"{mib}\n", limits)

    def test_memory_and_processors_both_limit_the_compilers(self):
        for mib, usual, jobs in ((3900, 3, 1), (7900, 18, 3), (64000, 3, 3)):
            done = call("jobs_for", mib, usual)
            self.assertEqual((done.stdout, done.stderr), (f"{jobs}\n", ""))
        self.assertGreater(int(call("build_jobs").stdout), 0)

    def test_too_little_memory_gets_a_warning(self):
        done = call("jobs_for", 2000, 3)
        self.assertEqual(done.stdout, "1\n")
        self.assertIn("has 2000 MiB", done.stderr)

    def test_the_user_can_choose_the_number(self):
        self.assertEqual(call("jobs_for", 3900, 3, CMAKE_BUILD_PARALLEL_LEVEL="2").stdout, "2\n")
        self.assertEqual(call("jobs_for", 3900, 3, CMAKE_BUILD_PARALLEL_LEVEL="0").returncode, 1)

    def test_a_project_with_file_patterns_gets_an_estimate(self):
        root = self.folder({"a.cpp": "", "b.cpp": "", "log": "[1/3] Building CXX object CMakeFiles/p.dir/a.cpp.o",
                            "CMakeLists.txt": "cmake_minimum_required(VERSION 3.25)\nproject(p CXX)\n"
                                              "file(GLOB all CONFIGURE_DEPENDS *.cpp)\nadd_library(p ${all})"})
        subprocess.run(["cmake", "-G", "Ninja", "-S", root, "-B", root / "build"], capture_output=True, check=True)
        (root / "weights").write_text(call("weigh_steps", root / "build").stdout)
        self.assertIn("about 11 min left", call("build_progress", root / "log", root / "weights", 0).stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
