#!/usr/bin/python3
"""Moving in: ./dev bench imports. The time of torc-ring import into three nodes with two copies, against
the time in which the source loads the same file; the lag of --follow; and the memory of the tool.
"""

import argparse
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import rows
import servers
from rows import Row
from servers import torc_cluster

RING = torc_cluster.BUILD / "client" / "torc-ring"
NODES = 3
MB = 10**6
TIME_TARGET, LAG_TARGET_MS, MEMORY_TARGET_MB = 2, 100, 100
PROBE_PAUSE_S = 0.005
PATIENCE_S = 600


class Source(servers.Server):
    """It answers while it loads a file."""


def start_source(program: str, file: Path | None = None) -> Source:
    folder = Path(tempfile.mkdtemp(prefix="torc-bench."))
    port = torc_cluster.free_port_base(1)
    if file is not None:
        (folder / "dump.rdb").symlink_to(file)
    return Source([program, "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", folder,
                   "--repl-diskless-sync-delay", 0], port, folder, servers.ALL_CORES)


def new_cluster() -> torc_cluster.Cluster:
    return torc_cluster.Cluster(NODES, ["--threads", 1, "--copies", 2])


def start_ring(cluster: torc_cluster.Cluster, *arguments: object) -> subprocess.Popen[str]:
    return subprocess.Popen([RING, "-s", f"127.0.0.1:{cluster[0].port}", *map(str, arguments)], text=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def await_ring(process: subprocess.Popen[str]) -> dict[str, float]:
    """Its CPU time, and its most memory. The latter is at least that of this script, which has forked it."""
    out = process.stdout.read()
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        raise servers.Failed(f"torc-ring: {out[-500:]}")
    return {"tool_cpu_s": usage.ru_utime + usage.ru_stime, "tool_mb": usage.ru_maxrss * 1024 / MB}


def load(program: str, file: Path) -> dict[str, float]:
    """The time is the one that the server logs, without its start."""
    with start_source(program, file) as source:
        found = torc_cluster.wait_until(
            lambda: re.search(r"DB loaded from disk: ([\d.]+)", source.log.read_text()), PATIENCE_S)
        return {"seconds": max(float(found[1]), 0.001), "servers_cpu_s": source.cpu_ns() / 1e9}


def import_file(file: Path, keys: int) -> dict[str, float]:
    with new_cluster() as cluster:
        def cpu_s() -> float:
            return sum(servers.cpu_ns(node.process) for node in cluster.nodes) / 1e9

        before, began = cpu_s(), time.monotonic()
        figures = await_ring(start_ring(cluster, "import", file))
        figures |= {"seconds": time.monotonic() - began, "servers_cpu_s": cpu_s() - before}
        if cluster[0].ask("DBSIZE") != keys:
            raise servers.Failed("keys are missing after the import")
        return figures


def file_rows(options: argparse.Namespace, file: Path) -> list[Row]:
    with start_source(options.server) as source:
        servers.run_bench(source, "--keys", options.keys, "--size", options.size, "--load", "--seconds", 0,
                          "--clients", 4, "--pipeline", 64)
        with torc_cluster.Raw(source.port, PATIENCE_S) as raw:
            raw.command("SAVE")
        shutil.move(source.folder / "dump.rdb", file)
    seen = rows.medians(options.rounds, {"source": lambda: load(options.server, file),
                                         "torc": lambda: import_file(file, options.keys)})
    names = ("seconds", "servers_cpu_s", "tool_cpu_s")
    table = [[f"{file.stat().st_size / MB:.0f} MB", "seconds", "CPU s of servers", "of the tool"]] + [
        [who, *(f"{one.get(name, 0):.2f}" for name in names)] for who, one in seen.items()]
    return [Row("time", f"import of {options.keys} keys, to loading them",
                seen["torc"]["seconds"] / seen["source"]["seconds"], target=TIME_TARGET, table=table,
                figures=seen),
            memory_row("file", "for that file", seen["torc"]["tool_mb"])]


def memory_row(name: str, what: str, megabytes: float) -> Row:
    return Row(f"memory {name}", f"tool's memory {what}", megabytes, unit=" MB", form=".0f",
               target=MEMORY_TARGET_MB)


def probe_ms(source: torc_cluster.Raw, target: torc_cluster.Raw) -> float:
    """From a write at the source until a client of the cluster reads it."""
    began = time.monotonic()
    written = b"%d" % source.command("INCR", "probe")
    while target.command("GET", "probe") != written:
        if time.monotonic() - began > 60:
            raise servers.Failed("a write has not arrived within a minute")
        time.sleep(0.001)
    return 1000 * (time.monotonic() - began)


def lag_rows(options: argparse.Namespace) -> list[Row]:
    lags = []
    with start_source(options.server) as source, new_cluster() as cluster, ThreadPoolExecutor(1) as pool, \
            torc_cluster.Raw(source.port, 60) as at_source, cluster[0].raw(limit=60) as at_target:
        process = start_ring(cluster, "import", f"redis://127.0.0.1:{source.port}", "--follow")
        try:
            if not any(line.startswith("caught up") for line in process.stdout):
                raise servers.Failed("torc-ring has not caught up")
            writes = pool.submit(servers.run_bench, source, "--keys", options.keys, "--size", options.size,
                                 "--ratio", "1:0", "--rate", options.rate, "--seconds", options.seconds,
                                 "--clients", 4, "--pipeline", 256)
            while not writes.done() or not lags:
                lags.append(probe_ms(at_source, at_target))
                time.sleep(PROBE_PAUSE_S)
            figures = {"writes_a_second": writes.result()["operations_per_second"],
                       "median_ms": statistics.median(lags), "max_ms": max(lags),
                       "nodes_cpu_s": sum(servers.cpu_ns(node.process) for node in cluster.nodes) / 1e9}
        finally:
            process.terminate()
        figures |= await_ring(process)
        syncs = sum(int(source.info()[name]) for name in ("sync_full", "sync_partial_ok"))
    table = [["writes a second", "median ms", "CPU s of nodes", "of the tool"],
             [f"{figures['writes_a_second']:.0f}",
              *(f"{figures[name]:.2f}" for name in ("median_ms", "nodes_cpu_s", "tool_cpu_s"))]]
    return [Row("lag", f"longest lag behind {options.rate} writes a second", max(lags), unit=" ms",
                form=".0f", target=LAG_TARGET_MS, table=table, figures=figures),
            Row("drops", "times that the source dropped the tool", syncs - 1, form=".0f", target=0),
            memory_row("follow", "meanwhile", figures["tool_mb"])]


def large_value_row(options: argparse.Namespace) -> Row:
    """A switch copies the value, and compares it."""
    with start_source(options.server) as source, new_cluster() as cluster:
        for _ in range(options.large):
            source.command("APPEND", "large", os.urandom(MB))
        url = f"redis://127.0.0.1:{source.port}"
        figures = await_ring(start_ring(cluster, "import", url, "--switch", "--yes"))
    return memory_row("large", f"besides a value of {options.large} MB", figures["tool_mb"] - options.large)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench imports", description=__doc__)
    parser.add_argument("--server", metavar="PROGRAM", help="the source (valkey-server, or redis-server)",
                        default=shutil.which("valkey-server") or "redis-server")
    parser.add_argument("--keys", type=rows.count, help="keys in the file (10000000)")
    parser.add_argument("--size", type=rows.count, default=64, help="bytes of a value (64)")
    parser.add_argument("--rate", type=rows.count, help="writes a second at the source (50000)")
    parser.add_argument("--seconds", type=rows.seconds, help="for so long (20)")
    parser.add_argument("--large", type=rows.count, metavar="MB", help="size of the large value (200)")
    rows.add_run_options(parser, 3)
    options = parser.parse_args()
    for name, quick, full in (("keys", 2000, 10_000_000), ("rate", 1000, 50_000), ("seconds", 0.2, 20),
                              ("large", 1, 200), ("rounds", 1, 3)):
        setattr(options, name, getattr(options, name) or (quick if options.quick else full))
    return options


def main() -> None:
    options = parse()
    with tempfile.TemporaryDirectory(prefix="torc-bench.") as folder:
        shown = file_rows(options, Path(folder) / "dump.rdb")
    shown += [*lag_rows(options), large_value_row(options)]
    rows.print_group(f"From {options.server}", shown)
    rows.finish(options, servers.machine(), shown)


if __name__ == "__main__":
    try:
        main()
    except (servers.Failed, OSError) as error:
        sys.exit(f"imports.py: {error}")
