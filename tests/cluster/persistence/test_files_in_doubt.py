"""After a restart of all nodes, whole files that may lack writes wait for the slot's other holder.
The simulator has more orders of events: tests/sim/real/doubts.h."""

import shutil
import signal

import pytest

from filling import fill, numbered
from persisted import info, is_ready, kill_all, ok, persisting, start, start_all, wait_ready
from ring_tool import address, run_at
from torc_cluster import PATIENCE, slot_of, wait_until

pytestmark = pytest.mark.failover

OLD_KEYS = numbered("old:", 300)
NEW_KEYS = numbered("new:", 900)


def node_id(node):
    return ok(node, "CLUSTER", "MYID").decode()


def write_new_keys(cluster):
    """In two cuts: files that lack only one raise no doubt."""
    for keys in (NEW_KEYS[:450], NEW_KEYS[450:]):
        fill(cluster[0], keys)
        ok(cluster[0], "SAVE")


def put_back(copy, folder):
    shutil.rmtree(folder)
    shutil.copytree(copy, folder)


def crash_and_put_back(cluster, folder, copy):
    """`folder` belongs to node 1."""
    fill(cluster[0], OLD_KEYS)
    cluster[1].pause()
    shutil.copytree(folder, copy)
    cluster[1].resume()
    write_new_keys(cluster)
    kill_all(cluster)
    put_back(copy, folder)


def copy_at_an_orderly_stop(cluster, node, copy):
    fill(cluster[0], OLD_KEYS)
    stop_together(cluster)
    shutil.copytree(node.state_dir, copy)
    start_all(cluster)
    write_new_keys(cluster)


def put_back_data_and_manifest(copy, node):
    """With the state file of an earlier run, the other nodes would first refuse the node as a duplicate."""
    put_back(copy / "data", node.state_dir / "data")
    shutil.copy(copy / "manifest", node.state_dir)


def stop_together(cluster):
    """All nodes stay holders of their slots."""
    for node in cluster.nodes:
        node.expected_to_end = True
        node.signal(signal.SIGRTMIN + 3)
    assert [node.process.wait(timeout=20 * PATIENCE) for node in cluster.nodes] == [0] * len(cluster.nodes)


def expect_wait(node, late_id):
    wait_until(lambda: is_ready(node) or info(node).get("recovery_awaited_node") == late_id, 30,
               "the start waits or ends")
    assert not is_ready(node)
    wait_until(lambda: f"CLUSTER FORGET {late_id}" in run_at(address(node), "status")[1], 20,
               "status names the late node")


def finish_start(cluster, late, count):
    start([late])
    wait_ready(cluster)
    assert ok(cluster[0], "DBSIZE") == count


@pytest.mark.parametrize("folder", [pytest.param("data", marks=pytest.mark.recovery), "."],
                         ids=["data folder", "state directory"])
def test_an_older_copy_waits_for_a_late_node(new_cluster, tmp_path, folder):
    cluster = persisting(new_cluster, 3, "always")
    late_id = node_id(cluster[2])
    crash_and_put_back(cluster, cluster[1].state_dir / folder, tmp_path / "copy")
    start(cluster.nodes[:2])
    expect_wait(cluster[1], late_id)
    finish_start(cluster, cluster[2], len(OLD_KEYS + NEW_KEYS))


@pytest.mark.parametrize("mode", ["everysec", "always"])
def test_a_copy_from_an_orderly_stop_waits_for_a_late_node(new_cluster, tmp_path, mode):
    cluster = persisting(new_cluster, 3, mode)
    late_id = node_id(cluster[2])
    copy_at_an_orderly_stop(cluster, cluster[1], tmp_path / "copy")
    stop_together(cluster)
    put_back_data_and_manifest(tmp_path / "copy", cluster[1])
    start(cluster.nodes[:2])
    expect_wait(cluster[1], late_id)
    cluster[1].wait_for_log("an older copy that was put back")
    finish_start(cluster, cluster[2], len(OLD_KEYS + NEW_KEYS))


def test_a_copy_from_an_orderly_stop_does_not_displace_newer_logs(new_cluster, tmp_path):
    cluster = persisting(new_cluster, 3, "everysec", "--copies", 3)
    copy_at_an_orderly_stop(cluster, cluster[1], tmp_path / "copy")
    kill_all(cluster)
    put_back_data_and_manifest(tmp_path / "copy", cluster[1])
    start_all(cluster)
    assert ok(cluster[0], "DBSIZE") == len(OLD_KEYS + NEW_KEYS)


def test_forgetting_the_late_node_ends_the_wait(new_cluster, tmp_path):
    cluster = persisting(new_cluster, 3, "always")
    late_id = node_id(cluster[2])
    crash_and_put_back(cluster, cluster[1].state_dir, tmp_path / "copy")
    start(cluster.nodes[:2])
    expect_wait(cluster[1], late_id)
    ok(cluster[0], "CLUSTER", "FORGET", late_id)
    wait_until(lambda: is_ready(cluster[0]) and is_ready(cluster[1]), 30, "the start goes on")
    assert ok(cluster[0], "EXISTS", *OLD_KEYS) == len(OLD_KEYS)


def test_sound_files_wait_for_no_late_node(new_cluster):
    cluster = persisting(new_cluster, 3, "always")
    write_new_keys(cluster)
    kill_all(cluster)
    start(cluster.nodes[:2])
    wait_until(lambda: is_ready(cluster[0]) and is_ready(cluster[1]), 30, "two nodes serve")
    assert ok(cluster[0], "DBSIZE") == len(NEW_KEYS)


@pytest.mark.parametrize("third_acks", ["primary", "in-sync"])
def test_with_acks_primary_a_replica_waits_for_its_late_primary(new_cluster, third_acks):
    cluster = persisting(new_cluster, 3, "always", "--acks", "primary", "--lease-ms", 4000)
    keys, slot = numbered("{tag}:", 200), slot_of("{tag}")
    ok(cluster[0], "SET", "{tag}", 1)
    cluster.wait_copied(["{tag}"])
    primary = cluster.primary("{tag}")
    third, replica = sorted((node for node in cluster.nodes if node is not primary),
                            key=lambda node: node.ask("CLUSTER", "COUNTKEYSINSLOT", slot, direct=True))
    late_id = node_id(primary)
    replica.pause()
    fill(primary, keys)
    kill_all(cluster)
    third.arguments += ["--acks", third_acks]
    start([replica, third])
    expect_wait(replica, late_id)
    finish_start(cluster, primary, 1 + len(keys))
