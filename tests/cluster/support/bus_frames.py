"""Frames of the bus, as docs/internals/protocol.md describes them."""

import struct

from torc_cluster import parse_info

WELCOME, REFUSED = 2, 3


def bus_hello(node):
    """A valid first frame of the bus."""
    cluster_id = bytes.fromhex(parse_info(node.ask("INFO", "torc"))["cluster_id"])
    payload = b"TORC" + struct.pack("<HBHQ20s20sQ", 2, 1, 0, 0, cluster_id, b"x" * 20, 1)
    return struct.pack("<IBBHQ", len(payload), 1, 0, 0xffff, 0) + payload


def bus_ping():
    ping = b"*1\r\n$4\r\nPING\r\n"
    return struct.pack("<IBBHQ", len(ping), 4, 0, 0xffff, 1) + ping
