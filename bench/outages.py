#!/usr/bin/python3
"""What a start of all nodes costs after a power cut.

The nodes have one worker each, two copies, --persist always, and values of 10 KB.
All are killed at one moment. One node then has no data files, and a link of
--megabits. The benchmark needs root. --only takes:

  served   three nodes. The time from the others' load until all slots are
           served, against an orderly start without that node
  peak     that node also starts with a --memory of two thirds of its keys
  travels  five nodes. That node is the primary of a slot of --slot-megabytes,
           and two other nodes start while the slot is on its way

In the other rows no node loses its files, and the narrow link is that of the
large slot's primary:

  busy     the primary's disk lacks the last writes of 50 clients
  late     the same with five nodes, of which two start late
  evicts   the slot's replica starts with too little --memory for it

What travels is counted at the node's network device, with the packets' headers.
"""

import contextlib
import functools
import os
import pathlib
import shutil
import tempfile
import time
import unittest.mock
from collections.abc import Callable, Iterator, Sequence

import harness
import servers
from report import Report
from servers import netns, torc_cluster

MB = 10**6
VALUE = 10_000 * b"v"
BATCH_KEYS = 100
POLL_SECONDS = 0.01
READY = "this node has all its copies"
MEMORY = "2gb"  # a node without a limit evicts nothing, not even for its replicas
MEMORY_SHARE = 2 / 3
LATE_AT_SHARES = (0.4, 0.8)  # of the large slot's bytes have arrived when a late node starts
WRITERS = 50
EVICTED_SHARE = 0.15  # of the large slot; the replica's memory is smaller by so much

Node = torc_cluster.Node
Rows = dict[tuple[str, str], float]  # by label and unit


class Cluster(netns.NetCluster):
    """One node for each of `zones`."""

    def __init__(self, network: netns.Network, zones: Sequence[str]) -> None:
        super().__init__(network, [*servers.cluster_options(), "--persist", "always", "--memory", MEMORY])
        self.zones = zones
        self.log_starts: dict[Node, int] = {}

    def start_next(self, *arguments: object) -> Node:
        zone = self.zones[len(self.nodes)]
        # A zone with more than half of the weight would get both copies of some slots.
        weight = 1 if self.zones.count(zone) == 1 else 0.5
        node: Node = super().start_next("--zone", zone, "--weight", weight, *arguments)
        return node

    def fill(self, megabytes: int, prefix: str = "key:") -> int:
        """Returns the number of keys."""
        count = megabytes * MB // len(VALUE)
        with self[0].raw(limit=servers.LIMIT_SECONDS) as raw:
            for first in range(0, count, BATCH_KEYS):
                numbers = range(first, min(first + BATCH_KEYS, count))
                raw.send(b"".join(torc_cluster.encode("SET", f"{prefix}{n}", VALUE) for n in numbers))
                if errors := [reply for _ in numbers if (reply := raw.reply()) != b"OK"]:
                    raise servers.Failed(f"a write has failed: {errors[0]}")
            raw.command("SAVE")
        return count

    def cut_power(self) -> None:
        """No node sees another one die."""
        nodes = self.running()
        for node in nodes:
            node.pause()
        for node in nodes:
            node.kill()

    def narrow(self, node: Node, megabits: int) -> None:
        self.network.spoil(node.index, {"bits_per_s": megabits * MB})

    def start(self, nodes: Sequence[Node]) -> None:
        for node in nodes:
            self.log_starts[node] = len(node.log())
            node.start()

    def has_logged(self, nodes: Sequence[Node], text: str) -> bool:
        """Since their last start."""
        return all(text in node.log()[self.log_starts[node]:] for node in nodes)

    def wait_logged(self, nodes: Sequence[Node], text: str) -> None:
        wait_until(lambda: self.has_logged(nodes, text), f"the nodes log '{text}'")

    def time_until_served(self, loaders: Sequence[Node]) -> float:
        """From the end of their loads. Together they must have every slot."""
        self.wait_logged(loaders, " loaded ")
        began = time.monotonic()
        self.wait_logged(loaders, READY)
        return time.monotonic() - began

    def wait_whole(self) -> None:
        self.wait_logged(self.nodes, READY)
        self.wait_formed(servers.LIMIT_SECONDS)

    def expect_keys(self, count: int) -> None:
        if (found := self[0].ask("DBSIZE")) != count:
            raise servers.Failed(f"after the start, DBSIZE gives {found} and not {count}")


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + servers.LIMIT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise servers.Failed(f"waited in vain until {what}")
        time.sleep(POLL_SECONDS)


@contextlib.contextmanager
def running(zones: Sequence[str] = "abc") -> Iterator[Cluster]:
    with netns.FastNetwork(len(zones)) as network, Cluster(network, zones) as cluster:
        try:
            yield cluster
        finally:
            for node in cluster.running():
                node.kill()


def remove_files(node: Node) -> None:
    shutil.rmtree(node.state_dir / "data")


def narrow_link_bytes(node: Node) -> int:
    """What the node has received over its narrow link, also in its earlier runs."""
    with node.namespace:  # type: ignore[attr-defined]
        devices = pathlib.Path("/proc/thread-self/net/dev").read_text()
    return int(devices.partition("tun0:")[2].split()[0])


def served(options: harness.Options) -> Rows:
    with running() as cluster:
        *others, unlucky = cluster.nodes
        keys = cluster.fill(options.megabytes)
        cluster.cut_power()
        remove_files(unlucky)
        cluster.narrow(unlucky, options.megabits)
        cluster.start(cluster.nodes)
        seconds = cluster.time_until_served(others)
        cluster.wait_whole()
        cluster.expect_keys(keys)
        cluster.network.heal()
        for node in (unlucky, *others):
            node.terminate(servers.LIMIT_SECONDS)
        cluster.start(others)
        orderly_seconds = cluster.time_until_served(others)
    return {("one node loads nothing: from the others' load until all slots are served", "s"): seconds,
            ("the same after an orderly stop, without that node", "s"): orderly_seconds,
            ("the first against the second", ""): seconds / orderly_seconds}


def peak(options: harness.Options) -> Rows:
    with running() as cluster:
        unlucky = cluster[2]
        cluster.fill(options.megabytes)
        limit = int(options.megabytes * MB * 2 / 3 * MEMORY_SHARE)  # it has two thirds of the keys
        cluster.cut_power()
        remove_files(unlucky)
        unlucky.arguments += ["--memory", limit]
        cluster.narrow(unlucky, options.megabits)
        cluster.start(cluster.nodes)
        cluster.wait_whole()
        return {("that node's peak, if it has less `--memory`", "%"):
                100 * unlucky.resident_bytes(peak=True) / limit}


def travels(options: harness.Options) -> Rows:
    """The late nodes are in the zone of the node without files. So every slot has a copy without them."""
    with running("abccc") as cluster:
        unlucky, late = cluster[2], cluster.nodes[3:]
        primaries = cluster.primaries()
        tag = torc_cluster.key_for(lambda slot: primaries[slot] is unlucky)
        keys = cluster.fill(options.slot_megabytes, f"{{{tag}}}")
        cluster.cut_power()
        remove_files(unlucky)
        cluster.narrow(unlucky, options.megabits)
        before = narrow_link_bytes(unlucky)

        def times() -> float:
            return (narrow_link_bytes(unlucky) - before) / (keys * len(VALUE))

        cluster.start(cluster.nodes[:3])
        for node, share in zip(late, LATE_AT_SHARES):
            wait_until(lambda: times() >= share, "the slot is on its way")
            cluster.start([node])
        cluster.wait_whole()
        cluster.expect_keys(keys)
        return {("it has a large slot, and two nodes come late: times that the slot travels", ""): times()}


def replica_of(cluster: Cluster, tag: str) -> Node:
    slot, primary = torc_cluster.slot_of(tag), cluster.primary(tag)
    return next(node for node in cluster.nodes
                if node is not primary and node.ask("CLUSTER", "COUNTKEYSINSLOT", slot) > 0)


def cut_power_under_writes(cluster: Cluster, tag: str, keys: int, hang_file: str) -> None:
    """Each writer changes one key and adds one. That reaches only the replica's disk."""
    slot, primary, replica = torc_cluster.slot_of(tag), cluster.primary(tag), replica_of(cluster, tag)
    pathlib.Path(f"{hang_file}.{primary.process.pid}").touch()
    with contextlib.ExitStack() as stack:
        for n in range(WRITERS):
            stack.enter_context(primary.raw()).send(torc_cluster.encode(
                "MSET", f"{{{tag}}}{n}", VALUE.upper(), f"{{{tag}}}{keys + n}", VALUE))
        wait_until(lambda: replica.ask("CLUSTER", "COUNTKEYSINSLOT", slot) == keys + WRITERS
                   and replica.ask("INFO", "persistence").count(b"disk_queued_bytes:0"),
                   "the replica's disk has the writes")
        cluster.cut_power()


def fetch_last_writes(options: harness.Options, zones: str) -> tuple[float, float]:
    """Returns the share of the slot that travels, and the seconds until all slots are served.
    The nodes after the third start late."""
    shim = torc_cluster.BUILD / "tests" / "programs" / "libhanging-disk.so"
    with (tempfile.TemporaryDirectory() as folder,
          unittest.mock.patch.dict(os.environ, LD_PRELOAD=str(shim), TORC_TEST_HANG_FILE=f"{folder}/hang"),
          running(zones) as cluster):
        primary, first, late = cluster[2], cluster.nodes[:3], cluster.nodes[3:]
        primaries = cluster.primaries()
        tag = torc_cluster.key_for(lambda slot: primaries[slot] is primary)
        keys = cluster.fill(options.slot_megabytes, f"{{{tag}}}")
        cut_power_under_writes(cluster, tag, keys, f"{folder}/hang")
        cluster.narrow(primary, options.megabits)
        before = narrow_link_bytes(primary)

        def share() -> float:
            return (narrow_link_bytes(primary) - before) / (keys * len(VALUE))

        cluster.start(first)
        for node, late_share in zip(late, LATE_AT_SHARES):
            wait_until(lambda: share() >= late_share or cluster.has_logged([primary], READY),
                       "the slot is on its way")
            cluster.start([node])
        seconds = cluster.time_until_served(first)
        cluster.wait_whole()
        cluster.expect_keys(keys + WRITERS)
        return share(), seconds


def busy(options: harness.Options) -> Rows:
    share, seconds = fetch_last_writes(options, "abc")
    return {("a power cut under writes: share of a busy slot that travels", ""): share,
            ("after that power cut, from the load until all slots are served", "s"): seconds}


def late(options: harness.Options) -> Rows:
    share, _ = fetch_last_writes(options, "abccc")
    return {("a power cut under writes, and two nodes come late: share that travels", ""): share}


def evicts(options: harness.Options) -> Rows:
    with running() as cluster:
        keys = cluster.fill(options.slot_megabytes, "{large}")
        primary, replica = cluster.primary("large"), replica_of(cluster, "large")
        used = int(torc_cluster.parse_info(replica.ask("INFO", "memory"))["used_memory"])
        replica.arguments += ["--memory", used - int(EVICTED_SHARE * keys * len(VALUE))]
        cluster.cut_power()
        cluster.narrow(primary, options.megabits)
        before = narrow_link_bytes(primary)
        cluster.start(cluster.nodes)
        seconds = cluster.time_until_served(cluster.nodes)
        cluster.wait_whole()
        travelled = narrow_link_bytes(primary) - before
        if not cluster.has_logged([replica], "were evicted"):
            raise servers.Failed("the replica has evicted no keys: give a larger --slot-megabytes")
    return {(f"a replica evicts while it loads a slot of {options.slot_megabytes} MB: what travels", "MB"):
            travelled / MB,
            ("after that load, until all slots are served", "s"): seconds}


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    report.table("a start of all nodes", ["Torc"])
    for play in (served, peak, travels, busy, late, evicts):
        if not report.wants(play.__name__):
            continue
        seen = harness.take_turns(options.rounds, {"Torc": functools.partial(play, options)})["Torc"]
        for label, unit in seen[0]:
            report.medians(label, {"Torc": [rows[label, unit] for rows in seen]}, unit)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(3, 1)
    benchmark.size("megabytes", "of values in the cluster", 200, 120, 90)
    benchmark.size("slot-megabytes", "of values in the large slot", 100, 50, 10)
    benchmark.size("megabits", "a second on the narrow link", 60, 60, 200)
    benchmark.only()
    benchmark.run(measure)
