"""A transaction has one clock, however long it takes and wherever its keys are.

A node that is stopped for a while makes transactions slow; the lease is long enough for that.
"""

import contextlib
import pathlib
import time

import pytest

from persisted import ok
from torc_cluster import Cluster, encode, key_for, parse_info, wait_until

LIFE_MS = 500  # of keys that expire during a transaction


@pytest.fixture(scope="module")
def nodes():
    with Cluster(3, ["--copies", 1, "--lease-ms", 10000, "--threads", 2]) as cluster:
        yield cluster


@pytest.fixture
def key_at(nodes, request):
    """key_at(n, name): a key of this test that node n leads."""
    primaries = nodes.primaries()
    return lambda place, name: key_for(lambda slot: primaries[slot] is nodes[place],
                                       f"{request.node.name}:{name}")


def now_ms():
    return time.time() * 1000


def microseconds(reply):
    return int(reply[0]) * 10**6 + int(reply[1])


def multi(*commands):
    return b"".join(encode(*words) for words in (("MULTI",), *commands, ("EXEC",)))


def last_reply(raw, count):
    return [raw.reply() for _ in range(count)][-1]


def proxied(node):
    return int(parse_info(node.ask("INFO", "everything", direct=True))["commands_proxied"])


@contextlib.contextmanager
def stopped(node):
    node.pause()
    try:
        threads = pathlib.Path(f"/proc/{node.process.pid}/task")  # they do not all stop at once
        wait_until(lambda: all(") T " in (thread / "stat").read_text() for thread in threads.iterdir()))
        yield
    finally:
        node.resume()


def set_expiring(node, key):
    """Sets a key that expires soon, and returns when."""
    expiry_ms = int(now_ms()) + LIFE_MS
    assert node.ask("SET", key, 5, "PXAT", expiry_ms) == b"OK"
    return expiry_ms


@pytest.mark.parametrize("place", [0, 1], ids=["in the home slot", "in another slot"])
def test_a_key_that_a_script_has_seen_does_not_expire_under_it(nodes, key_at, place):
    home, key, far = key_at(0, "home"), key_at(place, "key"), key_at(2, "far")
    script = """
        local before = redis.call('time')
        local seen = redis.call('exists', KEYS[2])
        local left = redis.call('pttl', KEYS[2])
        redis.call('get', KEYS[3])
        local count = redis.call('incr', KEYS[2])
        return {seen, count, left, redis.call('pttl', KEYS[2]), before, redis.call('time')}"""
    ok(nodes[0], "SCRIPT", "LOAD", script)
    expiry_ms = set_expiring(nodes[0], key)
    with nodes[0].raw() as raw:
        with stopped(nodes[2]):
            raw.send(encode("EVAL", script, 3, home if place else key, key, far))
            wait_until(lambda: now_ms() > expiry_ms + 50)
        seen, count, left, left_later, before, after = raw.reply()
    assert before == after
    if microseconds(before) // 1000 < expiry_ms:
        assert (seen, count, left, left_later) == (1, 6, *[expiry_ms - microseconds(before) // 1000] * 2)
        assert nodes[0].ask("EXISTS", key) == 0
    else:  # the machine was so slow that it began, or began again, after that
        assert (seen, count, left, left_later) == (0, 1, -2, -1)


def test_every_use_of_time_in_a_transaction_over_slots_is_the_same(nodes, key_at):
    keys = [key_at(place, name) for name in ("string", "hash", "stream") for place in (0, 1, 2)]
    strings, hashes, streams = keys[:3], keys[3:6], keys[6:]
    pair = [key_at(1, "one"), key_at(2, "two")]
    commands = [("TIME",)]
    for string, hash_key, stream in zip(strings, hashes, streams):
        commands += [("SET", string, "v", "PX", 60000), ("PEXPIRETIME", string), ("PTTL", string),
                     ("HSETEX", hash_key, "PX", 60000, "FIELDS", 1, "f", "v"),
                     ("HPEXPIRETIME", hash_key, "FIELDS", 1, "f"),
                     ("XGROUP", "CREATE", stream, "g", 0, "MKSTREAM"), ("XADD", stream, "*", "f", "v"),
                     ("XREADGROUP", "GROUP", "g", "c", "STREAMS", stream, ">"),
                     ("EVAL", "for i = 1, 2e6 do end return redis.call('time')", 1, string),  # on a helper
                     ("XPENDING", stream, "g", "-", "+", 1)]
    commands += [("MSETEX", 2, pair[0], "v", pair[1], "v", "PX", 60000), ("RENAME", pair[0], pair[1]),
                 ("PTTL", pair[1]), ("TIME",)]
    with nodes[1].raw() as raw:
        raw.send(multi(*commands))
        first, *replies, _, _, left, last = last_reply(raw, len(commands) + 2)
    at_ms = microseconds(first) // 1000
    assert (left, last) == (60000, first)
    for place in range(3):
        _, expiry, left, _, field_expiry, _, entry, _, script_time, pending = replies[10 * place:][:10]
        assert (expiry, left, field_expiry) == (at_ms + 60000, 60000, [at_ms + 60000])
        assert (entry, script_time, pending[0][2]) == (b"%d-0" % at_ms, first, 0)


@pytest.mark.parametrize("keys", [0, 1])
def test_time_stands_still_in_one_slot_and_without_keys(nodes, key_at, keys):
    key = key_at(1, "key")
    script = "local a = redis.call('time') for i = 1, ARGV[1] do end return {a, redis.call('time')}"
    for steps in (1000, 2000000):
        before, after = nodes[0].ask("EVAL", script, keys, *[key] * keys, steps)
        assert before == after
    with nodes[0].raw() as raw:
        commands = [("TIME",), *[("GET", key) if keys else ("PING",)] * 100, ("TIME",)]
        raw.send(multi(*commands))
        replies = last_reply(raw, len(commands) + 2)
    assert replies[0] == replies[-1]


def test_scripts_of_one_pipeline_have_times_of_their_own(nodes, key_at):
    """Rate limiters make the members of a sorted set of them."""
    with nodes[0].raw() as raw:
        raw.send(encode("EVAL", "return redis.call('time')", 1, key_at(0, "key")) * 100)
        times = [microseconds(raw.reply()) for _ in range(100)]
    assert times == sorted(set(times))


def test_a_transaction_sees_no_key_alive_after_others_have_seen_a_later_one_expire(nodes, key_at):
    early, late, far, written = key_at(0, "early"), key_at(1, "late"), key_at(2, "far"), key_at(1, "written")
    expiry_ms = set_expiring(nodes[0], early)
    assert nodes[0].ask("SET", late, 5, "PXAT", expiry_ms + 1) == b"OK"
    # What it writes at first must not stay when it is executed again.
    script = """
        local seen = redis.call('exists', KEYS[1])
        redis.call('rpush', KEYS[1] .. ':log', seen)
        if seen == 1 then redis.call('set', KEYS[4], 1) end
        local name = redis.call('get', KEYS[2]) or KEYS[3]
        return {seen, redis.call('exists', name)}"""
    ok(nodes[0], "SCRIPT", "LOAD", script)
    wait_until(lambda: nodes[0].ask("EXISTS", f"{early}:log", far) == 0)
    with nodes[0].raw() as raw:
        with stopped(nodes[2]):
            raw.send(encode("EVAL", script, 4, early, far, late, written))
            wait_until(lambda: now_ms() > expiry_ms + 1)
            assert nodes[1].ask("EXISTS", late) == 0
        assert raw.reply() == [0, 0]
    assert nodes[0].ask("LRANGE", f"{early}:log", 0, -1) == [b"0"]
    assert nodes[0].ask("EXISTS", written) == 0


def test_time_does_not_go_back_for_transactions_that_share_a_key(nodes, key_at):
    home, far, shared = key_at(0, "home"), key_at(2, "far"), key_at(1, "shared")
    script = """
        if KEYS[2] then redis.call('get', KEYS[2]) end
        local time = redis.call('time')
        return redis.call('rpush', ARGV[1], time[1] .. string.format('%06d', time[2]))"""
    ok(nodes[0], "SCRIPT", "LOAD", script)
    with nodes[0].raw() as raw:
        with stopped(nodes[2]):
            sent = proxied(nodes[0])
            raw.send(encode("EVAL", script, 2, home, far, shared))
            wait_until(lambda: proxied(nodes[0]) > sent)
            assert nodes[1].ask("EVAL", script, 1, shared, shared) == 1
        assert raw.reply() == 2
    times = [int(text) for text in nodes[0].ask("LRANGE", shared, 0, -1)]
    assert times == sorted(times)
