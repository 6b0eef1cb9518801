"""A node that loads its data files stays within --memory. It evicts about what it must, and whole keys only.
If it may not evict enough, it stops and keeps its files."""

import itertools
import re

import pytest

from filling import fill, numbered
from memory_peak import LIMIT, MIB, assert_within, peak, send, send_well
from persisted import MODES, is_ready, kill_all, ok, persisting, start, stop_all
from released import NEW
from ring_tool import run
from torc_cluster import BUILD, parse_info, slot_of, wait_until

pytestmark = pytest.mark.failover
PART = 5000  # bytes; a value has two parts
ENDS = {"crash": kill_all, "stop": stop_all}


def write(node, names):
    """Each key gets its name and its second part in later effects of the log."""
    send_well(node, (("SET", f"{name}:old", b"a" * PART) for name in names))
    send_well(node, (("RENAME", f"{name}:old", name) for name in names))
    send_well(node, (("APPEND", name, b"b" * PART) for name in names))


def named(prefix, megabytes):
    return [f"{prefix}{{{number}}}" for number in range(megabytes * 1_000_000 // (2 * PART))]


def present(node, names):
    sizes = send(node, (("STRLEN", name) for name in names))
    assert set(sizes) <= {0, 2 * PART}, "a key has lost a part"
    return {name for name, size in zip(names, sizes) if size}


def set_limit(node, limit):
    if "--memory" in node.arguments:
        at = node.arguments.index("--memory")
        del node.arguments[at:at + 2]
    node.arguments += ["--memory", str(limit)]


def start_all(cluster):
    """A load that does not fit reads the files many times."""
    start(cluster.nodes)
    wait_until(lambda: all(map(is_ready, cluster.nodes)), 300, "all nodes have loaded their files")
    cluster.wait_formed()


def save(node):
    """A busy disk may have fallen behind the writes. SAVE is then refused until the files follow again."""
    def is_saved():
        (reply,) = send(node, [("SAVE",)])
        assert reply == b"OK" or str(reply).startswith("MISCONF"), reply
        return reply == b"OK"

    wait_until(is_saved, 60)


def restart(cluster, end, *limits):
    save(cluster[0])
    end(cluster)
    for node, limit in zip(cluster.nodes, limits, strict=True):
        set_limit(node, limit)
    start_all(cluster)


def used(node):
    return int(parse_info(node.ask("INFO", "memory"))["used_memory"])


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize("mode", MODES)
def test_a_node_with_a_lower_limit_loads_within_it(new_cluster, mode, end):
    cluster = persisting(new_cluster, 1, mode)
    node, names = cluster[0], named("key", 150)
    write(node, names)
    restart(cluster, ENDS[end], LIMIT)
    assert_within(node)
    assert used(node) > LIMIT / 2, "the node itself takes less than half of the limit"
    assert ok(node, "DBSIZE") >= len(present(node, names)) > 0
    assert "were evicted" in node.log()


@pytest.mark.parametrize("mode, end", [("snapshot", "stop"), ("everysec", "crash"), ("always", "crash")])
def test_copies_are_equal_after_nodes_got_different_limits(new_cluster, mode, end):
    cluster = persisting(new_cluster, 3, mode)
    names, limits = named("key", 150), (LIMIT, LIMIT, 80 * MIB)
    write(cluster[0], names)
    restart(cluster, ENDS[end], *limits)
    for node, limit in zip(cluster.nodes, limits):
        assert_within(node, limit)
    assert run(cluster, "check")[0] == 0
    assert present(cluster[0], names) and used(cluster[0]) > LIMIT / 2


def test_a_worker_that_stands_still_in_a_purge_costs_no_keys(new_cluster):
    """The pages that it is giving back are still resident, and the loader once took them for overhead."""
    cluster = persisting(new_cluster, 1, "everysec", "--stuck-after-ms", -1, "--lease-ms", 20000)
    node = cluster[0]
    write(node, named("key", 150))
    node.runner = ("env", f"LD_PRELOAD={BUILD / 'tests' / 'programs' / 'libslow-purge.so'}")
    restart(cluster, kill_all, LIMIT)
    assert used(node) > LIMIT * 0.65


@pytest.mark.recovery
def test_evicted_keys_stay_away_after_a_second_crash(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec")
    node, names = cluster[0], named("key", 80)
    write(node, names)
    restart(cluster, kill_all, LIMIT)
    ok(node, "CONFIG", "SET", "memory", 0)
    kept = present(node, names)
    reused = sorted(set(names) - kept)[:100]
    send_well(node, (("RPUSH", name, "new") for name in reused))  # would fail on the evicted string
    restart(cluster, kill_all, 0)
    assert present(node, sorted(set(names) - set(reused))) == kept
    assert send(node, (("LRANGE", name, 0, -1) for name in reused)) == [[b"new"]] * 100


def test_key_groups_and_volatile_policies_protect_their_keys(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec", "--eviction", "volatile-lru")
    node = cluster[0]
    ok(node, "TORC.GROUP", "ADD", "jobs", "KEEP", "PREFIXES", "job")
    jobs, lasting, expiring = named("job", 8), named("lasting", 8), named("expiring", 70)
    write(node, jobs + lasting + expiring)
    send_well(node, (("EXPIRE", name, 9000) for name in jobs + lasting + expiring))
    send_well(node, (("PERSIST", name) for name in lasting))
    restart(cluster, kill_all, LIMIT)
    assert_within(node)
    assert present(node, jobs + lasting) == set(jobs + lasting)
    assert 0 < len(present(node, expiring)) < len(expiring)


def test_small_keys_are_evicted_within_the_limit(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec")
    node = cluster[0]
    script = "for i = 1, 250 do redis.call('SET', KEYS[1] .. i, string.rep('v', 20 + i % 100)) end"
    send_well(node, (("EVAL", script, 1, f"{{{tag}}}") for tag in range(4000)))
    restart(cluster, kill_all, LIMIT)
    assert_within(node)
    assert used(node) > LIMIT / 2


@pytest.mark.parametrize("policy", ["none", "volatile-lru"])
def test_a_node_that_may_not_evict_names_the_memory_that_it_needs(new_cluster, policy):
    cluster = persisting(new_cluster, 1, "everysec", "--eviction", policy)
    node, names = cluster[0], named("key", 100)
    write(node, names)
    before = used(node)
    stop_all(cluster)
    set_limit(node, LIMIT)
    node.start().expected_to_end = True
    peaks = []

    def has_ended():
        peaks.append(peak(node))
        return node.process.poll() is not None

    wait_until(has_ended, 300, "the node stops")
    assert node.process.returncode == 1 and max(peaks) <= 1.1 * LIMIT
    needed = int(re.search(r"Start with --memory (\d+)mb or more", node.log())[1]) * MIB
    assert needed < 1.1 * before + LIMIT / 2
    set_limit(node, needed)
    start_all(cluster)
    assert_within(node, needed)
    assert present(node, names) == set(names)


def fill_up(node, prefix, size):
    """Writes until the node refuses."""
    with node.raw(limit=30) as raw:
        number = 0
        while raw.attempt("SET", f"{prefix}{number}", b"v" * size) == b"OK":
            number += 1


def check_full_node(new_cluster, programs, size):
    """The log has twice what the node could hold: the first keys were deleted."""
    cluster = persisting(new_cluster, 1, "everysec", "--eviction", "none", "--memory", LIMIT,
                         program=programs.node)
    node = cluster[0]
    fill_up(node, "first", size // 3)
    ok(node, "FLUSHALL", "SYNC")
    fill_up(node, "second", size)
    count = ok(node, "DBSIZE")
    save(node)
    kill_all(cluster)
    node.program = NEW.node
    start_all(cluster)
    assert_within(node)
    assert ok(node, "DBSIZE") == count


@pytest.mark.parametrize("size", [3000, 70_000, 1_100_000])
def test_a_full_node_loads_all_its_keys_with_the_same_limit(new_cluster, size):
    check_full_node(new_cluster, NEW, size)


@pytest.mark.recovery
def test_a_full_node_saves_large_values_of_many_slots(new_cluster):
    """Each such value takes two batches of the log's queue, whose bound is small on a full node."""
    cluster = persisting(new_cluster, 1, "snapshot", "--eviction", "none", "--memory", LIMIT)
    node = cluster[0]
    fill_up(node, "key", 70_000)
    count = ok(node, "DBSIZE")
    assert node.terminate(limit=60) == 0
    start_all(cluster)
    assert ok(node, "DBSIZE") == count


def test_many_workers_of_a_full_node_save_large_elements(new_cluster):
    """Each element exceeds the bound of the log's queue, and the workers add theirs at the same time."""
    node = persisting(new_cluster, 1, "snapshot", "--memory", LIMIT, "--threads", 4)[0]
    for number in range(40):
        ok(node, "RPUSH", f"list{number}", b"v" * 1_200_000)
    for _ in range(3):
        ok(node, "SET", "changed", 1)
        assert send(node, [("SAVE",)]) == [b"OK"]


@pytest.mark.parametrize("policy", ["none", "volatile-lru"])
def test_a_replica_loads_the_values_that_took_it_past_its_limit(new_cluster, policy):
    """The primaries have room, and all their copies gather at one node, which cannot refuse them."""
    cluster = persisting(new_cluster, 4, "snapshot", "--eviction", policy, "--memory", LIMIT, "--threads", 1,
                         "--lease-ms", 5000)
    for node in cluster.nodes:
        node.pin_overhead(24 * MIB)  # as after the restart; a burst of writes adds some MiB, by chance
    replica, primaries = cluster[0], cluster.primaries()
    tags = {}
    for tag in (f"{{{number}}}" for number in range(200)):
        ok(replica, "SET", tag, "")
        if ok(replica, "CLUSTER", "COUNTKEYSINSLOT", slot_of(tag)) > 0:
            tags[primaries[slot_of(tag)]] = tag
    # The node that has the copy of the replica's own keys would lack the room to take a large value.
    writer = next(node for node in cluster.nodes
                  if ok(node, "CLUSTER", "COUNTKEYSINSLOT", slot_of(tags[replica])) == 0)
    for node in cluster.nodes:
        if node is not writer:
            fill_up(node, tags[node], 100_000)
    # The replica is now at the mark at which its primaries refuse writes. Get just below it.
    numbers = itertools.count()

    def takes_a_large_value():
        ok(replica, "DEL", f"{tags[replica]}{next(numbers)}")
        return writer.ask("SET", tags[writer], b"v" * (13 * MIB)) == b"OK"

    wait_until(takes_a_large_value)
    wait_until(lambda: replica.counted_bytes() > 1.1 * LIMIT)
    count = ok(replica, "DBSIZE")
    restart(cluster, stop_all, *[LIMIT] * 4)
    assert ok(replica, "DBSIZE") == count
    assert "loading them beyond --memory" in replica.log()


@pytest.mark.upgrade
def test_a_full_node_of_a_release_loads_all_its_keys(new_cluster, old):
    check_full_node(new_cluster, old, 3000)


def test_a_history_that_was_larger_than_the_limit_costs_no_key(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec", "--eviction", "none")
    node, names = cluster[0], named("key", 25)
    write(node, names)
    fill(node, range(250), b"v" * 100_000)
    ok(node, "SET", "large", b"v" * (12 * MIB))
    ok(node, "DEL", "large", *range(250))
    restart(cluster, kill_all, LIMIT)
    assert_within(node)
    assert present(node, names) == set(names)


@pytest.mark.parametrize("mode", ["snapshot", "everysec"])
def test_a_large_value_is_loaded_within_the_limit(new_cluster, mode):
    cluster = persisting(new_cluster, 1, mode, "--eviction", "none")
    node, names = cluster[0], named("key", 20)
    write(node, names)
    ok(node, "SET", "large", b"v" * (50 * MIB))
    restart(cluster, kill_all, 110 * MIB)
    assert_within(node, 110 * MIB)
    assert ok(node, "STRLEN", "large") == 50 * MIB and present(node, names) == set(names)


def use_four_threads(node):
    node.arguments[node.arguments.index("--threads") + 1] = "4"


@pytest.mark.parametrize("tag", ["", "{one}"], ids=["many-slots", "one-slot"])
@pytest.mark.recovery(cases=["many-slots"])
def test_several_threads_apply_the_writes_of_a_slot_in_order(new_cluster, tag):
    """Every 2000th transaction has a command that the threads leave to the loader, between two others."""
    cluster = persisting(new_cluster, 1, "everysec")
    node, names = cluster[0], [f"{tag}list:{number}" for number in range(50)]
    fill(node, numbered(f"{tag}small:", 10_000), b"v" * 100)
    ok(node, "BGREWRITEAOF")
    for first in range(0, 20_000, 2000):
        send_well(node, (("RPUSH", names[number % 50], number) for number in range(first, first + 2000)))
        name = f"{tag or f'{{{first}}}'}large"
        send_well(node, [("MULTI",), ("INCR", f"{name}:count"), ("SETRANGE", name, 2 * MIB, "x"),
                         ("DEL", name), ("INCR", f"{name}:count"), ("EXEC",)])
    written = send(node, (("LRANGE", name, 0, -1) for name in names)), ok(node, "DBSIZE")
    counts = ok(node, "KEYS", "*large:count")
    use_four_threads(node)
    restart(cluster, kill_all, 0)
    assert (send(node, (("LRANGE", name, 0, -1) for name in names)), ok(node, "DBSIZE")) == written
    assert sum(map(int, ok(node, "MGET", *counts))) == 20


def test_threads_do_not_make_huge_values_at_the_same_time(new_cluster):
    """The values never existed together, and their commands lie side by side in the log."""
    cluster = persisting(new_cluster, 1, "everysec", "--eviction", "none")
    node = cluster[0]
    for number in range(8):
        send_well(node, [("SET", number, "x"), ("SETRANGE", number, 50 * MIB, "x"), ("DEL", number)])
    use_four_threads(node)
    restart(cluster, kill_all, 110 * MIB)
    assert_within(node, 110 * MIB)
    assert "pass 2" not in node.log()
