"""One machine turns bad, but does not die: see bad_machines.py. The simulator checks the timing."""

import contextlib
import subprocess

import pytest

import bad_machines
from bad_machines import FAULTS, Load, Machine
from netns import NetCluster, Network
from node_figures import counter
from recovery import epoch, status, wait_recovered
from ring_tool import RING
from seeds import SEED
from starved import starved, wait_probed
from torc_cluster import PATIENCE, encode, key_for, wait_until
from zones import in_zones

pytestmark = pytest.mark.failover
LIMIT_SECONDS = 60
KEYS = [f"key:{number}" for number in range(300)]


@contextlib.contextmanager
def filled_cluster(count, *words):
    """Yields the cluster, and the machine of its last node."""
    words = ["--lease-ms", int(1000 * PATIENCE), "--threads", 1, "--copies", 2, *words]
    disks = bad_machines.disks_that_can_be_slow() if "always" in words else contextlib.nullcontext()
    with Network(count, SEED) as network, disks:
        with NetCluster(network, words) as cluster:
            assert cluster[0].ask("MSET", *(word for key in KEYS for word in (key, key))) == b"OK"
            yield cluster, Machine(network, count - 1, [cluster[-1].process.pid])


def down(cluster):
    """The nodes that are down, by the first node's view."""
    lines = [line.split() for line in cluster[0].ask("CLUSTER", "NODES").decode().splitlines()]
    by_direct_port = {str(node.direct_port): node for node in cluster.nodes}
    return [by_direct_port[words[1].split("@")[0].rpartition(":")[2]] for words in lines
            if "fail" in words[2].split(",")]


def assert_only_the_last_gives_way(cluster):
    assert wait_until(lambda: down(cluster), LIMIT_SECONDS, "a node is excluded") == [cluster[-1]]
    assert cluster[0].ask("MGET", *KEYS[:40]) == [key.encode() for key in KEYS[:40]]


def assert_all_keys(cluster, keys):
    assert cluster[0].ask("EXISTS", *keys) == len(keys)


def load_on(cluster, size=2000):
    return Load(cluster.network.namespaces[0], [(node.host, node.port) for node in cluster.nodes[:-1]], size)


@pytest.mark.promise(2, cases=["3"])
@pytest.mark.parametrize("count", [3, 5])
def test_a_node_with_a_wrong_mtu_gets_no_healthy_node_excluded(count):
    """Only the bad node has writes, so only it accuses."""
    with filled_cluster(count) as (cluster, machine):
        bad, primaries = cluster[-1], cluster.primaries()
        own = [key_for(lambda slot: primaries[slot] is bad, f"own:{number}:") for number in range(40)]
        with FAULTS[bad_machines.WRONG_MTU](machine), bad.raw() as writer:
            writer.send(b"".join(encode("SET", key, b"v" * 2000) for key in own))
            assert_only_the_last_gives_way(cluster)
            before = epoch(cluster, cluster[0])
            bad.kill_process()
            bad.start().wait_answers()
        wait_recovered(cluster, limit=LIMIT_SECONDS, after=before)
        assert_all_keys(cluster, KEYS)


@pytest.mark.parametrize("fault", [name for name in FAULTS if "frozen" not in name])
def test_a_bad_node_is_excluded_and_returns_when_it_is_well(fault):
    persist = "always" if fault == bad_machines.SLOW_DISK else "off"
    with filled_cluster(3, "--persist", persist) as (cluster, machine):
        with load_on(cluster, 10_000 if fault == bad_machines.NARROW else 2000) as load:
            wait_until(lambda: len(load.written) > 50, what="the nodes know their usual delays")
            with FAULTS[fault](machine):
                assert_only_the_last_gives_way(cluster)
            wait_recovered(cluster, limit=LIMIT_SECONDS)
        assert_all_keys(cluster, [*KEYS, *load.written])


@pytest.mark.parametrize("persist", ["off", "everysec"])
def test_a_node_that_stops_waits_for_the_slow_one(persist):
    with filled_cluster(3, "--persist", persist) as (cluster, machine), load_on(cluster) as load:
        wait_until(lambda: len(load.written) > 50, what="the nodes know their usual delays")
        with FAULTS[bad_machines.LATE](machine):
            assert_only_the_last_gives_way(cluster)
            assert cluster[1].terminate(LIMIT_SECONDS) == 0
            assert status(cluster[0])["slots_without_owner"] == 0
            assert "--leave-timeout" not in cluster[1].log()
            assert_all_keys(cluster, [*KEYS, *load.written.copy()])


def ring(node, *words):
    command = [*map(str, node.runner), RING, "-s", f"{node.host}:{node.port}", *words]
    return subprocess.run(command, check=False, capture_output=True, text=True,
                          timeout=LIMIT_SECONDS * PATIENCE).stdout


def write_megabytes(node, count):
    keys = [f"large:{number}" for number in range(20 * count)]
    with node.raw() as raw:
        for key in keys:
            assert raw.command("SET", key, b"v" * 50_000) == b"OK"
    return keys


@contextlib.contextmanager
def excluded_for(fault, cluster, machine):
    with contextlib.ExitStack() as stack:
        with load_on(cluster, 10_000) as load:
            wait_until(lambda: len(load.written) > 50, what="the nodes know their usual delays")
            stack.enter_context(FAULTS[fault](machine))
            assert_only_the_last_gives_way(cluster)
        yield


@pytest.mark.parametrize("fault", [bad_machines.LOSSY, bad_machines.NARROW])
def test_a_node_that_stops_gives_its_slots_to_a_healthy_node_if_the_refill_takes_too_long(fault):
    with filled_cluster(3, "--leave-timeout", int(4 * PATIENCE)) as (cluster, machine):
        with excluded_for(fault, cluster, machine):
            keys = write_megabytes(cluster[0], 30)
            assert cluster[1].terminate(LIMIT_SECONDS) == 0
            assert "--leave-timeout has passed" not in cluster[1].log()
        cluster[1].start().wait_answers()
        wait_recovered(cluster, limit=LIMIT_SECONDS)
        assert_all_keys(cluster, [*KEYS, *keys])


def test_a_node_that_stops_with_last_copies_says_so():
    with filled_cluster(3, "--copies", 1, "--leave-timeout", 1) as (cluster, _):
        write_megabytes(cluster[0], 10)
        assert cluster[1].ask("CONFIG", "SET", "migration-rate", 1) == b"OK"
        assert cluster[1].terminate(LIMIT_SECONDS) == 3
        assert "leaving with the last copies of" in cluster[1].log()
        assert "nothing depends on this node" not in cluster[1].log()
        wait_until(lambda: "is down with the last copies of" in " ".join(ring(cluster[0], "events").split()))


def test_where_keys_are_kept_a_slow_node_stays_a_replica_until_it_is_drained():
    with filled_cluster(3) as (cluster, machine), load_on(cluster) as load:
        assert cluster[0].ask("TORC.TENANT", "SET", "kept", "PREFIX", "key:", "EVICT", "never",
                              "LIMIT", "1mb") == b"OK"
        slow = f"{cluster[-1].host}:{cluster[-1].port}"
        wait_until(lambda: len(load.written) > 50, what="the nodes know their usual delays")
        with FAULTS[bad_machines.LATE](machine):
            cluster[0].wait_for_log("It is set aside", LIMIT_SECONDS)
            advice = " ".join(ring(cluster[0], "status").split())
            assert "because the cluster keeps keys" in advice and f"drain {slow}" in advice, advice
            ring(cluster[0], "drain", slow, "--yes", "--watch")
            assert "drain" not in ring(cluster[0], "status").replace("drained", "")
            assert "It is excluded" not in cluster[0].log()
            cluster[1].kill_process()
            cluster[1].start().wait_answers()
            wait_until(lambda: cluster[1].ask("EXISTS", *KEYS) == len(KEYS), LIMIT_SECONDS)


def test_reads_and_clients_leave_a_slow_node(new_cluster):
    cluster = in_zones(new_cluster, "aabc", ["--copies", 3, "--threads", 1, "--replica-reads", "yes",
                                             "--proxy-timeout-ms", 2000])
    healthy, slow = cluster[:2]
    assert healthy.ask("MSET", *(word for key in KEYS for word in (key, key))) == b"OK"
    wait_probed(cluster)

    def reads_at_slow_node():
        before = counter(slow, "replica_reads")
        assert healthy.ask("MGET", *KEYS) == [key.encode() for key in KEYS]
        return counter(slow, "replica_reads") - before

    wait_until(reads_at_slow_node)
    with slow.raw(limit=LIMIT_SECONDS) as client, starved(slow):
        healthy.wait_for_log("It is set aside", LIMIT_SECONDS)
        assert [reads_at_slow_node() for _ in range(6)] == [0] * 6

        def is_excluded():
            healthy.ask("MSET", *(word for key in KEYS[:20] for word in (key, key)))
            return "It is excluded" in slow.log()

        wait_until(is_excluded, LIMIT_SECONDS)
        client.send(encode("GET", KEYS[0]))
        assert client.rest().startswith(b"-CLUSTERDOWN")
