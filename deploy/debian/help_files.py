#!/usr/bin/env python3
"""usage: help_files.py BIN_DIR SHARE_DIR

Writes shell completion, and a man page for each command from its --help.
"""

import gzip
import re
import subprocess
import sys
from pathlib import Path

COMPLETION = {"bash": "bash-completion/completions/cairn", "zsh": "zsh/vendor-completions/_cairn",
              "fish": "fish/vendor_completions.d/cairn.fish"}
LISTS = ("Positionals:", "Subcommands:")  # and every section that starts with a flag


def output(program, *words):
    return subprocess.run([Path(sys.argv[1], program), *words], stdout=subprocess.PIPE, text=True, check=True,
                          env={}).stdout


def write(name, data):
    path = Path(sys.argv[2], name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)


def roff(text):
    for plain, escaped in (("\\", r"\e"), ("-", r"\-"), ("'", r"\(aq"), ("~", r"\(ti")):
        text = text.replace(plain, escaped)
    return re.sub(r"(?m)^\.", r"\\&.", text)


def items(body):
    """(name, description) for each item of a list, or (heading, None). CLI11 starts descriptions in column 30."""
    for item in re.split(r"\n(?=  \S|\S.*:$)", body, flags=re.MULTILINE):
        if re.fullmatch(r"\S.*:", item):
            yield item[:-1], None
            continue
        first, _, rest = item.partition("\n")
        if re.fullmatch(r".{28}  \S.*|.{29} [A-Za-z'][a-z ].*", first) or not rest:
            first, rest = first[:30], first[30:] + " " + rest
        yield first.strip(), " ".join(rest.split())


def prose(paragraph):
    """Tables and examples keep their lines."""
    return f".PP\n.nf\n{roff(paragraph)}\n.fi" if "  " in paragraph else f".PP\n{roff(paragraph)}"


def write_pages(words, version):
    name = "-".join(words)
    about, usage, rest = re.split(r"(?m)^Usage: (.*)$", output(*words, "--help"), maxsplit=1)
    summary, _, more = about.removeprefix(name + ": ").partition("\n")
    page = [f'.TH {name.upper()} 1 "" "Cairn {version}"', ".nh", ".ad l", ".SH NAME", roff(f"{name} - {summary}"),
            ".SH SYNOPSIS", roff(usage)]
    description, sections, related = [], [], [program for program in ("cairn", "cairnd") if program != name]
    for paragraph in filter(None, re.split(r"\n\n+", f"{more}\n\n{rest}".strip())):
        title, _, body = paragraph.partition("\n")
        if not re.fullmatch(r"\w+( \w+)?:", title):
            description.append(prose(paragraph))
            continue
        sections.append(f".SH {title[:-1].upper()}")
        if title not in LISTS and not body.startswith("  -"):
            sections.append(prose(body))
            continue
        for item, text in items(body):
            if text is None:
                sections.append(f".SS {roff(item)}")
                continue
            sections += [".TP", rf"\fB{roff(item)}\fR", roff(text)]
            if title == "Subcommands:":
                related.append(write_pages([*words, item], version))
    page += [".SH DESCRIPTION", *description] if description else []
    page += [*sections, ".SH SEE ALSO", roff("".join(f"{one}(1), " for one in related) + "/usr/share/doc/cairn\n")]
    write(f"man/man1/{name}.1.gz", gzip.compress("\n".join(page).encode(), mtime=0))
    return name


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    for words in (["cairn"], ["cairnd"], ["cairnd", "recover"], ["cairnd", "accept-loss"]):
        write_pages(words, output("cairnd", "--version").split()[1])
    for shell, name in COMPLETION.items():
        write(name, output("cairn", "completion", shell).encode())


if __name__ == "__main__":
    main()
