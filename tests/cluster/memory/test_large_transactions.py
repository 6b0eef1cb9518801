"""The steps of transactions over many slots are counted, cost few keys, and are never refused for that.

The simulator's scenario large-transactions-take-turns checks who waits."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from filling import fill, fill_until_eviction, numbered
from memory_peak import MIB, assert_within
from persisted import ok
from seeds import random_bytes
from torc_cluster import encode, parse_info, wait_until

CLIENTS = 8
VALUE = random_bytes(4000)


def figure(node, name):
    return int(parse_info(node.ask("INFO", "everything"))[name])


def multi(prefix, count):
    """The requests, and the last reply."""
    writes = [("SET", key, "v" * 20) for key in numbered(prefix, count)]
    return [("MULTI",), *writes, ("EXEC",)], [b"OK"] * count


def prepare_sort(node, count):
    """As multi."""
    ok(node, "RPUSH", "ids", *range(count))
    ok(node, "MSET", *(word for n in range(count) for word in (f"weight:{n}", -n, f"name:{n}", n)))
    return [("SORT", "ids", "BY", "weight:*", "GET", "name:*")], [b"%d" % n for n in reversed(range(count))]


def check(node, job):
    requests, expected = job
    with node.raw(limit=120) as raw:
        raw.send(b"".join(encode(*words) for words in requests))
        reply = [raw.reply() for _ in requests][-1]
    is_right = reply == expected  # pytest would take long to compare them
    assert is_right, str(reply)[:200]


def check_at_once(cluster, jobs):
    with ThreadPoolExecutor(len(jobs)) as pool:
        list(pool.map(check, cluster.nodes * len(jobs), jobs))
    wait_until(lambda: all(figure(node, "memory_reserved") == 0 for node in cluster.nodes))


@pytest.mark.parametrize("kind", ["multi", "sort"])
def test_the_steps_are_counted_and_take_less_than_a_kilobyte_each(new_cluster, kind):
    count = 6000
    cluster = new_cluster(1, ["--memory", 256 * MIB])
    node = cluster[0]
    job = multi("key:", count) if kind == "multi" else prepare_sort(node, count)
    node.pin_overhead(32 * MIB)
    before = node.counted_bytes()
    check_at_once(cluster, [job])
    assert 400 * count < node.counted_bytes(peak=True) - before < 1000 * count + MIB


def test_a_node_that_cannot_evict_commits_what_has_no_room_for_its_steps(new_cluster):
    """The keys and the queue of MULTI fit below the limit, but the steps do not."""
    memory, count = 64 * MIB, 4000
    cluster = new_cluster(1, ["--memory", memory, "--eviction", "none"])
    fill(cluster[0], numbered("filler:", 2500), VALUE)
    cluster[0].pin_overhead(memory - figure(cluster[0], "used_memory") - 2 * MIB)
    check_at_once(cluster, [multi("key:", count)])


@pytest.mark.long
@pytest.mark.resident
@pytest.mark.parametrize("kind", ["multi", "sort"])
@pytest.mark.parametrize("nodes, megabytes, lost_max", [(1, 256, 0.15), (3, 256, 0.15), (1, 819, 0.05)])
def test_bulk_loads_cost_a_full_cache_few_keys(new_cluster, kind, nodes, megabytes, lost_max):
    count = 16_000
    policy = "lru" if kind == "sort" else "s3fifo"  # s3fifo may evict the new keys that SORT is to read
    cluster = new_cluster(nodes, ["--memory", megabytes * MIB, "--eviction", policy])
    fill_until_eviction(cluster)
    if kind == "multi":
        jobs = [multi(f"key:{client}:", count) for client in range(CLIENTS)]
    else:
        jobs = [prepare_sort(cluster[0], count)] * CLIENTS
    keys = ok(cluster[0], "DBSIZE")
    evicted = sum(figure(node, "evicted_keys") for node in cluster.nodes)
    check_at_once(cluster, jobs)
    assert sum(figure(node, "evicted_keys") for node in cluster.nodes) - evicted <= lost_max * keys
    for node in cluster.nodes:
        assert_within(node, megabytes * MIB)
