"""A read whose parts are small, but whose whole reply exceeds --memory, is refused, and costs few keys."""

import pytest
from persisted import ok
from torc_cluster import MEMCACHED_PORT, Cluster, Raw, encode, key_for

MEMORY = 64 << 20
VALUES, SIZE, TIMES = 100, 50_000, 20  # each part has 1 MB, and the whole 100 MB

pytestmark = pytest.mark.counted
long_in_a_cluster = pytest.mark.long(cases=["three*"])


@pytest.fixture(scope="module", params=[1, 3], ids=["alone", "three"])
def full(request, measure):
    """Nodes with little room left. The last node leads the slots of all large values."""
    with Cluster(request.param, ["--memory", MEMORY, "--memcached-port", MEMCACHED_PORT]) as cluster:
        primaries = cluster.primaries()
        for kind in "string", "json":
            setattr(cluster, kind, [key_for(lambda slot: primaries[slot] is cluster[-1], f"{kind}:{n}")
                                    for n in range(VALUES)])
        for string, json in zip(cluster.string, cluster.json):
            ok(cluster[0], "SET", string, "x" * SIZE)
            ok(cluster[0], "JSON.SET", json, "$", '"%s"' % ("x" * SIZE))
        for n in range(2000):
            ok(cluster[0], "SET", f"filler:{n}", "x" * 10_000)
        assert ok(cluster[0], "EXISTS", *cluster.string, *cluster.json) >= 0.9 * 2 * VALUES
        yield cluster


def multi(requests):
    return encode("MULTI") + b"".join(requests) + encode("EXEC"), len(requests) + 2


READS = {
    "mget": lambda full, times: (encode("MGET", *full.string * times), 1),
    "json.mget": lambda full, times: (encode("JSON.MGET", *full.json * times, "$"), 1),
    "multi": lambda full, times: multi([encode("MGET", *full.string * times)]),
}


def last_reply(raw, request, count):
    raw.send(request)
    return [raw.reply() for _ in range(count)][-1]


def expect_no_harm(cluster, keys):
    assert ok(cluster[0], "DBSIZE") >= 0.9 * keys
    assert max(node.size_bytes(peak=True) for node in cluster.nodes) <= 1.1 * MEMORY


@pytest.mark.parametrize("read, times", [*((read, TIMES) for read in READS), ("mget", 10 * TIMES)])
@long_in_a_cluster
def test_a_reply_beyond_the_limit_is_refused(full, read, times):
    keys = ok(full[0], "DBSIZE")
    for node in full.nodes * 2:
        with node.raw() as raw:
            assert "OOM" in str(last_reply(raw, *READS[read](full, times)))[:100]
    expect_no_harm(full, keys)


@long_in_a_cluster
def test_a_memcached_get_beyond_the_limit_waits_for_a_client_that_does_not_read(full):
    keys = ok(full[0], "DBSIZE")
    for node in full.nodes:
        with Raw(node.memcached_port) as raw:
            raw.send(" ".join(["get", *full.string * TIMES]).encode() + b"\r\n")
            assert raw.socket.recv(6) == b"VALUE "
            for _ in range(200):  # turns in which the node could fetch more
                ok(node, "DBSIZE")
            expect_no_harm(full, keys)


@long_in_a_cluster
def test_a_memcached_get_beyond_the_limit_is_served(full):
    """Its values are fetched a few at a time."""
    keys = ok(full[0], "DBSIZE")
    for node in full.nodes * 2:
        with Raw(node.memcached_port) as raw:
            raw.send(" ".join(["get", *full.string * TIMES]).encode() + b"\r\n")
            with raw.socket.makefile("rb") as lines:
                hits = 0
                while (line := lines.readline()).startswith(b"VALUE "):
                    assert lines.readline() == b"x" * SIZE + b"\r\n"
                    hits += 1
            assert line == b"END\r\n" and hits >= 0.9 * VALUES * TIMES
    expect_no_harm(full, keys)


@pytest.mark.parametrize("read", READS)
def test_a_sized_read_keeps_its_place_in_a_pipeline(new_cluster, read):
    cluster = new_cluster(3, ["--memory", MEMORY])
    cluster.string, cluster.json = ([f"{kind}:{n}" for n in range(30)] for kind in ("string", "json"))
    values = [f"{n:02}".encode() * (SIZE // 2) for n in range(30)]
    writes = [("MSET", *(word for pair in zip(cluster.string, values) for word in pair)),
              *(("JSON.SET", key, "$", b'"%s"' % value) for key, value in zip(cluster.json, values))]
    with cluster[0].raw() as raw:
        for times in 1, 3:
            request, count = READS[read](cluster, times)
            raw.send(b"".join(encode(*words) for words in writes))
            assert [raw.reply() for _ in writes] == [b"OK"] * len(writes)
            reply = last_reply(raw, request + encode("DEL", *cluster.string, *cluster.json), count)
            found = reply[0] if read == "multi" else reply
            assert [value.strip(b'["]') for value in found] == values * times
            assert raw.reply() == 60


@pytest.mark.parametrize("read, times", [("mget", 6), ("multi", 6), ("json.mget", 2)])
def test_a_large_reply_that_fits_is_not_refused(new_cluster, read, times):
    cluster = new_cluster(1, ["--memory", MEMORY])
    cluster.string = cluster.json = [f"key:{n}" for n in range(VALUES)]
    for key in cluster.string:
        text = '"%s"' % ("x" * SIZE)
        ok(cluster[0], *(("SET", key, text) if read != "json.mget" else ("JSON.SET", key, "$", text)))
    with cluster[0].raw() as raw:
        reply = last_reply(raw, *READS[read](cluster, times))
        assert len(reply[0] if read == "multi" else reply) == times * VALUES
