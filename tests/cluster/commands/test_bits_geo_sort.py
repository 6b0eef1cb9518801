"""Bitmaps, HyperLogLogs, geo and SORT in a cluster: other slots, scripts, large values and limits."""

import pytest

from copy_check import Checked
from differential import Wire
from libtorc import Shell, seeds_of
from seeds import generator
from torc_cluster import Raw, wait_until

BY_WEIGHT = ("ids", "BY", "weight:*", "GET", "user:*->name")


@pytest.fixture(name="users")
def users_fixture(cluster):
    for number, name in enumerate("abc"):
        cluster[0].ask("RPUSH", "ids", number)
        cluster[0].ask("SET", f"weight:{number}", -number)
        cluster[0].ask("HSET", f"user:{number}", "name", name)
    return cluster


def test_sort_reads_other_slots_in_transactions_and_scripts(users):
    script = """redis.call('rpush', 'ids', 1) local r = redis.call('sort', unpack(ARGV))
        redis.call('rpop', 'ids') return r"""
    for node in users.nodes:
        assert node.ask("SORT_RO", *BY_WEIGHT) == [b"c", b"b", b"a"]
        for keys in ((0,), (1, "ids")):
            assert node.ask("EVAL", script, *keys, *BY_WEIGHT) == [b"c", b"b", b"b", b"a"]
        with node.raw() as raw:
            for words in (["MULTI"], ["RPUSH", "ids", 0], ["SORT", *BY_WEIGHT], ["RPOP", "ids"]):
                raw.command(*words)
            assert raw.command("EXEC") == [4, [b"c", b"b", b"a", b"a"], b"0"]


def test_the_direct_port_sorts_within_a_slot(users):
    node = users.primary("ids")
    for words in (BY_WEIGHT, ("ids", "STORE", "other"), ("ids", "GET", "*{ids}")):
        assert "CROSSSLOT" in str(node.ask("SORT", *words, direct=True))
    node.ask("SET", "{ids}0", 9)
    assert node.ask("SORT", "ids", "BY", "{ids}*", "GET", "#", direct=True) == [b"1", b"2", b"0"]


@pytest.mark.parametrize("destination", ["{ids}out", "out"])
def test_a_stored_result_wakes_waiters_and_fails_watchers(users, destination):
    with users[0].raw() as waiter, users[1].raw() as watcher:
        waiter.send(f"BLPOP {destination} 0\r\n".encode())
        wait_until(lambda: users[0].client().info("clients")["blocked_clients"] == 1)
        watcher.command("WATCH", destination)
        assert users[2].ask("SORT", "ids", "DESC", "STORE", destination) == 3
        assert waiter.reply() == [destination.encode(), b"2"]
        watcher.command("MULTI")
        assert watcher.command("EXEC") is None


@pytest.mark.parametrize("destination", ["{ids}out", "out"])
def test_a_stored_result_invalidates_cached_copies(users, destination):
    with Wire(users[0].port) as reader:
        for words in (("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("BITCOUNT", destination)):
            reader.command(*words)
        users[1].ask("SORT", "ids", "ALPHA", "STORE", destination)
        kind, _, (_, (_, key)) = reader.reply()
        assert (kind, key.strip()) == (b">2", destination.encode())


def test_sort_over_hundreds_of_slots_and_its_limits(cluster):
    node, count = cluster[0], 500
    node.ask("SADD", "ids", *range(count))
    node.ask("MSET", *[word for n in range(count) for word in (f"weight:{n}", -n)])
    assert node.ask("SORT", "ids", "BY", "weight:*") == [b"%d" % n for n in reversed(range(count))]
    assert "at most 100000 keys" in str(node.ask("SORT", "ids", *["GET", "{x}*"] * 201))
    assert node.ask("SORT", "ids", *["ASC"] * 124, "STORE", "out") == count
    assert "first 127 arguments" in str(node.ask("SORT", "ids", *["ASC"] * 125, "STORE", "out"))
    node.ask("SET", "{ids}0", bytes(1 << 20))
    assert "use LIMIT" in str(node.ask("SORT", "ids", "LIMIT", 0, 1, *["GET", "{ids}*"] * 600))


def test_libtorc_routes_them(users):
    with Shell(seeds_of(users)) as shell:
        for request in ("SORT ids BY weight:* STORE list", "SETBIT a 1 1", "BITOP NOT b a",
                        "GEOADD g 1 1 here"):
            shell.ask(request)
        assert "here" in shell.ask("GEORADIUSBYMEMBER_RO g here 1 m")
    assert users[0].ask("LRANGE", "list", 0, -1) == [b"2", b"1", b"0"]
    assert users[0].ask("BITCOUNT", "b") == 7


def test_keys_are_found_as_in_redis(cluster, redis_server):
    with Raw(redis_server) as redis:
        for request in ("SORT a", "SORT a BY store GET store LIMIT 0 1 STORE b STORE c ALPHA",
                        "SORT_RO a BY w*",
                        "GEORADIUS a 0 0 1 m COUNT 1 STORE b",
                        "GEORADIUSBYMEMBER a store 1 m STOREDIST b ASC",
                        "GEORADIUSBYMEMBER_RO a m 1 m", "BITOP AND a b c", "PFMERGE a b", "LCS a b LEN"):
            words = ("COMMAND", "GETKEYSANDFLAGS", *request.split())
            assert cluster[0].ask(*words) == redis.command(*words), request


def test_patterns_and_destinations_need_permission(users):
    node = users[0]
    assert node.ask("ACL", "SETUSER", "sorter", "on", ">secret", "+@all", "%R~ids", "%W~out") == b"OK"
    try:
        with node.raw() as raw:
            raw.command("AUTH", "sorter", "secret")
            assert raw.command("SORT", "ids", "BY", "nosort", "STORE", "out") == 3
            for request, error in (("SORT ids BY weight:*", "BY option of SORT denied"),
                                   ("SORT_RO ids LIMIT 0 1 GET {ids}*", "GET option of SORT denied"),
                                   ("SORT ids STORE out STORE ids", "permissions to access"),
                                   ("GEORADIUS ids 0 0 1 m STOREDIST other", "permissions to access"),
                                   ("BITOP NOT ids out", "permissions to access")):
                for script in ((), ("EVAL", "return redis.call(unpack(ARGV))", 0)):
                    assert error in str(raw.attempt(*script, *request.split()))
    finally:
        node.ask("ACL", "DELUSER", "sorter")


def test_a_hyperloglog_of_redis_counts_on(cluster, redis_server):
    with Raw(redis_server) as redis, cluster[0].raw() as torc:
        for count in (100, 20000):
            redis.command("PFADD", "h", *range(count))
            torc.command("RESTORE", "h", 0, redis.command("DUMP", "h"), "REPLACE")
            for words in (("PFADD", "h", *range(-500, 0)), ("PFCOUNT", "h"), ("GET", "h")):
                assert torc.command(*words) == redis.command(*words)
        assert torc.command("PFSELFTEST") == b"OK"
        torc.command("PFADD", "corrupt", "a")
        torc.command("APPEND", "corrupt", "more")
        for name in ("PFCOUNT", "PFMERGE"):
            assert "INVALIDOBJ" in str(torc.attempt(name, "corrupt"))


def test_edits_in_place_are_undone_when_a_script_restarts(cluster):
    cluster[0].ask("PFADD", "{t}dense", *range(3000))
    cluster[0].ask("SETBIT", "{t}bits", 100000, 1)
    script = """return {redis.call('pfadd', '{t}dense', 'a', 'b', 'c'), redis.call('setbit', '{t}bits', 7, 1),
        redis.call('bitfield', '{t}bits', 'incrby', 'u16', 21, 1), redis.call('incr', 'other slot')}"""
    assert cluster[0].ask("EVAL", script, 1, "{t}") == [1, 0, [1], 1]


def test_helpers_give_the_same_replies_on_large_values(cluster, redis_server):
    rng = generator(1)
    points = [word for n in range(9000) for word in (rng.random(), rng.random(), n)]
    requests = [["GEOADD", "{t}g", *points],
                ["MSET", "{t}x", rng.randbytes(4000), "{t}y", rng.randbytes(4000)]]
    requests += [line.split() for line in (
        "SETBIT {t}a 100000000 1", "BITFIELD {t}a INCRBY u9 100000100 77", "BITPOS {t}a 1",
        "BITOP NOT {t}b {t}a",
        "BITCOUNT {t}b", "LCS {t}x {t}y", "LCS {t}a {t}x",
        "GEOSEARCHSTORE {t}s {t}g FROMMEMBER 1 BYRADIUS 900 km",
        "GEORADIUS {t}s 0 0 900 km COUNT 5 DESC", "SORT {t}s DESC STORE {t}l", "SORT {t}l ALPHA LIMIT 5 5")]
    with Raw(redis_server, 60) as redis, cluster[0].raw(limit=60) as torc:
        for words in requests:
            assert str(torc.attempt(*words)) == str(redis.attempt(*words)), words[:4]
        assert len(torc.command(*"GEORADIUS {t}g 0 0 900 km COUNT 3 ANY".split())) == 3
    assert Checked(cluster).differing == 0


def test_a_small_request_cannot_exceed_the_memory_limit(new_cluster):
    node = new_cluster(1, ["--memory", "200mb"])[0]
    node.ask("SET", "kept", 1)
    for words in (("SETBIT", "k", 2**32 - 1, 1), ("BITFIELD", "k", "SET", "u8", 2**31, 1),
                  ("SETRANGE", "k", 2**28, 1)):
        assert str(node.ask(*words)).startswith("OOM the command needs")
    assert node.ask("KEYS", "*") == [b"kept"]
    assert node.ask("SETBIT", "k", 2**24, 1) == 0
