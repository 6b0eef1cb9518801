"""status and the dashboard name the cause if a node runs, but cannot be reached."""

import socket
import urllib.request

import pytest

from findings import of_dashboard, of_status, wait_first
from netns import NetCluster, Network
from secure_cluster import security, write_secrets

pytestmark = pytest.mark.failover


@pytest.fixture(name="cluster")
def cluster_fixture():
    """Three machines, on which no node runs yet."""
    with Network(3) as network:
        cluster = NetCluster(network, ["--threads", 1])
        try:
            yield cluster
        finally:
            for node in cluster.running():
                node.kill()
            cluster.close()


def form(cluster, count, *arguments):
    for _ in range(count):
        cluster.add(*arguments)
    cluster.wait_formed(60)


def status(node):
    with node.namespace:
        return of_status(f"{node.host}:{node.port}")


def dashboard(node):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    url = f"http://{node.host}:{node.http_port}/dashboard/figures"
    with node.namespace, opener.open(url, timeout=30) as page:
        return of_dashboard(page.read())


def close_bus_port(cluster, place, protocol):
    cluster.network.spoil(place, {"closed": [protocol, cluster[0].bus_port + place]})


def test_a_udp_port_that_is_closed_is_named_until_it_opens(cluster):
    form(cluster, 3)
    close_bus_port(cluster, 2, socket.IPPROTO_UDP)
    for ask in (lambda: status(cluster[0]), lambda: dashboard(cluster[0]), lambda: dashboard(cluster[2])):
        text = wait_first(ask, "deaf")
        assert cluster[2].host in text and f"UDP port {cluster[2].bus_port}" in text
    assert "by itself" not in str(status(cluster[0]))
    cluster.network.heal()
    cluster.wait_formed(60)
    assert "deaf" not in dict(status(cluster[0]))


def test_a_node_that_cannot_join_for_its_udp_port_says_so(cluster):
    form(cluster, 1)
    close_bus_port(cluster, 1, socket.IPPROTO_UDP)
    node = cluster.add()
    assert "for UDP as well as TCP" in wait_first(lambda: status(node), "deaf")


def test_a_tcp_port_that_is_closed_is_named(cluster):
    form(cluster, 3)
    assert all(security(node)["bus_connections_admitted"] > 0 for node in cluster.nodes)
    cluster[2].terminate(60)
    close_bus_port(cluster, 2, socket.IPPROTO_TCP)
    cluster[2].start()
    assert f"TCP port {cluster[2].bus_port}" in wait_first(lambda: status(cluster[0]), "unconnected")
    assert "by itself" not in str(status(cluster[0]))


def test_a_new_node_whose_tcp_port_is_closed_is_named(cluster):
    form(cluster, 2)
    close_bus_port(cluster, 2, socket.IPPROTO_TCP)
    assert cluster.add().host in wait_first(lambda: status(cluster[0]), "unconnected")


def test_another_secret_is_not_taken_for_a_firewall(cluster, tmp_path):
    form(cluster, 2, "--secret-file", write_secrets(tmp_path / "shared", "a" * 64))
    form(cluster, 1, "--secret-file", write_secrets(tmp_path / "own", "a" * 64))
    write_secrets(tmp_path / "own", "b" * 64)
    assert "the cluster secrets differ" in wait_first(lambda: status(cluster[0]), "deaf")


@pytest.mark.parametrize("announced, at_founder", [
    (Network.address(0), "shared-address"), (Network.address(1), "wrong-address"),
    ("127.0.0.1", "wrong-address")])
def test_nodes_with_one_announce_are_named(cluster, announced, at_founder):
    founder = cluster.add("--announce", announced)
    cluster.base -= 1  # the same ports, as with a copied file
    joiner = cluster.add("--announce", announced)
    for ask in (status, dashboard):
        assert "--announce" in wait_first(lambda: ask(joiner), "shared-address")
        assert "Start all" not in str(ask(joiner))
    joiner.wait_for_log("announces the same address")
    with cluster.network.namespaces[2]:
        server = f"{founder.host}:{founder.port}"
        assert "--announce" in wait_first(lambda: of_status(server), at_founder)
        assert "Start all" not in str(of_status(server))
