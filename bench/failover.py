#!/usr/bin/python3
"""How long a cluster takes to form and to fail over, by its size.

The nodes have one worker each and two copies, and are started one after the
other. In each round a random node gets SIGKILL, while clients write 60 of its
keys through the others. A key's failover lasts until the first write after that
is acknowledged. Then the node is started again.

Last comes the CPU that each node of a far larger cluster needs for a ring change.
"""

import contextlib
import itertools
import random
import selectors
import statistics
import subprocess
import time

import harness
import servers
from report import Report
from servers import torc_cluster

KEYS = 60
BEFORE_SECONDS = 0.3  # of writing before the kill
PAUSE_SECONDS = 0.005  # between two writes of a key
LIMIT_SECONDS = 60
POLL_SECONDS = 0.1


class Probe:
    """One key, one connection, one write at a time."""

    def __init__(self, key: str, raw: torc_cluster.Raw) -> None:
        self.raw = raw
        self.request = torc_cluster.encode("SET", key, "x")
        self.due = 0.0
        self.sent: float | None = None  # of the write under way
        self.waited: float | None = None  # from the kill to the first write after it
        self.errors = 0

    def send_if_due(self) -> None:
        if self.sent is None and self.waited is None and self.due <= time.monotonic():
            self.sent = time.monotonic()
            self.raw.send(self.request)

    def receive(self, killed: float | None) -> None:
        if isinstance(self.raw.reply(), Exception):
            self.errors += 1
        elif killed is not None and self.sent is not None and self.sent >= killed:
            self.waited = time.monotonic() - killed
        self.sent = None
        self.due = time.monotonic() + PAUSE_SECONDS


def write_and_kill(probes: list[Probe], victim: torc_cluster.Node) -> None:
    killed, began = None, time.monotonic()
    with selectors.DefaultSelector() as selector:
        for probe in probes:
            selector.register(probe.raw.socket, selectors.EVENT_READ, probe)
        while any(probe.waited is None for probe in probes):
            if killed is None and time.monotonic() - began >= BEFORE_SECONDS:
                victim.kill()
                killed = time.monotonic()
            if time.monotonic() - began > LIMIT_SECONDS:
                raise servers.Failed(f"some keys take no writes after {LIMIT_SECONDS} s")
            for probe in probes:
                probe.send_if_due()
            for key, _ in selector.select(PAUSE_SECONDS):
                key.data.receive(killed)


def wait_formed(cluster: torc_cluster.Cluster, after_epoch: int = 0) -> int:
    """Returns the epoch. It asks one node until that is content, to leave the cores to the cluster."""
    def is_content() -> bool:
        time.sleep(POLL_SECONDS)
        info = cluster.info(cluster[0])
        return (int(info["cluster_current_epoch"]) > after_epoch
                and int(info["cluster_known_nodes"]) == len(cluster.nodes)
                and info["cluster_ring_changing"] == info["cluster_nodes_syncing"] == "0"
                and info["cluster_nodes_down"] == "0")

    torc_cluster.wait_until(lambda: is_content() and cluster.formed(), servers.LIMIT_SECONDS,
                            "the cluster has formed")
    return int(cluster.info(cluster[0])["cluster_current_epoch"])


def fail_over(cluster: torc_cluster.Cluster) -> list[Probe]:
    epoch = wait_formed(cluster)
    victim = random.choice(cluster.nodes)
    primaries = cluster.primaries()
    keys = (key for key in map("failover:{}".format, itertools.count())
            if primaries[torc_cluster.slot_of(key)] is victim)
    survivors = itertools.cycle(node for node in cluster.nodes if node is not victim)
    with contextlib.ExitStack() as stack:
        probes = [Probe(next(keys), stack.enter_context(next(survivors).raw())) for _ in range(KEYS)]
        write_and_kill(probes, victim)
    victim.start().wait_answers()
    wait_formed(cluster, epoch)
    return probes


def kill_all(cluster: torc_cluster.Cluster) -> None:
    """Many nodes that leave in order would take long."""
    for node in cluster.running():
        node.pause()
    for node in cluster.running():
        node.kill()


def measure_size(options: harness.Options, count: int) -> dict[str, float]:
    began = time.monotonic()
    words = [*servers.cluster_options(), "--lease-ms", options.lease_ms]
    with torc_cluster.Cluster(1, words, room=count) as cluster, contextlib.ExitStack() as stack:
        stack.callback(kill_all, cluster)
        for _ in range(count - 1):
            cluster.add()
        wait_formed(cluster)
        formed = time.monotonic() - began
        target = servers.cluster_target(cluster)
        time.sleep(options.seconds)
        before = target.cpu_ns()
        time.sleep(options.seconds)
        idle = (target.cpu_ns() - before) / 1e9 / options.seconds / count
        probes = [probe for _ in range(options.rounds) for probe in fail_over(cluster)]
    waits = [probe.waited for probe in probes if probe.waited is not None]
    return {"formed after, s": formed, "an idle node, % of a core": 100 * idle,
            "failover, median, s": statistics.median(waits), "longest, s": max(waits),
            "errors": sum(probe.errors for probe in probes)}


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    if min(options.nodes) < 3:
        raise servers.Failed("--nodes: a failover needs 3 or more")
    torc_cluster.raise_file_limit()
    for count in options.nodes:
        figures = measure_size(options, count)
        report.table(f"nodes, with a lease of {options.lease_ms} ms", figures)
        report.row(str(count), figures)
    placing_ms = float(subprocess.check_output([torc_cluster.BUILD / "bench" / "placement-speed"]))
    report.table("placing all slots", ["CPU"])
    report.row("on 1 000 nodes", {"CPU": placing_ms}, "ms")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("nodes", "sizes of the cluster", [3, 10], [3, 10], [3], nargs="+")
    benchmark.size("lease-ms", "length of a lease", 2000, 2000, 1000)
    benchmark.size("rounds", "failovers", 10, 2, 1)
    benchmark.size("seconds", "to settle, and again to measure idle nodes", 10, 3, 0.05, harness.seconds)
    benchmark.run(measure)
