"""Keys and slots that a chosen node leads."""

from torc_cluster import key_for, slot_of


def led_by(cluster, node, prefix="wait"):
    table = cluster.primaries()
    return key_for(lambda slot: table[slot] is node, prefix)


def keys_at_each_node(cluster, prefix):
    return [led_by(cluster, node, f"{prefix}{node.index}") for node in cluster.nodes]


def keys_of(cluster, *nodes):
    """A key of each of these nodes, all in different slots."""
    table = cluster.primaries()
    keys = []
    for node in nodes:
        keys.append(key_for(lambda slot: table[slot] is node and slot not in map(slot_of, keys)))
    return keys
