"""Compares rates in interleaved rounds, so that a slow moment of the machine affects all cases alike."""

import statistics
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path


def show(what: str, value: str) -> None:
    print(f"{what:<62}{value}", flush=True)


def cache_files(folder: Path) -> None:
    """Some kernels drop idle pages within a minute. That would slow down only the case that was filled first."""
    for path in folder.rglob("*"):
        if not path.is_file():
            continue
        with suppress(FileNotFoundError), path.open("rb") as file:
            while file.read(1 << 20):
                pass


def measure(cases: Mapping[str, Callable[[], float]], rounds: int) -> dict[str, list[float]]:
    results = [{name: case() for name, case in cases.items()} for _ in range(rounds)]
    return {name: [one[name] for one in results] for name in cases}


def ratio(rates: list[float], base: list[float]) -> str:
    """The median and the range of the ratios within each round."""
    ratios = [rate / other for rate, other in zip(rates, base, strict=True)]
    return f"ratio {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"


def compare(cases: Mapping[str, Callable[[], float]], rounds: int) -> None:
    """Shows the median rate of each case, and its ratio to the first case."""
    results = measure(cases, rounds)
    for name, rates in results.items():
        show(name, f"{statistics.median(rates):9,.0f}/s  {ratio(rates, next(iter(results.values())))}")
