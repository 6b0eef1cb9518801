"""Intact data files that a node cannot reach at its start: their disk is mounted late, or they belong to
another user. The node names the cause, and no key is given up."""

import os
import subprocess

import pytest

from persisted import (MODES, contents, data_files, fill, info, is_ready, kill_all, ok, persisting, start,
                       start_all, stop_all, wait_ready)
from ring_tool import run
from torc_cluster import NODE, PATIENCE, wait_until

pytestmark = pytest.mark.failover


def ended(new_cluster, count, mode="everysec", end=stop_all):
    """A cluster that has ended with all keys in its files, and those keys."""
    cluster = persisting(new_cluster, count, mode)
    fill(cluster[0], large=False)
    written = contents(cluster[0])
    ok(cluster[0], "SAVE")
    end(cluster)
    return cluster, written


def wait_stuck(nodes):
    for node in nodes:
        wait_until(lambda: info(node)["recovery_stage"] == "stuck", 20)


def unmount(node):
    """Leaves an empty folder that the node may write to."""
    (node.state_dir / "data").rename(node.state_dir / "disk")
    (node.state_dir / "data").mkdir()


def mount(node):
    (node.state_dir / "data").rename(node.state_dir / "hidden")
    (node.state_dir / "disk").rename(node.state_dir / "data")


def refusal(node):
    with node.raw(limit=30) as raw:
        reply = raw.attempt("TORC.RECOVER", "ACCEPT-LOSS")
    assert isinstance(reply, Exception) and "Restart that node" in str(reply), reply
    return str(reply)


@pytest.mark.parametrize("end", [stop_all, kill_all], ids=["stopped", "killed"])
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.recovery(cases=["everysec-stopped"])
def test_disks_that_are_mounted_late_lose_nothing(new_cluster, mode, end):
    cluster, written = ended(new_cluster, 3, mode, end)
    late = cluster.nodes[:2]
    for node in late:
        unmount(node)
    start(cluster.nodes)
    wait_stuck(cluster.nodes)
    mount(late[1])
    for node in cluster.nodes:
        assert f":{late[1].port})" in refusal(node)
    late[1].wait_for_log(f"{data_files(late[1])[0]} is back: restart this node")
    mount(late[0])
    for node in late:
        assert node.terminate() == 0
    start(late)
    wait_ready(cluster)
    assert contents(cluster[0]) == written
    assert [info(node)["disk_damaged_files"] for node in cluster.nodes] == ["0"] * 3


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.recovery(cases=["everysec"])
def test_a_restart_is_enough_after_a_late_mount_while_the_other_nodes_serve(new_cluster, mode):
    def end_two(cluster):
        for node in cluster.nodes[3:]:
            node.pause()  # so that neither takes the other's slots over
        for node in cluster.nodes[3:]:
            node.kill()

    cluster, written = ended(new_cluster, 5, mode, end_two)
    late = cluster.nodes[3:]
    for node in late:
        unmount(node)
    start(late)
    wait_stuck(late)
    for node in late:
        mount(node)
    refusal(late[0])
    for node in late:
        node.terminate()
    start(late)
    wait_until(lambda: all(is_ready(node) for node in late), 30, "the late nodes have their copies")
    wait_until(cluster.formed, 30, "all nodes serve")
    assert contents(cluster[0]) == written
    assert [info(node)["disk_damaged_files"] for node in cluster.nodes] == ["0"] * 5


def test_slots_that_no_files_have_get_a_notice(new_cluster):
    cluster, _ = ended(new_cluster, 1)
    unmount(cluster[0])
    start(cluster.nodes)
    wait_stuck(cluster.nodes)
    assert ok(cluster[0], "TORC.RECOVER", "ACCEPT-LOSS") == b"OK"
    wait_ready(cluster)
    assert "note: some slots began empty" in run(cluster, "status")[1]


def flipped(sound):
    return sound[:-50] + bytes([sound[-50] ^ 1]) + sound[-49:]


@pytest.mark.parametrize("damage", [flipped, lambda sound: sound[:-20], lambda sound: b""],
                         ids=["flipped", "cut", "emptied"])
def test_a_loss_is_refused_only_while_the_sound_file_is_back(new_cluster, damage):
    cluster, _ = ended(new_cluster, 1)
    node = cluster[0]
    path = data_files(node)[-1]
    sound = path.read_bytes()
    path.write_bytes(damage(sound))
    start([node])
    wait_stuck([node])
    path.write_bytes(sound)
    refusal(node)
    path.write_bytes(damage(sound))
    assert ok(node, "TORC.RECOVER", "ACCEPT-LOSS") == b"OK"
    wait_ready(cluster)


@pytest.mark.parametrize("end", [stop_all, kill_all], ids=["stopped", "killed"])
@pytest.mark.parametrize("mode", MODES)
def test_a_node_whose_files_no_slot_needs_writes_new_ones(new_cluster, mode, end):
    cluster, written = ended(new_cluster, 2, mode, end)
    for node in cluster.nodes:  # the second time, only the new files have the keys
        unmount(node)
        start_all(cluster)
        assert contents(node) == written
        node.wait_for_log("the damaged files are no longer in use", 20)
        end(cluster)


def run_without_rights(*words):
    """As run_node. Root gives up its right to read every file."""
    rights = "-dac_override,-dac_read_search"
    runner = ["setpriv", f"--bounding-set={rights}", f"--inh-caps={rights}"] if os.geteuid() == 0 else []
    done = subprocess.run([str(word) for word in (*runner, NODE, *words)], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=10 * PATIENCE,
                          check=False)
    return done.returncode, done.stdout


@pytest.mark.parametrize("name", ["data/00000001.data", "manifest", "node.state"])
def test_a_file_that_may_not_be_read_is_named_with_the_cause(new_cluster, name):
    cluster, written = ended(new_cluster, 1)
    node = cluster[0]
    path = node.state_dir / name
    options = ["--port", node.port, "--state-dir", node.state_dir, "--threads", 1]
    path.chmod(0)
    for words in ([*options, "--check-config"], ["--check-data", node.state_dir], options):
        code, text = run_without_rights(*words)
        assert code == 1 and "ACCEPT-LOSS" not in text, text
        assert any(str(path) in line and "Permission denied" in line for line in text.splitlines()), text
    assert "Give them to the user" in run_without_rights("--check-data", node.state_dir)[1]
    path.chmod(0o600)
    start_all(cluster)
    assert contents(node) == written


def test_any_other_error_is_named_too_and_the_other_nodes_give_the_keys(new_cluster):
    cluster, written = ended(new_cluster, 2)
    node = cluster[1]
    path = data_files(node)[-1]
    path.unlink()
    path.symlink_to(path.name)
    said = f"{path} cannot be read (Too many levels of symbolic links)"
    code, text = run_without_rights("--state-dir", node.state_dir, "--threads", 1, "--check-config")
    assert code == 0 and said in text, text
    start_all(cluster)
    assert f"{said}, from byte 0 on" in node.log() and contents(node) == written
