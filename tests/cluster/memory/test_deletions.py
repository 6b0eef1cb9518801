"""A request that deletes is not refused for its undo log, and does not wait for each command."""

import json

import pytest

from memory_peak import LIMIT, peak, send, send_well
from torc_cluster import encode, parse_info, wait_until

COUNT = 60_000
DELETED = 54_000
KEY = "{a}a:name:of:an:ordinary:length"
VALUE = "v" * 100
# A wait that makes room covers 1 or 2 % of --memory. A script over slots may also wait in each of its rounds.
WAITS_MAX = {"one_slot": 50, "over_slots": DELETED // 100}


def in_batches(head, words, count=COUNT):
    return [(*head, *[word for i in range(first, first + 500) for word in words(i)])
            for first in range(0, count, 500)]


def keys():
    return in_batches(["MSET"], lambda i: (f"{KEY}{i}", "v"))


def fields():
    return in_batches(["HSET", KEY], lambda i: (f"f{i}", VALUE))


def members():
    return in_batches(["SADD", KEY], lambda i: [f"m{i}"])


def scores():
    return in_batches(["ZADD", KEY], lambda i: (i, f"m{i}"))


def elements():
    return in_batches(["RPUSH", KEY], lambda i: [i])


def entries():
    return [("XADD", KEY, f"{i + 1}-0", "f", "v") for i in range(COUNT)]


def document():
    return [("JSON.SET", KEY, "$", json.dumps([VALUE] * COUNT))]


def each(arguments):
    return f"for i = 0, {DELETED - 1} do redis.call({arguments}) end"


SCAN_AND_DELETE = f"""
    local cursor, left = '0', {DELETED}
    while left > 0 do
        local found = redis.call('HSCAN', KEYS[1], cursor, 'COUNT', 300, 'NOVALUES')
        cursor = found[1]
        for i = 1, math.min(#found[2], left) do left = left - redis.call('HDEL', KEYS[1], found[2][i]) end
    end"""

COUNT_KEYS = ("EVAL", "return #redis.call('KEYS', '{a}*')", 0)

# What is stored, a script that deletes DELETED of it, and a command that counts the rest.
KINDS = {
    "del": (keys, each("'DEL', KEYS[1] .. i"), COUNT_KEYS),
    "unlink": (keys, each("'UNLINK', KEYS[1] .. i"), COUNT_KEYS),
    "hdel": (fields, each("'HDEL', KEYS[1], 'f' .. i"), ("HLEN", KEY)),
    "hscan": (fields, SCAN_AND_DELETE, ("HLEN", KEY)),
    "srem": (members, each("'SREM', KEYS[1], 'm' .. i"), ("SCARD", KEY)),
    "spop": (members, each("'SPOP', KEYS[1]"), ("SCARD", KEY)),
    "zrem": (scores, each("'ZREM', KEYS[1], 'm' .. i"), ("ZCARD", KEY)),
    "zremrange": (scores, each("'ZREMRANGEBYRANK', KEYS[1], 0, 0"), ("ZCARD", KEY)),
    "lpop": (elements, each("'LPOP', KEYS[1]"), ("LLEN", KEY)),
    "ltrim": (elements, each("'LTRIM', KEYS[1], 1, -1"), ("LLEN", KEY)),
    "xdel": (entries, each("'XDEL', KEYS[1], i + 1"), ("XLEN", KEY)),
    "xtrim": (entries, f"redis.call('XTRIM', KEYS[1], 'MAXLEN', {COUNT - DELETED})", ("XLEN", KEY)),
    "json": (document, each("'JSON.DEL', KEYS[1], '$[-1]'"), ("JSON.ARRLEN", KEY)),
}
FIRST = {"one_slot": "", "over_slots": "redis.call('DEL', 'other') "}


def figure(node, name):
    return int(parse_info(node.ask("INFO"))[name])


def full_cluster(new_cluster, eviction, requests, size=1):
    """Only the keys that fill the nodes have an expiry."""
    cluster = new_cluster(size, ["--memory", LIMIT, "--threads", 1, "--eviction", eviction])
    send_well(cluster[0], requests)
    send(cluster[0], (("SET", f"filler:{i}", b"x" * 10_000, "EX", 9999) for i in range(5500)))
    return cluster


def run(node, text):
    return send(node, [("EVAL", text + " return 'done'", 1, KEY)])[0]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("slots", FIRST)
@pytest.mark.parametrize("eviction", ["none", "volatile-lru"])
@pytest.mark.long
def test_a_script_deletes_much_from_a_full_node(new_cluster, eviction, slots, kind):
    requests, text, count = KINDS[kind]
    node = full_cluster(new_cluster, eviction, requests())[0]
    assert run(node, FIRST[slots] + text) == b"done"
    assert node.ask(*count) == COUNT - DELETED
    assert figure(node, "memory_helper_waits") < WAITS_MAX[slots]


@pytest.mark.parametrize("slots", FIRST)
def test_a_function_deletes_many_keys_at_a_full_primary_and_its_replica(new_cluster, slots):
    requests, text, count = KINDS["del"]
    cluster = full_cluster(new_cluster, "none", requests(), size=2)
    library = f"""#!lua name=clean
        redis.register_function{{function_name = 'clean', flags = {{'allow-oom'}},
                                 callback = function(KEYS) {FIRST[slots]} {text} return 'done' end}}"""
    assert cluster[0].ask("FUNCTION", "LOAD", library) == b"clean"
    before = cluster[0].ask("DBSIZE")
    assert send(cluster[0], [("FCALL", "clean", 1, KEY)]) == [b"done"]
    assert cluster[0].ask("DBSIZE") == before - DELETED
    for node in cluster.nodes:
        assert figure(node, "memory_helper_waits") < WAITS_MAX[slots]


@pytest.mark.parametrize("slots", FIRST)
@pytest.mark.long
def test_a_transaction_deletes_from_a_full_node(new_cluster, slots):
    node = full_cluster(new_cluster, "none", fields() + [("SET", "other", 1)])[0]
    first = [("DEL", "other")] if FIRST[slots] else []
    requests = first + in_batches(["HDEL", KEY], lambda i: [f"f{i}"], 20_000)
    assert send(node, [("MULTI",), *requests, ("EXEC",)])[-1] == [1] * len(first) + [500] * 40


OTHER_PURPOSES = {
    "a string": "local s = 'x' while true do s = s .. s end",
    "expiries": "for i = 1, 1e9 do redis.call('EXPIRE', KEYS[1], 1000 + i) end",
    "own fields": "while true do redis.call('HSET', KEYS[1], 'a', 1) redis.call('HDEL', KEYS[1], 'a') end",
}


@pytest.mark.parametrize("purpose", OTHER_PURPOSES)
@pytest.mark.parametrize("slots", FIRST)
@pytest.mark.resident
@pytest.mark.long
def test_a_deletion_gains_a_script_no_memory_for_other_purposes(new_cluster, slots, purpose):
    """It may take a quarter of --memory for the hash that it names, as any script may."""
    node = full_cluster(new_cluster, "none", fields())[0]
    deletions = "for i = 0, 999 do redis.call('HDEL', KEYS[1], 'f' .. i) end "
    assert "OOM command not allowed" in str(run(node, FIRST[slots] + deletions + OTHER_PURPOSES[purpose]))
    assert node.ask("HLEN", KEY) == COUNT
    assert peak(node) < 1.45 * LIMIT


@pytest.mark.resident
@pytest.mark.long
def test_the_holes_that_a_script_leaves_are_compacted_once_the_slot_is_free(new_cluster):
    count = 400_000
    node = new_cluster(1, ["--memory", 2 * LIMIT, "--threads", 1])[0]
    send_well(node, in_batches(["HSET", KEY], lambda i: (f"f{i}", 2 * VALUE), count))
    overhead = figure(node, "used_memory_overhead")
    text = f"for i = 1, {count - 1} do if i % 10 > 0 then redis.call('HDEL', KEYS[1], 'f' .. i) end end"
    with node.raw(limit=120) as raw:
        raw.send(encode("EVAL", text, 1, KEY) + encode("EVAL", "while true do end", 1, KEY))
        # Near the limit, the holes become overhead when rounds of compaction have gained nothing.
        wait_until(lambda: figure(node, "used_memory") < LIMIT / 2, 60)
        node.ask("CONFIG", "SET", "memory", 2 * LIMIT * 9 // 10)
        wait_until(lambda: figure(node, "used_memory_overhead") > overhead + LIMIT / 2, 60)
        wait_until(lambda: node.ask("SCRIPT", "KILL") == b"OK", 60)
        assert raw.reply() is None
        assert "killed" in str(raw.reply())
    assert node.ask("HLEN", KEY) == count // 10
    assert figure(node, "memory_helper_waits") < WAITS_MAX["one_slot"]
    assert peak(node) < 1.5 * 2 * LIMIT
    wait_until(lambda: figure(node, "used_memory_rss") < LIMIT, 30)
