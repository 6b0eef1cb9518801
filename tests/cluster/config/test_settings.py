"""Settings of the whole cluster: CONFIG SET at any node holds at every node, whatever happens to some of
them meanwhile, and a node that was away has them before it serves a client."""

import pathlib
import threading

import pytest

from netns import NetCluster, Network
from recovery import fast_arguments, wait_recovered
from seeds import SEED
from torc_cluster import PATIENCE, Cluster, parse_info, run_node, wait_until


@pytest.fixture
def three(new_cluster):
    return new_cluster(3, fast_arguments())


def get(node, name):
    return node.ask("CONFIG", "GET", name)[1].decode()


def set_everywhere(cluster, node, name, value):
    """CONFIG SET at one node, and a look at all that run as soon as it has answered."""
    assert node.ask("CONFIG", "SET", name, value) == b"OK"
    assert [get(other, name) for other in cluster.running()] == [str(value)] * len(cluster.running())


def restart_all(cluster):
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        node.wait_answers()


@pytest.mark.promise(7)
def test_a_change_at_any_node_holds_at_all(three):
    for value, node in enumerate(three.nodes, 100):
        set_everywhere(three, node, "idle-timeout", value)
        set_everywhere(three, node, "tracking-table-max-keys", value)
        set_everywhere(three, node, "proxy-timeout-ms", 5000 + value)
    assert three[0].ask("CONFIG", "SET", "maxmemory-policy", "volatile-lru") == b"OK"
    assert [get(node, "eviction") for node in three.nodes] == ["volatile-lru"] * 3


def test_what_is_about_a_machine_stays_the_nodes_own(three):
    assert three[0].ask("CONFIG", "SET", "maxmemory", "100mb", "timeout", 7, "clients-max", 77) == b"OK"
    assert [get(node, "timeout") for node in three.nodes] == ["7"] * 3
    assert get(three[0], "maxmemory") == str(100 << 20) and get(three[0], "clients-max") == "77"
    assert get(three[1], "maxmemory") == "0" and get(three[1], "clients-max") == "10000"


def test_a_wrong_pair_changes_nothing_anywhere(three):
    for words in (("timeout", 9, "maxmemory", "much"), ("maxmemory", "1mb", "timeout", "never")):
        reply = three[1].ask("CONFIG", "SET", *words)
        assert isinstance(reply, Exception) and "CONFIG SET failed" in str(reply)
    assert [get(node, "timeout") for node in three.nodes] == ["0"] * 3
    assert get(three[1], "maxmemory") == "0"


def test_what_a_client_sends_behind_a_change_sees_it(three):
    for node in three.nodes:
        for value in range(20, 30):
            with node.raw() as raw:
                raw.send(b"CONFIG SET timeout %d\r\nCONFIG GET timeout\r\nPING\r\n" % value)
                assert raw.reply() == b"OK"
                assert raw.reply() == [b"timeout", str(value).encode()]
                assert raw.reply() == b"PONG"


def test_a_client_that_leaves_before_the_answer_harms_nobody(three):
    for value in range(20):
        with three[value % 3].raw() as raw:
            raw.send(b"CONFIG SET tracking-table-max-keys %d\r\n" % value)
    set_everywhere(three, three[0], "timeout", 50)


def test_what_a_node_was_started_with_counts_until_the_cluster_has_a_setting(new_cluster):
    cluster = new_cluster(1, [*fast_arguments(), "--idle-timeout", 5])
    joined = cluster.add("--idle-timeout", 6)
    cluster.wait_formed()
    assert [get(node, "timeout") for node in cluster.nodes] == ["5", "6"]
    set_everywhere(cluster, cluster[0], "timeout", 40)
    set_everywhere(cluster, cluster[0], "timeout", 41)
    late = cluster.add("--idle-timeout", 8)
    cluster.wait_formed()
    assert get(late, "timeout") == "41"
    cluster.settle()
    told = "--idle-timeout {} of this node does not count"
    for node, own in ((cluster[0], 5), (joined, 6), (late, 8)):
        assert node.log().count(told.format(own)) == 1, node.log()


@pytest.mark.failover
def test_a_node_that_has_just_started_lets_clients_wait(new_cluster):
    cluster = new_cluster(1, ["--proxy-timeout-ms", 60000], room=2)
    cluster[0].pause()
    joining = cluster.add()
    waiting = {b"MULTI\r\nINCR k\r\nEXEC": [b"OK", b"QUEUED", [1]], b"GET none": [None], b"SELECT 1": [b"OK"],
               b"EVAL 'return 1' 0": [1], b"SUBSCRIBE c": [[b"subscribe", b"c", 1]]}
    clients = [joining.raw(limit=30) for _ in waiting]
    for raw, text in zip(clients, waiting):
        raw.send(text + b"\r\n")
    wait_until(lambda: b"blocked_clients:%d" % len(waiting) in joining.ask("INFO", "clients"))
    assert "has not joined" in str(joining.ask("GET", "k", direct=True))
    cluster[0].resume()
    for raw, replies in zip(clients, waiting.values()):
        with raw:
            assert [raw.reply() for _ in replies] == replies


def test_a_node_that_looks_for_its_cluster_changes_nothing(new_cluster):
    """What it set would be lost when it has found it."""
    cluster = new_cluster(1, room=2)
    cluster[0].pause()
    joining = cluster.add()
    refused = joining.ask("CONFIG", "SET", "loglevel", "debug", "timeout", 5)
    assert str(refused).startswith("CLUSTERDOWN the node has not joined")
    assert get(joining, "timeout") == "0" and get(joining, "log-level") == "info"
    assert joining.ask("CONFIG", "SET", "loglevel", "debug") == b"OK"
    cluster[0].resume()
    cluster.wait_formed()
    set_everywhere(cluster, joining, "timeout", 5)


def served(node, count=30):
    """True once the node has answered for keys all over the cluster."""
    with node.raw(limit=20 * PATIENCE) as raw:
        return all(raw.attempt("SET", f"key:{i}", i) == b"OK" for i in range(count))


@pytest.mark.failover
def test_a_node_that_was_away_has_changes_before_it_serves(three):
    for value, node in enumerate(three.nodes, 200):
        node.kill()
        other = next(iter(three.running()))
        assert other.ask("CONFIG", "SET", "timeout", value) == b"OK"
        node.start().wait_answers()
        wait_until(lambda node=node: served(node), 20, "the node serves")
        assert get(node, "timeout") == str(value)
        wait_recovered(three)


@pytest.mark.failover
def test_a_silent_node_is_not_waited_for_forever(three):
    for value, node in enumerate(three.nodes, 300):
        asked = three[(value + 1) % 3]
        node.pause()
        try:
            assert asked.ask("CONFIG", "SET", "timeout", value) == b"OK"
        finally:
            node.resume()
        assert served(node)
        assert get(node, "timeout") == str(value)
        wait_recovered(three)


class Writer(threading.Thread):
    """Counts `timeout` up at some nodes in turn, and notes what was answered."""

    def __init__(self, nodes, value=1000):
        super().__init__()
        self.nodes = nodes
        self.ended = threading.Event()
        self.value = self.answered = value
        self.unexpected = []

    def run(self):
        while not self.ended.is_set():
            self.value += 1
            node = self.nodes[self.value % len(self.nodes)]
            try:
                reply = node.ask("CONFIG", "SET", "timeout", self.value)
            except (OSError, EOFError):
                continue  # that node is being killed
            if reply == b"OK":
                self.answered = self.value
            elif not str(reply).startswith("CLUSTERDOWN the node has not joined"):
                self.unexpected.append(reply)

    def wait_progress(self):
        before = self.answered
        wait_until(lambda: self.answered > before + 20, 20, "changes are answered")

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.join()


def wait_agreed(cluster, least, most):
    """All nodes have the same value, which is the last that was answered, or one that was asked for
    later, and was not."""
    values = wait_until(lambda: len(found := {int(get(node, "timeout")) for node in cluster.nodes}) == 1
                        and found, 20, "all nodes have one value")
    assert least <= min(values) <= most


@pytest.mark.failover
def test_changes_go_on_while_nodes_are_killed(three):
    with Writer(three.nodes) as writer:
        for node in three.nodes:
            writer.wait_progress()
            node.kill()
            node.start().wait_answers()
            wait_recovered(three)
    assert not writer.unexpected
    wait_agreed(three, writer.answered, writer.value)


@pytest.mark.failover
def test_changes_go_on_while_a_node_is_cut_off():
    """Each node in turn, so the one that leads is among them. The others answer every change."""
    value = 1000
    with Network(3, SEED) as network, NetCluster(network, fast_arguments()) as cluster:
        for node in cluster.nodes:
            with Writer([other for other in cluster.nodes if other is not node], value) as writer:
                writer.wait_progress()
                network.isolate(node.index)
                writer.wait_progress()
                network.heal()
                wait_recovered(cluster)
                writer.wait_progress()
            assert not writer.unexpected and writer.answered == writer.value
            value = writer.value
            assert [get(other, "timeout") for other in cluster.nodes] == [str(value)] * 3


@pytest.mark.failover
@pytest.mark.promise(7)
def test_a_restart_of_the_whole_cluster_keeps_them(three):
    for value in (400, 401):
        set_everywhere(three, three[value % 3], "timeout", value)
        restart_all(three)
        for node in three.nodes:
            wait_until(lambda node=node: served(node), 20, "the node serves")
            assert get(node, "timeout") == str(value)
    set_everywhere(three, three[0], "timeout", 402)


@pytest.mark.failover
def test_a_single_node_keeps_them_too(new_cluster):
    cluster = new_cluster(1)
    set_everywhere(cluster, cluster[0], "timeout", 12)
    assert cluster[0].terminate() == 0
    cluster[0].start().wait_answers()
    wait_until(lambda: served(cluster[0]), 20, "the node serves")
    assert get(cluster[0], "timeout") == "12"


@pytest.mark.parametrize("damage", [lambda data: data[:-1], lambda data: b"", lambda data: b"x" + data[1:]])
def test_a_damaged_file_stops_the_node_with_its_name(damage):
    with Cluster(1) as cluster:
        node = cluster[0]
        set_everywhere(cluster, node, "timeout", 13)
        assert node.terminate() == 0
        path = pathlib.Path(node.state_dir) / "settings.state"
        path.write_bytes(damage(path.read_bytes()))
        code, text = run_node("--port", node.port, "--state-dir", node.state_dir)
        assert code == 1 and str(path) in text and "Remove it" in text
        path.unlink()


@pytest.mark.failover
def test_a_node_that_is_cut_off_changes_nothing():
    arguments = [*fast_arguments(), "--proxy-timeout-ms", int(1000 * PATIENCE)]
    with Network(3, SEED) as network, NetCluster(network, arguments) as cluster:
        set_everywhere(cluster, cluster[0], "timeout", 500)
        for value, node in enumerate(cluster.nodes, 501):
            asked = cluster[(value + 1) % 3]
            network.isolate(node.index)
            wait_until(lambda node=node: parse_info(node.ask("INFO", "torc"))["lease_ms_left"] == "0", 20,
                       "the node knows that it is cut off")
            refused = node.ask("CONFIG", "SET", "timeout", 9999)
            assert str(refused).startswith("TRYAGAIN"), refused
            assert asked.ask("CONFIG", "SET", "timeout", value) == b"OK"
            network.heal()
            wait_recovered(cluster)
            assert [get(other, "timeout") for other in cluster.nodes] == [str(value)] * 3
