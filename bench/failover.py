#!/usr/bin/python3
"""How long a failover takes, by the kind of failure and by the cluster's size.

The nodes have one worker each and two copies, and are started one after the
other. In each round a random node fails, while clients write 60 of its keys
through the others. A key's failover lasts until the first write after that is
acknowledged. Then the node is started again. "Errors" counts error replies, and
keys whose value is not the number of their acknowledged increments.

In the first table three nodes hold --megabytes of values. In the second, an
empty node gets SIGKILL.

In the tables of lost writes, torc-bench --check sends 500 writes and 500 reads a
second to the keys' primaries, from a fourth machine. After one lease one is killed,
frozen, or cut off from its peers but not from the clients. Five leases later all
keys are read. Valkey Cluster is set up as for a bad machine, below. Behind Sentinel,
one primary has all keys and one replica. Each machine has a sentinel, which suspects
the primary after one lease. These tables need root.

In the tables of slow disks, each sync takes --sync-ms longer while a node stops,
joins or is killed, or an option changes. Clients write 24 keys through the other
nodes. "Elsewhere" is the longest wait for a key that has no copy at the last node.

In the next tables one machine of three or five turns bad for --bad-seconds, but
does not die. Clients on a healthy machine send 45 writes of 2 KB and 45 reads a
second; 10 KB on the narrow link. A request is slow if it fails or takes over 80 ms.
They count from 15 s on. Then the bad node is restarted, and all acknowledged writes
are read. Valkey Cluster has a primary and another's replica on each machine, and a
node timeout of one lease. These tables need root.

Then no node fails for --alarm-seconds, and false alarms are counted in the logs. Under
overload, clients offer 200 000 requests a second, and give up after 0.25 s.

Last comes the CPU that each node of a far larger cluster needs for a ring change.
"""

import contextlib
import dataclasses
import functools
import itertools
import math
import random
import re
import selectors
import signal
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

import harness
import servers
from report import Report
from servers import bad_machines, netns, recovery, slow_disks, torc_cluster

KEYS = 60
BEFORE_SECONDS = 0.3  # of writing before the kill
PAUSE_SECONDS = 0.005  # between two writes of a key
LIMIT_SECONDS = 60
POLL_SECONDS = 0.1
VALUE_SIZE = 1000
SETTLED_SHARE = 1 / 3  # of --bad-seconds, in which slow requests do not count

Fault = Callable[[torc_cluster.Node], None]
# Each with the value of --persist.
FAILURES: dict[str, tuple[Fault, str]] = {
    "`kill -9`": (torc_cluster.Node.kill_process, "off"),
    "`kill -9`, with `--persist everysec`": (torc_cluster.Node.kill_process, "everysec"),
    "`kill -9` of the node and its watcher": (torc_cluster.Node.kill, "off"),
    "frozen, or its machine dies": (torc_cluster.Node.pause, "off"),
}
# The nodes, the value of --persist, and whether only one node is slow.
SLOW_CLUSTERS = {"three nodes": (3, "off", False), "five nodes": (5, "off", False),
                 "three nodes with `everysec`": (3, "everysec", False),
                 "one of three nodes": (3, "off", True)}
OVERLOAD = ["--rate", 200_000, "--timeout", 250]
# The words of torc-bench, and whether a node joins.
CALM_LOADS: dict[str, tuple[servers.Words, bool]] = {
    "1 000 requests a second": (["--rate", 1000], False),
    "overload": (OVERLOAD, False),
    "overload, and a node joins": (OVERLOAD, True),
}
ALARMS = {"leases lost": r"serves again, after", "nodes excluded": r"node \w+ .*is (down|syncing)",
          "nodes found slow": r"is slow"}
CHECKED_NODES = 3
FAULT_LEASES = 5  # for which the load goes on after a fault
CHECKED_LOAD = ["--check", "--load", "--keys", 1000, "--ratio", "1:1", "--rate", 1000, "--timeout", 500]
MASTER_NAME = "mymaster"
# Each strikes the primary on the last machine of the cluster.
CHECKED_FAULTS: dict[str, Callable[[servers.Process, netns.Network], None]] = {
    "a kill": lambda process, _: process.send_signal(signal.SIGKILL),
    "a freeze": lambda process, _: process.send_signal(signal.SIGSTOP),
    "a partition": lambda _, network: cut_off_last_machine(network),
}
# Starts a cluster in a network, with a lease in milliseconds. Its first processes are on the
# machines in their order, and the one on the last machine is a primary.
System = Callable[[netns.Network, int], contextlib.AbstractContextManager[servers.Target]]


class Probe:
    """One key, one connection, one write at a time."""

    def __init__(self, key: str, raw: torc_cluster.Raw) -> None:
        self.raw = raw
        self.request = torc_cluster.encode("INCR", key)
        self.count = int(raw.command("GET", key) or 0)
        self.due = 0.0
        self.sent: float | None = None  # of the write under way
        self.waited: float | None = None  # from the kill to the first write after it
        self.errors = 0

    def send_if_due(self) -> None:
        if self.sent is None and self.waited is None and self.due <= time.monotonic():
            self.sent = time.monotonic()
            self.raw.send(self.request)

    def receive(self, failed: float | None, counts: bool) -> None:
        """`counts`: the write was sent when the node could no longer answer it."""
        reply = self.raw.reply()
        self.errors += reply != self.count + 1
        if not isinstance(reply, Exception):
            self.count = reply
            self.waited = time.monotonic() - failed if failed is not None and counts else None
        self.sent = None
        self.due = time.monotonic() + PAUSE_SECONDS


def write_and_fail(probes: list[Probe], victim: torc_cluster.Node, fault: Fault) -> None:
    failed, silent, began = None, math.inf, time.monotonic()
    with selectors.DefaultSelector() as selector:
        for probe in probes:
            selector.register(probe.raw.socket, selectors.EVENT_READ, probe)
        while any(probe.waited is None for probe in probes):
            if failed is None and time.monotonic() - began >= BEFORE_SECONDS:
                failed = time.monotonic()
                fault(victim)
                silent = time.monotonic()
            if time.monotonic() - began > LIMIT_SECONDS:
                raise servers.Failed(f"some keys take no writes after {LIMIT_SECONDS} s")
            for probe in probes:
                probe.send_if_due()
            for key, _ in selector.select(PAUSE_SECONDS):
                key.data.receive(failed, key.data.sent >= silent)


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


def fail_over(cluster: torc_cluster.Cluster, fault: Fault) -> list[Probe]:
    epoch = wait_formed(cluster)
    victim = random.choice(cluster.nodes)
    primaries = cluster.primaries()
    keys = (key for key in map("failover:{}".format, itertools.count())
            if primaries[torc_cluster.slot_of(key)] is victim)
    survivors = itertools.cycle(node for node in cluster.nodes if node is not victim)
    with contextlib.ExitStack() as stack:
        probes = [Probe(next(keys), stack.enter_context(next(survivors).raw())) for _ in range(KEYS)]
        write_and_fail(probes, victim, fault)
    if victim.alive():
        victim.kill()
    victim.start().wait_answers()
    wait_formed(cluster, epoch)
    return probes


def kill_all(cluster: torc_cluster.Cluster) -> None:
    """Many nodes that leave in order would take long."""
    for node in cluster.running():
        node.pause()
    for node in cluster.running():
        node.kill()


def fail_over_often(cluster: torc_cluster.Cluster, fault: Fault, rounds: int) -> dict[str, float]:
    probes = [probe for _ in range(rounds) for probe in fail_over(cluster, fault)]
    waits = [probe.waited for probe in probes if probe.waited is not None]
    return {"failover, median, s": statistics.median(waits), "longest, s": max(waits),
            "errors": sum(probe.errors for probe in probes)}


def measure_failure(options: harness.Options, fault: Fault, persist: str) -> dict[str, float]:
    words = [*servers.cluster_options(), "--lease-ms", options.lease_ms, "--persist", persist]
    with torc_cluster.Cluster(3, words) as cluster, contextlib.ExitStack() as stack:
        stack.callback(kill_all, cluster)
        servers.cluster_target(cluster).fill(options.megabytes * 10**6 // VALUE_SIZE, VALUE_SIZE)
        figures = fail_over_often(cluster, fault, options.rounds)
    return figures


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
        figures = fail_over_often(cluster, torc_cluster.Node.kill_process, options.rounds)
    return {"formed after, s": formed, "an idle node, % of a core": 100 * idle, **figures}


@contextlib.contextmanager
def torc_in(network: netns.Network, lease_ms: int, acks: str) -> Iterator[servers.Target]:
    words = [*servers.cluster_options(), "--lease-ms", lease_ms, "--acks", acks]
    with netns.NetCluster(network, words, CHECKED_NODES) as cluster, contextlib.ExitStack() as stack:
        for node in cluster.nodes:
            stack.callback(node.kill)
        yield servers.cluster_target(cluster, direct=True)


@contextlib.contextmanager
def release_in(network: netns.Network, lease_ms: int, program: str, count: int = CHECKED_NODES,
               more: servers.Words = ()) -> Iterator[servers.Target]:
    """Each machine has a primary and another's replica."""
    words = ["--cluster-enabled", "yes", "--cluster-node-timeout", lease_ms, "--protected-mode", "no", *more]
    with contextlib.ExitStack() as stack:
        primaries, replicas = ([stack.enter_context(servers.start_release(
            program, *words, cores=servers.ALL_CORES, host=network.address(place),
            namespace=network.namespaces[place])) for place in range(count)] for _ in range(2))
        servers.form_cluster(primaries, [*replicas[1:], replicas[0]])
        yield servers.Target([each.process for each in primaries + replicas],
                             [each.addresses[0] for each in primaries], ["--mode", "direct"])


def start_sentinel(network: netns.Network, place: int, lease_ms: int, program: str,
                   primary: servers.Server) -> servers.Server:
    folder, port, host = servers.new_folder(), torc_cluster.free_port_base(1), network.address(place)
    (folder / "sentinel.conf").write_text(
        f"bind {host}\nport {port}\nprotected-mode no\n"
        f"sentinel monitor {MASTER_NAME} {primary.addresses[0][0]} {primary.port} {CHECKED_NODES // 2 + 1}\n"
        f"sentinel down-after-milliseconds {MASTER_NAME} {lease_ms}\n")
    return servers.Server([servers.path_of(program), folder / "sentinel.conf", "--sentinel"], port, folder,
                          servers.ALL_CORES, host, network.namespaces[place])


@contextlib.contextmanager
def sentinels_in(network: netns.Network, lease_ms: int, program: str) -> Iterator[servers.Target]:
    """The last machine has the primary, the first its replica, and each a sentinel."""
    def start(place: int, *words: object) -> servers.Server:
        return stack.enter_context(servers.start_release(
            program, "--protected-mode", "no", *words, cores=servers.ALL_CORES, host=network.address(place),
            namespace=network.namespaces[place]))

    def knows_all(sentinel: servers.Server) -> bool:
        return (len(sentinel.command("SENTINEL", "SENTINELS", MASTER_NAME)) == CHECKED_NODES - 1
                and len(sentinel.command("SENTINEL", "REPLICAS", MASTER_NAME)) == 1)

    with contextlib.ExitStack() as stack:
        primary = start(CHECKED_NODES - 1)
        replica = start(0, "--replicaof", *primary.addresses[0])
        servers.wait_replicates(replica)
        sentinels = [stack.enter_context(start_sentinel(network, place, lease_ms, program, primary))
                     for place in range(CHECKED_NODES)]
        torc_cluster.wait_until(lambda: all(map(knows_all, sentinels)), LIMIT_SECONDS,
                                "the sentinels know each other and the replica")
        yield servers.Target([replica.process, sentinels[1].process, primary.process],
                             [each.addresses[0] for each in sentinels], ["--sentinel", MASTER_NAME])


def cut_off_last_machine(network: netns.Network) -> None:
    """The routes go one by one, some milliseconds apart. Those from the primary go first. Otherwise
    its replicas would get writes that it can never acknowledge, and their keys would be unjudged."""
    last, others = [CHECKED_NODES - 1], range(CHECKED_NODES - 1)
    network.cut(last, others, both=False)
    network.cut(others, last, both=False)


def count_lost_writes(options: harness.Options, system: System, fault: str) -> dict[str, float]:
    lease_seconds = options.lease_ms / 1000
    with netns.FastNetwork(CHECKED_NODES + 1) as network, system(network, options.lease_ms) as cluster:
        clients = dataclasses.replace(cluster, namespace=network.namespaces[CHECKED_NODES])
        with clients.under_load(*CHECKED_LOAD, may_fail=True) as figures:
            time.sleep(lease_seconds)
            CHECKED_FAULTS[fault](cluster.processes[CHECKED_NODES - 1], network)
            time.sleep(FAULT_LEASES * lease_seconds)
    check = figures["check"]
    counts = ["acknowledged_writes", "lost_writes", "stale_reads", "missing_keys", "unread_keys",
              "unjudged_keys"]
    return {**{name.replace("_", " "): check[name] for name in counts},
            "failed operations": figures["failed"], "longest write, s": check["longest_write_ms"] / 1000}


def measure_lost_writes(options: harness.Options, report: Report) -> None:
    systems: dict[str, System] = {
        "Torc": functools.partial(torc_in, acks="in-sync"),
        "Torc with `--acks primary`": functools.partial(torc_in, acks="primary"),
        **{f"{peer} Cluster": functools.partial(release_in, program=program)
           for peer, program in options.releases.items()},
        **{f"{peer} with Sentinel": functools.partial(sentinels_in, program=program)
           for peer, program in options.releases.items()}}
    for fault, name in itertools.product(CHECKED_FAULTS, systems):
        if report.wants(f"lost writes in {fault}: {name}"):
            figures = count_lost_writes(options, systems[name], fault)
            report.table(f"{fault}, with a lease of {options.lease_ms} ms", figures)
            report.row(name, figures)


def measure_slow_syncs(options: harness.Options, kind: str, event: str, sync_ms: int) -> dict[str, float]:
    count, persist, only_one = SLOW_CLUSTERS[kind]
    words = [*servers.cluster_options(), "--lease-ms", options.lease_ms, "--persist", persist]
    with bad_machines.disks_that_can_be_slow(), torc_cluster.Cluster(count, words) as cluster:
        time.sleep(options.lease_ms / 1000)  # new voters depose nobody for one lease
        seen = slow_disks.suffer(cluster, slow_disks.EVENTS[event], sync_ms, only_one)
        kill_all(cluster)
    elsewhere = [counter.longest_seconds for counter in seen.counters if not counter.has_copy_at_victim]
    return {"longest wait, s": max(counter.longest_seconds for counter in seen.counters),
            "elsewhere, s": max(elsewhere, default=0), "errors": seen.failed + seen.wrong,
            "leases lost": seen.lost_leases}


def measure_slow_disks(options: harness.Options, report: Report) -> None:
    for kind, sync_ms, event in itertools.product(SLOW_CLUSTERS, options.sync_ms, slow_disks.EVENTS):
        label = f"{event}, disks of {sync_ms} ms"
        if report.wants(f"{label}, {kind}"):
            figures = measure_slow_syncs(options, kind, event, sync_ms)
            report.table(f"slow disks at {kind}", figures)
            report.row(label, figures)


def suffer(options: harness.Options, name: str, machine: bad_machines.Machine,
           healthy: list[bad_machines.Address], watch: Callable[[], None]) -> tuple[float, set[str]]:
    """Returns the percentage of slow requests, and the keys that were written."""
    size = 10_000 if name == bad_machines.NARROW else 2000
    with bad_machines.Load(machine.network.namespaces[0], healthy, size) as load:
        time.sleep(options.bad_seconds / 20)
        with bad_machines.FAULTS[name](machine):
            began = time.monotonic()
            while time.monotonic() < began + options.bad_seconds:
                time.sleep(options.bad_seconds / 45)
                watch()
            ended = time.monotonic()
    return 100 * load.slow_share(began + options.bad_seconds * SETTLED_SHARE, ended), load.written


def measure_bad_torc(options: harness.Options, name: str, count: int) -> dict[str, float]:
    words = [*servers.cluster_options(), "--lease-ms", options.lease_ms,
             "--persist", "always" if name == bad_machines.SLOW_DISK else "off"]
    with netns.Network(count) as network, netns.NetCluster(network, words) as cluster:
        *healthy, bad = cluster.nodes
        excluded: set[bytes] = set()
        bad_id = bad.ask("CLUSTER", "MYID")

        def watch() -> None:
            """A node that is not up has no slots in its line."""
            lines = healthy[0].ask("CLUSTER", "NODES").splitlines()
            excluded.update(line[:40] for line in lines if line.endswith(b"connected"))

        slow, written = suffer(options, name, bad_machines.Machine(network, bad.index, [bad.process.pid]),
                               [(node.host, node.port) for node in healthy], watch)
        before = recovery.epoch(cluster, healthy[0])
        bad.kill_process()
        bad.start().wait_answers()
        recovery.wait_recovered(cluster, limit=LIMIT_SECONDS, after=before)
        lost = len(written) - healthy[0].ask("EXISTS", "none", *written)
    return {"Torc, slow requests, %": slow, "healthy nodes excluded": len(excluded - {bad_id}),
            "writes lost": lost}


def measure_bad_release(options: harness.Options, name: str, count: int, program: str) -> float:
    more = ["--appendonly", "yes", "--appendfsync", "always"] if name == bad_machines.SLOW_DISK else []
    with (netns.Network(count) as network,
          release_in(network, options.lease_ms, program, count, more) as cluster):
        pids = [process.pid for process in cluster.processes[count - 1::count]]
        machine = bad_machines.Machine(network, count - 1, pids)
        slow, _ = suffer(options, name, machine, cluster.addresses[:-1], lambda: None)
    return slow


def measure_bad_machines(options: harness.Options, report: Report) -> None:
    for count, name in itertools.product(options.bad_nodes, filter(report.wants, bad_machines.FAULTS)):
        with bad_machines.disks_that_can_be_slow():
            figures = {f"{peer} Cluster, slow requests, %": measure_bad_release(options, name, count, program)
                       for peer, program in options.releases.items()}
            figures |= measure_bad_torc(options, name, count)
        report.table(f"one bad machine of {count}", figures)
        report.row(name, figures)


def count_alarms(options: harness.Options, load: servers.Words, joins: bool) -> dict[str, float]:
    words = [*servers.cluster_options(), "--lease-ms", options.lease_ms]
    with torc_cluster.Cluster(3, words, room=4) as cluster:
        target, keys = servers.cluster_target(cluster), options.megabytes * 10**6 // VALUE_SIZE
        target.fill(keys, VALUE_SIZE)
        with target.under_load(*load, "--keys", keys, "--size", VALUE_SIZE, may_fail=True):
            if joins:
                cluster.add()
            time.sleep(options.alarm_seconds)
            logs = [node.log() for node in cluster.nodes]
    counts = {name: [len(re.findall(pattern, log)) for log in logs] for name, pattern in ALARMS.items()}
    # Each node logs its own lost leases, and every change of the view.
    return {name: sum(seen) if name == "leases lost" else max(seen) for name, seen in counts.items()}


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    if min(options.nodes) < 3:
        raise servers.Failed("--nodes: a failover needs 3 or more")
    torc_cluster.raise_file_limit()
    for label, (fault, persist) in FAILURES.items():
        if report.wants(label):
            figures = measure_failure(options, fault, persist)
            report.table(f"one of 3 nodes, with a lease of {options.lease_ms} ms", figures)
            report.row(label, figures)
    for count in filter(lambda count: report.wants(f"{count} nodes"), options.nodes):
        figures = measure_size(options, count)
        report.table(f"size, with a lease of {options.lease_ms} ms", figures)
        report.row(f"{count} nodes", figures)
    measure_lost_writes(options, report)
    measure_slow_disks(options, report)
    measure_bad_machines(options, report)
    report.table(f"false alarms in {options.alarm_seconds:g} s, with a lease of {options.lease_ms} ms",
                 ALARMS)
    for label in filter(report.wants, CALM_LOADS):
        report.row(label, count_alarms(options, *CALM_LOADS[label]))
    if not report.wants("on 1 000 nodes"):
        return
    placing_ms = float(subprocess.check_output([torc_cluster.BUILD / "bench" / "placement-speed"]))
    report.table("placing all slots", ["CPU"])
    report.row("on 1 000 nodes", {"CPU": placing_ms}, "ms")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("nodes", "sizes of the cluster", [3, 10], [3, 10], [3], nargs="+")
    benchmark.size("lease-ms", "length of a lease", 2000, 2000, 1000)
    benchmark.size("megabytes", "of values in the first table", 100, 100, 1)
    benchmark.size("rounds", "failovers", 20, 2, 1)
    benchmark.size("seconds", "to settle, and again to measure idle nodes", 10, 3, 0.05, harness.seconds)
    benchmark.size("sync-ms", "by which slow disks delay each sync", [300, 1000], [300], [50], nargs="+")
    benchmark.size("bad-nodes", "sizes of the cluster with a bad machine", [3, 5], [3], [3], nargs="+")
    benchmark.size("bad-seconds", "for which a machine is bad", 45, 45, 0.3, harness.seconds)
    benchmark.size("alarm-seconds", "in which false alarms are counted", 120, 15, 0.3, harness.seconds)
    benchmark.peers(servers.VALKEY)
    benchmark.only()
    benchmark.run(measure)
