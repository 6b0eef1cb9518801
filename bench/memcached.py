#!/usr/bin/python3
"""The memcached port beside Debian's memcached: memory, and the loss of a server.

Each server has one thread. Keys have 10 bytes and values 64, with flags and an
expiry. For the CPU, see ./dev bench survey.
"""

import contextlib
import signal
import time
from collections.abc import Callable, Sequence

import pymemcache  # type: ignore[import]

import harness
import servers
from report import Report
from servers import Target, torc_cluster

MEMORY = "a value of 64 bytes, with flags and an expiry"
REST_SECONDS = 8  # as for `./dev bench memory`
LOSS_KEYS = 3000


def start_both(stack: contextlib.ExitStack) -> dict[str, Target]:
    theirs = stack.enter_context(servers.Memcached())
    port = torc_cluster.free_port_base(1)
    node = stack.enter_context(servers.start_torc("--memcached-port", port))
    torc_cluster.wait_until(lambda: b"cluster_state:ok" in node.command("CLUSTER", "INFO"))
    return {name: Target(server.processes, [(servers.LOOPBACK, at)], ["--memcached"], server.runner)
            for name, server, at in ((servers.memcached_name(), theirs, theirs.port),
                                     ("Torc", node, port))}


def measure_memory(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    targets = start_both(stack)
    time.sleep(0 if options.quick else 1)
    empty = {name: target.resident_bytes() for name, target in targets.items()}
    for target in targets.values():
        target.fill(options.keys)
    time.sleep(0 if options.quick else REST_SECONDS)
    report.table("resident bytes per key, one copy", targets)
    report.row(MEMORY, {name: round((target.resident_bytes() - empty[name]) / options.keys)
                        for name, target in targets.items()})


def lose_a_server(ports: Sequence[int], victim: servers.Process, returns: Callable[[], None] | None,
                  count: int) -> float:
    """The percentage of keys that are missing or stale. The victim is killed, unless it `returns`: then it
    hangs while all keys get a new value."""
    def connect() -> pymemcache.HashClient:
        return pymemcache.HashClient([(servers.LOOPBACK, port) for port in ports], timeout=5,
                                     default_noreply=False, retry_attempts=0, dead_timeout=3600)

    keys, cache, latest = [f"key:{number}" for number in range(count)], connect(), b"old"
    cache.set_many(dict.fromkeys(keys, latest))
    if returns:
        torc_cluster.suspend(victim)
    else:
        victim.kill()
        victim.wait()
    for _ in range(2):  # a closed connection is one error, and a refused one makes the client drop the server
        with contextlib.suppress(OSError, pymemcache.MemcacheError):
            cache.get_many(keys)
    if returns:
        latest = b"new"
        cache.set_many(dict.fromkeys(keys, latest))
        victim.send_signal(signal.SIGCONT)
        returns()
        cache = connect()
    values = cache.get_many(keys)
    return 100 * sum(values.get(key) != latest for key in keys) / count


def measure_loss(options: harness.Options, report: Report, label: str, returns: bool) -> None:
    count = min(options.keys, LOSS_KEYS)
    with contextlib.ExitStack() as stack:
        three = [stack.enter_context(servers.Memcached(servers.ALL_CORES)) for _ in range(3)]
        theirs = lose_a_server([each.port for each in three], three[0].process,
                               (lambda: None) if returns else None, count)
    with torc_cluster.Cluster(3, [*servers.cluster_options(), "--memcached-port",
                                  torc_cluster.MEMCACHED_PORT]) as cluster:
        cluster[0].expected_to_end = not returns
        ours = lose_a_server([node.memcached_port for node in cluster.nodes], cluster[0].process,
                             cluster.wait_formed if returns else None, count)
    report.row(label, {"memcached": round(theirs), "Torc": ours}, "%")


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    if report.wants(MEMORY):
        with contextlib.ExitStack() as stack:
            measure_memory(options, report, stack)
    report.table("of all keys, when one of three servers", ["memcached", "Torc"])
    for label, returns in (("is killed: misses", False), ("hangs and returns: stale values", True)):
        if report.wants(label):
            measure_loss(options, report, label, returns)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.keys()
    benchmark.only()
    benchmark.run(measure)
