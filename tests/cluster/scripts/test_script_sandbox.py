"""Scripts that would end or hang a node, at real nodes. tests/unit/scripts/test_sandbox.c has many more."""

import hashlib

import pytest

from differential import Wire
from long_scripts import Running, error_of, is_busy, key_of
from torc_cluster import wait_until


def slow_to_compile(chains):
    """Returns 1. The time to compile a chain of `or` grows with the square of its length."""
    return "local a = 1 " + ("a = a" + " or a" * 10000 + " ") * chains + "return a"


def test_a_function_cannot_register_functions(cluster):
    client = cluster[0].client()
    client.function_load("#!lua name=late\nlocal register = redis.register_function\n"
                         "register('late', function() register('more', function() end) end)")
    for node in cluster.nodes:
        assert "only be called on FUNCTION LOAD" in error_of(client.fcall, "late", 1, key_of(cluster, node))
    client.function_delete("late")


def test_the_metamethods_of_an_error_are_part_of_the_script(cluster):
    script = ("error(setmetatable({}, {__index = function(_, name) "
              "return name == 'err' and 'COUNT ' .. redis.call('incr', KEYS[1]) or nil end}))")
    for node in cluster.nodes:
        key = key_of(cluster, node, "raised")
        assert "COUNT 1 " in error_of(cluster[0].client().eval, script, 1, key)
        assert node.client().get(key) == b"1"


@pytest.mark.parametrize("script", [
    "error(setmetatable({}, {__index = function() while true do end end}))",
    "table.insert({}, -2 ^ 31, 1)",
    "local function f(n) for i = 1, n do coroutine.wrap(f)(n - 1) end end f(20)",
    "local a = ('a'):rep(1e7) local b = a .. 'b' while a < b do end",
    slow_to_compile(400),
], ids=["error", "table", "coroutines", "comparisons", "compiling"])
def test_work_without_instructions_can_be_killed(impatient, script):
    key = key_of(impatient, impatient[1], "loop")
    client = impatient[0].client()
    running = Running(impatient[2], script, 1, key)
    wait_until(lambda: is_busy(client, key))
    assert client.set(key_of(impatient, impatient[1], "free"), 1)
    assert client.script_kill()
    assert "Script killed by user" in str(running.wait())
    assert client.get(key) is None


def test_a_script_can_be_killed_while_a_table_grows(cluster):
    """The keys are spread well until the table is full. In the next size they collide, for minutes."""
    script = ("local t = {} for i = 0, 8191 do for j = 0, 31 do "
              "t[2 ^ 52 + i * (2 ^ 19 - 1) + j * (2 ^ 32 - 1)] = 1 end end "
              "redis.log(redis.LOG_WARNING, 'the table is full') t.more = 1")
    node = cluster[0]
    running = Running(node, script, 1, key_of(cluster, node))
    node.wait_for_log("the table is full")
    assert node.client().script_kill()
    assert "Script killed by user" in str(running.wait())


@pytest.mark.parametrize("text", [slow_to_compile(1), "--" + "x" * 600000 + "\nreturn 1"],
                         ids=["slow", "large"])
def test_a_script_that_a_helper_compiles_works_as_any_other(cluster, text):
    sha = hashlib.sha1(text.encode()).hexdigest()
    client, other = cluster[0].client(), cluster[2].client()
    keys = [key_of(cluster, node) for node in cluster.nodes]
    client.script_flush()
    assert client.eval(text, 1, keys[1]) == 1
    assert other.evalsha(sha, 0) == 1
    client.script_flush()
    assert client.script_load(text) == sha
    assert other.evalsha(sha, 2, keys[0], keys[1]) == 1
    assert client.pipeline().eval(text, 1, keys[1]).incr(keys[1] + "n").execute()[0] == 1
    assert "Error compiling script" in error_of(client.eval, text + " +", 0)
    assert "Error compiling script" in error_of(client.script_load, text + " +")


@pytest.mark.parametrize("commands", [
    "redis.call('publish', 'channel', long)",
    "redis.call('set', '{a}1' .. long, 1) redis.call('del', '{a}1' .. long)",
    "redis.call('rpush', '{a}list', long) redis.call('lpop', '{a}list')",
    "redis.call('get', '{b}other') ARGV[#ARGV + 1] = redis.call('echo', #ARGV .. long)",
    "redis.call('get', '{b}other') redis.call('publish', 'channel', long)",
    "redis.call('rpush', '{b}list', long) redis.call('lpop', '{b}list')",
], ids=["messages", "keys", "effects", "replies across slots", "messages across slots",
        "effects across slots"])
@pytest.mark.long(cases=["* across *"])
def test_a_loop_of_commands_ends_when_memory_is_full(new_cluster, commands):
    cluster = new_cluster(2, ["--memory", "64mb"])
    script = f"local long = ('x'):rep(1e5) redis.call('set', KEYS[1], 1) while true do {commands} end"
    client = cluster[0].client(socket_timeout=60)
    assert "not allowed when used memory" in error_of(client.eval, script, 1, "{a}")
    assert client.exists("{a}", "{a}list") == 0


def test_a_loop_of_reads_takes_little_memory(new_cluster):
    """The names of the keys come to several times the limit."""
    client = new_cluster(1, ["--memory", "64mb"])[0].client(socket_timeout=60)
    script = "local long = ('x'):rep(1e5) for i = 1, 2000 do redis.call('get', '{a}' .. i .. long) end"
    assert client.eval(script + " return 1", 1, "{a}") == 1


# Functions that stand in for Lua's own, to count their work; and what other Luas do differently.
REPLACED = r"""
local c c = coroutine.create(function() return coroutine.resume(c) end) return {coroutine.resume(c)}
local f = coroutine.wrap(function() end) f() f()
coroutine.wrap(function() error('in it') end)()
coroutine.wrap(function() error({err = 'A b'}) end)()
coroutine.wrap(type)
coroutine.resume(1)
coroutine.yield()
return coroutine.wrap(function() return {pcall(coroutine.yield)} end)()
return {coroutine.wrap(function(...) return select('#', ...), coroutine.yield(...) end)(1, nil, 3)}
table.sort({1, 2}, 5)
table.sort({3, 1, 2, 4, 5}, function() return true end)
table.remove({1}, 'x')
return {select('#', table.remove({})), select('#', table.remove({1}, 5)), select('#', table.remove({1}, 0))}
return table.foreach({7}, math.max)
return table.foreachi({7, 8}, rawequal)
return {unpack({1, 2, 3}, 2)}
return {unpack({1, 2, 3}, -1, 1)}
unpack()
rawset({}, 1)
return math.max('10', 9, '0x20')
return math.max('x', 1)
return string.format('%s %5d %% %q %.1f', '010', '010', '010', '010')
return string.format('%', 1)
return string.char('65', 66)
return struct.size('c99999999999')
return '\d\x41' .. (function(...) return arg.n end)(1, 2)
local goto = 1 return goto
"""


def test_replaced_functions_reply_as_in_redis(redis_server, cluster):
    with Wire(redis_server, 10) as redis, Wire(cluster[0].port, 10) as torc:
        for script in REPLACED.strip().split("\n"):
            assert torc.command("EVAL", script, 0) == redis.command("EVAL", script, 0), script


# Sets and removes keys at random, and returns a digest of every order and length that the table goes through.
# Strings stay: whether a removed one gets its place back depends on when the collector has run.
CHURN = """
math.randomseed(ARGV[1])
local kinds = {
    function(i) return i end, function(i) return 3 * i end, function(i) return 1 - i end,
    function(i) return i / 4 end, function(i) return 'key' .. i % 99 end,
    function(i) return 2 ^ 52 + i * 511 end, function(i) return i % 2 == 0 end}
local fields = ('[?] = 1,'):rep(300):gsub('?', function() return math.random(900) end)
local t = loadstring('return {' .. fields .. '...}')(unpack({1, 2, 3}, 1, math.random(600)))
local digest = ''
for round = 1, 30 do
    local kind, range, keeps = kinds[math.random(#kinds)], 2 ^ math.random(6, 11), math.random()
    for i = 1, range do
        local key = kind(math.random(range))
        t[key] = (type(key) == 'string' or math.random() < keeps) and round or nil
    end
    table.insert(t, round)
    local seen, drops = {digest, #t}, math.random() ^ 4
    for key, value in pairs(t) do
        seen[#seen + 1] = tostring(key) .. '=' .. value
        t[key] = (type(key) == 'string' or math.random() > drops) and value or nil
    end
    digest = redis.sha1hex(table.concat(seen, ' '))
end
return digest
"""


def test_large_tables_have_the_order_and_the_length_that_they_have_in_redis(redis_server, cluster):
    with Wire(redis_server, 10) as redis, Wire(cluster[0].port, 10) as torc:
        for seed in range(10):
            expected = redis.command("EVAL", CHURN, 0, seed)
            assert expected[0] == b"$40", expected
            assert torc.command("EVAL", CHURN, 0, seed) == expected, seed
