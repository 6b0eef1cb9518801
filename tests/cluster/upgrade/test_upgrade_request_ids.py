"""A node forgets the request IDs that were settled in other slots. A released node that it refills must
still refuse their delayed duplicates, and so must a new node that the released one refills in turn."""

import pytest
import redis

from libtorc import Writer
from recovery import epoch, fast_arguments, wait_recovered
from torc_cluster import wait_until

pytestmark = pytest.mark.failover


def restart(cluster, node, program):
    """The node loses its memory, and leads its slots again after a refill."""
    before, primaries = epoch(cluster, node), cluster.primaries()
    node.kill()
    node.program = program
    node.start().wait_answers()
    wait_recovered(cluster, after=before)
    wait_until(lambda: cluster.primaries() == primaries, 15, "it leads its slots again")


@pytest.mark.upgrade
def test_duplicates_are_refused_beside_a_released_node(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(lease_ms=1000) + ["--feature-level-max", old.level])
    new = cluster[0].program
    keys = [f"sum:{number}" for number in range(30)]
    writers = [Writer() for _ in range(5)]
    writes = [writer.name("INCR", key) for writer in writers for key in keys]
    with cluster[0].raw() as raw:
        assert [raw.command(*write) for write in writes] == [count for count in range(1, 6) for _ in keys]
    for node, program in ((cluster[2], old.node), (cluster[1], new)):
        restart(cluster, node, program)
        with cluster[0].raw() as raw:
            replies = [raw.attempt(*write) for write in writes]
            assert [raw.command("GET", key) for key in keys] == [b"5"] * len(keys)
        refused = [reply for reply in replies if isinstance(reply, redis.ResponseError)]
        assert len(refused) > len(writes) / 3, "the outcomes were forgotten"
        assert all(str(reply).startswith("UNCERTAIN ") for reply in refused)
