"""A cluster whose memory is full loses no more keys than it must, and plans no copies that do not fit."""

import subprocess
import time

import pytest

from filling import fill, numbered
from memory_limit import wait_resident, watched
from seeds import random_bytes
from torc_cluster import BUILD, encode, key_for, parse_info, slot_of, wait_until

MEGABYTE = 1 << 20
MEMORY = 64 * MEGABYTE
OPTIONS = ["--memory", MEMORY, "--threads", 1]


def fill_up(cluster, count=None):
    """By default more than fits. Nodes may evict more until the next view, so count keys after it."""
    keys = [f"key:{number:06}" for number in range(count or len(cluster.nodes) * 24_000)]
    fill(cluster[0], keys, may_refuse=True)
    if count is None and cluster[0].ask("CONFIG", "GET", "eviction")[1] != b"none":
        wait_resident(cluster.nodes, 1.03, MEMORY)


def evicted(nodes):
    return sum(int(parse_info(node.ask("INFO", "stats"))["evicted_keys"]) for node in nodes)


def figure(node, name):
    return int(parse_info(node.ask("INFO", "torc"))[name])


def kill(cluster, node):
    """Returns its id and the number of keys, once the others count it as down."""
    node_id = node.ask("CLUSTER", "MYID")
    node.kill()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1")
    return node_id, wait_until(lambda: cluster[0].client().dbsize())


def wait_for_copies(cluster):
    wait_until(lambda: all(figure(node, "changing") == figure(node, "slots_below_copies") == 0
                           for node in cluster.running()), 60, "every slot has two copies")


def ring(node, *words):
    done = subprocess.run([BUILD / "client" / "torc-ring", "-s", f"{node.host}:{node.port}", *words],
                          capture_output=True, text=True, timeout=60)
    return done.stdout + done.stderr


@pytest.mark.failover
def test_restarts_evict_nothing(new_cluster):
    cluster = new_cluster(3, OPTIONS)
    fill_up(cluster)

    def has_settled():
        """For some seconds after a flood the overhead still rises, and costs keys."""
        count = evicted(cluster.nodes)
        time.sleep(3)
        return evicted(cluster.nodes) == count > 0

    wait_until(has_settled, 30)
    before = None
    for node in cluster.nodes:
        assert node.terminate() == 0
        before = before or wait_until(lambda: cluster[1].client().dbsize())
        node.start().wait_answers()
        cluster.wait_formed()
    assert cluster[0].ask("DBSIZE") == before


@pytest.mark.failover
def test_losing_one_node_of_four_costs_a_quarter(new_cluster):
    cluster = new_cluster(4, OPTIONS)
    fill_up(cluster)
    with watched(cluster.nodes[:3], MEMORY) as peaks:
        node_id, before = kill(cluster, cluster[3])
        assert cluster[0].ask("CLUSTER", "FORGET", node_id) == b"OK"
        cluster.wait_formed(60)
    assert cluster[0].ask("DBSIZE") >= 0.72 * before
    assert max(peaks) <= 1.10


@pytest.mark.failover
@pytest.mark.parametrize("eviction, kept", [("none", 1), ("s3fifo", 0.97)])
def test_a_new_node_takes_the_place_of_a_dead_one(new_cluster, eviction, kept):
    """The others gain slots and lose as many, and have no room for both at once."""
    cluster = new_cluster(4, [*OPTIONS, "--eviction", eviction], room=5)
    fill_up(cluster)
    memory = MEMORY
    if eviction == "none":  # a node may end up with a twentieth more slots, by chance
        memory += 3 * MEGABYTE
        for node in cluster.nodes:
            assert node.ask("CONFIG", "SET", "memory", memory) == b"OK"
    _, before = kill(cluster, cluster[3])
    with watched(cluster.nodes[:3], memory) as peaks:
        cluster.add("--memory", 2 * MEMORY)
        wait_for_copies(cluster)
    assert cluster[0].ask("DBSIZE") >= kept * before
    assert max(peaks) <= 1.10


@pytest.mark.failover
def test_a_node_with_many_workers_joins_within_its_limit(new_cluster):
    """The others have memory to spare, and 80 streams on which they could send it all at once."""
    memory = 2 * MEMORY
    cluster = new_cluster(5, ["--memory", "4gb", "--threads", 16, "--lease-ms", 5000], room=6)
    fill_up(cluster, 310_000)
    joiner = cluster.add("--memory", memory)
    cluster.wait_formed(120)
    assert joiner.resident_bytes(peak=True) <= 1.10 * memory


@pytest.mark.failover
@pytest.mark.parametrize("unasked", [False, True], ids=["forget", "replace-after"])
def test_copies_that_do_not_fit_wait_for_memory(new_cluster, unasked):
    cluster = new_cluster(4, [*OPTIONS, "--eviction", "none", "--replace-after", int(unasked)], room=5)
    fill_up(cluster)
    left = cluster.nodes[:3]
    with watched(left, MEMORY) as peaks:
        node_id, before = kill(cluster, cluster[3])
        assert unasked or cluster[0].ask("CLUSTER", "FORGET", node_id) == b"OK"
        wait_until(lambda: any("bytes of memory for new copies" in node.log() for node in left), 30)
        assert max(figure(node, "memory_lacking_bytes") for node in left) > MEMORY // 10
        assert "bytes of memory for new copies" in ring(cluster[0], "status")
        assert figure(cluster[0], "changing") == 0 and figure(cluster[0], "slots_below_copies") > 0
    assert max(peaks) <= 1.10
    for node in left:
        assert node.ask("CONFIG", "SET", "memory", 2 * MEMORY) == b"OK"
    wait_for_copies(cluster)
    assert cluster[0].ask("DBSIZE") == before
    wait_until(lambda: "memory" not in ring(cluster[0], "status").partition("warning")[2])


@pytest.mark.failover
@pytest.mark.parametrize("eviction", ["none", "s3fifo"])
def test_a_node_that_restarts_with_less_memory_takes_what_fits(new_cluster, eviction):
    cluster = new_cluster(2, ["--memory", MEMORY + MEMORY // 2, "--threads", 1, "--eviction", eviction])
    other, small = cluster.nodes
    fill_up(cluster, 60_000)
    assert small.terminate() == 0
    before = wait_until(lambda: other.client().dbsize())
    small.arguments += ["--memory", MEMORY]
    with watched([small.start()], MEMORY) as peaks:
        if eviction == "none":
            small.wait_for_log("bytes of memory for new copies", 30)
            assert figure(small, "memory_lacking_bytes") > MEMORY // 10
            assert "bytes of memory for new copies" in ring(other, "status")
            assert small.client().get("key:000001") is not None
        else:
            cluster.wait_formed(60)
    assert peaks[0] <= 1.10
    assert small.ask("CONFIG", "SET", "memory", 2 * MEMORY) == b"OK"
    cluster.wait_formed(60)
    assert other.ask("DBSIZE") >= (before if eviction == "none" else before // 2)


def keys_of_big(node):
    return node.ask("CLUSTER", "COUNTKEYSINSLOT", slot_of("{big}"))


@pytest.mark.failover
def test_a_large_slot_is_refilled_in_the_place_of_its_old_copy(new_cluster):
    cluster = new_cluster(3, ["--memory", 3 * MEMORY, "--threads", 1])
    primary = cluster.primary("{big}")
    fill(primary, numbered("{big}", 3600), "x" * 10_000)
    replica = next(node for node in cluster.nodes if node is not primary and keys_of_big(node) > 0)
    assert replica.ask("CONFIG", "SET", "memory", MEMORY) == b"OK"
    with watched([replica], MEMORY) as peaks:
        replica.pause()
        wait_until(lambda: cluster.info(primary)["cluster_nodes_down"] == "1")
        assert wait_until(lambda: primary.client().set("{big}new", "x"))
        replica.resume()
        wait_until(lambda: keys_of_big(replica) == 3601, 60)
    assert peaks[0] <= 1.10


@pytest.mark.failover
@pytest.mark.parametrize("behind", [0, 1])
def test_an_owner_without_memory_for_a_large_slot_is_taken_out_first(new_cluster, behind):
    """One of the two is the next primary, and has to fetch the slot."""
    cluster = new_cluster(3, ["--memory", 3 * MEMORY, "--threads", 1, "--eviction", "none", "--copies", 3])
    primary = cluster.primary("{big}")
    # It fits MEMORY once, with room for the writes below.
    fill(primary, numbered("{big}", 3000), "x" * 10_000)
    others = [node for node in cluster.nodes if node is not primary]
    for node in others:
        assert node.ask("CONFIG", "SET", "memory", MEMORY) == b"OK"
    with watched(others, MEMORY) as peaks, primary.raw() as raw:
        others[behind].pause()
        raw.send(b"".join(encode("SET", f"{{big}}{i}", "y" * 10_000) for i in range(200)))
        raw.send(encode("SET", "{big}new", "y"))
        wait_until(lambda: keys_of_big(others[1 - behind]) == 3001)
        primary.kill()
        others[behind].resume()
        wait_until(lambda: [keys_of_big(node) for node in others] == [3001, 3001], 60)
    assert max(peaks) <= 1.10
    assert wait_until(lambda: others[behind].client().get("{big}2999"), 60) == b"x" * 10_000


@pytest.mark.counted
def test_a_node_that_leads_nothing_passes_large_values_on(new_cluster):
    cluster = new_cluster(2, OPTIONS)
    primary, follower = cluster.nodes
    assert primary.ask("CLUSTER", "FAILOVER") == b"OK"
    wait_until(lambda: figure(follower, "slots_primary") == 0)
    fill_up(cluster)
    key = key_for(lambda slot: True)
    value = random_bytes(6 * MEGABYTE)
    with watched(cluster.nodes, MEMORY) as peaks, follower.raw(limit=60) as raw:
        assert raw.command("SET", key, value) == b"OK"
        is_whole = raw.command("GET", key) == value
        assert is_whole
        assert raw.command("MSETNX", "one", value[:2 * MEGABYTE], "other", "x") == 1
    assert max(peaks) <= 1.10
