"""torc_get_or_load does without a node only while that node is silent."""

import contextlib
import os
import time

import pytest

from libtorc import pause, seeds_of
from libtorc_driver import CALLED, Driver
from placement import keys_of
from relay import Relay
from secure_cluster import Keys, TlsCluster
from torc_cluster import encode, wait_until

NO_LEASE, LEASE = -1, 600_000
LOADED, CACHED = b"loaded", b"cached"


def get_or_load(process, key, lease_ms=LEASE):
    reply = process.command(".load", key, lease_ms, 0, 0)
    return process.command(".return", 0, LOADED) if reply == CALLED else reply


@contextlib.contextmanager
def frozen(node):
    pause(node)
    try:
        yield
    finally:
        node.resume()


@contextlib.contextmanager
def without_a_thread(process, how):
    """After torc_fd, the library starts no thread."""
    assert process.command(".fd") >= 0
    if how == "child":
        assert process.command(".fork") == CALLED
    yield
    if how == "child":
        assert process.command(".return", 0) == 0


@pytest.mark.parametrize("lease_ms, timeout_ms, count", [
    pytest.param(NO_LEASE, 2000, 1, id="plain"),
    pytest.param(LEASE, 2000, 1, id="leased"),
    # Later loads read the key that is being written. They are more than a circuit breaker allows.
    pytest.param(NO_LEASE, 500, 7, id="repeated", marks=pytest.mark.timing)])
def test_a_load_that_waits_for_a_frozen_replica_leaves_its_primary_in_use(
        new_cluster, lease_ms, timeout_ms, count):
    cluster = new_cluster(3, ["--copies", 3])
    cached, new = keys_of(cluster, cluster[0], cluster[0])
    assert cluster[0].ask("SET", cached, CACHED) == b"OK"
    with Driver(seeds_of(cluster), timeout_ms=timeout_ms) as process:
        wait_until(lambda: get_or_load(process, cached) == CACHED)
        with frozen(cluster[2]):
            for _ in range(count):
                assert get_or_load(process, new, lease_ms) == LOADED
            assert get_or_load(process, cached, lease_ms) == CACHED


def test_a_store_that_has_timed_out_holds_up_no_read_of_a_lone_thread(new_cluster):
    """The slow read leaves the store less than timeout_ms, so the store's connection stays open."""
    cluster = new_cluster(3, ["--copies", 3])
    cached, new = keys_of(cluster, cluster[0], cluster[0])
    assert cluster[0].ask("SET", cached, CACHED) == b"OK"
    with Driver(seeds_of(cluster), timeout_ms=2000) as process:
        wait_until(lambda: get_or_load(process, cached) == CACHED)
        with frozen(cluster[2]):
            with frozen(cluster[0]):
                process.send(encode(".load", new, NO_LEASE, 0, 0))
                time.sleep(0.3)
            assert process.reply() == CALLED
            assert process.command(".return", 0, LOADED) == LOADED
            assert get_or_load(process, cached, NO_LEASE) == CACHED


@pytest.mark.parametrize("how", ["child", "idle loop"])
def test_an_outage_ends_without_a_thread_of_the_library(cluster, how):
    assert cluster[0].ask("SET", "k", CACHED) == b"OK"
    with Relay(cluster[0].port) as relay, Driver(relay.port, "seed_only", timeout_ms=500) as process:
        with without_a_thread(process, how):
            wait_until(lambda: get_or_load(process, "k") == CACHED, 30)
            relay.hold(b"")
            for _ in range(1000):  # they would not end in time if each waited
                assert get_or_load(process, "k") == LOADED
            relay.release()
            wait_until(lambda: get_or_load(process, "k") == CACHED, 30)


@pytest.mark.long
@pytest.mark.timing
@pytest.mark.parametrize("idle_s, count", [(1.2, 6), (5.5, 1)])
def test_an_outage_ends_in_a_child_that_loads_rarely(tmp_path, idle_s, count):
    """A TLS handshake needs several turns of the engine, and connect_timeout_ms passes between them."""
    def load_after_idling():
        time.sleep(idle_s)
        return get_or_load(process, "k")

    keys = Keys(tmp_path / "keys")
    with TlsCluster(keys, 1) as cluster, Driver(
            f"rediss://127.0.0.1:{cluster[0].tls_port}", timeout_ms=500,
            environment=os.environ | {"SSL_CERT_FILE": str(keys.ca)}) as process:
        assert cluster[0].ask("SET", "k", CACHED) == b"OK"
        with without_a_thread(process, "child"):
            wait_until(lambda: get_or_load(process, "k") == CACHED, 30)
            with frozen(cluster[0]):
                assert get_or_load(process, "k") == LOADED
            assert get_or_load(process, "k") == LOADED
            assert any(load_after_idling() == CACHED for _ in range(count))
