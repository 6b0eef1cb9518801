#!/usr/bin/python3
"""What users and rate limits cost: ./dev bench access [--requests N] [--pipeline N]

One node runs under callgrind. The table has the instructions that a request spends in the session filters;
half of the requests are GET and half SET. The rest of a request is not counted, because it varies: under
callgrind commands are slow, so the node times more of them.
"""

import argparse
import json
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))

import torc_cluster  # noqa: E402 (found by the line above)

ROUNDS = 2  # the first also counts the commands that set the case up
# Each case adds to those before it.
CASES = {
    "no password": ["PING"],
    "a password, all permissions": ["CONFIG SET requirepass pw", "AUTH pw"],
    "rules for commands": ["ACL SETUSER default -flushall"],
    "and a key pattern": ["ACL SETUSER default resetkeys ~key:*"],
    "and a rate limit": ["TORC.LIMIT SET USER default 10000000"],
}


class CountedNode(torc_cluster.Node):
    """Each ECHO writes the count since the last one to the next numbered file."""

    runner = ("valgrind", "--tool=callgrind", "--toggle-collect=filters_before",
              "--fair-sched=yes", "--dump-before=echo_command", "--callgrind-out-file=counts")


class CountedCluster(torc_cluster.Cluster):
    node_class = CountedNode


def count(cluster: CountedCluster, raw: torc_cluster.Raw, options: argparse.Namespace) -> float:
    """Instructions for each request."""
    requests = [torc_cluster.encode(*(("GET", f"key:{n - 1}") if n % 2 else ("SET", f"key:{n}", n)))
                for n in range(options.requests)]
    totals = []
    for _ in range(ROUNDS):
        for first in range(0, len(requests), options.pipeline):
            batch = requests[first:first + options.pipeline]
            raw.send(b"".join(batch))
            assert all(isinstance(raw.reply(), bytes) for _ in batch)
        raw.command("ECHO", "")
        last = max(cluster.folder.glob("counts.*"), key=lambda path: int(path.suffix[1:]))
        totals.append(int(last.read_text().split("totals:")[1]))
    return totals[-1] / len(requests)


def main() -> None:
    """Measures, and prints a table."""
    parser = argparse.ArgumentParser(prog="./dev bench access", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--requests", type=int, default=1024, help="of each round (default 1024)")
    parser.add_argument("--pipeline", type=int, default=16, help="requests sent together (default 16)")
    parser.add_argument("--json", metavar="FILE", help="write the figures there too")
    options = parser.parse_args()
    if min(options.requests, options.pipeline) < 1:
        parser.error("--requests and --pipeline must be at least 1")
    figures = {}
    with CountedCluster(1, ["--threads", 1, "--io", "poll", "--lease-ms", 10000]) as cluster:
        raw = cluster[0].raw()
        for name, commands in CASES.items():
            assert all(isinstance(raw.command(*command.split()), bytes) for command in commands)
            figures[name] = count(cluster, raw, options)
    print("| client | instructions a request |\n|---|---|")
    for name, instructions in figures.items():
        print(f"| {name} | {instructions:.0f} |")
    if options.json:
        pathlib.Path(options.json).write_text(json.dumps(figures, indent=1))


if __name__ == "__main__":
    main()
