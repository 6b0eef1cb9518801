"""Numbered databases: beside redis-server through all nodes at once, through failures, moves and restarts,
and for libraries that begin in database 1."""

import re
import threading

import pytest
import redis

from differential import Commands, Wire, in_any_order, is_error, seeded, shown
from recovery import fast_arguments
from released import NEW
from seeds import generator
from torc_cluster import encode, key_for, random_keys, wait_until

DATABASES = 4
KEYS = [b"{%c}%d" % (tag, number) for tag in b"tuv" for number in range(3)]
COMMANDS = 2000
CLIENTS = 6
UNORDERED = {b"KEYS", b"SCAN"}
WRITERS = 3


class DatabaseCommands(Commands):
    """Each client has a database selected, and perhaps a transaction begun or keys watched."""

    def __init__(self, rng):
        super().__init__(rng)
        self.tags = b"t"  # of the keys; each has its slot

    def key(self):
        return self.rng.choice([key for key in KEYS if key[1:2] in self.tags])

    def database(self):
        if self.rng.random() < 0.03:
            return self.rng.choice([b"16", b"-1", b"x", b"99999999999"])
        return b"%d" % self.rng.randrange(DATABASES)

    def copy(self):
        words = [b"COPY", self.key(), self.key()]
        words += [b"DB", self.database()] * (self.rng.random() < 0.7)
        return words + [b"REPLACE"] * (self.rng.random() < 0.5)

    def script(self):
        text = self.rng.choice([
            b"redis.call('SELECT', ARGV[1]) return redis.call('INCR', KEYS[1])",
            b"redis.call('INCR', KEYS[1]) redis.call('SELECT', ARGV[1]) return redis.call('GET', KEYS[1])",
            b"redis.call('SELECT', ARGV[1]) return redis.call('MOVE', KEYS[1], 0)"])
        return [b"EVAL", text, b"1", self.key(), b"%d" % self.rng.randrange(1, DATABASES)]

    def transaction(self):
        """Several requests."""
        made = []
        if self.rng.random() < 0.5:
            made.append([b"WATCH", self.key()])
        made.append([b"MULTI"])
        for _ in range(self.rng.randint(1, 5)):
            made.append(self.rng.choice([
                lambda: [b"SELECT", self.database()],
                lambda: [b"INCR", self.key()],
                lambda: [b"GET", self.key()],
                lambda: [b"DEL", self.key()],
                lambda: [b"SINTERSTORE", self.key(), self.key(), self.key()],
                lambda: [b"RENAME", self.key(), self.key()],
                lambda: [b"MOVE", self.key(), self.database()]])())
        return [*made, [b"EXEC"] if self.rng.random() < 0.9 else [b"DISCARD"]]

    def next(self):
        self.tags = self.rng.choice([b"t", b"u", b"v", b"tuv"])
        if self.rng.random() < 0.1:
            return self.transaction()
        return [super().next() or [b"PING"]]

    def compared(self, words, reply):
        if words[0] == b"SCAN" and isinstance(reply, list):
            return in_any_order(reply[2])
        if words[0] == b"EVAL" and isinstance(reply, bytes) and reply.startswith(b"-"):
            return reply.split(b" script: ")[0]
        return in_any_order(reply) if words[0] in UNORDERED else reply

    MAKERS = (
        (lambda s: [b"SELECT", s.database()], 12),
        (lambda s: [b"SET", s.key(), b"%d" % s.rng.randrange(100)], 12),
        (lambda s: [b"GET", s.key()], 8),
        (lambda s: [b"INCR", s.key()], 8),
        (lambda s: [b"DEL", s.key()], 4),
        (lambda s: [b"RPUSH", s.key(), b"1", b"2"], 3),
        (lambda s: [b"LPOP", s.key()], 2),
        (lambda s: [b"EXPIRE", s.key(), b"1000"], 2),
        (lambda s: [b"TTL", s.key()], 2),
        (lambda s: [b"MOVE", s.key(), s.database()], 8),
        (lambda s: s.copy(), 8),
        (lambda s: s.script(), 4),
        (lambda s: [b"SWAPDB", s.database(), s.database()], 1),
        (lambda s: [b"FLUSHDB"], 0.7),
        (lambda s: [b"FLUSHALL"], 0.1),
        (lambda s: [b"DBSIZE"], 4),
        (lambda s: [b"KEYS", b"*"], 2),
        (lambda s: [b"SCAN", b"0", b"COUNT", b"1000"], 2),
        (lambda s: [b"RESET"], 1),
        (lambda s: [b"UNWATCH"], 1),
    )


def contents(connection):
    """Of every database; the connection ends in database 0."""
    found = {}
    for database in range(DATABASES):
        connection.command(b"SELECT", database)
        for key in KEYS:
            kind = connection.command(b"TYPE", key)
            read = [b"GET", key] if kind == b"+string" else [b"LRANGE", key, 0, -1]
            found[database, key] = kind, connection.command(*read), connection.command(b"TTL", key) == b":-1"
    connection.command(b"SELECT", 0)
    return found


def test_every_reply_is_that_of_redis(redis_server, cluster):
    """Several clients, each at some node. They take turns, so that the order is the same on both sides."""
    commands, where = seeded(DatabaseCommands)
    cluster[0].ask("FLUSHALL")
    pairs = [(Wire(redis_server, 10), Wire(cluster[i % 3].port, 10)) for i in range(CLIENTS)]
    with Wire(redis_server, 10) as redis_observer, Wire(cluster[0].port, 10) as observer:
        for number in range(COMMANDS):
            made = commands.next()
            pair = commands.rng.choice(pairs)
            for connection in pair:
                connection.send(b"".join(encode(*words) for words in made))
            for words in made:
                expected, got = (connection.reply() for connection in pair)
                assert commands.compared(words, got) == commands.compared(words, expected), \
                    f"{where}, command {number}: {shown(words)}"
                if not is_error(got):
                    commands.names.add(words[0])
            if number % 500 == 499:
                assert contents(observer) == contents(redis_observer), f"{where}: {shown(made[0])}"
    for pair in pairs:
        for connection in pair:
            connection.socket.close()
    assert len(commands.names) >= 22, "hardly a command that both refused each time"


def test_a_library_that_begins_in_database_1(cluster):
    key = "library:key"
    with cluster[1].client(db=1) as client, cluster[2].client(db=1) as other:
        client.set(key, "one")
        assert other.get(key) == b"one"
        assert cluster[0].client().get(key) is None
        assert client.pipeline().incr("{n}a").incr("{n}b").execute() == [1, 1]
        assert {client["db"] for client in cluster[0].client().client_list()} >= {"0", "1"}
        assert client.info("keyspace")["db1"]["keys"] == client.dbsize() == 3
        assert client.config_get("databases") == {"databases": "16"}
        client.flushdb()
        assert other.dbsize() == 0


def test_waiting_clients_get_what_is_pushed_in_their_database(cluster):
    queue = "databases:queue"
    with cluster[0].raw() as waiter, cluster[1].raw() as pusher:
        assert waiter.command("SELECT", 2) == b"OK"
        waiter.send(b"*3\r\n$5\r\nBLPOP\r\n$%d\r\n%s\r\n$1\r\n0\r\n" % (len(queue), queue.encode()))
        wait_until(lambda: cluster[0].client().info("clients")["blocked_clients"] == 1)
        assert pusher.command("RPUSH", queue, "not this") == 1
        assert pusher.command("SELECT", 2) == b"OK"
        assert pusher.command("RPUSH", queue, "this") == 1
        assert waiter.reply() == [queue.encode(), b"this"]
        # A value that comes by SWAPDB or MOVE will do as well.
        for words in (("SWAPDB", 0, 2), ("MOVE", queue, 2)):
            waiter.send(b"*3\r\n$5\r\nBLPOP\r\n$%d\r\n%s\r\n$1\r\n0\r\n" % (len(queue), queue.encode()))
            wait_until(lambda: cluster[0].client().info("clients")["blocked_clients"] == 1)
            pusher.command("SELECT", 0)
            if words[0] == "MOVE":
                pusher.command("RPUSH", queue, "by MOVE")
            pusher.command(*words)
            assert waiter.reply() == [queue.encode(), b"not this" if words[0] == "SWAPDB" else b"by MOVE"]
        cluster[0].ask("FLUSHALL")


def test_a_change_elsewhere_does_not_disturb_who_watches(cluster):
    with cluster[0].raw() as watcher, cluster[1].raw() as other:
        other.command("SET", "watched", 1)
        watcher.command("SELECT", 1)
        watcher.command("WATCH", "watched")
        other.command("SET", "watched", 2)
        watcher.command("MULTI")
        watcher.command("SET", "watched", 3)
        assert watcher.command("EXEC") == [b"OK"]
        watcher.command("WATCH", "watched")
        other.command("MOVE", "watched", 1)  # refused: it is there
        other.command("SELECT", 1)
        other.command("DEL", "watched")
        other.command("SELECT", 0)
        assert other.command("MOVE", "watched", 1) == 1
        watcher.command("MULTI")
        watcher.command("GET", "watched")
        assert watcher.command("EXEC") is None


def test_the_direct_port_has_database_0(cluster):
    primaries = cluster.primaries()
    key = key_for(lambda slot: primaries[slot] is cluster[0])
    with cluster[0].raw(direct=True) as raw:
        assert raw.command("SELECT", 0) == b"OK"
        for words in (("SELECT", 1), ("MOVE", key, 1), ("SWAPDB", 0, 1)):
            assert str(raw.attempt(*words)) == f"ERR {words[0]} is not allowed in cluster mode"


def test_the_founder_says_how_many_there_are(new_cluster):
    cluster = new_cluster(2, ["--databases", 3])
    joined = cluster.add("--databases", 7)
    cluster.wait_formed()
    cluster.settle()
    assert "the cluster has 3 databases" in joined.log()
    assert joined.client().config_get("databases") == {"databases": "3"}
    with pytest.raises(redis.ResponseError, match="DB index is out of range"):
        joined.client().execute_command("SELECT", 3)


def test_workers_keep_no_memory_for_each_database(new_cluster):
    """A command over several slots runs in its worker's private keyspace."""
    def allocated():
        return int(re.search(rb"Allocated: (\d+)", raw.command("MEMORY", "MALLOC-STATS"))[1])

    with new_cluster(1, ["--threads", 1])[0].raw() as raw:
        for database in range(16):
            raw.command("SELECT", database)
            assert [raw.command("SADD", key, "x") for key in "ab"] == [1, 1]
        before = allocated()
        for database in range(16):
            raw.command("SELECT", database)
            assert raw.command("SUNION", "a", "b") == [b"x"]
        assert allocated() - before < 4 << 20


class Writer(threading.Thread):
    """Writes its own keys in all databases, and knows what must be there."""

    def __init__(self, cluster, number):
        super().__init__()
        self.rng = generator(number)
        self.cluster = cluster
        self.keys = random_keys(60, number, f"writer{number}")
        self.known = {}  # (database, key) -> value
        self.lists = {}  # database -> what a list there holds that is sent in pieces
        self.ended = threading.Event()
        self.error = None
        self.count = 0

    def run(self):
        try:
            clients = [self.cluster[0].client(db=database) for database in range(DATABASES)]
            while not self.ended.is_set():
                self.write(clients)
                self.count += 1
            for client in clients:
                client.close()
        except BaseException as error:  # pylint: disable=broad-except
            self.error = error

    def change_list(self, client, database):
        values = self.lists.setdefault(database, [])
        if len(values) < 100:
            more = [self.rng.randbytes(3000) for _ in range(150)]
            client.rpush(self.keys[0] + b":list", *more)
            values += more
        else:
            client.lpush(self.keys[0] + b":list", b"first")
            values.insert(0, b"first")
            last = values.pop()
            try:
                assert client.rpop(self.keys[0] + b":list") == last
            except redis.ResponseError as error:  # a failover has lost the reply, which is long
                assert str(error) == "UNCERTAIN the write was made, and its reply was too long to keep"

    def write(self, clients):
        database, key = self.rng.randrange(DATABASES), self.rng.choice(self.keys)
        other = self.rng.randrange(DATABASES)
        client = clients[database]
        shape = self.rng.random()
        if shape < 0.05:
            self.change_list(client, database)
        elif shape < 0.6:
            value = self.rng.randbytes(self.rng.choice([1, 50, 50, 6000]))
            client.set(key, value)
            self.known[database, key] = value
        elif shape < 0.75:
            client.delete(key)
            self.known.pop((database, key), None)
        elif other != database:
            source = self.known.get((database, key))
            moved = source is not None and (other, key) not in self.known
            assert client.move(key, other) == moved
            if moved:
                self.known[other, key] = self.known.pop((database, key))


def expect_known(cluster, writers):
    """What has been written is there, at any node, and all copies are equal."""
    node = generator(1).choice(cluster.running())
    for database in range(DATABASES):
        with node.client(db=database) as client:
            for writer in writers:
                for key in writer.keys:
                    assert client.get(key) == writer.known.get((database, key)), (database, key)
                assert client.lrange(writer.keys[0] + b":list", 0, -1) == writer.lists.get(database, [])
            assert sorted(client.scan_iter(count=100)) == sorted(client.keys())
    assert NEW.run_ring(node, "check").endswith("\nAll is well.\n")


@pytest.mark.failover
def test_every_database_survives(new_cluster):
    """Writes go on while a slot's copies are made, moved, lost and restarted."""
    cluster = new_cluster(3, fast_arguments(), room=4)

    def meanwhile(event):
        writers = [Writer(cluster, number) for number in range(WRITERS)]
        for writer in writers:
            writer.known, writer.lists = known[writer.keys[0]]
            writer.start()
        try:
            event()
            wait_until(lambda: all(writer.error or writer.count > 10 for writer in writers), 60)
        finally:
            for writer in writers:
                writer.ended.set()
                writer.join()
        assert [writer.error for writer in writers] == [None] * WRITERS
        expect_known(cluster, writers)

    def grow():
        cluster.add()
        cluster.wait_formed()

    def fail_over():
        cluster[2].kill()
        wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1")
        cluster[2].start().wait_answers()
        cluster.wait_formed()

    def restart():
        assert cluster[1].terminate() == 0
        cluster[1].start().wait_answers()
        cluster.wait_formed()

    known = {Writer(cluster, number).keys[0]: ({}, {}) for number in range(WRITERS)}
    for event in (grow, fail_over, restart):
        meanwhile(event)
