#!/usr/bin/python3
"""What the order on a connection costs: ./dev bench pipelines.

One client of a cluster of three nodes with two copies sends a whole pipeline, and reads its replies. The
figure is the time from the first byte to the last; beside it stands the CPU time of all nodes. Each key has
a slot of its own, except for the one queue.

Medians are shown. With --baseline, a cluster of another build takes turns with this one. The strict order
takes much longer, and is measured once.
"""

import argparse
import contextlib
import functools
import pathlib
import select
import sys
import textwrap
import time
from collections.abc import Callable

import rows
import servers
from rows import Row
from servers import torc_cluster

ARGUMENTS = ["--threads", 1, "--copies", 2]
VALUE = "v" * 64
SCRIPT = "return redis.call('INCR', KEYS[1])"
END = b"the end of the pipeline"
SILENCE_SECONDS = 60

Commands = list[tuple[object, ...]]
Connection = tuple[torc_cluster.Cluster, torc_cluster.Raw]

# What is sent for each number, and for how many numbers.
PIPELINES: dict[str, tuple[Callable[[int], Commands], int]] = {
    "SET": (lambda n: [("SET", f"key:{n}", VALUE)], 10_000),
    "HSET, LPUSH": (lambda n: [("HSET", f"job:{n}", "data", VALUE), ("LPUSH", "queue", n)], 1000),
    "LPUSH, LTRIM": (lambda n: [("LPUSH", f"list:{n}", VALUE), ("LTRIM", f"list:{n}", 0, 9)], 1000),
    "EVAL": (lambda n: [("EVAL", SCRIPT, 1, f"count:{n}")], 1000),
}


def cpu_ns(cluster: torc_cluster.Cluster) -> int:
    return sum(servers.cpu_ns(node.process) for node in cluster.nodes)


def run(cluster: torc_cluster.Cluster, raw: torc_cluster.Raw, requests: bytes) -> dict[str, float]:
    """Reads while it sends, and parses nothing, so that the client's time counts for little."""
    unsent, replies = memoryview(requests), bytearray()
    before, began = cpu_ns(cluster), time.monotonic()
    while not replies.endswith(END + b"\r\n"):
        readable, writable, _ = select.select([raw.socket], [raw.socket] if unsent else [], [],
                                              SILENCE_SECONDS)
        if writable:
            unsent = unsent[raw.socket.send(unsent):]
        data = raw.socket.recv(1 << 20) if readable else b""
        if not data and not writable:
            raise servers.Failed("the node does not answer")
        replies += data
    took, used = time.monotonic() - began, cpu_ns(cluster) - before
    for line in replies.splitlines():
        if line.startswith(b"-"):
            raise servers.Failed(f"a command was answered with {line.decode()}")
    return {"ms": 1e3 * took, "cpu_ms": used / 1e6}


def measure(connections: dict[str, Connection], name: str, options: argparse.Namespace) -> Row:
    make, count = PIPELINES[name]
    count //= 20 if options.quick else 1
    commands = [words for number in range(count) for words in make(number)] + [("ECHO", END)]
    requests = b"".join(torc_cluster.encode(*words) for words in commands)
    runs = {kind: functools.partial(run, *connection, requests) for kind, connection in connections.items()}
    strict = runs.pop("strict")
    rows.medians(1, runs)  # creates the keys, and compiles the script
    seen = rows.medians(options.rounds, runs) | {"strict": strict()}
    ranked = seen["ranked"]["ms"]
    table = [["", "ms", "of ranked", "CPU ms"]] + [
        [kind, f"{figures['ms']:.1f}", f"{figures['ms'] / ranked:.2f}", f"{figures['cpu_ms']:.1f}"]
        for kind, figures in seen.items()]
    row = Row(name, f"{count} times {name}", ranked, unit=" ms", form=".1f", table=table, figures=seen)
    rows.print_group(row.what, [row])
    return row


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench pipelines", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--baseline", metavar="PROGRAM", help="another torc-node, to compare with")
    rows.add_run_options(parser, 21)
    options = parser.parse_args()
    options.rounds = options.rounds or (1 if options.quick else 21)
    return options


def main() -> int:
    options = parse()
    print(textwrap.fill(f"{servers.machine()}; medians of {options.rounds} rounds", rows.WIDTH))
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(torc_cluster.Cluster(3, ARGUMENTS))
        connections = {kind: (cluster, stack.enter_context(cluster[0].raw()))
                       for kind in ("ranked", "strict")}
        connections["strict"][1].command("CLIENT", "PIPELINE-ORDER", "STRICT")
        if options.baseline:
            program = pathlib.Path(options.baseline).resolve()
            baseline = stack.enter_context(torc_cluster.Cluster(3, ARGUMENTS, program=program))
            connections["baseline"] = baseline, stack.enter_context(baseline[0].raw())
        shown = [measure(connections, name, options) for name in PIPELINES]
    rows.finish(options, servers.machine(), shown)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (servers.Failed, OSError) as error:
        sys.exit(f"pipelines.py: {error}")
