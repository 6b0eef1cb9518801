"""Writes documents, searches for them, and reads the figures of search."""

from torc_cluster import encode, parse_info

MEGABYTE = 1 << 20


def pipeline(node, commands):
    commands, replies = list(commands), []
    with node.raw(limit=60) as raw:
        for first in range(0, len(commands), 500):
            raw.send(b"".join(encode(*words) for words in commands[first:first + 500]))
            replies += [raw.reply() for _ in commands[first:first + 500]]
    return replies


def found(node, query="*", index="shop", database=0):
    words = ("FT.SEARCH", index, query, "NOCONTENT", "LIMIT", 0, 100_000)
    reply = pipeline(node, [("SELECT", database), words])[1]
    assert not isinstance(reply, Exception) and reply[0] == len(reply) - 1, reply
    return sorted(key.decode() for key in reply[1:])


def figures(node, section="search"):
    return parse_info(node.ask("INFO", section, direct=True))
