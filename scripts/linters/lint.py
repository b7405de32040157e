"""Runs the linters on new files. scripts/lint installs them and then calls this; see its help."""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import tree
import units
from clean_units import CLANG_TIDY, CleanUnits
from tree import LintError

HERE = Path(__file__).resolve().parent
NPM_PROGRAMS = HERE / "node_modules/.bin"
CACHE = Path(os.environ.get("CAIRN_CACHE") or Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "cairn"))
RUFF = CACHE / "ruff/bin/ruff"


@dataclass(frozen=True)
class Run:
    root: Path
    build: Path  # has compile_commands.json, and the caches of eslint, mypy and tsc
    scratch: Path
    files: frozenset[str]


@dataclass(frozen=True)
class Job:
    tool: str
    command: Sequence[str | Path]
    directory: Path
    # For a tool that also reports on the files that ours include: picks the findings from its exit code and output.
    select: Callable[[Run, int, str], list[str]] | None = None
    # For a tool whose clean results are remembered: names the file that marks the present inputs as clean.
    marker: Callable[[], Path | None] | None = None


def select_clang_tidy(run: Run, code: int, output: str) -> list[str]:
    if code != 0:  # the unit does not compile, so it was not checked
        return [output or f"exit code {code}"]
    findings = re.split(r"^(?=.+:\d+:\d+: warning: )", output, flags=re.MULTILINE)
    return [text for text in findings if os.path.relpath(text.partition(":")[0] or "/", run.root) in run.files]


def select_tsc(run: Run, code: int, output: str) -> list[str]:
    def counts(finding: str) -> bool:
        # After a syntax error (TS1xxx) or a wrong configuration, tsc checks no types at all.
        found = re.match(r"(.+\.[cm]?[jt]sx?)\(\d+,\d+\): error TS(?!1\d{3}:)", finding)
        return found is None or found[1] in run.files

    findings = [text for text in re.split(r"^(?=\S)", output, flags=re.MULTILINE) if text]
    return list(filter(counts, findings)) if findings or code == 0 else [f"exit code {code}"]


def clang_tidy(run: Run, paths: list[str]) -> Iterator[Job]:
    # The largest units come first, so that no core works alone for long at the end.
    largest_first = sorted(units.group(run.root, run.build, paths).items(), key=lambda unit: -len(unit[1]))
    settings = HERE / "clang-tidy.yml"
    clean = CleanUnits(CACHE / "clean-units", run.root, run.files, [settings, HERE / "lint.py"])
    for number, (command, files) in enumerate(largest_first):
        unit = units.write_unit(run.scratch, number, command, files)
        yield Job("clang-tidy",
                  [CLANG_TIDY, "--quiet", f"--config-file={settings}", unit, "--", *command.arguments[1:]],
                  Path(command.directory), select_clang_tidy, partial(clean.marker, unit, command))


def ruff(run: Run, paths: list[str]) -> Iterator[Job]:
    yield Job("ruff", [RUFF, "check", "--no-cache", "--config", HERE / "ruff.toml", "--", *paths], run.root)


def eslint(run: Run, paths: list[str]) -> Iterator[Job]:
    # eslint only warns about a file that it cannot check.
    options = ["--max-warnings=0", f"--config={HERE / 'eslint.config.mjs'}",
               "--cache", "--cache-strategy=content", f"--cache-location={run.build / 'eslint.json'}"]
    yield Job("eslint", [NPM_PROGRAMS / "eslint", *options, "--", *paths], run.root)


def shellcheck(run: Run, paths: list[str]) -> Iterator[Job]:
    yield Job("shellcheck", ["shellcheck", "--external-sources", "--format=gcc", "--", *paths], run.root)


def mypy(run: Run, paths: list[str]) -> Iterator[Job]:
    # One run for each folder, because scripts in different folders may have the same name.
    folders = defaultdict(list)
    for path in paths:
        folders[Path(path).parent].append(path)
    for folder, files in folders.items():
        options = [f"--config-file={HERE / 'mypy.ini'}", f"--cache-dir={run.build / 'mypy' / folder}"]
        yield Job("mypy", ["mypy", *options, "--", *files], run.root)


def tsc(run: Run, paths: list[str]) -> Iterator[Job]:
    # A file is checked with the nearest tsconfig.json above it, or else as a program for Node.js.
    projects = defaultdict(list)
    for path in paths:
        above = (run.root / folder / "tsconfig.json" for folder in Path(path).parents)
        projects[next(filter(Path.exists, above), HERE / "tsconfig.json")].append(str(run.root / path))
    for number, (base, files) in enumerate(projects.items()):
        project = run.scratch / f"tsconfig{number}.json"
        options: dict[str, object] = dict.fromkeys(("strict", "noEmit", "allowJs", "checkJs", "incremental"), True)
        options["rootDir"] = str(run.root)  # the default is the folder of the project file, which has no sources
        options["tsBuildInfoFile"] = str(run.build / f"tsc{number}.json")
        if base.is_relative_to(run.root / "examples"):  # their packages are not installed
            options["paths"] = {"cairn-client": [str(run.root / "clients/typescript/src/index.ts")]}
            options["typeRoots"] = [str(HERE / "node_modules/@types")]
        project.write_text(json.dumps({"extends": str(base), "compilerOptions": options, "files": files}))
        yield Job("tsc", [NPM_PROGRAMS / "tsc", "--pretty", "false", "--project", project], run.root, select_tsc)


TOOLS = {"clang-tidy": clang_tidy, "ruff": ruff, "eslint": eslint, "shellcheck": shellcheck, "mypy": mypy, "tsc": tsc}


def findings_of(run: Run, job: Job) -> list[str]:
    try:
        done = subprocess.run(job.command, cwd=job.directory, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors="replace")
    except FileNotFoundError:
        return [f"{job.command[0]} is not installed: run scripts/setup --test"]
    if job.select:
        return job.select(run, done.returncode, done.stdout)
    return [done.stdout or f"exit code {done.returncode}"] if done.returncode != 0 else []


def check(run: Run, job: Job) -> list[str] | None:
    """The findings, or None if the job need not run because it found nothing in the same inputs before."""
    if not job.marker or not (marker := job.marker()):
        return findings_of(run, job)
    if marker.exists():
        return None
    findings = findings_of(run, job)
    if not findings and job.marker() == marker:  # a file may have been edited while the tool ran
        try:
            marker.parent.mkdir(parents=True, exist_ok=True)
            marker.touch()
        except OSError as error:
            print(f"lint: warning: cannot remember a clean result: {error}", file=sys.stderr)
    return findings


def lint(run: Run, skipped: list[str]) -> bool:
    """Prints the findings, and then a line for each tool. True if there are none."""
    paths: dict[str, list[str]] = {tool: [] for tool in TOOLS}
    for path in sorted(run.files):
        for tool in tree.tools_of(run.root, path):
            paths[tool].append(path)
    jobs = [job for tool in TOOLS if paths[tool] and tool not in skipped for job in TOOLS[tool](run, paths[tool])]
    failed, shown, unchanged, start = set(), set(), 0, time.monotonic()
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for job, findings in zip(jobs, pool.map(partial(check, run), jobs), strict=True):
            unchanged += findings is None
            for finding in findings or []:
                failed.add(job.tool)
                first_line = finding.partition("\n")[0]
                if job.select is None or first_line not in shown:  # several units can include a header
                    print(finding.rstrip(), flush=True)
                shown.add(first_line)
    for tool in TOOLS:
        result = "skipped" if tool in skipped else "FAILED" if tool in failed else "ok"
        print(f"{tool:<10} {len(paths[tool]):4} files  {result}")
    print(f"{len(run.files)} new files in {time.monotonic() - start:.0f} s; unchanged C++ units: {unchanged}")
    return not failed


def choose(root: Path, names: list[Path]) -> list[str]:
    """The new files among the named files and folders, or all of them."""
    new = tree.new_files(root)
    chosen = [] if names else new
    for name in names:
        if not name.exists():
            raise LintError(f"{name}: no such file or folder")
        inside = [path for path in new if (root / path).is_relative_to(name.resolve())]
        if not inside:
            print(f"{name}: not checked: it is exempt, or not code")
        chosen += inside
    return chosen


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/lint")
    parser.add_argument("--root", type=Path, default=HERE.parents[1])
    parser.add_argument("--skip", action="append", choices=list(TOOLS), default=[])
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--update-exempt", action="store_true")
    parser.add_argument("names", type=Path, nargs="*")
    options = parser.parse_args()
    root = options.root.resolve()
    try:
        if options.update_exempt or options.list:
            for line in tree.update_exempt(root) if options.update_exempt else choose(root, options.names):
                print(line)
            return 0
        with tempfile.TemporaryDirectory() as scratch:
            run = Run(root, root / "build/lint", Path(scratch), frozenset(choose(root, options.names)))
            return 0 if lint(run, options.skip) else 1
    except LintError as error:
        print(f"lint: {error}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
