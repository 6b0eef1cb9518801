"""Transactions, scripts, messages, tracking and the cluster's settings go on working at every step of an
upgrade, between any two nodes. So do persistence, key groups, tenants and pins. test_upgrade.py has
faults and tools."""

import itertools

import pytest

from libtorc import Writer
from memcached_wire import Memcached, storing
from node_figures import counter
from persisted import MODES, Bank, contents, data_files, fill, kill_all, ok, persisting, setting, start_all
from pins import owners_of, pin_elsewhere, pinned
from recovery import epoch, fast_arguments, wait_recovered
from released import NEW
from released_settings import POLICIES, expect_policies, set_policies
from released_tenants import MEGABYTE, expect_tenants, listed, set_tenants
from ring_tool import address
from server_dumps import recorded, value_of
from torc_cluster import MEMCACHED_PORT, encode, key_for, slot_of, wait_until
from tracking_client import resp3
from upgrade_clients import EXIT_SECONDS, explained
from upgrade_steps import transaction, upgrade

pytestmark = pytest.mark.failover

COUNT_ALL = "local n = {} for i, key in ipairs(KEYS) do n[i] = redis.call('INCR', key) end return n"
LIBRARY = f"#!lua name=kept\nredis.register_function('count_all', function(KEYS) {COUNT_ALL} end)"
LIBRARY_OF_VALKEY = "#!lua name=other\nserver.register_function('other', function() end)"


def ways_to_count(raw, keys):
    """Each adds 1 to all keys at one moment, and returns their values. The first key has the home slot."""
    return [lambda: transaction(raw, *(("INCR", key) for key in keys)),
            lambda: raw.command("EVAL", COUNT_ALL, len(keys), *keys),
            lambda: raw.command("EVALSHA", raw.command("SCRIPT", "LOAD", COUNT_ALL), len(keys), *keys),
            lambda: raw.command("FCALL", "count_all", len(keys), *keys),
            lambda: transaction(raw, ("EVAL", COUNT_ALL, len(keys), *keys))[0]]


def expect_transactions_and_scripts(node, keys):
    with node.raw() as raw:
        for first in range(len(keys)):
            assert raw.command("DEL", *keys) >= 0
            for count, way in enumerate(ways_to_count(raw, keys[first:] + keys[:first]), 1):
                assert way() == [count] * len(keys)
                assert raw.command("MGET", *keys) == [b"%d" % count] * len(keys)


def expect_watch(node, other, keys):
    with node.raw() as watcher, other.raw() as writer:
        for changed in (*keys, None):
            assert watcher.command("MSET", *(word for key in keys for word in (key, 0))) == b"OK"
            assert watcher.command("WATCH", *keys) == b"OK"
            if changed:
                assert writer.command("SET", changed, 10) == b"OK"
            reply = transaction(watcher, *(("INCR", key) for key in keys))
            assert reply == (None if changed else [1] * len(keys))


def expect_messages(node, other, keys):
    """One that is doubled or late would come before the next."""
    with node.raw() as subscriber, other.raw() as publisher:
        assert subscriber.command("SUBSCRIBE", "news")[0] == b"subscribe"
        ways = [lambda text: publisher.command("PUBLISH", "news", text),
                lambda text: transaction(publisher, *(("INCR", key) for key in keys),
                                         ("PUBLISH", "news", text)),
                lambda text: publisher.command("EVAL", f"redis.call('PUBLISH', 'news', ARGV[1]) {COUNT_ALL}",
                                               len(keys), *keys, text)]
        for number, way in enumerate(ways + ways[:1]):
            assert not isinstance(way(number), Exception)
            assert subscriber.reply() == [b"message", b"news", b"%d" % number]


def expect_invalidations(node, other, keys):
    for options in ((), ("BCAST",)):
        reader = resp3(node.port, "ON", *options)
        with reader.socket, other.raw() as writer:
            for way in [lambda: [writer.command("INCR", key) for key in keys], *ways_to_count(writer, keys)]:
                assert all(reader.value(key) is not None for key in keys)
                way()
                told = set()
                wait_until(lambda: told.update(reader.changes()) or told >= set(keys),
                           what=f"the reader is told of every key, with {options}")


def expect_new_dumps(node, key):
    """A primary takes them, whatever the version of its replica."""
    with node.raw() as raw:
        for server, name, dump, value in recorded():
            if (server, name) in {("redis-8.8", "stream"), ("valkey-9.1", "timed hash")}:
                assert raw.command("RESTORE", f"{{{key}}}{name}", 0, dump, "REPLACE") == b"OK"
                assert value_of(raw, f"{{{key}}}{name}", timed=True) == value


def expect_features(cluster):
    table = cluster.primaries()
    keys = [key_for(lambda slot: table[slot] is owner) for owner in cluster.nodes]
    with explained(cluster):
        for node in cluster.nodes:
            expect_transactions_and_scripts(node, keys)
            expect_new_dumps(node, keys[node.index])
        for node, other in itertools.permutations(cluster.nodes, 2):
            expect_watch(node, other, keys)
            expect_messages(node, other, keys)
            expect_invalidations(node, other, keys)
    assert NEW.run_ring(cluster[0], "check").endswith("\nAll is well.\n")


def timeouts(cluster):
    return [int(node.ask("CONFIG", "GET", "timeout")[1]) for node in cluster.nodes]


def expect_database_rules_and_keyless_commands(cluster):
    count = cluster[0].ask("DBSIZE")
    for node in cluster.nodes:
        assert node.ask("ACL", "SETUSER", "tenant", "db=1") == b"OK"
        assert node.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY_OF_VALKEY) == b"other"
        assert node.ask("EVAL", "return redis.call('dbsize')", 0) == count
        with node.raw() as raw:
            assert transaction(raw, ("DBSIZE",)) == [count]


def expect_bloom_filters(node):
    assert node.ask("BF.ADD", "filter", node.index) == 1
    assert ok(node, "MODULE", "LIST")


def expect_index_commands(node):
    for words in (("FT.CREATE", "index", "PREFIX", 1, "indexed:", "SCHEMA", "a", "TAG"), ("FT._LIST",),
                  ("FT.INFO", "index"), ("FT.DROPINDEX", "index", "DD")):
        ok(node, *words)


def expect_streams_and_polygons(cluster, node):
    """At a node of this release, with a key that it leads, and with keys that other nodes lead."""
    table = cluster.primaries()
    dumps = [dump for _, name, dump, _ in recorded() if name in ("released stream", "idempotent stream")]
    keys = [key_for(lambda slot: table[slot] is owner, prefix="stream") for owner in cluster.nodes]
    many = [f"{{{key}}}{i}" for key in keys for i in range(3)]
    with node.raw() as raw:
        for key in (*keys, *many):
            raw.attempt("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
        for key in keys:
            claim = ("XREADGROUP", "GROUP", "g", "c", "CLAIM", 1, "BLOCK", 1, "STREAMS")
            for words in (("XADD", key, "IDMP", "p", "a", "*", "f", "v"), ("XCFGSET", key, "IDMP-MAXSIZE", 5),
                          ("XNACK", key, "g", "FAIL", "IDS", 1, 1), (*claim, key, ">"),
                          (*claim, *many, *">" * len(many)),
                          ("GEOSEARCH", f"{{{key}}}geo", "BYPOLYGON", 3, 0, 0, 1, 0, 0, 1),
                          *(("RESTORE", f"{{{key}}}new", 0, dump, "REPLACE") for dump in dumps)):
                assert not isinstance(raw.attempt(*words), Exception), words


def expect_documents(node):
    keys = [f"document:{i}" for i in range(8)]
    for key in keys:
        assert node.ask("JSON.SET", key, "$", "[1]") == b"OK"
    assert node.ask("JSON.MSET", *(word for key in keys for word in (key, "$", "[2]"))) == b"OK"
    assert node.ask("EXISTS", *keys) == 8


def expect_short_floats(node):
    field = ("v", "VECTOR", "FLAT", 6, "DIM", 2, "DISTANCE_METRIC", "L2", "TYPE")
    ok(node, "FT.CREATE", "plain", "PREFIX", 1, "vector:", "SCHEMA", "tag", "TAG")
    ok(node, "FT.ALTER", "plain", "SCHEMA", "ADD", *field, "BFLOAT16")
    ok(node, "FT.CREATE", "short", "PREFIX", 1, "vector:", "SCHEMA", *field, "FLOAT16")
    for name in ("plain", "short"):
        ok(node, "FT.DROPINDEX", name)


def expect_large_scan_pages(cluster, node):
    table = cluster.primaries()
    tag = key_for(lambda slot: table[slot] is node)
    keys = [f"{{{tag}}}{number}" for number in range(200)]
    with node.raw() as raw:
        assert raw.command("SELECT", 7) == b"OK"
        assert raw.command("MSET", *(word for key in keys for word in (key, 1))) == b"OK"
        cursor = raw.command("EVAL", "return redis.call('SCAN', 0, 'MATCH', '*absent')[1]", 0)
        assert cursor == b"0"
        assert raw.command("DEL", *keys) == len(keys)


def expect_options_and_rest_group(node):
    for name, value in (("cluster-commands", "yes"), ("direct-port-events", "own"),
                        ("stream-idmp-maxsize", 50)):
        assert node.ask("CONFIG", "SET", name, value) == b"OK"
    with node.raw(limit=60) as raw:
        assert raw.command("TORC.GROUP", "ADD", "main", "REST") == b"OK"
        assert raw.command("TORC.GROUP", "REMOVE", "main") == b"OK"


def expect_all_read_what_each_writes(cluster, step):
    """Each node writes documents, filters and items to the slots of all nodes, and every node reads them."""
    table = cluster.primaries()
    pairs = [(node, key_for(lambda slot: table[slot] is owner, prefix=f"shared:{step}:{node.index}:"))
             for node, owner in itertools.product(cluster.nodes, repeat=2)]
    for number, (node, key) in enumerate(pairs):
        ok(node, "JSON.SET", key, "$", f'{{"n": 0, "text": "words of step{step}"}}')
        ok(node, "JSON.NUMINCRBY", key, "$.n", number)
        ok(node, "BF.MADD", f"filter:{{{key}}}", "in")
        with Memcached(node.memcached_port) as client:
            assert client.ask(storing(f"item:{{{key}}}", "v", flags=number)) == b"STORED"
    for node in cluster.nodes:
        assert ok(node, "FT.SEARCH", "shared", f"word step{step}", "NOCONTENT", "SORTBY", "n") == [
            len(pairs), *(key.encode() for _, key in pairs)]
        rows = ok(node, "FT.AGGREGATE", "shared", "*", "GROUPBY", 0, "REDUCE", "SUM", 1, "@n", "AS", "sum")
        assert rows == [1, [b"sum", b"%d" % ((step + 1) * sum(range(len(pairs))))]]
        with Memcached(node.memcached_port) as client:
            assert client.ask("config get cluster").startswith(b"CONFIG cluster 0 ")
            assert b"|%d" % node.memcached_port in client.until(b"END\r\n")
            for number, (_, key) in enumerate(pairs):
                assert ok(node, "BF.MEXISTS", f"filter:{{{key}}}", "in", "out") == [1, 0]
                assert client.ask(f"mg item:{{{key}}} f") == b"HD f%d" % number


def expect_tenants_work(cluster, step):
    """Each node changes a tenant for all nodes, enforces a limit, and knows what the others hold of it."""
    table = cluster.primaries()
    size = 50_000
    for node in cluster.nodes:
        ok(node, "TORC.TENANT", "SET", "added", "DB", 9, "LIMIT", MEGABYTE)
        assert all([b"added", MEGABYTE] in listed(other, b"name", b"limit") for other in cluster.nodes)
        ok(cluster[node.index - 1], "TORC.TENANT", "REMOVE", "added")
        expect_tenants(node)
        key = key_for(lambda slot: table[slot] is node, prefix=f"session:{step}:")
        assert "tenant 'sessions'" in str(cluster[node.index - 1].ask("SET", key, b"x" * 2 * MEGABYTE))
        ok(node, "SET", key, b"x" * size)
    count = (step + 1) * len(cluster.nodes)
    for node in cluster.nodes:
        assert len(ok(node, "KEYS", "session:*")) == count
        wait_until(lambda: 1 <= dict(listed(node, b"name", b"bytes"))[b"sessions"] / (count * size) < 1.25,
                   30, "the node has added up the sizes of all nodes")


def expect_policies_are_shared(cluster):
    """Each node changes them for all nodes."""
    before = {name: setting(cluster[0], name) for name in POLICIES}
    for node in cluster.nodes:
        set_policies(node)
        cluster.settle()
        for other in cluster.nodes:
            expect_policies(other)
        for name, value in before.items():
            ok(node, "CONFIG", "SET", name, value)


def expect_scripts_apply_once(cluster, step):
    """Through any node, at the primary of any slot."""
    table = cluster.primaries()
    for owner in cluster.nodes:
        key = key_for(lambda slot: table[slot] is owner, prefix=f"once:{step}:")
        writer = Writer()
        for count, first in enumerate(cluster.nodes, 1):
            request = writer.name("EVAL", COUNT_ALL, 1, key)
            assert [node.ask(*request) for node in (first, *cluster.nodes)] == [[count]] * 4


def expect_pins_work(cluster, old, step):
    """The torc-ring of each version moves a slot with a key, and every node follows."""
    expected = set(pinned(cluster[0]))
    assert len(expected) == 2 * step, "the upgrade has kept the earlier pins"
    for programs, node in ((old, cluster[step]), (NEW, cluster[step - 1])):
        key = f"pinned:{programs.name}:{step}"
        expected.add(slot_of(key))
        ok(node, "SET", key, programs.name)
        stranger = next(each for each in cluster.nodes if each not in owners_of(cluster)[slot_of(key)])
        programs.run_ring(node, "move", "key", key, address(stranger), "--yes", "--watch")
        cluster.settle()
        assert cluster.primary(key) is stranger
        assert [ok(each, "GET", key) for each in cluster.nodes] == [programs.name.encode()] * 3
    assert [set(pinned(node)) for node in cluster.nodes] == [expected] * 3


def expect_wait_asks_peers(cluster):
    """Each node counts the replica of a write that any node has executed."""
    table = cluster.primaries()
    for node, owner in itertools.product(cluster.nodes, repeat=2):
        with node.raw() as raw:
            assert raw.command("SET", key_for(lambda slot: table[slot] is owner, prefix="waited"), 1) == b"OK"
            assert raw.command("WAIT", 1, 0) == 1


def expect_merging(node):
    """A busy machine may keep any one pipeline from merging."""
    count = 30

    def has_merged():
        ok(node, "DEL", "merged:a", "merged:b")
        raw.send(b"".join(encode(*words) for words in
                          [("MULTI",), ("INCR", "merged:a"), ("INCR", "merged:b"), ("EXEC",)] * count))
        assert [raw.reply() for _ in range(4 * count)][3::4] == [[n, n] for n in range(1, count + 1)]
        return counter(node, "transactions_merged") > before

    before = counter(node, "transactions_merged")
    with node.raw() as raw:
        wait_until(has_merged, 30, "transactions are merged")


def expect_replace_after_is_shared(cluster, step):
    """Each node changes it for all nodes."""
    for seconds, node in enumerate(cluster.nodes, 1000 * (step + 1)):
        ok(node, "CONFIG", "SET", "replace-after", seconds)
        assert [setting(each, "replace-after") for each in cluster.nodes] == [str(seconds)] * 3


@pytest.mark.upgrade
def test_features_work_between_any_two_nodes_at_every_step(new_cluster, old):
    arguments = [*fast_arguments(lease_ms=2000), "--memcached-port", MEMCACHED_PORT]
    cluster = new_cluster(3, arguments, program=old.node)
    assert cluster[0].ask("FUNCTION", "LOAD", LIBRARY) == b"kept"
    ok(cluster[0], "FT.CREATE", "shared", "ON", "JSON", "PREFIX", 1, "shared:", "SCHEMA",
       "$.n", "AS", "n", "NUMERIC", "$.text", "AS", "text", "TEXT")
    set_tenants(cluster[0])
    for node in cluster.nodes:
        upgrade(cluster, node)
        for each in cluster.nodes:
            expect_merging(each)
        expect_replace_after_is_shared(cluster, node.index)
        expect_pins_work(cluster, old, node.index)
        expect_wait_asks_peers(cluster)
        expect_policies_are_shared(cluster)
        expect_scripts_apply_once(cluster, node.index)
        expect_tenants_work(cluster, node.index)
        expect_all_read_what_each_writes(cluster, node.index)
        expect_short_floats(node)
        expect_large_scan_pages(cluster, node)
        expect_features(cluster)
        expect_options_and_rest_group(node)
        expect_bloom_filters(node)
        expect_index_commands(node)
        expect_streams_and_polygons(cluster, node)
        expect_documents(node)
        expect_database_rules_and_keyless_commands(cluster)
        for value, asked in enumerate(cluster.nodes, 1000 * (node.index + 1)):
            assert asked.ask("CONFIG", "SET", "timeout", value) == b"OK"
            assert timeouts(cluster) == [value] * 3


def test_either_version_exports_at_every_step(new_cluster, old, tmp_path):
    cluster = new_cluster(2, fast_arguments(lease_ms=2000), program=old.node)
    ok(cluster[0], "MSET", *(word for i in range(20) for word in (f"key:{i}", i)))
    path = tmp_path / "all.rdb"
    for node in cluster.nodes:
        upgrade(cluster, node)
        for programs in (old, NEW):
            programs.run_ring(node, "export", path, "--replace")
            assert path.read_bytes().startswith(b"REDIS0008")
            assert path.read_bytes().count(b"key:") == 20


@pytest.mark.parametrize("back", [False, True], ids=["forward", "back"])
def test_either_version_reads_the_files_of_the_other(new_cluster, old, back):
    """All nodes stop at once, so the settings can come from nowhere but their files. One node remains a
    released one, or the way back would be closed."""
    cluster = new_cluster(3, fast_arguments(), program=old.node)
    if back:
        for node in cluster.nodes[:2]:
            upgrade(cluster, node)
    assert cluster[0].ask("CONFIG", "SET", "timeout", 777) == b"OK"
    assert cluster[0].ask("ACL", "SETUSER", "reader", "on", ">word", "~*", "+get") == b"OK"
    assert cluster[0].ask("FUNCTION", "LOAD", LIBRARY) == b"kept"
    names = [node.ask("CLUSTER", "MYID") for node in cluster.nodes]
    before = epoch(cluster, cluster[0])
    for node in cluster.nodes:
        node.kill()
    if back:
        (cluster[2].state_dir / "settings.state").unlink()  # the one that a released node has written
    for node in cluster.nodes:
        node.program = old.node if back else NEW.node
        node.start()
    wait_recovered(cluster, after=before)
    assert [node.ask("CLUSTER", "MYID") for node in cluster.nodes] == names
    assert timeouts(cluster) == [777] * 3
    for count, node in enumerate(cluster.nodes, 1):
        assert node.ask("AUTH", "reader", "word") == b"OK"
        assert node.ask("FCALL", "count_all", 1, "key") == [count]


def expect_group(cluster, name, keys):
    """At every node the keys are in the group's slot."""
    for node in cluster.nodes:
        assert {ok(node, "CLUSTER", "KEYSLOT", key) for key in keys} == {slot_of(name)}
        assert ok(node, "MGET", *keys) == [key.encode() for key in keys]


def test_all_nodes_stop_in_turn_while_both_versions_vote(new_cluster, old):
    cluster = persisting(new_cluster, 3, "everysec", "--copies", 2, program=old.node)
    fill(cluster[0], large=False)
    written = contents(cluster[0])
    for node in cluster.nodes[:2]:
        upgrade(cluster, node)
        for order in (cluster.nodes, cluster.nodes[::-1]):
            assert [each.terminate(EXIT_SECONDS) for each in order] == [0, 0, 0]
            start_all(cluster)
            assert contents(node) == written


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.upgrade(cases=["always"])
def test_persistence_and_key_groups_work_at_every_step(new_cluster, old, mode):
    """After each node's upgrade, keys move into a new group, and all nodes crash during transactions. Nodes
    of both versions then recover to one moment, from files that both have written."""
    cluster = persisting(new_cluster, 3, mode, "--copies", 2, program=old.node)
    groups = {f"group{step}": [f"step{step}:{number}" for number in range(30)] for step in range(4)}
    fill(cluster[0], large=False)
    cluster[0].client().mset({key: key for keys in groups.values() for key in keys})
    ok(cluster[0], "TORC.GROUP", "ADD", "group0", "KEEP", "PREFIXES", "step0:")
    set_tenants(cluster[0])
    set_policies(cluster[0])
    pins = pin_elsewhere(cluster, [slot_of("group0")])
    written = contents(cluster[0])
    bank = Bank(cluster)
    for step, node in enumerate(cluster.nodes, 1):
        upgrade(cluster, node)
        ok(node, "TORC.GROUP", "ADD", f"group{step}", "PREFIXES", f"step{step}:")
        bank.open()
        bank.wait_transfers(30)
        saved = bank.acknowledged()
        ok(node, "SAVE")
        bank.wait_transfers(30)
        kill_all(cluster)
        # The last release must be able to read the files, so they have its version.
        newest = max(data[8] for path in data_files(node) if len(data := path.read_bytes()) > 8)
        assert newest == 2
        start_all(cluster)
        bank.check(None if mode == "always" else saved)
        assert written.items() <= contents(node).items()
        for each in cluster.nodes:
            expect_tenants(each)
            expect_policies(each)
        assert list(pinned(node)) == list(pins)
        for name in list(groups)[:step + 1]:
            expect_group(cluster, name, groups[name])
    assert old.run_ring(cluster[0], "check").endswith("\nAll is well.\n")
