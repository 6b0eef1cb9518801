"""Sends many requests, and checks the most memory that a node has ever had."""

import pathlib
import re

from torc_cluster import encode

MIB = 1 << 20
LIMIT = 64 * MIB


def send(node, commands):
    """Returns the replies. `commands` may be long."""
    commands, replies = list(commands), []
    with node.raw(limit=60) as raw:
        for first in range(0, len(commands), 200):
            batch = commands[first:first + 200]
            raw.send(b"".join(encode(*words) for words in batch))
            replies += [raw.reply() for _ in batch]
    return replies


def send_well(node, commands):
    assert [reply for reply in send(node, commands) if isinstance(reply, Exception)][:1] == []


def peak(node):
    """The highest resident size; 0 once the process has ended."""
    found = re.search(r"VmHWM:\s+(\d+) kB", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())
    return int(found[1]) * 1024 if found else 0


def assert_within(node, limit=LIMIT):
    assert peak(node) <= 1.1 * limit, f"{100 * peak(node) / limit:.0f} % of --memory"
