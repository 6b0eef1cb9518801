"""The load of an ordinary week: an application that fills its misses, beside writers that nobody reads."""

import contextlib
import dataclasses
import itertools
import threading
from collections.abc import Iterator
from typing import Any

import persisted
from soak_cache import CHURN_BATCH, FILL_BATCH, KEY_PREFIX, POOL_BYTES, ZIPF_EXPONENT, Cache
from soak_cluster import PREFIX, SoakCluster, SoakNode
from torc_cluster import Raw, encode

SESSION_PREFIX = f"{PREFIX}session:"  # written once, never read, and kept by a tenant
SESSIONS = 1000
HOT_PREFIX = f"{PREFIX}hot:"  # a small set that is read all the time
HOT_KEYS = 200
HOT_SHARE = 0.2  # of the reads
LARGE_TAG = b"{large}"  # makes one slot about half as large as all others that its node leads
KEYS_PER_TAGGED_KEY = 10
UNREAD_PREFIX = f"{PREFIX}unread:"
LARGE_BYTES = 1_500_000
READS_PER_UNREAD_WRITE = CHURN_BATCH
FULL_EVICTIONS = 2000  # after so many, the cluster is full and has its usual mix of keys


@dataclasses.dataclass(frozen=True)
class Holdings:
    keys: int  # without those that expire soon
    hit_ratio: float  # of the reads outside the hot set
    hot_ratio: float


class Application(Cache):
    """Each batch of the cache's writes becomes a batch of the application's requests."""

    def __init__(self, cluster: SoakCluster, seed: int) -> None:
        super().__init__(cluster, seed)
        self.weights = [rank ** -ZIPF_EXPONENT for rank in range(1, self.keys + 1)]
        self.summed_weights = list(itertools.accumulate(self.weights))
        self.hot = [f"{HOT_PREFIX}{number}".encode() for number in range(HOT_KEYS)]
        self.sessions = [f"{SESSION_PREFIX}{number}".encode() for number in range(SESSIONS)]
        self.unread_numbers = itertools.count()

    def key(self, number: int) -> bytes:
        return super().key(number) + (LARGE_TAG if number % KEYS_PER_TAGGED_KEY == 3 else b"")

    def wanted_key(self) -> bytes:
        if self.rng.random() < HOT_SHARE:
            return self.rng.choice(self.hot)
        return self.key(self.rng.choices(range(self.keys), cum_weights=self.summed_weights)[0])

    def noise(self, size: int) -> bytes:
        start = self.rng.randrange(POOL_BYTES - size)
        return self.pools[0][start:start + size]

    def unread_write(self) -> tuple[object, ...]:
        number = next(self.unread_numbers)
        key = f"{UNREAD_PREFIX}{number}"
        members = [self.noise(100) for _ in range(self.rng.randrange(1, 40))]
        pairs = [word for pair in enumerate(members) for word in pair]
        return self.rng.choice([("HSET", key, *pairs), ("ZADD", key, *pairs), ("SADD", key, *members),
                                ("SET", f"{PREFIX}brief:{number}", self.noise(8000), "EX", 5)])

    def pipeline(self, raw: Raw, commands: list[tuple[object, ...]]) -> list[Any]:
        raw.send(b"".join(encode(*command) for command in commands))
        replies = [raw.reply() for _ in commands]
        self.requests += len(replies)
        self.errors.update(str(reply).split()[0] for reply in replies if isinstance(reply, Exception))
        return replies

    def write(self, nodes: list[SoakNode], count: int) -> None:
        for node in nodes:
            keys = [self.wanted_key() for _ in range(count)]
            writes = [self.unread_write() for _ in range(count // READS_PER_UNREAD_WRITE)]
            with node.raw(limit=30) as raw:
                for key, value in zip(keys, self.pipeline(raw, [("GET", key) for key in keys])):
                    if value is None:
                        writes.append(("SET", key, self.value(key), "EX", 86400))
                    elif isinstance(value, bytes) and value != self.value(key):
                        self.errors["a wrong value"] += 1
                self.pipeline(raw, writes)

    def write_large_value(self) -> None:
        key = f"{UNREAD_PREFIX}{next(self.unread_numbers)}"
        with self.rng.choice(self.cluster.nodes).raw(limit=30) as raw:
            self.pipeline(raw, [("SET", key, self.noise(LARGE_BYTES))])

    def fill(self) -> None:
        """Large values come only here. During an event, their own evictions would blur the count."""
        before = self.evicted()
        for _ in range(self.keys // FILL_BATCH):
            self.write_large_value()
            self.write(self.cluster.nodes, FILL_BATCH)
            if self.evicted() - before >= FULL_EVICTIONS:
                return
        raise AssertionError(f"the nodes do not evict; errors: {dict(self.errors)}")

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Slowly, so that the application does not write lost keys again before they are counted."""
        stopping = threading.Event()
        thread = threading.Thread(target=self.churn, args=[stopping], daemon=True)
        thread.start()
        try:
            yield
        finally:
            stopping.set()
            thread.join()

    def write_sessions(self) -> None:
        with self.cluster[0].raw(limit=30) as raw:
            self.pipeline(raw, [("SET", key, self.value(key)) for key in self.sessions])

    def names(self, prefix: str) -> list[bytes]:
        """Unlike a read, KEYS does not protect a key from eviction."""
        return list(persisted.ok(self.cluster[0], "KEYS", f"{prefix}*"))

    def check_sessions(self) -> None:
        held = len(self.names(SESSION_PREFIX))
        assert held == SESSIONS, f"{held} of {SESSIONS} kept keys are left"

    def holdings(self) -> Holdings:
        """The hit ratio is exact: it is the chance that the next read finds its key."""
        ranks = [int(key[len(KEY_PREFIX):].removesuffix(LARGE_TAG)) for key in self.names(KEY_PREFIX)]
        return Holdings(keys=len(ranks) + len(self.names(UNREAD_PREFIX)),
                        hit_ratio=sum(self.weights[rank] for rank in ranks) / self.summed_weights[-1],
                        hot_ratio=len(self.names(HOT_PREFIX)) / HOT_KEYS)
