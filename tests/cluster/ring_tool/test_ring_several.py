"""torc-ring adds, drains and removes several nodes as one change."""

import json

import pytest

from filling import fill, numbered
from node_figures import counter
from ring_tool import REFUSED, address, run, well
from torc_cluster import wait_until

KEYS = numbered("key:", 3000)


def keys_sent(cluster):
    return sum(counter(node, "migration_keys_sent") for node in cluster.nodes)


@pytest.mark.long
def test_data_moves_once(new_cluster):
    cluster = new_cluster(2, ["--threads", 1], room=4)
    first = [address(node) for node in cluster.nodes]
    added = [address(cluster.add("--auto-rebalance", "no")) for _ in range(2)]
    cluster.wait_formed()
    fill(cluster[0], KEYS, "value")

    plan = json.loads(well(cluster, "add", *added, 2, "--yes", "--json"))
    assert sorted(node["after"]["weight"] for node in plan["nodes"]) == [1, 1, 2, 2]
    well(cluster, "watch")
    cluster.wait_formed()
    assert keys_sent(cluster) == plan["keys_moved"]

    code, _, err = run(cluster, "drain", *first, added[0], "--yes")
    assert code == REFUSED and "only 1 node would be left for 2 copies" in err

    # These two have a majority of the votes.
    cluster[0].expected_to_end = cluster[1].expected_to_end = True
    well(cluster, "remove", *first, "--yes")
    wait_until(lambda: not cluster[0].alive() and not cluster[1].alive(), 120)
    assert cluster[2].client().mget(KEYS) == [b"value"] * len(KEYS)
