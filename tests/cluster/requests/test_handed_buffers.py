"""Values of 16 to 512 KiB, whose buffers are handed on: their copies, and that they stay whole."""

import itertools
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest

from persisted import kill_all, persisting, start_all
from placement import keys_of
from secure_cluster import Keys, TlsCluster, connect
from seeds import random_bytes
from torc_cluster import BUILD, MEMCACHED_PORT, Cluster, Node, encode, slot_of

SIZE = 500_000
# Around each size from which a value takes another way.
SIZES = [100, 16_383, 16_384, 65_500, 65_536, 131_072, 262_100, 262_200, SIZE, 524_250, 600_000]
# The table in node/requests/README.md.
COPIES = {("GET", "own"): 1, ("SET", "own"): 0, ("GET", "forwarded"): 1, ("SET", "forwarded"): 0}


@pytest.mark.long
def test_a_value_is_copied_as_often_as_stated(new_cluster, tmp_path, monkeypatch):
    counter = tmp_path / "copied"
    counter.write_bytes(bytes(8))
    monkeypatch.setattr(Node, "runner", ("env", f"TORC_TEST_COPIES={counter}",
                                         f"LD_PRELOAD={BUILD / 'tests' / 'programs' / 'libcount-copies.so'}"))
    cluster = new_cluster(3, ["--threads", 1, "--replica-reads", "no"])
    (key,), value = keys_of(cluster, cluster[0]), random_bytes(SIZE)

    def copies(raw, name):
        before, = struct.unpack("Q", counter.read_bytes())
        assert raw.command(name, key, *[value] * (name == "SET")) == (b"OK" if name == "SET" else value)
        return (struct.unpack("Q", counter.read_bytes())[0] - before) / SIZE

    found = {}
    with cluster[0].raw() as own, cluster[1].raw() as forwarded:
        for name, (way, raw) in itertools.product(["SET", "GET"], [("own", own), ("forwarded", forwarded)]):
            # A socket that takes only a part costs one more copy of the rest.
            found[name, way] = min(copies(raw, name) for _ in range(30))
    # A receiver learns the size from the first bytes, and then moves those.
    assert {way: int(count) for way, count in found.items()} == COPIES, found


def write_and_read(node, keys, pool):
    with node.raw() as raw:
        for size in SIZES:
            values = [pool[start:start + size] for start in range(len(keys))]
            for key, value in zip(keys, values):
                raw.send(encode("SET", key, value, "EX", 1000) + encode("APPEND", key, "!"))
            raw.send(b"".join(encode("GET", key) + encode("STRLEN", key) for key in keys))
            assert [raw.reply() for _ in range(2 * len(keys))] == len(keys) * [b"OK", size + 1]
            for value in values:
                assert [raw.reply(), raw.reply()] == [value + b"!", size + 1]
            raw.command("MULTI")
            for words in [("SETEX", keys[0], 1000, values[1]), ("GET", keys[0]), ("GET", keys[2])]:
                raw.command(*words)
            assert raw.command("EXEC") == [b"OK", values[1], values[2] + b"!"]
            assert raw.command("SET", keys[1], values[0], "GET") == values[1] + b"!"
        assert raw.command("SET", keys[2], pool[:SIZE], "PX", 10**7) == b"OK"  # an argument follows the value


def hang_up(node, key, pool):
    """In the middle of a request, and of its replies."""
    for size in SIZES:
        with node.raw() as raw:
            raw.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            raw.send(4 * encode("GET", key) + encode("SET", key, pool[:size])[:size // 2])


def use_memcached(cluster, keys, pool):
    context = cluster.context if isinstance(cluster, TlsCluster) else None
    with connect(cluster[0].memcached_port, context) as raw, raw.socket.makefile("rb") as replies:
        for size, key in zip(SIZES, itertools.cycle(keys)):
            raw.send(f"set {key} 7 0 {size}\r\n".encode() + pool[:size] + f"\r\nget {key}\r\n".encode())
            expected = f"STORED\r\nVALUE {key} 7 {size}\r\n".encode() + pool[:size] + b"\r\nEND\r\n"
            assert replies.read(len(expected)) == expected


def stored_copies(cluster, key, read="GET"):
    values = []
    for node in cluster.nodes:
        with node.raw(direct=True) as raw:
            raw.command("READONLY")
            if raw.command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) > 0:
                values.append(raw.attempt(read, key))
    return values


def cluster_with(setting, folder):
    arguments = ["--threads", 2, "--memory", "256mb", "--memcached-port", MEMCACHED_PORT]
    if setting == "tls":
        secrets = Keys(folder)
        return TlsCluster(secrets, 3, [*arguments, "--secret-file", secrets.secret])
    more = {"io_uring": [], "poll": ["--io", "poll"], "persist": ["--persist", "always"]}
    return Cluster(3, [*arguments, *more[setting]])


@pytest.mark.parametrize("setting", ["io_uring", "poll", "tls", "persist"])
@pytest.mark.long(cases=["poll", "tls", "persist"])
def test_values_stay_whole_among_other_clients(tmp_path, setting):
    pool = random_bytes(max(SIZES) + 3)
    with (cluster_with(setting, tmp_path) as cluster, cluster[0].raw() as slow,
          ThreadPoolExecutor(5) as threads):
        unread, *keys = keys_of(cluster, cluster[1], *4 * cluster.nodes)
        assert slow.command("SET", unread, pool[:SIZE]) == b"OK"
        slow.send(20 * encode("GET", unread))
        clients = [threads.submit(write_and_read, node, keys[3 * i:3 * i + 3], pool)
                   for i, node in enumerate(cluster.nodes)]
        clients += [threads.submit(hang_up, cluster[0], unread, pool),
                    threads.submit(use_memcached, cluster, keys[9:], pool)]
        for client in clients:
            client.result()
        assert all(slow.reply() == pool[:SIZE] for _ in range(20))
        for key in [unread, *keys[:9]]:
            first, second = stored_copies(cluster, key)
            assert isinstance(first, bytes) and first == second


def test_a_value_that_stays_in_its_receive_buffer_can_be_changed_at_once(cluster):
    """The node still reads the request, and the replica's stream has not sent the value yet."""
    (key,), value = keys_of(cluster, cluster[0]), random_bytes(SIZE)
    longer = value + bytes(4 * SIZE) + b"!"  # at the replica too, a helper takes over for this
    changes = [(("SETRANGE", key, 0, "!"), b"!" + value[1:]), (("APPEND", key, "!"), value + b"!"),
               (("BITOP", "NOT", key, key), value.translate(bytes(range(255, -1, -1)))),
               (("SETRANGE", key, 5 * SIZE, "!"), longer), (("SET", key, "small"), b"small")]
    script = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call(unpack(ARGV, 2))"
    for node, (change, changed) in itertools.product(cluster.nodes[:2], changes):
        with node.raw() as raw:
            raw.send(encode("SET", key, value) + encode(*change))
            assert raw.reply() == b"OK" and not isinstance(raw.reply(), Exception)
            assert stored_copies(cluster, key) == [changed] * 2, change
            raw.command("EVAL", script, 1, key, value, *change)
            assert stored_copies(cluster, key) == [changed] * 2, change


@pytest.mark.long
@pytest.mark.failover
def test_effects_that_refer_to_an_argument_reach_the_replica_and_the_disk(new_cluster):
    cluster = persisting(new_cluster, 3, "always", "--copies", 2)
    large, other = (random_bytes(size).hex() for size in (10_000, 9_000))
    writes = [("SET", large, "NX", "EX", 1000), ("SETRANGE", 5, large), ("GETSET", large), ("APPEND", large),
              ("PSETEX", 10**7, large), ("RPUSH", large, large), ("RPUSH", other, "small", large),
              ("HSET", large, large), ("HSETEX", "EX", 1000, "FIELDS", 1, "field", large),
              ("HINCRBYFLOAT", large, 1.5), ("SADD", large), ("ZINCRBY", 1.5, large),
              ("GEOADD", 13, 52, large), ("PFADD", large), ("BF.ADD", large),
              ("XADD", "MAXLEN", 1, "*", "field", large), ("JSON.SET", "$", f'[ "{large}\\u0041" ]')]
    keys = [f"written:{number}" for number in range(len(writes))]
    for node, key, (name, *arguments) in zip(itertools.cycle(cluster.nodes), keys, writes):
        for _ in range(2):
            assert not isinstance(node.ask(name, key, *arguments), Exception), name
    dumps = {key: cluster[0].ask("DUMP", key) for key in keys}
    assert cluster[0].ask("RESTORE", "restored", 0, dumps[keys[0]]) == b"OK"
    dumps["restored"] = dumps[keys[0]]
    for key, dump in dumps.items():
        assert stored_copies(cluster, key, "DUMP") == [dump] * 2, key
    kill_all(cluster)
    start_all(cluster)
    assert [key for key, dump in dumps.items() if cluster[0].ask("DUMP", key) != dump] == []
