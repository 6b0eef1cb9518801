"""Two healthy nodes do not keep a single voter."""

import pytest

from recovery import status
from torc_cluster import PATIENCE, wait_until

pytestmark = pytest.mark.failover


def voter_ports(node):
    return {row["port"] for row in status(node).get("nodes", []) if row["voter"]}


def ports_that_are_up(node):
    return {row["port"] for row in status(node).get("nodes", []) if row["status"] == "up"}


@pytest.mark.parametrize("copies", [2, 3])
def test_a_stopped_node_gets_its_vote_back_when_an_unreachable_one_returns(new_cluster, copies):
    cluster = new_cluster(3, ["--lease-ms", int(1000 * PATIENCE), "--copies", copies])
    last, unreachable, stopped = cluster.nodes
    unreachable.pause()
    wait_until(lambda: cluster.info(last)["cluster_nodes_down"] == "1", 20, "the node is missed")
    assert stopped.terminate(30) == 0
    assert voter_ports(last) == {last.port}

    unreachable.resume()
    # The other node may still answer from its view of before the pause.
    wait_until(lambda: len(voter_ports(last)) == 3, 30, "there are three voters")
    wait_until(lambda: unreachable.port in ports_that_are_up(last), 30, "the node is up")
    assert last.ask("SET", "key", "value") == b"OK"
    cluster.wait_copied(["key"])  # with two copies, the stop has moved all slots to the last node
    wait_until(lambda: cluster.info(last)["cluster_ring_changing"] == "0", 30, "no slot moves")
    last.kill()
    stopped.start()
    wait_until(lambda: stopped.ask("GET", "key") == b"value", 30, "the other two nodes serve")
