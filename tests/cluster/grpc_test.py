#!/usr/bin/env python3
"""gRPC in a cluster: any node takes any call."""

from harness.cluster import Cluster
from harness.cluster_case import main, wait_until
from harness.rpc import RpcCase, api, health, log, produced


class Grpc(RpcCase):
    def test_a_follower_takes_every_call_and_admits_an_unknown_outcome(self):
        cluster = self.enterContext(Cluster(self.dir, 3)).start()
        leader = cluster.wait_leader()
        first, second = cluster.followers()
        client = self.connect(first)
        wanted = {(node.node_id, node.grpc, node is leader) for node in cluster}
        wait_until(lambda: wanted == {(one.id, one.rpc_addr, one.is_leader)
                                      for one in client.log.GetServers(log.GetServersRequest()).servers}, 30, wanted)
        sent = [b"%d" % i for i in range(500)]
        self.assertEqual([one.offset for one in client.log.ProduceStream(map(produced, sent), 30)], list(range(500)))
        page = self.connect(second).read(linearizable=True, limit=1000)
        self.assertEqual([one.record.value for one in page.records], sent)
        self.assertEqual(client.cairn.MoveLeader(api.MoveLeaderRequest(node=first.node_id)).leader, first.node_id)
        client.append(b"1")
        leader.pause()
        second.pause()
        self.assertEqual(self.refused("DEADLINE_EXCEEDED", client.append, b"2", timeout=None)["outcome"], "unknown")

    def test_a_node_is_healthy_once_it_is_added(self):
        cluster = self.enterContext(Cluster(self.dir, 1)).start()
        new = cluster.make()
        new.join = ["none"]
        member, waiting = self.connect(cluster["n1"]), self.connect(new.spawn().wait_listening())
        watch = waiting.health.Watch(health.HealthCheckRequest(service="log.v1.Log"), 60)
        self.assertEqual(next(watch).status, health.HealthCheckResponse.NOT_SERVING)
        self.assertEqual(waiting.health.Check(health.HealthCheckRequest(service="grpc.health.v1.Health")).status,
                         health.HealthCheckResponse.SERVING)
        self.refused("NOT_FOUND", waiting.health.Check, health.HealthCheckRequest(service="other"))
        self.assertEqual(self.refused("UNAVAILABLE", waiting.append, b"1")["outcome"], "rejected")
        self.refused("INVALID_ARGUMENT", member.cairn.AddMember, api.AddMemberRequest(id="a b", peer=new.peer))
        self.assertTrue(member.cairn.AddMember(api.AddMemberRequest(id="n2", peer=new.peer)).changed)
        self.assertEqual(next(watch).status, health.HealthCheckResponse.SERVING)
        cluster.wait_voters(["n1", "n2"])
        self.assertEqual([(one.id, one.grpc) for one in member.cairn.GetCluster(api.GetClusterRequest()).members],
                         [(node.node_id, node.grpc) for node in cluster])
        self.assertTrue(member.cairn.RemoveMember(api.RemoveMemberRequest(id="n2")).changed)


if __name__ == "__main__":
    main()
