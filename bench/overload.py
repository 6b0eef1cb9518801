#!/usr/bin/python3
"""What a server answers in time when it is offered more than it can do.

Three nodes with two copies share core 0, with one worker each. Another server
has that core to itself, and torc-bench has core 1. A request takes an idle
connection or opens one. After 0.25 s its client gives up, and closes it.

Each server's own capacity is measured first, with 32 and 256 patient clients.
A server that is faster than the nodes then shares its core with busy loops, so
that both have about the same capacity, and torc-bench can offer both the same.
Each gets half its capacity for a second, a multiple for --seconds, and half again.
"offered" shows how far torc-bench got; it and the next two columns are shares of
the capacity. If torc-bench fell short, the row ends there. Recovery is counted
in whole seconds, until 99 % are in time again. Peak memory is a multiple of the
peak before. Every new view counts as a failover.
"""

import contextlib
import dataclasses
import functools
import itertools
import math
import os
import pathlib
import shutil
import ssl
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

import harness
import servers
from report import Report
from servers import Figures, Target, torc_cluster

from secure_cluster import Keys, connect  # found through servers

TIMEOUT_MS = 250
CALM_SECONDS = 1  # before the surge
ALL = 0.99  # of a second's requests: a machine has its own hiccups
OFFERED_MIN = 0.95  # of the surge; a smaller one would flatter the server
BUSY_LOOPS_MAX = 7  # a server waits for each of them in turn, for some milliseconds
PING_EVERY_SECONDS, PING_LIMIT_SECONDS = 0.25, 10
LISTS, LIST_LENGTH = 64, 20_000
STORM = "clients connect at once by TLS"
STORM_RATE = 1000  # of those who were connected before
SCRIPT = "local n = 0 for i = 1, 30000 do n = n + i % 7 end return redis.call('INCRBY', KEYS[1], n)"
LOADS: dict[str, servers.Words] = {
    "a script": [*servers.commands(f'EVAL "{SCRIPT}" 1 count:__key__'), "--keys", 1000],
    "`LPOS`": [*servers.commands("LPOS list:__key__ last"), "--keys", LISTS],
    "`LINSERT`": [*servers.commands("LINSERT list:__key__ AFTER last new", "RPOP list:__same__"),
                  "--keys", LISTS],
    "`GET` and `SET`": ["--keys", 10_000],
    "a batch of 45 `GET`s and 5 `SET`s": [
        *servers.commands(*5 * ["SET __key__ __value__", *9 * ["GET __key__"]]), "--keys", 10_000],
}
COLUMNS = ["busy loops", "capacity, ops/s", "offered", "in time", "worst second", "recovery, s",
           "new `PING`, ms", "failovers", "peak memory"]
STORM_COLUMNS = ["p99 before, µs", "p99 meanwhile, µs", "ratio", "all are connected, s"]


@dataclasses.dataclass
class Subject:
    """A server or a cluster, which has just started."""

    plain: Target
    secure: Target
    context: ssl.SSLContext
    epoch: Callable[[], int] | None = None


Start = Callable[[contextlib.ExitStack], Subject]


def with_tls(plain: Target, keys: Keys, ports: list[int]) -> Subject:
    secure = Target(plain.processes, [(servers.LOOPBACK, port) for port in ports], ["--tls-ca", keys.ca],
                    plain.runner)
    return Subject(plain, secure, keys.context())


def start_release(program: str, keys: Keys, stack: contextlib.ExitStack) -> Subject:
    port, (certificate, key) = torc_cluster.free_port_base(1), keys.pair("node")
    server = stack.enter_context(servers.start_release(
        program, "--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file", key,
        "--tls-auth-clients", "no", "--maxclients", torc_cluster.raise_file_limit()))
    return with_tls(server, keys, [port])


def start_torc(options: harness.Options, keys: Keys, stack: contextlib.ExitStack) -> Subject:
    class PinnedNode(torc_cluster.Node):
        runner = tuple(servers.pinned(servers.SERVER_CORE))

    cluster = torc_cluster.Cluster(0, [*servers.cluster_options(), *keys.options(), *options.node_option],
                                   room=2 * options.nodes, program=options.torc_node.resolve())
    cluster.node_class = PinnedNode
    stack.callback(cluster.close, check=False)
    ports = [cluster.base + options.nodes + index for index in range(options.nodes)]
    for port in ports:
        cluster.add("--tls-port", port)
    cluster.wait_formed()
    plain = dataclasses.replace(servers.cluster_target(cluster), runner=servers.pinned(servers.LOAD_CORE))

    def epoch() -> int:
        return max(int(cluster.info(node)["cluster_current_epoch"]) for node in cluster.nodes)

    return dataclasses.replace(with_tls(plain, keys, ports), epoch=epoch)


def fill(target: Target, load: servers.Words) -> None:
    if not any("list:" in str(word) for word in load):
        target.fill(10_000)
        return
    items = [f"item{number:06}" for number in range(LIST_LENGTH)]
    for number in range(LISTS):
        target.command("RPUSH", f"list:key:{number:02}", *items, "last")


def peak_kilobytes(target: Target) -> int:
    lines = (line.split() for process in target.processes
             for line in pathlib.Path(f"/proc/{process.pid}/status").read_text().splitlines())
    return sum(int(words[1]) for words in lines if words[0] == "VmHWM:")


@contextlib.contextmanager
def new_pings(target: Target, context: ssl.SSLContext | None, seconds: float) -> Iterator[list[float]]:
    """The milliseconds from connecting to the reply, for clients that arrive during the surge."""
    def ping(port: int) -> None:
        began = time.monotonic()
        try:
            with connect(port, context, limit=PING_LIMIT_SECONDS) as raw:
                raw.attempt("PING")
            waits.append(1e3 * (time.monotonic() - began))
        except (OSError, EOFError):
            waits.append(1e3 * PING_LIMIT_SECONDS)

    waits: list[float] = []
    timers = [threading.Timer(CALM_SECONDS + (1 + number) * PING_EVERY_SECONDS, ping,
                              [target.addresses[number % len(target.addresses)][1]])
              for number in range(round(seconds / PING_EVERY_SECONDS))]
    for timer in timers:
        timer.start()
    try:
        yield waits
    finally:
        for timer in timers:
            timer.cancel()
            timer.join()


def recovery_seconds(seconds: list[Figures]) -> float:
    """From which second on all requests are in time. Infinite if the last second is not good."""
    bad = [1 + index for index, each in enumerate(seconds) if each["in_time"] < ALL * max(1, each["sent"])]
    return math.inf if len(seconds) in bad else max(bad, default=0)


def measure_capacity(target: Target, load: servers.Words, seconds: float) -> float:
    """More clients make larger batches, or only longer queues. Runs of a fixed number of requests have no
    replies after their end."""
    requests = max(256, target.bench(*load, "--seconds", seconds / 3)["operations"] * 3 // 2)
    runs = [target.bench(*load, "--clients", clients, "--requests", requests) for clients in (32, 256)]
    return max(float(figures["operations_per_second"]) for figures in runs)


@contextlib.contextmanager
def busy_loop() -> Iterator[None]:
    """Takes an equal share of the servers' core. It ends by itself if this program is killed."""
    loop = f"import os\nwhile os.getppid() == {os.getpid()}: pass"
    with subprocess.Popen([*servers.pinned(servers.SERVER_CORE), sys.executable, "-c", loop]) as process:
        try:
            yield
        finally:
            process.kill()


def measure_surge(options: harness.Options, subject: Subject, earlier: dict[str, float], load: servers.Words,
                  factor: float, tls: bool) -> dict[str, float]:
    """`earlier` is the row of the nodes, whose capacity this server is to have; or it is empty."""
    target = subject.secure if tls else subject.plain
    fill(subject.plain, load)
    capacity = measure_capacity(target, load, options.capacity_seconds)
    times_faster = round(capacity / earlier.get("capacity, ops/s", capacity))
    loops = min(max(0, times_faster - 1), BUSY_LOOPS_MAX)
    with contextlib.ExitStack() as stack:
        for _ in range(loops):
            stack.enter_context(busy_loop())
        if loops > 0:
            capacity = measure_capacity(target, load, options.capacity_seconds)
        figures = offer_surge(options, subject, load, capacity, factor, tls)
    return {column: value for column, value in zip(COLUMNS, [loops, capacity, *figures]) if value is not None}


def offer_surge(options: harness.Options, subject: Subject, load: servers.Words, capacity: float,
                factor: float, tls: bool) -> list[float | None]:
    """The columns from "offered" on."""
    target = subject.secure if tls else subject.plain
    epoch, peak = subject.epoch() if subject.epoch else 0, peak_kilobytes(target)
    length = CALM_SECONDS + options.seconds + options.after
    rates = f"{capacity / 2}:{CALM_SECONDS},{capacity * factor}:{options.seconds},{capacity / 2}"
    with new_pings(target, subject.context if tls else None, options.seconds) as waits:
        figures = target.bench(*load, "--timeout", TIMEOUT_MS, "--seconds", length, "--rate", rates,
                               may_fail=True)
    timeline = (figures["timeline"] + length * [{"sent": 0, "in_time": 0}])[CALM_SECONDS:length]
    surge = timeline[:options.seconds]
    if options.verbose:
        shares = (f"{each['in_time'] / capacity:.2f}/{each['sent'] / capacity:.2f}" for each in timeline)
        print("in time/offered:", *shares, figures["errors"], flush=True)
    sent, in_time = ([each[name] / capacity for each in surge] for name in ("sent", "in_time"))
    offered = statistics.mean(sent)
    if offered < OFFERED_MIN * factor:
        return [offered]
    return [offered, statistics.mean(in_time), min(in_time), recovery_seconds(timeline[options.seconds:]),
            statistics.median(waits), subject.epoch() - epoch if subject.epoch else None,
            peak_kilobytes(target) / peak]


def measure_storm(options: harness.Options, subject: Subject, _: dict[str, float]) -> dict[str, float]:
    def p99_us(figures: Figures) -> float:
        return float(figures["latency"]["all"]["p99_us"])

    steady = [*servers.commands("GET __key__"), "--rate", STORM_RATE]
    # The newcomers' handshakes share a core with the client whose latency is measured.
    newcomers = dataclasses.replace(subject.secure, runner=["chrt", "--idle", 0, *subject.secure.runner])
    before = p99_us(subject.secure.bench(*steady, "--seconds", options.capacity_seconds))
    with subject.secure.under_load(*steady) as during:
        began = time.monotonic()
        newcomers.bench(*servers.commands("PING"), "--clients", options.newcomers, "--requests", 1,
                        "--timeout", 60_000)
        took = time.monotonic() - began
    return dict(zip(STORM_COLUMNS, [before, p99_us(during), p99_us(during) / before, took]))


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    def add_rows(label: str, run: Callable[[Subject, dict[str, float]], dict[str, float]]) -> None:
        rows: dict[str, dict[str, float]] = {}
        for name, start in starts.items():
            if report.wants(f"{label}: {name}"):
                with contextlib.ExitStack() as own:
                    rows[name] = run(start(own), rows.get("Torc", {}))
                    report.row(f"{label}: {name}", rows[name])

    torc_cluster.raise_file_limit()
    folder = servers.new_folder()
    stack.callback(shutil.rmtree, folder)
    keys = Keys(folder)
    starts: dict[str, Start] = {"Torc": functools.partial(start_torc, options, keys)}
    for name, program in options.releases.items():
        starts[name] = functools.partial(start_release, program, keys)
    report.table("under overload", COLUMNS)
    for tls, (label, load), factor in itertools.product((False, True), LOADS.items(), options.factors):
        add_rows(f"{label}, {factor} times{', TLS' if tls else ''}",
                 functools.partial(measure_surge, options, load=load, factor=factor, tls=tls))
    report.table("those who were connected", STORM_COLUMNS)
    add_rows(f"{options.newcomers} {STORM}", functools.partial(measure_storm, options))


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("seconds", "of the surge", 10, 3, 1)
    benchmark.size("after", "seconds at half the capacity after it", 10, 3, 1)
    benchmark.size("capacity-seconds", "in which the capacity is measured", 4, 1.5, 0.1, harness.seconds)
    benchmark.size("factors", "the surge, as multiples of the capacity", [2, 5], [2], [2], nargs="+")
    benchmark.size("newcomers", "clients that connect at once", 10_000, 3000, 50)
    benchmark.size("nodes", "of Torc", 3, 3, 3)
    benchmark.only()
    benchmark.peers(servers.VALKEY)
    benchmark.add_argument("--torc-node", metavar="PROGRAM", type=pathlib.Path, default=torc_cluster.NODE,
                           help="that of another build")
    benchmark.add_argument("--node-option", metavar="WORD", action="append", default=[],
                           help="one more word for torc-node, as in --node-option=--io=poll")
    benchmark.add_argument("--verbose", action="store_true", help="print each second too")
    benchmark.run(measure)
