#!/usr/bin/python3
"""What the strict order in a pipeline costs, beside the ranked one.

One client of three nodes with two copies sends a whole pipeline. Shown is the
time until the last reply. Each key has a slot of its own, except for the queue.
"""

import contextlib
import functools
import select
import time
from collections.abc import Callable

import harness
import servers
from report import Report
from servers import torc_cluster

VALUE = "v" * 64
SCRIPT = "return redis.call('INCR', KEYS[1])"
END = b"the end of the pipeline"
SILENCE_SECONDS = 60

# What is sent for each number, and for how many numbers.
PIPELINES: dict[str, tuple[Callable[[int], list[servers.Words]], int]] = {
    "10 000 `SET`s": (lambda n: [("SET", f"key:{n}", VALUE)], 10_000),
    "1 000 times `HSET job`, `LPUSH queue`": (
        lambda n: [("HSET", f"job:{n}", "data", VALUE), ("LPUSH", "queue", n)], 1000),
    "1 000 scripts on one key each": (lambda n: [("EVAL", SCRIPT, 1, f"count:{n}")], 1000),
}


def milliseconds(raw: torc_cluster.Raw, requests: bytes) -> float:
    """Reads while it sends, and parses nothing, so that the client's time counts for little."""
    unsent, replies = memoryview(requests), bytearray()
    began = time.monotonic()
    while not replies.endswith(END + b"\r\n"):
        readable, writable, _ = select.select([raw.socket], [raw.socket] if unsent else [], [],
                                              SILENCE_SECONDS)
        if writable:
            unsent = unsent[raw.socket.send(unsent):]
        data = raw.socket.recv(1 << 20) if readable else b""
        if not data and not writable:
            raise servers.Failed("the node does not answer")
        replies += data
    took = time.monotonic() - began
    for line in replies.splitlines():
        if line.startswith(b"-"):
            raise servers.Failed(f"a command was answered with {line.decode()}")
    return 1000 * took


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    cluster = stack.enter_context(torc_cluster.Cluster(3, servers.cluster_options()))
    connections = {order: stack.enter_context(cluster[0].raw()) for order in ("ranked", "strict")}
    connections["strict"].command("CLIENT", "PIPELINE-ORDER", "STRICT")
    report.table("time of a pipeline", connections)
    for label, (make, count) in PIPELINES.items():
        commands = [words for number in range(count // 20 if options.quick else count)
                    for words in make(number)]
        requests = b"".join(torc_cluster.encode(*words) for words in [*commands, ("ECHO", END)])
        milliseconds(connections["ranked"], requests)  # creates the keys, and compiles the script
        runs = {order: functools.partial(milliseconds, raw, requests) for order, raw in connections.items()}
        report.ratios(label, harness.take_turns(options.rounds, runs), "ms")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(11, 5)
    benchmark.run(measure)
