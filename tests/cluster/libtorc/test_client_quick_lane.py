"""A call that waits at a node holds up no read of another key, and each thread keeps its order.
tests/unit/client/engine/test_quick_lane.c checks that order while reads are refused at random."""

import pytest

from libtorc import ENOTFOUND, ETIMEOUT, frozen, seeds_of
from libtorc_driver import FORMS, Driver, code_of
from placement import keys_of
from torc_cluster import encode, parse_info, wait_until

READERS = 12  # more than any number of connections that a handle may open to a port


def figure(node, name):
    """For a command: how many the node has executed."""
    text = parse_info(node.ask("INFO", "everything")).get(name, "0")
    return int(text.split(",")[0].removeprefix("calls="))


@pytest.fixture
def pair(new_cluster):
    return new_cluster(2)


def send_write(node, thread, *words):
    """Returns once the node has executed it."""
    name = f"cmdstat_{words[0].lower()}"
    before = figure(node, name)
    thread.send(encode(*words))
    wait_until(lambda: figure(node, name) > before)


@pytest.mark.parametrize("database", ["", "/3"], ids=["direct port", "client port"])
def test_reads_pass_calls_that_wait_for_a_frozen_replica(pair, database):
    node = pair[0]
    untouched, *written = keys_of(pair, *[node] * (1 + READERS))
    with Driver(f"redis://127.0.0.1:{node.port}{database}", "near", threads=READERS + 2) as process:
        writer, script, *readers = process.threads
        assert process.command("SET", untouched, "value") == b"OK"
        wait_until(lambda: process.command(".get", untouched) and figure(node, "tracking_clients") == 1)
        with frozen(pair[1]):
            writer.send_batch("pipeline", *[("SET", key, "new") for key in written])
            wait_until(lambda: figure(node, "cmdstat_set") == 1 + READERS)
            script.send(encode("EVAL", "return 1", 1, written[0]))  # it holds the slot
            for number, (reader, key) in enumerate(zip(readers, written)):
                reader.send(encode(".get" if number % 2 else "GET", key))
            wait_until(lambda: figure(node, "wouldwait_replies") == READERS)
            for form in FORMS:
                assert process.batch(form, ("GET", untouched), ("STRLEN", untouched)) == [b"value", 5]
            assert process.command("GET", "{%s}other" % written[0]) is None
            assert code_of(process.attempt(".get", "{%s}other" % untouched)) == ENOTFOUND
            assert not any(thread.has_replied() for thread in process.threads)
        assert [writer.reply() for _ in written] == [b"OK"] * READERS
        assert [thread.reply() for thread in (*readers, script)] == [b"new"] * READERS + [1]


def test_reads_pass_the_writes_of_their_own_thread_in_other_slots(pair):
    node = pair[0]
    written, untouched = keys_of(pair, node, node)
    with Driver(seeds_of(pair)) as process:
        assert process.command("SET", untouched, "value") == b"OK"
        with frozen(pair[1]):
            for _ in range(1500):
                process.command(".forget", "INCR", written)
            assert process.command("GET", untouched) == b"value"
        assert process.command("GET", written) == b"1500"


@pytest.mark.parametrize("how", [".forget", ".hurry"], ids=["freed future", "timed out"])
def test_a_read_stays_behind_a_write_that_nobody_awaits(pair, how):
    """The pause holds the write, and would let a read on another connection pass."""
    node = pair[0]
    key, untouched = keys_of(pair, node, node)
    with Driver(seeds_of(pair), threads=1) as process:
        ordered = process.threads[0]
        assert ordered.command("SET", key, "old") == b"OK"
        assert node.ask("CLIENT", "PAUSE", 600_000, "WRITE") == b"OK"
        reply = ordered.attempt(how, "SET", key, "new")
        assert how == ".forget" or code_of(reply) == ETIMEOUT
        ordered.send_batch("futures", ("GET", key))
        for _ in range(20):
            assert process.batch("futures", ("GET", untouched), ("GET", key)) == [None, b"old"]
        assert node.ask("CLIENT", "UNPAUSE") == b"OK"
        assert ordered.reply() == b"new"


def test_the_reads_behind_a_refused_one_are_sent_again(pair):
    node = pair[0]
    (tag,) = keys_of(pair, node)
    flag, others = "{%s}flag" % tag, [f"{{{tag}}}data{number}" for number in range(5)]
    with Driver(seeds_of(pair), threads=1) as process:
        assert process.command("PING") == b"PONG"
        with frozen(pair[1]):
            send_write(node, process.threads[0], "SET", flag, "new")
            process.send_batch("pipeline", ("GET", flag), *[("STRLEN", key) for key in others])
            wait_until(lambda: figure(node, "cmdstat_strlen") > len(others))
            assert not process.has_replied()
        assert [process.reply() for _ in range(6)] == [b"new", 0, 0, 0, 0, 0]
        assert process.threads[0].reply() == b"OK"


def test_a_pipeline_with_a_write_and_the_reads_of_a_watch_open_no_quick_connection(new_cluster):
    node = new_cluster(1)[0]
    with Driver(node.port) as process:
        assert process.batch("futures", "SET a 1") == [b"OK"]
        process.command(".forget", "BLPOP", "nothing", 0)  # from now on the handle has concurrent calls
        wait_until(lambda: figure(node, "blocked_clients") == 1)
        assert process.batch("pipeline", "GET a", "SET b 1") == [b"1", b"OK"]
        assert process.command(".watch", "a") == b"called"
        assert process.command("GET", "a") == b"1"
        assert process.commit("INCR a") == [2]
        assert node.ask("CLIENT", "LIST").count(b" cmd=get ") == 1
        assert process.command("GET", "b") == b"1"
        assert node.ask("CLIENT", "LIST").count(b" cmd=get ") == 2


def test_a_slow_read_is_executed_once(new_cluster):
    node = new_cluster(1)[0]
    for first in range(0, 400_000, 50_000):
        assert node.ask("SADD", "{s}large", *range(first, first + 50_000)) == 50_000
    with Driver(node.port, threads=8) as process:
        for thread in process.threads:
            thread.send_batch("futures", *["SINTERCARD 2 {s}large {s}large"] * 2)
        assert process.batch("futures", *["GET quick"] * 100) == [None] * 100
        assert {thread.reply() for thread in process.threads for _ in range(2)} == {400_000}
    assert [figure(node, name) for name in ("cmdstat_sintercard", "cmdstat_get")] == [16, 100]


def test_reads_are_served_at_a_node_that_takes_no_second_connection(new_cluster):
    node = new_cluster(1)[0]
    with Driver(node.port) as process, node.raw() as admin:
        assert process.command("SET", "k", "value") == b"OK"
        assert admin.command("CONFIG", "SET", "maxclients", 1) == b"OK"
        assert process.batch("futures", *["GET k"] * 20) == [b"value"] * 20
        assert admin.command("CONFIG", "SET", "maxclients", 100) == b"OK"


def test_a_node_of_the_last_release_serves_both_lanes(new_cluster, old):
    node = new_cluster(1, program=old.node)[0]
    with Driver(node.port, "near") as process:
        assert process.batch("futures", "GET k", "SET k value", "GET k") == [None, b"OK", b"value"]
        assert process.batch("callbacks", "GET k") == [process.command(".get", "k")] == [b"value"]
    assert node.ask("ACL", "LOG") == []
