"""Commands inside transactions and scripts count once in INFO, and monitors see those of scripts once,
however often they are executed."""

import collections

import pytest

from node_figures import command_figures, errors, monitor, next_line, reset
from placement import keys_at_each_node
from torc_cluster import Raw, encode, pairs, parse_info

# What the tests use to ask, and what nodes send each other at any time.
IGNORED = ("config", "info", "cluster", "client|setinfo", "hello", "ping", "torc.")
KINDS = ("calls", "rejected_calls", "failed_calls")
SPIN = "local stop = os.clock() + 0.005 while os.clock() < stop do end "  # too long for a worker


def counted(nodes):
    """The sums over the nodes: calls, rejected and failed calls of each command, and errors."""
    sums = collections.Counter()
    for node in nodes:
        for name, figures in command_figures(node).items():
            if not name.startswith(IGNORED):
                sums.update({(name, kind): figures[kind] for kind in KINDS})
        sums.update(errors(node))
        sums["errors"] += int(parse_info(node.ask("INFO", "stats"))["total_error_replies"])
    return +sums


def requests(a, b, c):
    """`a` is a string and `b` a list."""
    def script(text):
        return [("EVAL", text, 3, a, b, c)]

    def transaction(*commands):
        return [("MULTI",), *commands, ("EXEC",)]

    return [
        transaction(("INCR", a), ("INCR", b), ("MGET", a, b, c), ("INCRBY", a, "x"), ("CLIENT", "ID"),
                    ("RPOPLPUSH", b, c), ("RPOPLPUSH", c, b), ("DBSIZE",), ("SELECT", 0), ("TIME",)),
        transaction(("ECHO", "no keys"), ("SELECT", 99)),
        transaction(("INCR", a), *script(SPIN + "return redis.call('INCR', KEYS[2])"), ("GET", a)),
        [("WATCH", a), ("INCR", a), *transaction(("INCR", a), ("LLEN", b))],
        [("SUNION", c, c + "2"), ("RPOPLPUSH", a, c)],
        [("BLMOVE", c, b, "LEFT", "LEFT", 0.05), ("BRPOPLPUSH", b, c, 0), ("BRPOPLPUSH", c, b, 0)],
        script("redis.call('INCR', KEYS[1])" + SPIN + "redis.call('LLEN', KEYS[2]) redis.call('TIME')"),
        script("for i = 1, 300 do redis.call('GET', KEYS[1]) redis.call('EXISTS', KEYS[2], KEYS[3]) end"),
        script("if redis.call('INCR', KEYS[1]) % 3 == 0 then redis.call('LLEN', KEYS[2]) end") * 12,
        script("redis.pcall('INCR', KEYS[2]) redis.pcall('GET') redis.pcall('NOTHING') return 1"),
        script("redis.call('GET', KEYS[1]) redis.call('INCR', KEYS[2]) redis.call('GET', KEYS[1])"),
        script("return redis.pcall('INCR', KEYS[2])"),
        script("redis.pcall('INCR', KEYS[2]) return redis.error_reply('OWN error')"),
        [("EVAL", "redis.call('ECHO', 1) return redis.call('LLEN', ARGV[1])", 0, b)],
    ]


class Server:
    def __init__(self, port):
        self.port = port

    def ask(self, *words):
        with Raw(self.port) as raw:
            return raw.attempt(*words)


@pytest.mark.parametrize("layout", ["here", "at another node", "over slots"])
def test_inner_commands_count_as_in_redis(cluster, redis_server, layout):
    keys = keys_at_each_node(cluster, "tallied")
    if layout != "over slots":
        keys = [f"{{{keys[0 if layout == 'here' else 1]}}}{name}" for name in "abc"]
    sides = [cluster.nodes, [Server(redis_server)]]
    for nodes in sides:
        nodes[0].ask("DEL", *keys)
        nodes[0].ask("SET", keys[0], 0)
        nodes[0].ask("RPUSH", keys[1], "x")
    for group in requests(*keys):
        found = []
        for nodes in sides:
            for node in nodes:
                node.ask("CONFIG", "RESETSTAT")
            with Raw(nodes[0].port) as raw:
                for words in group:
                    raw.attempt(*words)
            found.append(counted(nodes))
        assert found[0] == found[1], group
    cluster[0].ask("DEL", *keys)


def test_what_stands_in_for_a_command_of_the_client_does_not_count(cluster):
    reset(cluster)
    with cluster[0].raw() as raw:
        raw.send(encode("MULTI") + encode("CLIENT", "ID") * 1000 + encode("EXEC"))
        assert len([raw.reply() for _ in range(1002)][-1]) == 1000
    assert {name for name, figures in command_figures(cluster[0]).items() if figures["calls"] >= 1000} == {
        "client|id"}


def test_inner_commands_have_their_time_and_leave_the_slow_log_alone(cluster):
    key = keys_at_each_node(cluster, "timed")[0]
    reset(cluster)
    try:
        cluster[0].ask("CONFIG", "SET", "slowlog-log-slower-than", 0)
        with cluster[0].raw() as raw:
            raw.command("SLOWLOG", "RESET")
            for _ in range(3):
                raw.command("EVAL", "for i = 1, 100 do redis.call('STRLEN', KEYS[1]) end", 1, key)
                raw.command("STRLEN", key)
            assert [entry[3][0] for entry in raw.command("SLOWLOG", "GET", -1)].count(b"STRLEN") == 3
            assert pairs(raw.command("LATENCY", "HISTOGRAM", "strlen"))[b"strlen"][1] == 303
    finally:
        cluster[0].ask("CONFIG", "SET", "slowlog-log-slower-than", 10000)


def script_lines(lines):
    """(database, command) of the lines of scripts, up to the one that says `end`."""
    found = []
    while (line := next_line(lines))[1:] != ("lua", '"ECHO" "end"'):
        found += [(line[0], line[2])] * (line[1] == "lua")
    return found


@pytest.mark.parametrize("over_slots", [False, True])
def test_monitors_see_the_commands_of_a_script_once(cluster, over_slots):
    keys = keys_at_each_node(cluster, "monitored")[1:]
    keys[1] = keys[1] if over_slots else keys[0]
    script = "redis.call('GET', KEYS[1])" + SPIN + "redis.call('SELECT', 2) redis.call('get', ARGV[1])"
    expected = [("0", f'"GET" "{keys[0]}"'), ("0", '"SELECT" "2"'), ("2", f'"get" "{keys[1]}"')]
    with monitor(cluster[0].port) as lines, cluster[0].raw() as raw:
        ending = ("EVAL", "redis.call('ECHO', 'end')", 1, keys[0])
        raw.command("EVAL", script, 1, *keys)
        raw.command(*ending)
        assert script_lines(lines) == expected
        for words in (("MULTI",), ("EVAL", script, 1, *keys), ending, ("EXEC",)):
            raw.command(*words)
        assert script_lines(lines) == expected


def test_the_lines_of_a_script_are_bounded(cluster):
    with monitor(cluster[0].direct_port) as lines:
        cluster[0].ask("EVAL", "for i = 1, 100 do redis.call('ECHO', string.rep('x', 50000)) end", 0)
        cluster[0].ask("EVAL", "redis.call('ECHO', 'end')", 0)
        found = script_lines(lines)
    assert len(found) == 22 and found[-1] == ("0", '"(lines were lost)"')
