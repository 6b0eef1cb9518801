"""CLUSTERSCAN reaches the keys of all nodes, or of one slot, on both ports."""

import itertools

import pytest
from torc_cluster import slot_of

SPREAD = [b"key:%d" % number for number in range(200)]
TAGGED = [b"{tag}%d" % number for number in range(100)]


def scan(nodes, *options, direct):
    """Sends each call to the next node."""
    cursor, found = b"0", []
    for node in itertools.islice(itertools.cycle(nodes), 500):
        cursor, keys = node.ask("CLUSTERSCAN", cursor, *options, direct=direct)
        found += keys
        if cursor == b"0":
            return sorted(found)
    pytest.fail("the scan does not end")


@pytest.mark.parametrize("direct", (False, True))
def test_every_key_comes_once(cluster, direct):
    cluster[0].client().mset(dict.fromkeys(SPREAD + TAGGED, 1))
    cluster[0].ask("SADD", "set", 1)
    assert scan(cluster.nodes, direct=direct) == sorted([*SPREAD, *TAGGED, b"set"])
    assert scan(cluster.nodes, "MATCH", "key:*", "COUNT", 50, direct=direct) == sorted(SPREAD)
    assert scan(cluster.nodes, "TYPE", "set", "COUNT", 50, direct=direct) == [b"set"]
    nodes = [cluster.primary("tag")] if direct else cluster.nodes
    assert scan(nodes, "SLOT", slot_of("tag"), direct=direct) == sorted(TAGGED)
    assert scan(nodes, "SLOT", slot_of("tag"), "MATCH", "*}7", direct=direct) == [b"{tag}7"]


def test_a_slot_is_scanned_at_its_primary(cluster):
    for slot in (0, 1, 8191, 16383):
        replies = [node.ask("CLUSTERSCAN", 0, "SLOT", slot, direct=True) for node in cluster.nodes]
        assert replies.count([b"0", []]) == 1
        assert sum(f"MOVED {slot} " in str(reply) for reply in replies) == 2


@pytest.mark.parametrize("request_, error", [
    ("CLUSTERSCAN x", "invalid cursor"), ("CLUSTERSCAN 0 SLOT 16384", "out of range slot"),
    ("CLUSTERSCAN 0 SLOT 1 SLOT 1", "only be specified once"), ("CLUSTERSCAN 7 SLOT 1", "slot mismatch"),
    ("CLUSTERSCAN 0 SLOT", "syntax"), ("SCAN 0 SLOT 1", "syntax"), ("SCAN 0 NOVALUES", "used in HSCAN")])
def test_bad_arguments_are_named(cluster, request_, error):
    assert error in str(cluster[0].ask(*request_.split()))
