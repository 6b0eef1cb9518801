"""What `torc-ring status` says about kept keys, and about keys that should be kept."""

import json

import pytest

from filling import fill, numbered
from http_port import scrape
from memory_limit import MEGABYTE
from memory_peak import send
from ring_tool import run, well
from torc_cluster import wait_until


def findings(cluster):
    return {each["kind"]: each for each in json.loads(run(cluster, "status", "--json")[1])["findings"]}


def write(node, prefix, count, size):
    fill(node, numbered(prefix, count), "x" * size, may_refuse=True)


def test_a_kept_tenant_is_named_before_it_is_full(new_cluster):
    cluster = new_cluster(1)
    well(cluster, *"tenant set jobs --db 0 --evict never --limit 1mb --yes".split())
    write(cluster[0], "job:", 220, 4000)
    wait_until(lambda: "tenant-nearly-full" in findings(cluster))
    assert "the tenant jobs is nearly full" in well(cluster, "status")
    metrics = scrape(cluster[0])
    assert metrics.value("torc_tenant_kept", tenant="jobs") == 1 and metrics.value("torc_kept_ratio") == 0
    write(cluster[0], "job:", 300, 4000)
    wait_until(lambda: "tenant-full" in findings(cluster))


def test_a_tenant_that_scripts_grow_beyond_its_limit_is_named(new_cluster):
    cluster = new_cluster(1)
    well(cluster, *"tenant set jobs --db 0 --evict never --limit 100kb --yes".split())
    script = "redis.call('DEL', KEYS[1]) return redis.call('HSET', KEYS[1], 'field', ARGV[1])"
    assert set(send(cluster[0], [("EVAL", script, 1, number, "x" * 4000) for number in range(60)])) == {1}
    wait_until(lambda: "the tenant jobs is far over its limit" in run(cluster, "status")[1])
    assert "deletes before it adds" in str(findings(cluster)["tenant-full"])
    assert "OOM" in str(cluster[0].ask("EVAL", "#!lua\n" + script, 1, "next", "x"))


@pytest.mark.long
def test_the_advised_tenant_keeps_sessions_and_locks(new_cluster):
    cluster = new_cluster(1, ["--memory", 128 * MEGABYTE, "--eviction", "lru"])
    node = cluster[0]
    node.pin_overhead(112 * MEGABYTE)
    precious = ["PHPREDIS_SESSION:", ":1:django.contrib.sessions.", "shop:lock:"]
    for prefix in [*precious, "block:", "assessment:", "it's:session:"]:
        write(node, prefix, 2000, 100)
    write(node, "page:", 12000, 4000)
    command = findings(cluster)["sessions-evicted"]["command"].split()[3:]
    assert sorted(command[4:-4:2]) == sorted(precious)
    well(cluster, *command, "--yes")
    wait_until(lambda: "sessions-evicted" not in findings(cluster))
    write(node, "shop:lock:", 2000, 100)
    write(node, "page:", 12000, 4000)
    assert len(node.ask("KEYS", "shop:lock:*")) == 2000


def test_the_advised_limit_holds_the_sessions_or_no_tenant_is_advised(new_cluster):
    cluster = new_cluster(1, ["--memory", 128 * MEGABYTE, "--eviction", "lru"])
    node = cluster[0]
    node.pin_overhead(112 * MEGABYTE)
    write(node, "session:", 12000, 2000)
    finding = findings(cluster)["sessions-evicted"]
    assert finding["command"] is None and "more than a tenant could keep" in finding["step"]

    node.ask("FLUSHALL")
    for prefix in "session:", "page:":
        write(node, prefix, 2000, 2000)
    well(cluster, *findings(cluster)["sessions-evicted"]["command"].split()[3:], "--yes")
    write(node, "session:new:", 500, 2000)
    assert len(node.ask("KEYS", "session:*")) == 2500 and "tenant-full" not in findings(cluster)
