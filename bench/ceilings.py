#!/usr/bin/python3
"""Where transactions over slots stop scaling, and what the cures gain.

Such transactions wait for each other if they write the same key, or if they
share a connection. The round trip between nodes then sets their rate.

Torc has three nodes with two copies. Each transaction is a MULTI that writes two
keys. For the first two tables each node has a network namespace, so this needs
root. Packets between nodes are delayed, and those of the clients are not. In the
first table 32 transactions are under way at a time. The second has the time until
ten transactions are answered, at a round trip so long that the CPU does not count.

The other tables are on loopback. The last one has one client of a single node under
callgrind: in a cluster, the count varies too much.
"""

import contextlib
import functools
import re
import statistics
import time

import harness
import queues
import servers
from report import Report
from servers import Target, netns, torc_cluster

NODES = 3
UNDER_WAY = 32


def multi(*texts: str) -> list[str]:
    return ["MULTI", *texts, "EXEC"]


TWO_SLOTS = multi("SET a:__key__ __value__", "INCR b:__same__")
HOT_KEY = multi("SET a:__key__ __value__", "INCR hot")
LOADS = {  # the commands, and the connections
    "32 connections, no key in common": (TWO_SLOTS, UNDER_WAY),
    "one hot key in all transactions": (HOT_KEY, UNDER_WAY),
    "one hot key, written after `EXEC`": ([*TWO_SLOTS, "INCR hot"], UNDER_WAY),
    "one hot key, all keys with its hash tag": (
        multi("SET {hot}:__key__ __value__", "INCR {hot}"), UNDER_WAY),
    "one connection": (TWO_SLOTS, 1),
    "one connection, a command after each transaction": ([*TWO_SLOTS, "GET a:__same__"], 1),
    "one connection, a hash tag for each transaction": (
        multi("SET a:{__key__} __value__", "INCR b:{__same__}"), 1),
    "a pool of 8 connections": (TWO_SLOTS, 8),
}

BURST, LONG_ROUND_TRIP_MS = 10, 20
BURSTS = {  # the connections, and the second key
    "ten on one connection": (1, "b:{}"),
    "ten connections with one hot key": (BURST, "hot"),
}
CROWD_LABEL = "2 000 clients on one hot key"
INSTRUCTIONS_LABEL = "instructions of a `MULTI` without a conflict"


def start_apart(stack: contextlib.ExitStack, round_trip_ms: float) -> Target:
    network = stack.enter_context(netns.Network(NODES + 1))
    network.among(range(NODES), delay_ms=round_trip_ms / 2)
    cluster = netns.NetCluster(network, servers.cluster_options())
    cluster.count = NODES
    target = servers.cluster_target(stack.enter_context(cluster))
    target.namespace = network.namespaces[-1]
    return target


def measure_rates(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def rate(texts: list[str], connections: int) -> float:
        figures = target.bench(*servers.commands(*texts), "--clients", connections,
                               "--pipeline", UNDER_WAY // connections, "--seconds", options.seconds)
        return float(figures["operations_per_second"])

    target = start_apart(stack, options.round_trip_ms)
    report.table(f"transactions a second, round trip of {options.round_trip_ms} ms", ["Torc"])
    for label in filter(report.wants, LOADS):
        runs = {"Torc": functools.partial(rate, *LOADS[label])}
        report.medians(label, harness.take_turns(options.rounds, runs))


def transaction(number: int, second_key: str) -> bytes:
    texts = multi(f"SET a:{number} {'v' * servers.VALUE_SIZE}", "INCR " + second_key.format(number))
    return b"".join(torc_cluster.encode(*text.split()) for text in texts)


def exchange(connections: list[torc_cluster.Raw], transactions: list[bytes]) -> None:
    """Each connection sends its share of the transactions at once. Returns when all are answered."""
    each = len(transactions) // len(connections)
    for index, raw in enumerate(connections):
        raw.send(b"".join(transactions[index * each:(index + 1) * each]))
    for raw in connections:
        for reply in [raw.reply() for _ in range(len(TWO_SLOTS) * each)]:
            if isinstance(reply, Exception):
                raise servers.Failed(f"a transaction was answered with {reply}")


def burst_seconds(connections: list[torc_cluster.Raw], second_key: str, first: int) -> float:
    transactions = [transaction(number, second_key) for number in range(first, first + BURST)]
    began = time.monotonic()
    exchange(connections, transactions)
    return time.monotonic() - began


def measure_bursts(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def round_trips(count: int, second_key: str) -> float:
        """The mean of all nodes. A node takes a whole pipeline only once it knows the client's replies."""
        seconds = []
        for address in target.addresses:
            node = Target([], [address], namespace=target.namespace)
            with contextlib.ExitStack() as opened:
                connections = [opened.enter_context(node.connect()) for _ in range(count)]
                burst_seconds(connections, second_key, 0)
                seconds.append(burst_seconds(connections, second_key, next(numbers)))
        return 1000 * statistics.mean(seconds) / LONG_ROUND_TRIP_MS

    numbers = iter(range(BURST, 10**9, BURST))
    target = start_apart(stack, LONG_ROUND_TRIP_MS)
    report.table("round trips of ten transactions", ["Torc"])
    for label in filter(report.wants, BURSTS):
        runs = {"Torc": functools.partial(round_trips, *BURSTS[label])}
        report.medians(label, harness.take_turns(options.rounds, runs))


def measure_crowd(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def rate() -> float:
        figures = target.bench(*servers.commands(*HOT_KEY), "--clients", 50 if options.quick else 2000,
                               "--seconds", 2 * options.seconds)
        return float(figures["operations_per_second"])

    torc_cluster.raise_file_limit()
    cluster = stack.enter_context(torc_cluster.Cluster(NODES, servers.cluster_options()))
    target = servers.cluster_target(cluster)
    report.table("transactions a second, on loopback", ["Torc"])
    report.medians(CROWD_LABEL, harness.take_turns(options.rounds, {"Torc": rate}))


def measure_instructions(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def instructions() -> float:
        """Not by torc-bench, whose INFO would count too."""
        count = 10 if options.quick else 500
        with node.connect() as raw:
            raw.command("TIME")
            for number in range(count):
                exchange([raw], [transaction(number, "b:{}")])
            raw.command("TIME")
        newest = max(node.folder.glob("counts.*"), key=lambda path: int(path.suffix[1:]))
        return int(re.findall(r"^totals: (\d+)", newest.read_text(), re.MULTILINE)[0]) / count

    program = (*queues.callgrind("on_before_sleep"), torc_cluster.NODE)
    node = stack.enter_context(servers.start_torc(*queues.PATIENT, cores=servers.ALL_CORES, program=program))
    torc_cluster.wait_until(lambda: node.command("SET", "ready", 1), 120, "the node serves")
    instructions()  # creates the keys
    report.table("at a single node", ["Torc"])
    report.medians(INSTRUCTIONS_LABEL, harness.take_turns(options.rounds, {"Torc": instructions}))


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    tables = [([*LOADS], measure_rates), ([*BURSTS], measure_bursts), ([CROWD_LABEL], measure_crowd),
              ([INSTRUCTIONS_LABEL], measure_instructions)]
    for labels, measure_table in tables:
        if any(map(report.wants, labels)):
            with contextlib.ExitStack() as stack:
                measure_table(options, report, stack)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(7, 3)
    benchmark.seconds(2, 1.5)
    benchmark.size("round-trip-ms", "between two nodes", 1, 1, 1)
    benchmark.only()
    benchmark.run(measure)
