"""Sets against redis-server: the same random commands, and every reply the same; of what is drawn at random,
that it is there."""

from differential import Wire
from random_sets import SetCommands


def test_all_that_clients_see_is_as_in_redis(comparison):
    comparison.run(SetCommands)


def test_forms_and_memory(redis_server, new_cluster):
    node = new_cluster(1)[0]
    with Wire(redis_server, 10) as redis, Wire(node.port, 10) as torc:
        for count, shape in ((1, b"%d"), (512, b"%d"), (513, b"%d"), (1000, b"%d"), (10, b"m%d"),
                             (129, b"m%d"), (1000, b"m%d"), (2, b"m%064d")):
            for connection in (redis, torc):
                connection.command(b"DEL", b"s")
                words = [shape % number for number in range(count)]
                assert connection.command(b"SADD", b"s", *words) == b":%d" % count
            forms = [connection.command(b"OBJECT", b"ENCODING", b"s") for connection in (torc, redis)]
            assert forms[0] == forms[1], (count, shape)
            used = [int(connection.command(b"MEMORY", b"USAGE", b"s", b"SAMPLES", b"0")[1:])
                    for connection in (torc, redis)]
            assert used[0] <= used[1], (count, shape)


def test_a_large_set_is_gone_through(new_cluster):
    """Whatever comes and goes meanwhile: what was there all the time is seen."""
    client = new_cluster(1)[0].client()
    stay = {b"stay:%d" % number for number in range(3000)}
    client.sadd("s", *stay)
    seen, cursor, turn = set(), None, 0
    while cursor != 0:
        cursor, found = client.sscan("s", cursor or 0, count=100)
        seen.update(found)
        client.sadd("s", *[f"come:{turn}:{number}" for number in range(100)])
        if turn > 0:
            client.srem("s", *[f"come:{turn - 1}:{number}" for number in range(100)])
        turn += 1
    assert turn > 20
    assert stay <= seen
    drawn = set()
    while drawn < stay:  # SPOP in parts, with effects in several pieces
        popped = client.spop("s", 700)
        assert len(popped) == len(set(popped)) and not drawn & set(popped)
        drawn |= set(popped)
    assert client.scard("s") == 3100 - len(drawn) if len(drawn) < 3100 else not client.exists("s")
