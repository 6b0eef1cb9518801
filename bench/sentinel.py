#!/usr/bin/python3
"""How long clients that are set up for Sentinel pause when their node fails.

Three nodes, and redis-py, ioredis, Sidekiq and Celery, which write without a pause. Each node has a network
namespace, and the clients a fourth one, so this needs root. A figure is the longest time between two writes.
"""

import contextlib
import subprocess
import time

import harness
from report import Report
from servers import counters, netns, torc_cluster

CLIENTS = ["redis-py", "ioredis", "Sidekiq", "Celery"]
FAULTS = ["killed", "frozen", "cut off", "stopped in order"]
NODES = 3
WATCHED_SECONDS = 4  # at least, after the fault: a slot's failover may come after the client's
LIMIT_SECONDS = 60


def wait_counted(running: list[counters.Counter], seconds: float) -> None:
    """For so long, and until each client has written once more."""
    moment = time.monotonic() + seconds
    torc_cluster.wait_until(lambda: all(each.has_counted_since(moment) for each in running), LIMIT_SECONDS,
                            "each client goes on")


def pauses(fault: str) -> list[float]:
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(netns.Network(NODES + 1))
        cluster = netns.NetCluster(network, ["--threads", 1, "--sentinel-port", torc_cluster.SENTINEL_PORT])
        cluster.count = NODES
        stack.enter_context(cluster)
        inside = ["ip", "netns", "exec", network.namespaces[NODES].name]
        sentinels = [f"{node.host}:{node.sentinel_port}" for node in cluster.nodes]
        running = [stack.enter_context(counters.counting(
            [*inside, *counters.PROGRAMS[name]], name, ["sentinel", "timeouts", *sentinels], cluster))
            for name in CLIENTS]
        wait_counted(running, 1)
        master = subprocess.check_output([*inside, "redis-cli", "-u", f"redis://{sentinels[0]}",
                                          "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"])
        node = next(node for node in cluster.nodes if node.port == int(master.split()[1]))
        stack.callback(lambda: node.alive() and node.kill())
        for each in running:
            each.longest_stall = 0
        node.expected_to_end = True
        {"killed": node.kill_process, "frozen": node.pause, "cut off": lambda: network.isolate(node.index),
         "stopped in order": node.process.terminate}[fault]()
        wait_counted(running, WATCHED_SECONDS)
    return [each.longest_stall for each in running]


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    report.table("their node is", CLIENTS)
    for fault in filter(report.wants, FAULTS):
        longest = [max(seen) for seen in zip(*(pauses(fault) for _ in range(options.rounds)))]
        report.row(fault, dict(zip(CLIENTS, longest)), "s")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("rounds", "of which the longest is shown", 3, 1, 1)
    benchmark.only()
    benchmark.run(measure)
