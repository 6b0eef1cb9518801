#!/usr/bin/python3
"""How long other clients wait while a server does something large.

One client asks for an unrelated key 2 000 times a second. Its longest wait is
shown, counted from the schedule. Servers have one worker, and all cores.

Then come the time for a pipeline of large replies, between which other clients
have their turns, and how long a full node stays above --memory after large writes.
"""

import contextlib
import functools
import time
from collections.abc import Callable

import harness
import servers
from report import Report
from servers import Target, torc_cluster

Event = Callable[[], object]
MEMORY = 96 << 20
REPLIES = 100
REPLY_SIZE = 260 << 10  # a little more than a client gets in one turn


def nothing(target: Target, count: int) -> Event:
    return functools.partial(time.sleep, count / 500_000)


def growth(target: Target, count: int) -> Event:
    return functools.partial(target.bench, "--ratio", "1:0", "--keys", 10**12, "--requests", count,
                             "--clients", 1, "--pipeline", 16)


def expiry(target: Target, count: int) -> Event:
    trial = target.repeat("SET __key__ __value__ EX 1000", count)["seconds"]
    target.command("FLUSHALL")
    instant = time.time() + 2 * trial + torc_cluster.PATIENCE
    target.repeat(f"SET __key__ __value__ PXAT {int(1000 * instant)}", count)
    if time.time() > instant:
        raise servers.Failed("the keys have expired while they were written")
    time.sleep(max(0, instant - time.time() - 2 * servers.LEAD_SECONDS))
    return lambda: torc_cluster.wait_until(lambda: target.command("DBSIZE") == 0, servers.LIMIT_SECONDS)


def on_sorted_set(command: str, target: Target, count: int) -> Event:
    def event() -> None:
        target.command(*command.split())
        nothing(target, count)()  # what is freed in the background

    target.repeat("ZADD {big}a 1 __key__", count)
    return event


def many_keys(target: Target, count: int) -> Event:
    request = torc_cluster.encode("MSET", *(word for number in range(count) for word in (number, "x")))

    def event() -> None:
        with target.connect() as raw:
            raw.send(request)
            if raw.reply() != b"OK":
                raise servers.Failed("MSET has failed")

    return event


def on_stream(command: str, target: Target, count: int) -> Event:
    def event() -> None:
        """The reply is not parsed, which would take longer than the command."""
        with target.connect() as raw:
            raw.send(torc_cluster.encode(*command.split()) + torc_cluster.encode("QUIT"))
            if not raw.rest().startswith(b"*1"):
                raise servers.Failed(f"{command} has failed")

    target.command("XGROUP", "CREATE", "big", "group", 0, "MKSTREAM")
    target.repeat("XADD big * field __key__", count)
    return event


EVENTS: dict[str, Callable[[Target, int], Event]] = {  # each prepares its event
    "nothing happens": nothing,
    "{} keys are added": growth,
    "{} keys expire at once": expiry,
    "`MSET` of {} keys": many_keys,
    "`DEL` of {} members": functools.partial(on_sorted_set, "DEL {big}a"),
    "`ZUNIONSTORE` of {} members": functools.partial(on_sorted_set, "ZUNIONSTORE {big}b 1 {big}a"),
    "`XREAD` of {} entries": functools.partial(on_stream, "XREAD BLOCK 0 STREAMS big 0"),
    "`XREADGROUP` of {} entries": functools.partial(on_stream, "XREADGROUP GROUP group c STREAMS big >"),
}


def longest_ms(start: Callable[[], servers.Server], name: str, count: int) -> float:
    with start() as server:
        event = EVENTS[name](server, count)
        with server.under_load("--ratio", "0:1", "--keys", 1, "--clients", 1, "--rate", 2000) as figures:
            event()
    return float(figures["latency"]["GET"]["max_us"] / 1000)


def large_replies_ms(start: Callable[[], servers.Server]) -> float:
    with start() as server, server.connect() as raw:
        raw.command("SET", "large", bytes(REPLY_SIZE))
        began = time.monotonic()
        raw.send(torc_cluster.encode("GET", "large") * REPLIES)
        for _ in range(REPLIES):
            raw.reply()
        return 1000 * (time.monotonic() - began)


def shrinking_ms() -> float:
    """After four values of a quarter of --memory each, until the node is at most 2 % above that limit."""
    with servers.start_torc("--memory", MEMORY, cores=servers.ALL_CORES) as server:
        server.fill(MEMORY // 1000, 1000)
        for number in range(4):
            server.command("SET", f"large:{number}", bytes(MEMORY // 4))
        began = time.monotonic()
        torc_cluster.wait_until(lambda: server.resident_bytes() < 1.02 * MEMORY, servers.LIMIT_SECONDS)
        return 1000 * (time.monotonic() - began)


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    starts = {name: functools.partial(servers.start_release, program, cores=servers.ALL_CORES)
              for name, program in options.releases.items()}
    starts["Torc"] = functools.partial(servers.start_torc, cores=servers.ALL_CORES)
    report.table("longest wait of another client, while", starts)
    for name in filter(report.wants, EVENTS):
        runs = {who: functools.partial(longest_ms, start, name, options.keys)
                for who, start in starts.items()}
        report.medians(name.format(f"{options.keys:,}".replace(",", " ")),
                       harness.take_turns(options.rounds, runs), "ms")
    if report.wants("large replies"):
        report.table("time for a pipeline of", starts)
        runs = {who: functools.partial(large_replies_ms, start) for who, start in starts.items()}
        report.medians(f"{REPLIES} large replies", harness.take_turns(options.rounds, runs), "ms")
    if report.wants("large writes"):
        report.table("time above --memory, after", ["Torc"])
        report.medians("large writes", harness.take_turns(options.rounds, {"Torc": shrinking_ms}), "ms")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(3, 1)
    benchmark.keys()
    benchmark.only()
    benchmark.peers()
    benchmark.run(measure)
