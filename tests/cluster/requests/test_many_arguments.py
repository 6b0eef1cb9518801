"""Requests with so many arguments that a helper routes them, or that a node refuses them."""

from concurrent.futures import ThreadPoolExecutor

from placement import keys_of
from torc_cluster import encode

MANY = [b"many:%d" % i for i in range(50_000)]  # a large request, which a helper routes


def test_requests_with_many_arguments_keep_their_meaning_and_order(cluster):
    key, other = keys_of(cluster, cluster[1], cluster[2])
    tagged = [b"{%s}%s" % (key.encode(), name) for name in MANY]
    count, last = len(MANY), "return {#KEYS, #ARGV, ARGV[#ARGV]}"
    queued = b"QUEUED"
    dialogue = [
        (("SET", MANY[7], "old"), b"OK"),
        (("MSET", *(word for name in MANY for word in (name, name))), b"OK"), (("GET", MANY[7]), MANY[7]),
        (("MGET", "absent", *MANY), [None, *MANY]), (("DEL", *MANY, MANY[0]), count), (("DBSIZE",), 0),
        (("MSET", *(word for name in tagged for word in (name, "x"))), b"OK"), (("UNLINK", *tagged), count),
        (("EVAL", last, 0, *MANY), [0, count, MANY[-1]]),
        (("EVAL", last, 2, key, other, *MANY), [2, count, MANY[-1]]),
        (("MULTI",), b"OK"), (("SET", other, "x"), queued), (("SADD", key, *MANY), queued),
        (("SCARD", key), queued), (("EXISTS", *tagged, key), queued), (("EVAL", last, 0, *MANY), queued),
        (("DEL", key), queued), (("EXEC",), [b"OK", count, count, 1, [0, count, MANY[-1]], 1]),
        (("MULTI",), b"OK"), (("EVAL", last, 0, *MANY), queued), (("EXEC",), [[0, count, MANY[-1]]]),
        (("SADD", key, "a"), 1), (("SUNION", key, *MANY), [b"a"]),
    ]
    with cluster[0].raw(limit=100) as raw, ThreadPoolExecutor(1) as pool:
        pool.submit(raw.send, b"".join(encode(*words) for words, _ in dialogue))
        assert [words[0] for words, expected in dialogue if raw.reply() != expected] == []
    with cluster[1].raw(direct=True) as raw:
        assert raw.command("EXISTS", *tagged, key) == 1
        assert str(raw.attempt("EXISTS", key, *MANY)).startswith("CROSSSLOT")


def test_waiting_for_so_many_keys_that_it_would_stall_a_worker_is_refused(new_cluster):
    keys = [b"k%d" % i for i in range(100_001)]
    with new_cluster(1)[0].raw(limit=60) as raw:
        assert "may have 100000 keys" in str(raw.attempt("WATCH", *keys))
        assert raw.command("WATCH", *keys[1:]) == b"OK"
        assert "100000 keys" in str(raw.attempt("BLPOP", *keys, 0))
        assert "1048576 arguments" in str(raw.attempt("BLPOP", *[b"k"] * (1 << 20), 0))
        assert raw.command("RPUSH", keys[-1], "value") == 1
        assert raw.command("BLPOP", *keys[1:], 1) == [keys[-1], b"value"]
