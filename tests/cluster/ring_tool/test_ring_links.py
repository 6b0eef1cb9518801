"""torc-ring links, and all other places that name a slow node."""

import contextlib
import json
import re
import urllib.error

import pytest
import redis

from http_port import fetch, scrape
from ring_tool import PROBLEM, WELL, address, run, well
from starved import starved, wait_probed
from torc_cluster import wait_until

EVIDENCE = r"is slow: 2 nodes waited \d+ ms for it, and used to wait \d+ ms\. "


def test_each_node_reports_its_links(cluster):
    """A busy machine may make a link lag, so no state is expected."""
    wait_probed(cluster)
    pairs = {(address(one), address(other)) for one in cluster.nodes for other in cluster.nodes
             if one is not other}
    _, out, err = run(cluster, "links")
    assert err == "" and set(re.findall(r"^(\S+:\d+) +(\S+:\d+) +\d", out, re.MULTILINE)) == pairs
    nodes = json.loads(run(cluster, "links", "--json")[1])["nodes"]
    assert {(f"127.0.0.1:{node['port']}", f"127.0.0.1:{link['port']}")
            for node in nodes for link in node["links"] if link["small_usual_us"] > 0} == pairs
    assert b"# Links" not in cluster[0].ask("INFO")

    def has_metrics():
        metrics = scrape(cluster[0])
        return all(metrics.all(f"torc_link_{name}_seconds", peer=address(cluster[1]))
                   for name in ("delay", "usual_delay", "large_delay", "disk_delay"))

    wait_until(has_metrics, 20)


def wait_logged(nodes, level, slow, pattern):
    line = re.compile(rf" {level} .*node \w{{8}} \({address(slow)}\) {pattern}")
    wait_until(lambda: all(line.search(node.log()) for node in nodes), 60, pattern)


@pytest.mark.failover
@pytest.mark.long
def test_a_slow_node_is_named_at_each_step(new_cluster):
    cluster = new_cluster(3)
    first, _, slow = cluster.nodes
    wait_probed(cluster)

    def stage():
        samples = scrape(first).all("torc_cluster_node_trouble", address=address(slow), kind="slow")
        return [sample.value for sample in samples]

    def writes_exclude_it():
        with contextlib.suppress(redis.ResponseError):
            first.client().mset({f"key:{number}": 1 for number in range(20)})
        return stage() == [3]

    with starved(slow):
        wait_logged(cluster.nodes, "warning", slow, EVIDENCE + "It is set aside")
        assert stage() == [2]
        code, out, _ = run(cluster, "status")
        assert code == PROBLEM and re.search(EVIDENCE, " ".join(out.split())) and " aside " in out
        code, out, _ = run(cluster, "links")
        assert code == PROBLEM and re.search(rf"{address(first)} +{address(slow)} .* (slow|lags)\n", out)
        assert "cannot take slots over. It is slow" in str(slow.ask("CLUSTER", "FAILOVER"))
        (trouble,) = filter(None, (node["trouble"] for node in json.loads(fetch(first, "/view"))["nodes"]))
        assert trouble["set_aside"] and re.match(EVIDENCE, trouble["text"])

        wait_until(writes_exclude_it, 60)
        wait_logged(cluster.nodes, "warning", slow, EVIDENCE + "It is excluded")
        with pytest.raises(urllib.error.HTTPError) as refusal:
            fetch(slow, "/readyz")
        assert re.search("this node " + EVIDENCE + "It is excluded", refusal.value.read().decode())
        slow.wait_for_log("does not serve: it is set aside", 20)
    wait_logged([first], "info", slow, "is let back")
    wait_logged(cluster.nodes, "info", slow, "is well again")
    wait_until(lambda: run(cluster, "status")[0] == WELL, 30)
    assert "no majority" not in slow.log()
    assert stage() == [] and " ok\n" in well(cluster, "links")
