"""What is normal causes no warning, and a node that stops serving says why."""

import pytest

from persisted import fill, persisting, start, start_all, stop_all
from torc_cluster import PATIENCE, SLOT_COUNT, wait_until


def warnings(cluster):
    return [line for node in cluster.nodes for line in node.log().splitlines()
            if line.split()[1] in ("warning", "error")]


def test_starts_and_stops_cause_no_warning(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec", room=3)
    for node in [cluster.start_next() for _ in range(2)]:  # the last one may find a seed that is not ready
        node.wait_answers()
    cluster.wait_formed()
    fill(cluster[0], large=False)
    for node in cluster.nodes:
        assert node.terminate(30) == 0
        start([node])
        node.wait_for_log("has all its copies", 30, start=node.log_start)
        cluster.wait_formed()
    stop_all(cluster)
    start_all(cluster)
    assert warnings(cluster) == []


@pytest.mark.long
def test_a_seed_causes_a_warning_only_if_it_stays_away(new_cluster):
    cluster = new_cluster(1, room=3)
    cluster.join_words = list
    seed = f"127.0.0.1:{cluster.base + 2}"
    node = cluster.start_next("--join", seed)
    node.wait_for_log(" warning ", 20)
    lines = [line for line in node.log().splitlines() if f"--join {seed}: cannot connect" in line]
    assert [line.split()[1] for line in lines] == ["info", "warning"]


@pytest.mark.failover
def test_a_node_says_why_it_has_lost_its_lease(new_cluster):
    cluster = new_cluster(3, ["--lease-ms", int(1000 * PATIENCE)])
    node, *others = cluster.nodes
    node.pause()
    wait_until(lambda: cluster.info(others[0])["cluster_nodes_down"] == "1", 20)
    node.resume()
    node.wait_for_log("this node serves again, after", 20)
    assert "has lost its lease, and does not serve: it stood still for" in node.log()
    cluster.wait_formed()
    for other in others:
        other.pause()
    node.wait_for_log("does not serve: no majority of the voters answers", 20)
    for other in others:
        other.resume()
    wait_until(lambda: node.log().count("this node serves again") >= 2, 20)


@pytest.mark.failover
@pytest.mark.recovery
def test_the_log_says_once_how_many_slots_begin_empty(new_cluster):
    cluster = new_cluster(2, ["--copies", 1])
    stays, crashes = cluster.nodes
    lost = SLOT_COUNT - stays.client().info("torc")["slots_primary"]
    crashes.kill_process()
    start([crashes])
    crashes.wait_for_log("has all its copies", 30, start=crashes.log_start)
    cluster.wait_formed()
    cluster.settle()
    for node in cluster.nodes:
        (line,) = [line for line in node.log().splitlines() if "begin empty" in line]
        assert " warning " in line and f": {lost} slots begin empty" in line
