"""Nodes that are started as process 1 of a namespace, as in a container."""

import pathlib

from torc_cluster import PATIENCE, Cluster, Node


class FirstProcessNode(Node):
    """Process 1 is the watcher. `unshare` passes its exit code on."""

    runner = ("unshare", "--pid", "--fork", "--kill-child")

    def pids(self):
        """Of the watcher and the node, as seen from outside."""
        [watcher] = self.children()
        return watcher, int(pathlib.Path(f"/proc/{watcher}/task/{watcher}/children").read_text())

    def wait_ended(self):
        self.expected_to_end = True
        return self.process.wait(timeout=20 * PATIENCE)


class FirstProcessCluster(Cluster):
    node_class = FirstProcessNode
