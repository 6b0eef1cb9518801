"""Clusters whose folders are stored as samples, and are opened again by a later version.

A stored view names the ports of its nodes, and a node sends to them. So such a cluster always has the same
ports, in a network namespace of its own. While it exists, the thread that made it is in that namespace, and
so are the programs that it starts."""

import ast
import os
import pathlib
import subprocess
import tarfile

from netns import Namespace, remove_leftovers
from persisted import value, wait_ready
from released import COMMITS
from torc_cluster import NODE, PATIENCE, encode
from upgrade_steps import wait_upgraded
from users import LockedCluster

FOLDER = pathlib.Path(__file__).parent / "cluster_files"
FIRST_PORT = 7001
OPTIONS = ["--lease-ms", int(2000 * PATIENCE), "--threads", 2, "--copies", 2]


def sample_path(form, level):
    return FOLDER / f"{COMMITS[level][:12]}-{form}.tar.xz"


def pack(folder, path):
    """The logs of the nodes are left out."""
    with tarfile.open(path, "x:xz") as archive:
        for each in sorted(folder.iterdir()):
            if each.suffix != ".log":
                archive.add(each, each.name)


def unpack(path, folder):
    subprocess.run(["tar", "-xJf", path, "--no-same-owner", "-C", folder], check=True)


def contents(node):
    """As persisted.contents, but it reads all strings in one round trip, and counts the keys too."""
    found = {}
    with node.raw(limit=30) as raw:
        for database in (0, 5):
            raw.command("SELECT", database)
            keys = raw.command("KEYS", "*")
            assert len(set(keys)) == len(keys) == raw.command("DBSIZE")
            raw.send(b"".join(encode("GET", key) + encode("PEXPIRETIME", key) for key in keys))
            for key, text, expiry in [(key, raw.reply(), raw.reply()) for key in keys]:
                found[database, key] = text if isinstance(text, bytes) else value(raw, key), expiry
    return found


class SampleCluster(LockedCluster):
    """It begins without nodes. Options may name files in its folder, in which the nodes run."""

    def __init__(self, program=NODE):
        super().__init__(0, OPTIONS, credentials=None, program=program)
        self.base = FIRST_PORT
        self.namespace = None

    def __enter__(self):
        remove_leftovers()
        self.namespace = Namespace(f"torc-test-{os.getpid()}-sample")
        self.namespace.__enter__()
        self.live.append(self)
        return self

    def close(self, check=True):
        if not check:
            print(self.log_tails())  # the block has failed, and the logs go with the folder
        try:
            super().close(check)
        finally:
            self.namespace.__exit__()
            self.namespace.close()

    def load(self, form, level):
        """Unpacks a sample. Its nodes do not run yet, so that a test can look at their files."""
        unpack(sample_path(form, level), self.folder)
        for index in range(len(list(self.folder.glob("node-*")))):
            join = ["--join", f"127.0.0.1:{FIRST_PORT}"] if index > 0 else []
            self.nodes.append(self.node_class(self, index, FIRST_PORT + index, [*self.arguments, *join]))
        return self

    def open(self, *options):
        """Starts the nodes, and waits until they serve at the level of this version."""
        for node in self.nodes:
            node.arguments += options
            node.log_start = len(node.log())
            node.start()
        wait_ready(self)
        wait_upgraded(self)
        self.wait_formed()

    def note(self, name, fact):
        """Keeps a fact with the sample."""
        (self.folder / f"{name}.txt").write_text(repr(fact))

    def noted(self, name):
        return ast.literal_eval((self.folder / f"{name}.txt").read_text())
