"""The Sentinel port, by the bytes. tests/clients/test_failover_programs.py has real clients."""

import re
import socket
from unittest import mock

import pytest

from other_servers import sentinel_of, serving
from secure_cluster import Keys, TlsCluster, connect
from sentinel_port import ADDRESS, ask, fields, master_of
from torc_cluster import PATIENCE, SENTINEL_PORT, Cluster, Raw, encode, parse_info, wait_until

OPTIONS = ["--sentinel-port", SENTINEL_PORT]


@pytest.fixture(scope="module")
def nodes():
    with Cluster(3, [*OPTIONS, "--sentinel-name", "cache"]) as cluster:
        # Gossip has the Sentinel ports, and may be behind the view.
        wait_until(lambda: all(len(ask(node, "SENTINEL", "SENTINELS", "any")) == 2 for node in cluster.nodes))
        yield cluster


def test_all_nodes_name_the_same_master_under_any_name(nodes):
    master = master_of(nodes)
    for node in nodes.nodes:
        assert ask(node, *ADDRESS, f"name{node.index}") == [b"127.0.0.1", b"%d" % master.port]
        listed, = map(fields, ask(node, "SENTINEL", "MASTERS"))
        assert listed.items() >= {"name": "cache", "ip": "127.0.0.1", "port": str(master.port),
                                  "flags": "master", "num-other-sentinels": "2"}.items()
        assert fields(ask(node, "SENTINEL", "MASTER", "jobs")) == {
            **listed, "name": "jobs", "role-reported-time": mock.ANY}
        others = [fields(other) for other in ask(node, "SENTINEL", "SENTINELS", "jobs")]
        assert sorted(int(other["port"]) for other in others) == [
            other.sentinel_port for other in nodes.nodes if other is not node]
        assert ask(node, "SENTINEL", "REPLICAS", "jobs") == ask(node, "SENTINEL", "SLAVES", "jobs") == []
    for name in ("", "two words", "x" * 128):
        assert str(ask(master, *ADDRESS, name)) == "ERR No such master with that name"


@pytest.fixture
def real(control_program, tmp_path):
    """A connection to a Redis Sentinel, whose master is called cache."""
    with serving(control_program) as master, sentinel_of(control_program, tmp_path, cache=master) as raw:
        wait_until(lambda: fields(raw.command("SENTINEL", "MASTER", "cache"))["flags"] == "master")
        yield raw


def test_it_has_the_commands_and_fields_of_redis_sentinel(nodes, real):
    def both(words):
        return ask(nodes[0], *words.split()), real.attempt(*words.split())

    ours, theirs = map(set, both("COMMAND LIST"))
    assert theirs <= ours
    assert {name for name in ours - theirs if b"|" not in name} <= {b"echo", b"quit", b"reset"}
    assert ask(nodes[0], "COMMAND", "COUNT") == len(ask(nodes[0], "COMMAND")) < 20
    for words in ("SENTINEL MASTER cache", "SENTINEL CONFIG GET *"):
        ours, theirs = both(words)
        assert ours[::2] == theirs[::2]
    ours, theirs = both("HELLO")
    assert ours[:-2:2] == theirs[::2]
    ours, theirs = both("INFO")
    assert re.findall(rb"# \w+", ours) == re.findall(rb"# \w+", theirs)
    ours, theirs = map(parse_info, both("INFO sentinel"))
    assert theirs.keys() <= ours.keys()
    for words in ("SENTINEL PENDING-SCRIPTS", "SENTINEL FLUSHCONFIG", "SENTINEL RESET x*", "SENTINEL ABSENT",
                  "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 0 *", "SENTINEL CONFIG GET sentinel-* *-user",
                  "SENTINEL IS-MASTER-DOWN-BY-ADDR a b 0 *", "SENTINEL RESET c*", "COMMAND INFO get", "ROLE",
                  "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "CLIENT NO-EVICT ON", "PUBLISH a b",
                  "CLIENT MAINT_NOTIFICATIONS ON", "ACL WHOAMI", "ACL USERS", "INFO keyspace", "SELECT 0"):
        ours, theirs = both(words)
        assert repr(ours) == repr(theirs), words


def test_what_operators_ask(nodes):
    node, master = nodes[0], master_of(nodes)
    assert ask(node, "SENTINEL", "CKQUORUM", "cache") == (
        b"OK 3 usable Sentinels. Quorum and failover authorization can be reached")
    assert list(fields(ask(node, "SENTINEL", "SENTINELS", "cache")[0]))[-4:] == [
        "down-after-milliseconds", "last-hello-message", "voted-leader", "voted-leader-epoch"]
    assert ask(node, "SENTINEL", "GET-PRIMARY-ADDR-BY-NAME", "cache") == ask(node, *ADDRESS, "cache")
    name, [[_, info]] = ask(node, "SENTINEL", "INFO-CACHE")
    assert (name, parse_info(info)) == (b"cache", {"tcp_port": str(master.port), "role": "master"})
    assert parse_info(ask(node, "INFO"))["tcp_port"] == str(node.sentinel_port)
    for words in ("SENTINEL FAILOVER cache", "SENTINEL REMOVE cache", "SENTINEL SET cache quorum 2"):
        assert "is not supported: " in str(ask(node, *words.split()))
    assert "only SENTINEL CONFIG GET" in str(ask(node, "SENTINEL", "CONFIG", "SET", "loglevel", "debug"))


def test_it_leaves_the_node_alone(nodes):
    for words in ("SHUTDOWN", "CLIENT PAUSE 100000", "CLIENT KILL TYPE normal", "ACL SETUSER default off"):
        assert "use the client port" in str(ask(nodes[0], *words.split()))
    with Raw(nodes[0].sentinel_port) as raw:
        assert raw.command("CLIENT", "TRACKING", "ON", "BCAST") == b"OK"
        assert parse_info(raw.command("INFO"))["tracking_clients"] == "0"


def test_hosts_get_different_masters(nodes):
    def port_for(host):
        with Raw(nodes[0].sentinel_port) as raw:
            raw.socket.close()
            raw.socket = socket.create_connection(("127.0.0.1", nodes[0].sentinel_port), 10 * PATIENCE,
                                                  (host, 0))
            return int(raw.command(*ADDRESS, "cache")[1])

    assert {port_for(f"127.0.0.{number}") for number in range(1, 80)} == {node.port for node in nodes.nodes}


def test_only_the_sentinel_port_looks_like_a_sentinel(nodes):
    node = nodes[0]
    info = parse_info(ask(node, "INFO"))
    assert info["redis_mode"] == "sentinel" and info["sentinel_masters"] == "1"
    address = f"127.0.0.1:{master_of(nodes).port}"
    assert info["master0"] == f"name=cache,status=ok,address={address},slaves=0,sentinels=3"
    assert ask(node, "ROLE") == [b"sentinel", [b"cache"]]
    assert ask(node, "HELLO", 2)[8:10] == [b"mode", b"sentinel"]
    assert ask(node, "SENTINEL", "MYID") == node.ask("CLUSTER", "MYID")
    assert node.ask("INFO", "sentinel") == b""
    assert "unknown command" in str(node.ask("SENTINEL", "MASTERS"))


def test_it_serves_no_keys_even_after_reset(nodes):
    with Raw(nodes[0].sentinel_port) as raw:
        for _ in range(2):
            for words in ("SET a 1", "FLUSHALL", "MULTI", "SSUBSCRIBE a", "CONFIG GET port"):
                assert "unknown command" in str(raw.attempt(*words.split()))
            assert raw.command("RESET") == b"RESET"


def test_subscribers_hear_nothing_of_applications(nodes):
    with Raw(nodes[0].sentinel_port) as raw:
        assert raw.command("PSUBSCRIBE", "*") == [b"psubscribe", b"*", 1]
        assert raw.command("SUBSCRIBE", "+sdown", "+sdown") == raw.reply() == [b"subscribe", b"+sdown", 2]
        assert nodes[0].ask("PUBLISH", "+sdown", "x") == 0
        assert raw.command("PING") == [b"pong", b""]
        assert "only (P|S)SUBSCRIBE" in str(raw.attempt("SENTINEL", "MASTERS"))
        assert "64 subscriptions of 64 bytes" in str(raw.attempt("SUBSCRIBE", "x" * 65))
        assert raw.command("UNSUBSCRIBE", "other") == [b"unsubscribe", b"other", 2]
        assert raw.command("UNSUBSCRIBE") == [b"unsubscribe", b"+sdown", 1]
        assert raw.command("UNSUBSCRIBE") == [b"unsubscribe", None, 1]
        assert raw.command("PUNSUBSCRIBE") == [b"punsubscribe", b"*", 0]
        assert raw.command("PING") == b"PONG"
        raw.send(encode("SUBSCRIBE", *range(66)))
        assert [raw.reply()[2] for _ in range(64)] == list(range(1, 65))
        assert "64 subscriptions" in str(raw.reply())
        assert [raw.command("RESET"), raw.command("PING")] == [b"RESET", b"PONG"]


@pytest.mark.failover
@pytest.mark.parametrize("how", ["kill", "terminate"])
def test_subscribers_hear_of_the_next_master(new_cluster, how):
    cluster = new_cluster(3, OPTIONS)
    old = master_of(cluster)
    other = next(node for node in cluster.nodes if node is not old)
    old_id = old.ask("CLUSTER", "MYID").decode()
    wait_until(lambda: len(ask(other, "SENTINEL", "SENTINELS", "mymaster")) == 2)
    # A node that stops in order still tells its own subscribers.
    sentinel = old if how == "terminate" else other
    with Raw(sentinel.sentinel_port) as exact, Raw(other.sentinel_port) as pattern:
        assert exact.command(*ADDRESS, "jobs")[1] == b"%d" % old.port
        assert exact.command("SUBSCRIBE", "+switch-master")[2] == pattern.command("PSUBSCRIBE", "*")[2] == 1
        getattr(old, how)()
        heard = [exact.reply(), exact.reply()]
        by_pattern = [tuple(word.decode() for word in pattern.reply()[2:]) for _ in range(5)]
        change = f"127.0.0.1 {old.port} 127.0.0.1 {int(ask(other, *ADDRESS, 'jobs')[1])}".encode()
        assert heard == [[b"message", b"+switch-master", name + change] for name in (b"mymaster ", b"jobs ")]
        assert not change.endswith(b" %d" % old.port)
        master = f"master mymaster 127.0.0.1 {old.port}"
        gone = f"sentinel {old_id} 127.0.0.1 {old.sentinel_port} @ mymaster 127.0.0.1 "
        assert by_pattern == [("+sdown", master), ("+odown", f"{master} #quorum 1/1"),
                              ("+failover-end", master), ("+switch-master", f"mymaster {change.decode()}"),
                              ("+sdown", gone + change.decode().split()[-1])]

        def next_about_sentinel():
            while not (event := pattern.reply()[2:])[1].decode().startswith(gone):
                pass
            return event[0]

        assert next_about_sentinel() == b"+sdown"  # again, for a client that has subscribed too late
        old.start()
        assert [next_about_sentinel(), next_about_sentinel()] == [b"+sentinel", b"-sdown"]


@pytest.mark.failover
def test_a_node_that_is_cut_off_sends_its_clients_away(new_cluster):
    cluster = new_cluster(3, [*OPTIONS, "--proxy-timeout-ms", 1000])
    node, *others = cluster.nodes
    with node.raw() as client, node.raw(direct=True) as aware:
        assert client.command("PING") == aware.command("PING") == b"PONG"
        for other in others:
            other.pause()
        assert client.rest() == b""
        assert aware.command("PING") == b"PONG"
    for words in ((*ADDRESS, "mymaster"), ("HELLO", 3), ("PING",), ("SUBSCRIBE", "+sdown")):
        with Raw(node.sentinel_port) as raw:
            raw.send(encode(*words) + encode("INFO"))
            assert raw.rest() == b""
    assert str(ask(node, "SENTINEL", "CKQUORUM", "mymaster")).startswith("NOQUORUM")
    assert "status=odown" in parse_info(ask(node, "INFO"))["master0"]
    with node.raw() as late:
        assert late.command("PING") == b"PONG"
        assert str(late.attempt("GET", "a")).startswith("CLUSTERDOWN")
        assert late.rest() == b""
    for other in others:
        other.resume()
    wait_until(lambda: ask(node, *ADDRESS, "mymaster"), 20)
    node.wait_for_log("this node serves again, after")
    assert "has lost its lease, and does not serve: " in node.log() and "no lease: disconnected" in node.log()


@pytest.mark.parametrize("plain", [True, False], ids=["beside plain ports", "TLS only"])
def test_users_and_tls_are_those_of_the_client_port(tmp_path, plain):
    with TlsCluster(Keys(tmp_path), 1, OPTIONS, plain, password="secret") as cluster:
        node = cluster[0]
        for context, port in [(cluster.context, node.tls_port), (None, node.port)][:1 + plain]:
            with connect(node.sentinel_port, context) as raw:
                assert str(raw.attempt(*ADDRESS, "a")).startswith("NOAUTH")
                assert str(raw.attempt("SUBSCRIBE", "+switch-master")).startswith("NOAUTH")
                assert raw.command("AUTH", "secret") == b"OK"
                assert raw.command(*ADDRESS, "a") == [b"127.0.0.1", b"%d" % port]
        if not plain:
            with Raw(node.sentinel_port) as raw:
                raw.send(encode("AUTH", "secret"))
                assert b"+OK" not in raw.rest()
