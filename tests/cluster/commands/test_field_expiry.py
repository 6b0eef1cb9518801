"""Fields of hashes expire in a cluster: at all copies, after failover, while slots move, and for those who
listen. Replies are compared in test_differential_newer.py; exact times are in the unit tests."""

import itertools

import pytest
import ring_tool
from recovery import fast_arguments
from torc_cluster import encode, parse_info, slot_of, wait_until
from tracking_client import resp3

FAR_MS = 4_000_000_000_001
# DUMP of redis-server 7.4, of a listpack and of a hashtable: a=1 until FAR_MS, b=two for longer, c=3.
DUMPS = ("1901409452a30300002f2f00000009008161020101f401409452a3030000098162028374776f04f470519552a303"
         "00000981630203010001ff0c004b12e6fb3696e9f6",
         "1801409452a303000003800001117001620374776f010161c001000163c0030c00e0bcfaf5c40157a3")


def fields(names):
    return ["FIELDS", len(names), *names]


def pairs(names):
    return ["FIELDS", len(names), *(word for name in names for word in (name, "v" * 20))]


def expired(cluster):
    return sum(int(parse_info(node.ask("INFO", "stats"))["expired_subkeys"]) for node in cluster.running())


def test_the_sweep_removes_fields_at_every_copy(cluster):
    node, before = cluster[0], expired(cluster)
    for key, count in (("small", 10), ("large", 5000)):
        node.ask("HSETEX", key, "PXAT", FAR_MS, *pairs(["stays"]))
        node.ask("HSETEX", key, "PX", 1, *pairs(range(count)))
    node.ask("HSETEX", "all", "PX", 1, *pairs(range(3)))
    wait_until(lambda: expired(cluster) == before + 5013, what="fields expire without being read")
    wait_until(lambda: not cluster.copies(slot_of("all")), what="no node has the empty hash")
    ring_tool.well(cluster, "check")
    assert node.ask("HKEYS", "small") == node.ask("HKEYS", "large") == [b"stays"]


@pytest.mark.failover
def test_expiry_survives_moves_and_failover(new_cluster):
    cluster = new_cluster(1, fast_arguments(), room=3)
    names = range(15_000)  # enough to be sent in pieces
    times = dict.fromkeys(names, FAR_MS)
    cluster[0].ask("HSETEX", "big", "PXAT", FAR_MS, *pairs(names))
    cluster[0].ask("HSETEX", "{big}small", "PXAT", FAR_MS, *pairs(["f"]))
    numbers = itertools.count()

    def change_until_moved():
        for number in itertools.islice(numbers, 20):
            kept, timed = number * 7 % len(names), number * 11 % len(names)
            assert raw.attempt("HSETEX", "big", "PX", 1, *pairs([f"brief {number}"])) == 1
            assert raw.attempt("HPERSIST", "big", *fields([kept])) in ([1], [-1])
            assert raw.attempt("HPEXPIREAT", "big", FAR_MS + number, *fields([timed])) == [1]
            times.update({kept: -1, timed: FAR_MS + number})
        return cluster.formed() and cluster.info(cluster[0])["cluster_ring_changing"] == "0"

    with cluster[0].raw(limit=30) as raw:
        cluster.add()
        cluster.add()
        wait_until(change_until_moved, limit=40, what="the slots have moved")
    wait_until(lambda: ring_tool.run(cluster, "check")[0] == ring_tool.WELL, what="the copies are equal")
    primary = cluster.primary("big")
    primary.ask("HSETEX", "{big}orphan", "PX", 300, *pairs(["f"]))
    primary.kill()
    other = cluster.running()[0]
    wait_until(lambda: other.ask("DBSIZE") == 2, limit=30, what="the new primary sweeps")
    assert other.ask("HLEN", "big") == len(names)
    assert other.ask("HPEXPIRETIME", "big", *fields(names)) == list(times.values())
    assert other.ask("HPEXPIRETIME", "{big}small", *fields(["f"])) == [FAR_MS]


@pytest.mark.parametrize("dump", DUMPS, ids=("listpack", "hashtable"))
def test_dumps_of_redis_are_restored_and_copied(cluster, dump):
    with cluster[0].raw() as raw:
        assert raw.command("RESTORE", "a", 0, bytes.fromhex(dump)) == b"OK"
        assert raw.command("RENAME", "a", "b") == b"OK"
        assert raw.command("COPY", "b", "c", "DB", 1) == 1
        raw.command("SELECT", 1)
        assert raw.command("MOVE", "c", 0) == 1
    assert cluster[1].ask("HMGET", "c", *"abc") == [b"1", b"two", b"3"]
    assert cluster[1].ask("HPEXPIRETIME", "c", *fields("abc")) == [FAR_MS, FAR_MS + 69_999, -1]


def test_a_dump_has_the_format_of_redis(cluster):
    """redis-server 7.4 restores these bytes with the same times."""
    cluster[0].ask("RESTORE", "a", 0, bytes.fromhex(DUMPS[0]))
    assert cluster[0].ask("DUMP", "a").hex() == \
        "1801409452a3030000030101610131800001117001620374776f00016301330c00d42503b2ee8cf6ce"


def test_a_script_over_slots_sets_an_expiry_once(cluster):
    """The script is undone when it reaches the second slot, and begins again."""
    cluster[0].ask("HSET", "a", "f", "long" * 20)
    script = f"""local status = redis.call('HPEXPIREAT', KEYS[1], '{FAR_MS}', 'NX', 'FIELDS', 1, 'f')
                 return {{status[1],
                         redis.call('HSETEX', 'b', 'FNX', 'PXAT', '{FAR_MS}', 'FIELDS', 1, 'f', 1),
                         redis.call('MSETEX', 2, 'c', 1, 'd', 2, 'NX', 'PXAT', '{FAR_MS}')}}"""
    assert cluster[0].ask("EVAL", script, 1, "a") == [1, 1, 1]
    assert [cluster[1].ask("HPEXPIRETIME", key, *fields("f")) for key in "ab"] == [[FAR_MS]] * 2
    assert [cluster[1].ask("PEXPIRETIME", key) for key in "cd"] == [FAR_MS] * 2


def read_before_expiry(cluster, read):
    """Gives field f of h a short life, and longer ones until read() has seen it. Returns when it is gone."""
    node = cluster[0]
    node.ask("HSET", "h", "stays", 1)
    for life_ms in (100, 1000, 5000):
        before = expired(cluster)
        node.ask("HSETEX", "h", "PX", life_ms, *pairs("f"))
        if read():
            wait_until(lambda before=before: expired(cluster) > before, what="the field expires")
            return
    pytest.fail("the field was never seen")


def test_an_expired_field_aborts_a_transaction_that_watches(cluster):
    def watch():
        raw.command("UNWATCH")
        raw.command("WATCH", "h")
        return raw.command("HEXISTS", "h", "f") == 1

    with cluster[1].raw() as raw:
        read_before_expiry(cluster, watch)
        raw.send(encode("MULTI") + encode("HLEN", "h") + encode("EXEC"))
        assert [raw.reply() for _ in range(3)] == [b"OK", b"QUEUED", None]


def test_an_expired_field_invalidates_what_clients_cache(cluster):
    def read():
        client.changes()
        return client.number("HEXISTS", "h", "f") == 1

    with resp3(cluster[1].port, "ON") as client:
        read_before_expiry(cluster, read)
        assert len(wait_until(client.changes, what="the client is notified")) == 1
