"""Hashes against redis-server: the same random commands, and every reply the same; of what is drawn at
random, that it is there."""

import pytest

from differential import Wire
from random_hashes import FieldExpiryCommands, HashCommands


@pytest.mark.parametrize("family", [HashCommands, FieldExpiryCommands])
def test_all_that_clients_see_is_as_in_redis(comparison, family):
    comparison.run(family)


def memory(connection):
    return int(connection.command(b"MEMORY", b"USAGE", b"h")[1:])


def test_forms_are_those_of_redis(redis_server, new_cluster):
    node = new_cluster(1)[0]
    with Wire(redis_server, 10) as redis, Wire(node.port, 10) as torc:
        for count, field, value in ((1, 1, 1), (1, 64, 64), (1, 65, 1), (1, 1, 65), (100, 10, 10),
                                    (512, 3, 3), (513, 3, 3)):
            words = [b"HSET", b"h"]
            for number in range(count):
                words += [b"%0*d" % (field, number), b"v" * value]
            assert torc.command(*words) == redis.command(*words) == b":%d" % count
            assert torc.command(b"OBJECT", b"ENCODING", b"h") == \
                redis.command(b"OBJECT", b"ENCODING", b"h"), (count, field, value)
            if count == 100:
                assert memory(torc) <= memory(redis)
            for connection in (torc, redis):
                connection.command(b"DEL", b"h")


def test_a_large_hash_is_gone_through(new_cluster):
    """Whatever comes and goes meanwhile: what was there all the time is seen."""
    node = new_cluster(1)[0]
    client = node.client()
    stay = {b"stay:%d" % number: b"%d" % number for number in range(3000)}
    client.hset("h", mapping=stay)
    seen, cursor, turn = {}, None, 0
    while cursor != 0:
        cursor, found = client.hscan("h", cursor or 0, count=100)
        seen.update(found)
        client.hset("h", mapping={f"come:{turn}:{number}": "x" for number in range(100)})
        if turn > 0:
            client.hdel("h", *[f"come:{turn - 1}:{number}" for number in range(100)])
        turn += 1
    assert turn > 20
    assert stay.items() <= seen.items()
    cursor, found = client.hscan("h", 0, match="stay:1*", count=100000)
    assert cursor == 0
    assert found == {field: value for field, value in stay.items() if field.startswith(b"stay:1")}
