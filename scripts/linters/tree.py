"""Decides which files are new, and which linters check each. Keeps the list of exempt files."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

EXEMPT = "scripts/linters/exempt.txt"
# Nobody writes these by hand: the bundle of the browser console, and what fuzzers have found.
GENERATED = ("net/ui/dist/", "tests/data/corpus/")

SOURCES = (".c", ".cc", ".cpp", ".cxx")
HEADERS = (".h", ".hpp", ".ipp")
LANGUAGE_OF_SUFFIX = {
    **dict.fromkeys(SOURCES + HEADERS, "c++"),
    **dict.fromkeys((".py", ".pyi"), "python"),
    **dict.fromkeys((".js", ".jsx", ".cjs", ".mjs", ".ts", ".tsx", ".cts", ".mts"), "javascript"),
    **dict.fromkeys((".sh", ".bash"), "shell"),
}
LANGUAGE_OF_PROGRAM = {"python": "python", "node": "javascript", "sh": "shell", "bash": "shell", "dash": "shell"}
LINTER = {"c++": "clang-tidy", "python": "ruff", "javascript": "eslint", "shell": "shellcheck"}
TYPE_CHECKER = {"python": "mypy", "javascript": "tsc"}


class LintError(Exception):
    """The files cannot be checked. The text says what to do."""


def language_of(file: Path) -> str | None:
    """None for a file that is not code. A script in a language that has no linter gives the name of its program."""
    if file.suffix in LANGUAGE_OF_SUFFIX:
        return LANGUAGE_OF_SUFFIX[file.suffix]
    with file.open("rb") as stream:
        first_line = stream.readline(200).decode(errors="replace")
    found = re.match(r"#!\s*(?:\S*/env\s+(?:-\S+\s+)*)?(?:\S*/)?([A-Za-z]+)", first_line)
    return LANGUAGE_OF_PROGRAM.get(found[1], found[1]) if found else None


def is_test(path: str) -> bool:
    return re.search(r"(^|/)tests/|[_.]test\.\w+$", path) is not None


def tools_of(root: Path, path: str) -> list[str]:
    language = language_of(root / path)
    if language not in LINTER:
        raise LintError(f"{path}: no linter is set up for '{language}'")
    typed = language in TYPE_CHECKER and not is_test(path)
    return [LINTER[language], TYPE_CHECKER[language]] if typed else [LINTER[language]]


def code_files(root: Path) -> Iterator[str]:
    """Walks the folders itself, because a source archive has no git. Leaves out the folders in .gitignore."""
    ignored = {".git/", *(root / ".gitignore").read_text().split()}
    for folder, folders, names in os.walk(root):
        here = Path(folder).relative_to(root)
        folders[:] = [name for name in folders if not {f"{name}/", f"/{here / name}/"} & ignored]
        for name in names:
            path = (here / name).as_posix()
            if (root / path).is_file() and not path.startswith(GENERATED) and language_of(root / path):
                yield path


def read_exempt(root: Path) -> tuple[list[str], list[str]]:
    """The comment lines and the paths of the list."""
    lines = (root / EXEMPT).read_text().splitlines()
    return [line for line in lines if line.startswith("#")], [line for line in lines if line and line[0] != "#"]


def new_files(root: Path) -> list[str]:
    """Refuses an entry without a file: a later file of that name would inherit the exemption."""
    _, exempt = read_exempt(root)
    missing = [path for path in exempt if not (root / path).is_file()]
    if missing:
        raise LintError(f"{EXEMPT} lists files that do not exist: {' '.join(missing)}\n"
                        "If you moved or removed them, run `git add -A` and `scripts/lint --update-exempt`.")
    return sorted(set(code_files(root)) - set(exempt))


def git(root: Path, *arguments: str) -> str:
    done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise LintError(f"git {' '.join(arguments)}: {done.stderr.strip()}")
    return done.stdout


def next_name(root: Path, path: str) -> str | None:
    """What git takes for the new name of a file that is gone. None if the file was removed."""
    if git(root, "ls-tree", "HEAD", "--", path):
        change = ["HEAD"]  # not committed yet
    elif commit := git(root, "log", "-1", "--format=%H", "--", path).strip():
        change = [f"{commit}^", commit]
    else:
        return None
    fields = git(root, "diff", "--find-renames", "--diff-filter=R", "--name-status", "-z", *change).split("\0")
    return dict(zip(fields[1::3], fields[2::3], strict=True)).get(path)


def update_exempt(root: Path) -> list[str]:
    """Renames or drops each entry whose file is gone, and never adds one. Returns a line for each change."""
    comments, exempt = read_exempt(root)
    kept, changes = set(), []
    for entry in exempt:
        path: str | None = entry
        while path is not None and not (root / path).is_file():
            path = next_name(root, path)
        if path is not None:
            kept.add(path)
        if path != entry:
            changes.append(f"{entry} -> {path or 'dropped'}")
    (root / EXEMPT).write_text("".join(f"{line}\n" for line in comments + sorted(kept)))
    return changes
