"""A stop goes on while its last copies are moving. One that gives them up says so, and exits with 3."""

import socket
import time

import pytest

from recovery import status
from torc_cluster import PATIENCE, key_for, wait_until

pytestmark = pytest.mark.failover
TIMEOUT_SECONDS = int(2 * PATIENCE)
MOVE_SECONDS = 3 * TIMEOUT_SECONDS
WORDS = ["--lease-ms", int(1000 * PATIENCE), "--threads", 1, "--leave-timeout", TIMEOUT_SECONDS]
COUNT = 1000
VALUE = b"v" * 2000


def limit_rate(node, size):
    assert node.ask("CONFIG", "SET", "migration-rate", size // MOVE_SECONDS) == b"OK"


def fill_one_slot(cluster, node):
    """With one key, which is sent in pieces. No view comes while it moves."""
    primaries = cluster.primaries()
    key = key_for(lambda slot: primaries[slot] is node, "large:")
    with node.raw() as raw:
        for field in range(COUNT):
            assert raw.command("HSET", key, field, VALUE) == 1
    return key


def test_a_stop_beside_a_crashed_node_loses_no_key_however_long_the_move_takes(new_cluster):
    cluster = new_cluster(5, [*WORDS, "--copies", 2])
    keys = [f"key:{number}" for number in range(4 * COUNT)]
    assert cluster[0].ask("MSET", *(word for key in keys for word in (key, VALUE))) == b"OK"
    cluster[4].kill()
    wait_until(lambda: b"fail" in cluster[3].ask("CLUSTER", "NODES"), 30)
    wait_until(lambda: cluster[3].ask("EXISTS", *keys) == len(keys), 30)
    limit_rate(cluster[3], len(keys) * len(VALUE) // 5)
    began = time.monotonic()
    assert cluster[3].terminate(120) == 0
    assert "last copies" not in cluster[3].log()
    assert time.monotonic() - began > TIMEOUT_SECONDS
    assert status(cluster[0])["slots_without_owner"] == 0
    assert cluster[0].ask("EXISTS", *keys) == len(keys)


def test_a_stop_asks_systemd_for_more_time_while_one_large_key_moves(new_cluster, tmp_path, monkeypatch):
    cluster = new_cluster(2, [*WORDS, "--copies", 1], room=3)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(20 * PATIENCE)
        monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
        leaver = cluster.add()
        cluster.wait_formed()
        key = fill_one_slot(cluster, leaver)
        limit_rate(leaver, COUNT * len(VALUE))
        leaver.expected_to_end = True
        leaver.process.terminate()
        began = time.monotonic()
        while time.monotonic() - began < 1.5 * TIMEOUT_SECONDS:
            last = manager.recv(4096)
        assert b"EXTEND_TIMEOUT_USEC" in last
    assert leaver.process.wait(60 * PATIENCE) == 0
    assert cluster[0].ask("HLEN", key) == COUNT


def test_a_stop_whose_move_stalls_says_so_and_exits_with_3(new_cluster):
    cluster = new_cluster(3, [*WORDS, "--copies", 1])
    fill_one_slot(cluster, cluster[2])
    assert cluster[2].ask("CONFIG", "SET", "migration-rate", 1) == b"OK"
    assert cluster[2].terminate(30) == 3
    assert "leaving with the last copies of" in cluster[2].log()


def test_a_stop_whose_receivers_lack_the_memory_ends(new_cluster):
    """The refill is offered again and again, which is no progress."""
    cluster = new_cluster(3, [*WORDS, "--copies", 1, "--eviction", "none", "--memory", "64mb"])
    primaries = cluster.primaries()
    for node in cluster.nodes:
        tag = key_for(lambda slot: primaries[slot] is node, "tag:")
        with node.raw() as raw:
            for number in range(300):
                assert raw.command("SET", f"{{{tag}}}{number}", b"v" * 100_000) == b"OK"
    assert cluster[2].terminate(30) == 3


def test_the_last_node_exits_with_0_although_its_keys_go_with_it(new_cluster):
    node = new_cluster(1, WORDS)[0]
    assert node.ask("SET", "key", 1) == b"OK"
    assert node.terminate() == 0
