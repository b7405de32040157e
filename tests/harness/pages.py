"""Reads the manual, for the tests that run its commands. A page is named like `operate/deploy`."""

import re
from typing import NamedTuple

from .case import REPOSITORY

DOCS = REPOSITORY / "docs"


class Block(NamedTuple):
    heading: str
    language: str
    text: str


def all_blocks(page):
    heading = ""
    text = (DOCS / f"{page}.md").read_text()
    for title, language, code in re.findall(r"^#+ ([^\n]*)|^```(\w*)\n(.*?)^```$", text, re.S | re.M):
        heading = title or heading
        if code:
            yield Block(heading, language, code)


def blocks(page, heading=None, language="sh"):
    found = [one.text for one in all_blocks(page) if one.language == language and heading in (None, one.heading)]
    assert found, f"{page} has no {language} block under {heading}"
    return found


def steps(console):
    """Each command of a `console` block, with the output that the page shows."""
    return [step.split("\n", 1) for step in re.split(r"^\$ ", console, flags=re.M)[1:]]


def check_output(printed, shown):
    """`...` matches anything. White space and the numbers of actors may differ."""
    def plain(text):
        return re.sub(r"#\d+", "#", "".join(text.split()))
    pattern = ".*".join(map(re.escape, plain(shown).split("...")))
    assert re.fullmatch(pattern, plain(printed)), f"the page shows\n{shown}\nbut the command printed\n{printed}"


def ten_commands():
    commands = re.findall(r"^[a-z].*(?:\n  .*)*", blocks("operate/deploy")[0], re.M)
    assert len(commands) == 10, commands
    return commands


def commands_of_alerts():
    return re.findall(r"`(cairn [^`]+)`", (DOCS / "alerts.yml").read_text())


def documented_metrics():
    """{family: (type, labels)}"""
    rows = re.findall(r"^\| `(\w+)` \| (\w+) \|([^|]*)\|", (DOCS / "reference/metrics.md").read_text(), re.M)
    return {name: (kind, set(re.findall(r"\w+", labels.partition(":")[0]))) for name, kind, labels in rows}


def undocumented_metrics(scraped):
    """The families that the reference lacks, or shows with another type or other labels."""
    documented = documented_metrics()
    return {name for name, kind, sample in re.findall(r"^# TYPE (\w+) (\w+)\n(\w.*)", scraped, re.M)
            if documented.get(name) != (kind, set(re.findall(r'(\w+)="', sample)) - {"le"})}
