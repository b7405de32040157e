"""The part `limits` of run.py: what the machine can do without Cairn, and Cairn's share of it in the same rounds."""

import functools
import itertools
import os
import socket
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

from compare import clusters, report

Row = dict[str, Any]
MIB = 1 << 20
FILL_BYTES = 256 * 1024  # the size of the writes that fill a spare segment
SIZES = (100, 16384)
BATCHES = ((1000, 256), (4096, 256), (64, 16384))  # records and their size; the last two make 1 MiB
CONNECTIONS = (1, 16, 256)
WRITERS = 3


def per_second(action: Callable[[], object], seconds: float) -> float:
    begun, count = time.monotonic(), 0
    while count == 0 or time.monotonic() - begun < seconds:
        action()
        count += 1
    return count / (time.monotonic() - begun)


def syncs_per_second(path: Path, size: int, seconds: float) -> float:
    """Writes as the log does: one piece after the other into a file that is already allocated, each with a sync."""
    piece = os.urandom(size)
    positions = itertools.cycle(range(0, path.stat().st_size - size + 1, size))
    with open(path, "r+b", buffering=0) as file:
        def write() -> None:
            os.pwrite(file.fileno(), piece, next(positions))
            os.fdatasync(file.fileno())
        return per_second(write, seconds)


def echo(port: int) -> None:
    with socket.create_connection((clusters.HOST, port)) as link:
        while data := link.recv(4096):
            link.sendall(data)


def round_trips_per_second(pool: ProcessPoolExecutor, seconds: float) -> float:
    with socket.create_server((clusters.HOST, 0)) as listener:
        listener.settimeout(clusters.START_DEADLINE_S)
        other = pool.submit(echo, listener.getsockname()[1])
        with listener.accept()[0] as link:
            rate = per_second(lambda: (link.send(bytes(100)), link.recv(4096)), seconds)
            link.shutdown(socket.SHUT_WR)
            other.result()
    return rate


def zero_filled(path: Path, size: int) -> Path:
    with open(path, "wb", buffering=0) as file:
        for _ in range(size // FILL_BYTES):
            file.write(bytes(FILL_BYTES))
        os.fsync(file.fileno())
    return path


def one_round(run: Any, bare: Any, pool: ProcessPoolExecutor, files: list[Path]) -> dict[str, Row]:
    """Returns each limit as {"value"}, and each of Cairn's figures with its "share" too."""
    cairn, seconds = run.clusters["cairn"], run.options.seconds / 2
    rows: dict[str, Row] = {}

    def note(what: str, value: float, limit: float = 0) -> float:
        rows[what] = {"value": value, **({"share": value / limit} if limit else {})}
        return value

    def syncs(size: int, writers: int) -> float:
        return sum(pool.map(functools.partial(syncs_per_second, size=size, seconds=seconds), files[:writers]))

    trip_us = note("loopback round trip, us", 1e6 / round_trips_per_second(pool, seconds))
    for size in SIZES:
        text = report.size_text(size)
        alone_us = note(f"sync of {text}, one writer, us", 1e6 / syncs(size, 1))
        sync_us = note(f"sync of {text}, three writers, us", 1e6 * WRITERS / syncs(size, WRITERS))
        for connections in CONNECTIONS if size == SIZES[0] else (1,):
            case = f"{text}, {connections} connection{'s' if connections > 1 else ''}"
            limit = note(f"bare server, {case}, requests/s", run.load(bare, "append", connections, bytes=size)["per_s"])
            rate = run.load(cairn, "append", connections, bytes=size)["per_s"]
            if connections > 1:
                note(f"Cairn, {case}, appends/s; of the bare server", rate, limit)
                continue
            note(f"Cairn, {case}, appends/s; of one writer's syncs", rate, 1e6 / alone_us)
            note(f"Cairn, {case}, appends/s; of bare request + round trip + sync of three", rate,
                 1e6 / (1e6 / limit + trip_us + sync_us))
    disk = note("disk, three writers that sync each MiB, MB/s in all", syncs(MIB, WRITERS) * MIB / 1e6)
    for count, size in BATCHES:
        connections, more = run.batch_arguments(cairn, size)
        more["records-a-request"] = count
        rate = run.load(cairn, more.pop("work"), connections, bytes=size, **more)["per_s"]
        note(f"Cairn, batches of {count:,} x {report.size_text(size)}, MB/s on all nodes; of the disk",
             rate * size * cairn.count / 1e6, disk)
    return rows


def measure(run: Any) -> None:
    if "cairn" not in run.peers:
        return
    run.stop_all()
    run.start("cairn")
    with tempfile.TemporaryDirectory(dir=run.work) as folder, ProcessPoolExecutor(WRITERS) as pool:
        bare = run.clusters["bare"] = clusters.Bare(run.options.bin / "bare_server", 1, Path(folder) / "bare")
        bare.start()
        size = MIB if run.options.smoke else 64 * MIB  # a segment
        files = [zero_filled(Path(folder) / str(number), size) for number in range(WRITERS)]
        run.progress("the machine's limits")
        rounds = [one_round(run, bare, pool, files) for _ in range(run.options.rounds)]
        run.stop_all()
    for what in rounds[0]:
        run.add_rows("limits", what, {"cairn": [one[what] for one in rounds]})


def tables(rows: list[Row], _peers: list[str]) -> list[str]:
    lines = [[row["what"], f"{row['value']:,.0f}",
              report.spread([one["share"] for one in row["rounds"]]) if "share" in row else ""]
             for row in rows if row["part"] == "limits"]
    return [report.table("The machine's limits", ["", "median", "share of the limit"], lines)] if lines else []
