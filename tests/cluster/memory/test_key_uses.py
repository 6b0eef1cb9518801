"""What counts as the use of a key, for eviction and for OBJECT FREQ."""

import pytest

from multi_exec import exchange
from torc_cluster import key_for, parse_info

POLICIES = "s3fifo hit-density lru lfu random ttl volatile-lru volatile-lfu volatile-random none".split()


@pytest.fixture
def raw(cluster):
    before = cluster[0].ask("CONFIG", "GET", "eviction")[1]
    with cluster[0].raw() as connection:
        yield connection
    cluster[0].ask("CONFIG", "SET", "eviction", before)


def keys_of_all_nodes(cluster):
    primaries = cluster.primaries()
    return [key_for(lambda slot: primaries[slot] is node, "used") for node in cluster.nodes]


def test_a_policy_holds_when_config_set_is_answered(cluster, raw):
    keys = keys_of_all_nodes(cluster)
    for policy in ("allkeys-lfu", "noeviction") * 3:
        requests = [("CONFIG", "SET", "maxmemory-policy", policy)]
        for key in keys:
            requests += [("SET", key, 1), ("OBJECT", "FREQ", key)]
        counted = [isinstance(reply, int) for reply in exchange(raw, requests)[2::2]]
        assert counted == [policy == "allkeys-lfu"] * len(keys)


@pytest.mark.parametrize("limit", [0, "1gb"])
def test_the_policy_in_info_tells_which_record_of_use_a_key_has(cluster, raw, limit):
    key = keys_of_all_nodes(cluster)[0]
    before = raw.command("CONFIG", "GET", "maxmemory")[1]
    try:
        assert raw.command("CONFIG", "SET", "maxmemory", limit) == b"OK"
        for policy in POLICIES:
            *_, info, idle, frequency = exchange(raw, [
                ("CONFIG", "SET", "eviction", policy), ("DEL", key), ("SET", key, 1), ("INFO", "memory"),
                ("OBJECT", "IDLETIME", key), ("OBJECT", "FREQ", key)])
            counts = parse_info(info)["maxmemory_policy"].endswith(("lfu", "s3fifo", "hit-density"))
            assert (isinstance(frequency, int), isinstance(idle, int)) == (counts, not counts), policy
    finally:
        raw.command("CONFIG", "SET", "maxmemory", before)


def test_no_touch_holds_over_slots(cluster, raw):
    """The first use of a new key always raises its frequency. The last set is a large input."""
    keys = keys_of_all_nodes(cluster)
    raw.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
    for key, count in zip(keys, (10, 10, 10_000)):
        dump = exchange(raw, [("DEL", key), ("SADD", key, *range(count)), ("DUMP", key)])[-1]
        raw.command("RESTORE", key, 0, dump, "REPLACE", "FREQ", 0)
    frequencies = [("OBJECT", "FREQ", key) for key in keys]
    script = "for _, key in ipairs(KEYS) do redis.call('SISMEMBER', key, 1) end"
    reads = [("SINTERCARD", len(keys), *keys), ("SUNION", *keys), ("EVAL", script, len(keys), *keys),
             ("MULTI",), *[("SISMEMBER", key, 1) for key in keys], ("EXEC",)]
    exchange(raw, [("CLIENT", "NO-TOUCH", "ON"), *reads, ("CLIENT", "NO-TOUCH", "OFF")])
    assert exchange(raw, frequencies) == [0] * len(keys)
    exchange(raw, reads[:1] * 20)
    assert all(exchange(raw, frequencies))


def test_no_touch_holds_at_every_node(cluster, raw):
    """The first use of a new key always raises its frequency."""
    keys = keys_of_all_nodes(cluster)
    raw.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
    for key in keys:
        exchange(raw, [("DEL", key), ("SET", key, 1)])
    frequencies = [("OBJECT", "FREQ", key) for key in keys]
    new = exchange(raw, frequencies)
    exchange(raw, [("CLIENT", "NO-TOUCH", "ON"), *[("GET", key) for key in keys], ("MGET", *keys),
                   ("MULTI",), ("GET", keys[1]), ("EXEC",), ("CLIENT", "NO-TOUCH", "OFF")])
    assert all(now <= before for now, before in zip(exchange(raw, frequencies), new))
    exchange(raw, [("MGET", *keys)] * 500)  # so many that no decay takes it back
    assert all(now > before for now, before in zip(exchange(raw, frequencies), new))
