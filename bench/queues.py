#!/usr/bin/python3
"""Job queues in key groups, and what groups cost other requests.

Three nodes that keep two copies, beside one server with a replica. Both are found through Sentinel,
by the lines of docs/frameworks.md. One producer adds jobs one by one, and one worker does them. The
client's node leads the group's slot in one of three rounds, so the mean of the rounds is shown.
Dramatiq is measured if Python finds it. Instructions are those that parse and execute a request.
"""

import contextlib
import importlib.util
import itertools
import pathlib
import re
import statistics
import string
import subprocess
import tempfile
import time
from collections.abc import Iterator

import harness
import servers
from report import Report
from servers import torc_cluster

import frameworks  # found through servers

BATCH = 1000  # of jobs that the pipes to and from the programs hold
GROUPS = string.ascii_lowercase[:20]  # each has the prefix "NAME-queue:"
PATIENT = ("--io", "poll", "--stuck-after-ms", -1, "--proxy-timeout-ms", 60000)  # for callgrind
REQUESTS = {f"`{name}` of a key {where}": (name, prefix)
            for where, prefix in (("outside", "key:0000"), ("in a group", "k-queue:"))
            for name in ("SET", "GET")}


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
        primary = cluster[(port - cluster.base + number) % 3]
        group = next(f"jobs{i}" for i in itertools.count() if cluster.primary(f"jobs{i}") is primary)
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
            figures |= {f"ms for `{verb}`": 1000 * seconds(queue, [verb]) for verb in ("drain", "clean")}
        return figures


def compare(options: harness.Options, report: Report, name: str) -> None:
    (release, program), *_ = options.releases.items()
    seen: dict[str, list[dict[str, float]]] = {release: [], "Torc": []}
    for number in range(options.rounds):
        with replicated(program) as sentinels:
            seen[release].append(run(name, sentinels, options.jobs))
        with nodes(name, number, not options.no_group) as sentinels:
            seen["Torc"].append(run(name, sentinels, options.jobs))
    for figure in seen[release][0]:
        means = {side: statistics.mean(each[figure] for each in runs) for side, runs in seen.items()}
        report.row(f"{name}: {figure}", means | {"ratio": means["Torc"] / means[release]})


def callgrind(function: str) -> list[str]:
    """Counts the instructions within a function of a node, from one TIME to the next."""
    return ["valgrind", "--tool=callgrind", "--fair-sched=yes", f"--toggle-collect={function}",
            "--dump-before=time_command", "--callgrind-out-file=counts"]


def restart_under_callgrind(node: servers.Server) -> None:
    """The node must have the options PATIENT."""
    node.process.terminate()
    node.process.wait()
    node.words = [*callgrind("client_batch_run"), *node.words]
    node.start()
    torc_cluster.wait_until(lambda: node.command("DBSIZE") == 0, 60)


def count_request(node: servers.Server, name: str, prefix: str, requests: int,
                  size: int = servers.VALUE_SIZE, replica: servers.Server | None = None) -> float:
    """The instructions of a GET or SET, at a node under callgrind: that which is asked, or its replica."""
    counted = replica or node
    value = ["v" * size] if name == "SET" else []
    batch = b"".join(torc_cluster.encode(name, f"{prefix}{i:04}", *value) for i in range(64))
    with node.connect() as raw:
        for repeats in (1, requests // 64):  # the first batch creates the keys
            for _ in range(repeats):
                raw.send(batch)
                assert not any(isinstance(raw.reply(), Exception) for _ in range(64))
            counted.command("TIME")
    newest = max(counted.folder.glob("counts.*"), key=lambda path: int(path.suffix[1:]))
    total = re.search(r"^totals: (\d+)", newest.read_text(), re.M)
    assert total is not None
    return int(total[1]) / (requests // 64 * 64)


def count_instructions(groups: str, requests: int, tenants: str = "") -> dict[str, float]:
    """For each row of REQUESTS. The node gets its groups or tenants, and starts again under callgrind."""
    with servers.start_torc(*PATIENT, cores=servers.ALL_CORES) as node:
        torc_cluster.wait_until(lambda: node.command("DBSIZE") == 0)
        for name in groups:
            node.command("TORC.GROUP", "ADD", name, "PREFIXES", f"{name}-queue:")
        for name in tenants:
            torc_cluster.wait_until(lambda: node.command("TORC.TENANT", "SET", name, "PREFIX",
                                                         f"{name}-queue:", "LIMIT", "1gb") == b"OK")
        restart_under_callgrind(node)
        assert len(node.command("TORC.GROUP", "LIST")) == len(groups)
        if tenants:
            torc_cluster.wait_until(lambda: len(node.command("TORC.TENANT", "LIST")) == len(tenants), 60)
        # The node times each call that seems slow, as some do under callgrind. That only adds instructions.
        return {label: min(count_request(node, *request, requests) for _ in range(8))
                for label, request in REQUESTS.items()}


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    report.table("in a key group", [next(iter(options.releases)), "Torc", "ratio"])
    for name in frameworks.PROGRAMS:
        if report.wants(name) and (name != "dramatiq" or importlib.util.find_spec(name) is not None):
            compare(options, report, name)
    if report.wants("instructions"):
        report.table("instructions", ["no group", f"{len(GROUPS)} groups", "ratio"])
        without, grouped = (count_instructions(groups, 6400) for groups in ("", GROUPS))
        for label in REQUESTS:
            report.row(label, dict(zip(report.columns, (without[label], grouped[label],
                                                        grouped[label] / without[label]))))


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(3, 3)
    benchmark.size("jobs", "in each run", 3000, 1000, 50)
    benchmark.peers(servers.VALKEY)
    benchmark.only()
    benchmark.add_argument("--no-group", action="store_true", help="leave the keys in all slots")
    benchmark.run(measure)
