"""Ways in which a cluster gets another leader. Each returns once all nodes follow the new one."""

from ..case import wait_until
from ..cluster import HEAL_TIMEOUT_S, end_of


def wait_followed(cluster):
    for node in cluster:
        wait_until(lambda node=node: end_of(node) is not None, HEAL_TIMEOUT_S, cluster.said)


def transfer(cluster):
    """Goes round the nodes, so that each is the old leader, the new one and neither."""
    nodes = list(cluster)
    target = nodes[nodes.index(cluster.wait_leader()) - 1]
    wait_until(lambda: cluster.command("cluster", "transfer-leader", target.node_id).returncode == 0,
               HEAL_TIMEOUT_S, cluster.said)
    wait_followed(cluster)


def stop(cluster):
    old = cluster.wait_leader()
    assert old.stop() == 0, old.output()
    cluster.wait_leader(but=old)
    cluster.restart(old)
    wait_followed(cluster)


def kill(cluster):
    old = cluster.wait_leader()
    old.kill()
    cluster.wait_leader(but=old)
    cluster.restart(old)
    wait_followed(cluster)


def silence(cluster):
    """To the others, this is a lost link that nobody reports."""
    old = cluster.wait_leader()
    old.pause()
    cluster.wait_leader(but=old)
    old.resume()
    wait_followed(cluster)
