"""Replaces the released nodes of a cluster one by one."""

from recovery import epoch, wait_recovered
from released import NEW
from torc_cluster import encode
from upgrade_clients import EXIT_SECONDS


def transaction(raw, *commands):
    """The reply to EXEC."""
    requests = [("MULTI",), *commands, ("EXEC",)]
    raw.send(b"".join(encode(*words) for words in requests))
    return [raw.reply() for _ in requests][-1]


def upgrade(cluster, node):
    before = epoch(cluster, node)
    assert node.terminate(EXIT_SECONDS) == 0
    node.program = NEW.node
    node.start().wait_answers()
    wait_recovered(cluster, after=before)
    cluster.wait_formed()
