"""A voter that cannot write its state file."""

import shutil

import pytest

from recovery import lacking
from torc_cluster import wait_until

pytestmark = pytest.mark.failover


def test_a_node_that_cannot_write_its_state_does_not_keep_others_from_failing_over(new_cluster):
    # Five voters: one cannot vote, one is dead, three decide. When all are told to stop, the first to go
    # leaves no majority behind, and the others wait for as long as they may.
    cluster = new_cluster(5, ["--leave-timeout", 5])
    keys = [f"key:{number}" for number in range(100)]
    for key in keys:
        cluster[0].client().set(key, "value")
    cluster.wait_copied(keys)
    its_keys = [key for key in keys if cluster.primary(key).index == 1]
    shutil.rmtree(cluster[2].state_dir)
    cluster[1].kill()
    wait_until(lambda: not lacking(cluster, its_keys, b"value"), 20, "the killed node's slots are served")
