#!/usr/bin/python3
"""Where transactions over slots stop scaling, and what the cures gain.

Such transactions wait for each other if they write the same key, or if they
share a connection. The round trip between nodes then sets their rate.

Torc has three nodes with two copies, each in a network namespace, so this needs
root. Packets between nodes are delayed, and those of the clients are not. Each
transaction is a MULTI that writes two keys, and 32 are under way at a time.
"""

import contextlib
import functools

import harness
import servers
from report import Report
from servers import netns

NODES = 3
UNDER_WAY = 32
COLUMN = "Torc"


def multi(*texts: str) -> list[str]:
    return ["MULTI", *texts, "EXEC"]


TWO_SLOTS = multi("SET a:__key__ __value__", "INCR b:__same__")
LOADS = {  # the commands, and the connections
    "32 connections, no key in common": (TWO_SLOTS, UNDER_WAY),
    "one hot key in all transactions": (multi("SET a:__key__ __value__", "INCR hot"), UNDER_WAY),
    "one hot key, written after `EXEC`": ([*TWO_SLOTS, "INCR hot"], UNDER_WAY),
    "one hot key, all keys with its hash tag": (
        multi("SET {hot}:__key__ __value__", "INCR {hot}"), UNDER_WAY),
    "one connection": (TWO_SLOTS, 1),
    "one connection, a hash tag for each transaction": (
        multi("SET a:{__key__} __value__", "INCR b:{__same__}"), 1),
    "a pool of 8 connections": (TWO_SLOTS, 8),
}


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def rate(texts: list[str], connections: int) -> float:
        figures = target.bench(*servers.commands(*texts), "--clients", connections,
                               "--pipeline", UNDER_WAY // connections, "--seconds", options.seconds)
        return float(figures["operations_per_second"])

    network = stack.enter_context(netns.Network(NODES + 1))
    network.among(range(NODES), delay_ms=options.round_trip_ms / 2)
    cluster = netns.NetCluster(network, servers.cluster_options())
    cluster.count = NODES
    target = servers.cluster_target(stack.enter_context(cluster))
    target.namespace = network.namespaces[-1]
    runs = {label: functools.partial(rate, *LOADS[label]) for label in filter(report.wants, LOADS)}
    report.table(f"transactions a second, round trip of {options.round_trip_ms} ms", [COLUMN])
    for label, rates in harness.take_turns(options.rounds, runs).items():
        report.medians(label, {COLUMN: rates})


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(7, 3)
    benchmark.seconds(2, 1.5)
    benchmark.size("round-trip-ms", "between two nodes", 1, 1, 1)
    benchmark.only()
    benchmark.run(measure)
