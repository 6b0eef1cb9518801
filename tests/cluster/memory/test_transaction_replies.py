"""A transaction over slots holds its replies once, and they take turns like those of a large MGET."""

import concurrent.futures
import contextlib
import pathlib
import socket
import struct

import pytest
from filling import fill, fill_until_eviction
from memory_limit import wait_for_overhead
from memory_peak import MIB, assert_within, send, send_well
from multi_exec import transaction
from node_figures import counter
from seeds import random_bytes
from torc_cluster import encode, wait_until

MEMORY = 96 * MIB
OPTIONS = ["--memory", MEMORY, "--threads", 2]
NOISE = random_bytes(4 * MIB)


def values_of(share, size=10_000, name="wanted:{number}"):
    """Keys with different values, which take this share of the limit together."""
    return {name.format(number=number, tag="{%d}" % (number % 7)): b"%08d" % number + NOISE[:size - 8]
            for number in range(int(share * MEMORY) // size)}


def store(node, values):
    fill(node, values, values.get)


def gets(keys):
    return [("GET", key) for key in keys]


def commit(node, commands):
    with node.raw(limit=120) as raw:
        return transaction(raw, *commands)


def begin(raw, commands):
    """Sends the transaction, and reads all replies but that to EXEC."""
    raw.send(b"".join(encode(*words) for words in [("MULTI",), *commands]))
    for _ in range(1 + len(commands)):
        raw.reply()
    raw.send(encode("EXEC"))


def full_cache(new_cluster, values, nodes=1):
    cluster = new_cluster(nodes, OPTIONS)
    fill_until_eviction(cluster)
    store(cluster[0], values)
    for node in cluster.nodes:
        wait_for_overhead(node, MEMORY)
    return cluster


@contextlib.contextmanager
def costs_at_most(cluster, share):
    """Each node stays within its limit, and evicts no more than this share of it."""
    before = {node: counter(node, "used_memory") for node in cluster.nodes}
    for node in cluster.nodes:
        pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # resets the peak
    yield
    for node in cluster.nodes:
        wait_until(lambda: counter(node, "memory_reserved") == 0)
        assert_within(node, MEMORY)
        assert before[node] - counter(node, "used_memory") <= share * MEMORY


def assert_mostly_found(replies, values):
    """The cache may have evicted a few of the keys."""
    assert len(replies) == len(values)
    assert all(reply in (None, value) for reply, value in zip(replies, values.values()))
    assert replies.count(None) <= 0.2 * len(values)


@pytest.mark.peak
@pytest.mark.parametrize("nodes, size, name, writes", [
    pytest.param(1, 10_000, "wanted:{number}", False, id="reads"),
    *(pytest.param(*case, marks=pytest.mark.long) for case in [
        (1, 10_000, "wanted:{number}", True), (3, 10_000, "wanted:{number}", False),
        (3, 10_000, "wanted:{number}", True), (1, 10_000, "{tag}:{number}", False),
        (1, 2_000_000, "wanted:{number}", False), (1, 2000, "wanted:{number}", False)])])
def test_a_full_cache_answers_within_its_limit(new_cluster, nodes, size, name, writes):
    values = values_of(0.17, size, name)
    cluster = full_cache(new_cluster, values, nodes)
    with costs_at_most(cluster, 0.3):
        replies = commit(cluster[0], [("INCR" if writes else "EXISTS", "count"), *gets(values)])
    assert replies[0] == writes
    assert_mostly_found(replies[1:], values)


@pytest.mark.long
def test_transactions_at_once_evict_little_more_than_one(new_cluster):
    each = [values_of(0.05, name=f"{client}:{{number}}") for client in range(8)]
    cluster = full_cache(new_cluster, {key: value for values in each for key, value in values.items()})
    with costs_at_most(cluster, 0.15), concurrent.futures.ThreadPoolExecutor(len(each)) as pool:
        replies = list(pool.map(lambda values: commit(cluster[0], gets(values)), each))
    for reply, values in zip(replies, each):
        assert_mostly_found(reply, values)


@pytest.mark.parametrize("size, name", [(700, "wanted:{number}"), (5000, "{tag}:{number}")])
def test_large_replies_arrive_whole_and_writes_are_applied_once(new_cluster, size, name):
    cluster = new_cluster(3, OPTIONS)
    values = values_of(0.04, size, name)
    store(cluster[0], values)
    send_well(cluster[0], [("RPUSH", "queue", *values.values())])
    for node in cluster.nodes:
        node.pin_overhead(int(0.85 * MEMORY) - counter(node, "used_memory"))
    expected = list(values.values())
    commands = [("INCR", "count"), ("MGET", *values), ("LPOP", "queue", len(values)), ("SELECT", 0),
                *gets(values), ("DEL", *values)]
    is_right = commit(cluster[1], commands) == [1, expected, expected, b"OK", *expected, len(values)]
    assert is_right and sum(counter(node, "transactions_restarted") for node in cluster.nodes) > 0
    assert cluster[0].ask("GET", "count") == b"1" and cluster[0].ask("DBSIZE") == 1


@pytest.mark.peak
def test_a_write_whose_reply_exceeds_the_limit_is_refused_and_changes_nothing(new_cluster):
    node, values = new_cluster(1, OPTIONS)[0], values_of(0.06, 50_000)
    store(node, values)
    reply = commit(node, [("INCR", "count"), *gets(values) * 20, ("DEL", *values)])
    assert str(reply)[:3] == "OOM"
    assert node.ask("EXISTS", "count") == 0 and node.ask("DBSIZE") == len(values)
    assert_within(node, MEMORY)


def node_without_room(new_cluster, values):
    """It may evict nothing, and has room for one reply with these values."""
    node = new_cluster(1, [*OPTIONS, "--eviction", "none"])[0]
    store(node, values)
    node.pin_overhead(int(0.85 * MEMORY) - counter(node, "used_memory"))
    return node


@contextlib.contextmanager
def slow_reader(node, values):
    """Its reply takes the node's room. Yields a function that waits until `count` others wait for that."""
    with node.raw(limit=60) as raw:
        raw.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32_768)
        begin(raw, gets(values))
        raw.socket.recv(1)

        def wait_for_waiters(count):
            # A client that reads nothing at all would be disconnected.
            wait_until(lambda: raw.socket.recv(32_768) and counter(node, "memory_waiters") == count, 30)

        yield wait_for_waiters


def test_a_transaction_waits_for_room_without_a_lock_and_sees_a_watched_key_change(new_cluster):
    values = values_of(0.15, 50_000)
    node = node_without_room(new_cluster, values)
    with node.raw(limit=60) as raw:
        raw.command("WATCH", "watched")
        with slow_reader(node, values) as wait_for_waiters:
            begin(raw, [("INCR", "count"), *gets(values)])
            wait_for_waiters(1)
            assert send(node, [("GET", "count"), ("SET", "watched", 1)]) == [None, b"OK"]
        assert raw.reply() is None
    assert node.ask("EXISTS", "count") == 0
    wait_until(lambda: counter(node, "memory_reserved") == 0)


def test_a_changed_watched_key_needs_no_room(new_cluster):
    node, values = new_cluster(1, OPTIONS)[0], values_of(0.15, 50_000)
    store(node, values)
    node.pin_overhead(int(0.95 * MEMORY) - counter(node, "used_memory"))
    with node.raw(limit=60) as raw:
        raw.command("WATCH", "watched")
        send_well(node, [("SET", "watched", 1)])
        assert transaction(raw, *gets(values)) is None
    assert node.ask("DBSIZE") == len(values) + 1


def test_a_read_leaves_the_queue_when_its_client_is_gone(new_cluster):
    values = values_of(0.15, 50_000)
    node = node_without_room(new_cluster, values)
    with slow_reader(node, values) as wait_for_waiters:
        with node.raw(limit=60) as raw:
            begin(raw, gets(values))
            wait_for_waiters(1)
            raw.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        wait_for_waiters(0)
        assert node.counted_bytes(peak=True) <= 1.05 * MEMORY
    wait_until(lambda: counter(node, "memory_reserved") == 0)


def test_a_client_that_does_not_read_holds_up_no_transaction(new_cluster):
    values = values_of(0.15, 50_000)
    node = node_without_room(new_cluster, values)
    with slow_reader(node, values):
        is_whole = commit(node, gets(values)) == list(values.values())
    assert is_whole and node.counted_bytes(peak=True) <= 1.05 * MEMORY


def test_a_node_stops_while_a_transaction_waits_for_room(new_cluster):
    values = values_of(0.15, 50_000)
    node = node_without_room(new_cluster, values)
    with slow_reader(node, values) as wait_for_waiters, node.raw() as raw:
        begin(raw, gets(values))
        wait_for_waiters(1)
        assert node.terminate() == 0
