"""What monitoring reads from INFO and CLIENT LIST, and the limits that an operator sets for clients."""

import pathlib
import re

import pytest

from node_figures import command_figures, errors, reset
from torc_cluster import Cluster, Node, parse_info, slot_of, wait_until

SPREAD_KEYS = [f"key:{number}" for number in range(20)]


def test_the_node_that_executes_a_command_counts_it(cluster):
    keys = [f"counted:{i}" for i in range(60)]
    primaries = cluster.primaries()
    reset(cluster)
    for key in keys:
        cluster[0].client().set(key, "value")
    assert list(cluster[0].client().scan_iter("counted:*", count=1000))
    for node in cluster.nodes:
        figures = command_figures(node)
        key_count = sum(primaries[slot_of(key)] is node for key in keys)
        assert figures["set"]["calls"] == key_count > 0
        assert figures["set"]["usec"] > 0
        assert figures["scan"]["calls"] > 0
        assert figures["set"]["failed_calls"] == figures["set"]["rejected_calls"] == 0
        times = command_figures(node, "latencystats", "latency_percentiles_usec_")["set"]
        assert 0 < times["p50"] <= times["p99"] <= times["p99.9"]


def test_errors_by_name_and_command(cluster):
    key = "kind"
    primary = cluster.primary(key)
    other = next(node for node in cluster.nodes if node is not primary)
    other.client().lpush(key, 1)
    reset(cluster)
    with primary.raw() as raw, other.raw(direct=True) as elsewhere:
        for words in (("GET", key), ("GET",), ("NOSUCH",), ("SET", key, 1, "XX", "NX")):
            assert isinstance(raw.attempt(*words), Exception)
        assert str(elsewhere.attempt("GET", key)).startswith("MOVED")
    assert errors(primary) == {"WRONGTYPE": 1, "ERR": 3}
    assert errors(other) == {"MOVED": 1}
    assert int(parse_info(primary.ask("INFO", "stats"))["total_error_replies"]) == 4
    figures = command_figures(primary)
    assert [figures["get"][name] for name in ("calls", "failed_calls", "rejected_calls")] == [1, 1, 1]
    assert command_figures(other)["get"]["rejected_calls"] == 1


def test_transient_errors_count_once_at_the_node_of_the_client(cluster):
    primary = cluster.primary("kind")
    other = next(node for node in cluster.nodes if node is not primary)
    reset(cluster)
    for node in (primary, other, other):
        assert "TRYAGAIN" in str(node.ask("EVAL", "return redis.error_reply('TRYAGAIN x')", 1, "kind"))
    assert (errors(primary), errors(other)) == ({"TRYAGAIN": 1}, {"TRYAGAIN": 2})


def test_an_error_that_another_thread_replies_is_counted(cluster):
    reset(cluster)
    assert "not found" in str(cluster[0].ask("FUNCTION", "DELETE", "absent"))
    assert errors(cluster[0]) == {"ERR": 1}


def test_a_blocking_command_counts_once_it_has_its_answer(cluster):
    primary = cluster.primary("queue")
    reset(cluster)
    with primary.raw() as waiting, primary.raw() as tired:
        waiting.send(b"BLPOP queue 0\r\n")
        wait_until(lambda: parse_info(primary.ask("INFO", "clients"))["blocked_clients"] == "1")
        assert tired.command("BLPOP", "queue", 0.01) is None
        assert command_figures(primary)["blpop"]["calls"] == 1
        primary.client().rpush("queue", 1)
        assert waiting.reply() == [b"queue", b"1"]
    assert command_figures(primary)["blpop"]["calls"] == 2


def test_rates_of_the_last_second(cluster):
    node = cluster[0]
    reset(cluster)  # must not upset them

    def rates():
        node.client().set("large", b"x" * 100000)
        info = parse_info(node.ask("INFO", "stats"))
        return [float(info[f"instantaneous_{name}"]) for name in ("ops_per_sec", "input_kbps", "output_kbps")]

    def shown():
        operations, incoming, outgoing = rates()
        assert operations < 1e6 and outgoing < 1e5
        return operations > 0 and incoming > 100 and outgoing > 0

    wait_until(shown)


# ------------------------------------------------------------------------------------ CLIENT PAUSE

def flags_of(node, commands=("set", "mset")):
    return sorted(client["flags"] for client in node.client().client_list() if client["cmd"] in commands)


def test_clients_held_by_a_pause_count_as_blocked(new_cluster):
    node = new_cluster(1)[0]

    def blocked():
        return int(parse_info(node.ask("INFO", "clients"))["blocked_clients"])

    with node.raw() as one, node.raw() as several, node.raw() as gone, node.raw() as reader:
        assert node.ask("CLIENT", "PAUSE", 60000, "WRITE") == b"OK"
        one.send(b"SET a 1\r\nSET a 2\r\n")
        several.send(b"MSET a 3 b 3\r\n")
        gone.send(b"SET c 4\r\n")
        wait_until(lambda: blocked() == 3)
        assert reader.command("GET", "a") is None  # reads go on, beside writes of their slot too
        assert reader.command("MGET", "a", "b") == [None, None]
        assert flags_of(node) == ["b", "b", "b"]
        address = "{}:{}".format(*gone.socket.getsockname())
        held = next(client["id"] for client in node.client().client_list() if client["addr"] == address)
        assert node.ask("CLIENT", "UNBLOCK", held) == 0  # as in Redis: only a command that waits
        assert node.ask("CLIENT", "KILL", "ID", held) == 1
        wait_until(lambda: blocked() == 2)
        assert node.ask("CLIENT", "UNPAUSE") == b"OK"
        assert [one.reply(), one.reply(), several.reply()] == [b"OK"] * 3
        assert blocked() == 0
        assert flags_of(node) == ["N", "N"]


def test_a_pause_of_writes_holds_messages_and_writes_without_keys(new_cluster):
    cluster = new_cluster(2, ["--proxy-timeout-ms", 60000])
    node = cluster[0]
    held = {b"PUBLISH c m": 0, b"SPUBLISH c m": 0, b"FLUSHALL": b"OK", b"FUNCTION FLUSH": b"OK",
            b"""EVAL "return redis.call('publish','c','m')" 0""": 0, b"MULTI\r\nPUBLISH c m\r\nEXEC": [0]}
    clients = [node.raw() for _ in held]
    assert node.ask("CLIENT", "PAUSE", 60000, "WRITE") == node.ask("CLIENT", "PAUSE", 1, "WRITE") == b"OK"
    assert node.ask("CLIENT", "PAUSE", 1, "ALL") == b"OK"
    for raw, text in zip(clients, held):
        raw.send(b"PING\r\n" + text + b"\r\n")
        assert raw.reply() == b"PONG"
    assert [clients[-1].reply(), clients[-1].reply()] == [b"OK", b"QUEUED"]
    wait_until(lambda: int(parse_info(node.ask("INFO", "clients"))["blocked_clients"]) == len(held))
    with node.raw() as reader, cluster[1].raw() as elsewhere:
        assert reader.command("EVAL_RO", "return 1", 0) == 1
        assert [reader.command(word) for word in ("MULTI", "PING", "EXEC")] == [b"OK", b"QUEUED", [b"PONG"]]
        elsewhere.send(b"FLUSHDB\r\n")
        wait_until(lambda: "pause" in str(node.ask("DEBUG", "REQUESTS")))
        assert node.ask("CLIENT", "UNPAUSE") == elsewhere.reply() == b"OK"
    for raw, reply in zip(clients, held.values()):
        with raw:
            assert raw.reply() == reply


def test_scripts_that_declare_no_writes_pass_a_pause(new_cluster):
    cluster = new_cluster(2)
    text = "#!lua flags=no-writes\nreturn redis.call('GET', KEYS[1] or 'a') .. redis.call('GET', 'b')"
    library = """#!lua name=paused
        local function reads() return redis.call('GET', 'a') .. redis.call('GET', 'b') end
        redis.register_function{function_name='reads', flags={'no-writes'}, callback=reads}
        redis.register_function('may_write', function() return 1 end)"""
    with cluster[0].raw() as reader, cluster[0].raw() as writer:
        reader.command("MSET", "a", 1, "b", 2)
        reader.command("FUNCTION", "LOAD", library)
        sha = reader.command("SCRIPT", "LOAD", text)
        calls = [(*call, *keys) for call in (("EVAL", text), ("EVALSHA", sha), ("FCALL", "reads"))
                 for keys in ((0,), (1, "a"))]
        assert [node.ask("CLIENT", "PAUSE", 60000, "WRITE") for node in cluster.nodes] == [b"OK"] * 2
        writer.send(b"FCALL may_write 0\r\n")
        wait_until(lambda: parse_info(cluster[0].ask("INFO", "clients"))["blocked_clients"] == "1")
        assert [reader.command(*call) for call in calls] == [b"12"] * len(calls)
        assert [reader.command(*call) for call in [("MULTI",), *calls, ("EXEC",)]][-1] == [b"12"] * len(calls)
        assert cluster[0].ask("CLIENT", "UNPAUSE") == b"OK"
        assert writer.reply() == 1


def test_a_pause_leaves_the_data_as_it_is(new_cluster):
    node = new_cluster(1)[0]

    def expired():
        return int(parse_info(node.ask("INFO", "stats"))["expired_keys"])

    with node.raw() as raw:
        raw.command("PFADD", "visitors", "a")
        uncounted = raw.command("GET", "visitors")
        raw.send(b"SET {k}read 1 PX 500\r\nSET {k}swept 1 PX 500\r\nCLIENT PAUSE 60000 WRITE\r\n")
        assert [raw.reply() for _ in range(3)] == [b"OK"] * 3
        before = expired()  # none, unless the machine was very slow
        wait_until(lambda: raw.command("GET", "{k}read") is None)
        assert raw.command("PFCOUNT", "visitors") == 1
        assert raw.command("GET", "visitors") == uncounted
        assert expired() == before
        assert raw.command("CLIENT", "UNPAUSE") == b"OK"
        wait_until(lambda: expired() == 2)


def test_a_pause_of_everything(new_cluster):
    """Nobody at the node can see who is held, but another node can."""
    cluster = new_cluster(2)
    node, other = cluster.nodes
    with node.raw(direct=True) as held, node.raw(direct=True) as idle:
        address = "{}:{}".format(*held.socket.getsockname())

        def flags():
            clients = other.ask("CLIENT", "LIST").decode().splitlines()
            return [re.search(r" flags=(\w+)", client).group(1) for client in clients
                    if f" addr={address} " in client]

        assert idle.command("PING") == held.command("PING") == b"PONG"
        assert node.ask("CLIENT", "PAUSE", 2500) == b"OK"
        held.send(b"PING\r\nCLIENT INFO\r\n")
        wait_until(lambda: flags() == ["b"])
        # Who is held is not idle. Before and after the pause, a slow test would be.
        assert other.ask("CONFIG", "SET", "timeout", 1) == b"OK"
        assert held.reply() == b"PONG"
        assert b" flags=N " in held.reply()


# ------------------------------------------------------------------------------------ limits

def keepalive_seconds(connection):
    """When the kernel will ask whether the client is still there, from the node's end of the
    connection. 0: never. None: the kernel does not show it now."""
    client, server = connection.getsockname()[1], connection.getpeername()[1]
    for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]:
        _, local, remote, _, _, timer, *_ = line.split()
        if (int(local.split(":")[1], 16), int(remote.split(":")[1], 16)) == (server, client):
            kind, jiffies = timer.split(":")
            # Another timer is shown while the reply lacks its acknowledgement.
            return {"00": 0, "02": int(jiffies, 16) / 100}.get(kind)
    return None  # the list may skip a line while other connections close


@pytest.mark.parametrize("direct", [False, True])
def test_tcp_keepalive(cluster, direct):
    node = cluster[0]

    def seconds():
        with node.raw(direct) as raw:
            assert raw.command("PING") == b"PONG"
            return wait_until(lambda: (left := keepalive_seconds(raw.socket)) is not None and [left])[0]

    try:
        assert 200 < seconds() <= 300
        assert node.ask("CONFIG", "SET", "tcp-keepalive", 60) == b"OK"
        assert 30 < seconds() <= 60
        assert node.ask("CONFIG", "SET", "tcp-keepalive", 0) == b"OK"
        assert seconds() == 0
    finally:
        node.ask("CONFIG", "SET", "tcp-keepalive", 300)


class FewFiles(Node):
    runner = ("prlimit", "--nofile=600:3000")


class FewFilesCluster(Cluster):
    node_class = FewFiles


def test_more_clients_raise_the_limit_on_open_files():
    with FewFilesCluster(1, ["--threads", 1, "--clients-max", 100]) as cluster:
        node = cluster[0]

        def limit():
            text = pathlib.Path(f"/proc/{node.process.pid}/limits").read_text()
            return int(re.search(r"Max open files +(\d+)", text).group(1))

        assert 100 + 256 <= limit() < 1000
        assert node.ask("CONFIG", "SET", "maxclients", 2000) == b"OK"
        assert limit() >= 2256
        answer = node.ask("CONFIG", "SET", "timeout", 7, "maxclients", 5000)
        if answer == b"OK":  # a privileged process may raise the hard limit
            assert limit() >= 5256
        else:
            assert "(3000) leaves room for 2744 clients, not 5000" in str(answer)
            assert node.ask("CONFIG", "GET", "maxclients")[1] == b"2000"
            assert node.ask("CONFIG", "GET", "timeout")[1] == b"0"


@pytest.mark.parametrize("name, words", [
    ("mget", SPREAD_KEYS), ("mget", SPREAD_KEYS[:2]), ("mget", ["k"]), ("exists", SPREAD_KEYS),
    ("touch", SPREAD_KEYS), ("del", SPREAD_KEYS), ("del", SPREAD_KEYS[:3]), ("unlink", ["k"]),
    ("mset", SPREAD_KEYS * 2), ("mset", SPREAD_KEYS[:4])])
def test_a_command_over_slots_is_one_call(cluster, name, words):
    reset(cluster)
    for node in cluster.nodes:
        with node.raw() as raw:
            for line in [(name, *words)] * 8 + [("MULTI",), (name, *words), ("EXEC",)]:
                raw.command(*line)
            raw.command("EVAL", "return redis.call(ARGV[1], unpack(ARGV, 2))", 0, name, *words)
    cluster.settle()
    assert sum(command_figures(node).get(name, {"calls": 0})["calls"] for node in cluster.nodes) == 30
