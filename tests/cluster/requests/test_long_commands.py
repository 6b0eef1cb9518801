"""Commands so large that they take longer than a lease. They take no node down.

sim_real checks that other clients are served meanwhile, and `./dev bench pauses` how soon."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from placement import keys_of
from slot_locks import requests_at
from torc_cluster import encode, key_for, parse_info, slot_of, wait_until

MEGABYTE = 1 << 20
MEMBERS = 200_000


def add_members(raw, key, members=MEMBERS):
    for first in range(0, members, 5000):
        words = [word for i in range(first, first + 5000) for word in (str(i % 9973), f"member:{i}")]
        assert raw.command("ZADD", key, *words) == 5000


@pytest.mark.parametrize("forwarded", [False, True], ids=["own key", "key of another node"])
@pytest.mark.long(cases=["own key"])
def test_a_pipeline_goes_on_behind_a_long_command(new_cluster, forwarded):
    cluster = new_cluster(2, ["--threads", "1"])
    table = cluster.primaries()
    node = cluster[0]
    tag = "{%s}" % key_for(lambda slot: (table[slot] is node) != forwarded)
    other = key_for(lambda slot: table[slot] is node and slot != slot_of(tag), "other")
    with node.raw(limit=60) as busy, node.raw(limit=60) as counter:
        add_members(busy, tag + "a")
        busy.send(encode("ZUNIONSTORE", tag + "b", 1, tag + "a") + encode("ZCARD", tag + "b")
                  + encode("SET", other, "x") + encode("GET", other))
        assert counter.command("DBSIZE") >= 1  # it waits for the slot
        assert [busy.reply() for _ in range(4)] == [MEMBERS, MEMBERS, b"OK", b"x"]
        assert counter.command("ZCARD", tag + "b") == MEMBERS


@pytest.mark.parametrize("forwarded", [False, True], ids=["own key", "key of another node"])
@pytest.mark.long
def test_a_long_stream_is_read_at_once(new_cluster, forwarded):
    """Also by one who would have waited for entries."""
    cluster = new_cluster(2, ["--threads", "1"])
    table = cluster.primaries()
    node = cluster[0]
    primary = cluster[1] if forwarded else node
    key = key_for(lambda slot: table[slot] is primary)
    with node.raw(limit=60) as busy:
        for first in range(1, MEMBERS, 1000):
            busy.send(b"".join(encode("XADD", key, number, "f", number)
                               for number in range(first, first + 1000)))
            assert [busy.reply() for _ in range(1000)][-1] == b"%d-0" % (first + 999)
        [[name, entries]] = busy.command("XREAD", "BLOCK", 0, "STREAMS", key, 0)
        assert name == key.encode() and len(entries) == MEMBERS
        busy.send(encode("XREAD", "BLOCK", 1, "STREAMS", key, MEMBERS))
        assert busy.reply() is None


@pytest.mark.failover
def test_a_replica_has_what_followed_a_long_command(new_cluster):
    """Effects queue behind one that the replica still applies, and all are there when it takes over."""
    cluster = new_cluster(3, ["--threads", "1"])
    tag = "{t}"
    node = cluster.primary(tag)
    with node.raw(direct=True, limit=60) as raw:
        add_members(raw, tag + "a")
        raw.send(encode("ZUNIONSTORE", tag + "b", 1, tag + "a")
                 + b"".join(encode("ZADD", tag + "b", i, f"new:{i}") for i in range(100)))
        assert [raw.reply() for _ in range(101)] == [MEMBERS] + 100 * [1]
    node.kill()
    left = cluster.running()[0].client(socket_timeout=60)
    wait_until(lambda: left.zcard(tag + "b") == MEMBERS + 100, 30)
    assert left.zscore(tag + "b", "new:99") == 99


ACROSS = {
    "ZUNIONSTORE": lambda source, target: (("ZUNIONSTORE", target, 1, source), MEMBERS),
    "COPY": lambda source, target: (("COPY", source, target), 1),
    "RENAME": lambda source, target: (("RENAME", source, target), b"OK"),
    "script": lambda source, target: (
        ("EVAL", "return redis.call('ZRANGESTORE', KEYS[2], KEYS[1], 0, -1)", 2, source, target), MEMBERS),
}


@pytest.mark.failover
@pytest.mark.parametrize("name", ACROSS)
def test_a_long_command_over_slots_outlasts_timeouts_and_its_primary(new_cluster, name):
    cluster = new_cluster(3, ["--threads", "1"])
    source, target = keys_of(cluster, cluster[0], cluster[1])
    words, expected = ACROSS[name](source, target)
    with cluster[2].raw(limit=100) as busy:
        add_members(busy, source)
        assert busy.command("CONFIG", "SET", "proxy-timeout-ms", 1000) == b"OK"
        assert busy.command(*words) == expected
    cluster[1].kill()  # perhaps before it has applied the result
    left = cluster[0].client(socket_timeout=60)
    wait_until(lambda: left.zcard(target) == MEMBERS, 60)
    wait_until(lambda: left.zcard(source) == (0 if name == "RENAME" else MEMBERS), 60)


def test_long_transactions_on_the_same_slots_are_serial(new_cluster):
    cluster = new_cluster(2, ["--threads", "2"])
    keys = keys_of(cluster, *cluster.nodes)

    def append(number):
        with cluster[number % 2].client(socket_timeout=100).pipeline() as both:
            for key in keys if number % 4 < 2 else reversed(keys):
                both.append(key, bytes([number]) * (MEGABYTE if number % 3 else 1))
            first, second = both.execute()
        return first == second

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(append, range(24)))
    first, second = cluster[0].client().mget(keys)
    assert (len(first), first == second) == (16 * MEGABYTE + 8, True)


def test_a_long_command_on_small_values_of_several_slots_leaves_the_worker(new_cluster):
    node = new_cluster(1, ["--threads", "1"])[0]
    client = node.client()
    client.mset({"a": "x" * 11_000, "b": "xy" * 5_500})
    assert client.execute_command("LCS", "a", "b", "LEN") == 5_500
    assert client.info("everything")["transactions_restarted"] == 1


def test_a_long_read_in_a_transaction_is_tried_once_while_a_replica_is_silent(new_cluster):
    """The step that finds the read too long releases the home slot, and its reply waits for the replica."""
    cluster = new_cluster(2, ["--threads", "1"])
    node = cluster[0]
    large, written = keys_of(cluster, node, node)
    with node.raw(limit=60) as reader, node.raw(limit=60) as writer:
        add_members(reader, large)
        cluster[1].pause()
        try:
            writer.send(encode("SET", written, "new"))
            wait_until(lambda: requests_at(node))
            reads = encode("ZRANGE", large, 0, -1) + encode("GET", written)
            reader.send(encode("MULTI") + reads + encode("EXEC"))
            assert [reader.reply() for _ in range(3)] == [b"OK", b"QUEUED", b"QUEUED"]
            for _ in range(100):  # each lets the worker take a turn
                node.ask("PING")
        finally:
            cluster[1].resume()
        members, value = reader.reply()
        assert (len(members), value, writer.reply()) == (MEMBERS, b"new", b"OK")
    assert int(parse_info(node.ask("INFO", "everything"))["transactions_restarted"]) == 1


@pytest.mark.parametrize("commands, is_long", [(2, False), (20, True)])
def test_a_transaction_leaves_the_worker_if_it_adds_many_members(new_cluster, commands, is_long):
    node = new_cluster(1, ["--threads", "1"])[0]

    def tasks():
        return int(parse_info(node.ask("INFO"))["helper_tasks"])

    before = tasks()
    with node.raw() as raw:
        raw.command("MULTI")
        for first in range(0, commands * 1000, 1000):
            raw.command("SADD", "set", *range(first, first + 1000))
        assert raw.command("EXEC") == [1000] * commands
    assert (tasks() > before) == is_long
