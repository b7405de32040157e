"""docs/operations.md, for the tests that run its commands."""

import re

from .case import REPOSITORY

PAGE = (REPOSITORY / "docs/operations.md").read_text()
SECTIONS = dict(part.split("\n", 1) for part in PAGE.split("\n## ")[1:])


def blocks(title):
    return re.findall(r"```sh\n(.*?)```", SECTIONS[title], re.S)


def ten_commands():
    return re.findall(r"^[a-z].*(?:\n  .*)*", blocks("A cluster in ten commands")[0], re.M)


def commands_in_tables():
    tables = SECTIONS["Alerts"] + SECTIONS["Messages from doctor and explain"]
    return list(dict.fromkeys(re.findall(r"`((?:cairn|ssh) [^`]+)`", tables)))
