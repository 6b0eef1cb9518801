"""The bulk of a soak's keys and requests, which keep the nodes full and evicting."""

import collections
import contextlib
import random
import threading
import time
import zlib
from collections.abc import Iterator

from history import REFUSALS
from servers import Figures
from soak_cluster import COPIES, NODES, PREFIX, SoakCluster, SoakNode
from torc_cluster import encode

KEY_PREFIX = f"{PREFIX}cache:"
VALUE_SIZES = (40, 200, 1000, 3000, 16000)
POOL_BYTES = 4 << 20  # of which the values are cut; far more than a dictionary of compression can learn
FILL_BATCH, FILL_PAUSE_SECONDS = 400, 0.2
CHURN_BATCH, CHURN_PAUSE_SECONDS = 10, 0.1
ZIPF_EXPONENT = 0.7
READS = ("--ratio", "0:1", "--dist", f"zipf:{ZIPF_EXPONENT}", "--key-prefix", KEY_PREFIX)
# torc-bench sends one value for all keys with such a command, so it does not write the cache's keys.
BRIEF_WRITES = ("--command", "SET __key__ __value__ PX 2000", "--key-prefix", f"{PREFIX}brief:")


class Cache:
    """There are about three times as many keys as fit. A value follows from its key, so that any value can be
    checked without a record of the writes."""

    def __init__(self, cluster: SoakCluster, seed: int) -> None:
        self.cluster = cluster
        self.rng = random.Random(seed)
        self.pools = (self.rng.randbytes(POOL_BYTES), self.rng.randbytes(POOL_BYTES // 2).hex().encode())
        self.capacity = (NODES * (cluster.megabytes + cluster.flash) << 20) // COPIES
        self.keys = 3 * self.capacity * len(VALUE_SIZES) // sum(VALUE_SIZES)
        self.requests = 0
        self.errors: collections.Counter[str] = collections.Counter()

    def value(self, key: bytes) -> bytes:
        """Every third one compresses to about half."""
        number = zlib.crc32(key)
        start = number % (POOL_BYTES - max(VALUE_SIZES))
        return self.pools[number % 3 == 0][start:start + VALUE_SIZES[number % len(VALUE_SIZES)]]

    def key(self, number: int) -> bytes:
        """As torc-bench names those that it reads."""
        return f"{KEY_PREFIX}{number:0{len(str(self.keys - 1))}}".encode()

    def write(self, nodes: list[SoakNode], count: int) -> None:
        """So many keys at each node."""
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(node.raw(limit=30)) for node in nodes]
            for raw in connections:
                keys = [self.key(self.rng.randrange(self.keys)) for _ in range(count)]
                # Only keys with an expiry are evicted.
                raw.send(b"".join(encode("SET", key, self.value(key), "EX", 86400) for key in keys))
            for raw in connections * count:
                if (reply := raw.reply()) != b"OK":
                    self.errors[str(reply).split()[0]] += 1
                self.requests += 1

    def churn(self, stopping: threading.Event) -> None:
        while not stopping.wait(CHURN_PAUSE_SECONDS):
            with contextlib.suppress(OSError, EOFError):  # a fault
                self.write([self.rng.choice(list(self.cluster.nodes))], CHURN_BATCH)

    def evicted(self) -> int:
        return sum(int(node.figures("stats")["evicted_keys"]) for node in self.cluster.nodes)

    def fill(self) -> None:
        """Until writes evict half as many keys as they add. A third of the writes add none."""
        for _ in range(self.keys // FILL_BATCH // 2):
            before = self.evicted()
            self.write(self.cluster.nodes, FILL_BATCH)
            time.sleep(FILL_PAUSE_SECONDS)
            if self.evicted() - before > NODES * FILL_BATCH // 3:
                return
        raise AssertionError(f"the nodes do not evict; errors: {dict(self.errors)}")

    def check_errors(self) -> None:
        """Even -OOM is wrong: there are keys to evict. torc-bench has its own failures in brackets."""
        errors, self.errors = self.errors, collections.Counter()
        wrong = {kind: count for kind, count in errors.items()
                 if not kind.startswith((*REFUSALS, "UNCERTAIN", "("))}
        assert not wrong, f"plain GET and SET got {wrong}"

    def options(self) -> tuple[object, ...]:
        return "--keys", self.keys, "--seed", self.rng.randrange(1 << 30)

    def count(self, figures: Figures) -> Figures:
        self.requests += figures["operations"]
        self.errors.update(figures["errors"])
        return figures

    @contextlib.contextmanager
    def in_use(self, *words: object) -> Iterator[None]:
        """By readers and writers of torc-bench, at all nodes."""
        target = self.cluster.target(self.cluster.nodes, *self.options(), *words)
        with (target.under_load(*BRIEF_WRITES, may_fail=True) as writes,
              target.under_load(*READS, may_fail=True) as reads):
            yield
        self.count(writes)
        self.count(reads)

    def probe(self, node: SoakNode) -> Figures:
        """Latency and hit ratio, as a client of that node sees them."""
        target = self.cluster.target([node], *self.options())
        return self.count(target.bench(*READS, "--rate", 1000, "--requests", 3000, "--clients", 8,
                                       "--pipeline", 64, may_fail=True))
