"""After the wall clock is set back, nothing waits until it has caught up again."""

import os
import time

import pytest

from filling import fill, numbered
from memory_peak import LIMIT, MIB, send
from node_figures import counter
from torc_cluster import BUILD, Node, wait_until

SHIFTED = BUILD / "tests" / "programs" / "libshifted-clock.so"
AHEAD_SECONDS = 600


@pytest.fixture
def ahead(new_cluster, tmp_path, monkeypatch):
    """A node whose clock is ahead, and the function that corrects it."""
    shift = tmp_path / "shift"
    shift.write_bytes(bytes(AHEAD_SECONDS))
    monkeypatch.setattr(Node, "runner", ("env", f"LD_PRELOAD={SHIFTED}", f"TORC_TEST_CLOCK_FILE={shift}"))
    node = new_cluster(1, ["--memory", LIMIT, "--eviction", "lru", "--threads", 1])[0]
    assert int(node.ask("TIME")[0]) > time.time() + AHEAD_SECONDS / 2
    return node, lambda: os.truncate(shift, 0)


def test_lru_evicts_the_keys_from_before(ahead):
    node, correct = ahead
    node.pin_overhead(LIMIT - 8 * MIB)
    fill(node, numbered("old:", 1000), bytes(10_000))
    assert counter(node, "evicted_keys") > 0
    with node.raw() as raw:
        def let_stamps_differ(key):
            wait_until(lambda: raw.command("OBJECT", "IDLETIME", key) >= 1)

        let_stamps_differ("old:999")
        correct()
        new = numbered("new:", 100)
        fill(node, new, bytes(10_000))
        let_stamps_differ(new[-1])
    fill(node, numbered("later:", 200), bytes(10_000))
    assert node.ask("EXISTS", *new) == len(new)


def test_lfu_keeps_its_counts(ahead):
    node, correct = ahead
    assert node.ask("CONFIG", "SET", "eviction", "lfu") == b"OK"
    count = send(node, [["SET", "key", 1], *[["GET", "key"]] * 100, ["OBJECT", "FREQ", "key"]])[-1]
    correct()
    assert node.ask("OBJECT", "FREQ", "key") in (count, count - 1)  # a minute may have ended


def test_a_pause_ends_on_time(ahead):
    node, correct = ahead
    assert node.ask("CLIENT", "PAUSE", 300, "WRITE") == b"OK"
    correct()
    assert node.ask("SET", "key", 1) == b"OK"


def test_a_transaction_lists_the_keys_that_have_not_expired(ahead, tmp_path):
    node, correct = ahead
    correct()
    assert send(node, [["DEBUG", "SET-ACTIVE-EXPIRE", 0], ["SET", "key", 1, "EX", 300]]) == [b"OK"] * 2
    os.truncate(tmp_path / "shift", AHEAD_SECONDS)
    assert node.ask("KEYS", "*") == []
    correct()
    assert send(node, [["MULTI"], ["GET", "other"], ["KEYS", "*"], ["EXEC"]])[-1] == [None, [b"key"]]


def test_ages_go_on(ahead):
    node, correct = ahead
    with node.raw() as idle:
        idle.command("SET", "key", 1)
        correct()
        assert node.ask("CONFIG", "SET", "timeout", 1) == b"OK"
        assert idle.socket.recv(1) == b""
    wait_until(lambda: node.ask("OBJECT", "IDLETIME", "key") >= 1 and counter(node, "uptime_in_seconds") >= 1)
