"""A client that uses each feature and port in turn, and knows every reply beforehand.

Each use has keys of its own. So a use that fails is dropped, and a write that comes late harms no other."""

import collections
import random
import threading
from typing import Any

import everything
from history import outcome_of
from memcached_wire import Memcached, storing
from secure_cluster import connect, http_get
from sentinel_port import ADDRESS
from soak_cache import KEY_PREFIX, Cache
from soak_cluster import PREFIX, TLS_MEMCACHED_PORT, TLS_PORT, TLS_REPLICA_PORT, SoakCluster, SoakNode
from torc_cluster import Raw

DATABASE = 1
PAUSE_SECONDS = 0.05
SCRIPT = "redis.call('incrby',KEYS[1],2)return(redis.call('incrby',KEYS[2],3))"
# What is sent to a port that writes, what is then sent to any port of any node, and the reply to that.
# In the words, % stands for the name of the use.
USES: dict[str, tuple[list[str], str, object]] = {
    "JSON": (['JSON.SET %a $ {"n":[1]}', "JSON.ARRAPPEND %a $.n 2"], "JSON.GET %a $.n", b"[[1,2]]"),
    "Bloom filters": (["BF.MADD %a x y"], "BF.MEXISTS %a x y", [1, 1]),
    "HyperLogLog": (["PFADD %a x y", "PFADD %b y z", "PFMERGE %a %b"], "PFCOUNT %a", 3),
    "bitmaps": (["SETBIT %a 9000 1", "BITOP NOT %b %a"], "BITCOUNT %b", 9007),
    "places": (["GEOADD %a 13 52 x 14 52 y"], "GEOSEARCH %a FROMMEMBER x BYRADIUS 9 km", [b"x"]),
    "streams": (["XADD %a 1-1 f v", "XGROUP CREATE %a g 0", "XREADGROUP GROUP g c STREAMS %a >"],
                "XPENDING %a g", [1, b"1-1", b"1-1", [[b"c", b"1"]]]),
    "fields that expire": (["HSET %a f 1 g 2", "HPEXPIREAT %a 1 FIELDS 1 f"], "HKEYS %a", [b"g"]),
    "blocking": (["BLPOP %a %b 0.01", "RPUSH %a x", "BLMOVE %a %b LEFT LEFT 1"], "LRANGE %b 0 -1", [b"x"]),
    "scripts": ([f"EVAL {SCRIPT} 2 %a %b"], "MGET %a %b", [b"2", b"3"]),
    "functions": ([], "FCALL answer 0", 42),
    "search": (["HSET %a tag % text words v 12345678"], "FT.SEARCH uses @tag:{%}@text:word LIMIT 0 0", [1]),
    "vectors": (["HSET %a tag % v 12345678"],
                "FT.SEARCH uses (@tag:{%})=>[KNN\t1\t@v\t$v] PARAMS 2 v 12345678 LIMIT 0 0 DIALECT 2", [1]),
}


class Dropped(Exception):
    """The cluster has replied with an error that it may give during a fault."""


def prepare(node: SoakNode) -> None:
    with node.raw(limit=30) as raw:
        everything.ask(raw, f"SELECT {DATABASE}", "ACL SETUSER soak on >soak ~* &* +@all",
                       "FT.CREATE uses PREFIX 1 use SCHEMA tag TAG text TEXT "
                       "v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")


def expect(reply: object, wanted: object) -> None:
    assert reply == wanted, f"{reply!r:.200} in place of {wanted!r:.200}"


class Features(threading.Thread):
    def __init__(self, cluster: SoakCluster, name: str, cache: Cache, stopping: threading.Event) -> None:
        super().__init__(name=name, daemon=True)
        self.cluster = cluster
        self.cache = cache
        self.stopping = stopping
        self.rng = random.Random(name)
        self.cursor = b"0"
        self.requests = 0
        self.problems: list[str] = []
        self.others = {"messages": self.messages, "tracking": self.tracking, "memcached": self.memcached,
                       "Sentinel": self.sentinel, "HTTP": self.http, "cached values": self.cached_values}
        self.completed = collections.Counter(dict.fromkeys([*USES, *self.others], 0))

    def run(self) -> None:
        number = 0
        while len(self.problems) < 10:
            for feature in self.completed:
                if self.stopping.wait(PAUSE_SECONDS):
                    return
                number += 1
                name = f"use{self.name}x{number}"
                try:
                    if feature in USES:
                        self.use(name, *USES[feature])
                    else:
                        self.others[feature](name)
                    self.completed[feature] += 1
                except (Dropped, OSError, EOFError):
                    pass
                except Exception as error:  # a thread that dies in silence would look like a quiet cluster
                    self.problems.append(f"{feature}, {name}: {error!r}")

    def node(self) -> SoakNode:
        return self.rng.choice(list(self.cluster.nodes))

    def ask(self, raw: Raw, *words: object) -> Any:
        reply = raw.attempt(*words)
        self.requests += 1
        if isinstance(reply, Exception):
            assert outcome_of(reply), f"{words}: {reply}"
            raise Dropped
        return reply

    def open(self, writes: bool = True, database: int = DATABASE) -> Raw:
        node = self.node()
        replica_ports = [] if writes else [node.replica_port, TLS_REPLICA_PORT]
        port = self.rng.choice([node.port, TLS_PORT, *replica_ports])
        with node.namespace:
            raw = connect(port, self.cluster.context if port in (TLS_PORT, TLS_REPLICA_PORT) else None)
        self.ask(raw, "SELECT", database)
        return raw

    def use(self, name: str, writes: list[str], read: str, wanted: object) -> None:
        with self.open() as writer, self.open(writes=read.startswith("FCALL")) as reader:
            self.ask(writer, "AUTH", "soak", "soak")
            for text in writes:
                self.ask(writer, *text.replace("%", name).split(" "))
            expect(self.ask(reader, *read.replace("%", name).split(" ")), wanted)
            self.ask(writer, "UNLINK", f"{name}a", f"{name}b")

    def messages(self, name: str) -> None:
        with self.open() as publisher, self.open() as subscriber:
            self.ask(subscriber, "SUBSCRIBE", name)
            for text in ("first", "second"):
                self.ask(publisher, "PUBLISH", name, text)
            expect([subscriber.reply()[2] for _ in range(2)], [b"first", b"second"])

    def tracking(self, name: str) -> None:
        with self.open() as writer, (node := self.node()).raw() as reader, node.raw() as listener:
            self.ask(reader, "SELECT", DATABASE)
            self.ask(reader, "CLIENT", "TRACKING", "ON", "REDIRECT", self.ask(listener, "CLIENT", "ID"))
            self.ask(listener, "SUBSCRIBE", "__redis__:invalidate")
            expect(self.ask(reader, "GET", name), None)
            self.ask(writer, "SET", name, 1, "PX", 1000)
            keys = listener.reply()[2]
            if keys is not None:  # a fault may invalidate all keys
                expect(keys, [name.encode()])

    def memcached(self, name: str) -> None:
        node, secure, key = self.node(), self.rng.random() < 0.5, PREFIX + name
        with node.namespace:
            wire = Memcached(TLS_MEMCACHED_PORT, self.cluster.context) if secure else Memcached(
                node.memcached_port)
        with wire:
            for request, wanted in ((storing(key, b"41"), b"STORED"), (f"incr {key} 1", b"42"),
                                    (f"delete {key}", b"DELETED")):
                reply = wire.ask(request)
                self.requests += 1
                if reply.startswith(b"SERVER_ERROR"):
                    raise Dropped
                expect(reply, wanted)

    def sentinel(self, name: str) -> None:
        node = self.node()
        with node.namespace, Raw(node.sentinel_port) as raw:
            address = self.ask(raw, *ADDRESS, name)
        if address is None:  # from a node without a lease
            raise Dropped
        place = int(address[1]) - self.cluster.base
        expect(address[0].decode(), self.cluster.network.address(place))

    def http(self, _: str) -> None:
        node = self.node()
        with node.namespace:
            status, body = http_get(node, "/metrics", self.cluster.context)
        self.requests += 1
        expect((status, b"torc_" in body), (200, True))

    def cached_values(self, _: str) -> None:
        """These may be gone, but they must have come whole through compression, files and refills."""
        with self.open(writes=False, database=0) as raw:
            self.cursor, keys = self.ask(raw, "SCAN", self.cursor, "MATCH", f"{KEY_PREFIX}*", "COUNT", 20)
            for key in keys:
                value = self.ask(raw, "GET", key)
                assert value in (None, self.cache.value(key)), f"{key!r} has a value that nobody wrote"
