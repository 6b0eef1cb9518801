#!/usr/bin/python3
"""How long others wait beside a long command: ./dev bench giants [--members N] [--megabytes N].

Two nodes hold a sorted set of N members and a string of N megabytes. Clients in processes of their own ask
for keys of other slots, every two milliseconds if the answer is there: GET, and SET, which answers when the
replica has it. For each long command: its time, and the 99.9th percentile of their delays during it and
until both nodes have applied and freed everything, less that just before.
"""

import argparse
import json
import multiprocessing
import os
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))

import torc_cluster  # noqa: E402 (found by the line above)

MEMBERS_PER_COMMAND = 5000
PERIOD_SECONDS = 0.002
WINDOW_SECONDS = 1.0  # at least
MEGABYTE = 1 << 20


def probe(port, words, pipe):
    """Asks until told to stop, then sends [(when sent, delay)] in seconds."""
    seen = []
    with torc_cluster.Raw(port, 60) as raw:
        while not pipe.poll():
            sent = time.monotonic()
            raw.command(*words)
            seen.append((sent, time.monotonic() - sent))
            time.sleep(max(0.0, sent + PERIOD_SECONDS - time.monotonic()))
    pipe.send(seen)


class Prober:
    def __init__(self, node, words):
        self.pipe, theirs = multiprocessing.Pipe()
        self.process = multiprocessing.Process(target=probe, args=(node.direct_port, words, theirs))
        self.process.start()

    def stop(self):
        self.pipe.send(None)
        seen = self.pipe.recv()
        self.process.join()
        return seen


def p999(seen, begin, end):
    """In ms, of those that were sent in that time."""
    delays = sorted(delay for sent, delay in seen if begin <= sent < end)
    return 1e3 * delays[min(len(delays) - 1, len(delays) * 999 // 1000)] if delays else 0.0


def fill(raw, members):
    for first in range(0, members, MEMBERS_PER_COMMAND):
        pairs = [word for i in range(first, min(first + MEMBERS_PER_COMMAND, members))
                 for word in (b"%d" % (i * 7919 % 1000003), b"member:%d" % i)]
        reply = raw.command(b"ZADD", b"{t}zset", *pairs)
        assert isinstance(reply, int), reply


def read_all(connection):
    """One reply: a bulk, an array of bulks without line ends, or a line."""
    size = 0
    first = connection.recv(MEGABYTE)
    assert first[:1] != b"-", first[:200]
    if first[:1] == b"$":
        end = first.index(b"\r\n") + 2
        size = end + int(first[1:end - 2]) + 2
    elif first[:1] == b"*":
        lines = 1 + 2 * int(first[1:first.index(b"\r\n")])
        seen = first.count(b"\n")
        while seen < lines:
            seen += connection.recv(MEGABYTE).count(b"\n")
        return
    got = len(first)
    while got < size:
        got += len(connection.recv(MEGABYTE))


def is_quiet(node):
    info = node.client().execute_command("INFO", "memory", "torc")
    return info["lazyfree_pending_bytes"] == info["slots_held"] == 0


def measure(cluster, node, name, words):
    own = torc_cluster.slot_of("{t}")
    table = cluster.primaries()
    others = [torc_cluster.key_for(lambda slot: table[slot] is node and slot != own, prefix)
              for prefix in ("get", "set")]
    request = torc_cluster.encode(*words)
    probers = [Prober(node, ("GET", others[0])), Prober(node, ("SET", others[1], "x"))]
    with node.raw(limit=300) as raw:
        time.sleep(WINDOW_SECONDS / 2)
        begin = time.monotonic()
        time.sleep(WINDOW_SECONDS)
        middle = time.monotonic()
        raw.send(request)
        read_all(raw.socket)
        took = time.monotonic() - middle
    time.sleep(max(0.0, WINDOW_SECONDS - took))
    while not all(map(is_quiet, cluster.nodes)):
        time.sleep(WINDOW_SECONDS / 4)
    end = time.monotonic()
    seen = [prober.stop() for prober in probers]
    row = {"seconds": took}
    for kind, delays in zip(("GET", "SET"), seen):
        row[kind] = [p999(delays, begin, middle), p999(delays, middle, end)]
    print(f"| {name} | {took:.2f} | " + " | ".join(
        f"{row[kind][1] - row[kind][0]:.1f} ({row[kind][0]:.1f})" for kind in ("GET", "SET")) + " |",
        flush=True)
    return row


def long_commands(value, members, tag):
    """[(name, words)]; results are stored under the hash tag `tag`."""
    return [
        ("ZUNIONSTORE", ("ZUNIONSTORE", tag + "union", 1, "{t}zset")),
        ("COPY", ("COPY", "{t}zset", tag + "copy")),
        ("ZRANGE of all", ("ZRANGE", "{t}zset", 0, -1)),
        ("DUMP", ("DUMP", "{t}zset")),
        ("DEL of three", ("DEL", "{t}zset", tag + "union", tag + "copy")),
        ("SET", ("SET", "{t}string", value)),
        ("GET", ("GET", "{t}string")),
        ("BITOP", ("BITOP", "NOT", tag + "bits", "{t}string")),
        ("APPEND", ("APPEND", "{t}string", "x")),
        ("DEL of two", ("DEL", "{t}string", tag + "bits")),
        ("SADD of all", ("SADD", "{t}set", *(b"member:%d" % i for i in range(members)))),
        ("MSET of as many keys", ("MSET", *(word for i in range(members) for word in (b"k%d" % i, b"v")))),
        ("DEL of them", ("DEL", *(b"k%d" % i for i in range(members)))),
        ("HSET", ("HSET", "{t}hash", "large", value, "small", "x")),
        ("HDEL", ("HDEL", "{t}hash", "large")),
        ("ECHO", ("ECHO", value)),
    ]


def main():
    parser = argparse.ArgumentParser(prog="./dev bench giants", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--members", type=int, default=1_000_000, help="of the sorted set (default 1000000)")
    parser.add_argument("--megabytes", type=int, default=200, help="of the string (default 200)")
    parser.add_argument("--threads", type=int, default=2, help="workers of each node (default 2)")
    parser.add_argument("--forwarded", action="store_true", help="all clients use the node with the replica")
    parser.add_argument("--across", action="store_true", help="results go to a slot of the other node")
    parser.add_argument("--json", metavar="FILE", help="write the figures there too")
    options = parser.parse_args()
    value = os.urandom(MEGABYTE) * options.megabytes
    figures = {}
    with torc_cluster.Cluster(2, ["--threads", options.threads]) as cluster:
        cluster.wait_formed()
        node = cluster.primary("{t}")
        with node.raw(direct=True, limit=60) as raw:
            fill(raw, options.members)
        table = cluster.primaries()
        tag = torc_cluster.key_for(lambda slot: table[slot] is not node) if options.across else "t"
        if options.forwarded:
            node = next(other for other in cluster.nodes if other is not node)
        print("| | s | GET of others, ms more (before) | SET of others, ms more (before) |")
        print("|---|---|---|---|")
        for name, words in long_commands(value, options.members, "{" + tag + "}"):
            figures[name] = measure(cluster, node, name, words)
    if options.json:
        pathlib.Path(options.json).write_text(json.dumps(figures, indent=1))


if __name__ == "__main__":
    main()
