#!/usr/bin/python3
"""Hit ratios with values of mixed sizes, beside another server with equal memory.

torc-bench reads keys by Zipf 0.9, and sets each key that it misses. The second
half of the reads counts. Sizes are log-normal, with a median of 2 KB and at most
4 MB, whatever a key's popularity. The other server's maxmemory is the used_memory
of the full node, since Torc's --memory also covers the process. Higher is better.
"""

import contextlib

import harness
import servers
from report import Report

TORC_POLICIES = ("s3fifo", "hit-density")
RELEASE_POLICIES = ("allkeys-lru", "allkeys-lfu")
SIGMAS = (1.5, 2.3)
ROWS = {"reads": "hit_ratio", "bytes": "byte_hit_ratio"}


def read_and_fill(server: servers.Server, sigma: float, options: harness.Options) -> servers.Figures:
    return server.bench("--keys", options.keys, "--dist", "zipf:0.9", "--ratio", "0:1", "--fill-misses",
                        "--size", f"lognormal:2kb:{sigma}:4mb", "--clients", 1, "--pipeline", 8,
                        "--warmup", options.reads // 2, "--requests", options.reads - options.reads // 2)


def compare(sigma: float, options: harness.Options) -> dict[str, servers.Figures]:
    ours, theirs = {}, {}
    used = 0
    for policy in TORC_POLICIES:
        with servers.start_torc("--memory", options.megabytes << 20, "--eviction", policy) as server:
            ours[f"Torc `{policy}`"] = read_and_fill(server, sigma, options)
            used = max(used, int(server.info()["used_memory"]))
    for name, program in options.releases.items():
        for policy in RELEASE_POLICIES:
            with servers.start_release(program, "--maxmemory", used, "--maxmemory-policy", policy) as server:
                theirs[f"{name} `{policy}`"] = read_and_fill(server, sigma, options)
    return theirs | ours


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    for sigma in SIGMAS:
        if not report.wants(f"sigma {sigma}"):
            continue
        columns = compare(sigma, options)
        report.table("hit ratio", columns)
        for unit, field in ROWS.items():
            report.row(f"sigma {sigma}, {unit}", {name: figures[field] for name, figures in columns.items()})


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("keys", "that are read", 200_000, 200_000, 50_000)
    benchmark.size("reads", "at each server", 200_000, 200_000, 30_000)
    benchmark.size("megabytes", "Torc's --memory", 160, 160, 64)
    benchmark.only()
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
