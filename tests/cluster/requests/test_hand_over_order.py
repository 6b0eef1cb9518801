"""A client's commands on one slot keep their order while planned failovers hand the slot over, and none
fails. TORC_ROUNDS=100 has so many failovers."""

import concurrent.futures
import contextlib
import functools
import itertools
import os
import threading

import pytest

from libtorc import seeds_of
from libtorc_driver import Driver
from recovery import epoch, wait_recovered
from torc_cluster import encode, slot_of, wait_until

ROUNDS = int(os.environ.get("TORC_ROUNDS", "6"))
CLIENTS = 4
KEYS = 6  # of each client

# A write that counts up, and a read of the count. A push waits for earlier data in other slots.
COUNTERS = [(("INCR", "{}"), ("GET", "{}")), (("RPUSH", "{}", "x"), ("LLEN", "{}"))]


def count_up(send, number, rounds, stop):
    """`send` takes commands and gives their replies. Each reply shows how many writes came before it."""
    keys = [f"count:{number}:{index}" for index in range(KEYS)]
    counts = dict.fromkeys(keys, 0)
    while not stop.is_set():
        commands, expected = [], []
        for turn in range(8):
            for key, (write, read) in zip(keys, itertools.cycle(COUNTERS)):
                is_write = turn % 4 != 0
                counts[key] += is_write
                commands.append([word.format(key) for word in (write if is_write else read)])
                expected.append(counts[key])
        replies = [int(reply or 0) if not isinstance(reply, Exception) else reply for reply in send(commands)]
        for index, key in enumerate(keys):
            assert replies[index::KEYS] == expected[index::KEYS], key
        rounds[number] += 1


def fail_over_to(cluster, node):
    """The manual says to send the command again if no view comes of it."""
    before = epoch(cluster, node)
    wait_until(lambda: "leads every slot" in str(node.ask("CLUSTER", "FAILOVER")), 30, "the node leads")
    wait_recovered(cluster, after=before)


def fail_over_under(cluster, senders):
    rounds, stop = [0] * len(senders), threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(senders)) as pool:
        clients = [pool.submit(count_up, send, number, rounds, stop) for number, send in enumerate(senders)]

        def has_failed():
            return any(client.done() for client in clients)

        def wait_progress():
            goals = [count + 2 for count in rounds]
            wait_until(lambda: has_failed() or all(map(int.__ge__, rounds, goals)), 60, "the clients go on")

        try:
            for node in itertools.islice(itertools.cycle(cluster.nodes), ROUNDS):
                wait_progress()
                if has_failed():
                    break
                fail_over_to(cluster, node)
            wait_progress()
        finally:
            stop.set()
        for client in clients:
            client.result()


@pytest.mark.promise(10)
def test_futures_keep_their_order(new_cluster):
    cluster = new_cluster(3, ["--copies", 2])
    with Driver(seeds_of(cluster), threads=CLIENTS) as driver:
        fail_over_under(cluster, [lambda commands, thread=thread: thread.batch("futures", *commands)
                                  for thread in driver.threads])


def send_by_node(connections, ports, commands):
    """As a cluster client: one pipeline for each node, and then the same for the commands that got MOVED.
    `ports` is its map of the slots."""
    replies = {}
    while len(replies) < len(commands):
        by_port = {}
        for index, words in enumerate(commands):
            if index not in replies:
                by_port.setdefault(ports[slot_of(words[1])], []).append(index)
        for port, indexes in by_port.items():
            connections[port].send(b"".join(encode(*commands[index]) for index in indexes))
        for port, indexes in by_port.items():
            for index in indexes:
                reply = connections[port].reply()
                if str(reply).startswith("MOVED "):
                    _, slot, address = str(reply).split()
                    ports[int(slot)] = int(address.rpartition(":")[2])
                else:
                    replies[index] = reply
    return [replies[index] for index in range(len(commands))]


@pytest.mark.promise(10)
def test_the_pipelines_of_a_cluster_client_keep_their_order(new_cluster):
    cluster = new_cluster(3, ["--copies", 2])
    ports = {slot: node.direct_port for slot, node in cluster.primaries().items()}
    with contextlib.ExitStack() as stack:
        def connect():
            return {node.direct_port: stack.enter_context(node.raw(direct=True)) for node in cluster.nodes}

        fail_over_under(cluster, [functools.partial(send_by_node, connect(), dict(ports))
                                  for _ in range(CLIENTS)])
