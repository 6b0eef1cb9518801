#!/usr/bin/python3
"""How long clients that are set up for Sentinel pause when their node fails.

Three nodes, and redis-py, ioredis, Sidekiq and Celery, which write without a pause. Each node has a network
namespace, and the clients a fourth one, so this needs root. A figure is the longest time between two writes.
"""

import contextlib
import select
import subprocess
import sys
import time

import harness
import servers
from report import Report
from servers import netns, torc_cluster

FOLDER = servers.ROOT / "tests" / "clients" / "programs"
PROGRAMS = {"redis-py": [sys.executable, f"{FOLDER}/sentinel_python.py", "redis-py"],
            "ioredis": ["node", f"{FOLDER}/sentinel_ioredis.mjs"],
            "Sidekiq": ["ruby", f"{FOLDER}/sentinel_sidekiq.rb"],
            "Celery": [sys.executable, f"{FOLDER}/sentinel_python.py", "celery"]}
FAULTS = ["killed", "frozen", "cut off", "stopped in order"]
NODES = 3
WATCHED_SECONDS = 4  # at least, after the fault: a slot's failover may come after the client's
LIMIT_SECONDS = 60
REST_SECONDS = 0.01


class Writer:
    """A program that answers each line with the port of the node to which it has written."""

    def __init__(self, process: "subprocess.Popen[bytes]") -> None:
        assert process.stdin is not None and process.stdout is not None
        self.input, self.output = process.stdin, process.stdout
        self.port, self.written, self.longest = 0, 0.0, 0.0
        self.input.write(b"x\n")

    def fileno(self) -> int:
        return self.output.fileno()

    def go_on(self) -> None:
        self.port, now = int(self.output.readline()), time.monotonic()
        self.longest, self.written = max(self.longest, now - self.written), now
        self.input.write(b"x\n")


def write(writers: list[Writer], seconds: float, failed_port: int = 0) -> None:
    """For so long, and until each has written to another node than that."""
    began = time.monotonic()
    while any(each.written < began + seconds or each.port == failed_port for each in writers):
        assert time.monotonic() < began + LIMIT_SECONDS, "a client does not go on"
        for each in select.select(writers, [], [], 1)[0]:
            each.go_on()
        time.sleep(REST_SECONDS)


def pauses(fault: str) -> list[float]:
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(netns.Network(NODES + 1))
        cluster = netns.NetCluster(network, ["--threads", 1, "--sentinel-port", torc_cluster.SENTINEL_PORT])
        cluster.count = NODES
        stack.enter_context(cluster)
        sentinels = [f"{node.host}:{node.sentinel_port}" for node in cluster.nodes]
        writers = []
        for words in PROGRAMS.values():
            process = stack.enter_context(subprocess.Popen(
                ["ip", "netns", "exec", network.namespaces[NODES].name, *words, *sentinels],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
            stack.callback(process.kill)
            writers.append(Writer(process))
        write(writers, 0)
        write(writers, 1)
        assert len({each.port for each in writers}) == 1, "the clients use different nodes"
        node = next(node for node in cluster.nodes if node.port == writers[0].port)
        stack.callback(lambda: node.alive() and node.kill())
        for each in writers:
            each.longest = 0
        node.expected_to_end = True
        {"killed": node.kill_process, "frozen": node.pause, "cut off": lambda: network.isolate(node.index),
         "stopped in order": node.process.terminate}[fault]()
        write(writers, WATCHED_SECONDS, node.port)
    return [each.longest for each in writers]


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    report.table("their node is", PROGRAMS)
    for fault in filter(report.wants, FAULTS):
        longest = [max(seen) for seen in zip(*(pauses(fault) for _ in range(options.rounds)))]
        report.row(fault, dict(zip(PROGRAMS, longest)), "s")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("rounds", "of which the longest is shown", 3, 1, 1)
    benchmark.only()
    benchmark.run(measure)
