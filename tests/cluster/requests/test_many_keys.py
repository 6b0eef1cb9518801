"""MGET, MSET, DEL and their kind, whose keys are in many slots at all nodes."""

import struct
import threading

import pytest

from bus import REQUESTS, bus_hello
from recovery import fast_arguments
from seeds import generator
from slot_locks import WRITER, is_silent, requests_at, running, tags_of, waiting
from torc_cluster import Raw, encode, slot_of, wait_until


def flat(pairs):
    return [word for pair in pairs for word in pair]


@pytest.mark.parametrize("count", [2, 10, 33, 700])
def test_replies_are_in_the_order_of_the_keys(cluster, count):
    chooser = generator(count)
    keys = [f"{{{chooser.randrange(count)}}}{n}" for n in range(count)]  # some share a slot
    values = {key: key.encode() * chooser.randrange(3) for key in keys[::2] + keys[1::6]}
    asked = keys + chooser.choices(keys, k=2)
    for node in cluster.nodes:
        assert node.ask("MSET", keys[0], "overwritten", *flat(values.items())) == b"OK"
        assert node.ask("MGET", *asked) == [values.get(key) for key in asked]
        assert node.ask("EXISTS", *asked) == node.ask("TOUCH", *asked) == sum(key in values for key in asked)
        assert node.ask("DEL", *asked) == len(values)
        assert node.ask("UNLINK", *asked) == 0


def test_a_part_waits_for_its_locked_slot_and_the_others_do_not(cluster):
    tags = tags_of(cluster)
    locked = [tag + "own" for tag in tags]
    free = [f"free:{n}" for n in range(30)]
    with cluster[0].raw() as client:
        with running(cluster, "EVAL", WRITER, tags):
            client.send(encode("MSET", *flat((key, "mine") for key in free[:9] + locked + free[9:])) +
                        encode("MGET", free[0], *locked, free[1]))
            wait_until(lambda: waiting(cluster) >= 2, what="both parts wait")
            wait_until(lambda: cluster[1].ask("MGET", *free) == [b"mine"] * 30, what="the others are done")
            assert is_silent(client)
        assert [client.reply(), client.reply()] == [b"OK", [b"mine"] * 4]


def test_the_reply_of_a_write_at_one_node_waits_for_the_replicas(new_cluster):
    cluster = new_cluster(2, ["--lease-ms", "20000", "--proxy-timeout-ms", "60000"])
    table = cluster.primaries()
    keys = [key for key in map(str, range(40)) if table[slot_of(key)] is cluster[0]]
    assert cluster[0].ask("MSET", *flat((key, "old") for key in keys)) == b"OK"
    cluster.wait_copied(keys)
    with cluster[0].raw() as client:
        cluster[1].pause()
        try:
            client.send(encode("MSET", *flat((key, "new") for key in keys)))
            wait_until(lambda: [request["wait"] for request in requests_at(cluster[0])] == ["replicas"])
            assert is_silent(client)
        finally:
            cluster[1].resume()
        assert client.reply() == b"OK"


def test_the_keys_of_another_node_need_one_request(new_cluster):
    cluster = new_cluster(2, ["--copies", "1", "--lease-ms", "20000", "--proxy-timeout-ms", "60000"])
    keys = [str(n) for n in range(30)]
    assert cluster[0].ask("MSET", *flat(zip(keys, keys))) == b"OK"
    with cluster[0].raw() as client:
        assert client.command("EXISTS", *keys) == 30  # its worker learns who leads the slots
        cluster[1].pause()
        try:
            client.send(encode("MGET", *keys) + encode("UNLINK", *keys))
            wait_until(lambda: requests_at(cluster[0]))
            assert sorted(request["wait"] for request in requests_at(cluster[0])) == ["children", "peer"]
        finally:
            cluster[1].resume()
        assert [client.reply(), client.reply()] == [[key.encode() for key in keys], 30]


def read_frame(raw):
    size, kind, status, _, number = struct.unpack("<IBBHQ", raw._take(16))
    return kind, status, number, raw._take(size)


def send_bundle(cluster, entries, *words):
    """Returns the connection, as that of a peer."""
    raw = Raw(cluster[0].bus_port)
    table = b"".join(struct.pack("<HBB", *entry) for entry in entries)
    payload = bytes([len(entries)]) + table + encode(*words)
    raw.send(bus_hello(cluster[1], REQUESTS, 2 ** 62, 0, 0))
    assert read_frame(raw)[0] == 2
    raw.send(struct.pack("<IBBHQ", len(payload), 11, 0, 65535, 7) + payload)
    return raw


def test_bundles_as_the_protocol_has_them(new_cluster):
    cluster = new_cluster(2, ["--copies", "1"])
    own, other = (tag + "key" for tag in tags_of(cluster))
    here, there = slot_of(own), slot_of(other)
    assert cluster[0].ask("SET", own, "x") == b"OK"
    with send_bundle(cluster, [(there, 1, 1), (here, 2, 1)], "MGET", other, own + "2", own) as raw:
        responses = {read_frame(raw), read_frame(raw)}
    assert responses == {(5, 1, 7, b""), (5, 0, 7 + 2 ** 32, b"*2\r\n$-1\r\n$1\r\nx\r\n")}
    for entries, words in [([], ["MGET", own]), ([(here, 1, 1)] * 33, ["MGET"] + [own] * 33),
                           ([(here, 2, 1)], ["MGET", own]), ([(here, 1, 1)], ["MGET", own, own]),
                           ([(here, 0, 1), (here, 1, 1)], ["MGET", own]), ([(16384, 1, 1)], ["MGET", own]),
                           ([(there, 1, 1)], ["MGET", own]), ([(here, 1, 1)] * 2, ["MSET", own, own]),
                           ([(here, 1, 1)], ["GET", own]), ([(here, 1, 1)], ["ECHO", own])]:
        with send_bundle(cluster, entries, *words) as raw:
            assert raw.rest() == b"", (entries, words)
    assert cluster[0].ask("GET", own) == b"x"


@pytest.mark.failover
def test_clients_lose_and_repeat_nothing_while_a_node_dies(new_cluster):
    cluster = new_cluster(3, fast_arguments())
    rounds, faults, stop = [0] * 4, [], threading.Event()

    def work(number):
        keys = [f"{number}:{n}" for n in range(20)]
        with cluster[number % 2].raw(limit=30) as client:
            while not stop.is_set():
                value = b"%d" % rounds[number]
                client.send(encode("MSET", *flat((key, value) for key in keys)) + encode("MGET", *keys) +
                            encode("DEL", *keys) + encode("EXISTS", *keys))
                replies = [client.reply() for _ in range(4)]
                if replies != [b"OK", [value] * 20, 20, 0]:
                    faults.append(replies)
                rounds[number] += 1

    def await_rounds():
        before = list(rounds)
        wait_until(lambda: all(now > then + 20 for now, then in zip(rounds, before)), 30, "all clients go on")

    threads = [threading.Thread(target=work, args=(number,)) for number in range(4)]
    for thread in threads:
        thread.start()
    try:
        await_rounds()
        cluster[2].kill()
        await_rounds()
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert faults == []
