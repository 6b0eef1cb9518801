"""What an operator hears of a cluster that waits for a node: the log, torc-ring, and /safe-to-stop."""

import json
import re
import urllib.error
import urllib.request

import pytest

import ring_tool
from persisted import probe
from torc_cluster import wait_until

pytestmark = pytest.mark.failover

WAITS = 7  # exit code


def safe_to_stop(node):
    """The status of the answer, and its lines."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/safe-to-stop", timeout=5) as answer:
            return answer.status, answer.read().decode().splitlines()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode().splitlines()


def test_the_next_stop_is_safe_once_the_cluster_is_whole(new_cluster):
    cluster = new_cluster(3)
    wait_until(lambda: safe_to_stop(cluster[0]) == (200, ["safe"]), 20, "a node may be stopped")
    address = f"127.0.0.1:{cluster[2].port}"
    cluster[2].kill()
    named = f"({address}) is down"

    def told():
        answer = safe_to_stop(cluster[1])
        return answer if named in str(answer) else None
    status, lines = wait_until(told, 20, "the reason is named")
    assert status == 503 and any(line.endswith(named) for line in lines), lines
    cluster[2].start()
    wait_until(lambda: all(safe_to_stop(node)[0] == 200 for node in cluster.nodes), 40, "it is safe again")


def test_a_change_that_waits_for_a_node_names_it(new_cluster):
    """With one copy of each slot, those of a dead node can neither be served nor move."""
    cluster = new_cluster(3, ["--copies", 1])
    dead = cluster[2]
    dead.kill()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 20, "it is down")
    code, out, _ = ring_tool.run(cluster, "status", "--json")
    assert code == ring_tool.PROBLEM
    [waited] = [node for node in json.loads(out)["nodes"] if node["slots_that_wait_for_it"]["to_be_served"]]
    assert waited["port"] == dead.port
    name = waited["id"][:8]
    named = f"{name} ({ring_tool.address(dead)})"
    code, out, err = ring_tool.run(cluster, "drain", ring_tool.address(cluster[1]), "--yes", "--watch")
    assert code == WAITS, (code, out, err)
    assert f"waits for {name} (down)" in out
    assert f"waits for node {named}, which is down" in err
    assert f"warning: {waited['slots_that_wait_for_it']['to_be_served']} slots wait for node {named}" in err
    assert f"slots wait for node {named}, which is down" in cluster[0].log()
    dead.start()
    assert ring_tool.run(cluster, "watch")[0] == ring_tool.WELL


def test_a_death_is_a_warning_and_the_only_voter_is_named(new_cluster):
    cluster = new_cluster(3)
    name = cluster[2].ask("CLUSTER", "MYID").decode()[:8]
    cluster[2].kill()
    line = rf" warning .*view \d+: node {name} \({ring_tool.address(cluster[2])}\) is down"
    wait_until(lambda: re.search(line, cluster[0].log()), 20, line)
    assert cluster[0].ask("CLUSTER", "FORGET", name) == b"OK"
    cluster.wait_formed(60)
    status = json.loads(ring_tool.well(cluster, "status", "--json"))
    [voter] = [node for node in status["nodes"] if node["voter"]]
    named = f"node {voter['id'][:8]} (127.0.0.1:{voter['port']}) is the only voter"
    assert f"note: {named}" in ring_tool.well(cluster, "status") and named in cluster[0].log()


def test_a_cluster_of_two_does_not_wait_for_a_node_that_was_replaced_at_its_address(new_cluster):
    cluster = new_cluster(2)
    voter, other = cluster.nodes
    assert voter.ask("MSET", *(word for number in range(100) for word in (f"key:{number}", number))) == b"OK"
    other.kill()
    other.forget()
    other.start()
    cluster.wait_formed(60)
    nodes = json.loads(ring_tool.well(cluster, "status", "--json"))["nodes"]
    assert {node["port"]: node["voter"] for node in nodes} == {voter.port: True, other.port: False}
    other.kill()
    wait_until(lambda: voter.ask("DBSIZE") == 100, 30, "the voter serves alone")


def test_all_say_first_that_the_majority_is_gone(new_cluster):
    cluster = new_cluster(3)
    for node in cluster.nodes[1:]:
        node.pause()
    for node in cluster.nodes[1:]:
        node.kill()
    said = "no majority of the voters answers, only 1 of 3"
    cluster[0].wait_for_log(said, 30)
    code, health = probe(cluster[0], "/cluster-health")
    assert code == 503 and health.startswith(said) and "Do not stop" in health
    code, out, _ = ring_tool.run(cluster, "status")
    assert code == ring_tool.PROBLEM and out.startswith(f"warning: {said}") and "Do not stop" in out
    assert "nodes 3 (1 up)" in out and all(len(line) <= 80 for line in out.splitlines())
    assert said in ring_tool.run(cluster, "watch")[2]
    assert f'"text":"{said}' in probe(cluster[0], "/dashboard/figures")[1]
