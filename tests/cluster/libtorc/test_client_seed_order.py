"""The order of the seeds decides which server a handle uses. test_seed_choice.c checks the times."""

import contextlib
import os
import shutil
import signal
import time

import pytest

from libtorc import pause
from libtorc_driver import Driver
from other_servers import redis_cluster
from persisted import kill_all, start
from placement import led_by
from relay import Relay
from torc_cluster import SENTINEL_PORT, Raw, listening_socket, running_server, wait_until

NEVER_MS = 3_600_000  # a call that waits for a share of this runs into the limit of the test
CONNECT_TIMEOUT_S = 1  # the default, as in client/rules/limits.h


def seeds_at(*ports):
    return ",".join(f"127.0.0.1:{port}" for port in ports)


def patient_driver(seeds):
    return Driver(seeds, "long_connect_timeout", timeout_ms=NEVER_MS)


@contextlib.contextmanager
def first_seed_answers_last(first_port, second_port):
    """A handle whose first seed was held until the second one had answered."""
    with Relay(first_port) as first, Relay(second_port) as second:
        first.hold(b"")
        with patient_driver(seeds_at(first.port, second.port)) as driver:
            second.wait_for(b"COMMAND")
            wait_until(second.is_answered)
            first.release()
            yield driver


def test_a_primary_wins_against_its_quicker_replica():
    with running_server("redis-server") as primary:
        with running_server("redis-server", "--replicaof", "127.0.0.1", primary) as replica:
            with first_seed_answers_last(primary, replica) as driver:
                assert driver.attempt("SET", "k", "value") == b"OK"


def test_the_first_cluster_wins_against_a_quicker_one(cluster, new_cluster):
    other = new_cluster(1)
    with first_seed_answers_last(cluster[0].port, other[0].port) as driver:
        driver.command("SET", "k", "value")
    assert (cluster[0].ask("GET", "k"), other[0].ask("GET", "k")) == (b"value", None)


def test_the_table_of_commands_is_that_of_the_winner(cluster):
    """With Torc's table, the write would carry a request ID, which Redis refuses."""
    with running_server("redis-server") as port, Raw(port) as raw:
        with first_seed_answers_last(port, cluster[0].port) as driver:
            assert driver.attempt("INCR", "k") == 1
        assert raw.command("GET", "k") == b"1"


def test_a_waiting_answer_wins_when_the_earlier_seed_fails(cluster):
    with listening_socket() as first, Relay(cluster[0].port) as second:
        port = first.getsockname()[1]
        with patient_driver(seeds_at(port, port, second.port)) as driver:
            second.wait_for(b"COMMAND")
            wait_until(second.is_answered)
            first.close()
            assert driver.command("PING") == b"PONG"


@pytest.mark.parametrize("announced", ["127.0.0.1", "localhost"])
def test_an_answer_does_not_wait_for_a_frozen_node_of_its_own_cluster(new_cluster, announced):
    cluster = new_cluster(2, ["--announce", announced])
    healthy, frozen = cluster.nodes
    key = led_by(cluster, healthy)
    seeds = (f"127.0.0.1:{frozen.port}", f"localhost:{frozen.port}", f"127.0.0.1:{frozen.direct_port}")
    pause(frozen)
    try:
        for seed in seeds:
            with patient_driver(f"{seed},{seeds_at(healthy.port)}") as driver:
                assert driver.command("GET", key) is None
    finally:
        frozen.resume()


def test_an_answer_does_not_wait_for_a_frozen_node_of_its_redis_cluster(tmp_path):
    with redis_cluster(tmp_path) as (ports, clients):
        frozen = clients[2].info("server")["process_id"]
        os.kill(frozen, signal.SIGSTOP)
        for host in ("127.0.0.1", "localhost"):
            with patient_driver(f"{host}:{ports[2]},{seeds_at(ports[0])}") as driver:
                assert driver.command("GET", "b") is None  # its slot is in the first third


def test_an_answer_waits_for_an_unlisted_silent_seed_only_as_long_as_a_connection_may_take(cluster):
    """A frozen replica of Valkey Cluster is such a seed: CLUSTER SLOTS leaves it out."""
    with listening_socket() as silent:
        with Driver(seeds_at(silent.getsockname()[1], cluster[0].port), timeout_ms=NEVER_MS) as driver:
            assert driver.command("GET", "k") is None


def test_a_seed_at_a_listed_port_of_another_machine_is_awaited(cluster):
    with running_server("redis-server") as port, Raw(port) as raw:
        with Relay(port, "127.0.0.2", cluster[0].port) as first, Relay(cluster[0].port) as second:
            first.hold(b"")
            with patient_driver(f"127.0.0.2:{first.port},{seeds_at(second.port)}") as driver:
                second.wait_for(b"COMMAND")
                wait_until(second.is_answered)
                first.release()
                driver.command("SET", "k", "value")
        assert raw.command("GET", "k") == b"value"


def test_the_first_seed_also_wins_when_the_cluster_is_replaced(cluster, new_cluster):
    old, other = new_cluster(1), new_cluster(1)
    with Relay(old[0].port) as first, Relay(other[0].port) as second:
        with patient_driver(seeds_at(first.port, second.port)) as driver:
            driver.command("PING")
            first.target = cluster[0].port
            first.hold(b"")
            old[0].terminate()
            asked = second.count(b"TORC.VIEW")
            driver.send_batch("blocking", "GET k")
            second.wait_for(b"TORC.VIEW", asked + 1)
            wait_until(lambda: first.has_held and not second.connections[-1].awaits_reply)
            cluster[0].ask("SET", "k", "value")
            first.release()
            assert driver.reply() == b"value"


@pytest.mark.failover
def test_a_cluster_is_followed_after_its_epoch_has_fallen(new_cluster, tmp_path):
    """Its state directory is put back from a copy, which has one node less."""
    cluster = new_cluster(1)
    first = cluster[0]
    first.terminate()
    shutil.copytree(first.state_dir, tmp_path / "copy")
    start([first])
    cluster.add()
    cluster.wait_formed()
    keys = [f"key:{number}" for number in range(20)]
    with Driver(seeds_at(first.port), timeout_ms=1000) as driver:
        for key in keys:
            driver.command("SET", key, "before")
        kill_all(cluster)
        shutil.rmtree(first.state_dir)
        shutil.copytree(tmp_path / "copy", first.state_dir)
        start([first])
        wait_until(lambda: all(driver.attempt("SET", key, "after") == b"OK" for key in keys))


@pytest.mark.long
def test_a_paused_cluster_is_left_only_after_each_of_its_seeds_has_had_its_time(cluster, new_cluster):
    paused = new_cluster(1)[0]
    cluster[0].ask("SET", "k", "value")
    with contextlib.ExitStack() as stack:
        own_seeds = [stack.enter_context(Relay(paused.port)).port for _ in range(4)]
        driver = stack.enter_context(Driver(seeds_at(*own_seeds, cluster[0].port), timeout_ms=1000))
        wait_until(lambda: driver.attempt("GET", "k") is None)
        began = time.monotonic()
        pause(paused)
        try:
            wait_until(lambda: driver.attempt("GET", "k") == b"value", 30)
        finally:
            paused.resume()
        assert time.monotonic() - began >= len(own_seeds) * CONNECT_TIMEOUT_S


def test_a_sentinel_port_is_used_only_if_no_other_seed_answers(new_cluster):
    node = new_cluster(1, ["--sentinel-port", SENTINEL_PORT])[0]
    with patient_driver(seeds_at(node.sentinel_port, node.port)) as driver:
        assert driver.attempt("SET", "k", "value") == b"OK"
    with listening_socket() as closed:
        dead = closed.getsockname()[1]
    for ports in ([node.sentinel_port], [node.sentinel_port, dead], [dead, node.sentinel_port] * 2):
        with patient_driver(seeds_at(*ports)) as driver:
            assert len(driver.command("SENTINEL", "MASTERS")) == 1
