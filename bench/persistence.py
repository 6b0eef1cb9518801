#!/usr/bin/python3
"""What persistence costs one node, beside other servers with the same appendfsync.

By default each server has one worker, and its files are in TMPDIR, which must be on a real
disk. Keys have 10 bytes. Values have 64, or 1 KB for the checkpoint. CPU and
memory include those of forked children. The other servers start from an RDB
file, and Torc from its snapshot; both find them in the page cache.
"""

import contextlib
import functools
import os
import pathlib
import re
import threading
import time
from collections.abc import Callable, Iterator

import harness
import servers
from report import Report, rounded
from servers import Server, torc_cluster

Start = Callable[[str], Server]  # given off, snapshot, everysec or always
Rows = dict[tuple[str, str], float]  # by label and unit

MB = 10**6
LARGE = 1024
SET = ["--ratio", "1:0"]
READER = ["--ratio", "0:1", "--key-prefix", "other:", "--keys", 1000, "--clients", 4, "--rate", 2000]
SAMPLE_SECONDS = 0.05


def start_release(program: str, mode: str) -> Server:
    log = ["--appendonly", "yes", "--appendfsync", mode] if mode in ("everysec", "always") else []
    return servers.start_release(program, *log, cores=servers.ALL_CORES)


def start_torc(mode: str, threads: int = 1) -> Server:
    server = servers.start_torc("--persist", mode, "--data-dir", "data", "--threads", threads,
                                cores=servers.ALL_CORES)
    servers.wait_serves(server)
    return server


def wait_checkpoint_ends(server: Server, after: int = -1) -> None:
    """`after`: how many there were before the one that is awaited."""
    def has_ended() -> bool:
        info = server.info("persistence")
        return (info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0"
                and int(info["aof_rewrites"]) > after)

    torc_cluster.wait_until(has_ended, servers.LIMIT_SECONDS, "the checkpoint has ended")


def cpu_us(server: Server) -> float:
    """With the children that have ended."""
    fields = pathlib.Path(f"/proc/{server.process.pid}/stat").read_text().rpartition(")")[2].split()
    return server.cpu_ns() / 1e3 + 1e6 * (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def memory_bytes(server: Server) -> int:
    """With the pages that forked children no longer share."""
    pid, total = server.process.pid, server.resident_bytes()
    for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        with contextlib.suppress(OSError):  # it has just ended
            text = pathlib.Path(f"/proc/{child}/smaps_rollup").read_text()
            total += 1024 * sum(map(int, re.findall(r"Private_Dirty: +(\d+)", text)))
    return total


def disk_bytes(server: Server) -> int:
    total = 0
    for folder, _, names in os.walk(server.folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += 512 * os.stat(os.path.join(folder, name)).st_blocks
    return total


@contextlib.contextmanager
def sampled(look: Callable[[Server], int], server: Server) -> Iterator[list[int]]:
    """Looks before, during and after the block."""
    seen, ended = [look(server)], threading.Event()

    def watch() -> None:
        while not ended.wait(SAMPLE_SECONDS):
            seen.append(look(server))

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield seen
    finally:
        ended.set()
        thread.join()
    seen.append(look(server))


def cpu(options: harness.Options, start: Start) -> Rows:
    """The checkpoints that the writes cause are counted."""
    rows: Rows = {}
    for mode in ("off", "everysec"):
        with start(mode) as server:
            server.fill(options.keys)
            wait_checkpoint_ends(server)
            before = cpu_us(server)
            with sampled(disk_bytes, server) as sizes:
                done = server.bench(*SET, "--keys", options.keys, "--pipeline", 16,
                                    "--seconds", options.seconds)
                wait_checkpoint_ends(server)
            rows[f"CPU per `SET`, pipeline 16, `{mode}`", "µs"] = (
                (cpu_us(server) - before) / done["operations"])
            data = int(server.info("memory")["used_memory"])
    return rows | {("its data in memory", "MB"): data / MB, ("its most disk space", "MB"): max(sizes) / MB}


def always(options: harness.Options, start: Start) -> Rows:
    writers = [*SET, "--keys", options.keys, "--clients", 200]
    with start("always") as server:
        server.bench(*READER, "--load", "--seconds", 0)
        alone = server.bench(*READER, "--seconds", options.seconds)
        with server.under_load(*writers) as written:
            beside = server.bench(*READER, "--seconds", options.seconds)
    return {("`SET`s a second from 200 clients, `always`", ""): written["operations_per_second"],
            ("p99 of `GET` beside them", "ms"): beside["latency"]["GET"]["p99_us"] / 1000,
            ("p99 of `GET` without them", "ms"): alone["latency"]["GET"]["p99_us"] / 1000}


def checkpoint(options: harness.Options, start: Start) -> Rows:
    keys = options.megabytes * MB // LARGE
    load = [*SET, "--keys", keys, "--size", LARGE, "--rate", options.rate]
    with start("everysec") as server:
        server.fill(keys, LARGE)
        wait_checkpoint_ends(server)
        before = server.bench(*load, "--seconds", options.seconds)
        wait_checkpoint_ends(server)
        with server.under_load(*load) as during, sampled(memory_bytes, server) as sizes:
            count, began = int(server.info("persistence")["aof_rewrites"]), time.monotonic()
            server.command("BGREWRITEAOF")
            wait_checkpoint_ends(server, count)
            took = time.monotonic() - began
    return {(f"a checkpoint of {options.megabytes} MB under {options.rate} `SET`s a second", "s"): took,
            ("most memory during it, as a multiple of before", ""): max(sizes) / sizes[0],
            ("p99.9 during it", "ms"): during["latency"]["SET"]["p999_us"] / 1000,
            ("p99.9 before it", "ms"): before["latency"]["SET"]["p999_us"] / 1000}


def restart(options: harness.Options, start: Start) -> Rows:
    rows: Rows = {}
    for keys in (max(1, options.restart_keys // 10), options.restart_keys):
        with start("snapshot") as server:
            server.fill(keys)
            server.command("SAVE")
            server.process.terminate()
            server.process.wait(servers.LIMIT_SECONDS)
            began = time.monotonic()
            server.start()
            servers.wait_serves(server)
            if server.command("DBSIZE") != keys:
                raise servers.Failed("keys are missing after a restart")
            rows[f"from start to serving {rounded(keys, 1)} keys", "s"] = time.monotonic() - began
    return rows


PARTS = {part.__name__: part for part in (cpu, always, checkpoint, restart)}


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    starts: dict[str, Start] = {name: functools.partial(start_release, program)
                                for name, program in options.releases.items()}
    starts["Torc"] = functools.partial(start_torc, threads=options.threads)
    report.table("persistence, one node", starts)
    for part in options.parts:
        seen = harness.take_turns(options.rounds, {name: functools.partial(PARTS[part], options, start)
                                                   for name, start in starts.items()})
        for label, unit in seen["Torc"][0]:
            report.medians(label, {name: [rows[label, unit] for rows in rounds]
                                   for name, rounds in seen.items()}, unit)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(3, 1)
    benchmark.seconds(10, 3)
    benchmark.keys()
    benchmark.size("megabytes", "of data in the checkpoint", 4000, 500, 2)
    benchmark.size("rate", "writes a second during it", 10_000, 10_000, 1000)
    benchmark.size("restart-keys", "keys to start with; and a tenth of them", 10_000_000, 2_000_000, 2000)
    benchmark.size("threads", "of Torc; so many also load its files, at most four", 1, 1, 1)
    benchmark.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS), metavar="PART",
                           help=f"of {', '.join(PARTS)} (all)")
    benchmark.peers(servers.VALKEY)
    benchmark.run(measure)
