"""Fills nodes with strings."""

from memory_peak import send
from seeds import random_bytes
from torc_cluster import parse_info

SMALL = random_bytes(1000)


def numbered(prefix, count):
    return [f"{prefix}{number}" for number in range(count)]


def fill(node, keys, value=SMALL, may_refuse=False):
    """Sets each key to `value`, or to value(key) if that is a function. Every write must succeed, unless the
    node `may_refuse`. Returns the codes of the errors, such as {"OOM"}."""
    replies = send(node, (("SET", key, value(key) if callable(value) else value) for key in keys))
    errors = [str(reply) for reply in replies if reply != b"OK"]
    assert may_refuse or not errors, f"{len(errors)} of {len(replies)} writes failed: {errors[0]}"
    return {error.split()[0] for error in errors}


def fill_until_eviction(cluster):
    """Writes values of 4 KB until every node has evicted."""
    value = random_bytes(4000)
    for batch in range(1000):
        if all(int(parse_info(node.ask("INFO", "stats"))["evicted_keys"]) > 0 for node in cluster.nodes):
            return
        fill(cluster[0], numbered(f"filler:{batch}:", 2000), value)
    raise AssertionError("nothing is evicted")
