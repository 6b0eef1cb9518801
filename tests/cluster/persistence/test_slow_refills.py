"""A refill waits for the receiver's disk, and no node is safe to stop while some node's files are behind.
The simulator checks the times: tests/sim/real/narrow_disks.h."""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from filling import fill, numbered
from persisted import info, is_ready, kill_all, ok, persisting, probe, start, start_all
from recovery import epoch, wait_recovered
from seeds import random_bytes
from torc_cluster import BUILD, slot_of, wait_until

pytestmark = pytest.mark.failover

MEGABYTE = 1 << 20
VALUE = random_bytes(20_000)
KEY_COUNT = 4000  # 80 MB; a queue of 64 MiB breaks the log
TAGS = 400  # these slots are too small to have a history
SLOW = 2 * MEGABYTE  # bytes a second
FULL = 0


@pytest.fixture(autouse=True)
def narrow_disks(monkeypatch):
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "libnarrow-disk.so"))


def limit_disk(node, bandwidth):
    (node.state_dir / "bandwidth").write_text(str(bandwidth))


def free_disk(node):
    (node.state_dir / "bandwidth").unlink()


def figure(node, name):
    return int(info(node).get(name, 0))


def filled(new_cluster, *options, tags=TAGS):
    """Each of the three nodes has all keys."""
    cluster = persisting(new_cluster, 3, "everysec", "--copies", 3, *options)
    keys = [f"{{{number % tags}}}{number}" for number in range(KEY_COUNT)]
    for first in range(0, KEY_COUNT, 1000):  # or the writes could outrun the real disk
        fill(cluster[0], keys[first:first + 1000], VALUE)
        ok(cluster[0], "SAVE")
    return cluster


def restart(node, bandwidth):
    assert node.terminate(60) == 0
    limit_disk(node, bandwidth)
    start([node])


def expect_paced_refill(cluster, node):
    """Clients write while the refill waits. Afterwards that node's files alone have all keys."""
    failures, written = figure(node, "disk_failures"), figure(node, "disk_written_bytes")
    added = []

    def has_written_a_while():
        added.append(f"added:{len(added)}")
        ok(cluster[0], "SET", added[-1], 1)
        assert figure(node, "disk_failures") == failures, "the node has dropped its log"
        assert figure(node, "disk_queued_bytes") < 40 * MEGABYTE
        return figure(node, "disk_written_bytes") > written + 3 * SLOW

    wait_until(has_written_a_while, 60)
    assert cluster.info(cluster[0])["cluster_nodes_syncing"] == "1"
    free_disk(node)
    wait_until(lambda: probe(cluster[0], "/safe-to-stop")[0] == 200, 60)
    assert figure(node, "disk_failures") == failures
    assert ok(cluster[0], "WAITAOF", 1, 2, 0) == [1, 2]
    kill_all(cluster)
    for other in cluster.nodes[:2]:
        shutil.rmtree(other.state_dir / "data")
    start_all(cluster)
    assert ok(node, "DBSIZE") == KEY_COUNT + len(added)


@pytest.mark.parametrize("tags, options", [(TAGS, []), (1, []), (TAGS, ["--memory", "200mb"])],
                         ids=["many_slots", "one_slot", "limited_memory"])
def test_a_refill_waits_for_the_disk(new_cluster, tags, options):
    cluster = filled(new_cluster, *options, tags=tags)
    restart(cluster[2], SLOW)
    expect_paced_refill(cluster, cluster[2])


def test_a_refill_that_keeps_the_keys_waits_for_the_disk(new_cluster):
    cluster = filled(new_cluster)
    cluster[2].pause()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 30, "the node is taken out")
    fill(cluster[0], [f"{{{tag}}}{tag}" for tag in range(TAGS)], "changed")
    limit_disk(cluster[2], SLOW)
    cluster[2].resume()
    expect_paced_refill(cluster, cluster[2])


def test_a_node_with_last_copies_does_not_wait_for_its_disk(new_cluster):
    """It serves those slots only once it has all its other slots too."""
    cluster = persisting(new_cluster, 5, "everysec", "--copies", 2)
    node, partner = cluster[3], cluster[4]
    small = numbered("key:", 300)
    fill(cluster[0], small, "kept")

    def key_at(*nodes):
        return next(key for key in small if all(each.ask("CLUSTER", "COUNTKEYSINSLOT", slot_of(key))
                                                for each in nodes))

    last, other = key_at(node, partner), key_at(node, cluster[0])
    for first in range(0, 6000, 1000):  # 120 MB
        fill(cluster[0], [f"{{{other}}}{number}" for number in range(first, first + 1000)], VALUE)
        ok(cluster[0], "SAVE")
    assert partner.terminate(60) == 0
    restart(node, SLOW // 2)
    wait_until(lambda: is_ready(node), 30, "the node serves")
    free_disk(node)
    assert ok(node, "GET", last) == b"kept"
    assert ok(node, "DBSIZE") == len(small) + 6000


def answers(cluster):
    return {probe(node, "/safe-to-stop") for node in cluster.running()}


def behind(node):
    name = node.ask("CLUSTER", "MYID").decode()[:8]
    return 503, f"the files of node {name} (127.0.0.1:{node.port}) are behind\n"


@pytest.mark.recovery(cases=["everysec"])
@pytest.mark.parametrize("mode", ["everysec", "snapshot"])
def test_no_node_is_safe_to_stop_until_all_files_are_whole(new_cluster, mode):
    cluster = persisting(new_cluster, 3, mode)
    node = cluster[2]
    fill(cluster[0], numbered("old:", 1000))
    limit_disk(node, FULL)
    ok(cluster[0], "SAVE")
    wait_until(lambda: answers(cluster) == {behind(node)}, 30, "all nodes name the node")
    assert probe(node, "/readyz")[0] == 200

    limit_disk(node, SLOW // 4)  # the other nodes end their snapshots seconds before this one
    ok(cluster[0], "BGSAVE")
    wait_until(lambda: answers(cluster) == {(200, "safe\n")}, 60, "the files are whole")
    assert figure(node, "disk_queued_bytes") < MEGABYTE // 4, "the keys are still in the queue"
    free_disk(node)
    assert cluster[1].terminate(60) == 0
    fill(cluster[0], numbered("new:", 300), 1)
    ok(cluster[0], "SAVE")
    kill_all(cluster)
    start_all(cluster)
    assert ok(node, "DBSIZE") == 1300


@pytest.mark.recovery(cases=["everysec"])
@pytest.mark.parametrize("mode", ["everysec", "always"])
def test_no_node_is_safe_to_stop_until_the_first_files_are_written(new_cluster, mode):
    cluster = new_cluster(3)
    node = cluster[2]
    fill(cluster[0], numbered("old:", 1000))
    limit_disk(node, SLOW // 4)
    with ThreadPoolExecutor(1) as pool:
        change = pool.submit(ok, cluster[0], "CONFIG", "SET", "persist", mode)  # it may wait for the files
        wait_until(lambda: figure(node, "disk_queued_bytes") > MEGABYTE // 4, 30, "the keys are queued")
        wait_until(lambda: behind(node)[1] not in probe(node, "/safe-to-stop")[1], 60, "the files are whole")
        assert figure(node, "disk_queued_bytes") < MEGABYTE // 4, "the keys are still in the queue"
        change.result()
    wait_until(lambda: answers(cluster) == {(200, "safe\n")}, 30)
    free_disk(node)


def test_a_failed_disk_holds_up_no_refill(new_cluster):
    cluster = filled(new_cluster)
    before = epoch(cluster, cluster[0])
    cluster[2].kill()
    limit_disk(cluster[2], FULL)
    start([cluster[2]])
    wait_recovered(cluster, limit=60, after=before)
    wait_until(lambda: answers(cluster) == {behind(cluster[2])}, 30, "all nodes name the node")
    free_disk(cluster[2])


def test_a_node_that_starts_hears_whose_files_are_behind(new_cluster):
    cluster = persisting(new_cluster, 3, "everysec")
    limit_disk(cluster[2], FULL)
    fill(cluster[0], numbered("key:", 100))
    cluster[1].kill()
    start([cluster[1]])
    wait_until(lambda: probe(cluster[1], "/safe-to-stop") == behind(cluster[2]), 30)
    free_disk(cluster[2])
