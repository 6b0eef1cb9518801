"""CLIENT LIST, KILL and UNBLOCK on the client port reach the clients of every node."""

import threading

import pytest
import redis

from torc_cluster import Cluster, encode, wait_until


def named(node, name):
    client = node.client()
    client.client_setname(name)
    return client


def names(node):
    return {each["name"] for each in node.client().client_list()}


def test_clients_of_every_node_are_listed(cluster):
    clients = [named(node, f"at-{node.index}") for node in cluster.nodes]
    for node in cluster.nodes:
        assert {"at-0", "at-1", "at-2"} <= names(node)
    ids = [client.client_id() for client in clients]
    assert len(set(ids)) == 3 and max(ids) < 2**53
    listed = cluster[0].ask("CLIENT", "LIST", "ID", *ids).decode().splitlines()
    assert sorted(line.split()[0] for line in listed) == sorted(f"id={number}" for number in ids)
    direct = redis.Redis(port=cluster[1].direct_port).client_list()
    assert "at-1" in {each["name"] for each in direct}
    assert "at-0" not in {each["name"] for each in direct}


def test_a_client_of_another_node_is_closed(cluster):
    victim = named(cluster[2], "victim")
    assert cluster[0].client().client_kill_filter(_id=victim.client_id()) == 1
    wait_until(lambda: "victim" not in names(cluster[0]), 10, "the client is gone")
    address = named(cluster[1], "by-address").client_info()["addr"]
    assert cluster[0].ask("CLIENT", "KILL", address) == b"OK"
    assert "No such client" in str(cluster[0].ask("CLIENT", "KILL", "1.2.3.4:5"))
    assert cluster.formed()


def test_filters_reach_every_node(cluster):
    with cluster[0].raw() as admin, cluster[1].raw() as first, cluster[2].raw() as second:
        for raw in (admin, first, second):
            assert raw.command("CLIENT", "SETINFO", "LIB-NAME", "filtered") == b"OK"
        assert second.command("CLIENT", "CAPA", "redirect") == b"OK"

        def count(*filters):
            return len(admin.command("CLIENT", "LIST", *filters).splitlines())

        assert count("LIB-NAME", "filtered") == 3
        assert count("LIB-NAME", "filtered", "NOT-CAPA", "r", "SKIPME", "yes") == 1
        for name in ("ADDR", "LADDR", "IP", "NAME", "LIB-NAME", "LIB-VER"):
            assert admin.command("CLIENT", "KILL", name, "") == 0
        assert admin.command("CLIENT", "KILL", "LIB-NAME", "filtered") == 2
        assert count("LIB-NAME", "filtered") == 1


@pytest.fixture(scope="module")
def unshared():
    """On the shared nodes, clients of earlier tests may still watch or listen."""
    with Cluster(2) as nodes:
        yield nodes


def expect_clients_info(node, **figures):
    wait_until(lambda: figures.items() <= node.client().info("clients").items(), 10, str(figures))


def test_watched_keys_and_queued_commands_are_counted(unshared):
    node = unshared[0]
    with node.raw() as one, node.raw() as other:
        number = one.command("CLIENT", "ID")

        def shown():
            [client] = unshared[1].client().client_list(client_id=[str(number)])
            return int(client["multi"]), int(client["watch"])

        assert other.command("WATCH", "a") == b"OK"
        for end in ("EXEC", "DISCARD", "RESET"):
            assert one.command("WATCH", "a", "b", "a") == one.command("WATCH", "b", "c") == b"OK"
            assert shown() == (-1, 3)
            expect_clients_info(node, watching_clients=2, total_watched_keys=3)
            for words in (["MULTI"], ["GET", "a"], ["CLIENT", "CAPA", "redirect"], ["EVAL", "return 1", 0]):
                assert one.command(*words) in (b"OK", b"QUEUED")
            assert shown() == (3, 3)
            one.command(end)
            assert shown() == (-1, 0)
        assert one.command("SELECT", 1) == one.command("WATCH", "a") == b"OK"
        expect_clients_info(node, watching_clients=2, total_watched_keys=2)
        assert one.command("UNWATCH") == b"OK"
        expect_clients_info(node, watching_clients=1, total_watched_keys=1)
    expect_clients_info(node, watching_clients=0, total_watched_keys=0)


def test_awaited_keys_are_counted(unshared):
    node = unshared[0]
    assert node.ask("XGROUP", "CREATE", "awaited:s", "g", "$", "MKSTREAM") == b"OK"
    with node.raw() as pops, node.raw() as moves, node.raw() as reads, node.raw() as listens:
        pops.send(encode("BLPOP", "awaited:a", "awaited:b", 0))
        moves.send(encode("BRPOPLPUSH", "awaited:a", "awaited:target", 0))
        reads.send(encode("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "awaited:s", ">"))
        listens.command("SUBSCRIBE", "awaited")
        expect_clients_info(node, blocked_clients=3, total_blocking_keys=3, total_blocking_keys_on_nokey=1,
                            pubsub_clients=1)
        assert node.ask("DEL", "awaited:s") == node.ask("RPUSH", "awaited:b", "v") == 1
        expect_clients_info(node, blocked_clients=1, total_blocking_keys=1, total_blocking_keys_on_nokey=0)
    expect_clients_info(node, total_blocking_keys=0, pubsub_clients=0)


def test_a_request_that_is_not_complete_is_listed(cluster):
    request = encode("SET", "half", "x" * 100_000)
    with cluster[0].raw() as raw:
        number = raw.command("CLIENT", "ID")

        def listed():
            return cluster[0].client().client_list(client_id=[str(number)])[0]

        raw.send(request[:50_000])
        wait_until(lambda: int(listed()["qbuf"]) == 50_000)
        assert int(listed()["tot-mem"]) > 50_000
        raw.send(request[50_000:])
        assert raw.reply() == b"OK"
        assert [listed()["qbuf"], listed()["qbuf-free"]] == ["0", "0"]


def keyspace(port):
    return redis.Redis(port=port).info("keyspace").get("db0", {}).get("keys", 0)


def test_info_counts_each_key_once(cluster):
    client = cluster[0].client()
    client.flushall()
    client.mset({f"counted:{number}": "x" for number in range(600)})
    wait_until(lambda: [keyspace(node.port) for node in cluster.nodes] == [600] * 3, 20,
               "the client port of every node has the cluster's number")
    wait_until(lambda: sum(keyspace(node.direct_port) for node in cluster.nodes) == 600, 20,
               "the direct ports have each node's own")


def test_a_client_that_waits_at_another_node_is_released(cluster):
    waiting = cluster[1].client()
    number = waiting.client_id()
    answers = []
    thread = threading.Thread(target=lambda: answers.append(waiting.blpop("nothing", 30)))
    thread.start()
    wait_until(lambda: cluster[0].ask("CLIENT", "UNBLOCK", number) == 1, 10, "the client was waiting")
    thread.join()
    assert answers == [None]
