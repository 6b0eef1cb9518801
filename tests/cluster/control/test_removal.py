"""A node removes itself at a signal, a removed node joins as a new one, and /cluster-health reports gaps."""

import signal

import pytest

from filling import fill, numbered
from persisted import probe
from ring_tool import WELL, address, run, well
from torc_cluster import parse_info, run_node, wait_until

REMOVE = signal.SIGRTMIN + 2
PERSIST = ["--persist", "everysec", "--threads", 1]
SHORT_LEASE = ["--lease-ms", 2000]
KEYS = 2000


def with_joiners(new_cluster, arguments, count):
    """Three nodes, and `count` more that have --rejoin."""
    cluster = new_cluster(3, arguments, room=3 + count)
    joiners = [cluster.add("--rejoin", "yes") for _ in range(count)]
    cluster.wait_formed(60)
    return cluster, joiners


def wait_idle(node):
    wait_until(lambda: "this node was removed;" in probe(node, "/safe-to-stop")[1], 60)


def data_files(node, pattern="*.data"):
    return list((node.state_dir / "data").glob(pattern))


def has_equal_shares(cluster):
    primaries = list(cluster.primaries().values())
    return cluster.formed() and all(primaries.count(node) > 2000 for node in cluster.running())


@pytest.mark.parametrize("mode", ["snapshot", "always"])
@pytest.mark.timing
def test_two_nodes_remove_themselves_at_once_and_return_as_new_nodes(new_cluster, mode):
    cluster, leavers = with_joiners(new_cluster, ["--persist", mode, "--threads", 1], 2)
    fill(cluster[0], numbered("key:", KEYS), "x" * 10)
    old_ids = {node.ask("CLUSTER", "MYID") for node in leavers}
    for node in leavers:
        assert data_files(node)
        node.signal(REMOVE)
    for node in leavers:
        wait_idle(node)
        assert [probe(node, path)[0] for path in ("/healthz", "/readyz", "/safe-to-stop")] == [200, 503, 200]
        assert not data_files(node, "**/*.data")
        with pytest.raises(ConnectionRefusedError):
            node.ask("PING")
    wait_until(lambda: cluster.formed(cluster.nodes[:3]), 60)
    assert cluster[0].ask("DBSIZE") == KEYS
    assert probe(cluster[0], "/cluster-health") == (200, "all slots are served\n")

    for node in leavers:
        assert node.terminate() == 0
        node.start().wait_answers()
    wait_until(lambda: has_equal_shares(cluster), 60)
    assert not old_ids & {node.ask("CLUSTER", "MYID") for node in leavers}
    assert leavers[0].ask("DBSIZE") == KEYS


def test_a_node_that_an_operator_removes_does_not_join_again_by_itself(new_cluster):
    cluster, [node] = with_joiners(new_cluster, ["--threads", 1], 1)
    well(cluster, "remove", address(node), "--yes")
    wait_idle(node)
    wait_until(lambda: cluster.formed(cluster.nodes[:3]), 60)


@pytest.mark.failover
def test_with_persistence_a_node_stays_if_keys_would_be_evicted_and_a_restart_ends_the_request(new_cluster):
    cluster, [node] = with_joiners(new_cluster, [*PERSIST, *SHORT_LEASE, "--memory", "96mb"], 1)
    fill(cluster[0], numbered("key:", KEYS), "x" * 50_000)
    keys = cluster[0].ask("DBSIZE")
    assert keys > KEYS * 0.9  # nodes that are nearly full may evict for the queues of such a burst
    node.signal(REMOVE)
    wait_until(lambda: f":{node.port}) cannot be removed" in probe(cluster[0], "/cluster-health")[1], 60)
    assert "the other nodes lack the memory" in probe(node, "/safe-to-stop")[1]
    assert int(parse_info(node.ask("INFO", "everything"))["memory_lacking_bytes"]) > 0

    assert node.terminate(60) == 0
    wait_until(lambda: "has stopped before" in probe(cluster[0], "/cluster-health")[1], 60)
    node.start().wait_answers()
    wait_until(lambda: has_equal_shares(cluster) and probe(cluster[0], "/cluster-health")[0] == 200, 60)
    assert cluster[0].ask("DBSIZE") == keys


@pytest.mark.failover
def test_a_node_that_is_killed_while_it_removes_itself_gets_its_share_back(new_cluster):
    cluster, [node] = with_joiners(new_cluster, [*PERSIST, *SHORT_LEASE], 1)
    fill(cluster[0], numbered("key:", KEYS), "x" * 10_000)
    old_id = node.ask("CLUSTER", "MYID")
    for each in cluster.nodes:
        assert each.ask("CONFIG", "SET", "migration-rate", "100kb") == b"OK"
    node.signal(REMOVE)
    wait_until(lambda: cluster.info(node)["cluster_ring_changing"] == "1", 60)
    node.kill_process()
    for each in cluster.running():
        assert each.ask("CONFIG", "SET", "migration-rate", "1gb") == b"OK"
    wait_until(lambda: cluster.info(cluster[0])["cluster_ring_changing"] == "0", 60)
    node.start().wait_answers()
    wait_until(lambda: has_equal_shares(cluster), 60)
    assert (node.ask("CLUSTER", "MYID"), node.ask("DBSIZE")) == (old_id, KEYS)


@pytest.mark.failover
def test_unserved_slots_are_reported_and_a_forgotten_node_keeps_their_files(new_cluster, tmp_path):
    cluster, [node] = with_joiners(new_cluster, [*PERSIST, *SHORT_LEASE, "--copies", 1], 1)
    fill(cluster[0], numbered("key:", KEYS), "x" * 10)
    old_id = node.ask("CLUSTER", "MYID").decode()
    assert node.terminate(60) == 0
    wait_until(lambda: f":{node.port}), which is down" in probe(cluster[0], "/cluster-health")[1], 60)
    assert [probe(cluster[0], path)[0] for path in ("/readyz", "/cluster-health")] == [200, 503]

    assert cluster[0].ask("CLUSTER", "FORGET", old_id) == b"OK"
    cluster.wait_formed(60)
    node.start()
    wait_until(lambda: has_equal_shares(cluster), 60)
    assert node.ask("CLUSTER", "MYID").decode() != old_id
    assert node.ask("DBSIZE") < KEYS
    _, text = run_node("--export-data", tmp_path / "kept.rdb", node.state_dir / f"data/former-{old_id[:8]}")
    assert "every write that these nodes acknowledged" in text
    code, _, warnings = run(cluster, "import", tmp_path / "kept.rdb")
    assert code == WELL and "lacks the keys of" in warnings and warnings.count("found no sound") == 2
    assert node.ask("DBSIZE") == KEYS
