"""Starts a cluster of cairnd processes, finds its leader, and changes its members."""

import json
import random
import socket

from .case import wait_until
from .http import Http, NotSent, Unknown
from .node import Node, cairn

STREAM = "/v1/streams/default"
LOG = "/v1/log"
JOIN_TIMEOUT_S = 60
HEAL_TIMEOUT_S = 60  # the aim is 5 s, but the machine may be busy


class Member(Node):
    """One node. It keeps its addresses across restarts, like a real node."""

    def __init__(self, directory, node_id, host="127.0.0.1", join=(), prefix=(), **options):
        super().__init__(directory, node_id, **options)
        self.host = host
        self.join = list(join)
        self.prefix = list(prefix)  # runs the command in a network namespace
        # In its own namespace, a node can use the default ports.
        http, grpc, peer = (8080, 9080, 7080) if self.prefix else free_ports(host, 3)
        self.http, self.grpc, self.peer = (f"{host}:{port}" for port in (http, grpc, peer))
        self.extra_env = {}  # for the next start
        self.away = False  # stopped or killed on purpose
        self.paused = False

    def command(self):
        start = ["--join", ",".join(self.join)] if self.join else ["--bootstrap"]
        return [*self.prefix, str(self.cairnd), "--node-id", self.node_id, "--data-dir", str(self.directory),
                "--http", self.http, "--grpc", self.grpc, "--peer", self.peer, "--insecure", *start, *self.args]

    def spawn(self, command=None):
        base = self.env
        self.env = {**base, **self.extra_env}
        try:
            super().spawn(command)
        finally:
            self.env = base
        self.away = self.paused = False
        return self

    def kill(self):
        self.away = True
        super().kill()

    def stop(self, timeout_s=30):
        """Sends SIGTERM. Allows more than the promised 10 s, because the machine may be busy."""
        self.away = True
        return super().stop(timeout_s)

    def pause(self):
        super().pause()
        self.paused = True

    def resume(self):
        super().resume()
        self.paused = False

    def ask(self, target, timeout_s=5):
        """Returns the JSON response to a GET, or None on any failure."""
        if not self.alive() or self.paused or self.ports is None:
            return None
        try:
            with self.client(timeout_s) as client:
                response = client.get(target)
                return response.json() if response.status == 200 else None
        except (NotSent, Unknown, ValueError):
            return None


class Cluster:
    """Nodes n1 ... nN under one directory. Use as a context manager: no process outlives it."""

    def __init__(self, folder, size=3, args=(), network=None, place=None, environment=None, **options):
        self.folder = folder
        self.args = list(args)
        self.network = network
        self.place = place or (lambda node_id: folder / node_id)  # where a node keeps its data
        self.environment = environment or (lambda node_id: {})  # additional variables for a node
        self.options = options  # for every Member
        self.nodes = {}
        self.made = 0
        for _ in range(size):
            self.make()

    def make(self, make_member=Member, **options):
        """Adds a node without starting it. The first node creates the cluster, and later ones join it."""
        options = {**self.options, **options}
        self.made += 1
        node_id = f"n{self.made}"
        if self.network is not None:
            options.update(host=self.network.address(self.made), prefix=self.network.prefix(self.made))
        options.setdefault("log", self.folder / f"{node_id}.log")
        options.setdefault("env", self.environment(node_id))
        node = make_member(self.place(node_id), node_id, args=self.args,
                           join=[other.peer for other in self.nodes.values()], **options)
        self.nodes[node_id] = node
        return node

    def make_standby(self):
        node = self.make()
        node.args.append("--standby")
        return node

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes.values():
            node.close()

    def __iter__(self):
        return iter(list(self.nodes.values()))

    def __getitem__(self, node_id):
        return self.nodes[node_id]

    def live(self):
        return [node for node in self if node.alive() and not node.paused]

    def start(self):
        """Starts the nodes one by one, and waits until each is a voter."""
        for count, node in enumerate(self, 1):
            node.start()
            self.wait_voters(list(self.nodes)[:count])
        return self

    def restart(self, node, **environment):
        node.extra_env = environment
        node.start()

    def describe(self):
        """GET /v1/log from the node with the highest term, or None if no node answers."""
        found = [answer for node in self.live() if (answer := node.ask(LOG))]
        return max(found, key=lambda answer: answer["term"], default=None)

    def leader(self):
        """The node that claims to be the leader in the highest known term, or None."""
        views = {node.node_id: answer for node in self.live() if (answer := node.ask(LOG))}
        if not views:
            return None
        latest = max(answer["term"] for answer in views.values())
        for node_id, answer in views.items():
            if answer["term"] == latest and answer["leader"] == node_id:
                return self.nodes[node_id]
        return None

    def wait_leader(self, but=None, timeout_s=HEAL_TIMEOUT_S):
        return wait_until(lambda: (found := self.leader()) is not but and found, timeout_s,
                          lambda: f"a leader{f' other than {but.node_id}' if but else ''}; {self.said()}")

    def followers(self):
        leader = self.wait_leader()
        return [node for node in self.live() if node is not leader]

    def voters(self):
        leader = self.leader()
        answer = leader and leader.ask(LOG)
        return {replica["node"] for replica in answer["replicas"] if replica["role"] == "voter"} if answer else set()

    def wait_voters(self, node_ids, timeout_s=JOIN_TIMEOUT_S):
        wait_until(lambda: self.voters() == set(node_ids), timeout_s,
                   lambda: f"the voters {sorted(node_ids)} (they are {sorted(self.voters())}); {self.said()}")

    def members(self):
        """{id: member}, from the first node that answers."""
        for node in self.live():
            if answer := node.ask("/v1/cluster"):
                return {member["id"]: member for member in answer["members"]}
        return {}

    def remove(self, node_id):
        """Removes a member, and returns the response."""
        leader = self.wait_leader()
        with leader.client(60) as client:
            return client.request("DELETE", f"/v1/cluster/members/{node_id}")

    def forget(self, node):
        node.kill()
        del self.nodes[node.node_id]

    def command(self, *arguments, **options):
        """Runs `cairn` with the addresses of all nodes."""
        servers = ",".join(f"http://{node.http}" for node in self)
        return cairn("--server", servers, *arguments, **options)

    def said(self, lines=12):
        """The last log lines of every node, for failure messages."""
        text = []
        for node in self:
            ended = f"ended {node.process and node.process.returncode}"
            state = "paused" if node.paused else "alive" if node.alive() else ended
            last = node.output().splitlines()[-lines:] if node.lives else ["never started"]
            text.append(f"{node.node_id} ({state}):\n    " + "\n    ".join(last))
        return "the nodes said:\n" + "\n".join(text)


def free_ports(host, count):
    """Free ports below the ephemeral range, so that they are still free when a node restarts."""
    found = []
    chooser = random.SystemRandom()
    for _ in range(1000):
        port = chooser.randrange(10_100, 32_000)  # browsers and fetch() refuse 10080
        # While a node is down, another test could pick its port. So tests also claim a name for each port.
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0cairn-test-port-{port}")
            with socket.socket() as probe:
                probe.bind((host, port))
        except OSError:
            claim.close()
            continue
        claim.detach()  # keeps the name until this process exits
        found.append(port)
        if len(found) == count:
            return found
    raise OSError(f"no free port on {host}")


def free_block(count):
    """The first of `count` consecutive free ports."""
    for first in range(21000, 32000, 37):
        sockets = []
        try:
            for port in range(first, first + count):
                one = socket.socket()
                sockets.append(one)
                one.bind(("127.0.0.1", port))
            return first
        except OSError:
            continue
        finally:
            for one in sockets:
                one.close()
    raise AssertionError("no free ports")


def end_of(node, timeout_s=10):
    """The end of the stream from a linearizable read on `node`, or None if that fails."""
    with Http(node.http_address, timeout_s) as client:
        try:
            response = client.get(f"{STREAM}/records?from=latest&consistency=linearizable",
                                  {"Accept": "application/json"})
            return json.loads(response.body)["end_offset"] if response.status == 200 else None
        except (NotSent, Unknown):
            return None
