"""Pipelines of EXECs that may be merged, among commands that end a transaction or change the session, and
among clients that go away."""

import concurrent.futures
import contextlib
import os
import socket
import struct

import pytest

from multi_exec import transaction
from node_figures import counter
from seeds import generator
from torc_cluster import Raw, encode, wait_until

ROUNDS = int(os.environ.get("TORC_ROUNDS", "1"))
MULTI, EXEC = ("MULTI",), ("EXEC",)


def rounds(node, count):
    """A busy machine may keep a round from merging, so further rounds follow until one has merged."""
    for number in range(count + 50):
        yield number
        if number + 1 >= count and counter(node, "transactions_merged") > 0:
            return
    pytest.fail("the transactions were never merged")


def any_step(rng, own):
    """Commands whose replies show their order, and depend on no other client."""
    log = ("RPUSH", f"log:{own}", "x")
    member = [MULTI, log, ("SET", "hot", 1), ("GET", f"none:{rng.randrange(100)}"), EXEC]
    others = [
        [MULTI, ("LLEN", f"log:{own}"), ("GET", "none"), EXEC],
        [MULTI, log, ("SET", "hot", 1), ("LRANGE", f"log:{own}", 0, -1), EXEC],
        [MULTI, log, ("INCR", f"log:{own}"), ("SET", "hot", 1), EXEC],
        [MULTI, log, EXEC], [MULTI, EXEC], [MULTI, ("PING",), EXEC], [EXEC], [log], [("LLEN", f"log:{own}")],
        [MULTI, log, ("SET", "hot", 1), ("DISCARD",)],
        [MULTI, log, ("SET", "hot", 1), ("RESET",)],
        [MULTI, log, ("SET", "hot", 1), ("GET",), EXEC],
        [MULTI, log, ("SET", "hot", 1), ("UNWATCH",), ("ECHO", "between"), log, EXEC],
        [MULTI, log, ("SELECT", rng.randrange(2)), log, ("SET", "hot", 1), EXEC],
        [("WATCH", f"log:{own}"), *member], [("WATCH", f"log:{own}"), log, *member],
        [("WATCH", f"log:{own}"), log, ("UNWATCH",), *member],
        [("SELECT", rng.randrange(2))], [("RESET",)], [("AUTH", "default", "any")], [("WAIT", 0, 0)],
        [("CLIENT", "REPLY", "OFF"), *member, *member, ("CLIENT", "REPLY", "ON")],
        [("CLIENT", "REPLY", "SKIP"), *member],
        [("CLIENT", "REPLY", "SKIP"), ("HELLO", rng.choice((2, 3)))]]
    return member if rng.random() < 0.7 else rng.choice(others)


def all_replies(port, commands):
    with Raw(port) as raw:
        raw.send(b"".join(encode(*words) for words in (*commands, ("QUIT",))))
        return raw.rest().split(b"\r\n")


def test_pipelines_get_the_replies_of_redis_server(new_cluster, redis_server):
    nodes = new_cluster(3, ["--threads", 1, "--copies", 1])
    rng = generator("merged pipelines")
    for number in rounds(nodes[0], ROUNDS):
        pipelines = [[words for _ in range(150) for words in any_step(rng, f"{number}:{own}")]
                     for own in range(6)]
        with concurrent.futures.ThreadPoolExecutor(len(pipelines)) as pool:
            found = list(pool.map(lambda commands: all_replies(nodes[0].port, commands), pipelines))
        for commands, replies in zip(pipelines, found):
            assert replies == all_replies(redis_server, commands)


def test_clients_that_go_away_cost_the_others_nothing(new_cluster):
    """One that has gone leaves a beginning of its pipeline, each transaction once and whole."""
    nodes = new_cluster(3, ["--threads", 1])
    rng, count = generator("clients that go away"), 30
    for number in rounds(nodes[0], 10 * ROUNDS):
        hot, names = f"hot:{number}", [f"log:{number}:{own}" for own in range(8)]
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(nodes[0].raw()) for _ in names]
            ids = [raw.command("CLIENT", "ID") for raw in clients]
            for raw, name in zip(clients, names):
                raw.send(b"".join(encode(*words) for step in range(count)
                                  for words in (MULTI, ("RPUSH", name, step), ("INCR", hot), EXEC)))
            for own in rng.sample(range(3, 8), 5):
                if own < 6:
                    assert nodes[0].ask("CLIENT", "KILL", "ID", ids[own]) == 1
                    continue
                if own == 6:
                    reset = struct.pack("ii", 1, 0)
                    clients[own].socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, reset)
                clients[own].socket.close()
            for raw in clients[:3]:
                replies = [raw.reply() for _ in range(4 * count)]
                assert [reply[0] for reply in replies[3::4]] == list(range(1, count + 1))
        # Members of those that have gone may still commit, so all keys are read at one moment.
        with nodes[0].raw() as raw:
            total, *logs = transaction(raw, ("GET", hot), *(("LRANGE", name, 0, -1) for name in names))
        assert all(log == [b"%d" % step for step in range(len(log))] for log in logs)
        assert int(total) == sum(len(log) for log in logs)
    wait_until(lambda: b"wait=merging" not in nodes[0].ask("DEBUG", "REQUESTS"), what="no member is left")
