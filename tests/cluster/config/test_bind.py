"""The addresses of --bind. Each test has a network namespace, so wildcards open nothing on the machine."""

import os
import socket

import pytest

from netns import Namespace, ip
from secure_cluster import Keys, TlsCluster
from torc_cluster import (MEMCACHED_PORT, PATIENCE, REPLICA_PORT, SENTINEL_PORT, Cluster, Raw, free_port_base,
                          run_node, wait_until)
from users import code, http_get

OUTSIDE, OUTSIDE_6, ABSENT = "10.77.0.1", "fd77::1", "10.77.0.2"
HOSTS = ["127.0.0.1", "127.0.0.2", "::1", OUTSIDE, OUTSIDE_6]
ALL_PORTS = ["--sentinel-port", SENTINEL_PORT, "--replica-port", REPLICA_PORT,
             "--memcached-port", MEMCACHED_PORT]


@pytest.fixture(autouse=True)
def namespace():
    made = Namespace(f"torc-test-{os.getpid()}-bind")
    try:
        for address in (OUTSIDE, OUTSIDE_6):
            ip("-n", made.name, "address", "add", address, "dev", "lo")
        with made:
            yield made
    finally:
        made.close()


def from_file(tmp_path, text):
    (tmp_path / "redis.conf").write_text(text + "\n")
    return ["--config", tmp_path / "redis.conf", "--threads", 2]


def open_at(port):
    def accepts(host):
        try:
            socket.create_connection((host, port), 10 * PATIENCE).close()
        except ConnectionRefusedError:
            return False
        return True

    return [host for host in HOSTS if accepts(host)]


def ask_at(host, port, *words):
    with Raw(port, host=host) as raw:
        return raw.attempt(*words)


@pytest.mark.parametrize("words, for_clients, for_nodes", [
    ("127.0.0.1 -::1", ["127.0.0.1", "::1"], ["127.0.0.1"]),
    (f"-{ABSENT} 127.0.0.1 127.0.0.2 localhost", ["127.0.0.1", "127.0.0.2"], ["127.0.0.1"]),
    ("localhost", ["127.0.0.1"], ["127.0.0.1"]),
    ("* -::*", HOSTS, ["127.0.0.1", "127.0.0.2", OUTSIDE]),
    ("127.0.0.1 ::1 ::*", ["127.0.0.1", "::1", OUTSIDE_6], ["127.0.0.1"]),
    ("::", HOSTS, HOSTS),
    (":: ::1", HOSTS, HOSTS),
    ("::* 0.0.0.0", HOSTS, HOSTS)])
def test_clients_are_served_at_each_address(tmp_path, words, for_clients, for_nodes):
    with Cluster(1, [*from_file(tmp_path, f"bind {words}\nprotected-mode no"), *ALL_PORTS]) as cluster:
        node = cluster[0]
        resp_ports = (node.port, node.direct_port, node.sentinel_port, node.replica_port)
        wait_until(lambda: ask_at(node.host, node.sentinel_port, "PING"))  # it waits for the first lease
        for port in (*resp_ports, node.memcached_port, node.http_port):
            assert open_at(port) == for_clients
        for host in for_clients:
            assert [ask_at(host, port, "PING") for port in resp_ports] == [b"PONG"] * 4
            assert http_get(node, "/view", host=host).status == 200
            with Raw(node.memcached_port, host=host) as raw:
                raw.send(b"get absent\r\nquit\r\n")
                assert raw.rest() == b"END\r\n"
        assert open_at(node.bus_port) == for_nodes
        assert node.ask("CLUSTER", "SLOTS")[0][2][0] == b"127.0.0.1"
        assert node.ask("CONFIG", "GET", "bind")[1] == words.encode()


def test_tls_is_served_at_each_address(tmp_path):
    with TlsCluster(Keys(tmp_path), 1, ["--bind", "127.0.0.1 ::1", "--threads", 2]) as cluster:
        node = cluster[0]
        for port, request, reply in [(node.tls_port, b"QUIT\r\n", b"+OK"),
                                     (node.tls_direct_port, b"QUIT\r\n", b"+OK"),
                                     (node.http_port, b"GET /view HTTP/1.0\r\n\r\n", b"HTTP/1.1 200")]:
            with Raw(port, host="::1") as raw:
                raw.socket = cluster.context.wrap_socket(raw.socket, server_hostname="127.0.0.1")
                raw.send(request)
                assert raw.socket.recv(len(reply)) == reply


def test_a_second_address_is_protected(tmp_path):
    with Cluster(1, from_file(tmp_path, f"bind 127.0.0.1 {OUTSIDE}")) as cluster:
        node = cluster[0]
        assert code(ask_at(OUTSIDE, node.port, "PING")) == "DENIED"
        assert [http_get(node, path, host=OUTSIDE).status for path in ("/healthz", "/view")] == [200, 403]
        node.wait_for_log("running in protected mode")
        assert f"put {OUTSIDE} first in --bind" in node.log()
        with Raw(node.http_port) as raw, pytest.raises(OSError, match="HANDSHAKE_FAILURE"):
            Keys(tmp_path).context().wrap_socket(raw.socket, server_hostname="127.0.0.1")


def test_nodes_meet_at_the_announced_address(tmp_path):
    options = from_file(tmp_path, "bind 127.0.0.1 127.0.0.2\ncluster-announce-ip 127.0.0.2")
    with Cluster(2, options) as cluster:
        assert [open_at(node.bus_port) for node in cluster.nodes] == [["127.0.0.2"]] * 2
        assert {row[2][0] for row in cluster[0].ask("CLUSTER", "SLOTS")} == {b"127.0.0.2"}


def test_the_bus_stays_at_a_wildcard_that_includes_the_announced_address(tmp_path):
    with Cluster(1, from_file(tmp_path, "bind :: 127.0.0.2\ncluster-announce-ip 127.0.0.2")) as cluster:
        assert open_at(cluster[0].bus_port) == HOSTS


def test_a_file_needs_only_its_first_address(tmp_path):
    cluster = Cluster(1, from_file(tmp_path, f"bind 127.0.0.1 {ABSENT} fe80::1%none 127.0.0.2 ::1"))
    with socket.create_server(("127.0.0.2", cluster.base + 2000)), cluster:
        assert open_at(cluster[0].port) == ["127.0.0.1", "::1"]
        cluster.settle()
        warnings = [line for line in cluster[0].log().splitlines() if "going on without it" in line]
        assert len(warnings) == 3 and all("warning" in line.lower() for line in warnings)


@pytest.mark.parametrize("words, cause", [
    (f"127.0.0.1 {ABSENT}", f"{ABSENT} (--bind): this machine has no such address"),
    (f"-{ABSENT}", "cannot listen on any address"),
    ("127.0.0.1 10.1", "10.1 (--bind): it is neither an address nor a name"),
    (" ".join(f"127.0.0.{number}" for number in range(3, 20)), "at most 16 addresses"),
    ("127.0.0.1 -127.0.0.2", "cannot listen on 127.0.0.2 port")], ids=range(5))
def test_an_address_that_cannot_be_used_is_named(tmp_path, words, cause):
    port = free_port_base(1)
    with socket.create_server(("127.0.0.2", port)):
        status, output = run_node("--bind", words, "--port", port, "--state-dir", tmp_path)
    assert status == 1 and cause in output, output
