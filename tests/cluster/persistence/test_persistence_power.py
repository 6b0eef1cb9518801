"""Power cuts: each node has an ext4 of its own, whose image is copied while all nodes are frozen.

TORC_POWER_CUTS=N sets the rounds for each mode (2); TORC_SEED=N repeats their choices:

    TORC_POWER_CUTS=50 /usr/bin/python3 -m pytest -q tests/cluster/persistence/test_persistence_power.py
"""

import os
import shutil
import signal
import time

import pytest

from disks import LoopDisk, run
from persisted import MODES, Bank, kill_all, ok, persisting, start, start_all, stop_all
from seeds import generator

ROUNDS = int(os.environ.get("TORC_POWER_CUTS", "2"))


@pytest.fixture
def move_to_disks(tmp_path):
    """Named before new_cluster, so that the disks outlast the nodes."""
    disks = []

    def move(cluster):
        stop_all(cluster)
        for node in cluster.nodes:
            disks.append(LoopDisk(tmp_path / f"disk-{node.index}", "256M"))
            node.state_dir = shutil.copytree(node.state_dir, disks[-1].folder / "state")
            run("sync", "--file-system", node.state_dir)
        start_all(cluster)
        return disks

    yield move
    for disk in disks:
        disk.remove()


def cut_power(cluster, disks):
    for node in cluster.nodes:
        node.signal(signal.SIGSTOP)
    for node in cluster.nodes:
        node.pause()
    for disk in disks:
        disk.cut_power()
    kill_all(cluster)
    for disk in disks:
        disk.come_back()


@pytest.mark.failover
@pytest.mark.parametrize("mode", MODES)
def test_the_cluster_comes_back_to_one_moment(move_to_disks, new_cluster, mode):
    """The pauses only choose where the cut falls: in a round of syncs, a checkpoint or a recovery."""
    choice = generator(mode)
    cluster = persisting(new_cluster, 3, mode, "--snapshot-every", 1)
    disks = move_to_disks(cluster)
    bank = Bank(cluster)
    for _ in range(ROUNDS):
        bank.open()
        bank.wait_transfers(choice.randrange(10, 100))
        saved = bank.acknowledged()
        ok(choice.choice(cluster.nodes), "SAVE")
        if choice.random() < 0.3:
            cluster[0].ask("BGREWRITEAOF")
        time.sleep(choice.random() ** 2)
        cut_power(cluster, disks)
        if choice.random() < 0.3:
            start(cluster.nodes)
            time.sleep(choice.random() * 3)
            cut_power(cluster, disks)
        start_all(cluster)
        bank.check(None if mode == "always" else saved)
