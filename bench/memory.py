#!/usr/bin/python3
"""The resident memory that a key takes, beside other servers.

It is the growth from the empty server until some seconds after the load, when
the servers have compacted their tables. Keys have 10 bytes.
"""

import contextlib
import time

import harness
import servers
from report import Report

KINDS = {
    "a value of 64 bytes": "SET __key__ __value__",
    "the same with a TTL": "SET __key__ __value__ EX 100000",
    "a counter": "INCR __key__",
    "a hash of 5 short fields": "HSET __key__" + "".join(f" field:{n} value:{n}" for n in range(5)),
}
START_SECONDS = 1  # after which an empty server has its size
REST_SECONDS = 8


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    """All servers run at one time, so that they can rest together."""
    kinds = {label: servers.start_each(stack, options.releases) for label in filter(report.wants, KINDS)}
    time.sleep(0 if options.quick else START_SECONDS)
    empty = {}
    for label, targets in kinds.items():
        for name, target in targets.items():
            empty[label, name] = target.resident_bytes()
            target.repeat(KINDS[label], options.keys)
    time.sleep(0 if options.quick else REST_SECONDS)
    for label, targets in kinds.items():
        report.table("resident bytes per key, one copy", targets)
        report.row(label, {
            name: round((target.resident_bytes() - empty[label, name]) / target.command("DBSIZE"))
            for name, target in targets.items()})


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.keys()
    benchmark.only()
    benchmark.peers()
    benchmark.run(measure)
