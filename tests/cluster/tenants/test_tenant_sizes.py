"""A tenant loses only the keys that its limit demands, and the nodes say why they have evicted.
The simulator has the same with group changes and slow links."""

import pytest

from filling import fill
from http_port import scrape
from memory_limit import MEGABYTE
from memory_peak import send_well
from persisted import ok
from torc_cluster import pairs, parse_info, wait_until


def set_limit(cluster, limit):
    words = ("TORC.TENANT", "SET", "pages", "PREFIX", "page:", "EVICT", "any", "LIMIT", limit)
    wait_until(lambda: cluster[0].ask(*words) == b"OK")


def sizes(cluster):
    return [pairs(ok(node, "TORC.TENANT", "LIST")[0])[b"bytes"] for node in cluster.nodes]


def write(node, prefix, count, size=900):
    fill(node, (f"{prefix}{number:05}" for number in range(count)), "x" * size)


def test_evictions_are_counted_by_cause(new_cluster):
    cluster = new_cluster(1, ["--memory", 128 * MEGABYTE])
    node = cluster[0]
    node.pin_overhead(112 * MEGABYTE)

    def causes():
        return {each.labels["cause"]: each.value for each in scrape(node).samples
                if each.name == "torc_evictions_total" and each.value > 0}

    set_limit(cluster, MEGABYTE)
    write(node, "page:", 2000)
    wait_until(lambda: causes() == {"tenant": 2000 - ok(node, "DBSIZE")})
    write(node, "other:", 6000, 4000)
    wait_until(lambda: sum(causes().values()) == 8000 - ok(node, "DBSIZE"))
    assert causes().keys() == {"tenant", "memory"}
    ok(node, "FLUSHALL")
    ok(node, "CONFIG", "RESETSTAT")
    assert parse_info(node.ask("INFO", "stats"))["evicted_for_tenant"] == "keys=0"


def test_a_script_that_is_undone_evicts_nothing(new_cluster):
    cluster = new_cluster(1)
    set_limit(cluster, 2 * MEGABYTE)
    write(cluster[0], "page:", 1400)
    script = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('INCR', 'undeclared')"
    send_well(cluster[0], [("EVAL", script, 1, "page:new", "x" * 20000), ("DEL", "page:new")] * 200)
    assert ok(cluster[0], "DBSIZE") == 1401


@pytest.mark.long
@pytest.mark.parametrize("count, size", [(8000, 900), (60_000, 1)])
def test_a_halved_limit_stays_used(new_cluster, count, size):
    cluster = new_cluster(5)
    write(cluster[0], "page:", count, size)
    set_limit(cluster, 64 * MEGABYTE)
    wait_until(lambda: len(set(sizes(cluster))) == 1 and min(sizes(cluster)) > count * (size + 20))
    limit = sizes(cluster)[0] // 2
    set_limit(cluster, limit)
    wait_until(lambda: max(sizes(cluster)) < 1.02 * limit)
    share = ok(cluster[0], "DBSIZE") / (count / 2)
    print(f"{share:.3f} of the limit")
    assert 0.9 < share < 1.1


@pytest.mark.long
@pytest.mark.failover
def test_an_orderly_restart_evicts_nothing(new_cluster):
    cluster = new_cluster(3)
    set_limit(cluster, 8 * MEGABYTE)
    write(cluster[0], "page:", 7300)
    for node in cluster.nodes:
        node.terminate()
        node.start()
        node.wait_answers()
        cluster.wait_formed()
        wait_until(lambda: len(set(sizes(cluster))) == 1)
    assert ok(cluster[0], "DBSIZE") == 7300
