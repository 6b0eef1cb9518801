"""DEBUG SETTLE, and Cluster.settle, on which other tests rely."""

import contextlib

import pytest

from long_scripts import BUSY_SCRIPT
from placement import keys_at_each_node, led_by
from released import NEW
from secure_cluster import Keys, TlsCluster
from torc_cluster import BUILD, JITTER, Cluster, Node, encode, slot_of, wait_until
from tracking_client import ALL, resp3
from waiters import all_waiting, clients_info, replied

SETTLE = encode("DEBUG", "SETTLE")


@pytest.fixture(scope="module")
def late():
    """Nodes whose threads are often late, and whose replies wait for no replica."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TORC_TEST_JITTER_MS", "10")
        patch.setattr(Node, "runner", JITTER)
        cluster = Cluster(2, ["--threads", 3, "--acks", "primary"]).__enter__()
    yield cluster
    cluster.close()


def begin_settling(node):
    """A connection whose DEBUG SETTLE waits."""
    raw = node.raw(limit=30)
    raw.send(SETTLE)
    wait_until(lambda: b"cmd=debug|settle" in node.ask("DEBUG", "REQUESTS"))
    return raw


def test_blocked_clients_are_counted_and_closed_ones_are_gone(late):
    keys = keys_at_each_node(late, "wait")
    for _ in range(5):
        with late[0].raw() as blocked, late[0].raw() as subscriber:
            subscriber.command("SUBSCRIBE", "news")
            blocked.send(encode("BLPOP", keys[1], 0))
            late.settle()
            assert (all_waiting(late), clients_info(late[0])["blocked_clients"]) == (1, "1")
        late.settle()
        assert (all_waiting(late), late[1].ask("PUBLISH", "news", "")) == (0, 0)
    with late[0].raw() as blocked:
        blocked.send(encode("BLPOP", *keys, 0))
        late.settle()
        assert not replied(blocked)


@pytest.mark.parametrize("options", [(), ("BCAST",)], ids=["reads", "prefixes"])
def test_invalidations_have_reached_their_clients(late, options):
    key = led_by(late, late[1])
    with contextlib.ExitStack() as stack:
        trackers = [stack.enter_context(resp3(late[0].port, "ON", *options)) for _ in range(8)]
        for _ in range(3):
            assert all(tracker.value(key) is None and tracker.changes() == [] for tracker in trackers)
            stack.enter_context(late[0].raw()).send(encode("DEBUG", "SLEEP", 0.1))  # one worker is late
            late[1].kept_raw().command("FLUSHALL")
            late.settle()
            assert all(map(replied, trackers))
            assert all({ALL, key} & set(tracker.changes()) for tracker in trackers)


def test_it_waits_for_a_replica(late):
    key = led_by(late, late[0], "copied")
    late[1].pause()
    try:
        assert late[0].ask("SET", key, 1) == b"OK"
        raw = begin_settling(late[0])
    finally:
        late[1].resume()
    with raw:
        assert raw.reply() == b"OK" and late.copies(slot_of(key)) == [1, 1]


def test_two_wait_for_a_script_and_not_for_each_other(late):
    node = late[0]
    with node.raw() as script, node.raw() as second:
        script.send(encode("EVAL", BUSY_SCRIPT, 1, led_by(late, node)))
        wait_until(lambda: b"wait=helper" in node.ask("DEBUG", "REQUESTS"))
        with begin_settling(node) as first:
            second.send(SETTLE)
            wait_until(lambda: node.ask("SCRIPT", "KILL") == b"OK")
            assert (first.reply(), second.reply()) == (b"OK", b"OK") and replied(script)


def test_it_would_wait_for_its_own_transaction_or_script(cluster):
    with cluster[0].raw() as raw:
        assert "not allowed" in str(raw.attempt("EVAL", "return redis.call('debug', 'settle')", 0))
        raw.command("MULTI")
        assert "not allowed" in str(raw.attempt("DEBUG", "SETTLE"))


@pytest.mark.long
def test_it_names_what_is_pending_and_ends_with_its_client_or_node(new_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "libhanging-disk.so"))
    hang = tmp_path / "hang"
    monkeypatch.setenv("TORC_TEST_HANG_LOG", str(hang))
    cluster = new_cluster(2, ["--acks", "primary", "--lease-ms", 60000, "--leave-timeout", 1])
    node, frozen = cluster.nodes
    name = frozen.ask("CLUSTER", "MYID").decode()[:8]
    key, busy = (led_by(cluster, node, prefix) for prefix in ("key", "busy"))
    frozen.pause()
    hang.touch()
    with node.raw() as script:
        assert node.ask("SET", key, 1) == b"OK"
        script.send(encode("EVAL", BUSY_SCRIPT, 1, busy))
        wait_until(lambda: b"wait=helper" in node.ask("DEBUG", "REQUESTS"))
        with begin_settling(node) as raw:
            error = str(raw.reply())
        hang.unlink()
        frozen.resume()
        assert error.startswith("ERR not settled after 10 s; a helper has a task; lines wait for the log; ")
        assert f"has writes that node {name} has not acknowledged" in error
        begin_settling(node).socket.close()
        wait_until(lambda: b"debug|settle" not in node.ask("DEBUG", "REQUESTS"), 5)
        with begin_settling(node):
            assert node.terminate(30) == 0


@pytest.mark.long
def test_with_tls_a_password_and_data_files(tmp_path):
    with TlsCluster(Keys(tmp_path), 2, ["--persist", "everysec"], password="pw") as cluster:
        def is_in_files(node):
            return any(b"needle" in path.read_bytes() for path in node.state_dir.glob("data/*.data"))

        wait_until(lambda: cluster[0].ask("SAVE") == b"OK")
        assert cluster[0].ask("SET", "key", "needle") == b"OK"
        cluster.settle()
        assert all(map(is_in_files, cluster.nodes))


@pytest.mark.failover
def test_beside_nodes_that_are_old_frozen_or_dead(new_cluster, old):
    cluster = new_cluster(1, ["--lease-ms", 2000], program=old.node)
    cluster.program = NEW.node
    node, other = cluster.add(), cluster.add()
    cluster.wait_formed()
    assert node.ask("MGET", *range(50)) == [None] * 50
    cluster.settle()
    for fail in other.pause, other.kill:
        fail()
        cluster.settle()
        assert cluster.info(node)["cluster_nodes_down"] == "1"
