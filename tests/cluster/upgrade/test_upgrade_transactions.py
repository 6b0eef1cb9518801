"""The last steps of large transactions, and the steps that leave a large input in its slot, work between
nodes of both versions."""

import itertools

import pytest

from multi_exec import exchange, transaction
from placement import keys_at_each_node
from recovery import fast_arguments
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


def combine_between_all_nodes(cluster, keys):
    for small, large, result in itertools.permutations(keys):
        with cluster[0].raw() as raw:
            assert exchange(raw, [("SINTERCARD", 2, f"{{{small}}}small", f"{{{large}}}large"),
                                  ("SINTERSTORE", result, f"{{{large}}}large", f"{{{small}}}small"),
                                  ("ZUNIONSTORE", result, 1, f"{{{small}}}small"),
                                  ("ZCARD", result)]) == [2, 2, 3, 3]


def test_large_transactions_and_large_inputs_work_at_every_stage(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(lease_ms=2000), program=old.node)
    tags = keys_at_each_node(cluster, "tag")
    for tag in tags:
        cluster[0].ask("SADD", f"{{{tag}}}small", "member:1", "member:2", "other")
        cluster[0].ask("SADD", f"{{{tag}}}large", *(f"member:{number}" for number in range(5000)))
    for node in cluster.nodes:
        upgrade(cluster, node)
        commit_at_each_node(cluster, node.index)
        combine_between_all_nodes(cluster, tags)
