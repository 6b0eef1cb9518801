"""MULTI, EXEC, DISCARD, WATCH and UNWATCH, for keys of one slot: beside redis-server, through another
node, among other clients, and through failures. test_several_slots.py has the others."""

import threading

import pytest
import redis

from differential import Wire, seeded
from multi_exec import ABORTED, exchange
from random_transactions import TransactionCommands, compare_transactions
from seeds import generator
from torc_cluster import encode, key_for, wait_until
from tracking_client import resp3

TRANSACTIONS = 250


@pytest.fixture(params=["any", "direct"])
def connection(request, cluster):
    """A bare one to each port in turn, and a key there that holds 1."""
    primaries = cluster.primaries()
    key = key_for(lambda slot: primaries[slot] is cluster[0], "counter")
    with cluster[0].raw(request.param == "direct") as raw:
        assert raw.command("SET", key, 1) == b"OK"
        yield raw, key


def test_errors_are_those_of_redis(connection):
    raw, key = connection
    expected = [
        (("EXEC",), "ERR EXEC without MULTI"),
        (("DISCARD",), "ERR DISCARD without MULTI"),
        (("MULTI", "x"), "ERR wrong number of arguments for 'multi' command"),
        (("MULTI",), b"OK"),
        (("MULTI",), "ERR MULTI calls can not be nested"),
        (("WATCH", key), "ERR WATCH inside MULTI is not allowed"),
        (("INCR", key), b"QUEUED"),
        (("EXEC",), [2]),
        (("MULTI",), b"OK"),
        (("GET",), "ERR wrong number of arguments for 'get' command"),
        (("INCR", key), b"QUEUED"),
        (("EXEC",), ABORTED),
        (("MULTI",), b"OK"),
        (("NOSUCH",), "ERR unknown command 'NOSUCH', with args beginning with: "),
        (("DISCARD",), b"OK"),
        (("MULTI",), b"OK"),
        (("EXEC", "x"), "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' "
                        "command"),
        (("DISCARD",), "ERR DISCARD without MULTI"),
        (("MULTI",), b"OK"),
        (("DISCARD", "x"), "ERR wrong number of arguments for 'discard' command"),
        (("EXEC",), ABORTED),
        (("MULTI",), b"OK"),
        (("RESET",), b"RESET"),
        (("EXEC",), "ERR EXEC without MULTI"),
        (("GET", key), b"2"),
        (("MULTI",), b"OK"),
        (("INCR", key), b"QUEUED"),
        (("QUIT",), b"OK"),
    ]
    assert exchange(raw, [words for words, _ in expected]) == [reply for _, reply in expected]
    assert raw.rest() == b""


def test_a_pipeline_waits_for_what_it_watches(cluster):
    """Also where another node leads the slot, and says later what state the key is in."""
    for node in cluster.nodes:
        with node.raw() as raw:
            raw.command("SET", "counter", 0)
            once = [("WATCH", "counter"), ("MULTI",), ("INCR", "counter"), ("EXEC",)]
            assert exchange(raw, 3 * once)[3::4] == [[1], [2], [3]]


def test_what_cannot_be_in_a_transaction_aborts_it(connection):
    raw, key = connection
    named = ("TORC.ONCE", "1" * 32, 1, 1, 0, "INCR", key)
    for words in (("SAVE",), ("MONITOR",), ("CLIENT", "REPLY", "OFF"), named):
        replies = exchange(raw, [("MULTI",), ("INCR", key), words, ("EXEC",), ("GET", key)])
        assert replies[2] == ("ERR TORC.ONCE cannot be part of a transaction" if words is named
                              else "ERR Command not allowed inside a transaction")
        assert replies[3:] == [ABORTED, b"1"]


def test_the_direct_port_wants_keys_of_one_slot(cluster):
    with cluster[0].raw(direct=True) as raw:
        replies = exchange(raw, [("MULTI",), ("INCR", "one"), ("INCR", "another"), ("EXEC",)])
    assert replies[3] == "CROSSSLOT Keys in request don't hash to the same slot"


def test_replies_that_are_not_wanted_stay_away(connection):
    raw, key = connection
    raw.send(encode("CLIENT", "REPLY", "OFF") + encode("WATCH", key) + encode("MULTI")
             + encode("INCR", key) + encode("EXEC") + encode("CLIENT", "REPLY", "ON")
             + encode("GET", key))
    assert [raw.reply(), raw.reply()] == [b"OK", b"2"]


@pytest.mark.parametrize("where", ["own slot", "slot of another node", "direct port"])
def test_random_transactions_beside_redis(cluster, redis_server, where):
    commands, seed = seeded(TransactionCommands)
    primary = cluster.primary("{t}")
    node = next(node for node in cluster.nodes if (node is primary) == (where != "slot of another node"))
    port = node.direct_port if where == "direct port" else node.port
    with Wire(port) as torc, Wire(port) as other, Wire(redis_server) as server, Wire(redis_server) as second:
        assert server.command(b"FLUSHALL") == b"+OK"
        left = node.client().keys("{t}*")  # by other tests
        assert not left or torc.command(b"DEL", *left) == b":%d" % len(left)
        compare_transactions(commands, TRANSACTIONS, seed, (server, second), (torc, other))


def test_a_key_is_watched_also_if_no_reply_is_wanted(cluster):
    for node in cluster.nodes:
        with node.raw() as raw:
            raw.send(encode("CLIENT", "REPLY", "OFF") + encode("WATCH", "key")
                     + encode("CLIENT", "REPLY", "ON"))
            assert raw.reply() == b"OK"
            cluster[0].client().incr("key")
            raw.send(encode("MULTI") + encode("PING") + encode("EXEC"))
            assert [raw.reply() for _ in range(3)] == [b"OK", b"QUEUED", None]


def test_a_watched_key(cluster):
    """Whatever happens to it, unless it is the same again."""
    for node in cluster.nodes:
        client = node.client()
        client.set("watched", "1")

        def executes(change):
            with client.pipeline() as pipe:
                pipe.watch("watched")
                change()
                pipe.multi()
                pipe.get("watched")
                try:
                    return pipe.execute()
                except redis.WatchError:
                    return None

        assert executes(lambda: None) == [b"1"]
        assert executes(lambda: client.set("{watched}2", "x")) == [b"1"]
        assert executes(lambda: client.expire("watched", 100)) is None
        assert executes(lambda: client.set("watched", "2")) is None
        assert executes(lambda: client.delete("watched")) is None
        assert executes(lambda: None) == [None]
        assert executes(lambda: client.set("watched", "3", px=1)) is None


def test_transfers_among_many_clients(cluster):
    """With WATCH, and without: the sum stays, and everybody sees it whole."""
    accounts = [f"{{bank}}{number}" for number in range(3)]
    cluster[0].client().mset({account: 100 for account in accounts})
    sums = []

    def transfer(node, seed):
        rng = generator(seed)
        client = node.client()
        for _ in range(60):
            one, two = rng.sample(accounts, 2)
            if rng.random() < 0.5:
                client.pipeline().decrby(one, 7).incrby(two, 7).execute()
            else:
                def move(pipe, one=one, two=two):
                    left = int(pipe.get(one))
                    right = int(pipe.get(two))
                    pipe.multi()
                    pipe.set(one, left - 3).set(two, right + 3)

                client.transaction(move, one, two)
            sums.append(sum(int(value) for value in client.pipeline().mget(accounts).execute()[0]))

    threads = [threading.Thread(target=transfer, args=(node, seed))
               for seed, node in enumerate(cluster.nodes * 2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert set(sums) == {300}
    assert len(sums) == 60 * len(threads)


@pytest.mark.failover
def test_all_or_nothing_when_the_primary_is_killed(new_cluster):
    cluster = new_cluster(3)
    primary = cluster.primary("{pair}")
    others = [node for node in cluster.nodes if node is not primary]
    answered = [0] * 4
    go_on = threading.Event()
    go_on.set()

    def count(number):
        client = others[number % 2].client(socket_timeout=30)
        while go_on.is_set():
            try:
                client.pipeline().incr("{pair}a").incr("{pair}b").rpush("{pair}list", number).execute()
                answered[number] += 1
            except redis.ResponseError as error:
                assert "UNCERTAIN" in str(error) or "CLUSTERDOWN" in str(error)

    threads = [threading.Thread(target=count, args=(number,)) for number in range(4)]
    for thread in threads:
        thread.start()
    wait_until(lambda: min(answered) > 50, 30)
    primary.kill()
    before = list(answered)
    wait_until(lambda: all(now > then + 20 for now, then in zip(answered, before)), 30)
    go_on.clear()
    for thread in threads:
        thread.join()
    client = others[0].client()
    one, two, length = client.pipeline().get("{pair}a").get("{pair}b").llen("{pair}list").execute()
    assert int(one) == int(two) == length >= sum(answered)


@pytest.mark.failover
def test_a_long_command_among_others(new_cluster):
    """It is noticed when some of the transaction was executed already, which is then done once."""
    cluster = new_cluster(3, ["--threads", "1"])
    node = cluster.primary("{t}")
    client = node.client(socket_timeout=60)
    for first in range(0, 50_000, 5000):
        client.zadd("{t}big", {f"member:{number}": number for number in range(first, first + 5000)})
    pipe = client.pipeline()
    pipe.incr("{t}count").rpush("{t}list", "x").zunionstore("{t}all", ["{t}big"]).delete("{t}big")
    pipe.incr("{t}count").zcard("{t}all").exists("{t}big")
    assert pipe.execute() == [1, 1, 50_000, 1, 2, 50_000, 0]
    assert client.lrange("{t}list", 0, -1) == [b"x"]
    node.kill()
    left = cluster.running()[0].client(socket_timeout=60)
    wait_until(lambda: left.zcard("{t}all") == 50_000, 30)
    assert left.pipeline().get("{t}count").llen("{t}list").exists("{t}big").execute() == [b"2", 1, 0]


def test_large_values_reach_the_replica_as_they_were(new_cluster):
    """Also of a transaction that another node passes on."""
    cluster = new_cluster(2)
    first, second = (bytes([letter]) * (1 << 21) for letter in b"ab")
    for asked in cluster.nodes:
        key = f"{{t}}{asked.index}:"
        transaction = asked.client().pipeline(transaction=True)
        transaction.set(key + "1", first).set(key + "2", second).delete(key + "1").set(key + "3", first)
        assert transaction.execute() == [True, True, 1, True]
        for node in cluster.nodes:
            with node.raw(direct=True) as raw:
                assert raw.command("READONLY") == b"OK"
                kept = [raw.command("GET", key + number) for number in "123"]
                assert kept == [None, second, first]


def test_a_client_that_is_told_of_changes(cluster):
    """It is told of keys that it has read in a transaction, also if that wrote."""
    key = "{told}key"
    for node in cluster.nodes:
        other = node.client()
        client = resp3(node.port)
        assert client.ask("CLIENT", "TRACKING", "ON") == b"+OK"
        for inside in ([], [("INCR", "{told}other")]):
            other.set(key, 1)
            client.changes()
            for words in [("MULTI",), ("GET", key), *inside]:
                client.ask(*words)
            assert client.ask("EXEC")[1] == (b"$1", b"1\r\n")
            other.set(key, 2)
            wait_until(lambda: key in client.changes())


def test_a_large_value_before_a_long_command(new_cluster):
    """What was executed is undone and repeated, and has the same arguments again."""
    client = new_cluster(1)[0].client(socket_timeout=60)
    value = b"v" * (3 << 20)
    client.sadd("{t}big", *range(50_000))
    pipe = client.pipeline()
    pipe.set("{t}value", value).sunionstore("{t}all", "{t}big").get("{t}value")
    assert pipe.execute() == [True, 50_000, value]
