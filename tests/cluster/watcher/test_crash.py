"""A crash leaves a backtrace in the log, and the request that caused it takes no second node along."""

import contextlib
import os
import re
import resource
import secrets
import signal
from datetime import datetime, timedelta

import pytest

from first_process import FirstProcessCluster
from libtorc import Shell, seeds_of
from recovery import fast_arguments
from secure_cluster import write_secrets
from torc_cluster import PATIENCE, encode, key_for, wait_until


@pytest.fixture(autouse=True)
def plain_deaths(monkeypatch):
    """No core dumps; and a sanitizer leaves the signals alone, since its report would fail the test."""
    limits = resource.getrlimit(resource.RLIMIT_CORE)
    resource.setrlimit(resource.RLIMIT_CORE, (0, limits[1]))
    for name in ("ASAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS"):
        monkeypatch.setenv(name, "handle_segv=0:handle_sigbus=0:handle_sigfpe=0", prepend=":")
    yield
    resource.setrlimit(resource.RLIMIT_CORE, limits)


def death(node):
    """The signal by which the node ends."""
    node.expected_to_end = True
    return -node.process.wait(timeout=10 * PATIENCE)


@pytest.mark.failover
@pytest.mark.parametrize("words, number, thread, function", [
    ("SEGFAULT", signal.SIGSEGV, "worker", "debug_segfault_command"),
    ("CRASH hush ABORT", signal.SIGABRT, "worker", "debug_crash_command"),
    ("CRASH hush OVERFLOW", signal.SIGSEGV, "worker", "overflow_stack"),
    ("CRASH hush OVERFLOW HELPER", signal.SIGSEGV, "helper", "overflow_stack")])
@pytest.mark.recovery
def test_a_crash_logs_the_command_and_a_backtrace(new_cluster, words, number, thread, function):
    node = new_cluster(1)[0]
    with node.raw() as raw:
        raw.send(encode("DEBUG", *words.split()))
        assert death(node) == number
    log = node.log()
    line = f"crashed: {number.name} in a {thread}, command debug|{words.split()[0].lower()}"
    (stamp,) = re.findall(rf"^(\S+) error torc-node \S+:{node.port}: {re.escape(line)}$", log, re.MULTILINE)
    crashed, started = (datetime.strptime(text, "%Y-%m-%dT%H:%M:%S.%fZ") for text in (stamp, log.split()[0]))
    assert timedelta(0) <= crashed - started < timedelta(minutes=10)
    assert f") {function}" in log
    assert "hush" not in log


@pytest.mark.parametrize("number", [signal.SIGBUS, signal.SIGFPE, signal.SIGILL])
def test_the_other_signals_of_a_crash(new_cluster, number):
    node = new_cluster(1)[0]
    node.signal(number)
    assert death(node) == number
    assert f"killed by another process: {number.name} in " in node.log()


@pytest.mark.failover
@pytest.mark.parametrize("words, number", [("CRASH k ABORT", signal.SIGABRT), ("SEGFAULT", signal.SIGSEGV),
                                           (None, signal.SIGABRT), (None, signal.SIGBUS)])
@pytest.mark.recovery
def test_process_1_ends_when_it_crashes(words, number):
    """The kernel drops signals that process 1 has no handler for, also those that it sends itself."""
    with FirstProcessCluster(1) as cluster, cluster[0].raw() as raw:
        node = cluster[0]
        if words:
            raw.send(encode("DEBUG", *words.split()))
        else:
            os.kill(node.pids()[0], number)
        try:
            assert node.wait_ended() == 128 + number
        finally:
            node.process.kill()
        assert f"{number.name} in " in node.log()


@pytest.mark.failover
def test_only_an_administrator_may_crash_a_node(new_cluster):
    node = new_cluster(1)[0]
    wait_until(lambda: node.ask("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "-@admin") == b"OK")
    with node.raw() as raw:
        assert raw.command("AUTH", "app", "pw") == b"OK"
        for words in (["SEGFAULT"], ["CRASH", "k"]):
            assert str(raw.attempt("DEBUG", *words)).startswith("NOPERM")
    assert "not allowed from script" in str(node.ask("EVAL", "redis.call('debug', 'crash', KEYS[1])", 1, "k"))
    assert "syntax" in str(node.ask("DEBUG", "CRASH", "k", "SOFTLY"))


class Scene:
    """Three nodes with a secret. The victim leads `key` and `neighbour`; the third node leads `far`."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.sender, self.victim, self.third = cluster.nodes
        table = cluster.primaries()
        self.key, self.neighbour, self.far = (
            key_for(lambda slot, node=node: table[slot] is node, prefix)
            for prefix, node in (("key", self.victim), ("neighbour", self.victim), ("far", self.third)))
        assert self.sender.ask("MSET", self.key, 0, self.neighbour, 0, self.far, 0) == b"OK"
        cluster.wait_copied([self.key, self.neighbour, self.far])

    def check(self, reply):
        """Only the victim has died, nothing was written, and all keys are served."""
        assert str(reply).lstrip("-").startswith("CRASHED "), reply
        assert death(self.victim) == signal.SIGSEGV
        for node in (self.sender, self.third):
            assert node.ask("MGET", self.key, self.far) == [b"0", b"0"]
        assert self.cluster.running() == [self.sender, self.third]


@pytest.fixture(name="scene")
def new_scene(new_cluster, tmp_path):
    secret = write_secrets(tmp_path / "secret", secrets.token_hex(32))
    return Scene(new_cluster(3, [*fast_arguments(), "--secret-file", secret]))


@pytest.mark.failover
@pytest.mark.parametrize("thread", [[], ["HELPER"]], ids=["worker", "helper"])
def test_a_forwarded_request_is_not_sent_again_and_all_others_are(scene, thread):
    increment = encode("INCR", scene.neighbour)
    with contextlib.ExitStack() as stack:
        raw, *others = (stack.enter_context(scene.sender.raw()) for _ in range(5))
        for other in others:
            other.send(increment * 200)
        crash = encode("DEBUG", "CRASH", scene.key, *thread)
        raw.send(increment + crash + encode("GET", scene.key) + increment)
        first, crashed, value, last = (raw.reply() for _ in range(4))
        counts = [other.reply() for other in others for _ in range(200)]
    scene.check(crashed)
    assert value == b"0"
    assert sorted([first, last, *counts]) == list(range(1, 803))


@pytest.mark.failover
@pytest.mark.parametrize("thread", [[], ["HELPER"]], ids=["worker", "helper"])
@pytest.mark.parametrize("home", ["far", "neighbour"])
def test_a_transaction_is_not_begun_again(scene, home, thread):
    """Its coordinator is at the third node, or at the victim itself."""
    with scene.sender.raw() as raw:
        raw.command("MULTI")
        raw.command("INCR", getattr(scene, home))
        raw.command("INCR", scene.far)
        assert raw.command("DEBUG", "CRASH", scene.key, *thread) == b"QUEUED"
        scene.check(raw.attempt("EXEC"))


@pytest.mark.failover
def test_libtorc_gets_an_error_from_the_next_primary(scene):
    with Shell(seeds_of(scene.cluster)) as shell:
        assert shell.ask(f"GET {scene.key}") == "0"
        _, _, replies = shell.pipeline(
            f"INCR {scene.neighbour}", f"DEBUG CRASH {scene.key}", f"GET {scene.key}")
    scene.check(replies[1])
    assert [replies[0], replies[2]] == ["(1)", "0"]


@pytest.mark.failover
def test_a_request_without_a_name_is_refused_once_on_the_direct_port(scene):
    words = ("DEBUG", "CRASH", scene.key)
    with scene.victim.raw(direct=True) as raw:
        raw.send(encode(*words))
        assert raw.rest() == b""
    wait_until(lambda: scene.cluster.primary(scene.key) is not scene.victim)
    primary = scene.cluster.primary(scene.key)
    assert primary.ask("GET", scene.key, direct=True) == b"0"
    scene.check(primary.ask(*words, direct=True))
