"""One program of quick and slow reads gives a node little more work than it asks for, in whatever state
the node is."""

import contextlib
import os
import time

import pytest

from libtorc import REPEAT_TOKEN_S, REPEAT_TOKENS, SPARES, pause
from libtorc_driver import Driver
from torc_cluster import Raw, encode, parse_info, wait_until

# About 0.1 s. It names two keys, since reads of the one key that holds up a connection count as suspects.
SLOW = ("EVAL_RO", "local sum = 0 for i = 1, 1e7 do sum = sum + i end return 1", 2, "{s}1", "{s}2")
SLOW_THREADS, SLOW_CALLS = 8, 3
QUICK_THREADS, QUICK_CALLS = 2, 100
UNCHARGED = 4  # a repeat costs nothing if its reply is there before the program's timers run
OTHER_CONNECTIONS = 2  # to the direct port, and for the view


def count_work(raw):
    """Executions of the slow and of the quick read, and connections."""
    info = parse_info(raw.command("INFO", "everything"))
    calls = [info.get(f"cmdstat_{name}", "calls=0").split(",")[0].removeprefix("calls=")
             for name in ("eval_ro", "get")]
    return *map(int, calls), int(info["total_connections_received"])


@contextlib.contextmanager
def healthy(*_):
    yield


@contextlib.contextmanager
def busy(node, _):
    """Another client keeps the slot of the slow reads busy."""
    with node.raw(limit=60) as other:
        other.send(encode("EVAL", *SLOW[1:]) * SLOW_CALLS)
        yield
        assert [other.reply() for _ in range(SLOW_CALLS)] == [1] * SLOW_CALLS


@contextlib.contextmanager
def frozen(node, program):
    """Until the program has opened a spare connection."""
    def count_files():
        return len(os.listdir(f"/proc/{program.process.pid}/fd"))

    before = count_files()
    pause(node)
    try:
        yield
        wait_until(lambda: count_files() > before)
    finally:
        node.resume()


def run_and_count(port, trouble):
    with Raw(port, limit=60) as raw, Driver(port, threads=SLOW_THREADS + QUICK_THREADS) as program:
        slow_threads, quick_threads = program.threads[:SLOW_THREADS], program.threads[SLOW_THREADS:]
        assert program.command("SET", "quick", "value") == b"OK"
        before, began = count_work(raw), time.monotonic()
        with trouble(program):
            for thread in slow_threads:
                thread.send_batch("blocking", *[SLOW] * SLOW_CALLS)
            for thread in quick_threads:
                thread.send_batch("blocking", *["GET quick"] * QUICK_CALLS)
        assert {thread.reply() for thread in slow_threads for _ in range(SLOW_CALLS)} == {1}
        assert {thread.reply() for thread in quick_threads for _ in range(QUICK_CALLS)} == {b"value"}
        tokens = REPEAT_TOKENS + (time.monotonic() - began) // REPEAT_TOKEN_S
        assert raw.command("EVAL", "return 1", *SLOW[2:]) == 1  # behind the reads that have left
        slow, quick, connections = (now - then for now, then in zip(count_work(raw), before))
    assert 0 <= slow - SLOW_THREADS * SLOW_CALLS <= tokens + UNCHARGED
    assert quick <= 2 * QUICK_THREADS * QUICK_CALLS
    assert connections <= SPARES + OTHER_CONNECTIONS


@pytest.mark.parametrize("state", [healthy, busy, frozen])
def test_a_node_gets_few_repeats_and_few_connections(new_cluster, state):
    node = new_cluster(1)[0]
    run_and_count(node.port, lambda program: state(node, program))


@pytest.mark.long
def test_redis_gets_few_repeats_and_few_connections(installed_redis):
    run_and_count(installed_redis, healthy)
