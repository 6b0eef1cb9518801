"""Comparisons for commands of Redis 8.8 and Valkey 9.1, which the tests' redis-server may lack. A seeded run
is compared with the replies that such a server gave to it. Clients at three nodes send the commands in
pipelines, in MULTI and in scripts. recorded/NAME.json names the server, and has a digest of all its replies
and one byte for each, which finds the first difference.

    TORC_REDIS=PATH, TORC_VALKEY=PATH   compare with that server program instead, and show both replies
    TORC_SEED=N, TORC_COMMANDS=N        then: another seed, or more commands
    TORC_RECORD=1                       then: write the recording
"""

import base64
import contextlib
import hashlib
import json
import os
import pathlib
import random
import subprocess
import textwrap
import zlib

from comparison import MULTI, PIPELINE, SCRIPT, requests_of, results_of
from differential import Wire, is_error, shown
from torc_cluster import encode, running_server

FOLDER = pathlib.Path(__file__).parent / "recorded"
SEED = 1
COMMANDS = 5000
PROTOCOLS = (2, 3, 2)  # of the clients


def steps_of(family, seed, count):
    """(client, way, commands) for each step; and the family, which knows what to compare."""
    rng = random.Random(seed)
    commands, steps = family(rng), []
    while count > 0:
        made = [commands.next() for _ in range(rng.choice(family.STEP_SIZES))]
        steps.append((rng.randrange(len(PROTOCOLS)), rng.choice([PIPELINE, MULTI, SCRIPT]), made))
        count -= len(made)
    return steps, commands


def replies_of(ports, steps, commands):
    """(words, way, reply) for each command. Those of an aborted transaction have the reply of EXEC."""
    found = []
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(Wire(port, 30)) for port in ports]
        for wire, protocol in zip(wires, PROTOCOLS):
            wire.command("HELLO", protocol)
        for client, way, made in steps:
            requests = requests_of(made, way, PROTOCOLS[client])
            wires[client].send(b"".join(encode(*words) for words in requests))
            replies = [wires[client].reply() for _ in requests]
            results = results_of(replies, way) or replies[-1:] * len(made)
            found += [(shown(words), way, commands.compared(words, reply))
                      for words, reply in zip(made, results, strict=True)]
    assert sum(is_error(reply) for *_, reply in found) < len(found) / 2, "most requests are valid"
    return found


def digest(items):
    return hashlib.sha256(repr(items).encode()).hexdigest()


def marks(replies):
    return bytes(zlib.crc32(repr(reply).encode()) % 256 for reply in replies)


def compare_live(ports, family, program, path):
    steps, commands = steps_of(family, int(os.environ.get("TORC_SEED", SEED)),
                               int(os.environ.get("TORC_COMMANDS", COMMANDS)))
    with running_server(program) as port:
        expected = replies_of([port] * len(ports), steps, commands)
    if os.environ.get("TORC_RECORD"):
        source = subprocess.check_output([program, "--version"], text=True).split(" sha")[0]
        recording = {"source": source, "requests": digest(steps), "replies": digest(expected),
                     "marks": textwrap.wrap(base64.b64encode(marks(expected)).decode(), 100)}
        path.write_text(json.dumps(recording, indent=1) + "\n")
    for got, theirs in zip(replies_of(ports, steps, commands), expected):
        assert got == theirs, f"\n{got}\n{theirs}"


def compare_recorded(ports, family, name, variable):
    """`variable` of the environment may name the server program for a live comparison."""
    path = FOLDER / f"{name}.json"
    if variable in os.environ:
        compare_live(ports, family, os.environ[variable], path)
        return
    recording = json.loads(path.read_text())
    steps, commands = steps_of(family, SEED, COMMANDS)
    assert digest(steps) == recording["requests"], "the requests have changed: see recorded.py"
    replies = replies_of(ports, steps, commands)
    expected = base64.b64decode("".join(recording["marks"]))
    for number, mark in enumerate(marks(replies)):
        assert mark == expected[number], f"{recording['source']} replies otherwise: {replies[number]}"
    assert digest(replies) == recording["replies"]
