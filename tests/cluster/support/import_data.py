"""Data to import, and the check that all of it has arrived."""

import contextlib
import pathlib

from other_servers import ask
from ring_tool import begin
from server_dumps import LATER_MS, value_of
from torc_cluster import wait_until

LIBRARY = "#!lua name=moved\nredis.register_function('moved', function() return 7 end)"
DATABASES = (0, 3)


def fill(raw):
    ask(raw, ("FUNCTION", "LOAD", LIBRARY), "SELECT 3", "SET text three", "RPUSH list a 1", "SELECT 0",
        f"SET text zero PXAT {LATER_MS}", ("SET", "long" * 30, "abc" * 50), "SET 12 -70000", "SADD set 1 b",
        "ZADD zset 0.1 a inf b", "HSET hash f 1 g 2", f"HPEXPIREAT hash {LATER_MS} FIELDS 1 g",
        "XADD stream 1-1 f v", "XADD stream 2-1 f w", "XGROUP CREATE stream group 0",
        "XREADGROUP GROUP group ann COUNT 1 STREAMS stream >")


def contents(raw):
    found = {}
    for database in reversed(DATABASES):
        ask(raw, f"SELECT {database}")
        keys = ask(raw, "KEYS *")
        mass = sorted(key for key in keys if key.startswith(b"key:"))
        found[database] = mass, mass and ask(raw, ("MGET", *mass))
        for key in set(keys) - set(mass):
            value = value_of(raw, key, timed=True)
            if value[0] == "stream":  # a replayed command has another time
                value[1][2] = [(*group[:2], [entry[:2] for entry in group[2]]) for group in value[1][2]]
            found[database, key] = value, raw.command("PEXPIRETIME", key)
    return found


def assert_same(source, cluster):
    with cluster[1].raw() as raw:
        assert contents(raw) == contents(source)


def saved(source):
    wait_until(lambda: source.command("SAVE") == b"OK", what="the snapshot for an earlier import has ended")
    return pathlib.Path(ask(source, "CONFIG GET dir")[1].decode()) / "dump.rdb"


def await_line(process, words):
    assert any(words in line for line in process.stdout), process.stderr.read()


@contextlib.contextmanager
def following(cluster, *arguments):
    process = begin(cluster, "import", *arguments)
    try:
        await_line(process, "caught up")
        yield process
    finally:
        process.kill()
        process.communicate()
