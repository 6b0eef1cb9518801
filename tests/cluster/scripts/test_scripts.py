"""Lua scripts in a cluster: at every node, with replicas, through failures, and when they take long."""

import hashlib
import threading

import pytest
import redis

from long_scripts import Running, error_of, is_busy, key_of
from torc_cluster import encode, key_for, slot_of, wait_until
from tracking_client import resp3

COUNT = """
local count = redis.call('incr', KEYS[1])
if count == 1 then redis.call('expire', KEYS[1], ARGV[1]) end
return count
"""
# About a tenth of a second and more than a worker does: it writes before and after that.
LONG = """
redis.call('rpush', KEYS[1], 'first')
for i = 1, 3000000 do end
return redis.call('rpush', KEYS[1], 'last')
"""


def test_every_node_executes_a_script_for_any_key(cluster):
    for number, owner in enumerate(cluster.nodes):
        key = key_of(cluster, owner)
        for turn, node in enumerate(cluster.nodes):
            assert node.client().eval(COUNT, 1, key, 100) == turn + 1
        assert 0 < owner.client().ttl(key) <= 100, number


def test_a_script_may_use_keys_that_it_does_not_declare(cluster):
    for owner in cluster.nodes:
        key = key_of(cluster, owner, "alone")
        for node in cluster.nodes:
            client = node.client()
            assert client.eval("return redis.call('incr', ARGV[1])", 0, key) > 0
            assert client.eval("return redis.call('incr', KEYS[1] .. '')", 1, key) > 0
            other = "{%s}other" % key
            script = "redis.call('set', ARGV[1], 5) return redis.call('get', KEYS[1])"
            assert client.eval(script, 1, key, other)
            assert client.get(other) == b"5"


def test_keys_of_several_slots_are_refused_on_the_direct_port(cluster):
    key = key_of(cluster, cluster[0], "one")
    client = cluster[0].client(direct=True)
    slot = client.execute_command("CLUSTER KEYSLOT", key)
    other = key_for(lambda of_key: of_key != slot and cluster.primaries()[of_key] is cluster[0], "two")
    assert "same slot" in error_of(client.eval, "return 1", 2, key, other)
    assert "same slot" in error_of(client.eval, "return redis.call('get', ARGV[1])", 1, key, other)
    assert client.eval("return redis.pcall('get', ARGV[1]).err", 1, key, other).startswith(b"CROSSSLOT")


def test_a_script_is_known_to_every_node(cluster):
    clients = [node.client() for node in cluster.nodes]
    key = key_of(cluster, cluster[1])
    for number, client in enumerate(clients):
        script = f"return redis.call('incr', KEYS[1]) * 0 + {number}"
        sha = client.script_load(script) if number else hashlib.sha1(script.encode()).hexdigest()
        if number == 0:
            client.eval(script, 1, key)  # EVAL makes it known, too
        for other in clients:
            assert other.evalsha(sha, 1, key) == number
            assert other.script_exists(sha, "0" * 40) == [True, False]
            assert other.execute_command("SCRIPT SHOW", sha.upper()) == script.encode()
            pipeline = other.pipeline(transaction=True)
            pipeline.evalsha(sha, 1, key)
            assert pipeline.execute() == [number]
    assert clients[0].info("memory")["number_of_cached_scripts"] >= 3
    assert clients[0].script_flush()
    assert clients[1].info("memory")["number_of_cached_scripts"] == 0
    for client in clients:
        assert client.script_exists(sha) == [False]
        assert "No matching script" in error_of(client.execute_command, "SCRIPT SHOW", sha)
        assert "No matching script" in error_of(client.evalsha, sha, 1, key)


@pytest.mark.failover
def test_a_restarted_node_asks_for_scripts_that_it_does_not_know(new_cluster):
    cluster = new_cluster(3)
    sha = cluster[0].client().script_load("return {KEYS[1], ARGV[1]}")
    constant = cluster[0].client().script_load("return 5")
    for other in (1, 2):
        cluster[other].kill()
        cluster[other].start()
        cluster[other].wait_answers()
        cluster.wait_formed()
    for number, key in enumerate(("a", "b", "c", "d", "e", "f")):  # in any slots
        script = f"return {{KEYS[1], {number}}}"
        of_one = cluster[0].client().script_load(script)
        for other in (1, 2):  # forget it again
            assert cluster[other].client(direct=True).script_flush()
        pipeline = cluster[1 + number % 2].client().pipeline(transaction=True)
        pipeline.evalsha(of_one, 1, key).incr(key).evalsha("0" * 40, 1, key)
        replies = pipeline.execute(raise_on_error=False)
        assert replies[:2] == [[key.encode(), number], 1]
        assert "No matching script" in str(replies[2])
    for number in range(10):
        assert cluster[2].client().evalsha(sha, 1, f"key{number}", "x") == [b"key%d" % number, b"x"]
    assert cluster[2].client().evalsha(constant, 0) == 5


@pytest.mark.failover
def test_replicas_get_what_a_script_has_written(new_cluster):
    cluster = new_cluster(3, ["--copies", "2"])
    keys = [f"counter{number}" for number in range(60)]
    for number, key in enumerate(keys):
        client = cluster[number % 3].client()
        client.eval("redis.call('set', KEYS[1], ARGV[1]) redis.call('incr', KEYS[1]) "
                    "redis.call('rpush', '{' .. KEYS[1] .. '}list', 1, 2)", 1, key, number)
    cluster[0].kill()
    client = cluster[1].client(socket_timeout=60)
    for number, key in enumerate(keys):
        assert client.get(key) == b"%d" % (number + 1)
        assert client.lrange("{%s}list" % key, 0, -1) == [b"1", b"2"]


@pytest.mark.failover
def test_scripts_are_whole_and_made_once_when_their_primary_is_killed(new_cluster):
    cluster = new_cluster(3, ["--copies", "2"])
    script = ("local n = redis.call('incr', KEYS[1]) redis.call('rpush', KEYS[2], ARGV[1]) "
              "redis.call('set', '{' .. KEYS[1] .. '}last', n) return n")
    keys = [key_of(cluster, cluster[1], f"counter{number}") for number in range(4)]
    made = {key: [] for key in keys}
    uncertain = {key: 0 for key in keys}
    killed = threading.Event()

    def write(key, node):
        client = node.client(socket_timeout=60)
        turns = 0
        while turns < 300:  # so many after the kill
            turns += killed.is_set()
            name = f"{key} {len(made[key]) + uncertain[key]}"
            try:
                client.eval(script, 2, key, "{%s}list" % key, name)
                made[key].append(name.encode())
            except redis.ResponseError as error:
                assert "may or may not" in str(error)
                uncertain[key] += 1

    threads = [threading.Thread(target=write, args=(key, cluster[2 * (number % 2)]))
               for number, key in enumerate(keys)]
    for thread in threads:
        thread.start()
    wait_until(lambda: all(len(names) > 100 for names in made.values()))
    cluster[1].kill()
    killed.set()
    for thread in threads:
        thread.join(60)
    client = cluster[0].client()
    for key in keys:
        names = client.lrange("{%s}list" % key, 0, -1)
        assert len(set(names)) == len(names) == int(client.get(key)) == int(client.get("{%s}last" % key))
        assert set(made[key]) <= set(names) and len(names) <= len(made[key]) + uncertain[key]


def test_a_long_script_is_executed_once(cluster):
    for owner in cluster.nodes:
        key = key_of(cluster, owner, "long")
        other = key_of(cluster, owner, "other")
        running = Running(cluster[0], LONG, 1, key)
        assert cluster[0].client().incr(other) == 1  # other slots go on
        assert running.wait() == 2
        assert cluster[1].client().lrange(key, 0, -1) == [b"first", b"last"]
    assert cluster[0].client().eval("local n = 0 for i = 1, 3000000 do n = n + 1 end return n", 0) == 3000000


def test_a_script_may_take_long_before_it_uses_its_first_key(cluster):
    script = ("local n = 0 for i = 1, 3000000 do n = n + 1 end "
              "return {n, redis.call('rpush', ARGV[1], ARGV[2]), #KEYS, #ARGV}")
    sha = hashlib.sha1(script.encode()).hexdigest()
    for owner in cluster.nodes:
        key = key_of(cluster, owner, "late")
        client = cluster[0].client()
        assert client.eval(script, 0, key, "a") == [3000000, 1, 0, 2]
        assert client.evalsha(sha, 0, key, "b") == [3000000, 2, 0, 2]
        with cluster[0].raw(limit=60) as raw:
            raw.send(encode("CLIENT", "REPLY", "OFF") + encode("EVAL", script, 0, key, "c")
                     + encode("CLIENT", "REPLY", "ON") + encode("LRANGE", key, 0, -1))
            assert raw.reply() == b"OK"
            assert raw.reply() == [b"a", b"b", b"c"]


def test_a_long_script_in_a_transaction_is_executed_once(cluster):
    key = key_of(cluster, cluster[1], "both")
    pipeline = cluster[0].client().pipeline(transaction=True)
    pipeline.rpush(key, "before").eval(LONG, 1, key).rpush(key, "after")
    assert pipeline.execute() == [1, 3, 4]
    assert cluster[2].client().lrange(key, 0, -1) == [b"before", b"first", b"last", b"after"]


@pytest.mark.parametrize("script", [
    "while true do end",
    "while true do pcall(function() while true do end end) end",
    "local c = coroutine.wrap(function() while true do end end) c()",
    "return string.find(string.rep('a', 40), string.rep('a?', 40) .. string.rep('a', 40))",
    "while true do redis.call('get', KEYS[1]) end",
    "while true do local s = string.rep('x', 1000000) end",
])
def test_a_script_that_never_ends_can_be_killed(impatient, script):
    key = key_of(impatient, impatient[1], "loop")
    client = impatient[0].client()
    running = Running(impatient[2], script, 1, key)
    for node in impatient.nodes:
        wait_until(lambda: is_busy(node.client(), key))
    assert client.set(key_of(impatient, impatient[1], "free"), 1)
    assert "busy running a script" in error_of(client.dbsize)
    assert client.script_kill()
    assert "Script killed by user" in str(running.wait())
    assert client.get(key) is None
    assert "No scripts in execution" in error_of(client.script_kill)


def on_helpers(node):
    return node.ask("DEBUG", "REQUESTS").count(b"wait=helper")


def test_endless_scripts_leave_room_for_other_long_commands(impatient):
    node = impatient[1]
    client = node.client(socket_timeout=60)
    big = key_of(impatient, node, "big")
    client.sadd(big, *range(20000))
    helpers = max(4, int(client.config_get("threads")["threads"]))
    keys = [key_of(impatient, node, f"loop{number}") for number in range(helpers - 1 + 3)]
    running = [Running(node, "while true do end", 1, key) for key in keys[:-3]]
    # If DBSIZE got a helper before one of these, that script would be refused too.
    wait_until(lambda: on_helpers(node) == len(running))
    running += [Running(node, "while true do end", 1, key) for key in keys[-3:]]
    counting = threading.Thread(target=error_of, args=(node.client(socket_timeout=60).dbsize,))
    counting.start()
    wait_until(lambda: sum(one.result is not None for one in running) == 3)
    assert all("busy running a script" in str(one.result) for one in running if one.result)
    for _ in range(10):
        assert client.scard(big) == len(client.smembers(big)) == 20000
    counting.join(60)
    assert not counting.is_alive()
    wait_until(lambda: all(is_busy(client, key) for key in keys[:-3]))  # the kill misses one that is late
    assert client.script_kill()
    for one in running:
        one.wait()
    assert "No scripts in execution" in error_of(client.script_kill)
    assert client.eval(LONG, 1, keys[0]) == 2


def test_a_script_that_has_written_cannot_be_killed(impatient):
    key = key_of(impatient, impatient[1], "written")
    client = impatient[0].client()
    # The first loop is too long for a worker, which would log the line and then undo the write.
    script = """for i = 1, 3000000 do end
        redis.call('set', KEYS[1], 1)
        local function signals() return redis.call('info', 'commandstats'):match('lolwut:calls=%d+') end
        local before = signals()
        redis.log(redis.LOG_WARNING, 'waits for LOLWUT')
        while signals() == before do end
        return 'done'"""
    logged = len(impatient[1].log())
    running = Running(impatient[2], script, 1, key)
    try:
        wait_until(lambda: "waits for LOLWUT" in impatient[1].log()[logged:] and is_busy(client, key))
        assert "already executed write commands" in error_of(client.script_kill)
    finally:
        impatient[1].ask("LOLWUT")
    assert running.wait() == b"done"
    assert client.get(key) == b"1"


def test_a_script_without_end_does_not_keep_a_node_from_stopping(new_cluster):
    cluster = new_cluster(1, ["--leave-timeout", "1"])
    script = "redis.call('set', KEYS[1], 1) redis.log(redis.LOG_WARNING, 'looping') while true do end"
    running = Running(cluster[0], script, 1, "key")
    cluster[0].wait_for_log("looping")
    cluster[0].terminate(20)
    assert isinstance(running.wait(), redis.RedisError)


def test_a_node_stops_while_a_view_and_a_command_wait_for_the_slot_of_a_script(new_cluster):
    cluster = new_cluster(1, ["--leave-timeout", 1, "--busy-reply-threshold", 0], room=2)
    node = cluster[0]
    node.wait_for_log("view 1 is applied")  # or no other view would follow
    running = Running(node, "redis.call('set', KEYS[1], 1) while true do end", 1, "key")
    wait_until(lambda: on_helpers(node) == 1)
    cluster.add()
    node.wait_for_log("view 2:")
    with node.raw() as client:
        client.send(encode("CLUSTER", "COUNTKEYSINSLOT", slot_of("key")))
        wait_until(lambda: on_helpers(node) == 2)
        code = node.terminate(20)
    # The new node could have taken the slots, if it was up by then.
    assert code == (3 if "leaving with the last copies" in node.log() else 0)
    assert isinstance(running.wait(), redis.RedisError)


def test_a_script_is_bounded_in_memory(cluster):
    client = cluster[0].client()
    greedy = "local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1000000) .. i end"
    assert "memory" in error_of(client.eval, greedy, 1, "key")
    assert "too large" in error_of(client.eval, "return string.rep('x', 2 ^ 30)", 0)
    assert client.eval("return #string.rep('x', 50000000)", 0) == 50000000
    assert client.eval("return 1", 0) == 1


def test_scripts_leave_nothing_behind(cluster):
    client = cluster[0].client()
    for script in ["string.rep = nil", "redis.call = nil", "_G.x = 1", "x = 1", "table.insert(string, 1)",
                   "getmetatable('').__index = nil", "rawset(redis, 'call', 1)",
                   "rawset(_G, 'tostring', 1)",
                   "math.new = 1", "setmetatable(_G, nil)", "coroutine.wrap = 1", "KEYS = 1"]:
        assert "readonly table" in error_of(client.eval, script, 0), script
    client.eval("KEYS[1] = 'x' ARGV[5] = 1 cjson.encode_number_precision(3)", 0)
    script = "return {#KEYS, #ARGV, cjson.encode(1.23456), redis.call('echo', ('x'):rep(2))}"
    assert client.eval(script, 0) == [0, 0, b"1.23456", b"xx"]


def test_large_values_pass_through_a_script(cluster):
    key = key_of(cluster, cluster[1], "large")
    value = b"0123456789" * 300000
    client = cluster[0].client()
    assert client.eval("redis.call('set', KEYS[1], ARGV[1]) redis.call('append', KEYS[1], 'x') "
                       "return {#ARGV[1], ARGV[1] == string.sub(redis.call('get', KEYS[1]), 1, -2)}",
                       1, key, value) == [len(value), 1]
    assert client.get(key) == value + b"x"


def test_a_script_wakes_who_waits_for_its_values(cluster):
    key = key_of(cluster, cluster[1], "queue")
    results = []
    for script, keys in (("redis.call('rpush', KEYS[1], 'declared')", 1),
                         ("redis.call('rpush', ARGV[1], 'not declared')", 0),
                         ("redis.call('rpush', '{' .. ARGV[1] .. '}', 'in its slot')", 1)):
        waits = cluster[2].client(socket_timeout=30)
        target = "{%s}" % key if "'{'" in script else key
        waiter = threading.Thread(target=lambda: results.append(waits.blpop(target, 20)))
        waiter.start()
        wait_until(lambda: any(b"cmd=blpop" in line or "blpop" in str(line) for line in
                               cluster[2].client().client_list()))
        cluster[0].client().eval(script, keys, key, key)
        waiter.join(30)
    assert [value for _, value in results] == [b"declared", b"not declared", b"in its slot"]


def test_clients_are_told_of_what_a_script_changes(cluster):
    key = key_of(cluster, cluster[1], "cached")
    other = "{%s}other" % key
    with resp3(cluster[1].port, "TRACKING") as client:
        client.ask("GET", key)
        client.ask("GET", other)
        cluster[0].client().eval("redis.call('set', KEYS[1], 1) redis.call('set', ARGV[1], 1)", 1, key, other)
        told = set()
        wait_until(lambda: told.update(client.changes()) or len(told) == 2)
    assert told == {key, other}


def test_a_read_only_script_runs_at_a_replica(new_cluster):
    cluster = new_cluster(2, ["--copies", "2"])
    key = key_of(cluster, cluster[0])
    cluster[0].client().set(key, "value")
    replica = cluster[1].client(direct=True)
    read = "EVAL_RO", "return redis.call('get', KEYS[1])", 1, key
    assert "MOVED" in error_of(replica.execute_command, *read)
    replica.execute_command("READONLY")
    wait_until(lambda: replica.execute_command(*read) == b"value")
    assert "Write commands are not allowed" in error_of(
        replica.execute_command, "EVAL_RO", "return redis.call('set', KEYS[1], 1)", 1, key)


def test_redis_py_locks(cluster):
    for node in cluster.nodes:
        lock = node.client().lock("lock", timeout=10)
        assert lock.acquire(blocking=False)
        assert not cluster[0].client().lock("lock", timeout=10).acquire(blocking=False)
        assert lock.extend(5) and lock.reacquire()
        lock.release()


DRAW = """
local drawn = {}
for i, key in ipairs(KEYS) do
    drawn[i] = redis.call('incrby', key, math.random(1000000))
end
return drawn
"""


@pytest.mark.parametrize("count", [1, 8])
def test_random_numbers_differ_from_call_to_call(cluster, count):
    keys = [f"drawn:{index}" for index in range(count)]
    client = cluster[0].client()
    seen = set()
    for _ in range(5):
        client.delete(*keys)
        drawn = client.eval(DRAW, count, *keys)
        assert [int(value) for value in client.mget(keys)] == drawn
        seen.add(tuple(drawn))
    assert len(seen) > 1


def test_a_script_sees_the_version_of_info(cluster):
    client = cluster[0].client()
    version = client.info("server")["redis_version"]
    text, number = client.eval("return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}", 0)
    assert text.decode() == version == ".".join(map(str, number.to_bytes(3, "big")))


def test_os_has_only_a_clock(cluster):
    script = "local all = {} for name in pairs(os) do all[#all + 1] = name end return {all, os.clock() > 0}"
    assert cluster[0].ask("EVAL", script, 0) == [[b"clock"], 1]
