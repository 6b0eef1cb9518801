"""Nodes that are no members are forgotten, and others get their places in the node's tables."""

import itertools
import socket

import pytest

from bus import REQUESTS, STREAM, bus_hello, bus_request
from torc_cluster import PATIENCE, encode, wait_until

NODES_MAX = 4096
WELCOME = 2  # the kind of a frame
NO_SLOT = 65535
LATE_RUN = 1 << 30  # after this incarnation, those of real nodes look outdated
LATE_EPOCH = 1 << 30  # a node drops messages of an earlier term


def greet(node, hello, number, request=None):
    """Greets the node under an id that is made of the number. True if the node welcomes that."""
    with socket.create_connection((node.host, node.bus_port), 10 * PATIENCE) as connection:
        connection.sendall(hello[:-28] + number.to_bytes(20, "big") + hello[-8:])
        is_welcomed = connection.recv(4096)[4] == WELCOME
        if is_welcomed and request:
            connection.sendall(bus_request(request, NO_SLOT))
            assert connection.recv(4096).endswith(b"*1\r\n:0\r\n")
        return is_welcomed


@pytest.mark.failover
def test_a_node_meets_more_ids_than_it_has_room_for(new_cluster):
    cluster = new_cluster(1, ["--threads", 1, "--lease-ms", 1000, "--log-level", "error"], room=2)
    first = cluster[0]
    for_stream, for_requests = (bus_hello(first, purpose, LATE_RUN, 0, 0) for purpose in (STREAM, REQUESTS))
    message = encode("torc.messages", LATE_RUN, 0, 1, LATE_EPOCH, 0, "news", "old")
    numbers = itertools.count(1)

    def meet():
        number = next(numbers)
        return greet(first, for_stream, number) and greet(first, for_requests, number, message)

    for _ in range(NODES_MAX):
        meet()
    wait_until(meet, what="a stranger is forgotten")

    second = cluster.add()
    cluster.wait_formed()
    assert second.ask("MSET", *(f"key:{i // 2}" for i in range(40))) == b"OK"
    with first.raw() as subscriber:
        subscriber.command("SUBSCRIBE", "news")
        assert second.ask("PUBLISH", "news", "new") == 1
        assert subscriber.reply() == [b"message", b"news", b"new"]
