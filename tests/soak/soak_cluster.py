"""The nodes of a soak, each with a network namespace and a disk of its own."""

import shutil

import ring_tool
from disks import SmallDisk
from netns import NetCluster, NetNode, Network
from secure_cluster import Keys
from servers import Target
from torc_cluster import MEMCACHED_PORT, PATIENCE, REPLICA_PORT, SENTINEL_PORT, parse_info

NODES = 5
PLACES = NODES + 1  # a node joins before another one leaves
COPIES = 2
PREFIX = "~"  # of the keys in database 0 that come and go by themselves
LIMIT_SECONDS = 300  # for whatever takes as long as the data is large
# Any port is free in a node's own namespace.
TLS_PORT, TLS_REPLICA_PORT, TLS_MEMCACHED_PORT = 6380, 6381, 6382
DISK_FACTOR = 6  # the manual asks for four times the data, and compressed keys count with their plain size


class SoakNode(NetNode):
    def __init__(self, cluster: "SoakCluster", index: int, port: int, arguments: list[str]) -> None:
        self.disk = cluster.disks[index]
        self.data_dir = self.disk.folder / "data"
        self.socket_path = cluster.folder / f"node-{index}.socket"
        # The helpers of the tests connect to 127.0.0.1, and the certificate names it.
        super().__init__(cluster, index, port, [
            *arguments, "--bind", "0.0.0.0", "--zone", "abc"[index % 3], "--data-dir", self.data_dir,
            "--unixsocket", self.socket_path])

    def forget(self) -> None:
        super().forget()
        shutil.rmtree(self.data_dir, ignore_errors=True)

    def figures(self, section: str) -> dict[str, str]:
        return parse_info(self.ask("INFO", section))


class SoakCluster(NetCluster):
    """`nodes` are the members. The first of them is never restarted."""

    node_class = SoakNode

    def __init__(self, network: Network, megabytes: int, threads: int) -> None:
        super().__init__(network)
        self.count = NODES
        self.megabytes = megabytes
        self.disks: list[SmallDisk] = []
        keys = Keys(self.folder / "keys")
        self.context = keys.context(keys.pair("client"))
        # The checker's keys have no expiry, so a volatile policy spares them. A group with --keep would
        # spare them too, but in one slot, which most faults miss.
        self.arguments = [str(word) for word in (
            "--threads", threads, "--memory", f"{megabytes}mb", "--eviction", "volatile-lru",
            "--compress", "auto",
            "--copies", COPIES, "--lease-ms", int(2000 * PATIENCE), "--persist", "everysec",
            "--replica-reads", "yes", "--notify-keyspace-events", "KEA", "--secret-file", keys.secret,
            "--sentinel-port", SENTINEL_PORT, "--replica-port", REPLICA_PORT, "--memcached-port",
            MEMCACHED_PORT, "--tls-port", TLS_PORT, "--tls-replica-port", TLS_REPLICA_PORT,
            "--tls-memcached-port", TLS_MEMCACHED_PORT, *keys.options())]

    def add(self, *arguments: str) -> SoakNode:
        """At the first free place, which a removed node may have left."""
        index = min(set(range(PLACES)) - {node.index for node in self.nodes})
        if index == len(self.disks):
            self.disks.append(SmallDisk(self.folder / f"disk-{index}", f"{DISK_FACTOR * self.megabytes}m"))
        node = SoakNode(self, index, self.base + index, [*self.arguments, *arguments, *self.join_words()])
        self.nodes.append(node)
        node.start().wait_answers()
        return node

    def wait_formed(self, limit: float = LIMIT_SECONDS) -> None:
        super().wait_formed(limit)

    def close(self, check: bool = True) -> None:
        while self.disks:  # nodes keep their open files, and can finish them
            self.disks.pop().remove()
        super().close(check)

    def ring(self, *words: object) -> tuple[int, str]:
        """torc-ring's exit code and output."""
        with self[0].namespace:
            process = ring_tool.begin(self, *words)
        with process:
            try:
                out, err = process.communicate(timeout=LIMIT_SECONDS * PATIENCE)
            finally:
                process.kill()
        return process.returncode, out + err

    def target(self, nodes: list[SoakNode], *options: object) -> Target:
        """For torc-bench, which runs beside the first node."""
        return Target([], [(node.host, node.port) for node in nodes], options, namespace=self[0].namespace)
