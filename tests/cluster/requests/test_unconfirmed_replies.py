"""A write that no replica confirms in time leaves the count of replies as it was due."""

import pytest

from torc_cluster import encode, slot_of, wait_until

pytestmark = pytest.mark.failover


def test_replies_that_cannot_be_vouched_for_are_as_many_as_were_due(new_cluster):
    cluster = new_cluster(2, ["--proxy-timeout-ms", "150"])
    primaries = cluster.primaries()
    key = next(f"key:{n}" for n in range(1000) if primaries[slot_of(f"key:{n}")].index == 0)
    cluster[0].client().set(key, "1")
    cluster.wait_copied([key])
    requests = {
        encode("CLIENT", "REPLY", "SKIP") + encode("SET", key, "2") + encode("PING"): 1,
        encode("CLIENT", "REPLY", "OFF") + encode("SET", key, "2")
        + encode("CLIENT", "REPLY", "ON"): 1,
        encode("SET", key, "2") + encode("SCAN", "bad"): 2,
    }
    for data, due in requests.items():
        cluster[1].pause()
        try:
            with cluster[0].raw() as raw:
                raw.send(data + encode("QUIT"))
                replies = raw.rest().count(b"\r\n")
        finally:
            cluster[1].resume()
        assert replies == due + 1, (data, raw.buffer)
        wait_until(lambda: cluster[0].client().set(key, "3"), 10, "the replica acknowledges again")
