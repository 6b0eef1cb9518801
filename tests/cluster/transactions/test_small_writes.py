"""MSET, DEL and UNLINK over slots with few keys are transactions, but keep their replies and names."""

import contextlib

import pytest

from memory_peak import LIMIT, send
from node_figures import command_figures, counter
from placement import led_by
from slot_locks import requests_at
from torc_cluster import Cluster, encode, parse_info, wait_until

MIB = 1024 * 1024


@pytest.fixture(scope="module")
def started():
    with Cluster(3, ["--threads", 1, "--copies", 2]) as cluster:
        yield cluster


@pytest.fixture
def nodes(started):
    started.empty()
    return started


@pytest.fixture
def client(nodes):
    """The node takes a long pipeline only if it knows the size of the client's replies."""
    with nodes[0].raw() as raw:
        pipeline(raw, [("MSETNX", "a", 1, "b", 1), ("DEL", "a", "b")] * 15)
        yield raw


def pipeline(raw, commands):
    raw.send(b"".join(encode(*words) for words in commands))
    return [raw.reply() for _ in commands]


@contextlib.contextmanager
def paused(node):
    assert node.ask("CLIENT", "PAUSE", 60000, "WRITE") == b"OK"
    try:
        yield
    finally:
        node.ask("CLIENT", "UNPAUSE")


def keys_ending_at(nodes, last, count):
    """Only the last key is at that node."""
    others = [node for node in nodes.nodes if node is not last]
    keys = [led_by(nodes, others[i % 2], f"key{i}:") for i in range(count - 1)]
    return [*keys, led_by(nodes, last, "last")]


def mset(keys, value=1):
    return ("MSET", *(word for key in keys for word in (key, value)))


def count_present(node, keys):
    return sum(node.ask("EXISTS", key) for key in keys)


def await_attempts(nodes):
    """Each attempt of a transaction that a pause refuses leaves its request held for a moment."""
    wait_until(lambda: any(request["wait"] in ("pause", "leader")
                           for node in nodes.nodes for request in requests_at(node)))


@pytest.mark.parametrize("at", [0, 1])
@pytest.mark.parametrize("count, size", [(2, 1), (16, 1), (3, 20_000), (2, MIB // 2 - 100)])
def test_an_mset_is_held_whole(nodes, client, at, count, size):
    keys = keys_ending_at(nodes, nodes[at], count)
    with paused(nodes[at]):
        client.send(encode(*mset(keys, b"x" * size)))
        await_attempts(nodes)
        assert count_present(nodes[2], keys) == 0
    assert client.reply() == b"OK"
    assert count_present(nodes[2], keys) == count


@pytest.mark.parametrize("name", ["DEL", "UNLINK"])
@pytest.mark.parametrize("tracking", ["OFF", "ON"])
def test_a_removal_is_held_whole(nodes, client, name, tracking):
    keys = keys_ending_at(nodes, nodes[1], 16)
    assert pipeline(client, [mset(keys[1:]), ("CLIENT", "TRACKING", tracking)]) == [b"OK", b"OK"]
    with paused(nodes[1]):
        client.send(encode(name, *keys))
        await_attempts(nodes)
        assert count_present(nodes[2], keys) == 15
    assert client.reply() == 15
    assert count_present(nodes[2], keys) == 0


@pytest.mark.parametrize("count, size", [(17, 1), (2, MIB // 2 + 1)])
def test_a_load_is_no_transaction(nodes, client, count, size):
    keys = keys_ending_at(nodes, nodes[1], count)
    before = sum(counter(node, "transactions_committed") for node in nodes.nodes)
    assert client.command(*mset(keys, b"x" * size)) == b"OK"
    assert sum(counter(node, "transactions_committed") for node in nodes.nodes) == before


def test_a_pause_outlasts_the_timeout(new_cluster):
    nodes = new_cluster(3, ["--threads", 1, "--proxy-timeout-ms", 200])
    keys = [led_by(nodes, node, "key") for node in nodes.nodes[1:]]
    assert nodes[2].ask("CLIENT", "PAUSE", 1000, "WRITE") == b"OK"
    assert nodes[0].ask(*mset(keys)) == b"OK"


def test_a_killed_client_leaves_nothing(nodes, client):
    """The first MSET is under way, the second waits to be merged, and the third is deferred."""
    keys = keys_ending_at(nodes, nodes[1], 3)
    own_id = client.command("CLIENT", "ID")
    with paused(nodes[1]):
        client.send(encode(*mset(keys)) * 2 + encode("GET", keys[0]) + encode(*mset(keys)))
        await_attempts(nodes)
        assert nodes[0].ask("CLIENT", "KILL", "ID", own_id) == 1
        wait_until(lambda: not any(requests_at(node) for node in nodes.nodes))
    assert count_present(nodes[2], keys) == 0


def merged_share(nodes, client, commands, expected, count):
    """The best of some attempts, since a busy machine may deliver a pipeline in pieces."""
    best = 0
    for _ in range(10):
        before = counter(nodes[0], "transactions_merged")
        assert [str(reply) if isinstance(reply, Exception) else reply
                for reply in pipeline(client, commands)] == expected
        best = max(best, (counter(nodes[0], "transactions_merged") - before) / count)
    return best


def test_reads_between_transactions_do_not_stop_merging(nodes, client):
    """As Keyv sends them."""
    commands, expected = [], []
    for i in range(20):
        commands += [("MULTI",), ("SET", f"value:{i}", 1), ("SET", "names", i), ("EXEC",)]
        commands += [("GET", f"other:{i}:{j}") for j in range(9)]
        expected += [b"OK", b"QUEUED", b"QUEUED", [b"OK", b"OK"]] + [None] * 9
    assert merged_share(nodes, client, commands, expected, 20) >= 0.9


def test_merged_commands_get_their_own_replies(nodes, client):
    commands, expected = zip(
        (("MSET", "a", 1, "b", "text"), b"OK"), (("INCR", "a"), 2),
        (("INCR", "b"), "ERR value is not an integer or out of range"), (("RPUSH", "list", 1, 2), 2),
        (("LPOP", "list", 1), [b"1"]), (("MULTI",), b"OK"), (("INCR", "a"), b"QUEUED"), (("EXEC",), [3]),
        (("GETDEL", "none"), None), (("UNLINK", "a", "none"), 1), (("DEL", "a", "b", "list", "b"), 2))
    assert merged_share(nodes, client, commands, list(expected), 9) == 1


@pytest.mark.parametrize("count", [1, 5])
def test_the_commands_keep_their_names(nodes, client, count):
    """Each has slots of its own, since the slow log has one entry for all commands of a merge in a slot."""
    commands = [words for i in range(count)
                for words in (mset([f"a{i}", f"b{i}"]), ("UNLINK", f"c{i}", f"d{i}"))]
    client.command(*mset(f"{name}{i}" for name in "cd" for i in range(count)))
    for node in nodes.nodes:
        node.ask("CONFIG", "RESETSTAT")
    nodes[0].ask("CONFIG", "SET", "slowlog-log-slower-than", 0, "notify-keyspace-events", "EA")
    nodes[0].ask("SLOWLOG", "RESET")
    try:
        with nodes[0].raw() as monitor, nodes[0].raw() as subscriber:
            subscriber.command("PSUBSCRIBE", "__keyevent@0__:*")
            assert monitor.command("MONITOR") == b"OK"
            assert pipeline(client, commands) == [b"OK", 2] * count
            assert [monitor.reply().split()[3] for _ in range(2 * count)] == [b'"MSET"', b'"UNLINK"'] * count
            events = sorted(subscriber.reply()[2].split(b":")[1] for _ in range(4 * count))
            assert events == [b"del"] * 2 * count + [b"set"] * 2 * count
        logged = {entry[3][0].lower() for node in nodes.nodes for entry in node.ask("SLOWLOG", "GET", 128)}
        assert {b"mset", b"unlink"} <= logged
        assert not [name for name in logged if name == b"exec" or name.startswith(b"torc.")]
    finally:
        nodes[0].ask("CONFIG", "SET", "slowlog-log-slower-than", 10000, "notify-keyspace-events", "")
    figures = [command_figures(node) for node in nodes.nodes]
    calls = {name: sum(at.get(name, {"calls": 0})["calls"] for at in figures)
             for name in ("mset", "unlink", "exec")}
    assert calls == {"mset": count, "unlink": count, "exec": 0}


@pytest.mark.parametrize("count", [1, 5])
def test_a_full_node_refuses_an_mset_whole_and_deletes(new_cluster, count):
    nodes = new_cluster(2, ["--threads", 1, "--copies", 1, "--memory", LIMIT, "--eviction", "none"])
    keys = [led_by(nodes, node, "key") for node in nodes.nodes]
    with nodes[0].raw() as raw:
        pipeline(raw, [mset(keys, "old")] * 30)
        fillers = (("SET", f"{{{keys[1]}}}{i}", b"x" * 10_000) for i in range(LIMIT // 10_000))
        assert str(send(nodes[1], fillers)[-1]).startswith("OOM ")
        nodes[1].pin_overhead(LIMIT // 2)  # so that it stays full
        wait_until(lambda: isinstance(raw.attempt("SET", f"{{{keys[1]}}}new", 1), Exception))
        *errors, deleted = pipeline(raw, [*[mset(keys, "new")] * count, ("DEL", keys[1], "none")])
        assert [str(error)[:4] for error in errors] == ["OOM "] * count
        assert (deleted, raw.command("GET", keys[0])) == (1, b"old")
    for node in nodes.nodes:
        assert "errorstat_EXECABORT" not in parse_info(node.ask("INFO", "errorstats"))


@pytest.mark.parametrize("line", ["MSET a 1 b", "MSET a 1 c 1 b", "MSETNX a 1 b", "MSETEX 2 a 1 b",
                                  "JSON.MSET a $ 1 b $"])
def test_a_key_without_its_value_fails_the_whole_command_in_multi(cluster, line):
    for node in cluster.nodes:
        with node.raw() as raw:
            raw.command("MULTI")
            raw.command("SET", "other", 1)
            raw.command(*line.split())
            done, refused = raw.command("EXEC")
            assert done == b"OK" and str(refused).startswith("ERR ")
            assert raw.command("EXISTS", "a", "b", "c") == 0
