"""What service managers and orchestrators need of a node: sd_notify(3), and --bootstrap."""

import os
import shutil
import socket

import pytest

from http_port import fetch
from node_state import write_identity
from ring_tool import address, well
from secure_cluster import Keys
from torc_cluster import PATIENCE, Cluster, Node, listening_socket, run_node, slot_of, wait_until

FOUNDING = "founding the cluster"
NEW = b"-CLUSTERDOWN the node has not joined a cluster yet\r\n"


def add_node(cluster, *arguments, notify=""):
    """Not started yet."""
    index = len(cluster.nodes)
    node = Node(cluster, index, cluster.base + index, list(arguments))
    node.runner = ("env", f"NOTIFY_SOCKET={notify}")
    cluster.nodes.append(node)
    return node


@pytest.fixture
def empty():
    """A cluster without nodes."""
    cluster = Cluster(0, room=3)
    Cluster.live.append(cluster)
    yield cluster
    cluster.close()


@pytest.fixture
def manager():
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as receiver:
        receiver.settimeout(20 * PATIENCE)
        yield receiver


def notification(manager):
    return dict(line.split("=", 1) for line in manager.recv(4096).decode().splitlines())


@pytest.mark.failover
def test_systemd_learns_when_a_node_serves_and_how_long_it_may_need_to_stop(empty, manager):
    path = str(empty.folder / "notify")
    manager.bind(path)
    node = add_node(empty, "--leave-timeout", 86400, notify=path).start()
    assert "READY" not in notification(manager)
    assert notification(manager)["READY"] == "1"
    assert node.ask("SET", "key", "value") == b"OK"
    assert node.terminate() == 0
    stopping = notification(manager)
    assert stopping["STOPPING"] == "1" and int(stopping["EXTEND_TIMEOUT_USEC"]) > 86400 * 10**6


@pytest.mark.parametrize("rebalance, copies", [("yes", 2), ("no", 1)])
def test_a_node_that_joins_is_ready_when_it_has_its_copies(new_cluster, manager, rebalance, copies):
    cluster = new_cluster(1, room=2)
    cluster[0].ask("SET", "key", "value")
    name = f"torc-test-{os.getpid()}"
    manager.bind("\0" + name)
    add_node(cluster, *cluster.join_words(), "--auto-rebalance", rebalance, notify="@" + name).start()
    assert "READY" not in notification(manager)
    assert notification(manager)["READY"] == "1"
    assert len(cluster.copies(slot_of("key"))) == copies


def expect_end_without_failure(node, manager):
    """systemd takes an exit before READY for a failure, whatever its code is."""
    node.expected_to_end = True
    assert node.process.wait(60 * PATIENCE) == 0
    while "Removed" not in (last := notification(manager))["STATUS"]:
        pass
    assert last["READY"] == "1"
    assert " error " not in node.log().lower() and "this node was removed" in node.log()
    node.log_path.unlink()


@pytest.mark.failover
@pytest.mark.parametrize("way", ["remove", "forget"])
@pytest.mark.parametrize("persist", ["off", "everysec"])
def test_a_removed_node_ends_without_a_failure_also_at_later_starts(new_cluster, manager, way, persist):
    arguments = ["--threads", 1, "--lease-ms", 2000, "--persist", persist]
    cluster = new_cluster(2, arguments, room=3)
    path = str(cluster.folder / "notify")
    manager.bind(path)
    node = add_node(cluster, *arguments, *cluster.join_words(), notify=path).start()
    cluster.wait_formed(60)
    node_id = node.ask("CLUSTER", "MYID").decode()
    if way == "remove":
        node.expected_to_end = True
        well(cluster, "remove", address(node), "--yes")
    else:
        assert node.terminate(60) == 0
        wait_until(lambda: cluster[0].ask("CLUSTER", "FORGET", node_id) == b"OK")
        cluster[0].wait_for_log("is removed from the cluster", 60)
        node.start()
    expect_end_without_failure(node, manager)
    expect_end_without_failure(node.start(), manager)

    code, text = run_node("--check-config", "--state-dir", node.state_dir, *node.arguments)
    assert code == 1 and "this node was removed" in text

    write_identity(node.state_dir, bytes.fromhex(node_id))  # so only the nodes of --join know of the removal
    expect_end_without_failure(node.start(), manager)


@pytest.mark.parametrize("name, cause", [
    ("{}/missing", "No such file"), ("relative", "not supported"), ("{}/" + "x" * 200, "too long"),
], ids=["missing", "relative", "long"])
def test_a_wrong_notify_socket_is_logged_and_the_node_serves(empty, name, cause):
    node = add_node(empty, notify=name.format(empty.folder)).start()
    wait_until(lambda: node.ask("SET", "key", "value") == b"OK")
    wait_until(lambda: any("NOTIFY_SOCKET" in line and cause in line for line in node.log().splitlines()))


@pytest.mark.failover
def test_equal_nodes_found_one_cluster_and_a_founder_without_state_joins_it(empty):
    join = ",".join(f"127.0.0.1:{empty.base + index}" for index in range(3))
    nodes = [add_node(empty, "--join", join, "--bootstrap", "yes").start() for _ in range(3)]
    empty.wait_formed()
    assert nodes[0].ask("SET", "key", "value") == b"OK"
    nodes[0].terminate()
    shutil.rmtree(nodes[0].state_dir)
    nodes[0].start()
    wait_until(lambda: nodes[0].ask("GET", "key") == b"value")
    assert [node.log().count(FOUNDING) for node in nodes] == [1, 0, 0]


@pytest.mark.parametrize("bootstrap, first, answer", [
    ("yes", True, b""),
    ("yes", True, b"-CLUSTERDOWN the node is starting\r\n"),
    ("yes", False, NEW),
    ("no", True, NEW),
], ids=["a seed is silent", "a seed has state", "another is first", "not asked to"])
def test_no_cluster_is_founded_if(empty, bootstrap, first, answer):
    with listening_socket() as seed:
        seed.settimeout(10 * PATIENCE)
        addresses = [f"127.0.0.1:{port}" for port in (empty.base, seed.getsockname()[1])]
        join = ",".join(addresses if first else reversed(addresses))
        node = add_node(empty, "--join", join, "--bootstrap", bootstrap).start()
        for _ in range(2):  # the second question shows that the node has judged the first answer
            with seed.accept()[0] as connection:
                connection.recv(4096)
                connection.sendall(answer)
    assert FOUNDING not in node.log()


def test_bootstrap_with_tls_ports_a_secret_and_a_password(empty):
    keys = Keys(empty.folder)
    ports = (empty.base, empty.base + 1)
    options = [*keys.options(), "--secret-file", keys.secret, "--requirepass", "sesame", "--bootstrap", "yes",
               "--join", ",".join(f"127.0.0.1:{port}" for port in ports)]
    nodes = [add_node(empty, "--port", 0, "--tls-port", port, *options).start() for port in ports]
    wait_until(lambda: all("has all its copies" in node.log() for node in nodes), 20)
    assert [node.log().count(FOUNDING) for node in nodes] == [1, 0]


def test_a_node_that_looks_for_its_cluster_survives_every_command(new_cluster):
    """Commands that ask all nodes once crashed it, because it has no view yet."""
    cluster = new_cluster(1, room=2)
    names = [name.decode().split("|") for name in cluster[0].ask("COMMAND", "LIST")]
    cluster[0].pause()
    joining = cluster.add()
    assert b"cmd=client|list" in joining.ask("CLIENT", "LIST")
    assert joining.ask("PUBSUB", "NUMSUB", "news") == [b"news", 0]
    ends_or_waits = {"shutdown", "segfault", "crash", "sleep", "pause"}
    for name in names:
        for arguments in range(3) if not ends_or_waits & set(name) else ():
            with socket.create_connection(("127.0.0.1", joining.port)) as client:
                client.sendall(" ".join(name + ["1"] * arguments).encode() + b"\r\n")
            assert joining.ask("PING") == b"PONG", name
    cluster[0].resume()
    cluster.wait_formed()


@pytest.mark.failover
@pytest.mark.parametrize("limit_kb", [64, 512])
def test_threads_have_their_stack_whatever_the_limit_is(new_cluster, limit_kb):
    node = new_cluster(1)[0]
    node.kill()
    node.runner = ("sh", "-c", f'ulimit -s {limit_kb} && exec "$@"', "sh")
    node.start()
    node.cluster.wait_formed()
    deep = ("local depth = 0 local function f() depth = depth + 1 "
            "if depth > 185 then cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e5)) end "
            "('a'):gsub('a', f) end f()")
    assert "too many nested" in str(node.ask("EVAL", deep, 1, "key"))
    assert "torc_" in fetch(node, "/metrics")
