#!/usr/bin/python3
"""The resident memory that a key takes, beside other servers.

It is the growth from the empty server until some seconds after the load, when
the servers have compacted their tables. Keys have 13 bytes.

At any single size, the allocators' size classes favour one server or another.
So strings are measured over a range of sizes, with and without a TTL. The last
table has the mean of their ratios, and both ends.

A container is written by one command. An id has 19 digits, and a time 13. A
counter is below 100 000.
"""

import contextlib
import dataclasses
import random
import statistics
import time
import uuid
from collections.abc import Callable, Iterable, Mapping

import harness
import servers
from report import Report

SIZES = [10, 30, 50, 64, 80, 100, 130, 200, 300, 500, 1000, 2000]
SET = "SET __key__ __value__"
START_SECONDS = 1  # after which an empty server has its size
REST_SECONDS = 8

Rows = dict[str, dict[str, float]]  # by label and server


@dataclasses.dataclass
class Kind:
    """Keys that one command writes."""

    command: str
    divisor: int = 1  # of --keys, so that large keys take no more than some 50 MB together


def container(name: str, members: Iterable[object], divisor: int = 1) -> Kind:
    return Kind(" ".join([name, "__key__", *map(str, members)]), divisor)


def containers() -> dict[str, Kind]:
    draw = random.Random(1)
    ids = [draw.randrange(10**18, 2**63) for _ in range(800)]
    times = [draw.randrange(17 * 10**11, 18 * 10**11) for _ in range(100)]
    counters = [draw.randrange(100_000) for _ in range(20)]
    uuids = [uuid.UUID(int=draw.getrandbits(128)) for _ in range(20)]
    return {
        "a list of 200 ids": container("RPUSH", ids[:200], 5),
        "a list of 800 ids": container("RPUSH", ids, 20),
        "a list of 1000 integers below 100": container("RPUSH", (n % 100 for n in range(1000)), 10),
        "a list of 10 texts of 100 bytes": container("RPUSH", 10 * [100 * "x"], 2),
        "a list of 100 texts of 100 bytes": container("RPUSH", 100 * [100 * "x"], 20),
        "a hash of 5 short fields": container("HSET", (f"field:{n} value:{n}" for n in range(5))),
        "a hash of 20 counters": container("HSET", (f"field:{n} {counters[n]}" for n in range(20))),
        "a hash of 100 ids and times": container("HSET", (f"{a} {b}" for a, b in zip(ids, times)), 5),
        "a set of 20 integers": container("SADD", counters),
        "a set of 20 UUIDs": container("SADD", uuids, 2),
        "a sorted set of 50 ids by time": container("ZADD", (f"{a} {b}" for a, b in zip(times, ids[:50])), 2),
        "a sorted set of 500 names": container("ZADD", (f"{n} player:{n}" for n in range(500)), 100),
    }


def bytes_per_key(options: harness.Options, kinds: Mapping[str, Kind], size: int) -> Rows:
    """Each kind gets its own servers. All run at one time, so that they can rest together."""
    with contextlib.ExitStack() as stack:
        started = {label: servers.start_each(stack, options.releases) for label in kinds}
        time.sleep(0 if options.quick else START_SECONDS)
        empty = {}
        for label, targets in started.items():
            keys = max(1, options.keys // kinds[label].divisor)
            for name, target in targets.items():
                empty[label, name] = target.resident_bytes()
                target.repeat(kinds[label].command, keys, "--key-prefix", "key:", "--size", size)
        time.sleep(0 if options.quick else REST_SECONDS)
        rows = {label: {name: (target.resident_bytes() - empty[label, name]) / target.command("DBSIZE")
                        for name, target in targets.items()}
                for label, targets in started.items()}
    return rows


def report_kinds(options: harness.Options, report: Report, kinds: Mapping[str, Kind],
                 size: int = servers.VALUE_SIZE) -> Rows:
    wanted = {label: kinds[label] for label in filter(report.wants, kinds)}
    rows = bytes_per_key(options, wanted, size) if wanted else {}
    for label, row in rows.items():
        report.row(label, {name: round(figure) for name, figure in row.items()})
    return rows


def report_range(report: Report, strings: Rows) -> None:
    names = report.columns
    ratios = {name: [row[name] / row[names[0]] for row in strings.values()] for name in names}
    report.table("memory of a string, over all sizes", names)
    summaries: dict[str, Callable[[list[float]], float]] = {
        "mean": statistics.mean, "lowest": min, "highest": max}
    for label, summary in summaries.items():
        report.ratios(label, {name: [summary(ratios[name])] for name in names}, "")


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    report.table("resident bytes per key, one copy", [*options.releases, "Torc"])
    strings: Rows = {}
    for size in options.sizes:
        label = f"a value of {size} bytes"
        kinds = {label: Kind(SET), f"{label}, with a TTL": Kind(f"{SET} EX 100000")}
        strings |= report_kinds(options, report, kinds, size)
    report_kinds(options, report, {"a counter": Kind("INCR __key__"), **containers()})
    if strings:
        report_range(report, strings)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.keys(100_000, 100_000)
    benchmark.size("sizes", "bytes of the values", SIZES, [10, 64, 500], [10, 500], nargs="+")
    benchmark.only()
    benchmark.peers()
    benchmark.run(measure)
