"""With `snapshot` and `everysec`, a cluster that can save nothing takes only deletions."""

import pytest

from disks import SmallDisk
from persisted import arguments, info, kill_all, ok, setting, start_all, stop_all
from released import NEW
from torc_cluster import wait_until

pytestmark = pytest.mark.failover
OPTION = "stop-writes-on-bgsave-error"
REFUSAL = "MISCONF the cluster can save nothing"
MODES = ["snapshot", "everysec"]
KEYS = [f"key:{number}" for number in range(60)]


@pytest.fixture
def disks(tmp_path):
    small = [SmallDisk(tmp_path / f"disk{number}", "64m") for number in range(3)]
    yield small
    for disk in small:
        disk.remove()


@pytest.fixture
def on_disks(disks, new_cluster):
    """Starts a cluster with a disk for each node. The nodes are killed, since a stop could not save."""
    clusters = []

    def start(count, mode, *more):
        words = arguments(mode, "--snapshot-every", 1, *more)
        cluster = new_cluster(1, [*words, "--data-dir", disks[0].folder], room=count)
        clusters.append(cluster)
        for disk in disks[1:count]:
            cluster.add("--data-dir", disk.folder)
        cluster.wait_formed()
        wait_until(lambda: cluster[0].ask("SAVE") == b"OK", 30)
        return cluster

    yield start
    for cluster in clusters:
        kill_all(cluster)


def replies(node):
    """To a write of each key."""
    with node.raw() as raw:
        found = [raw.attempt("SET", key, "v" * 1000) for key in KEYS]
    return {"OK" if reply == b"OK" else str(reply)[:len(REFUSAL)] for reply in found}


def fill(disk, node):
    disk.fill()
    wait_until(lambda: replies(node) and info(node)["disk_failing"] == "1", 30, "the disk fails")


def wait_replies(node, expected):
    wait_until(lambda: replies(node) == {expected}, 20, f"all writes get {expected}")


@pytest.mark.parametrize("mode", MODES)
def test_a_lone_node_with_a_full_disk_takes_only_deletions_until_the_repair(disks, on_disks, mode):
    cluster = on_disks(1, mode)
    node = cluster[0]
    assert replies(node) == {"OK"}
    fill(disks[0], node)
    wait_replies(node, REFUSAL)
    node.wait_for_log("the cluster can save nothing")
    assert ok(node, "GET", KEYS[0]) == b"v" * 1000 and ok(node, "DEL", KEYS[0]) == 1
    assert REFUSAL in str(node.ask("MSET", "a", 1, "b", 2))
    script = "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[2], 1)"
    for other in (f"{{{KEYS[1]}}}:same-slot", "another-slot"):
        assert REFUSAL in str(node.ask("EVAL", script, 2, KEYS[1], other))
        assert ok(node, "EXISTS", KEYS[1]) == 1

    disks[0].empty()
    wait_replies(node, "OK")
    stop_all(cluster)
    start_all(cluster)
    assert ok(node, "DBSIZE") == len(KEYS)


@pytest.mark.parametrize("mode", MODES)
def test_one_full_disk_of_three_refuses_nothing_and_two_refuse_everywhere(disks, on_disks, mode):
    cluster = on_disks(3, mode)
    fill(disks[2], cluster[2])
    for node in cluster.nodes:
        ok(node, "SAVE")
        assert replies(node) == {"OK"}
    fill(disks[1], cluster[1])
    for node in cluster.nodes:
        wait_replies(node, REFUSAL)
    disks[1].empty()
    for node in cluster.nodes:
        wait_replies(node, "OK")


def test_slots_on_a_working_disk_are_refused_too_while_no_cut_can_be_saved(disks, on_disks):
    cluster = on_disks(2, "everysec", "--copies", 1)
    fill(disks[1], cluster[1])
    wait_replies(cluster[0], REFUSAL)


@pytest.mark.parametrize("mode, reply", [("snapshot", "OK"), ("everysec", REFUSAL)], ids=MODES)
def test_the_option_counts_at_once_and_only_for_snapshots(disks, on_disks, mode, reply):
    cluster = on_disks(2, mode)
    assert setting(cluster[1], OPTION) == "yes"
    for disk, node in zip(disks, cluster.nodes):
        fill(disk, node)
    wait_replies(cluster[1], REFUSAL)
    ok(cluster[0], "CONFIG", "SET", OPTION, "no")
    assert setting(cluster[1], OPTION) == "no" and replies(cluster[1]) == {reply}
    ok(cluster[0], "CONFIG", "SET", OPTION, "yes")
    assert replies(cluster[1]) == {REFUSAL}


def test_nothing_is_refused_before_the_upgrade_is_finished(disks, on_disks):
    node = on_disks(1, "everysec", "--feature-level-max", NEW.level - 1)[0]
    fill(disks[0], node)
    assert "MISCONF" in str(node.ask("SAVE"))
    assert replies(node) == {"OK"}
    ok(node, "CONFIG", "SET", "feature-level-max", NEW.level)
    wait_replies(node, REFUSAL)


def test_the_option_may_be_set_during_an_upgrade(new_cluster, old):
    cluster = new_cluster(2, arguments("snapshot"), program=old.node)

    def restart(*programs):
        kill_all(cluster)
        for node, each in zip(cluster.nodes, programs):
            node.program = each.node
        start_all(cluster)

    ok(cluster[0], "SAVE")
    restart(NEW, old)
    ok(cluster[0], "CONFIG", "SET", OPTION, "no")
    restart(old, old)
    restart(NEW, NEW)
    assert [setting(node, OPTION) for node in cluster.nodes] == ["no", "no"]
