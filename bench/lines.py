#!/usr/bin/python3
"""The cache lines that the workers of a node take from each other.

A node with four workers runs under tools/shared_lines.c, a tool for valgrind.
Each of 16 clients sends pipelines on keys in slots of its own. So the workers
need no common line, except once in a batch. The table has how often a line would
move between cores for each command, at worst. A line that every command writes
adds about 0.5. Below the table come the places in the code that add most.

Valgrind makes commands slow, and so exaggerates what goes by the clock. Such things
are left out: the first worker, which walks all slots on a timer, the searches for
large slots and expired keys, and the samples for hot keys, of which every slow
command gives one. No node is full, since valgrind's own memory would count.
"""

import collections
import contextlib
import os
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Callable

import harness
import servers
from report import Report
from servers import torc_cluster

WORKERS, CLIENTS, PIPELINE = 4, 16, 128
NAMED_FROM = 0.05  # moves for each command
VALUE = "v" * servers.VALUE_SIZE
SCRIPT = f"return redis.call('set', KEYS[1], '{VALUE}')"
LOGIN = ("application", "secret")
SETTINGS: dict[str, tuple[list[object], int]] = {  # the options of the nodes, and how many there are
    "one node": ([], 1),
    "with users": ([], 1),
    "with a rate limit": ([], 1),
    "with `HOTKEYS START`": ([], 1),
    "with `--memory`": (["--memory", "1gb"], 1),
    "with compression": (["--memory", "1gb", "--compress", "auto"], 1),
    "with an index of all keys": ([], 1),
    "with listeners for other keys": (["--notify-keyspace-events", "K$"], 1),
    "with expiring keys": ([], 1),
    "with `--eviction lfu`": (["--eviction", "lfu"], 1),
    "with `--persist everysec`": (["--persist", "everysec"], 1),
    "with `--persist always`": (["--persist", "always"], 1),
    "with a second node": ([], 2),
}
SAMPLING = re.compile(r"hot_keys|key_sketch")
WALKING = re.compile(r"histories\.c|maintenance_sweep")
NEW_KEYS = "`SET` of new keys"
Command = Callable[[str, int], tuple[object, ...]]  # of a key, and the number of the pipeline
Places = collections.Counter[str]


def build_tool(folder: pathlib.Path) -> None:
    """Valgrind looks for a tool and for its own files in one folder."""
    def ask(*words: str) -> str:
        return subprocess.check_output(["pkg-config", *words, "valgrind"], text=True).strip()

    arch, system = ask("--variable=arch"), ask("--variable=os")
    for each in pathlib.Path(ask("--variable=prefix"), "libexec", "valgrind").iterdir():
        (folder / each.name).symlink_to(each)
    subprocess.run(["gcc", "-O2", "-fno-stack-protector", "-static", "-nodefaultlibs", "-nostartfiles",
                    "-u", "_start", f"-Wl,-Ttext-segment={ask('--variable=valt_load_address')}",
                    f"-DVGA_{arch}", f"-DVGO_{system}", f"-DVGP_{arch}_{system}",
                    "-o", folder / f"shared_lines-{arch}-{system}", servers.ROOT / "tools" / "shared_lines.c",
                    *ask("--cflags", "--libs").split(), f"-lgcc-sup-{arch}-{system}"], check=True)


def start(stack: contextlib.ExitStack, tool: str, label: str) -> list[torc_cluster.Node]:
    """Only the first node runs under the tool."""
    arguments, count = SETTINGS[label]
    cluster = torc_cluster.Cluster(count, ["--threads", WORKERS, "--io", "poll", "--proxy-timeout-ms", 60000,
                                           *arguments], steady=True)
    stack.callback(cluster.close, check=False)
    first = torc_cluster.Node(cluster, 0, cluster.base, cluster.arguments)
    first.runner = ("env", f"VALGRIND_LIB={tool}", "valgrind", "--tool=shared_lines", "--fair-sched=yes",
                    "--read-inline-info=yes")
    cluster.nodes.append(first.start())
    stack.callback(lambda: [node.process.kill() for node in cluster.nodes])
    first.wait_answers(servers.LIMIT_SECONDS)
    for _ in range(1, count):
        cluster.add()
    cluster.wait_formed(servers.LIMIT_SECONDS)
    for node in cluster.nodes:
        node.ask("DEBUG", "WORKERS", WORKERS)
    user = ("ACL", "SETUSER", LOGIN[0], "on", f">{LOGIN[1]}", "~key:*", "+@all", "-@admin")
    if "users" in label:
        torc_cluster.wait_until(lambda: first.ask(*user) == b"OK", 60, "the node takes a user")
    return list(cluster.nodes)


def keys_by_client() -> list[list[str]]:
    """Neighbouring slots belong to different clients, so that false sharing shows."""
    keys = {torc_cluster.slot_of(key): key for key in map("key:{}".format, range(400_000))}
    return [[keys[slot] for slot in range(client, CLIENTS * PIPELINE, CLIENTS)] for client in range(CLIENTS)]


def count(node: torc_cluster.Node, clients: list[torc_cluster.Raw], keys: list[list[str]], command: Command,
          rounds: int) -> Places:
    def send(number: int) -> None:
        for client, own in zip(clients, keys):
            client.send(b"".join(torc_cluster.encode(*command(key, number)) for key in own))
        for reply in (client.reply() for client in clients for _ in range(PIPELINE)):
            if isinstance(reply, Exception):
                raise servers.Failed(str(reply))

    def tell(*order: str) -> str:
        return subprocess.run(["vgdb", "--max-invoke-ms=0", f"--pid={node.process.pid}", *order], check=True,
                              capture_output=True, text=True, timeout=servers.LIMIT_SECONDS).stdout

    send(0)  # creates the keys
    workers = sorted(int(task.name) for task in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
                     if (task / "comm").read_text() == "torc-worker\n")
    tell("begin", *map(str, workers[1:]))
    for number in range(rounds):
        send(1 + number)
    places: Places = collections.Counter()
    for line in tell("end").splitlines():
        pairs, *frames = re.sub(r"0x\w+: ", "", line).split("\t")
        places[" in ".join(frames)] += int(pairs)
    return places


def measure_setting(options: harness.Options, tool: str, label: str) -> dict[str, Places]:
    with contextlib.ExitStack() as stack:
        nodes = start(stack, tool, label)
        target = servers.Target([], [(nodes[0].host, nodes[0].port)])
        sha = target.command("SCRIPT", "LOAD", SCRIPT)
        clients = [stack.enter_context(torc_cluster.Raw(node.port, servers.LIMIT_SECONDS))
                   for node in nodes for _ in range(CLIENTS // len(nodes))]
        if "users" in label:
            assert all(client.command("AUTH", *LOGIN) == b"OK" for client in clients)
        # A client that tracks stays at its worker. With OPTIN none of its keys is tracked.
        assert all(client.command("CLIENT", "TRACKING", "ON", "OPTIN") == b"OK" for client in clients)
        if "HOTKEYS" in label:
            target.command("HOTKEYS", "START", "METRICS", 2, "CPU", "NET")
        if "rate limit" in label:
            target.command("TORC.LIMIT", "SET", "PREFIX", "key:", 1_000_000)
        if "compression" in label:
            target.command("DEBUG", "COMPRESS-ALL", 1)
        if "index" in label:
            target.command("FT.CREATE", "all", "SCHEMA", "name", "TAG")
        if "listeners" in label:
            for words in ("CLIENT TRACKING ON BCAST PREFIX other:", "PSUBSCRIBE __keyspace@0__:other:*"):
                stack.enter_context(target.connect()).command(*words.split())
        value = (VALUE, "EX", 3600) if "expiring" in label else (VALUE,)
        commands: dict[str, Command] = {
            "`SET`": lambda key, _: ("SET", key, *value), "`GET`": lambda key, _: ("GET", key),
            "`EVALSHA`": lambda key, _: ("EVALSHA", sha, 1, key)}
        keys = keys_by_client()
        found = {name: count(nodes[0], clients, keys, words, options.rounds)
                 for name, words in commands.items()}
        found[NEW_KEYS] = count(nodes[0], clients, keys,
                                lambda key, number: ("SET", f"key:{{{key}}}{number}", *value),
                                options.rounds)
    return found


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    tool = stack.enter_context(tempfile.TemporaryDirectory(prefix="torc-bench."))
    build_tool(pathlib.Path(tool))
    commands = options.rounds * CLIENTS * PIPELINE
    named = []
    report.table("moves of a cache line for each command", ["`GET`", "`SET`", NEW_KEYS, "`EVALSHA`"])
    for label in filter(report.wants, SETTINGS):
        seen = measure_setting(options, tool, label)
        for places in seen.values():
            for place in list(places):
                if WALKING.search(place) or SAMPLING.search(place):
                    del places[place]
        report.row(label, {name: places.total() / commands for name, places in seen.items()})
        named += [f"- {name}, {label}: {pairs / commands:.2f} at {place}"
                  for name, places in seen.items() for place, pairs in places.most_common()
                  if pairs >= options.named_from * commands]
    report.note(os.linesep.join(named) or f"No place adds {options.named_from} or more.")


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("rounds", "pipelines of each client", 20, 5, 2)
    benchmark.add_argument("--named-from", type=float, default=NAMED_FROM, metavar="MOVES",
                           help=f"name the places that add so much ({NAMED_FROM})")
    benchmark.only()
    benchmark.run(measure)
