"""A network namespace for each node, all on one bridge, and faults between them.

The machine's own network is not changed. Clients are on the bridge, so partitions do not affect them. Without root,
`ip` and `iptables`, the test is skipped with a message.
"""

import contextlib
import ctypes
import itertools
import os
import shutil
import subprocess
import unittest

from ..case import helper_path

CLONE_NEWNET = 0x40000000
QUEUE = 7
COPY_MARK = "7777"
numbers = itertools.count(1)


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError(f"{' '.join(command)}: {(done.stderr or done.stdout).strip()}")


class Network:
    """Hosts 1 to N have the addresses 10.77.0.1 to 10.77.0.N. The clients have 10.77.0.254."""

    def __init__(self, size):
        self.size = size
        self.name = f"cairn{os.getpid()}x{next(numbers)}"
        self.delays = {}

    def address(self, number):
        return f"10.77.0.{number}"

    def space(self, number):
        return f"{self.name}-{number}"

    def prefix(self, number):
        """The prefix that runs a command on a host."""
        return ["nsenter", f"--net=/run/netns/{self.space(number)}", "--"]

    def __enter__(self):
        if os.geteuid() != 0:
            raise unittest.SkipTest("network namespaces need root")
        missing = [program for program in ("ip", "iptables", "nsenter") if not shutil.which(program)]
        if missing:
            raise unittest.SkipTest(f"no {', '.join(missing)} here (packages iproute2, iptables, util-linux)")
        try:
            self._build()
        except OSError as error:
            self._remove()
            raise unittest.SkipTest(f"network namespaces are not possible here: {error}") from None
        self._old = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self._enter(f"/run/netns/{self.space('sw')}")  # new threads and processes inherit it
        return self

    def __exit__(self, *_):
        for process in self.delays.values():
            process.kill()
            process.wait()
        self.delays.clear()
        set_namespace(self._old)
        os.close(self._old)
        self._remove()

    def _enter(self, path):
        descriptor = os.open(path, os.O_RDONLY)
        try:
            set_namespace(descriptor)
        finally:
            os.close(descriptor)

    def _build(self):
        switch = self.space("sw")
        run("ip", "netns", "add", switch)
        run("ip", "-n", switch, "link", "set", "lo", "up")
        run("ip", "-n", switch, "link", "add", "br0", "type", "bridge")
        run("ip", "-n", switch, "addr", "add", "10.77.0.254/24", "dev", "br0")
        run("ip", "-n", switch, "link", "set", "br0", "up")
        for number in range(1, self.size + 1):
            host = self.space(number)
            run("ip", "netns", "add", host)
            run("ip", "-n", host, "link", "add", "eth0", "type", "veth", "peer", "name", f"p{number}", "netns", switch)
            run("ip", "-n", switch, "link", "set", f"p{number}", "master", "br0", "up")
            run("ip", "-n", host, "link", "set", "lo", "up")
            run("ip", "-n", host, "addr", "add", f"{self.address(number)}/24", "dev", "eth0")
            run("ip", "-n", host, "link", "set", "eth0", "up")
            run(*self.prefix(number), "iptables", "-A", "INPUT", "-j", "ACCEPT")

    def _remove(self):
        for number in ["sw", *range(1, self.size + 1)]:
            subprocess.run(["ip", "netns", "del", self.space(number)], check=False, capture_output=True)

    # --- faults ------------------------------------------------------------------------------------------------

    def deafen(self, number, to):
        """Drops packets from host `to` to host `number`, in this direction only."""
        run(*self.prefix(number), "iptables", "-I", "INPUT", "-s", self.address(to), "-j", "DROP")

    def lose_large(self, number, least_bytes=600):
        """Drops large packets from host `number` to the other hosts. Small ones arrive."""
        for other in range(1, self.size + 1):
            if other != number:
                run(*self.prefix(other), "iptables", "-I", "INPUT", "-s", self.address(number),
                    "-m", "length", "--length", f"{least_bytes}:65535", "-j", "DROP")

    def cut(self, one, other):
        self.deafen(one, other)
        self.deafen(other, one)

    def isolate(self, number):
        for other in range(1, self.size + 1):
            if other != number:
                self.cut(number, other)

    def split(self, *groups):
        """Hosts of different groups do not reach each other."""
        for one, other in itertools.combinations(groups, 2):
            for pair in itertools.product(one, other):
                self.cut(*pair)

    def ring(self):
        """Each host reaches only its two neighbours. Three hosts form a chain instead of a ring."""
        for one, other in itertools.combinations(range(1, self.size + 1), 2):
            neighbours = other - one == 1 or (self.size > 3 and other - one == self.size - 1)
            if not neighbours:
                self.cut(one, other)

    def delay(self, number, delay_ms, jitter_ms=0, loss_pct=0, duplicates_pct=0, seed=1):
        """Delays, drops and duplicates the packets that host `number` receives from other hosts."""
        program = helper_path("nfqdelay")
        process = subprocess.Popen(
            [*self.prefix(number), program, str(QUEUE), str(delay_ms), str(jitter_ms), str(loss_pct),
             str(duplicates_pct), str(seed)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        if process.stdout.readline() != "ready\n":
            process.kill()
            raise unittest.SkipTest(f"no netfilter queue here: {process.stderr.read().strip()}")
        self.delays[number] = process
        for other in range(1, self.size + 1):
            if other != number:
                run(*self.prefix(number), "iptables", "-I", "INPUT", "-s", self.address(other), "-j", "NFQUEUE",
                    "--queue-num", str(QUEUE))
        run(*self.prefix(number), "iptables", "-I", "INPUT", "-m", "mark", "--mark", COPY_MARK, "-j", "ACCEPT")

    def heal(self):
        for number in range(1, self.size + 1):
            run(*self.prefix(number), "iptables", "-F", "INPUT")
        for process in self.delays.values():
            process.kill()
            process.wait()
            process.stdout.close()
            process.stderr.close()
        self.delays.clear()


def set_namespace(descriptor):
    """Sets the network namespace of this thread, and of the threads and processes that it starts later."""
    if ctypes.CDLL(None, use_errno=True).setns(descriptor, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")


@contextlib.contextmanager
def faulty(network):
    """Removes all faults at the end of the block."""
    try:
        yield network
    finally:
        network.heal()
