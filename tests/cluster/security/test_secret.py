"""The cluster secret: what strangers and eavesdroppers get, and changing it in a running cluster."""

import concurrent.futures
import contextlib
import hmac
import socket
import subprocess
import threading

import pytest
from bus_frames import REFUSED, WELCOME, bus_hello, bus_ping
from forwarder import Forwarder
from released import NEW
from secure_cluster import security, write_secrets
from torc_cluster import PATIENCE, Cluster, Node, Raw, wait_until
from upgrade_steps import wait_upgraded

OLD, NEXT = "the secret of last year", "the secret of this year"


def derive(secret, label):
    """As docs/internals/protocol.md says."""
    key = hmac.digest(b"torc cluster secret", secret.encode(), "sha256")
    return hmac.digest(key, label + b"\1", "sha256")


@contextlib.contextmanager
def bus_client(node, claimed, known):
    """OpenSSL's client at the bus port, which names one secret and has the key of another, or the same."""
    words = ["timeout", str(20 * PATIENCE), "openssl", "s_client", "-quiet",
             "-connect", f"127.0.0.1:{node.bus_port}", "-psk", derive(known, b"bus").hex(),
             "-psk_identity", b"torc cluster secret " + derive(claimed, b"id")[:8]]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as client:
        with contextlib.suppress(BrokenPipeError):
            client.stdin.write(bus_hello(node))
        yield client
        client.terminate()


def test_the_bus_needs_the_key_and_drops_a_secret_that_is_withdrawn(new_cluster, tmp_path):
    path = write_secrets(tmp_path / "secret", OLD)
    node = new_cluster(1, ["--secret-file", path, "--secret-mode", "accept"])[0]
    with Raw(node.bus_port) as earlier:
        earlier.send(bus_hello(node))
        assert earlier.socket.recv(100)[4] == WELCOME
        assert node.ask("CONFIG", "SET", "secret-mode", "require") == b"OK"
        earlier.send(bus_ping())
        assert earlier.rest() == b""
    with Raw(node.bus_port) as later:
        later.send(bus_hello(node))
        assert later.rest()[4] == REFUSED
    for claimed in OLD, NEXT:
        with bus_client(node, claimed, NEXT) as client:
            assert client.stdout.read(100) == b""
    with bus_client(node, OLD, OLD) as client:
        assert client.stdout.read(100)[4] == WELCOME
        write_secrets(path)
        wait_until(lambda: security(node)["failed_reloads"] == 1)
        client.stdin.write(bus_ping())
        assert b"PONG" in client.stdout.read(100)
        write_secrets(path, NEXT)
        node.wait_for_log("reloaded the cluster secret")
        client.stdin.write(bus_ping())
        assert client.stdout.read(100) == b""


@pytest.mark.failover
def test_nodes_without_the_secret_get_nothing_and_the_log_says_why_once(new_cluster, tmp_path):
    cluster = new_cluster(1, room=4)
    cluster[0].terminate()
    cluster[0].arguments += ["--secret-file", write_secrets(tmp_path / "right", OLD)]
    member = cluster[0].start()
    cluster.wait_formed()
    assert member.ask("SET", "key", "value") == b"OK"
    without = cluster.add("--proxy-timeout-ms", 200)
    wrong = cluster.add("--secret-file", write_secrets(tmp_path / "wrong", NEXT))
    without.wait_for_log("start this node with --secret-file")
    wrong.wait_for_log("does not accept this node's cluster secret")
    for stranger in without, wrong:
        assert isinstance(stranger.ask("GET", "key"), Exception)
    wait_until(lambda: security(member)["datagrams_refused"] > 3)
    assert security(without)["datagrams_plain"] == security(without)["datagrams_refused"] == 0
    assert cluster.info(member)["cluster_known_nodes"] == "1"
    assert member.log().count("does not use the cluster secret") == 1
    assert member.log().count("a cluster secret that this node does not have") == 1
    assert "without --secret-file" in str(without.ask("CONFIG", "SET", "secret-mode", "require"))
    without.kill()


@pytest.mark.failover
def test_a_busy_seed_gets_no_second_handshake(new_cluster, tmp_path):
    node = new_cluster(1, ["--secret-file", write_secrets(tmp_path / "secret", OLD)])[0]
    node.kill()
    node.forget()
    with socket.create_server(("127.0.0.1", 0)) as seed:
        seed.settimeout(20 * PATIENCE)
        node.arguments += ["--join", f"127.0.0.1:{seed.getsockname()[1]}"]
        node.start()
        with seed.accept()[0], pytest.raises(TimeoutError):
            seed.settimeout(3)  # a seed that is out of reach is given up after 2 s
            seed.accept()
    node.kill()


@contextlib.contextmanager
def writing(node):
    """Counts up keys of all nodes meanwhile. No write may fail, be lost, or count twice."""
    stop = threading.Event()

    def write():
        with node.raw() as raw:
            counts = [int(raw.command("GET", i) or 0) for i in range(8)]
            while not stop.wait(0.005):
                counts = [count + 1 for count in counts]
                assert [raw.command("INCR", i) for i in range(8)] == counts

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()


@pytest.mark.failover
def test_a_released_cluster_gets_a_secret_and_then_another_without_a_stop(new_cluster, tmp_path, old):
    cluster = new_cluster(3, program=old.node)
    paths = [write_secrets(tmp_path / f"secret-{node.index}", OLD) for node in cluster.nodes]
    for node, path in zip(cluster.nodes, paths):
        with writing(cluster[node.index - 1]):
            assert node.terminate() == 0
            node.program = NEW.node
            node.arguments += ["--secret-file", path, "--secret-mode", "accept"]
            node.start()
            cluster.wait_formed()
    wait_upgraded(cluster)
    logs = [len(node.log()) for node in cluster.nodes]
    with writing(cluster[0]):
        for node in cluster.nodes:
            assert node.ask("CONFIG", "SET", "secret-mode", "require") == b"OK"
        for lines in [NEXT, OLD], [NEXT]:
            for node, path in zip(cluster.nodes, paths):
                before = security(node)["secret_ids"]
                write_secrets(path, *lines)
                wait_until(lambda: security(node)["secret_ids"] != before)
    for node, start in zip(cluster.nodes, logs):
        assert all(node.ask("INCR", i) > 1 for i in range(8))
        assert "is down" not in node.log()[start:]


class TappedNode(Node):
    """What other nodes send to it passes through the cluster's forwarder."""

    def __init__(self, cluster, index, port, arguments):
        super().__init__(cluster, index, port, arguments)
        self.arguments += ["--announce-bus-port", cluster.forwarder.add(self.host, self.bus_port)]


def replay(node, datagrams, counter):
    before = security(node)[counter]
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        for datagram in datagrams:
            sender.sendto(datagram, (node.host, node.bus_port))
        wait_until(lambda: security(node)[counter] >= before + len(datagrams))
        with pytest.raises(BlockingIOError):  # a ping would have been answered
            sender.recv(2000, socket.MSG_DONTWAIT)


@pytest.mark.failover
def test_recorded_traffic_reveals_nothing_and_cannot_be_replayed(tmp_path):
    cluster = Cluster(2, ["--secret-file", write_secrets(tmp_path / "secret", OLD)])
    cluster.node_class = TappedNode
    recorded = []
    with Forwarder(tap=lambda *piece: recorded.append(piece)) as cluster.forwarder, cluster:
        for i in range(16):
            assert cluster[i % 2].ask("SET", i, "confidential" * 1000) == b"OK"
        everything = b"".join(data for _, data in recorded)
        assert len(everything) > 16 * 12000
        for text in b"confidential", b"127.0.0.1", bytes.fromhex(cluster[0].ask("CLUSTER", "MYID").decode()):
            assert text not in everything
        datagrams = [data for port, data in recorded if port == cluster[0].bus_port and data[:5] == b"TORS\1"]
        assert datagrams
        replay(cluster[0], datagrams[:-30:-1], "datagrams_replayed")
        replay(cluster[1], datagrams[:30], "datagrams_refused")
        for node in cluster.nodes:
            node.kill()
        cluster[0].start().wait_answers()
        replay(cluster[0], datagrams[:30], "datagrams_refused")
        cluster[1].start()
        cluster.wait_formed()
