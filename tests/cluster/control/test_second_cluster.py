"""A member restarts without its state directory and without --join, and so founds a second cluster.

tests/unit/ring/test_second_cluster.c has the times."""

import contextlib
import secrets
import shutil
import socket
import struct

import pytest

from released import NEW
from ring_tool import address, run_at
from secure_cluster import http_get, security, write_secrets
from torc_cluster import Cluster, Node, encode, parse_info, wait_until

pytestmark = pytest.mark.failover

STOPPED = "this node serves nothing: it has the address of node"
# A ping of another cluster, as docs/internals/protocol.md has it: head, sender, subject, and no update.
FOREIGN_PING = b"TORG" + struct.pack("<3BQI", 1, 1, 0, 77, 1) + b"s" * 20 + bytes(40) + b"m" * 20 + b"\0"
KEYS = {f"key:{i}": b"value" for i in range(200)}


@pytest.fixture
def unstarted():
    cluster = Cluster(0, room=3)
    Cluster.live.append(cluster)
    yield cluster
    cluster.close()


def id_of(node):
    return node.ask("CLUSTER", "MYID").decode()


def lose_state(node):
    """Kills the node, and deletes its state directory. Returns the short form of the id that it had."""
    member = id_of(node)[:8]
    node.kill()
    shutil.rmtree(node.state_dir)
    return member


def wait_stopped(node):
    wait_until(lambda: STOPPED in str(node.ask("GET", "key")), 30, "the second cluster stops serving")


def forget(cluster, member):
    def is_forgotten():
        cluster[1].ask("CLUSTER", "FORGET", member)
        return all(member.encode() not in node.ask("CLUSTER", "NODES") for node in cluster.nodes[1:])

    wait_until(is_forgotten, 60)


def secret_options(folder):
    return ["--secret-file", write_secrets(folder / "secret", secrets.token_hex(32))]


def ping_until(node, condition):
    """Pings the node as a cluster without a secret would, which has a member at its address."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        def ping():
            sender.sendto(FOREIGN_PING, (node.host, node.bus_port))
            return condition()

        wait_until(ping, 30)


@pytest.mark.parametrize("count, has_secret", [
    pytest.param(3, False, marks=pytest.mark.recovery), (2, False), (6, False), (3, True), (6, True)])
def test_it_stops_says_why_and_joins_when_told_to(new_cluster, tmp_path, count, has_secret):
    cluster = new_cluster(count, ["--threads", 1, *(secret_options(tmp_path) if has_secret else [])])
    assert cluster[1].client().mset(KEYS)
    first = cluster[0]
    member = lose_state(first)
    first.start()
    wait_stopped(first)

    status, readiness = http_get(first, "/readyz", None)
    assert status == 503
    first.wait_for_log(STOPPED)
    errors = [str(first.ask("SET", "lock", "mine", "NX")), str(first.ask("GET", "key:1", direct=True)),
              str(first.ask("CLUSTER", "SLOTS"))]
    assert all(error.startswith("CLUSTERDOWN ") for error in errors)
    _, _, complaint = run_at(address(first), "status")
    for text in (*errors, readiness.decode(), first.log(), complaint):
        assert "--join and no data files" in text and f"CLUSTER FORGET {member} to" in text
    assert cluster.info(first)["cluster_state"] == "fail"
    assert http_get(first, "/healthz", None)[0] == 200
    if count == 2:
        return  # the only voter is lost, and with it the cluster

    assert first.terminate() == 0
    first.arguments += ["--join", address(cluster[1])]
    first.start()
    cluster.wait_formed(60)
    assert first.client().mget(KEYS) == list(KEYS.values())


def test_a_member_that_has_left_in_order_is_looked_for_too(new_cluster):
    cluster = new_cluster(3, ["--threads", 1])
    assert cluster[0].terminate(30) == 0
    shutil.rmtree(cluster[0].state_dir)
    wait_stopped(cluster[0].start())


def test_members_of_the_last_release_run_beside_it(new_cluster, old):
    cluster = new_cluster(2, ["--threads", 1], program=old.node)
    cluster.program = NEW.node
    cluster.add()
    cluster.wait_formed(60)
    lose_state(cluster[0])
    cluster[0].program = cluster.program
    wait_stopped(cluster[0].start())

    cluster[0].terminate()
    cluster[0].forget()
    cluster[0].program = old.node
    cluster[0].start()
    cluster.wait_formed(60)


def test_a_new_node_passes_it_over_and_joins_the_real_cluster(new_cluster):
    cluster = new_cluster(3, ["--threads", 1])
    first = cluster[0]
    lose_state(first)
    wait_stopped(first.start())
    joiner = Node(cluster, 3, cluster.base + 3, ["--threads", 1, "--join", address(first)])
    cluster.nodes.append(joiner)
    joiner.start().wait_for_log(STOPPED)
    joiner.kill()
    joiner.arguments[-1] += f",{address(cluster[1])}"
    joiner.start()
    wait_until(lambda: id_of(joiner).encode() in cluster[1].ask("CLUSTER", "NODES"), 30)
    assert cluster.info(first)["cluster_known_nodes"] == "1"


def test_nodes_with_the_same_join_and_bootstrap_never_found_a_second_cluster(unstarted):
    cluster = unstarted
    seeds = ",".join(f"127.0.0.1:{cluster.base + index}" for index in range(3))
    for index in range(3):
        words = ["--threads", 1, "--join", seeds, "--bootstrap", "yes"]
        cluster.nodes.append(Node(cluster, index, cluster.base + index, words).start())
    cluster.wait_formed(60)
    assert cluster[1].client().mset(KEYS)
    lose_state(cluster[0])
    cluster[0].start()
    cluster.wait_formed(60)
    assert cluster[0].log().count("founding the cluster") == 1
    assert cluster[0].client().mget(KEYS) == list(KEYS.values())


@pytest.mark.parametrize("mode", ["snapshot", "always"])
def test_it_keeps_its_keys_and_its_operator_can_log_in(new_cluster, mode):
    node = new_cluster(1, ["--threads", 1, "--persist", mode, "--proxy-timeout-ms", 300])[0]
    assert node.client().mset(KEYS)
    assert node.ask("ACL", "SETUSER", "operator", "on", ">word", "+@all", "~*") == b"OK"
    with node.raw() as raw:
        raw.command("MULTI")
        raw.command("FLUSHALL")
        ping_until(node, lambda: not node.has_lease())
        assert STOPPED in str(raw.attempt("EXEC"))
        assert raw.attempt("AUTH", "operator", "word") == b"OK"
        assert STOPPED in str(raw.attempt("FLUSHALL"))
        assert not isinstance(raw.attempt("TORC.RESCUE"), Exception)
    assert (node.state_dir / "rescue.rdb").exists()
    assert node.terminate(30) == 0

    # Its files have keys, so --join has no effect, and cannot be a reason to serve.
    node.arguments += ["--join", address(node)]
    node.start()
    wait_until(lambda: node.client().mget(KEYS) == list(KEYS.values()), 30)
    ping_until(node, lambda: STOPPED in str(node.ask("GET", "key")))


def test_no_client_waits_there_for_what_the_real_cluster_gets(new_cluster):
    """Subscribers and consumers of queues connect again at once, and so before the node stops."""
    node = new_cluster(1, ["--threads", 2])[0]
    waits = [("BLPOP", "queue", 0), ("BLPOP", "a", "b", 0), ("XREAD", "BLOCK", 0, "STREAMS", "stream", "$")]
    with contextlib.ExitStack() as stack:
        operator, subscriber, *consumers = (stack.enter_context(node.raw()) for _ in range(2 + len(waits)))
        subscriber.command("SUBSCRIBE", "news")
        for consumer, command in zip(consumers, waits):
            consumer.send(encode(*command))
        wait_until(lambda: parse_info(node.ask("INFO", "clients"))["blocked_clients"] == str(len(waits)))
        ping_until(node, lambda: STOPPED in node.log())
        for client in (subscriber, *consumers):
            with pytest.raises((EOFError, ConnectionError)):
                client.reply()
        assert operator.command("PING") == b"PONG"


def test_commands_for_messages_name_the_cures_too(new_cluster):
    node = new_cluster(1, ["--threads", 1])[0]
    ping_until(node, lambda: STOPPED in node.log())
    for command in ("PUBLISH news text", "SPUBLISH news text", "SUBSCRIBE news", "PSUBSCRIBE *"):
        assert STOPPED in str(node.ask(*command.split()))


def test_only_gossip_under_its_own_secret_stops_it(new_cluster, tmp_path):
    """A node without a secret gets the same pings, and shows that they have lasted for long enough."""
    guarded = new_cluster(1, ["--threads", 1, *secret_options(tmp_path), "--secret-mode", "accept"])[0]
    member = new_cluster(2, ["--threads", 1])[0]
    witness = new_cluster(1, ["--threads", 1])[0]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        def witness_stops():
            for node in (guarded, member):
                sender.sendto(FOREIGN_PING, (node.host, node.bus_port))
            return STOPPED in witness.log()

        witness_stops()
        ping_until(witness, witness_stops)
    assert security(guarded)["datagrams_plain"] > 0
    for node in (guarded, member):
        node.cluster.settle()
        assert node.ask("SET", "key", "value") == b"OK"


@pytest.mark.long
def test_it_serves_its_keys_again_once_the_member_is_forgotten(new_cluster):
    cluster = new_cluster(3, ["--threads", 1])
    first = cluster[0]
    member = lose_state(first)
    for node in cluster.nodes[1:]:
        node.pause()
    first.start()
    wait_until(lambda: first.client().mset(KEYS), 30)
    for node in cluster.nodes[1:]:
        node.resume()
    wait_stopped(first)
    forget(cluster, member)
    first.wait_for_log("this node serves again", 100)
    wait_until(lambda: http_get(first, "/readyz", None)[0] == 200)
    assert first.client().mget(KEYS) == list(KEYS.values())
    assert "lost its lease" not in first.log() and "no majority" not in first.log()
