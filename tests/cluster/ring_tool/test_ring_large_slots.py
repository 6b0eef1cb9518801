"""Large kept slots, pinned or not, while nodes are replaced, drained, or away. Each test counts all keys."""

import pytest

from filling import fill, numbered
from node_figures import counter
from persisted import ok
from pins import id_of, owners_of, pinned, tag_without_pins
from recovery import status
from ring_tool import NOT_BEGUN, address, run, well
from torc_cluster import USUAL_OVERHEAD, parse_info, slot_of, wait_until

OPTIONS = ["--threads", 1, "--memory", "48mb"]
KEY_BYTES = 1100  # with the value that `fill` writes


def start(new_cluster, count, *options):
    cluster = new_cluster(count, [*OPTIONS, *options])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    return cluster


def keys_for(node, percent):
    """So many keys take that part of the node's memory for keys."""
    return counter(node, "memory_for_keys_bytes") * percent // 100 // KEY_BYTES


def change(cluster, *words):
    out = well(cluster, *words, "--yes", "--watch")
    cluster.settle()
    return out


def names_where(accepts):
    return (name for name in numbered("jobs", 2000) if accepts(slot_of(name)))


def add_group(cluster, name):
    ok(cluster[0], "TORC.GROUP", "ADD", name, "KEEP", "PREFIXES", f"{name}:")


def fill_large_slot(cluster, name, prefix, count):
    """Returns the keys, once the slot's owners report it with most of its size."""
    keys = numbered(prefix, count)
    fill(cluster[0], keys)

    def reported_bytes(node):
        text = parse_info(node.ask("INFO", "torc")).get("large_slots", "")
        sizes = dict(entry.split("=") for entry in text.split(",") if entry)
        return int(sizes.get(str(slot_of(name)), 0))

    for node in owners_of(cluster)[slot_of(name)]:
        wait_until(lambda: reported_bytes(node) > 1000 * count)
    return keys


def fill_cache(cluster, percent):
    keys = numbered("page:", keys_for(cluster[-1], percent) * len(cluster.nodes) // 2)
    fill(cluster[0], keys)
    return keys


def expect_all_keys(cluster, keys):
    assert [counter(node, "evicted_keys") for node in cluster.running()] == [0] * len(cluster.running())
    assert wait_until(lambda: cluster[0].client().dbsize()) == len(keys)


def weight_of(cluster, node_id):
    return next(member["weight"] for member in status(cluster[0])["nodes"] if member["id"] == node_id)


def wait_until_replaced(cluster, node_id):
    wait_until(lambda: weight_of(cluster, node_id) == 0 and not status(cluster[0])["changing"], 60)
    cluster.settle()


def finding(cluster, kind):
    return next((found for found in status(cluster[0]).get("findings", []) if found["kind"] == kind), None)


def set_rate(cluster, rate):
    for node in cluster.running():
        ok(node, "CONFIG", "SET", "migration-rate", rate)


def spread_three_groups(cluster):
    """The ring gives all three to node 0, where they would not fit. Two have node 4 as their replica, and are
    moved to nodes 1 and 2. Returns those two with their primaries, and all keys."""
    owners = owners_of(cluster)
    stays = next(names_where(lambda slot: owners[slot] == [cluster[0], cluster[3]]))
    moved = dict(zip(names_where(lambda slot: owners[slot] == [cluster[0], cluster[4]]), cluster.nodes[1:3]))
    keys = []
    for name in stays, *moved:
        add_group(cluster, name)
        if name in moved:
            change(cluster, "move", "group", name, address(moved[name]))
        keys += fill_large_slot(cluster, name, f"{name}:", keys_for(cluster[0], 38))
    keys += fill_cache(cluster, 8)  # so that it fits beside two groups
    # Sizes reach the voters with a request for a lease, which each new view brings about at once.
    add_group(cluster, "empty")
    cluster.settle()
    return moved, keys


def expect_groups_to_work(cluster, primaries, keys):
    owners = owners_of(cluster)
    for name, primary in primaries.items():
        assert owners[slot_of(name)][0] is primary and len(owners[slot_of(name)]) == 2
        assert not pinned(cluster[0])[slot_of(name)]["idle"]
        assert cluster[0].ask("APPEND", f"{name}:0", "x" * 1000) == 2000
    expect_all_keys(cluster, keys)


@pytest.mark.failover
def test_pinned_groups_outlive_their_replica(new_cluster):
    cluster = start(new_cluster, 5, "--replace-after", 2)
    primaries, keys = spread_three_groups(cluster)
    dead = id_of(cluster[4])
    cluster[4].kill()
    wait_until_replaced(cluster, dead)
    expect_groups_to_work(cluster, primaries, keys)


@pytest.mark.long
def test_pinned_groups_keep_their_primaries_when_their_replica_is_drained(new_cluster):
    cluster = start(new_cluster, 5)
    primaries, keys = spread_three_groups(cluster)
    assert run(cluster, "unpin", "all", "--yes")[0] == NOT_BEGUN
    plan = change(cluster, "drain", address(cluster[4]))
    assert "is rewritten" in plan and "does not go back" in plan and "evicted    nothing" in plan
    expect_groups_to_work(cluster, primaries, keys)


@pytest.mark.failover
def test_a_node_that_fails_during_a_move_keeps_its_share(new_cluster):
    """The other three nodes could not hold all keys."""
    cluster = start(new_cluster, 4)
    owners = owners_of(cluster)
    tag = next(names_where(lambda slot: owners[slot] == [cluster[0], cluster[1]]))
    keys = fill_large_slot(cluster, tag, f"{{{tag}}}", 500) + fill_cache(cluster, 76)
    away = id_of(cluster[3])
    set_rate(cluster, "1kb")
    well(cluster, "move", "key", tag, address(cluster[2]), "--yes")
    cluster[3].kill()
    wait_until(lambda: finding(cluster, "down"), 30)
    assert status(cluster[0])["changing"]
    set_rate(cluster, 0)
    wait_until(lambda: not status(cluster[0])["changing"], 60)
    assert weight_of(cluster, away) == 1 and owners_of(cluster)[slot_of(tag)] == [cluster[2], cluster[1]]
    expect_all_keys(cluster, keys)


@pytest.mark.failover
def test_a_move_to_a_node_that_fails_turns_back(new_cluster):
    cluster = start(new_cluster, 4)
    owners = owners_of(cluster)
    tag = next(names_where(lambda slot: owners[slot] == [cluster[0], cluster[1]]))
    keys = fill_large_slot(cluster, tag, f"{{{tag}}}", 500) + fill_cache(cluster, 5)
    away = id_of(cluster[3])
    set_rate(cluster, "1kb")
    well(cluster, "move", "key", tag, address(cluster[3]), "--yes")
    cluster[3].kill()
    wait_until(lambda: not status(cluster[0]).get("changing", True), 60)
    assert weight_of(cluster, away) == 1 and not pinned(cluster[0])
    assert owners_of(cluster)[slot_of(tag)] == [cluster[0], cluster[1]]
    expect_all_keys(cluster, keys)


def group_that_a_small_node_would_get(cluster):
    """Nodes 0 to 2 become large. The group is at nodes 0 and 1, and without node 1 at nodes 0 and 4."""
    for node in cluster.nodes[:3]:
        ok(node, "CONFIG", "SET", "maxmemory", "128mb")
    before = owners_of(cluster)
    change(cluster, "drain", address(cluster[1]))
    after = owners_of(cluster)
    change(cluster, "add", address(cluster[1]))
    wanted = [cluster[0], cluster[1]], [cluster[0], cluster[4]]
    name = next(names_where(lambda slot: (before[slot], after[slot]) == wanted))
    add_group(cluster, name)
    keys = fill_large_slot(cluster, name, f"{name}:", keys_for(cluster[4], 120))
    return name, keys + fill_cache(cluster, 20)


@pytest.mark.failover
@pytest.mark.parametrize("cure", ["by_hand", "as_advised"])
def test_a_replacement_waits_for_a_move_of_the_slot_that_does_not_fit(new_cluster, cure):
    cluster = start(new_cluster, 5, "--replace-after", 2)
    name, keys = group_that_a_small_node_would_get(cluster)
    code, plan, _ = run(cluster, "drain", address(cluster[1]), "--yes")
    assert code == NOT_BEGUN and f"It would get slot {slot_of(name)} (key group {name})" in plan

    dead = id_of(cluster[1])
    cluster[1].kill()
    found = wait_until(lambda: finding(cluster, "no-memory-for-copies"), 30)
    assert f"node {id_of(cluster[4])[:8]} lacks" in found["text"] and f"(key group {name})" in found["text"]
    advised = ["move", "slot", str(slot_of(name)), id_of(cluster[0])[:8], id_of(cluster[2])[:8]]
    assert found["command"].split()[3:] == advised
    assert weight_of(cluster, dead) == 1 and not status(cluster[0])["changing"]

    if cure == "by_hand":
        well(cluster, "move", "group", name, address(cluster[2]), "--yes", "--watch")
    else:
        well(cluster, *advised, "--yes", "--watch")
    wait_until_replaced(cluster, dead)
    assert set(owners_of(cluster)[slot_of(name)]) == {cluster[0], cluster[2]}
    expect_all_keys(cluster, keys)


@pytest.mark.failover
def test_a_slot_that_fits_only_a_new_node_is_pinned_where_it_is(new_cluster):
    """The new node has no weight while the change is held back, so no `move` can name it."""
    cluster = start(new_cluster, 4, "--replace-after", 2)
    for node in cluster.nodes[:2]:
        ok(node, "CONFIG", "SET", "maxmemory", "128mb")
    before = owners_of(cluster)
    new = cluster.add("--memory", "128mb")
    cluster.wait_formed()
    change(cluster, "drain", address(cluster[1]))
    after = owners_of(cluster)
    change(cluster, "add", address(cluster[1]))
    change(cluster, "drain", address(new))
    name = next(names_where(lambda slot: before[slot] == [cluster[1], cluster[0]] and new not in after[slot]))
    add_group(cluster, name)
    keys = fill_large_slot(cluster, name, f"{name}:", keys_for(cluster[3], 120))

    dead = id_of(cluster[1])
    cluster[1].kill()
    found = wait_until(lambda: finding(cluster, "no-memory-for-copies"), 30)
    assert found["command"] is None and "delete keys of that slot" in found["step"]
    code, plan, _ = run(cluster, "add", address(new), "--yes")
    advised = f"move slot {slot_of(name)} {dead[:8]} {id_of(cluster[0])[:8]}"
    assert code == NOT_BEGUN and f"`{advised}`" in plan
    well(cluster, *advised.split(), "--yes", "--watch")
    well(cluster, "add", address(new), "--yes")
    wait_until_replaced(cluster, dead)
    assert owners_of(cluster)[slot_of(name)] == [cluster[0], new]
    expect_all_keys(cluster, keys)


def test_without_eviction_only_a_key_group_is_held_to_the_share(new_cluster):
    """Any other slot borrows the memory of the replica slots, also beside a group."""
    cluster = start(new_cluster, 2, "--eviction", "none")
    owners = owners_of(cluster)
    names = names_where(lambda slot: owners[slot][0] is cluster[0])
    tag, group = next(names), next(names)
    keys = fill_large_slot(cluster, tag, f"{{{tag}}}", keys_for(cluster[0], 65))
    assert "OOM" not in change(cluster, "move", "key", tag, address(cluster[1]))
    assert owners_of(cluster)[slot_of(tag)][0] is cluster[1]
    assert cluster[1].ask("APPEND", keys[0], "x" * 1000) == 2000

    add_group(cluster, group)
    change(cluster, "move", "group", group, address(cluster[1]))
    assert cluster[1].ask("APPEND", keys[0], "x" * 1000) == 3000
    expect_all_keys(cluster, keys)


@pytest.mark.long
def test_a_change_that_stalls_names_its_slot(new_cluster):
    """The slot fits when the change begins. The target's memory is lowered before the source can send."""
    cluster = start(new_cluster, 2, "--copies", 1, "--eviction", "none")
    target, source = cluster.nodes  # the first is the only voter
    too_many = keys_for(target, 130)
    for node in cluster.nodes:
        ok(node, "CONFIG", "SET", "maxmemory", "128mb")
    owners = owners_of(cluster)
    tag = next(names_where(lambda slot: owners[slot] == [source]))
    keys = fill_large_slot(cluster, tag, f"{{{tag}}}", too_many)
    proposal = "TORC.RING", "PIN", tag_without_pins(target), slot_of(tag), id_of(target)
    source.pause()
    ok(target, *proposal)
    wait_until(lambda: counter(target, "changing"), what="the change begins")
    ok(target, "CONFIG", "SET", "maxmemory", "48mb")
    source.resume()

    found = wait_until(lambda: finding(cluster, "no-memory-for-copies"), 60)
    assert found["text"].endswith(f"the ring change stalls at slot {slot_of(tag)}")
    assert "torc-ring cancel" in found["step"] and "Add a node" not in found["step"]
    ok(target, "CONFIG", "SET", "maxmemory", "128mb")
    wait_until(lambda: not status(target)["changing"], 60)
    assert owners_of(cluster)[slot_of(tag)] == [target]
    expect_all_keys(cluster, keys)
