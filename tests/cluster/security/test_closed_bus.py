"""A node without a secret keeps its bus closed. Each test has a network namespace, so wildcards open nothing
on the machine."""

import socket

import pytest

from bus_frames import REFUSED, WELCOME, bus_hello, bus_ping
from findings import of_status
from http_port import Metrics
from netns import Network
from secure_cluster import Keys, TlsCluster, security, write_secrets
from torc_cluster import Raw, parse_info, run_node, wait_until
from users import LockedCluster, error, http_get

ANYWHERE = ["--bind", "0.0.0.0", "--announce", "127.0.0.1", "--threads", 1]
LOOPBACK = ["--bind", "127.0.0.1"]  # replaces the address in ANYWHERE
PASSWORD = ["--requirepass", "pw"]
UNPROTECTED = ["--protected-mode", "no"]
NO_SECRET = ["--secret-mode", "none"]
WARNING = "passwords do not protect the bus port"


@pytest.fixture(autouse=True)
def namespace():
    with Network(1) as network, network.namespaces[0]:
        yield


def nodes(count, options, **more):
    return LockedCluster(count, [*ANYWHERE, *options], ["pw"] if "pw" in options else [], **more)


def greet(node):
    """The kind of the frame with which the bus answers a valid hello."""
    with Raw(node.bus_port) as peer:
        peer.send(bus_hello(node))
        return peer.socket.recv(1000)[4]


def is_reported(node):
    """status and the metric must agree."""
    login = "default:pw@" if node.cluster.credentials else ""
    found = "open-bus" in dict(of_status(f"redis://{login}127.0.0.1:{node.port}"))
    page = http_get(node, "/metrics", "default:pw" if login else None)
    assert Metrics(page.text).value("torc_bus_unprotected") == found
    return found


@pytest.mark.parametrize("options", [
    [], PASSWORD, PASSWORD + UNPROTECTED, LOOPBACK + PASSWORD, ["--bind", "127.0.0.1 0.0.0.0", *PASSWORD]],
    ids=["protected", "password", "password-unprotected", "loopback-password", "bus-on-loopback"])
def test_a_closed_node_serves_clients_and_refuses_all_bus_traffic(options):
    with nodes(1, options) as cluster:
        node = cluster[0]
        assert node.ask("SET", "key", "value") == b"OK"
        assert greet(node) == REFUSED
        with socket.socket(type=socket.SOCK_DGRAM) as peer:
            peer.sendto(b"gossip", ("127.0.0.1", node.bus_port))
        wait_until(lambda: security(node)["datagrams_refused"] == 1)
        assert (security(node)["datagrams_plain"], security(node)["bus_closed"]) == (0, 1)
        assert not is_reported(node)
        assert WARNING not in node.log()


def test_users_and_required_certificates_close_the_bus_on_loopback(tmp_path):
    (tmp_path / "users").write_text("user app on >pw ~* +get\n")
    with nodes(1, [*LOOPBACK, "--aclfile", tmp_path / "users"]) as cluster:
        assert greet(cluster[0]) == REFUSED
    keys = Keys(tmp_path)
    for mode, answer in ("required", REFUSED), ("optional", WELCOME):
        with TlsCluster(keys, 1, ["--tls-clients", mode]) as cluster:
            assert greet(cluster[0]) == answer


@pytest.mark.parametrize("options, reported", [
    (UNPROTECTED, False), (NO_SECRET, True), (NO_SECRET + PASSWORD, True),
    (LOOPBACK, False), (["--bind", "127.0.0.1 0.0.0.0"], False), (LOOPBACK + NO_SECRET + PASSWORD, True)],
    ids=["unprotected", "none", "none-password", "loopback", "bus-on-loopback", "loopback-none-password"])
def test_what_lets_a_cluster_form_without_a_secret(options, reported):
    with nodes(2, options) as cluster:
        assert [greet(node) for node in cluster.nodes] == [WELCOME, WELCOME]
        assert is_reported(cluster[0]) == reported
        cluster.settle()
        assert (WARNING in cluster[0].log()) == reported


@pytest.mark.parametrize("check", [[], ["--check-config"]], ids=["start", "check"])
def test_a_closed_node_cannot_join(tmp_path, check):
    keys = Keys(tmp_path)
    certificate, key = keys.pair("node")
    (tmp_path / "password").write_text("pw\n")
    (tmp_path / "users").write_text("user default on nopass ~* +@all\n")
    restrictions = [PASSWORD, ["--requirepass-file", tmp_path / "password"],
                    ["--aclfile", tmp_path / "users"], ["--config", tmp_path / "users"],
                    ["--tls-port", 7101, "--tls-cert", certificate, "--tls-key", key, "--tls-ca", keys.ca,
                     "--tls-clients", "required"]]
    restricted = [place + words for place in (UNPROTECTED, LOOPBACK) for words in restrictions]
    for options in [], PASSWORD, *restricted:
        status, output = run_node(*ANYWHERE, "--state-dir", tmp_path / "state", "--join", "127.0.0.1:7002",
                                  *options, *check)
        assert status == 2, output
        last = output.splitlines()[-1]
        assert "--secret-file" in last and "--secret-mode none" in last and "certificates" in last, output


def test_the_secret_and_its_mode_must_agree(tmp_path):
    secret = ["--secret-file", write_secrets(tmp_path / "secret", "5e" * 32)]
    check = [*ANYWHERE, "--state-dir", tmp_path / "state", "--join", "127.0.0.1:7002", "--check-config"]
    for options in secret, [*secret, "--secret-mode", "accept"], NO_SECRET, UNPROTECTED:
        assert run_node(*check, *options)[0] == 0
    status, output = run_node(*check, *secret, *NO_SECRET)
    assert status == 2 and "none cannot be used with --secret-file" in output
    with nodes(1, [*secret, "--secret-mode", "accept"]) as cluster:
        assert greet(cluster[0]) == WELCOME
        assert "started with --secret-file" in error(cluster[0].ask("CONFIG", "SET", "secret-mode", "none"))


@pytest.mark.parametrize("options, cure", [
    (PASSWORD, NO_SECRET), ([], UNPROTECTED), (LOOPBACK + PASSWORD, NO_SECRET)],
    ids=["none", "unprotected", "loopback"])
def test_a_closed_seed_tells_a_joiner_why_and_admits_it_once_it_is_opened(options, cure):
    with nodes(1, options, room=2) as cluster:
        seed = cluster[0]
        assert seed.ask("MSET", *(word for key in range(100) for word in (key, key))) == b"OK"
        joiner = cluster.add(*cure)
        joiner.wait_for_log("its bus is closed")
        problem = parse_info(joiner.ask("INFO", "torc"))["join_seed0_problem"]
        assert "--secret-mode none" in problem and problem.endswith("there")
        assert seed.ask("CONFIG", "SET", cure[0].lstrip("-"), cure[1]) == b"OK"
        cluster.wait_formed()
        assert joiner.ask("EXISTS", *range(100)) == 100
        if cure == NO_SECRET:
            seed.wait_for_log(WARNING)


@pytest.mark.failover
@pytest.mark.parametrize("options", [UNPROTECTED, LOOPBACK], ids=["network", "loopback"])
def test_a_password_closes_the_bus_of_a_node_that_is_alone(options):
    with nodes(1, options) as cluster:
        node = cluster[0]
        with Raw(node.bus_port) as earlier:
            earlier.send(bus_hello(node) + bus_ping())
            assert earlier.socket.recv(1000)[4] == WELCOME
            assert node.ask("CONFIG", "SET", "requirepass", "pw") == b"OK"
            earlier.rest()  # returns once the node has closed the connection
        cluster.credentials = ["pw"]
        assert greet(node) == REFUSED
        node.terminate()
        node.start()
        cluster.wait_formed()
        assert greet(node) == REFUSED


@pytest.mark.parametrize("options", [UNPROTECTED, LOOPBACK], ids=["network", "loopback"])
def test_a_password_leaves_the_bus_of_members_open_and_is_reported(options):
    with nodes(2, options) as cluster:
        assert cluster[0].ask("CONFIG", "SET", "requirepass", "pw") == b"OK"
        cluster.credentials = ["pw"]
        assert [greet(node) for node in cluster.nodes] == [WELCOME, WELCOME]
        assert all(map(is_reported, cluster.nodes))
        for node in cluster.nodes:
            node.wait_for_log(WARNING)


@pytest.mark.failover
@pytest.mark.parametrize("persist", ["off", "always"])
def test_a_cluster_of_one_node_restarts_closed_with_its_old_join_but_not_with_a_new_one(persist):
    with nodes(1, [*LOOPBACK, "--persist", persist]) as cluster:
        node = cluster[0]
        node.terminate()
        node.arguments += ["--bootstrap", "yes", "--join", f"127.0.0.1:{node.port}"]
        status, output = run_node("--port", node.port, "--state-dir", node.state_dir, *node.arguments,
                                  *PASSWORD)
        assert status == 2 and "--join needs a cluster secret" in output
        node.start()
        wait_until(lambda: node.ask("SET", "key", "value") == b"OK")
        node.terminate()
        node.arguments += PASSWORD
        cluster.credentials = ["pw"]
        node.start()
        wait_until(lambda: node.ask("SET", "other", "value") == b"OK")
        assert node.ask("EXISTS", "key") == (persist == "always")
        assert greet(node) == REFUSED


@pytest.mark.failover
def test_members_start_as_before():
    with nodes(2, [*PASSWORD, "--persist", "everysec", *NO_SECRET]) as cluster:
        assert cluster[0].ask("SET", "key", "value") == b"OK"
        assert cluster[0].ask("SAVE") == b"OK"
        for node in cluster.nodes:
            node.kill()
            at = node.arguments.index("--secret-mode")
            del node.arguments[at:at + 2]
        for node in cluster.nodes:
            node.start()
        cluster.wait_formed()
        wait_until(lambda: cluster[1].ask("GET", "key") == b"value")
        assert all(map(is_reported, cluster.nodes))
