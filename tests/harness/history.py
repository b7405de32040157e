"""Records the requests and responses on one stream, and checks that a correct stream could have given them.

Every value is sent only once. All clients use one clock. The simulator's checker decides whether the history is
linearizable (apps/sim/model/history_checker.hpp). This file adds the rules for conditions and connections.
"""

import collections
import itertools
import subprocess
import threading
import time
from dataclasses import dataclass, field

from .case import bin_dir

OK, REJECTED, UNKNOWN = "ok", "rejected", "unknown"
FOREVER = 1 << 63


@dataclass(slots=True)
class Append:
    values: list
    inv: int
    resp: int = FOREVER
    outcome: str = UNKNOWN
    base: int = None
    expected: int = None  # of a conditional append
    next_offset: int = None  # from a 412 response


@dataclass(slots=True)
class Read:
    inv: int
    resp: int
    start: int
    values: list
    end: int = None  # of the stream, if the node stated it
    exact: bool = False  # linearizable; otherwise the node may have been behind
    session: object = 0


@dataclass
class History:
    appends: list = field(default_factory=list)
    reads: list = field(default_factory=list)
    lock: threading.Lock = field(default_factory=threading.Lock)
    common: dict = field(default_factory=dict)  # one copy of each value in memory, not one for each read

    def begin_append(self, values, expected=None):
        """Call it before sending: an append without a response is unknown."""
        append = Append(list(values), now(), expected=expected)
        with self.lock:
            self.appends.append(append)
            for value in append.values:
                self.common[value] = value
        return append

    def add_read(self, read):
        with self.lock:
            read.values = [self.common.get(value, value) for value in read.values]
            self.reads.append(read)

    def count(self, outcome):
        with self.lock:
            return sum(append.outcome == outcome for append in self.appends)


def now():
    return time.monotonic_ns()


def check(history, final, replicas=None):
    """Violations as (rule, sentence). `final`: all values at the end. `replicas`: the same for each node, by name."""
    return [*check_order(history, {"the-stream": final, **(replicas or {})}), *check_conditions(history, final),
            *check_sessions(history)][:50]


def check_order(history, finals):
    numbers = collections.defaultdict(map(str, itertools.count()).__next__)

    def line(values, *head):
        return " ".join([*map(str, head), *map(numbers.__getitem__, values), "\n"])
    lines = [line(a.values, a.outcome, a.inv, a.resp, a.base or 0) for a in history.appends]
    lines += [line(r.values, "exact" if r.exact else "plain", r.inv, r.resp, r.start, -1 if r.end is None else r.end,
                   "a-read") for r in history.reads]
    lines += [line(values, "final", FOREVER, FOREVER, 0, len(values), name) for name, values in finals.items()]
    found = subprocess.check_output([bin_dir() / "check_history"], input="".join(lines), text=True)
    return [tuple(text.split(": ", 1)) for text in found.splitlines()]


def check_conditions(history, final):
    offsets = {value: offset for offset, value in enumerate(final)}
    for append in history.appends:
        if append.expected is None:
            continue
        if offsets.get(append.values[0], append.expected) != append.expected:
            yield "condition ignored", f"{append} is at {offsets[append.values[0]]}"
        if append.next_offset == append.expected:
            yield "false 412", str(append)


def check_sessions(history):
    """A session is one connection to one node. The end that it sees never goes back."""
    ends = {}
    for read in sorted((read for read in history.reads if read.end is not None), key=lambda read: read.inv):
        if read.end < ends.get(read.session, 0):
            yield "shrunk", f"the end went back from {ends[read.session]} to {read.end} for one client"
        ends[read.session] = read.end
