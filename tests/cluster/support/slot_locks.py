"""Scripts that hold the locks of slots until they are told to go on, and the requests that wait."""

import contextlib
import itertools
import select

from placement import led_by
from torc_cluster import encode, parse_info, wait_until

# Both run until the key "go" exists. KEYS locks nothing, so others can make it.
UNTIL_GO = "while #redis.call('keys', 'go') == 0 do end "
WRITER = ("redis.call('mset', KEYS[1], 'half', KEYS[2], 'half') " + UNTIL_GO +
          "redis.call('mset', KEYS[1], 'new', KEYS[2], 'new') return 1")
RUNS = itertools.count()


def requests_at(node):
    text = node.ask("DEBUG", "REQUESTS").decode()
    return [dict(field.split("=") for field in line.split()) for line in text.splitlines()]


def waiting(cluster):
    """How many requests wait for a locked slot, or behind one that does."""
    requests = [request for node in cluster.nodes for request in requests_at(node)]
    return sum(request["wait"] in ("slot", "earlier") for request in requests)


def locked_slots(cluster):
    return sum(int(parse_info(node.ask("INFO"))["slots_held"]) for node in cluster.nodes)


def is_silent(*clients):
    return not select.select([client.socket for client in clients], [], [], 0)[0]


def tags_of(cluster):
    """The home slot of a transaction, and one at another node."""
    return ["{%s}" % led_by(cluster, cluster[i], "tag") for i in (0, 1)]


@contextlib.contextmanager
def running(cluster, command, script, tags):
    """The script has the keys "own" of the tags until the block ends. Its text is new each time: a node that
    knows it may guess when "go" comes, and after a wrong guess it gives the slots up and begins again."""
    script += f" -- {next(RUNS)}"
    keys = [tag + "own" for tag in tags]
    assert cluster[0].ask("MSET", keys[0], "old", keys[1], "old") == b"OK"
    with cluster[2].raw() as client:
        client.send(encode(command, script, 2, *keys))
        try:
            wait_until(lambda: locked_slots(cluster) == 2, what="the script has both slots")
            yield client
        finally:
            cluster[0].ask("SET", "go", 1)
