"""Scripts whose keys are in several slots are suspended while they wait for replies."""

import contextlib

import pytest

from node_figures import counter
from placement import keys_at_each_node
from torc_cluster import PATIENCE, Cluster, encode, pairs, raise_file_limit, slot_of, wait_until

OPEN_SCRIPTS_MAX = 256  # of a worker
EXECUTIONS_MAX = 20  # of a script: in its slot, on a helper, and in attempts that load may spoil
BEGIN = "redis.log(redis.LOG_WARNING, 'begins <' .. ARGV[1] .. '>') "
# Commands on all nodes lock nothing, so a subscriber can tell a script to go on.
AWAIT = "while redis.call('PUBSUB', 'NUMSUB', 'go on')[2] == 0 do end "


@pytest.fixture(scope="module")
def nodes():
    # Under a sanitizer a commit in all slots takes twenty times as long, and reads wait for it.
    # On busy cores 256 scripts take seconds to log their lines, and the queued ones must not time out.
    with Cluster(3, ["--threads", 1, "--copies", 2, "--proxy-timeout-ms", int(30000 * PATIENCE)]) as cluster:
        yield cluster


def beginnings(nodes, name):
    return sum(node.log().count(f"begins <{name}") for node in nodes.nodes)


@contextlib.contextmanager
def going_on(nodes):
    with nodes[0].raw() as subscriber:
        subscriber.command("SUBSCRIBE", "go on")
        yield
    wait_until(lambda: all(node.ask("PUBSUB", "NUMSUB", "go on")[1] == 0 for node in nodes.nodes))


@pytest.mark.parametrize("count", [300, 9000], ids=["short", "a long step"])
def test_a_script_is_not_executed_again_for_each_reply(nodes, count):
    name = f"walk{count}:"
    walk = BEGIN + """local sum = 0
        for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
            sum = sum + redis.call('GET', KEYS[1] .. id)
            redis.call('DEL', KEYS[1] .. id)
        end
        redis.call('LTRIM', KEYS[1], 1, 0)
        return sum"""
    with nodes[0].raw(limit=60) as raw:
        raw.command("RPUSH", name, *range(count))
        raw.command("MSET", *(word for number in range(count) for word in (f"{name}{number}", number)))
        assert raw.command("EVAL", walk, 1, name, name) == sum(range(count))
        assert raw.command("KEYS", name + "*") == []
    nodes.settle()
    assert 0 < beginnings(nodes, name) <= EXECUTIONS_MAX


def test_a_script_may_use_the_clock_and_random_numbers(cluster):
    keys = keys_at_each_node(cluster, "clock")
    script = """local began, sum = os.clock(), 0
        repeat
            local amount = math.random(9) + math.floor(os.clock() * 1e6) % 7
            sum = sum + amount
            assert(redis.call('INCRBY', KEYS[2], amount) == sum)
        until os.clock() > began + ARGV[1]
        redis.call('DEL', KEYS[2])
        return redis.call('INCR', KEYS[3])"""
    seconds = [0] * 10 + [0.02]  # replies of the short ones get guessed
    assert [cluster[0].ask("EVAL", script, 3, *keys, each) for each in seconds] == list(range(1, 12))
    cluster[0].ask("DEL", *keys)


def test_a_script_moves_between_threads_anywhere(cluster):
    """Long loops and large strings are for a helper; calls are for the worker."""
    keys = keys_at_each_node(cluster, "moving")
    script = """local function work(key)
            for i = 1, 300000 do end
            return redis.call('INCR', key) + #string.rep('x', 2 ^ 21) - 2 ^ 21
        end
        local seen = {}
        local lazy = setmetatable({}, {__index = function(_, key) return work(key) end})
        table.sort({1, 2}, function() seen[1] = seen[1] or lazy[KEYS[1]] end)
        string.gsub('x', 'x', function() seen[2] = select(2, pcall(work, KEYS[2])) end)
        seen[3] = coroutine.wrap(function() coroutine.yield(work(KEYS[2]) + work(KEYS[3])) end)()
        local function nest(left) return left == 0 and work(KEYS[3]) or select(2, pcall(nest, left - 1)) end
        seen[4] = nest(180)
        return seen"""
    assert cluster[0].ask("EVAL", script, 3, *keys) == [1, 1, 3, 2]
    cluster[0].ask("DEL", *keys)


@pytest.mark.parametrize("call, last, error", [
    ("('a'):gsub('a', f)", "cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e5))", "too many nested"),
    ("coroutine.wrap(f)()", "cmsgpack.unpack(('\\145'):rep(1e5))", "stack overflow"),
    ("table.sort({1, 2}, f)", "", "C stack overflow"),
    ("('a'):gsub('a', f)", "('x'):rep(2 ^ 28):upper()", "256 MiB"),
], ids=["cjson", "cmsgpack", "calls", "memory"])
def test_the_limits_of_a_script_hold_on_its_own_stack(cluster, call, last, error):
    keys = keys_at_each_node(cluster, "deep")
    script = f"""local depth = 0
        local function f()
            depth = depth + 1
            if depth > 185 and not redis.call('GET', KEYS[2]) then {last} end
            {call}
        end
        f()"""
    assert error in str(cluster[0].ask("EVAL", script, 3, *keys))


@pytest.mark.parametrize("before", [0, 300])
def test_a_script_stops_at_an_error_whose_reply_it_drops(cluster, before):
    home, count, text = keys = keys_at_each_node(cluster, "dropped")
    script = """for i = 1, ARGV[1] do redis.call('INCR', KEYS[2]) end
        redis.pcall('LPUSH', KEYS[3], 'ignored')
        redis.call('INCR', KEYS[2])
        redis.call('LPUSH', KEYS[3], 'fails')
        redis.call('SET', KEYS[1], 'unreached')
        while true do end"""
    cluster[0].ask("SET", text, "a")
    error = str(cluster[0].ask("EVAL", script, 3, *keys, before))
    assert error.startswith("WRONGTYPE") and error.endswith("user_script:4.")
    assert cluster[1].ask("MGET", home, count) == [None, b"%d" % (before + 1)]
    cluster[0].ask("DEL", *keys)


def test_suspended_scripts_share_nothing(nodes):
    body = """redis.setresp(tonumber(ARGV[2])) redis.call('SELECT', ARGV[2]) math.randomseed(ARGV[2])
        local first = math.random(1e6)
        redis.call('HSET', KEYS[2], 'field', ARGV[1]) """ + BEGIN + AWAIT + """
        local second, all = math.random(1e6), redis.call('HGETALL', KEYS[2])
        math.randomseed(ARGV[2])
        return {KEYS[1], all.map and all.map.field .. ' in a map' or all[2],
                first == math.random(1e6) and second == math.random(1e6)}"""
    library = f"#!lua name=own\nredis.register_function('own', function(KEYS, ARGV) {body} end)"
    assert nodes[0].ask("FUNCTION", "LOAD", library) == b"own"
    restarted = counter(nodes[0], "transactions_restarted")
    with contextlib.ExitStack() as stack:
        clients = {}
        for number, words in enumerate([("EVAL", body), ("EVAL", body), ("FCALL", "own"), ("FCALL", "own")]):
            name = f"own{number}"
            keys = keys_at_each_node(nodes, name)[:2]
            raw = stack.enter_context(nodes[0].raw())
            raw.send(encode(*words, 2, *keys, name, 2 + number % 2))
            clients[raw] = [keys[0].encode(), (name + " in a map" * (number % 2)).encode(), 1]
            wait_until(lambda name=name: beginnings(nodes, name))
        assert nodes[0].ask("SCRIPT", "FLUSH") == nodes[0].ask("FUNCTION", "FLUSH") == b"OK"
        assert nodes[0].ask("EVAL", "redis.setresp(3) return ARGV[1]", 0, "other") == b"other"
        with going_on(nodes):
            for raw, expected in clients.items():
                reply = raw.reply()  # on a slow machine a function may have to begin again
                assert reply == expected or (str(reply) == "ERR Function not found" and
                                             counter(nodes[0], "transactions_restarted") > restarted)


@pytest.mark.parametrize("loop", [1, 2], ids=["own slots", "remote slots"])
def test_script_kill_undoes_a_script_that_calls_for_ever(nodes, loop):
    keys = keys_at_each_node(nodes, f"killed{loop}")
    script = f"""redis.call('MSET', KEYS[1], 1, KEYS[2], 1, KEYS[3], 1) {BEGIN}
                 while redis.call('INCR', KEYS[{loop}]) do end"""
    with nodes[0].raw() as raw:
        raw.send(encode("EVAL", script, 3, *keys, keys[0]))
        wait_until(lambda: beginnings(nodes, keys[0]))
        wait_until(lambda: str(nodes[0].ask("FUNCTION", "KILL")).startswith("BUSY"))
        wait_until(lambda: nodes[1].ask("SCRIPT", "KILL") == b"OK")
        assert str(raw.reply()).startswith("ERR Script killed by user")
    assert [nodes[2].ask("INCR", key) for key in keys] == [1, 1, 1]


def test_only_so_many_scripts_are_open(nodes):
    """Each has two slots of its own. All begin at the first node."""
    raise_file_limit()
    primaries = nodes.primaries()
    by_slot = {slot_of(key): key for key in (f"many:{number}" for number in range(3000))}
    homes = [key for slot, key in by_slot.items() if primaries[slot] is nodes[0]][:OPEN_SCRIPTS_MAX + 40]
    others = [key for slot, key in by_slot.items() if primaries[slot] is not nodes[0]]
    script = BEGIN + AWAIT + "return redis.call('INCR', KEYS[2])"

    def begun():
        log = nodes[0].log()
        return sum(f"begins <{key}>" in log for key in homes)

    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(nodes[0].raw(limit=60)) for _ in homes]
        for raw, home, other in zip(clients, homes, others):
            raw.send(encode("EVAL", script, 2, home, other, home))
        wait_until(lambda: begun() >= OPEN_SCRIPTS_MAX, limit=60)
        log = nodes[0].log()
        waiting = [key for key in homes if f"begins <{key}>" not in log]
        assert len(waiting) == 40
        with going_on(nodes):
            assert [raw.reply() for raw in clients] == [1] * len(clients)


def test_a_script_over_all_slots(nodes):
    keys = list({slot_of(key): key for key in (f"all:{number}" for number in range(250_000))}.values())
    assert len(keys) == 16384
    script = "for _, key in ipairs(ARGV) do redis.call('INCR', key) end return #ARGV"
    with nodes[0].raw(limit=60) as raw:
        assert raw.command("EVAL", script, 0, *keys) == 16384
        assert raw.command("MGET", *keys) == [b"1"] * 16384


def test_function_stats_shows_a_function_that_waits_for_a_slot(nodes):
    keys = keys_at_each_node(nodes, "shown")
    library = """#!lua name=shown
        redis.register_function('waits', function(KEYS) return redis.call('INCR', KEYS[2]) end)"""
    assert nodes[0].ask("FUNCTION", "LOAD", library) == b"shown"

    def running():
        return pairs(nodes[1].ask("FUNCTION", "STATS"))[b"running_script"]

    with nodes[0].raw(limit=60) as holder, nodes[0].raw(limit=60) as caller:
        holder.send(encode("EVAL", "redis.call('INCR', KEYS[1]) " + BEGIN + AWAIT, 2, *keys[:2], "shown"))
        wait_until(lambda: beginnings(nodes, "shown"))
        caller.send(encode("FCALL", "waits", 2, keys[2], keys[0]))
        shown = pairs(wait_until(running))
        with going_on(nodes):
            assert holder.reply() is None and caller.reply() in (1, 2)
    assert shown[b"command"] == [b"fcall", b"waits", b"2", keys[2].encode(), keys[0].encode()]
    assert running() is None


@pytest.mark.long
def test_a_node_stops_beside_a_suspended_script(new_cluster):
    nodes = new_cluster(2, ["--threads", "1"])
    keys = keys_at_each_node(nodes, "stops")
    with nodes[0].raw() as raw:
        raw.send(encode("EVAL", "redis.call('SET', KEYS[2], 1) " + BEGIN + AWAIT, 2, *keys, "stops"))
        wait_until(lambda: beginnings(nodes, "stops"))
    assert nodes[0].terminate(limit=60) == 0


def test_a_reply_with_nils_has_the_length_that_it_has_in_redis(cluster):
    script = "redis.setresp(3) redis.call('SET', KEYS[2], 1) return #redis.call('MGET', KEYS[1], KEYS[2])"
    for keys in (["{nil}a", "{nil}b"], keys_at_each_node(cluster, "nil")[:2]):
        assert cluster[0].ask("EVAL", script, 2, *keys) == 0
