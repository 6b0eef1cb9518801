"""Who begins to listen after a command was answered does not hear of that command."""

import pytest

from torc_cluster import Cluster, encode

OPTIONS = ["--threads", 4, "--notify-keyspace-events", "KA"]
ROUNDS = 60  # the workers race


@pytest.fixture(scope="module")
def nodes():
    with Cluster(2, OPTIONS) as cluster:
        yield cluster


def expect_only_the_later_event(node, key):
    with node.raw() as subscriber:
        subscriber.send(encode("SET", key, 1) + encode("SUBSCRIBE", f"__keyspace@0__:{key}"))
        assert subscriber.reply() == b"OK" and subscriber.reply()[0] == b"subscribe"
        assert node.ask("DEL", key) == 1
        assert subscriber.reply()[2] == b"del"


def test_an_event_of_the_same_node(new_cluster):
    node = new_cluster(1, OPTIONS)[0]
    for _ in range(ROUNDS):
        expect_only_the_later_event(node, "key")


def test_an_event_of_any_node_on_a_new_channel(nodes):
    """No two of these channels share a place (ring/interest/interest.h)."""
    for number in range(2 * ROUNDS):
        expect_only_the_later_event(nodes[1], f"key:{number}")


def test_a_message_that_waits_for_other_subscribers(nodes):
    """A worker that has mail puts its own messages behind that mail. The flood gives it some."""
    node = nodes[0]
    earlier = [node.raw() for _ in range(8)]
    for raw in earlier:
        raw.command("SUBSCRIBE", "news", "flood")
    for _ in range(ROUNDS):
        with node.raw() as subscriber, node.raw() as publisher:
            subscriber.command("PING")
            publisher.send(encode("PUBLISH", "flood", "") * 20)
            subscriber.send(encode("PUBLISH", "news", "old") + encode("SUBSCRIBE", "news"))
            assert subscriber.reply() >= len(earlier) and subscriber.reply()[0] == b"subscribe"
            publisher.send(encode("PUBLISH", "news", "new"))
            assert subscriber.reply()[2] == b"new"
    for raw in earlier:
        raw.socket.close()


def test_a_monitor(nodes):
    for node in nodes.nodes * 2:
        with nodes[0].raw() as monitor:
            assert node.ask("EVAL", "return redis.call('mset', 'a', 'old', 'b', 'old')", 0) == b"OK"
            monitor.command("MONITOR")
            assert node.ask("ECHO", "new") == b"new"
            assert monitor.reply().endswith(b'"new"')
