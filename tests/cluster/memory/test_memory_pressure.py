"""--memory holds while many clients write or read at once, also if some of them stall."""

import concurrent.futures
import contextlib

import pytest

from bench_tool import run_bench
from filling import fill, numbered
from memory_limit import MEGABYTE, MEMORY, wait_resident, watched, writes
from torc_cluster import encode, key_for, wait_until

pytestmark = pytest.mark.resident

OPTIONS = ["--memory", MEMORY, "--threads", 2]


def fill_up(node):
    """For a node that has every key."""
    fill(node, numbered("old:", 21_000), b"x" * 4000, may_refuse=True)
    # A replica that cannot evict stops the writes by 1.05, and takes those that are under way.
    wait_resident([node], 1.07 if "none" in node.arguments else 1.05)


def in_parallel(count, work):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(work, range(count)))


def receive(raw, size):
    """How many of so many bytes have come."""
    left = size
    while left > 0 and (got := len(raw.socket.recv(min(left, MEGABYTE)))) > 0:
        left -= got
    return size - left


@pytest.mark.parametrize("size, depth", [(200_000, 1), (3000, 70)], ids=["values", "pipelines"])
def test_many_clients_write_at_once(new_cluster, size, depth):
    """Half of the writes are forwarded, and all go to a replica."""
    cluster = new_cluster(2, OPTIONS)
    fill_up(cluster[0])
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster[i % 2].raw(limit=60)) for i in range(200)]
        requests = [writes(f"new:{i}", size, depth) for i in range(len(clients))]

        def write(i):
            clients[i].send(requests[i])
            return {str(clients[i].reply()) for _ in range(depth)}

        with watched(cluster.nodes) as peaks:
            replies = set().union(*in_parallel(len(clients), write))
    assert replies == {str(b"OK")}
    assert max(peaks) <= 1.10


def test_many_clients_write_values_that_nodes_send_without_asking(new_cluster, tmp_path):
    """With the least --memory that docs/limits.md allows for this load."""
    limit, workers = 128 * MEGABYTE, 8
    cluster = new_cluster(3, ["--memory", limit, "--threads", workers])
    for node in cluster.nodes:
        assert node.ask("DEBUG", "WORKERS", workers) == b"OK"
    run_bench(cluster, tmp_path, "--clients", 64, "--size", 500_000, "--ratio", "1:0", "--requests", 800)
    for node in cluster.nodes:
        assert 0.9 * limit <= node.resident_bytes(peak=True) <= 1.1 * limit


@pytest.mark.parametrize("eviction", ["s3fifo", "none"])
def test_clients_that_stall_within_a_request_hold_nobody_up(new_cluster, eviction):
    node = new_cluster(1, [*OPTIONS, "--eviction", eviction])[0]
    fill_up(node)
    before = node.ask("DBSIZE")
    half = encode("SET", "stalled", b"x" * 900_000)[:450_000]
    with watched([node]) as peaks, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.raw(limit=60)) for _ in range(60)]
        in_parallel(len(clients), lambda i: clients[i].send(half))
        with node.raw(limit=60) as raw:
            assert raw.command("PING") == b"PONG"
            assert raw.command("CONFIG", "SET", "log-level", "info") == b"OK"
            assert raw.command("DEL", *numbered("old:", 21_000)[::10]) > 0
            assert raw.command("ECHO", b"x" * 3000) == b"x" * 3000
            assert eviction == "none" or raw.command("SET", "whole", b"x" * 100_000) == b"OK"
        wait_until(lambda: node.client().info("memory")["memory_waiters"] == 0, 30)
        assert node.resident_bytes() <= 1.10 * MEMORY
    assert peaks[0] <= 1.10
    assert node.ask("DBSIZE") > 0.6 * before
    wait_until(lambda: node.client().info("memory")["memory_reserved"] == 0)


@pytest.mark.parametrize("size, readers, nodes", [(3 * MEGABYTE, 24, 1), (400_000, 60, 1), (400_000, 60, 2)],
                         ids=["large", "medium", "forwarded"])
def test_replies_wait_for_each_other_if_nothing_can_be_evicted(new_cluster, size, readers, nodes):
    """The clients ask for more than their sockets hold, and read nothing."""
    cluster = new_cluster(nodes, [*OPTIONS, "--eviction", "none"])
    table = cluster.primaries()
    key = key_for(lambda slot: table[slot] is cluster[nodes - 1])
    assert cluster[0].ask("SET", key, b"x" * size) == b"OK"
    fill_up(cluster[0])
    depth = 6 * MEGABYTE // size
    expected = depth * len(b"$%d\r\n\r\n" % size + b"x" * size)
    with watched(cluster.nodes) as peaks, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster[0].raw(limit=60)) for _ in range(readers)]
        for raw in clients:
            raw.send(encode("GET", key) * depth)
        wait_until(lambda: "other replies wait for that memory" in cluster[0].log() or max(peaks) > 1.10, 30)
        assert cluster[0].ask("PING") == b"PONG"
        for raw in clients:
            raw.socket.close()
        with cluster[0].raw(limit=60) as raw:
            raw.send(encode("GET", key) * depth)
            assert receive(raw, expected) == expected
    assert max(peaks) <= 1.10
