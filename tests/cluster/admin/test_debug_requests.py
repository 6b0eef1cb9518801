"""DEBUG REQUESTS says what each request at a node waits for."""

from placement import led_by
from slot_locks import requests_at
from torc_cluster import encode, slot_of, wait_until


def test_each_wait_is_shown_with_its_client(new_cluster):
    cluster = new_cluster(3, ["--threads", "3", "--lease-ms", "20000", "--proxy-timeout-ms", "60000"])
    here, paused, other = cluster.nodes
    job, queue, empty = (led_by(cluster, node) for node in (paused, other, here))
    paused_id = paused.ask("CLUSTER", "MYID").decode()
    with here.raw() as writer, here.raw() as waiter:
        writer_id, waiter_id = writer.command("CLIENT", "ID"), waiter.command("CLIENT", "ID")
        # A node awaits one reply at a time until it knows their size.
        assert writer.command("EXISTS", job) == 0
        waiter.send(encode("BLPOP", empty, 0))
        paused.pause()
        writer.send(encode("HSET", job, "a", 1) + encode("LPUSH", queue, 1))

        def shown():
            return {(int(line["client"]), line["cmd"], int(line["slot"]), line["state"], line["wait"],
                     line.get("to")) for line in requests_at(here) if "client" in line}

        expected = {(writer_id, "hset", slot_of(job), "under-way", "peer", paused_id),
                    (writer_id, "lpush", slot_of(queue), "ready", "order", None),
                    (waiter_id, "blpop", slot_of(empty), "under-way", "value", None)}
        wait_until(lambda: shown() == expected, what="all three requests are shown")
        paused.resume()
        assert (writer.reply(), writer.reply()) == (1, 1)
        assert here.ask("LPUSH", empty, "x") == 1
        assert waiter.reply() == [empty.encode(), b"x"]
        assert shown() == set()


def test_a_request_that_has_just_begun_has_a_small_age(cluster):
    for _ in range(5):
        with cluster[0].raw() as waiter:
            waiter.send(encode("BLPOP", "young", 0.02))
            assert all(int(line["age-ms"]) < 1 << 32 for line in requests_at(cluster[0]))
            assert waiter.reply() is None
