"""The pages of commands and flags, from the programs' --help."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

# An option with its description, which may continue on further lines.
OPTION = re.compile(r"(?m)^  (?:-\w,)?(--[\w-]+).*\n(?: {20,}.*\n)*")
COMMON_OPTION = re.compile(r"(?m)^  (-h,--help .*|-j,--json +The same as -o json)\n")
DESCRIPTION_COLUMN = 30
# An option up to its description, if ` [default] ` follows its type. The groups are before, in and after the brackets.
BRACKETED_DEFAULT = re.compile(
    r"(?m)^(  \S+ [^\s\[]\S*(?: - \S+)*) \[(.+?)\] ( (?:\(Env:|Needs:|Excludes:).*)?\s*")
REPEATED_WORDS_MIN = 12  # a link would be no shorter than less text


def link(command: str) -> str:
    return f"[{command.partition(' ')[2] or command}](#{command.replace(' ', '-')})"


def in_one_layout(text: str) -> str:
    """Debian 13's CLI11 prints `UINT [1]` for Debian 12's `UINT=1`. Both must give the same pages."""
    def rewrite(found: re.Match[str]) -> str:
        name = f"{found[1]}={found[2]}{found[3] or ''}"
        fits = len(name) < DESCRIPTION_COLUMN
        return name.ljust(DESCRIPTION_COLUMN) if fits else name + "\n" + " " * DESCRIPTION_COLUMN
    return BRACKETED_DEFAULT.sub(rewrite, text)


def without_repeats(text: str, command: str, shown: dict[str, str]) -> tuple[str, str]:
    """Removes the options and notes that an earlier command has shown. Returns the rest, and links to those commands.

    `shown` has the first command of each option and note. Those of `command` are added.
    """
    options: dict[str, list[re.Match[str]]] = {}
    for option in OPTION.finditer(text):
        if (first := shown.setdefault(option[0], command)) != command and option[1] != "--output":
            options.setdefault(first, []).append(option)
    links = []
    for first, same in options.items():
        if sum(len(option[0].split()) for option in same) >= REPEATED_WORDS_MIN:
            for option in same:
                text = text.replace(option[0], "")
            links.append(f"Also takes {', '.join(f'`{option[1]}`' for option in same)}, like {link(first)}.")
    for note in text.strip().split("\n\n")[1:]:
        is_note = note.startswith("Example") or "\n  " not in note
        is_long = len(note.split()) >= REPEATED_WORDS_MIN
        if is_note and is_long and (first := shown.setdefault(note, command)) != command:
            text = text.replace("\n\n" + note, "")
            links.append(f"See also {link(first)}.")
    return re.sub(r"\nOptions:\n(?=\n|\Z)", "", text), " ".join(dict.fromkeys(links))


def section(programs: Path, shown: dict[str, str], program: str, *words: str) -> Iterator[str]:
    """The help of a command, and of all commands below it."""
    text = subprocess.check_output([program, *words, "--help"], executable=programs / program, text=True,
                                   env={"LC_ALL": "C"})
    text = in_one_layout(text)
    # CLI11 lists these by their addresses in memory.
    text = re.sub(r"(Excludes:|Needs:)((?: --[\w-]+| [A-Z]+\b)+)",
                  lambda found: " ".join([found[1], *sorted(found[2].split())]), text)
    names = [name for body in re.findall(r"(?ms)^Subcommands:\n(.*?)(?:\n\n|\Z)", text)
             for name in re.findall(r"(?m)^  ([a-z][\w-]*)", body)]
    yield f"{'###' if words[1:] else '##'} {' '.join([program, *words])}"
    yield ", ".join(f"[{name}](#{'-'.join([program, *words, name])})" for name in names)
    text = re.sub(r"(?m) +$", "", text).strip() + "\n"
    if words:
        # The links above list the subcommands, and each one's section begins with its summary.
        text = re.sub(r"\nSubcommands:\n(.+\n)+", "", COMMON_OPTION.sub("", text))
        text = re.sub(r"(TEXT:\{(\w+),json\}=\w+)\s+\2 or json\n", r"\1\n", text)
    text, links = without_repeats(text, " ".join([program, *words]), shown)
    yield f"```text\n{text.strip()}\n```"
    yield links
    for name in names:
        yield from section(programs, shown, program, *words, name)


def commands(programs: Path) -> Iterator[str]:
    yield "# Commands"
    yield "The help of `cairn`. `source <(cairn completion bash)` completes the commands."
    yield "Every command takes `-h,--help`. Where `-o,--output` offers `json`, `-j` and `--json` are short for that."
    yield from section(programs, {}, "cairn")


def flags(programs: Path) -> Iterator[str]:
    yield "# Flags of a node"
    shown: dict[str, str] = {}
    yield from section(programs, shown, "cairnd")
    for command in ("recover", "accept-loss"):
        yield from section(programs, shown, "cairnd", command)
