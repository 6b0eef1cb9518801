"""CONFIG SET last-copy-lost, which changes the view."""

import pytest


def values(cluster):
    return {node.ask("CONFIG", "GET", "last-copy-lost")[1].decode() for node in cluster.nodes}


@pytest.mark.parametrize("persist", ["off", "everysec"])
@pytest.mark.long(cases=["everysec"])
def test_every_node_has_the_value_at_the_reply(new_cluster, persist):
    cluster = new_cluster(3, ["--persist", persist])
    for node, value in zip(2 * cluster.nodes, ["empty", "older", "empty", "OLDER", "older", "empty"]):
        assert node.ask("CONFIG", "SET", "last-copy-lost", value) == b"OK"
        assert values(cluster) == {value.lower()}
    cluster[2].wait_for_log("last-copy-lost is now older")


def test_wrong_requests_change_nothing(cluster):
    assert "older" in str(cluster[0].ask("CONFIG", "SET", "last-copy-lost", "newer"))
    assert "of its own" in str(cluster[0].ask("CONFIG", "SET", "last-copy-lost", "older", "timeout", 0))
    assert values(cluster) == {"empty"}
