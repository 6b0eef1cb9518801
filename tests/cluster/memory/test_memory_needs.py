"""A full cluster evicts what a large request needs, and nothing for a request that it refuses."""

import pytest

from memory_limit import MEGABYTE, all_replies, writes
from torc_cluster import encode, key_for, parse_info, slot_of, wait_until

MEMORY = 128 * MEGABYTE
VALUE_SIZE = 12_000
QUARTER = b"x" * (MEMORY // 4 - 1000)


def figure(nodes, section, name):
    return sum(int(parse_info(node.ask("INFO", section))[name]) for node in nodes)


def full_cluster(new_cluster, count, *more):
    """Nearly full, so that no node evicts for a measuring error."""
    cluster = new_cluster(count, ["--memory", MEMORY, "--threads", 1, *more])
    copies = min(count, 2)
    with cluster[0].raw(limit=60) as raw:
        for batch in range(MEMORY * count // copies // VALUE_SIZE // 100):
            if max(node.size_bytes() for node in cluster.nodes) > 0.92 * MEMORY:
                break
            raw.send(writes(f"old{batch}", VALUE_SIZE, 100))
            assert {raw.reply() for _ in range(100)} == {b"OK"}
    return cluster


def evicted_bytes(cluster):
    """Once no request holds memory. Each key counts once, however many copies it had."""
    wait_until(lambda: figure(cluster.nodes, "memory", "memory_reserved") == 0)
    return figure(cluster.nodes, "stats", "evicted_keys") * VALUE_SIZE


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.counted
@pytest.mark.long(cases=["3"])
def test_a_value_of_a_quarter_evicts_about_its_size(new_cluster, count):
    cluster = full_cluster(new_cluster, count)
    primary = cluster.primary("large")
    assert all_replies(primary, [("SET", "large", QUARTER), ("STRLEN", "large")]) == [b"OK", len(QUARTER)]
    # The replica evicts too: half of the primary's evicted keys had their copies at the third node.
    assert 0 < evicted_bytes(cluster) < len(QUARTER) * (1.1 if count == 1 else 1.6)


@pytest.mark.parametrize("count, percent, fits", [(1, 25, True), (3, 12, True), (3, 30, False)])
@pytest.mark.parametrize("order", ["alone", "first", "last"])
@pytest.mark.counted
@pytest.mark.long(cases=["first-*", "last-*", "*-3-*"])
def test_a_transaction_is_executed_or_evicts_nothing(new_cluster, count, percent, fits, order):
    """It holds its value twice, whether it is in one slot or not."""
    cluster = full_cluster(new_cluster, count)
    size = MEMORY * percent // 100 - 1000
    large = ("SET", "large", b"x" * size)
    small = ("SET", key_for(lambda slot: slot != slot_of("large")), "x")
    queued = {"alone": [large], "first": [large, small], "last": [small, large]}[order]
    before = evicted_bytes(cluster)
    replies = all_replies(cluster.primary("large"), [("MULTI",), *queued, ("EXEC",), ("EXISTS", "large")])
    if fits:
        assert replies[-2:] == [[b"OK"] * len(queued), 1]
        assert evicted_bytes(cluster) - before < 2.2 * size
    else:
        assert "OOM" in str(replies[1 + queued.index(large)]) and replies[-1] == 0
        assert evicted_bytes(cluster) == before


def test_a_request_that_is_forbidden_or_unknown_evicts_nothing(new_cluster):
    cluster = full_cluster(new_cluster, 1)
    assert cluster[0].ask("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read") == b"OK"
    before = evicted_bytes(cluster)
    replies = all_replies(cluster[0], [("STORE", "large", QUARTER), ("AUTH", "reader", "x"),
                                       ("SET", "large", QUARTER), ("EXISTS", "large")])
    assert [str(reply)[:3] for reply in replies[::2]] == ["OOM"] * 2 and replies[1::2] == [b"OK", 0]
    assert evicted_bytes(cluster) == before


def test_a_request_for_a_forbidden_key_channel_or_database_evicts_nothing(new_cluster):
    cluster = full_cluster(new_cluster, 1)
    rules = "on nopass ~own:* %R~read:* resetchannels &own +@all".split()
    assert cluster[0].ask("ACL", "SETUSER", "app", *rules) == b"OK"
    assert cluster[0].ask("ACL", "SETUSER", "elsewhere", *rules, "db=1") == b"OK"
    before = evicted_bytes(cluster)
    for user, *words in [("app", "SET", "other"), ("app", "SET", "read:1"), ("app", "HSET", "other", "field"),
                         ("app", "MSET", "own:1", 1, "other"), ("app", "PUBLISH", "other"),
                         ("elsewhere", "SET", "own:1")]:
        replies = all_replies(cluster[0], [("AUTH", user, "x"), (*words, QUARTER)])
        assert isinstance(replies[1], Exception) and evicted_bytes(cluster) == before, words
    assert all_replies(cluster[0], [("AUTH", "app", "x"), ("SET", "own:1", QUARTER)]) == [b"OK"] * 2


def test_a_script_without_keys_gets_room(new_cluster):
    cluster = full_cluster(new_cluster, 1)
    assert cluster[0].ask("ACL", "SETUSER", "app", "on", "nopass", "~own:*", "+@all") == b"OK"
    script = ("EVAL", "return #ARGV", 0, "no key", QUARTER[:len(QUARTER) // 2])
    assert all_replies(cluster[0], [("AUTH", "app", "x"), script]) == [b"OK", 2]


def test_a_client_that_stalls_within_a_large_request_lets_the_next_one_pass(new_cluster):
    node = new_cluster(1, ["--memory", MEMORY, "--threads", 1])[0]
    request = encode("SET", "stalled", QUARTER)
    with node.raw(limit=60) as stalled:
        stalled.send(request[:8 * MEGABYTE])
        wait_until(lambda: figure([node], "memory", "memory_reserved") >= len(QUARTER))
        assert all_replies(node, [("SET", "next", QUARTER)]) == [b"OK"]
        stalled.send(request[8 * MEGABYTE:])
        assert stalled.reply() == b"OK"
