#!/usr/bin/python3
"""How much a node holds, beside another server. There are three tables:

  full       the resident size of the whole process, divided by its keys, long
             after eviction has begun. Keys have 13 bytes, and values 100. The
             other server has the same maxmemory, and allkeys-lru
  Twitter    the growth of a server without a limit, for each string with a TTL.
             The sizes are the means of Twitter's cache clusters. Values spread
             around their mean: log-normal, with a sigma of 0.5
  thinned    containers about fill 256 MiB, and nine in ten are deleted. The
             others stay in use while strings fill the server. The figure is
             used_memory, as a share of the limit, or of the resident size where
             that is larger. The other server runs with activedefrag, if it can

All rows take about five minutes.
"""

import contextlib
import functools
import math
import statistics
import time
import types
from collections.abc import Callable, Iterator

import harness
import servers
from report import Report
from servers import Server, thinned_containers

# The mean bytes of a key and of its value, from stat/2020Mar.md of github.com/twitter/cache-trace (CC BY
# 4.0; Yang, Yue and Rashmi, OSDI 2020): every third cluster, in the order of these sums.
TWITTER_SIZES = [(25, 1), (41, 15), (66, 8), (21, 68), (18, 102), (10, 120), (42, 101), (44, 155), (19, 212),
                 (19, 246), (44, 267), (33, 322), (32, 699), (44, 1030), (122, 1745), (67, 2439), (36, 9213),
                 (72, 20134)]
SIGMA = 0.5
TWITTER_BYTES = 40 << 20  # of keys and values in each server
KEY_NUMBER_SIZE = 9  # the digits behind the prefix of a key
FULL_KEY_BYTES = 150  # about what a key of the first table takes
REST_SECONDS = 8  # after which the servers have compacted their tables
MIB = 1 << 20


def limited_servers(options: harness.Options, limit: int) -> Iterator[tuple[str, Server]]:
    """One after the other. Each is stopped when the next is asked for."""
    starts: dict[str, Callable[[], Server]] = {
        name: functools.partial(servers.start_release, program, "--maxmemory", limit,
                                "--maxmemory-policy", "allkeys-lru")
        for name, program in options.releases.items()}
    starts["Torc"] = functools.partial(servers.start_torc, "--memory", limit)
    for name, start in starts.items():
        with start() as server:
            yield name, server


def full_bytes_per_key(server: Server, limit: int) -> float:
    """The median of five looks, since a full node's size goes up and down."""
    def write(share: float, prefix: str) -> None:
        server.repeat("SET __key__ __value__", int(share * limit / FULL_KEY_BYTES), "--key-prefix", prefix,
                      "--size", 100)

    write(1.5, "old:")
    seen = []
    for look in range(5):
        write(0.1, f"{look:03}:")
        seen.append(server.resident_bytes() / server.command("DBSIZE"))
    return statistics.median(seen)


def twitter_bytes_per_key(options: harness.Options, key_size: int, value_size: int) -> dict[str, float]:
    keys = TWITTER_BYTES // (8 if options.quick else 1) // (key_size + value_size + 50)
    median = max(1, round(value_size / math.exp(SIGMA**2 / 2)))
    with contextlib.ExitStack() as stack:
        targets = servers.start_each(stack, options.releases)
        time.sleep(0 if options.quick else 1)
        empty = {name: target.resident_bytes() for name, target in targets.items()}
        for target in targets.values():
            target.bench("--ratio", "1:0", "--keys", 10**KEY_NUMBER_SIZE, "--requests", keys, "--ttl", 100000,
                         "--key-prefix", "k" * (key_size - KEY_NUMBER_SIZE),
                         "--size", f"lognormal:{median}:{SIGMA}", "--clients", 4, "--pipeline", 16)
        time.sleep(0 if options.quick else REST_SECONDS)
        row = {name: (target.resident_bytes() - empty[name]) / target.command("DBSIZE")
               for name, target in targets.items()}
    return row


def thinned_share(server: Server, kind: thinned_containers.Containers, limit: int) -> float | None:
    """None if the server lacks that type."""
    if server.command("COMMAND", "INFO", kind.add.split()[0]) == [None]:
        return None
    with server.connect() as raw:
        raw.attempt("CONFIG", "SET", "activedefrag", "yes")
    node = types.SimpleNamespace(raw=lambda limit: server.connect())
    kept = thinned_containers.write_and_thin(node, kind, limit)
    thinned_containers.write_strings(node, kind, kept, 2 * limit)
    return 100 * int(server.info("memory")["used_memory"]) / max(limit, server.resident_bytes())


def report_full(options: harness.Options, report: Report) -> None:
    report.table("resident bytes for each key of a full server", [*options.releases, "Torc"])
    for megabytes in options.megabytes:
        label = f"full, {megabytes} MiB"
        if report.wants(label):
            report.ratios(label, {name: [full_bytes_per_key(server, megabytes * MIB)]
                                  for name, server in limited_servers(options, megabytes * MIB)}, "B")


def report_twitter(options: harness.Options, report: Report) -> None:
    names = [*options.releases, "Torc"]
    report.table("resident bytes of a string with a TTL", names)
    rows = []
    for key_size, value_size in TWITTER_SIZES[::9 if options.quick else 1]:
        label = f"Twitter: keys of {key_size} bytes, values around {value_size}"
        if report.wants(label):
            rows.append(twitter_bytes_per_key(options, key_size, value_size))
            report.ratios(label, {name: [rows[-1][name]] for name in names}, "B")
    if rows:
        report.ratios("Twitter: mean", {name: [statistics.mean(row[name] / row[names[0]] for row in rows)]
                                        for name in names}, "")


def report_thinned(options: harness.Options, report: Report) -> None:
    limit = 64 * MIB if options.quick else thinned_containers.FULL_SIZE
    report.table("share of the memory that keys get", [*options.releases, "Torc"])
    for name, kind in thinned_containers.KINDS.items():
        label = f"thinned {name}"
        if report.wants(label):
            shares = {column: thinned_share(server, kind, limit)
                      for column, server in limited_servers(options, limit)}
            report.row(label, {column: round(share) for column, share in shares.items() if share}, "%")


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    report_full(options, report)
    report_twitter(options, report)
    report_thinned(options, report)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("megabytes", "of the full servers", [1024, 256], [256], [64], nargs="+")
    benchmark.only()
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
