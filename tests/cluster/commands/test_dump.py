"""DUMP and RESTORE speak Redis's format, so that values travel between Redis and Torc both ways."""

import pytest
import redis

from persisted import persisting, start_all, stop_all
from seeds import generator
from server_dumps import recorded, stream_of, value_of
from torc_cluster import Raw, encode, wait_until

PLAIN = ("list-max-listpack-size", "hash-max-listpack-entries", "zset-max-listpack-entries")


def made_values(rng):
    """name -> (command that makes it, command that shows it, how to compare)."""
    def text(longest=12):
        return rng.randbytes(rng.randint(1, longest))

    def number():
        return rng.choice([0, 12, -1, 127, 4095, -4096, 70_000, -(2**31), 2**40, -(2**63)])

    def score():
        return rng.choice([0, 1.5, -2.25, 2.0**70, "inf", "-inf", 17])

    values = {"text": text(), "number": number(), "long": b"abc" * 5000, "empty": b""}
    made = {name: (("SET", name, value), ("GET", name), bytes) for name, value in values.items()}
    for count in (1, 8, 700):
        items = [rng.choice([text, number])() for _ in range(count)]
        items += [text(90)]
        fields = [word for at, item in enumerate(items) for word in (f"f{at}", item)]
        scored = [word for item in items for word in (score(), item)]
        made |= {
            f"list{count}": (("RPUSH", f"list{count}", *items), ("LRANGE", f"list{count}", 0, -1), list),
            f"set{count}": (("SADD", f"set{count}", *items), ("SMEMBERS", f"set{count}"), set),
            f"hash{count}": (("HSET", f"hash{count}", *fields), ("HGETALL", f"hash{count}"), dict),
            f"zset{count}": (("ZADD", f"zset{count}", *scored),
                             ("ZRANGE", f"zset{count}", 0, -1, "WITHSCORES"), list),
            f"ints{count}": (("SADD", f"ints{count}", *range(count)), ("SMEMBERS", f"ints{count}"), set),
        }
    return made


def copy_all(source, target, made):
    for name, (_, show, comparable) in made.items():
        dump = source.dump(name)
        target.restore(name, 0, dump, replace=True)
        assert comparable(target.execute_command(*show)) == comparable(source.execute_command(*show)), name


def test_values_travel_between_redis_and_torc(cluster, redis_server):
    rng = generator(7)
    server = redis.Redis(port=redis_server)
    torc = cluster[0].client()
    for packed in (True, False):
        server.flushall()
        if not packed:  # as Redis keeps large values
            for name in PLAIN:
                server.config_set(name, 1)
        made = made_values(rng)
        for make, _, _ in made.values():
            server.execute_command(*make)
        copy_all(server, torc, made)
        server.flushall()
        copy_all(torc, server, made)


def sealed(value, version):
    """A dump: the value, the version of its format, and Redis's CRC-64 of both."""
    data, crc = value + version.to_bytes(2, "little"), 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x95AC9329AC4BC9B5 * (crc & 1)
    return data + crc.to_bytes(8, "little")


def test_groups_of_a_stream_of_redis_6_know_how_much_they_have_read(cluster, redis_server):
    server, key = redis.Redis(port=redis_server), "stream-of-redis-6"
    for ms in (1, 2, 3):
        server.xadd(key, {"f": "v"}, id=f"{ms}-0")
    entries = server.dump(key)[1:-19]  # without the type, nine numbers, version and checksum
    # Each has a name of one letter, the id that it has read last, nothing pending, and no consumers.
    groups = b"".join(bytes([1, ord("a") + ms, ms, 0, 0, 0]) for ms in range(4))
    dump = sealed(b"\x0f" + entries + bytes([3, 3, 0, 4]) + groups, 9)
    for client in (server, cluster[0].client()):
        client.restore(key, 0, dump, replace=True)
        read = [group["entries-read"] for group in client.xinfo_groups(key)]
        client.delete(key)
        assert read == [0, 1, None, 3]


def test_a_dump_says_when_each_consumer_got_an_entry(cluster, redis_server):
    with cluster[0].raw() as torc, Raw(redis_server) as server:
        torc.command("XADD", "consumed", "1-1", "f", "v")
        torc.command("XGROUP", "CREATE", "consumed", "g", 0)
        torc.command("XREADGROUP", "GROUP", "g", "busy", "STREAMS", "consumed", ">")
        assert torc.command("DUMP", "consumed")[-10] == 10  # Redis 7.0 loses nothing of this one
        torc.command("XGROUP", "CREATECONSUMER", "consumed", "g", "idle")
        value, dump = stream_of(torc, "consumed"), torc.command("DUMP", "consumed")
        for raw in (torc, server):
            assert raw.command("RESTORE", "consumed", 0, dump, "REPLACE") == b"OK"
            assert stream_of(raw, "consumed") == value
            raw.command("DEL", "consumed")


def seen_time(raw, key):
    return stream_of(raw, key)[2][0][3][0][1]


def poll_until_seen_after(raw, key, time_ms):
    wait_until(lambda: raw.command("XREADGROUP", "GROUP", "g", "ann", "STREAMS", key, ">") is None and
               seen_time(raw, key) > time_ms)


def test_a_dump_has_the_time_of_a_read_that_got_nothing(cluster, redis_server):
    with cluster[0].raw() as torc, Raw(redis_server) as server:
        torc.command("XADD", "polled", "1-1", "f", "v")
        torc.command("XGROUP", "CREATE", "polled", "g", 0)
        torc.command("XREADGROUP", "GROUP", "g", "ann", "STREAMS", "polled", ">")
        poll_until_seen_after(torc, "polled", seen_time(torc, "polled"))
        full, value = torc.command("XINFO", "STREAM", "polled", "FULL"), stream_of(torc, "polled")
        dump = torc.command("DUMP", "polled")
        assert server.command("RESTORE", "restored", 0, dump) == b"OK"
        assert stream_of(server, "restored") == value
        torc.command("RESTORE", "restored", 0, dump)
        torc.command("COPY", "polled", "copied")
        torc.command("RENAME", "polled", "renamed")
        for key in ("restored", "copied", "renamed"):
            assert torc.command("XINFO", "STREAM", key, "FULL") == full


@pytest.mark.failover
@pytest.mark.parametrize("mode", ["snapshot", "everysec"])
def test_the_time_of_a_read_that_got_nothing_survives_a_restart(new_cluster, mode):
    cluster = persisting(new_cluster, 1, mode)
    with cluster[0].raw() as raw:
        raw.command("XADD", "polled", "1-1", "f", "v")
        raw.command("XGROUP", "CREATE", "polled", "g", 0)
        raw.command("XREADGROUP", "GROUP", "g", "ann", "STREAMS", "polled", ">")
        # The last read must be the first one that is a full second later. Only that one is logged.
        poll_until_seen_after(raw, "polled", seen_time(raw, "polled") + 999)
        full = raw.command("XINFO", "STREAM", "polled", "FULL")
    stop_all(cluster)
    start_all(cluster)
    assert cluster[0].ask("XINFO", "STREAM", "polled", "FULL") == full


FOREIGN = {"array": "no arrays", "vector set": "of type vectorset"}


def test_dumps_of_every_server_give_the_values_that_it_had(cluster):
    assert len({server for server, *_ in recorded()}) == 6
    with cluster[0].raw() as raw:
        for number, (server, name, dump, value) in enumerate(recorded()):
            key = f"recorded{number}"
            if name == "library":
                assert raw.command("FUNCTION", "RESTORE", dump) == b"OK", server
                assert raw.command("FCALL", "recorded", 0) == b"ab" * 20
                assert raw.command("FUNCTION", "DELETE", "recorded") == b"OK"
            elif name in FOREIGN:
                assert FOREIGN[name] in str(raw.attempt("RESTORE", key, 0, dump)), server
                assert raw.command("EXISTS", key) == 0
            else:
                assert raw.command("RESTORE", key, 0, dump) == b"OK", (server, name)
                assert value_of(raw, key, name == "timed hash") == value, (server, name)
                raw.command("DEL", key)


def test_entries_that_redis_has_released_can_be_claimed_at_once(cluster):
    dump = next(dump for _, name, dump, _ in recorded() if name == "released stream")
    with cluster[1].raw() as raw:
        assert raw.command("RESTORE", "released", 0, dump) == b"OK"
        claimed = raw.command("XAUTOCLAIM", "released", "g", "c", 10**12, 0, "JUSTID")[1]
        raw.command("DEL", "released")
    assert claimed == [b"3-1", b"4-0"]


def test_a_dump_that_is_cut_is_refused(cluster):
    """One dump of each type, the longest. Without a checksum, the value itself is looked at."""
    longest = {dump[0]: dump for dump in sorted((dump for _, _, dump, _ in recorded()), key=len)}
    with cluster[2].raw() as raw:
        for dump in longest.values():
            sizes = range(len(dump) - 10)
            end = dump[-10:-8] + bytes(8)
            raw.send(b"".join(encode("RESTORE", "cut", 0, dump[:size] + end) for size in sizes))
            assert {str(raw.reply()).removeprefix("ERR ")[:15] for _ in sizes} == {"Bad data format"}


def test_migrate_of_redis_brings_keys_to_torc(cluster, redis_server):
    server = redis.Redis(port=redis_server)
    server.set("moved", "here", px=600_000)
    answer = server.execute_command("MIGRATE", "127.0.0.1", cluster[1].port, "moved", 0, 5000)
    assert answer in (b"OK", "OK", True)
    assert server.exists("moved") == 0
    assert cluster[2].client().get("moved") == b"here"
    assert 500_000 < cluster[2].client().pttl("moved") <= 600_000
