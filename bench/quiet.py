#!/usr/bin/python3
"""What three nodes cost when they have little to do, beside one other server.

The first table has the CPU of one node, as the mean of the three. They have two
copies, one worker each, and 30 000 keys. The cluster gets 10 GETs a second, at
each node in turn. So does the other server, at the same time. The limit of
memory is 512 MB.

In the second table each node has 16 workers, of which one is in use. Eight clients
send transactions over the same four keys. The table counts the unused workers
that another thread wakes meanwhile, at the node that wakes most.
"""

import contextlib
import itertools
import re
import time
from collections.abc import Callable

import harness
import servers
from report import Report
from servers import Target, torc_cluster

NODES, QUIET_KEYS, GETS_PER_SECOND, MEMORY = 3, 30_000, 10, "512mb"
DAY_MS, EXPIRIES_PER_SECOND = 86_400_000, 50
SETTLE_SECONDS = 3  # after a load, until the servers have done the work that it leaves
BATCH, VALUE = 500, "v" * servers.VALUE_SIZE
# Whether there is a limit, and the TTL of a key by its number.
QUIET: dict[str, tuple[bool, Callable[[int], int] | None]] = {
    "no limit, no TTL": (False, None),
    "a limit": (True, None),
    "and TTLs of a day": (True, lambda _: DAY_MS),
    "and 50 expiries a second": (True, lambda number: (number + 1) * 1000 // EXPIRIES_PER_SECOND),
}
WAKES_LABEL, WORKERS = "a contended transaction", 16


def start_all(options: harness.Options, stack: contextlib.ExitStack, has_limit: bool) -> dict[str, Target]:
    limit = ["--maxmemory", MEMORY, "--maxmemory-policy", "allkeys-lru"] if has_limit else []
    targets: dict[str, Target] = {
        name: stack.enter_context(servers.start_release(program, *limit, cores=servers.ALL_CORES))
        for name, program in options.releases.items()}
    cluster = torc_cluster.Cluster(NODES, [*servers.cluster_options(),
                                           *(["--memory", MEMORY] if has_limit else [])])
    return targets | {"Torc": servers.cluster_target(stack.enter_context(cluster))}


def connect_all(stack: contextlib.ExitStack, target: Target) -> list[torc_cluster.Raw]:
    return [stack.enter_context(Target([], [address]).connect()) for address in target.addresses]


def write_keys(target: Target, count: int, ttl_ms: Callable[[int], int] | None) -> None:
    with target.connect() as raw:
        for first in range(0, count, BATCH):
            lines = [f"SET key:{number} {VALUE}{f' PX {ttl_ms(number)}' if ttl_ms else ''}\r\n"
                     for number in range(first, min(first + BATCH, count))]
            raw.send("".join(lines).encode())
            replies = {raw.reply() for _ in lines}
            assert replies == {b"OK"}, f"SET was answered with {replies}"


def measure_quiet(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    """All rows run at one time: together they take a few hundredths of a core."""
    keys = options.keys
    rows = {label: start_all(options, stack, QUIET[label][0]) for label in filter(report.wants, QUIET)}
    cells = {(label, name): target for label, targets in rows.items() for name, target in targets.items()}
    for (label, _), target in cells.items():
        write_keys(target, keys, QUIET[label][1])
    clients = [itertools.cycle(connect_all(stack, target)) for target in cells.values()]

    def read_for(seconds: float) -> None:
        began = time.monotonic()
        for turn in range(max(1, round(seconds * GETS_PER_SECOND))):
            for client in clients:
                next(client).command("GET", f"key:{keys - 1 - turn % keys}")
            time.sleep(max(0, began + (turn + 1) / GETS_PER_SECOND - time.monotonic()))

    read_for(0 if options.quick else SETTLE_SECONDS)
    seen: dict[tuple[str, str], list[float]] = {cell: [] for cell in cells}
    for _ in range(options.rounds):
        began, before = time.monotonic(), {cell: target.cpu_ns() for cell, target in cells.items()}
        read_for(options.seconds)
        for cell, target in cells.items():
            cpu_ms = (target.cpu_ns() - before[cell]) / 1e6 / len(target.processes)
            seen[cell].append(cpu_ms / (time.monotonic() - began))
    for label, targets in rows.items():
        report.table("CPU of a quiet node", targets)
        report.ratios(label, {name: seen[label, name] for name in targets}, "ms a second")


def measure_wakes(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    cluster = stack.enter_context(torc_cluster.Cluster(NODES, ["--threads", WORKERS, "--copies", 2]))
    for node in cluster.nodes:
        node.ask("DEBUG", "WORKERS", 1, 1)
    target = servers.cluster_target(cluster)
    watchers = connect_all(stack, target)
    transaction = servers.commands("MULTI", *(f"INCR hot:{n}" for n in range(4)), "EXEC")

    def wakes() -> list[list[int]]:
        """Of each node's unused workers."""
        texts = (watcher.command("DEBUG", "WORKERS").decode() for watcher in watchers)
        return [list(map(int, re.findall(r"\bwakes=(\d+)", text)))[1:] for text in texts]

    seen = []
    with target.under_load(*transaction, "--clients", 8):
        time.sleep(0 if options.quick else SETTLE_SECONDS)  # until the clients have moved
        for _ in range(options.rounds):
            before = wakes()
            time.sleep(options.seconds / 5)
            seen.append(max(sum(new > old for old, new in zip(*node)) for node in zip(before, wakes())))
    report.table("workers of a node", ["unused", "woken"])
    report.medians(WAKES_LABEL, {"unused": [WORKERS - 1], "woken": seen})


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    for labels, table in ((list(QUIET), measure_quiet), ([WAKES_LABEL], measure_wakes)):
        if any(map(report.wants, labels)):
            with contextlib.ExitStack() as stack:
                table(options, report, stack)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(3, 3)
    benchmark.seconds(10, 4)
    benchmark.keys(QUIET_KEYS, QUIET_KEYS)
    benchmark.only()
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
