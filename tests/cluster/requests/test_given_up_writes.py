"""A write that still waits is withdrawn if its client has waited for it, and then hangs up."""

import contextlib
import socket
import time

import pytest

from memcached_wire import Memcached, storing
from node_figures import counter
from placement import keys_of
from recovery import fast_arguments
from secure_cluster import Keys, TlsCluster
from torc_cluster import MEMCACHED_PORT, PATIENCE, Cluster, encode, wait_until

# A client's timeout. It is no wait for a condition: the rule is about how long the client stays.
TIMEOUT_S = 0.7 * PATIENCE


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Cluster(1, ["--threads", 2, "--memcached-port", MEMCACHED_PORT], room=2) as cluster:
        cluster.unix_socket = tmp_path_factory.mktemp("unix") / "socket"
        cluster.add("--unixsocket", cluster.unix_socket)
        cluster.wait_formed()
        yield cluster


def commands(text, *keys):
    return b"".join(encode(*line.split()) for line in text.format(*keys).split(";"))


def is_idle(cluster):
    """No request waits, and no client is held."""
    return all("wait=" not in repr(node.ask("DEBUG", "REQUESTS")) and counter(node, "blocked_clients") == 0
               for node in cluster.nodes)


@contextlib.contextmanager
def paused(cluster, owner, keys):
    """Sets the keys to `old`. Afterwards all that has waited is executed or dropped."""
    for key in keys:
        assert owner.ask("SET", key, "old") == b"OK"
    assert owner.ask("CLIENT", "PAUSE", 60000, "WRITE") == b"OK"
    try:
        yield
    finally:
        assert owner.ask("CLIENT", "UNPAUSE") == b"OK"
    cluster.settle()
    wait_until(lambda: is_idle(cluster))


def send_and_time_out(client, data):
    with client:
        client.send(data)
        time.sleep(TIMEOUT_S)


def wait_given_up(node, before):
    """A write that waits at another node is only safe once the client's node has cancelled it."""
    wait_until(lambda: counter(node, "total_clients_given_up") == before + 1)
    wait_until(lambda: "wait=" not in repr(node.ask("DEBUG", "REQUESTS")))


def values(node, keys):
    return [node.ask("GET", key) for key in keys]


WRITES = ["SET {0} new", "SET {0} new;DEL {1}", "DEL {1};SET {0} new", "SET {0} new;QUIT",
          "MULTI;DEL {1};SET {0} new;EXEC", "MSET {0} new {1} new", "RENAME {0} {1}",
          "EVAL redis.call('del',KEYS[1]) 1 {0}"]


@pytest.mark.parametrize("writes", WRITES)
def test_the_look_comes_just_before_the_write_goes_on(nodes, writes):
    owner = nodes[0]
    keys = keys_of(nodes, owner, owner)
    with paused(nodes, owner, keys):
        send_and_time_out(owner.raw(), commands(writes, *keys))
    assert values(owner, keys) == [b"old", b"old"]


@pytest.mark.parametrize("writes", WRITES)
def test_a_write_that_waits_at_another_node_is_withdrawn(nodes, writes):
    owner, home = nodes.nodes
    keys = keys_of(nodes, owner, owner)
    before = counter(home, "total_clients_given_up")
    with paused(nodes, owner, keys):
        send_and_time_out(home.raw(), commands(writes, *keys))
        wait_given_up(home, before)
    assert values(owner, keys) == [b"old", b"old"]


def test_a_shared_connection_gives_up_although_it_has_just_sent(nodes):
    owner = nodes[0]
    keys = keys_of(nodes, owner, owner)
    with paused(nodes, owner, keys), owner.raw() as client:
        client.send(encode("SET", keys[0], "new"))
        time.sleep(TIMEOUT_S)
        client.send(encode("SET", keys[1], "new"))
        client.socket.close()
    assert values(owner, keys) == [b"old", b"old"]


def test_inline_commands_and_a_unix_socket(nodes):
    owner = nodes[1]
    keys = keys_of(nodes, owner)
    with paused(nodes, owner, keys), socket.socket(socket.AF_UNIX) as client:
        client.connect(str(nodes.unix_socket))
        client.sendall(b'MULTI\r\nSET %s "n e w"\r\nEXEC\r\nPING\r\n' % keys[0].encode())
        time.sleep(TIMEOUT_S)
        client.close()
    assert values(owner, keys) == [b"old"]


def test_over_tls(tmp_path):
    with TlsCluster(Keys(tmp_path), 1) as cluster:
        with paused(cluster, cluster[0], ["k"]):
            send_and_time_out(cluster[0].raw(), encode("SET", "k", "new"))
        assert values(cluster[0], ["k"]) == [b"old"]


@pytest.mark.parametrize("request_of, value", [
    (lambda key: storing(key, b"new"), b"old"),
    (lambda key: storing(key, b"new", tail=" noreply"), b"new"),
    (lambda key: b"delete %s\r\n" % key.encode(), None)], ids=["set", "noreply", "delete"])
def test_at_the_memcached_port(nodes, request_of, value):
    owner = nodes[0]
    keys = keys_of(nodes, owner)
    with paused(nodes, owner, keys):
        send_and_time_out(Memcached(owner.memcached_port), request_of(keys[0]))
    assert values(owner, keys) == [value]


@pytest.mark.parametrize("home", [0, 1])
@pytest.mark.parametrize("writes, result", [
    ("DEL {0};GET {1};UNLINK {1}", None), ("DEL {0} {1}", None), ("MULTI;DEL {0};DEL {1};EXEC", None),
    ("CLIENT REPLY OFF;SET {0} new;SET {1} new", b"new")])
def test_deletions_and_writes_without_replies_are_made(nodes, home, writes, result):
    owner = nodes[0]
    keys = keys_of(nodes, owner, owner)
    with paused(nodes, owner, keys):
        send_and_time_out(nodes[home].raw(), commands(writes, *keys))
    wait_until(lambda: values(owner, keys) == [result, result])


def test_a_pipeline_is_made_if_its_client_closes_at_once(nodes):
    """The pipeline is so long that the client's close waits behind it, in the client's kernel."""
    owner = nodes[0]
    key, = keys_of(nodes, owner)
    data = encode("SET", key, 0) + encode("INCR", key) * 20000
    with owner.raw() as client:
        with paused(nodes, owner, [key]):
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2 * len(data))
            client.send(data[:200_000])
            client.socket.shutdown(socket.SHUT_WR)
            time.sleep(TIMEOUT_S)
        replies = client.rest().split()
    assert len(replies) == data[:200_000].count(key.encode() + b"\r\n")
    assert owner.ask("GET", key) == replies[-1].removeprefix(b":")


def test_a_write_stays_while_its_connection_is_open(nodes):
    owner = nodes[0]
    keys = keys_of(nodes, owner)
    with owner.raw() as client:
        with paused(nodes, owner, keys):
            client.send(encode("SET", keys[0], "new"))
            time.sleep(TIMEOUT_S)
        assert client.reply() == b"OK"
    assert values(owner, keys) == [b"new"]


@pytest.mark.failover
@pytest.mark.promise(2)
@pytest.mark.parametrize("write", ["SET {0} old", "MSET {1} old {0} old",
                                   "EVAL redis.call('set',KEYS[2],'old') 2 {1} {0}"])
def test_a_write_for_a_frozen_node_overwrites_no_later_one(new_cluster, write):
    cluster = new_cluster(3, fast_arguments(lease_ms=2000))
    frozen, first, second = cluster.nodes
    keys = keys_of(cluster, *[frozen] * 30)
    others = keys_of(cluster, *[first, second] * 15)
    clients = [(first, second)[number % 2].raw() for number in range(len(keys))]
    frozen.pause()
    for client, key, other in zip(clients, keys, others):
        client.send(commands(write, key, other))
    time.sleep(TIMEOUT_S)
    for client in clients:
        client.socket.close()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context((second, first)[number % 2].raw(limit=30))
                   for number in range(len(keys))]
        for client, key in zip(clients, keys):
            client.send(encode("SET", key, "new"))
        assert [client.reply() for client in clients] == [b"OK"] * len(keys)
    frozen.resume()
    cluster.wait_formed()
    cluster.settle()
    assert values(first, keys) == [b"new"] * len(keys)
