"""What tenants, the prefixes, the curve, MEMORY, the metrics and memcached's stats say of flash."""

import json
import os
import re

import pytest

from http_port import scrape
from ring_tool import well
from torc_cluster import ROOT, pairs, parse_info, wait_until

COUNT, SIZE = 200, 4000
ALL = COUNT * SIZE


@pytest.fixture
def cluster(new_cluster, tmp_path):
    return new_cluster(1, ["--memory", "1gb", "--flash-dir", str(tmp_path / "flash"), "--flash-size", "16mb",
                           "--metrics-prefixes", "page:"])


def info(node, section):
    return parse_info(node.ask("INFO", section))


def write(node, prefix="page:", database=0):
    node.client(db=database).mset({f"{prefix}{number}": os.urandom(SIZE) for number in range(COUNT)})


def move_out(node, size):
    node.ask("DEBUG", "FLASH-ALL", 1)
    wait_until(lambda: int(info(node, "flash")["flash_value_bytes"]) == size)
    node.ask("DEBUG", "FLASH-ALL", 0)


def set_tenant(node, *words):
    wait_until(lambda: node.ask("TORC.TENANT", "SET", *words) == b"OK")


def size_of(node, tenant):
    return int(re.search(r",bytes=(-?\d+)", info(node, "tenants")[f"tenant_{tenant}"])[1])


def is_about(size, values):
    return values * SIZE <= size < values * SIZE * 1.1 + 1000


@pytest.mark.parametrize("databases", [1, 2])
def test_the_census_finds_a_tenants_values_on_flash(cluster, databases):
    """The same names are in the same slots. Only memory counts as kept."""
    node = cluster[0]
    for database in range(databases):
        write(node, "{a}", database)
    move_out(node, databases * ALL)
    set_tenant(node, "first", "DB", 0, "EVICT", "never", "LIMIT", "10mb")
    wait_until(lambda: is_about(size_of(node, "first"), COUNT))
    wait_until(lambda: 0 < int(info(node, "tenants")["kept_bytes"]) < ALL / 10)


def test_only_a_tenant_that_evicts_may_have_a_limit_beyond_the_memory(cluster):
    set_tenant(cluster[0], "pages", "DB", 1, "LIMIT", "100gb")
    refusal = cluster[0].ask("TORC.TENANT", "SET", "kept", "DB", 2, "EVICT", "never", "LIMIT", "2gb")
    assert "MB fit" in str(refusal)


def test_a_lower_limit_evicts_just_enough_from_flash(cluster):
    node = cluster[0]
    write(node)
    move_out(node, ALL)
    set_tenant(node, "pages", "PREFIX", "page:", "LIMIT", ALL // 2)
    wait_until(lambda: node.ask("DBSIZE") <= COUNT // 2 + 2)
    wait_until(lambda: is_about(size_of(node, "pages"), node.ask("DBSIZE")))
    assert node.ask("DBSIZE") > COUNT * 0.4


@pytest.mark.parametrize("way", ["DEL", "script", "two tenants"])
def test_a_deletion_from_flash_frees_a_full_tenant_at_once(cluster, way):
    """In one pipeline, so that hardly a census can correct the charge."""
    node = cluster[0]
    write(node, "{a}")
    move_out(node, ALL)
    set_tenant(node, "kept", "PREFIX", "{a}", "EVICT", "never", "LIMIT", ALL * 11 // 10)
    wait_until(lambda: is_about(size_of(node, "kept"), COUNT))
    keys = [f"{{a}}{number}" for number in range(COUNT // 2)]
    write_again = ["SET", "{a}new", "x" * (ALL // 4)]
    assert "OOM" in str(node.ask(*write_again))
    pipeline = node.client().pipeline(transaction=False)
    if way == "script":
        pipeline.eval("return redis.call('del', unpack(KEYS))", len(keys), *keys)
    else:
        pipeline.delete(*keys, *(["other{a}"] if way == "two tenants" else []))
    assert pipeline.execute_command(*write_again).execute() == [len(keys), True]


def test_memory_and_flash_are_told_apart(cluster):
    node = cluster[0]
    write(node)
    assert node.ask("MEMORY", "USAGE", "page:1") > SIZE
    assert b"on_flash" not in node.ask("DEBUG", "OBJECT", "page:1")
    move_out(node, ALL)
    assert node.ask("MEMORY", "USAGE", "page:1") < 100
    assert pairs(node.ask("MEMORY", "STATS"))[b"flash.bytes"] == ALL
    assert b"1 MiB of values on flash" in node.ask("MEMORY", "DOCTOR")
    stats = pairs(node.ask("ITEM.STATS"))
    assert (stats[b"extstore_objects_used"], stats[b"extstore_limit_maxbytes"]) == (b"200", b"16777216")

    (row,) = json.loads(well(cluster, "--json", "prefixes"))["prefixes"]
    assert row["flash_bytes"] == ALL and row["bytes"] < ALL / 10
    head, line = well(cluster, "prefixes").splitlines()[:2]
    assert head.endswith(" flash") and line.endswith(" 781k") and len(head) == len(line) < 80

    metrics = scrape(node)
    table = (ROOT / "node/admin/metric_table.c").read_text()
    files = [*(ROOT / "deploy/monitoring").iterdir(), ROOT / "docs/reference.md"]
    others = "".join(file.read_text() for file in files)
    assert set(re.findall(r"torc_flash_\w+", table + others)) <= metrics.names
    assert metrics.value("torc_flash_value_bytes") == ALL
    assert metrics.value("torc_prefix_flash_bytes", prefix="page:") == ALL
    assert node.ask("DEBUG", "OBJECT", "page:1").endswith(b" on_flash:1")


@pytest.mark.long
def test_the_curve_counts_the_file(new_cluster, tmp_path):
    """The keys take 60 % of memory and file, and are read at random."""
    cluster = new_cluster(1, ["--memory", "64mb", "--flash-dir", str(tmp_path), "--flash-size", "256mb"])
    client, keys = cluster[0].client(), 40_000
    for first in range(0, keys, 100):
        client.mset({f"{{{first}}}{number}": os.urandom(SIZE) for number in range(first, first + 100)})
    assert cluster[0].ask("DBSIZE") > 0.95 * keys
    for _ in range(1000):
        pipeline = client.pipeline(transaction=False)
        for number in (int.from_bytes(os.urandom(4), "big") % keys for _ in range(100)):
            pipeline.strlen(f"{{{number // 100 * 100}}}{number}")
        pipeline.execute()
    curve = json.loads(well(cluster, "--json", "curve"))
    ratios = {point["factor"]: point["hit_ratio"] for point in curve["points"]}
    assert ratios[2] - ratios[1] < 0.02 and 0.55 < ratios[0.5] < 0.95 and 0.2 < ratios[0.25] < 0.55, ratios
    assert "--flash-size" in curve["summary"]
