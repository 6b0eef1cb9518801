"""Clients that write a whole pipeline before they read any reply, as redis-py does."""

import socket
import threading

import pytest
import redis

from secure_cluster import Keys, TlsCluster
from torc_cluster import encode, parse_info, wait_until

MEGABYTE = 1 << 20
VALUE = b"x" * 100_000
TOO_LONG = "ERR the pipeline is too long"


def pairs_of(count):
    """Reads and writes of 100 kB each. The value tells which write it is."""
    return b"".join(encode("GET", number % 7) + encode("SET", number % 7, b"%d" % number + VALUE)
                    for number in range(count))


def expect_pairs(raw, count):
    for number in range(count):
        assert raw.reply() == (b"%d" % (number - 7) + VALUE if number >= 7 else None)
        assert raw.reply() == b"OK"


def reserved(node):
    return int(parse_info(node.ask("INFO", "memory"))["memory_reserved"])


def test_reads_and_writes_of_large_values(cluster):
    with cluster[0].raw(limit=60) as raw:
        raw.send(pairs_of(300))
        expect_pairs(raw, 300)
        assert raw.command("PING") == b"PONG"
        wait_until(lambda: reserved(cluster[0]) == 0)


def test_many_small_reads(cluster):
    key = "k" * 100
    client = cluster[0].client(socket_timeout=60)
    client.set(key, VALUE[:1000])
    pipeline = client.pipeline(transaction=False)
    for _ in range(100_000):
        pipeline.get(key)
    assert pipeline.execute() == [VALUE[:1000]] * 100_000


def test_a_client_that_has_closed_its_side_gets_all_replies(cluster):
    with cluster[0].raw(limit=60) as raw:
        raw.send(pairs_of(200))
        raw.socket.shutdown(1)
        expect_pairs(raw, 200)
        assert raw.rest() == b""


def test_the_writes_of_a_client_that_closes_at_once_are_made(cluster):
    """A new client's first forwarded requests go one by one, so a reply fails while the others wait."""
    key = next(key for key in map(str, range(100)) if cluster.primary(key) is cluster[1])
    with cluster[0].raw() as raw:
        raw.socket.sendall(100 * encode("INCR", key), socket.MSG_MORE)  # it leaves with the close
    wait_until(lambda: cluster[0].ask("GET", key) == b"100")


@pytest.mark.parametrize("last, reply", [(encode("QUIT"), "OK"), (b"*1\r\n?\r\n", "Protocol error")],
                         ids=["quit", "protocol error"])
def test_the_input_behind_the_last_command_is_dropped(cluster, last, reply):
    large = b"x" * 20 * MEGABYTE
    key = next(key for key in map(str, range(100)) if cluster.primary(key) is cluster[0])
    cluster[0].client().set(key, large)
    with cluster[0].raw(limit=60) as raw:
        raw.send(encode("GET", key) + last + pairs_of(200))
        assert raw.reply() == large
        assert reply in str(raw.reply())
    assert cluster[0].client().dbsize() == 1


def test_client_list_shows_the_input_and_it_goes_with_its_client(cluster):
    node = cluster[0]
    with node.raw(limit=60) as raw:
        client_id = raw.command("CLIENT", "ID")
        raw.send(pairs_of(300))
        (shown,) = node.client().client_list(client_id=[str(client_id)])
        assert int(shown["qbuf"]) > MEGABYTE
    wait_until(lambda: reserved(node) == 0)


def test_over_tls(tmp_path):
    with TlsCluster(Keys(tmp_path), 1) as cluster, cluster[0].raw(limit=60) as raw:
        raw.send(pairs_of(300))
        expect_pairs(raw, 300)
        assert raw.command("PING") == b"PONG"


def test_past_the_limit_an_error_follows_the_replies(new_cluster):
    memory = 96 * MEGABYTE
    node = new_cluster(1, ["--memory", memory, "--threads", 2])[0]
    step = encode("GET", "value") + encode("SET", "other", VALUE) + encode("INCR", "count")
    node.client().set("value", VALUE)
    with node.raw(limit=60) as raw:
        for _ in range(2000):  # twice the memory
            raw.send(step)
        assert node.resident_bytes() < 1.1 * memory
        replies = [raw.reply()]
        while not isinstance(replies[-1], redis.ResponseError):
            replies.append(raw.reply())
        assert str(replies.pop()).startswith(TOO_LONG)
        assert raw.rest() == b""
    assert replies == [reply for count in range(1, 2000) for reply in (VALUE, b"OK", count)][:len(replies)]
    assert int(node.ask("GET", "count")) == len(replies) // 3, "nothing is executed without its reply"
    assert "has sent more commands than can wait" in node.log()
    wait_until(lambda: reserved(node) == 0)


def test_a_client_that_reads_meanwhile_has_no_limit(new_cluster):
    node = new_cluster(1, ["--memory", "96mb", "--threads", 2])[0]
    with node.raw(limit=60) as raw:
        writer = threading.Thread(target=raw.send, args=(pairs_of(1000),))
        writer.start()
        wait_until(lambda: reserved(node) >= 24 * MEGABYTE, 60, "the input has reached its limit")
        expect_pairs(raw, 1000)
        writer.join()
