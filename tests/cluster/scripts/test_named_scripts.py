"""EVALSHA travels by its name. The text follows only to a node that lacks it."""

import itertools
import time

import pytest
import redis

from long_scripts import key_of
from node_figures import counter
from persisted import ok
from released import NEW
from torc_cluster import Cluster, encode, slot_of, wait_until
from upgrade_steps import level
from zones import in_zones, total

PADDING = "-- as long as the scripts of BullMQ, up to 40 KB\n" * 800
PUSH = PADDING + "return redis.call('rpush', KEYS[1], ARGV[1])"
LENGTH = PADDING + "return redis.call('llen', KEYS[1])"
CALLS = 30
SEND_PAUSE_S = 0.01  # as in node/scripts/script_name.c
# For each way of executing a script: its text, and how many of its two keys it declares.
WAYS = {
    "one_slot": ("return redis.call('incr', KEYS[1])", 1),
    "no_declared_key": ("return redis.call('incr', ARGV[1])", 0),
    "over_slots": ("redis.call('incr', KEYS[2]) return redis.call('incr', KEYS[1])", 2),
    "undeclared_slot": ("redis.call('incr', ARGV[1]) return redis.call('incr', KEYS[1])", 1),
    "on_a_helper": ("for i = 1, 500000 do end return redis.call('incr', KEYS[1])", 1),
}


@pytest.fixture(scope="module")
def zoned_nodes():
    """Each node has a zone of its own, so `bytes_to_other_zones` counts all bytes on the bus."""
    with Cluster(1, ["--zone", "a"], room=3) as cluster:
        cluster.arguments = cluster.arguments[:-2]
        cluster.add("--zone", "b")
        cluster.add("--zone", "c")
        cluster.wait_formed(60)
        yield cluster


@pytest.fixture
def nodes(zoned_nodes):
    ok(zoned_nodes[0], "FLUSHALL")
    ok(zoned_nodes[0], "SCRIPT", "FLUSH")
    return zoned_nodes


def load(cluster, text):
    sha = ok(cluster[0], "SCRIPT", "LOAD", text)
    wait_until(lambda: all(knows(node, sha) for node in cluster.running()))
    return sha


def knows(node, sha):
    return node.ask("SCRIPT", "EXISTS", sha, direct=True) == [1]


def forget(*nodes):
    for node in nodes:
        assert node.ask("SCRIPT", "FLUSH", direct=True) == b"OK"


def pipeline(node, commands):
    with node.raw() as raw:
        raw.send(b"".join(encode(*words) for words in commands))
        return [raw.reply() for _ in commands]


def evict(nodes, sha):
    """The first node retries a waiting script over slots, and each retry makes it the newest in the cache.
    There is no retry while the second node is frozen."""
    numbers = itertools.count()

    def is_evicted_at(*askable):
        pipeline(nodes[0], [("EVAL", f"return '{sha.decode()} {next(numbers)}'", 0) for _ in range(501)])
        return not any(knows(node, sha) for node in askable)

    nodes[1].pause()
    try:
        wait_until(lambda: is_evicted_at(nodes[0]))
    finally:
        nodes[1].resume()
    wait_until(lambda: is_evicted_at(*nodes.running()))


def texts_sent(cluster, work):
    """How often the first node has sent a text of 40 KB during `work`."""
    before = counter(cluster[0], "bytes_to_other_zones")
    work()
    return (counter(cluster[0], "bytes_to_other_zones") - before) // len(PADDING)


def call_of(cluster, way, owner):
    text, declared = WAYS[way]
    return ("EVALSHA", load(cluster, PADDING + text), declared, key_of(cluster, owner, way),
            key_of(cluster, cluster[2], "other"))


@pytest.mark.parametrize("way", WAYS)
def test_the_text_travels_only_once_to_a_node_that_lacks_it(nodes, way):
    words = call_of(nodes, way, nodes[1])
    counts = []

    def call():
        counts.extend(ok(nodes[0], *words) for _ in range(CALLS))

    assert texts_sent(nodes, call) == 0
    forget(nodes[1])
    assert texts_sent(nodes, call) == 1
    assert counts == list(range(1, 2 * CALLS + 1))


def test_a_refused_pipeline_does_not_get_the_text_in_each_request(nodes):
    table = nodes.primaries()
    keys = [key for number in range(3000) if table[slot_of(key := f"key:{number}")] is nodes[1]]
    push = load(nodes, PUSH)
    with nodes[0].raw() as raw:
        def call(length):
            raw.send(b"".join(encode("EVALSHA", push, 1, key, "x") for key in keys))
            assert [raw.reply() for _ in keys] == [length] * len(keys)

        call(1)  # a node begins many requests at once only after it has seen small replies
        forget(nodes[1])
        began = time.monotonic()
        sent = texts_sent(nodes, lambda: call(2))
    assert 1 <= sent <= len(keys) // 20 + (time.monotonic() - began) / SEND_PAUSE_S


def test_later_commands_do_not_overtake_a_script_that_the_primary_lacks(nodes):
    key = key_of(nodes, nodes[1])
    pushes = [load(nodes, f"-- {number}\n" + PUSH) for number in range(5)]
    length = load(nodes, LENGTH)
    forget(nodes[1])
    commands = []
    for number in range(0, 60, 2):
        commands += [("RPUSH", key, number), ("EVALSHA", pushes[number % 5], 1, key, number + 1),
                     ("EVALSHA_RO", length, 1, key), ("LLEN", key)]
    replies = pipeline(nodes[0], commands)
    assert replies == [count for at in range(0, 60, 2) for count in (at + 1, at + 2, at + 2, at + 2)]
    assert ok(nodes[0], "LRANGE", key, 0, -1) == [b"%d" % number for number in range(60)]


@pytest.mark.parametrize("way", [way for way in WAYS if way != "no_declared_key"])
@pytest.mark.parametrize("lacks", [False, True], ids=["known", "lacked"])
@pytest.mark.parametrize("dropped_by", ["flush", "eviction"])
def test_a_script_that_is_dropped_while_it_waits_still_runs(nodes, way, lacks, dropped_by):
    """CLIENT PAUSE holds it at its primary. Its text is new to the engines of all threads."""
    text, declared = WAYS[way]
    text = f"-- {way} {lacks} {dropped_by}\nif #ARGV == 0 then return end {text}"
    assert ok(nodes[0], "EVAL", text, 0) is None
    sha = ok(nodes[0], "EVAL", "return redis.sha1hex(ARGV[1])", 0, text)
    wait_until(lambda: knows(nodes[1], sha))
    if lacks:
        forget(nodes[1])
    keys = key_of(nodes, nodes[1]), key_of(nodes, nodes[2])
    ok(nodes[1], "CLIENT", "PAUSE", 60_000, "WRITE")
    try:
        with nodes[0].raw() as raw:
            raw.send(encode("EVALSHA", sha, declared, *keys, "argument"))
            wait_until(lambda: "pause" in repr(ok(nodes[1], "DEBUG", "REQUESTS")).lower())
            if dropped_by == "flush":
                ok(nodes[0], "SCRIPT", "FLUSH")
            else:
                evict(nodes, sha)
            wait_until(lambda: ok(nodes[0], "SCRIPT", "EXISTS", sha) == [0])
            ok(nodes[1], "CLIENT", "UNPAUSE")
            assert raw.reply() == 1
    finally:
        ok(nodes[1], "CLIENT", "UNPAUSE")
    assert "NOSCRIPT" in str(nodes[1].ask("EVALSHA", sha, declared, *keys, "argument"))


def test_a_script_that_no_cache_has_any_more_still_reaches_its_primary(nodes):
    key, sha = key_of(nodes, nodes[1]), load(nodes, "-- flushed\n" + PUSH)
    forget(nodes[1], nodes[2])
    with nodes[0].raw() as raw:
        nodes[1].pause()
        try:
            raw.send(encode("EVALSHA", sha, 1, key, "job"))
            wait_until(lambda: "torc.evalsha" in repr(ok(nodes[0], "DEBUG", "REQUESTS")))
            forget(nodes[0])
        finally:
            nodes[1].resume()
        assert raw.reply() == 1
    assert ok(nodes[0], "SCRIPT", "EXISTS", sha) == [0]


def test_a_request_id_is_found_at_a_primary_that_lacks_the_script(nodes):
    key, sha = key_of(nodes, nodes[1]), load(nodes, PUSH)
    for age_ms, node in ((0, nodes[0]), (5, nodes[0]), (5, nodes[2])):
        forget(nodes[1])
        assert ok(node, "TORC.ONCE", "7" * 32, 1, 1, age_ms, "EVALSHA", sha, 1, key, "job") == 1
    assert ok(nodes[0], "LLEN", key) == 1


def test_a_transaction_runs_a_script_that_the_primary_lacks(nodes):
    key, sha = key_of(nodes, nodes[1]), load(nodes, PUSH)
    forget(nodes[1])
    commands = [("MULTI",), ("EVALSHA", sha, 1, key, "a"), ("RPUSH", key, "b"), ("EXEC",)]
    assert pipeline(nodes[0], commands)[-1] == [1, 2]


@pytest.mark.parametrize("size", [400_000, 600_000])
def test_a_huge_script_keeps_its_place_in_a_pipeline(nodes, size):
    key, sha = key_of(nodes, nodes[1]), load(nodes, "--" + "x" * size + "\n" + PUSH)
    forget(nodes[1])
    assert pipeline(nodes[0], [("EVALSHA", sha, 1, key, "a"), ("RPUSH", key, "b")] * 2) == [1, 2, 3, 4]


def test_the_rules_of_the_caller_apply(nodes):
    key, sha = key_of(nodes, nodes[1]), load(nodes, PUSH)
    ok(nodes[0], "ACL", "SETUSER", "reader", "on", ">word", "~*", "+evalsha", "+@read")
    nodes.settle()
    forget(nodes[1])
    with nodes[0].raw() as raw:
        raw.command("AUTH", "reader", "word")
        for _ in range(2):
            with pytest.raises(redis.ResponseError, match="no permissions to run the 'rpush'"):
                raw.command("EVALSHA", sha, 1, key, "job")
    ok(nodes[0], "ACL", "DELUSER", "reader")


def test_the_slow_log_and_monitor_show_the_name(nodes):
    key, sha = key_of(nodes, nodes[1]), load(nodes, PUSH)
    words = [b"EVALSHA", sha, b"1", key.encode(), b"job"]
    forget(nodes[1])
    ok(nodes[0], "SLOWLOG", "RESET")  # an earlier script may have been slow
    ok(nodes[0], "CONFIG", "SET", "slowlog-log-slower-than", 0)
    nodes.settle()
    try:
        with nodes[0].raw() as monitor:
            monitor.command("MONITOR")
            nodes.settle()
            assert [ok(nodes[0], *words) for _ in range(2)] == [1, 2]
            ok(nodes[0], "ECHO", "the end")
            lines = list(iter(lambda: monitor.reply().split(b"] ")[1], b'"ECHO" "the end"'))
        logged = [entry[3] for entry in nodes[1].ask("SLOWLOG", "GET", -1, direct=True)]
    finally:
        ok(nodes[0], "CONFIG", "SET", "slowlog-log-slower-than", 10_000)
    shown = b" ".join(b'"%s"' % word for word in words)
    assert [line for line in lines if b"eval" in line.lower()] == [shown] * 2
    assert [each for each in logged if b"eval" in each[0].lower()] == [words] * 2


@pytest.mark.failover  # for two cores: reads avoid a replica that has stood still
def test_a_replica_in_the_zone_learns_the_script(new_cluster):
    cluster = in_zones(new_cluster, "abab", ["--threads", 1, "--replica-reads", "yes"])
    sha = load(cluster, LENGTH)
    forget(*cluster.nodes[1:])

    def crossing():
        before = total(cluster, "commands_to_other_zones")
        assert [ok(cluster[0], "EVALSHA_RO", sha, 1, f"key:{number}") for number in range(40)] == [0] * 40
        return total(cluster, "commands_to_other_zones") - before

    keys = [f"key:{number}" for number in range(40)]
    assert any(cluster.primary(key) in cluster.nodes[1::2] for key in keys)
    wait_until(lambda: crossing() == 0)


@pytest.mark.failover
def test_retries_reach_a_new_primary_that_lacks_the_script(new_cluster):
    cluster = new_cluster(3)
    key, sha = key_of(cluster, cluster[1]), load(cluster, PUSH)
    assert ok(cluster[0], "EVALSHA", sha, 1, key, 0) == 1
    with cluster[0].raw(limit=30) as raw:
        cluster[1].pause()
        raw.send(b"".join(encode("EVALSHA", sha, 1, key, number) for number in range(1, 20)))
        wait_until(lambda: repr(ok(cluster[0], "DEBUG", "REQUESTS")).count("torc.evalsha") >= 1)
        forget(cluster[2])
        cluster[1].kill()
        assert [raw.reply() for _ in range(1, 20)] == list(range(2, 21))
    cluster[1].start().wait_answers()
    cluster.wait_formed()
    wait_until(lambda: cluster.primary(key) is cluster[1], 30)
    assert not knows(cluster[1], sha)
    assert ok(cluster[0], "EVALSHA", sha, 1, key, 20) == 21
    assert ok(cluster[0], "LRANGE", key, 0, -1) == [b"%d" % number for number in range(21)]


def test_scripts_run_beside_the_last_release(new_cluster, old):
    cluster = new_cluster(1, ["--threads", 1], room=2, program=old.node)
    cluster.program = NEW.node
    cluster.add()
    cluster.wait_formed()
    assert level(cluster[1]) == old.level
    sha = load(cluster, PUSH)
    for owner in cluster.nodes:
        key = key_of(cluster, owner)
        assert [ok(node, "EVALSHA", sha, 1, key, "job") for node in cluster.nodes] == [1, 2]
