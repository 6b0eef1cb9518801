"""No definition, document or query harms the other clients of a node."""

import json
import time

import pytest

from filling import fill, numbered
from memory_limit import expect_peaks_of_searches
from persisted import ok, start_all, stop_all
from search_requests import MEGABYTE, figures, found, pipeline
from torc_cluster import encode, pairs, wait_until

MEMORY = 64 * MEGABYTE
CACHED = 2000
NO_SHARE = "ERR the indexes and aliases of the cluster would exceed their limits"
VECTOR = ("VECTOR", "FLAT", 6, "TYPE", "FLOAT32", "DIM", 2, "DISTANCE_METRIC", "L2")


def ask(node, *words):
    return pipeline(node, [words])[0]


def filled(new_cluster, count=1):
    cluster = new_cluster(count, ["--memory", MEMORY])
    fill(cluster[0], numbered("cached:", CACHED), "x" * 10_000)
    return cluster


def assert_unharmed(cluster, share=0.9):
    assert ask(cluster[0], "EXISTS", *(f"cached:{i}" for i in range(CACHED))) >= CACHED * share
    expect_peaks_of_searches(cluster.nodes, MEMORY)


def until_refused(node, command, most):
    """Sends command(0), command(1) ..., and returns the first error."""
    with node.raw(limit=60) as raw:
        for number in range(most):
            if isinstance(reply := raw.attempt(*command(number)), Exception):
                return str(reply)
    return "none was refused"


# ---- definitions ----

def stop_words(count):
    return ("STOPWORDS", count, *(f"{i:01000}" for i in range(count)), "SCHEMA", "t", "TEXT")


@pytest.mark.long
def test_indexes_and_libraries_leave_room_for_the_administrator(new_cluster):
    node = new_cluster(1)[0]
    for count in (240, 60, 15, 3):
        assert until_refused(node, lambda i: ("FT.CREATE", f"{count}-{i}", *stop_words(count)),
                             20) == NO_SHARE
    assert until_refused(node, lambda i: ("FT.ALIASADD", f"{i:01000}", "240-0"), 5) == NO_SHARE
    assert str(ask(node, "FT.ALTER", "240-0", "SCHEMA", "ADD", "f" * 1024, "TAG")) == NO_SHARE
    library = "#!lua name=l{0}\nredis.register_function('f{0}', function() end) --" + "x" * 3_000_000
    assert "the libraries" in until_refused(node, lambda i: ("FUNCTION", "LOAD", library.format(i)), 4)
    ok(node, "ACL", "SETUSER", "late", "on", *(f"~{i:0100}" for i in range(500)))
    ok(node, "CONFIG", "SET", "slowlog-max-len", 77)
    ok(node, "FT.DROPINDEX", "240-0")
    ok(node, "FT.CREATE", "again", *stop_words(240))


@pytest.mark.failover  # which keeps the watchdog
def test_a_node_starts_with_the_most_indexes_and_prefixes(new_cluster):
    cluster = new_cluster(1)
    node = cluster[0]
    replies = pipeline(node, (("FT.CREATE", i, "PREFIX", 128, *(f"{i}:{j}:" for j in range(128)),
                               "SCHEMA", "t", "TAG") for i in range(1024)))
    assert set(replies) == {b"OK"}
    stop_all(cluster)
    start_all(cluster)
    ok(node, "HSET", "1023:127:key", "t", "a")
    assert found(node, index=1023) == ["1023:127:key"] and found(node, index=102) == []


def test_a_key_is_in_each_index_that_has_one_of_its_prefixes(new_cluster):
    node = new_cluster(1)[0]
    indexes = {"all": [""], "a": ["a"], "nested": ["abc", "ab", "ab", "b:"], "same": ["ab"],
               "long": ["a" * 1024]}
    keys = ["", "a", "ab", "abc", "abcd", "b", "b:", "a" * 1023, "a" * 1025]
    for name, prefixes in indexes.items():
        ok(node, "FT.CREATE", name, "PREFIX", len(prefixes), *prefixes, "SCHEMA", "t", "TAG")
        assert found(node, index=name) == []
    for dropped in ("same", "long", "all", "a"):
        ok(node, "FT.DROPINDEX", dropped)
        del indexes[dropped]
        pipeline(node, (("HSET", key, "t", dropped) for key in keys))
        for name, prefixes in indexes.items():
            covered = sorted(key for key in keys if key.startswith(tuple(prefixes)))
            assert found(node, f"@t:{{{dropped}}}", name) == covered


def test_empty_indexes_do_not_empty_the_cache(new_cluster):
    cluster = filled(new_cluster)
    fields = [word for i in range(1024) for word in (f"{i:x}", "TAG")]
    assert until_refused(cluster[0], lambda i: ("FT.CREATE", i, "PREFIX", 1, "doc:", "SCHEMA", *fields),
                         150).startswith("OOM")
    assert_unharmed(cluster, 0.7)


# ---- documents ----

def test_a_key_with_too_many_vectors_is_a_failure_with_a_reason(new_cluster):
    cluster = filled(new_cluster)
    node = cluster[0]
    schema = [word for i in range(250) for word in ("$.v[*]", "AS", i, *VECTOR)]
    ok(node, "FT.CREATE", "shop", "ON", "JSON", "SCHEMA", *schema)
    for i in range(15):
        ok(node, "JSON.SET", f"doc:{i}", "$", json.dumps({"v": [[i, j] for j in range(1024)]}))
    ok(node, "JSON.SET", "doc:small", "$", '{"v": [[1, 2]]}')
    assert found(node) == ["doc:small"]
    errors = pairs(pairs(ok(node, "FT.INFO", "shop"))[b"Index Errors"])
    assert errors[b"indexing failures"] == 15
    assert errors[b"last indexing error"] == b"field '4': the key has more than 4096 vectors"
    assert_unharmed(cluster)


@pytest.mark.parametrize("indexes, fields", [(1, 250), (100, 1)])
@pytest.mark.counted
def test_no_key_is_evicted_for_entries_far_larger_than_their_keys(new_cluster, indexes, fields):
    cluster = filled(new_cluster)
    node = cluster[0]
    schema = [word for i in range(fields) for word in ("t", "AS", i, "TAG")]
    for i in range(indexes):
        ok(node, "FT.CREATE", i, "PREFIX", 1, "doc:", "SCHEMA", *schema)
    keys = [f"doc:{i}" for i in range(15)]
    for key in keys:
        ok(node, "HSET", key, "t", ",".join(f"{key}-{i}" for i in range(1000)))
    counts = [("FT.SEARCH", i, "*", "LIMIT", 0, 0) for i in range(indexes)]
    errors = {str(reply) for reply in pipeline(node, counts) if reply != [15]}
    assert errors == {"OOM there is no room to build the index within 'maxmemory'"}
    assert_unharmed(cluster)
    ok(node, "DEL", *keys)
    ok(node, "HSET", "doc:small", "t", "a")
    wait_until(lambda: pipeline(node, counts) == [[1]] * indexes)
    assert int(figures(node)["search_entries"]) == indexes


@pytest.mark.parametrize("size", [1000, 10_000])  # the pages of small values are free only after compaction
@pytest.mark.counted
@pytest.mark.long
def test_keys_are_evicted_before_a_large_entry_is_built(new_cluster, size):
    node = new_cluster(1, ["--memory", MEMORY])[0]
    ok(node, "FT.CREATE", "shop", "PREFIX", 1, "doc:", "SCHEMA", "t", "TAG")
    fill(node, numbered("cached:", 60_000_000 // size), "x" * size, may_refuse=True)
    ok(node, "HSET", "doc:1", "t", ",".join(f"{i:012}" for i in range(55_000)))
    wait_until(lambda: ok(node, "EXISTS", "doc:1") == ok(node, "FT.SEARCH", "shop", "*", "LIMIT", 0, 0)[0])
    expect_peaks_of_searches([node], MEMORY)
    assert node.ask("DBSIZE") > 1000


# ---- queries ----

def is_too_large(reply):
    """The second error is for a fixed limit, which a node with more free memory reaches first."""
    return isinstance(reply, Exception) and str(reply).startswith(("OOM", "ERR the result is too large"))


def test_a_phrase_takes_no_more_memory_than_its_text(new_cluster):
    cluster = filled(new_cluster)
    node = cluster[0]
    ok(node, "FT.CREATE", "shop", "PREFIX", 1, "doc:", "SCHEMA", "t", "TEXT")
    ok(node, "HSET", "doc:1", "t", "x " * 100_000 + "y")
    assert found(node, '"' + "x " * 63 + 'y"') == ["doc:1"]
    assert found(node, '"y ' + "x " * 63 + '"') == []
    assert_unharmed(cluster)


def many(count, *words):
    """An option's count and arguments; {} stands for the number of the repeat."""
    return (count * len(words), *(word.replace("{}", str(i)) for i in range(count) for word in words))


TOO_LARGE = [
    ("FT.AGGREGATE", "big", "*", "LOAD", *many(240, "@value", "AS", "v{}")),
    ("FT.AGGREGATE", "big", "*", "LOAD", 1, "@value",
     *(word for i in range(120) for word in ("APPLY", "@value", "AS", f"v{i}"))),
    ("FT.AGGREGATE", "big", "*", "LOAD", 1, "@value", "GROUPBY", 0,
     *(word for i in range(120) for word in ("REDUCE", "TOLIST", 1, "@value", "AS", f"v{i}"))),
    ("FT.AGGREGATE", "words", "*", "APPLY", "$p", "AS", "p", "PARAMS", 2, "p", "x" * 200_000),
    ("FT.AGGREGATE", "words", "*", "LOAD", 1, "@__key", "GROUPBY", 0,
     *(word for name in "abc" for word in ("REDUCE", "TOLIST", 1, "@__key", "AS", name)),
     "GROUPBY", 3, "@a", "@b", "@c"),
    ("FT.SEARCH", "big", "*", "RETURN", *many(240, "value", "AS", "v{}")),
    ("FT.SEARCH", "words", "*", "LIMIT", 0, 500, "RETURN", *many(1000, "t", "AS", "v{}")),
    ("FT.SEARCH", "words", "*=>[KNN 500 @v $v AS d]", "LIMIT", 0, 500, "PARAMS", 2, "v", "12345678",
     "RETURN", *many(1000, "d", "AS", "{}" + "x" * 500), "DIALECT", 2),
    ("FT.SEARCH", "words", "w* " * 2000),
    ("FT.SEARCH", "words", "w* " * 2000 + "$p " * 75, "PARAMS", 2, "p", "y" * 100_000, "DIALECT", 2),
    ("FT.SEARCH", "words", "@v:[VECTOR_RANGE inf $v] " * 10_000, "PARAMS", 2, "v", "12345678", "DIALECT", 2),
    ("FT.SEARCH", "json", "*", "RETURN", 1, "$[" + "0," * 400 + "0]", "DIALECT", 3),
    ("FT.SEARCH", "json", "*", "RETURN", 3, "$[" + "1," * 400 + "1][*]", "AS", "all", "DIALECT", 3),
]


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.counted
@pytest.mark.long(cases=["3"])
def test_a_query_that_multiplies_is_refused_and_costs_no_keys(new_cluster, count):
    cluster = filled(new_cluster, count)
    node = cluster[0]
    ok(node, "FT.CREATE", "big", "PREFIX", 1, "big:", "SCHEMA", "t", "TAG")
    ok(node, "FT.CREATE", "words", "PREFIX", 1, "{words}", "SCHEMA", "t", "TEXT", "v", *VECTOR)
    ok(node, "FT.CREATE", "json", "ON", "JSON", "PREFIX", 1, "json:", "SCHEMA", "$.t", "TAG")
    ok(node, "HSET", "big:1", "value", "x" * MEGABYTE)
    ok(node, "JSON.SET", "json:1", "$", json.dumps(["\x01" * 40_000, [0] * 10_000]))
    pipeline(node, (("HSET", f"{{words}}{i}", "v", "12345678", "t", " ".join(f"w{i}_{j}" for j in range(30)))
                    for i in range(500)))
    for number, query in enumerate(TOO_LARGE):
        assert is_too_large(ask(cluster[number % count], *query)), str(query)[:200]
    assert_unharmed(cluster)
    assert ok(node, "FT.SEARCH", "big", "*")[0] == 1


@pytest.mark.resident
def test_a_query_that_cannot_wait_for_eviction_stays_within_the_limit(new_cluster):
    """No key has an expiry, so no eviction comes. The query's buffer grows in steps, and each round
    puts the limit at another point between two of them."""
    cluster = new_cluster(1, ["--memory", MEMORY, "--eviction", "volatile-lru"])
    node = cluster[0]
    ok(node, "FT.CREATE", "big", "PREFIX", 1, "big:", "SCHEMA", "t", "TAG")
    for first in range(0, 3000, 100):
        pipeline(node, (("SET", f"cached:{i}", "x" * 10_000) for i in range(first, first + 100)))
        for megabytes in (1, 2, 3):
            ok(node, "HSET", "big:1", "value", "x" * megabytes * MEGABYTE)
            assert is_too_large(ask(node, *TOO_LARGE[0]))
    assert_unharmed(cluster, share=1)


@pytest.mark.long
def test_a_large_query_goes_on_when_the_limit_is_removed(new_cluster):
    node = new_cluster(1)[0]
    ok(node, "FT.CREATE", "shop", "SCHEMA", "n", "NUMERIC")
    pipeline(node, (("HSET", f"doc:{i}", "n", i, "value", "x" * 1000) for i in range(10_000)))
    for pause in range(1, 20):
        ok(node, "CONFIG", "SET", "maxmemory", "1gb")
        with node.raw() as raw:
            raw.send(encode("FT.SEARCH", "shop", "*", "SORTBY", "n", "LIMIT", 0, 10_000))
            time.sleep(pause / 1000)  # each round meets the query at another point
            ok(node, "CONFIG", "SET", "maxmemory", 0)
            assert isinstance(reply := raw.reply(), list) and len(reply) == 20_001, str(reply)[:200]


@pytest.mark.counted
def test_a_result_that_is_too_large_gains_nothing_by_being_asked_for_again(new_cluster):
    node = new_cluster(1, ["--memory", MEMORY])[0]
    ok(node, "FT.CREATE", "shop", "SCHEMA", "k", "TAG")
    pipeline(node, (("HSET", f"doc:{i}", "k", "x", "value", "x" * 20_000) for i in range(3000)))
    assert found(node, "@k:{none}") == []
    before = node.ask("DBSIZE")
    for _ in range(10):
        assert is_too_large(ask(node, "FT.SEARCH", "shop", "@k:{x}", "LIMIT", 0, 10_000))
    assert node.ask("DBSIZE") >= before * 0.9
    expect_peaks_of_searches([node], MEMORY)
