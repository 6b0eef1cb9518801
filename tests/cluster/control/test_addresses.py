"""Nodes that return at other addresses, as containers do, find each other again. Each node has an address
of its own on the loopback interface, and all have the same ports."""

import os
import pathlib
import select
import shutil
import socket
import subprocess

import pytest

from netns import Namespace, ip
from torc_cluster import NODE, Cluster, Node, Raw, wait_until

pytestmark = pytest.mark.failover


class MovableNode(Node):
    def __init__(self, cluster, index, _port, arguments):
        super().__init__(cluster, index, cluster.base, arguments)
        self.host = f"127.0.0.{11 + index}"

    def start(self):
        kept = self.arguments
        self.arguments = [*kept, "--bind", self.host]
        super().start()
        self.arguments = kept


class MovableCluster(Cluster):
    node_class = MovableNode

    def kill_all(self):
        for node in self.nodes:
            node.kill()

    def start_all(self, join=()):
        """At their present hosts, with --join naming these nodes alone."""
        named = ["--join", ",".join(f"{node.host}:{node.port}" for node in join)] if join else []
        for node in self.nodes:
            if not node.alive():
                node.arguments = [*self.arguments, *named]
                node.start()

    def wait_found(self):
        """Until all agree on where they are, and serve."""
        hosts = sorted(node.host for node in self.nodes)

        def found(node):
            reply = node.ask("CLUSTER", "NODES")
            if isinstance(reply, Exception):
                raise reply
            return sorted(line.split()[1].split(":")[0] for line in reply.decode().splitlines()) == hosts

        wait_until(lambda: all(map(found, self.nodes)), 10, "all nodes know where the others are")
        self.wait_formed()
        for node in self.nodes:
            assert node.ask("SET", f"key of {node.host}", "value") == b"OK"


def move(nodes):
    for node in nodes:
        node.host = f"127.0.0.{21 + node.index}"


def test_all_nodes_return_at_new_addresses():
    with MovableCluster(3) as cluster:
        cluster.kill_all()
        move(cluster.nodes)
        cluster.start_all(join=cluster.nodes)
        cluster.wait_found()


def test_join_names_only_one_of_them():
    with MovableCluster(4) as cluster:
        cluster.kill_all()
        move(cluster.nodes)
        cluster.start_all(join=[cluster[2]])
        cluster.wait_found()


def test_some_return_at_new_addresses():
    """They remember those that have stayed, so nobody has to name anyone."""
    with MovableCluster(3) as cluster:
        for node in cluster.nodes[1:]:
            node.kill()
        move(cluster.nodes[1:])
        cluster.start_all()
        cluster.wait_found()


def test_nodes_return_at_each_others_addresses():
    with MovableCluster(3) as cluster:
        cluster.kill_all()
        for node in cluster.nodes:
            node.host = f"127.0.0.{11 + (node.index + 1) % 3}"
        cluster.start_all()
        cluster.wait_found()


def test_another_cluster_is_at_the_old_addresses():
    with MovableCluster(3) as cluster:
        cluster.kill_all()
        move(cluster.nodes)
        with OtherCluster(cluster) as other:
            cluster.start_all(join=[*other.nodes, *cluster.nodes])
            cluster.wait_found()
            other.wait_found()
            assert other[0].ask("GET", f"key of {cluster[0].host}") is None


class OtherCluster(MovableCluster):
    """Has the ports of `before`."""

    def __init__(self, before):
        super().__init__(len(before.nodes))
        self.base = before.base


def test_a_node_alone_says_what_it_misses():
    with MovableCluster(3) as cluster:
        cluster.kill_all()
        before = len(cluster[0].log())
        cluster[0].start()
        cluster[0].wait_for_log("reaches no majority of the voters", 15)
        assert "has met 0 of the 2 other nodes" in cluster[0].log()
        assert "ready" not in cluster[0].log()[before:]


class Names:
    """A network namespace in which this test says what names mean: those of a hosts file, and a name server
    that never answers."""

    def __enter__(self):
        self.namespace = Namespace(f"torc-test-{os.getpid()}-names")
        self.folder = pathlib.Path("/etc/netns") / self.namespace.name  # see ip-netns(8)
        self.folder.mkdir(parents=True)
        (self.folder / "resolv.conf").write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        (self.folder / "host.conf").write_text("multi on\n")
        self.set({})
        with self.namespace:
            self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            self.socket.bind(("127.0.0.1", 53))
        return self

    def __exit__(self, *_):
        self.socket.close()
        shutil.rmtree(self.folder)
        self.namespace.close()

    def set(self, hosts):
        """Spaces part the addresses of a name. Each name also has an address that the nodes, which are bound
        to IPv4, cannot use."""
        path = self.folder / "hosts"
        path.touch()
        with open(path, "r+") as file:  # a lookup in an empty file would go to the silent server
            file.write("".join(f"fd00::1 {name}\n{host} {name}\n"
                               for name, several in hosts.items() for host in several.split()))
            file.truncate()

    def server_was_asked(self):
        return bool(select.select([self.socket], [], [], 0)[0])


class NamedNode(MovableNode):
    """Announced by name."""

    def __init__(self, cluster, index, port, arguments):
        self.name = f"cache-{index}.test"
        super().__init__(cluster, index, port, arguments)
        self.runner = ("ip", "netns", "exec", cluster.names.namespace.name)

    def start(self):
        kept = self.arguments
        self.arguments = [*kept, "--announce", self.name]
        super().start()
        self.arguments = kept

    def raw(self, direct=False, limit=10.0):
        with self.cluster.names.namespace:
            return super().raw(direct, limit)


class NamedCluster(MovableCluster):
    node_class = NamedNode

    def __init__(self, names, count=3):
        self.names = names
        super().__init__(count)


def test_names_lead_to_new_addresses():
    """Without --join: they look for each other at what the names mean now."""
    with Names() as names:
        names.set({f"cache-{index}.test": f"127.0.0.{11 + index}" for index in range(3)})
        with NamedCluster(names) as cluster:
            cluster.kill_all()
            move(cluster.nodes)
            names.set({node.name: node.host for node in cluster.nodes})
            cluster.start_all()
            for node in cluster.nodes:
                wait_until(lambda: node.ask("SET", "key", node.name) == b"OK", 10, "it serves")
            cluster.wait_formed()


@pytest.mark.parametrize("first", ["127.0.0.2", "127.0.0.3"], ids=["dead", "own"])
@pytest.mark.parametrize("was_alone", [False, True], ids=["new", "lone"])
def test_all_addresses_of_a_name_are_asked(first, was_alone):
    with Names() as names:
        names.set({"cache-0.test": "127.0.0.11", "cache-1.test": "127.0.0.3",
                   "all.test": f"{first} 127.0.0.11"})
        with NamedCluster(names, 1) as cluster:
            node = NamedNode(cluster, 1, cluster.base, cluster.arguments)
            node.host = "127.0.0.3"
            cluster.nodes.append(node)
            if was_alone:
                node.start()
                node.wait_for_log("has all its copies")
                assert node.terminate() == 0
            node.arguments += ["--join", f"all.test:{node.port}"]
            node.start()
            cluster.wait_formed()


def test_a_founder_need_not_listen_at_all_addresses_of_its_name():
    with Names() as names:
        names.set({"cache-0.test": "127.0.0.11 127.0.0.99"})
        with NamedCluster(names, 1) as cluster:
            node = cluster[0]
            assert node.terminate() == 0
            node.forget()
            node.arguments += ["--bootstrap", "yes", "--join", f"{node.name}:{node.port}"]
            node.start()
            cluster.wait_formed()


def test_a_name_may_follow_its_node_late():
    with Names() as names:
        names.set({f"cache-{index}.test": f"127.0.0.{11 + index}" for index in range(3)})
        with NamedCluster(names) as cluster:
            node = cluster[2]
            node.kill()
            move([node])
            before = len(node.log())
            cluster.start_all()
            node.wait_for_log("the other nodes look for this node at 127.0.0.13:", 20)
            names.set({each.name: each.host for each in cluster.nodes})
            node.wait_for_log("has all its copies", 30, start=before)
            assert f"has a new address: other nodes are sent to {node.host}:" in node.log()


class Ipv6Node(NamedNode):
    """As the image and the chart start it. All listen on every address, so each has ports of its own."""

    def __init__(self, cluster, index, port, arguments):
        super().__init__(cluster, index, port, arguments)
        self.port, self.host = port, "::1"

    def start(self):
        kept = self.arguments
        self.arguments = ["--bind", "0.0.0.0", *kept, "--announce", self.name, "--bind=::"]
        Node.start(self)
        self.arguments = kept


class Ipv6Cluster(NamedCluster):
    node_class = Ipv6Node

    def __init__(self, names, secret):
        super().__init__(names)
        self.arguments = ["--secret-file", secret]

    def join_words(self):
        return ["--bootstrap=yes", "--join", ",".join(f"cache-{i}.test:{self.base + i}" for i in range(3))]


def test_nodes_whose_names_lead_only_to_ipv6_form_a_cluster_and_return(tmp_path):
    (tmp_path / "secret").write_text("the secret of this cluster, which is long enough")
    (tmp_path / "secret").chmod(0o600)
    with Names() as names:
        (names.folder / "hosts").write_text("".join(f"fd00::1{i} cache-{i}.test\n" for i in range(3)))
        for index in range(3):
            ip("-n", names.namespace.name, "address", "add", f"fd00::1{index}/128", "dev", "lo", "nodad")
        with Ipv6Cluster(names, tmp_path / "secret") as cluster:
            cluster.kill_all()
            cluster.start_all()
            cluster.wait_formed()
            for node in cluster.nodes:
                wait_until(lambda: node.ask("SET", "key", node.name) == b"OK", 10, "it serves")
                with names.namespace, Raw(node.port, host="127.0.0.1") as probe:  # as torc-probe connects
                    assert probe.command("GET", "key") == node.name.encode()


def test_a_silent_name_server_holds_up_nobody():
    """Not even nodes that are announced by names which it alone knows."""
    with Names() as names, NamedCluster(names) as cluster:
        assert names.server_was_asked()
        cluster[2].kill()
        wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 20)
        cluster[1].kill()
        cluster[1].start()
        wait_until(lambda: cluster[1].ask("SET", "key", "value") == b"OK", what="it serves")
        wait_until(lambda: cluster.info(cluster[1])["cluster_nodes_syncing"] == "0", what="it is up again")


def test_a_silent_name_server_does_not_keep_a_check_from_ending(tmp_path):
    """The check looks the names of --join up, to compare their routes with the announced address."""
    with Names() as names:
        subprocess.run(["ip", "netns", "exec", names.namespace.name, NODE, "--check-config", "--state-dir",
                        tmp_path, "--join", "a.test:7001,b.test:7001"], timeout=20, check=True)
        assert names.server_was_asked()
