"""TORC.LIMIT. The arithmetic of the buckets is tested with a virtual clock in tests/unit/access."""

import re

import pytest

from torc_cluster import encode, pairs, wait_until
from users import EVERYTHING, add_user, code, error, forget_users, login


@pytest.fixture(autouse=True)
def app_user(cluster):
    add_user(cluster[0], "app", *EVERYTHING)
    yield
    forget_users(cluster)


def pipeline(client, *requests):
    client.send(b"".join(encode(*words) for words in requests))
    return [client.reply() for _ in requests]


def test_a_users_limit_holds_at_every_node_and_names_the_time_to_wait(cluster):
    clients = [login(node, "app") for node in cluster.nodes]
    assert cluster[0].ask("TORC.LIMIT", "SET", "USER", "app", 1, "BURST", 5) == b"OK"
    for node, client in zip(cluster.nodes, clients):
        replies = pipeline(client, *[["INCR", node.index]] * 30)
        refusals = [str(reply) for reply in replies if not isinstance(reply, int)]
        assert replies[:5] == [1, 2, 3, 4, 5]
        wait = re.fullmatch(r"LIMITED retry in (\d+) ms: the user 'app' is limited to 1 commands a second",
                            refusals[0])
        assert 0 < int(wait[1]) <= 1000
        assert int(node.ask("GET", node.index)) == 30 - len(refusals)
        assert list(map(pairs, node.ask("TORC.LIMIT", "LIST"))) == [
            {b"user": b"app", b"rate": 1, b"burst": 5, b"refused": len(refusals)}]
    wait_until(lambda: clients[0].command("PING") == b"PONG")
    assert [clients[0].command("TORC.LIMIT", "DEL", "USER", "app") for _ in range(2)] == [1, 0]
    assert pipeline(clients[2], *[["PING"]] * 30) == [b"PONG"] * 30


def test_a_prefix_limit_counts_any_key_and_aborts_a_transaction(cluster):
    with cluster[1].raw() as client:
        assert cluster[0].ask("TORC.LIMIT", "SET", "PREFIX", "hot:", 1) == b"OK"
        replies = pipeline(client, ["MULTI"], *[["MSET", "cold", 1, "hot:1", 1]] * 30, ["EXEC"])
        assert any("the prefix 'hot:'" in str(reply) for reply in replies)
        assert code(replies[-1]) == "EXECABORT"
        assert pipeline(client, *[["SET", "hot", "hot:1"]] * 30) == [b"OK"] * 30
        assert client.command("GET", "cold") is None


def test_bad_limits_are_refused_and_a_limit_ends_with_its_user(cluster):
    for words, reason in ((["USER", "nobody", 1], "not found"), (["KEY", "a", 1], "USER or for a PREFIX"),
                          (["USER", "app", 0], "from 1 to"), (["USER", "app", 2**32 + 1], "from 1 to"),
                          (["USER", "app", 1, "BURST", -1], "from 1 to"),
                          (["USER", "app", 1, "BURST"], "syntax"),
                          (["PREFIX", "x" * 1025, 1], "at most 1024")):
        assert reason in error(cluster[0].ask("TORC.LIMIT", "SET", *words))
    assert cluster[0].ask("TORC.LIMIT", "SET", "USER", "app", 10) == b"OK"
    assert cluster[1].ask("ACL", "DELUSER", "app") == 1
    assert cluster[2].ask("TORC.LIMIT", "LIST") == []
