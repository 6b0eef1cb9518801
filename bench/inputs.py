#!/usr/bin/python3
"""Commands that combine 100 members with a large value of another slot.

Torc has three nodes with two copies and one worker each. The CPU is that of all
nodes, as a multiple of the same command with 400 members in place of the large
value. The column "one slot" has all keys in one slot, and so shows what the
command itself costs.

For the last table, the nodes are full of strings. Eight clients then repeat
SINTERCARD, and nobody writes.
"""

import contextlib
import functools
import itertools

import harness
import servers
from report import Report
from servers import Target, torc_cluster

FEW, SOME = 100, 400
READERS = 8
EVICTED = "keys that eight readers evict"
COMMANDS = {
    "SINTERCARD": "SINTERCARD 2 {few} {set}",
    "SDIFF": "SDIFF {few} {set}",
    "SINTERSTORE": "SINTERSTORE {result} {set} {few}",
    "ZINTERSTORE": "ZINTERSTORE {result} 2 {zset} {few}",
    "ZRANGESTORE": "ZRANGESTORE {result} {zset} 0 99",
    "GEOSEARCHSTORE": "GEOSEARCHSTORE {result} {zset} FROMLONLAT 10 10 BYBOX 1100 1100 m",
}


def add_members(target: Target, key: str, count: int, is_sorted: bool = False) -> None:
    """Only the first hundred members of a sorted set lie near 10 degrees east and north."""
    def member(number: int) -> tuple[object, ...]:
        east = 10 + number % 10 / 2000 if number < FEW else 20 + number % 1000 / 100
        north = 10 + number // 10 / 2000 if number < FEW else 20 + number // 1000 / 100
        return (east, north, f"user:{number}") if is_sorted else (f"user:{number}",)

    for first in range(0, count, 10_000):
        members = map(member, range(first, min(count, first + 10_000)))
        target.command("GEOADD" if is_sorted else "SADD", key, *itertools.chain(*members))


def make_keys(target: Target, tags: dict[str, str], count: int) -> dict[str, str]:
    keys = {name: f"{{{tag}}}{name}:{count}" for name, tag in tags.items()}
    add_members(target, keys["few"], FEW)
    add_members(target, keys["set"], count)
    add_members(target, keys["zset"], count, is_sorted=True)
    return keys


def tags_at_each_node(cluster: torc_cluster.Cluster) -> dict[str, str]:
    primaries = cluster.primaries()
    few, large, result = (torc_cluster.key_for(lambda slot, node=node: primaries[slot] is node)
                          for node in cluster.nodes)
    return {"few": few, "set": large, "zset": large, "result": result}


def measure_cpu(options: harness.Options, report: Report) -> None:
    def cpu_us(text: str) -> float:
        figures = target.bench(*servers.commands(text), "--clients", 1, "--seconds", options.seconds)
        return float(figures["cpu_us"])

    with torc_cluster.Cluster(3, servers.cluster_options()) as cluster:
        target = servers.cluster_target(cluster)
        tags = tags_at_each_node(cluster)
        one_tag = dict.fromkeys(tags, "one")
        columns = {f"{SOME} members": make_keys(target, tags, SOME),
                   f"{options.members} members": make_keys(target, tags, options.members),
                   f"{options.members}, one slot": make_keys(target, one_tag, options.members)}
        report.table(f"CPU of {FEW} members with", columns)
        for name in filter(report.wants, COMMANDS):
            runs = {column: functools.partial(cpu_us, COMMANDS[name].format(**keys))
                    for column, keys in columns.items()}
            report.ratios(f"`{name}`", harness.take_turns(options.rounds, runs), "µs")


def evicted_keys(cluster: torc_cluster.Cluster) -> list[int]:
    return [int(torc_cluster.parse_info(node.ask("INFO", "stats"))["evicted_keys"]) for node in cluster.nodes]


def measure_eviction(options: harness.Options, report: Report) -> None:
    arguments = [*servers.cluster_options(), "--memory", options.megabytes << 20]
    with torc_cluster.Cluster(3, arguments) as cluster:
        target = servers.cluster_target(cluster)
        tags = tags_at_each_node(cluster)
        keys = {name: f"{{{tags[name]}}}{name}" for name in ("few", "set")}
        add_members(target, keys["few"], FEW)
        add_members(target, keys["set"], options.members)
        text = COMMANDS["SINTERCARD"].format(**keys)
        for turn in itertools.count():
            for key in keys.values():
                target.command("TOUCH", key)  # or the strings would evict it
            if min(evicted_keys(cluster)) > 0:
                break
            target.repeat("SET __key__ __value__", 5000, "--size", 1000, "--key-prefix", f"{turn}:")
        target.bench("--ratio", "0:1", "--seconds", options.rest)  # the nodes learn their overhead
        before = target.command("DBSIZE")
        target.bench(*servers.commands(text), "--clients", READERS, "--seconds", 5 * options.seconds)
        if target.command(*text.split()) != FEW:
            raise servers.Failed("the sets were evicted")
        report.table("a full cache", ["Torc"])
        report.row(EVICTED, {"Torc": 100 * (1 - target.command("DBSIZE") / before)}, "%")


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    if any(map(report.wants, COMMANDS)):
        measure_cpu(options, report)
    if report.wants(EVICTED):
        measure_eviction(options, report)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(5, 3)
    benchmark.seconds(1, 0.5)
    benchmark.size("members", "of the large value", 400_000, 400_000, 5000)
    benchmark.size("megabytes", "--memory of each full node", 256, 256, 48)
    benchmark.size("rest", "seconds between filling the nodes and reading", 10, 10, 0.05, harness.seconds)
    benchmark.only()
    benchmark.run(measure)
