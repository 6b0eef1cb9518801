#!/usr/bin/python3
"""Moving in and out of three nodes with two copies.

The time of torc-ring import, against the time in which the source loads the
same file; what clients notice of an export; the lag of --follow; and the
memory of the tool.
"""

import contextlib
import os
import re
import shutil
import statistics
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
import servers
from report import Report
from servers import RING, Figures, torc_cluster

MB = 10**6
PROBE_PAUSE_S = 0.005
QUANTILES = {"p50": "p50_us", "p99": "p99_us", "p99.9": "p999_us"}


def new_cluster() -> torc_cluster.Cluster:
    return torc_cluster.Cluster(3, servers.cluster_options())


def start_source(options: harness.Options, *arguments: object) -> servers.Server:
    return servers.start_release(next(iter(options.releases.values())), *arguments, cores=servers.ALL_CORES)


@contextlib.contextmanager
def running_ring(cluster: torc_cluster.Cluster, *arguments: object) -> Iterator[servers.Process]:
    with subprocess.Popen([RING, "-s", f"127.0.0.1:{cluster[0].port}", *map(str, arguments)], text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        try:
            yield process
        finally:
            process.kill()


def await_ring(process: servers.Process) -> dict[str, float]:
    """Its CPU time, and its most memory. The latter is at least that of this script, which has forked it."""
    out = "".join(process.stdout or ())
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        raise servers.Failed(f"torc-ring: {out[-500:]}")
    return {"CPU seconds of the tool": usage.ru_utime + usage.ru_stime,
            "MB of the tool": usage.ru_maxrss * 1024 / MB}


def run_ring(cluster: torc_cluster.Cluster, *arguments: object) -> dict[str, float]:
    nodes = servers.cluster_target(cluster)
    before_ns, began = nodes.cpu_ns(), time.monotonic()
    with running_ring(cluster, *arguments) as process:
        figures = await_ring(process)
    return {"seconds": time.monotonic() - began,
            "CPU seconds of servers": (nodes.cpu_ns() - before_ns) / 1e9} | figures


def load(options: harness.Options, file: Path) -> dict[str, float]:
    """The time is the one that the server logs, without its start."""
    with start_source(options, "--dir", file.parent) as source:
        found = torc_cluster.wait_until(
            lambda: re.search(r"DB loaded from disk: ([\d.]+)", source.log.read_text()),
            servers.LIMIT_SECONDS)
        return {"seconds": float(found[1]), "CPU seconds of servers": source.cpu_ns() / 1e9}


def import_file(options: harness.Options, file: Path) -> dict[str, float]:
    with new_cluster() as cluster:
        figures = run_ring(cluster, "import", file)
        if cluster[0].ask("DBSIZE") != options.keys:
            raise servers.Failed("keys are missing after the import")
        return figures


def measure_file(options: harness.Options, report: Report, folder: Path) -> None:
    file = folder / "dump.rdb"
    with start_source(options, "--dir", folder) as source:
        source.fill(options.keys)
        source.command("SAVE")
    seen = harness.take_turns(options.rounds, {
        f"{next(iter(options.releases))} loads it": lambda: load(options, file),
        "`torc-ring import`": lambda: import_file(options, file)})
    report.table(f"a file of {options.keys} keys", seen["`torc-ring import`"][0])
    for who, rounds in seen.items():
        report.medians(who, {name: [one[name] for one in rounds] for name in rounds[0]})


def measure_export(options: harness.Options, report: Report, folder: Path) -> None:
    keys = min(options.keys, 2_000_000)
    words = ["--keys", keys, "--clients", 50, "--rate", options.rate // 5]
    seen: dict[str, list[Figures]] = {"before": [], "during": []}
    speeds = []
    with new_cluster() as cluster:
        nodes = servers.cluster_target(cluster)
        nodes.fill(keys)
        for _ in range(options.rounds):
            seen["before"].append(nodes.bench(*words, "--seconds", options.seconds / 5))
            with nodes.under_load(*words) as during:
                seconds = run_ring(cluster, "export", folder / "export.rdb", "--replace")["seconds"]
            seen["during"].append(during)
            speeds.append((folder / "export.rdb").stat().st_size / MB / seconds)
    report.table(f"latency at {options.rate // 5} requests a second", QUANTILES)
    for phase, rounds in seen.items():
        report.medians(f"{phase} an export", {
            head: [max(kind[name] for kind in one["latency"].values()) / 1000 for one in rounds]
            for head, name in QUANTILES.items()}, "ms")
    report.note(f"The export wrote {statistics.median(speeds):.0f} MB a second.")


def probe_ms(source: torc_cluster.Raw, target: torc_cluster.Raw) -> float:
    """From a write at the source until a client of the cluster reads it."""
    began = time.monotonic()
    written = b"%d" % source.command("INCR", "probe")
    while target.command("GET", "probe") != written:
        if time.monotonic() - began > 60:
            raise servers.Failed("a write has not arrived within a minute")
        time.sleep(0.001)
    return 1000 * (time.monotonic() - began)


def measure_lag(options: harness.Options, report: Report) -> None:
    lags: list[float] = []
    with start_source(options) as source, new_cluster() as cluster, ThreadPoolExecutor(1) as pool, \
            source.connect() as at_source, cluster[0].raw(limit=60) as at_target, \
            running_ring(cluster, "import", f"redis://127.0.0.1:{source.port}", "--follow") as process:
        if not any(line.startswith("caught up") for line in process.stdout or ()):
            raise servers.Failed("torc-ring has not caught up")
        writes = pool.submit(source.bench, "--keys", options.keys, "--ratio", "1:0", "--rate", options.rate,
                             "--seconds", options.seconds, "--clients", 4, "--pipeline", 256)
        while not writes.done() or not lags:
            lags.append(probe_ms(at_source, at_target))
            time.sleep(PROBE_PAUSE_S)
        process.terminate()
        megabytes = await_ring(process)["MB of the tool"]
        if sum(int(source.info()[name]) for name in ("sync_full", "sync_partial_ok")) != 1:
            raise servers.Failed("the source has dropped torc-ring")
    figures = {"writes a second": writes.result()["operations_per_second"],
               "median ms": statistics.median(lags), "longest ms": max(lags), "MB of the tool": megabytes}
    report.table("lag", figures)
    report.row("`--follow`", figures)


def measure_large_value(options: harness.Options, report: Report) -> None:
    """A switch copies the value, and compares it."""
    with start_source(options) as source, new_cluster() as cluster:
        for _ in range(options.large):
            source.command("APPEND", "large", os.urandom(MB))
        figures = run_ring(cluster, "import", f"redis://127.0.0.1:{source.port}", "--switch", "--yes")
    report.table(f"a value of {options.large} MB", figures)
    report.row("`--switch`", figures)


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    folder = servers.new_folder()
    stack.callback(shutil.rmtree, folder)
    if report.wants("torc-ring import"):
        measure_file(options, report, folder)
    if report.wants("during an export"):
        measure_export(options, report, folder)
    if report.wants("--follow"):
        measure_lag(options, report)
    if report.wants("--switch"):
        measure_large_value(options, report)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.peers(servers.VALKEY)
    benchmark.only()
    benchmark.rounds(3, 1)
    benchmark.seconds(20, 10)
    benchmark.keys(10_000_000, 10_000_000)
    benchmark.size("rate", "writes a second at the source", 50_000, 50_000, 1000)
    benchmark.size("large", "megabytes of the large value", 200, 200, 1)
    benchmark.run(measure)
