"""A container that limits nothing. The node reads its limit, and the available memory of its machine, from
files of the test. They cover the real ones in a mount namespace of its own."""

import pathlib

from torc_cluster import Cluster, Node


class Container:
    def __init__(self, folder):
        self.folder = folder
        mounts = [line.split() for line in pathlib.Path("/proc/self/mounts").read_text().splitlines()]
        places = [place for _, place, kind, options, *_ in mounts
                  if kind == "cgroup2" or (kind == "cgroup" and "memory" in options.split(","))]
        assert places, "these tests need a mounted cgroup file system"
        covers = "".join(f'mount --bind "$0" {place} && ' for place in places)
        covers += 'mount --bind "$0/meminfo" /proc/meminfo && '
        self.runner = ("unshare", "--mount", "sh", "-c", covers + 'exec "$@"', str(folder))
        folder.mkdir()
        self.set_limit(1000)
        (folder / "meminfo").touch()
        self.set_available(1000)

    def set_limit(self, megabytes):
        for name in ("memory.max", "memory.limit_in_bytes"):
            (self.folder / name).write_text(f"{megabytes << 20}\n")

    def set_available(self, megabytes):
        with open(self.folder / "meminfo", "r+") as file:  # the mount holds on to this very file
            file.write(f"MemAvailable: {megabytes << 10:12} kB\n")

    def cluster(self, *options, count=1):
        cluster = Cluster(count, ["--threads", 1, *options])
        cluster.node_class = type("ContainedNode", (Node,), {"runner": self.runner})
        return cluster
