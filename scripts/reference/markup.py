"""Markdown for the generated pages."""

from collections.abc import Iterable


def table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    """Empty if there are no rows."""
    def line(cells: Iterable[str]) -> str:
        return "| " + " | ".join(" ".join(cell.split()).replace("|", r"\|") for cell in cells) + " |"
    lines = [line(row) for row in rows]
    return "\n".join([line(head), "|" + "".join("---|" for _ in head), *lines]) if lines else ""
