"""Differential tests for commands that Debian's redis-server lacks. A seeded run is compared with the
replies that a newer server gave to it. recorded/NAME.json names that server, and has a digest of all its
replies and one byte for each, which finds the first difference.

    TORC_REDIS=PATH, TORC_VALKEY=PATH   compare with that server program instead, and show both replies
    TORC_SEED=N, TORC_COMMANDS=N        then: another seed, or more commands
    TORC_RECORD=1                       then: write the recording
"""

import base64
import hashlib
import json
import os
import pathlib
import random
import subprocess
import textwrap
import zlib

from differential import Wire, is_error, seeded, shown
from torc_cluster import encode, running_server

FOLDER = pathlib.Path(__file__).parent / "recorded"
SEED = 1
COMMANDS = 10_000
BATCH = 50


def replies_of(port, commands, requests):
    """The first half in RESP2, the second in RESP3."""
    replies = []
    with Wire(port, 30) as wire:
        for first in range(0, len(requests), BATCH):
            if first == len(requests) // BATCH // 2 * BATCH:
                wire.command("HELLO", 3)
            batch = requests[first:first + BATCH]
            wire.send(b"".join(encode(*words) for words in batch))
            replies += [commands.compared(words, wire.reply()) for words in batch]
    assert sum(map(is_error, replies)) < len(replies) / 2, "most requests are valid"
    return replies


def digest(items):
    return hashlib.sha256(repr(items).encode()).hexdigest()


def marks(replies):
    return bytes(zlib.crc32(repr(reply).encode()) % 256 for reply in replies)


def compare_live(port, family, program, path):
    commands, where = seeded(family, SEED)
    requests = [commands.next() for _ in range(int(os.environ.get("TORC_COMMANDS", COMMANDS)))]
    with running_server(program) as their_port:
        expected = replies_of(their_port, commands, requests)
    if os.environ.get("TORC_RECORD"):
        source = subprocess.check_output([program, "--version"], text=True).split(" sha")[0]
        recording = {"source": source, "requests": digest(requests), "replies": digest(expected),
                     "marks": textwrap.wrap(base64.b64encode(marks(expected)).decode(), 100)}
        path.write_text(json.dumps(recording, indent=1) + "\n")
    for number, reply in enumerate(replies_of(port, commands, requests)):
        assert reply == expected[number], \
            f"{where}, request {number}: {shown(requests[number])} gets {reply}, not {expected[number]}"


def compare_recorded(port, family, name, variable):
    """`variable` of the environment may name the server program for a live comparison."""
    path = FOLDER / f"{name}.json"
    if variable in os.environ:
        compare_live(port, family, os.environ[variable], path)
        return
    recording = json.loads(path.read_text())
    commands = family(random.Random(SEED))
    requests = [commands.next() for _ in range(COMMANDS)]
    assert digest(requests) == recording["requests"], "the requests have changed: see recorded.py"
    replies = replies_of(port, commands, requests)
    expected = base64.b64decode("".join(recording["marks"]))
    for number, mark in enumerate(marks(replies)):
        assert mark == expected[number], \
            f"{shown(requests[number])}: {recording['source']} does not reply {replies[number]}"
    assert digest(replies) == recording["replies"]
