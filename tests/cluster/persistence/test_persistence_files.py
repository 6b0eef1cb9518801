"""Data files that are cut, flipped, missing, foreign, old or of another version, and disks that are full.
None gives wrong data, none is overwritten, and torc-node --check-data says the same as the node."""

import ast
import shutil
import subprocess

import pytest

from data_samples import (ENDS, PARTS, PORT, expect_level_3, expect_level_4, expect_pins,
                          refuses_settled_write, FOLDER as SAMPLES)
from disks import SmallDisk
from http_port import scrape
from node_state import checksum
from persisted import (MODES, arguments, contents, data_files, fill, info, kill_all, ok, persisting, probe,
                       setting, start, start_all, stop_all, wait_ready)
from released import LEVELS, from_level
from released_settings import expect_policies, expect_replace_after
from released_tenants import expect_tenants
from ring_tool import PROBLEM, run, well
from torc_cluster import PATIENCE, run_node, slot_of, wait_until

pytestmark = pytest.mark.failover


def check_data(node):
    return run_node("--check-data", node.state_dir)


def flip(path):
    data = bytearray(path.read_bytes())
    data[-len(data) // 1000] ^= 1
    path.write_bytes(data)


def cut(path):
    path.write_bytes(path.read_bytes()[:-20])


DAMAGES = {"flipped": (flip, "is damaged"), "cut": (cut, "is damaged or cut short"),
           "missing": (lambda path: path.unlink(), "is missing")}


def stopped(new_cluster, count):
    """A cluster that has stopped in order, and what it had."""
    cluster = persisting(new_cluster, count, "everysec")
    fill(cluster[0], large=False)
    written = contents(cluster[0])
    ok(cluster[0], "SAVE")
    stop_all(cluster)
    return cluster, written


def test_check_data_says_what_sound_files_hold(new_cluster, tmp_path):
    cluster = new_cluster(1)
    node = cluster[0]
    node.client().mset({number: number for number in range(70)})
    ok(node, "CONFIG", "SET", "persist", "always")
    for number in range(5):
        ok(node, "INCR", number)
    name = ok(node, "CLUSTER", "MYID").decode()
    stop_all(cluster)
    before = [path.read_bytes() for path in data_files(node)]
    for folder in (node.state_dir, f"{node.state_dir}/data/"):
        code, text = run_node(f"--check-data={folder}")
        assert code == 0 and name in text and "16384 slots (0-16383)" in text, text
        assert "70 keys in the last checkpoint, and 5 writes" in text and "stopped in order" in text, text
    assert [path.read_bytes() for path in data_files(node)] == before

    elsewhere = shutil.copytree(node.state_dir / "data", tmp_path / "elsewhere")
    assert "give --state-dir" in run_node("--check-data", elsewhere)[1]
    assert "stopped in order" in run_node("--check-data", elsewhere, "--state-dir", node.state_dir)[1]
    for words, said in [(["--check-data", tmp_path], "no data files"), (["--check-data"], "usage"),
                        (["--check-data", elsewhere, "--port", 1], "usage"),
                        (["--port", 1, "--check-data", elsewhere], "first option")]:
        code, text = run_node(*words)
        assert code == 2 and said in text


@pytest.mark.parametrize("damage", DAMAGES)
def test_damage_at_one_node_loses_nothing(new_cluster, damage):
    cluster, written = stopped(new_cluster, 3)
    path = data_files(cluster[1])[-1]
    do, said = DAMAGES[damage]
    do(path)
    code, text = check_data(cluster[1])
    assert code == 1 and f"{path} {said}" in text and "come from other nodes" in text, text
    start_all(cluster)
    assert contents(cluster[1]) == written
    assert f"{path} {said}" in cluster[1].log() and scrape(cluster[1]).value("torc_disk_damaged_files") == 1
    assert "found damaged files" in run(cluster, "status")[1]
    well(cluster, "check")
    cluster[1].wait_for_log("the damaged files are no longer in use", 20)
    assert not path.exists() and path.with_suffix(".data.damaged").exists() == (damage != "missing")


@pytest.mark.parametrize("damage", DAMAGES)
def test_damage_of_the_only_copy_waits_for_the_operator(new_cluster, damage):
    cluster, _ = stopped(new_cluster, 1)
    node = cluster[0]
    path = data_files(node)[-1]
    DAMAGES[damage][0](path)
    left = path.read_bytes() if path.exists() else None
    node.arguments += ["--proxy-timeout-ms", 100]
    start([node])
    wait_until(lambda: info(node)["recovery_stage"] == "stuck")
    assert isinstance(node.ask("GET", "text"), Exception)
    assert str(path) in node.log() and "16384 slots (0-16383) are damaged or missing" in node.log()
    assert probe(node, "/readyz") == (
        503, "not ready\n16384 slots are damaged or missing in all files: see the log\n")
    assert probe(node, "/healthz")[0] == 200 and "no files can give 16384 slots" in run(cluster, "status")[1]
    assert "no files can give 16384 slots" in probe(node, "/cluster-health")[1]
    assert "refilled" not in probe(node, "/safe-to-stop")[1]

    assert ok(node, "TORC.RECOVER", "ACCEPT-LOSS") == b"OK"
    wait_ready(cluster)
    ok(node, "SET", "new", 1)
    if left is not None:
        wait_until(lambda: path.with_suffix(".data.damaged").read_bytes() == left)
    node.wait_for_log("the damaged files are no longer in use", 20)
    salvaged = contents(node)
    stop_all(cluster)
    start_all(cluster)
    assert contents(node) == salvaged
    assert info(node)["disk_damaged_files"] == "0"


@pytest.mark.parametrize("mode", MODES)
def test_every_node_names_the_damage_and_an_accepted_loss_ends_it(new_cluster, mode):
    """The third node has sound files, but lacks a third of the slots."""
    cluster = persisting(new_cluster, 3, mode)
    fill(cluster[0], large=False)
    ok(cluster[0], "SAVE")
    stop_all(cluster)
    for node in cluster.nodes[:2]:
        data_files(node)[-1].unlink()
    start(cluster.nodes)
    for node in cluster.nodes:
        wait_until(lambda: "are damaged or missing at all nodes" in probe(node, "/cluster-health")[1], 20)
    ok(cluster[0], "TORC.RECOVER", "ACCEPT-LOSS")
    wait_ready(cluster)
    for node in cluster.nodes[:2]:
        node.wait_for_log("the damaged files are no longer in use", 20)
    stop_all(cluster)
    start_all(cluster)
    assert [info(node)["disk_damaged_files"] for node in cluster.nodes] == ["0"] * 3


def test_files_that_are_put_back_give_everything(new_cluster):
    cluster, written = stopped(new_cluster, 1)
    path = data_files(cluster[0])[-1]
    sound = path.read_bytes()
    cut(path)
    assert "damaged   16384 slots" in check_data(cluster[0])[1]
    start(cluster.nodes)
    wait_until(lambda: info(cluster[0])["recovery_stage"] == "stuck")
    stop_all(cluster)
    path.write_bytes(sound)
    start_all(cluster)
    assert contents(cluster[0]) == written


def test_an_older_copy_of_the_folder_does_not_pass_for_the_present(new_cluster, tmp_path):
    cluster, _ = stopped(new_cluster, 1)
    folder = cluster[0].state_dir / "data"
    shutil.copytree(folder, tmp_path / "copy")
    start_all(cluster)
    ok(cluster[0], "DEL", "text")
    stop_all(cluster)
    shutil.rmtree(folder)
    shutil.copytree(tmp_path / "copy", folder)
    assert check_data(cluster[0])[0] == 1
    start(cluster.nodes)
    wait_until(lambda: info(cluster[0])["recovery_stage"] == "stuck")


def remove_segments(node):
    for path in data_files(node):
        path.unlink()


def replace_folder_by_its_copy(node):
    folder = node.state_dir / "data"
    shutil.copytree(folder, node.state_dir / "copy")
    folder.rename(node.state_dir / "old")
    (node.state_dir / "copy").rename(folder)


LOSSES = {"oldest segment removed": lambda node: data_files(node)[0].unlink(),
          "segments removed": remove_segments,
          "segment emptied": lambda node: data_files(node)[-1].write_bytes(b""),
          "folder removed": lambda node: shutil.rmtree(node.state_dir / "data"),
          "folder renamed": lambda node: (node.state_dir / "data").rename(node.state_dir / "old"),
          "folder replaced": replace_folder_by_its_copy,
          "manifest removed": lambda node: (node.state_dir / "manifest").unlink()}
NOTICED = "was removed or replaced while this node was running"


def saved(new_cluster, count, mode):
    """A running cluster whose files have all keys, and those keys."""
    cluster = persisting(new_cluster, count, mode)
    fill(cluster[0], large=False)
    ok(cluster[0], "SAVE")
    return cluster, contents(cluster[0])


@pytest.mark.parametrize("loss", LOSSES)
def test_files_that_are_lost_under_a_running_node_are_written_again(new_cluster, loss):
    cluster, _ = saved(new_cluster, 1, "always")
    node = cluster[0]
    stop_all(cluster)
    start_all(cluster)  # the keys are now in a segment that is no longer written
    ok(node, "SAVE")
    LOSSES[loss](node)
    wait_until(lambda: node.ask("SET", "later", 1) == b"OK")
    assert NOTICED in node.log()
    written = contents(node)
    kill_all(cluster)
    start_all(cluster)
    assert contents(node) == written


@pytest.mark.parametrize("mode, command", [
    *((mode, "SAVE") for mode in MODES), ("everysec", "WAITAOF 1 0 0"), ("always", "WAITAOF 1 0 0")])
def test_removed_files_do_not_count_as_saved(new_cluster, mode, command):
    cluster, written = saved(new_cluster, 1, mode)
    remove_segments(cluster[0])
    wait_until(lambda: cluster[0].ask(*command.split()) in (b"OK", [1, 0]))
    kill_all(cluster)
    start_all(cluster)
    assert contents(cluster[0]) == written


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.recovery(cases=["everysec"])
def test_a_stop_writes_removed_files_again(new_cluster, mode):
    cluster, written = saved(new_cluster, 3, mode)
    for node in cluster.nodes:
        shutil.rmtree(node.state_dir / "data")
    stop_all(cluster)
    start_all(cluster)
    assert contents(cluster[0]) == written


@pytest.mark.parametrize("mode", MODES)
def test_idle_nodes_write_removed_files_again(new_cluster, mode):
    cluster, written = saved(new_cluster, 3, mode)
    for node in cluster.nodes:
        remove_segments(node)
    for node in cluster.nodes:
        wait_until(lambda: "follow the keys again" in node.log().partition(NOTICED)[2], 30)
        wait_until(lambda: check_data(node)[0] == 0, 30, "the manifest lists only the new files")
    kill_all(cluster)
    start_all(cluster)
    assert contents(cluster[0]) == written


def make_later(path):
    data = bytearray(path.read_bytes())
    data[8] += 1
    data[128:136] = checksum(data[:128])
    path.write_bytes(data)


def test_files_of_another_node_or_a_later_version_are_refused(new_cluster):
    cluster, written = stopped(new_cluster, 2)
    node = cluster[1]
    path = data_files(node)[0]
    sound = path.read_bytes()
    foreign = data_files(cluster[0])[0]
    for change, said in [(make_later, "was written by a later version"),
                         (lambda path: shutil.copy(foreign, path), "belongs to another node")]:
        change(path)
        before = {each: each.read_bytes() for each in data_files(node)}
        assert node.start().process.wait(10 * PATIENCE) == 1
        node.expected_to_end = True
        assert f"{path} {said}" in node.log()
        assert {each: each.read_bytes() for each in data_files(node)} == before
        path.write_bytes(sound)
    make_later(path)
    code, text = check_data(node)
    assert code == 1 and "Install the version" in text
    path.write_bytes(sound)
    start_all(cluster)
    assert contents(node) == written


@pytest.mark.parametrize("returns", [True, False])
def test_after_a_crash_the_cluster_waits_for_every_holder_and_says_so(new_cluster, returns):
    cluster = persisting(new_cluster, 3, "everysec", "--replace-after", 1)
    fill(cluster[0], large=False)
    written = contents(cluster[0])
    late = ok(cluster[2], "CLUSTER", "MYID").decode()
    ok(cluster[0], "SAVE")
    kill_all(cluster)
    start(cluster.nodes[:2])
    wait_until(lambda: info(cluster[0]).get("recovery_awaited_node") == late, 20)
    named = f"files of node {late[:8]} (127.0.0.1:{cluster[2].port})"
    wait_until(lambda: named in probe(cluster[0], "/readyz")[1])
    assert "wait for the files of node" in probe(cluster[0], "/safe-to-stop")[1]
    cluster[0].wait_for_log(f"CLUSTER FORGET {late}", 20)
    assert info(cluster[0])["loading"] == "1"
    code, text, _ = run(cluster, "status")
    assert code == PROBLEM and f"wait for the files of node {late[:8]}" in text
    if returns:
        start([cluster[2]])
    else:
        ok(cluster[0], "CLUSTER", "FORGET", late)
    wait_ready(cluster)
    assert contents(cluster[0]) == written


def test_keys_that_do_not_fit_and_may_not_be_evicted_stay_in_their_files(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec", "--eviction", "none")
    node = cluster[0]
    for number in range(80):
        ok(node, "SET", number, b"v" * 1_000_000)
    stop_all(cluster)
    node.arguments += ["--memory", "64mb"]
    assert node.start().process.wait(30 * PATIENCE) == 1 and "do not fit --memory" in node.log()
    del node.arguments[-2:]
    start_all(cluster)
    assert ok(node, "DBSIZE") == 80


@pytest.fixture
def small_disk(tmp_path):
    disk = SmallDisk(tmp_path / "disk", "32m")
    yield disk
    disk.remove()


def write_until_failing(node, through):
    def fails():
        through.ask("MSET", *range(100))
        return info(node)["disk_failing"] == "1"

    wait_until(fails)


@pytest.mark.parametrize("mode", ["everysec", "always"])
def test_a_full_disk_of_the_only_copy_is_loud_and_heals(small_disk, new_cluster, mode):
    cluster = persisting(new_cluster, 1, mode, "--data-dir", small_disk.folder)
    node = cluster[0]
    small_disk.fill()
    write_until_failing(node, node)
    assert "MISCONF" in str(node.ask("SAVE"))
    wait_until(lambda: "MISCONF" in str(node.ask("SET", "key", 1)))
    shown = info(node)
    assert (shown["aof_last_write_status"], shown["rdb_last_bgsave_status"]) == ("err", "err")
    assert scrape(node).value("torc_disk_failing") == 1 and "No space left on device" in node.log()
    assert "disk: No space left on device" in run(cluster, "status")[1]
    assert "cannot write to their disks" in probe(node, "/safe-to-stop")[1]

    small_disk.empty()
    wait_until(lambda: info(node)["disk_failing"] == "0", 20)
    ok(node, "SET", "key", 2)
    ok(node, "SAVE")
    kill_all(cluster)
    start_all(cluster)
    assert ok(node, "GET", "key") == b"2"


def test_with_always_the_others_take_the_slots_of_a_full_disk(small_disk, new_cluster):
    cluster = persisting(new_cluster, 2, "always", room=3)
    node = cluster.add("--data-dir", small_disk.folder)
    cluster.wait_formed()
    small_disk.fill()
    write_until_failing(node, cluster[0])
    wait_until(lambda: cluster[0].ask("MSET", *range(200)) == b"OK", 20)
    kill_all(cluster)
    small_disk.empty()
    start_all(cluster)
    assert ok(node, "MGET", *range(0, 200, 2)) == [b"%d" % number for number in range(1, 200, 2)]


@pytest.fixture
def small_disks(tmp_path):
    disks = [SmallDisk(tmp_path / f"disk{number}", "64m") for number in range(3)]
    yield disks
    for disk in disks:
        disk.remove()


def on_small_disks(new_cluster, disks, mode):
    cluster = new_cluster(1, arguments(mode, "--data-dir", disks[0].folder), room=len(disks))
    for disk in disks[1:]:
        cluster.add("--data-dir", disk.folder)
    cluster.wait_formed()
    wait_until(lambda: cluster[0].ask("SAVE") == b"OK", 30)
    return cluster


def test_with_always_two_full_disks_stop_neither_reads_nor_deletions(small_disks, new_cluster):
    cluster = on_small_disks(new_cluster, small_disks, "always")
    node = cluster[0]
    ok(node, "MSET", *range(200))
    for full in (1, 2):
        small_disks[full].fill()
        wait_until(lambda: info(cluster[full])["disk_failing"] == "1", 30)
        wait_until(lambda: "cluster_nodes_syncing:0" not in node.ask("CLUSTER", "INFO").decode(), 30)
    wait_until(lambda: "MISCONF" in str(node.ask("MSET", *range(200))), 30)
    assert ok(node, "MGET", *range(0, 200, 2)) == [b"%d" % number for number in range(1, 200, 2)]
    assert [ok(node, "DEL", key) for key in range(0, 100, 2)] == [1] * 50
    assert probe(node, "/safe-to-stop")[0] == 503
    kill_all(cluster)
    for full in (1, 2):
        small_disks[full].empty()
    start_all(cluster)
    assert ok(node, "DBSIZE") == 50


@pytest.mark.parametrize("mode", ["everysec", "always"])
def test_a_disk_that_the_keys_have_filled_heals_when_some_are_deleted(small_disks, new_cluster, mode):
    cluster = on_small_disks(new_cluster, small_disks[:1], mode)
    node = cluster[0]
    count = 0
    while node.ask("SET", count, b"x" * 100_000) == b"OK" and info(node)["disk_failing"] == "0":
        count += 1
        assert count < 640
    ok(node, "DEL", *range(count // 2, count + 1))
    wait_until(lambda: info(node)["disk_failing"] == "0", 30)
    for _ in range(1000):  # more than the disk holds
        wait_until(lambda: node.ask("SET", 0, b"y" * 100_000) == b"OK", 30)
    wait_until(lambda: node.ask("SAVE") == b"OK", 30)
    kill_all(cluster)
    start_all(cluster)
    assert ok(node, "DBSIZE") == count // 2 and ok(node, "GET", 0) == b"y" * 100_000


def open_sample(new_cluster, archive, folder):
    """Starts a node from that folder of the archive, and compares its keys with those it had."""
    cluster = new_cluster(1, arguments(None, *PORT))
    node = cluster[0]
    stop_all(cluster)
    shutil.rmtree(node.state_dir)
    node.state_dir.mkdir()
    subprocess.run(["tar", "-xJf", SAMPLES / f"{archive}.tar.xz", "--no-same-owner", "--strip-components=1",
                    "-C", node.state_dir, folder], check=True)
    assert check_data(node)[0] == 0
    start_all(cluster)
    assert contents(node) == ast.literal_eval((node.state_dir / "contents.txt").read_text())
    return node


@pytest.mark.sample
def test_the_first_files_of_format_version_1_are_opened(new_cluster):
    open_sample(new_cluster, "version-1", ".")


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("commit", from_level(2), ids=lambda commit: commit[:12])
@pytest.mark.sample
def test_the_files_of_a_release_are_opened(new_cluster, commit, mode, end):
    """data_samples.py says what they have."""
    node = open_sample(new_cluster, commit[:12], f"{mode}-{end}")
    assert (setting(node, "persist"), setting(node, "timeout")) == (mode, "777")
    assert ok(node, "AUTH", "reader", "word") == b"OK"
    assert ok(node, "FCALL", "answer", 0) == 42
    assert ok(node, "CLUSTER", "KEYSLOT", "key:10") == slot_of("jobs")
    for part in PARTS:
        if LEVELS[commit] >= 3:
            expect_level_3(node, part)
        if LEVELS[commit] >= 4:
            expect_level_4(node, part)
    if LEVELS[commit] >= 5:
        expect_tenants(node)
    if LEVELS[commit] >= 6:
        expect_policies(node)
    if LEVELS[commit] >= 7:
        expect_pins(node)
        assert refuses_settled_write(node)
    if LEVELS[commit] >= 8:
        expect_replace_after(node)
