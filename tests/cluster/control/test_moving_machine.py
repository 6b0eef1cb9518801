"""A machine gets another address while its node runs."""

import contextlib

import pytest

from lan import Lan, LanCluster
from torc_cluster import PATIENCE, encode, key_for

OLD, NEW = "10.77.0.3", "10.77.0.33"
NAMES = {f"cache-{index}.test": f"10.77.0.{index + 1}" for index in range(3)}


@contextlib.contextmanager
def named_cluster(*options):
    with Lan([[f"{host}/24"] for host in NAMES.values()]) as lan:
        lan.set_names(NAMES)
        with LanCluster(lan, ["--bind", "0.0.0.0", "--announce", "cache-{index}.test", *options]) as cluster:
            yield cluster


def move(cluster):
    cluster[2].machine.ip("address", "delete", f"{OLD}/24", "dev", "eth0")
    cluster[2].machine.add_address(f"{NEW}/24")


def let_the_name_follow(cluster):
    cluster.lan.set_names(NAMES | {"cache-2.test": NEW})


def key_of_each_node(cluster):
    primaries = cluster.primaries()
    return [key_for(lambda slot: primaries[slot] is node) for node in cluster.nodes]


def count_up(nodes, keys, meanwhile=lambda: None):
    """Sends an INCR of each key to each node, all at once. Returns the errors."""
    with contextlib.ExitStack() as stack:
        raws = []
        for node in nodes:
            for key in keys:
                raws.append(stack.enter_context(node.raw(limit=20)))
                raws[-1].send(encode("INCR", key))
        meanwhile()
        return [reply for reply in (raw.reply() for raw in raws) if isinstance(reply, Exception)]


def test_a_name_that_follows_within_the_lease_costs_no_write_and_no_failover():
    with named_cluster() as cluster:
        keys = key_of_each_node(cluster)
        assert count_up(cluster.nodes, keys) == []  # so all connections are open
        cluster.settle()
        epoch = cluster.info(cluster[0])["cluster_current_epoch"]
        move(cluster)
        assert count_up(cluster.nodes, keys, lambda: let_the_name_follow(cluster)) == []
        cluster.settle()
        assert [node.ask("MGET", *keys) for node in cluster.nodes] == [[b"6"] * 3] * 3
        assert cluster.info(cluster[0])["cluster_current_epoch"] == epoch
        assert f"this machine has lost the address {OLD}," in cluster[2].log()


def test_an_address_that_returns_is_used_again():
    with named_cluster() as cluster:
        keys = key_of_each_node(cluster)
        move(cluster)
        cluster[2].wait_for_log("has lost the address")
        assert count_up(cluster.nodes, keys, lambda: cluster[2].machine.add_address(f"{OLD}/24")) == []
        assert cluster[0].ask("MGET", *keys) == [b"3"] * 3


@pytest.mark.failover
@pytest.mark.timing
def test_a_node_whose_name_follows_late_is_replaced_as_soon_as_a_dead_one():
    """Writes wait for more than one lease, but not for two."""
    lease_ms = int(3000 * PATIENCE)
    with named_cluster("--lease-ms", lease_ms, "--proxy-timeout-ms", lease_ms * 8 // 5) as cluster:
        keys = key_of_each_node(cluster)
        assert count_up(cluster.nodes, keys) == []
        move(cluster)
        assert count_up(cluster.nodes[:2], keys) == []
        before = len(cluster[2].log())
        let_the_name_follow(cluster)
        cluster[2].wait_for_log("has all its copies", 20, start=before)
        cluster.wait_formed()
        assert cluster[2].ask("MGET", *keys) == [b"5"] * 3
        assert "look for this node at 10." not in cluster[2].log()
