#!/usr/bin/python3
"""The CPU that a whole cluster takes for an operation, beside other clusters.

Torc has three nodes with two copies. The others have three primaries with a
replica each, and answer writes before the replicas have them. All processes
have one thread, and share the cores with torc-bench: 32 clients, keys of 10
bytes, values of 64. At the direct port, clients send each key to its owner, as
they do in the other clusters. At the client port, each client knows one node.

The second table has transactions over slots that contend for their keys. The
other clusters refuse them, so those rows compare with one server and its
replica. They have 64 clients.

The last table has the share of reads that a replica answers with replica-reads.
Each node has one client, and 50 000 keys are chosen by Zipf's law with 0.99. A
node is the replica of a third of the keys, so a third is the most.
"""

import contextlib
import functools

import harness
import servers
from report import Report
from servers import Target, torc_cluster

PRIMARIES = 3
LOADS = {  # SET:GET, and the pipeline
    "one `SET` to nine `GET`s, no pipeline": ("1:9", 1),
    "one `SET` to nine `GET`s, pipeline 16": ("1:9", 16),
    "one `SET` to nine `GET`s, pipeline 64": ("1:9", 64),
    "only `GET`, pipeline 16": ("0:1", 16),
    "only `SET`, pipeline 16": ("1:0", 16),
}
CLIENTS = 64
TRANSACTIONS = {  # the commands, and at most so many keys
    "`MULTI` over four of 100 hot keys": (
        ["MULTI", *2 * ["SET __key__ __value__", "GET __key__"], "EXEC"], 100),
    "`MULTI` over a random key and one hot key": (
        ["MULTI", "SET __key__ __value__", "INCR hot", "EXEC"], 100_000),
}
WRITES_BESIDE_READS: dict[str, servers.Words] = {
    "beside 10 % `SET`": [],
    "beside 10 % `SET EX`": ["--ttl", 3600],
}
ZIPF_KEYS = 50_000


def start_cluster(stack: contextlib.ExitStack, program: str, *arguments: object) -> Target:
    nodes = [stack.enter_context(servers.start_release(program, "--cluster-enabled", "yes", *arguments,
                                                       cores=servers.ALL_CORES))
             for _ in range(2 * PRIMARIES)]
    primaries = nodes[:PRIMARIES]
    servers.form_cluster(primaries, nodes[PRIMARIES:])
    return Target([node.process for node in nodes], [node.addresses[0] for node in primaries],
                  ["--mode", "direct"])


def start_nodes(stack: contextlib.ExitStack, *arguments: object) -> Target:
    return servers.cluster_target(stack.enter_context(
        torc_cluster.Cluster(PRIMARIES, [*servers.cluster_options(), *arguments])))


def measure_commands(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def cpu_us(target: Target, ratio: str, pipeline: int) -> float:
        return float(target.bench("--keys", options.keys, "--seconds", options.seconds, "--ratio", ratio,
                                  "--pipeline", pipeline)["cpu_us"])

    targets = {f"{name} Cluster": start_cluster(stack, program) for name, program in options.releases.items()}
    cluster = stack.enter_context(torc_cluster.Cluster(PRIMARIES, servers.cluster_options()))
    targets["Torc, direct port"] = servers.cluster_target(cluster, direct=True)
    for target in targets.values():
        target.fill(options.keys)
    targets["Torc, client port"] = servers.cluster_target(cluster)
    targets["the same, reads at replicas"] = reading = start_nodes(stack, "--replica-reads", "yes")
    reading.fill(options.keys)
    reading.read_everywhere(options.quick)
    report.table("CPU of all processes per operation", targets)
    for label in filter(report.wants, LOADS):
        runs = {name: functools.partial(cpu_us, target, *LOADS[label]) for name, target in targets.items()}
        report.ratios(label, harness.take_turns(options.rounds, runs), "µs")


def measure_transactions(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def cpu_us(target: Target, texts: list[str], keys: int) -> float:
        return float(target.bench(*servers.commands(*texts), "--clients", CLIENTS, "--pipeline", 1,
                                  "--keys", min(keys, options.keys), "--seconds", options.seconds)["cpu_us"])

    targets = {name: servers.start_replicated(stack, program) for name, program in options.releases.items()}
    targets["Torc, client port"] = start_nodes(stack)
    for target in targets.values():
        target.fill(min(options.keys, max(keys for _, keys in TRANSACTIONS.values())))
    report.table("CPU per transaction, beside one server with a replica", targets)
    for label in filter(report.wants, TRANSACTIONS):
        runs = {name: functools.partial(cpu_us, target, *TRANSACTIONS[label])
                for name, target in targets.items()}
        report.ratios(label, harness.take_turns(options.rounds, runs), "µs")


def measure_replica_reads(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def replica_reads() -> int:
        return sum(int(Target([], [address]).info("torc")["replica_reads"]) for address in target.addresses)

    def percentage(words: servers.Words) -> float:
        before = replica_reads()
        figures = target.bench(*words, "--keys", keys, "--dist", "zipf:0.99", "--ratio", "1:9",
                               "--clients", PRIMARIES, "--seconds", options.seconds)
        return float(100 * (replica_reads() - before) / (figures["hits"] + figures["misses"]))

    keys = min(options.keys, ZIPF_KEYS)
    target = start_nodes(stack, "--replica-reads", "yes")
    target.fill(keys)
    target.read_everywhere(options.quick)
    report.table("reads that a replica answers", ["Torc"])
    for label in filter(report.wants, WRITES_BESIDE_READS):
        runs = {"Torc": functools.partial(percentage, WRITES_BESIDE_READS[label])}
        report.medians(label, harness.take_turns(options.rounds, runs), "%")


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    for labels, table in ((list(LOADS), measure_commands), (list(TRANSACTIONS), measure_transactions),
                          (list(WRITES_BESIDE_READS), measure_replica_reads)):
        if any(map(report.wants, labels)):
            with contextlib.ExitStack() as stack:
                table(options, report, stack)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(21, 7)
    benchmark.seconds(0.5, 0.3)
    benchmark.keys()
    benchmark.only()
    benchmark.peers()
    benchmark.run(measure)
