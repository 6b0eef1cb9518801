"""torc-bench --check reads the replies of writes that have timed out, and says what it could not see."""

import collections
import json
import resource
import subprocess
import threading

import pytest

from bench_tool import counts_of_check as counts
from bench_tool import run_bench_at, running_bench, version_of
from mock_cache import HangUp, MockCache, Refusal, Silence
from torc_cluster import BENCH, PATIENCE, parse_info, slot_of, wait_until

KEYS = 3
WRITES = ["--check", "--keys", KEYS, "--ratio", "1:0", "--requests", 60, "--timeout", 100]


class Late(MockCache):
    """Holds the first attempt of version 4 until the client sends another. Then the key goes back to
    `damaged` of its first value, and the held attempt is applied before the other one."""

    def __init__(self, damaged, finish=lambda: None):
        super().__init__()
        self.damaged, self.finish = damaged, finish
        self.changed = threading.Condition(self.lock)
        self.first, self.attempts, self.applied = {}, collections.Counter(), set()

    def set(self, key, value):
        version = version_of(value)
        self.first.setdefault(key, value)
        self.attempts[key, version] += 1
        self.changed.notify_all()
        if version == 4 and self.attempts[key, 4] == 1:
            return self.apply_late(key, value)
        self.changed.wait_for(lambda: version != 4 or key in self.applied)
        if key in self.values and version < version_of(self.values[key]):
            return value  # a busy machine has delayed this attempt
        return super().set(key, value)

    def apply_late(self, key, value):
        self.changed.wait_for(lambda: self.attempts[key, 4] > 1)
        covered = self.damaged(self.first[key], super().set(key, value))
        self.applied.add(key)
        self.changed.notify_all()
        self.finish()
        return covered


def hang_up():
    raise HangUp


@pytest.mark.parametrize("damaged, finish, found, code", [
    (lambda first, newest: newest, None, {}, 0),
    (lambda first, newest: first, None, {"lost_writes": 2 * KEYS}, 4),
    (lambda first, newest: None, None, {"missing_keys": KEYS}, 1),
    (lambda first, newest: first, hang_up, {"unjudged_keys": KEYS}, 0)],
    ids=["right", "lost", "missing", "no reply"])
def test_a_late_reply_tells_what_its_write_has_covered(tmp_path, damaged, finish, found, code):
    with Late(damaged, finish or (lambda: None)) as cache:
        report, text = run_bench_at(cache.port, tmp_path, *WRITES, "--clients", 1, code=code)
    assert counts(report) == found and report["check"]["acknowledged_writes"] == 60 + KEYS
    is_partial = bool(found.keys() - {"lost_writes"})
    assert text.count("at least") == 3 * is_partial and max(map(len, text.splitlines())) <= 80
    assert ("--missing-is-lost" in text) == ("missing_keys" in found)


def test_a_reply_that_comes_after_the_last_reads_is_waited_for(tmp_path):
    class Slow(Late):
        has_last_read = False

        def get(self, key):
            self.has_last_read = True
            self.changed.notify_all()
            return super().get(key)

        def wait_for_last_read(self):
            self.changed.wait_for(lambda: self.has_last_read)
            self.changed.wait_for(lambda: False, 0.1)

    with Slow(lambda first, newest: first) as cache:
        cache.finish = cache.wait_for_last_read
        report, _ = run_bench_at(cache.port, tmp_path, *WRITES, "--keys", 1, "--clients", 1, code=4)
    assert counts(report) == {"lost_writes": 2}


def test_an_attempt_that_was_never_sent_needs_no_reply(tmp_path):
    class SlowLogin(Late):
        has_ignored_login = False

        def other(self, words):
            if words[0] != b"AUTH":
                return super().other(words)
            if self.attempts[b"key:0", 3] and not self.has_ignored_login:
                self.has_ignored_login = True
                raise Silence
            return b"+OK\r\n"

    with SlowLogin(lambda first, newest: newest) as cache:
        report, _ = run_bench_at(cache.port, tmp_path, *WRITES, "--keys", 1, "--clients", 1,
                                 "--password", "any")
    assert counts(report) == {} and cache.has_ignored_login


class Deaf(MockCache):
    """Ignores the first attempts of version 2, and counts its connections."""

    def __init__(self, ignored, clients_max=1000):
        super().__init__()
        self.ignored, self.clients_max = ignored, clients_max
        self.attempts, self.open = collections.Counter(), set()

    def finish_request(self, request, address):
        self.open.add(request)
        super().finish_request(request, address)
        self.open.remove(request)

    def set(self, key, value):
        if version_of(value) > 1 and len(self.open) > self.clients_max:
            raise Refusal("ERR max number of clients reached")
        self.attempts[value[:2], key] += 1
        if version_of(value) == 2 and self.attempts[b"2:", key] <= self.ignored:
            raise Silence
        return super().set(key, value)


def test_kept_connections_leave_descriptors_for_new_ones():
    with Deaf(10) as cache:
        done = subprocess.run(
            [BENCH, "-s", cache.address, *"--check --keys 16 --clients 16 --ratio 1:0 --requests 200".split(),
             "--timeout", "20", "--json", "-"], capture_output=True, timeout=60 * PATIENCE, check=False,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100)))
    report = json.loads(done.stdout)
    assert sum(count for (version, _), count in cache.attempts.items() if version == b"2:") > 100
    assert report["check"]["unread_keys"] == 0 and "has ended early" not in done.stderr.decode()


def test_kept_connections_make_room_at_a_full_server(tmp_path):
    with Deaf(4, clients_max=2) as cache:
        report, _ = run_bench_at(cache.port, tmp_path, *WRITES, "--keys", 1, "--clients", 1, "--timeout", 20)
    assert report["check"]["acknowledged_writes"] == 61


@pytest.mark.long
def test_a_write_that_never_ends_is_the_longest_and_leaves_its_key_unjudged(tmp_path):
    with Deaf(10**6) as cache:
        report, text = run_bench_at(cache.port, tmp_path, "--check", "--keys", 1, "--clients", 1,
                                    "--ratio", "1:0", "--seconds", 0.1, code=1)
    assert counts(report) == {"unjudged_keys": 1, "failed": 1} and "lost writes at least 0" in text
    assert report["check"]["longest_write_ms"] >= 3000


@pytest.mark.failover
def test_the_keys_that_two_of_three_nodes_take_with_them_are_found(new_cluster):
    cluster = new_cluster(3)
    survivor, *victims = cluster.nodes
    keys = [f"key:{number:03}" for number in range(1000)]

    def connections():
        return int(parse_info(survivor.kept_raw().command("INFO", "stats"))["total_connections_received"])

    def have_versions(least):
        return all(isinstance(value, bytes) and version_of(value) >= least
                   for value in (survivor.ask("GET", key) for key in keys[::50]))

    with running_bench([survivor.direct_port], "--mode", "direct", "--check", "--keys", len(keys),
                       "--ratio", "1:1", "--rate", 1000, "--timeout", 500) as report:
        wait_until(lambda: survivor.ask("EXISTS", *keys) == len(keys))
        wait_until(lambda: have_versions(2), 60)
        raw = survivor.kept_raw()
        lost = sum(raw.command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) == 0 for key in keys)
        before = connections()
        for node in victims:
            node.pause()
        for node in victims:
            node.kill()
        wait_until(lambda: connections() > before + 200, 60)  # writes have timed out
        for node in victims:
            node.start()
        cluster.wait_formed(60)
        wait_until(lambda: have_versions(1), 60)
    check = report["check"]
    assert 0.9 * lost <= check["missing_keys"] <= lost <= check["missing_keys"] + check["unjudged_keys"]
    assert check["lost_writes"] == check["stale_reads"] == check["unread_keys"] == 0
