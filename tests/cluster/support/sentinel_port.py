"""Asks the Sentinel port for the primary."""

from torc_cluster import Raw, wait_until

ADDRESS = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME")


def ask(node, *words):
    with Raw(node.sentinel_port) as raw:
        return raw.attempt(*words)


def fields(reply):
    return {name.decode(): value.decode() for name, value in zip(reply[::2], reply[1::2])}


def master_of(cluster):
    port = int(wait_until(lambda: ask(cluster.running()[0], *ADDRESS, "any"))[1])
    return next(node for node in cluster.nodes if node.port == port)
