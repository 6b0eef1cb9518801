"""Two processes with one identity, because somebody has copied a state directory: only one of them takes part
in the cluster, and operators are told where both are."""

import shutil

import pytest
import ring_tool
from torc_cluster import Node, wait_until


def start_copy(cluster, original):
    """One more process, with the state directory of that node."""
    copy = Node(cluster, len(cluster.nodes), cluster.base + len(cluster.nodes),
                [*cluster.arguments, *cluster.join_words()])
    shutil.copytree(original.state_dir, copy.state_dir, ignore=shutil.ignore_patterns("*.new"))
    cluster.nodes.append(copy)
    return copy


def wait_named(cluster, original, copy):
    addresses = f"at {ring_tool.address(original)} and at {ring_tool.address(copy)}"

    def named():
        return addresses in ring_tool.run(cluster, "status")[1]

    wait_until(named, 15, "torc-ring status names both")
    wait_until(lambda: addresses in original.log() + copy.log(), what="the log of one of them does")
    cluster[0].wait_for_log(addresses, 15)


@pytest.mark.failover
@pytest.mark.parametrize("original_is", ["running", "started first", "started at the same time"])
def test_a_copied_state_directory(new_cluster, original_is):
    cluster = new_cluster(3, room=4)
    original = cluster[1]
    if original_is == "running":
        copy = start_copy(cluster, original)
    else:  # either of the two may get the higher incarnation
        original.kill()
        copy = start_copy(cluster, original)
        original.start()
        if original_is == "started first":
            wait_until(lambda: original.ask("SET", "key", "value") == b"OK")
            cluster.wait_formed()
    copy.start()
    wait_named(cluster, original, copy)
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_syncing"] == "0", 20, "one of them is up")
    assert cluster.info(cluster[0])["cluster_known_nodes"] == "3"
    for number in range(30):
        assert cluster[0].client().set(f"key:{number}", number)
