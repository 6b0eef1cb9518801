"""torc-ring shows where a hot key is served, and says that weights cannot spread it."""

import json

import pytest

from memory_peak import send_well
from ring_tool import begin, end
from torc_cluster import slot_of, wait_until


def beside_writes(cluster, entry, key, *arguments):
    """Runs torc-ring while a plain client writes the key at the node `entry`."""
    process = begin(cluster, *arguments, "--json")

    def has_ended():
        send_well(entry, [("INCR", key)] * 200)
        return process.poll() is not None

    wait_until(has_ended, 60)
    return json.loads(end(process)[1])


@pytest.mark.slow
def test_status_counts_forwarded_commands_at_their_owner(cluster):
    owner = cluster.primary("hot")
    entry, third = (node for node in cluster.nodes if node is not owner)

    def owner_is_busy():
        status = beside_writes(cluster, entry, "hot", "status")
        ops = {node["port"]: node["ops_per_second"] or 0 for node in status["nodes"]}
        return ops[owner.port] > ops[entry.port] / 2 > ops[third.port] + 20

    wait_until(owner_is_busy, 30)


@pytest.mark.long
def test_a_rebalance_names_a_busy_group(new_cluster):
    cluster = new_cluster(3, ["--threads", 1])
    assert cluster[0].ask("TORC.GROUP", "ADD", "jobs", "PREFIXES", "q:") == b"OK"
    plan = beside_writes(cluster, cluster[0], "q:1", "plan", "rebalance", "--by", "ops")
    assert plan["nothing_to_do"]
    assert [(slot["slot"], slot["group"]) for slot in plan["heavy_slots"]] == [(slot_of("jobs"), "jobs")]
