#!/usr/bin/python3
"""The CPU that a GET costs its caller, with libtorc and with hiredis.

The server has core 0, and the client core 1. Blocking calls of several threads
share one handle of libtorc, but have a connection each with hiredis. Pipelines
and callbacks have 64 calls under way. In the row of reads and writes, every
other call is a SET.

Last comes how long torc_get_or_load waits for a cache that does not answer.
"""

import collections
import contextlib
import subprocess

import harness
import servers
from report import Report
from servers import torc_cluster


def measure_silence(report: Report) -> None:
    with torc_cluster.listening_socket() as silent:
        address = f"{servers.LOOPBACK}:{silent.getsockname()[1]}"
        words = [str(torc_cluster.BUILD / "bench" / "client-speed"), address, "silent"]
        first_ms, later_ms = map(float, subprocess.check_output(words).split())
    report.table("a silent cache, with a timeout of 1 s", ["wait"])
    report.row("connecting, and the first load", {"wait": first_ms}, "ms")
    report.row("the next 100 together", {"wait": later_ms}, "ms")


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    server = stack.enter_context(servers.start_release(next(iter(options.releases.values()))))
    words = [*server.runner, torc_cluster.BUILD / "bench" / "client-speed",
             f"{servers.LOOPBACK}:{server.port}", options.seconds]
    seen: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
    for _ in range(options.rounds):
        for line in subprocess.check_output(list(map(str, words)), text=True).splitlines():
            name, threads, _rate, cpu_ns = line.split("; ")
            library, way = name.split(", ", 1)
            seen[way if threads == "1" else f"{way}, {threads} threads"][library].append(float(cpu_ns) / 1000)
    report.table("CPU per call", ["hiredis", "libtorc"])
    for label, rounds in seen.items():
        report.medians(label, rounds, "µs")
    measure_silence(report)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(5, 3)
    benchmark.seconds(1, 0.3)
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
