"""The page of error codes, from the switches that give each `errc` its status, and the codes of HTTP alone."""

import re
from collections.abc import Iterator
from pathlib import Path

from error_meanings import MEANINGS
from markup import table


def switch(source: Path, function: str) -> dict[str, str]:
    """What the function returns for each case."""
    body = source.read_text().split(f" {function}(errc code) {{")[1].split("\n}")[0]
    return {name: result for cases, result in re.findall(r"(?s)(.*?)return (?:\w+::)?(\w+);", body)
            for name in re.findall(r"case (?:errc::)?(\w+):", cases)}


def page(root: Path) -> Iterator[str]:
    http = switch(root / "net/http/problem.cpp", "status_of")
    grpc = switch(root / "net/grpc/wire.cpp", "code_of")
    rows = {name.replace("_", "-"): (http[name], grpc[name].upper()) for name in http.keys() - {"none"}}
    for source in sorted((root / "net").rglob("*.cpp")):
        for status, code in re.findall(r'make_problem\(\s*(\d+),\s*"([a-z-]+)"', source.read_text()):
            rows.setdefault(code, (status, ""))
    rows["wrong-port"] = ("400", "")  # the ports that are not for HTTP send it
    assert rows.keys() == MEANINGS.keys(), f"update error_meanings.py: {sorted(rows.keys() ^ MEANINGS.keys())}"
    yield "# Error codes"
    yield ("An HTTP error is a [problem document](routes.md#problem-object), with a `code` for programs and a `detail` "
           "for people.\nOver gRPC, the code is in the trailer `cairn-code`; those without a gRPC status occur only "
           "over HTTP. A failed write also has an\n[`outcome`](../build/write.md#retry-safely).")
    yield table(("code", "HTTP", "gRPC", "meaning, and what to do"),
                ((f"`{code}`", *row, MEANINGS[code]) for code, row in sorted(rows.items())))
