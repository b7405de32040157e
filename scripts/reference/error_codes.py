"""The page of error codes, from the enum `errc` and the switches that give each code its status."""

import re
from collections.abc import Iterator
from pathlib import Path

from markup import table

# A value with the comment after it, or else the one above it.
VALUE = re.compile(r"(?:// (.*)\n)? +(\w+) =\s+[1-9]\d*,(?: +///< (.*))?")


def switch(source: Path, function: str) -> dict[str, str]:
    """What the function returns for each case."""
    body = source.read_text().split(f" {function}(errc code) {{")[1].split("\n}")[0]
    return {name: result for cases, result in re.findall(r"(?s)(.*?)return (?:\w+::)?(\w+);", body)
            for name in re.findall(r"case (?:errc::)?(\w+):", cases)}


def page(root: Path) -> Iterator[str]:
    http = switch(root / "net/http/problem.cpp", "status_of")
    grpc = switch(root / "net/grpc/wire.cpp", "code_of")
    rows = {name.replace("_", "-"): (http[name], grpc[name].upper(), after or above)
            for above, name, after in VALUE.findall((root / "storage/base/errc.hpp").read_text())}
    assert len(rows) == len(http.keys() - {"none"}), "errc.hpp has changed its form"
    for source in sorted((root / "net").rglob("*.cpp")):
        for status, code in re.findall(r'make_problem\(\s*(\d+),\s*"([a-z-]+)"', source.read_text()):
            rows.setdefault(code, (status, "", "only over HTTP; see `detail`"))
    yield "# Error codes"
    yield ("An HTTP error is a [problem document](routes.md#problem-object), with a `code` for programs and a `detail` "
           "for people.\nOver gRPC, the code is in the trailer `cairn-code`. A failed write also has an "
           "[`outcome`](../build/write.md#retry-safely).")
    yield table(("code", "HTTP", "gRPC", "meaning"), ((f"`{code}`", *row) for code, row in sorted(rows.items())))
