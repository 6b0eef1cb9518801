"""Messages that subscribers do not read, on a full node."""

import contextlib

import pytest

from filling import fill, numbered
from memory_peak import MIB, assert_within, send_well

MEMORY = 128 * MIB
MESSAGE = b"x" * 16000

pytestmark = [pytest.mark.long, pytest.mark.resident]


def test_many_subscribers_that_do_not_read_stay_within_the_limit(new_cluster):
    """The least memory for which memory.md promises 110 %, and the most slow subscribers for that memory."""
    memory = 256 * MIB
    node = new_cluster(1, ["--memory", memory])[0]
    fill(node, numbered("key:", memory // 2000), b"x" * 2000)
    with contextlib.ExitStack() as stack:
        subscribers = [stack.enter_context(node.raw()) for _ in range(41)]
        for subscriber in subscribers[1:]:
            subscriber.command("SUBSCRIBE", "unread", "read")
        subscribers[0].command("SUBSCRIBE", "read")
        for _ in range(6):
            send_well(node, [("PUBLISH", "unread", MESSAGE)] * 200 + [("PUBLISH", "read", MESSAGE)] * 10)
            assert [subscribers[0].reply()[2] for _ in range(10)] == [MESSAGE] * 10
        assert_within(node, memory)


def test_messages_count_before_the_first_of_them_is_sent(new_cluster):
    """The worker delivers all messages of a script at once, as it does with those that waited for it."""
    node = new_cluster(1, ["--memory", MEMORY, "--threads", 1])[0]
    fill(node, numbered("key:", MEMORY // 2000), b"x" * 2000)
    with contextlib.ExitStack() as stack:
        for _ in range(20):
            stack.enter_context(node.raw()).command("SUBSCRIBE", "unread")
        script = "for i = 1, 100 do redis.call('PUBLISH', 'unread', ARGV[1]) end"
        send_well(node, [("EVAL", script, 0, MESSAGE)])
        assert_within(node, MEMORY)
