"""The pages of commands and flags, from the programs' --help."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path


def section(programs: Path, program: str, *words: str) -> Iterator[str]:
    """The help of a command, and of all commands below it."""
    text = subprocess.check_output([program, *words, "--help"], executable=programs / program, text=True,
                                   env={"LC_ALL": "C"})
    # CLI11 lists these by their addresses in memory.
    text = re.sub(r"(Excludes:|Needs:)((?: --[\w-]+| [A-Z]+\b)+)",
                  lambda found: " ".join([found[1], *sorted(found[2].split())]), text)
    names = [name for body in re.findall(r"(?ms)^Subcommands:\n(.*?)(?:\n\n|\Z)", text)
             for name in re.findall(r"(?m)^  ([a-z][\w-]*)", body)]
    yield f"{'###' if words[1:] else '##'} {' '.join([program, *words])}"
    yield ", ".join(f"[{name}](#{'-'.join([program, *words, name])})" for name in names)
    yield "```text\n" + re.sub(r"(?m) +$", "", text).strip() + "\n```"
    for name in names:
        yield from section(programs, program, *words, name)


def commands(programs: Path) -> Iterator[str]:
    yield "# Commands"
    yield "The help of `cairn`. `source <(cairn completion bash)` completes the commands."
    yield from section(programs, "cairn")


def flags(programs: Path) -> Iterator[str]:
    yield "# Flags of a node"
    yield from section(programs, "cairnd")
    for command in ("recover", "accept-loss"):
        yield from section(programs, "cairnd", command)
