"""Values on flash meet the other features. Moving a value out, or reading it back, is no change."""

import pytest

from copy_check import Checked
from filling import fill
from forced_flash import flash_metric, force, forced_cluster, wait_absent, wait_nothing_left
from input_tables import in_multi
from memory_peak import send, send_well
from node_figures import command_figures, counter, monitor, next_line, reset
from seeds import random_bytes
from torc_cluster import REPLICA_PORT, Raw, encode, wait_until
from tracking_client import resp3, wait_told

COPIES = 2
SIZE = 1000
ONE_SLOT = [f"{{t}}{number}" for number in range(6)]
SEVERAL_SLOTS = [f"key:{number}" for number in range(6)]
# It finds its keys one after another, so it is undone at each.
READS_EACH = """
redis.call('INCR', KEYS[1])
local sizes = {}
for i, key in ipairs(ARGV) do sizes[i] = redis.call('APPEND', key, '+') end
return sizes"""
each_placement = pytest.mark.parametrize("keys", [ONE_SLOT, SEVERAL_SLOTS], ids=["one_slot", "several_slots"])


@pytest.fixture(scope="module")
def three():
    with forced_cluster(3, ["--threads", 2, "--copies", COPIES, "--replica-port", REPLICA_PORT]) as cluster:
        yield cluster


@pytest.fixture
def nodes(three):
    force(three)
    three.settle()
    yield three
    assert Checked(three).differing == 0
    assert three[0].ask("FLUSHALL") == b"OK"
    wait_nothing_left(three)


def value_of(key):
    return random_bytes(SIZE, key)


def store(cluster, keys):
    fill(cluster[0], keys, value_of)
    wait_absent(cluster, COPIES * SIZE * len(keys))


def append_to_all(node, keys, way):
    """Also counts in {t}runs."""
    if way == "script":
        return node.ask("EVAL", READS_EACH, 1, "{t}runs", *keys)
    return send(node, in_multi([["INCR", "{t}runs"], *(["APPEND", key, "+"] for key in keys)]))[-1][1:]


def calls(cluster, name):
    return sum(command_figures(node).get(name, {}).get("calls", 0) for node in cluster.nodes)


@each_placement
@pytest.mark.parametrize("way", ["multi", "script"])
def test_what_begins_again_counts_once(nodes, keys, way):
    store(nodes, keys)
    reset(nodes)
    for node in nodes.nodes:
        assert node.ask("CONFIG", "SET", "notify-keyspace-events", "EA") == b"OK"
    with nodes[1].raw() as listener:
        listener.command("PSUBSCRIBE", "__keyevent@0__:*")
        assert append_to_all(nodes[0], keys, way) == [SIZE + 1] * len(keys)
        assert (calls(nodes, "incr"), calls(nodes, "append")) == (1, len(keys))
        assert nodes[0].ask("MGET", "{t}runs", *keys) == [b"1", *(value_of(key) + b"+" for key in keys)]
        assert nodes[0].ask("DEL", "{t}runs", *keys) == len(keys) + 1
        events = [tuple(listener.reply()[2:]) for _ in range(2 * len(keys) + 2)]
    assert sorted(events) == sorted(
        (b"__keyevent@0__:" + event, key.encode())
        for key in ["{t}runs", *keys] for event in (b"del", b"append" if key in keys else b"incrby"))
    for node in nodes.nodes:
        assert node.ask("CONFIG", "SET", "notify-keyspace-events", "") == b"OK"


@pytest.mark.parametrize("requests", [
    [["GET", ONE_SLOT[0]]], [["MGET", *ONE_SLOT]], [["APPEND", ONE_SLOT[0], "+"]],
    in_multi([["GET", key] for key in ONE_SLOT]), [["EVAL", READS_EACH, 1, "{t}runs", *ONE_SLOT]],
    [["SORT", "{t}list", "GET", "{t}*"]],
], ids=["get", "mget", "append", "multi", "script", "sort"])
@pytest.mark.long(cases=["mget", "append", "multi", "sort"])
def test_an_operator_sees_the_same_as_without_flash(nodes, requests):
    node = nodes.primary("{t}")

    def observed():
        """Without INFO, which the nodes send each other now and then to compare their clocks."""
        reset(nodes)
        send_well(node, [["CONFIG", "SET", "slowlog-log-slower-than", 0], ["SLOWLOG", "RESET"]])
        with monitor(node.port) as watcher:
            send_well(node, [*requests, ["ECHO", "end"]])
            lines = list(iter(lambda: next_line(watcher)[2], '"ECHO" "end"'))
        logged = [entry[3] for entry in node.ask("SLOWLOG", "GET", 128) if entry[3][0].lower() != b"info"]
        send_well(node, [["CONFIG", "SET", "slowlog-log-slower-than", 10000]])
        counts = {name: (each["calls"], each["failed_calls"])
                  for name, each in command_figures(node).items() if name != "info"}
        return lines, logged, counter(node, "keyspace_hits"), counter(node, "keyspace_misses"), counts

    force(nodes, False)
    send_well(node, [["RPUSH", "{t}list", *range(7)], *(["SET", key, value_of(key)] for key in ONE_SLOT)])
    expected = observed()
    force(nodes)
    store(nodes, ONE_SLOT)
    reads = flash_metric(nodes, "reads")
    assert observed() == expected
    assert flash_metric(nodes, "reads") > reads


@each_placement
def test_watch_and_tracking_hear_only_of_changes(nodes, keys):
    force(nodes, False)
    fill(nodes[0], keys, value_of)
    with nodes[1].raw() as watcher, resp3(nodes[2].port, "ON") as tracker:
        assert watcher.command("WATCH", *keys) == b"OK"
        for key in keys:
            tracker.ask("GET", key)
        force(nodes)
        wait_absent(nodes, COPIES * SIZE * len(keys))
        assert nodes[0].ask("MGET", *keys) == [value_of(key) for key in keys]
        assert [watcher.command(*words) for words in in_multi([["GET", keys[0]]])][-1] == [value_of(keys[0])]
        assert watcher.command("WATCH", *keys) == b"OK"
        assert nodes[0].ask("APPEND", keys[1], "+") == SIZE + 1
        assert [watcher.command(*words) for words in in_multi([["GET", keys[0]]])][-1] is None
        assert wait_told(tracker, keys[1]) == [keys[1]]


def test_a_tracked_read_from_flash_is_invalidated(nodes):
    store(nodes, SEVERAL_SLOTS)
    with resp3(nodes[2].port, "ON") as tracker:

        def is_tracked():
            """An MGET that takes longer than its keys are old is repeated, and then invalidated at once."""
            tracker.ask("MGET", *SEVERAL_SLOTS[1:])
            return tracker.changes() == []
        wait_until(is_tracked)
        tracker.ask("GET", SEVERAL_SLOTS[0])
        assert tracker.changes() == []
        assert nodes[0].ask("DEL", *SEVERAL_SLOTS) == len(SEVERAL_SLOTS)
        assert sorted(wait_told(tracker, *SEVERAL_SLOTS)) == SEVERAL_SLOTS


def test_reads_at_replicas(nodes):
    keys = [*SEVERAL_SLOTS, *ONE_SLOT]
    values = [value_of(key) for key in keys]
    store(nodes, keys)
    for node in nodes.nodes:
        with Raw(node.replica_port) as raw:
            assert [raw.command("GET", key) for key in keys] == values
            assert raw.command("MGET", *keys) == values
            assert raw.command("EVAL_RO", "return redis.call('GET', ARGV[1])", 1, *ONE_SLOT[:2]) == values[7]
            assert [raw.command(*words) for words in in_multi([["MGET", *ONE_SLOT]])][-1] == [values[6:]]
    served = 0
    for node in nodes.nodes:
        store(nodes, keys)
        with node.raw(direct=True) as raw:
            assert raw.command("READONLY") == b"OK"
            replies = [raw.attempt("GET", key) for key in keys]
        assert all(reply == value or "MOVED" in str(reply) for reply, value in zip(replies, values))
        served += sum(isinstance(reply, bytes) for reply in replies)
    assert served == COPIES * len(keys)


@each_placement
def test_values_follow_their_keys(nodes, keys):
    a, b, c, d, e, f = keys
    store(nodes, [a, b, c, d])
    send_well(nodes[0], [["RENAME", a, e], ["COPY", b, f], ["COPY", b, a, "DB", 1], ["MOVE", c, 1],
                         ["RENAME", d, b], ["SWAPDB", 0, 1]])
    wait_absent(nodes, COPIES * SIZE * 5)
    assert nodes[1].ask("MGET", *keys) == [value_of(b), None, value_of(c), None, None, None]
    assert send(nodes[1], [["FLUSHDB"], ["SELECT", 1], ["MGET", *keys]])[-1] == [
        None, value_of(d), None, None, value_of(a), value_of(b)]
    wait_until(lambda: flash_metric(nodes, "values") == COPIES * 3)


@pytest.mark.parametrize("words", [["PEXPIRE", 1], ["DEL"], ["UNLINK"], ["SET", 1]],
                         ids=lambda words: words[0])
@pytest.mark.long(cases=["UNLINK", "SET"])
def test_a_value_goes_without_a_read(nodes, words):
    store(nodes, SEVERAL_SLOTS)
    reads = flash_metric(nodes, "reads")
    send_well(nodes[0], [[words[0], key, *words[1:]] for key in SEVERAL_SLOTS])
    wait_nothing_left(nodes)
    assert flash_metric(nodes, "reads") == reads


@pytest.mark.parametrize("prefix", ["{t}", ""], ids=["one_slot", "several_slots"])
def test_sort_reads_its_patterns_from_flash(nodes, prefix):
    numbers = range(30)
    weights = [["SET", f"{prefix}w{number}", f"-{number}.5"] for number in numbers]
    send_well(nodes[0], [["RPUSH", "{t}list", *numbers], *weights])
    words = ["SORT", "{t}list", "BY", f"{prefix}w*", "GET", f"{prefix}v*"]
    expected = [value_of(f"{prefix}v{number}") for number in reversed(numbers)]
    for requests, reply in [([words], expected), (in_multi([words]), [expected]),
                            ([[*words, "STORE", "{t}sorted"], ["LRANGE", "{t}sorted", 0, -1]], expected)]:
        store(nodes, [f"{prefix}v{number}" for number in numbers])
        assert send(nodes[1], requests)[-1] == reply


def test_a_pipeline_keeps_its_order(nodes):
    keys = [*ONE_SLOT, *SEVERAL_SLOTS]
    store(nodes, keys)
    requests = [words for key in keys
                for words in (["GET", key], ["SET", key, "new"], ["APPEND", key, "er"], ["GET", key])]
    expected = [reply for key in keys for reply in (value_of(key), b"OK", 5, b"newer")]
    assert send(nodes[0], requests) == expected


def test_clients_that_hang_up_leave_nothing_behind(nodes):
    keys = [*ONE_SLOT, *(f"key:{number}" for number in range(100))]
    store(nodes, keys)
    for node in nodes.nodes:
        for requests in ([["GET", key] for key in keys], [["MGET", *keys]], in_multi([["MGET", *keys]])):
            with node.raw() as raw:
                raw.send(b"".join(encode(*words) for words in requests))
    assert nodes[0].ask("MGET", *keys) == [value_of(key) for key in keys]
    wait_until(lambda: flash_metric(nodes, "open_reads") == 0)
    nodes.wait_nobody_waits()


def test_a_large_input_on_flash_is_lent_to_a_command_over_slots(nodes):
    large = random_bytes(100_000, "large")
    fill(nodes[0], ["large"], large)
    fill(nodes[0], ["small"], large[-100:])
    wait_absent(nodes, COPIES * len(large))
    assert nodes[1].ask("LCS", "small", "large", "LEN") == 100
    wait_absent(nodes, COPIES * len(large))
    assert nodes[1].ask("SUNIONSTORE", "large", "no set") == 0
    assert nodes[1].ask("EXISTS", "large") == 0
