"""Finished slots count, and last-copy-lost can be changed, only once the last node is upgraded."""

import pytest

from half_refills import KEYS, crash_in_a_refill
from recovery import fast_arguments
from released import each_of, of_levels
from upgrade_steps import upgrade

pytestmark = pytest.mark.failover


@each_of(of_levels(5))
def test_a_lost_source_beside_an_older_release(new_cluster, old):
    cluster = new_cluster(3, [*fast_arguments(lease_ms=2000), "--replace-after", 0], program=old.node)
    for node in cluster[0], cluster[2]:
        upgrade(cluster, node)
    assert "once all nodes" in str(cluster[0].ask("CONFIG", "SET", "last-copy-lost", "older"))
    finished, unfinished = crash_in_a_refill(cluster)
    cluster[1].start()
    cluster.wait_formed(40)
    assert cluster[0].ask("DBSIZE") == len(KEYS) - len(finished) - len(unfinished)

    upgrade(cluster, cluster[1])
    assert cluster[0].ask("CONFIG", "SET", "last-copy-lost", "older") == b"OK"
