#!/usr/bin/python3
"""One node as it fills, and when it is full: CPU, and how long a GET waits.

The node has one worker. The other server has the same maxmemory, and
allkeys-lru. Four clients write new keys in pipelines of 32, while a fifth
sends a GET every 2 ms. There are three courses, each with new servers:

  changing   values of 100 bytes until long after eviction has begun. Then
             values of 5 KB replace them, and then values of 600 bytes
  long full  nine tenths of the keys that fit, and three more fifths, of which
             the last two count
  Zipf       a full server. Reads by Zipf 0.9 over four times as many keys as
             fit, and a SET after each miss. The last third of the reads counts

A round of all rows takes about seven minutes.
"""

import concurrent.futures
import contextlib
import dataclasses
import functools
import itertools
import time
from collections.abc import Callable

import harness
import servers
from report import Report, rounded
from servers import Figures, Server

KEY_BYTES = {100: 150, 1000: 1085}  # about what a key takes of --memory, by the size of its value
GETS_A_SECOND = 500
WATCH_SECONDS = 0.05
SMALL_SHARE = 8  # the small node has an eighth of --megabytes
CLIENTS = ("--clients", 4, "--pipeline", 32)
BEGINS, LARGER, SMALLER = "while eviction begins", "values change to 5 KB", "then to 600 bytes"

Phases = dict[str, Figures]  # by row
Course = Callable[[Server, int], Phases]  # the number is the server's limit in bytes

prefixes = (f"{number % 1000:03}:" for number in itertools.count())


def write(server: Server, count: float, size: int) -> Figures:
    """Nearly all keys are new."""
    return server.bench("--ratio", "1:0", "--key-prefix", next(prefixes), "--keys", 10**9, "--size", size,
                        "--requests", max(1, int(count)), *CLIENTS)


def keys_written_and_kept(server: Server) -> int:
    """By counters, since counting the keys would hold the GETs up. All commands are GETs or new keys."""
    stats = server.info("stats")
    others = sum(int(stats[name]) for name in ("keyspace_hits", "keyspace_misses", "evicted_keys"))
    return int(stats["total_commands_processed"]) - others


def observe(server: Server, load: Callable[[], Figures], counts_keys: bool = False) -> Figures:
    """Adds to the load's figures what a reader sees meanwhile, the largest resident size, and by which
    part the number of keys has fallen."""
    resident, most_keys, lost = 0, 1, 0.0
    with (server.under_load("--ratio", "0:1", "--clients", 1, "--pipeline", GETS_A_SECOND,
                            "--rate", GETS_A_SECOND) as reader,
          concurrent.futures.ThreadPoolExecutor(1) as pool):
        running = pool.submit(load)
        while True:
            resident = max(resident, server.resident_bytes())
            if counts_keys:
                keys = keys_written_and_kept(server)
                most_keys = max(most_keys, keys)
                lost = max(lost, 1 - keys / most_keys)
            if running.done():
                break
            time.sleep(WATCH_SECONDS)
    return running.result() | {"get": reader["latency"]["GET"], "resident": resident, "lost": lost}


def changing(server: Server, limit: int) -> Phases:
    fitting = limit / KEY_BYTES[100]
    write(server, 0.75 * fitting, 100)
    return {BEGINS: observe(server, lambda: write(server, 0.5 * fitting, 100), counts_keys=True),
            LARGER: observe(server, lambda: write(server, 1.5 * limit / 5000, 5000)),
            SMALLER: observe(server, lambda: write(server, limit / 600, 600))}


def long_full(label: str, size: int, server: Server, limit: int) -> Phases:
    fitting = limit / KEY_BYTES[size]
    write(server, 1.1 * fitting, size)
    return {label: observe(server, lambda: write(server, 0.4 * fitting, size))}


def zipf(label: str, server: Server, limit: int) -> Phases:
    fitting = limit // KEY_BYTES[100]

    def read(count: int, seed: int) -> Figures:
        return server.bench("--ratio", "0:1", "--fill-misses", "--dist", "zipf:0.9", "--keys", 4 * fitting,
                            "--size", 100, "--requests", count, "--seed", seed, *CLIENTS)

    write(server, fitting, 100)
    read(fitting, seed=1)
    return {label: observe(server, lambda: read(fitting // 2, seed=2))}


@dataclasses.dataclass
class Trial:
    labels: list[str]
    course: Course
    limit: int


def plan(megabytes: int) -> list[Trial]:
    large, small = megabytes << 20, max(64, megabytes // SMALL_SHARE) << 20
    trials = [Trial([BEGINS, LARGER, SMALLER], changing, large)]
    for label, limit, size in (("long full", large, 100), (f"long full, {small >> 20} MiB", small, 100),
                               ("long full, values of 1 000 bytes", large, 1000)):
        trials.append(Trial([label], functools.partial(long_full, label, size), limit))
    label = "Zipf reads that set what they miss"
    return [*trials, Trial([label], functools.partial(zipf, label), large)]


def run_trial(trial: Trial, options: harness.Options) -> dict[str, list[Phases]]:
    def run(start: Callable[[], Server]) -> Phases:
        with start() as server:
            phases = trial.course(server, trial.limit)
        return {label: figures | {"limit": trial.limit} for label, figures in phases.items()}

    starts: dict[str, Callable[[], Server]] = {
        name: functools.partial(servers.start_release, program, "--maxmemory", trial.limit,
                                "--maxmemory-policy", "allkeys-lru")
        for name, program in options.releases.items()}
    starts["Torc"] = functools.partial(servers.start_torc, "--memory", trial.limit)
    return harness.take_turns(options.rounds,
                              {name: functools.partial(run, start) for name, start in starts.items()})


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    rows: dict[str, dict[str, list[Figures]]] = {}  # by row and column
    for trial in plan(options.megabytes):
        if any(map(report.wants, trial.labels)):
            columns = run_trial(trial, options)
            rows |= {label: {name: [phases[label] for phases in rounds] for name, rounds in columns.items()}
                     for label in trial.labels}

    def each(label: str, figure: Callable[[Figures], float]) -> dict[str, list[float]]:
        return {name: list(map(figure, rounds)) for name, rounds in rows[label].items()}

    def ratios(title: str, figure: Callable[[Figures], float], unit: str) -> None:
        for label in rows:
            report.table(title, rows[label])
            report.ratios(label, each(label, figure), unit)

    ratios(f"CPU per operation, {rounded(options.megabytes, 1)} MiB", lambda seen: seen["cpu_us"], "µs")
    ratios("p99 of a GET", lambda seen: seen["get"]["p99_us"] / 1e3, "ms")
    ratios("the longest GET", lambda seen: seen["get"]["max_us"] / 1e3, "ms")
    for label in rows:
        report.table("peak resident size, of the limit", rows[label])
        report.medians(label, each(label, lambda seen: 100 * seen["resident"] / seen["limit"]), "%")
    for label in rows:
        report.table("keys and hits", rows[label])
        if label == BEGINS:
            report.medians("evicted beyond what the writes add, as the server first fills",
                           each(label, lambda seen: 100 * seen["lost"]), "%")
        elif label.startswith("Zipf"):
            misses = each(label, lambda seen: 100 - 100 * seen["hit_ratio"])
            report.medians("Zipf reads that miss", misses, "%")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(3, 1)
    benchmark.size("megabytes", "of each server", 2048, 256, 64)
    benchmark.only()
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
