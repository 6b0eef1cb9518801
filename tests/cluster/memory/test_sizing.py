"""The example of docs/sizing.md follows from the page's rules, and a cluster that is sized by these rules,
for a fraction of the keys, has room to lose a node."""

import re

import pytest

from persisted import data_files, ok, persisting
from ring_tool import run
from torc_cluster import ROOT, encode, parse_info, wait_until

PAGE = (ROOT / "docs" / "sizing.md").read_text()
FRACTION = 200


def figure(name):
    number, unit = re.search(rf"^\| {name}[^|]* \| ([\d.]+) ?(\w*) \|$", PAGE, re.MULTILINE).groups()
    return float(number) * {"": 1, "million": 1e6, "GB": 1e9}[unit]


def sizes(keys):
    """The data, the memory and the disk of a node."""
    formulas = re.findall(r"data per node × ([\d.]+) \+ (\d+) MB", PAGE)
    (memory_factor, memory_mb), (disk_factor, disk_mb) = formulas
    per_node = keys * figure("bytes for each key") * figure("copies") / (figure("nodes") - 1)
    return (per_node, per_node * float(memory_factor) + int(memory_mb) * 1e6,
            per_node * float(disk_factor) + int(disk_mb) * 1e6)


def test_the_example_follows_from_the_rules():
    per_node, memory, disk = sizes(figure("keys"))
    names = ("total data", "data per node", "`--memory`", "RAM", "disk")
    assert [figure(name) for name in names] == pytest.approx(
        [figure("keys") * figure("bytes for each key"), per_node, memory, memory * 1.25, disk], abs=0.06e9)


@pytest.mark.failover
def test_the_example_has_room_to_lose_a_node(new_cluster):
    keys = int(figure("keys") / FRACTION)
    _, memory, disk = sizes(keys)
    cluster = persisting(new_cluster, int(figure("nodes")), "everysec", "--memory", int(memory),
                         "--eviction", "none", "--copies", int(figure("copies")), "--lease-ms", 3000)

    def write_all(letter):
        with cluster[0].raw(limit=60) as raw:
            for first in range(0, keys, 1000):
                raw.send(b"".join(encode("SET", f"session:{number:012}", letter * 200, "EX", 3600)
                                  for number in range(first, first + 1000)))
                assert {raw.reply() for _ in range(1000)} == {b"OK"}

    write_all("a")
    used = sum(int(parse_info(node.ask("INFO", "memory", direct=True))["used_memory"])
               for node in cluster.nodes)
    assert used / figure("copies") / keys == pytest.approx(figure("bytes for each key"), rel=0.05)
    name = ok(cluster[-1], "CLUSTER", "MYID")
    cluster[-1].kill()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 30)
    ok(cluster[0], "CLUSTER", "FORGET", name)
    cluster.wait_formed(120)
    write_all("b")
    wait_until(lambda: run(cluster, "status")[0] == 0, 30)
    assert ok(cluster[0], "DBSIZE") == keys
    for node in cluster.running():
        assert sum(path.stat().st_size for path in data_files(node)) < disk
