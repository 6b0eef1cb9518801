"""Consumer groups over several nodes: readers wait at any node, for streams of any slots, and a group
survives the node that leads its stream."""

import contextlib
import itertools
import threading

import pytest
import redis

from placement import led_by
from recovery import epoch, fast_arguments, wait_recovered
from torc_cluster import Cluster, encode, key_for, parse_info, slot_of, wait_until
from waiters import Waiters, replied

NO_GROUP = "NOGROUP"
OLD_ENTRIES = 4000


@pytest.fixture
def readers(cluster):
    made = Waiters(cluster)
    yield made
    made.close()


def read_words(group, consumer, *keys, block=0):
    ids = [">"] * len(keys)
    return ("XREADGROUP", "GROUP", group, consumer, "COUNT", 1, "BLOCK", block, "STREAMS", *keys, *ids)


def test_each_entry_goes_to_one_reader(cluster):
    """sim_real checks which of the readers is served first."""
    key = led_by(cluster, cluster[0], "turn")
    other = led_by(cluster, cluster[1], "other")
    places = [[cluster[0]], [cluster[1], other], [cluster[2]], [cluster[0]]]  # a node, and other streams
    for name in (key, other):
        cluster[1].ask("XGROUP", "CREATE", name, "g", "$", "MKSTREAM")
    with contextlib.closing(Waiters(cluster)) as readers:
        crowd = [readers.add(node, *read_words("g", f"c{number}", key, *more), slots=1 + len(more))
                 for number, (node, *more) in enumerate(places)]
        for number in range(len(places)):
            entry = cluster[number % 3].ask("XADD", key, "*", "f", number)
            [served] = wait_until(lambda: list(filter(replied, crowd)))
            assert served.reply() == [[key.encode(), [[entry, [b"f", b"%d" % number]]]]]
    assert cluster[2].ask("XPENDING", key, "g")[3] == [[b"c%d" % number, b"1"] for number in range(4)]


@pytest.mark.parametrize("words", [
    ("XGROUP", "DESTROY", "KEY", "g"),
    ("DEL", "KEY"),
    ("PEXPIRE", "KEY", "1"),
    ("FLUSHALL",),
    ("SET", "KEY", "text"),
], ids=lambda words: words[0])
def test_who_waits_is_told_that_the_group_is_gone(cluster, readers, words):
    table = cluster.primaries()
    key = led_by(cluster, cluster[0], "gone")
    other = key_for(lambda slot: table[slot] is cluster[1], "other")
    for name in (key, other):
        cluster[0].ask("XGROUP", "CREATE", name, "g", "$", "MKSTREAM")
    one = readers.add(cluster[1], *read_words("g", "c", key))
    several = readers.add(cluster[2], *read_words("g", "d", other, key), slots=2)
    cluster[2].ask(*(key if word == "KEY" else word for word in words))
    expected = "WRONGTYPE" if words[0] == "SET" else NO_GROUP
    for raw in (one, several):
        assert str(raw.reply()).startswith(expected)


def test_streams_of_several_slots(cluster, readers):
    table = cluster.primaries()
    keys = [key_for(lambda slot, node=node: table[slot] is node, f"s{node.index}") for node in cluster.nodes]
    for key in keys:
        cluster[0].ask("XGROUP", "CREATE", key, "g", "0", "MKSTREAM")
    first = {key: cluster[0].ask("XADD", key, "*", "f", "1") for key in keys[:2]}
    expected = [[key.encode(), [[first[key], [b"f", b"1"]]]] for key in keys[:2]]
    assert cluster[1].ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", *keys, *">>>") == expected
    assert cluster[1].ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", *keys, *">>>") is None
    assert cluster[1].ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", *keys, *"000") == [
        *expected, [keys[2].encode(), []]]
    refused = cluster[1].ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", *keys, "none", *">>>>")
    assert str(refused).startswith(NO_GROUP)
    assert cluster[2].ask(*read_words("g", "c", *keys, block=20)) is None
    for number, key in enumerate(keys):
        raw = readers.add(cluster[number], *read_words("g", "d", *keys), slots=3)
        entry = cluster[0].ask("XADD", key, "*", "f", "2")
        assert raw.reply() == [[key.encode(), [[entry, [b"f", b"2"]]]]]
        cluster.wait_nobody_waits()
    assert cluster[1].ask(*read_words("g", "c", *keys, block="x")).args[0].startswith("ERR timeout")


def test_transactions_over_slots(cluster):
    table = cluster.primaries()
    keys = [key_for(lambda slot, node=node: table[slot] is node, f"t{node.index}")
            for node in cluster.nodes[:2]]
    with cluster[2].raw() as raw:
        for key in keys:
            raw.command("XGROUP", "CREATE", key, "g", "0", "MKSTREAM")
            raw.command("XADD", key, "1-0", "f", "1")
        raw.command("MULTI")
        raw.command("XREADGROUP", "GROUP", "g", "c", "STREAMS", *keys, *">>")
        raw.command("XACK", keys[0], "g", "1-0")
        raw.command("XADD", keys[1], "2-0", "f", "2")
        raw.command("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", keys[0], ">")
        read, acknowledged, _, nothing = raw.command("EXEC")
    assert [stream[0].decode() for stream in read] == keys
    assert acknowledged == 1 and nothing is None
    assert [cluster[0].ask("XPENDING", key, "g")[0] for key in keys] == [0, 1]


class Work:
    """Producers and consumers of some streams. A value is done when its XACK was confirmed."""

    def __init__(self, nodes, keys):
        self.nodes = nodes
        self.keys = keys
        self.stop_adding = threading.Event()
        self.stop_reading = threading.Event()
        self.lock = threading.Lock()
        self.added = set()  # confirmed
        self.done = set()
        self.again = []  # delivered after they were done
        self.threads = [threading.Thread(target=self.produce, args=(number,)) for number in range(2)]
        self.threads += [threading.Thread(target=self.consume, args=(number,)) for number in range(3)]

    def client(self, number):
        return self.nodes[number % len(self.nodes)].client(socket_timeout=30)

    def produce(self, number):
        client = self.client(number)
        for count in itertools.count():
            if self.stop_adding.is_set():
                return
            value = b"%d:%d" % (number, count)
            try:
                client.xadd(self.keys[count % len(self.keys)], {"value": value})
            except redis.RedisError:
                continue  # it may have been added or not
            with self.lock:
                self.added.add(value)

    def handle(self, client, key, entries):
        """Acknowledges all but some, which are left for XAUTOCLAIM."""
        with self.lock:
            self.again += [fields[b"value"] for _, fields in entries if fields[b"value"] in self.done]
        for entry, fields in entries:
            if hash(fields[b"value"]) % 7 == 0 and not self.stop_adding.is_set():
                continue
            try:
                confirmed = client.xack(key, "g", entry) == 1
            except redis.RedisError:
                continue  # it comes again, or it does not
            with self.lock:
                self.done.update([fields[b"value"]] if confirmed else [])

    def consume(self, number):
        client = self.client(number)
        while not self.stop_reading.is_set():
            try:
                read = client.xreadgroup("g", f"c{number}", dict.fromkeys(self.keys, ">"), count=10, block=50)
            except redis.RedisError:
                continue  # what was delivered is pending
            for key, entries in read:
                self.handle(client, key, entries)

    def stop(self):
        """The producers first, so that the consumers get what is there."""
        self.stop_adding.set()
        for thread in self.threads[:2]:
            thread.join()
        self.stop_reading.set()
        for thread in self.threads[2:]:
            thread.join()

    def drain(self, client):
        """Takes over and acknowledges all that was left."""
        for key in self.keys:
            while True:
                _, entries, _ = client.xautoclaim(key, "g", "last", 0, count=1000)
                if not entries:
                    break
                self.handle(client, key, entries)


def add_old_entries(client, key, work):
    """So much, and so much of it pending, that it is copied in pieces while it changes."""
    for first in range(0, OLD_ENTRIES, 500):
        pipeline = client.pipeline(transaction=False)
        for number in range(first, first + 500):
            value = b"old:%d" % number
            pipeline.xadd(key, {"value": value, "more": "x" * 100})
            work.added.add(value)
        pipeline.execute()
    assert len(client.xreadgroup("g", "old", {key: ">"})[0][1]) == OLD_ENTRIES


@pytest.mark.failover
def test_a_group_survives_the_nodes_that_lead_it():
    """Nothing acknowledged comes again, and nothing that was added is lost: not when the stream's primary is
    killed, nor when the next one is, after the first has come back and got its copy."""
    with Cluster(3, fast_arguments(lease_ms=400)) as cluster:
        table = cluster.primaries()
        first, second, last = cluster.nodes
        keys = [key_for(lambda slot: table[slot] is first, f"work{number}") for number in range(2)]
        keys.append(key_for(lambda slot: table[slot] is second, "work"))
        client = last.client()
        for key in keys:
            client.xgroup_create(key, "g", "0", mkstream=True)
        cluster.wait_copied(keys)
        work = Work([second, last], keys)
        add_old_entries(client, keys[0], work)
        for thread in work.threads:
            thread.start()
        try:
            wait_until(lambda: len(work.done) > 300, 20, "work is done")
            first.kill()
            before = len(work.done)
            wait_until(lambda: len(work.done) > before + 300 and
                       all(cluster.primaries(last)[slot_of(key)] is not first for key in keys),
                       30, "work goes on")
            first.start().wait_answers()
            wait_recovered(cluster, keys)
        finally:
            work.stop()
        before = epoch(cluster, last)
        second.kill()
        wait_until(lambda: epoch(cluster, last) > before and client.xlen(keys[0]) > 0 and
                   client.xlen(keys[1]) > 0 and client.xlen(keys[2]) > 0, 30, "the others serve every stream")
        for key in keys:
            entries = client.xreadgroup("g", "last", {key: ">"})
            work.handle(client, key, entries[0][1] if entries else [])
        work.drain(client)
        assert work.again == []
        assert work.added <= work.done
        assert all(client.xpending(key, "g")["pending"] == 0 for key in keys)


@pytest.mark.slow
@pytest.mark.long
def test_a_group_reads_a_long_stream_at_once(cluster):
    """Also if it would have waited."""
    key = led_by(cluster, cluster[0], "much")
    count = 200_000
    with cluster[0].raw(limit=60) as busy:
        for first in range(1, count, 1000):
            busy.send(b"".join(encode("XADD", key, number, "f", number)
                               for number in range(first, first + 1000)))
            assert [busy.reply() for _ in range(1000)][-1] == b"%d-0" % (first + 999)
        assert busy.command("XGROUP", "CREATE", key, "g", "0") == b"OK"
        [[_, entries]] = busy.command("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", key, ">")
        assert len(entries) == count
        assert busy.command("XPENDING", key, "g")[0] == count


def test_only_new_entries_make_waiting_readers_look_again(cluster, readers):
    """Otherwise the work would grow with the square of the readers. Each look counts as a hit."""
    node = cluster.primary("jobs")
    assert node.ask("XGROUP", "CREATE", "jobs", "g", "$", "MKSTREAM") == b"OK"
    entry = node.ask("XADD", "jobs", "*", "f", "v")
    assert node.ask(*read_words("g", "first", "jobs")) == [[b"jobs", [[entry, [b"f", b"v"]]]]]
    assert node.ask("CONFIG", "RESETSTAT") == b"OK"
    for number in range(20):
        readers.add(node, *read_words("g", number, "jobs"))
    assert node.ask("XCLAIM", "jobs", "g", "second", 0, entry, "JUSTID") == [entry]
    assert node.ask("XACK", "jobs", "g", entry) == 1
    assert node.ask("XGROUP", "CREATECONSUMER", "jobs", "g", "third") == 1
    assert node.ask("XGROUP", "DELCONSUMER", "jobs", "g", "third") == 0
    assert node.ask("XGROUP", "CREATE", "jobs", "other", "$") == b"OK"
    assert parse_info(node.ask("INFO", "stats"))["keyspace_hits"] == "22"
    assert node.ask("XGROUP", "SETID", "jobs", "g", 0) == b"OK"
    assert readers.raws[0].reply() == [[b"jobs", [[entry, [b"f", b"v"]]]]]


def test_a_reader_behind_those_of_another_group_is_served(cluster, readers):
    node = cluster.primary("jobs")
    for group in "ab":
        assert node.ask("XGROUP", "CREATE", "jobs", group, "$", "MKSTREAM") == b"OK"
    waiting = [readers.add(node, *read_words(group, number, "jobs")) for number, group in enumerate("aaabb")]
    for served in ((0, 3), (1, 4)):
        entry = node.ask("XADD", "jobs", "*", "f", "v")
        assert [waiting[index].reply()[0][1][0][0] for index in served] == [entry] * 2
