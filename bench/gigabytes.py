#!/usr/bin/python3
"""Nodes of gigabytes through a restart, a join and a start from files.

Three nodes have two copies, a log on disk, compression and a search index.
Their strings would not fit into --memory uncompressed. Clients send one SET to
nine GETs at a fixed rate, through the first node. No key may be lost, and the
index must find the same keys after each step.

It needs four times --megabytes of memory, and ten times as much disk.
"""

import contextlib
import random
import struct
import tempfile
import time
from collections.abc import Callable

import harness
import servers
from migration import QUANTILES
from report import Report
from servers import Target, torc_cluster

SIZE = 1000
BATCH = 500
STRINGS_PER_HASH = 20
SECONDS, PEAK = "seconds", "peak, % of `--memory`"
LATENCIES = {f"{head}, ms": name for head, name in QUANTILES.items()}


def make_values(stack: contextlib.ExitStack) -> str:
    """A file for --values. They compress to about half, and are too many for a dictionary to learn."""
    file = stack.enter_context(tempfile.NamedTemporaryFile(prefix="torc-bench."))
    draw = random.Random(1)
    file.writelines(struct.pack("<I", SIZE) + draw.randbytes(SIZE // 2).hex().encode() for _ in range(20_000))
    file.flush()
    return file.name


def fill(cluster: torc_cluster.Cluster, keys: int, values: str) -> None:
    with servers.cluster_target(cluster).connect() as raw:
        raw.command("FT.CREATE", "items", "PREFIX", 1, "item:", "SCHEMA", "shop", "TAG", "price", "NUMERIC")
        for first in range(0, keys // STRINGS_PER_HASH, BATCH):
            raw.send(b"".join(torc_cluster.encode("HSET", f"item:{each}", "shop", each % 100, "price", each)
                              for each in range(first, first + BATCH)))
            if any(raw.reply() != 2 for _ in range(BATCH)):
                raise servers.Failed("a hash was not written")
    servers.cluster_target(cluster, direct=True).bench(
        "--keys", keys, "--values", values, "--load", "--seconds", 0, "--clients", 4)


def contents(target: Target) -> tuple[int, int]:
    return target.command("DBSIZE"), target.command("FT.SEARCH", "items", "@shop:{7}", "LIMIT", 0, 0)[0]


def wait_whole(cluster: torc_cluster.Cluster) -> None:
    wanted = {"cluster_state": "ok", "cluster_nodes_syncing": "0", "cluster_ring_changing": "0",
              "cluster_size": str(len(cluster.nodes))}
    torc_cluster.wait_until(
        lambda: all(wanted.items() <= torc_cluster.parse_info(node.ask("CLUSTER", "INFO")).items()
                    for node in cluster.nodes), servers.LIMIT_SECONDS, "every slot has its copies")


def restart(nodes: list[torc_cluster.Node]) -> None:
    for node in nodes:  # so that none outlives another
        node.process.kill()
    for node in nodes:
        node.kill_process()
    for node in nodes:
        node.start().wait_answers(servers.LIMIT_SECONDS)


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    limit = options.megabytes << 20
    keys = limit * 3 // 2 // SIZE
    cluster = stack.enter_context(torc_cluster.Cluster(3, [
        *servers.cluster_options(), "--memory", limit, "--compress", "auto",
        "--persist", "everysec"], room=4))
    stack.callback(lambda: [node.kill() for node in cluster.running()])
    values = make_values(stack)
    fill(cluster, keys, values)
    first = Target([], [(cluster[0].host, cluster[0].port)])
    expected = contents(first)
    torc_cluster.wait_until(
        lambda: all(b"aof_rewrite_in_progress:0" in node.ask("INFO") for node in cluster.nodes),
        servers.LIMIT_SECONDS, "the checkpoints have ended")

    def step(label: str, action: Callable[[], object], has_clients: bool = True) -> None:
        with contextlib.ExitStack() as clients:
            load = clients.enter_context(first.under_load(
                "--keys", keys, "--values", values, "--clients", 200, "--rate", options.rate,
                may_fail=True)) if has_clients else None
            began = time.monotonic()
            action()
            wait_whole(cluster)
            cells = {SECONDS: time.monotonic() - began}
        if load and load["operations"] == 0:
            raise servers.Failed(f"{label}: no request was answered; errors: {load['errors']}")
        if (found := contents(first)) != expected:
            raise servers.Failed(f"after {label}, keys and hits are {found}, not {expected}")
        cells[PEAK] = 100 * max(node.resident_bytes(peak=True) for node in cluster.nodes) / limit
        report.row(label, cells | {head: max(kind[name] for kind in load["latency"].values()) / 1000
                                   for head, name in LATENCIES.items() if load})

    report.table(f"{expected[0]} keys, {options.rate} requests a second", [SECONDS, PEAK, *LATENCIES])
    step("no change", lambda: time.sleep(options.seconds))
    step("a node restarts", lambda: restart(cluster.nodes[2:]))
    first.command("SAVE")
    step("all start from their files", lambda: restart(cluster.nodes), has_clients=False)
    step("a fourth node joins", cluster.add)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("megabytes", "of each node", 3072, 512, 128)
    benchmark.size("rate", "requests a second", 5000, 5000, 500)
    benchmark.seconds(5, 2)
    benchmark.run(measure)
