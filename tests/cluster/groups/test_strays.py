"""Slots go back to a state from before a change of the key groups. Each key must then be in the one slot
in which clients look for it. sim_real --script damage-and-groups has many more orders of events."""

import shutil

import pytest

from persisted import data_files, info, kill_all, ok, persisting, start, start_all, stop_all, wait_ready
from ring_tool import WELL, run
from torc_cluster import Raw, running_server, wait_until

pytestmark = pytest.mark.failover

KEYS = {b"p:%d" % number for number in range(1000)}
DATABASES = (0, 5)
MARK = b"the damage begins here"
ADD, REST, REMOVE = ["ADD", "g", "PREFIXES", "p:"], ["ADD", "g", "REST"], ["REMOVE", "g"]
# A crash right after a change repeats its cleanup. After this next change it does not.
NEXT = ["ADD", "h", "PREFIXES", "h:"]


def add_old_keys(cluster):
    """Writes the keys, and after them a mark into the log of each node."""
    for database in DATABASES:
        cluster[0].client(db=database).mset(dict.fromkeys(KEYS, "old"))
    ok(cluster[0], "SAVE")
    cluster[0].client(db=1).mset({f"mark:{number}": MARK for number in range(50)})
    ok(cluster[0], "SAVE")


def damage(node):
    path = data_files(node)[-1]
    data = bytearray(path.read_bytes())
    data[data.index(MARK)] ^= 1
    path.write_bytes(data)


def accept_loss(cluster, node):
    start(cluster.nodes)
    wait_until(lambda: info(node)["recovery_stage"] == "stuck", 30, "the node waits for the operator")
    ok(node, "TORC.RECOVER", "ACCEPT-LOSS")
    wait_ready(cluster)


def lose_changes(cluster, *changes):
    add_old_keys(cluster)
    for change in changes:
        ok(cluster[0], "TORC.GROUP", *change)
    kill_all(cluster)
    for node in cluster.nodes:
        damage(node)
    accept_loss(cluster, cluster[0])


def readable(cluster, database=0):
    """The keys and their values. KEYS must list each of them once, and no other."""
    client = cluster[0].client(db=database)
    found = {key: value for key, value in zip(KEYS, client.mget(KEYS)) if value is not None}
    assert sorted(client.keys()) == sorted(found)
    return found


@pytest.mark.recovery(cases=["add"])
@pytest.mark.parametrize("before, lost, after", ids=["add", "remove", "rest"], argvalues=[
    (None, [ADD, NEXT], REMOVE), (ADD, [REMOVE, NEXT], ADD), (None, [REST], REMOVE)])
def test_after_an_accepted_loss_each_key_is_in_its_slot(new_cluster, control_program, tmp_path,
                                                        before, lost, after):
    cluster = persisting(new_cluster, 3, "everysec")
    if before:
        ok(cluster[0], "TORC.GROUP", *before)
    lose_changes(cluster, *lost)
    expected = dict.fromkeys(KEYS, b"old")
    assert [readable(cluster, database) for database in DATABASES] == [expected] * len(DATABASES)

    assert ok(cluster[0], "DEL", "p:1") == 1
    ok(cluster[0], "SET", "p:2", "new")
    del expected[b"p:1"]
    expected[b"p:2"] = b"new"
    wait_until(lambda: run(cluster, "export", tmp_path / "dump.rdb")[0] == WELL, 30, "no view ends it")
    with running_server(control_program, "--dir", tmp_path) as port, Raw(port) as redis:
        wait_until(lambda: redis.command("PING") == b"PONG", what="Redis has loaded the export")
        assert (redis.command("DBSIZE"), redis.command("GET", "p:2")) == (len(expected), b"new")
    ok(cluster[0], "TORC.GROUP", *after)
    assert readable(cluster) == expected


def test_a_slot_that_has_lost_nothing_gets_no_deleted_key_back(new_cluster):
    cluster = persisting(new_cluster, 2, "everysec", "--copies", 1)
    damaged = next(node for node in cluster.nodes if node is not cluster.primary("g"))
    add_old_keys(cluster)
    ok(cluster[0], "TORC.GROUP", *ADD)
    ok(cluster[0], "TORC.GROUP", *NEXT)
    deleted = sorted(KEYS)[:500]
    ok(cluster[0], "DEL", *deleted)
    ok(cluster[0], "SAVE")
    kill_all(cluster)
    damage(damaged)
    accept_loss(cluster, damaged)
    assert set(readable(cluster)) == KEYS - set(deleted)
    assert set(readable(cluster, DATABASES[1])) == KEYS


@pytest.mark.parametrize("with_manifest", [False, True])
def test_an_older_copy_of_the_data_folder(new_cluster, tmp_path, with_manifest):
    """Without its manifest the node sees that the folder is old, and the operator accepts the loss."""
    cluster = persisting(new_cluster, 1, "everysec")
    folder = cluster[0].state_dir
    add_old_keys(cluster)
    stop_all(cluster)
    shutil.copytree(folder, tmp_path / "copy")
    start_all(cluster)
    ok(cluster[0], "TORC.GROUP", *ADD)
    ok(cluster[0], "SAVE")
    stop_all(cluster)
    shutil.rmtree(folder / "data")
    shutil.copytree(tmp_path / "copy" / "data", folder / "data")
    if with_manifest:
        shutil.copy(tmp_path / "copy" / "manifest", folder)
        start_all(cluster)
    else:
        accept_loss(cluster, cluster[0])
    assert set(readable(cluster)) == (set() if with_manifest else KEYS)
