"""Nodes behind published ports: everybody is told those, and uses them."""

import json
import urllib.request

import pytest
import redis
import ring_tool
from forwarder import Forwarder
from torc_cluster import Cluster, Node, encode, parse_nodes, wait_until


class PublishedNode(Node):
    """Listens where nobody looks for it; what it announces leads there."""

    def __init__(self, cluster, index, port, arguments):
        super().__init__(cluster, index, port, arguments)
        self.host = f"127.0.0.{11 + index}"
        self.outer, self.outer_direct, self.outer_bus = (
            cluster.forwarder.add(self.host, inner) for inner in (self.port, self.direct_port, self.bus_port))
        self.arguments = [*arguments, "--bind", self.host, "--announce", "127.0.0.1",
                          "--announce-port", self.outer, "--announce-direct-port", self.outer_direct,
                          "--announce-bus-port", self.outer_bus]


class PublishedCluster(Cluster):
    node_class = PublishedNode

    def __init__(self, forwarder):
        self.forwarder = forwarder
        super().__init__(3)


@pytest.fixture(scope="module")
def published():
    with Forwarder() as forwarder, PublishedCluster(forwarder) as cluster:
        yield cluster


def test_clients_are_sent_to_the_published_ports(published):
    direct = sorted(node.outer_direct for node in published.nodes)
    node = published[0]
    rows = node.ask("CLUSTER", "SLOTS")
    assert sorted({owner[1] for row in rows for owner in row[2:]}) == direct
    lines = parse_nodes(node.ask("CLUSTER", "NODES")).values()
    assert sorted(line["port"] for line in lines) == direct
    assert sorted(line["bus"] for line in lines) == sorted(each.outer_bus for each in published.nodes)
    shards = str(node.ask("CLUSTER", "SHARDS"))
    assert all(str(port) in shards for port in direct)
    moved = {str(node.ask("GET", f"key:{number}", direct=True)).rsplit(":", 1)[-1] for number in range(50)}
    assert moved - {"None"} == {str(port) for port in direct if port != node.outer_direct}


def test_a_cluster_aware_client_reaches_every_key(published):
    client = redis.RedisCluster("127.0.0.1", published[0].outer_direct)
    for number in range(50):
        assert client.set(f"key:{number}", number)
        assert client.get(f"key:{number}") == b"%d" % number
    client.close()


def test_view_and_torc_ring_name_them(published):
    with urllib.request.urlopen(f"http://{published[1].host}:{published[1].http_port}/view") as answer:
        nodes = json.load(answer)["nodes"]
    ports = sorted((node.outer, node.outer_direct, node.outer_bus) for node in published.nodes)
    assert sorted((node["client_port"], node["direct_port"], node["bus_port"]) for node in nodes) == ports
    code, out, err = ring_tool.run_at(f"127.0.0.1:{published[0].outer}", "status")
    assert (code, err) == (ring_tool.WELL, ""), out
    assert all(f"127.0.0.1:{node.outer}" in out for node in published.nodes)


def test_a_step_whose_reply_is_lost_counts_once(published):
    """The connection between two nodes breaks after the second step of a transaction was executed."""
    keys = [f"step:{number}" for number in range(100)]
    home, far = (next(key for key in keys if node.ask("GET", key, direct=True) is None)
                 for node in published.nodes[:2])
    cuts = []

    def cut_once(_, data):
        if b":1000777\r\n" in data and not cuts:
            cuts.append(data)
            raise ConnectionResetError

    published.forwarder.tap = cut_once
    client = redis.Redis(published[0].host, published[0].port)
    client.set(far, 1000000)
    script = ("redis.call('SET', KEYS[1], redis.call('GET', KEYS[2])) "
              "return redis.call('INCRBY', KEYS[2], 777)")
    assert client.eval(script, 2, home, far) == 1000777
    assert (client.get(far), len(cuts)) == (b"1000777", 1)


def test_a_large_value_is_sent_again_as_it_was_written(published):
    """The stream breaks within a value that it shares with the store, where the key is edited meanwhile."""
    keys = (f"resent:{number}" for number in range(100))
    key = next(key for key in keys if published[0].ask("GET", key, direct=True) is None)
    value = b"a" * 300_000 + b"cut here" * 25_000
    cuts = []

    def cut(_, data):
        if b"cut here" in data:
            cuts.append(data)
            raise ConnectionResetError

    published.forwarder.tap = cut
    with published[0].raw() as writer, published[0].raw() as editor:
        writer.send(encode("SET", key, value))
        wait_until(lambda: cuts)
        editor.send(encode("BITOP", "NOT", key, key))
        wait_until(lambda: b"cmdstat_bitop" in published[0].ask("INFO", "commandstats"))
        published.forwarder.tap = lambda *_: None
        assert [writer.reply(), editor.reply()] == [b"OK", len(value)]
    copies = []
    for node in published.nodes:
        with node.raw(direct=True) as raw:
            raw.command("READONLY")
            copies.append(raw.attempt("GET", key))
    assert copies.count(bytes(255 - byte for byte in value)) == 2


@pytest.mark.failover
def test_a_node_returns_behind_them(published):
    """It finds the others, and they it, by what was published."""
    published[2].kill()
    published[2].start()
    wait_until(lambda: published[2].ask("SET", "key", "value") == b"OK", 10)
    published.wait_formed()
