#!/usr/bin/python3
"""What --compress auto gains and costs, beside another server with the same limit.

The values are real ones: see bench/corpora.py. A corpus repeats under many
keys, and a dictionary holds 64 KiB of it. That is 5 % of the quakes, and less of
the others. Keys have 10 bytes.
"""

import contextlib
import functools
import itertools
import pathlib
import re
import time
from collections.abc import Callable

import corpora
import harness
import servers
from report import Report
from servers import Server, Target, torc_cluster

AUTO, OFF = "Torc `auto`", "Torc `off`"
HELD = ("flights", "strikes", "quakes", "packages")
COSTED = "strikes"  # 400 bytes
EVICTED_SHARE = 4  # a server is full once it has evicted a quarter as many keys as it holds
BATCH_SHARE = 4  # a batch of plain values takes so much of the limit
BATCH_DIGITS = 7
PIPELINED = ("--pipeline", 16)

Start = Callable[[], Server]
batch_numbers = itertools.count()


def starts(options: harness.Options, limit: int) -> dict[str, Start]:
    theirs: dict[str, Start] = {
        name: functools.partial(servers.start_release, program, "--maxmemory", limit,
                                "--maxmemory-policy", "allkeys-lru")
        for name, program in options.releases.items()}
    return theirs | {OFF: functools.partial(servers.start_torc, "--memory", limit),
                     AUTO: functools.partial(servers.start_torc, "--memory", limit, "--compress", "auto")}


def write(target: Target, corpus: pathlib.Path, count: int) -> float:
    """Writes new keys. Returns the µs of CPU for each."""
    prefix = f"{next(batch_numbers) % 4096:03x}" + "0" * (BATCH_DIGITS - len(str(count - 1)))
    before = target.cpu_ns()
    target.bench("--values", corpus, "--key-prefix", prefix, "--keys", count, "--load", "--seconds", 0,
                 "--clients", 4)
    return (target.cpu_ns() - before) / 1e3 / count


def evicted(target: Target) -> int:
    return sum(int(Target([], [address]).info("stats")["evicted_keys"]) for address in target.addresses)


def batch_size(corpus: pathlib.Path, limit: int) -> int:
    return int(limit / BATCH_SHARE / (corpus.stat().st_size / len(corpora.read(corpus))))


def fill(target: Target, corpus: pathlib.Path, limit: int) -> int:
    """Returns how many keys the full server holds."""
    count = batch_size(corpus, limit)
    while evicted(target) * EVICTED_SHARE <= target.command("DBSIZE"):
        write(target, corpus, count)
    return int(target.command("DBSIZE"))


def peak_percent(target: Target, limit: int) -> float:
    texts = (pathlib.Path(f"/proc/{each.pid}/status").read_text() for each in target.processes)
    return max(int(re.findall(r"VmHWM:\s+(\d+) kB", text)[0]) for text in texts) * 1024 * 100 / limit


def measure_keys(options: harness.Options, report: Report, limit: int) -> None:
    report.table(f"keys in {options.megabytes} MiB", starts(options, limit))
    for name in filter(report.wants, options.corpora):
        held = {}
        for column, start in starts(options, limit).items():
            with start() as server:
                held[column] = [fill(server, options.path(name), limit) / 1000]
        report.ratios(name, held, "k")
    label = f"{options.corpora[-1]}, three nodes with two copies"
    if report.wants(label):
        corpus, held = options.path(options.corpora[-1]), {}
        for column, start in starts(options, 3 * limit).items():
            if column in options.releases:
                with start() as server:
                    held[column] = [fill(server, corpus, 3 * limit) / 1000]
        arguments = [*servers.cluster_options(), "--memory", limit, "--compress", "auto"]
        with torc_cluster.Cluster(3, arguments, steady=True) as cluster:
            held[AUTO] = [fill(servers.cluster_target(cluster), corpus, limit) / 1000]
        report.ratios(label, held, "k")


def measure_cpu(options: harness.Options, report: Report, limit: int) -> None:
    """The keys of a GET are so many that they are cold, and so few that every server holds them."""
    report.table("CPU of a full server, pipeline 16", starts(options, limit))
    for name in ["yours"] if options.values else [COSTED, "random"]:
        labels = [f"`{command}`, {name}" for command in ("SET", "GET")[:1 if name == "random" else 2]]
        if not any(map(report.wants, labels)):
            continue
        corpus = options.path(name)
        with contextlib.ExitStack() as stack:
            full = {column: stack.enter_context(start()) for column, start in starts(options, limit).items()}
            for server in full.values():
                fill(server, corpus, limit)
            keys = batch_size(corpus, limit)
            loads = [("--ratio", "1:0", "--keys", 10**9, "--key-prefix", "s"),
                     ("--ratio", "0:1", "--keys", keys, "--key-prefix", "read")]
            for label, load in zip(labels, loads):
                for server in full.values() if label.startswith("`GET") else ():
                    hold_for_reading(server, corpus, keys)
                report.ratios(label, harness.take_turns(options.rounds, {
                    column: functools.partial(cpu_us, server, options, "--values", corpus, *load)
                    for column, server in full.items()}), "µs")


def hold_for_reading(server: Server, corpus: pathlib.Path, keys: int) -> None:
    """A new key is evicted soon unless it is used again."""
    for _ in range(3):
        server.bench("--values", corpus, "--key-prefix", "read", "--keys", keys, "--load", "--requests", keys,
                     "--ratio", "0:1", *PIPELINED)


def cpu_us(server: Server, options: harness.Options, *load: object) -> float:
    return float(server.bench(*load, *PIPELINED, "--seconds", options.seconds,
                              "--seed", next(batch_numbers))["cpu_us"])


def latencies_at_the_switch(options: harness.Options, limit: int) -> tuple[float, float]:
    corpus = options.path(COSTED)
    load = ("--keys", batch_size(corpus, limit), "--key-prefix", "read", "--ratio", "0:1", "--rate", 20000,
            "--seconds", options.seconds)
    with servers.start_torc("--memory", limit) as server:
        hold_for_reading(server, corpus, batch_size(corpus, limit))
        fill(server, corpus, limit)
        before = server.bench(*load)["latency"]["GET"]["p99_us"]
        server.command("CONFIG", "SET", "compress", "auto")
        return before, server.bench(*load)["latency"]["GET"]["p99_us"]


def measure_latency(options: harness.Options, report: Report, limit: int) -> None:
    label, columns = "p99 of `GET`", ("before", "while it compresses")
    if report.wants(label):
        report.table("a full node is switched to auto", columns)
        before, during = zip(*(latencies_at_the_switch(options, limit) for _ in range(options.rounds)))
        report.ratios(label, dict(zip(columns, (before, during))), "µs")


def times_ready(node: torc_cluster.Node) -> int:
    return int(node.log().count("this node has all its copies"))


def measure_faults(options: harness.Options, report: Report, limit: int) -> None:
    columns = ("keys kept", "peak, of the limit")
    report.table("full nodes with auto", columns)
    corpus = options.path(options.corpora[-1])
    arguments = [*servers.cluster_options(), "--memory", limit, "--compress", "auto"]
    rows: list[tuple[str, int, servers.Words]] = [
        ("a node starts from its files", 1, ["--persist", "snapshot"]),
        ("one of three nodes is killed and refilled", 3, []),
        ("all values change their kind", 1, [])]
    for label, count, more in rows:
        if not report.wants(label):
            continue
        with torc_cluster.Cluster(count, [*arguments, *more], steady=False) as cluster:
            target = servers.cluster_target(cluster)
            before = fill(target, corpus, limit)
            if "kind" in label:
                with servers.start_torc(*arguments) as fresh:
                    before = fill(fresh, options.path(COSTED), limit)
                for _ in range(3 * before // batch_size(options.path(COSTED), limit)):
                    write(target, options.path(COSTED), batch_size(options.path(COSTED), limit))
            else:
                restart(cluster, saves=bool(more))
            target = servers.cluster_target(cluster)
            figures = (100 * target.command("DBSIZE") / before, peak_percent(target, limit))
            report.row(label, dict(zip(columns, figures)), "%")


def restart(cluster: torc_cluster.Cluster, saves: bool) -> None:
    node = cluster.nodes[-1]
    if saves:
        servers.cluster_target(cluster).command("SAVE")
    before = times_ready(node)
    node.kill_process()
    node.start()
    torc_cluster.wait_until(lambda: times_ready(node) > before, servers.LIMIT_SECONDS, "the node is back")
    cluster.wait_formed()
    time.sleep(1)  # for the evictions that the new copies cause


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    limit = options.megabytes << 20
    options.corpora = ["yours"] if options.values else HELD
    options.path = (lambda _: options.values.resolve()) if options.values else corpora.path
    for part in (measure_keys, measure_cpu, measure_latency, measure_faults):
        part(options, report, limit)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("megabytes", "the limit of each server", 512, 256, 48)
    benchmark.rounds(5, 3)
    benchmark.seconds(2, 1)
    benchmark.add_argument("--values", type=pathlib.Path, metavar="FILE",
                           help="your own values for all rows, as for torc-bench --values")
    benchmark.only()
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
