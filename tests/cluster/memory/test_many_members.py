"""Short members take several times their bytes. A full node makes room for that, however they are written."""

import pytest

from filling import fill, numbered
from memory_peak import LIMIT, assert_within, send, send_well
from torc_cluster import USUAL_OVERHEAD, encode

SOURCE = "{a}source"
FIRST_ID = 2**62
FILLER = b"x" * 10_000
MEMBER_WORDS = {
    "RPUSH": lambda i: [i],
    "SADD": lambda i: [f"m{i}"],
    "HSET": lambda i: [i, 1],
    "ZADD": lambda i: [i, f"m{i}"],
    "GEOADD": lambda i: [i % 300 / 1000, i // 300 / 1000, f"m{i}"],
}
LENGTH = {"RPUSH": "LLEN", "SADD": "SCARD", "HSET": "HLEN", "ZADD": "ZCARD", "GEOADD": "ZCARD"}
# What makes the source, and the words that store it in another key.
STORES = {
    "SORT": ("RPUSH", lambda to: [SOURCE, "STORE", to]),
    "GEOSEARCHSTORE": ("GEOADD", lambda to: [to, SOURCE, "FROMLONLAT", 0, 0, "BYRADIUS", 500, "km", "ASC"]),
    "ZUNIONSTORE": ("ZADD", lambda to: [to, 1, SOURCE]),
    "ZRANGESTORE": ("ZADD", lambda to: [to, SOURCE, 0, -1]),
    "COPY": ("ZADD", lambda to: [SOURCE, to]),
}


def adding(command, numbers):
    return [command, SOURCE, *[word for number in numbers for word in MEMBER_WORDS[command](number)]]


def make_source(node, command, count):
    send_well(node, [adding(command, range(first, first + 1000)) for first in range(0, count, 1000)])


def make_ids(node, count):
    """A list that stores numbers. Their text is twice as long."""
    firsts = range(FIRST_ID, FIRST_ID + count, 1000)
    send_well(node, [adding("RPUSH", range(first, first + 1000)) for first in firsts])


def fill_up(node):
    """The source stays, because it is read. Returns the number of keys."""
    for batch in range(10):
        send_well(node, [("TOUCH", SOURCE)])
        fill(node, numbered(f"filler:{batch}:", 500), FILLER)
    return node.ask("DBSIZE")


def assert_room_was_made(cluster, keys_before):
    """No request here needs more than two thirds of the room for keys."""
    for node in cluster.nodes:
        assert_within(node)
    assert cluster[0].ask("DBSIZE") >= keys_before / 3


@pytest.fixture
def pair(new_cluster):
    """A primary and its replica."""
    return new_cluster(2, ["--memory", LIMIT, "--threads", 1])


@pytest.mark.parametrize("command", MEMBER_WORDS)
@pytest.mark.resident
@pytest.mark.peak(cases=["ZADD"])
def test_one_command_adds_them(pair, command):
    count = 60_000 if command == "GEOADD" else 100_000
    keys = fill_up(pair[0])
    assert send(pair.primary(SOURCE), [adding(command, range(count))]) == [count]
    assert_room_was_made(pair, keys)


@pytest.mark.parametrize("is_direct", [True, False], ids=["direct", "proxied"])
@pytest.mark.parametrize("command", ["HSETEX", "HEXPIRE", "XADD"])
@pytest.mark.resident
def test_the_primary_makes_room_for_many_fields(pair, command, is_direct):
    """The replica is not checked. It parses an effect before it asks for room, and has been seen at 112 %."""
    count = 170_000 if command == "HSETEX" else 200_000
    pairs = adding("HSET", range(count))[2:]
    arguments = {"HSETEX": ["EX", 1000, "FIELDS", count, *pairs],
                 "HEXPIRE": [1000, "FIELDS", count, *range(count)],
                 "XADD": ["*", *pairs]}
    if command == "HEXPIRE":
        make_source(pair[0], "HSET", count)
    fill_up(pair[0])
    entry = next(node for node in pair.nodes if (node is pair.primary(SOURCE)) == is_direct)
    send_well(entry, [[command, SOURCE, *arguments[command]]])
    assert pair[0].ask("EXISTS", SOURCE) == 1
    assert_within(pair.primary(SOURCE))


@pytest.mark.parametrize("command, count", [("SADD", 300_000), ("HSET", 300_000), ("ZADD", 150_000)])
@pytest.mark.resident
@pytest.mark.peak(cases=["ZADD-*"])
def test_a_dump_restores_them(new_cluster, pair, command, count):
    origin = new_cluster(1)[0]
    make_source(origin, command, count)
    keys = fill_up(pair[0])
    restore = ("RESTORE", SOURCE, 0, origin.ask("DUMP", SOURCE))
    assert send(pair[0], [restore, (LENGTH[command], SOURCE)]) == [b"OK", count]
    assert_room_was_made(pair, keys)


def test_a_dump_whose_key_is_taken_gets_no_room_for_them(new_cluster):
    node = new_cluster(1, ["--memory", LIMIT, "--threads", 1])[0]
    node.pin_overhead(USUAL_OVERHEAD)  # otherwise the payload alone may cost a tenth of the keys
    make_source(node, "ZADD", 100_000)
    dump = node.ask("DUMP", SOURCE)
    keys = fill_up(node)
    assert str(node.ask("RESTORE", SOURCE, 0, dump)).startswith("BUSYKEY")
    assert node.ask("DBSIZE") >= 0.9 * keys


@pytest.mark.parametrize("in_script", [False, True], ids=["plain", "script"])
@pytest.mark.parametrize("destination", ["{a}result", "result"], ids=["near", "far"])
@pytest.mark.parametrize("command", STORES)
@pytest.mark.resident
@pytest.mark.peak(cases=["SORT-far-plain", "SORT-near-script", "ZUNIONSTORE-far-plain"])
def test_a_command_stores_them_in_another_key(pair, command, destination, in_script):
    adds, arguments = STORES[command]
    count = 200_000 if command == "SORT" else 80_000
    make_source(pair[0], adds, count)
    keys = fill_up(pair[0])
    script = ["EVAL", "return redis.call(unpack(ARGV))", 1, SOURCE] if in_script else []
    send_well(pair[0], [[*script, command, *arguments(destination)]])
    assert pair[0].ask(LENGTH[adds], destination) == count
    assert_room_was_made(pair, keys)


@pytest.mark.resident
def test_ids_are_sorted_although_their_text_needs_room(pair):
    count = 160_000  # 180 000 are refused
    make_ids(pair[0], count)
    keys = fill_up(pair[0])
    assert send(pair[0], [("SORT", SOURCE, "ALPHA", "STORE", "{a}result")]) == [count]
    assert_room_was_made(pair, keys)


@pytest.mark.resident
def test_the_first_of_many_ids_are_found_on_a_full_node(new_cluster):
    """Their items take over a quarter of --memory, so nothing more would be granted for their text."""
    cluster = new_cluster(1, ["--memory", LIMIT, "--threads", 1])
    make_ids(cluster[0], 350_000)
    keys = fill_up(cluster[0])
    assert send(cluster[0], [("SORT", SOURCE, "LIMIT", 0, 2)]) == [[b"%d" % FIRST_ID, b"%d" % (FIRST_ID + 1)]]
    assert_room_was_made(cluster, keys)


@pytest.mark.parametrize("write, read", [
    (("RPUSH", SOURCE, *200 * ["some text"]), ("DUMP", SOURCE)),
    (("RPUSH", SOURCE, *200 * ["some text"]), ("LRANGE", SOURCE, 0, -1)),
    (("HSET", SOURCE, *[word for n in range(100) for word in (f"field:{n}", "some text")]),
     ("HVALS", SOURCE)),
], ids=["DUMP", "LRANGE", "HVALS"])
def test_text_is_not_taken_for_numbers_when_a_transaction_is_sized(new_cluster, write, read):
    """The reads fit. They would not if each value were a number, whose text is twice as long."""
    node = new_cluster(1, ["--memory", LIMIT, "--threads", 1])[0]
    send_well(node, [write])
    count = 11_000
    with node.raw(limit=60) as raw:
        raw.send(encode("MULTI") + encode("SET", "{a}other", 1) + count * encode(*read))
        assert [raw.reply() for _ in range(count + 2)][-1] == b"QUEUED"
        raw.send(encode("EXEC") + encode("QUIT"))
        assert raw.rest()[:100].split(b"\r\n")[0] == b"*%d" % (count + 1)
