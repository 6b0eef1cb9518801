"""A node that restarts with another --zone, as a pod does that moves to another machine."""

import json

import pytest

from persisted import probe
from ring_tool import address, well
from torc_cluster import wait_until

KEYS = 1000


@pytest.mark.failover
@pytest.mark.parametrize("zones, new_zone, at_once", [("abc", "d", True), ("aabb", "b", False)])
def test_another_zone_costs_no_key(new_cluster, zones, new_zone, at_once):
    cluster = new_cluster(1, ["--threads", 1, "--zone", zones[0]], room=len(zones))
    cluster.arguments = ["--threads", "1"]
    for zone in zones[1:]:
        cluster.add("--zone", zone)
    cluster.wait_formed(60)
    node = cluster[1]
    assert node.ask("MSET", *(f"key:{number // 2}" for number in range(2 * KEYS))) == b"OK"

    def zone_in_view():
        view = json.loads(probe(cluster[0], "/view")[1])
        return next(each["zone"] for each in view["nodes"] if each["client_port"] == node.port)

    node.kill_process()
    node.arguments[node.arguments.index("--zone") + 1] = new_zone
    node.start().wait_answers()
    wait_until(lambda: probe(node, "/readyz")[0] == 200 and cluster.formed(), 60)
    assert node.ask("DBSIZE") == KEYS
    assert (zone_in_view() == new_zone) == at_once == ("stays in the zone" not in node.log())

    well(cluster, "drain", address(node), "--yes", "--watch")
    wait_until(lambda: zone_in_view() == new_zone, 60)
    well(cluster, "add", address(node), "--yes", "--watch")
    assert node.ask("DBSIZE") == KEYS
