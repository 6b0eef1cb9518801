"""A small request that needs much memory fails alone: it changes nothing, and the keys stay.

test_multiplying_requests.py tries every command. These tests show what is refused, and what is not."""

import json

import pytest

from memory_limit import wait_for_overhead
from memory_peak import assert_within
from torc_cluster import encode, parse_info, wait_until

MEGABYTE = 1 << 20
MEMORY = 64 * MEGABYTE
VALUE = b"x" * 10_000
HALF_MEGABYTE = b"y" * 500_000


class Cache:
    """A node with so many keys of 10 KB, and with `{a}large` and the document `{a}doc` among its keys."""

    def __init__(self, node, count):
        self.node = node
        self.raw = node.raw(limit=120)
        for first in range(0, count, 100):
            self.ask(*[("SET", f"key:{i}", VALUE) for i in range(first, first + 100)])
        assert self.ask(("SET", "{a}large", HALF_MEGABYTE),
                        ("JSON.SET", "{a}doc", "$", json.dumps(["z" * 500_000]))) == b"OK"
        self.count = self.ask(("DBSIZE",))

    def settle(self):
        """A node that has just filled up still learns its overhead, and evicts for that.
        It takes several steps, about 3 s apart, since each leaves holes that are overhead too.
        Compaction leaves holes of up to 3 % of the keys, which is 2 % of MEMORY."""
        wait_for_overhead(self.node, MEMORY)
        self.count = self.ask(("DBSIZE",))

    def ask(self, *requests):
        """Returns the last reply."""
        self.raw.send(b"".join(encode(*words) for words in requests))
        return [self.raw.reply() for _ in requests][-1]

    def figure(self, name):
        return int(parse_info(self.node.ask("INFO"))[name])

    def kept(self):
        wait_until(lambda: self.figure("memory_reserved") == 0)
        return self.ask(("DBSIZE",)) / self.count


@pytest.fixture
def cache_of(new_cluster):
    return lambda count, *more: Cache(new_cluster(1, ["--memory", MEMORY, "--threads", 1, *more])[0], count)


def multi(requests):
    return [("MULTI",), *requests, ("EXEC",)]


def script(text, *keys):
    return [("EVAL", text, len(keys), *keys)]


REFUSED = {
    "a value named often": [("MGET", *["{a}large"] * 800)],
    "a document named often": [("JSON.MGET", *["{a}doc"] * 800, "$")],
    "a value read often in MULTI": multi([("GET", "{a}large")] * 800),
    "a value read often in a script": script(
        "local t = {} for i = 1, 800 do t[i] = redis.call('GET', KEYS[1]) .. i end", "{a}large"),
    "a value read often in a script over slots": [("SET", "{a}medium", 3 * VALUE)] + script(
        "local t = {} for i = 1, 4000 do t[i] = redis.call('MGET', KEYS[1], 'none' .. i)[1] .. i end",
        "{a}medium"),
    "a path that matches often": [("JSON.RESP", "{a}doc", "$[" + ",".join("0" * 240) + "]")],
    "many matches": [("JSON.SET", "{a}list", "$", json.dumps([[0] * 1000] * 3)),
                     ("JSON.TYPE", "{a}list", "$[" + ",".join("0" * 5000) + "][*]")],
    "filters in MULTI": multi([("BF.RESERVE", f"{{a}}new{i}", 0.01, 600_000) for i in range(400)]),
    "bits in MULTI": multi([("SETBIT", f"{{a}}new{i}", 480_000, 1) for i in range(4000)]),
    "bits in MULTI over slots": multi([("SET", "{a}new0", 1)] +
                                      [("SETBIT", f"new{i}", 480_000, 1) for i in range(2000)]),
    "large values in MULTI over slots": multi([("SET", "{a}new0", 1)] +
                                              [("SETRANGE", f"new{i}", 2_000_000, "x") for i in range(100)]),
    "bits in a script": script(
        "for i = 0, 4000 do redis.call('SETBIT', '{a}new' .. i, 480000, 1) end", "{a}"),
    "bits in a script over slots": script(
        "redis.call('SET', '{a}new0', 1) "
        "for i = 1, 2000 do redis.call('SETBIT', 'new' .. i, 480000, 1) end", "{a}"),
    "copies in a script": script(
        "for i = 0, 400 do redis.call('COPY', KEYS[1], '{a}new' .. i) end", "{a}large"),
    "copies of copies in a script": script(
        "redis.call('COPY', KEYS[1], '{a}new0') "
        "for i = 1, 400 do redis.call('COPY', '{a}new' .. i - 1, '{a}new' .. i) end", "{a}large"),
    "many columns of a SORT over slots": [("RPUSH", "list", *range(1000)), ("LTRIM", "list", 0, 999),
                                          ("SORT", "list", "STORE", "{a}new0", *["GET", "#"] * 2000)],
    "a string that doubles": script("local s = 'x' while true do s = s .. s end"),
    "a key that doubles": script("redis.call('SET', '{a}new0', 'x') while true do "
                                 "redis.call('APPEND', '{a}new0', redis.call('GET', '{a}new0')) end", "{a}"),
    "a library that doubles a string": [
        ("FUNCTION", "LOAD", "#!lua name=g\nlocal s = 'x' for i = 1, 28 do s = s .. s end")],
    "messages": script("local s = redis.call('GET', KEYS[1]) while true do redis.call('PUBLISH', 'c', s) end",
                       "{a}large"),
}


@pytest.mark.parametrize("name", REFUSED)
@pytest.mark.parametrize("count", [2000, 6000], ids=["half", "full"])
@pytest.mark.counted
@pytest.mark.long(cases=["half-*"])
def test_a_request_that_multiplies_fails_whole_and_gains_nothing_by_trying_again(cache_of, count, name):
    cache = cache_of(count)
    cache.settle()
    for _ in range(4):
        assert "OOM command not allowed" in str(cache.ask(*REFUSED[name]))
        assert cache.ask(("EXISTS", "{a}new0")) == 0
        assert cache.kept() >= 0.9


def test_replies_that_follow_a_commit_have_the_allowance_too(cache_of):
    cache = cache_of(2000)
    name = cache.ask(("SCRIPT", "LOAD", b"return 1 --" + HALF_MEGABYTE))
    reply = cache.ask(*multi([("INCR", "{a}count")] + [("SCRIPT", "SHOW", name)] * 300))
    assert str(reply).startswith("UNCERTAIN the transaction was executed")
    assert cache.ask(("GET", "{a}count")) == b"1"
    assert cache.kept() >= 0.9


def test_a_plain_read_may_have_most_of_the_memory(cache_of):
    assert cache_of(2000).ask(("MGET", *["{a}large"] * 100)) == [HALF_MEGABYTE] * 100


def test_a_reply_that_cannot_fit_is_refused_before_anything_is_evicted(cache_of):
    cache = cache_of(2000)
    evicted = cache.figure("evicted_keys")
    assert str(cache.ask(("MGET", *["{a}large"] * 800))).startswith("OOM")
    assert cache.figure("evicted_keys") == evicted


@pytest.mark.parametrize("eviction", ["s3fifo", "none"])
def test_plain_reads_and_removals_are_not_refused(cache_of, eviction):
    cache = cache_of(0, "--eviction", eviction)
    for _ in range(24):
        cache.ask(("RPUSH", "{a}list", HALF_MEGABYTE))
    for first in range(0, 6000, 100):
        cache.ask(("LLEN", "{a}list"), ("STRLEN", "{a}large"),
                  *[("SET", f"key:{i}", VALUE) for i in range(first, first + 100)])
    whole = [HALF_MEGABYTE] * 24
    assert cache.ask(("MGET", *["{a}large"] * 24)) == whole
    assert cache.ask(*multi([("GET", "{a}large")] * 24)) == whole
    assert cache.ask(("LRANGE", "{a}list", 0, -1)) == whole
    assert cache.ask(*multi([("LPOP", "{a}list", 24), ("EXISTS", "{a}list")])) == [whole, 0]


def test_a_script_removes_much_from_a_full_node_without_eviction(cache_of):
    cache = cache_of(0, "--eviction", "none")
    cache.ask(*[("ZADD", "{a}set", i, b"%1000d" % i) for i in range(6000)],
              *[("RPUSH", "{a}list", *[b"%100d" % i] * 100) for i in range(400)])
    for first in range(0, 6000, 100):
        cache.ask(*[("SET", f"key:{i}", VALUE) for i in range(first, first + 100)])
    text = ("redis.call('LTRIM', KEYS[1], 0, 9) redis.call('ZREMRANGEBYRANK', KEYS[2], 0, 4999) "
            "return {redis.call('LLEN', KEYS[1]), redis.call('ZCARD', KEYS[2])}")
    assert cache.ask(*script(text, "{a}list", "{a}set")) == [10, 1000]


def test_a_value_that_is_read_in_pieces_is_no_working_memory(cache_of):
    cache = cache_of(6000)
    names = [f"f{i}" for i in range(6000)]
    cache.ask(*[("HSET", "{a}hash", name, VALUE[:1000]) for name in names])
    replies = cache.ask(*multi([("EXISTS", "other"), ("HMGET", "{a}hash", *names)]))
    assert replies == [0, [VALUE[:1000]] * 6000]
    text = json.dumps([VALUE.decode()] * 600, separators=(",", ":")).encode()
    assert cache.ask(("JSON.SET", "{a}list", "$", text), ("JSON.GET", "{a}list", "$[*]")) == text


@pytest.mark.parametrize("tag", ["", "{a}"], ids=["over slots", "in one slot"])
@pytest.mark.counted
def test_a_script_may_keep_the_distinct_values_that_it_reads(cache_of, tag):
    """It first glances at each key, which must not use up the key's entitlement."""
    cache = cache_of(6000, "--eviction", "lru")
    # On a quick machine, lru would otherwise find all keys equally new.
    wait_until(lambda: cache.ask(("OBJECT", "IDLETIME", "{a}doc")) > 0)
    keys = [f"{tag}read:{i}" for i in range(70)]
    cache.ask(*[("SET", key, f"{i:100000}") for i, key in enumerate(keys)])
    text = ("local t = {} for i, key in ipairs(KEYS) do "
            "redis.call('GETRANGE', key, 0, 99) t[i] = redis.call('GET', key) end return t")
    assert cache.ask(*script(text, *keys)) == [b"%100000d" % i for i in range(70)]


def test_a_transaction_that_fits_may_evict_for_all_that_it_stores(cache_of):
    cache = cache_of(6000)
    assert cache.ask(*multi([("SETBIT", f"{{a}}new{i}", 480_000, 1) for i in range(250)])) == [0] * 250


def test_a_transaction_may_read_what_it_has_stored(cache_of):
    requests = [("SETRANGE", "{a}k", 3_000_000, "x"), ("COPY", "{a}k", "{a}l"), ("GET", "{a}l")]
    assert cache_of(0).ask(*multi(requests)) == [3_000_001, 1, b"\0" * 3_000_000 + b"x"]


@pytest.mark.parametrize("before", [[], [("SET", "{a}x", 1)]])
def test_a_costly_path_in_multi_leaves_the_worker(cache_of, before):
    cache = cache_of(0)
    assert cache.ask(("JSON.SET", "{a}r", "$", json.dumps(["a" * 17 + "!"]))) == b"OK"
    replies = cache.ask(*multi([*before, ("INCR", "{a}n"), ("JSON.GET", "{a}r", '$[?(@=~"^(a+)+$")]')]))
    assert replies[len(before):] == [1, b"[]"]
    assert cache.figure("worker_overrun_steps") == 0


@pytest.mark.parametrize("name", ["a string that doubles", "a path that matches often"])
@pytest.mark.counted
@pytest.mark.long
def test_many_refused_requests_at_once_cost_no_keys(cache_of, name):
    cache = cache_of(6000)
    cache.settle()
    clients = [cache.node.raw(limit=120) for _ in range(20)]
    for _ in range(4):
        for client in clients:
            client.send(encode(*REFUSED[name][0]))
        assert all(str(client.reply()).startswith("OOM") for client in clients)
    assert cache.kept() >= 0.9


@pytest.mark.counted
@pytest.mark.long
def test_the_memory_of_sorting_counts(cache_of):
    """The items of the SORT fit, but not together with the copy in which all of them are sorted."""
    cache = cache_of(0)
    count = 820_000
    cache.ask(*[("RPUSH", "list", *[b"2", b"1"] * 5000)] * (count // 10_000))
    assert cache.ask(("SORT", "list", "LIMIT", 0, 1)) == [b"1"]
    assert "OOM command not allowed" in str(cache.ask(("SORT", "list", "LIMIT", count - 1, 1)))
    assert cache.ask(("LLEN", "list")) == count


@pytest.mark.resident
@pytest.mark.parametrize("count", range(2100, 3000, 100))
def test_lua_that_doubles_a_string_stays_within_the_limit(cache_of, count):
    """How near to the ceiling the last doubling comes depends on the number of keys."""
    cache = cache_of(count)
    library = "#!lua name=greedy\nlocal t = 'x' for i = 1, 28 do t = t .. t end"
    assert "memory" in str(cache.ask(("FUNCTION", "LOAD", library)))
    assert_within(cache.node, MEMORY)
