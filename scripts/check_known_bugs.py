#!/usr/bin/env python3
"""Checks that docs/internals/known_bugs.md and tests/data/seeds.txt name tests that exist.

usage: check_known_bugs.py [ROOT]

Every bug from 1 to 107 must have a row. All files, tests and scripts that a row names must exist.
Each bug of the product in seeds.txt must have a test.
Prints one line per problem, and exits with 1 if there are any.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

BUGS = 107
PLANTED = "sim/planted_bug_test.cpp"


def problems(root):
    numbers = []
    for line in (root / "docs/internals/known_bugs.md").read_text().splitlines():
        row = re.match(r"\| (\d+) \| [^|]+ \| (.+) \|$", line)
        if not row:
            continue
        number = int(row[1])
        numbers.append(number)
        tests, _, _remark = row[2].partition(". *")
        for part in tests.split("; "):
            yield from problems_of(root / "tests", number, part)
    if numbers != list(range(1, BUGS + 1)):
        yield f"expected rows for bugs 1 to {BUGS}, found {numbers}"


def problems_of(tests, number, part):
    if part.startswith("script"):
        for name in re.findall(r"`(\w+)`", part):
            if not (tests / "data/raft" / f"{name}.txt").is_file():
                yield f"bug {number}: script {name} does not exist"
        return
    if part.startswith("planted"):
        if f'"planted bug {number}: ' not in (tests / PLANTED).read_text():
            yield f"bug {number}: not planted in {PLANTED}"
        return
    file = re.match(r"`([\w/.]+)`", part)
    if not file:
        if not part.startswith("simulation"):
            yield f"bug {number}: \"{part}\" is not a test"
        return
    path = tests / file[1]
    if not path.is_file():
        yield f"bug {number}: {file[1]} does not exist"
        return
    text = path.read_text()
    for name in re.findall(r'"([^"]+)"', part) + re.findall(r"`(test_\w+)`", part):
        if name not in text:
            yield f"bug {number}: {file[1]} has no test \"{name}\""


def problems_of_seeds(root: Path) -> Iterator[str]:
    bugs = (root / "tests/data/seeds.txt").read_text().partition("# Mistakes in the simulator")[0].strip()
    if bugs.splitlines()[-1].startswith("cluster"):
        yield "seeds.txt: the last bug of the product has no test"
    for file, name in re.findall(r'^  (\S+) "(.+)"$', bugs, re.MULTILINE):
        if not (root / file).is_file() or f'"{name}"' not in (root / file).read_text():
            yield f'seeds.txt: {file} has no test "{name}"'


def main():
    root = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parent.parent
    found = [*problems(root), *problems_of_seeds(root)]
    for problem in found:
        print(problem)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
