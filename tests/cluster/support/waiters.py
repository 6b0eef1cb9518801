"""Connections whose commands wait, and how many wait at the nodes."""

import select

from torc_cluster import encode, parse_info, wait_until


def clients_info(node):
    return parse_info(node.ask("INFO", "clients"))


def waiting(node):
    """Commands that wait at a node, its clients' and those of other nodes'."""
    return int(clients_info(node)["commands_waiting"])


def all_waiting(cluster):
    return sum(waiting(node) for node in cluster.running())


class Waiters:
    """Connections that wait. Each begins when those before it do wait."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.raws = []

    def add(self, node, *words, slots=1, direct=False):
        """`slots`: in how many the command waits."""
        before = all_waiting(self.cluster)
        raw = node.raw(direct=direct)
        self.raws.append(raw)
        raw.send(encode(*words))
        wait_until(lambda: all_waiting(self.cluster) == before + slots, what=f"{words} waits")
        return raw

    def close(self):
        for raw in self.raws:
            raw.socket.close()


def replied(raw):
    return bool(select.select([raw.socket], [], [], 0)[0])
