"""Commands that wait for several keys see a transaction whole, whatever the slots of the keys."""

import pytest

from multi_exec import transaction
from torc_cluster import encode, slot_of, wait_until
from waiters import all_waiting

KEYS = {"one slot": ["{t}1", "{t}2"], "two slots": ["s1", "s2"]}


def served(cluster, node, keys, request, writes):
    """The reply to a request that waits until a transaction makes these writes."""
    with node.raw() as waiter, cluster[0].raw() as writer:
        wait_until(lambda: all_waiting(cluster) == 0)
        waiter.send(encode(*request))
        wait_until(lambda: all_waiting(cluster) == len({slot_of(key) for key in keys}))
        transaction(writer, *writes)
        return waiter.reply()


@pytest.mark.parametrize("keys", KEYS.values(), ids=KEYS)
@pytest.mark.parametrize("command, id_",
                         [(["XREAD"], "$"), (["XREAD"], "0"), (["XREADGROUP", "GROUP", "g", "c"], ">")],
                         ids=["last", "id", "group"])
def test_a_reader_gets_the_entries_of_all_streams(cluster, keys, command, id_):
    for node in cluster.nodes:
        node.ask("DEL", *keys)
        for key in keys:
            node.ask("XGROUP", "CREATE", key, "g", "$", "MKSTREAM")
        reply = served(cluster, node, keys, [*command, "BLOCK", 0, "STREAMS", *keys, id_, id_],
                       [("XADD", key, "1-1", "a", "1") for key in keys])
        assert reply == [[key.encode(), [[b"1-1", [b"a", b"1"]]]] for key in keys]


@pytest.mark.parametrize("keys", KEYS.values(), ids=KEYS)
@pytest.mark.parametrize("pop, push", [("BLPOP", ["RPUSH"]), ("BZPOPMIN", ["ZADD", 1])], ids=["list", "zset"])
def test_a_pop_takes_from_the_first_key(cluster, keys, pop, push):
    for node in cluster.nodes:
        node.ask("DEL", *keys)
        pushes = [(push[0], key, *push[1:], "x") for key in keys[::-1]]
        reply = served(cluster, node, keys, [pop, *keys, 0], pushes)
        assert reply[:2] == [keys[0].encode(), b"x"]
