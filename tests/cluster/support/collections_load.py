"""Clients that write hashes, sets, sorted sets and keys that expire. They complement a History, which
writes strings, counters and lists, and add their errors to it.

Each member is added once and removed at most once, so that the order of two writes does not matter.
After a failed write, its member may be there or not.
"""

import threading
import time

import redis
from redis.exceptions import RedisClusterException

from seeds import generator
from torc_cluster import PATIENCE, wait_until

KEEP_MS = 3_600_000  # lifetime of keys that must be there at the end
EXPIRE_MS = 300      # and of keys that must not
PAUSE_SECONDS = 0.002
FAILED_PAUSE_SECONDS = 0.02


class Hash:
    @staticmethod
    def add(client, key, member):
        client.hset(key, member, member)

    @staticmethod
    def remove(client, key, member):
        client.hdel(key, member)

    @staticmethod
    def read(client, key):
        return {int(field): int(value) for field, value in client.hgetall(key).items()}


class Set:
    @staticmethod
    def add(client, key, member):
        client.sadd(key, member)

    @staticmethod
    def remove(client, key, member):
        client.srem(key, member)

    @staticmethod
    def read(client, key):
        return {int(member): int(member) for member in client.smembers(key)}


class SortedSet:
    @staticmethod
    def add(client, key, member):
        client.zadd(key, {member: member})

    @staticmethod
    def remove(client, key, member):
        client.zrem(key, member)

    @staticmethod
    def read(client, key):
        pairs = client.zrange(key, 0, -1, withscores=True)
        return {int(member): int(score) for member, score in pairs}


class Collection:
    """One key, and which members must be in it."""

    def __init__(self, kind, name):
        self.kind = kind
        self.key = f"{kind.__name__}:{name}"
        self.present = set()
        self.unknown = set()  # a write of them is under way or has failed

    def add(self, client, member):
        self.unknown.add(member)
        self.kind.add(client, self.key, member)
        self.unknown.remove(member)
        self.present.add(member)

    def remove(self, client, member):
        self.present.remove(member)
        self.unknown.add(member)
        self.kind.remove(client, self.key, member)
        self.unknown.remove(member)

    def problems(self, client):
        held = self.kind.read(client, self.key)
        wrong = {
            "lost": self.present - held.keys(),
            "not removed, or never added": held.keys() - self.present - self.unknown,
            "of another value": {member for member, value in held.items() if member != value},
        }
        return [f"{self.key}: {what}: {sorted(members)[:10]}"
                for what, members in wrong.items() if members]


class CollectionsClient(threading.Thread):
    """Writes to keys of its own through a client of redis-py, which connect() returns. It takes a new
    client after an error, because RedisCluster of redis-py 4 does not recover when a node was away."""

    def __init__(self, history, name, connect):
        super().__init__(name=name, daemon=True)
        self.history = history
        self.connect = connect
        self.client = None
        self.collections = [Collection(kind, name) for kind in (Hash, Set, SortedSet)]
        self.expiries = {KEEP_MS: {}, EXPIRE_MS: {}}  # lifetime -> {key: Unix time in ms}
        self.written = 0
        self.rng = generator(name)
        self.stopping = threading.Event()
        self.failure = None

    def run(self):
        try:
            while not self.stopping.wait(PAUSE_SECONDS):
                try:
                    self.client = self.client or self.connect()
                    self.write()
                except (redis.RedisError, RedisClusterException) as error:
                    self.history.error(self, repr(error))
                    self.close()
                    self.stopping.wait(FAILED_PAUSE_SECONDS)
        except Exception as error:  # a thread that dies in silence would look like a quiet cluster
            self.failure = repr(error)
            raise
        finally:
            self.close()

    def close(self):
        if self.client is not None:
            self.client.close()
            self.client = None

    def write(self):
        self.written += 1
        chance = self.rng.random()
        collection = self.rng.choice(self.collections)
        if chance < 0.1:
            self.write_expiring(self.rng.choice([KEEP_MS, EXPIRE_MS]))
        elif chance < 0.3 and collection.present:
            collection.remove(self.client, min(collection.present))
        else:
            collection.add(self.client, self.written)

    def write_expiring(self, lifetime_ms):
        key = f"expires:{self.name}:{self.written}"
        at = int(time.time() * 1000) + lifetime_ms
        self.client.set(key, self.written, pxat=at)
        self.expiries[lifetime_ms][key] = at

    def stop(self):
        self.stopping.set()
        self.join(60 * PATIENCE)
        assert not self.is_alive() and self.failure is None, f"{self.name}: {self.failure}"

    def problems(self, client):
        """What is wrong with the keys, as `client` reads them after the last write."""
        found = [text for collection in self.collections for text in collection.problems(client)]
        wait_until(lambda: client.exists(*self.expiries[EXPIRE_MS]) == 0, what="keys expire")
        kept = self.expiries[KEEP_MS]
        pipeline = client.pipeline(transaction=False)
        for key in kept:
            pipeline.execute_command("PEXPIRETIME", key)
        return found + [f"{key} expires at {at}, not at {kept[key]}"
                        for key, at in zip(kept, pipeline.execute()) if at != kept[key]]
