"""What a node does for a connection after HELLO NOWAIT, and after HELLO LASTLINE."""

import contextlib

import pytest

from libtorc import frozen
from placement import keys_of, led_by
from torc_cluster import encode, parse_info, slot_of, wait_until

REFUSED = "WOULDWAIT the read cannot be answered at once"
LAST_LINE = b"-CLOSED 42 no further command was executed\r\n"


@contextlib.contextmanager
def asking(node, *terms, direct=False):
    with node.raw(direct) as raw:
        raw.command("HELLO", 2, *terms)
        yield raw


def figures(node, *names):
    info = parse_info(node.ask("INFO", "everything"))
    return [info.get(name) for name in names]


@pytest.mark.parametrize("direct", [False, True], ids=["client port", "direct port"])
def test_only_the_read_of_an_unacknowledged_key_is_refused(new_cluster, direct):
    cluster = new_cluster(2)
    node = cluster[0]
    written, untouched = keys_of(cluster, node, node)
    assert [node.ask("SET", key, "old") for key in (written, untouched)] == [b"OK", b"OK"]
    counted = ("total_error_replies", "keyspace_hits", "wouldwait_replies")
    with asking(node, "NOWAIT", direct=direct) as quick, node.raw() as writer:
        with frozen(cluster[1]):
            writer.send(encode("SET", written, "new"))
            wait_until(lambda: quick.attempt("GET", written) != b"old")
            before = [*map(int, figures(node, *counted))]
            quick.send(encode("GET", written) + encode("GET", untouched) + encode("STRLEN", written))
            assert [str(quick.reply()), quick.reply(), str(quick.reply())] == [REFUSED, b"old", REFUSED]
            after = [*map(int, figures(node, *counted))]
            assert [now - then for now, then in zip(after, before)] == [0, 1, 2]
        assert writer.reply() == b"OK"
        assert quick.command("GET", written) == b"new"


def test_a_read_that_needs_another_node_or_slot_is_refused(cluster):
    here, also_here, elsewhere = keys_of(cluster, cluster[0], cluster[0], cluster[1])
    with asking(cluster[0], "NOWAIT") as quick:
        assert quick.command("MGET", here, "{%s}2" % here) == [None, None]
        for words in (("GET", elsewhere), ("MGET", here, also_here), ("SINTER", here, also_here)):
            assert str(quick.attempt(*words)) == REFUSED
        assert quick.command("SET", elsewhere, "value") == b"OK"  # it is no read
        assert quick.command("RESET") == b"RESET"
        assert quick.command("GET", elsewhere) == b"value"
    with asking(cluster[0], "NOWAIT", direct=True) as quick:
        assert str(quick.attempt("GET", elsewhere)).startswith(f"MOVED {slot_of(elsewhere)} ")


def test_a_read_that_needs_a_helper_is_refused_and_not_counted(new_cluster):
    node = new_cluster(1)[0]
    for first in range(0, 400_000, 50_000):
        assert node.ask("SADD", "large", *range(first, first + 50_000)) == 50_000
    with asking(node, "NOWAIT") as quick:
        assert str(quick.attempt("SMEMBERS", "large")) == REFUSED
        assert quick.command("SCARD", "large") == 400_000
    assert figures(node, "cmdstat_smembers") == [None]


def test_reads_are_answered_while_writes_are_paused(new_cluster):
    node = new_cluster(1)[0]
    with asking(node, "NOWAIT") as quick, node.raw() as writer:
        assert node.ask("CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
        writer.send(encode("SET", "k", "new"))
        wait_until(lambda: figures(node, "blocked_clients") == ["1"])
        assert quick.command("GET", "k") is None
        assert node.ask("CLIENT", "UNPAUSE") == b"OK"
        assert writer.reply() == b"OK"


def test_the_event_of_a_key_that_a_refused_read_has_expired_waits_for_the_replica(new_cluster):
    cluster = new_cluster(2, ["--notify-keyspace-events", "Ex"])
    node, key = cluster[0], led_by(cluster, cluster[0])
    assert node.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0) == b"OK"
    with asking(node, "NOWAIT") as quick, node.raw() as subscriber:
        subscriber.command("SUBSCRIBE", "__keyevent@0__:expired")
        assert node.ask("SET", key, "value", "PX", 1000) == b"OK"
        with frozen(cluster[1]):
            wait_until(lambda: str(quick.attempt("GET", key)) == REFUSED)
            assert figures(node, "expired_keys") == ["1"]
            assert subscriber.command("PING") == [b"pong", b""]
        assert subscriber.reply() == [b"message", b"__keyevent@0__:expired", key.encode()]
        assert quick.command("GET", key) is None


def test_a_refused_read_costs_no_token_of_a_rate_limit(new_cluster):
    node = new_cluster(1)[0]
    assert node.ask("TORC.LIMIT", "SET", "PREFIX", "hot:", 1, "BURST", 3) == b"OK"
    with asking(node, "NOWAIT") as quick:
        assert {str(quick.attempt("MGET", "hot:1", "hot:2")) for _ in range(50)} == {REFUSED}
        assert quick.command("GET", "hot:1") is None
        assert any(str(quick.attempt("GET", "hot:1")).startswith("LIMITED") for _ in range(50))


def test_the_terms_need_no_permission(new_cluster):
    node = new_cluster(1)[0]
    assert node.ask("ACL", "SETUSER", "nobody", "on", ">secret", "-@all") == b"OK"
    with node.raw() as raw:
        raw.command("AUTH", "nobody", "secret")
        raw.command("HELLO", 2, "NOWAIT", "LASTLINE", 42)
        raw.send(encode("QUIT"))
        assert raw.rest() == b"+OK\r\n" + LAST_LINE
    assert node.ask("ACL", "LOG") == []


@pytest.mark.parametrize("token", [[], [0], [-1], ["x"], [2**63]], ids=str)
def test_a_last_line_needs_a_positive_token(cluster, token):
    assert "Syntax error in HELLO option 'LASTLINE'" in str(cluster[0].ask("HELLO", 2, "LASTLINE", *token))


def test_the_last_line_follows_all_replies_and_nothing_is_executed_after_it(cluster):
    key = led_by(cluster, cluster[1])
    with asking(cluster[0], "LASTLINE", 42) as raw:
        raw.send(encode("INCR", key) + encode("QUIT") + encode("INCR", key))
        assert raw.rest() == b":1\r\n+OK\r\n" + LAST_LINE
    assert cluster[0].ask("GET", key) == b"1"


@pytest.mark.failover
def test_a_stop_ends_with_the_last_line_for_those_who_have_asked(new_cluster):
    cluster = new_cluster(3)
    node, key = cluster[0], led_by(cluster, cluster[1])
    with asking(node, "LASTLINE", 42) as idle, asking(node, "LASTLINE", 42) as blocked, asking(node) as plain:
        blocked.send(encode("BLPOP", key, 0))
        wait_until(lambda: figures(node, "blocked_clients") == ["1"])
        assert node.terminate(60) == 0
        assert [idle.rest(), blocked.rest(), plain.rest()] == [LAST_LINE, LAST_LINE, b""]


@pytest.mark.failover
def test_a_blocked_write_that_the_node_was_retrying_gets_no_last_line(new_cluster):
    """The primary that has died may have taken a value for it."""
    cluster = new_cluster(2, ["--proxy-timeout-ms", 60_000])
    node, key = cluster[0], led_by(cluster, cluster[1])
    with asking(node, "LASTLINE", 42) as blocked:
        blocked.send(encode("BLPOP", key, 0))
        wait_until(lambda: figures(node, "blocked_clients") == ["1"])
        cluster.settle()
        cluster[1].kill()
        node.terminate(60)
        assert blocked.rest() == b""
