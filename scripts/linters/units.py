"""Groups new C and C++ files into translation units for clang-tidy.

clang-tidy spends about ten seconds on the headers of each unit. So new files share a unit if they do in the unity
builds, which prove that their names do not clash. Large units are cut into parts, because a change to one file has
its whole unit checked again.
"""

import json
import math
import re
import shlex
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from tree import HEADERS, SOURCES, LintError, code_files

INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)
# A number of files, not of bytes, so that editing a file never moves others to another part.
MAX_SOURCES = 32


@dataclass(frozen=True)
class Command:
    """How a target compiles its sources, without the names of input and output."""

    target: str
    directory: str
    arguments: tuple[str, ...]
    suffix: str
    part: int = 0


def read_commands(build: Path) -> dict[Path, Command]:
    """The command of each source. Of several targets with the same source, the first counts."""
    commands: dict[Path, Command] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        words, source = shlex.split(entry["command"]), Path(entry["file"])
        output = words.index("-o")  # CMake ends a command with: -o CMakeFiles/TARGET.dir/OBJECT -c SOURCE
        if source.parent.name == "Unity":
            target, sources = str(source), [Path(name).resolve() for name in INCLUDE.findall(source.read_text())]
        else:
            target, sources = words[output + 1].partition(".dir/")[0], [source]
        for file in sources:
            commands.setdefault(file, Command(target, entry["directory"], tuple(words[:output]), file.suffix))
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


def users_of(header: Path, includers: dict[Path, list[Path]]) -> Iterator[Path]:
    """The files that include a header, directly or not, nearest first."""
    queue, seen = [header], {header}
    for file in queue:
        for user in includers.get(file, []):
            if user not in seen:
                seen.add(user)
                queue.append(user)
                yield user


def cut_into_parts(commands: dict[Path, Command], sources: set[Path]) -> dict[Path, Command]:
    """The unit of each of these sources, in the order of the build."""
    targets = defaultdict(list)
    for source, command in commands.items():
        if source in sources:
            targets[command].append(source)
    return {source: replace(command, part=index * math.ceil(len(files) / MAX_SOURCES) // len(files))
            for command, files in targets.items() for index, source in enumerate(files)}


def group(root: Path, build: Path, paths: list[str]) -> dict[Command, list[Path]]:
    """A header joins the unit of a source that uses it, and best one that is checked anyway."""
    commands, includers = read_commands(build), read_includers(root)
    unit_of = cut_into_parts(commands, {root / path for path in paths})
    units: dict[Command, list[Path]] = defaultdict(list)
    for source, command in unit_of.items():
        units[command].append(source)
    for path in paths:
        if path.endswith(SOURCES):
            if root / path not in commands:
                raise LintError(f"{path}: clang-tidy cannot check it, because no CMake target compiles it")
        elif checked_user := next((user for user in users_of(root / path, includers) if user in unit_of), None):
            units[unit_of[checked_user]].append(root / path)
        else:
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
