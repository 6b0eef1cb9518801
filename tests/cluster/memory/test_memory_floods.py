"""Floods of mixed sizes at a full cluster: every node stays within --memory, whatever else happens."""

import contextlib
import threading

import pytest

import persisted
import ring_tool
from memory_limit import MEGABYTE
from seeds import generator
from torc_cluster import encode, parse_info, wait_until

MEMORY = 128 * MEGABYTE
SIZES = [100, 3000, 60_000, 700_000, 4 * MEGABYTE]  # without eviction, a reply must fit into 4 % of --memory
FIELD_MAX = 3 * MEGABYTE // 2  # a full node cannot export a larger one
CLIENTS = 9
# While a node is lost. OOM is for large values that cross, or for `--eviction none`.
ERRORS = {"OOM", "CLUSTERDOWN", "TRYAGAIN", "UNCERTAIN", "EXECABORT"}


def peak(node):
    """The largest resident size that the process ever had, as a part of --memory."""
    with open(f"/proc/{node.process.pid}/status", encoding="ascii") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) * 1024 / MEMORY


def random_batch(rng):
    size = rng.choices(SIZES, weights=[20, 20, 20, 10, 1])[0]
    batch = []
    for _ in range(max(1, min(100, 300_000 // size))):
        key, value = f"{size}:{rng.randrange(MEMORY // size)}", b"x" * rng.randint(size // 2, size)
        batch += rng.choices([
            [("SET", key, value)], [("GET", key)], [("HSET", f"hash:{key}", "field", value[:FIELD_MAX])],
            [("MULTI",), ("SET", key, value), ("SET", f"beside:{key}", 1), ("EXEC",)],
        ], weights=[10, 4, 2, 1])[0]
    return batch


class Flood:
    def __init__(self, nodes):
        self.ended = threading.Event()
        self.written = [0] * CLIENTS
        self.errors = set()
        self.threads = [threading.Thread(target=self.write, args=(nodes[i % len(nodes)], i))
                        for i in range(CLIENTS)]

    def write(self, node, index):
        rng = generator(f"flood {index}")
        try:
            with node.raw(limit=90) as raw:
                while not self.ended.is_set():
                    batch = random_batch(rng)
                    request = b"".join(encode(*words) for words in batch)
                    raw.send(request)
                    replies = [raw.reply() for _ in batch]
                    failed = [reply for reply in replies if isinstance(reply, Exception)]
                    self.errors.update(str(reply).split()[0] for reply in failed)
                    self.written[index] += len(request)
        except (OSError, EOFError) as error:
            self.errors.add(repr(error))

    def go_on(self, size):
        wanted = sum(self.written) + size
        wait_until(lambda: sum(self.written) > wanted or not self.errors <= ERRORS, 300)


@contextlib.contextmanager
def flooded(nodes):
    flood = Flood(nodes)
    for thread in flood.threads:
        thread.start()
    try:
        yield flood
    finally:
        flood.ended.set()
        for thread in flood.threads:
            thread.join()
    assert flood.errors <= ERRORS


def expect_within_limit(nodes, step):
    peaks = [round(peak(node), 3) for node in nodes]
    assert max(peaks) <= 1.10, (step, peaks)


@pytest.mark.failover
@pytest.mark.parametrize("mode, eviction",
                         [("everysec", "s3fifo"), ("always", "s3fifo"), ("everysec", "none")])
def test_floods_with_files_an_export_a_lost_node_and_a_restart_of_all(new_cluster, tmp_path, mode, eviction):
    cluster = persisted.persisting(new_cluster, 3, mode, "--memory", MEMORY, "--eviction", eviction)
    lost = cluster[2]
    with flooded(cluster.nodes[:2]) as flood:
        flood.go_on(3 * MEMORY)
        expect_within_limit(cluster.nodes, "with files")
        # An export gives up if the old values of changed keys do not fit. The flood slows it down.
        code, _, errors = ring_tool.end(ring_tool.begin(cluster, "export", tmp_path / "flood.rdb"), 300)
        assert code == ring_tool.WELL or "memory" in errors
        expect_within_limit(cluster.nodes, "with an export")
        lost.kill()
        flood.go_on(MEMORY)
        persisted.start([lost])
        flood.go_on(MEMORY)
    wait_until(lambda: persisted.is_ready(lost), 60)
    cluster.wait_formed()
    expect_within_limit(cluster.nodes, "with a lost node")
    assert ring_tool.run(cluster, "export", tmp_path / "calm.rdb")[0] == ring_tool.WELL
    persisted.ok(cluster[0], "SAVE")
    expect_within_limit(cluster.nodes, "with an export and a checkpoint")
    count = cluster[0].ask("DBSIZE")
    persisted.kill_all(cluster)
    persisted.start_all(cluster)
    assert cluster[0].ask("DBSIZE") >= count * (1 if eviction == "none" else 0.8)
    with flooded(cluster.nodes) as flood:
        flood.go_on(MEMORY)
    expect_within_limit(cluster.nodes, "with a restart of all")
    for node in cluster.nodes:
        wait_until(lambda: parse_info(node.ask("INFO", "memory"))["memory_reserved"] == "0", 30)
