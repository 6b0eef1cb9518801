"""While spares and budget last, a call that waits at a node holds up no other thread's reads. Each thread
keeps its order."""

import contextlib
import itertools
import re
import socket
import time

import pytest

from libtorc import ETIMEOUT, REPEAT_TOKEN_S, REPEAT_TOKENS, SPARES, pause, seeds_of
from libtorc_driver import FORMS, Driver, code_of
from placement import keys_of
from relay import Relay
from torc_cluster import Raw, encode, slot_of, wait_until


@pytest.fixture(params=["torc", pytest.param("redis", marks=pytest.mark.long)])
def relay(request):
    """It holds what contains the word "slow"."""
    port = (request.getfixturevalue("installed_redis") if request.param == "redis"
            else request.getfixturevalue("cluster")[0].port)
    with Relay(port) as carrier, Raw(port) as raw:
        for key in ("{a}1", "{a}2", "b"):
            raw.command("SET", key, "old")
        carrier.hold(b"slow")
        yield carrier


@contextlib.contextmanager
def threads_behind(relay, count, *options, **more):
    with Driver(relay.port, "seed_only", *options, threads=count, **more) as process:
        try:
            yield process.threads
        finally:
            relay.release()


def get_stuck(thread, relay, form, *commands):
    held = relay.count(b"slow")
    thread.send_batch(form, *commands)
    relay.wait_for(b"slow", held + 1)


@pytest.mark.parametrize("form", [*FORMS, "atomic"])
def test_reads_pass_the_write_of_another_thread(relay, form):
    with threads_behind(relay, 2) as (writer, reader):
        assert reader.batch("atomic", "GET b") == [b"old"]
        get_stuck(writer, relay, "blocking", "SET {a}1 slow")
        for _ in range(2):  # the first ones have been sent behind the write, the others have not
            assert reader.batch(form, "GET {a}2", "STRLEN {a}2", "GET b") == [b"old", 3, b"old"]
        relay.release()
        assert writer.reply() == b"OK"
        assert reader.batch(form, "GET {a}1", "GET b") == [b"slow", b"old"]


@pytest.mark.parametrize("earlier", ["SET {a}1 new", "MSET {a}1 new other new"])
def test_a_read_stays_behind_a_write_of_its_thread(relay, earlier):
    with threads_behind(relay, 3) as (writer, ordered, reader):
        get_stuck(writer, relay, "blocking", "SET c slow")
        ordered.send_batch("futures", earlier, "GET {a}1")
        for _ in range(20):
            assert reader.command("GET", "b") == b"old"
        relay.release()
        assert [ordered.reply(), ordered.reply(), writer.reply()] == [b"OK", b"new", b"OK"]


@pytest.mark.parametrize("how", [".forget", ".hurry"], ids=["freed future", "timed out"])
def test_a_read_stays_behind_a_write_that_nobody_awaits(relay, how):
    with threads_behind(relay, 2) as (ordered, reader):
        reply = ordered.attempt(how, "SET", "{a}1", "slow")
        assert how == ".forget" or code_of(reply) == ETIMEOUT
        relay.wait_for(b"slow")
        assert ordered.command("GET", "b") == b"old"
        ordered.send(encode("GET", "{a}1"))
        for _ in range(20):
            assert reader.command("GET", "b") == b"old"
        relay.release()
        assert ordered.reply() == b"slow"


def test_a_write_stays_behind_a_read_of_its_thread_that_has_moved(relay):
    with threads_behind(relay, 2) as (writer, ordered):
        get_stuck(writer, relay, "blocking", "SET c slow")
        assert ordered.command("GET", "b") == b"old"
        first_hold = relay.released
        relay.hold(b"{a}2")
        ordered.command(".forget", "GET", "{a}2")
        relay.wait_for(b"{a}2")
        ordered.send(encode("SET", "{a}1", "new"))
        first_hold.set()
        assert writer.reply() == b"OK"
        assert writer.command("GET", "{a}1") == b"old" and relay.count(b"new") == 0
        relay.release()
        assert ordered.reply() == b"OK"


def test_reads_that_have_moved_keep_their_order_when_their_spare_breaks(relay):
    keys = [b"{a}moved%d" % number for number in range(30)]
    with threads_behind(relay, 2) as (writer, ordered):
        get_stuck(writer, relay, "blocking", "SET c slow")
        assert ordered.command("GET", "b") == b"old"
        first_hold = relay.released
        relay.hold(b"moved")
        ordered.send_batch("pipeline", *[("GET", key) for key in keys])
        relay.wait_for(b"moved", len(keys))
        spare = relay.arrived[-1][0]
        first_hold.set()
        assert writer.reply() == b"OK"
        relay.words = ()
        relay.arrived.clear()
        spare.request.shutdown(socket.SHUT_RDWR)
        assert [ordered.reply() for _ in keys] == [None] * len(keys)
    retried = b"".join(data for connection, data in relay.arrived if connection is relay.connections[0])
    assert re.findall(rb"{a}moved\d+", retried) == keys


@pytest.mark.parametrize("relay", ["redis"], indirect=True)
def test_a_read_that_has_moved_changes_the_order_of_no_other_thread(relay):
    """Behind a script that is retried, a write is submitted before that read moves, and a read after it."""
    script = "return redis.call('GET', KEYS[1]) or redis.error_reply('TRYAGAIN not yet')"
    with threads_behind(relay, 2) as (ordered, reader), Raw(relay.target) as raw:
        ordered.command(".forget", "EVAL", script, 1, "{a}ready")
        relay.wait_for(b"not yet", 2)
        ordered.command(".forget", "SET", "{a}1", "new")
        relay.hold(b"not yet")
        wait_until(lambda: relay.has_held)
        assert reader.command("GET", "b") == b"old"
        first_hold = relay.released
        relay.hold(b"slow")
        get_stuck(reader, relay, "blocking", "GET slow")
        ordered.command(".forget", "STRLEN", "{a}1")
        raw.command("SET", "{a}ready", "yes")
        first_hold.set()
        assert ordered.command("GET", "{a}1") == b"new"
        relay.release()
        assert reader.reply() is None
    assert re.findall(b"new|STRLEN", b"".join(data for _, data in relay.arrived)) == [b"new", b"STRLEN"]


def send_waiting_read(relay, thread, number):
    thread.send(encode("GET", f"slow{number}"))
    relay.wait_for(b"slow%d" % number)


def sent_on_spares(relay):
    return b"".join(data for spare in relay.connections[1:]
                    for connection, data in relay.arrived if connection is spare)


def test_reads_pass_waiting_reads_while_there_are_spares(relay):
    """One read waits on the shared connection. One spare is kept for suspects, and the reader needs one."""
    with threads_behind(relay, SPARES) as (reader, *waiting):
        for number, thread in enumerate(waiting):
            send_waiting_read(relay, thread, number)
            for _ in range(20):
                assert reader.command("GET", "b") == b"old"
        relay.release()
        assert [thread.reply() for thread in waiting] == [None] * len(waiting)


def test_without_a_free_spare_reads_wait_and_no_spare_is_closed(relay):
    with threads_behind(relay, SPARES + 1) as (reader, *waiting):
        for number, thread in enumerate(waiting):
            send_waiting_read(relay, thread, number)
        assert code_of(reader.attempt(".hurry", "GET", "b")) == ETIMEOUT
        relay.release()
        assert [thread.reply() for thread in waiting] == [None] * len(waiting)
        assert reader.command("GET", "b") == b"old"
    assert len(relay.connections) <= 1 + SPARES


def test_slow_reads_are_repeated_once_and_only_a_few_of_them(relay):
    keys = [b"slow%d." % number for number in range(100)]
    began = time.monotonic()
    with threads_behind(relay, 2) as (sender, other):
        get_stuck(sender, relay, "pipeline", "SET c slow", *[("GET", key) for key in keys])
        wait_until(lambda: b"slow" in sent_on_spares(relay))
        assert code_of(other.attempt(".hurry", "SET", "c", "late")) == ETIMEOUT  # meanwhile they could move
        relay.release()
        assert [sender.reply() for _ in range(1 + len(keys))] == [b"OK"] + [None] * len(keys)
    repeated = re.findall(rb"slow\d+\.", sent_on_spares(relay))
    assert len(repeated) == len(set(repeated))
    assert len(repeated) <= REPEAT_TOKENS + (time.monotonic() - began) // REPEAT_TOKEN_S


@pytest.mark.timing
def test_reads_stay_on_a_connection_that_answers_slow_reads_until_it_falls_silent(relay):
    with threads_behind(relay, 2) as (slow, other):
        slow.command(".forget", "GET", "{a}slow1")
        relay.wait_for(b"slow1")
        slow.command(".forget", "GET", "{a}slow2")  # it stays behind its thread's first read
        for _ in range(2):
            assert code_of(other.attempt(".hurry", "SET", "c", "late")) == ETIMEOUT
        first_hold = relay.released
        relay.hold(b"slow2")
        first_hold.set()
        relay.wait_for(b"slow2")
        assert code_of(other.attempt(".hurry", "GET", "b")) == ETIMEOUT
        assert len(relay.connections) == 1
        assert other.command("GET", "b") == b"old"


@pytest.mark.timing
def test_repeats_are_slow_also_on_a_spare_that_has_only_had_slow_reads(relay):
    rounds, began = 2 * REPEAT_TOKENS, time.monotonic()
    with threads_behind(relay, 2) as (sender, other):
        for _ in range(rounds):
            assert other.command("SET", "c", "quick") == b"OK"  # the connection is not stuck any more
            relay.hold(b"slow")
            get_stuck(sender, relay, "pipeline", "SET c slow", "GET slow")
            assert code_of(other.attempt(".hurry", "SET", "c", "late")) == ETIMEOUT
            relay.release()
            assert [sender.reply(), sender.reply()] == [b"OK", None]
    tokens = REPEAT_TOKENS + (time.monotonic() - began) // REPEAT_TOKEN_S
    assert REPEAT_TOKENS <= sent_on_spares(relay).count(b"slow") <= tokens


@pytest.mark.timing
@pytest.mark.parametrize("prefix", ["quick", "{a}quick"], ids=["many slots", "one slot"])
def test_the_budget_lets_a_long_pipeline_of_quick_reads_pass(relay, prefix):
    keys = [key for number in range(2000) if slot_of(key := f"{prefix}{number}") != slot_of("c")]
    with threads_behind(relay, 1) as (sender,):
        get_stuck(sender, relay, "pipeline", "SET c slow", *[("GET", key) for key in keys])
        wait_until(lambda: sent_on_spares(relay).count(b"quick") == len(keys))
        relay.release()
        assert [sender.reply() for _ in range(1 + len(keys))] == [b"OK"] + [None] * len(keys)


@pytest.mark.timing
def test_a_spare_is_replaced_after_its_call_has_timed_out(relay):
    with threads_behind(relay, 1, timeout_ms=300) as (sender,):
        numbers = itertools.count()

        def has_replaced_a_spare():
            sender.batch("futures", "SET c slow", f"GET slow{next(numbers)}")
            return relay.count(b"PING") > SPARES

        wait_until(has_replaced_a_spare)


@pytest.mark.timing
def test_a_silent_node_gets_one_spare_and_no_second_read(relay):
    with threads_behind(relay, 2) as (first, second):
        assert first.command("GET", "b") == b"old"
        relay.hold(b"")
        first.send(encode("GET", "{a}1"))
        second.send(encode("GET", "{a}2"))
        relay.wait_for(b"PING")
        assert len(relay.connections) == 2 and relay.count(b"{a}") <= 2
        relay.release()
        assert [first.reply(), second.reply()] == [b"old", b"old"]


@pytest.mark.timing
@pytest.mark.parametrize("delay_s", [0, 0.1], ids=["near", "distant"])
def test_a_healthy_handle_opens_no_spare(relay, delay_s):
    relay.delay_s = delay_s
    with threads_behind(relay, 4) as threads:
        for thread in threads:
            thread.send_batch("blocking", *["SET x 1", "GET b"] * (3 if delay_s else 300))
        for thread in threads:
            assert {thread.reply() for _ in range(6 if delay_s else 600)} == {b"OK", b"old"}
    assert len(relay.connections) == 1


def test_reads_pass_calls_that_wait_for_a_frozen_replica(new_cluster):
    cluster = new_cluster(3, ["--copies", 3])
    healthy, frozen = cluster[0], cluster[2]
    untouched_key, *written = keys_of(cluster, *[healthy] * 7)
    untouched = [untouched_key, "{%s}untouched" % written[0]]
    for key in untouched:
        healthy.ask("SET", key, "value")
    with Driver(seeds_of(cluster), "near", threads=len(written) + 2) as process, healthy.raw() as raw:
        writer, *readers, script = process.threads
        assert process.command(".get", untouched[0]) == b"value"
        pause(frozen)
        try:
            writes = count_calls(raw, b"set")
            # In one piece: a node begins no later request of a connection that waits.
            writer.send_batch("pipeline", *[("SET", key, "new") for key in written])
            wait_until(lambda: count_calls(raw, b"set") >= writes + len(written))
            script.send(encode("EVAL", "return 1", 1, written[0]))  # it holds the slot
            for reader, key in zip(readers, written):
                reader.send(encode(".get", key))
            for key in untouched * 20:
                assert process.command("GET", key) == process.command(".get", key) == b"value"
            assert not any(thread.has_replied() for thread in process.threads)
        finally:
            frozen.resume()
        assert [writer.reply() for _ in written] == [b"OK"] * 6
        assert [thread.reply() for thread in (*readers, script)] == [b"new"] * 6 + [1]


def count_calls(raw, command):
    """Of those that the node has begun."""
    lines = raw.command("INFO", "commandstats").split()
    return sum(int(line.split(b"=")[1].split(b",")[0]) for line in lines
               if line.startswith(b"cmdstat_%s:" % command))
