"""Search indexes where they meet the rest of a cluster: their definitions, and how they follow the keys."""

import concurrent.futures
import itertools
import json
import signal
import struct
import threading

import pytest

from http_port import scrape
from memory_limit import expect_peaks_of_searches, wait_resident
from persisted import kill_all, ok, persisting, start_all
from recovery import fast_arguments, wait_recovered
from ring_tool import well
from search_requests import MEGABYTE, figures, found, pipeline
from torc_cluster import encode, key_for, pairs, wait_until

SCHEMA = ("PREFIX", 1, "doc:", "SCHEMA", "colour", "TAG", "size", "NUMERIC")
DIMENSIONS = 256


def vector_schema(algorithm):
    return ("PREFIX", 1, "doc:", "SCHEMA", "colour", "TAG",
            "v", "VECTOR", algorithm, 6, "TYPE", "FLOAT32", "DIM", DIMENSIONS, "DISTANCE_METRIC", "L2")


def vector(number):
    return struct.pack("<2f", number, number % 7) * (DIMENSIONS // 2)


def add_documents(node, count, colour="red"):
    keys = [f"doc:{i}" for i in range(count)]
    pipeline(node, (("HSET", key, "colour", colour, "size", i) for i, key in enumerate(keys)))
    return sorted(keys)


def add_vectors(node, numbers):
    assert set(pipeline(node, (("HSET", f"doc:{i}", "v", vector(i)) for i in numbers))) == {1}


def total(cluster, name):
    return sum(int(figures(node)[name]) for node in cluster.running())


def keys_at_two_nodes(cluster):
    table = cluster.primaries()
    return [key_for(lambda slot, node=node: table[slot] is node, "doc:") for node in cluster.nodes[:2]]


# ---- definitions ----

def test_every_node_knows_a_definition_once_the_command_has_replied(cluster):
    for first, second, third in (cluster.nodes, cluster.nodes[::-1]):
        ok(first, "FT.CREATE", "shop", *SCHEMA)
        assert [node.ask("FT._LIST") for node in cluster.nodes] == [[b"shop"]] * 3
        assert str(second.ask("FT.CREATE", "shop", *SCHEMA)) == "Index already exists"
        ok(third, "FT.DROPINDEX", "shop")
        assert [node.ask("FT._LIST") for node in cluster.nodes] == [[]] * 3


def test_an_index_has_the_older_keys_also_with_skipinitialscan(cluster):
    assert cluster[0].ask("HSET", "doc:1", "a", "x", "b", "y") == 2
    ok(cluster[0], "FT.CREATE", "shop", "PREFIX", 1, "doc:", "SKIPINITIALSCAN", "SCHEMA", "a", "TAG")
    ok(cluster[1], "FT.ALTER", "shop", "SKIPINITIALSCAN", "SCHEMA", "ADD", "b", "TAG")
    assert cluster[2].ask("FT.SEARCH", "shop", "@a:{x} @b:{y}", "NOCONTENT") == [1, b"doc:1"]


def test_clients_find_the_errors_that_they_compare(cluster):
    node = cluster[0]
    assert str(node.ask("FT.DROPINDEX", "shop")) == "Unknown Index name"
    assert str(node.ask("FT.DROPINDEX", "shop", "DD")) == "Unknown Index name"
    for name in ("shop", "s" * 5000):  # mem0's store for Valkey looks for "not found"
        assert str(node.ask("FT.INFO", name)) == "Unknown index name: index not found"
    for words in (("FT.ALIASADD", "a", "shop"), ("FT.ALTER", "shop", "SCHEMA", "ADD", "a", "TAG")):
        assert str(node.ask(*words)) == "Unknown index name"
    assert str(node.ask("FT.ALIASDEL", "a")) == "Alias does not exist"
    assert "BOOLEAN" in str(node.ask("FT.CREATE", "shop", "SCHEMA", "a", "BOOLEAN"))
    assert str(node.ask("FT.DROPINDEX", "shop", "KEYS")) == "ERR syntax error"
    assert "unknown command" in str(node.ask("TORC.FT.DELETE", "x"))
    assert node.ask("FT._LIST") == []


def test_of_clients_that_create_an_index_at_once_one_succeeds(cluster):
    def create(number):
        node = cluster[number % 3]
        return node.ask("FT.CREATE", "shop", *SCHEMA), node.ask("FT.CREATE", f"own{number}", *SCHEMA)

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        shared, own = zip(*pool.map(create, range(6)))
    assert [str(reply) for reply in shared if reply != b"OK"] == ["Index already exists"] * 5
    assert set(own) == {b"OK"} and len(cluster[0].ask("FT._LIST")) == 7


def test_an_alias_leads_to_its_index_and_goes_with_it(cluster):
    keys = add_documents(cluster[0], 5)
    ok(cluster[0], "FT.CREATE", "shop", *SCHEMA)
    ok(cluster[0], "FT.CREATE", "other", "PREFIX", 1, "other:", "SCHEMA", "a", "TAG")
    ok(cluster[1], "FT.ALIASADD", "live", "other")
    assert str(cluster[2].ask("FT.ALIASADD", "live", "shop")) == "Alias already exists"
    assert "conflicts" in str(cluster[2].ask("FT.ALIASADD", "other", "shop"))
    assert "at most" in str(cluster[2].ask("FT.ALIASADD", "a" * 5000, "shop"))
    assert found(cluster[2], index="live") == []
    ok(cluster[1], "FT.ALIASUPDATE", "live", "shop")
    assert found(cluster[2], index="live") == keys
    assert pairs(cluster[0].ask("FT.INFO", "live"))[b"index_name"] == b"shop"
    ok(cluster[0], "FT.ALIASADD", "spare", "other")
    ok(cluster[2], "FT.DROPINDEX", "live")
    assert cluster[1].ask("FT._LIST") == [b"other"]
    assert [str(cluster[1].ask("FT.ALIASDEL", name)) for name in ("live", "spare")] == [
        "Alias does not exist", "b'OK'"]


def test_an_added_field_is_indexed_in_the_old_keys(cluster):
    ok(cluster[0], "FT.CREATE", "shop", "PREFIX", 1, "doc:", "SCHEMA", "colour", "TAG")
    add_documents(cluster[0], 50)
    ok(cluster[1], "FT.ALTER", "shop", "SCHEMA", "ADD", "size", "NUMERIC")
    assert found(cluster[2], "@colour:{red} @size:[3 4]") == ["doc:3", "doc:4"]


def test_info_counts_the_whole_cluster_in_the_order_of_redis(cluster):
    ok(cluster[0], "FT.CREATE", "shop", *SCHEMA)
    add_documents(cluster[0], 100)
    ok(cluster[0], "HSET", "doc:bad", "size", "large")
    ok(cluster[0], "SET", "doc:string", "text")
    ok(cluster[0], "HSET", "dot:1", "size", 1)
    reply = cluster[1].ask("FT.INFO", "shop")
    assert (reply[8], reply[44], reply[46]) == (b"num_docs", b"gc_stats", b"cursor_stats")
    info = pairs(reply)
    assert (info[b"num_docs"], info[b"hash_indexing_failures"]) == (100, 1)
    assert (info[b"indexing"], info[b"percent_indexed"]) == (0, b"1")
    assert pairs(info[b"Index Errors"])[b"last indexing error key"] == b"doc:bad"


def test_dropping_with_dd_deletes_only_the_indexed_keys(cluster):
    ok(cluster[0], "FT.CREATE", "shop", *SCHEMA)
    watched = add_documents(cluster[0], 300)[0]
    pipeline(cluster[0], [("HSET", "doc:bad", "size", "large"), ("SET", "doc:string", 1)])
    ok(cluster[0], "HSET", "else", "a", 1)
    with cluster[2].raw() as raw:
        raw.command("WATCH", watched)
        ok(cluster[1], "FT.DROPINDEX", "shop", "DD")
        raw.command("MULTI")
        assert raw.command("EXEC") is None
    assert sorted(cluster[0].ask("KEYS", "*")) == [b"doc:bad", b"doc:string", b"else"]
    assert cluster[0].ask("FT._LIST") == []
    well(cluster, "check")


def test_a_flush_drops_the_indexes_of_its_databases(cluster):
    def create_in(*databases):
        for database in databases:
            assert pipeline(cluster[0], [("SELECT", database), ("FT.CREATE", "shop", *SCHEMA)])[1] == b"OK"

    def listed():
        return [pipeline(cluster[2], [("SELECT", database), ("FT._LIST",)])[1] for database in (0, 1, 10)]

    create_in(0, 1, 10)
    pipeline(cluster[1], [("SELECT", 1), ("HSET", "doc:1", "size", 1)])
    assert (found(cluster[2]), found(cluster[2], database=1)) == ([], ["doc:1"])
    assert pipeline(cluster[1], [("SELECT", 1), ("FLUSHDB",)])[1] == b"OK"
    assert listed() == [[b"shop"], [], [b"shop"]]
    create_in(1)
    ok(cluster[1], "FLUSHALL")
    assert listed() == [[], [], []]


def test_a_user_needs_the_prefixes_of_an_index(cluster):
    node = cluster[0]
    ok(node, "FT.CREATE", "secret", "PREFIX", 1, "secret:", "SCHEMA", "a", "TAG")
    ok(node, "FT.ALIASADD", "hidden", "secret")
    ok(node, "ACL", "SETUSER", "owner", "on", ">word", "~doc:*", "+@search")
    try:
        with node.raw() as raw:
            raw.command("AUTH", "owner", "word")
            assert raw.command("FT.CREATE", "shop", *SCHEMA) == b"OK"
            for words in (("FT.CREATE", "all", "SCHEMA", "a", "TAG"), ("FT.DROPINDEX", "shop", "DD"),
                          ("FT.DROPINDEX", "secret"), ("FT.ALTER", "secret", "SCHEMA", "ADD", "b", "TAG"),
                          ("FT.INFO", "hidden"), ("FT.ALIASADD", "mine", "secret"), ("FT.ALIASDEL", "hidden"),
                          ("FT.ALIASUPDATE", "hidden", "shop")):
                assert str(raw.attempt(*words)).startswith("NOPERM"), words
            assert raw.command("FT.DROPINDEX", "shop") == b"OK"
    finally:
        node.ask("ACL", "DELUSER", "owner")


def test_definitions_change_after_a_transaction_and_never_in_a_script(cluster):
    assert pipeline(cluster[0], [("MULTI",), ("HSET", "doc:1", "size", 1), ("FT.CREATE", "shop", *SCHEMA),
                                 ("EXEC",)])[3] == [1, b"OK"]
    assert "not allowed" in str(cluster[1].ask("EVAL", "return redis.call('ft.dropindex', 'shop')", 0))
    assert found(cluster[2]) == ["doc:1"]


# ---- the feed ----

def test_an_index_follows_each_way_in_which_a_key_changes(cluster):
    node = cluster[2]
    first, second = keys_at_two_nodes(cluster)
    ok(node, "FT.CREATE", "shop", *SCHEMA)
    ok(node, "HSET", "source", "colour", "red")
    dump = ok(node, "DUMP", "source")
    for words, expected in ((("HSET", first, "colour", "red", "size", 1), [first]),
                            (("HDEL", first, "colour"), []),
                            (("HSETNX", first, "colour", "red"), [first]),
                            (("RENAME", first, second), [second]),
                            (("COPY", second, first), [first, second]),
                            (("SET", first, "text"), [second]),
                            (("RESTORE", first, 0, dump, "REPLACE"), [first, second]),
                            (("MOVE", first, 1), [second]),
                            (("SWAPDB", 0, 1), [first]),
                            (("SWAPDB", 0, 1), [second]),
                            (("RENAME", second, "outside"), []),
                            (("RENAME", "outside", first), [first]),
                            (("UNLINK", first), [])):
        ok(node, *words)
        assert found(node, "@colour:{red}") == sorted(expected), words


def test_expired_keys_and_fields_are_no_hits_before_they_are_deleted(cluster):
    node = cluster[0]
    ok(node, "FT.CREATE", "shop", *SCHEMA)
    add_documents(node, 3)
    try:
        for each in cluster.nodes:
            ok(each, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
        ok(node, "PEXPIRE", "doc:0", 200)
        ok(node, "HPEXPIRE", "doc:1", 200, "FIELDS", 1, "colour")
        wait_until(lambda: found(node, "@colour:{red}") == ["doc:2"])
        assert found(node) == ["doc:1", "doc:2"]
    finally:
        for each in cluster.nodes:
            each.ask("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    wait_until(lambda: total(cluster, "search_entries") == 2 * 2)


def test_what_a_script_undoes_is_not_in_the_index(cluster):
    first, second = keys_at_two_nodes(cluster)
    node = cluster[2]
    ok(node, "FT.CREATE", "shop", *SCHEMA)
    # The second key is not declared, so the first write is undone and executed again.
    script = "return {redis.call('hincrby', KEYS[1], 'size', 1), redis.call('hincrby', ARGV[1], 'size', 1)}"
    assert node.ask("EVAL", script, 1, first, second) == [1, 1]
    assert found(node, "@size:[1 1]") == sorted([first, second])
    replies = pipeline(node, [("MULTI",), ("FLUSHDB",), ("HSET", second, "size", 5), ("EXEC",)])
    assert replies[3] == [b"OK", 1]
    assert found(node) == found(node, "@size:[5 5]") == [second]


def test_a_search_never_sees_inside_a_transaction(cluster):
    keys = keys_at_two_nodes(cluster)
    ok(cluster[0], "FT.CREATE", "shop", *SCHEMA)
    # The reply to RANDOMKEY cannot be predicted, so the deletions are executed before the loop.
    script = """for _, key in ipairs(KEYS) do redis.call('del', key) end
                redis.call('randomkey')
                for _ = 1, 2e6 do end
                for _, key in ipairs(KEYS) do redis.call('hset', key, 'size', 1) end"""
    done = threading.Event()

    def rewrite():
        with cluster[0].raw() as raw:
            while not done.is_set():
                assert raw.command("EVAL", script, 2, *keys) is None

    cluster[0].ask("EVAL", script, 2, *keys)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        writers = [pool.submit(rewrite) for _ in range(2)]
        try:
            assert [found(cluster[i % 3]) for i in range(12)] == [sorted(keys)] * 12
        finally:
            done.set()
    assert [writer.result() for writer in writers] == [None, None]


@pytest.mark.parametrize("source", ["HASH", "JSON"])
def test_a_write_analyzes_only_the_fields_that_it_changes(cluster, source):
    node, words = cluster[0], " ".join(f"w{i}" for i in range(2000))
    path = "$." if source == "JSON" else ""
    ok(node, *f"""FT.CREATE shop ON {source} PREFIX 1 doc: SCHEMA {path}body AS body TEXT
                  {path}size AS size NUMERIC {path}colour AS colour TAG
                  {path}v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2""".split())

    def analyzed_by(*command):
        """At each of the key's two copies."""
        indexed = total(cluster, "search_total_indexed_keys")
        analyzed = total(cluster, "search_total_analyzed_fields")
        ok(node, *command)
        wait_until(lambda: total(cluster, "search_total_indexed_keys") == indexed + 2)
        return (total(cluster, "search_total_analyzed_fields") - analyzed) / 2

    def write(**fields):
        if source == "JSON":
            return analyzed_by("JSON.MERGE", "doc:1", "$", json.dumps(fields))
        if "v" in fields:
            fields["v"] = struct.pack("<2f", *fields["v"])
        return analyzed_by("HSET", "doc:1", *itertools.chain(*fields.items()))

    wait_until(lambda: total(cluster, "search_pending_slots") == 0)
    assert write(body=words, size=1, colour="red", v=[1, 2]) == 4
    assert analyzed_by("EXPIRE", "doc:1", 1000) == 0
    assert write(views=1) == 0
    assert write(body=words, size=2, colour="red", v=[1, 2]) == 1
    assert found(node, '"w1998 w1999" @size:[2 2] @colour:{red}') == ["doc:1"]
    assert not found(node, "@size:[1 1]")
    assert write(body=words + "x") == 1
    assert found(node, "w1999x @size:[2 2]") == ["doc:1"] and not found(node, "w1999")
    write(size="large")
    assert not found(node)
    assert write(size=3) == 4
    near = struct.pack("<2f", 1, 4)
    assert node.ask("FT.SEARCH", "shop", "(w7)=>[KNN 1 @v $v AS d]", "PARAMS", 2, "v", near,
                    "RETURN", 1, "d", "DIALECT", 2) == [1, b"doc:1", [b"d", b"4"]]


def test_a_large_key_is_indexed_by_a_helper(cluster):
    ok(cluster[0], "FT.CREATE", "shop", "ON", "JSON", "SCHEMA", "$..word", "AS", "word", "TEXT")
    words = ",".join(f'{{"word":"w{i}"}}' for i in range(20_000))
    ok(cluster[0], "JSON.SET", "large", "$", f"[{words}]")
    wait_until(lambda: total(cluster, "search_entries") == 2, 30)
    assert found(cluster[1], "w19999") == ["large"]


def test_an_operator_sees_the_indexes_and_their_memory(cluster):
    node = cluster[0]
    wait_until(lambda: total(cluster, "search_used_memory_indexes") == 0)
    add_documents(node, 1000)
    before = int(figures(node, "memory")["used_memory"])
    ok(node, "FT.CREATE", "shop", *SCHEMA)
    wait_until(lambda: total(cluster, "search_entries") == 2 * 1000)
    wait_until(lambda: total(cluster, "search_pending_slots") == 0)
    own = figures(node)
    grown = int(figures(node, "memory")["used_memory"]) - before
    assert grown >= int(own["search_used_memory_indexes"]) * 0.9 > 0
    assert scrape(node).value("torc_search_entries") == int(own["search_entries"])
    wait_until(lambda: sum(scrape(each).value("torc_search_keys") for each in cluster.nodes) == 1000)
    assert scrape(node).value("torc_search_failed_keys") == 0
    assert scrape(node).value("redis_search_number_of_indexes") == 1
    assert sorted(node.ask("COMMAND", "LIST", "FILTERBY", "MODULE", "search")) == sorted(
        node.ask("ACL", "CAT", "search"))
    ok(node, "FT.DROPINDEX", "shop")
    wait_until(lambda: total(cluster, "search_used_memory_indexes") == 0)


def test_an_index_follows_its_keys_into_a_key_group(new_cluster):
    cluster = new_cluster(2)
    ok(cluster[0], "FT.CREATE", "shop", *SCHEMA)
    keys = add_documents(cluster[0], 500)
    well(cluster, "group", "add", "docs", "doc:", "--yes")
    assert found(cluster[1]) == keys
    wait_until(lambda: total(cluster, "search_entries") == 2 * 500)
    ok(cluster[1], "FT.DROPINDEX", "shop", "DD")
    assert cluster[0].ask("DBSIZE") == 0


def test_writes_wait_for_an_index_that_is_behind(new_cluster):
    node = new_cluster(1)[0]
    ok(node, "FT.CREATE", "shop", *vector_schema("HNSW"))
    assert found(node) == []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(add_vectors, node, range(1500))
        pending = [0]
        while not writer.done():
            pending.append(int(figures(node)["search_pending_keys"]))
            assert node.ask("HSET", "other", "a", 1) in (0, 1)
    assert writer.result() is None and max(pending) <= 130
    assert len(found(node)) == 1500


def test_a_write_that_waits_in_vain_is_told_of_the_index(new_cluster):
    node = new_cluster(1)[0]
    ok(node, "FT.CREATE", "shop", *vector_schema("HNSW"))
    assert found(node) == []
    ok(node, "CONFIG", "SET", "proxy-timeout-ms", 1)
    numbers = itertools.count()

    def is_told():
        """With so short a timeout, any stall fails many writes before they have reached the index."""
        writes = [("HSET", f"doc:{i}", "v", vector(i)) for i in itertools.islice(numbers, 3000)]
        errors = {str(reply) for reply in pipeline(node, writes) if reply != 1}
        assert all(error.startswith("TRYAGAIN") for error in errors), errors
        return "TRYAGAIN a search index is too far behind" in errors

    wait_until(is_told, 30)


def test_a_transaction_with_more_keys_than_the_backlog_holds_is_indexed(new_cluster):
    node = new_cluster(1, ["--memory", "100m"])[0]
    ok(node, "FT.CREATE", "shop", *SCHEMA)
    assert found(node) == []
    script = "for i = 1, 15000 do redis.call('hset', 'doc:{one}' .. i, 'size', i) end"
    assert pipeline(node, [("EVAL", script, 1, "doc:{one}")]) == [None]
    assert len(found(node, "@size:[1 +inf]")) == 15000


# ---- memory ----

@pytest.mark.counted
@pytest.mark.long
def test_a_full_node_evicts_keys_with_their_entries(new_cluster):
    memory = 64 * MEGABYTE
    node = new_cluster(1, ["--memory", memory, "--eviction", "lru"])[0]
    add_vectors(node, range(30_000))
    ok(node, "FT.CREATE", "shop", *vector_schema("FLAT"))
    peak = 0
    for first in range(30_000, 60_000, 2000):
        add_vectors(node, range(first, first + 2000))
        peak = max(peak, node.size_bytes())
    counting = "FT.SEARCH shop * LIMIT 0 0".split()  # a list of all keys would not fit
    wait_until(lambda: ok(node, *counting)[0] == node.ask("DBSIZE") == int(figures(node)["search_entries"]))
    assert peak <= memory * 1.1
    assert int(figures(node, "memory")["used_memory"]) > memory / 4  # an empty node takes a third


def full_node(new_cluster, memory):
    """Its index takes three times the memory of its keys."""
    node = new_cluster(1, ["--memory", memory])[0]
    ok(node, "FT.CREATE", "shop", *SCHEMA)
    script = "for i = ARGV[1], ARGV[1] + 499 do redis.call('hset', KEYS[1] .. i, 'colour', i, 'size', i) end"
    first = 0
    while figures(node, "stats")["evicted_keys"] == "0":
        batch = range(first, first + 20_000, 500)
        assert set(pipeline(node, (("EVAL", script, 1, f"doc:{{{i}}}", i) for i in batch))) == {None}
        assert found(node, "@colour:{none}") == []  # it waits until the index has its memory
        first = batch.stop
    return node


@pytest.mark.counted
@pytest.mark.long
def test_no_query_empties_a_full_cache(new_cluster):
    memory = 96 * MEGABYTE
    node = full_node(new_cluster, memory)
    wait_resident([node], 1.04, memory)  # the burst of writes may have used up the margin
    before = node.ask("DBSIZE")
    counting = "FT.AGGREGATE shop * GROUPBY 0 REDUCE COUNT 0 REDUCE MAX 1 @size".split()
    assert node.ask("DBSIZE") >= int(pipeline(node, [counting])[0][1][1]) >= node.ask("DBSIZE") > before * 0.8
    for query in ("FT.SEARCH shop * LIMIT 900000 1", "FT.AGGREGATE shop * LOAD * SORTBY 1 @size MAX 900000"):
        before = node.ask("DBSIZE")
        assert str(pipeline(node, [query.split()])[0]).startswith("OOM")
        assert node.ask("DBSIZE") > before * 0.7
    expect_peaks_of_searches([node], memory)


@pytest.mark.counted
@pytest.mark.long
def test_a_lower_limit_evicts_only_its_share_of_indexed_keys(new_cluster):
    node = full_node(new_cluster, 128 * MEGABYTE)
    before = node.ask("DBSIZE")
    ok(node, "CONFIG", "SET", "maxmemory", 96 * MEGABYTE)
    wait_until(lambda: node.size_bytes() <= 96 * MEGABYTE * 1.03, 60)
    assert node.ask("DBSIZE") > before * 0.5  # two thirds would fit


@pytest.mark.timing
def test_the_memory_of_deleted_keys_is_used_before_others_are_evicted(new_cluster):
    node = full_node(new_cluster, 128 * MEGABYTE)
    before = node.ask("DBSIZE")
    deletions = [("DEL", *(f"doc:{{{i // 500 * 500}}}{i}" for i in range(first, first + 2000, 2)))
                 for first in range(0, before, 2000)]
    writes = [("SET", f"other:{i}", "x" * 16_000) for i in range(1500)]  # a quarter of the data
    assert not any(isinstance(reply, Exception) for reply in pipeline(node, deletions + writes))
    assert node.ask("FT.SEARCH", "shop", "*", "LIMIT", 0, 0)[0] > before * 0.35


@pytest.mark.counted
def test_without_eviction_an_index_that_does_not_fit_is_refused(new_cluster):
    node = new_cluster(1, ["--memory", "128m", "--eviction", "none"])[0]
    add_vectors(node, range(55_000))
    ok(node, "FT.CREATE", "shop", *vector_schema("FLAT"))
    assert str(pipeline(node, [("FT.SEARCH", "shop", "*")])[0]).startswith("OOM")
    info = pairs(node.ask("FT.INFO", "shop"))
    assert info[b"indexing"] == 1 and 0 < float(info[b"percent_indexed"]) < 1
    assert str(node.ask("FT.CREATE", "second", *SCHEMA)).startswith("OOM")
    assert node.size_bytes() <= 128 * MEGABYTE * 1.1
    ok(node, "FT.DROPINDEX", "shop")
    wait_until(lambda: node.ask("SET", "key", 1) == b"OK")
    assert node.ask("DBSIZE") == 55_001


# ---- nodes that come and go ----

def test_a_node_stops_cleanly_while_it_builds_searches_and_deletes(new_cluster):
    node = new_cluster(1)[0]
    add_vectors(node, range(3000))
    ok(node, "FT.CREATE", "graph", *vector_schema("HNSW"))
    ok(node, "FT.CREATE", "shop", *SCHEMA)
    with node.raw() as searching, node.raw() as deleting:
        searching.send(encode("FT.SEARCH", "graph", "*"))
        deleting.send(encode("FT.DROPINDEX", "shop", "DD"))
        node.ask("PING")
        node.signal(signal.SIGTERM)
        assert node.terminate(30) == 0


@pytest.mark.failover
def test_new_nodes_index_what_they_get_and_a_failover_builds_nothing(new_cluster):
    cluster = new_cluster(1, fast_arguments(lease_ms=2000), room=3)
    ok(cluster[0], "FT.CREATE", "shop", *SCHEMA)
    add_documents(cluster[0], 2000)
    cluster.add()
    cluster.add()
    wait_recovered(cluster, limit=60)
    keys = add_documents(cluster[1], 2000, "blue")
    assert found(cluster[2], "@colour:{blue}") == keys
    # The first node has dropped the entries of the copies that it gave away.
    wait_until(lambda: total(cluster, "search_entries") == 2 * 2000, 30)
    cluster[0].kill_process()
    wait_recovered(cluster, limit=60)
    assert found(cluster[1], "@colour:{blue}") == keys and found(cluster[2], "@colour:{red}") == []


@pytest.mark.failover
def test_indexes_are_built_again_after_a_crash_of_all_nodes(new_cluster):
    cluster = persisting(new_cluster, 2, "always")
    ok(cluster[0], "FT.CREATE", "shop", *SCHEMA)
    ok(cluster[0], "FT.ALIASADD", "live", "shop")
    keys = add_documents(cluster[0], 1000)
    kill_all(cluster)
    start_all(cluster)
    assert found(cluster[1], "@colour:{red}", index="live") == keys
