"""Pins slots with TORC.RING PIN, which is quicker than torc-ring for many of them."""

import ctypes
import json
import struct

from http_port import fetch
from recovery import status
from torc_cluster import wait_until


def id_of(node):
    return node.ask("CLUSTER", "MYID").decode()


def tag_without_pins(node, copies=()):
    """The tag of a ring that has no pins, and whose weights are not changing. While the number of copies
    changes, `copies` is the number before and after."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
    xxh3.restype = ctypes.c_uint64
    tag = 0
    for member in sorted(status(node)["nodes"], key=lambda member: member["id"]):
        weight = round(1000 * member["weight"])
        seen = bytes.fromhex(member["id"]) + struct.pack("=III", weight, weight, 0)
        tag = xxh3(seen, ctypes.c_size_t(len(seen)), ctypes.c_uint64(tag))
    if copies:
        tag = xxh3(bytes(copies), ctypes.c_size_t(len(copies)), ctypes.c_uint64(tag)) | 1
    return f"{tag:016x}"


def propose(node, pins):
    """`pins` are pairs of a slot and its owners. The ring must have none yet. Returns the reply."""
    words = [word for slot, owners in pins for word in (slot, ",".join(map(id_of, owners)))]
    return node.ask("TORC.RING", "PIN", tag_without_pins(node), *words)


def owners_of(cluster):
    """slot -> its nodes, the primary first."""
    ring = json.loads(fetch(cluster.running()[0], "/dashboard/ring"))
    by_port = {node.port: node for node in cluster.nodes}
    nodes = [by_port[member["client_port"]] for member in ring["view"]["nodes"]]
    return dict(enumerate([nodes[index] for index in owners]
                          for length, owners, _ in ring["runs"] for _ in range(length)))


def pinned(node):
    """slot -> what `torc-ring status --json` says of its pin."""
    return {pin["slot"]: pin for pin in status(node)["pins"]}


def pin_elsewhere(cluster, slots):
    """Gives each slot another primary, and a replica that is not the ring's. Returns slot -> primary."""
    count, primaries = len(cluster.nodes), cluster.primaries()
    pins = {slot: [cluster[(primaries[slot].index + step) % count] for step in (1, 2)] for slot in slots}
    assert propose(cluster[0], pins.items()) == b"OK"
    wait_until(lambda: (now := status(cluster[0]))["pins"] and not now["changing"], 30)
    cluster.settle()
    return {slot: owners[0] for slot, owners in pins.items()}
