"""One node in place of one Redis is a healthy cluster, and differs as docs/one-node.md says. A cluster
that has lost its other nodes is not healthy."""

import json
import subprocess

import pytest

from http_port import fetch, scrape
from persisted import arguments, ok, persisting, probe, setting, start_all
from ring_tool import PROBLEM, run, well
from torc_cluster import SLOT_COUNT, wait_until


def test_a_lone_node_is_healthy(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec")
    node = cluster[0]
    status = well(cluster, "status")
    assert "it has no replica" in status and "warning" not in status
    assert "All is well" in well(cluster, "check")
    assert probe(node, "/readyz")[0] == 200 and probe(node, "/safe-to-stop")[0] == 503
    assert scrape(node).value("torc_cluster_slots_below_copies") == 0
    assert json.loads(fetch(node, "/view"))["lone"]
    assert " warning " not in node.log() and " error " not in node.log()


def test_where_a_lone_node_differs_from_redis(new_cluster, tmp_path):
    node = new_cluster(1)[0]
    assert (setting(node, "persist"), setting(node, "maxmemory-policy")) == ("off", "allkeys-s3fifo")
    for words in (["REPLICAOF", "127.0.0.1", node.port], ["CONFIG", "REWRITE"]):
        assert "not supported" in str(node.ask(*words))
    assert ok(node, "CLUSTER", "SLOTS")[0][:2] == [0, SLOT_COUNT - 1]
    subprocess.run(["redis-cli", "-p", str(node.port), "--rdb", tmp_path / "dump.rdb"], check=True,
                   capture_output=True, timeout=60)


@pytest.mark.failover
def test_with_always_a_killed_node_loses_nothing(new_cluster):
    cluster = persisting(new_cluster, 1, "always")
    ok(cluster[0], "CONFIG", "SET", "timeout", 777)
    ok(cluster[0], "SET", "last", 1)
    cluster[0].kill_process()
    start_all(cluster)
    assert ok(cluster[0], "GET", "last") == b"1" and setting(cluster[0], "timeout") == "777"
    well(cluster, "status")


@pytest.mark.failover
def test_a_cluster_that_has_lost_its_other_node_stays_unhealthy(new_cluster):
    cluster = new_cluster(2, arguments(None))
    node = cluster[0]
    name = ok(cluster[1], "CLUSTER", "MYID")
    cluster[1].kill()
    wait_until(lambda: cluster.info(node)["cluster_nodes_down"] == "1", 30)
    ok(node, "CLUSTER", "FORGET", name)
    cluster.wait_formed()
    code, text, _ = run(cluster, "status")
    assert code == PROBLEM and "16384 slots have fewer than 2 copies" in text and "alone" not in text
    assert run(cluster, "check")[0] == PROBLEM and not json.loads(fetch(node, "/view"))["lone"]
    assert scrape(node).value("torc_cluster_slots_below_copies") == SLOT_COUNT
