"""WATCH among several clients, and what aborts a transaction before EXEC. test_observers.py has
every way to change a watched key."""

import pytest

from multi_exec import transaction
from torc_cluster import wait_until


def test_the_last_item_is_sold_once(cluster):
    """The keys are in two slots, and either may be the home slot."""
    sale = [("DECR", "stock"), ("RPUSH", "orders", "x")]
    for commands in (sale, sale[::-1]):
        with cluster[0].raw() as first, cluster[1].raw() as second:
            first.command("SET", "stock", 1)
            assert first.command("WATCH", "stock") == second.command("WATCH", "stock") == b"OK"
            assert transaction(second, *commands) is not None
            assert transaction(first, *commands) is None
            assert first.command("GET", "stock") == b"0"


def test_a_script_changes_a_watched_key(cluster):
    script = ("EVAL", "redis.call('set', KEYS[1], 2)", 1, "key")
    with cluster[0].raw() as watcher, cluster[1].raw() as writer:
        for write in (lambda: writer.command(*script), lambda: transaction(writer, script)):
            watcher.command("MSET", "key", 1)
            assert watcher.command("WATCH", "key") == b"OK"
            write()
            assert transaction(watcher, ("SET", "key", 3)) is None
            assert watcher.command("GET", "key") == b"2"


def test_a_command_that_is_too_large_aborts_its_transaction(new_cluster):
    with new_cluster(1, ["--memory", "64mb"])[0].raw() as raw:
        reply = transaction(raw, ("SET", "small", 1), ("SET", "large", bytes(60 << 20)))
        assert str(reply).startswith("EXECABORT")
        assert raw.command("EXISTS", "small") == 0


GROUP = [("XADD", "{t}a", "1-1", "f", 1), ("XGROUP", "CREATE", "{t}a", "g", 0)]
READ_FOR_GROUP = ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "{t}a", ">")
IDEMPOTENT_ADD = ("XADD", "{t}a", "IDMP", "p", "a", "*", "f", 1)
# What is there, and commands that leave {t}a as it was. They abort no transaction in Redis; LTRIM, in Valkey.
HARMLESS = {
    "del": ([("SET", "{t}b", 1)], [("DEL", "{t}a", "{t}b")]),
    "source": ([("SADD", "{t}a", 1)], [("SUNIONSTORE", "{t}b", "{t}a"), ("COPY", "{t}a", "{t}c")]),
    "source over slots": ([("SADD", "{t}a", 1)], [("SUNIONSTORE", "b", "{t}a"), ("COPY", "{t}a", "c")]),
    "other database": ([("SET", "{t}a", 1)], [("COPY", "{t}a", "{t}a", "DB", 1)]),
    "member": ([("SADD", "{t}a", 1), ("SADD", "{t}b", 1)],
               [("SADD", "{t}a", 1), ("SMOVE", "{t}b", "{t}a", 1)]),
    "condition": ([("SET", "{t}a", 1)], [("SETNX", "{t}a", 2), ("PERSIST", "{t}a"), ("SET", "{t}b", 1)]),
    "pop": ([("RPUSH", "{t}b", 1)], [("LMPOP", 2, "{t}a", "{t}b", "LEFT")]),
    "trim": ([("RPUSH", "{t}a", 1, 2)], [("LTRIM", "{t}a", 0, -1), ("LTRIM", "{t}a", -9, 9)]),
    "group": (GROUP, [READ_FOR_GROUP, ("XACK", "{t}a", "g", "1-1"), ("XGROUP", "DESTROY", "{t}a", "g")]),
    "claim": ([*GROUP, READ_FOR_GROUP],
              [("XNACK", "{t}a", "g", "FAIL", "IDS", 1, "1-1"),
               ("XREADGROUP", "GROUP", "g", "d", "CLAIM", 0, "STREAMS", "{t}a", ">")]),
    "retry": ([*GROUP, IDEMPOTENT_ADD], [IDEMPOTENT_ADD, ("XIDMPRECORD", "{t}a", "p", "b", "1-1"),
                                         ("XCFGSET", "{t}a", "IDMP-MAXSIZE", 5)]),
}


@pytest.mark.parametrize("name", HARMLESS)
@pytest.mark.parametrize("way", ["alone", "multi", "multi over slots"])
def test_a_write_that_leaves_the_key_alone_aborts_nothing(cluster, name, way):
    before, commands = HARMLESS[name]
    with cluster[0].raw() as watcher, cluster[1].raw() as writer:
        for words in (*before, ("WATCH", "{t}a")):
            watcher.command(*words)
        if way == "alone":
            replies = [writer.command(*words) for words in commands]
        else:
            replies = transaction(writer, ("INCR", "{t}n" if way == "multi" else "n"), *commands)
        assert "Error" not in repr(replies)
        assert transaction(watcher, ("PING",)) == [b"PONG"]


def test_flushing_leaves_an_absent_key_as_it_was(cluster):
    with cluster[0].raw() as raw:
        for words in (("SET", "{t}b", 1), ("WATCH", "{t}a"), ("FLUSHALL",), ("SET", "{t}b", 2)):
            assert raw.command(*words) == b"OK"
        assert transaction(raw, ("PING",)) == [b"PONG"]


@pytest.mark.parametrize("expire", [("PEXPIRE", "key", 1), ("HPEXPIRE", "key", 1, "FIELDS", 1, "a")],
                         ids=["key", "field"])
def test_what_had_expired_before_watch_is_no_change(cluster, expire):
    """WATCH is usually the first to find it expired, before the sweep."""
    def now_ms():
        seconds, microseconds = raw.command("TIME")
        return int(seconds) * 1000 + int(microseconds) // 1000

    with cluster.primary("key").raw() as raw:
        for _ in range(20):
            raw.command("HSET", "key", "a", 1, "b", 2)
            raw.command(*expire)
            expired_ms = now_ms() + 2
            wait_until(lambda: now_ms() >= expired_ms)
            assert raw.command("WATCH", "key") == b"OK"
            assert transaction(raw, ("PING",)) == [b"PONG"]


def test_keys_that_share_a_place_are_told_apart(cluster):
    """The hashes of these two have the same low 15 bits."""
    watched, other = "{t88}spare", "{t88}key"
    with cluster[0].raw() as raw:
        for changed, expected in ([other], [b"PONG"]), ([watched, other], None), ([other, watched], None):
            raw.command("MSET", watched, 0, other, 0)
            raw.command("WATCH", watched)
            for key in changed:
                raw.command("INCR", key)
            assert transaction(raw, ("PING",)) == expected
