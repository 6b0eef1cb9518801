"""A transaction over slots sets an expiry while the clocks differ by at most a twelfth of it."""

import contextlib
import time

import pytest

from shifted_clocks import ShiftedCluster
from torc_cluster import key_for

RIGHT, AHEAD = 0, 1  # the nodes
SKEW = 3  # seconds
FAR = 100  # for refusals, since a request's delay hides as much of the difference
BOTH_WAYS = pytest.mark.parametrize("home, other", [(AHEAD, RIGHT), (RIGHT, AHEAD)], ids=["ahead", "behind"])
REFUSED = "the clocks of two nodes differ"


@pytest.fixture(scope="module")
def nodes():
    with ShiftedCluster(2, ["--threads", 1], steady=True) as cluster:
        cluster[AHEAD].set_ahead(SKEW)
        yield cluster


@contextlib.contextmanager
def far_ahead(cluster):
    cluster[AHEAD].set_ahead(FAR)
    try:
        yield
    finally:
        cluster[AHEAD].set_ahead(SKEW)


def keys_at(cluster, name, *places):
    primaries = cluster.primaries()
    return [key_for(lambda slot: primaries[slot] is cluster[place], f"{name}:{place}") for place in places]


def transact(cluster, *commands):
    """The reply to EXEC, which may be an error."""
    with cluster[RIGHT].raw() as raw:
        raw.command("MULTI")
        for words in commands:
            raw.command(*words)
        return raw.attempt("EXEC")


def setters(key, seconds, dump):
    """Each way to give the key, or its field, so many seconds to live."""
    text, field, ms = ("SET", key, 1), ("FIELDS", 1, "f"), 1000 * seconds
    return {
        "set-ex": [("SET", key, 1, "EX", seconds)],
        "set-px": [("SET", key, 1, "PX", ms)],
        "setex": [("SETEX", key, seconds, 1)],
        "psetex": [("PSETEX", key, ms, 1)],
        "msetex": [("MSETEX", 1, key, 1, "EX", seconds)],
        "getex": [text, ("GETEX", key, "EX", seconds)],
        "increx": [("INCREX", key, "EX", seconds)],
        "expire": [text, ("EXPIRE", key, seconds)],
        "pexpire": [text, ("PEXPIRE", key, ms, "NX")],
        "restore": [("RESTORE", key, ms, dump)],
        "lock": [("TORC.LOCK", key, "owner", ms)],
        "script": [("EVAL", "return redis.call('set', KEYS[1], 1, 'ex', ARGV[1])", 1, key, seconds)],
        "hexpire": [("HSET", key, "f", 1), ("HEXPIRE", key, seconds, *field)],
        "hgetex": [("HSET", key, "f", 1), ("HGETEX", key, "PX", ms, *field)],
        "hsetex": [("HSETEX", key, "EX", seconds, *field, 1)]}


@BOTH_WAYS
@pytest.mark.parametrize("way", setters("", 0, ""))
def test_an_expiry_of_twelve_times_the_difference_is_set(nodes, way, home, other):
    counter, key = keys_at(nodes, f"long:{way}:{home}", home, other)
    node = nodes[RIGHT]
    node.ask("SET", counter, 0)
    reply = transact(nodes, ("INCR", counter), *setters(key, 12 * SKEW, node.ask("DUMP", counter))[way])
    assert isinstance(reply, list) and not any(isinstance(each, Exception) for each in reply), reply
    left = node.ask("HTTL", key, "FIELDS", 1, "f")[0] if way.startswith("h") else node.ask("TTL", key)
    assert 0 < left <= 13 * SKEW and node.ask("GET", counter) == b"1"


@BOTH_WAYS
@pytest.mark.parametrize("way", setters("", 0, ""))
def test_an_expiry_that_is_too_short_for_the_difference_is_refused(nodes, way, home, other):
    counter, key = keys_at(nodes, f"short:{way}:{home}", home, other)
    node = nodes[RIGHT]
    node.ask("SET", counter, 0)
    with far_ahead(nodes):
        reply = transact(nodes, ("INCR", counter), ("SET", f"{{{key}}}:long", 1, "EX", 3600),
                         *setters(key, 11 * FAR, node.ask("DUMP", counter))[way])
    assert REFUSED in str(reply)
    assert node.ask("GET", counter) == b"0" and node.ask("EXISTS", key) == 0


@BOTH_WAYS
def test_expiries_in_both_slots_are_set(nodes, home, other):
    first, second = keys_at(nodes, f"both:{home}", home, other)
    assert transact(nodes, ("SET", first, 1, "EX", 3600), ("SET", second, 1, "EX", 3600)) == [b"OK"] * 2
    assert nodes[RIGHT].ask("MSETEX", 2, first, 2, second, 2, "EX", 7200) == 1
    assert all(7000 < nodes[RIGHT].ask("TTL", key) <= 7200 + SKEW for key in (first, second))


@BOTH_WAYS
def test_msetex_over_slots_is_refused_as_a_transaction_is(nodes, home, other):
    first, second = keys_at(nodes, f"msetex:{home}", home, other)
    with far_ahead(nodes):
        assert REFUSED in str(nodes[RIGHT].ask("MSETEX", 2, first, 1, second, 1, "EX", 30))


@BOTH_WAYS
def test_what_needs_no_clock_is_not_refused(nodes, home, other):
    counter, key = keys_at(nodes, f"none:{home}", home, other)
    later = int(time.time()) + 3600
    assert transact(nodes, ("INCR", counter), ("HSET", key, "a", 1, "b", 2),
                    ("HEXPIREAT", key, later, "FIELDS", 1, "a"), ("HEXPIRE", key, 0, "FIELDS", 1, "b"),
                    ("EXPIREAT", key, later), ("EXPIRE", key, 0)) == [1, 2, [1], [2], 1, 1]


@BOTH_WAYS
def test_a_long_expiry_excuses_no_other_use_of_the_time(nodes, home, other):
    counter, key = keys_at(nodes, f"ttl:{home}", home, other)
    with far_ahead(nodes):
        assert REFUSED in str(transact(nodes, ("INCR", counter), ("SET", key, 1, "EX", 3600), ("TTL", key)))
