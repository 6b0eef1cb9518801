#!/usr/bin/python3
"""Job queues in key groups: ./dev bench queues. Each figure has its target.

Jobs a second with three nodes that keep two copies, beside one server with a replica. Both are found through
Sentinel, by the lines of docs/frameworks.md. One producer adds jobs one by one, and one worker does them.
The client's node leads the group's slot in one of three rounds. Dramatiq is measured if Python finds it.
"""

import argparse
import contextlib
import importlib.util
import itertools
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

import rows
import servers
from rows import Row
from servers import torc_cluster

import frameworks  # found through servers

BATCH = 1000  # of jobs that the pipes to and from the programs hold


@contextlib.contextmanager
def replicated(program: str) -> Iterator[list[int]]:
    """Gives the ports of sentinels, as the next one does."""
    with contextlib.ExitStack() as stack:
        port = stack.enter_context(torc_cluster.running_server(program, "--repl-diskless-sync-delay", 0))
        replica = stack.enter_context(torc_cluster.running_server(program, "--replicaof", "127.0.0.1", port))
        raw = stack.enter_context(torc_cluster.Raw(replica))
        torc_cluster.wait_until(lambda: b"master_link_status:up" in raw.command("INFO"))
        sentinel = torc_cluster.free_port_base(1)
        file = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())) / "sentinel.conf"
        file.write_text(f"bind 127.0.0.1\nport {sentinel}\nsentinel monitor mymaster 127.0.0.1 {port} 1\n")
        process = stack.enter_context(subprocess.Popen([program, file, "--sentinel"], cwd=file.parent,
                                                       stdout=subprocess.DEVNULL))
        stack.callback(process.kill)
        torc_cluster.wait_until(lambda: torc_cluster.Raw(sentinel).socket.close() is None)
        yield [sentinel] * 3


@contextlib.contextmanager
def nodes(name: str, number: int, grouped: bool) -> Iterator[list[int]]:
    with torc_cluster.Cluster(3, ["--threads", 1, "--sentinel-port", torc_cluster.SENTINEL_PORT]) as cluster:
        with torc_cluster.Raw(cluster[0].sentinel_port) as raw:
            port = int(raw.command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
        leader = cluster[(port - cluster.base + number) % 3]
        group = next(f"jobs{i}" for i in itertools.count() if cluster.primary(f"jobs{i}") is leader)
        if grouped:
            subprocess.run([torc_cluster.BUILD / "client" / "torc-ring", "-s", f"127.0.0.1:{port}", "group",
                            "add", group, *frameworks.PREFIXES[name], "--keep", "--yes"],
                           stdout=subprocess.DEVNULL, check=True)
        yield [node.sentinel_port for node in cluster.nodes]


def seconds(queue: frameworks.Jobs, lines: list[str]) -> float:
    began = time.monotonic()
    for at in range(0, len(lines), BATCH):
        queue.add(lines[at:at + BATCH])
        queue.wait(lines[at:at + BATCH])
    return time.monotonic() - began


def run(name: str, sentinels: list[int], jobs: int) -> dict[str, float]:
    with frameworks.running(name, sentinels) as queue:
        seconds(queue, ["warm"])
        figures = {"jobs a second": jobs / seconds(queue, [str(number) for number in range(jobs)])}
        if name == "bullmq":
            for _ in range(0, jobs, 1000):
                seconds(queue, ["fill"])
            figures |= {f"{verb}, ms": 1000 * seconds(queue, [verb]) for verb in ("drain", "clean")}
        return figures


def measure(options: argparse.Namespace, name: str) -> list[Row]:
    if name == "dramatiq" and importlib.util.find_spec(name) is None:
        return [Row(name, f"{name}: jobs a second", None, at_least=0.7, missing="not found")]
    ours, theirs = [], []
    for number in range(options.rounds):
        with replicated(options.server) as sentinels:
            theirs.append(run(name, sentinels, options.jobs))
        with nodes(name, number, not options.no_group) as sentinels:
            ours.append(run(name, sentinels, options.jobs))
    shown = []
    for figure in ours[0]:
        means = {side: statistics.mean(each[figure] for each in seen)
                 for side, seen in (("cluster", ours), ("server", theirs))}
        table = [["", figure], *([side, f"{mean:.1f}"] for side, mean in means.items())]
        row = Row(f"{name} {figure}", f"{name}: {figure}, of the server's",
                  means["cluster"] / means["server"], figures=means, table=table)
        if figure.startswith("jobs"):
            row.at_least = 0.7
        else:
            row.target = 2
        shown.append(row)
    return shown


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench queues", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=frameworks.PROGRAMS, help="this framework (all)")
    parser.add_argument("--server", default="redis-server", help="to compare with (redis-server)")
    parser.add_argument("--jobs", type=rows.count, help="in each run (3000)")
    parser.add_argument("--no-group", action="store_true", help="leave the keys in all slots")
    rows.add_run_options(parser, 3, shown="mean")
    options = parser.parse_args()
    options.jobs = options.jobs or (50 if options.quick else 3000)
    options.rounds = options.rounds or (1 if options.quick else 3)
    shown = []
    for name in [options.only] if options.only else frameworks.PROGRAMS:
        measured = measure(options, name)
        rows.print_group(name, measured)
        shown += measured
    rows.finish(options, servers.machine(), shown)


if __name__ == "__main__":
    try:
        main()
    except (AssertionError, subprocess.SubprocessError, OSError) as error:
        sys.exit(f"queues.py: {error}")
