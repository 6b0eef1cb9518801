"""The nodes of a soak, each with a network namespace and a disk of its own."""

import contextlib
import os
import shutil
import string

import ring_tool
from disks import SmallDisk
from netns import NetCluster, NetNode, Network
from secure_cluster import Keys
from servers import Target
from torc_cluster import BUILD, MEMCACHED_PORT, PATIENCE, REPLICA_PORT, SENTINEL_PORT, parse_info

NODES = 5
PLACES = NODES + 1  # a node joins before another one leaves
COPIES = 2
KEPT_GROUPS = 8
PREFIX = "~"  # of the keys in database 0 that come and go by themselves
LIMIT_SECONDS = 300  # for whatever takes as long as the data is large
# Any port is free in a node's own namespace.
TLS_PORT, TLS_REPLICA_PORT, TLS_MEMCACHED_PORT = 6380, 6381, 6382
DISK_FACTOR = 6  # the manual asks for four times the data, and compressed keys count with their plain size


def group_prefixes(groups: object) -> list[bytes]:
    assert isinstance(groups, list)
    return [prefix for group in groups for prefix in group[group.index(b"prefixes") + 1]]


def disk_limit(memory: dict[str, str]) -> int:
    """The bytes that docs/persistence.md allows the files of a node with this INFO memory."""
    saved = int(memory["compressed_bytes_before"]) - int(memory["compressed_bytes_after"])
    return 4 * (int(memory["used_memory"]) + saved) + (64 << 20)


def beside(taken: list[str], start: str) -> list[str]:
    """Prefixes for the usual keys that begin with `start`. None overlaps one that is taken."""
    letters = string.ascii_lowercase if start else string.ascii_letters + string.digits + "{"
    found = []
    for prefix in (start + letter for letter in letters):
        if not any(other.startswith(prefix) for other in taken):
            found.append(prefix)
        elif not start and prefix not in taken:
            found += beside(taken, prefix)
    return found


class SoakNode(NetNode):
    def __init__(self, cluster: "SoakCluster", index: int, port: int, arguments: list[str]) -> None:
        self.disk = cluster.disks[index]
        self.data_dir = self.disk.folder / "data"
        self.socket_path = cluster.folder / f"node-{index}.socket"
        self.flash_dir = cluster.folder / f"flash-{index}"  # not in memory, for O_DIRECT
        flash = ["--flash-dir", self.flash_dir, "--flash-size", f"{cluster.flash}mb"] if cluster.flash else []
        # The helpers of the tests connect to 127.0.0.1, and the certificate names it.
        super().__init__(cluster, index, port, [
            *arguments, "--bind", "0.0.0.0", "--zone", "abc"[index % 3], "--data-dir", self.data_dir,
            "--unixsocket", self.socket_path, *flash])

    def forget(self) -> None:
        super().forget()
        shutil.rmtree(self.data_dir, ignore_errors=True)

    def file_sizes(self) -> list[int]:
        sizes = []
        for path in [*self.state_dir.glob("*"), *self.data_dir.glob("*")]:
            with contextlib.suppress(FileNotFoundError):  # a rewrite has just ended
                sizes.append(path.stat().st_size)
        return sizes

    def figures(self, section: str) -> dict[str, str]:
        return parse_info(self.ask("INFO", section))


class SoakCluster(NetCluster):
    """`nodes` are the members. The first of them is never restarted."""

    node_class = SoakNode

    def __init__(self, network: Network, megabytes: int, threads: int, eviction: str, flash: int) -> None:
        super().__init__(network)
        self.count = NODES
        self.megabytes = megabytes
        self.flash = flash  # megabytes
        if flash:
            os.environ.update(LD_PRELOAD=str(BUILD / "tests" / "programs" / "libhanging-disk.so"),
                              TORC_TEST_HANG_FILE=str(self.folder / "hang"))
        self.evicts_any_key = not eviction.startswith("volatile")
        self.disks: list[SmallDisk] = []
        keys = Keys(self.folder / "keys")
        self.context = keys.context(keys.pair("client"))
        self.arguments = [str(word) for word in (
            "--threads", threads, "--memory", f"{megabytes}mb", "--eviction", eviction,
            "--compress", "auto",
            "--copies", COPIES, "--lease-ms", int(2000 * PATIENCE),
            "--persist", "off" if flash else "everysec",
            "--replica-reads", "yes", "--notify-keyspace-events", "KEA", "--secret-file", keys.secret,
            "--sentinel-port", SENTINEL_PORT, "--replica-port", REPLICA_PORT, "--memcached-port",
            MEMCACHED_PORT, "--tls-port", TLS_PORT, "--tls-replica-port", TLS_REPLICA_PORT,
            "--tls-memcached-port", TLS_MEMCACHED_PORT, *keys.options())]

    def keep_checked_keys(self) -> None:
        """A volatile policy spares the checkers' keys, which have no expiry. Other policies need groups with
        --keep for them. Those have few slots, so more faults miss these keys."""
        taken = [prefix.decode() for prefix in group_prefixes(self[0].ask("TORC.GROUP", "LIST"))]
        prefixes = [f"{PREFIX}use", "item:", *beside(taken, "")]
        groups = {f"kept{number}": prefixes[number::KEPT_GROUPS] for number in range(KEPT_GROUPS)}
        for name, own in (groups | {"carts": ["cart:"]}).items() if self.evicts_any_key else ():
            code, text = self.ring("group", "add", name, *own, "--keep", "--yes")
            assert code == 0, text

    def start_next(self, *arguments: str) -> SoakNode:
        """At the first free place, which a removed node may have left."""
        index = min(set(range(PLACES)) - {node.index for node in self.nodes})
        if index == len(self.disks):
            self.disks.append(SmallDisk(self.folder / f"disk-{index}", f"{DISK_FACTOR * self.megabytes}m"))
        node = SoakNode(self, index, self.base + index, [*self.arguments, *arguments, *self.join_words()])
        self.nodes.append(node)
        node.start()
        return node

    def add(self, *arguments: str) -> SoakNode:
        node = self.start_next(*arguments)
        node.wait_answers()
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
