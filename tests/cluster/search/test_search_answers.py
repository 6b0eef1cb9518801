"""Answers that programs expect because Redis gives them. test_search_model.py tries the same rules at
random."""

import struct

import pytest

from recovery import fast_arguments
from search_requests import found, pipeline
from torc_cluster import key_for, pairs
from upgrade_steps import upgrade


def add_shop(node, schema, field, values):
    """Value i is in the key `i`."""
    replies = pipeline(node, [["FT.CREATE", "shop", *schema.split()],
                              *(["HSET", number, field, value] for number, value in enumerate(values))])
    assert replies == [b"OK", *[1] * len(values)]


def test_a_limit_before_sortby_cuts_after_sorting(cluster):
    add_shop(cluster[0], "SCHEMA town TAG", "town", [town for size, town in enumerate("abcdefghijkl", 1)
                                                     for _ in range(size)])
    grouped = "FT.AGGREGATE shop * GROUPBY 1 @town REDUCE COUNT 0 AS n"
    assert cluster[1].ask(*f"{grouped} LIMIT 0 2 SORTBY 2 @n DESC".split()) == [
        12, [b"town", b"l", b"n", b"12"], [b"town", b"k", b"n", b"11"]]
    assert len(cluster[1].ask(*f"{grouped} SORTBY 2 @n DESC".split())) == 1 + 10


def test_different_words_stay_different_and_come_back_whole(cluster):
    tags = ["Maße", "Masse", "ガス", "カス", "कल", "काल", "서울", "año", "ano", "ΝΕΡΟ"]
    add_shop(cluster[0], "SCHEMA tag TAG SORTABLE", "tag", tags)
    whole = sorted(tag.lower().encode() for tag in tags)
    for number, tag in enumerate(tags):
        assert found(cluster[1], f"@tag:{{{tag}}}") == found(cluster[2], f"@tag:{{{tag.lower()}}}") == [
            str(number)]
    assert cluster[1].ask("FT.TAGVALS", "shop", "tag") == whole
    _, *groups = cluster[1].ask(*"FT.AGGREGATE shop * GROUPBY 1 @tag".split())
    assert groups == [[b"tag", tag] for tag in whole]


@pytest.mark.parametrize("kind, query", [("TEXT", "@f:{}"), ("TAG", "@f:{{{}}}")])
def test_all_forms_of_sigma_match(cluster, kind, query):
    add_shop(cluster[0], f"SCHEMA f {kind}", "f", ["ΚΟΣΜΟΣ", "κοσμος", "κομμα"])
    for word in ["ΚΟΣΜΟΣ", "κοσμος", "ΚΟΣ*", "κος*", "κοσ*"]:
        assert found(cluster[1], query.format(word)) == ["0", "1"], word


def test_punctuation_of_any_script_ends_a_word(cluster):
    add_shop(cluster[0], "SCHEMA text TEXT", "text",
             ["“blue”—shoes", "blue\u00a0sky", "«blue»…", "blue😀", "blueish"])
    assert found(cluster[1], "blue") == ["0", "1", "2", "3"]
    assert found(cluster[1], "“blue”—shoes") == found(cluster[1], '"blue shoes"') == ["0"]
    assert found(cluster[1], "😀") == ["3"]
    # Programs put these signs around what a user has typed.
    for query in ("%“blux”—shoe%", "@text:(*“blue”—shoes…*)"):
        assert found(cluster[1], query) == ["0"], query
    for query in ("€*", "*€", "@text:*€*", "%€%"):
        assert found(cluster[1], query) == [], query


def test_a_minus_before_a_number_does_not_negate(cluster):
    add_shop(cluster[0], "SCHEMA room TEXT", "room", ["-4711", "42", r"\-4711", "covid-19"])
    assert found(cluster[1], "@room:-4711") == ["0", "2"]
    assert found(cluster[1], "covid-19") == ["3"]
    assert found(cluster[1], "-@room:42") == found(cluster[1], r"-\42") == ["0", "2", "3"]


def test_a_quoted_tag_keeps_a_backslash_that_escapes_nothing(cluster):
    add_shop(cluster[0], "SCHEMA login TAG", "login", [r"lab\42", "lab42"])
    for query in (r'@login:{"lab\42"}', r'@login:{"lab\\42"}', r"@login:{'lab\4'*}", r"@login:{lab\\42}"):
        assert cluster[1].ask("FT.SEARCH", "shop", query, "NOCONTENT", "DIALECT", 2) == [1, b"0"]


def test_the_fields_of_a_document_are_those_that_redis_returns(cluster):
    node, document = cluster[0], b'{"cost":3,"b":true,"city":"Bern"}'
    node.ask(*"FT.CREATE shop ON JSON SCHEMA $.cost AS cost NUMERIC $.b AS b TAG $city AS city TAG".split())
    node.ask("JSON.SET", "key", "$", document)
    for options, fields in {"SORTBY cost": [b"cost", b"3", b"$", document], "RETURN 1 b": [b"b", b"1"],
                            "RETURN 1 b DIALECT 3": [b"b", b"[true]"], "RETURN 1 __key": [b"__key", b"key"],
                            "SORTBY cost RETURN 1 $city": [b"$city", b"Bern"]}.items():
        reply = node.ask("FT.SEARCH", "shop", "@city:{bern} @b:{true}", *options.split())
        assert reply == [1, b"key", fields]
    assert node.ask(*"FT.AGGREGATE shop * FILTER @b==1".split()) == [1, [b"b", b"1"]]


def test_info_has_the_pairs_that_clients_read_by_position(cluster):
    add_shop(cluster[0], "SCHEMA tag TAG", "tag", [])
    info = pairs(cluster[1].ask("FT.INFO", "shop"))
    assert info[b"cursor_stats"] == [b"global_idle", 0, b"global_total", 0, b"index_capacity", 0,
                                     b"index_total", 0]
    assert info[b"gc_stats"][:2] == [b"bytes_collected", b"0"] and len(info[b"gc_stats"]) == 14


def test_parameters_need_no_dialect(cluster):
    vectors = [struct.pack("<f", number) for number in range(3)]
    add_shop(cluster[0], "SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2", "v", vectors)
    query = ["shop", "*=>[KNN 1 @v $p AS d]", "PARAMS", 2, "p", vectors[2]]
    assert cluster[1].ask("FT.SEARCH", *query, "NOCONTENT") == [1, b"2"]
    assert cluster[1].ask("FT.AGGREGATE", *query) == [1, [b"d", b"0"]]
    assert "need DIALECT 2" in str(cluster[1].ask("FT.SEARCH", *query, "DIALECT", 1))


def test_a_cluster_client_may_repeat_a_change_at_each_node(cluster):
    def everywhere(command):
        assert [node.ask(*command.split(), direct=True) for node in cluster.nodes] == [b"OK"] * 3, command
        assert isinstance(cluster[0].ask(*command.split()), Exception), command

    everywhere("FT.CREATE shop SCHEMA a TAG")
    everywhere("FT.CREATE other SCHEMA a TAG")
    everywhere("FT.ALTER shop SCHEMA ADD b TAG c NUMERIC SORTABLE")
    everywhere("FT.ALIASADD alias shop")
    for command in ("FT.CREATE shop SCHEMA a TEXT", "FT.CREATE alias SCHEMA a TAG", "FT.ALIASADD alias other",
                    "FT.ALTER shop SCHEMA ADD c NUMERIC", "FT.ALTER shop SCHEMA ADD NUMERIC SORTABLE"):
        assert isinstance(cluster[1].ask(*command.split(), direct=True), Exception), command
    assert len(pairs(cluster[2].ask("FT.INFO", "alias"))[b"attributes"]) == 3
    everywhere("FT.ALIASDEL alias")
    everywhere("FT.DROPINDEX shop")
    everywhere("FT.DROPINDEX other DD")


def test_a_script_can_ask_whether_an_index_exists(cluster):
    add_shop(cluster[0], "SCHEMA tag TAG", "tag", [])
    ask = "local info = redis.pcall('FT.INFO', ARGV[1]) return info.err or info"
    across_slots = "redis.call('GET', 'a') redis.call('GET', 'b') "
    for node in cluster.nodes:
        for before, keys in (("", []), ("", ["shop"]), (across_slots, ["a", "b"])):
            assert node.ask("EVAL", before + ask, len(keys), *keys, "shop") == [b"index_name", b"shop"]
            assert b"Unknown index name" in node.ask("EVAL_RO", before + ask, len(keys), *keys, "absent")
            assert b"Unknown index name" in pipeline(
                node, [("SELECT", 1), ("EVAL", before + ask, len(keys), *keys, "shop")])[1]
            assert b"Unknown index name" in node.ask(
                "EVAL", "redis.call('SELECT', 1) " + before + ask, len(keys), *keys, "shop")


@pytest.mark.parametrize("keeps", [False, True])
def test_drop_deletes_the_keys_unless_it_is_told_to_keep_them(cluster, keeps):
    add_shop(cluster[0], "SCHEMA tag TAG", "tag", "abc")
    assert cluster[1].ask("FT.DROP", "shop", "KEEPDOCS" if keeps else "") == b"OK"  # as redis-py 4.3 sends it
    assert (cluster[2].ask("FT._LIST"), cluster[2].ask("DBSIZE")) == ([], 3 * keeps)


# ---- while a cluster is upgraded

TEXT = "plain “blue”—shoes -4711 daß Maße 😀 İS"
QUERIES = ["plain", "“blue”—shoes", "blue", "plain -4711", "plain -42", "plain dass", "plain daß", "plain İS",
           "maße|😀x", '"plain\u00a0blue"', "plain | —", r'plain @tag:{"lab\42"}']
PIPELINES = ["SORTBY 1 @n", "LIMIT 0 5 SORTBY 2 @n DESC", "SORTBY 1 @n FILTER @n>3 LIMIT 0 5",
             "ADDSCORES LIMIT 0 3 APPLY abs(@n) AS m SORTBY 1 @m MAX 2", "GROUPBY 1 @__key REDUCE SUM 1 @n"]


def expect_each_hit_once(node, count):
    for index in ("own", "default"):
        for query in QUERIES:
            reply = node.ask("FT.SEARCH", index, query, "NOCONTENT", "LIMIT", 0, 100, "DIALECT", 2)
            assert not isinstance(reply, Exception), (index, query)
            assert reply[0] == len(reply) - 1 == len(set(reply[1:])), (index, query)
        assert len(found(node, "plain", index)) == count
    for steps in PIPELINES:
        reply = node.ask("FT.AGGREGATE", "own", "plain ~“blue”—shoes", "LOAD", 1, "@__key", *steps.split())
        assert not isinstance(reply, Exception), steps
        assert len({pairs(row)[b"__key"] for row in reply[1:]}) == len(reply) - 1 > 0, steps


@pytest.mark.failover
def test_no_search_fails_or_repeats_a_hit_during_an_upgrade(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(lease_ms=2000), program=old.node)
    table, schema = cluster.primaries(), "SCHEMA text TEXT tag TAG SORTABLE n NUMERIC"
    keys = [key_for(lambda slot: table[slot] is node, f"key{i}") for node in cluster.nodes for i in range(5)]
    replies = pipeline(cluster[0], [
        f"FT.CREATE own STOPWORDS 1 daß {schema}".split(), f"FT.CREATE default {schema}".split(),
        "FT.CREATE paths ON JSON SCHEMA $city AS city TAG".split(),
        ["JSON.SET", "document", "$", '{"city": "Bern"}'], "FT.ALTER paths SCHEMA ADD $a[*] TAG".split(),
        *(["HSET", key, "text", TEXT, "tag", r"lab\42", "n", n] for n, key in enumerate(keys))])
    assert not any(isinstance(reply, Exception) for reply in replies), replies
    aggregations = [["FT.AGGREGATE", "own", "*", *steps.split()]
                    for steps in ("GROUPBY 0 REDUCE COUNT_DISTINCT 1 @n", "APPLY upper(@tag)")]
    for node in cluster.nodes:
        upgrade(cluster, node)
        for asked in cluster.nodes:
            expect_each_hit_once(asked, len(keys))
            assert all(isinstance(reply, list) for reply in pipeline(asked, aggregations))
            assert found(asked, "blue—shoes -4711", "own") == sorted(keys)
            assert found(asked, "@city:{bern}", "paths") == ["document"]


@pytest.mark.failover
@pytest.mark.upgrade
def test_all_nodes_make_the_same_groups_of_arrays_during_an_upgrade(new_cluster, old):
    cluster = new_cluster(2, fast_arguments(lease_ms=2000), program=old.node)
    table = cluster.primaries()
    keys = [key_for(lambda slot: table[slot] is node, "document") for node in cluster.nodes]
    assert pipeline(cluster[0], ["FT.CREATE arrays ON JSON SCHEMA $.n[*] AS n NUMERIC".split(),
                                 *(["JSON.SET", key, "$", '{"n": [1, 2]}'] for key in keys)]) == [b"OK"] * 3
    command = "FT.AGGREGATE arrays * GROUPBY 1 @n REDUCE COUNT 0 AS count DIALECT 3".split()
    for node in cluster.nodes:
        upgrade(cluster, node)
        assert [asked.ask(*command) for asked in cluster.nodes] == [[1, [b"n", b"[1,2]", b"count", b"2"]]] * 2
