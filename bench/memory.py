#!/usr/bin/python3
"""The resident memory that a key takes, beside other servers.

It is the growth from the empty server until some seconds after the load, when
the servers have compacted their tables. Keys have 13 bytes.

At any single size, the allocators' size classes favour one server or another.
So strings are measured over a range of sizes, with and without a TTL. The last
table has the mean of their ratios, and both ends.
"""

import contextlib
import statistics
import time
from collections.abc import Callable, Mapping

import harness
import servers
from report import Report

SIZES = [10, 30, 50, 64, 80, 100, 130, 200, 300, 500, 1000, 2000]
SET = "SET __key__ __value__"
OTHER_KINDS = {
    "a counter": "INCR __key__",
    "a hash of 5 short fields": "HSET __key__" + "".join(f" field:{n} value:{n}" for n in range(5)),
}
START_SECONDS = 1  # after which an empty server has its size
REST_SECONDS = 8

Rows = dict[str, dict[str, float]]  # by label and server


def bytes_per_key(options: harness.Options, commands: Mapping[str, str], size: int) -> Rows:
    """Each command gets its own servers. All run at one time, so that they can rest together."""
    with contextlib.ExitStack() as stack:
        kinds = {label: servers.start_each(stack, options.releases) for label in commands}
        time.sleep(0 if options.quick else START_SECONDS)
        empty = {}
        for label, targets in kinds.items():
            for name, target in targets.items():
                empty[label, name] = target.resident_bytes()
                target.repeat(commands[label], options.keys, "--key-prefix", "key:", "--size", size)
        time.sleep(0 if options.quick else REST_SECONDS)
        rows = {label: {name: (target.resident_bytes() - empty[label, name]) / target.command("DBSIZE")
                        for name, target in targets.items()}
                for label, targets in kinds.items()}
    return rows


def report_kinds(options: harness.Options, report: Report, commands: Mapping[str, str],
                 size: int = servers.VALUE_SIZE) -> Rows:
    wanted = {label: commands[label] for label in filter(report.wants, commands)}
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
        commands = {label: SET, f"{label}, with a TTL": f"{SET} EX 100000"}
        strings |= report_kinds(options, report, commands, size)
    report_kinds(options, report, OTHER_KINDS)
    if strings:
        report_range(report, strings)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.keys(100_000, 100_000)
    benchmark.size("sizes", "bytes of the values", SIZES, [10, 64, 500], [10, 500], nargs="+")
    benchmark.only()
    benchmark.peers()
    benchmark.run(measure)
