"""Commands and transactions whose keys are in several slots, on the client port of any node: beside
redis-server, among many clients, and through failures."""

import contextlib
import itertools
import json
import re
import threading
import time

import pytest
import redis

from differential import Wire, seeded
from multi_exec import ACCOUNTS
from placement import led_by
from random_transactions import TransactionCommands, compare_transactions
from recovery import fast_arguments
from seeds import generator
from slot_locks import locked_slots
from torc_cluster import Cluster, encode, key_for, slot_of, wait_until
from waiters import Waiters, all_waiting

TRANSACTIONS = 150


class Spread(Wire):
    """The keys {t}a to {t}d of random commands get slots of their own, and keep their length."""

    def send(self, data):
        super().send(re.sub(rb"\{t\}([a-d])", rb"{t\1}", data))


def clear(torc, server):
    assert server.command(b"FLUSHALL") == b"+OK"
    left = [element[1][:-2] for element in torc.command(b"KEYS", b"*{t*")[1:]]
    assert not left or torc.command(b"DEL", *left) == b":%d" % len(left)


def test_random_transactions_beside_redis(cluster, redis_server):
    commands, seed = seeded(TransactionCommands)
    port = cluster[1].port
    with Spread(port) as torc, Spread(port) as other, Spread(redis_server) as server, \
            Spread(redis_server) as second:
        clear(torc, server)
        compare_transactions(commands, TRANSACTIONS, seed, (server, second), (torc, other))


# One command for each way in which a transaction is planned.
KINDS = ["PING", "ECHO x", "UNWATCH", "SELECT 1", "SPUBLISH unheard x", "INCR n", "MGET n m", "RENAME n m",
         "LMOVE list other LEFT LEFT", "SMOVE set more a", "BLPOP other list 0", "COPY list other REPLACE",
         "SORT list GET * ALPHA", "SUNIONSTORE more set more", "EVAL return(redis.call('INCR','m')) 0"]


@pytest.mark.parametrize("size", [1, 600_000], ids=["short", "long"])
def test_every_pair_of_kinds_beside_redis(cluster, redis_server, size):
    with Wire(cluster[0].port) as torc, Wire(redis_server) as server:
        for pair in itertools.product(KINDS, repeat=2):
            lines = ["SELECT 0", "DEL list other", "RPUSH list n m", "SADD set a b", "MULTI", *pair,
                     "INCR n", "SET last " + "x" * size, "EXEC"]
            replies = []
            for connection in (torc, server):
                connection.send(b"".join(encode(*line.split()) for line in lines))
                replies.append([connection.reply() for _ in lines])
            assert replies[0] == replies[1], pair


class Bank:
    """Clients that move money among accounts in different slots, and look at all of them at once. Each
    transfer leaves its name in the books of both accounts."""

    def __init__(self, cluster):
        assert len({slot_of(account) for account in ACCOUNTS}) == len(ACCOUNTS)
        self.cluster = cluster
        self.answered = []
        self.looks = 0
        self.wrong = []
        self.ends = threading.Event()
        client = cluster[0].client()
        client.delete(*[f"book:{account}" for account in ACCOUNTS])
        client.mset({account: 100 for account in ACCOUNTS})

    def transfer(self, client, rng, name):
        one, two = rng.sample(ACCOUNTS, 2)
        pipe = client.pipeline()
        pipe.decrby(one, 7).incrby(two, 7).rpush(f"book:{one}", name).rpush(f"book:{two}", name)
        pipe.execute()
        self.answered.append((name, one, two))

    def look(self, client):
        values = client.pipeline().mget(ACCOUNTS[:4]).mget(ACCOUNTS[4:]).execute()
        total = sum(int(value) for part in values for value in part)
        self.looks += 1
        if total != 100 * len(ACCOUNTS):
            self.wrong.append(total)

    def work(self, number):
        rng = generator(number)
        count = 0
        while not self.ends.is_set():
            node = rng.choice(self.cluster.running())
            client = redis.Redis(port=node.port, socket_timeout=30, retry=None)
            try:
                while not self.ends.is_set():
                    count += 1
                    if rng.random() < 0.3:
                        self.look(client)
                    else:
                        self.transfer(client, rng, f"{number}.{count}")
            except (redis.RedisError, OSError):
                time.sleep(0.05)  # of an unknown outcome, or not executed
            finally:
                client.close()

    def run(self, clients, trouble):
        threads = [threading.Thread(target=self.work, args=(number,)) for number in range(clients)]
        for thread in threads:
            thread.start()
        try:
            trouble(self)
        finally:
            self.ends.set()
            for thread in threads:
                thread.join()
        self.check()

    def check(self):
        assert not self.wrong and self.looks > 0
        client = self.cluster.running()[0].client(socket_timeout=30)
        self.look(client)
        assert not self.wrong
        books = {account: client.lrange(f"book:{account}", 0, -1) for account in ACCOUNTS}
        entries = [entry for book in books.values() for entry in book]
        assert all(len(set(book)) == len(book) for book in books.values()), "a transfer was made twice"
        assert all(entries.count(entry) == 2 for entry in set(entries)), "half of a transfer was made"
        for name, one, two in self.answered:
            assert name.encode() in books[one] and name.encode() in books[two], f"{name} was lost"

    def wait_transfers(self, count):
        before = len(self.answered)
        wait_until(lambda: len(self.answered) >= before + count, 60)


def test_transfers_among_many_clients(cluster):
    Bank(cluster).run(6, lambda bank: bank.wait_transfers(200))


@pytest.mark.failover
def test_transfers_while_nodes_fail(new_cluster):
    cluster = new_cluster(3)
    cluster.wait_formed()

    def trouble(bank):
        bank.wait_transfers(50)
        cluster[1].kill()
        bank.wait_transfers(50)
        cluster[1].start()
        cluster.wait_formed(60)
        bank.wait_transfers(50)
        cluster[2].pause()
        bank.wait_transfers(50)
        cluster[2].resume()
        cluster.wait_formed(60)
        bank.wait_transfers(50)

    Bank(cluster).run(6, trouble)


def test_watched_keys_of_several_slots(cluster):
    client = cluster[0].client()
    other = cluster[1].client()
    client.mset({"one": 1, "two": 2, "three": 3})
    for changed, expected in ((None, [True, True]), ("three", None)):
        with client.pipeline() as pipe:
            pipe.watch("one", "two", "three")
            if changed is not None:
                other.set(changed, "x")
            pipe.multi()
            pipe.set("one", 5).set("two", 6)
            try:
                assert pipe.execute() == expected
            except redis.WatchError:
                assert expected is None
    assert client.mget("one", "two", "three") == [b"5", b"6", b"x"]


SEVERAL = """
local replies = {}
for _, words in ipairs(cjson.decode(ARGV[1])) do
    local reply = redis.pcall(unpack(words))
    replies[#replies + 1] = type(reply) == 'table' and reply.err and 'error' or reply
end
return replies
"""


def random_words(rng):
    """A command that scripts may call, on one or two of a few keys."""
    one, two = (f"key:{rng.randrange(4)}" for _ in range(2))
    return rng.choice([
        ["INCR", one], ["APPEND", one, "7"], ["GET", one], ["DEL", one, two], ["RENAME", one, two],
        ["RPUSH", one, "x", "y"], ["LMOVE", one, two, "LEFT", "LEFT"], ["LRANGE", one, 0, -1],
        ["MSET", one, "1", two, "2"], ["COPY", one, two, "REPLACE"], ["EXISTS", one, two],
        ["SADD", one, rng.randrange(9)], ["SUNIONSTORE", one, one, two], ["SCARD", one]])


def test_random_scripts_beside_redis(cluster, redis_server):
    """Keys that are declared, and keys that are not."""
    rng, seed = seeded(lambda rng: rng)
    client, server = cluster[1].client(), redis.Redis(port=redis_server)
    client.delete("key:0", "key:1", "key:2", "key:3")
    for number in range(80):
        words = [random_words(rng) for _ in range(rng.randint(1, 6))]
        keys = rng.sample(["key:0", "key:1", "key:2", "key:3"], rng.randint(0, 3))
        arguments = SEVERAL, len(keys), *keys, json.dumps(words)
        assert client.eval(*arguments) == server.eval(*arguments), f"{seed}, {number}: {words}"


def test_random_scripts_in_transactions_beside_redis(cluster, redis_server):
    rng, seed = seeded(lambda rng: rng)
    client, server = cluster[1].client(), redis.Redis(port=redis_server)
    client.delete("key:0", "key:1", "key:2", "key:3")
    for number in range(40):
        made = [random_words(rng) for _ in range(rng.randint(0, 3))]
        for _ in range(rng.randint(1, 2)):
            keys = rng.sample(["key:0", "key:1", "key:2", "key:3"], rng.randint(0, 2))
            words = [random_words(rng) for _ in range(rng.randint(1, 4))]
            made.insert(rng.randint(0, len(made)), ["EVAL", SEVERAL, len(keys), *keys, json.dumps(words)])
        got, expected = ([repr(reply) for reply in play_pipeline(which, made)] for which in (client, server))
        assert got == expected, f"{seed}, {number}: {made}"


def play_pipeline(client, made):
    transaction = client.pipeline()
    for words in made:
        transaction.execute_command(*words)
    return transaction.execute(raise_on_error=False)


def test_a_script_sees_replies_as_it_has_chosen(cluster):
    """Whatever protocol its client speaks."""
    for node in cluster.nodes:
        node.client().delete("pairs", "other")
        node.client().hset("pairs", mapping={"a": 1, "b": 2})
        with Wire(node.port) as wire:
            assert wire.command("HELLO", 3)[0].startswith(b"%")
            text = "redis.call('SET', KEYS[2], 1) return #redis.call('HGETALL', KEYS[1])"
            assert wire.command("EVAL", text, 2, "pairs", "other") == b":4"


def test_what_follows_a_script_sees_its_writes(cluster):
    """In a pipeline, also in slots that the script has not declared."""
    text = "return redis.call('SET', ARGV[1], ARGV[2])"
    for node in cluster.nodes:
        pipeline = node.client().pipeline(transaction=False)
        for number in range(30):
            pipeline.eval(text, 1, f"declared:{number}", f"other:{number}", node.port)
            pipeline.get(f"other:{number}")
        assert pipeline.execute() == [b"OK", str(node.port).encode()] * 30


def test_scripts_that_transfer(cluster):
    """Many at a time, each in all slots or in none."""
    client = cluster[0].client()
    client.mset({"left": 500, "right": 500, "third": 0})
    move = ("redis.call('DECRBY', KEYS[1], 1); redis.call('INCRBY', KEYS[2], 1)"
            "return redis.call('INCR', 'third')")

    def work(node):
        own = redis.Redis(port=node.port)
        for number in range(30):
            own.eval(move, 2, *(("left", "right") if number % 3 else ("right", "left")))

    threads = [threading.Thread(target=work, args=(node,)) for node in cluster.nodes * 2]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert client.mget("left", "right", "third") == [b"440", b"560", b"180"]


def test_a_long_script_is_executed_beside_others(cluster):
    client = cluster[0].client(socket_timeout=60)
    text = """
        local sum = 0
        for i = 1, 2000000 do sum = sum + i end
        redis.call('SET', KEYS[1], sum)
        return redis.call('COPY', KEYS[1], KEYS[2], 'REPLACE')"""
    assert client.eval(text, 2, "sum:one", "sum:two") == 1
    assert client.get("sum:two") == b"2000001000000"


@pytest.fixture(scope="module")
def patient():
    """Nobody is answered -BUSY or -TRYAGAIN, however long a script takes on this machine."""
    with Cluster(3, ["--proxy-timeout-ms", "60000", "--busy-reply-threshold", "60000"]) as cluster:
        yield cluster


@pytest.mark.parametrize("command, expected, left", [
    ("DBSIZE", 2, 2), ("KEYS *", 2, 2), ("SCAN 0 COUNT 1000", 2, 2), ("FLUSHALL", True, 0)])
def test_commands_on_all_keys_wait_for_transactions(patient, command, expected, left):
    """They see the keys of a slot that a transaction has, and delete them."""
    cluster = patient
    client = cluster[0].client(socket_timeout=60)
    client.flushall()
    client.mset({"left": 1, "right": 1})
    text = """
        redis.call('INCR', KEYS[1]); redis.call('INCR', KEYS[2])
        local sum = 0
        for i = 1, 5e7 do sum = sum + i end
        return sum"""
    transaction = threading.Thread(target=client.eval, args=(text, 2, "left", "right"))
    transaction.start()
    wait_until(lambda: locked_slots(cluster) == 2 or not transaction.is_alive())
    found = cluster[1].client(socket_timeout=60).execute_command(*command.split())
    transaction.join()
    found = found[1] if command.startswith("SCAN") else found
    assert (len(found) if isinstance(found, list) else found) == expected
    assert client.exists("left", "right") == left


def test_an_endless_script_can_be_killed(new_cluster):
    """Nothing is decided yet, so nothing stays of it."""
    cluster = new_cluster(3, ["--busy-reply-threshold", "300"])
    cluster.wait_formed()
    text = "redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 1) while true do end"
    with cluster[0].raw(limit=60) as raw:
        raw.send(encode("EVAL", text, 2, "endless:1", "endless:2"))
        for key in ("endless:1", "endless:2"):
            wait_until(lambda: str(cluster[1].ask("TOUCH", key)).startswith("BUSY"))
        assert cluster[1].ask("SET", "another", 1) == b"OK"
        assert b"OK" in [node.ask("SCRIPT", "KILL") for node in cluster.nodes]
        with pytest.raises(redis.ResponseError, match="Script killed by user"):
            raise raw.reply()
    assert cluster[2].client().mget("endless:1", "endless:2") == [None, None]


@pytest.mark.parametrize("filled", [False, True])
def test_wrong_options_are_refused_as_by_redis(cluster, redis_server, filled):
    """At once, whether a key has a value or not."""
    wrong = [("BLMPOP", 0, 2, "queue:1", "queue:2"), ("BLMPOP", 0, 2, "queue:1", "queue:2", "UP"),
             ("BLMPOP", 0, 9, "queue:1", "queue:2", "LEFT"), ("BZMPOP", 0, 2, "queue:1", "queue:2"),
             ("BLMPOP", 0, 2, "queue:1", "queue:2", "LEFT", "COUNT", 0), ("BLPOP", "queue:1", "queue:2", "x"),
             ("LMPOP", 2, "queue:1", "queue:2"), ("ZMPOP", 2, "queue:1", "queue:2"),
             ("BLMOVE", "queue:1", "queue:2", "LEFT", "UP", 0)]
    with Wire(cluster[1].port) as torc, Wire(redis_server) as server:
        for connection in (torc, server):
            connection.command("DEL", "queue:1", "queue:2")
            if filled:
                connection.command("RPUSH", "queue:2", "x")
        for words in wrong:
            assert torc.command(*words) == server.command(*words), words


WAITS = [  # a command that waits, what ends that, and its reply
    (("BLPOP", "queue:1", "queue:2", 20), ("RPUSH", "queue:2", "x"), [b"queue:2", b"x"]),
    (("BRPOP", "queue:1", "queue:2", 0), ("RPUSH", "queue:1", "x", "y"), [b"queue:1", b"y"]),
    (("BLMOVE", "queue:1", "queue:2", "LEFT", "LEFT", 20), ("RPUSH", "queue:1", "x"), b"x"),
    (("BRPOPLPUSH", "queue:1", "queue:2", 20), ("RPUSH", "queue:1", "x"), b"x"),
    (("BLMPOP", 20, 2, "queue:1", "queue:2", "LEFT"), ("RPUSH", "queue:2", "x"), [b"queue:2", [b"x"]]),
    (("BZPOPMIN", "queue:1", "queue:2", 20), ("ZADD", "queue:2", 1, "x"), [b"queue:2", b"x", b"1"]),
]


@pytest.mark.parametrize("words, push, expected", WAITS, ids=[words[0] for words, _, _ in WAITS])
def test_waiting_for_values_in_several_slots(cluster, words, push, expected):
    """Of any node, and what was there before comes first."""
    client = cluster[0].client()
    for node in cluster.nodes:
        client.delete("queue:1", "queue:2")
        with node.raw(limit=30) as raw:
            raw.send(encode(*words))
            wait_until(lambda: int(node.client().info("clients")["blocked_clients"]) == 1)
            assert client.execute_command(*push) >= 1
            assert raw.reply() == expected
            client.delete("queue:1", "queue:2")
            client.execute_command(*push)
            assert raw.command(*words) == expected


def test_the_end_of_waiting_in_several_slots(cluster):
    """A timeout, CLIENT UNBLOCK, and a client that has gone: nothing is taken for it."""
    client = cluster[1].client()
    client.delete("queue:1", "queue:2")
    assert cluster[0].ask("BLPOP", "queue:1", "queue:2", 0.1) is None
    for how, expected in (("TIMEOUT", None), ("ERROR", "UNBLOCKED client unblocked via CLIENT UNBLOCK")):
        with cluster[0].raw(limit=30) as raw:
            number = raw.command("CLIENT", "ID")
            raw.send(encode("BLPOP", "queue:1", "queue:2", 0))
            wait_until(lambda: client.execute_command("CLIENT", "UNBLOCK", number, how) == 1)
            if expected is None:
                assert raw.reply() is None
            else:
                with pytest.raises(redis.ResponseError, match=expected):
                    raise raw.reply()
    with cluster[0].raw() as raw:
        raw.send(encode("BLPOP", "queue:1", "queue:2", 0))
        wait_until(lambda: int(cluster[0].client().info("clients")["blocked_clients"]) == 1)
    wait_until(lambda: int(cluster[0].client().info("clients")["blocked_clients"]) == 0)
    client.rpush("queue:2", "kept")
    time.sleep(0.1)
    assert client.lrange("queue:2", 0, -1) == [b"kept"]


@pytest.mark.parametrize("index", range(3))
def test_each_value_goes_to_one_client_that_is_still_there(cluster, index):
    """sim_real checks which of the clients is served first."""
    keys = [led_by(cluster, node, "turn") for node in cluster.nodes[:2]]
    with contextlib.closing(Waiters(cluster)) as crowd:
        gone, *others = (crowd.add(cluster[index], "BLPOP", *order, 0, slots=2)
                         for order in (keys, keys, keys[::-1]))
        gone.socket.close()
        wait_until(lambda: cluster[index].client().info("clients")["blocked_clients"] == 2)
        assert cluster[2].client().pipeline().rpush(keys[0], "x").rpush(keys[1], "y").execute() == [1, 1]
        assert sorted(raw.reply()[1] for raw in others) == [b"x", b"y"]
    assert cluster[0].ask("EXISTS", *keys) == 0


@pytest.mark.failover
def test_waiting_continues_after_a_slot_had_no_owner(new_cluster):
    cluster = new_cluster(3, [*fast_arguments(lease_ms=400), "--copies", "1"])
    lost, stream, kept, other = (led_by(cluster, cluster[owner], name)
                                 for owner, name in ((2, "lost"), (2, "stream"), (0, "kept"), (0, "other")))
    with cluster[0].raw() as pop, cluster[0].raw() as read:
        pop.send(encode("BLPOP", lost, kept, 0))
        read.send(encode("XREAD", "BLOCK", 0, "STREAMS", stream, other, 0, 0))
        wait_until(lambda: all_waiting(cluster) == 4, what="both wait in both slots")
        cluster[2].kill()
        wait_until(lambda: all(cluster[0].ask("GET", key) is None for key in (lost, stream)),
                   what="their slots begin empty")
        assert cluster[0].ask("LPUSH", lost, "job") == 1
        assert cluster[0].ask("XADD", stream, "1-1", "f", "v") == b"1-1"
        assert pop.reply() == [lost.encode(), b"job"]
        assert read.reply() == [[stream.encode(), [[b"1-1", [b"f", b"v"]]]]]


@pytest.mark.failover
def test_every_job_is_done_once_while_a_node_is_killed(new_cluster):
    cluster = new_cluster(3)
    cluster.wait_formed()
    names = ["jobs:high", "jobs:middle", "jobs:low"]
    done = []
    ends = threading.Event()

    def work(node):
        """Moves each job to a list of its own, as reliable queues do."""
        client = redis.Redis(port=node.port, socket_timeout=60, retry=None)
        while not ends.is_set():
            try:
                job = client.brpop(names, timeout=1)
            except (redis.RedisError, OSError):
                continue  # the reply, and so the job, may be lost with the connection to the node
            if job is not None:
                done.append(job[1])

    workers = [threading.Thread(target=work, args=(node,)) for node in (cluster[0], cluster[2]) * 3]
    for worker in workers:
        worker.start()
    client = cluster[0].client(socket_timeout=60)
    for number in range(200):
        if number == 100:
            cluster[1].kill()
        client.lpush(names[number % 3], number)
    wait_until(lambda: len(done) >= 200, 60)
    ends.set()
    for worker in workers:
        worker.join()
    assert sorted(int(job) for job in done) == list(range(200))


def test_an_idempotent_write_is_made_once(cluster):
    """Also if its keys are in several slots, and it is asked of another node again."""
    words = ("TORC.ONCE", "5" * 32, 1, 1, 0, "RENAME", "from", "to")
    cluster[0].client().set("from", "x")
    assert cluster[0].ask(*words) == b"OK"
    assert [node.ask(*words) for node in cluster.nodes] == [b"OK"] * 3
    assert cluster[0].client().mget("from", "to") == [None, b"x"]


@pytest.mark.failover
def test_an_idempotent_write_is_not_repeated_if_its_outcome_may_be_lost(new_cluster):
    """The first key's slot has the outcome, and loses its only copy."""
    cluster = new_cluster(3, ["--copies", 1])
    primaries = cluster.primaries()
    home, other = (key_for(lambda slot, node=node: primaries[slot] is node) for node in cluster.nodes[1:])

    def move(number, age):
        return cluster[0].ask("TORC.ONCE", "5" * 32, number, 1, age, "LMOVE", home, other, "LEFT", "LEFT")

    cluster[0].ask("RPUSH", home, "a")
    assert move(1, 0) == b"a"
    cluster[1].kill()
    cluster[1].start()
    wait_until(lambda: cluster[0].ask("EXISTS", home) == 0, 30)
    cluster.wait_formed()
    cluster[0].ask("RPUSH", home, "b")
    assert str(move(1, 59_000)).startswith("UNCERTAIN a slot has been without an owner")
    assert wait_until(lambda: move(2, 1) == b"b")  # first sent after the outage, and it got nowhere
    assert cluster[0].ask("LRANGE", other, 0, -1) == [b"b", b"a"]


def test_a_client_that_is_told_of_changes(cluster):
    """It keeps nothing that it has read in several slots at once, for nobody would tell it."""
    from tracking_client import resp3

    cluster[0].client().sadd("set:one", "x")
    cluster[0].client().sadd("set:two", "x")
    client = resp3(cluster[0].port)
    assert client.ask("CLIENT", "TRACKING", "ON") == b"+OK"
    client.ask("SINTER", "set:one", "set:two")
    wait_until(lambda: {"set:one", "set:two"} <= set(client.changes()))


def test_the_direct_port_wants_one_slot(cluster):
    for words in (("RENAME", "a", "b"), ("SINTER", "a", "b"), ("LMPOP", 2, "a", "b", "LEFT")):
        assert str(cluster[0].ask(*words, direct=True)).startswith("CROSSSLOT")
