"""Requests of several clients that a busy node finds together are served in order of arrival."""

import contextlib

import pytest

from torc_cluster import encode, key_for, parse_info, wait_until

CLIENTS = 10


@pytest.fixture
def node(new_cluster):
    """One node with one thread, so that its clients have one order."""
    return new_cluster(1, ["--threads", 1])[0]


@contextlib.contextmanager
def clients(node):
    with contextlib.ExitStack() as stack:
        opened = [stack.enter_context(node.raw()) for _ in range(CLIENTS)]
        for raw in opened:
            assert raw.command("PING") == b"PONG"
        yield opened


def hold_up(busy, seconds=0.3):
    """Epoll looks first at the client that it returned last; PING makes that this one."""
    assert busy.command("PING") == b"PONG"
    busy.send(encode("DEBUG", "SLEEP", seconds))


def send_in_turn(opened, requests):
    """On loopback a request has arrived when send returns: so they arrive in this order."""
    for raw, words in zip(opened, requests):
        raw.send(encode(*words))


def test_writes(node):
    with node.raw() as busy, clients(node) as opened:
        hold_up(busy)
        send_in_turn(reversed(opened), (("RPUSH", "order", i) for i in range(CLIENTS)))
        assert busy.reply() == b"OK"
        assert sorted(raw.reply() for raw in opened) == list(range(1, CLIENTS + 1))
    assert node.ask("LRANGE", "order", 0, -1) == [b"%d" % i for i in range(CLIENTS)]


def test_who_waits_longest_for_a_value_gets_the_first(node):
    with node.raw() as busy, clients(node) as opened:
        hold_up(busy)
        send_in_turn(opened, [("BLPOP", "queue", 0)] * CLIENTS)
        assert busy.reply() == b"OK"
        wait_until(lambda: node.client().info("clients")["blocked_clients"] == CLIENTS)
        node.ask("RPUSH", "queue", *range(CLIENTS))
        assert [raw.reply()[1] for raw in opened] == [b"%d" % i for i in range(CLIENTS)]


@pytest.fixture
def owner_and_others(new_cluster):
    """A key, the node that leads it, and three others; each has one thread."""
    cluster = new_cluster(4, ["--threads", 1, "--copies", 1])
    owner, *others = cluster.nodes
    table = cluster.primaries()
    return key_for(lambda slot: table[slot] is owner), owner, others


def test_requests_of_other_nodes(owner_and_others):
    key, owner, others = owner_and_others

    def forwarded(node):
        return int(parse_info(node.ask("INFO", "torc"))["commands_proxied"])

    for node in others:
        assert node.ask("GET", key) is None  # the connection to the owner is open from now on
    with contextlib.ExitStack() as stack:
        busy = stack.enter_context(owner.raw())
        opened = [stack.enter_context(node.raw()) for node in others]
        hold_up(busy, 0.7)
        for number, (node, raw) in enumerate(zip(others, opened)):
            before = forwarded(node)
            raw.send(encode("RPUSH", key, number))
            wait_until(lambda: forwarded(node) > before)
        assert busy.reply() == b"OK"
        assert sorted(raw.reply() for raw in opened) == [1, 2, 3]
    assert owner.ask("LRANGE", key, 0, -1) == [b"0", b"1", b"2"]
