"""Clients that leave their replies unread: a node keeps little for them, and the rest when they read."""

import pytest
import redis

from torc_cluster import encode, key_for, wait_until

MEGABYTE = 1 << 20
MEMORY = 96 * MEGABYTE
CLIENTS = 16
PIPELINE = 100
MEMBERS = 3000
MEMBER = b"x" * 1000
REPLY_SIZE = len(b"*3000\r\n") + MEMBERS * len(b"$1000\r\n" + MEMBER + b"\r\n")
PAUSE = MEGABYTE  # CONNECTION_OUTPUT_PAUSE


def clients_of(node, command):
    return [client for client in node.client().client_list() if client["cmd"] == command]


@pytest.mark.parametrize("local", [True, False], ids=["own key", "key of another node"])
@pytest.mark.long(cases=["own key"])
def test_a_batch_stops_and_goes_on(new_cluster, local):
    cluster = new_cluster(1 if local else 2, ["--memory", "96mb", "--copies", 1, "--threads", 2])
    table = cluster.primaries()
    node = cluster[0]
    key = key_for(lambda slot: (table[slot] is node) == local)
    for _ in range(MEMBERS // 1000):
        node.client().rpush(key, *[MEMBER] * 1000)
    opened = [node.raw(limit=30) for _ in range(CLIENTS)]
    for raw in opened:
        raw.send(encode("LRANGE", key, 0, -1) * PIPELINE)

    def all_have_stopped():
        seen = [(int(client["tot-cmds"]), int(client["omem"])) for client in clients_of(node, "lrange")]
        unread = [size for _, size in seen]
        last, all_have_stopped.last = all_have_stopped.last, seen
        if len(seen) != CLIENTS or min(unread) == 0 or seen != last:
            return None
        # A reply that was late may still come between CLIENT LIST and INFO.
        info = node.client().info("clients")
        peak = info["client_recent_max_output_buffer"]
        return info["clients_output_bytes"] == sum(unread) and max(unread) <= peak and peak

    all_have_stopped.last = None
    peak = wait_until(all_have_stopped, 20, "all have stopped, and INFO counts what they leave unread")
    assert peak < PAUSE + 2 * REPLY_SIZE, "a client gets no further request executed"
    for other in cluster.nodes:
        assert other.resident_bytes() < 1.1 * MEMORY
    # The rest of the batch is there for whoever reads.
    left = PIPELINE * REPLY_SIZE
    while left > 0:
        data = opened[0].socket.recv(min(left, MEGABYTE))
        assert data
        left -= len(data)
    assert opened[0].command("PING") == b"PONG"
    for raw in opened:
        raw.socket.close()
    wait_until(lambda: node.client().info("clients")["clients_output_bytes"] == 0)


def closed(raw):
    """Reads what is left. False if the node does not close the connection."""
    try:
        while raw.socket.recv(MEGABYTE):
            pass
    except ConnectionResetError:
        pass
    except TimeoutError:
        return False
    return True


def test_the_limits_of_each_class(new_cluster):
    node = new_cluster(1, ["--client-output-buffer-limit", "normal 6mb 0 0"])[0]
    client = node.client()
    name = "client-output-buffer-limit"
    assert client.config_get(name) == {
        name: "normal 6291456 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60"}
    client.set("big", b"x" * 16 * MEGABYTE)

    def leaves_unread():
        raw = node.raw(limit=20)
        raw.send(encode("GET", "big"))
        return raw

    with leaves_unread() as raw:
        node.wait_for_log("the hard limit of client-output-buffer-limit")
        assert closed(raw)
    client.config_set(name, "normal 0 1mb 1 pubsub 1mb 0 0")
    assert client.config_get(name)[name] == (
        "normal 0 1048576 1 slave 268435456 67108864 60 pubsub 1048576 0 0")
    with leaves_unread() as raw:
        node.wait_for_log("too long above the soft limit")
        assert closed(raw)
    client.config_set(name, "normal 0 0 0")
    with leaves_unread() as normal, node.raw(direct=True) as subscribed, node.raw(direct=True) as writer:
        listener = subscribed.command("CLIENT", "ID")
        subscribed.command("SUBSCRIBE", "__redis__:invalidate")
        assert writer.command("CLIENT", "TRACKING", "ON", "REDIRECT", listener, "BCAST") == b"OK"
        for _ in range(300):
            assert writer.command("SET", b"k" * 100_000, "v") == b"OK"
        wait_until(lambda: node.log().count("the hard limit") == 2)
        assert closed(subscribed)
        assert normal.reply() == b"x" * 16 * MEGABYTE, "a class without limits is never disconnected"


@pytest.mark.parametrize("text", ["", "normal", "normal 1 2", "all 0 0 0", "normal 0 0 -1", "normal 1x 0 0"])
def test_limits_that_say_nothing_are_refused(cluster, text):
    with pytest.raises(redis.ResponseError, match="CLASS HARD SOFT SECONDS|a text of"):
        cluster[0].client().config_set("client-output-buffer-limit", text)


def test_a_client_that_reads_gets_all_of_many_large_replies(new_cluster):
    """After 256 KiB of replies others have their turn. `./dev bench pauses` shows what that costs."""
    turns, value = 50, b"x" * 260 * 1024
    with new_cluster(1, ["--threads", 1])[0].raw() as raw:
        assert raw.command("SET", "large", value) == b"OK"
        raw.send(encode("GET", "large") * turns)
        assert all(raw.reply() == value for _ in range(turns))
