"""Commands on all keys and about the server, within MULTI and scripts."""

import contextlib
import hashlib
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from differential import Wire
from filling import fill, numbered
from placement import keys_of
from torc_cluster import encode, key_for, slot_of, wait_until
from users import add_user, forget_users, login, set_user

SCAN_ALL = """
local cursor, found = '0', {}
repeat
    local page = redis.call('scan', cursor, 'count', 7, unpack(ARGV))
    for _, key in ipairs(page[2]) do found[#found + 1] = key end
    cursor = page[1]
until cursor == '0'
table.sort(found)
return found
"""
SCAN_PAGES = """
local cursor, pages = '0', {}
repeat
    local page = redis.call('scan', cursor, unpack(ARGV))
    cursor, pages[#pages + 1] = page[1], page[2]
until cursor == '0'
return pages
"""
DELETE_MATCHING = """
local keys = redis.call('keys', ARGV[1])
for _, key in ipairs(keys) do redis.call('del', key) end
return {#keys, redis.call('dbsize')}
"""
LOADED = "return 'loaded in MULTI'"
LOADED_SHA = hashlib.sha1(LOADED.encode()).hexdigest()


def multi(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def script(text, *keys):
    return ("EVAL", text, len(keys), *keys)


def exchange(raw, requests):
    raw.send(b"".join(encode(*words) for words in requests))
    return [raw.reply() for _ in requests]


CONVERSATION = [
    *multi(("DBSIZE",), ("KEYS", "*"), ("RANDOMKEY",), ("SCAN", 0), ("FLUSHDB",)),
    *multi(("SET", "a", 1), ("KEYS", "*"), ("RANDOMKEY",), ("PING",), ("DEL", "a"), ("DBSIZE",),
           ("SET", "b", 1)),
    ("MSET", *[word for number in range(40) for word in (f"k:{number}", number)]),
    ("RPUSH", "list", 1),
    ("EVAL", SCAN_ALL, 0),
    ("EVAL", SCAN_ALL, 0, "match", "k:1*"),
    ("EVAL_RO", SCAN_ALL, 1, "b", "type", "list"),
    *multi(("SCAN", "x"), ("SCAN", 0, "COUNT", 0), ("FLUSHDB", "now"), ("DBSIZE",)),
    script("return redis.pcall('scan', 'x')"),
    script("redis.call('set', KEYS[1], 1, 'px', 1) local found = redis.call('keys', 'brief') "
           "redis.call('del', KEYS[1]) return found", "brief"),
    ("EVAL", DELETE_MATCHING, 0, "k:2*"),
    *multi(("INCR", "k:2"), ("EVAL", DELETE_MATCHING, 0, "k:2*"), ("GET", "k:2")),
    *multi(("SELECT", 3), ("SET", "a", 3), ("DBSIZE",), ("SELECT", 0), ("DBSIZE",)),
    *multi(("SET", "early", 1), ("FLUSHDB",), ("GET", "early"), ("INCR", "k:5"), ("KEYS", "*")),
    ("KEYS", "*"),
    script("redis.call('select', 3) return redis.call('keys', '*')"),
    script("redis.call('set', 'c', 1) redis.call('flushall', 'async') redis.call('set', 'd', 1) "
           "redis.call('select', 3) return redis.call('dbsize')"),
    ("KEYS", "*"),
    ("WATCH", "d"), ("INCR", "d"), *multi(("FLUSHALL",), ("CLIENT", "SETNAME", "never")),
    ("MULTI",), ("FLUSHALL",), ("DISCARD",),
    ("GET", "d"),
    *multi(("CLIENT", "GETNAME"), ("INCR", "d"), ("CLIENT", "SETNAME", "named"), ("INCR", "e"),
           ("CLIENT", "GETNAME"), ("CONFIG", "GET", "databases"), ("ACL", "WHOAMI")),
    *multi(("CLIENT", "SETNAME", "a b"), ("SELECT", 0), ("CLIENT", "GETNAME")),
    *multi(("SCRIPT", "LOAD", LOADED), ("EVALSHA", LOADED_SHA, 0),
           ("SCRIPT", "EXISTS", LOADED_SHA, "0" * 40)),
    *multi(("PUBSUB", "NUMSUB", "nobody"), ("PUBSUB", "CHANNELS", "nobody"), ("BLPOP", "none", 0)),
    script("return {redis.call('pubsub', 'numsub', 'nobody'), redis.call('blpop', 'none', 0)}"),
    script("return {type(redis.call('wait', 9, 0)), redis.call('info', 'server'):sub(1, 8)}", "d"),
]


@pytest.mark.parametrize("count, protocol", [(3, 2), (3, 3), (1, 2)])
def test_replies_are_those_of_redis(request, redis_server, count, protocol):
    nodes = request.getfixturevalue("cluster") if count == 3 else request.getfixturevalue("new_cluster")(1)
    for node in nodes.nodes:
        with Wire(redis_server) as control, Wire(node.port) as torc:
            for wire in (control, torc):
                exchange(wire, [("HELLO", protocol), ("FLUSHALL",)])
            replies = zip(CONVERSATION, exchange(control, CONVERSATION), exchange(torc, CONVERSATION))
            for number, (words, expected, got) in enumerate(replies):
                assert got == expected, (number, words)


@pytest.mark.parametrize("tag", ["", "{one slot}"])
def test_a_script_scans_in_few_pages_that_it_can_unpack(cluster, tag):
    def scan(*options):
        pages = cluster[0].ask("EVAL", SCAN_PAGES, 0, *options)
        return sorted(key for page in pages for key in page), [len(page) for page in pages]

    keys = sorted(f"{tag}{number}".encode() for number in range(6000))
    assert cluster[0].ask("MSET", *[word for key in keys for word in (key, 1)]) == b"OK"
    found, sizes = scan("MATCH", "*777")
    assert found == [key for key in keys if key.endswith(b"777")] and len(sizes) <= 2
    found, sizes = scan()
    assert found == keys and len(sizes) <= 45 and max(sizes) <= 1000
    assert max(sizes[:8]) <= 40  # within a slot, a page ends only between buckets
    found, sizes = scan("COUNT", 900)
    assert found == keys and len(sizes) <= 25 and max(sizes) <= 1000
    assert scan("COUNT", 6001) == (keys, [6000])


def test_each_new_scan_respects_count(cluster):
    fill(cluster[0], numbered("key:", 500), "1")
    again = "local page for _ = 1, 20 do page = redis.call('scan', 0, 'count', 5) end return page[2]"
    with cluster[0].raw() as raw:
        assert 0 < len(raw.command("EVAL", again, 0)) <= 5
        raw.command("MULTI")
        raw.command("SCAN", 0, "COUNT", 5)
        assert 0 < len(raw.command("EXEC")[0][1]) <= 5


@pytest.mark.long
def test_a_script_can_read_the_large_values_of_a_page(new_cluster):
    node = new_cluster(3, ["--memory", "96mb"])[0]
    fill(node, numbered("key:", 3000), b"x" * 50000)
    script = "return #redis.call('mget', unpack(redis.call('scan', 0, 'count', 10)[2]))"
    with node.raw() as raw:
        assert 0 < raw.command("EVAL", script, 0) <= 10


def test_what_redis_refuses_in_scripts_is_refused(cluster):
    for words in ("'config', 'get', 'port'", "'client', 'id'", "'script', 'load', ''"):
        assert "not allowed from script" in str(cluster[0].ask("EVAL", f"return redis.call({words})", 0))
    refusal = cluster[0].ask("EVAL_RO", "return redis.call('flushdb')", 0)
    assert "Write commands are not allowed" in str(refusal)


def test_commands_about_the_client_and_its_node_are_executed_there(cluster):
    primaries = cluster.primaries()
    key = key_for(lambda slot: primaries[slot] is cluster[1])
    with cluster[0].raw() as raw:
        own = raw.command("CLIENT", "ID")
        count, info, number, listed, replicas = exchange(raw, multi(
            ("INCR", key), ("INFO", "server"), ("CLIENT", "ID"), ("CLIENT", "LIST", "ID", own),
            ("WAIT", 9, 0)))[-1]
    assert (count, number, replicas) == (1, own, 1)
    assert f"tcp_port:{cluster[0].port}\r\n".encode() in info
    assert listed.startswith(b"id=%d " % own)


def test_the_direct_port_means_one_node(cluster):
    keys = [key.encode() for key in keys_of(cluster, *cluster.nodes * 10)]
    cluster[0].client().mset(dict.fromkeys(keys, 1))
    for node in cluster.nodes:
        with node.raw(direct=True) as raw:
            own = sorted(raw.command("KEYS", "*"))
            assert 0 < len(own) < 30
            assert raw.command("EVAL", SCAN_ALL, 0) == raw.command("EVAL", SCAN_ALL, 1, own[0]) == own
            deleted, before, selected, flushed, after = exchange(raw, multi(
                ("DEL", own[0]), ("DBSIZE",), ("SELECT", 1), ("FLUSHDB",), ("DBSIZE",)))[-1]
            assert (deleted, before, flushed, after) == (1, len(own) - 1, b"OK", 0)
            assert "not allowed in cluster mode" in str(selected)
            keys = [key for key in keys if key not in own]
            assert sorted(node.client().keys()) == sorted(keys)


def test_a_script_of_the_direct_port_stays_at_its_node(cluster):
    keys = [key.encode() for key in keys_of(cluster, *cluster.nodes * 10)]
    cluster[0].client().mset(dict.fromkeys(keys, 1))
    with cluster[0].raw(direct=True) as raw:
        own = raw.command("KEYS", "*")
        others = sorted(set(keys) - set(own))
        for write in ("'del', ARGV[1]", "'del', keys[2], ARGV[1]", "'rename', keys[2], ARGV[1]"):
            text = f"local keys = redis.call('keys', '*') redis.call('del', keys[1]) redis.call({write})"
            assert "non local key" in str(raw.attempt("EVAL", text, 0, others[0]))
        assert raw.command("EVAL", DELETE_MATCHING, 0, "*") == [len(own), 0]
    assert sorted(cluster[0].client().keys()) == others


def test_a_flush_of_the_direct_port_does_not_follow_its_slot(new_cluster):
    """The pause holds the scripts back until the slots of some have another primary."""
    cluster = new_cluster(1, room=2)
    keys = [f"key:{number}".encode() for number in range(30)]
    cluster[0].client().mset(dict.fromkeys(keys, 1))
    assert cluster[0].ask("CLIENT", "PAUSE", 600_000, "WRITE", direct=True) == b"OK"
    with contextlib.ExitStack() as stack:
        raws = [stack.enter_context(cluster[0].raw(direct=True)) for _ in keys]
        for key, raw in zip(keys, raws):
            assert raw.command("PING") == b"PONG"
            raw.send(encode(*script("return redis.call('flushdb')", key)))
        cluster.add()
        cluster.wait_formed()
        moved = cluster[1].ask("KEYS", "*", direct=True)
        assert 0 < len(moved) < len(keys)
        assert cluster[0].ask("CLIENT", "UNPAUSE", direct=True) == b"OK"
        for key, raw in zip(keys, raws):
            reply = raw.reply()
            assert str(reply).startswith(("TRYAGAIN", "MOVED")) if key in moved else reply == b"OK", reply
    assert sorted(cluster[0].client().keys()) == sorted(moved)


@pytest.mark.failover
def test_no_command_on_all_keys_leaves_out_a_slot(new_cluster):
    cluster = new_cluster(3, ["--copies", 1, "--replace-after", 0])
    cluster[0].client().mset({f"key:{number}": 1 for number in range(30)})
    own = cluster[0].ask("DBSIZE", direct=True)
    cluster[2].pause()
    wait_until(lambda: all(cluster.info(node)["cluster_nodes_down"] == "1" for node in cluster.nodes[:2]), 30)
    commands = [("DBSIZE",), ("KEYS", "*"), ("KEYS", "*" + "x" * 600_000), ("SCAN", 0), ("RANDOMKEY",),
                ("FLUSHDB",), ("FLUSHALL",), script("return redis.call('dbsize')")]
    with ThreadPoolExecutor(len(commands)) as pool:
        for words, reply in zip(commands, pool.map(lambda words: cluster[0].ask(*words), commands)):
            assert str(reply).startswith(("CLUSTERDOWN", "TRYAGAIN")), (words[0], reply)
    assert cluster[0].ask("DBSIZE", direct=True) == own
    cluster[2].resume()
    wait_until(lambda: isinstance(cluster[0].ask("DBSIZE"), int), 30)
    assert cluster[0].ask("DBSIZE") == 30


def test_scripts_see_their_own_writes_and_no_uncommitted_ones(cluster):
    """Each holds slots while it looks, so they would wait for each other."""
    text = """
    redis.call('rename', KEYS[1], KEYS[2])
    redis.call('set', KEYS[3], 1)
    local seen = {redis.call('keys', '*draft*'), redis.call('keys', 'kept:?'), redis.call('dbsize')}
    redis.call('del', KEYS[3])
    redis.call('rename', KEYS[2], KEYS[1])
    return seen
    """
    kept = {f"kept:{number}".encode() for number in range(3)}
    cluster[0].client().mset(dict.fromkeys(kept, 1))

    def look(number):
        own = [f"kept:{number}".encode(), f"{{kept:{number}}}draft".encode(), f"draft:{number}".encode()]
        client = cluster[number].client()
        for _ in range(15):
            drafts, others, size = client.eval(text, 3, *own)
            assert (sorted(drafts), set(others), size) == (sorted(own[1:]), kept - {own[0]}, 4)

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(look, range(3)))


def test_a_flush_reaches_replicas_and_watchers(cluster):
    """One slot has so many keys that a helper empties it."""
    keys = [f"key:{number}" for number in range(200)] + [f"{{many}}{number}" for number in range(3000)]
    cluster[0].client().mset(dict.fromkeys(keys, 1))
    with cluster[1].raw() as watcher, cluster[0].raw() as raw:
        assert watcher.command("WATCH", "key:7") == b"OK"
        assert exchange(raw, multi(("FLUSHDB",), ("INCR", "key:8")))[-1] == [b"OK", 1]
        assert exchange(watcher, multi(("PING",)))[-1] is None
    assert cluster[2].client().keys() == [b"key:8"]
    slots = [slot_of(key) for key in ("key:7", "key:8", "{many}")]
    wait_until(lambda: [cluster.copies(slot) for slot in slots] == [[], [1, 1], []])


@pytest.fixture
def restricted(cluster):
    """A connection of a user who may not send KEYS, nor PING."""
    add_user(cluster[0], "app", "~*", "+@all", "-keys", "-ping")
    with login(cluster[0], "app") as raw:
        yield raw
    forget_users(cluster)


def test_the_rules_of_users_apply(cluster, restricted):
    refusal = restricted.attempt(*script("redis.call('keys', '*')"))
    assert "no permissions to run the 'keys' command" in str(refusal)
    assert "EXECABORT" in str(exchange(restricted, multi(("KEYS", "*")))[-1])
    for change, permitted in (("-dbsize", True), ("-info", False)):
        assert exchange(restricted, [("MULTI",), ("INFO", "server")]) == [b"OK", b"QUEUED"]
        set_user(cluster[0], "app", change)
        assert isinstance(restricted.attempt("EXEC"), redis.ResponseError) != permitted


def test_a_script_lists_many_keys_after_the_view_has_changed(new_cluster):
    """So many keys are listed by helpers, each of which has done that under the old view."""
    cluster = new_cluster(1, room=2)
    cluster[0].client().mset({f"key:{number}": 1 for number in range(30_000)})
    count = script("return #redis.call('keys', '*')")
    assert [cluster[0].ask(*count) for _ in range(12)] == [30_000] * 12
    cluster.add()
    cluster.wait_formed()
    assert [cluster[0].ask(*count) for _ in range(4)] == [30_000] * 4
