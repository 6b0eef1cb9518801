#!/usr/bin/python3
"""Bitmaps, HyperLogLogs, geo, LCS and SORT: ./dev bench bits. The server's CPU for each command, beside
redis-server in the same run, and the memory of the values. The servers take turns in each round, and medians
are shown. Both must give the same replies.

Each command also runs on a tenth of the data. "growth" is the cost of all data over that of a tenth.
"""

import argparse
import functools
import os
import random
import sys
import textwrap
from dataclasses import dataclass
from typing import Any

import rows
import servers
from servers import torc_cluster

PIPELINE = 128  # so that the commands count, not the waking of the server
MEGABYTE = 2**20
DENSE_SIZE = 12304  # of a HyperLogLog
Request = list[Any]


@dataclass
class Case:
    name: str
    requests: list[Request]
    target: float | None = None


def hyperloglogs(share: float) -> list[str]:
    return [f"{{t}}hll:{number}" for number in range(max(2, round(share * MEGABYTE / DENSE_SIZE)))]


def point(rng: random.Random) -> list[str]:
    """In about 800 by 1100 km."""
    return [f"{rng.uniform(0, 10):.5f}", f"{rng.uniform(40, 50):.5f}"]


def fill(both: list[servers.Server], share: float) -> None:
    def send(*words: Any) -> None:
        for server in both:
            if isinstance(reply := server.command(*words), Exception):
                raise servers.Failed(f"{words[0]}: {reply}")

    rng = random.Random(1)
    for name in "ab":
        send("SET", "{t}bits:" + name, rng.randbytes(int(share * MEGABYTE)))
        send("SET", "{t}text:" + name, bytes(rng.choices(b"ACGT", k=int(1000 * share**0.5))))
    for key in hyperloglogs(share):
        send("PFADD", key, *[rng.randbytes(8) for _ in range(10000)])
    send("PFADD", "sparse", *range(100))
    send("RPUSH", "list", *[rng.randrange(10**9) for _ in range(int(share * 10000))])
    for first in range(0, int(share * 10**6), 1000):
        send("GEOADD", "places", *[word for n in range(first, first + 1000) for word in (*point(rng), n)])


def cases(share: float) -> list[Case]:
    rng = random.Random(2)

    def searches(count: int, *words: Any) -> list[Request]:
        return [["GEOSEARCH", "places", "FROMLONLAT", *point(rng), *words, "ASC"] for _ in range(count)]

    return [
        Case("BITCOUNT", [["BITCOUNT", "{t}bits:a"]] * 128, 0.5),
        Case("BITOP AND", [["BITOP", "AND", "{t}out", "{t}bits:a", "{t}bits:b"]] * 128, 0.5),
        Case("PFCOUNT, union", [["PFCOUNT", *hyperloglogs(share)]] * 16, 0.5),
        Case("GEOSEARCH, 1 km", searches(2048, "BYRADIUS", 1, "km"), 0.7),
        Case("GEOSEARCH, 5 km", searches(256, "BYRADIUS", 5, "km"), 0.7),
        Case("GEOSEARCH, box", searches(256, "BYBOX", 20, 20, "km", "COUNT", 10, "WITHDIST"), 0.7),
        Case("LCS", [["LCS", "{t}text:a", "{t}text:b"]] * 16),
        Case("SORT", [["SORT", "list", "STORE", "{list}out"]] * 4),
    ]


def measure(server: servers.Server, case: Case, replies: list[Any]) -> dict[str, float]:
    """CPU in microseconds for one request. Appends the list of all replies to `replies`."""
    replies.append([])
    with torc_cluster.Raw(server.port, 60) as raw:
        raw.command("PING")
        before = server.cpu_ns()
        for first in range(0, len(case.requests), PIPELINE):
            batch = case.requests[first:first + PIPELINE]
            raw.send(b"".join(torc_cluster.encode(*words) for words in batch))
            replies[-1] += [raw.reply() for _ in batch]
        raw.command("PING")  # the kernel adds up a thread's time when it sleeps
        return {"us": (server.cpu_ns() - before) / len(case.requests) / 1000}


def run(rounds: int, share: float) -> tuple[dict[str, dict[str, float]], list[list[str]]]:
    """The CPU of each case at each server, and a table of memory."""
    cpu = {}
    with servers.start_redis() as redis, servers.start_torc() as torc, servers.start_torc() as tenth:
        both = {"torc": torc, "redis": redis}
        fill(list(both.values()), share)
        fill([tenth], share / 10)
        for case, smaller in zip(cases(share), cases(share / 10)):
            replies: list[Any] = []
            runs = {name: functools.partial(measure, server, case, replies) for name, server in both.items()}
            seen = rows.medians(rounds, {**runs, "tenth": functools.partial(measure, tenth, smaller, [])})
            if replies[0] != replies[1]:
                raise servers.Failed(f"{case.name}: the replies differ")
            cpu[case.name] = {name: figures["us"] for name, figures in seen.items()}
        keys = {"bitmap": "{t}out", "HyperLogLog, sparse": "sparse", "HyperLogLog, dense": "{t}hll:0",
                "points": "places"}
        memory = [[name, *[str(server.command("MEMORY", "USAGE", key, "SAMPLES", 0))
                           for server in both.values()]]
                  for name, key in keys.items()]
        return cpu, [["bytes", *both], *memory]


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench bits", description=__doc__)
    rows.add_run_options(parser, 5)
    options = parser.parse_args()
    rounds, share = (options.rounds or 1, 0.01) if options.quick else (options.rounds or 5, 1)
    print(textwrap.fill(f"{servers.machine()}; medians of {rounds} rounds", rows.WIDTH) + "\n")
    os.sched_setaffinity(0, {servers.LOAD_CORE})
    cpu, memory = run(rounds, share)
    rows.print_table([["CPU us", "torc", "redis", "growth"]] + [
        [name, *[f"{figure:.1f}" for figure in (us["torc"], us["redis"], us["torc"] / us["tenth"])]]
        for name, us in cpu.items()])
    print()
    rows.print_table(memory)
    rows.finish(options, servers.machine(), [
        rows.Row(case.name, f"CPU of redis's: {case.name}", cpu[case.name]["torc"] / cpu[case.name]["redis"],
                 target=case.target, figures=cpu[case.name]) for case in cases(share)])


if __name__ == "__main__":
    try:
        main()
    except (servers.Failed, OSError) as error:
        sys.exit(f"bits.py: {error}")
