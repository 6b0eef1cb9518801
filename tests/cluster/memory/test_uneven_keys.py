"""A key's slot does not decide whether it is evicted. The overhead is pinned, so few keys fill a node."""

import pytest

from filling import SMALL, fill, numbered
from forced_flash import flash_metric, flash_options
from memory_peak import LIMIT, MIB, send, send_well
from node_figures import counter
from torc_cluster import slot_of, wait_until

ROOM = 16 * MIB
FITTING = ROOM // 1100  # keys that one node holds
# The names of the keys in use, and of the others.
LAYOUTS = {
    "used_share_a_tag": (lambda n: f"key:{{tag}}used:{n}", lambda n: f"key:{n}"),
    "others_share_a_tag": (lambda n: f"key:used:{n}", lambda n: f"key:{{tag}}{n}"),
    "twenty_tags": (lambda n: f"key:{{used{n % 2}}}{n}", lambda n: f"key:{{tag{n % 18}}}{n}"),
}


def pinned(new_cluster, count, policy, *options):
    cluster = new_cluster(count, ["--memory", LIMIT, "--threads", 2, "--eviction", policy, *options])
    for node in cluster.nodes:
        node.pin_overhead(LIMIT - ROOM)
    return cluster


def turn_over(node, layout, fitting):
    """Writes three times what fits, and uses a tenth as many other keys meanwhile. Returns those."""
    name_used, name_other = LAYOUTS[layout]
    used = [name_used(number) for number in range(fitting // 10)]
    fill(node, used)
    others = [name_other(number) for number in range(3 * fitting)]
    for first in range(0, len(others), fitting // 4):
        send(node, (("TOUCH", key) for key in used))
        fill(node, others[first:first + fitting // 4])
    return used


def assert_they_stay(node, used):
    assert counter(node, "evicted_keys") > len(used) / 2
    assert node.ask("EXISTS", *used) >= 0.95 * len(used)


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("policy", ["lfu", pytest.param("hit-density", marks=pytest.mark.long)])
def test_keys_in_use_stay(new_cluster, policy, layout):
    """Under lru the verdict would depend on the machine's speed, so the simulator checks that policy."""
    node = pinned(new_cluster, 1, policy)[0]
    assert_they_stay(node, turn_over(node, layout, FITTING))


@pytest.mark.parametrize("layout", ["used_share_a_tag", "others_share_a_tag"])
def test_keys_in_use_stay_at_the_limit_of_a_tenant(new_cluster, layout):
    node = pinned(new_cluster, 1, "lfu")[0]
    assert node.ask("TORC.TENANT", "SET", "keys", "PREFIX", "key:", "LIMIT", ROOM // 2) == b"OK"
    assert_they_stay(node, turn_over(node, layout, FITTING // 2))


@pytest.mark.long
@pytest.mark.parametrize("layout", ["used_share_a_tag", "others_share_a_tag"])
def test_values_in_use_stay_in_memory_while_others_move_to_flash(new_cluster, layout):
    cluster = pinned(new_cluster, 1, "lfu", *flash_options("128mb"))
    used = turn_over(cluster[0], layout, FITTING)
    assert flash_metric(cluster, "values") > FITTING
    reads = flash_metric(cluster, "reads")
    hits = send(cluster[0], (("GET", key) for key in used)).count(SMALL)
    assert hits - (flash_metric(cluster, "reads") - reads) >= 0.95 * len(used)


def test_keys_in_use_stay_if_a_replica_asks_for_room(new_cluster):
    cluster = pinned(new_cluster, 2, "lfu")
    primary = cluster.primary("tag")
    replica, = (node for node in cluster.nodes if node is not primary)
    primaries = cluster.primaries()
    used = [key for key in numbered("used:", FITTING // 5) if primaries[slot_of(key)] is primary]
    fill(primary, used)
    fill(primary, numbered("{tag}", FITTING * 3 // 4))
    # All counts fall by one when the minute turns. If it has turned between the fills, one use only ties.
    send(primary, (("TOUCH", key) for key in used * 2))
    assert counter(primary, "evicted_keys") == 0
    replica.pin_overhead(LIMIT - ROOM * 3 // 4)
    wait_until(lambda: counter(replica, "used_memory") <= 1.02 * ROOM * 3 / 4)
    assert_they_stay(primary, used)


def test_writes_with_an_expiry_go_on_beside_kept_keys_beyond_their_share(new_cluster):
    """A node without any expiry takes so many kept keys. Its other slots still borrow the free memory."""
    cluster = pinned(new_cluster, 2, "volatile-lru")
    node = cluster.primary("tag")
    primaries = cluster.primaries()
    kept = numbered("{tag}", FITTING * 3 // 4)
    fill(node, kept)
    send_well(node, (("SET", key, "x", "EX", 3600) for key in numbered("copied:", 8000)
                     if primaries[slot_of(key)] is not node))
    replies = send(node, (("SET", key, SMALL, "EX", 3600) for key in numbered("key:", 2000)
                          if primaries[slot_of(key)] is node))
    assert set(replies) == {b"OK"}
    assert counter(node, "evicted_keys") == 0
    assert node.ask("EXISTS", *kept) == len(kept)
