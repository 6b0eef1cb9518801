"""A node whose values take several times its memory, and clients that take no care of it."""

import contextlib

import pytest

from forced_flash import fill_all, flash_metric, flash_options, force, wait_absent
from input_tables import in_multi
from memory_peak import LIMIT, send, send_well
from seeds import random_bytes
from torc_cluster import USUAL_OVERHEAD, encode, wait_until


def cold_node(new_cluster, size):
    """Gives the cluster, the keys, and the value of each."""
    cluster = new_cluster(1, ["--threads", 2, "--memory", LIMIT, *flash_options("512mb")])
    node, value = cluster[0], random_bytes(size)
    node.pin_overhead(USUAL_OVERHEAD)
    keys = [f"key:{number}" for number in range(3 * LIMIT // size)]
    fill_all(node, keys, value)
    return cluster, keys, value


@pytest.mark.long
@pytest.mark.resident
@pytest.mark.parametrize("size", [20_000, 500_000])
def test_clients_that_do_not_read_cost_no_key(new_cluster, size):
    cluster, keys, value = cold_node(new_cluster, size)
    node = cluster[0]
    with contextlib.ExitStack() as stack:
        for first in range(8):
            stack.enter_context(node.raw()).send(b"".join(encode("GET", key) for key in keys[first::8]))
        for key in keys[:20]:
            assert node.ask("GET", key) == value
    wait_until(lambda: flash_metric(cluster, "open_reads") == 0)
    cluster.wait_nobody_waits()
    assert node.ask("DBSIZE") == len(keys)
    assert node.counted_bytes(peak=True) <= 1.1 * LIMIT


@pytest.mark.long
@pytest.mark.resident
@pytest.mark.parametrize("size", [20_000, 500_000])
def test_a_client_that_writes_all_before_it_reads_is_answered(new_cluster, size):
    cluster, keys, value = cold_node(new_cluster, size)
    node = cluster[0]
    with node.raw(limit=60) as raw:
        raw.send(b"".join(encode("GET", key) for key in keys))
        assert sum(raw.reply() == value for _ in keys) == len(keys)
    assert node.counted_bytes(peak=True) <= 1.1 * LIMIT


def test_a_user_who_may_not_read_a_key_causes_no_read(new_cluster):
    cluster = new_cluster(1, flash_options())
    force(cluster)
    node = cluster[0]
    send_well(node, [["SET", "secret", random_bytes(1000)],
                     ["ACL", "SETUSER", "guest", "on", ">word", "~own:*", "+@all"]])
    wait_absent(cluster, 1000)
    replies = send(node, [["AUTH", "guest", "word"], ["GET", "secret"], ["MGET", "own:1", "secret"],
                          ["EVAL", "return redis.call('GET', ARGV[1])", 0, "secret"]])
    assert [isinstance(reply, Exception) for reply in replies] == [False, True, True, True]
    assert flash_metric(cluster, "reads") == 0
    assert node.ask("GET", "secret") == random_bytes(1000)
    assert flash_metric(cluster, "reads") > 0


KEEPING = {"none": "noeviction", "volatile": "volatile-lru"}
USES = {
    "get": lambda key: ["GET", key],
    "append": lambda key: ["APPEND", key, ""],
    "getex": lambda key: ["GETEX", key, "PERSIST"],
}


@pytest.mark.long
@pytest.mark.resident
@pytest.mark.parametrize("use", USES)
@pytest.mark.parametrize("policy", KEEPING)
def test_values_that_become_kept_do_not_overfill_the_memory(new_cluster, policy, use):
    cluster, keys, value = cold_node(new_cluster, 50_000)
    node = cluster[0]
    assert node.ask("CONFIG", "SET", "maxmemory-policy", KEEPING[policy]) == b"OK"
    replies = send(node, map(USES[use], keys))
    errors = {str(reply).split()[0] for reply in replies if isinstance(reply, Exception)}
    assert errors == {"OOM"} if use == "append" else replies.count(value) == len(keys)
    assert node.ask("DBSIZE") == len(keys)
    assert node.counted_bytes(peak=True) <= 1.1 * LIMIT


RENAMES = "return redis.call('RENAME', KEYS[1], KEYS[2])"
MOVES = {
    "rename": lambda key: [["RENAME", key, f"{{{key}}}new"]],
    "rename_after_a_read": lambda key: [["GETRANGE", key, 0, 1], ["RENAMENX", key, f"{{{key}}}new"]],
    "rename_over_slots": lambda key: [["RENAME", key, f"new:{key}"]],
    "rename_in_a_script": lambda key: [["EVAL", RENAMES, 2, key, f"{{{key}}}new"]],
    "move": lambda key: [["MOVE", key, 1]],
}


@pytest.mark.long
@pytest.mark.resident
@pytest.mark.parametrize("move", MOVES)
@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
def test_a_move_is_refused_only_if_its_value_must_stay_in_a_full_memory(new_cluster, policy, move):
    cluster, keys, _ = cold_node(new_cluster, 50_000)
    node = cluster[0]
    assert node.ask("CONFIG", "SET", "maxmemory-policy", policy) == b"OK"
    replies = send(node, (words for key in keys for words in MOVES[move](key)))
    errors = {str(reply).split()[0] for reply in replies if isinstance(reply, Exception)}
    wait_until(lambda: node.counted_bytes() <= 1.1 * LIMIT)
    if policy != "noeviction":
        assert "OOM" not in errors  # a slow disk may cost a key, and so cause another error
    else:
        assert errors == (set() if move == "move" else {"OOM"})  # MOVE keeps the name
        assert node.ask("DBSIZE") + send(node, [["SELECT", 1], ["DBSIZE"]])[1] == len(keys)


@pytest.mark.long
def test_a_refused_rename_undoes_its_transaction(new_cluster):
    cluster, keys, value = cold_node(new_cluster, 50_000)
    node = cluster[0]
    assert node.ask("CONFIG", "SET", "maxmemory-policy", "noeviction") == b"OK"
    send_well(node, [["EVAL", "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], 1)", 1, f"{{{key}}}b"]
                     for key in keys])
    swaps = [in_multi([["RENAME", key, f"{{{key}}}t"], ["RENAME", f"{{{key}}}b", key],
                       ["RENAME", f"{{{key}}}t", f"{{{key}}}b"]]) for key in keys]
    ends = send(node, (words for swap in swaps for words in swap))[4::5]
    assert {"OOM" if "OOM" in str(end) else str(end) for end in ends} == {"OOM", str([b"OK"] * 3)}
    sizes = send(node, (["STRLEN", name] for key in keys for name in (key, f"{{{key}}}b")))
    expected = [(len(value), 1) if isinstance(end, Exception) else (1, len(value)) for end in ends]
    assert list(zip(sizes[::2], sizes[1::2], strict=True)) == expected
