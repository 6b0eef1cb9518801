#!/usr/bin/python3
"""Field expiry: ./dev bench fields. The memory of hashes whose fields all expire, beside the same hashes
without expiry; and the CPU that the sweep needs to remove a field, in a small and a ten times larger case.
"""

import argparse
import random
import sys
import time
from collections.abc import Iterable
from typing import Any

import rows
import servers
from rows import Row
from servers import torc_cluster

TARGET = 1.3
DAY_MS = 86_400_000
PIPELINE = 1000


def send(server: servers.Server, requests: Iterable[tuple[Any, ...]]) -> None:
    encoded = [torc_cluster.encode(*words) for words in requests]
    with torc_cluster.Raw(server.port, 30) as raw:
        for first in range(0, len(encoded), PIPELINE):
            batch = encoded[first:first + PIPELINE]
            raw.send(b"".join(batch))
            for _ in batch:
                if isinstance(reply := raw.reply(), Exception):
                    raise servers.Failed(str(reply))


def hash_bytes(server: servers.Server, count: int, spread_ms: int | None) -> int:
    """Of a hash that is filled field by field. Their times lie within `spread_ms`; None = no expiry."""
    rng = random.Random(count)
    server.command("DEL", "hash")
    send(server, (("HSETEX", "hash", *(("PXAT", 4 * 10**12 + rng.randrange(spread_ms)) if spread_ms else ()),
                   "FIELDS", 1, f"field:{number}", f"value:{number}") for number in range(count)))
    return int(server.command("MEMORY", "USAGE", "hash", "SAMPLES", 0))


def memory(server: servers.Server, counts: range) -> Row:
    """The mean over several sizes, because the allocator rounds each up by as much as a quarter."""
    sizes = [[hash_bytes(server, count, spread_ms) for spread_ms in (None, 1, DAY_MS)] for count in counts]
    plain, same, spread = (sum(column) / sum(counts) for column in zip(*sizes))
    worst = max(each[2] / each[0] for each in sizes)
    name = f"{counts[0]} to {counts[-1]}" if len(counts) > 1 else str(counts[0])
    table = [["bytes a field", "no expiry", "one time", "times of a day", "worst ratio"],
             ["", f"{plain:.1f}", f"{same:.1f}", f"{spread:.1f}", f"{worst:.2f}"]]
    return Row(f"memory {name}", f"memory with expiry: {name} fields", spread / plain, target=TARGET,
               table=table, figures={"plain": plain, "same": same, "spread": spread, "worst": worst})


def sweep(server: servers.Server, hashes: int, count: int) -> Row:
    """All fields expire at one time, after the last one is set."""
    server.command("FLUSHALL")
    at_once = min(count, PIPELINE)

    def fill(*expiry: Any) -> None:
        send(server, (("HSETEX", key, *expiry, "FIELDS", at_once,
                       *(word for number in range(first, first + at_once) for word in (number, "value")))
                      for key in range(hashes) for first in range(0, count, at_once)))

    began = time.monotonic()
    fill()  # shows how long that takes
    at_s = int(server.command("TIME")[0]) + 2 + int(2 * (time.monotonic() - began))
    fill("EXAT", at_s)
    if int(server.command("TIME")[0]) >= at_s:
        raise servers.Failed("the fields expired while they were set: the machine is too busy")
    before = server.cpu_ns()
    while int(server.command("TIME")[0]) < at_s:
        before = server.cpu_ns()
        time.sleep(0.01)
    torc_cluster.wait_until(lambda: server.command("DBSIZE") == 0, 60, "all fields are removed")
    return Row(f"sweep {hashes}x{count}", f"CPU a field: {hashes} hashes of {count}",
               (server.cpu_ns() - before) / (hashes * count), unit=" ns", form=".0f")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench fields", description=__doc__)
    parser.add_argument("--quick", action="store_true", help="short: to see that all works, not to compare")
    parser.add_argument("--json", metavar="FILE", help="write all figures to FILE")
    options = parser.parse_args()
    many = 1000 if options.quick else 100_000
    with servers.start_torc() as server:
        shown = [memory(server, counts) for counts in
                 (range(1, 10), range(10, 101, 5), range(100, 501, 50), range(1000, 5001, 1000),
                  range(many, many + 1))]
        shown += [sweep(server, *case) for case in ((1, many), (1, 10 * many), (many // 10, 10), (many, 10))]
    rows.print_group("Hashes whose fields expire", shown)
    rows.finish(options, servers.machine(), shown)


if __name__ == "__main__":
    try:
        main()
    except (servers.Failed, OSError) as error:
        sys.exit(f"fields.py: {error}")
