"""With hit-density, small values outlast a flood of large ones, whichever limit is reached."""

import pytest

from filling import fill, numbered
from forced_flash import flash_metric, flash_options
from memory_peak import LIMIT, MIB, send
from node_figures import counter
from recovery import fast_arguments
from seeds import random_bytes
from torc_cluster import USUAL_OVERHEAD, wait_until

SMALL_KEYS = numbered("page:small:", 500)
SMALL = random_bytes(1000)
LARGE = random_bytes(200_000)


def start(new_cluster, count, *options):
    cluster = new_cluster(count, ["--memory", LIMIT, "--threads", 2, *options])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    fill(cluster[0], SMALL_KEYS, SMALL)
    assert cluster[0].ask("CONFIG", "SET", "eviction", "hit-density") == b"OK"
    return cluster


def expect_small_keys_to_outlast(node, megabytes):
    fill(node, numbered("page:large:", megabytes * MIB // len(LARGE)), LARGE)
    wait_until(lambda: counter(node, "evicted_keys") > 0)
    assert send(node, (["GET", key] for key in SMALL_KEYS)).count(SMALL) >= 0.9 * len(SMALL_KEYS)


@pytest.mark.parametrize("compress", ["off", pytest.param("auto", marks=pytest.mark.long)])
def test_at_the_memory_limit(new_cluster, compress):
    expect_small_keys_to_outlast(start(new_cluster, 1, "--compress", compress)[0], 80)


def test_at_the_limit_of_a_tenant(new_cluster):
    node = start(new_cluster, 1)[0]
    assert node.ask("TORC.TENANT", "SET", "pages", "PREFIX", "page:", "LIMIT", 16 * MIB) == b"OK"
    expect_small_keys_to_outlast(node, 32)


@pytest.mark.long
def test_a_value_on_flash_counts_with_its_size(new_cluster):
    cluster = start(new_cluster, 1, *flash_options("256mb"))
    node = cluster[0]
    assert node.ask("DEBUG", "FLASH-ALL", 1) == b"OK"
    large_keys = numbered("page:large:", 120)
    fill(node, large_keys, LARGE)
    wait_until(lambda: flash_metric(cluster, "values") == len(SMALL_KEYS + large_keys))
    assert node.ask("TORC.TENANT", "SET", "pages", "PREFIX", "page:", "LIMIT", 12 * MIB) == b"OK"
    wait_until(lambda: node.ask("EXISTS", *large_keys) * len(LARGE) <= 12 * MIB)
    assert node.ask("EXISTS", *SMALL_KEYS) >= 0.9 * len(SMALL_KEYS)


@pytest.mark.long
def test_large_values_move_to_flash_first(new_cluster):
    cluster = start(new_cluster, 1, *flash_options("32mb"))
    expect_small_keys_to_outlast(cluster[0], 120)
    assert flash_metric(cluster, "values") > 0
    assert flash_metric(cluster, "reads") <= 0.2 * len(SMALL_KEYS)


@pytest.mark.long
@pytest.mark.failover
def test_after_a_failover(new_cluster):
    cluster = start(new_cluster, 3, *fast_arguments(lease_ms=2000), "--replace-after", 0)
    cluster[2].kill()
    wait_until(lambda: cluster[0].ask("EXISTS", *SMALL_KEYS) == len(SMALL_KEYS), 30)
    expect_small_keys_to_outlast(cluster[0], 120)


@pytest.mark.long
@pytest.mark.failover
def test_after_a_restart_from_files(new_cluster):
    cluster = start(new_cluster, 1, "--persist", "snapshot")
    cluster[0].terminate()
    cluster[0].start()
    cluster.wait_formed()
    expect_small_keys_to_outlast(cluster[0], 80)
