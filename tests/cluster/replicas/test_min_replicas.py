"""min-replicas-to-write. Each slot of the shared cluster has one replica."""

import pytest

from multi_exec import exchange
from torc_cluster import key_for

REFUSED = "NOREPLICAS Not enough good replicas to write."
READ = "return redis.call('get', KEYS[#KEYS])"
WRITE = "return redis.call('set', KEYS[#KEYS], 2)"


@pytest.fixture
def raw(cluster):
    with cluster[0].raw() as connection:
        yield connection
    cluster[0].ask("CONFIG", "SET", "min-replicas-to-write", 0)


def test_nothing_is_written_while_replicas_are_missing(cluster, raw):
    primaries = cluster.primaries()
    here, there = (key_for(lambda slot: primaries[slot] is node, "guarded") for node in cluster.running()[:2])
    assert raw.command("CONFIG", "SET", "min-replicas-to-write", 1) == b"OK"
    assert raw.command("MSET", here, 1, there, 1) == b"OK"
    assert raw.command("CONFIG", "SET", "min-slaves-to-write", 2) == b"OK"
    for words in (("SET", here, 2), ("DEL", there), ("MSET", here, 2, there, 2), ("RENAME", here, there),
                  ("BLPOP", "absent", 0), ("FLUSHALL",), ("EVAL", WRITE, 1, there),
                  ("EVAL", WRITE, 2, here, there), ("EVAL", "#!lua\n" + READ, 1, here)):
        assert exchange(raw, [words])[0].startswith(REFUSED), words
    for keys in ((here,), (there,), (here, there)):
        reply = exchange(raw, [("MULTI",), *[("INCR", key) for key in keys], ("EXEC",)])[-1]
        assert reply == "EXECABORT Transaction discarded because of: " + REFUSED
        reads = [("GET", key) for key in keys]
        assert exchange(raw, [("MULTI",), *reads, ("EXEC",)])[-1] == [b"1"] * len(keys)
        for script in (READ, "#!lua flags=no-writes\n" + READ):
            assert raw.command("EVAL", script, len(keys), *keys) == b"1"
