"""Streams over several nodes: who waits for entries hears of them wherever it asks, and misses none."""

import threading

import pytest
import redis

from copy_check import Checked
from placement import led_by
from recovery import fast_arguments
from torc_cluster import Cluster, encode, key_for, wait_until
from waiters import Waiters, all_waiting

ENTRIES = 600  # of each stream


@pytest.fixture
def crowd(cluster):
    waiters = Waiters(cluster)
    yield waiters
    waiters.close()


def entry(name, *words):
    return [name, [word.encode() for word in words]]


def test_all_who_wait_get_an_entry(cluster, crowd):
    for owner in cluster.nodes:
        key = led_by(cluster, owner, f"all{owner.index}")
        assert cluster[0].ask("XADD", key, "5-0", "before", "1") == b"5-0"
        raws = [crowd.add(node, "XREAD", "BLOCK", 0, "STREAMS", key, after)
                for node in cluster.nodes for after in ("$", "5")]
        assert cluster[1].ask("XADD", key, "6-0", "f", "v") == b"6-0"
        for raw in raws:
            assert raw.reply() == [[key.encode(), [entry(b"6-0", "f", "v")]]]
        assert all_waiting(cluster) == 0


def test_waiting_for_streams_of_several_nodes(cluster, crowd):
    keys = [led_by(cluster, owner, f"several{owner.index}") for owner in cluster.nodes]
    for number, key in enumerate(keys):
        raw = cluster[number].raw()
        crowd.raws.append(raw)
        raw.send(encode("XREAD", "COUNT", 1, "BLOCK", 0, "STREAMS", *keys, *["$" for _ in keys]))
        wait_until(lambda: all_waiting(cluster) == len(keys), what="it waits for each")
        cluster[2].ask("XADD", key, f"{number + 5}-0", "f", number)
        assert raw.reply() == [[key.encode(), [entry(b"%d-0" % (number + 5), "f", str(number))]]]
        wait_until(lambda: all_waiting(cluster) == 0, what="nothing of it is left")
    # What is there is returned at once, of all of them and in the order of the keys.
    found = cluster[1].ask("XREAD", "BLOCK", 0, "STREAMS", *keys, *[0 for _ in keys])
    assert [key for key, _ in found] == [key.encode() for key in keys]
    assert cluster[1].ask("XREAD", "BLOCK", 20, "STREAMS", *keys, *["$" for _ in keys]) is None


def test_an_entry_that_arrives_while_the_wait_begins_is_returned():
    """XREAD over slots first reads all streams, then waits in each slot. An entry that arrives between
    the two answers one slot at once, and the other slots must not wait."""
    with Cluster(2, ["--copies", 1, "--threads", 1]) as cluster:
        keys = [led_by(cluster, cluster[number % 2], f"begin{number}") for number in range(6)]
        last = dict.fromkeys(keys, 0)
        with cluster[0].raw() as reader, cluster[0].raw() as writer:
            for number in range(1, 301):
                key = keys[number % len(keys)]
                reader.send(encode("XREAD", "BLOCK", 0, "STREAMS", *last, *last.values()))
                assert writer.command("XADD", key, number, "f", "v") == b"%d-0" % number
                assert reader.reply() == [[key.encode(), [entry(b"%d-0" % number, "f", "v")]]]
                last[key] = number


def test_scripts_and_transactions_read(cluster):
    """Neither waits, as in Redis 7.4."""
    client = cluster[0].client()
    keys = [led_by(cluster, owner, f"once{owner.index}") for owner in cluster.nodes]
    script = """redis.call('XADD', KEYS[1], '1-1', 'f', 'v')
                redis.call('XADD', KEYS[2], 'MAXLEN', '~', 5, '*', 'g', 'w')
                return redis.call('XREAD', 'STREAMS', KEYS[1], 0)"""
    assert client.eval(script, 2, *keys[:2]) == [[keys[0].encode(), [entry(b"1-1", "f", "v")]]]
    assert client.xlen(keys[1]) == 1
    assert client.eval("return redis.call('XREAD', 'BLOCK', 0, 'STREAMS', KEYS[1], '$')", 1, keys[0]) is None
    pipe = client.pipeline(transaction=True)
    for number, key in enumerate(keys):
        pipe.xadd(key, {"h": number}, "9999999999999-1")
    pipe.execute_command("XREAD", "BLOCK", 0, "STREAMS", keys[0], "$")
    assert pipe.execute() == [b"9999999999999-1"] * 3 + [[]]


class Writer(threading.Thread):
    """Adds entries with ids of its own, so that one which may have been added is not added twice."""

    def __init__(self, nodes, key):
        super().__init__(daemon=True)
        self.clients = [node.client(decode_responses=True) for node in nodes]
        self.key = key
        self.added = 0
        self.error = None

    def run(self):
        try:
            while self.added < ENTRIES:
                self.add(self.added + 1)
                self.added += 1
        except Exception as error:  # also that is what the test is about
            self.error = error

    def add(self, number):
        attempt = 0
        while True:
            try:
                self.clients[attempt % 2].xadd(self.key, {"n": number}, f"{number}-1", maxlen=ENTRIES)
                return
            except redis.ResponseError as error:
                if attempt > 0 and "equal or smaller" in str(error):
                    return
                assert str(error).startswith(("UNCERTAIN", "TRYAGAIN", "CLUSTERDOWN", "ERR the node")), error
            except redis.ConnectionError:
                pass
            attempt += 1


@pytest.mark.failover
def test_readers_miss_nothing_when_a_node_is_killed():
    with Cluster(3, fast_arguments(lease_ms=400)) as cluster:
        keys = [led_by(cluster, owner, f"follow{owner.index}") for owner in cluster.nodes]
        for key in keys:
            assert cluster[0].ask("XADD", key, "0-1", "n", 0) == b"0-1"
        cluster.wait_copied(keys)
        writers = [Writer(cluster.nodes[:2], key) for key in keys]
        reader = cluster[0].client(decode_responses=True)
        seen = {key: 0 for key in keys}
        for writer in writers:
            writer.start()
        killed = False
        while any(last < ENTRIES for last in seen.values()):
            found = reader.xread({key: f"{last}-1" for key, last in seen.items()}, count=7, block=20_000)
            assert found, (seen, [(writer.added, writer.error) for writer in writers])
            for key, entries in found:
                for name, fields in entries:
                    seen[key] += 1
                    assert (name, fields) == (f"{seen[key]}-1", {"n": str(seen[key])})
            if not killed and min(seen.values()) > ENTRIES // 4:
                cluster[2].kill()
                killed = True
        assert killed
        for writer in writers:
            writer.join(20)
            assert writer.error is None


def test_reading_the_last_entry_waits_for_an_empty_stream(cluster):
    with cluster[0].raw() as raw:
        raw.send(encode("XREAD", "BLOCK", 0, "STREAMS", "a", "b", "+", "+"))
        wait_until(lambda: cluster[0].client().info("clients")["blocked_clients"] > 0)
        cluster[1].ask("XADD", "b", "1-1", "f", "v")
        assert raw.reply() == [[b"b", [[b"1-1", [b"f", b"v"]]]]]


@pytest.mark.parametrize("words", ["XREAD FOO STREAMS s 0", "XREADGROUP GROUP g c FOO STREAMS s 0"])
def test_a_read_with_a_wrong_option_has_its_error_in_multi_and_in_a_script(cluster, words):
    """Such a command has no keys, and so it may be all that a transaction or script has: no slot."""
    with cluster[0].raw() as raw:
        assert [raw.command("MULTI"), raw.command(*words.split())] == [b"OK", b"QUEUED"]
        assert [str(reply) for reply in raw.command("EXEC")] == ["ERR syntax error"]
        for keys in ([], ["s"], ["s", "t"]):
            reply = raw.attempt("EVAL", "return redis.pcall(unpack(ARGV))", len(keys), *keys, *words.split())
            assert str(reply) == "ERR syntax error"


def test_rough_trims_follow_stream_node_max_entries(cluster):
    """The option is set at one node, and holds at all."""
    primaries = cluster.primaries()
    key = key_for(lambda slot: primaries[slot] is cluster[1])
    with cluster[2].client().pipeline(transaction=False) as pipeline:
        for number in range(1, 301):
            pipeline.xadd(key, {"f": "v"}, number)
        pipeline.execute()
    try:
        for entries, options, removed in ((0, (100,), 0), (10, (55, "LIMIT", 35), 30), (10, (255,), 10),
                                          (1, (1,), 100), (100, (1,), 60)):
            assert cluster[0].ask("CONFIG", "SET", "stream-node-max-entries", entries) == b"OK"
            assert cluster[0].ask("XTRIM", key, "MAXLEN", "~", *options) == removed
    finally:
        cluster[0].ask("CONFIG", "SET", "stream-node-max-entries", 100)
    assert Checked(cluster).differing == 0


def test_xinfo_needs_memory_only_for_the_entries_that_it_shows(new_cluster):
    client = new_cluster(1, ["--memory", "64mb"])[0].client()

    def ask_often():
        transaction = client.pipeline()
        for _ in range(100):
            transaction.xinfo_stream("s")
        return transaction.execute()

    for value in ("first", "x" * 2**20, "last"):
        client.xadd("s", {"f": value})
    assert [info["last-entry"][1] for info in ask_often()] == [{b"f": b"last"}] * 100
    client.xtrim("s", 2, approximate=False)
    with pytest.raises(redis.ResponseError, match="no room for the copies of its values"):
        ask_often()
