"""Lists and small hashes become dense at level 8: they store integers as numbers, and chunks fit their
content. Not earlier, since a node reserves for a refill what the sender stores."""

import pytest

from memory_peak import LIMIT, assert_within, send, send_well
from persisted import kill_all, ok, persisting, start_all
from recovery import epoch, fast_arguments, wait_recovered
from released import NEW, each_of, of_levels
from torc_cluster import parse_info, slot_of, wait_until
from upgrade_steps import level, upgrade, wait_level

IDS = range(2**62, 2**62 + 800)
TAG = "{feeds}"


def write_containers(node, name):
    """Returns their keys."""
    commands = [("RPUSH", f"{name}:ids", *IDS, "007", "-0", "+1", 2**63),
                ("RPUSH", f"{name}:texts", *100 * [100 * "x"]),
                ("HSET", f"{name}:hash", *IDS[:200])]
    send_well(node, commands)
    return [words[1] for words in commands]


def sizes(node, keys):
    return [ok(node, "MEMORY", "USAGE", key) for key in keys]


def dumps(node, keys):
    return [ok(node, "DUMP", key) for key in keys]


def assert_dense(node, keys, text_sizes):
    assert all(size < 0.7 * text_size for size, text_size in zip(sizes(node, keys), text_sizes, strict=True))


@pytest.mark.failover
@pytest.mark.upgrade
def test_containers_become_dense_with_the_level_and_are_loaded_so(new_cluster):
    cluster = persisting(new_cluster, 1, "always", "--feature-level-max", 7)
    node = cluster[0]
    old = write_containers(node, "old")
    text_sizes, contents = sizes(node, old), dumps(node, old)
    ok(node, "SAVE")

    ok(node, "CONFIG", "SET", "feature-level-max", NEW.level)
    wait_level(cluster, above=7)
    new = write_containers(node, "new")  # only the log has these
    assert_dense(node, new, text_sizes)
    assert dumps(node, new) == contents

    kill_all(cluster)
    node.arguments[node.arguments.index("--feature-level-max") + 1] = NEW.level
    start_all(cluster)
    for keys in old, new:
        assert_dense(node, keys, text_sizes)
        assert dumps(node, keys) == contents


def fill_with_containers(cluster):
    """Until every node evicts. Only these keys may be evicted."""
    def evicted(node):
        return int(parse_info(node.ask("INFO", "stats"))["evicted_keys"])

    before = [evicted(node) for node in cluster.nodes]
    for batch in range(200):
        if all(evicted(node) > count for node, count in zip(cluster.nodes, before)):
            return
        name = f"{epoch(cluster, cluster[0])}:{batch}"
        writes = [("RPUSH", f"list:{name}:{number}", *IDS[:300]) for number in range(100)]
        writes += [("HSET", f"hash:{name}:{number}", *IDS[:200]) for number in range(100)]
        writes = [write for write in writes if slot_of(write[1]) != slot_of(TAG)]  # its keys are counted
        send_well(cluster[0], (words for write in writes for words in (write, ("EXPIRE", write[1], 10000))))
    raise AssertionError("nothing is evicted")


def refill(cluster, node):
    before = epoch(cluster, node)
    node.kill()
    node.start().wait_answers()
    wait_recovered(cluster, [TAG], after=before)
    cluster.wait_formed()


@pytest.mark.failover
@each_of(of_levels(7))
def test_a_large_slot_is_refilled_in_a_full_cluster_of_both_releases(new_cluster, old):
    arguments = [*fast_arguments(lease_ms=2000), "--memory", LIMIT, "--eviction", "volatile-lru"]
    cluster = new_cluster(3, arguments, program=old.node)
    # Over half a megabyte of text is compared and sent in pieces.
    feeds = {f"{TAG}:{number}": 1 for number in range(400)} | {f"{TAG}:long": 40}
    send_well(cluster[0], (("RPUSH", key, *IDS) for key, times in feeds.items() for _ in range(times)))
    cluster.wait_copied([TAG])
    contents = send(cluster[0], (("DUMP", key) for key in feeds))
    primary = cluster.primary(TAG)
    replica, third = sorted(set(cluster.nodes) - {primary},
                            key=lambda node: -node.ask("CLUSTER", "COUNTKEYSINSLOT", slot_of(TAG)))

    def check():
        wait_until(lambda: cluster.copies(slot_of(TAG)) == [len(feeds)] * 2, what="two copies of the slot")
        assert send(third, (("DUMP", key) for key in feeds)) == contents
        for programs in old, NEW:
            assert programs.run_ring(third, "check").endswith("\nAll is well.\n")
        for node in cluster.nodes:
            assert_within(node)

    fill_with_containers(cluster)
    text_size = sizes(primary, [f"{TAG}:long"])
    for node in primary, third:
        upgrade(cluster, node)
    refill(cluster, replica)  # by a new node, into an old one
    assert level(primary) == old.level
    assert sizes(primary, [f"{TAG}:long"])[0] > 0.9 * text_size[0]
    check()

    # The replica may be refilled before the level rises, or after. So one of the next two checks
    # compares numbers with text.
    upgrade(cluster, replica)
    fill_with_containers(cluster)
    check()
    refill(cluster, primary)
    assert_dense(primary, [f"{TAG}:long"], text_size)
    check()
