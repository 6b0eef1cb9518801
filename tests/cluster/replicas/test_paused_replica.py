"""A replica that was paused gets every write that was acknowledged without it."""

import pytest

from recovery import epoch, lacking
from torc_cluster import wait_until

pytestmark = pytest.mark.failover


def test_a_replica_that_was_paused_holds_what_was_written_meanwhile(new_cluster):
    cluster = new_cluster(3)
    keys = [f"key:{number}" for number in range(300)]
    client = cluster[0].client()
    for key in keys:
        client.set(key, "before")
    cluster.wait_copied(keys[:20])
    before = epoch(cluster, cluster[0])
    cluster[2].pause()
    wait_until(lambda: epoch(cluster, cluster[0]) > before, 20, "the paused node is down")
    for key in keys:
        assert client.set(key, "meanwhile")
    cluster[2].resume()
    wait_until(cluster.formed, 30, "the resumed node is back")
    its_keys = [key for key in keys if cluster.primary(key).index == 1]
    cluster.wait_copied(its_keys)
    cluster[1].kill()
    wait_until(lambda: not lacking(cluster, its_keys, b"meanwhile"), 20,
               "the resumed node has every write that was made without it")
