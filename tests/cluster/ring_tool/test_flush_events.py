"""The events say who has emptied the cache."""

import json
import re
import socket

import pytest

from ring_tool import well
from torc_cluster import MEMCACHED_PORT, Cluster, encode, key_for, wait_until


@pytest.fixture(name="own", scope="module")
def own_fixture():
    with Cluster(2, ["--memcached-port", MEMCACHED_PORT], steady=True) as cluster:
        wait_until(lambda: cluster[0].ask("ACL", "SETUSER", "ann", "on", ">word", "~*", "+@all") == b"OK")
        yield cluster


def flushes(cluster):
    events = json.loads(well(cluster, "events", "--json"))["events"]
    return [event for event in events if event["event"] == "flush"]


@pytest.fixture(name="news")
def news_fixture(own):
    """news() has the messages of the flush events since the test began, without the clients' ports."""
    own.empty()
    own[0].client().set("key", 1)
    before = flushes(own)
    return lambda: [re.sub(r":\d+", "", event["message"]) for event in flushes(own) if event not in before]


def send_as_ann(node, *commands, direct=False):
    with node.raw(direct) as raw:
        raw.command("HELLO", 2, "AUTH", "ann", "word", "SETNAME", "deploy")
        return [raw.attempt(*command.split()) for command in commands][-1]


@pytest.mark.parametrize("commands, direct, deed", [
    (["FLUSHALL ASYNC"], False, "asks to empty all databases: FLUSHALL"),
    (["SELECT 3", "FLUSHDB"], False, "asks to empty database 3: FLUSHDB"),
    (["FLUSHALL"], True, "asks to empty all databases at this node: FLUSHALL"),
    (["SWAPDB 0 1"], False, "asks to swap the databases 0 and 1: SWAPDB")])
def test_a_flush_names_its_user_once(own, news, commands, direct, deed):
    assert send_as_ann(own[1], *commands, direct=direct) == b"OK"
    assert news() == [f"user 'ann' at 127.0.0.1 (deploy) {deed}"]


@pytest.mark.parametrize("coordinator, who", [(0, "user 'ann'"), (1, "the client")])
@pytest.mark.parametrize("commands, what", [
    (["MULTI", "SET KEY 1", "FLUSHALL", "EXEC"], "all databases"),
    (["MULTI", "SET KEY 1", "FLUSHDB", "SELECT 2", "FLUSHDB", "EXEC"], "several databases"),
    (["SELECT 2", "EVAL redis.call('flushdb') 1 KEY"], "database 2")])
def test_a_flush_in_a_transaction_or_script_names_its_client(own, news, commands, what, coordinator, who):
    wanted = own[coordinator]
    primaries = own.primaries()
    key = key_for(lambda slot: primaries[slot] is wanted)
    send_as_ann(own[0], *(command.replace("KEY", key) for command in commands))
    assert news() == [f"{who} at 127.0.0.1 (deploy) has emptied {what} in a transaction or a script"]


def test_a_swap_in_a_transaction_is_an_event(own, news):
    send_as_ann(own[0], "MULTI", "SET key 1", "SWAPDB 0 1", "EXEC")
    assert news() == ["user 'ann' at 127.0.0.1 (deploy) asks to swap the databases 0 and 1: SWAPDB"]


def test_a_flush_that_does_not_run_is_no_event(own, news):
    send_as_ann(own[0], "FLUSHALL SOON", "MULTI", "FLUSHALL", "DISCARD", "REPLCONF keys-deleted many")
    assert send_as_ann(own[0], "WATCH key", "SET key 2", "MULTI", "FLUSHALL", "EXEC") is None
    assert news() == []


def test_the_flushes_of_memcached_are_events(own, news):
    with socket.create_connection(("127.0.0.1", own[0].memcached_port), 30) as client:
        for request in (b"flush_all 5000\r\n", b"flush_all\r\n"):
            client.sendall(request)
            assert client.recv(100) == b"OK\r\n"
    assert sorted(news()) == [f"user 'default' at 127.0.0.1 asks to empty database 0{when}: flush_all"
                              for when in (" in 5000 s", "")]


def test_torc_ring_names_itself_but_not_the_pattern(own, news, tmp_path):
    well(own, "export", tmp_path / "all.rdb")
    well(own, "import", tmp_path / "all.rdb", "--flush", "--yes")
    well(own, "delete", "ke[y]", "--yes")
    assert sorted(text.removeprefix("user 'default' at 127.0.0.1 ") for text in news()) == [
        "(torc-ring) begins to delete keys of database 0 by a pattern: torc-ring delete",
        "(torc-ring) has deleted 1 key: torc-ring delete",
        "(torc-ring-import) asks to empty all databases: FLUSHALL"]


def test_frequent_flushes_are_all_events_but_one_line_of_the_log(new_cluster):
    cluster = new_cluster(1)
    with cluster[0].raw() as raw:
        raw.send(encode("FLUSHDB") * 20)
        assert [raw.reply() for _ in range(20)] == [b"OK"] * 20
    assert (len(flushes(cluster)), cluster[0].log().count("FLUSHDB")) == (20, 1)
