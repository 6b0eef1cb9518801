"""Concurrent clients send random transactions over slots. Each also counts up one hot key, which tells
their order. In that order, redis-server must give the same replies."""

import contextlib
import os

import pytest

from differential import KEYS, Wire, seeded, shown
from node_figures import counter
from random_transactions import TransactionCommands, results
from torc_cluster import encode

ROUNDS = 15 * int(os.environ.get("TORC_ROUNDS", 1))
CLIENTS, PIPELINE = 12, 3
TURN = [b"INCR", b"turn"]


def spread(words):
    """Without their hash tag, the keys are in different slots."""
    return [word.replace(b"{t}", b"t:") for word in words]


def send(wire, queued):
    requests = [[b"MULTI"], *(spread(words) for words, _ in queued), TURN, [b"EXEC"]]
    wire.send(b"".join(encode(*words) for words in requests))


def receive(wire, queued):
    """The transaction's turn, and what is compared of its replies. One that was aborted has the turn 0."""
    reply = [wire.reply() for _ in range(len(queued) + 3)][-1]
    if not isinstance(reply, list):
        return 0, results(reply, queued)
    return int(reply[-1][1:]), results(reply[:-1], queued)


@pytest.mark.parametrize("protocol", [2, 3])
def test_concurrent_transactions_are_serial_ones(new_cluster, redis_server, protocol):
    nodes = new_cluster(3, ["--threads", 1])
    commands, seed = seeded(TransactionCommands)
    for _ in range(ROUNDS):
        with contextlib.ExitStack() as stack:
            server, *clients = (stack.enter_context(Wire(port)) for port in
                                (redis_server, *(nodes[number % 2].port for number in range(CLIENTS))))
            for wire in (server, *clients):
                wire.command("HELLO", protocol)
            sent = [(wire, [commands.command() for _ in range(commands.rng.randint(1, 3))])
                    for wire in clients for _ in range(PIPELINE)]
            for wire, queued in sent:
                send(wire, queued)
            answered = [(*receive(wire, queued), wire, queued) for wire, queued in sent]
            for client in clients:
                turns = [turn for turn, _, wire, _ in answered if wire is client and turn > 0]
                assert turns == sorted(turns), seed
            for turn, got, _, queued in sorted(answered, key=lambda each: each[0]):
                send(server, queued)
                expected = receive(server, queued)
                assert (turn, got) == expected, f"{seed}: {[shown(words) for words, _ in queued]}"
            for key in spread(KEYS):
                assert clients[0].command("TYPE", key) == server.command("TYPE", key), seed
    assert sum(counter(node, "transactions_merged") for node in nodes.nodes) > 0
