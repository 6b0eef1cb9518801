"""Leaves a server with a tenth of its containers, scattered over all its pages, and then fills it with
strings. The strings fit into none of the holes, so they get that memory only if the containers move."""

import dataclasses

from memory_peak import send, send_well
from seeds import random_bytes

FULL_SIZE = 256 << 20  # of the server that the counts below about fill
KEPT_EVERY = 10
STRING = random_bytes(2400)
STRINGS_IN_BATCH = 2000


@dataclasses.dataclass
class Containers:
    keys: int
    members: int
    add: str  # adds one member to a key
    count: str  # replies the members of a key
    size: int = 400  # of a member
    create: str = ""

    def command(self, text, key, member=0):
        return [word.format(key=f"container:{key}", member=f"{member:0{self.size}}") for word in text.split()]


KINDS = {
    "small streams": Containers(125_000, 1, "XADD {key} * field {member}", "XLEN {key}", size=1600),
    "large hashes": Containers(400, 1200, "HSET {key} {member} value", "HLEN {key}"),
    "large sets": Containers(400, 1200, "SADD {key} {member}", "SCARD {key}"),
    "large sorted sets": Containers(400, 1200, "ZADD {key} 1 {member}", "ZCARD {key}"),
    "lists": Containers(10_000, 40, "RPUSH {key} {member}", "LLEN {key}"),
    "JSON documents": Containers(10_000, 40, 'JSON.ARRAPPEND {key} . "{member}"', "JSON.ARRLEN {key}",
                                 create="JSON.SET {key} . []"),
    "Bloom filters": Containers(100_000, 1, "BF.ADD {key} {member}", "BF.CARD {key}", size=8,
                                create="BF.RESERVE {key} 0.01 1000"),
}


def write_and_thin(node, kind, limit):
    """The containers grow side by side. Returns the numbers of those that are neither deleted nor evicted."""
    keys = range(kind.keys * limit // FULL_SIZE)
    if kind.create:
        send_well(node, (kind.command(kind.create, key) for key in keys))
    for member in range(kind.members):
        send_well(node, (kind.command(kind.add, key, member) for key in keys))
    send_well(node, (kind.command("DEL {key}", key) for key in keys if key % KEPT_EVERY != 0))
    return find_whole(node, kind, keys[::KEPT_EVERY])


def find_whole(node, kind, keys):
    """Those that have all their members. This also keeps them in use."""
    counts = send(node, (kind.command(kind.count, key) for key in keys))
    return [key for key, count in zip(keys, counts) if count == kind.members]


def write_strings(node, kind, kept, size):
    """Writes about so many bytes of new keys, while the containers stay in use."""
    for batch in range(size // len(STRING) // STRINGS_IN_BATCH):
        if batch % 4 == 0:
            find_whole(node, kind, kept)
        send_well(node, (("SET", f"string:{batch}:{number}", STRING) for number in range(STRINGS_IN_BATCH)))
