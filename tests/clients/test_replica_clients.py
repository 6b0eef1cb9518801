"""Libraries that are set up to read from replicas find the replica ports, by Sentinel and as a cluster.

rueidis_zones.go needs a library that Debian lacks. Build it, and name it:
TORC_ZONE_CLIENT=./rueidis_zones."""

import os
import pathlib
import subprocess

import pytest
import redis.sentinel

from node_figures import command_figures, reset
from replica_port import OPTIONS, wait_listed
from torc_cluster import PATIENCE, Cluster
from zones import in_zones, total

FOLDER = pathlib.Path(__file__).parent / "programs"
ZONE_CLIENT = os.environ.get("TORC_ZONE_CLIENT", "").split() or ["node", FOLDER / "glide_zones.mjs"]
KEYS = [f"key{number}" for number in range(30)]


@pytest.fixture(scope="module")
def nodes():
    with Cluster(3, OPTIONS) as cluster:
        wait_listed(cluster)
        cluster[0].client().mset({key: key for key in KEYS})
        yield cluster


def run(*words):
    return subprocess.run([*map(str, words), *KEYS], stdout=subprocess.PIPE, text=True, check=True,
                          timeout=60 * PATIENCE).stdout.splitlines()


def test_node_redis_and_ioredis(nodes):
    lines = run("node", FOLDER / "replica_node.mjs", nodes[0].sentinel_port, nodes[0].direct_port)
    assert lines == [" ".join(KEYS)] * 4


def test_redis_rb(nodes):
    assert run("ruby", FOLDER / "replica_redis.rb", nodes[0].sentinel_port) == ["slave", " ".join(KEYS)]


def test_redis_py_by_sentinel(nodes):
    replica = redis.sentinel.Sentinel([("127.0.0.1", nodes[0].sentinel_port)]).slave_for("mymaster")
    assert [replica.get(key).decode() for key in KEYS] == KEYS
    with pytest.raises(redis.ReadOnlyError):
        replica.set("key0", "other")


def test_redis_py_as_a_cluster(nodes):
    """It may learn the slots from any address that it knows, so it begins with a replica port here."""
    client = redis.RedisCluster("127.0.0.1", nodes[0].replica_port, read_from_replicas=True)
    assert sorted(node.port for node in client.get_replicas()) == [node.replica_port for node in nodes.nodes]
    for key in KEYS:
        assert client.set(key, key)
        assert client.get(key) == client.get(key) == key.encode()
    client.close()


def test_redis_cli_finds_the_cluster_in_order(nodes):
    done = subprocess.run(["redis-cli", "--cluster", "check", f"127.0.0.1:{nodes[0].direct_port}"],
                          stdout=subprocess.PIPE, text=True, check=True, timeout=60 * PATIENCE)
    assert done.stdout.count("1 additional replica") == 3 and "All nodes agree" in done.stdout


def test_a_cluster_client_reads_in_its_zone(new_cluster):
    cluster = in_zones(new_cluster, "abc", [*OPTIONS, "--copies", 3, "--replica-reads", "yes"])
    wait_listed(cluster)
    cluster[0].client().mset({key: key for key in KEYS})
    for node, zone in zip(cluster.nodes, "abc"):
        words = [*ZONE_CLIENT, cluster[0].direct_port, zone]
        assert run(*words) == KEYS  # a replica forwards its first read in a slot
        reset(cluster)
        before = total(cluster, "commands_to_other_zones")
        assert run(*words) == KEYS
        assert command_figures(node)["get"]["calls"] == len(KEYS)
        assert total(cluster, "commands_to_other_zones") == before
