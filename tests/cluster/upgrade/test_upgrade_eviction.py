"""The cluster's eviction policy can be hit-density only once every node knows that policy."""

import pytest

from recovery import fast_arguments
from released import each_of, of_levels
from upgrade_steps import upgrade

pytestmark = pytest.mark.failover


def policies(cluster):
    return [node.ask("CONFIG", "GET", "eviction")[1] for node in cluster.nodes]


@each_of(of_levels(5))
def test_hit_density_waits_for_the_last_node(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(lease_ms=2000), program=old.node)
    cluster[0].arguments += ["--eviction", "hit-density"]
    for node in cluster[0], cluster[1]:
        upgrade(cluster, node)
    for pair in ("eviction", "HIT-density"), ("maxmemory-policy", "allkeys-hit-density"):
        assert "once all nodes" in str(cluster[1].ask("CONFIG", "SET", *pair))
    assert policies(cluster) == [b"hit-density", b"s3fifo", b"s3fifo"]
    assert cluster[1].ask("CONFIG", "SET", "eviction", "lru") == b"OK"

    upgrade(cluster, cluster[2])
    assert cluster[1].ask("CONFIG", "SET", "eviction", "hit-density") == b"OK"
    assert policies(cluster) == [b"hit-density"] * 3
