"""--memory beside the limit of a container. The node reads that limit from files of the test, which cover the
real ones in a mount namespace of its own."""

import pathlib
import subprocess

import pytest

from findings import of_status
from ring_tool import WELL, address, run
from torc_cluster import NODE, PATIENCE, Cluster, Node, wait_until

WARNING = "limit of 1000 MiB, so the kernel may kill this node when it fills. Set --memory 800mb"


class Container:
    def __init__(self, folder):
        self.folder = folder
        mounts = [line.split() for line in pathlib.Path("/proc/self/mounts").read_text().splitlines()]
        places = [place for _, place, kind, options, *_ in mounts
                  if kind == "cgroup2" or (kind == "cgroup" and "memory" in options.split(","))]
        assert places, "these tests need a mounted cgroup file system"
        covers = "".join(f'mount --bind "$0" {place} && ' for place in places)
        self.runner = ("unshare", "--mount", "sh", "-c", covers + 'exec "$@"', str(folder))
        folder.mkdir()
        self.set_limit(1000)

    def set_limit(self, megabytes):
        for name in ("memory.max", "memory.limit_in_bytes"):
            (self.folder / name).write_text(f"{megabytes << 20}\n")

    def cluster(self, *options):
        cluster = Cluster(1, ["--threads", 1, *options])
        cluster.node_class = type("ContainedNode", (Node,), {"runner": self.runner})
        return cluster


@pytest.fixture(name="container")
def container_fixture(tmp_path):
    return Container(tmp_path / "cgroup")


def status_warns(cluster):
    return "small-container" in dict(of_status(address(cluster[0])))


@pytest.mark.parametrize("memory, warns", [("2gb", True), ("1000mb", True), ("0", True), ("999mb", False),
                                           (None, False)])
def test_a_check_warns_and_succeeds(container, tmp_path, memory, warns):
    options = ["--check-config", "--state-dir", tmp_path / "state", *(["--memory", memory] if memory else [])]
    done = subprocess.run([*container.runner, NODE, *options], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=10 * PATIENCE, check=True)
    assert (WARNING in done.stderr) == warns, done.stderr


def test_the_log_and_status_warn_while_the_limit_is_too_high(container):
    with container.cluster("--memory", "1000mb") as cluster:
        node = cluster[0]
        node.wait_for_log(WARNING)
        code, out, _ = run(cluster, "status")
        assert code == WELL and "container's limit of 1000 MiB" in " ".join(out.split()), out
        assert node.ask("CONFIG", "SET", "memory", "800mb") == b"OK"
        assert not status_warns(cluster)

        assert node.ask("CONFIG", "SET", "memory", "2gb") == b"OK"
        assert status_warns(cluster)
        wait_until(lambda: node.log().count(WARNING) == 2)


@pytest.mark.long
def test_a_container_that_grows_ends_the_warning(container):
    with container.cluster("--memory", "2gb") as cluster:
        assert status_warns(cluster)
        container.set_limit(4000)
        wait_until(lambda: not status_warns(cluster), 20)
        assert cluster[0].log().count("the container's limit") == 1
