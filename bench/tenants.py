#!/usr/bin/python3
"""What tenants protect, and what they cost.

Three nodes keep two copies. Sessions and a small cache share them with pages of ten times their
memory, and one node dies halfway. The cost of eviction is the CPU time of a SET at one full node.
Instructions are those that parse and execute a request, or that receive and apply its effect.
"""

import contextlib
import random
from collections.abc import Sequence
from typing import Any

import harness
import queues
import servers
from report import Report
from servers import torc_cluster

MEMORY = 128 << 20
VALUE = b"x" * 1000
BATCH = 500


def ask(raw: torc_cluster.Raw, commands: Sequence[Sequence[object]]) -> list[Any]:
    replies = []
    for first in range(0, len(commands), BATCH):
        batch = commands[first:first + BATCH]
        raw.send(b"".join(torc_cluster.encode(*words) for words in batch))
        replies += [raw.reply() for _ in batch]
    return replies


def set_tenant(raw: torc_cluster.Raw, words: str) -> None:
    torc_cluster.wait_until(lambda: raw.command("TORC.TENANT", "SET", *words.split()) == b"OK")


def share(room: int, has_tenants: bool, has_flood: bool) -> tuple[float, float]:
    """The percentage of sessions that are lost, and the cache's hit ratio. `room` is of one node."""
    keys = room * 3 // 2 // 1100  # that the cluster holds
    draw = random.Random(1)
    with torc_cluster.Cluster(3, ["--memory", MEMORY, "--lease-ms", 2000]) as cluster:
        for node in cluster.nodes:
            node.pin_overhead(MEMORY - room)
        raw = cluster[0].raw(limit=60)
        if has_tenants:
            set_tenant(raw, f"sessions PREFIX session: EVICT never LIMIT {room // 2}")
            set_tenant(raw, f"pages PREFIX page: LIMIT {room // 2}")
        sessions = [f"session:{i}" for i in range(keys // 5)]
        ask(raw, [("SET", name, VALUE, "EX", 9000) for name in sessions])
        hits = []
        for step in range(100):
            if step == 50:
                cluster[2].kill()
            ask(raw, [("SET", f"page:{step}:{i}", VALUE) for i in range(keys // 10 * has_flood)])
            names = [f"item:{int(keys // 5 * draw.random() ** 2)}" for _ in range(keys // 100)]
            found = ask(raw, [("GET", name) for name in names])
            ask(raw, [("SET", name, VALUE) for name, value in zip(names, found) if value != VALUE])
            hits += [value == VALUE for value in found] if step >= 50 else []
        left = ask(raw, [("EXISTS", name) for name in sessions]).count(1)
        return 100 * (1 - left / len(sessions)), sum(hits) / len(hits)


def eviction_cost(room: int, policy: str, kept: str) -> float:
    """Microseconds for each SET. `kept` has the keys of the tenant that fills nine tenths; "" = none."""
    keys = room * 96 // 100 // 1050
    with servers.start_torc("--memory", MEMORY, "--eviction", policy, cores=servers.ALL_CORES) as node:
        torc_cluster.wait_until(lambda: node.command("DBSIZE") == 0)
        with node.connect() as raw:
            raw.command("DEBUG", "OVERHEAD", MEMORY - room)
            if kept:
                set_tenant(raw, f"kept {kept} EVICT expiring")
                raw.command("SELECT", int(kept.startswith("DB")))
                ask(raw, [("SET", f"kept:{i}", VALUE) for i in range(keys * 9 // 10)])
                raw.command("SELECT", 0)
            ask(raw, [("SET", f"warm:{i}", VALUE) for i in range(keys // 5 if kept else keys * 6 // 5)])
            before = node.cpu_ns()
            assert set(ask(raw, [("SET", f"page:{i}", VALUE) for i in range(keys // 2)])) == {b"OK"}
            return (node.cpu_ns() - before) / 1000 / (keys // 2)


def count_at_replica(requests: int, tenants: str) -> float:
    """The instructions for the effect of a SET."""
    options = (*queues.PATIENT, "--lease-ms", 60000)
    program = (*queues.callgrind("stream_receive"), torc_cluster.NODE)
    with servers.start_torc(*options, cores=servers.ALL_CORES) as primary, \
            servers.start_torc(*options, "--join", f"{servers.LOOPBACK}:{primary.port}",
                               cores=servers.ALL_CORES, program=program) as replica, \
            primary.connect() as raw:
        torc_cluster.wait_until(lambda: replica.command("DBSIZE") == 0, 120)
        for name in tenants:
            set_tenant(raw, f"{name} PREFIX {name}-queue: LIMIT 1gb")
        torc_cluster.wait_until(lambda: is_formed(primary) and is_formed(replica), 300)
        own_id = raw.command("CLUSTER", "MYID")
        own = [range(first, last + 1) for first, last, owner, *_ in raw.command("CLUSTER", "SLOTS")
               if owner[2] == own_id]
        tag = torc_cluster.key_for(lambda slot: any(slot in each for each in own))
        return queues.count_request(primary, "SET", f"k-queue:{{{tag}}}", requests, replica=replica)


def is_formed(node: servers.Server) -> bool:
    shown = torc_cluster.parse_info(node.command("CLUSTER", "INFO"))
    return bool(shown["cluster_size"] == "2" and shown["cluster_nodes_syncing"] == "0" and
                node.info("torc")["changing"] == "0")


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    room = options.megabytes << 20
    if report.wants("flood"):
        report.table("beside a flood", ["no flood", "no tenants", "tenants"])
        runs = (share(room, False, False), share(room, False, True), share(room, True, True))
        for i, label in enumerate(("sessions lost, %", "hit ratio of the cache")):
            report.row(label, {column: run[i] for column, run in zip(report.columns, runs)})
    if report.wants("eviction"):
        cases = {"none kept": "", "9 in 10 by database": "DB 1", "9 in 10 by prefix": "PREFIX kept:"}
        report.table("microseconds for a SET that evicts", cases)
        for policy in ("s3fifo", "lru", "lfu", "random"):
            report.row(policy, {name: eviction_cost(4 * room, policy, kept) for name, kept in cases.items()})
    if report.wants("instructions"):
        report.table("instructions", ["no tenant", f"{len(queues.GROUPS)} tenants", "ratio"])
        without, shared = (queues.count_instructions("", 6400, names) for names in ("", queues.GROUPS))
        for counts, names in ((without, ""), (shared, queues.GROUPS)):
            counts["`SET` of a key in a group, at a replica"] = count_at_replica(6400, names)
        for label in without:
            figures = (without[label], shared[label], shared[label] / without[label])
            report.row(label.replace("in a group", "of a tenant"), dict(zip(report.columns, figures)))


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("megabytes", "of keys in each node", 24, 12, 4)
    benchmark.only()
    benchmark.run(measure)
