"""Replaces the released nodes of a cluster one by one."""

from recovery import epoch, wait_recovered
from released import NEW
from torc_cluster import encode, parse_info, wait_until
from upgrade_clients import EXIT_SECONDS


def transaction(raw, *commands):
    """The reply to EXEC."""
    requests = [("MULTI",), *commands, ("EXEC",)]
    raw.send(b"".join(encode(*words) for words in requests))
    return [raw.reply() for _ in requests][-1]


def level(node):
    return int(parse_info(node.ask("INFO", "torc"))["torc_feature_level"])


def wait_level(cluster, above=0):
    """Returns the level, once all nodes have the same one and it is high enough."""
    def levels():
        seen = {level(node) for node in cluster.running()}
        return seen.pop() if len(seen) == 1 and min(seen) > above else None

    return wait_until(levels, what="the level has risen at every node")


def wait_upgraded(cluster):
    """The level rises in a view of its own, a moment after the last node is up."""
    if all(node.program == NEW.node for node in cluster.nodes):
        wait_level(cluster, above=NEW.level - 1)


def upgrade(cluster, node):
    before = epoch(cluster, node)
    assert node.terminate(EXIT_SECONDS) == 0
    node.program = NEW.node
    node.start().wait_answers()
    wait_recovered(cluster, after=before)
    wait_upgraded(cluster)
    cluster.wait_formed()
