"""A refill whose source crashes halfway, in a cluster of three nodes with two copies."""

import itertools

from torc_cluster import SLOT_COUNT, encode, parse_info, slot_of, wait_until


def _key_for_each_slot():
    keys = {}
    for number in itertools.count():
        keys.setdefault(slot_of(f"k{number}"), f"k{number}")
        if len(keys) == SLOT_COUNT:
            return [keys[slot] for slot in range(SLOT_COUNT)]


KEYS = _key_for_each_slot()


def keys_by_slot(node):
    with node.raw() as raw:
        raw.send(b"".join(encode("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in range(SLOT_COUNT)))
        return [raw.reply() for _ in range(SLOT_COUNT)]


def count_down(cluster, node):
    return int(cluster.info(node)["cluster_nodes_down"])


def crash_in_a_refill(cluster):
    """Node 2 restarts, and gets some slots from node 1. All keys change to "new". Node 1 crashes.

    Returns the keys of the slots that node 1 had finished, and those of its other slots for node 2."""
    third, source, receiver = cluster.nodes
    third.client().mset(dict.fromkeys(KEYS, 300 * "old"))
    shared = {slot for slot, keys in enumerate(keys_by_slot(third)) if keys == 0}

    def counter(name):
        return int(parse_info(source.ask("INFO", "migration"))[name])

    def arrived():
        return {slot for slot, keys in enumerate(keys_by_slot(receiver)) if keys} & shared

    source.ask("CONFIG", "SET", "migration-rate", 300_000)  # a whole refill would take 20 s
    sent = counter("migration_keys_sent")
    receiver.kill_process()
    receiver.start().wait_answers()
    wait_until(lambda: counter("migration_keys_sent") > sent + 100, 30, "some slots are sent")
    source.ask("CONFIG", "SET", "migration-rate", 1)
    wait_until(lambda: counter("refill_slots_left") == len(shared - arrived()), 30, "those are confirmed")
    third.client().mset(dict.fromkeys(KEYS, "new"))  # its reply comes after the confirms have arrived
    source.kill_process()
    wait_until(lambda: count_down(cluster, third) == count_down(cluster, receiver) == 1, 30)
    finished = arrived()
    assert finished and finished != shared
    return [KEYS[slot] for slot in finished], [KEYS[slot] for slot in shared - finished]
