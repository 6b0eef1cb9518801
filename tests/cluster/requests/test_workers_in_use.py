"""Clients and replication streams move between workers. DEBUG WORKERS decides here; sim_real and
test_balance.c have the decisions by the load."""

import contextlib

import pytest
import redis

from memcached_wire import Memcached, storing
from secure_cluster import Keys, TlsCluster
from torc_cluster import MEMCACHED_PORT, Raw, encode, free_port_base, parse_info, wait_until

THREADS = 4
CLIENTS = 24  # so many that the kernel never deals them all to the first worker
ENOUGH = 20  # commands, after which a client may move


def column(raw, name):
    lines = raw.command("DEBUG", "WORKERS").decode().splitlines()
    return [float(dict(word.split("=") for word in line.split())[name]) for line in lines]


def use(raw, workers, senders=1):
    assert raw.command("DEBUG", "WORKERS", workers, senders) == b"OK"
    wait_until(lambda: (sum(column(raw, "in-use")), sum(column(raw, "sender"))) == (workers, senders))


def gather(admin, step):
    """Calls `step`, which makes each client send something, until all are at the first worker."""
    def gathered():
        step()
        return not any(column(admin, "clients")[1:])

    use(admin, 1)
    wait_until(gathered)
    assert sum(column(admin, "clients-moved")) > 1


def start(stack, cluster):
    """A connection to the first node, whose other clients now stay where the kernel deals them."""
    cluster[0].close_clients()
    admin = stack.enter_context(cluster[0].raw())
    use(admin, THREADS)
    return admin


@pytest.fixture
def stack():
    with contextlib.ExitStack() as each:
        yield each


@pytest.mark.parametrize("io", ["auto", "poll"])
def test_a_client_keeps_its_session_and_half_a_request(new_cluster, stack, io):
    cluster = new_cluster(2, ["--threads", THREADS, "--io", io])
    admin = start(stack, cluster)
    assert admin.command("ACL", "SETUSER", "ann", "on", ">secret", "~own:*", "+@all") == b"OK"
    clients = [stack.enter_context(cluster[0].raw()) for _ in range(CLIENTS)]
    ids, counts = [], [0] * CLIENTS
    for number, client in enumerate(clients):
        assert client.command("AUTH", "ann", "secret") == client.command("SELECT", 3) == b"OK"
        ids.append(client.command("CLIENT", "ID"))
        client.send(encode("INCR", f"own:{number}")[:9])

    def count():
        for number, client in enumerate(clients):
            request = encode("INCR", f"own:{number}")
            client.send(request[9:] + 7 * request + request[:9])
        for number, client in enumerate(clients):
            assert [client.reply() for _ in range(8)] == [counts[number] + i for i in range(1, 9)]
            counts[number] += 8

    gather(admin, count)
    for number, client in enumerate(clients):
        client.send(encode("INCR", f"own:{number}")[9:])
        assert client.reply() == counts[number] + 1
        assert client.command("CLIENT", "ID") == ids[number]
        assert "NOPERM" in str(client.attempt("GET", "other"))
    assert admin.command("DBSIZE") == 0
    assert admin.command("CLIENT", "KILL", "ID", ids[0]) == 1 and clients[0].rest() == b""
    assert admin.command("ACL", "DELUSER", "ann") == 1
    assert all(client.rest() == b"" for client in clients[1:])


@pytest.mark.parametrize("begin, end", [
    (["SUBSCRIBE", "news"], ["RESET"]), (["CLIENT", "TRACKING", "ON"], ["CLIENT", "TRACKING", "OFF"]),
    (["WATCH", "key"], ["UNWATCH"]), (["MULTI"], ["DISCARD"])], ids=lambda words: words[0])
def test_a_client_stays_while_its_worker_keeps_something_for_it(new_cluster, stack, begin, end):
    cluster = new_cluster(1, ["--threads", THREADS])
    admin = start(stack, cluster)
    clients = [stack.enter_context(cluster[0].raw()) for _ in range(CLIENTS)]

    def send_all(*words):
        for client in clients:
            client.command(*words)

    send_all(*begin)
    moved = sum(column(admin, "clients-moved"))
    use(admin, 1)
    for _ in range(ENOUGH):
        send_all("PING")
    assert sum(column(admin, "clients-moved")) <= moved + 1  # the admin may move
    send_all(*end)
    gather(admin, lambda: send_all("PING"))


def test_tls_and_memcached_move_with_their_client(tmp_path, stack):
    twin = free_port_base(1)
    options = ["--threads", THREADS, "--memcached-port", MEMCACHED_PORT, "--tls-memcached-port", twin]
    cluster = stack.enter_context(TlsCluster(Keys(tmp_path), 1, options, plain=True))
    cluster[0].close_clients()
    admin = stack.enter_context(Raw(cluster[0].port))
    use(admin, THREADS)
    clients = [stack.enter_context(Memcached(twin, cluster.context) if number % 2
                                   else Memcached(cluster[0].memcached_port)) for number in range(CLIENTS)]
    rounds = []

    def store():
        rounds.append(str(len(rounds)))
        for number, client in enumerate(clients):
            assert client.ask(storing(f"key{number}", rounds[-1])) == b"STORED"
            assert client.get(f"key{number}") == rounds[-1].encode()

    gather(admin, store)
    store()
    assert int(clients[0].stats()["cmd_set"]) == CLIENTS * len(rounds)


def test_streams_move_between_writes_and_lose_nothing(new_cluster, stack):
    cluster = new_cluster(2, ["--threads", THREADS])
    admin = start(stack, cluster)
    writer = stack.enter_context(cluster[0].raw())
    keys, rounds = [f"key{number}" for number in range(200)], []
    moved = sum(column(admin, "streams-moved"))

    def refused():
        return [parse_info(node.ask("INFO", "torc"))["effects_refused"] for node in cluster.nodes]

    def write_and_move():
        rounds.append(len(rounds) + 1)
        assert admin.command("DEBUG", "WORKERS", THREADS, 1 + len(rounds) % THREADS) == b"OK"
        writer.send(b"".join(encode("INCR", key) for key in keys))
        assert [writer.reply() for _ in keys] == len(keys) * rounds[-1:]
        return sum(column(admin, "streams-moved")) >= moved + 12

    before = refused()
    wait_until(write_and_move, 30)
    cluster.wait_copied(keys[:20])
    assert refused() == before


def test_an_idle_node_uses_one_worker_unless_told_otherwise(new_cluster):
    node = new_cluster(1, ["--threads", THREADS])[0]

    def in_use():
        return int(parse_info(node.ask("INFO", "torc"))["threads_in_use"])

    for words in ([THREADS + 1], [-1], [1, 2], [1, -1], ["x"], [1, 1, 1]):
        assert isinstance(node.ask("DEBUG", "WORKERS", *words), redis.ResponseError)
    for count, expected in ((3, 3), (0, 1)):
        assert node.ask("DEBUG", "WORKERS", count) == b"OK"
        wait_until(lambda: in_use() == expected)
