"""Remembers the units in which clang-tidy found nothing, so that it checks only those that have changed.

A clean result is an empty file. Its name is a hash of all that the result depends on: the program, its settings, the
compiler options, and each included file. The includes are resolved again in every run, because a new header can hide
an old one of the same name. The hash leaves out the path of the checkout, so all checkouts of a user share results.
"""

import functools
import hashlib
import re
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from units import Command

CLANG_TIDY = "clang-tidy-22"


def included_files(unit: Path, command: Command) -> list[Path] | None:
    """All files that the unit includes, directly or not. None if they cannot be listed."""
    compiler = shutil.which("clang-22" if unit.suffix == ".c" else "clang++-22")
    scanner = shutil.which("clang-scan-deps-22")
    if not compiler or not scanner:
        return None
    # clang-tidy defines this macro, and a header may test it.
    options = [*command.arguments[1:], "-D__clang_analyzer__", "-Wno-error"]
    done = subprocess.run([scanner, "--", compiler, *options, "-c", unit], cwd=command.directory,
                          capture_output=True, text=True, check=False)
    # The output is a rule for make: the object, the unit, and then the included files.
    words = re.findall(r"(?:\\ |\S)+", done.stdout.replace("\\\n", " "))
    files = [Path(command.directory, word.replace("\\ ", " ")) for word in words[2:]]
    return files if done.returncode == 0 and files and all(map(Path.is_file, files)) else None


@functools.cache
def hash_of_version(file: Path, _changed_ns: int) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def hash_of(file: Path) -> str:
    return hash_of_version(file, file.stat().st_ctime_ns)


class CleanUnits:
    """Several threads and processes may use one folder at once. Deleting the folder is always safe."""

    def __init__(self, folder: Path, root: Path, checked: Iterable[str], settings: Iterable[Path]) -> None:
        self.folder = folder
        self.root = root
        self.checked = {root / path for path in checked}
        self.settings = sorted(settings)

    def marker(self, unit: Path, command: Command) -> Path | None:
        """The file that exists if the unit, as it is now, was found clean. None if its inputs are unknown."""
        program, files = shutil.which(CLANG_TIDY), included_files(unit, command)
        if not program or not files:
            return None
        inputs = [hash_of(Path(program)), *map(hash_of, self.settings), *command.arguments, unit.read_text()]
        # Findings count only in checked files. So a header that stops being exempt needs a new run.
        inputs += (f"{file} {hash_of(file)} {file in self.checked}" for file in files)
        return self.folder / hashlib.sha256("\0".join(inputs).replace(str(self.root), "").encode()).hexdigest()
