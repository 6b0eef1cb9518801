"""A node is being refilled, and a node that sends it slots crashes."""

import re

import pytest

import ring_tool
from half_refills import KEYS, count_down, crash_in_a_refill, keys_by_slot
from recovery import fast_arguments
from torc_cluster import wait_until

pytestmark = pytest.mark.failover


def emptied_by_restart(cluster):
    """As `status` says, once it knows that the node is down."""
    found = wait_until(lambda: re.search(r"Its restart would empty (\d+) slots.*",
                                         " ".join(ring_tool.run(cluster, "status")[1].split())), 20)
    return int(found[1]), found[0]


@pytest.mark.parametrize("end", ["restarts", "is-forgotten"])
@pytest.mark.promise(2, cases=["restarts"])
def test_finished_slots_survive_their_source(new_cluster, end):
    cluster = new_cluster(3, [*fast_arguments(lease_ms=4000), "--replace-after", 0])
    source_id = cluster[1].ask("CLUSTER", "MYID")
    finished, unfinished = crash_in_a_refill(cluster)
    assert emptied_by_restart(cluster)[0] == len(unfinished)
    if end == "restarts":
        cluster[1].start()
    else:
        cluster[0].ask("CLUSTER", "FORGET", source_id)
    cluster.wait_formed(40)
    assert cluster[0].ask("DBSIZE") == len(KEYS) - len(unfinished)
    assert set(cluster[0].ask("MGET", *finished)) == {b"new"}
    assert sum(sum(keys_by_slot(node)) for node in cluster.running()) == 2 * (len(KEYS) - len(unfinished))
    cluster[0].wait_for_log("less those that a refill had finished")


def test_older_keys_can_be_chosen_before_the_restart(new_cluster):
    cluster = new_cluster(3, [*fast_arguments(lease_ms=1000), "--replace-after", 0])
    cluster[0].client().mset(dict.fromkeys(KEYS, "old"))
    cluster[1].ask("CONFIG", "SET", "migration-rate", 1)
    cluster[2].pause()
    wait_until(lambda: count_down(cluster, cluster[0]) == count_down(cluster, cluster[1]) == 1, 20)
    cluster[0].client().mset(dict.fromkeys(KEYS, "new"))
    cluster[2].resume()
    wait_until(lambda: count_down(cluster, cluster[0]) == 0, 20)
    cluster[1].kill_process()
    wait_until(lambda: count_down(cluster, cluster[2]) == 1, 20)
    emptied, said = emptied_by_restart(cluster)
    assert emptied > 0 and f"in {emptied} of them, first send CONFIG SET last-copy-lost older" in said

    assert cluster[0].ask("CONFIG", "SET", "last-copy-lost", "older") == b"OK"
    assert f"empty 0 slots. {emptied} slots would go back to older keys" in emptied_by_restart(cluster)[1]
    cluster[1].start()
    cluster.wait_formed(40)
    values = cluster[0].ask("MGET", *KEYS)
    assert (values.count(b"old"), values.count(None)) == (emptied, 0)
    assert cluster[1].ask("CONFIG", "GET", "last-copy-lost")[1] == b"older"
