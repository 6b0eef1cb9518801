"""How many times each node holds a large value at once, and that saving copies changes no result.

A node's copies are the growth of its peak resident size, divided by the value's size. `pytest -s` prints
them. node/commands/describe/copies.h and `man torc-node` state the figures.
"""

import concurrent.futures
import pathlib
import re
import threading

import pytest

from seeds import random_bytes
from torc_cluster import Cluster, encode, key_for, parse_info, slot_of, wait_until

MEGABYTE = 1 << 20
BLOCK = random_bytes(MEGABYTE)
VALUE = BLOCK * 32
SLACK = 0.4  # of the value's size: buffers, and pages that are given back a mebibyte at a time
KEY = "large"


def multi(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def last_reply(raw, commands):
    for words in commands:
        reply = raw.attempt(*words)
    return reply


@pytest.fixture(scope="module")
def four_nodes():
    with Cluster(4, ["--threads", 1], steady=True) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def roles(four_nodes):
    """The primary and the replica of KEY, and the two other nodes."""
    four_nodes[0].ask("SET", KEY, 1)
    four_nodes.wait_copied([KEY])
    primary = four_nodes.primary(KEY)
    first, second, replica = sorted((node for node in four_nodes.nodes if node is not primary),
                                    key=lambda node: node.kept_raw().command("CLUSTER", "COUNTKEYSINSLOT",
                                                                             slot_of(KEY)))
    return {"first": first, "second": second, "primary": primary, "replica": replica}


def key_at(node):
    """A key of that primary, in another slot than KEY."""
    table = node.cluster.primaries()
    return key_for(lambda slot: table[slot] is node and slot != slot_of(KEY))


# ---- measurements ----

STORE = "redis.call('SET', KEYS[1], 1) return redis.call('SET', KEYS[2], ARGV[1])"
# The requests, which name `other` before KEY; and the most copies at any node, in one slot and in two.
KINDS = {
    "SET": (lambda other: [("SET", KEY, VALUE)], 1, None),
    "HSET": (lambda other: [("HSET", KEY, "field", VALUE)], 2, None),
    "MULTI with SET": (lambda other: multi(("SET", other, 1), ("SET", KEY, VALUE), ("INCR", other)), 2, 2),
    "MULTI with HSET": (lambda other: multi(("SET", other, 1), ("HSET", KEY, "field", VALUE)), 2, 2),
    "watched MULTI": (lambda other: [("WATCH", KEY), *multi(("SET", other, 1), ("SET", KEY, VALUE))], 2, 2),
    "MSET": (lambda other: [("MSET", other, 1, KEY, VALUE)], 2, 2),
    "MSETNX": (lambda other: [("MSETNX", other, 1, KEY, VALUE)], 2, 3),
    "script": (lambda other: [("EVAL", STORE, 2, other, KEY, VALUE)], 4, 5),
}
# The node that the client asks, and the primary of the other key; None if that key is in the slot of KEY.
LAYOUTS = [("primary", None), ("first", None), ("primary", "primary"), ("first", "second"),
           ("primary", "second")]


def peak_bytes(node):
    text = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"^VmHWM:\s+(\d+) kB", text, re.MULTILINE).group(1)) * 1024


def is_purged(node):
    node.ask("MEMORY", "PURGE")
    return node.resident_bytes() < len(VALUE)


@pytest.mark.slow
@pytest.mark.parametrize("kind, asked, other",
                         [(kind, asked, other) for kind in KINDS for asked, other in LAYOUTS
                          if other is None or KINDS[kind][2] is not None])
@pytest.mark.resident
def test_no_node_holds_a_value_more_often_than_stated(roles, kind, asked, other):
    make, in_one_slot, in_two_slots = KINDS[kind]
    commands = make("{%s}other" % KEY if other is None else key_at(roles[other]))
    assert roles[asked].ask("FLUSHALL") == b"OK"
    wait_until(lambda: all(map(is_purged, roles.values())), 60, "earlier values are freed")
    before = {}
    for role, node in roles.items():
        pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # resets the peak
        before[role] = node.resident_bytes()
    with roles[asked].raw(limit=60) as raw:
        assert "Error" not in repr(last_reply(raw, commands))
    roles[asked].cluster.wait_copied([KEY])
    copies = {role: round(max(peak_bytes(node) - before[role], 0) / len(VALUE), 1)
              for role, node in roles.items()}
    print(f"\n{kind:16} asked: {asked:8} other key: {other or 'same slot':10}{copies}", end="")
    assert max(copies.values()) <= (in_one_slot if other is None else in_two_slots) + SLACK, copies


# ---- results ----

def at_both_copies(roles, *words):
    """The primary's reply to a read of KEY, once the replica gives the same reply."""
    expected = roles["primary"].ask(*words)
    with roles["replica"].raw(direct=True) as raw:
        raw.command("READONLY")
        wait_until(lambda: raw.command(*words) == expected, what="the replica has the same value")
    return expected


@pytest.mark.parametrize("is_tracked", [False, True])
def test_later_commands_of_a_transaction_change_its_large_value(roles, is_tracked):
    node, other = roles["first"], key_at(roles["second"])
    value = BLOCK * 3
    with node.raw() as raw, roles["primary"].raw() as listener, roles["primary"].raw() as tracker:
        raw.command("DEL", KEY, other)
        if is_tracked:
            number = listener.command("CLIENT", "ID")
            listener.command("SUBSCRIBE", "__redis__:invalidate")
            tracker.command("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", KEY, "REDIRECT", number)
        replies = last_reply(raw, multi(("SET", other, "a"), ("SET", KEY, value), ("SETRANGE", KEY, 0, "xy"),
                                        ("MSETNX", other, "b", KEY, "c"), ("APPEND", KEY, BLOCK * 2)))
        assert replies == [b"OK", b"OK", len(value), 0, 5 * MEGABYTE]
        assert not is_tracked or listener.reply()[2] == [KEY.encode()]
    is_right = at_both_copies(roles, "GET", KEY) == b"xy" + value[2:] + BLOCK * 2
    assert is_right


def test_a_transaction_reports_the_change_of_a_large_key(roles):
    key = b"{%s}" % KEY.encode() + BLOCK * 2
    with roles["first"].raw() as raw, roles["primary"].raw() as watcher:
        watcher.command("WATCH", key)
        assert last_reply(raw, multi(("SET", key_at(roles["second"]), 1), ("SET", key, 1))) == [b"OK", b"OK"]
        assert last_reply(watcher, multi(("DEL", key))) is None
        assert raw.command("DEL", key) == 1


def test_an_aborted_transaction_leaves_no_large_value(roles):
    node, other = roles["first"], key_at(roles["second"])
    with node.raw() as raw:
        raw.command("SET", KEY, "before")
        raw.command("WATCH", other)
        node.ask("SET", other, "changed")
        assert last_reply(raw, multi(("SET", other, "a"), ("SET", KEY, BLOCK * 3))) is None
        assert last_reply(raw, multi(("APPEND", KEY, "!"), ("GET", other))) == [7, b"changed"]
    assert at_both_copies(roles, "GET", KEY) == b"before!"


def test_transactions_that_restart_store_each_large_value_once(roles):
    """Small transactions lock the same slots in the other order, and TIME makes a transaction run again."""
    other = key_at(roles["second"])
    roles["first"].ask("DEL", KEY, other)
    values = [b"%d" % i + BLOCK * 2 for i in range(8)]
    is_over = threading.Event()

    def compete():
        with roles["second"].raw(limit=60) as raw:
            while not is_over.is_set():
                last_reply(raw, multi(("INCRBY", other, 0), ("LLEN", KEY)))

    with concurrent.futures.ThreadPoolExecutor() as pool, roles["first"].raw(limit=60) as raw:
        rivals = [pool.submit(compete) for _ in range(2)]
        try:
            for count, value in enumerate(values, 1):
                replies = last_reply(raw, multi(("INCR", other), ("RPUSH", KEY, value), ("TIME",)))
                assert replies[:2] == [count, count]
        finally:
            is_over.set()
        for rival in rivals:
            rival.result()
    is_right = at_both_copies(roles, "LRANGE", KEY, 0, -1) == values
    assert is_right


# ---- the queue of MULTI ----

def queued_bytes(node):
    return int(parse_info(node.ask("INFO", "memory"))["mem_clients_normal"])


@pytest.mark.parametrize("size", [20_000, 2 * MEGABYTE])
@pytest.mark.parametrize("end", ["EXEC", "DISCARD", "QUIT"])
def test_a_queue_is_counted_and_ends_where_its_exec_would_not_fit(new_cluster, size, end):
    node = new_cluster(1, ["--memory", "96mb", "--threads", 1])[0]
    with node.raw(limit=60) as raw, node.raw() as other:
        raw.command("MULTI")
        replies = [raw.attempt("SET", "key", VALUE[:size]) for _ in range(48 * MEGABYTE // size)]
        queued = replies.count(b"QUEUED") * size
        assert queued > 30 * MEGABYTE and str(replies[-1]).startswith("OOM")
        assert queued - size <= queued_bytes(node) <= 1.03 * queued
        assert last_reply(other, multi(("INCR", "small"))) == [1], "a short queue is never refused"
        reply = raw.attempt(end)
        assert str(reply).startswith("EXECABORT") if end == "EXEC" else reply == b"OK"
        wait_until(lambda: queued_bytes(node) < MEGABYTE, what="the queue leaves the ledger")


def test_a_queue_goes_on_after_a_large_request(new_cluster):
    node = new_cluster(1, ["--memory", "120mb", "--threads", 1])[0]
    with node.raw(limit=60) as raw:
        raw.send(b"".join(encode(*words) for words in multi(("SET", KEY, VALUE), ("EXPIRE", KEY, 99))))
        assert [raw.reply() for _ in range(4)][-1] == [b"OK", 1]
    wait_until(lambda: queued_bytes(node) < MEGABYTE, what="the queue leaves the ledger")
