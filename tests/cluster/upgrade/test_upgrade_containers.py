"""Lists and small hashes are dense: they store integers as numbers, and chunks fit their content. Both
versions must store them alike, since a node reserves for a refill what the sender stores."""

import pytest

from memory_peak import LIMIT, assert_within, send, send_well
from persisted import kill_all, ok, persisting, start_all
from recovery import epoch, fast_arguments, wait_recovered
from released import NEW
from torc_cluster import parse_info, slot_of, wait_until
from upgrade_steps import level, upgrade

IDS = range(2**62, 2**62 + 800)
DIGITS = len(str(IDS[0]))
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


def assert_dense(node, keys):
    ids, texts, pairs = sizes(node, keys)
    assert ids < 0.7 * len(IDS) * DIGITS
    assert texts < 1.15 * 100 * 100
    assert pairs < 0.7 * 200 * DIGITS


@pytest.mark.failover
@pytest.mark.upgrade
def test_the_containers_of_a_release_are_loaded_dense(new_cluster, old):
    cluster = persisting(new_cluster, 1, "always", program=old.node)
    node = cluster[0]
    saved = write_containers(node, "saved")
    contents = dumps(node, saved)
    ok(node, "SAVE")
    logged = write_containers(node, "logged")

    kill_all(cluster)
    node.program = NEW.node
    start_all(cluster)
    for keys in saved, logged, write_containers(node, "new"):
        assert_dense(node, keys)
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
    released_size = sizes(primary, [f"{TAG}:long"])
    for node in primary, third:
        upgrade(cluster, node)
    refill(cluster, replica)  # by a new node, into an old one
    assert level(primary) == old.level
    check()

    upgrade(cluster, replica)
    fill_with_containers(cluster)
    check()
    refill(cluster, primary)
    assert sizes(primary, [f"{TAG}:long"]) == pytest.approx(released_size, rel=0.1)
    check()
