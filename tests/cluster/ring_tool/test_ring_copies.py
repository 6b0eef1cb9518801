"""torc-ring copies: the number of copies changes in a cluster that runs."""

import json
import time

import pytest

import everything
from copy_check import Checked
from filling import fill, numbered
from history import History, endpoints
from node_figures import counter
from persisted import kill_all, ok, persisting, start_all
from recovery import epoch, status, wait_recovered
from released import NEW
from replica_port import OPTIONS, wait_listed
from ring_tool import REFUSED, USAGE, address, run, well
from torc_cluster import USUAL_OVERHEAD, slot_of, wait_until
from upgrade_clients import Clients

KEYS = {f"key:{i}": f"{i:05d}" * 300 for i in range(400)}
SEED = 7


def change(cluster, copies):
    well(cluster, "copies", copies, "--yes", "--watch")
    cluster.wait_formed()
    wait_until(lambda: ok(cluster[0], "CONFIG", "GET", "copies")[1] == b"%d" % copies)
    assert [status(node)["copies"] for node in cluster.running()] == [copies] * len(cluster.running())


def set_rate(cluster, rate):
    for node in cluster.running():
        ok(node, "CONFIG", "SET", "migration-rate", rate)


def expect_refusal(cluster, copies, reason):
    before = status(cluster[0])["copies"]
    for words in ("plan", "copies", copies), ("copies", copies, "--yes"):
        code, out, err = run(cluster, *words)
        assert (code, out) == (REFUSED, "") and reason in err, err
    after = status(cluster[0])
    assert (after["copies"], after["changing"]) == (before, False)


def test_up_and_down_with_one_of_everything(new_cluster):
    cluster = new_cluster(4, [*OPTIONS, "--replica-reads", "yes", "--threads", 2])
    everything.fill(cluster[0])
    before = everything.contents(cluster[0])
    keys = [key for database, key in before if database == 0 and key.startswith(b"book:")]
    for copies in (4, 1, 3):
        change(cluster, copies)
        cluster.wait_copied(keys, copies)
        assert Checked(cluster).clean()
        assert everything.contents(cluster[copies - 1]) == before
    wait_listed(cluster)
    wait_until(lambda: {len(row) - 2 for row in cluster[0].ask("CLUSTER", "SLOTS")} == {3})


@pytest.mark.long
def test_the_plan_and_the_way_back(new_cluster):
    cluster = new_cluster(3, ["--threads", 1])
    cluster[0].client().mset(KEYS)
    plan = json.loads(well(cluster, "plan", "copies", 3, "--json"))
    assert (plan["copies_before"], plan["copies_after"], plan["primaries_moved"]) == (2, 3, 0)
    assert (plan["copies_moved"], plan["keys_moved"], plan["bytes_lacking"]) == (16384, len(KEYS), 0)
    text = well(cluster, "plan", "copies", 3)
    assert text.startswith("copies: from 2 to 3\n") and "needs 5 voters; there are 3" in text
    assert max(map(len, text.splitlines())) <= 80
    assert "nothing to do" in well(cluster, "copies", 2, "--yes")

    set_rate(cluster, "10kb")
    well(cluster, "copies", 3, "--yes")
    wait_until(lambda: 0 < (now := status(cluster[0]))["slots_to_move"] < now["slots_changing"])
    during = status(cluster[0])
    assert (during["copies"], during["copies_target"], during["slots_short"]) == (2, 3, 0)
    assert "going from 2 to 3" in well(cluster, "status")
    code, _, err = run(cluster, "copies", 1, "--yes")
    assert code == REFUSED and "one at a time" in err
    well(cluster, "cancel", "--yes", "--watch")
    after = status(cluster[0])
    assert (after["copies"], after["copies_target"], after["changing"]) == (2, 2, False)
    cluster.wait_copied(list(KEYS)[:50], 2)
    assert cluster[1].client().mget(KEYS) == [value.encode() for value in KEYS.values()]


def test_numbers_that_the_cluster_does_not_allow(new_cluster):
    cluster = new_cluster(3, ["--threads", 1])
    for words in [], [0], [5], ["3x"], [3, 3], [""]:
        code, _, err = run(cluster, "copies", *words, "--yes")
        assert code == USAGE and "1 to 4" in err
    expect_refusal(cluster, 4, "needs 4 nodes")
    ok(cluster[0], "CONFIG", "SET", "min-replicas-to-write", 1)
    expect_refusal(cluster, 1, "--min-replicas-to-write 1")


@pytest.mark.counted
@pytest.mark.long
def test_full_nodes_refuse_more_copies_unless_they_may_evict(new_cluster):
    cluster = new_cluster(3, ["--threads", 1, "--memory", "96mb", "--eviction", "none"])
    fill(cluster[0], numbered("small:", 130_000), may_refuse=True)
    count = ok(cluster[0], "DBSIZE")
    wait_until(lambda: counter(cluster[0], "memory_unevictable_bytes") > 1000 * count / 2)
    expect_refusal(cluster, 3, "lacks")
    assert ok(cluster[0], "DBSIZE") == count

    # A cache that may evict is only warned, and stays within its memory.
    ok(cluster[0], "CONFIG", "SET", "eviction", "lru")
    wait_until(lambda: all(counter(node, "memory_unevictable_bytes") == 0 for node in cluster.nodes))
    assert "keys will be evicted" in well(cluster, "plan", "copies", 3)
    change(cluster, 3)
    assert count / 3 < ok(cluster[0], "DBSIZE") < count
    assert all(node.size_bytes(peak=True) < 1.1 * (96 << 20) for node in cluster.nodes)


def test_a_kept_group_must_fit_the_part_of_its_primary(new_cluster):
    """All keys would fit each node. But the group's primary would have no room for writes."""
    cluster = new_cluster(3, ["--threads", 1, "--memory", "48mb", "--copies", 1])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)  # in its first second, a node has only one early sample of it
    ok(cluster[0], "TORC.GROUP", "ADD", "small", "KEEP", "PREFIXES", "small:")
    fill(cluster[0], numbered("small:", 10_000))
    wait_until(lambda: max(counter(node, "memory_unevictable_bytes") for node in cluster.nodes) > 10_000_000)
    expect_refusal(cluster, 3, "lacks")


@pytest.mark.failover
def test_five_nodes_go_to_three_copies_lose_two_and_go_back(new_cluster):
    cluster = new_cluster(5, ["--copies", 2, "--threads", 2])
    cluster[0].client().mset(KEYS)
    wait_until(lambda: sum(node["voter"] for node in status(cluster[0])["nodes"]) == 5)
    with History(endpoints(cluster, nodes=cluster.nodes[:3]), SEED) as history:
        history.wait_progress()
        well(cluster, "copies", 3, "--yes", "--watch")
        assert not history.errors_since(0)
        before = epoch(cluster, cluster[0])
        for node in cluster.nodes[3:]:
            node.pause()
        for node in cluster.nodes[3:]:
            node.kill()
        history.wait_progress(30)
        assert cluster[1].client().mget(KEYS) == [value.encode() for value in KEYS.values()]
        for node in cluster.nodes[3:]:
            node.start().wait_answers()
        wait_recovered(cluster, after=before)
        assert "number of copies is 3" in cluster[4].log() and "torc-ring copies" in cluster[4].log()
        healed = time.monotonic()
        change(cluster, 2)
        history.wait_progress()
        assert not history.errors_since(healed + 1)
    history.check()
    cluster.wait_copied(list(KEYS)[:50], 2)


@pytest.mark.failover
def test_a_change_goes_on_after_a_kill_of_all_nodes(new_cluster):
    cluster = persisting(new_cluster, 3, "always")
    cluster[0].client().mset(KEYS)
    set_rate(cluster, "10kb")
    well(cluster, "copies", 3, "--yes")
    wait_until(lambda: 0 < (now := status(cluster[0]))["slots_to_move"] < now["slots_changing"])
    kill_all(cluster)
    start_all(cluster)
    assert status(cluster[0])["copies"] == 3
    ok(cluster[0], "SAVE")
    kill_all(cluster)
    start_all(cluster)
    assert all(len(cluster.copies(slot_of(key))) == 3 for key in KEYS)
    assert cluster[1].client().mget(KEYS) == [value.encode() for value in KEYS.values()]


@pytest.mark.failover
def test_released_clients_follow(new_cluster, old):
    cluster = new_cluster(3, ["--copies", 2, "--threads", 2])
    cluster[0].client().mset(KEYS)
    with Clients(cluster, old, SEED) as clients:
        set_rate(cluster, "10kb")
        for canceller in old, None:
            NEW.run_ring(cluster[0], "copies", 3, "--yes")
            wait_until(lambda: status(cluster[0])["slots_to_move"] < 16384)
            assert "copies 2" in old.run_ring(cluster[0], "status")
            assert address(cluster[0]) in old.run_ring(cluster[0], "slots", *list(KEYS)[:20])
            if canceller:
                canceller.run_ring(cluster[0], "cancel", "--yes")
                wait_until(lambda: not status(cluster[0])["changing"])
        set_rate(cluster, 0)
        wait_until(lambda: status(cluster[0])["copies"] == 3, 30)
        cluster.wait_formed()
        clients.history.wait_progress()
        clients.expect_no_errors()
    clients.check()
    assert "copies 3" in old.run_ring(cluster[0], "check")
