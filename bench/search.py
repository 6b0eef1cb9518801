#!/usr/bin/python3
"""Search: what an index costs writers, and whether a query slows down as the index grows.

Each hash has a TAG field that it shares with nine others, and a NUMERIC field. The CPU of writes
includes the indexing that follows their replies. For vectors, see ./dev bench vectors.
"""

import contextlib
import functools

import harness
import servers
from report import Report
from servers import Target
from torc_cluster import encode

HITS = 10  # keys with the same tag
PIPELINE = 16
BATCH = 1000
PLAIN, INDEXED = "no index", "an index"

# Each operation is a pipeline of these commands. __key__ is a random number.
WRITES = {
    "`SET` of a key with another prefix": PIPELINE * ["SET other:__key__ __value__"],
    "`HSET` of the number": PIPELINE * ["HSET item:__key__ price __key__"],
    f"`HSET` of the number, and one of {PIPELINE} tags":
        [f"HSET item:__key__ group g{tag} price __key__" for tag in range(PIPELINE)],
}


def padded(number: int, count: int) -> str:
    """As torc-bench writes __key__ with --keys count."""
    return str(number).zfill(len(str(count - 1)))


def first_write(key: int, keys: int) -> bytes:
    group = padded(key % (keys // HITS), keys // HITS)
    return encode("HSET", f"item:{padded(key, keys)}", "group", group, "price", key * 7919 % keys)


def start(stack: contextlib.ExitStack, keys: int, is_indexed: bool) -> Target:
    target = stack.enter_context(servers.start_torc())
    if is_indexed:
        target.command(*"FT.CREATE items PREFIX 1 item: SCHEMA group TAG price NUMERIC".split())
    with target.connect() as raw:
        for first in range(0, keys, BATCH):
            batch = range(first, min(first + BATCH, keys))
            raw.send(b"".join(first_write(key, keys) for key in batch))
            assert all(raw.reply() == 2 for _ in batch), "a hash was refused"
    if is_indexed:
        assert count_hits(target, f"@group:{{{padded(0, keys // HITS)}}}") == HITS, "the keys are not indexed"
    return target


def count_hits(target: Target, query: str) -> int:
    """A search first waits until all writes are indexed."""
    return int(target.command("FT.SEARCH", "items", query, "LIMIT", 0, 0)[0])


def cpu_us(options: harness.Options, target: Target, commands: list[str], keys: int,
           is_indexed: bool) -> float:
    before = target.cpu_ns()
    figures = target.bench(*servers.commands(*commands), "--key-prefix", "", "--keys", keys,
                           "--seconds", options.seconds, "--seed", before)
    if is_indexed:
        count_hits(target, "*")
    return float((target.cpu_ns() - before) / 1e3 / max(1, figures["operations"]) / len(commands))


def measure_queries(options: harness.Options, report: Report, targets: dict[int, Target]) -> None:
    names = {keys: f"{keys:,} keys".replace(",", " ") for keys in targets}
    report.table(f"CPU of a tag query with {HITS} hits", names.values())
    queries = {"with their fields": "FT.SEARCH items @group:{__key__}",
               "`NOCONTENT`": "FT.SEARCH items @group:{__key__} NOCONTENT"}
    for label in filter(report.wants, queries):
        runs = {names[keys]: functools.partial(cpu_us, options, target, [queries[label]], keys // HITS, True)
                for keys, target in targets.items()}
        report.ratios(label, harness.take_turns(options.rounds, runs), "µs")


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    assert options.keys % (10 * HITS) == 0, f"--keys must be a multiple of {10 * HITS}"
    targets = {name: start(stack, options.keys, name == INDEXED) for name in (PLAIN, INDEXED)}
    fewer = options.keys // 10
    measure_queries(options, report, {fewer: start(stack, fewer, True), options.keys: targets[INDEXED]})
    report.table("for each key", targets)
    if report.wants("memory"):
        report.ratios("memory", {name: [int(target.info("memory")["used_memory"]) / options.keys]
                                 for name, target in targets.items()}, "bytes")
    for label in filter(report.wants, WRITES):
        runs = {name: functools.partial(cpu_us, options, target, WRITES[label], options.keys, name == INDEXED)
                for name, target in targets.items()}
        report.ratios(f"CPU of {label}", harness.take_turns(options.rounds, runs), "µs")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.keys()
    benchmark.rounds(7, 3)
    benchmark.seconds(2, 0.5)
    benchmark.only()
    benchmark.run(measure)
