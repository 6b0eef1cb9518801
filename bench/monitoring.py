#!/usr/bin/python3
"""What monitoring costs a node: ./dev bench monitoring [--clients N] [--keys N] [--seconds N]

- The time of a scrape of /metrics, with many clients connected and every command with keys in use.
- The CPU time of three otherwise idle nodes with and without an open dashboard.
- The share of a node's CPU time that finds hot and big keys under pipelined GETs and SETs, by perf.
"""

import argparse
import collections
import contextlib
import http.client
import pathlib
import re
import statistics
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))

from torc_cluster import BENCH, Cluster, Node, raise_file_limit  # noqa: E402 (found by the line above)

SCRAPES = 50
SAMPLING = re.compile(r" (key_stats|key_sketch|hot_keys|big_keys|profile)_")


def get(connection: http.client.HTTPConnection, path: str) -> bytes:
    connection.request("GET", path)
    response = connection.getresponse()
    assert response.status == 200, path
    return response.read()


def cpu_seconds(node: Node, thread_prefix: str = "") -> float:
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks
               if (task / "comm").read_text().startswith(thread_prefix)) / 1e9


def run(*words: object) -> str:
    return subprocess.check_output([str(word) for word in words], text=True)


def load_command(node: Node, keys: int) -> list[object]:
    return [BENCH, "-q", "-s", f"127.0.0.1:{node.port}", "--mode", "direct", "--clients", 16,
            "--pipeline", 64, "--keys", keys]


def use_every_command(node: Node) -> None:
    """A call without its arguments is refused, which is enough to give the command its metrics."""
    with node.raw() as raw:
        for name, _, _, first_key, *_ in raw.command("COMMAND"):
            if first_key > 0:
                raw.command(name)


def measure_scrapes(node: Node, clients: int) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(clients):
            stack.enter_context(node.raw())
        connection = http.client.HTTPConnection("127.0.0.1", node.http_port)
        times = []
        cpu_before = cpu_seconds(node, "MHD")
        for _ in range(SCRAPES):
            started = time.monotonic()
            size = len(get(connection, "/metrics"))
            times.append(time.monotonic() - started)
        cpu = (cpu_seconds(node, "MHD") - cpu_before) / SCRAPES
    print(f"/metrics with {clients} clients: {size / 1000:.0f} kB, "
          f"median {1000 * statistics.median(times):.1f} ms, CPU {1000 * cpu:.1f} ms")


def measure_dashboard(nodes: list[Node], seconds: int) -> None:
    """Seconds with and without a refresh are mixed, so that both see the same machine."""
    connection = http.client.HTTPConnection("127.0.0.1", nodes[0].http_port)
    used: dict[tuple[Node, bool], list[float]] = collections.defaultdict(list)
    for is_open in [True, False, False, True] * ((seconds + 1) // 2):
        before = {node: cpu_seconds(node) for node in nodes}
        if is_open:
            get(connection, "/dashboard/figures")
        time.sleep(1)
        for node in nodes:
            used[node, is_open].append(cpu_seconds(node) - before[node])
    size = sum(file.stat().st_size for file in (ROOT / "node" / "admin" / "page").iterdir())
    print(f"dashboard: {size / 1000:.0f} kB of files")
    for node in nodes:
        watched, alone = (statistics.median(used[node, is_open]) for is_open in (True, False))
        print(f"  {'the serving node' if node is nodes[0] else 'another node'}: "
              f"{watched - alone:.2%} of a core ({watched:.2%} open, {alone:.2%} closed)")


def measure_sampling(title: str, node: Node, keys: int, requests: int) -> None:
    record = node.cluster.folder / "perf.data"
    perf = ["perf", "record", "-qgN", "-e", "cpu-clock", "-F", 5000, "-o", record, "-p", node.process.pid]
    run(*perf, "--", *load_command(node, keys), "--no-load", "--requests", requests)
    stacks = run("perf", "script", "--no-inline", "-F", "ip,sym", "-i", record).strip().split("\n\n")
    sampling = sum(SAMPLING.search(stack) is not None for stack in stacks)
    print(f"{title}: {sampling / len(stacks):.2%} of the node's CPU time ({len(stacks)} samples)")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench monitoring", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clients", type=int, default=10000, help="during the scrapes (default 10000)")
    parser.add_argument("--keys", type=int, default=200000, help="in the cluster (default 200000)")
    parser.add_argument("--seconds", type=int, default=10, help="with the dashboard open (default 10)")
    options = parser.parse_args()
    raise_file_limit()
    with Cluster(3, ["--clients-max", options.clients + 100]) as cluster:
        run(*load_command(cluster[0], options.keys), "--seconds", 0)
        for node in cluster.nodes:
            use_every_command(node)
        measure_dashboard(cluster.nodes, options.seconds)
        measure_scrapes(cluster[0], options.clients)
    with Cluster(1, ["--threads", 1]) as cluster:
        run(*load_command(cluster[0], options.keys), "--seconds", 0)
        measure_sampling("hot and big keys", cluster[0], options.keys, 5_000_000)
        cluster[0].ask("HOTKEYS", "START", "METRICS", 2, "CPU", "NET")
        measure_sampling("with a HOTKEYS session, less its clock reads", cluster[0], options.keys, 500_000)


if __name__ == "__main__":
    main()
