"""Measures what a node holds, and finds the figures that keep growing while its live data stays the same."""

import io
import statistics
import struct
from collections import Counter

from .case import helper_path, preloading
from .kafka.batch import read_varint
from .streams import disk_bytes

# The tables of a checkpoint: see docs/internals/formats/streams.md. Subkinds without a name here go by their number.
KINDS = ("log", "identities", "streams", "cursors", "keys", "producers", "held names")
SUBKINDS = {1: "key owners", 2: "fences", 3: "producer owners", 7: "stream owners", 8: "cursor owners",
            10: "subscriptions", 11: "ranges", 14: "topics", 15: "groups", 16: "commits", 17: "history", 18: "packs",
            19: "trash", 22: "compaction", 24: "transactions", 27: "aborted ranges", 28: "producer times",
            30: "recent producers", 31: "journal", 35: "removals", 39: "tokens"}
BLOCK_HEAD = struct.Struct("<IQ")
# These grow up to a limit that a run does not reach: see docs/internals/state.md.
BOUNDED = {"producers": "up to 65,536", "producer owners": "up to 65,536", "fences": "up to 2 million",
           "journal": "up to 16 MiB", "checkpoint": "with its tables", "allocator": "judged as anonymous bytes"}
PRODUCER_BYTES = 256 + 160  # with one receipt: see docs/internals/memory.md


def heap_environment(file):
    return {**preloading(helper_path("heap_shim.so")), "CAIRN_HEAP_FILE": str(file)}


def process_figures(node):
    """The node must run with heap_environment()."""
    with open(node.env["CAIRN_HEAP_FILE"], "rb") as file:
        used, free, mapped = struct.unpack("=QQQ", file.read())
    return {"process: resident bytes": node.rss_bytes(),
            "process: anonymous bytes": int(node.status_field("RssAnon").split()[0]) * 1024,
            "process: used heap bytes": used, "allocator: free bytes": free, "allocator: mapped bytes": mapped,
            "process: descriptors": len(node.descriptors()), "process: threads": node.threads()}


def state_files(directory):
    """The contents of the checkpoint's files, newest first. None if there is none, or if it has just been replaced."""
    try:
        manifest = next(directory.rglob("manifest"))
        source = io.BytesIO(manifest.read_bytes()[BLOCK_HEAD.size:])
        _, _, count = (read_varint(source) for _ in range(3))
        numbers = [read_varint(source) for _ in range(3 * count)][::3]
        files = {int(file.stem): file for file in manifest.parent.glob("*.state")}
        return [files[number].read_bytes() for number in reversed(numbers)]
    except (FileNotFoundError, KeyError, StopIteration):
        return None


def rows_of(data):
    """Yields the key and the size of each row of a state file."""
    source = io.BytesIO(data)
    while head := source.read(BLOCK_HEAD.size):
        end = source.tell() + BLOCK_HEAD.unpack(head)[0]
        while source.tell() < end:
            yield read_varint(source), len(source.read(read_varint(source)))


def disk_figures(node):
    files = state_files(node.directory) or state_files(node.directory) or []
    sizes = {}
    for data in files:
        for key, size in rows_of(data):
            sizes.setdefault(key, size)
    found = Counter({"checkpoint: bytes": sum(map(len, files)), "disk: files": len(list(node.directory.rglob("*"))),
                     "disk: bytes without the checkpoint": disk_bytes(node.directory) - 2 * sum(map(len, files))})
    for key, size in sizes.items():
        kind, subkind = key % 8, key // 8 % 256
        table = KINDS[kind] if kind < len(KINDS) else SUBKINDS.get(subkind, f"subkind {subkind}")
        if size:  # an empty row is a deleted one
            found.update({f"{table}: rows": 1, f"{table}: bytes": size})
    return dict(found)


def growth(samples):
    """Yields (figure, before, after, leaks) for each figure whose median rose from the third quarter to the fourth.

    Many figures rise and fall with the upkeep. So a figure leaks only if its median in the fourth quarter is well above
    its peak in the second and third. The memory of producers and of the journal does not count.
    """
    quarter = len(samples) // 4
    for name in sorted(samples[-1]) if quarter else ():
        values = [sample.get(name, 0) for sample in samples]
        before, after = statistics.median(values[-2 * quarter:-quarter]), statistics.median(values[-quarter:])
        if after > before * 1.02:
            if name.startswith("process:") and "bytes" in name:
                values = [one[name] - one.get("producers: rows", 0) * PRODUCER_BYTES - one.get("journal: bytes", 0)
                          for one in samples]
            limit = max(values[-3 * quarter:-quarter]) * 1.1 + (4096 if "bytes" in name else 4)
            yield name, before, after, not bound_of(name) and statistics.median(values[-quarter:]) > limit


def bound_of(figure):
    return BOUNDED.get(figure.split(":")[0], "")
