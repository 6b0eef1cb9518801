"""A command that combines values of several slots leaves its largest input where it is. The replies and the
stored results are those of Redis and Valkey."""

import itertools

import pytest

from combined_inputs import CASES, KEYS, LARGE, VALUES, compare, store_values
from differential import Wire
from filling import fill, fill_until_eviction, numbered
from multi_exec import exchange, transaction
from node_figures import command_figures, counter, reset
from other_servers import server_program
from placement import keys_at_each_node
from seeds import random_bytes
from torc_cluster import Cluster, encode, running_server, wait_until


@pytest.fixture(scope="module")
def nodes():
    with Cluster(3, ["--threads", 1, "--copies", 2]) as cluster:
        yield cluster


def add_members(node, command, key, numbers):
    """Each member of a sorted set has its number as its score."""
    numbers = list(numbers)
    for at in range(0, len(numbers), 10_000):
        members = [(f"user:{n:015}",) if command == "SADD" else (n, f"user:{n:015}")
                   for n in numbers[at:at + 10_000]]
        assert node.ask(command, key, *itertools.chain(*members)) == len(members)


def total(cluster, name):
    cluster.settle()
    return sum(counter(node, name) for node in cluster.nodes)


WAYS = ["alone", "multi", "script", "resp3"]


@pytest.mark.parametrize("way", WAYS)
def test_large_inputs_in_each_position_beside_redis(cluster, redis_server, way):
    compare_all(cluster, redis_server, way)


@pytest.mark.slow
@pytest.mark.fetches
@pytest.mark.parametrize("way", WAYS)
def test_large_inputs_in_each_position_beside_valkey(cluster, way):
    with running_server(server_program("valkey", "9.1")) as port:
        compare_all(cluster, port, way)


def compare_all(cluster, port, way):
    with Wire(cluster[1].port) as torc, Wire(port) as server:
        for connection in (torc, server):
            store_values(connection, KEYS)
        for key in KEYS:
            assert (cluster[0].ask("MEMORY", "USAGE", key) > 64 << 10) == (key in LARGE), key
        if way == "resp3":
            for connection in (torc, server):
                connection.command("HELLO", 3)
        for words in CASES:
            compare(torc, server, way, words)
    assert set(cluster[0].ask("KEYS", "*")) == {key.encode() for key in VALUES}


READS = [("SINTER", "small", "set"), ("SINTERCARD", 2, "set", "small"), ("SDIFF", "small", "set"),
         ("ZINTER", 2, "zset", "small", "WITHSCORES"), ("ZINTERCARD", 3, "small", "zset", "zset"),
         ("ZDIFF", 2, "small", "zset"), ("SINTER", "{set}twin", "small", "set")]
STORES = [("SINTERSTORE", "result", "set", "small"), ("SDIFFSTORE", "result", "small", "set"),
          ("ZINTERSTORE", "result", 2, "small", "zset"), ("ZDIFFSTORE", "result", 2, "small", "zset"),
          ("ZRANGESTORE", "result", "zset", 0, 9), ("SINTERSTORE", "{set}result", "small", "set"),
          ("GEOSEARCHSTORE", "result", "zset", "FROMLONLAT", 10, 10, "BYRADIUS", 1, "km"),
          ("GEORADIUS", "zset", 10, 10, 1, "km", "STORE", "result")]
REPLACEMENTS = [("SINTERSTORE", "victim", "victim", "small"), ("SUNIONSTORE", "victim", "small"),
                ("RENAME", "result", "victim"), ("RENAMENX", "small", "victim")]


def is_copied(cluster, way, words):
    """To copy one of these large values takes a helper, and so restarts the transaction each time. A busy
    machine may cause a restart too, but not always."""
    for attempt in range(3):
        if "victim" in words:
            cluster[0].ask("SET", "result", 1)
            cluster[0].ask("COPY", "{victim}original", "victim", "REPLACE")
        restarts = total(cluster, "transactions_restarted")
        with cluster[0].raw() as raw:
            if way == "script":  # one that has run before might guess the reply, and restart for that
                script = f"return redis.call(unpack(ARGV)) -- {words} {attempt}"
                raw.command("EVAL", script, 1, "home", *words)
            elif way == "multi":
                assert not isinstance(transaction(raw, ("GET", "home"), words)[1], Exception)
            else:
                raw.command(*words)
        if total(cluster, "transactions_restarted") == restarts:
            return False
    return True


def test_a_large_value_is_not_copied(nodes):
    for key in ("set", "{set}twin", "{victim}original", "zset"):
        add_members(nodes[0], "ZADD" if key == "zset" else "SADD", key, range(50_000))
    add_members(nodes[0], "SADD", "small", range(49_950, 50_050))
    for way, words in itertools.product(("alone", "multi", "script"), (*READS, *STORES, *REPLACEMENTS)):
        assert not is_copied(nodes, way, words), (way, words)
    assert is_copied(nodes, "alone", ("COPY", "set", "result", "REPLACE")), "a copy would go unnoticed"


NARROWED = [("SINTER", "one", "friends", "two"), ("SINTERCARD", 3, "friends", "one", "two", "LIMIT", 5),
            ("SINTERSTORE", "result", "one", "two", "friends"), ("SDIFF", "friends", "one", "two"),
            ("SDIFFSTORE", "result", "friends", "one", "two"), ("SDIFF", "missing", "one", "two"),
            ("SINTER", "missing", "one", "two"), ("ZINTERCARD", 3, "scores", "two", "friends"),
            ("ZDIFF", 3, "friends", "scores", "two"), ("ZDIFFSTORE", "result", 3, "friends", "one", "scores"),
            ("SINTERCARD", 3, "one", "long names", "two")]


def test_several_large_inputs_are_not_copied_beside_a_small_one(nodes):
    for key in ("one", "two", "scores"):
        add_members(nodes[0], "ZADD" if key == "scores" else "SADD", key, range(50_000))
    add_members(nodes[0], "SADD", "friends", range(49_950, 50_050))
    nodes[0].ask("SADD", "long names", *(f"{number:01000}" for number in range(70)))
    assert nodes[0].ask("MEMORY", "USAGE", "long names") > 64 << 10
    for way, words in itertools.product(("alone", "multi", "script"), NARROWED):
        assert not is_copied(nodes, way, words), (way, words)
    assert nodes[0].ask("DEL", "friends") == 1


def test_a_large_value_is_not_copied_to_a_key_that_exists(nodes):
    add_members(nodes[0], "SADD", "source", range(50_000))
    with nodes[0].raw() as raw:
        exchange(raw, [("SET", "taken", 1), ("SELECT", 5), ("SET", "taken there", 1)])
    for words in (("RENAMENX", "source", "taken"), ("COPY", "source", "taken"),
                  ("COPY", "source", "taken there", "DB", 5)):
        assert nodes[0].ask(*words) == 0
        for way in ("alone", "multi", "script"):
            assert not is_copied(nodes, way, words), (way, words)
    with nodes[0].raw() as raw:
        assert exchange(raw, [("COPY", "source", "taken", "DB", 5), ("RENAMENX", "source", "taken there"),
                              ("EXISTS", "source"), ("SCARD", "taken there"), ("GET", "taken"), ("SELECT", 5),
                              ("SCARD", "taken")]) == [1, 1, 0, 50_000, b"1", b"OK", 50_000]


def test_small_inputs_of_one_slot_are_large_together(nodes):
    days = [f"{{days}}{number}" for number in range(50)]
    for key in days:
        add_members(nodes[0], "SADD", key, range(500))
        assert nodes[0].ask("MEMORY", "USAGE", key) < 64 << 10
    add_members(nodes[0], "SADD", "friends", range(490, 510))
    assert nodes[0].ask("SINTERCARD", 51, "friends", *days) == 10
    assert not is_copied(nodes, "alone", ("SINTER", "friends", *days))


@pytest.mark.parametrize("words, requests", [
    (("SINTERCARD", 2, "here", "there"), 2),
    (("SINTERCARD", 2, "here", "large"), 3),
    (("SINTERCARD", 4, "here", "there", "beside", "there"), 2),
    (("SINTERSTORE", "result", "here", "there"), 2),
    (("SINTERSTORE", "result", "here", "large"), 3),
    (("ZUNIONSTORE", "result", 1, "there"), 2),
    (("ZINTERSTORE", "result", 2, "large", "there"), 2),
], ids=lambda value: " ".join(map(str, value)) if isinstance(value, tuple) else "")
def test_only_a_large_input_beside_others_costs_a_round_trip(nodes, words, requests):
    """The requests include the vote of the other node."""
    here, there, _ = keys_at_each_node(nodes, "trips")
    names = {"here": here, "result": f"{{{here}}}result", "there": there, "large": f"{{{there}}}large",
             "beside": f"{{{there}}}beside"}
    nodes[0].ask("DEL", *names.values())
    for name, count in (("here", 100), ("there", 400), ("beside", 100), ("large", 5000)):
        add_members(nodes[0], "SADD", names[name], range(count))
    counts = []
    for _ in range(10):  # a slow node repeats requests
        before = counter(nodes[0], "commands_proxied")
        assert nodes[0].ask(*(names.get(word, word) for word in words)) in (100, 400)
        counts.append(counter(nodes[0], "commands_proxied") - before)
    assert min(counts) == requests


@pytest.mark.parametrize("command", ["RENAME", "RENAMENX", "COPY"])
def test_a_small_value_goes_to_another_node_in_three_requests(nodes, command):
    """They are the write, the vote and the commit."""
    here, there, _ = keys_at_each_node(nodes, "moved")
    counts = []
    for _ in range(10):  # a slow node repeats requests
        nodes[0].ask("SET", here, 1)
        before = counter(nodes[0], "commands_proxied")
        assert nodes[0].ask(command, here, there) in (1, b"OK")
        assert nodes[1].ask("DEL", there) == 1  # it waits for the commit
        counts.append(counter(nodes[0], "commands_proxied") - before)
    assert min(counts) == 3


def test_each_input_is_one_hit_and_the_command_is_one_call(nodes):
    small, large, missing = keys_at_each_node(nodes, "counted")
    add_members(nodes[0], "SADD", small, range(10))
    add_members(nodes[0], "SADD", large, range(5000))
    reset(nodes)
    assert nodes[0].ask("SDIFF", small, large, missing) == []
    assert (total(nodes, "keyspace_hits"), total(nodes, "keyspace_misses")) == (2, 1)
    calls = [(name, figures["calls"]) for node in nodes.nodes
             for name, figures in command_figures(node).items() if name in ("sdiff", "restore", "exists")]
    assert calls == [("sdiff", 1)]


def test_each_narrowed_input_is_one_hit(nodes):
    small, *large = keys_at_each_node(nodes, "narrowed")
    add_members(nodes[0], "SADD", small, range(10))
    for key in large:
        add_members(nodes[0], "SADD", key, range(5, 5000))
    reset(nodes)
    assert nodes[0].ask("SINTERCARD", 4, small, *large, large[0]) == 5
    assert (total(nodes, "keyspace_hits"), total(nodes, "keyspace_misses")) == (3, 0)
    assert not any(command_figures(node).get("sinterstore") for node in nodes.nodes)


def test_reading_an_input_counts_as_a_use(new_cluster):
    cluster = new_cluster(3, ["--threads", 1, "--eviction", "lfu"])
    small, large, _ = keys_at_each_node(cluster, "used")
    add_members(cluster[0], "SADD", small, range(10))
    add_members(cluster[0], "SADD", large, range(5000))
    for key in (small, large):
        assert cluster[0].ask("RESTORE", key, 0, cluster[0].ask("DUMP", key), "REPLACE", "FREQ", 0) == b"OK"
    with cluster[0].raw() as raw:
        assert exchange(raw, [("SINTERCARD", 2, small, large)] * 20) == [10] * 20
    assert all(cluster[0].ask("OBJECT", "FREQ", key) > 0 for key in (small, large))


def test_the_slot_of_the_large_input_sees_nothing_of_the_others(nodes):
    small, large, result = keys_at_each_node(nodes, "unseen")
    add_members(nodes[0], "SADD", small, range(10))
    add_members(nodes[0], "SADD", large, range(5000))
    keys = nodes[0].ask("DBSIZE")
    with nodes[1].raw() as watcher:
        watcher.command("WATCH", small, large)
        assert nodes[0].ask("SINTERSTORE", result, small, large) == 10
        assert transaction(watcher, ("SCARD", result)) == [10]
    assert nodes[0].ask("DBSIZE") == keys + 1


def test_a_transaction_combines_what_it_has_written_in_its_database(nodes):
    small, large, result = keys_at_each_node(nodes, "written")
    with nodes[2].raw() as raw:
        assert transaction(raw, ("SELECT", 3), ("SADD", large, *range(0, 40_000, 2), "x"),
                           ("SADD", small, 1, 2, "x"), ("SINTERSTORE", result, large, small),
                           ("SREM", large, "x"), ("SINTER", result, large), ("PEXPIRE", large, 0),
                           ("SDIFFSTORE", large, small, large), ("SELECT", 0),
                           ("EXISTS", small, large, result)
                           ) == [b"OK", 20_001, 3, 2, 1, [b"2"], 1, 3, b"OK", 0]


def test_a_large_input_that_has_expired_is_missing(nodes):
    small, large, result = keys_at_each_node(nodes, "expired")
    add_members(nodes[0], "SADD", small, range(10))
    for node in nodes.nodes:
        node.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    for words in (("SINTERCARD", 2, small, large), ("SUNIONSTORE", result, large)):
        add_members(nodes[0], "SADD", large, range(5000))
        nodes[0].ask("PEXPIRE", large, 1)
        now = nodes[1].ask("TIME")
        wait_until(lambda now=now: microseconds(nodes[1].ask("TIME")) > microseconds(now) + 2000)
        assert nodes[0].ask(*words) == 0
    for node in nodes.nodes:
        node.ask("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def microseconds(time):
    return int(time[0]) * 1_000_000 + int(time[1])


def test_clients_do_not_know_the_steps(nodes):
    with nodes[0].raw() as raw:
        raw.send(encode("torc.fetch", 1, "a") + encode("torc.combine", 1, "a", 0, "sinter", "a"))
        assert all("unknown command" in str(raw.reply()) for _ in range(2))


@pytest.mark.slow
@pytest.mark.long
def test_full_nodes_combine_several_large_inputs(new_cluster):
    """The copies of the other inputs lie side by side at the largest one's node."""
    cluster = new_cluster(3, ["--threads", 1, "--memory", "128mb", "--eviction", "volatile-lru"])
    keys = keys_at_each_node(cluster, "full")
    for key, count in zip(keys, (150_000, 200_000, 150_000)):
        add_members(cluster[0], "SADD", key, range(count))
    for node in cluster.nodes:
        assert node.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu") == b"OK"
    for key in keys * 200:
        assert cluster[0].ask("SISMEMBER", key, "nobody") == 0
    fill_until_eviction(cluster)
    with cluster[0].raw(limit=60) as raw:
        assert raw.command("SINTERCARD", 3, *keys) == 150_000
        assert raw.command("ZINTERCARD", 3, *keys) == 150_000
        assert raw.command("SUNIONSTORE", "union", *keys) == 200_000
        assert raw.command("ZUNIONSTORE", "union", 3, *keys) == 200_000
        assert len(raw.command("SUNION", *keys)) == 200_000


@pytest.mark.slow
@pytest.mark.long
def test_a_node_without_memory_for_the_command_sends_its_input(new_cluster):
    """The node of the large input is full and cannot evict. The coordinator has room."""
    cluster = new_cluster(3, ["--threads", 1, "--copies", 1, "--memory", "64mb", "--eviction", "none"])
    assert cluster[0].ask("CONFIG", "SET", "maxmemory", "256mb") == b"OK"
    small, large, _ = keys_at_each_node(cluster, "full")
    result = f"{{{small}}}result"
    count = 200_000
    add_members(cluster[0], "ZADD", large, range(count))
    add_members(cluster[0], "ZADD", small, range(count - 1000, count + 1000))
    assert fill(cluster[1], numbered(f"{{{large}}}", 3000), random_bytes(20_000), may_refuse=True) == {"OOM"}
    with cluster[0].raw(limit=60) as raw:
        assert raw.command("ZUNIONSTORE", result, 2, small, large) == count + 1000
        assert raw.command("ZRANGE", result, -1, -1, "WITHSCORES") == [b"user:%015d" % (count - 1),
                                                                       b"%d" % (2 * (count - 1))]
        assert transaction(raw, ("DEL", result), ("ZRANGESTORE", result, large, 0, -1)) == [1, count]
        script = "return redis.call('ZDIFFSTORE', KEYS[1], 2, KEYS[2], KEYS[3])"
        assert raw.command("DEL", result) == 1
        assert raw.command("EVAL", script, 3, result, large, small) == count - 1000
        # The full node has no room to receive a copy of this input.
        assert raw.command("DEL", result) == 1
        add_members(cluster[0], "SADD", result, range(count - 10))
        assert raw.command("ZINTERCARD", 2, result, large) == count - 10
