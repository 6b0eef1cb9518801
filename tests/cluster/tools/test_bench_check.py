"""torc-bench --check counts lost writes and stale reads, and --audit counts missing keys."""

import collections
import contextlib
import functools
import socket
import subprocess
import threading

import pytest

from bench_tool import commands, run_bench, run_bench_at, running_bench, version_of
from bench_tool import counts_of_check as counts
from mock_cache import HangUp, MockCache, Refusal, Silence
from other_servers import redis_cluster, replica_of, server_program, serving
from torc_cluster import MEMCACHED_PORT, free_port_base, parse_info, wait_until

ONE_KEY = ["--check", "--keys", 1, "--clients", 1]
LOADS = {
    "one client": ["--clients", 1],
    "threads": ["--clients", 6, "--threads", 3, "--pipeline", 4, "--timeout", 50_000, "--warmup", 50],
    "open loop": ["--clients", 2, "--threads", 2, "--rate", 5000, "--timeout", 50_000],
    "memcached": ["--memcached", "--clients", 4, "--threads", 2, "--pipeline", 4, "--verify"],
}


class Forgetful(MockCache):
    """Acknowledges some versions without storing them, also two in a row. Reads are told the truth."""

    def __init__(self):
        super().__init__()
        self.writes = self.dropped = 0

    def set(self, key, value):
        self.writes += 1
        if version_of(value) % 7 in (3, 5, 6):
            self.dropped += 1
            return self.values[key]
        return super().set(key, value)


@pytest.mark.parametrize("load", LOADS)
def test_each_lost_write_counts_once_whether_it_is_covered_or_not(tmp_path, load):
    with Forgetful() as cache:
        report, text = run_bench_at(cache.port, tmp_path, "--check", "--keys", 20, "--ratio", "3:1",
                                    "--requests", 600, *LOADS[load], code=4)
    check = report["check"]
    assert (check["acknowledged_writes"], check["lost_writes"]) == (cache.writes, cache.dropped), text
    assert cache.dropped > 20 and counts(report).keys() <= {"lost_writes", "stale_reads"}
    first = check["first_lost_write"]
    assert (first["acknowledged"], first["found"]) == (3, 2) and first["key"].encode() in cache.values
    assert f"first: {first['key']} had version 2, not 3" in text


class Lagging(MockCache):
    """Answers every fifth of the first hundred reads with the value before the newest."""

    def __init__(self):
        super().__init__()
        self.before, self.reads, self.stale = None, 0, 0

    def set(self, key, value):
        self.before = super().set(key, value)
        return self.before

    def get(self, key):
        self.reads += 1
        is_stale = self.before is not None and self.reads % 5 == 0 and self.reads < 100
        self.stale += is_stale
        return self.before if is_stale else super().get(key)


def test_each_stale_read_counts(tmp_path):
    with Lagging() as cache:
        report, _ = run_bench_at(cache.port, tmp_path, *ONE_KEY, "--ratio", "1:1", "--requests", 300, code=4)
    assert counts(report) == {"stale_reads": cache.stale} and cache.stale > 10
    first = report["check"]["first_stale_read"]
    assert first["found"] == first["acknowledged"] - 1 and 0 < first["seconds"] <= report["seconds"]
    assert report["check"]["first_lost_write"] is None


class Delaying(MockCache):
    """Fails the first attempt of every fifth version, and applies it after two newer ones."""

    def __init__(self, failure, dropped=None):
        super().__init__()
        self.failure, self.dropped = failure, dropped
        self.held, self.attempts = {}, collections.Counter()

    def set(self, key, value):
        version = version_of(value)
        self.attempts[key, version] += 1
        if version % 5 == 1 and self.attempts[key, version] == 1:
            self.held[key] = value
            raise self.failure
        if version == self.dropped:
            return self.values[key]
        return super().set(key, self.held.pop(key) if version % 5 == 3 else value)


@pytest.mark.parametrize("failure, words", [
    (Refusal("CLUSTERDOWN"), []), (HangUp, []), (Refusal("SERVER_ERROR busy"), ["--memcached"]),
    (Refusal("NOT_STORED"), ["--memcached"])], ids=["error", "hang-up", "memcached", "not stored"])
def test_a_write_that_was_sent_again_may_reappear_and_hides_no_other_loss(tmp_path, failure, words):
    for dropped, found in (None, {}), (10, {"lost_writes": 1}):
        with Delaying(failure, dropped) as cache:
            report, text = run_bench_at(cache.port, tmp_path, *ONE_KEY, "--ratio", "1:0", "--requests", 12,
                                        *words, code=4 if found else 0)
        assert counts(report) == found | {"unjudged_keys": 1} and "13 acknowledged, 3 sent again" in text
        assert [version for (_, version), count in cache.attempts.items() if count == 2] == [1, 6, 11]
        assert report["check"]["longest_write_ms"] >= 40  # with the pause before the retry


@pytest.mark.parametrize("words", [["--pipeline", 3], ["--rate", 200]], ids=["closed loop", "open loop"])
def test_a_write_that_times_out_is_sent_again_and_may_reappear(tmp_path, words):
    class Freezing(Delaying):
        def set(self, key, value):
            version = version_of(value)
            changed.notify_all()
            try:
                return super().set(key, value)
            except HangUp:  # only after the timeout, but the loading has none
                changed.wait_for(lambda: version == 1 or self.attempts[key, version] > 1)
                raise

    with Freezing(HangUp) as cache:
        changed = threading.Condition(cache.lock)
        with running_bench([cache.port], "--check", "--keys", 4, "--clients", 2, "--threads", 2,
                           "--ratio", "1:1", "--timeout", 100, *words) as report:
            wait_until(lambda: (b"key:0", 12) in cache.attempts, 60)
    assert counts(report).keys() <= {"failed", "unjudged_keys"}
    assert report["check"]["longest_write_ms"] >= 100
    assert sum(second["in_time"] for second in report["timeline"]) <= report["operations"] - 2


@pytest.mark.parametrize("timeout_ms", [40, 50, 51])
def test_a_short_timeout_does_not_keep_a_client_at_a_dead_server(tmp_path, timeout_ms):
    """The timeout ends within the pause between two attempts to connect, or with that before a retry."""
    class Dying(MockCache):
        def set(self, key, value):
            if version_of(value) >= 2:
                self.__exit__()
                raise HangUp
            return super().set(key, value)

    class Stumbling(MockCache):
        has_stumbled = False

        def set(self, key, value):
            if version_of(value) == 3 and not self.has_stumbled:
                self.has_stumbled = True
                raise Silence
            return super().set(key, value)

    with Dying() as first, Stumbling() as second:
        second.values = first.values
        report, _ = run_bench_at(first.port, tmp_path, "-s", f"{first.address},{second.address}", *ONE_KEY,
                                 "--ratio", "1:0", "--requests", 4, "--timeout", timeout_ms)
    assert report["check"]["acknowledged_writes"] == 5 and second.has_stumbled


@pytest.mark.long
def test_few_writes_are_sent_again_at_once(tmp_path):
    class Frozen(MockCache):
        """Refuses each key's first attempt, and answers no second one."""

        refused, waiting = set(), set()

        def set(self, key, value):
            if key not in self.refused:
                self.refused.add(key)
                raise Refusal("CLUSTERDOWN")
            self.waiting.add(key)
            raise Silence

    with Frozen() as cache:
        with running_bench([cache.port], "--check", "--keys", 50, "--clients", 50) as report:
            wait_until(lambda: len(cache.refused) == 50 and len(cache.waiting) >= 32)
    assert len(cache.waiting) == 32 and report["errors"] == {"CLUSTERDOWN": 18, "(unanswered)": 32}


def test_a_redirected_write_keeps_its_version_and_is_not_excused(tmp_path):
    class Redirecting(Forgetful):
        redirected = set()

        def set(self, key, value):
            if value not in self.redirected:
                self.redirected.add(value)
                raise Refusal(f"{'ASK' if version_of(value) % 2 else 'MOVED'} 1 {self.address}")
            return super().set(key, value)

        def other(self, words):
            slots = b"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n" % self.port
            return slots if words == [b"CLUSTER", b"SLOTS"] else b"+OK\r\n"

    with Redirecting() as cache:
        report, _ = run_bench_at(cache.port, tmp_path, *ONE_KEY, "--mode", "direct", "--ratio", "1:0",
                                 "--requests", 20, code=4)
    assert counts(report) == {"lost_writes": cache.dropped} and report["moved"] + report["asked"] == 21


@pytest.mark.parametrize("change, words, found", [
    (lambda value, earlier: None, [], {"missing_keys": 1}),
    (lambda value, earlier: earlier, [], {"failed": 6, "unjudged_keys": 1}),
    (lambda value, earlier: value[:-1], ["--verify"], {"failed": 6, "unjudged_keys": 1})],
    ids=["missing", "other run", "cut"])
def test_a_missing_key_and_a_foreign_value_are_no_loss(tmp_path, change, words, found):
    with MockCache() as cache:
        run = functools.partial(run_bench_at, cache.port, tmp_path, *ONE_KEY, "--ratio", "0:1",
                                "--requests", 5, *words)
        assert counts(run()[0]) == counts(run()[0]) == {}
        earlier = cache.values[b"key:0"]
        cache.get = lambda key: change(cache.values[key], earlier)
        assert counts(run(code=1)[0]) == found


def test_a_missing_key_is_lost_if_the_user_says_so(tmp_path):
    with MockCache() as cache:
        run = functools.partial(run_bench_at, cache.port, tmp_path, "--keys", 1, "--requests", 1)
        for kind in "--check", "--audit":
            run(kind, "--missing-is-lost")
        cache.get = lambda key: None
        for kind in "--audit", "--check":
            assert "add --missing-is-lost" in run(kind, code=1)[1]
            report, text = run(kind, "--missing-is-lost", code=4)
        assert counts(report) == {"missing_keys": 1} and "lost writes at least 0" in text
        assert "needs --check" in run("--missing-is-lost", code=2)[1]


class Unreadable(Forgetful):
    """The first reads of one key fail."""

    def __init__(self, failure, times):
        super().__init__()
        self.failure, self.times = failure, times

    def get(self, key):
        if int(key.split(b":")[1]) == 0 and self.times > 0:
            self.times -= 1
            raise self.failure
        return super().get(key)


@pytest.mark.parametrize("failure", [
    Refusal("LOADING"), pytest.param(Silence, marks=pytest.mark.long)], ids=["error", "silence"])
def test_the_last_read_is_tried_again(tmp_path, failure):
    with Unreadable(failure, 1) as cache:
        report, _ = run_bench_at(cache.port, tmp_path, *ONE_KEY, "--ratio", "1:0", "--requests", 2, code=4)
    assert counts(report) == {"lost_writes": 1} and report["operations"] == 2


@pytest.mark.long
def test_a_key_that_cannot_be_read_ends_the_run_and_hides_no_other_key(tmp_path):
    with Unreadable(Refusal("CLUSTERDOWN"), 10**6) as cache:
        report, _ = run_bench_at(cache.port, tmp_path, "--check", "--keys", 500, "--clients", 1,
                                 "--seconds", 0, code=1)
    assert counts(report) == {"unread_keys": 1}


@pytest.mark.long
def test_a_server_that_refuses_all_writes_ends_the_run(tmp_path):
    class ReadOnly(MockCache):
        def set(self, key, value):
            raise Refusal("READONLY")

    with ReadOnly() as cache:
        report, text = run_bench_at(cache.port, tmp_path, "--check", "--clients", 2, "--threads", 2, code=1)
    assert "a write has failed for 20 seconds" in text and report["errors"]["READONLY"] > 0
    assert counts(report).keys() == {"failed"} and report["check"]["acknowledged_writes"] == 0


@pytest.fixture(params=["redis", pytest.param("valkey", marks=pytest.mark.fetches)])
def program(request, control_program):
    return control_program if request.param == "redis" else server_program("valkey", "9.1")


def test_a_server_that_pauses_is_not_accused(program):
    with serving(program) as server:
        def figure(name):
            return int(parse_info(server.command("INFO"))[name])

        with running_bench([server.port], "--check", "--keys", 50, "--ratio", "1:1", "--clients", 8,
                           "--threads", 2, "--pipeline", 4, "--timeout", 30) as report:
            for kind in "ALL", "WRITE":
                changes = figure("rdb_changes_since_last_save")
                wait_until(lambda: figure("rdb_changes_since_last_save") > changes + 500)
                connections = figure("total_connections_received")
                server.command("CLIENT", "PAUSE", 200, kind)
                wait_until(lambda: figure("total_connections_received") > connections)
    assert counts(report).keys() <= {"failed", "unjudged_keys"}


def test_a_server_that_evicts_is_not_accused(program, tmp_path):
    with serving(program, "--maxmemory", "4mb", "--maxmemory-policy", "allkeys-random") as server:
        report, _ = run_bench_at(server.port, tmp_path, "--check", "--keys", 3000, "--size", "2kb",
                                 "--ratio", "1:1", "--clients", 2, "--threads", 2, "--requests", 3000, code=1)
    assert counts(report).keys() == {"missing_keys"} and report["server_costs"][0]["evicted_keys"] > 0


HOT = ["--check", "--verify", "--keys", 20, "--size", "1-200", "--ratio", "1:1", "--clients", 8,
       "--threads", 2, "--pipeline", 8, "--requests", 3000]


def test_torc_passes_by_each_port(new_cluster, tmp_path):
    cluster = new_cluster(3, ["--memcached-port", MEMCACHED_PORT])
    for port, words in ("port", []), ("port", ["--mode", "direct"]), ("memcached_port", ["--memcached"]):
        servers = ",".join(f"127.0.0.1:{getattr(node, port)}" for node in cluster.nodes)
        report, _ = run_bench(cluster, tmp_path, "-s", servers, *HOT, *words)
        assert report["check"]["acknowledged_writes"] == report["latency"]["SET"]["operations"] + 20


@pytest.mark.long
def test_a_cluster_passes_and_each_of_its_nodes_is_asked(program, tmp_path):
    with redis_cluster(tmp_path, program) as (ports, _):
        assert "add --mode direct" in run_bench_at(ports[0], tmp_path, *HOT, code=2)[1]
        report, _ = run_bench_at(ports[0], tmp_path, "--mode", "direct", *HOT)
    assert {each["address"] for each in report["server_costs"]} == {f"127.0.0.1:{port}" for port in ports}


@pytest.mark.failover
@pytest.mark.parametrize("mode", ["any", "direct"])
@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_torc_loses_nothing_in_a_failover(new_cluster, mode, fault):
    cluster = new_cluster(3)
    victim = cluster.primary("key:00")
    other = cluster[(victim.index + 1) % 3]

    def wait_for_writes():
        def version():
            value = other.ask("GET", "key:00")
            return version_of(value) if isinstance(value, bytes) else 0

        wait_until(version, 30)
        before = version()
        wait_until(lambda: version() > before + 10, 30)

    with running_bench([victim.port, other.port], "--check", "--mode", mode, "--keys", 100, "--ratio", "1:1",
                       "--threads", 2, "--timeout", 300) as report:
        wait_for_writes()
        getattr(victim, fault)()
        wait_for_writes()
    if fault == "pause":
        victim.resume()
    assert counts(report).keys() <= {"failed", "unjudged_keys"} and "(wrong value)" not in report["errors"]
    assert "server_cpu_ns_per_operation" not in report


@contextlib.contextmanager
def memcached():
    port = free_port_base(1)
    with subprocess.Popen(["memcached", "-l", "127.0.0.1", "-p", str(port), "-u", "nobody"]) as process:
        try:
            wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None)
            yield port
        finally:
            process.kill()


def test_memcached_passes_but_separate_servers_are_refused(control_program, tmp_path):
    with memcached() as first, memcached() as second:
        report, _ = run_bench_at(first, tmp_path, "--memcached", *HOT)
        assert report["server_costs"][0]["software"] == "memcached"
        assert "server_cpu_ns_per_operation" in report
        both = ["-s", f"127.0.0.1:{first},127.0.0.1:{second}", "--memcached"]
        assert "their own keys" in run_bench_at(first, tmp_path, *both, *HOT, code=2)[1]
    with serving(control_program) as first, serving(control_program) as second:
        both = ["-s", f"127.0.0.1:{first.port},127.0.0.1:{second.port}"]
        assert "their own keys" in run_bench_at(first.port, tmp_path, *both, *HOT, code=2)[1]
        run_bench_at(first.port, tmp_path, "-s", f"127.0.0.1:{first.port},localhost:{first.port}", *HOT)


def test_separate_clusters_and_replicas_are_refused_and_not_accused(new_cluster, control_program, tmp_path):
    def refusal(ports, *words):
        servers = ",".join(f"127.0.0.1:{port}" for port in ports)
        return run_bench_at(ports[0], tmp_path, "-s", servers, *HOT, *words, code=2)[1]

    nodes = [new_cluster(1, ["--memcached-port", MEMCACHED_PORT])[0] for _ in range(2)]
    assert "their own keys" in refusal([node.port for node in nodes])
    assert "their own keys" in refusal([node.memcached_port for node in nodes], "--memcached")
    with MockCache() as first, MockCache() as second:  # they have no INFO
        assert "their own keys" in refusal([first.port, second.port])
    with serving(control_program) as primary, replica_of(control_program, primary) as replica:
        assert "their own keys" in refusal([primary.port, nodes[0].port])
        assert f":{replica.port} refuses a write: READONLY" in refusal([primary.port, replica.port])


def test_a_server_that_redirects_needs_direct_mode(tmp_path):
    class Redirecting(MockCache):
        def other(self, words):
            if words == [b"EXISTS", b"key:7"]:
                raise Refusal("MOVED 1 127.0.0.1:1")
            return super().other(words)

    with Redirecting() as cache:
        assert "add --mode direct" in run_bench_at(cache.port, tmp_path, "--check", "--keys", 8, code=2)[1]
    assert cache.values == {}


def test_what_cannot_be_checked_is_refused_with_the_reason(cluster, tmp_path, monkeypatch):
    # By default, ASan ends a program whose allocation fails.
    monkeypatch.setenv("ASAN_OPTIONS", "allocator_may_return_null=1", prepend=":")
    both = [commands("PING"), ["--trace", "file"], ["--fill-misses"]]
    for option, refused in (("--check", [*both, ["--ttl", 5], ["--no-load"], ["--size", 26]]),
                            ("--audit", [*both, ["--load"], ["--check"], ["--warmup", 5]])):
        for words in refused:
            text = run_bench(cluster, tmp_path, option, *words, code=2)[1]
            assert f"{option}: not with " in text and words[0] in text and "because" in text
    assert "for each of --keys" in run_bench(cluster, tmp_path, "--check", "--keys", 2**48, code=2)[1]
    assert cluster[0].ask("DBSIZE") == 0
    run_bench(cluster, tmp_path, *ONE_KEY, "--size", 27, "--requests", 1)
    assert cluster[0].ask("STRLEN", "key:0") == 27


@pytest.mark.parametrize("words", [[], ["--memcached", "--threads", 3, "--pipeline", 5],
                                   ["--rate", 5000, "--requests", 3, "--seconds", 0, "--ratio", "1:0"]])
def test_an_audit_reads_each_key_once_and_writes_nothing(tmp_path, words):
    with MockCache() as cache:
        audit = functools.partial(run_bench_at, cache.port, tmp_path, "--audit", "--verify", "--keys", 100,
                                  *words)
        assert "0 found, 100 missing" in audit(code=1)[1] and cache.values == {}
        run_bench_at(cache.port, tmp_path, "--verify", "--keys", 100, "--seconds", 0)
        read = []
        cache.get = lambda key: read.append(key) or cache.values.get(key)
        assert audit()[0]["verified"] == 100 and sorted(read) == sorted(cache.values)
        del cache.values[b"key:99"]
        cache.values[b"key:00"] += b"!"
        assert "98 found, 1 missing, 1 wrong or unread" in audit(code=1)[1]
