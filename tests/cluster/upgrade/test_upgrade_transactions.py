"""A node of level 7 would take the head of a transaction's last step for malformed."""

import pytest

from multi_exec import exchange, transaction
from recovery import fast_arguments
from released import each_of, of_levels
from seeds import random_bytes
from torc_cluster import key_for
from upgrade_steps import upgrade

pytestmark = pytest.mark.failover


def commit_at_each_node(cluster, stage):
    primaries = cluster.primaries()
    for node in cluster.nodes:
        home = key_for(lambda slot, node=node: primaries[slot] is node)
        keys = [home, *(f"value:{number}" for number in range(120))]
        value = random_bytes(10_000, f"{stage} {node.index}")
        with node.raw(limit=60) as raw:
            assert transaction(raw, *[("SET", key, value) for key in keys]) == [b"OK"] * len(keys)
            assert exchange(raw, [("GET", key) for key in keys]).count(value) == len(keys)


@each_of(of_levels(7))
def test_large_transactions_commit_at_every_stage(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(lease_ms=2000), program=old.node)
    for node in cluster.nodes:
        upgrade(cluster, node)
        commit_at_each_node(cluster, node.index)
