"""Files that released nodes have written, which every later version must open. After a release, add its
commit to tools/released_commits.txt, and run

    /usr/bin/python3 tests/cluster/data_samples.py COMMIT

data_files/COMMIT.tar.xz has the state directory of one node for each mode of persistence and each way to
end. Each has a checkpoint, a recovery, later writes and settings; `contents.txt` lists the node's keys.
state_files/COMMIT.state is from the last node of a cluster of three."""

import itertools
import pathlib
import shutil
import sys
import tarfile

from persisted import MODES, arguments, contents, fill, kill_all, ok, start_all, stop_all
from recovery import fast_arguments
from released import released
from ring_tool import address
from torc_cluster import Cluster

FOLDER = pathlib.Path(__file__).parent / "data_files"
STATE_FOLDER = pathlib.Path(__file__).parent / "state_files"
ENDS = {"crash": kill_all, "stop": stop_all}
LIBRARY = "#!lua name=kept\nredis.register_function('answer', function() return 42 end)"


def write_history(cluster, mode):
    node = cluster[0]
    fill(node, large=False)
    ok(node, "RPUSH", "in pieces", *["element" * 20] * 5000)
    ok(node, "CONFIG", "SET", "persist", mode, "timeout", 777)
    ok(node, "ACL", "SETUSER", "reader", "on", ">word", "~*", "+get", "db=0")
    ok(node, "FUNCTION", "LOAD", LIBRARY)
    ok(node, "APPEND", "text", " three")
    ok(node, "SAVE")
    kill_all(cluster)
    start_all(cluster)
    ok(node, "TORC.GROUP", "ADD", "jobs", "KEEP", "PREFIXES", "key:1")
    with node.raw() as raw:
        for words in (["MULTI"], ["INCR", "left"], ["LPOP", "in pieces"], ["DEL", "set"], ["EXEC"]):
            raw.command(*words)
    ok(node, "XADD", "stream", "3-1", "f", "x")


def make_data_files(programs, name):
    with tarfile.open(FOLDER / f"{name}.tar.xz", "x:xz") as archive:
        for mode, end in itertools.product(MODES, ENDS):
            with Cluster(1, arguments(None), program=programs.node) as cluster:
                node = cluster[0]
                write_history(cluster, mode)
                if end == "crash" and mode != "always":
                    ok(node, "SAVE")
                (node.state_dir / "contents.txt").write_text(repr(contents(node)))
                ENDS[end](cluster)
                archive.add(node.state_dir, f"{mode}-{end}")


def make_state_file(programs, name):
    words = [*fast_arguments(lease_ms=2000), "--cluster-name", "kept", "--zone", "rack-1"]
    with Cluster(3, words, program=programs.node) as cluster:
        for node in cluster.nodes[1:]:
            node.expected_to_end = True
            programs.run_ring(cluster[0], "remove", address(node), "--yes", "--watch")
            node.kill()
            cluster.wait_formed()
        assert cluster[0].terminate() == 0
        shutil.copyfile(cluster[0].state_dir / "node.state", STATE_FOLDER / f"{name}.state")


if __name__ == "__main__":
    make_data_files(released(sys.argv[1]), sys.argv[1][:12])
    make_state_file(released(sys.argv[1]), sys.argv[1][:12])
