"""WATCH among several clients, and what aborts a transaction before EXEC. test_observers.py has
every way to change a watched key."""

from torc_cluster import encode


def transaction(raw, *commands):
    """The reply to EXEC."""
    requests = [("MULTI",), *commands, ("EXEC",)]
    raw.send(b"".join(encode(*words) for words in requests))
    return [raw.reply() for _ in requests][-1]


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
