"""A node that restarts gets back more values than its memory holds, and no key is lost for that."""

import shutil

import pytest

import ring_tool
from filling import numbered
from forced_flash import fill_all, flash_dir, flash_options
from memory_peak import LIMIT, assert_within, send_well
from recovery import wait_recovered
from seeds import random_bytes
from torc_cluster import USUAL_OVERHEAD, wait_until

pytestmark = [pytest.mark.long, pytest.mark.failover]

KEYS = numbered("key:", 14_000)


@pytest.fixture
def empty(new_cluster):
    options = ["--memory", LIMIT, "--threads", 2, "--copies", 2, "--lease-ms", 5000]
    cluster = new_cluster(3, [*options, *flash_options("384mb")])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    return cluster


@pytest.fixture
def filled(empty):
    fill_all(empty[0], KEYS, random_bytes(10_000))
    return empty


def restart(node, *options):
    """With a new disk, so that all values must come from the other nodes."""
    assert node.terminate() == 0
    shutil.rmtree(flash_dir(node))
    node.arguments += options
    node.start().wait_answers()


def test_a_refill_waits_for_the_write_rate(filled):
    for node in filled.nodes:
        assert node.ask("CONFIG", "SET", "flash-write-rate", "4mb") == b"OK"
    restart(filled[1], "--flash-write-rate", "4mb")
    wait_recovered(filled, limit=90)
    assert filled[0].ask("DBSIZE") == len(KEYS)


def test_a_slot_that_is_larger_than_the_memory_waits_for_the_write_rate(empty):
    keys = numbered("{group}:", 10_000)
    fill_all(empty[0], keys, random_bytes(10_000))
    restart(empty.primary(keys[0]), "--flash-write-rate", "4mb")
    wait_recovered(empty, limit=90)
    assert empty[0].ask("DBSIZE") == len(keys)


def test_a_large_slot_that_cannot_move_to_flash_arrives_within_the_limit(new_cluster):
    options = ["--memory", 4 * LIMIT, "--threads", 2, "--copies", 2, "--lease-ms", 5000]
    cluster = new_cluster(3, [*options, *flash_options("384mb")])
    value = random_bytes(10_000)
    send_well(cluster[0], [["HSET", key, "field", value] for key in numbered("{group}:", 7_000)])
    node = cluster.primary("{group}")
    restart(node, "--memory", str(LIMIT))
    wait_recovered(cluster, limit=90)
    assert_within(node)
    assert cluster[0].ask("DBSIZE") > 1_000


def test_a_node_that_leaves_with_last_copies_does_not_wait_for_the_rate(filled):
    restart(filled[1], "--flash-write-rate", "64kb")
    wait_until(lambda: "--flash-write-rate allows: 65536" in ring_tool.run(filled, "status")[1], 30)
    assert filled[2].terminate(60) == 0
    wait_until(lambda: filled[0].ask("DBSIZE") == len(KEYS), 30)


def test_values_that_have_become_kept_are_refilled(filled):
    send_well(filled[0], [["TORC.TENANT", "SET", "keys", "PREFIX", "key:", "EVICT", "expiring"]])
    restart(filled[1])
    wait_recovered(filled, limit=30)
    assert filled[0].ask("DBSIZE") == len(KEYS)
