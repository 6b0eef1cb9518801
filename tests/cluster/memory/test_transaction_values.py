"""A transaction over slots has its values twice at most: in its request, and stored or in its effects.

The simulator's scenario commits-with-early-undos adds restarts and failovers."""

import pytest
from filling import fill, fill_until_eviction, numbered
from memory_limit import wait_for_overhead
from memory_peak import MIB, assert_within
from multi_exec import exchange, transaction
from persisted import ok
from seeds import random_bytes
from torc_cluster import pairs, parse_info, wait_until

NOISE = random_bytes(3 * MIB)


def figure(node, name):
    return int(parse_info(node.ask("INFO", "everything"))[name])


def values_of(total, size=10_000, prefix="key:"):
    """Keys with different values, which have `total` bytes together."""
    return {f"{prefix}{number}": b"%08d" % number + NOISE[:size - 8] for number in range(int(total) // size)}


def sets(values, *options):
    return [("SET", key, value, *options) for key, value in values.items()]


def commit(node, commands, watched=()):
    """The reply to EXEC."""
    with node.raw(limit=120) as raw:
        if watched:
            raw.command("WATCH", *watched)
        return transaction(raw, *commands)


def assert_stored(node, values):
    with node.raw(limit=60) as raw:
        replies = exchange(raw, [("GET", key) for key in values])
    assert [key for key, reply in zip(values, replies) if reply != values[key]] == []


def one_mset(values):
    return [("MSET", *(word for pair in values.items() for word in pair))]


TOTAL = 42 * MIB
SHAPES = {
    "small": lambda: (values_of(TOTAL), sets),
    "expiring": lambda: (values_of(TOTAL), lambda values: sets(values, "EX", 1000)),
    "medium": lambda: (values_of(TOTAL, 100_000), sets),
    "many slots": lambda: (values_of(TOTAL, 2000), sets),
    "large": lambda: (values_of(TOTAL, 1_200_000), sets),
    "mixed": lambda: (values_of(TOTAL / 2) | values_of(3 * MIB, 3 * MIB, "huge:") |
                      values_of(TOTAL / 2 - 3 * MIB, prefix="more:"), sets),
    "many arguments": lambda: (values_of(TOTAL), one_mset),
}


@pytest.mark.peak
@pytest.mark.parametrize("shape", SHAPES)
def test_a_node_with_room_for_two_copies_commits_within_its_limit(new_cluster, shape):
    memory = 128 * MIB
    node = new_cluster(1, ["--memory", memory, "--eviction", "none", "--threads", 1])[0]
    values, commands_for = SHAPES[shape]()
    commands = commands_for(values)
    assert commit(node, commands, watched=["watched", "key:7"]) == [b"OK"] * len(commands)
    assert_within(node, memory)
    assert_stored(node, values)


@pytest.mark.parametrize("shape", SHAPES)
def test_the_values_arrive_whole_on_several_nodes(cluster, shape):
    """This test also runs under ASan, where a node's size says nothing."""
    values, commands_for = SHAPES[shape]()
    commands = commands_for(values)
    assert commit(cluster[0], commands, watched=["watched", "key:7"]) == [b"OK"] * len(commands)
    assert_stored(cluster[1], values)


@pytest.mark.long
@pytest.mark.resident
@pytest.mark.parametrize("nodes, megabytes, part, lost_max",
                         [(1, 256, 0.15, 0.4), (1, 1024, 0.15, 0.4), (3, 256, 0.1, 0.17)])
def test_a_full_cache_stays_within_its_limit(new_cluster, nodes, megabytes, part, lost_max):
    memory = megabytes * MIB
    cluster = new_cluster(nodes, ["--memory", memory])
    fill_until_eviction(cluster)
    for node in cluster.nodes:
        wait_for_overhead(node, memory)
    keys = ok(cluster[0], "DBSIZE")
    evicted = sum(figure(node, "evicted_keys") for node in cluster.nodes)
    commands = sets(values_of(part * memory))
    assert commit(cluster[0], commands) == [b"OK"] * len(commands)
    wait_until(lambda: all(figure(node, "memory_reserved") == 0 for node in cluster.nodes))
    assert sum(figure(node, "evicted_keys") for node in cluster.nodes) - evicted <= lost_max * keys
    for node in cluster.nodes:
        assert_within(node, memory)


@pytest.mark.peak
def test_a_full_cache_makes_room_for_the_values_that_a_script_over_slots_keeps(new_cluster):
    memory = 128 * MIB
    cluster = new_cluster(1, ["--memory", memory])
    fill_until_eviction(cluster)
    values = values_of(0.25 * memory, 20_000)
    text = "local t = {} for i, key in ipairs(KEYS) do t[i] = redis.call('GET', key) end return #t"
    with cluster[0].raw(limit=120) as raw:
        exchange(raw, sets(values))
        assert raw.command("EVAL", text, len(values), *values) == len(values)
    assert_within(cluster[0], memory)


def leave_free(node, memory, free):
    node.pin_overhead(int(memory - figure(node, "used_memory") - free))


def test_a_node_that_cannot_evict_commits_values_that_fit_once(new_cluster):
    memory = 128 * MIB
    node = new_cluster(1, ["--memory", memory, "--eviction", "none"])[0]
    fill(node, numbered("old:", 1200), NOISE[:10_000])
    leave_free(node, memory, 0.1 * memory)
    values = values_of(0.06 * memory)
    assert commit(node, sets(values)) == [b"OK"] * len(values)
    assert_stored(node, values)


def test_a_node_that_runs_out_of_expiring_keys_commits_values_that_fit_once(new_cluster):
    memory = 128 * MIB
    node = new_cluster(1, ["--memory", memory, "--eviction", "volatile-lru"])[0]
    fill(node, numbered("old:", 1200), NOISE[:10_000])
    with node.raw() as raw:
        exchange(raw, sets(values_of(0.05 * memory, prefix="expiring:"), "EX", 1000))
    leave_free(node, memory, 0.04 * memory)
    values = values_of(0.06 * memory)
    assert commit(node, sets(values)) == [b"OK"] * len(values)
    assert_stored(node, values)


def test_a_node_that_cannot_evict_refuses_steps_whose_commit_would_not_fit(new_cluster):
    """Only the other node is short of memory, so the queue is admitted."""
    memory = 128 * MIB
    cluster = new_cluster(2, ["--memory", memory, "--eviction", "none", "--copies", 1])
    old = numbered("old:", 3000)
    fill(cluster[0], old, NOISE[:10_000])
    leave_free(cluster[1], memory, 2 * MIB)
    home = next(key for key in old if cluster.primary(key) is cluster[0])
    reply = commit(cluster[0], [("GET", home), *sets(values_of(16 * MIB))])
    assert str(reply).startswith("EXECABORT") and "OOM" in str(reply)
    assert ok(cluster[0], "DBSIZE") == len(old)
    wait_until(lambda: cluster[1].counted_bytes() < memory - MIB)
    values = values_of(MIB)
    assert commit(cluster[0], [("GET", home), *sets(values)])[1:] == [b"OK"] * len(values)


@pytest.mark.parametrize("rule", ["any", "never"])
def test_a_tenant_is_charged_once_and_its_limit_fails_no_commit(new_cluster, rule):
    limit = 4 * MIB
    node = new_cluster(1, ["--memory", 256 * MIB])[0]
    ok(node, "TORC.TENANT", "SET", "pages", "PREFIX", "key:", "EVICT", rule, "LIMIT", limit)
    values = values_of(2 * limit)
    assert commit(node, sets(values)) == [b"OK"] * len(values)

    def size():
        return pairs(ok(node, "TORC.TENANT", "LIST")[0])[b"bytes"]

    if rule == "any":
        # Without a write, a node evicts nothing for an excess of up to 1/64.
        wait_until(lambda: 0.8 * limit < size() <= limit + limit // 64)
    else:
        assert_stored(node, values)
        wait_until(lambda: 2 * limit <= size() < 3 * limit)
        assert "limit of the tenant" in str(node.ask("SET", "key:more", "v"))


def test_each_write_raises_its_own_event_once(new_cluster):
    """A commit that had lost the events would raise those of its effect, which is a SET."""
    cluster = new_cluster(2, ["--notify-keyspace-events", "E$"])
    values = values_of(MIB)
    with cluster[0].raw() as listener:
        listener.command("PSUBSCRIBE", "__keyevent@0__:*")
        cluster.settle()
        commands = [command for key, value in values.items()
                    for command in [("SET", key, value), ("INCRBYFLOAT", f"{{{key}}}n", 1.5)]]
        assert commit(cluster[1], commands) == [b"OK", b"1.5"] * len(values)
        events = sorted(tuple(listener.reply()[2:]) for _ in commands)
        names = {"SET": b"__keyevent@0__:set", "INCRBYFLOAT": b"__keyevent@0__:incrbyfloat"}
        assert events == sorted((names[name], key.encode()) for name, key, _ in commands)
        cluster.settle()
        assert listener.command("PING") == [b"pong", b""]


def test_later_rounds_see_what_earlier_ones_have_written(new_cluster):
    node = new_cluster(2)[0]
    values = values_of(MIB)
    commands = [*sets(values), ("PUBLISH", "news", "x"), *[("APPEND", key, "!") for key in values]]
    assert commit(node, commands) == [b"OK"] * len(values) + [0] + [10_001] * len(values)
    assert_stored(node, {key: value + b"!" for key, value in values.items()})
