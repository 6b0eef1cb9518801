"""Frames of the bus, for tests that play a peer."""

import struct

REQUESTS, STREAM, TRUNK = 1, 2, 3  # purposes of a connection


def bus_hello(sender, purpose, incarnation, shard, generation):
    """What a node says first on a connection to the bus."""
    cluster_id = sender.ask("TORC.VIEW")[10:30]
    payload = struct.pack("<4sHBHQ20s20sQ", b"TORC", 2, purpose, shard, generation, cluster_id,
                          bytes.fromhex(sender.ask("CLUSTER", "MYID").decode()), incarnation)
    return struct.pack("<IBBHQ", len(payload), 1, 0, 65535, 0) + payload


def bus_request(request, slot):
    return struct.pack("<IBBHQ", len(request), 4, 0, slot, 1) + request
