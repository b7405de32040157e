"""Runs lint.py on small trees with planted mistakes."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lint import HERE, NPM_PROGRAMS, RUFF
from tree import EXEMPT
from units import MAX_SOURCES

MOVED = "#pragma once\n#include <utility>\nstruct box { box(); box(box&&); int size() const; };\n" \
        "inline int moved() { box a; box b = std::move(a); return a.size(); }\n"
HALVED = "#pragma once\ninline double half(int x) { return 1.0 * (x / 2); }\n"
DIVIDED = "int divided(int x) { int zero = 0; return x / zero; }\n"


class Tree(unittest.TestCase):
    environment = None

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write({".gitignore": "/build/\nnode_modules/\n", EXEMPT: ""})

    def write(self, files):
        for path, text in files.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)

    def compile(self, *sources, options=""):
        entries = [{"directory": str(self.root), "file": str(self.root / path),
                    "command": f"c++ -std=c++23 {options} -o CMakeFiles/a.dir/{path}.o -c {path}"}
                   for path in sources]
        self.write({"build/lint/compile_commands.json": json.dumps(entries)})

    def lint(self, *arguments, code):
        done = subprocess.run([sys.executable, "-B", HERE / "lint.py", "--root", self.root, *arguments], cwd=self.root,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                              env=self.environment)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout


class Tools(Tree):
    def check(self, tool, program, mistakes, user):
        """`mistakes` maps a path to its text and its finding. `user` is a correct new file that imports one."""
        if not shutil.which(program):
            self.skipTest(f"no {tool}: scripts/setup --test fetches it")
        others = [f"--skip={other}" for other in ("clang-tidy", "ruff", "eslint", "shellcheck", "mypy", "tsc")
                  if other != tool]
        self.write({path: text for path, (text, _) in mistakes.items()} | user)
        output = self.lint(*others, code=1)
        self.assertRegex(output, rf"{tool} +\d+ files  FAILED")
        for path, (_, finding) in mistakes.items():
            self.assertRegex(output, rf"{path}.*\s*.*{finding}")
        self.lint(*others, code=1)  # no cache may hide a finding
        self.write({EXEMPT: "\n".join(mistakes)})
        self.assertRegex(self.lint(*others, code=0), rf"{tool} +1 files  ok")

    def test_clang_tidy_checks_sources_and_headers(self):
        self.compile("tests/a.cpp", "tests/user.cpp")
        self.check("clang-tidy", "clang-tidy-22",
                   {"tests/a.cpp": ('#include "b.hpp"\n' + DIVIDED, "DivideZero"),
                    "tests/b.hpp": (HALVED, "integer-division"),
                    "tests/c.hpp": (MOVED, "use-after-move")},
                   {"tests/user.cpp": '#include "c.hpp"\nint user() { return moved(); }\n'})
        with self.subTest("a new header that only an exempt source includes"):
            self.write({EXEMPT: "tests/a.cpp\ntests/c.hpp\ntests/user.cpp\n"})
            self.assertIn("integer-division", self.lint(code=1))
        with self.subTest("a file that does not compile"):
            self.write({"tests/b.hpp": '#include "absent.hpp"\n'})
            self.assertIn("'absent.hpp' file not found", self.lint(code=1))

    def test_ruff_checks_tests_and_scripts_without_an_extension(self):
        self.check("ruff", RUFF, {"tests/a.py": ("print(absent)\n", "F821"),
                                  "tool": ("#!/usr/bin/env python3\nprint(absent)\n", "F821")},
                   {"tests/user.py": "import a\n\nprint(a)\n"})

    def test_eslint_checks_javascript_and_typescript(self):
        self.check("eslint", NPM_PROGRAMS / "eslint",
                   {"tests/a.mjs": ("export const a = absent;\n", "no-undef"),
                    "b.ts": ("export const b = (x: number) => x === x;\n", "no-self-compare")},
                   {"tests/user.mjs": 'export { a } from "./a.mjs";\n'})

    def test_shellcheck_checks_scripts_without_an_extension(self):
        self.check("shellcheck", "shellcheck", {"tool": ("#!/bin/sh\nrm $1\n", "SC2086")},
                   {"user.sh": "#!/bin/sh\n. ./tool\n"})

    def test_mypy_checks_sources_but_not_tests(self):
        wrong = 'x: int = "one"\n\n\ndef untyped():\n    pass\n'
        self.write({"tests/b.py": wrong})
        self.check("mypy", "mypy", {"a.py": (wrong, "assignment")}, {"user.py": "import a\n\na.untyped()\n"})

    def test_tsc_checks_sources_but_not_tests(self):
        wrong = 'export const a: number = "one";\n'
        self.write({"tests/c.ts": wrong})
        self.check("tsc", NPM_PROGRAMS / "tsc",
                   {"a.ts": (wrong, "TS2322"), "b.mjs": ("export const b = (x) => x;\n", "TS7006")},
                   {"user.ts": 'export { a } from "./a.js";\n'})


@unittest.skipUnless(shutil.which("clang-tidy-22"), "no clang-tidy: scripts/setup --test fetches it")
class Remembered(Tree):
    def setUp(self):
        super().setUp()
        self.environment = os.environ | {"CAIRN_CACHE": self.enterContext(tempfile.TemporaryDirectory())}
        self.compile("a/a.cpp", options=f"-I{self.root}")
        self.write({"a/a.cpp": '#include "near.hpp"\n#ifdef WRONG\n' + DIVIDED + "#endif\n",
                    "near.hpp": '#include "far.hpp"\n', "far.hpp": ""})
        self.assertIn("unchanged C++ units: 0", self.lint(code=0))

    def test_a_clean_unit_is_not_checked_again_in_any_checkout(self):
        self.assertIn("unchanged C++ units: 1", self.lint(code=0))
        self.root = shutil.copytree(self.root, Path(self.enterContext(tempfile.TemporaryDirectory()), "copy"))
        self.compile("a/a.cpp", options=f"-I{self.root}")
        self.assertIn("unchanged C++ units: 1", self.lint(code=0))

    def test_a_cache_that_cannot_be_written_gets_a_warning(self):
        self.environment["CAIRN_CACHE"] = str(self.root / "far.hpp")
        self.assertIn("cannot remember", self.lint(code=0))

    def test_a_mistake_in_a_header_is_found_in_every_run(self):
        self.write({"far.hpp": HALVED})
        for _ in range(2):
            self.assertIn("integer-division", self.lint(code=1))

    def test_a_header_that_is_no_longer_exempt_is_checked(self):
        self.write({"far.hpp": HALVED, EXEMPT: "far.hpp\n"})
        self.lint(code=0)
        self.write({EXEMPT: ""})
        self.assertIn("integer-division", self.lint(code=1))

    def test_a_new_header_that_hides_another_is_noticed(self):
        self.lint("a/a.cpp", code=0)
        self.write({"a/near.hpp": "#define WRONG\n"})
        self.assertIn("DivideZero", self.lint("a/a.cpp", code=1))

    def test_a_change_in_a_large_unity_source_has_only_its_part_checked_again(self):
        sources = {f"a/{number}.cpp": "" for number in range(MAX_SOURCES)}
        unity = "build/lint/Unity/unity_0_cxx.cxx"
        self.write(sources | {unity: "".join(f'#include "{self.root / path}"\n' for path in [*sources, "a/a.cpp"])})
        self.compile(unity, options=f"-I{self.root}")
        self.lint(code=0)
        self.write({"a/0.cpp": DIVIDED})
        self.assertRegex(self.lint(code=1), r"(?s)DivideZero.*unchanged C\+\+ units: 1")
        self.write({"a/0.cpp": "", "far.hpp": HALVED})
        self.assertRegex(self.lint(code=1), r"(?s)integer-division.*unchanged C\+\+ units: 1")

    def test_other_compiler_options_need_a_new_run(self):
        self.compile("a/a.cpp", options=f"-I{self.root} -DWRONG")
        self.assertIn("DivideZero", self.lint(code=1))


class Files(Tree):
    def test_ignored_folders_and_other_files_are_left_out(self):
        self.write(dict.fromkeys(("build/a.py", "b/node_modules/a.js", "b/build/a.py", "b/page.md", "b/a.cpp"), ""))
        self.assertEqual(self.lint("--list", code=0).split(), ["b/a.cpp", "b/build/a.py"])
        self.assertEqual(self.lint("--list", "b/build", code=0).split(), ["b/build/a.py"])

    def test_a_file_that_cannot_be_checked_is_an_error(self):
        self.compile()
        self.write({"a.cpp": "", "a.hpp": "", "tool": "#!/usr/bin/perl -w\n"})
        self.assertIn("no CMake target compiles it", self.lint("a.cpp", code=1))
        self.assertIn("no compiled source includes it", self.lint("a.hpp", code=1))
        self.assertIn("no linter is set up for 'perl'", self.lint("tool", code=1))
        self.assertIn("no such file", self.lint("absent.py", code=1))

    def test_an_entry_without_a_file_is_an_error(self):
        self.write({EXEMPT: "gone.py\n"})
        self.assertIn("do not exist: gone.py", self.lint(code=1))

    @unittest.skipUnless(shutil.which("git"), "no git: scripts/setup --test installs it")
    def test_the_update_follows_moves_and_adds_nothing(self):
        def git(*arguments):
            subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments],
                           cwd=self.root, env={"PATH": str(Path(shutil.which("git")).parent)}, check=True,
                           capture_output=True)

        self.write({f"{name}.py": f"{name} = 1\n" for name in ("kept", "moved", "removed")})
        self.write({EXEMPT: "# why\nkept.py\nmoved.py\nremoved.py\n"})
        git("init")
        git("add", "-A")
        git("commit", "-m", "first")
        git("mv", "moved.py", "between.py")
        git("rm", "removed.py")
        git("commit", "-m", "second")
        git("mv", "between.py", "last.py")
        self.write({"new.py": "print()\n"})
        git("add", "-A")
        self.lint("--update-exempt", code=0)
        self.assertEqual((self.root / EXEMPT).read_text(), "# why\nkept.py\nlast.py\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
