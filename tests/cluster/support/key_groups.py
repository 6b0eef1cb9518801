"""Adds and removes key groups, and waits until their keys have moved."""

from torc_cluster import PATIENCE

LIMIT = 60 * PATIENCE


def change(node, *words):
    with node.raw(limit=LIMIT) as raw:
        return raw.attempt("TORC.GROUP", *words)


def wait_steady(cluster):
    """Commands on all keys wait until each node has seen the last step."""
    for node in cluster.running():
        assert isinstance(node.ask("DBSIZE"), int)


def add(cluster, *options):
    assert change(cluster[0], "ADD", "jobs", *options, "PREFIXES", "q:", "rq:") == b"OK"
    wait_steady(cluster)


def remove(cluster):
    assert change(cluster[0], "REMOVE", "jobs") == b"OK"
    wait_steady(cluster)


def contents(client):
    readers = {b"string": client.get, b"hash": client.hgetall, b"set": client.smembers,
               b"stream": client.xrange,
               b"list": lambda key: client.lrange(key, 0, -1), b"zset": lambda key: client.zrange(key, 0, -1)}
    keys = client.keys()
    assert len(keys) == len(set(keys)) == client.dbsize()
    return {key: (readers[client.type(key)](key), client.execute_command("PEXPIRETIME", key)) for key in keys}
