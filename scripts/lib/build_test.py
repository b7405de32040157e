"""How the scripts build: their tools, the number of compilers, the time left, background jobs, and the simulator."""

import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
GIB = 1 << 30
PROJECT = "cmake_minimum_required(VERSION 4.4)\nproject(p NONE)\n"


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
        for variables in ({}, {"CMAKE_BUILD_PARALLEL_LEVEL": "1"}):
            done = call("jobs_for", 2000, 3, **variables)
            self.assertEqual(done.stdout, "1\n")
            self.assertIn("has 2000 MiB", done.stderr)

    def test_the_user_can_choose_the_number(self):
        self.assertEqual(call("jobs_for", 3900, 3, CMAKE_BUILD_PARALLEL_LEVEL="2").stdout, "2\n")
        self.assertEqual(call("jobs_for", 3900, 3, CMAKE_BUILD_PARALLEL_LEVEL="0").returncode, 1)

    def build(self, root, **variables):
        """Builds the project in `root` with a copy of the scripts, and without CAF."""
        shutil.copytree(HERE, root / "scripts/lib", dirs_exist_ok=True)
        shutil.copy(HERE.parents[1] / "CMakePresets.json", root)
        script = ('set -euo pipefail; for name in common memory configure; do . "scripts/lib/$name.sh"; done; '
                  "find_caf() { caf_root=/none; }; export SCRIPT_PID=$$; build dev")
        return subprocess.run(["bash", "-c", script], cwd=root, env={"PATH": os.environ["PATH"], **variables},
                              capture_output=True, text=True, check=False)

    def test_the_steps_are_weighed_after_cmake_has_found_a_new_file(self):
        project = PROJECT + "enable_language(CXX)\nfile(GLOB all CONFIGURE_DEPENDS *.cpp)\nadd_library(p ${all})"
        root = self.folder({"CMakeLists.txt": project})
        for name in ("a.cpp", "b.cpp"):
            (root / name).touch()
            done = self.build(root)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual((root / "build/dev/build.weights").read_text(), f"15000 CMakeFiles/p.dir/{name}.o\n")

    def test_the_build_goes_on_after_its_compiler_was_deleted(self):
        root = self.folder({"CMakeLists.txt": PROJECT + "enable_language(CXX)\nadd_library(p a.cpp)", "a.cpp": ""})
        (root / "c++").symlink_to(shutil.which("g++"))
        self.assertEqual(self.build(root, CXX=root / "c++").returncode, 0)
        (root / "c++").unlink()
        (root / "a.cpp").write_text("int changed;\n")
        done = self.build(root)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_compiler_of_the_system_leaves_no_copy_of_an_earlier_runtime(self):
        root = self.folder({
            "CMakeLists.txt": PROJECT + "set(CMAKE_CXX_COMPILER_ID GNU)\n"
                              "set(CMAKE_CXX_COMPILER ${CMAKE_SOURCE_DIR}/g++)\n"
                              f"include([[{HERE.parents[1]}/cmake/compiler.cmake]])",
            "g++": '#!/bin/sh\n[ "$1" = -dumpfullversion ] && echo 16.1.0 || echo /usr/lib',
            "build/dev/lib/cairn/libstdc++.so.6": "old"})
        (root / "g++").chmod(0o755)
        done = self.build(root)
        self.assertEqual((done.returncode, os.listdir(root / "build/dev/lib/cairn")), (0, []), done.stderr)

    def test_cmake_runs_under_the_lock(self):
        root = self.folder({"CMakeLists.txt": PROJECT + "execute_process(COMMAND flock -n -E 7 ${CMAKE_BINARY_DIR} "
                                                        'true RESULT_VARIABLE code)\nmessage("flock: ${code}")'})
        self.build(root)
        self.assertIn("flock: 7", (root / "build/dev/configure.log").read_text())

    def test_a_killed_compiler_gets_advice(self):
        root = self.folder({"CMakeLists.txt": PROJECT + "add_custom_target(p ALL cat ../../output COMMAND false)"})
        for output, killed in (("c++: fatal error: Killed signal terminated program cc1plus", True),
                               ("Killed", True), ("a.cpp:1:1: error: 'Killed' does not name a type", False)):
            (root / "output").write_text(f"{output}\n")
            done = self.build(root)
            self.assertEqual((done.returncode, "lack of memory" in done.stderr), (1, killed), done.stderr)

    def test_the_build_ends_with_its_script(self):
        root = self.folder({"CMakeLists.txt": PROJECT + "add_custom_target(p ALL sh ../../step)",
                            "step": 'kill "$SCRIPT_PID"; exec sleep 200'})
        self.assertEqual(self.build(root).returncode, -signal.SIGTERM)
        # ninja and its steps hold this lock as long as they live.
        subprocess.run(["flock", "--timeout", "100", root / "build/dev", "true"], check=True)

    def test_the_counter_of_cmakes_checks_is_not_shown(self):
        root = self.folder({"build.weights": "1 a.o", "build.log": "[0/2] Re-checking globbed directories..."})
        self.assertRegex(call("build_progress", root, 3, 0).stdout, r"^10 min \d+ s, the first steps[a-z ]+$")

    def test_the_estimate_allows_for_running_compilers(self):
        # Nine units of 590 s take three compilers 1,770 s, and 600 s have passed.
        root = self.folder({"build.weights": "\n".join(f"1 {number}.o" for number in range(9)),
                            "build.log": "[1/9] Building CXX object 0.o",
                            ".ninja_log": "0\t5\t1\t0.o\tab\n0\t590000\t2\t0.o\tab"})
        self.assertRegex(call("build_progress", root, 3, 0).stdout, r"^\[1/9\] .*, about 20 min left$")


class BuildTools(unittest.TestCase):
    """tests/package/roots_test.py uses the real micromamba."""

    MICROMAMBA = """echo "$@" >>"$HOME/fetched"; mkdir -p "$4/bin"; cp "$HOME/new" "$4/bin/cmake" """

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="two words ")))
        self.program("new", "echo cmake version 4.4.0")

    def program(self, name, text):
        (self.home / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.home / name).chmod(0o755)

    def require_cmake(self):
        script = ('set -euo pipefail; . "$0/common.sh"; . "$0/build_tools.sh"; require_compiler_and_cmake; '
                  "cmake --version")
        variables = {"PATH": f"{self.home}:/usr/bin", "HOME": self.home, "CXX": "chosen"}
        return subprocess.run(["bash", "-c", script, HERE], env=variables, capture_output=True, text=True, check=False)

    def test_versions_are_compared_as_numbers(self):
        for version, code in (("4.4.0", 0), ("4.10.1", 0), ("10.0", 0), ("4.3.9", 1), ("3.25.1", 1), ("unknown", 1)):
            self.program("cmake", f"echo cmake version {version}")
            done = self.require_cmake()
            self.assertEqual(done.returncode, code, version)
            if code:
                self.assertRegex(done.stderr, rf"needs CMake 4.4 or later.* {version}\n.*micromamba")

    def test_a_tool_that_is_too_old_is_fetched_once(self):
        self.program("cmake", "echo cmake version 3.25.1")
        self.program("micromamba", self.MICROMAMBA)
        for _ in range(2):
            self.assertEqual(self.require_cmake().stdout, "cmake version 4.4.0\n")
        self.assertRegex((self.home / "fetched").read_text(), r"^.* --override-channels -c conda-forge cmake=4.4\n$")


class Background(unittest.TestCase):
    def start(self, script):
        prelude = 'set -euo pipefail; . "$0/common.sh"; . "$0/background.sh"; exec 3>&1; '
        return self.enterContext(subprocess.Popen(["bash", "-c", prelude + script, HERE], text=True,
                                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT))

    def test_a_job_that_fails_shows_its_output_and_ends_the_script(self):
        script = self.start("job() { nice; (exit 7); echo on; }; start_background 19 job; "
                            'until [ -s "$background_log" ]; do sleep 0.1; done; finish_background; echo on')
        self.assertEqual((script.communicate()[0], script.returncode), ("19\n", 7))

    def test_the_command_runs_only_if_no_job_was_started(self):
        script = self.start("start_background 19 echo a; finish_background echo b; finish_background echo c")
        self.assertEqual(script.communicate()[0], "a\nc\n")

    def test_no_process_outlives_the_script(self):
        script = self.start("job() { sh -c 'echo on >&3; exec sleep 200' & wait; }; start_background 0 job; "
                            "echo on; finish_background")
        self.assertEqual(script.stdout.read(6), "on\non\n")
        script.terminate()
        script.communicate(timeout=100)  # sleep holds the pipe open as long as it lives
        self.assertEqual(script.returncode, -signal.SIGTERM)

    def test_a_signal_does_not_wait_for_the_job(self):
        # Bash always defers a trapped signal until the foreground command ends. It defers others only by chance.
        script = self.start("trap 'exit 9' TERM; job() { echo on; sleep 200; }; start_background 0 job; "
                            "finish_background")
        self.assertEqual(script.stdout.read(3), "on\n")
        script.terminate()
        script.communicate(timeout=100)
        self.assertEqual(script.returncode, 9)

    def test_ctrl_c_ends_the_script_although_its_command_ends_normally(self):
        # This happens by chance in a loop that polls, if the key is pressed just as a `sleep` ends.
        script = """. "$0/common.sh"; sh -c 'trap "" INT; kill -INT 0'; echo on"""
        done = subprocess.run(["env", "--default-signal=INT", "bash", "-c", script, HERE], start_new_session=True,
                              capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stdout), (-signal.SIGINT, ""))


class SimulatorOnDemand(unittest.TestCase):
    # In place of ninja, this "compiles" a script by copying it. It fails if another build is running.
    TOOL = """#!/bin/bash -e
        cd "$2"
        if cmp -s source sim/cairn-sim; then exit; fi
        if [ "$5" = -n ]; then echo Linking; exit; fi
        mkdir busy; sh -n source; install source new; mv new sim/cairn-sim; echo built >>builds; rmdir busy"""

    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="two words ")))
        (self.dir / "sim").mkdir()
        script = (HERE.parents[1] / "cmake/sim_on_demand.sh").read_text()
        for name, path in (("PROJECT_SOURCE_DIR", HERE.parents[1]), ("PROJECT_BINARY_DIR", self.dir),
                           ("CMAKE_MAKE_PROGRAM", self.dir / "tool")):
            script = script.replace(f"@{name}@", str(path))
        for name, text in {"start": script, "tool": self.TOOL, "build.ninja": "", "source": 'echo "old $2"'}.items():
            (self.dir / name).write_text(text)
            (self.dir / name).chmod(0o755)

    def use(self, count=1):
        uses = [subprocess.Popen([self.dir / "start", "", "a b"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                 text=True, env={}) for _ in range(count)]
        return {(one.communicate()[0], one.returncode) for one in uses}

    def test_concurrent_uses_build_it_once(self):
        self.assertEqual(self.use(4), {("old a b\n", 0)})
        self.assertEqual((self.dir / "builds").read_text(), "built\n")

    def test_a_stale_program_never_runs(self):
        self.use()
        (self.dir / "source").write_text("(")
        self.assertEqual(self.use(), {("", 1)})
        (self.dir / "busy").rmdir()
        (self.dir / "source").write_text("echo new; exit 2")
        self.assertEqual(self.use(), {("new\n", 2)})


if __name__ == "__main__":
    unittest.main(verbosity=2)
