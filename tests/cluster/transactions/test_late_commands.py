"""Commands of a transaction that are not about keys. They are executed once it has committed, and their
replies stand in their places. The expected replies are those of Redis 7.4."""

import socket

import pytest

from differential import Wire
from multi_exec import ABORTED, exchange
from torc_cluster import encode, key_for, wait_until

LIBRARY = "#!lua name=late\nredis.register_function('late', function() return 7 end)"
SHA_OF_RETURN_1 = b"e0e1f9fabfc9d4800c877a703b823ac0578ff8db"


def transaction(raw, *commands):
    replies = exchange(raw, [("MULTI",), *commands, ("EXEC",)])
    assert replies[:-1] == [b"OK"] + [b"QUEUED"] * len(commands)
    return replies[-1]


def key_at(cluster, index):
    primaries = cluster.primaries()
    return key_for(lambda slot: primaries[slot] is cluster[index], "late")


@pytest.fixture
def raw(cluster):
    with cluster[0].raw() as connection:
        yield connection


@pytest.fixture
def option(cluster):
    """An option of all nodes, so that CONFIG SET has to wait for them."""
    name = "tracking-table-max-keys"
    before = cluster[0].ask("CONFIG", "GET", name)[1]
    yield name
    cluster[0].ask("CONFIG", "SET", name, before)


def test_replies_stand_in_their_places(cluster, raw, option):
    here, there = key_at(cluster, 0), key_at(cluster, 1)
    for first, second in ((here, here), (there, there), (here, there)):
        raw.command("DEL", here, there)
        replies = transaction(
            raw, ("CONFIG", "SET", option, 77), ("INCR", first), ("CONFIG", "GET", option),
            ("FUNCTION", "LOAD", LIBRARY), ("CONFIG", "SET", "nothing", 1), ("SLOWLOG", "RESET"),
            ("FUNCTION", "DELETE", "late"), ("CLIENT", "PAUSE", 10000), ("CLIENT", "UNPAUSE"),
            ("UNSUBSCRIBE",), ("WAITAOF", 0, 1, 0), ("STRLEN", second))
        assert "Unknown option" in str(replies.pop(4))
        assert replies == [b"OK", 1, [option.encode(), b"77"], b"late", b"OK", b"OK", b"OK", b"OK",
                           [b"unsubscribe", None, 0], [0, 0], int(first == second)]
    assert cluster[2].ask("CONFIG", "GET", option)[1] == b"77"


def test_a_pipeline_keeps_its_order_around_them(raw, option):
    requests, expected = [], []
    for number in range(100, 105):
        requests += [("MULTI",), ("CONFIG", "SET", option, number), *[("CLIENT", "GETNAME")] * 40,
                     ("EXEC",), ("CONFIG", "GET", option)]
        expected += [b"OK", *[b"QUEUED"] * 41, [b"OK", *[None] * 40], [option.encode(), b"%d" % number]]
    assert exchange(raw, requests) == expected


def test_they_are_not_executed_without_the_transaction(cluster, raw, option):
    before = raw.command("CONFIG", "GET", option)
    raw.command("WATCH", "late")
    cluster[1].ask("SET", "late", 1)
    assert transaction(raw, ("CONFIG", "SET", option, 5)) is None
    for end in ([("DISCARD",)], [("SET",), ("EXEC",)]):
        exchange(raw, [("MULTI",), ("CONFIG", "SET", option, 5), *end])
    assert transaction(raw, ("CONFIG", "GET", option)) == [before]


def test_a_client_that_sends_no_more_gets_its_reply(raw, option):
    raw.send(encode("MULTI") + encode("CONFIG", "SET", option, 5) * 2 + encode("EXEC"))
    raw.socket.shutdown(socket.SHUT_WR)
    assert raw.rest().endswith(b"*2\r\n+OK\r\n+OK\r\n")


def test_a_client_that_wants_no_replies_gets_none(raw):
    raw.send(b"CLIENT REPLY OFF\r\nMULTI\r\nSCRIPT FLUSH\r\nCLIENT SETNAME quiet\r\nEXEC\r\n")
    assert exchange(raw, [("CLIENT", "REPLY", "ON"), ("CLIENT", "GETNAME")]) == [b"OK", b"quiet"]


def test_what_depends_on_one_stays_behind_it(raw):
    assert transaction(raw, ("SCRIPT", "LOAD", "return 1"), ("SCRIPT", "FLUSH"),
                       ("SCRIPT", "EXISTS", SHA_OF_RETURN_1), ("SCRIPT", "LOAD", "return 1"),
                       ("SCRIPT", "EXISTS", SHA_OF_RETURN_1)) == [
        SHA_OF_RETURN_1, b"OK", [0], SHA_OF_RETURN_1, [1]]
    for earlier, later in ((("SWAPDB", 0, 1), ("GET", "k")), (("CLIENT", "TRACKING", "ON"), ("GET", "k")),
                           (("FUNCTION", "LOAD", LIBRARY), ("FCALL", "late", 0)),
                           (("SCRIPT", "FLUSH"), ("EVALSHA", SHA_OF_RETURN_1, 0))):
        replies = exchange(raw, [("MULTI",), earlier, later, ("EXEC",)])
        assert "cannot follow" in replies[2] and replies[3] == ABORTED


@pytest.mark.parametrize("container", ["COMMAND", "CONFIG"])
def test_an_unknown_subcommand_is_refused(raw, container):
    """COMMAND differs from the other containers: it is a command without a subcommand too."""
    replies = exchange(raw, [("MULTI",), (container, "nothing"), ("EXEC",)])
    assert "unknown subcommand 'nothing'" in replies[1] and replies[2] == ABORTED


def test_messages_come_behind_the_whole_reply(cluster):
    client = Wire(cluster[0].port)
    for words in (("HELLO", 3), ("MULTI",), ("SUBSCRIBE", "late"), ("PUBLISH", "late", "x"),
                  ("UNSUBSCRIBE", "late"), ("EXEC",)):
        client.send(encode(*words))
        reply = client.reply()
    assert [reply[0], reply[1][0], reply[2], reply[3][0]] == [b"*3", b">3", b":1", b">3"]
    assert b"message" in repr(client.reply()).encode()
    client.socket.close()


def test_a_message_to_oneself_comes_behind_the_reply(cluster):
    client = Wire(cluster[0].port)
    for words in (("HELLO", 3), ("SUBSCRIBE", "oneself"), ("PUBLISH", "oneself", "x")):
        client.send(encode(*words))
        reply = client.reply()
    assert reply == b":1" and b"message" in repr(client.reply()).encode()
    client.socket.close()


def test_publish_counts_the_subscribers_of_all_nodes(cluster, raw):
    subscribers = [cluster[index].raw() for index in (0, 1, 1, 1, 2, 2)]
    for subscriber in subscribers:
        subscriber.command("SUBSCRIBE", "counted")
    for subscriber in subscribers[1:3]:
        subscriber.command("SSUBSCRIBE", "counted")
    messages = [("PUBLISH", "counted", 1), ("PUBLISH", "unheard", 2), ("SPUBLISH", "counted", 3)]
    assert transaction(raw, *messages) == [6, 0, 2]
    script = ("EVAL", "redis.call('publish', 'other', 0) return 9", 1, key_at(cluster, 1))
    assert transaction(raw, script, *messages, ("DEL", key_at(cluster, 2)), messages[0]) == [9, 6, 0, 2, 0, 6]
    for subscriber in subscribers:
        subscriber.socket.close()
    wait_until(lambda: raw.command("PUBSUB", "NUMSUB", "counted")[1] == 0)
