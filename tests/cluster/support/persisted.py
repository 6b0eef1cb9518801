"""What the tests of persistence share: stopping and starting all nodes, data of every kind, and a load
that shows whether a cluster has come back to one moment."""

import random
import signal
import threading
import urllib.error

from http_port import fetch
from seeds import generator
from torc_cluster import PATIENCE, encode, pairs, parse_info, wait_until

MODES = ["snapshot", "everysec", "always"]
FAR = 4102444800000  # an expiry in the year 2100


def arguments(mode, *more):
    return ["--lease-ms", int(1000 * PATIENCE), "--threads", 2, *(["--persist", mode] if mode else []), *more]


def info(node):
    return parse_info(node.ask("INFO", "persistence"))


def setting(node, name):
    return node.ask("CONFIG", "GET", name)[1].decode()


def ok(node, *words):
    with node.raw(limit=30) as raw:
        reply = raw.attempt(*words)
    assert not isinstance(reply, Exception), (words[:3], reply)
    return reply


def data_files(node):
    return sorted((node.state_dir / "data").glob("*.data"))


def persisting(new_cluster, count, mode, *more, **options):
    """A cluster in which the promise of the mode holds."""
    cluster = new_cluster(count, arguments(mode, *more), **options)
    for node in cluster.nodes:
        wait_until(lambda: setting(node, "persist") == mode, what=f"node {node.index} has the mode")
    ok(cluster[0], "SAVE")
    return cluster


def stop_all(cluster):
    nodes = cluster.running()
    for node in nodes:
        node.expected_to_end = True
        node.signal(signal.SIGTERM)
    assert [node.process.wait(timeout=20 * PATIENCE) for node in nodes] == [0] * len(nodes)


def kill_all(cluster):
    """At one moment: no node sees another one die."""
    nodes = cluster.running()
    for node in nodes:
        node.signal(signal.SIGSTOP)
    for node in nodes:
        node.kill()


def is_ready(node):
    return "this node has all its copies" in node.log()[node.log_start:]


def start(nodes):
    for node in nodes:
        node.log_start = len(node.log())
        node.start()
    for node in nodes:
        node.wait_answers()


def wait_ready(cluster):
    """A node that has just started shows the view from before, in which all was well."""
    for node in cluster.running():
        wait_until(lambda: is_ready(node), 30, f"node {node.index} is ready")
    cluster.wait_formed()


def start_all(cluster):
    start(cluster.nodes)
    wait_ready(cluster)


def fill(node, large=True):
    """Keys of every type, in two databases. Most are changed after they were made."""
    commands = []
    for database in (0, 5):
        commands += [
            ("SELECT", database), *(("SET", f"key:{number}", number + database) for number in range(100)),
            ("SET", "text", "one"), ("APPEND", "text", " two"), ("INCRBY", "counter", 7), ("DEL", "key:3"),
            ("SET", b"\0\xff\r\n", b"\0"), ("SET", "expires", 1, "PXAT", FAR), ("SETBIT", "bits", 900, 1),
            ("RPUSH", "list", "a", "b", "c"), ("LPOP", "list"), ("SADD", "set", 1, 2), ("SREM", "set", 2),
            ("HSET", "hash", "a", 1, "b", 2), ("HPEXPIREAT", "hash", FAR, "FIELDS", 1, "a"),
            ("ZADD", "zset", 1.5, "a", 2, "b"), ("ZINCRBY", "zset", 1, "a"), ("PEXPIREAT", "zset", FAR),
            ("PFADD", "visitors", "a", "b"), ("XADD", "stream", "1-1", "f", "v"),
            ("XADD", "stream", "2-1", "f", "w"), ("XGROUP", "CREATE", "stream", "group", 0),
            ("XREADGROUP", "GROUP", "group", "reader", "COUNT", 1, "STREAMS", "stream", ">"),
            ("MULTI",), ("RENAME", "key:4", "renamed"), ("MSET", "left", 1, "right", 2), ("EXEC",),
            ("EVAL", "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2])", 2, "left", "right")]
    if large:
        commands += [("SET", "large:text", random.Random(1).randbytes(3_000_000)),
                     ("APPEND", "large:text", "end"),
                     ("RPUSH", "large:list", *range(30_000)), ("HSET", "large:hash", *range(30_000))]
    with node.raw() as raw:
        raw.send(b"".join(encode(*words) for words in commands))
        replies = [raw.reply() for _ in commands]
    assert [reply for reply in replies if isinstance(reply, Exception)] == []


def value(raw, key):
    kind = raw.command("TYPE", key)
    if kind == b"hash":
        return pairs(raw.command("HGETALL", key)), raw.command("HPEXPIRETIME", key, "FIELDS", 2, "a", "b")
    if kind == b"set":
        return sorted(raw.command("SMEMBERS", key))
    if kind == b"stream":
        return raw.command("XRANGE", key, "-", "+"), raw.command("XPENDING", key, "group")
    if kind == b"MBbloom--":
        return raw.command("BF.INFO", key), raw.command("BF.MEXISTS", key, *range(0, 1000, 7))
    return raw.command(*{b"string": ("GET", key), b"ReJSON-RL": ("JSON.GET", key),
                         b"list": ("LRANGE", key, 0, -1),
                         b"zset": ("ZRANGE", key, 0, -1, "WITHSCORES")}[kind])


def contents(node):
    found = {}
    with node.raw() as raw:
        for database in (0, 5):
            raw.command("SELECT", database)
            keys = raw.command("KEYS", "*")
            assert isinstance(keys, list), keys
            for key in keys:
                found[database, key] = value(raw, key), raw.command("PEXPIRETIME", key)
    return found


class Teller:
    """Moves amounts between accounts in different slots, and counts each transfer in the same transaction.
    After the reply it writes a receipt. The transfers follow from their numbers."""

    ACCOUNTS = 8

    def __init__(self, name):
        self.name = name
        self.balances = [0] * self.ACCOUNTS  # after `kept` transfers
        self.kept = self.acknowledged = 0
        self.node = None

    def transfer(self, number):
        choice = generator(f"{self.name}/{number}")
        return *choice.sample(range(self.ACCOUNTS), 2), choice.randrange(1, 1000)

    def work(self, goes_on=lambda: True):
        """Until the first error: it does not know whether that transfer was made."""
        try:
            with self.node.raw(limit=30) as raw:
                while goes_on():
                    giver, taker, amount = self.transfer(self.acknowledged)
                    raw.send(encode("MULTI") + encode("DECRBY", f"{self.name}:{giver}", amount) +
                             encode("INCRBY", f"{self.name}:{taker}", amount) +
                             encode("INCR", f"{self.name}:count") + encode("EXEC"))
                    if not isinstance([raw.reply() for _ in range(5)][-1], list):
                        return
                    self.acknowledged += 1
                    if raw.attempt("SET", f"{self.name}:receipt", self.acknowledged) != b"OK":
                        return
        except (OSError, EOFError):
            pass

    def check(self, node, at_least):
        keys = [f"{self.name}:{each}" for each in ("count", "receipt", *range(self.ACCOUNTS))]
        count, receipt, *balances = [int(value or 0) for value in ok(node, "MGET", *keys)]
        assert at_least <= count <= self.acknowledged + 1, f"{self.name}: acknowledged {self.acknowledged}"
        assert receipt <= count, f"{self.name}: a receipt without its transfer"
        assert count <= self.kept + 1 or receipt >= count - 1, (
            f"{self.name}: transfer {count} without the receipt before it")
        for number in range(self.kept, count):
            giver, taker, amount = self.transfer(number)
            self.balances[giver] -= amount
            self.balances[taker] += amount
        assert balances == self.balances, f"{self.name}: not the balances after {count} transfers"
        self.kept = self.acknowledged = count


class Bank:
    """Two tellers at each node."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.tellers = [Teller(f"teller{number}") for number in range(2 * len(cluster.nodes))]
        self.threads = []

    def open(self):
        for number, teller in enumerate(self.tellers):
            teller.node = self.cluster[number // 2]
        self.threads = [threading.Thread(target=teller.work, daemon=True) for teller in self.tellers]
        for thread in self.threads:
            thread.start()

    def acknowledged(self):
        return [teller.acknowledged for teller in self.tellers]

    def wait_transfers(self, count):
        goal = sum(self.acknowledged()) + count
        wait_until(lambda: sum(self.acknowledged()) >= goal, 30, f"{count} more transfers")

    def check(self, at_least=None):
        """After all nodes have ended and come back. Without `at_least`, no acknowledged transfer is lost."""
        for thread in self.threads:
            thread.join(30 * PATIENCE)
            assert not thread.is_alive()
        for teller, least in zip(self.tellers, at_least or self.acknowledged()):
            teller.check(self.cluster[0], least)


def probe(node, path):
    """The status and the text of an answer of the HTTP port."""
    try:
        return 200, fetch(node, path)
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()
