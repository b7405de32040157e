#!/usr/bin/env python3
"""Members that know each other by host name. Each node has its own table of names (hosts_shim.c)."""

from harness.case import helper_path, preloading
from harness.cluster import HEAL_TIMEOUT_S, Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import Node
from harness.streams import Streams


def port_of(address):
    return address.rpartition(":")[2]


class HostNames(Case):
    def setUp(self):
        super().setUp()
        shim = preloading(helper_path("hosts_shim.so"))
        self.cluster = self.enterContext(Cluster(self.dir, environment=lambda node_id: {
            **shim, "CAIRN_TEST_HOSTS": str(self.dir / f"{node_id}.hosts")}))
        for node in self.cluster:
            node.args += ["--advertise-host", f"{node.node_id}.test"]
            node.join = node.join and [f"n1.test:{port_of(self.cluster['n1'].peer)}"]
            self.resolves(node.node_id, n1="127.0.0.1", n2="127.0.0.1", n3="127.0.0.1")
        self.cluster.start()

    def resolves(self, node_id, **addresses):
        draft = self.dir / "draft"
        draft.write_text("".join(f"{name}.test {address}\n" for name, address in addresses.items()))
        draft.replace(self.dir / f"{node_id}.hosts")

    def assert_takes_appends(self, node):
        wait_until(lambda: Streams(node).append("default", 1, status=None).status == 201, HEAL_TIMEOUT_S,
                   lambda: f"an append on {node.node_id}; {self.cluster.said()}")

    def test_the_names_are_announced_and_allowed(self):
        for node in self.cluster:
            name = f"{node.node_id}.test"
            wanted = [f"{name}:{port_of(one)}" for one in (node.http, node.grpc, node.peer)]
            wait_until(lambda node=node, wanted=wanted: wanted == [
                self.cluster.members()[node.node_id][port] for port in ("http", "grpc", "peer")], HEAL_TIMEOUT_S,
                lambda: f"the names in {self.cluster.members()}")
            api = Streams(node)
            for host, status in ((wanted[0], 200), ("other.test", 403)):
                api.http.host = host
                api.get("/v1/log", status)

    def test_a_node_is_added_by_its_name(self):
        added = self.cluster.make()
        added.args += ["--advertise-host", "n4.test"]
        added.join = ["none"]
        for node in self.cluster:
            self.resolves(node.node_id, **{one.node_id: "127.0.0.1" for one in self.cluster})
        added.spawn().wait_listening()
        done = self.cluster.command("cluster", "add", "n4", f"n4.test:{port_of(added.peer)}")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.wait_voters(["n1", "n2", "n3", "n4"])

    def test_a_member_is_found_at_the_new_address_of_its_name(self):
        moved = self.cluster["n3"]
        moved.kill()
        self.resolves("n3")  # it finds nobody, so the others must find it
        moved.peer = f"127.0.0.3:{port_of(moved.peer)}"
        moved.spawn().wait_listening()
        for node_id in ("n1", "n2"):
            self.resolves(node_id, n1="127.0.0.1", n2="127.0.0.1", n3="127.0.0.3")
        self.assert_takes_appends(moved)

    def test_a_name_that_hangs_delays_neither_other_members_nor_the_stop(self):
        n1, n2, n3 = self.cluster
        self.resolves("n1", n2="127.0.0.1", n3="hang")
        self.resolves("n2")
        n3.kill()
        wait_until(lambda: f"cannot resolve n3.test:{port_of(n3.peer)} within" in n1.output(), HEAL_TIMEOUT_S,
                   n1.output)
        n2.kill()
        n2.spawn().wait_listening()
        self.assert_takes_appends(n2)
        self.assertEqual(n1.stop(), 0, n1.output())


class PickedPorts(Case):
    def test_the_name_is_announced_with_the_ports_that_were_picked(self):
        with Node(self.dir / "n1", args=["--advertise-host", "localhost"]).start() as node:
            wanted = {port: f"localhost:{port_of(node.ports[port])}" for port in ("http", "grpc", "peer")}
            api = Streams(node)
            wait_until(lambda: any(wanted.items() <= one.items() for one in api.get("/v1/cluster")["members"]),
                       HEAL_TIMEOUT_S, node.output)


if __name__ == "__main__":
    main()
