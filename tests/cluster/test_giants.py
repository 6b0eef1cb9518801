"""Values and commands so large that they take longer than a lease. They take no node down.

sim_real checks that other clients are served meanwhile, and `./dev bench pauses` how soon."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from seeds import random_bytes
from torc_cluster import encode, key_for, slot_of, wait_until

MEGABYTE = 1 << 20


def statuses(cluster):
    """What the nodes have logged of each other's status."""
    return [line for node in cluster.nodes for line in node.log().splitlines()
            if line.endswith((" is down", " is syncing"))]


@pytest.fixture(name="hasty")
def hasty_cluster(new_cluster):
    """A large value takes as long as some of its leases."""
    return new_cluster(3, ["--lease-ms", "400", "--proxy-timeout-ms", "1000"])


def test_a_large_value_takes_no_node_down(hasty):
    table = hasty.primaries()
    key = key_for(lambda slot: table[slot] is hasty[0])
    value = random_bytes(MEGABYTE) * 160
    client = hasty[0].client(direct=True, socket_timeout=100)
    before = statuses(hasty)
    assert client.set(key, value)
    assert client.get(key) == value
    assert statuses(hasty) == before


def test_large_values_through_another_node(new_cluster):
    """They travel in parts between the nodes; what follows in a pipeline does not overtake them."""
    cluster = new_cluster(2, ["--threads", "1", "--copies", "1"])
    table = cluster.primaries()
    keys = [key_for(lambda slot: table[slot] is cluster[1], prefix) for prefix in ("a", "b")]
    values = [random_bytes(MEGABYTE) * 17 + b"end", random_bytes(MEGABYTE) * 3]
    with cluster[0].raw(limit=60) as raw:
        for key, value in zip(keys, values):
            raw.send(encode("SET", key, value) + encode("APPEND", key, "!") + encode("STRLEN", key)
                     + encode("DBSIZE") + encode("GET", key))
        for present, value in enumerate(values, 1):
            size = len(value) + 1
            assert [raw.reply() for _ in range(5)] == [b"OK", size, size, present, value + b"!"]


MEMBERS = 200_000


def fill(raw, key, members=MEMBERS):
    for first in range(0, members, 5000):
        words = [word for i in range(first, first + 5000) for word in (str(i % 9973), f"member:{i}")]
        assert raw.command("ZADD", key, *words) == 5000


@pytest.mark.parametrize("forwarded", [False, True], ids=["own key", "key of another node"])
def test_a_pipeline_goes_on_behind_a_long_command(new_cluster, forwarded):
    cluster = new_cluster(2, ["--threads", "1"])
    table = cluster.primaries()
    node = cluster[0]
    tag = "{%s}" % key_for(lambda slot: (table[slot] is node) != forwarded)
    other = key_for(lambda slot: table[slot] is node and slot != slot_of(tag), "other")
    with node.raw(limit=60) as busy, node.raw(limit=60) as counter:
        fill(busy, tag + "a")
        busy.send(encode("ZUNIONSTORE", tag + "b", 1, tag + "a") + encode("ZCARD", tag + "b")
                  + encode("SET", other, "x") + encode("GET", other))
        assert counter.command("DBSIZE") >= 1  # it waits for the slot
        assert [busy.reply() for _ in range(4)] == [MEMBERS, MEMBERS, b"OK", b"x"]
        assert counter.command("ZCARD", tag + "b") == MEMBERS


@pytest.mark.parametrize("forwarded", [False, True], ids=["own key", "key of another node"])
def test_a_long_stream_is_read_at_once(new_cluster, forwarded):
    """Also by one who would have waited for entries."""
    cluster = new_cluster(2, ["--threads", "1"])
    table = cluster.primaries()
    node = cluster[0]
    leader = cluster[1] if forwarded else node
    key = key_for(lambda slot: table[slot] is leader)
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
        fill(raw, tag + "a")
        raw.send(encode("ZUNIONSTORE", tag + "b", 1, tag + "a")
                 + b"".join(encode("ZADD", tag + "b", i, f"new:{i}") for i in range(100)))
        assert [raw.reply() for _ in range(101)] == [MEMBERS] + 100 * [1]
    node.kill()
    left = cluster.running()[0].client(socket_timeout=60)
    wait_until(lambda: left.zcard(tag + "b") == MEMBERS + 100, 30)
    assert left.zscore(tag + "b", "new:99") == 99


def keys_of(cluster, *nodes):
    """A key of each of these nodes, all in different slots."""
    table = cluster.primaries()
    keys = []
    for node in nodes:
        keys.append(key_for(lambda slot: table[slot] is node and slot not in map(slot_of, keys)))
    return keys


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
        fill(busy, source)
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


@pytest.mark.parametrize("size", [MEGABYTE, 3 * MEGABYTE])
@pytest.mark.parametrize("forwarded", [False, True], ids=["own key", "key of another node"])
def test_large_values_arrive_whole_and_in_order_in_any_command(cluster, forwarded, size):
    key, other = keys_of(cluster, cluster[int(forwarded)], cluster[2])
    near = "{%s}near" % key
    a, b = random_bytes(size), random_bytes(size + 1)
    members = [b"%d" % i for i in range(size // 16)]
    dialogue = [
        (("MULTI",), b"OK"), (("SET", a, b), b"QUEUED"), (("EXEC",), [b"OK"]), (("GETDEL", a), b),
        (("ECHO", a), a), (("PING", b), b),
        (("RPUSH", key, *members), len(members)), (("LPOP", key, len(members)), members),
        (("MULTI",), b"OK"), (("SET", key, a), b"QUEUED"), (("APPEND", key, b), b"QUEUED"),
        (("EXEC",), [b"OK", 2 * size + 1]), (("GET", key), a + b),
        (("MSET", key, b, other, a), b"OK"), (("MGET", other, near, key), [a, None, b]),
        (("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1, key, a), b"OK"),
        (("RENAME", key, near), b"OK"), (("GETDEL", near), a),
        (("RPUSH", key, b), 1), (("BLMOVE", key, near, "LEFT", "LEFT", 0), b),
        (("BLPOP", key, near, 0), [near.encode(), b]),
        (("RPUSH", key, a), 1), (("BLPOP", "absent", key, 0), [key.encode(), a]),
    ]
    with cluster[0].raw(limit=100) as raw, ThreadPoolExecutor(1) as pool:
        pool.submit(raw.send, b"".join(encode(*words) for words, _ in dialogue))
        assert [words[0] for words, expected in dialogue if raw.reply() != expected] == []


MANY = [b"many:%d" % i for i in range(50_000)]  # a large request, which a helper routes


def test_requests_with_many_arguments_keep_their_meaning_and_order(cluster):
    key, other = keys_of(cluster, cluster[1], cluster[2])
    tagged = [b"{%s}%s" % (key.encode(), name) for name in MANY]
    count, last = len(MANY), "return {#KEYS, #ARGV, ARGV[#ARGV]}"
    queued = b"QUEUED"
    dialogue = [
        (("SET", MANY[7], "old"), b"OK"),
        (("MSET", *(word for name in MANY for word in (name, name))), b"OK"), (("GET", MANY[7]), MANY[7]),
        (("MGET", "absent", *MANY), [None, *MANY]), (("DEL", *MANY, MANY[0]), count), (("DBSIZE",), 0),
        (("MSET", *(word for name in tagged for word in (name, "x"))), b"OK"), (("UNLINK", *tagged), count),
        (("EVAL", last, 0, *MANY), [0, count, MANY[-1]]),
        (("EVAL", last, 2, key, other, *MANY), [2, count, MANY[-1]]),
        (("MULTI",), b"OK"), (("SET", other, "x"), queued), (("SADD", key, *MANY), queued),
        (("SCARD", key), queued), (("EXISTS", *tagged, key), queued), (("EVAL", last, 0, *MANY), queued),
        (("DEL", key), queued), (("EXEC",), [b"OK", count, count, 1, [0, count, MANY[-1]], 1]),
        (("MULTI",), b"OK"), (("EVAL", last, 0, *MANY), queued), (("EXEC",), [[0, count, MANY[-1]]]),
        (("SADD", key, "a"), 1), (("SUNION", key, *MANY), [b"a"]),
    ]
    with cluster[0].raw(limit=100) as raw, ThreadPoolExecutor(1) as pool:
        pool.submit(raw.send, b"".join(encode(*words) for words, _ in dialogue))
        assert [words[0] for words, expected in dialogue if raw.reply() != expected] == []
    with cluster[1].raw(direct=True) as raw:
        assert raw.command("EXISTS", *tagged, key) == 1
        assert str(raw.command("EXISTS", key, *MANY)).startswith("CROSSSLOT")


def test_a_long_command_on_small_values_of_several_slots_leaves_the_worker(new_cluster):
    node = new_cluster(1, ["--threads", "1"])[0]
    client = node.client()
    client.mset({"a": "x" * 11_000, "b": "xy" * 5_500})
    assert client.execute_command("LCS", "a", "b", "LEN") == 5_500
    assert client.info("everything")["transactions_restarted"] == 1


def test_waiting_for_so_many_keys_that_it_would_stall_a_worker_is_refused(new_cluster):
    keys = [b"k%d" % i for i in range(100_001)]
    with new_cluster(1)[0].raw(limit=60) as raw:
        assert "may have 100000 keys" in str(raw.command("WATCH", *keys))
        assert raw.command("WATCH", *keys[1:]) == b"OK"
        assert "100000 keys" in str(raw.command("BLPOP", *keys, 0))
        assert "1048576 arguments" in str(raw.command("BLPOP", *[b"k"] * (1 << 20), 0))
        assert raw.command("RPUSH", keys[-1], "value") == 1
        assert raw.command("BLPOP", *keys[1:], 1) == [keys[-1], b"value"]
