"""A reply that needs no replica does not wait for later replies of its pipeline."""

import select

import pytest

from libtorc import pause
from placement import keys_of
from torc_cluster import encode, wait_until


@pytest.fixture
def three(new_cluster):
    return new_cluster(3, ["--copies", 3])


def is_silent(raw):
    return not raw.buffer and not select.select([raw.socket], [], [], 0)[0]


def count_waiting(node):
    return node.ask("DEBUG", "REQUESTS").count(b"wait=replicas")


def test_reads_are_answered_before_a_call_that_waits_for_a_frozen_replica(three):
    node, other, frozen = three.nodes
    small, large, written, also_written, forwarded = keys_of(three, node, node, node, node, other)
    values = {small: b"old", large: b"x" * 10_000, forwarded: b"far"}
    for key, value in values.items():
        assert node.ask("SET", key, value) == b"OK"
    # The port, the keys that are read first, the command that waits, and its reply.
    pipelines = [(True, [small], ("SET", written, "new"), b"OK"),
                 (True, [small, large], ("GET", written), b"new"),
                 (True, [small], ("EVAL", "return redis.call('INCR', KEYS[1])", 1, also_written), 1),
                 (False, [forwarded, small], ("SET", written, "new"), b"OK"),
                 (False, [forwarded, large], ("SET", written, "new"), b"OK")]
    clients = [node.raw(direct=is_direct) for is_direct, *_ in pipelines]
    for raw in clients:
        assert raw.command("GET", small) == b"old"  # a connection's first read is sent alone
    pause(frozen)
    try:
        for number, (raw, (_, keys, waiting, _)) in enumerate(zip(clients, pipelines)):
            raw.send(b"".join(encode("GET", key) for key in keys) + encode(*waiting) + encode("GET", small))
            assert [raw.reply() for _ in keys] == [values[key] for key in keys]
            wait_until(lambda: count_waiting(node) > number)
        assert all(map(is_silent, clients))
    finally:
        frozen.resume()
    for raw, (*_, reply) in zip(clients, pipelines):
        with raw:
            assert [raw.reply(), raw.reply()] == [reply, b"old"]


def test_a_reply_that_is_skipped_takes_no_other_along(three):
    node, _, frozen = three.nodes
    untouched, written = keys_of(three, node, node)
    assert node.ask("SET", untouched, "old") == b"OK"
    with node.raw(direct=True) as raw:
        pause(frozen)
        try:
            raw.send(encode("GET", untouched) + encode("CLIENT", "REPLY", "SKIP") +
                     encode("SET", written, "new") + encode("GET", written))
            assert raw.reply() == b"old"
            wait_until(lambda: count_waiting(node) > 0)
            assert is_silent(raw)
        finally:
            frozen.resume()
        assert raw.reply() == b"new"
