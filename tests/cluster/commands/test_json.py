"""JSON documents where they meet the rest of a cluster. test_json_model.py has random commands,
test_import_json.py has imports, and the simulator's workload `documents` has the faults."""

import json

import pytest
from persisted import ok
from ring_tool import well
from torc_cluster import Raw, key_for

LARGE = json.dumps({"rows": [{"id": i, "name": f"row {i}"} for i in range(20_000)]}, separators=(",", ":"))


def keys_at_each_node(cluster):
    table = cluster.primaries()
    return [key_for(lambda slot, node=node: table[slot] is node, "document") for node in cluster.nodes]


def test_a_document_is_a_key_like_any_other(cluster):
    node = cluster[2]
    first, second, _ = keys_at_each_node(cluster)
    ok(node, "JSON.SET", first, "$", LARGE)
    memory = node.ask("JSON.DEBUG", "MEMORY", first)
    assert len(LARGE) / 2 < memory < node.ask("MEMORY", "USAGE", first) < len(LARGE)
    assert node.ask("EXPIRE", first, 1000) == node.ask("COPY", first, second) == 1
    assert node.ask("JSON.DEL", second, "$.rows[?(@.id > 0)]") == 19_999 and node.ask("TTL", second) > 0
    assert node.ask("JSON.GET", first) == LARGE.encode()
    assert node.ask("RENAME", second, first) == b"OK"
    node.ask("SET", second, "text")
    assert list(node.client().scan_iter(_type="ReJSON-RL")) == [first.encode()]
    assert node.ask("MOVE", first, 1) == 1
    with node.raw() as raw:
        raw.command("SELECT", 1)
        assert raw.command("JSON.GET", first, "$..id") == b"[0]"
        well(cluster, "check")
        assert raw.command("PEXPIREAT", first, 1) == 1
        assert raw.command("JSON.GET", first) is None


def test_mset_and_mget_are_atomic_over_all_nodes(cluster):
    a, b, c = keys_at_each_node(cluster)
    node = cluster[0]
    assert node.ask("JSON.MSET", a, "$", "{}", b, "$", LARGE, a, "$.x", 1, c, "$", '{"x":3}') == b"OK"
    before = [b"[1]", b"[]", None, b"[3]", b"[1]"]
    assert node.ask("JSON.MGET", a, b, "absent", c, a, "$.x") == before
    for last, error in (((c, "$.x", "{"), "line 1 column 1"), ((c, "$.y.z", 1), "does not exist"),
                        (("absent", "$.x", 1), "at the root"), ((c,), "wrong number of arguments")):
        words = ("JSON.MSET", a, "$", 0, b, "$.x", 0, *last)
        assert error in str(node.ask(*words))
        with node.raw() as raw:
            for command in (("MULTI",), ("JSON.SET", b, "$.kept", 1), words, ("JSON.DEL", b, "$.kept")):
                raw.command(*command)
            stored, refused, deleted = raw.command("EXEC")
        assert (stored, deleted) == (b"OK", 1) and error in str(refused)
        assert node.ask("JSON.MGET", a, b, "absent", c, a, "$.x") == before
    assert "position 3" in str(node.ask("JSON.MGET", a, b, "$."))
    with Raw(node.direct_port) as raw:
        assert "CROSSSLOT" in str(raw.attempt("JSON.MGET", a, b, "$"))
    keys = [f"many:{i}" for i in range(3000)]
    assert node.ask("JSON.MSET", *(word for i, key in enumerate(keys) for word in (key, ".", i))) == b"OK"
    assert node.ask("JSON.MGET", *keys, ".") == [b"%d" % i for i in range(3000)]
    well(cluster, "check")


def test_a_large_document_comes_back_from_an_export(cluster, tmp_path):
    text = b"[%s]" % b",".join(5 * [LARGE.encode()])
    ok(cluster[0], "JSON.SET", "document", "$", text)
    well(cluster, "export", tmp_path / "all.rdb")
    ok(cluster[0], "FLUSHALL")
    well(cluster, "import", tmp_path / "all.rdb")
    assert cluster[1].ask("JSON.GET", "document") == text


def test_each_change_is_one_event_and_wakes_watchers(cluster):
    key, other, _ = keys_at_each_node(cluster)
    node = cluster[2]
    with cluster[1].raw() as events, cluster[1].raw() as invalidations, cluster[1].raw() as reader:
        assert node.ask("CONFIG", "SET", "notify-keyspace-events", "Kdg") == b"OK"
        try:
            events.command("SUBSCRIBE", f"__keyspace@0__:{key}")
            ok(node, "JSON.SET", key, "$", "[[1],[2]]")
            reader.command("CLIENT", "TRACKING", "ON", "REDIRECT", invalidations.command("CLIENT", "ID"))
            invalidations.command("SUBSCRIBE", "__redis__:invalidate")
            assert reader.command("JSON.MGET", key, other, "[0]") == [b"[1]", None]
            for index, result in ((9, []), (0, None)):
                reader.command("WATCH", key)
                assert isinstance(node.ask("JSON.MSET", key, "$", 0, other, "$.x", 0), Exception)
                ok(node, "JSON.ARRAPPEND", key, f"$[{index}]", 3)
                reader.command("MULTI")
                assert reader.command("EXEC") == result
            assert invalidations.reply()[2] == [key.encode()]
            ok(node, "JSON.NUMINCRBY", key, "$..*", 1)
            ok(node, "JSON.MSET", other, "$", 0, key, "$[0]", 0)
            ok(node, "JSON.FORGET", key, "$[0]")
            ok(node, "JSON.DEL", key)
            assert [events.reply()[2].decode() for _ in range(7)] == [
                "json.set", "json.arrappend", "json.numincrby", "json.mset", "json.del", "json.del", "del"]
        finally:
            node.ask("CONFIG", "SET", "notify-keyspace-events", "")


def test_a_user_needs_the_category_and_the_keys(cluster):
    node = cluster[0]
    commands = sorted(node.ask("ACL", "CAT", "json"))
    assert b"json.mset" in commands and all(name.startswith(b"json.") for name in commands)
    ok(node, "ACL", "SETUSER", "editor", "on", ">word", "~own:*", "%R~shared", "+@json")
    try:
        with node.raw() as raw:
            raw.command("AUTH", "editor", "word")
            assert raw.command("JSON.MSET", "own:1", "$", 1, "own:2", "$", 2) == b"OK"
            assert raw.command("JSON.MGET", "own:2", "shared", ".") == [b"2", None]
            for words in (("JSON.MSET", "own:1", "$", 1, "shared", "$", 1), ("GET", "own:1"),
                          ("JSON.MGET", "own:1", "other", "$"), ("JSON.DEBUG", "MEMORY", "other")):
                assert str(raw.attempt(*words)).startswith("NOPERM")
        for words in (("TORC.JSONEDIT", "own:1", ""), ("TORC.JSONCHECK", "own:1", "$", 1)):
            assert "unknown command" in str(node.ask(*words))
            assert "nknown" in str(node.ask("EVAL", "return redis.call(unpack(ARGV))", 0, *words))
    finally:
        node.ask("ACL", "DELUSER", "editor")


@pytest.mark.parametrize("eviction", ["none", "lru"])
def test_a_change_that_does_not_fit_changes_nothing(new_cluster, eviction):
    node = new_cluster(1, ["--memory", "64mb", "--eviction", eviction])[0]
    ok(node, "JSON.SET", "document", "$", LARGE)
    padding = json.dumps("x" * 10_000)  # 200 MB for all rows
    for words in (("JSON.SET", "document", "$..name", padding),
                  ("JSON.STRAPPEND", "document", "$..name", padding),
                  ("JSON.MSET", "document", "$.new", 1, "document", "$..name", padding),
                  ("JSON.MERGE", "document", "$.rows[*]", f'{{"new":{padding}}}'),
                  ("JSON.GET", "document", "INDENT", "x" * 1000)):
        assert str(node.ask(*words)).startswith("OOM"), words[0]
    assert node.ask("JSON.GET", "document") == LARGE.encode()
    replies = [node.ask("JSON.SET", f"document:{i}", "$", LARGE) for i in range(150)]
    errors = {str(reply)[:3] for reply in replies if reply != b"OK"}
    assert errors == ({"OOM"} if eviction == "none" else set())
    assert 20 < node.ask("DBSIZE") < 140
