#!/usr/bin/python3
"""How long a lone client waits for each reply, beside other servers.

Torc has three nodes, and the client uses the client port of each in turn. The
others are one primary with a replica. They answer a write before the replica
has it, and Torc does not. So each write has a second row, in which the others
get it together with WAIT 1. A round's figure is the mean: the median would hide
the requests that take a second hop.

With --round-trip-ms, the client and each server have a network namespace, and
every packet between them is delayed. That needs root.

Without it, a second table has the time of a whole pipeline in each of Torc's two
orders. Each key has a slot of its own, except for the queue.
"""

import contextlib
import dataclasses
import functools
import hashlib
import statistics
import time

import harness
import servers
import survey_load
from report import Report
from servers import Target, netns, torc_cluster

NODES = 3
KEYS = 10_000
WAITING = ", against `WAIT 1`"
ADD_JOB = """local id = redis.call('INCR', KEYS[1])
redis.call('HSET', KEYS[2], 'id', id, 'data', ARGV[1])
redis.call('LPUSH', KEYS[3], id)
redis.call('XADD', KEYS[4], 'MAXLEN', '~', 1000, '*', 'added', id)"""
READ_ALL = """local size = 0
for _, key in ipairs(KEYS) do
    size = size + #redis.call('GET', key)
end
return size"""


def evalsha(script: str, keys: str) -> str:
    return f"EVALSHA {hashlib.sha1(script.encode()).hexdigest()} {len(keys.split())} {keys}"


LOADS = {  # whether it writes, and the commands
    "`PING`": (False, ["PING"]),
    "`GET`": (False, ["GET __key__"]),
    "`MGET` of 20 keys": (False, ["MGET" + 20 * " __key__"]),
    "`SET`": (True, ["SET __key__ __value__"]),
    "`MULTI` that writes 3 keys": (True, ["MULTI", *3 * ["SET __key__ __value__"], "EXEC"]),
    "script that adds a job: 4 keys": (True, [evalsha(ADD_JOB, "id job:__key__ wait events") + " __value__"]),
    "script that reads 50 keys": (False, [evalsha(READ_ALL, 50 * " __key__")]),
}

PIPELINES = {  # what is sent for each number, written as in survey_rows.py, and for how many numbers
    "10 000 `SET`s": ("SET page:# <64>", 10_000),
    "1 000 times `HSET job`, `LPUSH queue`": ("HSET job:# data <64>; LPUSH queue #", 1000),
    "1 000 scripts on one key each": ("EVAL <short> 1 count:#", 1000),
}


def new_network(stack: contextlib.ExitStack, options: harness.Options) -> netns.Network | None:
    """Its last namespace is the client's."""
    if options.round_trip_ms is None:
        return None
    network = stack.enter_context(netns.Network(NODES + 1))
    network.everywhere(delay_ms=options.round_trip_ms / 2)
    return network


def start_replicated(stack: contextlib.ExitStack, program: str, network: netns.Network | None) -> Target:
    def start(place: int, *words: object) -> servers.Server:
        if network is None:
            return stack.enter_context(servers.start_release(program, *words, cores=servers.ALL_CORES))
        return stack.enter_context(servers.start_release(
            program, *words, "--protected-mode", "no", cores=servers.ALL_CORES, host=network.address(place),
            namespace=network.namespaces[place]))

    primary = start(0)
    servers.wait_replicates(start(1, "--replicaof", *primary.addresses[0]))
    return Target(primary.processes, primary.addresses)


def start_nodes(stack: contextlib.ExitStack, copies: int, replica_reads: str,
                network: netns.Network | None) -> Target:
    words = [*servers.cluster_options(copies), "--replica-reads", replica_reads]
    cluster = netns.NetCluster(network, words) if network else torc_cluster.Cluster(NODES, words)
    cluster.count = NODES
    return servers.cluster_target(stack.enter_context(cluster))


def mean_us(target: Target, texts: list[str], options: harness.Options) -> float:
    return statistics.mean(
        dataclasses.replace(target, addresses=[address]).bench(
            *servers.commands(*texts), "--clients", 1, "--keys", options.keys,
            "--seconds", options.seconds / len(target.addresses))["latency"]["all"]["mean_us"]
        for address in target.addresses)


def pipeline_ms(connection: survey_load.Connection, requests: bytes) -> float:
    began = time.monotonic()
    connection.ask(requests)
    return 1000 * (time.monotonic() - began)


def measure_orders(options: harness.Options, report: Report, stack: contextlib.ExitStack,
                   nodes: Target) -> None:
    connections = {order: survey_load.Connection(survey_load.Endpoint(nodes.addresses))
                   for order in ("ranked", "strict")}
    for order, connection in connections.items():
        stack.callback(connection.close)
        connection.ask(torc_cluster.encode("CLIENT", "PIPELINE-ORDER", order))
    report.table("time of a pipeline", connections)
    for label in filter(report.wants, PIPELINES):
        text, count = PIPELINES[label]
        requests = survey_load.numbered(survey_load.encode(text, survey_load.RESP),
                                        range(count // 20 if options.quick else count))
        connections["ranked"].ask(requests)  # creates the keys, and compiles the script
        runs = {order: functools.partial(pipeline_ms, connection, requests)
                for order, connection in connections.items()}
        report.ratios(label, harness.take_turns(options.rounds, runs), "ms")


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    network = new_network(stack, options)
    targets = {name: start_replicated(stack, program, network) for name, program in options.releases.items()}
    targets["Torc"] = start_nodes(stack, 2, "no", network)
    targets["with reads at replicas"] = start_nodes(stack, 2, "yes", network)
    targets["and three copies"] = start_nodes(stack, 3, "yes", network)
    for target in targets.values():
        target.namespace = network.namespaces[-1] if network else None
        target.fill(options.keys)
        target.read_everywhere(options.quick)
        for script in (ADD_JOB, READ_ALL):
            target.command("SCRIPT", "LOAD", script)
    where = f"round trip of {options.round_trip_ms:g} ms" if network else "loopback"
    report.table(f"latency of one client, {where}", targets)
    for label in filter(report.wants, LOADS):
        writes, texts = LOADS[label]
        runs = {name: functools.partial(mean_us, target, texts, options) for name, target in targets.items()}
        if writes:
            runs |= {name + WAITING: functools.partial(mean_us, targets[name], [*texts, "WAIT 1 0"], options)
                     for name in options.releases}
        seen = harness.take_turns(options.rounds, runs)
        report.ratios(label, {name: seen[name] for name in targets}, "µs")
        if writes:
            waited = {name: seen.get(name + WAITING, seen[name]) for name in targets}
            report.ratios(label + WAITING, waited, "µs")
    if network is None:
        measure_orders(options, report, stack, targets["Torc"])


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(15, 5)
    benchmark.seconds(0.6, 0.24)
    benchmark.keys(KEYS, KEYS)
    benchmark.only()
    benchmark.peers()
    benchmark.add_argument("--round-trip-ms", metavar="MS", type=harness.count,
                           help="between any two of them (none: loopback)")
    benchmark.run(measure)
