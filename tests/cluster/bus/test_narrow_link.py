"""--proxy-timeout-ms limits the time without progress: see docs/limits.md."""

import pytest

from netns import NetCluster, Network
from torc_cluster import encode, key_for, run_node

WRITES = 150  # of 10 KB; they need 12 s on the link, which is more than two timeouts


def test_the_help_says_what_the_timeout_limits():
    assert "wait for another node that makes no progress" in " ".join(run_node("--help")[1].split())


@pytest.mark.long
@pytest.mark.parametrize("primary", [0, 1], ids=["replicated", "forwarded"])
def test_writes_wait_while_a_narrow_link_carries_data_and_fail_when_it_stops(primary):
    with Network(2) as network, NetCluster(network, ["--threads", 1]) as cluster:
        primaries = cluster.primaries()
        key = key_for(lambda slot: primaries[slot] is cluster[primary])
        network.spoil(1, {"bits_per_s": 10**6})
        with cluster[0].raw(limit=60) as raw:
            raw.send(encode("SET", key, b"v" * 10000) * WRITES)
            assert [raw.reply() for _ in range(WRITES)] == [b"OK"] * WRITES
            network.isolate(1)
            raw.send(encode("SET", key, "v"))
            assert str(raw.reply()).startswith("UNCERTAIN")
        network.heal()
