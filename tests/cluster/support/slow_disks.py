"""Ordinary events in a cluster whose syncs are slow, and what clients see of them.

The nodes must have started within bad_machines.disks_that_can_be_slow.
"""

import contextlib
import dataclasses
import os
import pathlib
import threading
import time
from collections.abc import Callable, Iterator

from torc_cluster import Cluster, Node, parse_info, slot_of, wait_until

KEYS = 24
PAUSE_SECONDS = 0.02  # between two writes of a key
LIMIT_SECONDS = 120  # only against a hang


@contextlib.contextmanager
def slow_syncs(milliseconds: int, only: Node | None = None) -> Iterator[None]:
    """At that node, or else at all nodes, also those that start later."""
    path = pathlib.Path(f"{os.environ['TORC_TEST_SLOW_FILE']}.{'all' if only is None else only.process.pid}")
    path.write_text(str(milliseconds))
    try:
        yield
    finally:
        path.unlink()


@dataclasses.dataclass
class Counter:
    """One key, and a client that increments it."""
    key: str
    node: Node
    has_copy_at_victim: bool
    done: int = 0
    failed: int = 0
    longest_seconds: float = 0  # from one acknowledged write to the next, less the client's pause

    def count(self, over: threading.Event) -> None:
        with self.node.raw(limit=LIMIT_SECONDS) as raw:
            since = time.monotonic()
            while not over.wait(PAUSE_SECONDS):
                if isinstance(raw.attempt("INCR", self.key), Exception):
                    self.failed += 1
                    continue
                self.done += 1
                self.longest_seconds = max(self.longest_seconds, time.monotonic() - since - PAUSE_SECONDS)
                since = time.monotonic()


@dataclasses.dataclass
class Seen:
    counters: list[Counter]
    failed: int  # requests
    wrong: int  # keys whose value does not follow from the replies
    lost_leases: int  # of the nodes but the victim


def wait_down(survivor: Node) -> None:
    wait_until(lambda: parse_info(survivor.ask("CLUSTER", "INFO"))["cluster_nodes_down"] == "1",
               LIMIT_SECONDS, "the node is down")


def stop(cluster: Cluster, victim: Node) -> None:
    assert victim.terminate(LIMIT_SECONDS) == 0
    wait_down(cluster.running()[0])


def kill(cluster: Cluster, victim: Node) -> None:
    victim.kill_process()
    wait_down(cluster.running()[0])


def join(cluster: Cluster, _: Node) -> None:
    node = cluster.start_next()
    node.wait_answers(LIMIT_SECONDS)
    wait_until(lambda: cluster.formed() and node in cluster.primaries().values(), LIMIT_SECONDS,
               "the new node has its slots")


def set_option(_: Cluster, victim: Node) -> None:
    assert victim.ask("CONFIG", "SET", "slowlog-max-len", 77) == b"OK"


Event = Callable[[Cluster, Node], None]
EVENTS: dict[str, Event] = {"a stop": stop, "a join": join, "`CONFIG SET`": set_option, "a kill": kill}


def make_counters(cluster: Cluster, victim: Node) -> list[Counter]:
    survivors = [node for node in cluster.nodes if node is not victim]
    keys = [f"counter:{number}" for number in range(KEYS)]
    for key in keys:
        victim.ask("SET", key, 0)
    return [Counter(key, survivors[number % len(survivors)],
                    has_copy_at_victim=victim.ask("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) > 0)
            for number, key in enumerate(keys)]


def wait_for_writes(counters: list[Counter]) -> None:
    """Each client has finished the write that is under way now, and one more."""
    before = [counter.done for counter in counters]
    wait_until(lambda: all(counter.done > done + 1 for counter, done in zip(counters, before)),
               LIMIT_SECONDS, "all keys take writes")


def suffer(cluster: Cluster, event: Event, milliseconds: int, only_one: bool = False) -> Seen:
    """The last node is the victim. `only_one`: only the first node is slow."""
    *survivors, victim = cluster.nodes
    counters, over = make_counters(cluster, victim), threading.Event()
    threads = [threading.Thread(target=counter.count, args=[over]) for counter in counters]
    logged = [len(node.log()) for node in survivors]
    for thread in threads:
        thread.start()
    try:
        wait_for_writes(counters)
        with slow_syncs(milliseconds, survivors[0] if only_one else None):
            event(cluster, victim)
            wait_for_writes(counters)
    finally:
        over.set()
        for thread in threads:
            thread.join()
    values = [int(survivors[0].ask("GET", counter.key)) for counter in counters]
    return Seen(counters, failed=sum(counter.failed for counter in counters),
                wrong=sum(not 0 <= value - counter.done <= counter.failed
                          for counter, value in zip(counters, values)),
                lost_leases=sum(node.log()[start:].count("serves again, after")
                                for node, start in zip(survivors, logged)))
