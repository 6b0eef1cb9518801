"""Dumps that real servers have written from our own values, in every encoding, with what each server then
said of the value. To record those of a server in recorded/dumps/:

    python3 tests/cluster/support/server_dumps.py PATH/redis-server
"""

import json
import pathlib
import re
import subprocess
import sys
import zlib

import redis

from torc_cluster import Raw, pairs, running_server

FOLDER = pathlib.Path(__file__).parent / "recorded" / "dumps"
LATER_MS = 4_102_444_800_000  # the year 2100
NUMBERS = [0, 12, 13, -1, 127, 128, 4095, -4097, 32768, -8388609, 2**31, -2**63]
# A listpack's element of 16 383 bytes ends otherwise in Redis 8.6 than in 8.8.
ITEMS = [*NUMBERS, "", "007", b"\0\xff", "y" * 64, "z" * 4096, "x" * 16378]
FIELDS = [word for at, item in enumerate(ITEMS) for word in (f"f{at}", item)]
SCORED = ["-inf", "a", -2.25, 7, 0, "", 17, "b", 17, "c", 0.1, "y" * 64, 2.0**70, "d", "inf", "e"]
STREAM = [*(("XADD", f"{ms}-{ms % 2}", "f", ms) for ms in range(1, 6)), ("XADD", "9-0", *FIELDS),
          ("XDEL", "2-0"), ("XGROUP CREATE", "g", 0), ("XGROUP CREATE", "late", "$"),
          ("XGROUP CREATECONSUMER", "g", "idle"),
          ("XREADGROUP GROUP g a COUNT 2 STREAMS", ">"), ("XREADGROUP GROUP g b COUNT 1 STREAMS", ">"),
          ("XCLAIM", "g", "b", 0, "1-1", "RETRYCOUNT", 5)]

# For each value the commands that make it, without their key. A server that refuses one has no such value.
VALUES = {
    **{f"string {value!r:.12}": [("SET", value)]
       for value in ("", "text", -5, 300, 70_000, 2**40, "abc" * 99)},
    "hyperloglog": [("PFADD", "a", "b", "c")],
    "list": [("RPUSH", *ITEMS)],
    **{f"set up to {top}": [("SADD", -2, 1, top)] for top in (300, 70_000, 2**40)},
    "set": [("SADD", *ITEMS)],
    "hash": [("HSET", *FIELDS)],
    "timed hash": [("HSET", *FIELDS), ("HPEXPIREAT", LATER_MS, "FIELDS", 1, "f1"),
                   ("HPEXPIREAT", LATER_MS + 70_000, "FIELDS", 2, "f0", "f17")],
    "zset": [("ZADD", *SCORED)],
    "empty stream": [("XGROUP CREATE", "g", "5-5", "MKSTREAM")],
    "stream": STREAM,
    "released stream": [*STREAM, ("XNACK", "g", "FAIL", "IDS", 2, "4-0", "3-1")],
    "forgetful stream": [("XADD", "IDMP", "producer", "id", "*", "f", "v"), ("XCFGSET", "IDMP-DURATION", 7)],
    "idempotent stream": [("XADD", "IDMP", "producer", "id", "*", "f", "v")],
    "array": [("ARSET", 3, "x")],
    "vector set": [("VADD", "VALUES", 2, 1, 2, "element")],
}
LIBRARY = ("#!lua name=recorded\n"
           "{0}.register_function('recorded', function() return {0}.call('ECHO', '" + "ab" * 20 + "') end)")

PACKED = {"hash-max-ziplist-value": 20_000, "set-max-listpack-value": 20_000, "list-max-ziplist-size": -5}
PLAIN = {"hash-max-ziplist-entries": 0, "set-max-listpack-entries": 0, "set-max-intset-entries": 0,
         "zset-max-ziplist-entries": 0, "list-max-ziplist-size": 3, "list-compress-depth": 1,
         "stream-node-max-entries": 2}


def short(reply):
    """A reply as JSON has it, with a checksum in place of a long text."""
    if isinstance(reply, (list, tuple)):
        return [short(item) for item in reply]
    if isinstance(reply, bytes):
        return reply.decode("latin-1") if len(reply) < 20 else f"{len(reply)} bytes {zlib.crc32(reply)}"
    return reply


def stream_of(raw, key):
    """What all versions say of a stream, and since Redis 7.2 when each consumer last got an entry."""
    full = pairs(raw.command("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [[group[b"name"], group[b"last-delivered-id"], group[b"pending"],
               [[consumer[b"name"], consumer[b"seen-time"],
                 consumer.get(b"active-time", consumer[b"seen-time"]), consumer[b"pending"]]
                for consumer in map(pairs, group[b"consumers"])]]
              for group in map(pairs, full[b"groups"])]
    return [full[b"last-generated-id"], full[b"entries"], groups]


def value_of(raw, key, timed=False):
    kind = raw.command("TYPE", key)
    if kind == b"hash":
        fields = sorted(pairs(raw.command("HGETALL", key)).items())
        names = [name for name, _ in fields]
        value = [fields, timed and raw.command("HPEXPIRETIME", key, "FIELDS", len(names), *names)]
    elif kind == b"zset":
        scored = raw.command("ZRANGE", key, 0, -1, "WITHSCORES")
        value = [scored[::2], [repr(float(score)) for score in scored[1::2]]]
    else:
        value = {b"string": lambda: raw.command("GET", key),
                 b"list": lambda: raw.command("LRANGE", key, 0, -1),
                 b"set": lambda: sorted(raw.command("SMEMBERS", key)),
                 b"stream": lambda: stream_of(raw, key)}.get(kind, list)()
    return short([kind, value])


def recorded():
    """(server, name, dump, value) for each dump. The name of that of FUNCTION DUMP is "library"."""
    for path in sorted(FOLDER.glob("*.jsonl")):
        for name, dump, value in map(json.loads, path.read_text().splitlines()):
            yield path.stem, name, bytes.fromhex(dump), value


def record(raw, family):
    """Yields the lines of a recording."""
    for settings in (PACKED, PLAIN):
        for option in settings.items():
            raw.attempt("CONFIG", "SET", *option)
        for name, commands in VALUES.items():
            raw.command("DEL", "key")
            replies = [raw.attempt(*words.split(), "key", *rest) for words, *rest in commands]
            varies = name.split()[0] in ("list", "set", "hash", "timed", "zset", "stream")
            refused = any(isinstance(reply, redis.ResponseError) for reply in replies)
            if (varies or settings is PACKED) and not refused:
                yield name, raw.command("DUMP", "key").hex(), value_of(raw, "key", name == "timed hash")
    library = LIBRARY.format("server" if family == "Valkey" else "redis")
    if raw.attempt("FUNCTION", "LOAD", library) == b"recorded":
        yield "library", raw.command("FUNCTION", "DUMP").hex(), None


def main(program):
    family, version = re.match(r"(\w+) server v=(\d+\.\d+)",
                               subprocess.check_output([program, "--version"], text=True)).groups()
    with running_server(program) as port, Raw(port) as raw:
        lines = [json.dumps(line, separators=(",", ":")) + "\n" for line in record(raw, family)]
    (FOLDER / f"{family.lower()}-{version}.jsonl").write_text("".join(lines))


if __name__ == "__main__":
    main(sys.argv[1])
