"""SLOWLOG, LATENCY, MONITOR, and the other commands with which operators look at a cluster."""

import itertools
import re

import pytest
import redis

from node_figures import monitor, next_line
from torc_cluster import PATIENCE, Raw, encode, key_for, pairs, wait_until

# Takes at least so many microseconds. os.clock also counts what other threads do meanwhile.
LONG_SCRIPT = """
local function now() return os.clock() * 1e6 end
local stop = now() + 2 * ARGV[1]
while now() < stop do end
"""


@pytest.fixture
def observed(cluster):
    """The shared nodes with empty logs; their options are restored afterwards."""
    for log in ("slow", "large-request", "large-reply"):
        assert cluster[0].ask("COMMANDLOG", "RESET", log) == b"OK"
    cluster[0].ask("LATENCY", "RESET")
    yield cluster
    configure(cluster, "slowlog-log-slower-than", 10000, "slowlog-max-len", 128,
              "latency-monitor-threshold", 0, "commandlog-request-larger-than", 1 << 20,
              "commandlog-reply-larger-than", 1 << 20, "commandlog-large-reply-max-len", 128)


def configure(cluster, *words):
    assert cluster[0].ask("CONFIG", "SET", *words) == b"OK"


def key_of_each_node(cluster):
    primaries = cluster.primaries()
    return [key_for(lambda slot: primaries[slot] is node).encode() for node in cluster.nodes]


def logged(node, name, direct=False):
    """The entries of a command, oldest first."""
    return [entry for entry in node.ask("SLOWLOG", "GET", -1, direct=direct)[::-1] if entry[3][0] == name]


def repeat(raw, count, *words):
    raw.send(encode(*words) * count)
    return [raw.reply() for _ in range(count)]


def address_of(raw):
    return "%s:%d" % raw.socket.getsockname()


def test_one_slow_call_among_many_fast_ones_is_logged(observed):
    key = key_of_each_node(observed)[0]
    with observed[0].raw() as raw:
        raw.command("CLIENT", "SETNAME", "report")
        for words, long in (((b"EVAL", LONG_SCRIPT.encode(), b"1", key), b"20000"),
                            ((b"DEBUG", b"SLEEP"), b"0.02")):
            repeat(raw, 300, *words, 0)
            raw.command(*words, long)
            _, _, time_us, shown, address, name = logged(observed[2], words[0])[-1]
            assert time_us >= 20000 and shown[2:] == [*words[2:], long]
            assert (address.decode(), name) == (address_of(raw), b"report")


def test_the_client_port_merges_the_slow_logs(observed):
    keys = key_of_each_node(observed)
    with observed[0].raw() as raw:
        for key in keys:
            repeat(raw, 3000, "GET", key)  # from here on only a sample is timed
        raw.command("SLOWLOG", "RESET")
        configure(observed, "slowlog-log-slower-than", 0)
        for key in keys * 3:
            raw.command("GET", key)
    configure(observed, "slowlog-log-slower-than", -1)
    assert observed[2].ask("CONFIG", "GET", "slowlog-log-slower-than")[1] == b"-1"
    assert [entry[3][1] for entry in logged(observed[1], b"GET")] == keys * 3
    assert [entry[3][1] for entry in logged(observed[1], b"GET", direct=True)] == [keys[1]] * 3
    everything = observed[1].ask("SLOWLOG", "GET", -1)
    assert observed[2].ask("SLOWLOG", "LEN") == len(everything)
    with observed[2].raw() as raw:
        raw.send(encode("HELLO", 3) + encode("SLOWLOG", "GET", 2) + encode("QUIT"))
        assert b"\r\n*2\r\n*6\r\n:%d\r\n" % everything[0][0] in raw.rest()
    configure(observed, "slowlog-max-len", 1)
    assert len(observed[2].client().slowlog_get()) == 3
    observed[2].ask("SLOWLOG", "RESET")
    assert observed[0].ask("SLOWLOG", "GET") == []
    assert "greater than or equal to -1" in str(observed[0].ask("SLOWLOG", "GET", -2))


def test_an_entry_has_its_client_wherever_the_command_ran(observed):
    keys = key_of_each_node(observed)
    assert observed[0].ask("RPUSH", b"{%s}long" % keys[1], *range(50000)) == 50000
    configure(observed, "slowlog-log-slower-than", 0)
    with observed[0].raw() as raw, observed[2].raw() as waiter:
        raw.command("CLIENT", "SETNAME", "report")
        for words in (["GET", keys[1]], ["KEYS", "*"], ["MGET", *keys, *(key + b"x" for key in keys)],
                      ["LRANGE", b"{%s}long" % keys[1], 0, -1], ["EVAL", "return 1", 1, keys[2]]):
            for _ in range(2):  # the second time, the node knows where the keys are
                raw.command(*words)
            clients = {tuple(entry[4:]) for entry in logged(observed[1], words[0].encode())}
            assert clients == {(address_of(raw).encode(), b"report")}, words[0]
        waiter.send(encode("BLPOP", keys[1], 0))
        wait_until(lambda: b"commands_waiting:1" in observed[1].ask("INFO", "clients"))
        assert raw.command("RPUSH", keys[1], "job") == 1 and waiter.reply() == [keys[1], b"job"]
        assert {entry[4].decode() for entry in logged(observed[1], b"BLPOP")} == {address_of(waiter)}


def test_a_slow_forwarded_command_has_its_client_at_the_default_threshold(observed):
    with observed[0].raw() as raw:
        raw.command("EVAL", LONG_SCRIPT, 1, key_of_each_node(observed)[1], 20000)
        assert [entry[4].decode() for entry in logged(observed[1], b"EVAL", direct=True)] == [address_of(raw)]


def test_a_transaction_is_logged_once_with_its_keys(observed):
    configure(observed, "slowlog-log-slower-than", 0)
    observed[0].client().pipeline().incr("{t}a").incr("{t}b").execute()
    assert [entry[3] for entry in logged(observed[0], b"EXEC")] == [[b"EXEC", b"{t}a", b"{t}b"]]


def test_commands_are_shown_as_in_redis(observed, redis_server):
    requests = [("RPUSH", "k", *range(count)) for count in (30, 31, 40)]
    requests += [("RPUSH", "k", "x" * 128, "y" * 129, "", bytes(range(256))), ("AUTH", "ann", "hunter2"),
                 ("HELLO", 2, "AUTH", "ann", "hunter2")]
    seen = []
    for port in (observed[0].port, redis_server):
        with monitor(port) as lines, Raw(port) as raw:
            raw.command("CONFIG", "SET", "slowlog-log-slower-than", 0)
            for request in requests:
                raw.attempt(*request)
            seen.append(([entry[3] for entry in raw.command("SLOWLOG", "GET", len(requests))],
                         [next_line(lines)[2] for _ in requests]))
    assert seen[0] == seen[1]
    observed[0].ask("CONFIG", "SET", "requirepass", "hunter2", "no-such-option", 1)
    assert logged(observed[0], b"CONFIG")[-1][3][2:4] == [b"requirepass", b"(redacted)"]


def test_the_slow_log_leaves_out_what_nodes_ask_each_other(new_cluster):
    """A new member sends INFO to the others, to compare clocks."""
    cluster = new_cluster(1, ["--slowlog-log-slower-than", 0, "--slowlog-max-len", 100000])
    cluster.add()
    with cluster[0].raw() as raw:
        raw.command("CONFIG", "RESETSTAT")
        own_calls = itertools.count()

        def was_asked():
            calls = re.search(rb"cmdstat_info:calls=(\d+)", raw.command("INFO", "commandstats"))
            return int(calls[1] if calls else 0) > next(own_calls)

        wait_until(was_asked, 20)
        clients = {entry[4].decode() for entry in raw.command("SLOWLOG", "GET", -1)}
        assert address_of(raw) in clients and "?:0" not in clients


def take_log(node, log):
    """(size, words, client's name) of each entry, oldest first. Empties the log."""
    entries = node.ask("COMMANDLOG", "GET", -1, log)
    assert node.ask("COMMANDLOG", "LEN", log) == len(entries)
    assert node.ask("COMMANDLOG", "RESET", log) == b"OK"
    return [(size, words, name) for _, _, size, words, _, name in entries[::-1]]


def cut(word):
    return word[:128] + b"... (%d more bytes)" % (len(word) - 128)


def test_large_requests_and_replies_are_logged_by_default(observed):
    value = b"v" * (1 << 20)
    with observed[0].raw() as raw:
        raw.command("CLIENT", "SETNAME", "large")
        for key in key_of_each_node(observed)[:2]:
            raw.command("SET", key, value)
            raw.command("GET", key)
            raw.command("GETSET", key, value[:-1000])
            assert take_log(observed[1], "large-request") == [
                (len(encode("SET", key, value)), [b"SET", key, cut(value)], b"large")]
            assert take_log(observed[2], "large-reply") == [
                (len(value) + 12, [b"GET", key], b"large"),
                (len(value) + 12, [b"GETSET", key, cut(value[:-1000])], b"large")]


def test_a_queued_script_with_many_arguments_is_logged_as_it_was_sent(observed):
    with observed[0].raw(limit=30) as raw:
        words = [b"EVALSHA", raw.command("SCRIPT", "LOAD", "return 1"), b"1", *[b"key"] * 150000]
        raw.command("MULTI")
        assert raw.command(*words) == b"QUEUED"
    assert take_log(observed[0], "large-request")[-1][1][:31] == words[:31]


def test_a_large_reply_is_logged_whole_under_what_the_client_has_sent(observed):
    keys = key_of_each_node(observed)
    script = b"return {redis.call('get', KEYS[1]), redis.call('get', KEYS[2])}"
    with observed[0].raw() as raw:
        for key in keys:
            raw.command("SET", key, "v" * 3000)
        sha = raw.command("SCRIPT", "LOAD", script)
        raw.command("RPUSH", "list", "v" * 6000)
        configure(observed, "commandlog-reply-larger-than", 6011)
        raw.send(b"".join(encode("GET", key) for key in keys * 3))  # large only together
        assert all(raw.reply() for _ in keys * 3)
        expected = [(4 + 3 * 3009, [b"MGET", *keys]), (4 + 2 * 3009, [b"MGET", keys[0], keys[0]]),
                    (4 + 2 * 3009, [b"EVALSHA", sha, b"2", *keys[1:]]),
                    (4 + 10 + 6009, [b"BLPOP", b"list", b"0"]), (4 + 2 * 3009, [b"EXEC"])]
        for _, words in expected:
            if words == [b"EXEC"]:
                for queued in (["MULTI"], ["GET", keys[1]], ["GET", keys[2]]):
                    raw.command(*queued)
            raw.command(*words)
        assert observed[1].ask("COMMANDLOG", "LEN", "large-reply", direct=True) == 0
        assert take_log(observed[1], "large-reply") == [(*entry, b"") for entry in expected]
        configure(observed, "commandlog-large-reply-max-len", 1)
        repeat(raw, 3, "MGET", *keys)
        assert len(take_log(observed[1], "large-reply")) == 1
        configure(observed, "commandlog-reply-larger-than", -1)
        raw.command("MGET", *keys)
        assert take_log(observed[1], "large-reply") == []


def test_the_command_logs_hide_passwords(observed):
    configure(observed, "commandlog-execution-slower-than", 0, "commandlog-request-larger-than", 0,
              "commandlog-reply-larger-than", 0)
    observed[1].ask("AUTH", "ann", "hunter2")
    configure(observed, "commandlog-execution-slower-than", -1, "commandlog-request-larger-than", -1,
              "commandlog-reply-larger-than", -1)
    assert observed[0].ask("COMMANDLOG", "GET", -1, "SLOW") == observed[2].ask("SLOWLOG", "GET", -1)
    for log in ("slow", "large-request", "large-reply"):
        assert [b"AUTH", b"(redacted)", b"(redacted)"] in [entry[1] for entry in take_log(observed[0], log)]
    for words in (("GET", 1), ("LEN",), ("RESET",)):
        assert "type should be one of the following" in str(observed[0].ask("COMMANDLOG", *words, "large"))
    assert "greater than or equal to -1" in str(observed[0].ask("COMMANDLOG", "GET", -2, "large"))


def test_latency_spikes(observed):
    node = observed[0]
    node.ask("DEBUG", "SLEEP", 0.02)
    assert node.ask("LATENCY", "LATEST") == []
    assert b"is off" in node.ask("LATENCY", "DOCTOR")
    configure(observed, "latency-monitor-threshold", 15, "slowlog-log-slower-than", -1)
    node.ask("DEBUG", "SLEEP", 0.02)
    configure(observed, "latency-monitor-threshold", 0)
    name, at, latest_ms, worst_ms = node.ask("LATENCY", "LATEST")[0]
    assert name == b"command" and worst_ms >= 20
    assert node.ask("LATENCY", "HISTORY", "command")[-1] == [at, latest_ms]
    assert b"%d ms ####" % worst_ms in node.ask("LATENCY", "GRAPH", "command")
    assert b"the worst %d ms" % worst_ms in node.ask("LATENCY", "DOCTOR")
    assert node.ask("LATENCY", "RESET", "other") == 0
    assert node.ask("LATENCY", "RESET", "command") == 1
    assert node.ask("LATENCY", "HISTORY", "command") == []


def test_latency_histogram(cluster):
    with cluster[0].raw() as raw:
        raw.command("CONFIG", "RESETSTAT")
        repeat(raw, 5, "PING")
        repeat(raw, 3, "DEBUG", "SLEEP", 0.005)
        found = pairs(raw.command("LATENCY", "HISTOGRAM", "DEBUG", "debug|sleep", "nothing", "get"))
        assert list(found) == [b"debug|sleep"]
        _, calls, _, buckets = found[b"debug|sleep"]
        assert calls == buckets[-1] == 3
        assert set(buckets[::2]) <= {(1024 << power) // 1000 for power in range(13, 27)}
        assert pairs(raw.command("LATENCY", "HISTOGRAM"))[b"ping"][1] == 5


def test_monitor_shows_the_clients_of_all_nodes_or_of_one(cluster):
    with cluster[1].raw() as early, monitor(cluster[0].port) as of_all, \
            monitor(cluster[2].direct_port) as of_one, cluster[2].raw() as late:
        for words in (("SELECT", 3), ("CLIENT", "TRACKING", "ON"), ("CLIENT", "TRACKING", "OFF"), ("MULTI",),
                      ("MSET", "a", 1, "b", 2), ("EXEC",)):
            early.command(*words)
            database = "0" if words[0] == "SELECT" else "3"
            assert next_line(of_all) == (database, address_of(early), " ".join(f'"{word}"' for word in words))
        late.send(b"".join(encode("GET", number) for number in range(500)))
        for lines in (of_all, of_one):
            assert [next_line(lines)[2] for _ in range(500)] == [f'"GET" "{number}"' for number in range(500)]
        assert cluster[1].ask("CLIENT", "LIST").count(b"flags=O") == 2
        assert "cannot use keys" in str(of_one.attempt("GET", "a"))
        assert of_one.command("RESET") == b"RESET"
        assert cluster[1].ask("CLIENT", "LIST").count(b"flags=O") == 1
        assert cluster[1].ask("GET", "a") is None  # tracking has not taken the client out of its database


def test_monitor_cuts_long_commands(cluster):
    with monitor(cluster[0].port) as lines:
        cluster[1].ask("SET", "k", "v" * 100000, "EX", 5)
        assert re.fullmatch(r'"SET" "k" "v{65526}\.\.\. \(34474 more bytes\)" "\.\.\. \(2 more arguments\)"',
                            next_line(lines)[2])


@pytest.mark.failover
def test_monitors_that_leave_or_do_not_read_and_a_node_that_dies(new_cluster):
    cluster = new_cluster(3, ["--client-output-buffer-limit", "pubsub 1mb 0 0"])
    for _ in range(20):
        with cluster[0].raw() as raw:
            raw.send(encode("MONITOR"))
    with monitor(cluster[0].port):
        wait_until(lambda: cluster[1].ask("ECHO", bytes(60000)) and cluster[2].ask("ECHO", bytes(60000))
                   and b"flags=O" not in cluster[0].ask("CLIENT", "LIST"), what="the monitor is closed")
    with monitor(cluster[0].port) as lines:
        cluster[2].kill()
        cluster[1].ask("ECHO", "still")
        assert next_line(lines)[2] == '"ECHO" "still"'
        cluster[2].start()
        wait_until(lambda: next_line(lines)[2] == '"(lines were lost)"', what="the monitor learns of the gap")
        for node in cluster.nodes:
            node.expected_to_end = True
            with node.raw() as raw:
                raw.send(encode("SHUTDOWN", "NOW"))
                assert node.process.wait(timeout=10 * PATIENCE) == 0


@pytest.mark.parametrize("request_text, reason", [
    ("SAVE", "is off"), ("BGSAVE SCHEDULE", "is off"), ("BGREWRITEAOF", "is off"),
    ("WAITAOF 1 0 0", "numlocal"), ("WAITAOF 0 1 0", "numreplicas"), ("WAITAOF 0 0 -1", "negative"),
    ("MODULE LOAD a", "no modules"), ("MODULE LOADEX a", "no modules"), ("MODULE UNLOAD a", "no modules"),
    ("REPLICAOF 127.0.0.1 0", "--join"), ("SLAVEOF 127.0.0.1 0", "--join"), ("FAILOVER", "CLUSTER FAILOVER"),
    ("SYNC", "DUMP"), ("PSYNC ? -1", "DUMP"), ("MIGRATE 127.0.0.1 0 k 0 1", "DUMP"),
    ("SCRIPT DEBUG YES", "no debugger"), ("DEBUG OBJECT absent", "no such key"),
    ("DEBUG PROTOCOL x", "verbatim"),
])
def test_a_refusal_names_its_reason(shared, request_text, reason):
    reply = shared.take()[0].ask(*request_text.split())
    assert isinstance(reply, redis.ResponseError) and reason in str(reply)


def test_questions_get_true_answers(cluster):
    node = cluster[0]
    info = node.client().info()
    assert node.ask("LASTSAVE") == info["rdb_last_save_time"]
    assert node.ask("ROLE") == [b"master", info["master_repl_offset"], []]
    assert [module[1] for module in node.ask("MODULE", "LIST")] == [b"ReJSON", b"bf", b"search"]
    assert node.ask("WAITAOF", 0, 0, 0) == [0, 0]
    assert node.ask("REPLICAOF", "NO", "ONE") == node.ask("SCRIPT", "DEBUG", "NO") == b"OK"
    assert node.ask("LOLWUT").decode().endswith(f"Redis ver. {info['redis_version']}\n")
    assert node.ask("DEBUG", "PROTOCOL", "map") == [0, 0, 1, 1, 2, 0]
    assert node.ask("DEBUG", "PROTOCOL", "bignum") == b"1234567999999999999999999999999999999"
    assert node.ask("DEBUG", "PROTOCOL", "attrib") == b"Some real reply following the attribute"
    assert str(node.ask("DEBUG", "ERROR", "MINE a\r\n+b")) == "MINE a  +b"
    assert node.ask("DEBUG", "LOG", "one\nline") == b"OK"
    cluster.settle()
    assert "DEBUG LOG: one\\nline" in node.log()
    node.ask("SET", "source", "hello")
    for key in key_of_each_node(cluster):
        assert node.ask("RESTORE-ASKING", key, 0, node.ask("DUMP", "source")) == b"OK"
        assert node.client().debug_object(key)["serializedlength"] == 6
