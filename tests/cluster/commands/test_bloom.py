"""Bloom filters where they meet the rest of a cluster. tests/unit/ has the commands and the error rate, and
the simulator's workload `filters` has the faults."""

import threading

import pytest
from persisted import MODES, kill_all, ok, persisting, start_all
from recovery import fast_arguments, wait_recovered
from ring_tool import PROBLEM, run, well
from torc_cluster import Raw, key_for, pairs, run_node

EXACT = "1e-12"  # at this error rate, every answer is right
LARGE = 400_000  # a capacity at which a filter takes 3 MB, and so travels in pieces


def keys_at_two_nodes(cluster):
    table = cluster.primaries()
    return [key_for(lambda slot, node=node: table[slot] is node, "filter") for node in cluster.nodes[:2]]


def add_filters(node):
    """Returns the dump of each filter."""
    ok(node, "BF.INSERT", "grown", "ERROR", EXACT, "CAPACITY", 2, "ITEMS", *range(700))
    ok(node, "BF.INSERT", "large", "ERROR", EXACT, "CAPACITY", LARGE, "ITEMS", *range(700))
    ok(node, "BF.RESERVE", "empty", 0.5, 1, "NONSCALING")
    return dumps(node)


def dumps(node):
    return {key: ok(node, "DUMP", key) for key in ok(node, "KEYS", "*")}


def test_clients_find_the_module(cluster):
    node = cluster[0]
    assert [module[1] for module in node.ask("MODULE", "LIST")] == [b"ReJSON", b"bf", b"search"]
    modules = node.client().info("modules")["modules"]
    assert [module["name"] for module in modules] == ["ReJSON", "bf", "search"]
    assert pairs(node.ask("HELLO"))[b"modules"] == node.ask("MODULE", "LIST")
    commands = sorted(node.ask("ACL", "CAT", "bloom"))
    assert len(commands) == 11 and all(name.startswith(b"bf.") for name in commands)
    assert sorted(node.ask("COMMAND", "LIST", "FILTERBY", "MODULE", "bf")) == commands


def test_a_filter_is_a_key_like_any_other(cluster):
    node = cluster[2]
    first, second = keys_at_two_nodes(cluster)
    assert node.ask("BF.INSERT", first, "ERROR", EXACT, "CAPACITY", LARGE, "ITEMS", "a") == [1]
    assert node.ask("MEMORY", "USAGE", first) > node.ask("BF.INFO", first, "SIZE")[0] > 2_000_000
    assert node.ask("EXPIRE", first, 1000) == node.ask("COPY", first, second) == 1
    assert node.ask("BF.ADD", second, "b") == 1 and node.ask("TTL", second) > 0
    assert node.ask("BF.MEXISTS", first, "a", "b") == [1, 0]
    assert cluster[1].client().info("commandstats")["cmdstat_bf.add"]["calls"] > 0
    assert node.ask("RENAME", second, first) == b"OK"
    node.ask("SET", second, "text")
    for name in ("MBbloom--", "mbBLOOM--"):
        assert list(node.client().scan_iter(_type=name)) == [first.encode()]
    assert node.ask("MOVE", first, 1) == 1
    with node.raw() as raw:
        raw.command("SELECT", 1)
        assert raw.command("BF.MEXISTS", first, "a", "b", "c") == [1, 1, 0]
    well(cluster, "check")


def test_transactions_and_scripts_add_to_filters_of_several_nodes(cluster):
    keys = keys_at_two_nodes(cluster)
    # The second key is not declared, so the first addition is undone and executed again.
    script = "return {redis.call('bf.add', KEYS[1], 'a'), redis.call('bf.add', ARGV[1], 'a')}"
    assert cluster[2].ask("EVAL", script, 1, *keys) == [1, 1]
    with cluster[2].raw() as raw:
        for written, result in (("a", [[1, 0], [1, 0]]), ("c", None)):
            raw.command("WATCH", keys[0])
            cluster[0].ask("BF.ADD", keys[0], written)
            raw.command("MULTI")
            for key in keys:
                raw.command("BF.MADD", key, "b", "a")
            assert raw.command("EXEC") == result
    assert [cluster[1].ask("BF.CARD", key) for key in keys] == [3, 2]
    well(cluster, "check")


def test_each_change_is_one_event_and_one_invalidation(cluster):
    key = keys_at_two_nodes(cluster)[0]
    with cluster[1].raw() as events, cluster[1].raw() as invalidations, cluster[1].raw() as reader:
        assert cluster[0].ask("CONFIG", "SET", "notify-keyspace-events", "Kd") == b"OK"
        try:
            events.command("SUBSCRIBE", f"__keyspace@0__:{key}")
            reader.command("CLIENT", "TRACKING", "ON", "REDIRECT", invalidations.command("CLIENT", "ID"))
            invalidations.command("SUBSCRIBE", "__redis__:invalidate")
            assert reader.command("BF.EXISTS", key, 1) == 0
            for _ in range(2):
                ok(cluster[2], "BF.INSERT", key, "ERROR", EXACT, "ITEMS", *range(1000))
            ok(cluster[2], "BF.LOADCHUNK", key, *ok(cluster[2], "BF.SCANDUMP", key, 0))
            assert [events.reply()[2] for _ in range(3)] == [b"bf.reserve", b"bf.add", b"bf.loadchunk"]
            assert invalidations.reply()[2] == [key.encode()]
        finally:
            cluster[0].ask("CONFIG", "SET", "notify-keyspace-events", "")


def test_a_user_needs_the_category_and_the_key(cluster):
    node = cluster[0]
    ok(node, "ACL", "SETUSER", "guard", "on", ">word", "~seen:*", "%R~shared", "+@bloom")
    try:
        with node.raw() as raw:
            raw.command("AUTH", "guard", "word")
            assert raw.command("BF.ADD", "seen:1", "a") == 1
            assert raw.command("BF.EXISTS", "shared", "a") == 0
            for words in (("BF.ADD", "shared", "a"), ("BF.EXISTS", "other", "a"), ("GET", "seen:1")):
                assert str(raw.attempt(*words)).startswith("NOPERM")
        assert "unknown command" in str(node.ask("TORC.BFINSERT", "seen:1", "x" * 16))
    finally:
        node.ask("ACL", "DELUSER", "guard")


def test_filters_come_back_whole_from_an_export_and_from_chunks(cluster, tmp_path):
    node = cluster[0]
    written = add_filters(node)
    assert "for Torc only, because it has Bloom filters" in well(cluster, "export", tmp_path / "all.rdb")
    ok(node, "FLUSHALL")
    out = well(cluster, "import", tmp_path / "all.rdb")
    assert ["bloom", "3", "0", "0"] in map(str.split, out.splitlines())
    assert dumps(cluster[1]) == written
    iterator, chunk = ok(node, "BF.SCANDUMP", "large", 0)
    while iterator != 0:
        ok(cluster[1], "BF.LOADCHUNK", "copy", iterator, chunk)
        iterator, chunk = ok(node, "BF.SCANDUMP", "large", iterator)
    assert ok(node, "DUMP", "copy") == written[b"large"]
    well(cluster, "check")


def test_redis_and_torc_refuse_the_filters_of_each_other(cluster, redis_server, tmp_path):
    node = cluster[0]
    with Raw(redis_server) as server:
        assert "Bad data format" in str(server.attempt("RESTORE", "filter", 0, add_filters(node)[b"grown"]))
    ok(node, "FLUSHALL")
    value = bytes.fromhex("813016e5a289bef80400")  # the id of MBbloom--, and no fields
    assert "add the items again" in str(node.ask("RESTORE", "theirs", 0, b"\7" + value + b"\x09" + bytes(9)))
    path = tmp_path / "redis.rdb"
    path.write_bytes(b"REDIS0009\7\6theirs" + value + b"\0\4text\1a\xff" + bytes(8))
    code, out, _ = run(cluster, "import", path)
    assert code == PROBLEM and "add the items again" in out
    assert node.ask("KEYS", "*") == [b"text"]
    # A replay would create a filter that lacks the older items.
    path = tmp_path / "redis.aof"
    path.write_bytes(b"*3\r\n$6\r\nBF.ADD\r\n$6\r\ntheirs\r\n$1\r\na\r\n")
    assert "changes a value that cannot be imported" in run(cluster, "import", path, "--flush", "--yes")[2]
    assert node.ask("KEYS", "*") == [b"text"]


def test_compare_sees_one_item(cluster, new_cluster):
    other = new_cluster(1)[0]
    assert add_filters(other) == add_filters(cluster[0])
    well(cluster, "compare", f"redis://127.0.0.1:{other.port}")
    ok(other, "BF.ADD", "large", "a")
    ok(cluster[0], "BF.ADD", "large", "b")
    code, out, _ = run(cluster, "compare", f"redis://127.0.0.1:{other.port}")
    assert code == PROBLEM and "'large'" in out and "'grown'" not in out


@pytest.mark.parametrize("eviction", ["none", "lru"])
def test_a_layer_that_does_not_fit_changes_nothing(new_cluster, eviction):
    node = new_cluster(1, ["--memory", "128m", "--eviction", eviction])[0]
    ok(node, "BF.RESERVE", "filter", EXACT, 1000, "EXPANSION", 30000)
    ok(node, "BF.MADD", "filter", *range(1000))
    before = dumps(node)
    assert str(node.ask("BF.ADD", "filter", "one more")).startswith("OOM")
    assert str(node.ask("BF.RESERVE", "huge", 0.01, 200_000_000)).startswith("OOM")
    assert dumps(node) == before
    replies = [node.ask("BF.RESERVE", f"filter:{i}", 0.01, 10_000_000) for i in range(20)]  # 14 MB each
    errors = {str(reply)[:3] for reply in replies if reply != b"OK"}
    assert errors == ({"OOM"} if eviction == "none" else set())
    assert node.ask("DBSIZE") <= 11


@pytest.mark.failover
@pytest.mark.parametrize("mode", MODES)
def test_filters_survive_a_crash_of_all_nodes(new_cluster, mode, tmp_path):
    cluster = persisting(new_cluster, 2, mode)
    add_filters(cluster[0])
    ok(cluster[0], "BGREWRITEAOF" if mode != "snapshot" else "SAVE")
    for key in ("grown", "large"):
        ok(cluster[1], "BF.MADD", key, *range(500, 3000))
    written = dumps(cluster[0])
    if mode != "always":
        ok(cluster[0], "SAVE")
    kill_all(cluster)
    code, text = run_node("--export-data", tmp_path / "all.rdb", *(node.state_dir for node in cluster.nodes))
    assert code == 0 and "3 keys" in text and "for Torc only" in text
    start_all(cluster)
    assert dumps(cluster[1]) == written
    well(cluster, "check")


@pytest.mark.failover
def test_a_large_filter_that_keeps_growing_is_copied_to_new_nodes(new_cluster):
    cluster = new_cluster(1, fast_arguments(lease_ms=2000), room=3)
    ok(cluster[0], "BF.RESERVE", "filter", EXACT, 100, "EXPANSION", 20000)
    added, done = [], threading.Event()

    def add():
        with cluster[0].raw() as raw:
            while not done.is_set():
                added.append(raw.attempt("BF.ADD", "filter", len(added)))

    adder = threading.Thread(target=add)
    adder.start()
    try:
        cluster.add()
        cluster.add()
        wait_recovered(cluster, ["filter"], limit=60)
    finally:
        done.set()
        adder.join()
    assert set(added) == {1} and len(added) > 100
    well(cluster, "check")
    cluster.primary("filter").kill()
    wait_recovered(cluster, ["filter"], limit=60)
    assert ok(cluster.running()[0], "BF.MEXISTS", "filter", *range(len(added) + 1)) == [*added, 0]
