"""Messages: a client subscribes at any node, and publishes at any node."""

import contextlib
import os
import select
import threading

import pytest
import redis
from differential import Wire
from http_port import scrape
from torc_cluster import encode, wait_until


def messages(raw, count):
    return [raw.reply() for _ in range(count)]


@pytest.mark.promise(9)
def test_a_message_reaches_subscribers_at_every_node(cluster):
    listeners = [node.raw() for node in cluster.nodes for _ in range(3)]
    for raw in listeners:
        assert raw.command("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    for number, node in enumerate(cluster.nodes):
        assert node.client().publish("news", f"m{number}") == len(listeners)
    for raw in listeners:
        assert messages(raw, 3) == [[b"message", b"news", b"m%d" % number] for number in range(3)]
        raw.socket.close()
    wait_until(lambda: cluster[0].client().publish("news", "") == 0)


@pytest.mark.parametrize("mode", ["OFF", "SKIP"])
def test_client_reply_silences_no_confirmation(cluster, mode):
    silence = encode("CLIENT", "REPLY", mode)
    sent, expected = silence + encode("HELLO", 3), b""
    for kind in (b"", b"p", b"s"):
        # The second time, the other nodes know of the channels.
        for name, counts in ((b"subscribe", (1, 2)), (b"subscribe", (2, 2)), (b"unsubscribe", (1, 0))):
            sent += silence + encode(kind + name, "qa", "qb")
            for channel, count in zip((b"qa", b"qb"), counts):
                expected += b">3" + encode(kind + name, channel)[2:] + b":%d\r\n" % count
    with cluster[0].raw() as raw:
        raw.send(sent + silence + b"SUBSCRIBE\r\nCLIENT REPLY ON\r\nQUIT\r\n")  # an error is no push
        assert raw.rest() == expected + b"+OK\r\n+OK\r\n"


def test_a_script_that_is_declared_read_only_cannot_publish(cluster):
    for command in ("publish", "spublish"):
        body = f"return redis.call('{command}', 'nobody', 'text')"
        for keys in ((0,), (1, "a"), (2, "a", "b")):
            for words in (("EVAL_RO", body), ("EVAL", "#!lua flags=no-writes\n" + body)):
                assert "not allowed from read-only scripts" in str(cluster[0].ask(*words, *keys))
            assert cluster[0].ask("EVAL", body, *keys) == 0


def test_a_subscriber_whose_pattern_takes_too_long_is_closed_and_the_others_stay(new_cluster):
    cluster = new_cluster(2)
    name = b"a" * 400_000
    costly = [node.raw() for node in cluster.nodes]
    for raw in costly:
        assert raw.command("PSUBSCRIBE", b"*" + b"a?" * 100_000 + b"b*")[2] == 1
    with cluster[0].raw() as raw:
        assert raw.command("PSUBSCRIBE", "a*")[2] == 1
        cluster[0].client().publish(name, "m")
        assert raw.reply() == [b"pmessage", b"a*", name, b"m"]
    for raw in costly:
        assert raw.socket.recv(1) == b""


@pytest.mark.parametrize("is_event", [False, True])
def test_a_huge_name_closes_only_those_whose_patterns_multiply_it(cluster, is_event):
    name = b":don" * 250_000  # at each of these places, a pattern nearly matches
    shapes = (b"*:done%d", b"*:done%d:*", b"*:do?[a-f]%d*")
    # The searches take a worker a second or two, and far longer under a sanitizer or on a busy machine.
    limit_s = 60
    with contextlib.ExitStack() as stack:
        def listen(patterns):
            raw = stack.enter_context(cluster[0].raw(limit=limit_s))
            raw.send(encode("PSUBSCRIBE", *patterns))
            messages(raw, len(patterns))
            return raw

        costly = listen([b"*" + b":don" * 1000 + b"e*"])
        greedy = listen([b"*:don%d*" % number for number in range(5000)])
        ordinary = [listen([shape % number for shape in shapes]) for number in range(10, 50)]
        # Patterns that search nothing are free. Each of the others gives its right back when it ends.
        busy = listen([b"*:gone%d*" % number for number in range(128)])
        busy.send(encode("PUNSUBSCRIBE") + encode("PSUBSCRIBE", *(b"*:%d" % number for number in range(500)),
                                                  *(b"*:done%d:*" % number for number in range(100, 200))))
        messages(busy, 128 + 600)
        _, timeout_ms = cluster[2].ask("CONFIG", "GET", "proxy-timeout-ms")
        stack.callback(cluster[2].ask, "CONFIG", "SET", "proxy-timeout-ms", timeout_ms)
        assert cluster[2].ask("CONFIG", "SET", "proxy-timeout-ms", limit_s * 1000) == b"OK"
        sender = stack.enter_context(cluster[2].raw(limit=limit_s))
        if is_event:
            stack.callback(cluster[0].ask, "CONFIG", "SET", "notify-keyspace-events", "")
            cluster[0].ask("CONFIG", "SET", "notify-keyspace-events", "K$")
            sender.command("SET", name + b":done17", "v")
        else:
            sender.command("PUBLISH", name + b":done17", "m")
        assert {reply[1] for reply in messages(ordinary[7], 2)} == {shapes[0] % 17, shapes[2] % 17}
        assert costly.rest() == greedy.rest() == b""
        for raw in (*ordinary, busy):
            assert raw.command("PING") == [b"pong", b""]


def test_patterns_and_shard_channels(cluster):
    with cluster[0].raw() as raw, cluster[1].raw() as shard:
        raw.send(b"PSUBSCRIBE user:* *:17 [ab]x\r\n")
        assert messages(raw, 3) == [[b"psubscribe", b"user:*", 1], [b"psubscribe", b"*:17", 2],
                                    [b"psubscribe", b"[ab]x", 3]]
        assert shard.command("SSUBSCRIBE", "user:17") == [b"ssubscribe", b"user:17", 1]
        client = cluster[2].client()
        assert client.publish("user:17", "m") == 2
        assert sorted(messages(raw, 2)) == [[b"pmessage", b"*:17", b"user:17", b"m"],
                                            [b"pmessage", b"user:*", b"user:17", b"m"]]
        assert client.publish("bx", "") == 1
        assert raw.reply() == [b"pmessage", b"[ab]x", b"bx", b""]
        assert client.publish("cx", "") == 0
        assert client.execute_command("SPUBLISH", "user:17", "s") == 1
        assert shard.reply() == [b"smessage", b"user:17", b"s"]
        assert client.execute_command("PUBSUB", "NUMPAT") == 3


def test_who_listens(cluster):
    with cluster[0].raw() as one, cluster[1].raw() as two:
        for raw in (one, two):
            raw.send(b"SUBSCRIBE a b\r\n")
            messages(raw, 2)
        two.command("SUBSCRIBE", "c")
        client = cluster[2].client()
        assert client.pubsub_channels() == [b"a", b"b", b"c"]
        assert client.pubsub_channels("[bc]") == [b"b", b"c"]
        assert client.pubsub_numsub("a", "x", "c") == [(b"a", 2), (b"x", 0), (b"c", 1)]
        listed = [int(entry["sub"]) for entry in client.client_list(_type="pubsub")]
        assert sorted(listed) == [2, 3]
        channels = [node.client().info("stats")["pubsub_channels"] for node in cluster.nodes]
        assert channels == [2, 3, 0]


def test_messages_of_one_publisher_keep_their_order(cluster):
    count = 3000
    with cluster[0].raw(limit=30) as raw:
        raw.command("SUBSCRIBE", "steps")

        def publish(name, node):
            pipeline = node.client().pipeline(transaction=False)
            for number in range(count):
                pipeline.publish("steps", f"{name}:{number}")
            assert pipeline.execute() == [1] * count

        threads = [threading.Thread(target=publish, args=(name, node))
                   for name, node in enumerate(cluster.nodes)]
        for thread in threads:
            thread.start()
        seen = {}
        for _ in range(count * len(threads)):
            name, number = raw.reply()[2].split(b":")
            assert int(number) == seen.get(name, -1) + 1
            seen[name] = int(number)
        for thread in threads:
            thread.join()


def test_a_subscriber_of_resp2_sends_nothing_else(cluster):
    with cluster[0].raw() as raw:
        raw.command("SUBSCRIBE", "a")
        assert str(raw.attempt("GET", "k")).startswith("ERR Can't execute 'get': only (P|S)SUBSCRIBE")
        assert raw.command("PING") == [b"pong", b""]
        assert raw.command("UNSUBSCRIBE") == [b"unsubscribe", b"a", 0]
        assert raw.command("GET", "k") is None
        assert raw.command("UNSUBSCRIBE") == [b"unsubscribe", None, 0]


def test_a_subscriber_of_resp3_goes_on_working(cluster):
    with Wire(cluster[0].port) as raw:
        raw.command("HELLO", "3")
        raw.send(b"SUBSCRIBE a\r\nGET k\r\n")
        assert raw.reply() == [b">3", (b"$9", b"subscribe\r\n"), (b"$1", b"a\r\n"), b":1"]
        assert raw.reply() == b"_"
        cluster[1].client().publish("a", "m")
        assert raw.reply() == [b">3", (b"$7", b"message\r\n"), (b"$1", b"a\r\n"), (b"$1", b"m\r\n")]


def test_names_of_any_bytes(cluster):
    name = bytes(range(256)) * 1000
    with cluster[0].raw() as raw:
        assert raw.command("SUBSCRIBE", name) == [b"subscribe", name, 1]
        assert raw.command("PSUBSCRIBE", b"") == [b"psubscribe", b"", 2]
        client = cluster[1].client()
        assert client.publish(name, name) == 1
        assert raw.reply() == [b"message", name, name]
        assert client.publish("", "empty") == 1
        assert raw.reply() == [b"pmessage", b"", b"", b"empty"]
        too_long = b"x" * ((1 << 20) + 1)
        assert "may have 1048576 bytes" in str(raw.attempt("SUBSCRIBE", "a", too_long))
        with pytest.raises(redis.ResponseError, match="may have 1048576 bytes"):
            client.publish(too_long, "")


def test_scripts_and_transactions_publish_once(cluster):
    """Also when their keys are in several slots, so that they begin again."""
    client = cluster[1].client()
    keys = ["a", "b", "c", "d"]
    with cluster[0].raw() as raw:
        raw.command("SUBSCRIBE", "done")
        for number, script in enumerate([
                "return redis.call('PUBLISH', 'done', ARGV[1])",
                "redis.call('SET', KEYS[1], 1) return redis.call('PUBLISH', 'done', ARGV[1])",
                """local sent = redis.call('PUBLISH', 'done', ARGV[1])
                   for _, key in ipairs(KEYS) do redis.call('INCR', key) end
                   return sent"""]):
            assert client.eval(script, len(keys[:number * 2]), *keys[:number * 2], f"script {number}") == 1
            assert raw.reply() == [b"message", b"done", b"script %d" % number]
        for used in (keys[:1], keys):
            pipeline = client.pipeline(transaction=True)
            for key in used:
                pipeline.incr(key)
            pipeline.publish("done", "multi").execute_command("SPUBLISH", "done", "shard")
            assert pipeline.execute()[-2:] == [1, 0]
            assert raw.reply() == [b"message", b"done", b"multi"]
        client.publish("done", "last")
        assert raw.reply() == [b"message", b"done", b"last"]


def test_a_subscriber_that_does_not_read_is_disconnected(new_cluster):
    cluster = new_cluster(2, ["--copies", 1])
    limit = 1 << 20
    for node in cluster.nodes:
        node.client().config_set("client-output-buffer-limit", f"pubsub {limit} 0 0")
    slow, quick = cluster[0].raw(), cluster[0].raw()
    for raw in (slow, quick):
        raw.command("SUBSCRIBE", "a")
    publisher = cluster[1].client()
    payload = b"x" * (limit // 4)

    def only_one_is_left():
        count = publisher.publish("a", payload)
        assert quick.reply() == [b"message", b"a", payload]
        return count == 1

    wait_until(only_one_is_left, 30)
    publisher.config_set("client-output-buffer-limit", f"pubsub {limit} 0 0")
    with pytest.raises(redis.ResponseError, match="larger than a subscriber may leave unread"):
        publisher.publish("a", b"x" * limit)
    assert publisher.publish("a", "") == 1
    cluster[0].wait_for_log("client-output-buffer-limit")


@pytest.mark.failover
def test_a_killed_node_stops_no_publisher(new_cluster):
    cluster = new_cluster(3, ["--copies", 2])
    survivor = cluster[1].raw(limit=30)
    survivor.command("SUBSCRIBE", "a")
    lost = cluster[2].raw()
    lost.command("SUBSCRIBE", "a")
    publisher = cluster[0].client()
    assert publisher.publish("a", "0") == 2
    cluster[2].kill()
    for number in range(1, 50):
        assert publisher.publish("a", str(number)) in (1, 2)
    assert [raw[2] for raw in messages(survivor, 50)] == [b"%d" % number for number in range(50)]
    # A new subscription need not wait for the node that is down.
    with cluster[0].raw(limit=30) as raw:
        assert raw.command("SUBSCRIBE", "b") == [b"subscribe", b"b", 1]
        assert cluster[1].client().publish("b", "") == 1


@pytest.mark.failover
@pytest.mark.promise(9)
def test_a_node_that_was_taken_for_down_disconnects_its_subscribers(new_cluster):
    """They may have missed messages, and subscribe again."""
    cluster = new_cluster(3, ["--copies", 2])
    raw = cluster[2].raw(limit=60)
    raw.command("SUBSCRIBE", "a")
    cluster[2].pause()
    publisher = cluster[0].client()
    wait_until(lambda: publisher.publish("a", "missed") == 0, 30)
    cluster[2].resume()
    try:
        while True:
            assert raw.reply()[2] == b"missed"
    except (EOFError, ConnectionError):
        pass
    with cluster[2].raw(limit=30) as again:
        assert again.command("SUBSCRIBE", "a") == [b"subscribe", b"a", 1]
        assert publisher.publish("a", "seen") == 1
        assert again.reply()[2] == b"seen"


def test_whoever_joins_hears_and_is_heard(new_cluster):
    cluster = new_cluster(1, ["--copies", 2])
    with cluster[0].raw() as raw:
        raw.command("SUBSCRIBE", "a")
        node = cluster.add()
        assert node.client().publish("a", "1") == 1
        with node.raw(limit=30) as other:
            other.command("SUBSCRIBE", "a")
            assert cluster[0].client().publish("a", "2") == 2
            assert messages(raw, 2) == [[b"message", b"a", b"1"], [b"message", b"a", b"2"]]
            assert other.reply() == [b"message", b"a", b"2"]


def test_large_messages(new_cluster):
    """They travel in parts, and are not copied on their way."""
    cluster = new_cluster(2, ["--copies", 1])
    for node in cluster.nodes:
        node.client().config_set("client-output-buffer-limit", "pubsub 0 0 0")
    payload = b"0123456789" * (1 << 18)
    with cluster[0].raw(limit=60) as raw:
        raw.command("SUBSCRIBE", "a")
        publisher = cluster[1].client(socket_timeout=60)
        for size in (1 << 19, len(payload)):
            assert publisher.publish("a", payload[:size]) == 1
            assert raw.reply() == [b"message", b"a", payload[:size]]


def test_a_subscription_holds_at_its_own_node_before_it_is_confirmed(new_cluster):
    """redis-py does not wait for confirmations, so Django Channels publishes right after subscribing."""
    cluster = new_cluster(3, ["--lease-ms", 60000])
    with cluster[0].raw() as raw, cluster[0].raw(direct=True) as local:
        cluster[2].pause()
        try:
            os.waitid(os.P_PID, cluster[2].process.pid, os.WSTOPPED | os.WNOWAIT)  # all of its threads
            raw.send(b"SUBSCRIBE a\r\nSUBSCRIBE b\r\nUNSUBSCRIBE a\r\nPSUBSCRIBE c*\r\nPING\r\n")
            wait_until(lambda: local.command("PUBSUB", "NUMPAT") == 1)
            assert [local.command("PUBLISH", channel, "early") for channel in "abc"] == [0, 1, 1]
            assert not select.select([raw.socket], [], [], 0)[0]
        finally:
            cluster[2].resume()
        assert messages(raw, 7) == [
            [b"subscribe", b"a", 1], [b"subscribe", b"b", 2], [b"unsubscribe", b"a", 1],
            [b"psubscribe", b"c*", 2], [b"message", b"b", b"early"], [b"pmessage", b"c*", b"c", b"early"],
            [b"pong", b""]]


@pytest.mark.failover
def test_a_node_without_a_lease_refuses_a_subscriber(new_cluster):
    cluster = new_cluster(3)
    for node in cluster.nodes[1:]:
        node.kill()
    wait_until(lambda: scrape(cluster[0]).value("torc_lease_remaining_seconds") == 0, 30)
    with cluster[0].raw(limit=30) as raw:
        assert str(raw.attempt("SUBSCRIBE", "a", "b")).startswith("CLUSTERDOWN")
        assert raw.rest().count(b"-CLUSTERDOWN") == 1
