"""More seeds or addresses never make connecting harder, and a forked child is as good as a new handle."""

import contextlib
import socket
import subprocess

import pytest

from libtorc import LIBRARY, MADE_UP_NAMES, PROGRAMS, pause, seeds_of
from libtorc_driver import CALLED, EREPLY, Driver, code_of
from placement import led_by
from relay import Relay
from torc_cluster import BUILD, PATIENCE, Raw, free_port_base, listening_socket, running_server, wait_until

NEVER_MS = 3_600_000  # a call that waits for a share of this runs into the limit of the test


@contextlib.contextmanager
def silent_address(port, accepts):
    """127.0.0.2 at that port: a frozen server, which `accepts` connections, or a machine that is gone."""
    address = ("127.0.0.2", port)
    with socket.create_server(address, backlog=16 if accepts else 0):
        # The kernel drops connection requests while the backlog is full.
        with contextlib.nullcontext() if accepts else socket.create_connection(address):
            yield


@pytest.mark.parametrize("accepts", [False, True], ids=["gone", "frozen"])
@pytest.mark.parametrize("options", [(), ("seed_only",)], ids=["cluster", "seed_only"])
def test_the_next_address_is_tried_beside_a_silent_one(cluster, accepts, options):
    with Relay(cluster[0].port) as relay, silent_address(relay.port, accepts):
        seed = f"two.test:{relay.port}"
        with Driver(seed, *options, timeout_ms=NEVER_MS, environment=MADE_UP_NAMES) as driver:
            assert driver.command("SET", "k", "value") == b"OK"


@pytest.mark.parametrize("accepts", [False, True], ids=["gone", "frozen"])
def test_torc_ring_tries_the_next_address(cluster, accepts):
    with Relay(cluster[0].port) as relay, silent_address(relay.port, accepts):
        done = subprocess.run([BUILD / "client" / "torc-ring", "-s", f"two.test:{relay.port}", "status"],
                              env=MADE_UP_NAMES, capture_output=True, timeout=60 * PATIENCE, check=False)
    assert done.returncode == 0, done.stderr


def test_the_next_seed_is_asked_beside_silent_ones(cluster):
    with listening_socket() as first, listening_socket() as second:
        ports = [first.getsockname()[1], second.getsockname()[1], cluster[0].port]
        with Driver(",".join(f"127.0.0.1:{port}" for port in ports), timeout_ms=4000) as driver:
            assert driver.command("PING") == b"PONG"
            with first.accept()[0] as loser:
                loser.settimeout(60 * PATIENCE)
                while loser.recv(4096):  # until the handle has closed it
                    pass


def test_a_slow_seed_is_not_given_up_for_the_next(cluster):
    with contextlib.ExitStack() as stack:
        relays = [stack.enter_context(Relay(cluster[0].port)) for _ in range(6)]
        for relay in relays:
            relay.hold(b"")
        driver = stack.enter_context(Driver(",".join(f"127.0.0.1:{relay.port}" for relay in relays)))
        for relay in relays:
            relay.wait_for(b"TORC.VIEW")
        relays[0].release()
        assert driver.command("PING") == b"PONG"
        assert [len(relay.connections) for relay in relays] == [1] * 6


@pytest.mark.failover
def test_the_child_of_an_idle_parent_knows_of_a_failover(new_cluster):
    cluster = new_cluster(3, ["--lease-ms", int(1000 * PATIENCE)])
    frozen = cluster[2]
    key = led_by(cluster, frozen)
    with Driver(seeds_of(cluster), timeout_ms=400) as parent:
        wait_until(lambda: parent.attempt("SET", key, 0) == b"OK")
        pause(frozen)
        try:
            for node in cluster.nodes[:2]:
                wait_until(lambda node=node: frozen not in cluster.primaries(node).values(), 30)
            wait_until(lambda: cluster[0].ask("SET", key, 0) == b"OK", 30)
            for count in range(1, 11):  # each begins at a random node
                assert parent.command(".fork") == CALLED
                assert parent.command("INCR", key) == count
                assert parent.command(".return", 0) == 0
        finally:
            frozen.kill()


@pytest.mark.parametrize("name, action", [pytest.param("locking.test", "fork", marks=pytest.mark.timing),
                                          ("late.test", "fork"), ("late.test", "unload")])
def test_a_fork_or_dlclose_during_a_lookup(cluster, name, action):
    done = subprocess.run([PROGRAMS / "client-lookup", LIBRARY, f"{name}:{cluster[0].port}", action],
                          env=MADE_UP_NAMES, timeout=60 * PATIENCE, check=False)
    assert done.returncode == 0


@pytest.mark.parametrize("is_cluster", [False, True], ids=["standalone", "cluster"])
def test_only_a_cluster_needs_the_permission_for_cluster(is_cluster):
    options = ["--cluster-enabled", "yes", "--cluster-port", free_port_base(1)] if is_cluster else []
    with running_server("redis-server", *options) as port, Raw(port) as raw:
        raw.command("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-cluster")
        with Driver(f"redis://app:secret@127.0.0.1:{port}") as driver:
            reply = driver.attempt("DBSIZE")
    if is_cluster:
        assert code_of(reply) == EREPLY and "+cluster|slots" in str(reply)
    else:
        assert reply == 0


@pytest.mark.parametrize("tool", [("client/torc-ring", "status"), ("bench/torc-bench",)],
                         ids=["torc-ring", "torc-bench"])
def test_a_url_with_one_word_as_its_login_names_the_form_of_a_password(cluster, tool):
    done = subprocess.run([BUILD / tool[0], "-s", f"redis://hunter2@127.0.0.1:{cluster[0].port}", *tool[1:]],
                          capture_output=True, text=True, timeout=60 * PATIENCE, check=False)
    assert done.returncode != 0 and "redis://:PASSWORD@HOST" in done.stderr and "hunter2" not in done.stderr
