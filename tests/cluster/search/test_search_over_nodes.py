"""How a search reaches all nodes: ports, users, transactions, timeouts and memory. The simulator's workload
`searches` has the faults."""

import select
import threading

import pytest
from persisted import ok
from torc_cluster import encode, pairs, wait_until

KEYS = 30
TIMED_OUT = "ERR Timeout limit was reached"
SLOW_QUERY = "|".join(f"%%%{letter * 7}{number}%%%" for letter in "abcdefgh" for number in range(200))


def add_shop(node, count=KEYS, fields=lambda n: ("rank", n, "color", f"c{n % 3}", "words", "some words")):
    ok(node, *"FT.CREATE shop PREFIX 1 item: SCHEMA rank NUMERIC color TAG words TEXT".split())
    with node.client().pipeline(transaction=False) as pipeline:
        for n in range(count):
            pipeline.execute_command("HSET", f"item:{n}", *fields(n))
        pipeline.execute()


def fill_with_words(node):
    add_shop(node, 300, lambda n: ("words", " ".join(f"w{n}x{i}" for i in range(100))))
    assert ok(node, "FT.SEARCH", "shop", "*", "LIMIT", 0, 0) == [300]


def forwarded(node):
    return node.client().info("all")["commands_proxied"]


@pytest.mark.parametrize("direct", [False, True])
def test_every_node_and_port_answers_for_the_whole_cluster(cluster, direct):
    add_shop(cluster[0])
    for node in cluster.nodes:
        with node.raw(direct=direct) as raw:
            reply = raw.command(*"FT.SEARCH shop * SORTBY rank DESC LIMIT 1 2 RETURN 1 color".split())
            assert reply == [KEYS, b"item:28", [b"color", b"c1"], b"item:27", [b"color", b"c0"]]
            assert raw.command("FT.TAGVALS", "shop", "color") == [b"c0", b"c1", b"c2"]
            assert str(raw.attempt("FT.TAGVALS", "shop", "rank")) == "Not a tag field"
            assert str(raw.attempt("FT.SEARCH", "other", "*")) == "other: no such index"


def test_a_pipelined_search_sees_the_writes_before_it_and_none_after(cluster):
    add_shop(cluster[0], 0)
    with cluster[1].client().pipeline(transaction=False) as pipeline:
        for n in range(KEYS):
            pipeline.execute_command("HSET", f"item:{n}", "rank", n)
            pipeline.execute_command("FT.SEARCH", "shop", "*", "LIMIT", 0, 0)
        assert [reply[0] for reply in pipeline.execute()[1::2]] == list(range(1, KEYS + 1))


def test_transactions_and_scripts_are_refused(cluster):
    add_shop(cluster[0])
    with cluster[1].raw() as raw:
        for words in (["MULTI"], ["HSET", "item:0", "rank", 5], ["FT.SEARCH", "shop", "*"]):
            raw.command(*words)
        written, refused = raw.command("EXEC")
        assert written == 0 and "not allowed in MULTI" in str(refused)
        assert "not allowed" in str(raw.attempt("EVAL", "return redis.call('ft.search', 'shop', '*')", 0))
        assert "unknown command" in str(raw.attempt("TORC.FT.PART"))


@pytest.mark.parametrize("rules, permitted", [
    (["~item:*"], True), (["%R~it*"], True), (["~*"], True), (["~i?em*"], True),
    (["(+@search ~item:*)"], True), (["%W~item:*"], False), (["~item:1*"], False), (["~item:"], False),
    (["~item[:*"], False), (["(+get ~item:*)"], False)])
def test_a_user_must_be_allowed_to_read_the_prefix(cluster, rules, permitted):
    node = cluster[0]
    add_shop(node)
    ok(node, "ACL", "SETUSER", "buyer", "on", ">word", "+@search", *rules)
    try:
        with node.raw() as raw:
            raw.command("AUTH", "buyer", "word")
            for words in (("FT.SEARCH", "shop", "*"), ("FT.TAGVALS", "shop", "color")):
                assert str(raw.attempt(*words)).startswith("NOPERM") != permitted
        assert permitted or pairs(node.ask("ACL", "LOG", 1)[0])[b"object"] == b"shop"
    finally:
        node.ask("ACL", "DELUSER", "buyer")


def test_a_search_ends_at_its_timeout(cluster):
    node = cluster[0]
    fill_with_words(node)
    assert str(node.ask("FT.SEARCH", "shop", SLOW_QUERY, "TIMEOUT", 1)).startswith(TIMED_OUT)
    wait_until(lambda: not any("ft." in repr(each.ask("DEBUG", "REQUESTS")) for each in cluster.nodes))
    assert ok(node, "FT.SEARCH", "shop", "w7x7", "NOCONTENT") == [1, b"item:7"]


def has_replied(raw):
    return bool(select.select([raw.socket], [], [], 0)[0])


def test_others_are_served_while_an_aggregation_reads_its_keys(new_cluster):
    node = new_cluster(1)[0]
    add_shop(node, 20_000, lambda n: ("rank", n))
    assert ok(node, "FT.SEARCH", "shop", "*", "LIMIT", 0, 0) == [20_000]
    with node.raw() as slow:
        slow.send(encode("FT.AGGREGATE", "shop", "*", "FILTER", "@rank" + "+2^3" * 30_000, "TIMEOUT", 0))
        for n in range(200):
            ok(node, "HSET", f"item:{n}", "color", "red")
            assert ok(node, "FT.SEARCH", "shop", "@color:{red}", "LIMIT", 0, 0) == [n + 1]
        assert not has_replied(slow)


def test_a_search_ends_before_the_writes_that_wait_for_it_fail(new_cluster):
    node = new_cluster(1)[0]
    fill_with_words(node)
    with node.raw() as slow, node.client().pipeline(transaction=False) as pipeline:
        slow.send(encode("FT.SEARCH", "shop", "|".join([SLOW_QUERY] * 6), "TIMEOUT", 0))
        while not has_replied(slow):
            for n in range(5000):
                pipeline.hset(f"item:new{n}", "rank", n)
            pipeline.execute()
        assert "has kept writes waiting" in str(slow.reply())


def test_hits_match_the_query_while_they_keep_changing(cluster):
    add_shop(cluster[0], fields=lambda n: ("rank", 0, "color", "red"))
    done = threading.Event()

    def repaint():
        with cluster[1].client().pipeline(transaction=False) as pipeline:
            while not done.is_set():
                for color in ("blue", "red"):
                    for n in range(KEYS // 2):
                        pipeline.hset(f"item:{2 * n}", "color", color)
                pipeline.execute()

    painter = threading.Thread(target=repaint)
    painter.start()
    try:
        for _ in range(100):
            reply = cluster[2].ask("FT.SEARCH", "shop", "@color:{red}", "RETURN", 1, "color")
            assert reply[2::2] == [[b"color", b"red"]] * 10 and KEYS // 2 <= reply[0] <= KEYS
    finally:
        done.set()
        painter.join()


def test_the_logs_show_a_search_as_it_was_sent(new_cluster):
    node = new_cluster(1)[0]
    add_shop(node)
    ok(node, "CONFIG", "SET", "slowlog-log-slower-than", 0, "commandlog-reply-larger-than", 100)
    words = [b"FT.SEARCH", b"shop", b"@color:{c1}"]
    ok(node, *words)
    assert [entry[3] for entry in node.ask("COMMANDLOG", "GET", 10, "LARGE-REPLY")] == [words]
    assert words in [entry[3] for entry in node.ask("SLOWLOG", "GET")]
    assert node.client().info("commandstats")["cmdstat_ft.search"]["calls"] == 1


def test_an_index_in_a_key_group_asks_one_node(new_cluster):
    cluster = new_cluster(3)
    add_shop(cluster[0])
    ok(cluster[0], "TORC.GROUP", "ADD", "items", "PREFIXES", "item:")
    cluster.settle()  # a node that has another view refuses its part, and is asked again
    home = cluster.primary("items")
    for node in cluster.nodes:
        ok(node, "FT.SEARCH", "shop", "*")  # it waits until the keys have moved
        before = forwarded(node)
        assert ok(node, "FT.SEARCH", "shop", "*", "LIMIT", 0, 0) == [KEYS]
        assert forwarded(node) - before == (node is not home)


def test_a_result_that_cannot_fit_into_memory_is_refused(new_cluster):
    node = new_cluster(1, ["--memory", "64mb"])[0]
    add_shop(node, 1, lambda n: ("picture", "x" * 1_000_000))
    names = [word for n in range(300) for word in ("picture", "AS", n)]
    assert str(node.ask("FT.SEARCH", "shop", "*", "RETURN", len(names), *names)).startswith("OOM")
    assert len(ok(node, "FT.SEARCH", "shop", "*")[2][1]) == 1_000_000
