"""Commands without keys lock slots too. A worker must never wait for one that a helper holds: the helper
may be waiting for that worker."""

import itertools
import select

import pytest

from long_scripts import BUSY_SCRIPT
from torc_cluster import encode, key_for, slot_of, wait_until


def visits(key):
    """Each command that locks slots which it has no key for."""
    slot = slot_of(key)
    return [("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 16383), ("CLUSTER", "COUNTKEYSINSLOT", slot),
            ("CLUSTER", "GETKEYSINSLOT", slot, 10), ("DBSIZE",), ("KEYS", "*"), ("RANDOMKEY",),
            ("SCAN", 0, "COUNT", 1000), ("CLUSTERSCAN", 0), ("INFO", "everything"), ("FLUSHDB",)]


def test_commands_that_visit_slots_run_beside_large_writes(new_cluster):
    cluster = new_cluster(2, ["--threads", "1"])
    table = cluster.primaries()
    key = key_for(lambda slot: table[slot] is cluster[0])
    epoch = cluster.info(cluster[0])["cluster_current_epoch"]
    request = encode("SET", key, b"x" * (30 << 20))
    with cluster[0].raw() as writer, cluster[0].raw() as near, cluster[0].raw(direct=True) as direct, \
            cluster[1].raw() as far:
        for words, connection in zip(visits(key), itertools.cycle((near, direct, far))):
            writer.send(request)
            while not select.select([writer.socket], [], [], 0)[0]:
                assert not isinstance(connection.attempt(*words), Exception), words
            assert writer.reply() == b"OK"
            # A deadlock also ends when the replica, whose stream stands still, is taken out.
            assert cluster.info(cluster[0])["cluster_current_epoch"] == epoch, words


@pytest.mark.parametrize("direct", [False, True])
def test_the_worker_serves_others_while_such_commands_wait_for_a_slot(new_cluster, direct):
    node = new_cluster(1, ["--threads", "1", "--busy-reply-threshold", "0"])[0]
    waiting = [words for words in visits("k") if words[0] not in ("INFO", "FLUSHDB")]
    waiting += [("DEBUG", "DAMAGE", "k"), ("CLUSTER", "FAILOVER")]
    assert node.ask("SET", "k", "v") == b"OK"
    expected = [node.ask(*words, direct=direct) for words in waiting]
    connections = [node.raw(direct) for _ in waiting]
    with node.raw() as script:
        script.send(encode("EVAL_RO", BUSY_SCRIPT, 1, "k"))
        node.wait_for_log("looping")
        for connection, words in zip(connections, waiting):
            connection.send(encode(*words) + encode("PING"))
        assert node.ask("GET", "other") is None
        wait_until(lambda: node.ask("SCRIPT", "KILL") == b"OK")
    for connection, words, reply in zip(connections, waiting, expected):
        with connection:
            got = connection.reply()
            if words[1:2] == ("SLOT-STATS",):  # it counts the commands since
                assert len(got) == len(reply)
            else:
                assert repr(got) == repr(reply), words
            assert connection.reply() == b"PONG"
