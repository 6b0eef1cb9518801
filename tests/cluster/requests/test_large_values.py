"""Values so large that they take longer than a lease. They arrive whole, and take no node down.

sim_real checks that other clients are served meanwhile, and `./dev bench pauses` how soon."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from placement import keys_of
from seeds import generator, random_bytes
from torc_cluster import encode, key_for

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


@pytest.mark.parametrize("largest", [20_000, 150_000, 700_000])
def test_a_pipeline_of_mixed_sizes_keeps_its_order(cluster, largest):
    """Its requests are read together, and its replies are sent together or keep their buffer."""
    sizes = generator("sizes")
    noise = random_bytes(largest)
    keys = keys_of(cluster, *[cluster[0]] * 7, cluster[1])
    values = {key: noise[sizes.randrange(largest):] for key in keys}
    order = sizes.choices(keys, k=100)
    dialogue = [*((("SET", key, values[key]), b"OK") for key in keys + order[:20]),
                *((("GET", key), values[key]) for key in order)]
    with cluster[0].raw(limit=100) as raw, ThreadPoolExecutor(1) as pool:
        pool.submit(raw.send, b"".join(encode(*words) for words, _ in dialogue))
        assert [words[:2] for words, expected in dialogue if raw.reply() != expected] == []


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
