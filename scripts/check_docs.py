#!/usr/bin/env python3
"""Checks links, anchors, the pages that code and alerts name, the manual's contents, and each guide's length.

usage: check_docs.py [--self-test] [ROOT]

Prints one line per problem, and exits with 1 if there are any. Words are counted as by `wc -w`.
"""

import re
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from check_tidy import files_of

GUIDE_WORDS_MAX = 1_000
NAMED_PAGE = re.compile(r"(?:(?<![\w/])docs|/doc/cairn)/([a-z][\w/-]*\.md)(?:#([\w-]+))?")
CHECKERS = ("check_docs.py", "check_tidy.py")  # their self-tests name pages that do not exist


def prose(page: Path) -> str:
    return re.sub(r"(?ms)^ *```.*?^ *```$", "", page.read_text())


def anchors(page: Path) -> set[str]:
    titles = re.findall(r"(?m)^#+ (.*)", prose(page))
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def links(page: Path) -> Iterator[tuple[Path, str]]:
    for path, anchor in re.findall(r"\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)", re.sub(r"`[^`\n]*`", "", prose(page))):
        yield (page.parent / path).resolve() if path else page, anchor


def check_links(root: Path) -> Iterator[str]:
    for file in files_of(root):
        if file.name in CHECKERS:
            continue
        text = re.sub(r'"\n\s*"', "", file.read_text(errors="replace"))  # joins adjacent string literals
        targets = {(root / "docs" / path, anchor) for path, anchor in NAMED_PAGE.findall(text)}
        if file.suffix == ".md":
            targets.update(links(file))
        for target, anchor in sorted(targets):
            if not target.exists():
                yield f"{file.relative_to(root)}: {target} does not exist"
            elif anchor and anchor not in anchors(target):
                yield f"{file.relative_to(root)}: {target} has no heading for #{anchor}"


def check_manual(docs: Path) -> Iterator[str]:
    pages = {page for page in docs.rglob("*.md") if not page.is_relative_to(docs / "internals")}
    reference = {page for page in pages if page.is_relative_to(docs / "reference")}
    guides = pages - reference
    contents = docs / "README.md"
    for page in sorted(pages - {contents} - {target for target, _ in links(contents)}):
        yield f"docs/README.md does not list {page.relative_to(docs)}"
    for page in sorted(guides):
        words = len(page.read_text().split())
        if words > GUIDE_WORDS_MAX:
            yield f"{page}: {words} words, at most {GUIDE_WORDS_MAX}"


def check_alerts(rules: Path) -> Iterator[str]:
    for rule in rules.read_text().split("- alert: ")[1:]:
        if "what_to_do:" not in rule:
            yield f"{rules.name}: {rule.split()[0]} has no what_to_do"


def check(root: Path) -> list[str]:
    return [*check_links(root), *check_manual(root / "docs"), *check_alerts(root / "docs/alerts.yml")]


def self_test() -> Iterator[str]:
    good = {"docs/README.md": "[a](build/a.md#one-two) [r](reference/r.md)", "docs/build/a.md": "# One, `two`",
            "docs/reference/r.md": "word " * (GUIDE_WORDS_MAX + 1), "docs/alerts.yml": ""}
    for path, text, expected in (
            ("apps/a.cpp", "// See docs/build/a.md.", ""),
            ("apps/a.cpp", '"See /usr/share/doc/cairn/"\n  "a.md"', "does not exist"),
            ("README.md", "[b](b.md)", "does not exist"),
            ("docs/build/a.md", "```sh\n# One two\n```", "no heading"),
            ("docs/build/b.md", "", "does not list"),
            ("docs/build/a.md", "word " * (GUIDE_WORDS_MAX + 1), "a.md: 1001 words"),
            ("docs/alerts.yml", "- alert: A", "no what_to_do")):
        with tempfile.TemporaryDirectory() as folder:
            for name, content in {**good, path: text}.items():
                Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
                Path(folder, name).write_text(content)
            found = "\n".join(check(Path(folder).resolve()))
        if expected not in found or (found and not expected):
            yield f"{path}: expected '{expected}', found '{found}'"


def main() -> int:
    argument = sys.argv[1] if sys.argv[1:] else str(Path(__file__).resolve().parents[1])
    if argument != "--self-test" and not Path(argument, "docs").is_dir():
        sys.exit(__doc__)
    problems = list(self_test()) if argument == "--self-test" else check(Path(argument).resolve())
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
