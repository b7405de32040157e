"""Reads the manual, for the tests that run its commands. A page is named like `operate/deploy`."""

import re
import shlex
import textwrap
from typing import NamedTuple

from .case import REPOSITORY

DOCS = REPOSITORY / "docs"


class Block(NamedTuple):
    heading: str
    language: str
    text: str
    start: int  # where it is in the page, which tells equal blocks apart
    output: str  # the `text` block that follows it directly, if any
    is_check: bool  # its numbered step, or else its heading, begins with "Check"


def all_blocks(page):
    heading = step = ""
    parts = (r"^#+ (?P<title>[^\n]*)|^\d+\. (?P<step>\S+)|^ *```(?P<language>\w*)\n(?P<code>.*?)^ *```$"
             r"(?=\n\n *```text\n(?P<output>.*?)^ *```$|)")
    for part in re.finditer(parts, (DOCS / f"{page}.md").read_text(), re.S | re.M):
        if part["code"]:
            yield Block(heading, part["language"], textwrap.dedent(part["code"]), part.start(), part["output"] or "",
                        (step or heading).startswith("Check"))
        else:
            heading, step = part["title"] or heading, part["step"]


def script_of(block):
    """The shell commands that do what a block says, or None if it is only there to be read.

    Settings are applied if their first line says where they go: `# /etc/cairn/cairn.toml on 10.0.0.1, 10.0.0.2`.
    """
    if block.language == "sh":
        return block.text
    settings = re.fullmatch(r"# (/etc/cairn/\S+) on ([\d., ]+)\n(.*)", block.text, re.S)
    if not settings:
        return None
    file, hosts, lines = settings.groups()
    keys = "|".join(re.findall(r"^\w+", lines, re.M))
    edit = shlex.quote(f"sed -Ei '/^({keys}) *=/d' {file} && cat >> {file}")
    return "".join(f"printf %s {shlex.quote(lines)} | ssh {host} {edit}\n" for host in hosts.split(", "))


def blocks(page, heading=None, language="sh"):
    found = [one.text for one in all_blocks(page) if one.language == language and heading in (None, one.heading)]
    assert found, f"{page} has no {language} block under {heading}"
    return found


def steps(console):
    """Each command of a `console` block, with the output that the page shows."""
    return [step.split("\n", 1) for step in re.split(r"^\$ ", console, flags=re.M)[1:]]


def is_shown(printed, shown):
    """`...` matches anything. White space and the numbers of actors may differ."""
    def plain(text):
        return re.sub(r"#\d+", "#", "".join(text.split()))
    first, *rest = (re.escape(plain(part)) for part in shown.split("..."))
    # Without atomic groups, a mismatch would take exponential time.
    pattern = first + "".join(f"(?>.*?{part})" for part in rest[:-1]) + (f".*{rest[-1]}" if rest else "")
    return re.fullmatch(pattern, plain(printed)) is not None


def check_output(printed, shown):
    assert is_shown(printed, shown), f"the page shows\n{shown}\nbut the command printed\n{printed}"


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
