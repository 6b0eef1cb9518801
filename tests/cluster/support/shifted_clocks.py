"""Nodes whose wall clocks a test can set ahead, and correct again, while they run."""

import os

from torc_cluster import BUILD, Cluster, Node


class ShiftedNode(Node):
    def __init__(self, cluster, index, port, arguments):
        super().__init__(cluster, index, port, arguments)
        self.shift_file = cluster.folder / f"shift-{index}"
        self.shift_file.touch()
        self.runner = ("env", f"LD_PRELOAD={BUILD / 'tests' / 'programs' / 'libshifted-clock.so'}",
                       f"TORC_TEST_CLOCK_FILE={self.shift_file}")

    def set_ahead(self, seconds):
        os.truncate(self.shift_file, seconds)


class ShiftedCluster(Cluster):
    node_class = ShiftedNode
