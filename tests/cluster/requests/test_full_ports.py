"""Clients have filled --clients-max. Other nodes and torc-ring still get in, and nobody else does."""

import contextlib
import os
import ssl

import pytest

import ring_tool
from secure_cluster import Keys, TlsCluster, connect
from torc_cluster import Cluster, Node, Raw, encode, parse_info, wait_until
from users import add_user, code

LIMIT = 4
RESERVED_PLACES = 32
CANDIDATES_MAX = 16  # of a worker
HELLO = ("HELLO", 2, "SETNAME", "torc-ring")
REFUSAL = b"-ERR max number of clients reached\r\n"
FULL = f"refuses new clients: it has reached --clients-max {LIMIT}"


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return Keys(tmp_path_factory.mktemp("keys"))


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


def fill(node, stack):
    """Leaks connections, and makes their number the limit. Returns one of them."""
    for _ in range(LIMIT):
        raw = stack.enter_context(node.raw())
        assert raw.command("PING") == b"PONG"
    assert raw.command("CONFIG", "SET", "clients-max", LIMIT) == b"OK"
    return raw


def figure(raw, name):
    return int(parse_info(raw.command("INFO", "clients", "stats"))[name])


def wait_for_members(raw, count):
    def is_formed():
        info = parse_info(raw.command("CLUSTER", "INFO"))
        return (info["cluster_known_nodes"], info["cluster_nodes_syncing"],
                info["cluster_ring_changing"]) == (str(count), "0", "0")

    wait_until(is_formed, 20)


def count_open_files(node):
    return len(os.listdir(f"/proc/{node.process.pid}/fd"))


class PasswordNode(Node):
    def raw(self, direct=False, limit=10.0):
        raw = super().raw(direct, limit)
        raw.command("AUTH", "pw")
        return raw


class PasswordCluster(Cluster):
    node_class = PasswordNode


def set_up(name, keys):
    """A cluster of two nodes, and the options with which torc-ring reaches it."""
    password_file = keys.folder / "password"
    password_file.write_text("pw\n")
    secret, login = ["--secret-file", keys.secret], ["--password-file", password_file]
    tls = ["--tls", "--tls-ca", keys.ca]
    return {
        "plain": lambda: (Cluster(2), []),
        "16 workers": lambda: (Cluster(2, ["--threads", 16]), []),
        "secret": lambda: (Cluster(2, secret), []),
        "password": lambda: (PasswordCluster(2, ["--requirepass", "pw"]), login),
        "TLS": lambda: (TlsCluster(keys, 2), tls),
        "all": lambda: (TlsCluster(keys, 2, secret, password="pw"), [*tls, *login]),
    }[name]()


@pytest.mark.parametrize("name", ["plain", "16 workers", "secret", "password", "TLS", "all"])
def test_a_node_joins_and_status_names_the_limit(name, keys, stack):
    cluster, options = set_up(name, keys)
    stack.enter_context(cluster)
    leaked = [fill(node, stack) for node in cluster.nodes]
    cluster.add()
    wait_for_members(leaked[0], 3)
    for port in (cluster[0].port, cluster[0].direct_port):
        exit_code, out, err = ring_tool.run_at(f"127.0.0.1:{port}", "status", *options)
        assert exit_code in (ring_tool.WELL, ring_tool.PROBLEM) and "cannot be asked" not in out, (out, err)
        assert " ".join(out.split()).count(FULL) == 2, out
    for node in cluster.nodes[:2]:
        node.wait_for_log(FULL)


def test_torc_ring_moves_keys_at_a_full_node(new_cluster, stack, tmp_path):
    cluster = new_cluster(1)
    raw = fill(cluster[0], stack)
    assert raw.command("SET", "job:1", "one") == b"OK"
    for words, value in [(("export", tmp_path / "dump.rdb"), b"one"), (("delete", "job:*", "--yes"), None),
                         (("import", tmp_path / "dump.rdb", "--yes"), b"one")]:
        exit_code, out, err = ring_tool.run(cluster, *words)
        assert exit_code == ring_tool.WELL, (out, err)
        assert raw.command("GET", "job:1") == value


def test_other_clients_get_only_the_error(new_cluster, stack):
    node, = new_cluster(1).nodes
    raw = fill(node, stack)
    accepted = figure(raw, "total_connections_received")
    write = encode("SET", "key", "value")
    inputs = [write, b"PING\r\n", encode("TORC.VIEW"), encode("HELLO", 2, "SETNAME", "torc-rings") + write,
              write + encode(*HELLO), encode(*HELLO)[:-1], b"\x16\x03\x01", b""]
    clients = [(stack.enter_context(node.raw(direct)), sent) for direct in (False, True) for sent in inputs]
    for client, sent in clients:
        with contextlib.suppress(ConnectionError):  # it may have been refused already
            client.send(sent)
    for client, sent in clients:
        assert client.rest() == REFUSAL, sent
    assert raw.command("GET", "key") is None
    assert figure(raw, "rejected_connections") == len(clients)
    assert figure(raw, "total_connections_received") == accepted
    node.wait_for_log(FULL)
    assert node.log().count(FULL) == 1


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"])
def test_tls_clients_are_told_apart_too(keys, stack, version):
    node, = stack.enter_context(TlsCluster(keys, 1)).nodes
    fill(node, stack)
    context = keys.context(version=version)
    with connect(node.tls_port, context) as named:
        named.send(encode(*HELLO) + encode("ECHO", "x" * 5000))
        assert b"server" in named.reply() and named.reply() == b"x" * 5000
    with connect(node.tls_port, context) as silent:
        assert silent.rest() == REFUSAL


def test_the_name_may_come_in_pieces(new_cluster, stack):
    node, = new_cluster(1, ["--threads", 1]).nodes
    raw = fill(node, stack)

    def is_admitted():  # on a busy machine, the second piece may be too late
        with node.raw() as named:
            named.send(encode(*HELLO)[:20])
            assert raw.command("PING") == raw.command("PING") == b"PONG"  # the worker has read the piece
            named.send(encode(*HELLO)[20:] + encode("CLIENT", "GETNAME"))
            return isinstance(named.reply(), list) and named.reply() == b"torc-ring"

    wait_until(is_admitted)


def test_the_name_grants_no_right(stack):
    node, = stack.enter_context(PasswordCluster(1, ["--requirepass", "pw"])).nodes
    add_user(node, "reader", "~*", "+get")
    fill(node, stack)
    for name in ("torc-ring", "torc-node"):
        with Raw(node.port) as named:
            assert named.command("HELLO", 2, "SETNAME", name) == b"OK"
            assert code(named.attempt("HELLO", 2, "SETNAME", "other")) == "NOAUTH"
            for words in (["GET", "key"], ["TORC.VIEW"], ["INFO", "torc"]):
                assert code(named.attempt(*words)) == "NOAUTH"
            assert named.command("AUTH", "reader", "pw") == b"OK"
            assert code(named.attempt("CONFIG", "SET", "clients-max", 100)) == "NOPERM"
    with Raw(node.port) as operator:  # as in the runbook
        operator.command(*HELLO)
        assert operator.command("AUTH", "default", "pw") == b"OK"
        assert operator.command("CONFIG", "SET", "clients-max", 100) == b"OK"
    assert node.ask("PING") == b"PONG"


def test_the_name_is_no_error_before_a_login(keys, stack):
    """An operator would take a NOAUTH in the figures for a program that lacks the password."""
    cluster, options = set_up("all", keys)
    stack.enter_context(cluster)
    exit_code, out, err = ring_tool.run_at(ring_tool.address(cluster[0]), "status", *options)
    assert exit_code in (ring_tool.WELL, ring_tool.PROBLEM), (out, err)
    for node in cluster.nodes:
        assert b"NOAUTH" not in node.ask("INFO", "errorstats")


def test_the_reserved_places_are_few_and_come_back(new_cluster, stack):
    node, = new_cluster(1, ["--threads", 16]).nodes
    raw = fill(node, stack)
    for _ in range(2):
        wait_until(lambda: figure(raw, "connected_clients") == LIMIT)
        with contextlib.ExitStack() as named:
            for _ in range(RESERVED_PLACES):
                assert b"server" in named.enter_context(node.raw()).command(*HELLO)
            assert "max number of clients" in str(node.ask(*HELLO))


@pytest.mark.long
def test_an_idle_client_loses_its_reserved_place(new_cluster, stack):
    node, = new_cluster(1).nodes
    raw = fill(node, stack)

    def named(*words):
        client = stack.enter_context(node.raw())
        assert b"server" in client.command(*HELLO)
        client.send(encode(*words))
        return client

    busy = named("PING")
    idle = [named("PING"), named("SUBSCRIBE", "news"), named("BLPOP", "jobs", 0)]
    wait_until(lambda: busy.command("PING") and figure(raw, "connected_clients") == LIMIT + 1, 30)
    for client in idle:
        client.rest()
    assert busy.command("PING") == b"PONG"


class FewFilesNode(Node):
    runner = ("prlimit", "--nofile=300:300")


class FewFilesCluster(Cluster):
    node_class = FewFilesNode


@pytest.mark.parametrize("direct", [False, True], ids=["client port", "direct port"])
def test_silent_clients_neither_pile_up_nor_push_torc_ring_out(new_cluster, stack, direct):
    node, = new_cluster(1, ["--threads", 1]).nodes
    raw = fill(node, stack)
    wait_until(lambda: figure(raw, "connected_clients") == LIMIT)
    before = count_open_files(node)
    node.pause()
    named = stack.enter_context(node.raw(direct))
    named.send(encode(*HELLO))
    silent = [stack.enter_context(node.raw(direct)) for _ in range(100)]
    node.resume()
    assert b"server" in named.reply()
    assert silent[0].rest() == REFUSAL
    assert count_open_files(node) <= before + 1 + CANDIDATES_MAX + 4  # some files are open for a moment
    assert all(client.rest() == REFUSAL for client in silent)


def test_silent_clients_leave_descriptors_free(stack):
    node, = stack.enter_context(FewFilesCluster(1, ["--threads", 16, "--clients-max", 20])).nodes
    fill(node, stack)
    node.pause()  # so that all arrive at once
    silent = [stack.enter_context(node.raw()) for _ in range(500)]
    node.resume()
    assert all(client.rest() == REFUSAL for client in silent)
    assert b"server" in node.ask(*HELLO)
    assert "cannot accept more connections" not in node.log()


# ---- beside the last release ----


def test_a_released_node_with_the_secret_joins_a_full_new_one(old, new_cluster, keys, stack):
    cluster = new_cluster(1, ["--secret-file", keys.secret, "--feature-level-max", old.level])
    raw = fill(cluster[0], stack)
    cluster.program = old.node
    cluster.add()
    wait_for_members(raw, 2)
