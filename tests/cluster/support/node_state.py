"""Writes files in the format of node/control/thread/state_file.c."""

import ctypes
import struct

NODE_ID_SIZE = 20


def checksum(data):
    """The 8 bytes that follow checked data in a node's files."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.restype = ctypes.c_uint64
    return struct.pack("<Q", xxh3(bytes(data), ctypes.c_size_t(len(data))))


def write_identity(folder, node_id):
    """The state of a node that has an id, but no run, no view and no votes. Every release reads it."""
    body = b"TCST" + struct.pack("<H", 2) + node_id + struct.pack("<QII", 0, 0, 0)
    (folder / "node.state").write_bytes(body + checksum(body))
