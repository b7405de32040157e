"""Starts and measures clusters of Cairn, etcd and NATS JetStream on loopback, behind one interface."""

import contextlib
import ctypes
import http.client
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from harness.cluster import Member, free_ports

HOST = "127.0.0.1"
RELAY_HOST = "127.0.0.2"  # where delay_relay listens
START_DEADLINE_S = 60
STOP_DEADLINE_S = 20
STREAM = "load"
BLOCK_BYTES = 4096


class Trouble(Exception):
    """A failure with a message for the user."""


def port_of(address):
    return int(address.rpartition(":")[2])


def http_json(port, method, path, body=None, timeout_s=5):
    connection = http.client.HTTPConnection(HOST, port, timeout=timeout_s)
    try:
        connection.request(method, path, body=None if body is None else json.dumps(body),
                           headers={} if body is None else {"Content-Type": "application/json"})
        answer = connection.getresponse()
        text = answer.read()
        if answer.status // 100 != 2:
            raise Trouble(f"{method} {path}: {answer.status} {text[:200]!r}")
        return json.loads(text or b"{}")
    finally:
        connection.close()


def nats_request(port, subject, body, timeout_s=5, tls=None, token=""):
    """Sends one request on a new connection, and returns the JSON response."""
    with contextlib.ExitStack() as stack:
        conn = stack.enter_context(socket.create_connection((HOST, port), timeout_s))
        if tls:
            conn.recv(1 << 16)  # the server's greeting comes before the handshake
            conn = stack.enter_context(tls.wrap_socket(conn, server_hostname=HOST))
        payload = json.dumps(body) if body is not None else ""
        conn.sendall((
            'CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true,"lang":"py","version":"1",'
            f'"auth_token":"{token}"}}'
            f"\r\nSUB _INBOX.one 1\r\nPUB {subject} _INBOX.one {len(payload)}\r\n{payload}\r\n").encode())
        data = b""
        while True:
            part = conn.recv(1 << 20)
            if not part:
                raise Trouble(f"NATS closed the connection: {data[-200:]!r}")
            data += part
            at = data.find(b"MSG _INBOX.one")  # also matches HMSG, which means "no responders"
            end = data.find(b"\r\n", at) if at >= 0 else -1
            if end < 0:
                continue
            if data[at - 1:at] == b"H":
                raise Trouble(f"NATS: no responders for {subject}")
            size = int(data[at:end].split()[-1])
            if len(data) >= end + 2 + size:
                answer = json.loads(data[end + 2:end + 2 + size])
                if "error" in answer:
                    raise Trouble(f"NATS {subject}: {answer['error'].get('description')}")
                return answer


def written_bytes(path):
    """The size without trailing zeros, because logs are often preallocated."""
    with open(path, "rb") as file:
        end = file.seek(0, os.SEEK_END)
        while end > 0:
            begin = max(0, end - (1 << 20))
            file.seek(begin)
            rest = file.read(end - begin).rstrip(b"\0")
            if rest:
                return begin + len(rest)
            end = begin
    return 0


def cpu_seconds_of(pid: int) -> float:
    """The processor time of all threads, from the scheduler. /proc/PID/stat has only steps of 10 ms."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
        raise Trouble(f"process {pid} has exited")
    return time.clock_gettime(clock.value)


def context_switches(pid: int, kind: str = "voluntary") -> int:
    """The sum for all living threads. A voluntary switch is a sleep, and so a wake-up; `nonvoluntary` is the rest."""
    total = 0
    for status in Path(f"/proc/{pid}/task").glob("*/status"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            lines = status.read_text().splitlines()
            total += sum(int(line.split()[1]) for line in lines if line.startswith(f"{kind}_ctxt_switches"))
    return total


class Cluster:
    """The server processes of one system, with their CPU time, memory and disk use."""

    label = None
    kind = None  # for compare_load

    def __init__(self, program, nodes, work):
        self.program = program
        self.count = nodes
        self.work = Path(work)
        self.work.mkdir(parents=True)
        self.processes = [None] * nodes
        self.next_key = 0  # etcd's records need keys

    def command(self, index):
        raise NotImplementedError

    def leader(self):
        """The index of the leader, or None."""
        raise NotImplementedError

    def ready(self):
        """True once appends are replicated to all nodes."""
        raise NotImplementedError

    def records(self):
        raise NotImplementedError

    def start(self):
        for index in range(self.count):
            self.start_node(index)
        self.wait_ready()

    def start_node(self, index):
        with open(self.work / f"n{index + 1}.log", "ab") as log:
            self.processes[index] = subprocess.Popen(self.command(index), stdout=log, stderr=log,
                                                     stdin=subprocess.DEVNULL, start_new_session=True)

    def wait_ready(self, deadline_s=START_DEADLINE_S):
        deadline = time.monotonic() + deadline_s
        last = "no answer yet"
        while time.monotonic() < deadline:
            for index, process in enumerate(self.processes):
                if process.poll() is not None:
                    raise Trouble(f"{self.label}: node {index + 1} exited with {process.returncode}\n"
                                  f"{self.said(index)}")
            try:
                if self.ready():
                    return
                last = "some nodes are missing"
            except (OSError, Trouble, ValueError, KeyError, http.client.HTTPException) as error:
                last = error
            time.sleep(0.05)
        raise Trouble(f"{self.label} is not ready after {deadline_s} s: {last}\n{self.said(0)}")

    def said(self, index):
        lines = (self.work / f"n{index + 1}.log").read_text(errors="replace").splitlines()
        return "\n".join(lines[-8:])

    def pids(self):
        return [process.pid for process in self.processes]

    def kill(self, index):
        self.processes[index].kill()
        self.processes[index].wait()

    def stop(self):
        """Sends SIGTERM, and SIGKILL after a deadline."""
        for process in self.processes:
            if process is not None and process.poll() is None:
                process.send_signal(signal.SIGTERM)
        deadline = time.monotonic() + STOP_DEADLINE_S
        for process in self.processes:
            if process is None:
                continue
            try:
                process.wait(max(0.1, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def disk_bytes(self):
        """Returns (used, preallocated) for all nodes together. Trailing zeros count as preallocated."""
        used = allocated = 0
        for index in range(self.count):
            for path in (self.work / f"n{index + 1}").rglob("*"):
                if path.is_file():
                    used += -(-written_bytes(path) // BLOCK_BYTES) * BLOCK_BYTES
                    allocated += path.stat().st_blocks * 512
        return used, max(0, allocated - used)

    def cpu_seconds(self):
        """User and system time of each node."""
        return [cpu_seconds_of(pid) for pid in self.pids()]

    def memory_mb(self, index):
        """The anonymous memory of one node, or 0 if it has exited."""
        try:
            lines = Path(f"/proc/{self.pids()[index]}/status").read_text().splitlines()
        except FileNotFoundError:
            return 0.0
        return sum(int(line.split()[1]) for line in lines if line.startswith("RssAnon:")) * 1024 / 1e6

    def resident_mb(self):
        """The resident memory of the largest node."""
        sizes = []
        for pid in self.pids():
            for line in Path(f"/proc/{pid}/status").read_text().splitlines():
                if line.startswith("VmRSS:"):
                    sizes.append(int(line.split()[1]) * 1024 / 1e6)
        return max(sizes)


class Bare(Cluster):
    """bare_server, which answers each request as Cairn answers an append."""

    label, kind, name = "bare_server", "cairn", "default"

    def command(self, index):
        return [self.program]

    def leader(self):
        return 0

    def ready(self):
        self.port = int(self.said(0))  # it prints only its port
        return True

    def client_port(self, index):
        return self.port


class Cairn(Cluster):
    label, kind, name = "Cairn", "cairn", "default"

    def __init__(self, program, nodes, work, flags=(), peer_host=HOST):
        super().__init__(program, nodes, work)
        self.flags = list(flags) + ([] if peer_host == HOST else ["--advertise-host", peer_host])
        self.peer_host = peer_host
        self.members = []
        for _ in range(nodes):
            self.members.append(self.make_member())

    def make_member(self):
        """The next node, not yet started."""
        name = f"n{len(self.members) + 1}"
        join = [f"{self.peer_host}:{port}" for port in self.peer[:1]]
        member = Member(self.work / name, name, HOST, join, cairnd=self.program, prefill=None)
        # Linux may share the processors by session, and the servers of the other systems have their own too.
        member.prefix = ["setsid"]
        return member

    @property
    def http(self):
        return [port_of(member.http) for member in self.members]

    @property
    def peer(self):
        return [port_of(member.peer) for member in self.members]

    def client_port(self, index):
        return self.http[index]

    def flags_of(self, index):
        return ["--log-level", "warning", *self.flags]

    def start_node(self, index):
        member = self.members[index]
        member.args = self.flags_of(index)
        self.processes[index] = member.spawn().process

    def get(self, index, path):
        return http_json(self.http[index], "GET", path)

    def describe(self, index):
        return self.get(index, "/v1/log")

    def leader(self):
        for index in range(self.count):
            try:
                name = self.describe(index).get("leader")
            except (OSError, Trouble, http.client.HTTPException):
                continue
            if name:
                return int(name[1:]) - 1
        return None

    def ready(self):
        leader = self.leader()
        if leader is None:
            return False
        replicas = self.describe(leader)["replicas"]
        if sum(r["role"] == "voter" for r in replicas) != self.count or not all(r["healthy"] for r in replicas):
            return False
        for index in range(self.count):
            self.get(index, "/readyz")
        return True

    def records(self):
        return self.describe(self.leader())["next_position"]


class Baseline(Cairn):
    """Another build of Cairn."""

    label = "baseline"


class Etcd(Cluster):
    label, kind, name = "etcd", "etcd", "none"

    def __init__(self, program, nodes, work):
        super().__init__(program, nodes, work)
        ports = free_ports(HOST, 2 * nodes)
        self.client, self.peer = ports[:nodes], ports[nodes:]

    def client_port(self, index):
        return self.client[index]

    def command(self, index):
        client, peer = f"http://{HOST}:{self.client[index]}", f"http://{HOST}:{self.peer[index]}"
        everybody = ",".join(f"n{i + 1}=http://{HOST}:{port}" for i, port in enumerate(self.peer))
        return [self.program, "--name", f"n{index + 1}", "--data-dir", self.work / f"n{index + 1}",
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", everybody, "--initial-cluster-state", "new", "--log-level", "error",
                "--quota-backend-bytes", str(64 << 30)]

    def status(self, index):
        return http_json(self.client[index], "POST", "/v3/maintenance/status", {})

    def leader(self):
        for index in range(self.count):
            try:
                status = self.status(index)
            except (OSError, Trouble, http.client.HTTPException):
                continue
            if status.get("leader") == status["header"]["member_id"]:
                return index
        return None

    def ready(self):
        return self.leader() is not None and all(self.status(i).get("leader", "0") != "0" for i in range(self.count))

    def records(self):
        answer = http_json(self.client[0], "POST", "/v3/kv/range",
                           {"key": "aw==", "range_end": "bA==", "count_only": True})
        return int(answer.get("count", 0))


class Nats(Cluster):
    label, kind, name = "NATS sync", "nats", STREAM
    sync_interval = "always"

    def __init__(self, program, nodes, work, peer_host=HOST):
        super().__init__(program, nodes, work)
        ports = free_ports(HOST, 2 * nodes)
        self.client, self.peer = ports[:nodes], ports[nodes:]
        routes = ", ".join(f'"nats://{peer_host}:{port}"' for port in self.peer)
        sync = f"sync_interval: {self.sync_interval}" if self.sync_interval else ""
        for index in range(nodes):
            cluster = (f'cluster {{ name: bench, listen: "{HOST}:{self.peer[index]}", routes: [{routes}]\n'
                       f' advertise: "{peer_host}:{self.peer[index]}" }}\n')
            (self.work / f"n{index + 1}.conf").write_text(
                f'server_name: n{index + 1}\nlisten: "{HOST}:{self.client[index]}"\n'
                f'jetstream {{ store_dir: "{self.work / f"n{index + 1}"}"\n {sync}\n max_file_store: 64GB }}\n'
                + (cluster if nodes > 1 else ""))

    def client_port(self, index):
        return self.client[index]

    def command(self, index):
        return [self.program, "--config", self.work / f"n{index + 1}.conf"]

    def request(self, port, subject, body, timeout_s=5):
        return nats_request(port, subject, body, timeout_s)

    def info(self):
        for port in self.client:
            try:
                return self.request(port, f"$JS.API.STREAM.INFO.{STREAM}", None, timeout_s=2)
            except (OSError, Trouble):
                continue
        return None

    def leader(self):
        info = self.info()
        if info and self.count == 1:
            return 0
        name = info and info.get("cluster", {}).get("leader")
        return int(name[1:]) - 1 if name else None

    def ready(self):
        if self.info() is None:
            self.request(self.client[0], f"$JS.API.STREAM.CREATE.{STREAM}",
                         {"name": STREAM, "subjects": [f"{STREAM}.>"], "num_replicas": self.count,
                          "storage": "file", "retention": "limits", "allow_direct": True})
        info = self.info()
        replicas = (info or {}).get("cluster", {}).get("replicas", [])
        return len(replicas) == self.count - 1 and all(r.get("current") for r in replicas) and self.leader() is not None

    def records(self):
        return self.info()["state"]["messages"]


class NatsLazy(Nats):
    """The default settings, which sync minutes after the acknowledgement."""

    label = "NATS lazy"
    sync_interval = None


CLUSTERS = {"cairn": Cairn, "baseline": Baseline, "etcd": Etcd, "nats": Nats, "nats-lazy": NatsLazy}


def add_directory_options(parser):
    parser.add_argument("--bin", type=Path, default=Path(__file__).resolve().parents[2] / "build/release/bin",
                        help="directory of cairnd and the benchmark programs")
    parser.add_argument("--dir", type=Path, help="directory for the data, on the disk to measure")


def data_parent(options):
    """By default on the disk of the build, because /tmp may be in memory."""
    parent = options.dir or options.bin.parent / "bench-data"
    parent.mkdir(parents=True, exist_ok=True)
    return parent


@contextlib.contextmanager
def running(options, kind, program, nodes, *more):
    """Starts a cluster in a temporary directory. Trouble ends the program with its message."""
    with tempfile.TemporaryDirectory(dir=data_parent(options)) as work:
        cluster = kind(program, nodes, Path(work) / "nodes", *more)
        try:
            cluster.start()
            yield cluster
        except Trouble as trouble:
            raise SystemExit(f"error: {trouble}") from None
        finally:
            cluster.stop()
