"""One cairnd process on one data directory."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from . import mounts
from .case import bin_dir, wait_until
from .http import Http, NotSent, Unknown

START_TIMEOUT_S = 60
STOP_TIMEOUT_S = 10  # promised: SIGTERM ends the node within 10 s
# For clusters whose leader must stay. On a busy machine, the default timeout may pass by accident.
STEADY_LEADER = ("--election-ms", "3000")


class Node:
    """Starts, stops and kills cairnd. The file `log` collects stdout and stderr of all its runs.

    Use as a context manager or call kill(), so that no process outlives its test.
    """

    def __init__(self, directory, node_id="n1", args=(), env=None, log=None, stderr=None, cairnd=None,
                 prefill="1MiB"):
        self.directory = Path(directory)
        self.node_id = node_id
        self.args = list(args)
        self.env = dict(env or {})
        self.log = Path(log) if log else self.directory.with_name(self.directory.name + ".log")
        self.stderr = stderr  # if set, this descriptor gets stderr instead of `log`
        self.cairnd = cairnd or bin_dir() / "cairnd"
        self.prefill = prefill  # None: the default of --prefill-bytes, with which a new node writes 134 MB
        self.http = "127.0.0.1:0"
        self.process = None
        self.ports = None
        self.lives = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Ends the node after a test. For coverage it tries SIGTERM first: a killed process saves no counters."""
        if os.environ.get("CAIRN_COVERAGE") and self.alive():
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(STOP_TIMEOUT_S)
        self.kill()

    def command(self):
        return [str(self.cairnd), "--node-id", self.node_id, "--data-dir", str(self.directory),
                "--http", self.http, "--grpc", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--bootstrap", *self.args]

    def environment(self):
        """The prefill is a variable, so that a test's flag overrides it. Tests of disks keep the default."""
        tests_disk = mounts.holds(self.directory) or "CAIRN_SHIM_CONTROL" in self.env
        small = {"CAIRN_PREFILL_BYTES": self.prefill} if self.prefill and not tests_disk else {}
        # No test waits five minutes for a bucket. Earlier releases would warn of the variable.
        quick = {"CAIRN_BUCKET_SETTLE_MS": "0"} if Path(self.cairnd) == bin_dir() / "cairnd" else {}
        both = {**clean_environment(), **small, **quick, **self.env}
        return {name: value for name, value in both.items() if value is not None}  # None asks for the default

    def spawn(self, command=None):
        """Starts the process and returns at once."""
        assert self.process is None or self.process.poll() is not None, "the node is already running"
        (self.directory / "ports.json").unlink(missing_ok=True)
        self.ports = None
        self.lives += 1
        with open(self.log, "ab") as log:
            log.write(f"--- life {self.lives}\n".encode())
            log.flush()
            self.life_begins = log.tell()
            self.process = subprocess.Popen(command or self.command(), stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log if self.stderr is None else self.stderr,
                                            env=self.environment())
        return self

    def start(self, timeout_s=START_TIMEOUT_S):
        """Starts the process and waits until it is ready."""
        self.spawn()
        self.wait_ready(timeout_s)
        return self

    def wait_listening(self, timeout_s=START_TIMEOUT_S):
        """Waits for ports.json."""
        def known():
            if self.process.poll() is not None:
                raise AssertionError(f"cairnd ended with {self.process.returncode}; it said:\n{self.output()}")
            try:
                self.ports = json.loads((self.directory / "ports.json").read_text())
            except (FileNotFoundError, json.JSONDecodeError):
                return False
            return True
        wait_until(known, timeout_s, lambda: f"{self.directory}/ports.json; the node said:\n{self.output()}")
        return self

    def wait_ready(self, timeout_s=START_TIMEOUT_S):
        self.wait_listening(timeout_s)

        def ready():
            if self.process.poll() is not None:
                raise AssertionError(f"cairnd ended with {self.process.returncode}; it said:\n{self.output()}")
            try:
                with self.client(timeout_s=5) as client:
                    return client.get("/readyz").status == 200
            except (NotSent, Unknown):
                return False
        wait_until(ready, timeout_s, lambda: f"/readyz; the node said:\n{self.output()}")

    @property
    def http_address(self):
        """(host, port) of the HTTP gateway."""
        return address_of(self.ports, "http")

    def keep_address(self):
        """Keeps the HTTP address across restarts, for clients that are given it only once."""
        self.http = "%s:%d" % self.http_address

    @property
    def url(self):
        return "http://%s:%d" % self.http_address

    def client(self, timeout_s=30):
        return Http(self.http_address, timeout_s)

    def metric(self, sample):
        """The value of a sample on /metrics, or None. To compare it, use wait_metric()."""
        with self.client() as client:
            return sample_value(client.get("/metrics").body.decode(), sample)

    def wait_metric(self, sample, wanted, timeout_s=120):
        """Waits until the sample has the value `wanted`, or one that the function `wanted` accepts, and returns it.

        A node may count something only after it has answered.
        """
        value = None

        def has_it():
            nonlocal value
            value = self.metric(sample)
            return value is not None and (wanted(value) if callable(wanted) else value == wanted)
        wait_until(has_it, timeout_s, lambda: f"{sample} is {value}, not {wanted}; the node said:\n{self.output()}")
        return value

    def wait_idle(self, timeout_s=120):
        """Waits until the node has applied all acknowledged writes, and has done the upkeep that they made due.

        Its files then stay as they are, until the next entry, or until an age or an interval passes. The node
        writes entries of its own too, for example its addresses after a start.
        """
        def has_applied():
            with self.client() as client:
                return client.get("/v1/streams?limit=1&consistency=linearizable").status == 200
        wait_until(has_applied, timeout_s, lambda: f"a linearizable read; the node said:\n{self.output()}")
        self.wait_metric('cairn_upkeep_idle{log="default"}', 1, timeout_s)
        return self

    def wait_announced(self, timeout_s=60):
        """Waits for the entry in which a node on new ports stores its addresses. It moves the end of the log."""
        wait_until(lambda: "has new addresses" in self.output(), timeout_s, self.output)

    def output(self):
        """The output of the current or latest run."""
        with open(self.log, "rb") as log:
            log.seek(self.life_begins)
            return log.read().decode(errors="replace")

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """Sends SIGKILL, and waits for the exit."""
        if self.alive():
            self.process.kill()
        if self.process is not None:
            self.process.wait()

    def stop(self, timeout_s=STOP_TIMEOUT_S):
        """Sends SIGTERM, and returns the exit code. Fails after the timeout."""
        self.process.send_signal(signal.SIGTERM)
        return self.wait(timeout_s)

    def wait(self, timeout_s):
        """Waits for the process to exit, and returns its exit code."""
        try:
            return self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"cairnd did not end within {timeout_s} s; it said:\n{self.output()}") from None

    def pause(self):
        """Sends SIGSTOP, and waits until the kernel reports the process as stopped."""
        self.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: self.status_field("State").startswith("T"), 60, "the process is stopped")

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def status_field(self, name):
        for line in Path(f"/proc/{self.process.pid}/status").read_text().splitlines():
            if line.startswith(name + ":"):
                return line.split(":", 1)[1].strip()
        raise KeyError(name)

    def rss_bytes(self):
        return int(self.status_field("VmRSS").split()[0]) * 1024

    def threads(self):
        return int(self.status_field("Threads"))

    def descriptors(self):
        """The targets of all open descriptors."""
        folder = f"/proc/{self.process.pid}/fd"
        found = []
        for name in os.listdir(folder):
            try:
                found.append(os.readlink(f"{folder}/{name}"))
            except FileNotFoundError:
                pass  # closed meanwhile
        return found


def start_all(nodes):
    """Starts all nodes before it waits for any, because one node alone may not become ready."""
    for node in nodes:
        node.spawn()
    for node in nodes:
        node.wait_ready()


def sample_value(page, sample):
    """The value of a sample in Prometheus text, or None."""
    found = re.search(rf"^{re.escape(sample)} (\S+)$", page, re.M)
    return found and float(found[1])


def clean_environment():
    """The environment without CAIRN_... variables, which the node would read as settings."""
    return {name: value for name, value in os.environ.items() if not name.startswith("CAIRN_")}


def address_of(ports, name):
    """An entry of ports.json: a number, or "host:port"."""
    value = ports[name]
    if isinstance(value, int):
        return ("127.0.0.1", value)
    host, port = str(value).rsplit(":", 1)
    return (host, int(port))


def cairn(*arguments, timeout_s=120, env=None, **options):
    """Runs the command line client: CompletedProcess with bytes."""
    return subprocess.run([str(bin_dir() / "cairn"), *map(str, arguments)], capture_output=True, timeout=timeout_s,
                          env={**clean_environment(), **(env or {})}, **options)


def recover(node, *flags):
    """Returns what the confirmed command prints."""
    command = [bin_dir() / "cairnd", "recover", "--data-dir", node.directory]
    preview = subprocess.check_output(command, text=True, stderr=subprocess.STDOUT)
    code = re.search(r"--confirm (\w+)", preview)[1]
    return subprocess.check_output([*command, "--confirm", code, *flags], text=True)


def have(*programs):
    return all(shutil.which(program) for program in programs)
