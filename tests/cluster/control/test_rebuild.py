"""The copies of a node that stays away are rebuilt after half a minute. The simulator checks the timing, and
each reason for which they wait."""

import contextlib

import pytest

import bad_machines
from bad_machines import FAULTS, Load, Machine
from filling import fill, fill_until_eviction, numbered
from findings import of_dashboard, of_status
from http_port import fetch
from mock_container import Container
from netns import NetCluster, Network
from node_figures import counter
from recovery import fast_arguments, status, wait_recovered
from ring_tool import address
from seeds import SEED, random_bytes
from torc_cluster import PATIENCE, wait_until

pytestmark = pytest.mark.failover
MEMORY_BYTES = 128 << 20
MEMORY = ["--memory", MEMORY_BYTES, "--threads", 1]
VALUE = random_bytes(4000)
LIMIT_SECONDS = 90


def weight(cluster, node):
    """None while the first node cannot say."""
    members = status(cluster[0]).get("nodes", [])
    return {(each["host"], each["port"]): each["weight"] for each in members}.get((node.host, node.port))


def fill_to(cluster, percent, tags=("",)):
    """Returns the keys, once a node has used so much of its memory for keys."""
    keys = []
    while all(100 * counter(node, "used_memory") < percent * MEMORY_BYTES for node in cluster.nodes):
        batch = [tags[number % len(tags)] + key for number, key in enumerate(numbered(f"{len(keys)}:", 200))]
        fill(cluster[0], batch, VALUE)
        keys += batch
    return keys


def outlook(cluster, kind):
    return wait_until(lambda: dict(of_status(address(cluster[0]))).get(kind), 30, f"status has {kind}")


@contextlib.contextmanager
def frozen(machine, node):
    node.pause()
    yield
    node.resume()


@contextlib.contextmanager
def cut_off(machine, node):
    machine.network.isolate(machine.place)
    yield
    machine.network.heal()


def slowed(name):
    return lambda machine, node: FAULTS[name](machine)


FAILURES = {"freeze": frozen, "cut": cut_off, "narrow": slowed(bad_machines.NARROW),
            "lossy": slowed(bad_machines.LOSSY), "starved": slowed(bad_machines.STARVED)}


@pytest.mark.long
@pytest.mark.parametrize("failure", FAILURES)
def test_a_second_failure_loses_nothing(failure):
    options = [*MEMORY, "--copies", 2, "--lease-ms", int(2000 * PATIENCE)]
    with Network(3, SEED) as network, NetCluster(network, options) as cluster:
        healthy, second, bad = cluster.nodes
        keys = fill_to(cluster, 33)
        logged = len(healthy.log())
        with FAILURES[failure](Machine(network, 2, [bad.process.pid]), bad):
            with Load(network.namespaces[0], [(node.host, node.port) for node in (healthy, second)], 10_000):
                wait_until(lambda: "all slots have moved" in healthy.log()[logged:], LIMIT_SECONDS)
            assert weight(cluster, bad) == 0
            second.kill_process()
            second.start().wait_answers()
        wait_until(lambda: weight(cluster, bad) == 1, LIMIT_SECONDS, "the share is back")
        wait_recovered(cluster, limit=LIMIT_SECONDS)
        assert healthy.ask("EXISTS", *keys) == len(keys)


def test_status_the_dashboard_and_the_log_say_when(new_cluster):
    cluster = new_cluster(3, MEMORY)
    cluster[2].kill()
    sentence = f"({address(cluster[2])}) will be rebuilt in "
    assert sentence in outlook(cluster, "rebuild-soon")
    wait_until(lambda: "rebuild-soon" in dict(of_dashboard(fetch(cluster[0], "/dashboard/figures").encode())))
    cluster[0].wait_for_log(sentence, 20)

    assert cluster[0].ask("CONFIG", "SET", "replace-after", 7200) == b"OK"
    assert "in 120 min; they wait because --replace-after is set so" in outlook(cluster, "rebuild-late")
    assert cluster[0].ask("CONFIG", "SET", "replace-after", 0) == b"OK"
    assert "will not be rebuilt, because --replace-after is 0" in outlook(cluster, "rebuild-blocked")


@pytest.mark.parametrize("copies, kind, text", [
    (1, "rebuild-late", "has the last copy of some slots, which will begin empty in 10 min"),
    (3, "rebuild-blocked", "will not be rebuilt, because too few nodes are left")])
def test_status_promises_no_copies_that_cannot_be_made(new_cluster, copies, kind, text):
    cluster = new_cluster(3, [*MEMORY, "--copies", copies])
    cluster[2].kill()
    assert text in outlook(cluster, kind)


def test_a_full_cache_waits(new_cluster):
    cluster = new_cluster(3, MEMORY)
    fill_until_eviction(cluster)
    cluster[2].kill()
    assert "MiB to hold them without evicting" in outlook(cluster, "rebuild-late")


@pytest.mark.long
@pytest.mark.parametrize("tags", [("",), ("", "", "", "{a}", "{b}")], ids=["even", "large slots"])
@pytest.mark.parametrize("percent", [50, 60, 70])
def test_an_early_move_evicts_nothing(new_cluster, percent, tags):
    cluster = new_cluster(3, MEMORY)
    keys = fill_to(cluster, percent, tags)
    cluster[2].kill()
    server = address(cluster[0])
    wait_until(lambda: weight(cluster, cluster[2]) == 0 or "rebuild-late" in dict(of_status(server)), 90)
    assert cluster[0].client().exists(*keys) == len(keys)
    assert [counter(node, "evicted_keys") for node in cluster.nodes[:2]] == [0, 0]


def test_nodes_without_a_limit_are_not_made_to_outgrow_their_machine(tmp_path):
    machine = Container(tmp_path / "cgroup")
    machine.set_available(4)
    options = ["--memory", 0, *fast_arguments(lease_ms=2000), "--replace-after", 1]
    with machine.cluster(*options, count=3) as cluster:
        keys = numbered("key:", 5000)
        fill(cluster[0], keys, VALUE)
        cluster[2].kill()
        assert "has no --memory, and its machine lacks" in outlook(cluster, "rebuild-blocked")
        seen_at = counter(cluster[0], "uptime_in_seconds")
        wait_until(lambda: counter(cluster[0], "uptime_in_seconds") >= seen_at + 3)  # the option says 1 s
        assert weight(cluster, cluster[2]) == 1 and not status(cluster[0])["changing"]

        machine.set_available(500)
        wait_until(lambda: weight(cluster, cluster[2]) == 0, 30)
        assert cluster[0].client().exists(*keys) == len(keys)
