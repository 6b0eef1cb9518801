"""Memcached's items meet the other features. Flags, tokens and winners outlive all that is no write."""

import collections
import concurrent.futures
import itertools
import threading

import pytest

from memcached_wire import GET, Memcached, packet, storing
from persisted import MODES, kill_all, ok, persisting, start_all
from recovery import fast_arguments
from ring_tool import well
from torc_cluster import (MEMCACHED_PORT, Cluster, Raw, encode, key_for, run_node, running_server, slot_of,
                          wait_until)
from tracking_client import resp3, wait_told
from users import add_user, code, login

failover = pytest.mark.failover
PORT = ["--memcached-port", MEMCACHED_PORT]
TEXT = b"a text that compression makes shorter; " * 5
LARGE = bytes(range(256)) * 3000  # a refill sends it in pieces
Item = collections.namedtuple("Item", "value flags token marks")


@pytest.fixture(scope="module")
def three():
    with Cluster(3, [*PORT, "--replica-reads", "yes"], steady=True) as cluster:
        yield cluster


@pytest.fixture
def nodes(three):
    ok(three[0], "FLUSHALL")
    return three


def ask(node, request):
    with Memcached(node.memcached_port) as client:
        return client.ask(request)


def fetch(node, key, options=""):
    with Memcached(node.memcached_port) as client:
        status, size, flags, token, *marks = client.ask(f"mg {key} v f c {options}").split()
        assert status == b"VA"
        return Item(client._take(int(size), 2), int(flags[1:]), int(token[1:]), b"".join(marks))


def meta_set(key, value, options):
    return b"ms %s %d c %s\r\n%s\r\n" % (key.encode(), len(value), options.encode(), value)


def swap(node, key, token):
    return ask(node, storing(key, "new", "cas", tail=f" {token}"))


def add_items(node):
    """Items of each kind, and what any later read must find."""
    for number in range(12):
        assert ask(node, storing(f"i:flags:{number}", TEXT, flags=7 ** number, expiry=9999)) == b"STORED"
        assert ok(node, "SET", f"i:plain:{number}", TEXT if number % 2 else number) == b"OK"
        assert ask(node, storing(f"i:stale:{number}", TEXT, flags=1)) == b"STORED"
        assert ask(node, f"md i:stale:{number} I") == b"HD"
        assert fetch(node, f"i:stale:{number}").marks == b"XW"
    for number in range(3):
        assert ask(node, storing(f"i:large:{number}", LARGE, flags=300)) == b"STORED"
        assert ask(node, storing(f"i:large:{number}", "end", "append")) == b"STORED"
    return {key.decode(): fetch(node, key.decode()) for key in ok(node, "KEYS", "i:*")}


def compress_all(cluster):
    """Returns when each node has compressed the texts of `fill`."""
    for node in cluster.running():
        ok(node, "DEBUG", "COMPRESS-ALL", 1)
        wait_until(lambda: node.client().info("memory")["compressed_keys"] >= 30)


def expect_unchanged(node, items):
    assert [key for key, item in items.items() if fetch(node, key) != item] == []
    assert {item.marks for key, item in items.items() if "stale" in key} == {b"ZX"}
    assert {swap(node, key, item.token) for key, item in items.items()} == {b"STORED"}


def test_all_nodes_and_all_copies_agree(nodes):
    items = add_items(nodes[0])
    for node in nodes.nodes:
        assert {key: fetch(node, key) for key in items} == items
    well(nodes, "check")


@pytest.mark.parametrize("write, stops", [
    (storing("key", "text"), False),
    (storing("key", "text", expiry=1000), False),
    ("touch key 1000", False),
    ("gat 1000 key", False),
    ("mg key T1000 t", True),
    (storing("key", "text", expiry=2_000_000_000), True),
])
def test_a_write_with_a_long_relative_ttl_leaves_the_replica_readable(nodes, write, stops):
    def is_read_at_the_replica():
        def count():
            return sum(node.client().info("torc")["replica_reads"] for node in nodes.nodes)

        before = count()
        assert [ask(node, "mg key") for node in nodes.nodes] == 3 * [b"HD"]
        return count() > before

    assert ask(nodes[0], storing("key", "text")) == b"STORED"
    wait_until(is_read_at_the_replica)
    ask(nodes[0], write)
    assert is_read_at_the_replica() != stops


def test_compression_is_no_write(new_cluster, tmp_path):
    cluster = new_cluster(2, PORT)
    items = add_items(cluster[0])
    compress_all(cluster)
    assert {key: fetch(cluster[1], key) for key in items} == items
    well(cluster, "check")
    well(cluster, "export", tmp_path / "dump.rdb")
    assert (tmp_path / "dump.rdb").read_bytes().count(b"torc-flags") == 27
    assert ok(cluster[0], "COPY", "i:flags:3", "copy") == 1
    assert ask(cluster[0], storing("copy", "<", "prepend")) == b"STORED"
    assert ask(cluster[0], "md copy I") == b"HD"
    assert fetch(cluster[1], "copy")._replace(token=0) == (b"<" + TEXT, 343, 0, b"XW")
    assert ok(cluster[0], "APPEND", "copy", ">") == len(TEXT) + 2
    assert fetch(cluster[1], "copy")._replace(token=0) == (b"<" + TEXT + b">", 0, 0, b"")
    expect_unchanged(cluster[1], items)
    well(cluster, "check")


@pytest.mark.parametrize("other", ["{key}other", "other"], ids=["one-slot", "two-slots"])
@pytest.mark.parametrize("there, back", [("RENAME key {}", "RENAME {} key"),
                                         ("COPY key {}", "COPY {} key REPLACE"),
                                         ("COPY key {} DB 1", "MOVE key 2; SELECT 2; MOVE key 0")])
def test_a_value_that_comes_back_has_its_flags_but_not_its_token(nodes, other, there, back):
    assert ask(nodes[0], storing("key", "text", flags=9)) == b"STORED"
    before = fetch(nodes[0], "key")
    with nodes[1].raw() as raw:
        for command in (there, *back.split("; ")):
            assert raw.command(*command.format(other).split()) in (1, b"OK")
    assert swap(nodes[2], "key", before.token) == b"EXISTS"
    assert fetch(nodes[2], "key")[:2] == (b"text", 9)
    well(nodes, "check")


@pytest.mark.parametrize("removal", ["PEXPIREAT key 1", "UNLINK key", "FLUSHDB", "SWAPDB 0 1", "MOVE key 1"])
def test_an_item_that_is_gone_leaves_no_token_and_no_winner(nodes, removal):
    assert ask(nodes[0], "mg key N99") == b"HD W"
    token = fetch(nodes[1], "key").token
    assert ok(nodes[1], *removal.split()) in (1, b"OK")
    assert swap(nodes[2], "key", token) == b"NOT_FOUND"
    assert [ask(node, "mg key N99") for node in nodes.nodes] == [b"HD W", b"HD Z", b"HD Z"]


def test_transactions_and_scripts_write_items(nodes):
    keys = [key_for(lambda slot: nodes.primaries()[slot] is node) for node in nodes.nodes]
    script = "for _, key in ipairs(KEYS) do redis.call('ITEM.SET', key, 'b', 'MA') end"
    with nodes[0].raw() as raw:
        raw.send(b"".join(encode(*words) for words in [
            ("MULTI",), *(("ITEM.SET", key, "a", "F5") for key in keys), ("EXEC",)]))
        assert len([raw.reply() for _ in range(5)][-1]) == 3
        assert raw.command("EVAL", script, 3, *keys) is None
        assert raw.command("SET", keys[0], "plain") == b"OK"
        # A script that only reads must stay a read, so its token is not stored.
        assert raw.command("EVAL_RO", "return #redis.call('ITEM.GET', KEYS[1], 'c')", 1, keys[0]) == 19
        assert raw.command("ITEM.GET", keys[0])[6:14] == bytes(8)
    assert [fetch(nodes[1], key)[:2] for key in keys] == [(b"plain", 0), (b"ab", 5), (b"ab", 5)]
    well(nodes, "check")


@pytest.mark.parametrize("write", [storing("key", "2"), storing("key", "2", "append"), "incr key 1",
                                   "md key I", "delete key", "touch key 99", "mg key c T99"], ids=repr)
def test_watchers_and_trackers_hear_of_a_write(nodes, write):
    assert ask(nodes[0], storing("key", "1")) == b"STORED"
    with nodes[1].raw() as watcher, resp3(nodes[2].port, "ON") as tracker:
        assert tracker.value("key") == "1"
        assert watcher.command("WATCH", "key") == b"OK"
        assert b"ERROR" not in ask(nodes[0], write)
        assert [watcher.command(name) for name in ("MULTI", "EXEC")] == [b"OK", None]
        wait_told(tracker, "key")


@pytest.mark.parametrize("read", ["gets key", "gets key other", "gats 0 key", "mg key c", "mg key R99999",
                                  packet(GET, b"key")], ids=repr)
def test_watchers_and_trackers_do_not_hear_of_a_token_or_a_winner(nodes, read):
    ok(nodes[0], "SET", "key", "1\r\n", *(["EX", 9999] if "R9" in str(read) else []))
    primary = nodes.primaries()[slot_of("key")]
    with nodes[1].raw() as watcher, resp3(primary.port, "ON") as tracker:
        assert tracker.value("key") == "1\r\n"
        assert watcher.command("WATCH", "key") == b"OK"
        plain = ok(primary, "ITEM.GET", "key")
        ask(nodes[0], read)
        assert ok(primary, "ITEM.GET", "key") != plain
        assert [watcher.command(name) for name in ("MULTI", "EXEC")] == [b"OK", []]
        assert tracker.changes() == []


def test_keyspace_events(nodes):
    steps = [(storing("key", "1", expiry=99), "new set expire"), (storing("key", "2", "append"), "append"),
             ("incr key 1", "incrby"), ("touch key 0", "persist"), ("md key I T99", "invalidate expire"),
             ("mg key c", ""), ("delete key", "del"), ("mg key N0", "new set")]
    ok(nodes[0], "CONFIG", "SET", "notify-keyspace-events", "KAn")
    try:
        for node in nodes.nodes:
            wait_until(lambda: node.ask("CONFIG", "GET", "notify-keyspace-events")[1])
        with nodes[1].raw() as subscriber:
            subscriber.command("SUBSCRIBE", "__keyspace@0__:key")
            for request, events in steps:
                ask(nodes[2], request)
                assert [subscriber.reply()[2].decode() for _ in events.split()] == events.split()
    finally:
        ok(nodes[0], "CONFIG", "SET", "notify-keyspace-events", "")


def test_a_user_cannot_read_through_a_write_or_write_through_a_read(nodes):
    add_user(nodes[0], "half", "+@all", "%R~read", "%W~write")
    with login(nodes[1], "half") as client:
        assert client.command("ITEM.GET", "read", "c w") is None
        assert len(client.command("ITEM.SET", "write", "1")) == 14
        for refused in ("ITEM.GET write", "ITEM.MGETS read write", "ITEM.GETEX write T9", "ITEM.INCR write",
                        "ITEM.GETEX read N9", "ITEM.SET read 1", "ITEM.DEL read"):
            assert code(client.attempt(*refused.split())) == "NOPERM", refused


def test_during_a_pause_gets_writes_nothing_and_its_token_is_safe(nodes):
    primary = nodes.primary("key")
    ok(primary, "SET", "key", "plain")
    ok(primary, "CLIENT", "PAUSE", 60000, "WRITE")
    try:
        token = fetch(primary, "key").token
    finally:
        ok(primary, "CLIENT", "UNPAUSE")
    assert token != 0 and swap(primary, "key", token) == b"EXISTS"


def test_an_export_has_the_flags(nodes, tmp_path, control_program):
    items = add_items(nodes[0])
    well(nodes, "export", tmp_path / "dump.rdb")
    with running_server(control_program, "--dir", tmp_path) as port, Raw(port) as redis:
        wait_until(lambda: redis.command("PING") == b"PONG")
        assert all(redis.command("GET", key) == item.value for key, item in items.items())
        well(nodes, "compare", f"redis://127.0.0.1:{port}")
        assert redis.command("RESTORE", "copy", 0, ok(nodes[0], "DUMP", "i:flags:3")) == b"OK"
        assert redis.command("GET", "copy") == TEXT
    ok(nodes[0], "FLUSHALL")
    well(nodes, "import", tmp_path / "dump.rdb")
    assert all(fetch(nodes[0], key)[:2] == item[:2] for key, item in items.items())


def test_a_change_of_key_groups(new_cluster):
    cluster = new_cluster(2, PORT)
    items = add_items(cluster[0])
    ok(cluster[0], "TORC.GROUP", "ADD", "items", "PREFIXES", "i:")
    wait_until(lambda: cluster[1].ask("CLUSTER", "KEYSLOT", "i:flags:1") == slot_of("items"))
    expect_unchanged(cluster[1], items)


def test_slots_move_while_large_items_change(new_cluster):
    cluster = new_cluster(2, PORT)
    items = add_items(cluster[0])
    keys = [f"changing:{number}" for number in range(6)]
    has_moved = threading.Event()

    def change():
        with Memcached(cluster[0].memcached_port) as client:
            tokens = {key: client.ask(meta_set(key, LARGE, "F7")).split()[1][1:].decode() for key in keys}
            for rounds in itertools.count(1):
                for key, token in tokens.items():
                    status, new = client.ask(meta_set(key, b"+", f"MA C{token}")).split()
                    assert status == b"HD"
                    tokens[key] = new[1:].decode()
                if has_moved.is_set():
                    return rounds, tokens

    with concurrent.futures.ThreadPoolExecutor() as threads:
        changing = threads.submit(change)
        try:
            wait_until(lambda: changing.done() or cluster[0].ask("EXISTS", *keys) == len(keys))
            new = cluster.add()
            cluster.wait_formed()
        finally:
            has_moved.set()
        rounds, tokens = changing.result()
    assert all(fetch(new, key)[:3] == (LARGE + b"+" * rounds, 7, int(tokens[key])) for key in keys)
    well(cluster, "check")
    expect_unchanged(new, items)


@pytest.mark.parametrize("eviction", ["none", "lru"])
def test_a_full_node(new_cluster, eviction):
    node = new_cluster(1, [*PORT, "--memory", "64mb", "--eviction", eviction, "--threads", 1])[0]
    with Memcached(node.memcached_port) as client:
        replies = {client.ask(storing(f"key:{n}", LARGE[:100000], flags=1))[:12] for n in range(900)}
        assert replies == ({b"STORED"} if eviction == "lru" else {b"STORED", b"SERVER_ERROR"})
        assert ok(node, "DBSIZE") < 670
        kept = ok(node, "RANDOMKEY").decode()
        assert fetch(node, kept)[:2] == (LARGE[:100000], 1)
        assert client.ask(f"delete {kept}") == b"DELETED"


@failover
@pytest.mark.parametrize("compressed", [False, True], ids=["plain", "compressed"])
@pytest.mark.promise(2, cases=["plain"])
def test_a_failover_and_a_refill(new_cluster, compressed):
    copies = 3 if compressed else 2  # compress_all expects all keys at each node
    cluster = new_cluster(3, [*PORT, *fast_arguments(copies=copies)])
    items = add_items(cluster[0])
    if compressed:
        compress_all(cluster)
    cluster[0].kill_process()
    assert {key: fetch(cluster[1], key) for key in items} == items
    cluster[0].start()
    cluster[0].wait_answers()
    cluster.wait_formed()
    cluster.wait_copied(list(items), copies=copies)
    well(cluster, "check")
    cluster[1].kill_process()
    expect_unchanged(cluster[0], items)


@failover
@pytest.mark.parametrize("mode", MODES)
def test_a_restart_from_files(new_cluster, mode, tmp_path):
    cluster = persisting(new_cluster, 2, mode, *PORT)
    items = add_items(cluster[0])
    if mode != "always":
        compress_all(cluster)
        ok(cluster[0], "SAVE")
    kill_all(cluster)
    run_node("--export-data", tmp_path / "saved.rdb", *(node.state_dir for node in cluster.nodes))
    other = new_cluster(1, PORT)
    well(other, "import", tmp_path / "saved.rdb")
    assert [key for key, item in items.items() if fetch(other[0], key).flags != item.flags] == []
    start_all(cluster)
    expect_unchanged(cluster[1], items)
