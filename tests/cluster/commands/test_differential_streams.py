"""Streams against redis-server: the same random commands, and every reply the same. Ids are given, because
each side would choose its own."""

import random

import pytest

from differential import Wire, is_error
from random_streams import StreamCommands


def test_all_that_clients_see_is_as_in_redis(comparison):
    comparison.run(StreamCommands)


def test_rough_trims_are_those_of_redis(redis_server, new_cluster):
    """For entries of which Redis has a hundred in a node."""
    node = new_cluster(1)[0]
    with Wire(redis_server, 10) as redis, Wire(node.port, 10) as torc:
        for trim in ([b"MAXLEN", b"~", 250], [b"MINID", b"~", 555], [b"MAXLEN", b"~", 0, b"LIMIT", 300],
                     [b"MAXLEN", b"~", 0, b"LIMIT", 0]):
            for connection in (redis, torc):
                connection.command(b"DEL", b"s")
                for number in range(1, 1000):
                    connection.command(b"XADD", b"s", number, b"f", number)
            assert torc.command(b"XTRIM", b"s", *trim) == redis.command(b"XTRIM", b"s", *trim), trim
            assert torc.command(b"XADD", b"s", b"MAXLEN", b"~", 70, 2000, b"f", b"v") == \
                redis.command(b"XADD", b"s", b"MAXLEN", b"~", 70, 2000, b"f", b"v")
            assert torc.command(b"XLEN", b"s") == redis.command(b"XLEN", b"s"), trim


@pytest.mark.parametrize("size, most", [(10_000, 10), (1000, 14), (100, 50)])
def test_rough_trims_keep_few_large_entries(redis_server, cluster, size, most):
    for port in (redis_server, cluster[0].port):
        with Wire(port, 10) as connection:
            connection.command(b"DEL", b"s")
            lengths = []
            for _ in range(120):
                connection.command(b"XADD", b"s", b"MAXLEN", b"~", 10, b"*", b"f", b"v" * size)
                lengths.append(int(connection.command(b"XLEN", b"s")[1:]))
            assert 10 <= min(lengths[10:]) and max(lengths) <= most, port


def test_memory_is_at_most_that_of_redis(redis_server, new_cluster):
    node = new_cluster(1)[0]
    with Wire(redis_server, 10) as redis, Wire(node.port, 10) as torc:
        for count in (1, 10, 100, 10000):
            for pairs in ([b"field", b"value"], [word for number in range(5)
                                                 for word in (b"field%d" % number, b"value%d" % number)]):
                for connection in (redis, torc):
                    connection.command(b"DEL", b"s")
                    for number in range(count):
                        connection.command(b"XADD", b"s", 1700000000000 + 3 * number, *pairs)
                ours, theirs = (int(connection.command(b"MEMORY", b"USAGE", b"s", b"SAMPLES", 0)[1:])
                                for connection in (torc, redis))
                assert ours <= theirs, (count, len(pairs), ours, theirs)


def test_clients_are_told_where_keys_are(redis_server, new_cluster):
    node = new_cluster(1)[0]
    with Wire(redis_server, 10) as redis, Wire(node.port, 10) as torc:
        for name in sorted({maker(StreamCommands(random.Random(1)))[0]
                            for maker, _ in StreamCommands.MAKERS}):
            ours, theirs = (connection.command(b"COMMAND", b"INFO", name)[1] for connection in (torc, redis))
            if name.startswith(b"X"):
                assert ours[1:3] == theirs[1:3], name
                assert sorted(ours[3][1:]) == sorted(theirs[3][1:]), name
                assert ours[4:7] == theirs[4:7], name
                assert not is_error(ours)
