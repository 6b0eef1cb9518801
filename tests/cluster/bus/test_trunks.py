"""Two workers of different nodes exchange requests and effects over one connection."""

import contextlib
import pathlib
import re
import select
import socket
import struct
import time

import pytest

from bus import REQUESTS, TRUNK, bus_hello, bus_request
from secure_cluster import write_secrets
from torc_cluster import encode, key_for, parse_info, slot_of, wait_until

DATA, OPEN = 1, 2
WELCOME_SIZE = 62
ESTABLISHED = "01"


def frame(kind, data=b""):
    return struct.pack("<II", 1, kind << 24 | len(data)) + data


@contextlib.contextmanager
def trunk(node, sender, port):
    """A trunk of worker 1 of `sender`, which claims to have its bus at that port."""
    incarnation = int(parse_info(sender.ask("INFO", "torc"))["incarnation"])
    with socket.create_connection(("127.0.0.1", node.bus_port), timeout=10) as peer:
        peer.sendall(bus_hello(sender, TRUNK, incarnation, 1, port))
        assert peer.recv(WELCOME_SIZE, socket.MSG_WAITALL)[4] == 2
        yield peer


def read_until(peer, text):
    got = b""
    while text not in got:
        more = peer.recv(4096)
        assert more, got
        got += more


def bus_connections(cluster):
    """The addresses of both ends of each."""
    ports = {f"{node.bus_port:04X}" for node in cluster.nodes}
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    return {(row[1], row[2]) for row in rows if row[3] == ESTABLISHED and row[2][-4:] in ports}


@pytest.mark.parametrize("has_secret", [False, True], ids=["plain", "TLS"])
def test_each_pair_of_workers_needs_one_connection(new_cluster, tmp_path, has_secret):
    """After a join, all workers of both nodes connect at once, and their hellos often cross."""
    threads = 8
    secret = write_secrets(tmp_path / "secret", "a secret that is long enough")
    cluster = new_cluster(2, ["--threads", threads, *(["--secret-file", secret] if has_secret else [])])
    for node in cluster.nodes * 40:  # so that most workers get a client
        with node.raw() as raw:
            assert raw.command("MSET", *(word for i in range(40) for word in (f"k{i}", "x"))) == b"OK"
    # Each control thread has a link and a probe.
    assert threads <= len(bus_connections(cluster)) <= threads + 2 * 2


@pytest.mark.long
def test_a_stopped_node_keeps_its_connections_while_streams_move(new_cluster, tmp_path):
    secret = write_secrets(tmp_path / "secret", "a secret that is long enough")
    cluster = new_cluster(2, ["--threads", 8, "--secret-file", secret])
    node, stopped = cluster.nodes

    def write_to_all_streams():
        assert node.ask("MSET", *(word for i in range(500) for word in (f"k{i}", "x"))) == b"OK"

    def moves():
        return sum(map(int, re.findall(rb"streams-moved=(\d+)", node.ask("DEBUG", "WORKERS"))))

    assert node.ask("DEBUG", "WORKERS", 8, 1) == b"OK"
    # The count of moves would not do: the refills of the join may have moved streams back and forth.
    wait_until(lambda: node.ask("DEBUG", "WORKERS").count(b"sender=1") == 1)
    write_to_all_streams()  # each stream begins to move
    write_to_all_streams()  # and has connected again, or it could not move once more
    moves_before, connections = moves(), bus_connections(cluster)
    assert len(connections) >= 8
    stopped.pause()
    try:
        assert node.ask("DEBUG", "WORKERS", 8, 8) == b"OK"
        wait_until(lambda: moves() > moves_before)
        time.sleep(4)  # twice as long as a hello waits for a peer that is out of reach
    finally:
        stopped.resume()
    write_to_all_streams()
    assert connections - bus_connections(cluster) == set()


@pytest.mark.parametrize("is_twin", [True, False], ids=["another process", "the node itself"])
def test_only_the_address_of_a_node_gets_its_requests(new_cluster, is_twin):
    cluster = new_cluster(2, ["--threads", 2, "--copies", 1])
    sender, node = sorted(cluster.nodes, key=lambda one: one.ask("CLUSTER", "MYID"))
    table = cluster.primaries()
    key = key_for(lambda slot: table[slot] is sender)
    with trunk(node, sender, sender.bus_port + is_twin) as peer:
        asked = False
        for _ in range(40):  # until worker 1 has got a client, and opens its link
            with node.raw() as client:
                client.send(encode("GET", key))
                asked = asked or peer in select.select([peer, client.socket], [], [], 10)[0]
            if asked:
                break
        assert asked != is_twin


def test_a_channel_carries_requests_and_an_invalid_frame_ends_the_trunk(cluster):
    node = cluster.primary("k")
    sender = next(other for other in cluster.nodes if other is not node)
    node.ask("SET", "k", "through a channel")
    with trunk(node, sender, 1) as peer:
        hello = bus_hello(sender, REQUESTS, 1, 0, 0)
        peer.sendall(frame(OPEN) + frame(DATA, hello + bus_request(encode("GET", "k"), slot_of("k"))))
        read_until(peer, b"through a channel")
        peer.sendall(frame(9))
        assert peer.makefile("rb").read() == b""
    with trunk(node, sender, 1) as peer:
        peer.sendall(frame(OPEN) + frame(DATA, bus_hello(sender, TRUNK, 1, 0, 1)))
        read_until(peer, b"this is not the bus protocol of Torc")
