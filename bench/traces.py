#!/usr/bin/python3
"""Miss ratios on traces of real caches, beside another server with equal memory.

torc-bench replays a trace: GET, and SET after a miss. A size is a share of the
trace's distinct objects, which all have one size. Each server gets what so many
take in Torc, above what it takes when empty. Lower is better.

With --corpus the values are real ones, and Torc also runs with --compress auto.

The second table checks torc-ring curve: what it predicts for half and for twice
the --memory, beside the hit ratio of a node that has it. There the size is that
of the smallest of the three nodes. `--only curve` leaves the first table out.
"""

import argparse
import contextlib
import functools
import json
import pathlib
import subprocess
import time

import corpora
import harness
import servers
from report import Report
from servers import Target, Words, torc_cluster

TORC_POLICIES = ("s3fifo", "hit-density", "lru", "lfu", "random")
RELEASE_POLICIES = ("allkeys-lru", "allkeys-lfu")
VALUE_MAX = 65536
FLIGHT_SHARE = 64  # of the objects that fit, at most one is in flight: order is what matters
FLIGHT_MAX = 64
SETTLE_SECONDS = 0.5  # after which a server knows what it takes when empty
OVERHEAD_SECONDS = 2.5  # Torc's overhead follows a change once all samples of a second agree
CURVE_COLUMNS = ("`--memory`, MiB", "half: predicted", "half: real", "twice: predicted", "twice: real")


def used_bytes(server: Target) -> int:
    """What counts towards maxmemory. Torc shows apart what the process takes besides its data."""
    info = server.info()
    return int(info["used_memory"]) + (int(info["used_memory_overhead"]) if "torc_version" in info else 0)


def replay(server: Target, path: pathlib.Path, values: Words, objects: int) -> float:
    flight = max(1, min(FLIGHT_MAX, objects // FLIGHT_SHARE))
    clients = min(4, flight)
    return 1 - float(server.bench("--trace", path, *values, "--clients", clients,
                                  "--pipeline", flight // clients)["hit_ratio"])


class Trace:
    def __init__(self, path: pathlib.Path, options: harness.Options) -> None:
        self.path = path
        # Only torc-bench reads the file, so that what is counted is what is replayed.
        with servers.start_torc() as server:
            replay(server, path, ["--size", 1], FLIGHT_MAX * FLIGHT_SHARE)
            self.objects = int(server.command("DBSIZE"))
        smallest = max(1, int(self.objects * min(options.sizes) / 100))
        size = 64
        while size < VALUE_MAX and size * smallest < options.megabytes << 20:
            size *= 2
        # The header and the key are to end in the same class of the allocator as the value.
        size -= 48 if size > 64 else 0
        self.values: Words = ["--size", size]
        if options.corpus:
            self.values = ["--values", corpora.path(options.corpus)]
        with servers.start_torc() as server:
            time.sleep(SETTLE_SECONDS)
            empty = used_bytes(server)
            replay(server, path, self.values, self.objects)
            time.sleep(OVERHEAD_SECONDS)
            self.object_bytes = (used_bytes(server) - empty) / self.objects

    def miss_ratio(self, server: servers.Server, percent: float) -> float:
        objects = int(self.objects * percent / 100)
        with server:
            time.sleep(SETTLE_SECONDS)
            limit = used_bytes(server) + int(objects * self.object_bytes)
            server.command("CONFIG", "SET", "maxmemory", limit)
            return replay(server, self.path, self.values, objects)

    def hit_ratios(self, percent: float, policy: str) -> dict[str, float]:
        """The figures of CURVE_COLUMNS. There is no prediction if the node has not seen enough."""
        objects = int(self.objects * percent / 100)
        with servers.start_torc() as server:
            time.sleep(SETTLE_SECONDS)
            memory = 2 * (used_bytes(server) + int(objects * self.object_bytes))
        figures: dict[str, float] = {CURVE_COLUMNS[0]: memory >> 20}
        with servers.start_torc("--eviction", policy, "--memory", memory) as server:
            replay(server, self.path, self.values, objects)
            predicted = curve_of(server)
        for name, other in (("half", memory // 2), ("twice", memory * 2)):
            with servers.start_torc("--eviction", policy, "--memory", other) as server:
                figures[f"{name}: real"] = 1 - replay(server, self.path, self.values, objects)
            if other in predicted:
                figures[f"{name}: predicted"] = predicted[other]
        return figures


def curve_of(server: servers.Server) -> dict[int, float]:
    said = subprocess.check_output([torc_cluster.BUILD / "client" / "torc-ring", "-s",
                                    f"{servers.LOOPBACK}:{server.port}", "curve", "--json"])
    return {point["memory"]: float(point["hit_ratio"])
            for point in json.loads(said)["points"] if point["fits"]}


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    starts = {f"{name} `{policy}`": functools.partial(servers.start_release, program, "--maxmemory-policy",
                                                      policy)
              for name, program in options.releases.items() for policy in RELEASE_POLICIES}
    starts |= {f"Torc `{policy}`": functools.partial(servers.start_torc, "--eviction", policy)
               for policy in options.policies}
    if options.corpus:
        starts["Torc `--compress auto`"] = functools.partial(servers.start_torc, "--compress", "auto")
    trace_of = functools.cache(lambda path: Trace(path.resolve(), options))
    rows = [(f"{path.name.split('.')[0]}, {percent:g} %", path, percent)
            for path in options.traces for percent in options.sizes]
    report.table("miss ratio", starts)
    for label, path, percent in rows:
        if report.wants(label):
            trace = trace_of(path)
            report.row(label, {name: trace.miss_ratio(start(), percent) for name, start in starts.items()})
    report.table("hit ratio", CURVE_COLUMNS)
    for label, path, percent in rows:
        if report.wants(f"curve of {label}"):
            report.row(f"curve of {label}", trace_of(path).hit_ratios(percent, options.policies[0]))


def share(word: str) -> float:
    if not 0 < float(word) <= 100:
        raise argparse.ArgumentTypeError(f"'{word}' is not a share from 0 to 100 %")
    return float(word)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.add_argument("traces", nargs="*", type=pathlib.Path, metavar="TRACE",
                           default=[servers.ROOT / "bench" / "traces" / "web12.keys.xz"],
                           help="keys, one a line, plain or compressed (bench/traces/web12.keys.xz)")
    benchmark.size("sizes", "percent of the objects", [1, 5, 10, 30], [1, 10], [30], share, nargs="+")
    benchmark.size("megabytes", "least memory of the smallest size; buffers must be small beside it",
                   8, 8, 32)
    benchmark.add_argument("--policies", nargs="+", choices=TORC_POLICIES, default=TORC_POLICIES[:1],
                           help="of Torc (s3fifo)")
    benchmark.add_argument("--corpus", choices=corpora.MAKERS, help="of the values; see bench/corpora.py")
    benchmark.only()
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
