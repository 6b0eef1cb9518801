"""A slow, full or unsuitable disk under the state directory. The simulator has the times: slow_disks.c."""

import contextlib
import json
import subprocess

import pytest

import ring_tool
import slow_disks
from bad_machines import disks_that_can_be_slow
from http_port import scrape
from torc_cluster import parse_info, run_node, wait_until

EVENT_NAMES = {"stop": "a stop", "join": "a join", "config": "`CONFIG SET`", "kill": "a kill"}
SHOWS_WITHIN = 60  # seconds: "Slow state directories" in node/control/README.md


@pytest.fixture(autouse=True)
def preloaded():
    with disks_that_can_be_slow():
        yield


@pytest.mark.failover
@pytest.mark.recovery(cases=["kill-300", "config-1000"])
@pytest.mark.parametrize("milliseconds", [300, 1000])
@pytest.mark.parametrize("event", EVENT_NAMES)
def test_slow_syncs_fail_no_request_and_end_no_lease(new_cluster, event, milliseconds):
    # The long timeout lets a write wait for the failover also on a busy machine.
    cluster = new_cluster(3, ["--proxy-timeout-ms", 20000])
    seen = slow_disks.suffer(cluster, slow_disks.EVENTS[EVENT_NAMES[event]], milliseconds)
    assert (seen.failed, seen.wrong, seen.lost_leases) == (0, 0, 0)


@pytest.mark.failover
def test_a_failover_waits_for_one_slow_survivor(new_cluster):
    cluster = new_cluster(3, ["--proxy-timeout-ms", 20000])
    seen = slow_disks.suffer(cluster, slow_disks.kill, 500, only_one=True)
    assert (seen.failed, seen.wrong, seen.lost_leases) == (0, 0, 0)


@pytest.mark.failover
def test_torc_ring_waits_for_a_change_that_slow_disks_delay(new_cluster):
    cluster = new_cluster(3)
    with slow_disks.slow_syncs(2100):  # two writes take longer than the tool waits with quick disks
        ring_tool.well(cluster, "drain", ring_tool.address(cluster[2]), "--yes")
    wait_until(lambda: cluster[2] not in cluster.primaries().values(), 60, "the node is drained")


@pytest.mark.long
@pytest.mark.failover
def test_a_node_that_does_not_vote_hands_its_only_copies_over_beside_slow_voters(new_cluster):
    cluster = new_cluster(4, ["--copies", 1, "--leave-timeout", 10])  # less than its views take
    nodes = json.loads(ring_tool.run(cluster, "status", "--json")[1])["nodes"]
    (spare_id,) = (node["id"] for node in nodes if not node["voter"])
    (spare,) = (node for node in cluster.nodes if node.ask("CLUSTER", "MYID").decode() == spare_id)
    voters = [node for node in cluster.nodes if node is not spare]
    keys = {f"key:{number}": b"value" for number in range(200)}
    voters[0].client().mset(keys)
    with contextlib.ExitStack() as stack:
        for voter in voters:
            stack.enter_context(slow_disks.slow_syncs(1000, only=voter))
        assert spare.terminate(limit=100) == 0
    assert "--leave-timeout has passed" not in spare.log()
    assert voters[0].client().mget(list(keys)) == list(keys.values())


@pytest.mark.failover
def test_a_stop_does_not_wait_for_ever_for_a_state_directory_that_hangs(new_cluster):
    cluster = new_cluster(3)
    cluster[0].client().set("key", "value")
    with slow_disks.slow_syncs(3_600_000, only=cluster[0]):
        assert cluster[1].ask("CONFIG", "SET", "slowlog-max-len", 77) == b"OK"
        assert cluster[0].terminate(limit=60) == 1
    assert "(--state-dir) hangs: exiting" in cluster[0].log()
    assert cluster[1].ask("GET", "key") == b"value"


def findings_of(cluster):
    status = json.loads(ring_tool.run(cluster, "status", "--json")[1])
    return {(finding["kind"], finding["node"]) for finding in status["findings"]}


def test_status_and_a_metric_name_a_node_that_cannot_write_to_its_state_directory(new_cluster):
    cluster = new_cluster(3)
    node, epoch = cluster[1], cluster.info(cluster[0])["cluster_current_epoch"]
    in_the_way = node.state_dir / "probe.new"  # root may write to any folder, but not to this name
    in_the_way.mkdir()
    finding = ("state-directory-fails", node.ask("CLUSTER", "MYID").decode())
    wait_until(lambda: finding in findings_of(cluster), SHOWS_WITHIN, "status names the node")
    assert [scrape(each).value("torc_state_directory_failing") for each in cluster.nodes] == [0, 1, 0]
    in_the_way.rmdir()
    wait_until(lambda: finding not in findings_of(cluster), SHOWS_WITHIN, "the finding ends")
    assert cluster.info(cluster[0])["cluster_current_epoch"] == epoch  # nobody was excluded


@pytest.mark.long
def test_status_and_a_metric_name_a_node_with_a_slow_state_directory(new_cluster):
    cluster = new_cluster(3)
    node = cluster[1]
    finding = ("state-directory-slow", node.ask("CLUSTER", "MYID").decode())
    with slow_disks.slow_syncs(200, only=node):
        wait_until(lambda: finding in findings_of(cluster), SHOWS_WITHIN, "status names the node")
        assert scrape(node).value("torc_state_directory_write_seconds") >= 0.4
        assert parse_info(node.ask("INFO", "torc"))["state_dir_failing"] == "0"


def test_a_file_system_that_cannot_sync_a_folder_is_named(tmp_path, monkeypatch):
    monkeypatch.setenv("TORC_TEST_NO_FOLDER_SYNC", "1")
    code, errors = run_node("--state-dir", tmp_path)
    kind = subprocess.check_output(["findmnt", "-nfo", "FSTYPE", "-d", "backward", "-T", tmp_path], text=True)
    assert code == 1
    assert f"its file system ({kind.strip()} at /" in errors
    assert "Put --state-dir on a local file system" in errors
