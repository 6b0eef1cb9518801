"""A node that returns with its old keys gets only the keys that differ. The simulator has the faults
during such a refill: tests/sim/real/returns.h."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import everything
import persisted
import ring_tool
from filling import SMALL, fill, numbered
from forced_flash import flash_metric, flash_options, force, wait_absent
from memory_peak import LIMIT, send, send_well
from recovery import epoch, wait_recovered
from seeds import generator
from torc_cluster import USUAL_OVERHEAD, parse_info, wait_until

pytestmark = pytest.mark.failover

OPTIONS = ["--copies", 3, "--threads", 2]  # so each node has all keys
KEYS = [f"{{{number % 50}}}{number}" for number in range(10_000)]
SIZE = len(SMALL)
NEW = SMALL[::-1]
ALL_SLOTS_BYTES = 2_200_000  # some 128 bytes to attach each slot


def figure(node, name):
    return int(parse_info(node.ask("INFO", "everything")).get(name, 0))


def migrated(cluster):
    names = ("keys_sent", "bytes_sent", "keys_unchanged", "slots_unchanged")
    return {name: sum(figure(node, f"migration_{name}") for node in cluster.nodes) for name in names}


@contextlib.contextmanager
def away(cluster):
    """The last node is frozen meanwhile. The result then has what its return has added to the counters."""
    cluster.wait_formed()
    before = migrated(cluster)
    cluster[2].pause()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 30, "the node is taken out")
    cost = {}
    yield cost
    last_epoch = epoch(cluster, cluster[0])
    cluster[2].resume()
    wait_recovered(cluster, limit=60, after=last_epoch)
    cost.update({name: count - before[name] for name, count in migrated(cluster).items()})


def change_some(node):
    """Changes 2 % of the keys, in half of their slots. Returns how many of those still exist."""
    chosen = KEYS[::48]
    fill(node, chosen[0::3], NEW)
    send_well(node, [("EXPIRE", key, 100_000) for key in chosen[1::3]])
    send_well(node, [("DEL", key) for key in chosen[2::3]])
    return len(chosen) - len(chosen[2::3])


@pytest.mark.recovery
def test_only_changed_keys_are_sent_and_read_from_flash(new_cluster):
    cluster = new_cluster(3, [*OPTIONS, *flash_options("64mb"), "--memory", "1gb"])
    force(cluster)
    fill(cluster[0], KEYS)
    wait_absent(cluster, 3 * len(KEYS) * SIZE)
    reads = flash_metric(cluster, "reads")
    with away(cluster) as cost:
        changed = change_some(cluster[0])
    assert changed <= cost["keys_sent"] <= 1.2 * changed
    assert flash_metric(cluster, "reads") - reads <= 1.2 * changed
    assert cost["bytes_sent"] <= 1.2 * changed * SIZE + 12 * len(KEYS) + ALL_SLOTS_BYTES
    assert cost["slots_unchanged"] >= 25 and cost["keys_unchanged"] > 0.45 * len(KEYS)
    ring_tool.well(cluster, "check")


@pytest.mark.parametrize("options", [[], ["--threads", 16], ["--compress", "auto"]],
                         ids=["plain", "many_workers", "compressed"])
def test_no_type_of_value_is_sent_unless_it_has_changed(new_cluster, options):
    cluster = new_cluster(3, [*OPTIONS, *options])
    if "--compress" in options:
        cluster.compress_all()
    everything.fill(cluster[0])
    with away(cluster) as cost:
        pass
    assert cost["keys_sent"] == 0 and cost["bytes_sent"] <= ALL_SLOTS_BYTES
    names = {key for database, key in everything.contents(cluster[0]) if database is not None}
    with away(cluster) as cost:
        neighbours = [key + b"!" if b"{" in key else b"{%b}" % key for key in names]
        fill(cluster[0], neighbours)
        send_well(cluster[0], [("DEL", key) for key in neighbours])
    assert cost["keys_sent"] == 0 and cost["keys_unchanged"] >= len(names) / 2
    ring_tool.well(cluster, "check")


def test_unchanged_keys_are_not_indexed_again(new_cluster):
    cluster = new_cluster(3, OPTIONS)

    def indexed(entries):
        wait_until(lambda: figure(cluster[2], "search_entries") == entries
                   and figure(cluster[2], "search_pending_keys") == 0
                   and figure(cluster[2], "search_pending_slots") == 0, 30)
        return figure(cluster[2], "search_total_indexed_keys")

    persisted.ok(cluster[0], "FT.CREATE", "all", "SCHEMA", "age", "TAG")
    send_well(cluster[0], [("HSET", key, "age", "old", "rest", "x" * 500) for key in KEYS])
    before = indexed(len(KEYS))
    with away(cluster):
        send_well(cluster[0], [("HSET", key, "age", "new") for key in KEYS[:150]])
        send_well(cluster[0], [("DEL", key) for key in KEYS[150:200]])
    assert 200 <= indexed(len(KEYS) - 50) - before <= 1.2 * 200
    assert cluster[2].ask("FT.SEARCH", "all", "@age:{new}", "LIMIT", 0, 0) == [150]


def test_a_full_cache_evicts_nothing_for_a_node_that_returns(new_cluster):
    cluster = new_cluster(3, [*OPTIONS, "--memory", LIMIT])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    fill(cluster[0], numbered("old:", LIMIT // SIZE))
    assert figure(cluster[0], "evicted_keys") > 0
    with away(cluster) as cost:
        added = numbered("new:", cluster[0].ask("DBSIZE") // 50)
        fill(cluster[0], added)
        count = cluster[0].ask("DBSIZE")
    assert cluster[0].ask("DBSIZE") == count
    assert cost["keys_sent"] <= 1.2 * len(added)
    ring_tool.well(cluster, "check")


@pytest.mark.parametrize("changed, sent", [(200, 200), (7000, 8000)], ids=["compared", "whole"])
def test_a_full_cache_needs_no_room_for_a_second_copy_of_a_large_slot(new_cluster, changed, sent):
    """If the differences do not fit beside the old copy, the node drops that copy.

    A full node has room for 1600 more keys. If the frozen node was the large slot's primary, the next primary
    exceeds its share of the memory by half of that slot, so the writes evict 4000 keys. The differences must
    exceed the sum of both."""
    cluster = new_cluster(3, [*OPTIONS, "--memory", LIMIT, "--eviction", "volatile-lru"])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    keys = numbered("{large}", 8000)
    fill(cluster[0], keys)
    send_well(cluster[0], [("SETEX", key, 100_000, SMALL) for key in numbered("", LIMIT // SIZE)])
    with away(cluster) as cost:
        fill(cluster[0], keys[:changed] * (7000 // changed), NEW)  # more than a history holds
        count = cluster[0].ask("DBSIZE")
    assert cluster[0].ask("DBSIZE") == count
    assert sent <= cost["keys_sent"] < 2 * sent
    ring_tool.well(cluster, "check")


@pytest.mark.parametrize("mode", persisted.MODES)
def test_the_files_have_the_keys_that_were_not_sent(new_cluster, mode):
    cluster = persisted.persisting(new_cluster, 3, mode, *OPTIONS)
    fill(cluster[0], KEYS)
    with away(cluster) as cost:
        changed = change_some(cluster[0])
    assert cost["keys_sent"] <= 1.2 * changed
    if mode != "always":
        persisted.ok(cluster[0], "SAVE")
    count = cluster[0].ask("DBSIZE")
    persisted.kill_all(cluster)
    persisted.start_all(cluster)
    assert cluster[0].ask("DBSIZE") == count
    ring_tool.well(cluster, "check")


def test_a_large_slot_is_compared_when_its_history_is_too_short(new_cluster):
    """So many keys change that a helper merges them."""
    cluster = new_cluster(3, OPTIONS)
    keys = numbered("{large}", 50_000)
    fill(cluster[0], keys, SMALL[:300])
    with away(cluster) as cost:
        fill(cluster[0], keys[:5000], NEW[:300])
        fill(cluster[0], [keys[0]] * 100, NEW * 100)
    assert 5000 <= cost["keys_sent"] <= 1.2 * 5000
    assert cost["keys_sent"] + cost["keys_unchanged"] == len(keys)
    ring_tool.well(cluster, "check")


def test_copies_are_equal_after_a_return_beside_writes(new_cluster):
    cluster = new_cluster(3, [*OPTIONS, "--threads", 4])
    keys = KEYS + numbered("{large}", 50_000)
    fill(cluster[0], keys, SMALL[:300])
    stopped = threading.Event()

    def write(node):
        numbers = generator(node.index)
        while not stopped.is_set():
            send(node, [numbers.choice([("DEL", key), ("APPEND", key, "x"), ("SET", key, SMALL[:300])])
                        for key in numbers.sample(keys, 100)])

    with ThreadPoolExecutor() as pool:
        try:
            with away(cluster) as cost:
                fill(cluster[0], keys[::10], NEW)  # more than a history holds
                writers = [pool.submit(write, node) for node in cluster.nodes[:2]]
        finally:
            stopped.set()
    for writer in writers:
        writer.result()
    assert cost["keys_unchanged"] > 0 and "do not add up" not in cluster[2].log()
    ring_tool.well(cluster, "check")
