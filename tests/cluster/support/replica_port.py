"""Nodes with a replica port, and which of those ports a sentinel lists."""

from sentinel_port import fields
from torc_cluster import REPLICA_PORT, SENTINEL_PORT, Raw, wait_until

OPTIONS = ["--sentinel-port", SENTINEL_PORT, "--replica-port", REPLICA_PORT]


def ask(port, *words):
    with Raw(port) as raw:
        return raw.attempt(*words)


def listed_ports(node):
    replicas = ask(node.sentinel_port, "SENTINEL", "REPLICAS", "any")
    return sorted(int(fields(replica)["port"]) for replica in replicas)


def wait_listed(cluster):
    ports = [node.replica_port for node in cluster.running()]
    wait_until(lambda: all(listed_ports(node) == ports for node in cluster.running()), 20)
