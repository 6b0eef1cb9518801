"""Sorted sets against redis-server: the same random commands, and every reply the same; of what is drawn
at random, that it is there."""

import random

from differential import Wire
from random_zsets import SortedSetCommands


def test_all_that_clients_see_is_as_in_redis(comparison):
    comparison.run(SortedSetCommands)


def test_forms_are_those_of_redis(redis_server, new_cluster):
    node = new_cluster(1)[0]
    with Wire(redis_server, 10) as redis, Wire(node.port, 10) as torc:
        for count, member, score in ((1, 1, 1), (1, 64, 0.5), (1, 65, 1), (100, 10, 10), (128, 3, 1),
                                     (129, 3, 1), (1000, 20, 0.25), (1000, 10, 3)):
            words = [b"ZADD", b"z"]
            for number in range(count):
                words += [score * number, b"%0*d" % (member, number)]
            assert torc.command(*words) == redis.command(*words) == b":%d" % count
            assert torc.command(b"OBJECT", b"ENCODING", b"z") == \
                redis.command(b"OBJECT", b"ENCODING", b"z"), (count, member)
            ours, theirs = (int(connection.command(b"MEMORY", b"USAGE", b"z")[1:])
                            for connection in (torc, redis))
            # A small one is a single allocation, whose size classes are an eighth apart.
            assert ours <= (theirs if count > 128 else theirs * 9 // 8), (count, member, ours, theirs)
            for connection in (torc, redis):
                connection.command(b"DEL", b"z")


def test_clients_are_told_where_keys_are(redis_server, new_cluster):
    """Also behind a target and a count; arity, flags and the rest as Redis has them."""
    node = new_cluster(1)[0]
    with Wire(redis_server, 10) as redis, Wire(node.port, 10) as torc:
        for words in ((b"ZUNIONSTORE", b"d", 2, b"a", b"b", b"WEIGHTS", 1, 2), (b"ZADD", b"a", 1, b"m"),
                      (b"ZINTER", 2, b"a", b"b"), (b"ZRANGESTORE", b"a", b"b", 0, 1)):
            assert torc.command(b"COMMAND", b"GETKEYS", *words) == \
                redis.command(b"COMMAND", b"GETKEYS", *words)
        for name in sorted({maker(SortedSetCommands(random.Random(1)))[0]
                            for maker, _ in SortedSetCommands.MAKERS}):
            ours, theirs = (connection.command(b"COMMAND", b"INFO", name)[1] for connection in (torc, redis))
            if name.startswith(b"Z"):
                assert ours[1:3] == theirs[1:3], name
                assert sorted(ours[3][1:]) == sorted(theirs[3][1:]), name
                assert ours[4:7] == theirs[4:7], name


def test_a_large_sorted_set_is_gone_through(new_cluster):
    """Whatever comes and goes meanwhile: what was there all the time is seen."""
    node = new_cluster(1)[0]
    client = node.client()
    stay = {b"stay:%d" % number: number / 4 for number in range(3000)}
    client.zadd("z", stay)
    seen, cursor, turn = {}, None, 0
    while cursor != 0:
        cursor, found = client.zscan("z", cursor or 0, count=100)
        seen.update(found)
        client.zadd("z", {f"come:{turn}:{number}": turn for number in range(100)})
        if turn > 0:
            client.zrem("z", *[f"come:{turn - 1}:{number}" for number in range(100)])
        turn += 1
    assert turn > 20
    assert stay.items() <= seen.items()
