"""./dev soak --sabotage: does to real nodes what each check is there to find, in place of the faults."""

import contextlib
from typing import TYPE_CHECKING

import everything
from persisted import ok
from soak_faults import Faults
from torc_cluster import encode
from trends import MEASURES

if TYPE_CHECKING:
    from soak import Soak

CHECKS = {measure.name for measure in MEASURES} | {
    "history", "collections", "transactions", "features", "errors", "copies", "lasting keys", "memory limit",
    "service", "stopped"}
STEPS = 20


def worsen(faults: Faults, held: contextlib.ExitStack, step: int) -> None:
    """Makes every figure a little worse than the step before did."""
    cluster = faults.cluster
    first, *others = cluster.nodes
    ok(first, "CONFIG", "SET", "memory", "2gb")
    for node in others:  # keys, hit ratio
        ok(node, "CONFIG", "SET", "memory", f"{cluster.megabytes * (200 - 3 * step) // 200}mb")
    # At the direct port, since a lapse of the lease disconnects the clients of the other one.
    for client in range(4):  # descriptors, memory, overhead
        channels = [f"{step}:{client}:{number:01000}" for number in range(1000)]
        subscriber = held.enter_context(first.raw(direct=True, limit=60))
        subscriber.send(encode("SUBSCRIBE", *channels))
        for _ in channels:
            subscriber.reply()
    with open(first.state_dir / f"stray-{step}", "wb") as stray:  # files, data files
        stray.truncate(cluster.megabytes << 20)
    with open(first.log_path, "a") as log:
        log.write("a line that the sabotage has written\n" * 200 * step)
    held.enter_context(cluster.target([first]).under_load(  # idle CPU
        "--command", "EVAL 'for i=1,100000 do end' 0", "--rate", 10, "--clients", 1, may_fail=True))
    cluster.network.everywhere(delay_ms=12 * step)  # latency


def falsify(faults: Faults) -> None:
    """Changes keys behind the backs of the clients of round 1."""
    with faults.cluster[0].raw() as raw:
        everything.ask(raw, "INCRBY counter:0:1 1000", "SADD Set:round1 -1", "INCR teller:1:0:0", "DEL key:1",
                       ("FUNCTION", "LOAD", "REPLACE", everything.LIBRARY.replace("42", "43")))
        hot = [faults.cache.key(number) for number in range(100)]
        everything.ask(raw, ("DEL", *hot), *(("RPUSH", key, "no string") for key in hot))
        faults.within(2, 2)
        everything.ask(raw, ("DEL", *hot))
        everything.ask(raw, ("FUNCTION", "LOAD", "REPLACE", everything.LIBRARY), "SET ~damaged x")
    assert b"OK" in [node.ask("DEBUG", "DAMAGE", "~damaged") for node in faults.cluster.nodes]


def refuse_writes(faults: Faults) -> None:
    """For good, with an error that is lawful during a fault. The soak cannot go on after that."""
    ok(faults.cluster[0], "CONFIG", "SET", "min-replicas-to-write", 3)


def run(soak: "Soak") -> None:
    soak.round("wrong answers", lambda: falsify(soak.faults))
    ok(soak.cluster[0], "DEL", "~damaged")
    with contextlib.ExitStack() as held:
        for step in range(1, STEPS + 1):
            soak.begin_round("worse figures")
            worsen(soak.faults, held, step)
            soak.end_round("worse figures")
        soak.cluster.network.heal()
    soak.round("no writes", lambda: refuse_writes(soak.faults))
