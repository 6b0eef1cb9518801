"""The state directories in data_files/, which every later version must open. To add one for a new format:

    /usr/bin/python3 tests/cluster/data_samples.py NAME

Then name it in test_persistence_files.py. Each is that of one node after a crash. It has a checkpoint,
a recovery and a log, and what the node had in `contents.txt`."""

import pathlib
import sys
import tarfile

from persisted import arguments, contents, fill, kill_all, ok, start_all
from torc_cluster import Cluster

FOLDER = pathlib.Path(__file__).parent / "data_files"


def make(name):
    with Cluster(1, arguments(None)) as cluster:
        node = cluster[0]
        fill(node, large=False)
        ok(node, "RPUSH", "in pieces", *["element" * 20] * 5000)
        ok(node, "CONFIG", "SET", "persist", "everysec")
        ok(node, "APPEND", "text", " three")
        ok(node, "SAVE")
        kill_all(cluster)
        start_all(cluster)
        with node.raw() as raw:
            for words in (["MULTI"], ["INCR", "left"], ["LPOP", "in pieces"], ["DEL", "set"], ["EXEC"]):
                raw.command(*words)
        ok(node, "XADD", "stream", "3-1", "f", "x")
        ok(node, "SAVE")
        (node.state_dir / "contents.txt").write_text(repr(contents(node)))
        kill_all(cluster)
        with tarfile.open(FOLDER / f"{name}.tar.xz", "x:xz") as archive:
            archive.add(node.state_dir, ".")


if __name__ == "__main__":
    make(sys.argv[1])
