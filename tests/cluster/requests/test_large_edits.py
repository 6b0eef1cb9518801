"""A worker edits a string of megabytes in place. Only one that has to move goes to a helper."""

import pytest

from seeds import random_bytes
from torc_cluster import encode, parse_info, wait_until

SIZE = 3 << 20
ROUNDS = 300
KEY, OTHER = "{a}text", "{b}other"
EDITS = "redis.call('APPEND', KEYS[1], ARGV[1]) redis.call('SETRANGE', KEYS[1], 7, ARGV[1]) "


def send(raw, commands):
    raw.send(b"".join(encode(*words) for words in commands))
    assert not [reply for reply in [raw.reply() for _ in commands] if isinstance(reply, Exception)]


def edits(form, piece):
    plain = [("APPEND", KEY, piece), ("SETRANGE", KEY, 7, piece)]
    return {"plain": plain, "multi": [("MULTI",), *plain, ("EXEC",)],
            "script": [("EVAL", EDITS, 1, KEY, piece)],
            "over slots": [("MULTI",), *plain, ("INCR", OTHER), ("EXEC",)]}[form]


def helper_tasks(cluster):
    return sum(int(parse_info(node.ask("INFO", "torc"))["helper_tasks"]) for node in cluster.nodes)


def at_replica(cluster, key):
    primary = cluster.primary(key)
    with next(node for node in cluster.nodes if node is not primary).raw(direct=True) as raw:
        raw.command("READONLY")
        return raw.command("GET", key)


@pytest.mark.parametrize("options", [[], ["--memory", "64m", "--persist", "everysec"]],
                         ids=["default", "with a limit and a disk"])
def test_edits_stay_on_the_workers_of_primary_and_replica(new_cluster, options):
    cluster = new_cluster(2, options)
    value = bytearray(random_bytes(SIZE))
    with cluster.primary(KEY).raw() as raw:
        raw.command("SET", KEY, bytes(value))
        for form in ("plain", "multi", "script", "over slots"):
            before = helper_tasks(cluster)
            for number in range(ROUNDS):
                piece = b"%100d" % number
                send(raw, edits(form, piece))
                value += piece
                value[7:107] = piece
            assert helper_tasks(cluster) - before < ROUNDS // 2, form
        assert raw.command("GET", KEY) == value
    wait_until(lambda: at_replica(cluster, KEY) == value)


def test_edits_in_place_are_undone_when_a_script_moves_to_a_helper(new_cluster):
    cluster = new_cluster(2)
    value = random_bytes(SIZE)
    script = "local old = redis.call('GETRANGE', KEYS[1], 7, 9) " + EDITS + \
        "return {old, redis.call('SETRANGE', KEYS[1], ARGV[2], '!')}"
    with cluster.primary(KEY).raw() as raw:
        raw.command("SET", KEY, value)
        assert raw.command("EVAL", script, 1, KEY, "new", 2 * SIZE) == [value[7:10], 2 * SIZE + 1]
        value = (value[:7] + b"new" + value[10:] + b"new").ljust(2 * SIZE, b"\0") + b"!"
        assert raw.command("GET", KEY) == value
    wait_until(lambda: at_replica(cluster, KEY) == value)


def test_appends_end_at_the_memory_limit(new_cluster):
    node = new_cluster(1, ["--memory", "64m", "--eviction", "none"])[0]
    piece, size = b"x" * 100_000, 0
    with node.raw() as raw:
        while isinstance(reply := raw.attempt("APPEND", KEY, piece), int):
            size = reply
            assert size < 64 << 20
        assert str(reply).startswith("OOM")
        assert raw.command("STRLEN", KEY) == size > 16 << 20
