#!/usr/bin/python3
"""How even one rebalance makes the nodes, with weights and with pins.

Each round has new clusters with two copies. In the first, six nodes have 20
hash tags of equal size. In the second, three nodes have three equally busy key
groups with one primary. The figures are what the nodes themselves count.

Clients write during each rebalance. No write may fail, and a second rebalance
with --pin must move nothing.
"""

import contextlib
import json
import subprocess
from collections.abc import Callable
from typing import Any

import harness
import servers
from report import Report
from servers import torc_cluster

TAGS = 20
GROUPS = 3
COLUMNS = ["before", "`rebalance`", "`rebalance --pin`"]


def ring(cluster: torc_cluster.Cluster, *words: str) -> Any:
    """The first JSON document of torc-ring."""
    program = torc_cluster.BUILD / "client" / "torc-ring"
    done = subprocess.run([program, "-s", f"{cluster[0].host}:{cluster[0].port}", "--json", *words],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=servers.LIMIT_SECONDS, check=False)
    if done.returncode not in (0, int(words[0] == "status")):  # which warns of uneven nodes
        raise servers.Failed(f"torc-ring {' '.join(words)}: {done.stderr.strip()}")
    return json.JSONDecoder().raw_decode(done.stdout)[0]


def rebalances(cluster: torc_cluster.Cluster, by: str, figure: Callable[[], float]) -> dict[str, float]:
    """The weights are put back before the pins, so that both begin with the same ring."""
    before = figure()
    ring(cluster, "rebalance", "--by", by, "--yes", "--watch")
    with_weights = figure()
    for node in ring(cluster, "status")["nodes"]:
        if node["weight"] != 1:
            ring(cluster, "weight", node["id"], "1", "--yes", "--watch")
    ring(cluster, "rebalance", "--by", by, "--pin", "--yes", "--watch")
    with_pins = figure()
    if not ring(cluster, "plan", "rebalance", "--by", by, "--pin")["nothing_to_do"]:
        raise servers.Failed(f"a second rebalance by {by} would move slots")
    return dict(zip(COLUMNS, [before, with_weights, with_pins]))


def writes(options: harness.Options, prefixes: list[str]) -> list[object]:
    """The options of torc-bench for an equal load on the keys of each prefix."""
    mix = [word for prefix in prefixes
           for word in ("--weight", 1, "--command", f"SET {prefix}__key__ __value__")]
    return ["--keys", options.keys, "--size", 1000, "--clients", 8, "--rate", options.rate, *mix]


def equal_tags(options: harness.Options, number: int) -> dict[str, float]:
    tags = [f"{{customer:{number}:{tag}}}" for tag in range(TAGS)]
    with torc_cluster.Cluster(6, servers.cluster_options(), steady=True) as cluster:
        target = servers.cluster_target(cluster)
        for tag in tags:
            target.bench("--key-prefix", f"{tag}key:", "--keys", options.keys, "--size", 1000, "--load",
                         "--seconds", 0, "--clients", 4)

        def sizes() -> list[int] | None:
            """None while a node still has a slot that has moved away."""
            held = [len(cluster.copies(torc_cluster.slot_of(tag))) for tag in tags]
            infos = [torc_cluster.parse_info(node.ask("INFO", "memory")) for node in cluster.nodes]
            return [int(info["used_memory"]) for info in infos] if set(held) == {2} else None

        def fullest() -> float:
            used = torc_cluster.wait_until(sizes, servers.LIMIT_SECONDS, "each tag has two copies")
            return float(max(used) * len(used) / sum(used))

        with target.under_load(*writes(options, tags)):
            return rebalances(cluster, "bytes", fullest)


def count_commands(node: torc_cluster.Node, slots: list[int]) -> int:
    rows = [row for slot in slots for row in node.ask("CLUSTER", "SLOT-STATS", "SLOTSRANGE", slot, slot)]
    return sum(torc_cluster.pairs(metrics)[b"commands"] for _, metrics in rows)


def busy_groups(options: harness.Options, _: int) -> dict[str, float]:
    with torc_cluster.Cluster(GROUPS, servers.cluster_options(), steady=True) as cluster:
        target, primaries = servers.cluster_target(cluster), cluster.primaries()
        names = [name for number in range(100)
                 if primaries[torc_cluster.slot_of(name := f"queue{number}")] is cluster[0]][:GROUPS]
        for name in names:
            target.command("TORC.GROUP", "ADD", name, "PREFIXES", f"{name}:")
        slots = list(map(torc_cluster.slot_of, names))

        def busiest() -> float:
            before = [count_commands(node, slots) for node in cluster.nodes]

            def counts() -> list[int] | None:
                done = [count_commands(node, slots) - had for node, had in zip(cluster.nodes, before)]
                return done if sum(done) >= options.rate * options.seconds else None

            done = torc_cluster.wait_until(counts, servers.LIMIT_SECONDS, "the writes go on")
            return float(max(done) / sum(done))

        with target.under_load(*writes(options, [f"{name}:" for name in names])):
            return rebalances(cluster, "ops", busiest)


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    tables = {f"{TAGS} equal tags, six nodes: the fullest node against the mean": equal_tags,
              "three busy groups, three nodes: the busiest node's share": busy_groups}
    for title, run in tables.items():
        if report.wants(title):
            report.table(title, COLUMNS)
            for number in range(1, options.rounds + 1):
                report.row(f"cluster {number}", run(options, number))


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(5, 2)
    benchmark.seconds(3, 2)
    benchmark.size("keys", "of 1 KB in each tag or group", 5000, 2000, 200)
    benchmark.size("rate", "writes a second", 5000, 5000, 2000)
    benchmark.only()
    benchmark.run(measure)
