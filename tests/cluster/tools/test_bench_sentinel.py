"""torc-bench --sentinel follows the master."""

import subprocess

import pytest

from bench_tool import commands, run_bench_at, running_bench, version_of
from bench_tool import counts_of_check as counts
from mock_cache import HangUp, MockCache, bulk
from other_servers import ask, free_port, replica_of, sentinel_of, server_program, serving
from secure_cluster import Keys, TlsCluster
from sentinel_port import master_of
from torc_cluster import BENCH, PATIENCE, SENTINEL_PORT, Raw, wait_until

LOAD = ["--keys", 20, "--clients", 2, "--threads", 2, "--requests", 100]
WRITES = ["--sentinel", "main", "--check", "--keys", 5, "--ratio", "1:0", "--rate", 500, "--clients", 1]


def array(*words):
    return b"*%d\r\n" % len(words) + b"".join(bulk(str(word).encode()) for word in words)


def complaint(port, *words, code):
    done = subprocess.run([BENCH, "-s", f"127.0.0.1:{port}", *map(str, words)], capture_output=True,
                          text=True, timeout=60 * PATIENCE, check=False)
    assert (done.returncode, done.stdout) == (code, ""), done.stderr
    return done.stderr


class Server(MockCache):
    role = "master"

    def other(self, words):
        return array(self.role) if words == [b"ROLE"] else super().other(words)

    def writes(self):
        with self.lock:
            return sum(map(version_of, self.values.values()))


class Sentinel(MockCache):
    def __init__(self, master):
        super().__init__()
        self.master, self.epoch, self.questions = master, 0, 0

    def other(self, words):
        if words[0] != b"SENTINEL":
            return super().other(words)
        self.questions += 1
        if self.master is None:
            raise HangUp
        if words[1:] == [b"MASTER", b"main"]:
            return array("name", "main", "config-epoch", self.epoch)
        return array("127.0.0.1", self.master.port)


def test_a_deposed_master_is_left_although_it_answers_and_has_a_sentinel():
    with Server() as old, Server() as new, Sentinel(old) as outdated, Sentinel(old) as informed:
        with running_bench([outdated.port, informed.port], *WRITES) as report:
            wait_until(lambda: len(old.values) == 5)
            with old.lock:
                new.values = dict(old.values)
            copied = new.writes()
            wait_until(lambda: old.writes() > copied + 20)
            with informed.lock:
                informed.master, informed.epoch = new, 1
            wait_until(lambda: new.writes() > old.writes() + 20)
            taken, questions = old.writes(), outdated.questions
            informed.master = None
            wait_until(lambda: outdated.questions > questions + 4)
            informed.master = new
    assert counts(report) == {"lost_writes": taken - copied} and old.writes() == taken


def test_a_master_is_followed_after_the_epoch_has_fallen():
    """SENTINEL REMOVE and MONITOR set the epoch back to 0."""
    def move(master, epoch):
        with informed.lock:
            informed.master, informed.epoch = master, epoch
        wait_until(lambda: len(master.values) == 5)

    with Server() as first, Server() as second, Server() as third, Server() as fourth, \
            Sentinel(first) as informed, Sentinel(first) as outdated:
        with running_bench([outdated.port, informed.port], *WRITES):
            move(first, 0)
            move(second, 2)
            move(third, 0)
            move(fourth, 1)


def test_the_last_reads_go_to_the_master_of_that_time(tmp_path):
    class Deposed(Server):
        def set(self, key, value):
            new.values.setdefault(key, value)
            if version_of(value) == 6:
                sentinel.master, sentinel.epoch = new, 1
            return super().set(key, value)

    with Deposed() as old, Server() as new, Sentinel(old) as sentinel:
        report, _ = run_bench_at(sentinel.port, tmp_path, *WRITES, "--keys", 1, "--requests", 5, code=4)
    assert counts(report) == {"lost_writes": 5}


@pytest.mark.long
def test_no_key_is_read_at_a_master_that_has_become_a_replica(tmp_path):
    class Demoted(Server):
        def set(self, key, value):
            self.role = "slave"
            return super().set(key, value)

    with Demoted() as server, Sentinel(server) as sentinel:
        report, text = run_bench_at(sentinel.port, tmp_path, *WRITES, "--requests", 5, code=1)
        assert counts(report) == {"unread_keys": 5} and "no key was read at the end" in text
        assert "its role is 'slave'" in complaint(sentinel.port, *WRITES, code=3)


def test_a_sentinel_without_a_password_names_a_master_with_one(control_program, tmp_path):
    with serving(control_program) as master, replica_of(control_program, master) as replica, \
            sentinel_of(control_program, tmp_path, main=master) as sentinel:
        for server in master, replica:
            ask(server, "ACL SETUSER app on >secret ~* +@all")
        words = [*LOAD, "--sentinel", "main", "--user", "app"]
        report, _ = run_bench_at(sentinel.port, tmp_path, *words, "--password", "secret", "--check")
        assert [each["address"] for each in report["server_costs"]] == [
            f"127.0.0.1:{server.port}" for server in (master, replica)]
        assert report["options"]["sentinel"] == "main" and "server_cpu_ns_per_operation" in report
        assert "WRONGPASS" in complaint(sentinel.port, *words, "--password", "wrong", code=3)


def test_mistakes_are_named_at_once(control_program, tmp_path):
    with serving(control_program) as master, sentinel_of(control_program, tmp_path, main=master) as sentinel:
        for words, code in ([], 1), (["--check"], 1), (commands("GET __key__"), 1), (["--mode", "direct"], 3):
            assert "add --sentinel" in complaint(sentinel.port, *words, code=code)
        run_bench_at(sentinel.port, tmp_path, *LOAD, "--no-load", *commands("PING"))
        assert "knows no master 'other'" in complaint(sentinel.port, "--sentinel", "other", code=3)
        assert "must name sentinels" in complaint(master.port, "--sentinel", "main", code=3)
        for words in ["main", "--memcached"], ["main", "--mode", "direct"], ["--check"]:
            assert "--sentinel: " in complaint(sentinel.port, "--sentinel", *words, code=2)
        assert master.command("DBSIZE") == 0


@pytest.mark.failover
@pytest.mark.fetches
def test_the_losses_of_a_failover_of_valkey_are_counted(tmp_path):
    def writes(server):
        with Raw(server.port) as raw:  # a failover closes the connections of clients
            return sum(map(version_of, ask(raw, "MGET key:0 key:1 key:2 key:3 key:4")))

    program = server_program("valkey", "9.1")
    with serving(program) as master, replica_of(program, master) as replica, \
            sentinel_of(program, tmp_path, main=master) as sentinel:
        ask(sentinel, "SENTINEL SET main down-after-milliseconds 1000")
        wait_until(lambda: ask(sentinel, "SENTINEL REPLICAS main"), 30)
        with running_bench([sentinel.port], *WRITES, "--timeout", 2000) as report:
            wait_until(lambda: ask(replica, "DBSIZE") == 5)
            ask(replica, "CONFIG SET masteruser nobody masterauth wrong", "CLIENT KILL TYPE master")
            copied = writes(replica)
            wait_until(lambda: writes(master) > copied + 100)
            ask(master, "CLIENT PAUSE 60000 WRITE")
            taken = writes(master)
            master.send(b"SHUTDOWN NOSAVE NOW\r\n")
            wait_until(lambda: writes(replica) > taken + 100, 60)
    assert report["check"]["lost_writes"] == taken - copied
    assert counts(report).keys() <= {"lost_writes", "stale_reads", "failed"}


@pytest.mark.failover
@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_torc_loses_nothing_when_its_master_fails(new_cluster, fault):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    victim = master_of(cluster)
    other = cluster[(victim.index + 1) % 3]

    def wait_for_writes():
        def version():
            value = other.ask("GET", "key:0")
            return version_of(value) if isinstance(value, bytes) else 0

        before = wait_until(version, 30)
        wait_until(lambda: version() > before + 10, 30)

    with running_bench([node.sentinel_port for node in cluster.nodes], *WRITES, "--sentinel", "any",
                       "--timeout", 300) as report:
        wait_for_writes()
        getattr(victim, fault)()
        wait_for_writes()
    if fault == "pause":
        victim.resume()
    assert counts(report).keys() <= {"failed", "unjudged_keys"}


@pytest.mark.long
def test_torc_with_tls_and_a_user(tmp_path):
    keys = Keys(tmp_path / "keys")
    certificate, key = keys.pair("client")
    with TlsCluster(keys, 2, ["--sentinel-port", SENTINEL_PORT], password="other") as cluster:
        for node in cluster.nodes:
            assert node.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all") == b"OK"
        words = [*LOAD, "--sentinel", "main", "--check", "--user", "app", "--tls-ca", keys.ca,
                 "--tls-cert", certificate, "--tls-key", key]
        report, _ = run_bench_at(cluster[0].sentinel_port, tmp_path, *words, "--password", "secret")
        assert len(report["server_costs"]) == 2 and "server_cpu_ns_per_operation" in report
        assert "WRONGPASS" in complaint(cluster[0].sentinel_port, *words, "--password", "wrong", code=3)


@pytest.mark.fetches
def test_valkey_with_tls_and_users(tmp_path):
    def with_tls(port):
        return ["--tls-port", port, "--tls-replication", "yes", "--tls-ca-cert-file", keys.ca,
                "--tls-cert-file", keys.pair("node")[0], "--tls-key-file", keys.pair("node")[1]]

    program, keys = server_program("valkey", "9.1"), Keys(tmp_path / "keys")
    certificate, key = keys.pair("client")
    ports = master_port, replica_port, sentinel_port = [free_port() for _ in range(3)]
    words = [*LOAD, "--sentinel", "main", "--check", "--user", "app", "--tls-ca", keys.ca,
             "--tls-cert", certificate, "--tls-key", key]
    with serving(program, *with_tls(master_port)) as master, \
            serving(program, *with_tls(replica_port), "--replicaof", "127.0.0.1", master_port) as replica, \
            sentinel_of(program, tmp_path, *with_tls(sentinel_port)) as sentinel:
        wait_until(lambda: b"master_link_status:up" in ask(replica, "INFO replication"), 30)
        for server in master, replica:
            ask(server, "ACL SETUSER app on >secret ~* +@read +@write +ping +info +role")
        ask(sentinel, f"SENTINEL MONITOR main 127.0.0.1 {master_port} 1",
            "ACL SETUSER app on >secret +ping +sentinel|master +sentinel|get-master-addr-by-name",
            "ACL SETUSER default off")
        report, _ = run_bench_at(sentinel_port, tmp_path, *words, "--password", "secret")
        assert [each["address"] for each in report["server_costs"]] == [
            f"127.0.0.1:{port}" for port in ports[:2]]
        assert counts(report) == {} and "server_cpu_ns_per_operation" in report
        assert "WRONGPASS" in complaint(sentinel_port, *words, "--password", "wrong", code=3)
