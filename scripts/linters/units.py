"""Groups new C and C++ files into translation units for clang-tidy.

Most of clang-tidy's time goes to the headers of libraries. So the new files of one CMake target share one unit, as
they do in the unity builds, and the time grows with the number of targets more than with the number of files.
"""

import json
import re
import shlex
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from tree import HEADERS, SOURCES, LintError, code_files

INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)


@dataclass(frozen=True)
class Command:
    """How a target compiles its sources, without the names of input and output."""

    target: str
    directory: str
    arguments: tuple[str, ...]
    suffix: str


def read_commands(build: Path) -> dict[Path, Command]:
    """The command of each source. Of several targets with the same source, the first counts."""
    commands: dict[Path, Command] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        words, source = shlex.split(entry["command"]), Path(entry["file"])
        output = words.index("-o")  # CMake ends a command with: -o CMakeFiles/TARGET.dir/OBJECT -c SOURCE
        target = words[output + 1].partition(".dir/")[0]
        commands.setdefault(source, Command(target, entry["directory"], tuple(words[:output]), source.suffix))
    return commands


def read_includers(root: Path) -> dict[Path, list[Path]]:
    """For each header, the files that include it directly."""
    includers = defaultdict(list)
    for path in sorted(code_files(root)):
        if path.endswith(SOURCES + HEADERS):
            file = root / path
            for name in INCLUDE.findall(file.read_text(errors="replace")):
                beside = file.parent / name
                includers[beside.resolve() if beside.exists() else root / name].append(file)
    return includers


def users_of(header: Path, includers: dict[Path, list[Path]]) -> list[Path]:
    """The files that include a header, directly or not, nearest first."""
    users = [header]
    for file in users:
        users += [user for user in includers.get(file, []) if user not in users]
    return users


def group(root: Path, build: Path, paths: list[str]) -> dict[Command, list[Path]]:
    """A header joins the unit of a source that uses it, and best one that is checked anyway."""
    commands, includers = read_commands(build), read_includers(root)
    units: dict[Command, list[Path]] = defaultdict(list)
    for path in paths:
        if path.endswith(SOURCES):
            if root / path not in commands:
                raise LintError(f"{path}: clang-tidy cannot check it, because no CMake target compiles it")
            units[commands[root / path]].append(root / path)
    for path in paths:
        if path.endswith(HEADERS):
            usable = [commands[user] for user in users_of(root / path, includers) if user in commands]
            if not usable:
                raise LintError(f"{path}: clang-tidy cannot check it, because no compiled source includes it")
            units[next((command for command in usable if command in units), usable[0])].append(root / path)
    return units


def write_unit(folder: Path, number: int, command: Command, files: list[Path]) -> Path:
    # clang's analyzer looks into included sources only if the main file has this name.
    unit = folder / f"UnifiedSource{number}{command.suffix}"
    unit.write_text("".join(f'#include "{file}"\n' for file in files))
    return unit
