"""The replica port, by the bytes, and compared with a replica of Redis. tests/clients/test_replica_clients.py
has real clients."""

import contextlib
import json

import pytest

from other_servers import replica_of, sentinel_of, serving
from replica_port import OPTIONS, ask, listed_ports, wait_listed
from secure_cluster import Keys, TlsCluster, connect, http_get
from sentinel_port import fields, master_of
from torc_cluster import Cluster, Raw, encode, free_port_base, key_for, parse_info, slot_of, wait_until
from upgrade_steps import transaction

READONLY = "READONLY You can't write against a read only replica."
SET_KEY = "return redis.call('SET', KEYS[1], 1)"
LIBRARY = """#!lua name=both
redis.register_function('put', function(keys) return redis.call('SET', keys[1], 1) end)
redis.register_function{function_name='get', flags={'no-writes'},
                        callback=function(keys) return redis.call('GET', keys[1]) end}"""


def change_setting(node, *words):
    """A node that has just started replies TRYAGAIN until it has the cluster's settings."""
    wait_until(lambda: node.ask(*words) == b"OK")


@pytest.fixture(scope="module")
def nodes():
    with Cluster(3, OPTIONS) as cluster:
        wait_listed(cluster)
        assert cluster[0].ask("FUNCTION", "LOAD", LIBRARY) == b"both"
        yield cluster


@pytest.fixture(scope="module")
def real(control_program):
    """Connections to a primary of Redis, and to its replica."""
    with serving(control_program) as primary:
        assert primary.command("FUNCTION", "LOAD", LIBRARY) == b"both"
        with replica_of(control_program, primary) as replica:
            yield primary, replica


@pytest.fixture
def replica(nodes):
    with Raw(nodes[0].replica_port) as raw:
        yield raw


def key_of_each(cluster, prefix):
    primaries = cluster.primaries()
    return [key_for(lambda slot: primaries[slot] is node, prefix) for node in cluster.nodes]


def test_it_reads_any_key_and_is_never_stale(nodes, replica):
    keys = key_of_each(nodes, "fresh")
    for value in (b"1", b"2"):
        assert nodes[1].ask("MSET", *(word for key in keys for word in (key, value))) == b"OK"
        assert replica.command("MGET", *keys) == [value] * 3
        assert transaction(replica, *(("GET", key) for key in keys)) == [value] * 3
        assert replica.command("EVAL", "return redis.call('MGET', unpack(KEYS))", 3, *keys) == [value] * 3
        assert [replica.command("FCALL", "get", 1, key) for key in keys] == [value] * 3
    assert sorted(replica.command("KEYS", "fresh*")) == sorted(key.encode() for key in keys)


def test_it_refuses_the_commands_that_a_replica_of_redis_refuses(replica, real):
    def requests(rows):
        for name, arity, flags, *_, subcommands in rows:
            if not subcommands and (b"write" in flags or b"readonly" in flags):
                words = name.split(b"|")
                yield [*words, *["1"] * (abs(arity) - len(words))]
            yield from requests(subcommands)

    refused = 0
    for words in requests(real[1].command("COMMAND")):
        ours, theirs = (str(raw.attempt(*words)) == READONLY for raw in (replica, real[1]))
        assert ours == theirs, words
        refused += ours
    assert refused > 100


def test_transactions_and_scripts_that_write_fail_as_in_redis(nodes, replica, real):
    for key in key_of_each(nodes, "never"):
        scripts = [("EVAL", SET_KEY, 1, key), ("EVAL_RO", SET_KEY, 1, key), ("FCALL", "put", 1, key),
                   ("EVAL", SET_KEY.replace("call", "pcall"), 1, key),
                   ("EVAL", SET_KEY, 3, key, "never:a", "never:b"),
                   ("EVAL", "return redis.call('SET', ARGV[1], 1)", 0, key),
                   ("EVAL", "for i = 1, 3e6 do end return redis.call('SET', ARGV[1], 1)", 0, key),
                   ("EVAL", "return redis.call('FLUSHALL')", 0), ("EVAL", "#!lua\nreturn 1", 1, key),
                   ("EVAL", "#!lua flags=no-writes\nreturn 1", 1, key),
                   ("EVAL", "return redis.call('PUBLISH', 'nobody', 1)", 1, key)]
        batch = [*scripts, ("MULTI",), ("GET", key), ("SET", key, 1), ("EXEC",), ("MULTI",), scripts[0],
                 ("GET", "never:a"), ("EXEC",), ("MULTI",), scripts[0], ("EXEC",), ("RESET",), ("DEL", key),
                 ("SET", key), ("BLPOP", key, 0), ("SORT", key), ("XREAD", "BLOCK", 1, "STREAMS", key, "$")]
        for words in batch:
            assert repr(replica.attempt(*words)) == repr(real[1].attempt(*words)), words
        sha = nodes[1].ask("SCRIPT", "LOAD", f"{SET_KEY} -- {key}")
        assert str(replica.attempt("EVALSHA", sha, 1, key)).startswith(READONLY)
        assert str(replica.attempt("TORC.ONCE", "a" * 32, 1, 0, 0, "SET", key, 1)) == READONLY
        assert replica.command("KEYS", "never*") == []
    for words in ("WAIT 0 0", "WAITAOF 0 0 0"):
        assert str(real[1].attempt(*words.split())).startswith(str(replica.attempt(*words.split())))
    assert "always a replica" in str(replica.attempt("REPLICAOF", "NO", "ONE"))


def test_clients_can_wait_subscribe_and_watch(nodes, replica):
    replica.send(encode("XREAD", "BLOCK", 0, "STREAMS", "events", 0))
    assert nodes[1].ask("XADD", "events", "1-1", "a", "b") == b"1-1"
    assert replica.reply() == [[b"events", [[b"1-1", [b"a", b"b"]]]]]
    assert replica.command("WATCH", "events") == b"OK"
    assert nodes[1].ask("DEL", "events") == 1
    assert transaction(replica, ("GET", "events")) is None
    assert replica.command("SUBSCRIBE", "news")[2] == 1
    ask(nodes[1].replica_port, "PUBLISH", "news", "hello")
    assert replica.reply() == [b"message", b"news", b"hello"]


def test_it_calls_itself_a_replica(nodes, replica, real):
    master = master_of(nodes)
    assert replica.command("ROLE")[:4] == [b"slave", b"127.0.0.1", master.port, b"connected"]
    assert transaction(replica, ("ROLE",), ("GET", "a"))[0][0] == b"slave"
    assert replica.command("HELLO")[8:12] == real[1].command("HELLO")[8:12]
    info = parse_info(replica.command("INFO"))
    of_replicas = parse_info(real[1].command("INFO", "replication")).keys() - parse_info(
        real[0].command("INFO", "replication")).keys()
    assert of_replicas <= info.keys()
    assert info.items() >= {"role": "slave", "master_port": str(master.port), "master_link_status": "up",
                            "tcp_port": str(nodes[0].replica_port), "connected_slaves": "0",
                            "replica_port": str(nodes[0].replica_port)}.items()
    assert info["run_id"] != parse_info(nodes[0].ask("INFO"))["run_id"]
    view = json.loads(http_get(nodes[0], "/dashboard/ring", None)[1])["view"]
    assert sorted(node["replica_port"] for node in view["nodes"]) == listed_ports(nodes[0])


def test_the_master_and_the_sentinels_list_the_ports(nodes, real, control_program, tmp_path):
    ports = [node.replica_port for node in nodes.nodes]
    assert sorted(int(port) for _, port, _ in nodes[0].ask("ROLE")[2]) == ports
    info = parse_info(nodes[0].ask("INFO", "replication"))
    assert info["connected_slaves"] == "1", "Redisson sends WAIT with it, and wants that many"
    assert nodes[0].ask("WAIT", 1, 0) == 1
    assert sorted(info[f"slave{i}"].split(",offset")[0] for i in range(3)) == [
        f"ip=127.0.0.1,port={port},state=online" for port in ports]
    assert fields(ask(nodes[0].sentinel_port, "SENTINEL", "MASTER", "any"))["num-slaves"] == "3"
    ours = fields(ask(nodes[0].sentinel_port, "SENTINEL", "SLAVES", "any")[0])
    with sentinel_of(control_program, tmp_path, any=real[0]) as sentinel:
        theirs = fields(wait_until(lambda: sentinel.command("SENTINEL", "REPLICAS", "any"), 30)[0])
    assert list(ours) == list(theirs)
    assert ours.items() >= {"name": f"127.0.0.1:{ours['port']}", "flags": "slave", "master-link-status": "ok",
                            "master-port": str(master_of(nodes).port)}.items()


def test_cluster_slots_lists_the_true_replicas(nodes):
    keys = [f"placed:{number}" for number in range(30)]
    assert nodes[0].ask("MSET", *(word for key in keys for word in (key, 1))) == b"OK"
    ids = {node.replica_port: ask(node.replica_port, "CLUSTER", "MYID") for node in nodes.nodes}
    rows = {slot: row for row in nodes[0].ask("CLUSTER", "SLOTS") for slot in range(row[0], row[1] + 1)}
    assert len(rows) == 16384
    for slot in map(slot_of, keys):
        _, _, primary, copy = rows[slot]
        holders = [node for node in nodes.nodes if node.ask("CLUSTER", "COUNTKEYSINSLOT", slot)]
        assert [(primary[1], copy[1])] == [(one.direct_port, other.replica_port) for one in holders
                                           for other in holders
                                           if one is not other and one.direct_port == primary[1]]
        assert copy[2] == ids[copy[1]]


def test_cluster_nodes_and_shards_give_each_primary_a_replica_on_another_node(nodes, replica):
    lines = [line.split() for line in replica.command("CLUSTER", "NODES").decode().splitlines()]
    port_of = {line[0]: int(line[1].split("@")[0].split(":")[1]) for line in lines}
    assert len(lines) == len(port_of) == 6
    myself, = (line for line in lines if "myself" in line[2])
    assert myself[0].encode() == replica.command("CLUSTER", "MYID") and myself[2] == "myself,slave"
    assert myself[3].encode() == replica.command("CLUSTER", "MYSHARDID")
    assert port_of[myself[0]] == nodes[0].replica_port
    follows = {line[3]: line[0] for line in lines if "slave" in line[2]}
    for node in nodes.nodes:
        own = node.ask("CLUSTER", "MYID").decode()
        assert port_of[follows[own]] != node.replica_port
        line, = node.ask("CLUSTER", "REPLICAS", own)
        assert line.decode().split()[0:4:3] == [follows[own], own]
    assert "not a master" in str(replica.attempt("CLUSTER", "REPLICAS", myself[0]))
    for shard in replica.command("CLUSTER", "SHARDS"):
        primary, copy = (dict(zip(node[::2], node[1::2])) for node in shard[3])
        expected = follows[primary[b"id"].decode()]
        assert copy.items() >= {b"role": b"replica", b"id": expected.encode(),
                                b"port": port_of[expected]}.items()


def test_limits_hold(new_cluster):
    node, = new_cluster(1, [*OPTIONS, "--clients-max", 20]).nodes
    change_setting(node, "TORC.LIMIT", "SET", "PREFIX", "hot:", 1)
    with contextlib.ExitStack() as stack:
        raw = stack.enter_context(Raw(node.replica_port))
        wait_until(lambda: "limit" in str(raw.attempt("GET", "hot:1")))
        wait_until(lambda: "max number of clients" in str(
            stack.enter_context(Raw(node.replica_port)).attempt("PING")))


def test_it_reads_from_the_node_s_own_copy(new_cluster):
    node, other = new_cluster(2, [*OPTIONS, "--replica-reads", "yes"]).nodes
    key = key_of_each(node.cluster, "copy")[1]
    assert other.ask("SET", key, 1) == b"OK"
    with Raw(node.replica_port) as raw:
        wait_until(lambda: raw.command("GET", key) == b"1"
                   and int(parse_info(raw.command("INFO", "torc"))["replica_reads"]) > 0)


@pytest.mark.parametrize("plain", [True, False], ids=["beside plain ports", "TLS only"])
def test_users_and_tls_are_those_of_the_client_port(tmp_path, plain):
    twin = free_port_base(1)
    options = [*OPTIONS, *(["--tls-replica-port", twin] if plain else [])]
    with TlsCluster(Keys(tmp_path), 1, options, plain, password="secret") as cluster:
        node = cluster[0]
        change_setting(node, "ACL", "SETUSER", "reader", "on", ">word", "~mine:*", "+@all")
        ways = [(cluster.context, twin), (None, node.replica_port)] if plain else [
            (cluster.context, node.replica_port)]
        for context, port in ways:
            with connect(port, context) as raw, connect(node.sentinel_port, context) as sentinel:
                assert str(raw.attempt("SET", "a", 1)).startswith("NOAUTH")
                assert raw.command("AUTH", "reader", "word") == sentinel.command("AUTH", "secret") == b"OK"
                assert raw.command("GET", "mine:1") is None
                assert str(raw.attempt("GET", "other")).startswith("NOPERM")
                assert "ACL failure" in str(raw.attempt("EVAL", "return redis.call('GET', 'x')", 1, "mine:1"))
                assert str(raw.attempt("EVAL", SET_KEY, 1, "mine:1")).startswith(READONLY)
                assert f"127.0.0.1:{port}@".encode() in raw.command("CLUSTER", "NODES")
                listed, = sentinel.command("SENTINEL", "REPLICAS", "any")
                assert fields(listed)["port"] == str(port)
        with Raw(ways[0][1]) as raw:
            raw.send(encode("AUTH", "secret"))
            assert b"+OK" not in raw.rest()


@pytest.mark.failover
def test_clients_hear_of_a_replica_that_goes_and_comes(new_cluster):
    cluster = new_cluster(3, OPTIONS)
    wait_listed(cluster)
    node, other, _ = cluster.nodes
    with Raw(other.sentinel_port) as subscriber, Raw(node.replica_port) as client:
        def await_event(channel):
            about = b"slave 127.0.0.1:%d 127.0.0.1 %d @ mymaster " % (node.replica_port, node.replica_port)
            while not ((event := subscriber.reply())[2] == channel and event[3].startswith(about)):
                pass

        assert subscriber.command("PSUBSCRIBE", "*")[2] == 1
        client.send(encode("HELLO", 3) + encode("CLIENT", "MAINT_NOTIFICATIONS", "ON"))
        wait_until(lambda: b"cmd=client|maint_notifications" in node.ask("CLIENT", "LIST"))
        assert node.terminate() == 0
        moving = client.rest().split(b"MOVING")[1]
        assert int(moving.split(b"127.0.0.1:")[1]) in (cluster[1].replica_port, cluster[2].replica_port)
        await_event(b"+sdown")
        wait_listed(cluster)
        # redis-py fails unless all ranges of a primary have equally many replicas.
        wait_until(lambda: cluster.info(other)["cluster_nodes_down"] == "1")
        info = parse_info(other.ask("INFO", "replication"))
        assert (info["connected_slaves"], other.ask("WAIT", 0, 0)) == ("0", 0)
        assert "slave1" in info
        rows = other.ask("CLUSTER", "SLOTS")
        assert {len(row) for row in rows} == {4}
        assert {row[3][1] for row in rows} == {cluster[1].replica_port, cluster[2].replica_port}
        node.start()
        await_event(b"+slave")
        wait_listed(cluster)
