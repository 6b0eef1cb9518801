"""After a restart of all nodes, a node that cannot load its slots gives way to the nodes that can.
The simulator checks the times: tests/sim/real/power_cuts.h."""

import shutil

import pytest

from filling import fill, numbered
from persisted import is_ready, kill_all, ok, persisting, start, wait_ready
from torc_cluster import BUILD, SLOT_COUNT, wait_until

pytestmark = pytest.mark.failover

KEYS = numbered("key:", 3000)
GIVES_WAY = "this node cannot load"
FULL = 0  # as a bandwidth; the node cannot come up with such a disk


@pytest.fixture(autouse=True)
def narrow_disks(monkeypatch):
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "libnarrow-disk.so"))


def lose_the_last_nodes_files(cluster):
    fill(cluster[0], KEYS)
    kill_all(cluster)
    shutil.rmtree(cluster[2].state_dir / "data")


def restart_with_a_full_disk(new_cluster):
    cluster = persisting(new_cluster, 3, "always")
    lose_the_last_nodes_files(cluster)
    (cluster[2].state_dir / "bandwidth").write_text(str(FULL))
    start(cluster.nodes)
    wait_until(lambda: is_ready(cluster[0]) and is_ready(cluster[1]), 30, "the nodes with files are ready")
    return cluster


def finish_refill(cluster):
    (cluster[2].state_dir / "bandwidth").unlink()
    wait_ready(cluster)


def test_the_other_nodes_serve_before_it_is_refilled(new_cluster):
    cluster = restart_with_a_full_disk(new_cluster)
    assert ok(cluster[0], "DBSIZE") == len(KEYS)
    info = cluster.info(cluster[0])
    assert (int(info["cluster_slots_ok"]), info["cluster_nodes_syncing"]) == (SLOT_COUNT, "1")
    assert [GIVES_WAY in node.log() for node in cluster.nodes] == [False, False, True]

    finish_refill(cluster)
    cluster[0].kill_process()
    wait_until(lambda: cluster[2].ask("DBSIZE") == len(KEYS), 30, "its copies have all keys")
