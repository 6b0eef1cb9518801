"""A command that waits for keys of many slots costs a request for each node, not one for each key."""

import time

import pytest

from node_figures import counter
from torc_cluster import Cluster, encode, pairs, slot_of, wait_until
from waiters import all_waiting

KEYS = [f"queue:{number}" for number in range(90)]
SLOTS = len({slot_of(key) for key in KEYS})
PEERS = 2
ENTRY = [b"1-1", [b"a", b"b"]]
LAST = KEYS[-1].encode()


@pytest.fixture(scope="module")
def nodes():
    """Leases are long, since a new view or a slot that is not served costs further requests."""
    with Cluster(3, ["--threads", 1, "--copies", 2, "--lease-ms", 20000]) as cluster:
        wait_until(lambda: all(node.ask("MGET", *KEYS) == [None] * len(KEYS) for node in cluster.nodes))
        yield cluster


def requests(nodes):
    return sum(counter(node, "commands_proxied") for node in nodes.nodes)


def fewest_requests(nodes, action):
    """Requests between nodes. A slow node may cause more, so the least of some runs counts."""
    counts = []
    for node in nodes.nodes:
        wait_until(lambda: all_waiting(nodes) == 0)
        before = requests(nodes)
        with node.raw() as raw:
            action(raw)
        counts.append(requests(nodes) - before)
    return min(counts)


@pytest.mark.parametrize("words, rounds", [
    (["BRPOP", *KEYS, 0.01], 2), (["BZPOPMIN", *KEYS, 0.01], 2),
    (["BLMPOP", 0.01, len(KEYS), *KEYS, "LEFT"], 2),
    (["BZMPOP", 0.01, len(KEYS), *KEYS, "MAX"], 2),
    (["XREAD", "BLOCK", 10, "STREAMS", *KEYS, *["$"] * len(KEYS)], 2),
    (["XREAD", "BLOCK", 10, "STREAMS", *KEYS, *["0"] * len(KEYS)], 1)],
    ids=["brpop", "bzpopmin", "blmpop", "bzmpop", "xread-last", "xread"])
def test_a_wait_that_times_out(nodes, words, rounds):
    def time_out(raw):
        assert raw.command(*words) is None

    assert fewest_requests(nodes, time_out) <= rounds * PEERS


@pytest.mark.parametrize("words, write, expected", [
    (["BLPOP", *KEYS, 0], ["RPUSH", LAST, "x"], [LAST, b"x"]),
    (["BZPOPMAX", *KEYS, 0], ["ZADD", LAST, 1, "x"], [LAST, b"x", b"1"])], ids=["list", "zset"])
def test_a_wait_that_gets_a_value(nodes, words, write, expected):
    """It looks, waits, looks again, and pops. The push may be forwarded too."""
    def get_value(raw):
        raw.send(encode(*words))
        wait_until(lambda: all_waiting(nodes) == SLOTS)
        assert nodes[0].ask(*write) == 1
        assert raw.reply() == expected

    assert fewest_requests(nodes, get_value) <= 3 * PEERS + 2


@pytest.mark.parametrize("id_", ["$", "0", "+"])
def test_a_reader_of_many_streams_gets_entries_and_errors(nodes, id_):
    words = ["XREAD", "BLOCK", 0, "STREAMS", *KEYS, *[id_] * len(KEYS)]
    for node in nodes.nodes:
        with node.raw() as raw:
            wait_until(lambda: all_waiting(nodes) == 0)
            raw.send(encode(*words))
            wait_until(lambda: all_waiting(nodes) == SLOTS)
            assert nodes[0].ask("XADD", LAST, "1-1", "a", "b") == b"1-1"
            assert raw.reply() == [[LAST, [ENTRY]]]
            assert id_ == "$" or raw.command(*words) == [[LAST, [ENTRY]]]
            assert nodes[0].ask("SET", LAST, "text") == b"OK"
            assert str(raw.attempt(*words)).startswith("WRONGTYPE")
            assert str(raw.attempt("BLPOP", *KEYS, 0)).startswith("WRONGTYPE")
            assert nodes[0].ask("DEL", LAST) == 1


def test_a_consumer_of_many_streams(nodes):
    """It is created and seen in each stream, as by Redis. Only that and entries take a transaction."""
    words = ["XREADGROUP", "GROUP", "my group", "me", "BLOCK", 10, "STREAMS", *KEYS, *[">"] * len(KEYS)]

    def time_out(raw):
        assert raw.command(*words) is None

    def idle_ms(key):
        [consumer] = nodes[0].ask("XINFO", "CONSUMERS", key, "my group")
        return pairs(consumer)[b"idle"]

    with nodes[0].raw() as raw:
        assert str(raw.attempt(*words)).startswith("NOGROUP")
        assert all(raw.command("XGROUP", "CREATE", key, "my group", "$", "MKSTREAM") == b"OK" for key in KEYS)
        time_out(raw)
        wait_until(lambda: idle_ms(LAST) > 100)
        began = time.monotonic()
        assert fewest_requests(nodes, time_out) <= PEERS
        assert all(idle_ms(key) <= 1000 * (time.monotonic() - began) + 50 for key in KEYS[::-10])
        words[5] = 0
        raw.send(encode(*words))
        wait_until(lambda: all_waiting(nodes) == SLOTS)
        assert nodes[1].ask("XADD", LAST, "1-1", "a", "b") == b"1-1"
        assert raw.reply() == [[LAST, [ENTRY]]]
        assert raw.command("DEL", *KEYS) == len(KEYS)


def test_values_are_popped_in_the_order_of_the_keys(nodes):
    for node in nodes.nodes:
        with node.raw() as raw:
            assert all(raw.command("RPUSH", key, "x") == 1 for key in KEYS[::-7])
            assert [raw.command("BLPOP", *KEYS, 0)[0].decode() for _ in KEYS[::-7]] == KEYS[::-7][::-1]
