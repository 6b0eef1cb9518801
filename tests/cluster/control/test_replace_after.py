"""CONFIG SET replace-after: an operator can take a machine away for longer than the nodes' options allow."""

import pytest

from filling import fill, numbered
from node_figures import counter
from persisted import ok, setting
from recovery import fast_arguments, status
from ring_tool import run
from torc_cluster import wait_until

KEYS = numbered("key:", 300)


def member(cluster, node):
    return next(each for each in status(cluster[0])["nodes"] if each["port"] == node.port)


@pytest.mark.failover
def test_the_value_of_the_cluster_overrules_the_options(new_cluster):
    cluster = new_cluster(3, [*fast_arguments(), "--replace-after", 1])
    fill(cluster[0], KEYS)
    ok(cluster[1], "CONFIG", "SET", "replace-after", 86400)
    assert [setting(node, "replace-after") for node in cluster.nodes] == ["86400"] * 3
    assert "replace-after" not in run(cluster, "status")[1]

    cluster[2].kill()
    wait_until(lambda: member(cluster, cluster[2])["status"] == "down", 30)
    failed_at = counter(cluster[0], "uptime_in_seconds")
    wait_until(lambda: counter(cluster[0], "uptime_in_seconds") >= failed_at + 3)  # the option says 1 s
    assert member(cluster, cluster[2])["weight"] == 1 and not status(cluster[0])["changing"]
    assert status(cluster[0])["replace_after_seconds"] == 86400
    assert "will be rebuilt in 24 h; they wait because" in " ".join(run(cluster, "status")[1].split())

    # The time counts from the failure, so a lower value acts at once.
    ok(cluster[0], "CONFIG", "SET", "replace-after", 2)
    wait_until(lambda: member(cluster, cluster[2])["weight"] == 0, 30)
    wait_until(lambda: status(cluster[0])["slots_short"] == 0, 30)
    assert cluster[0].client().exists(*KEYS) == len(KEYS)

    cluster[2].start().wait_answers()
    wait_until(lambda: setting(cluster[2], "replace-after") == "2", 30)
