"""A node whose flash file becomes full while it is refilled."""

import pytest

from filling import numbered
from forced_flash import fill_all, flash_options
from memory_peak import LIMIT, send
from recovery import wait_recovered
from seeds import random_bytes
from torc_cluster import USUAL_OVERHEAD

pytestmark = [pytest.mark.long, pytest.mark.failover]


def test_it_evicts_nothing_afterwards_if_the_other_values_fit_into_its_memory(new_cluster):
    keys = numbered("key:", 9200)
    options = ["--memory", LIMIT, "--threads", 2, "--copies", 2, "--lease-ms", 5000]
    cluster = new_cluster(2, [*options, *flash_options("256mb")])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    fill_all(cluster[0], keys, random_bytes(10_000))
    assert cluster[1].terminate(60) == 0
    cluster[1].arguments += ["--flash-size", "64mb"]
    cluster[1].start().wait_answers()
    cluster[1].pin_overhead(USUAL_OVERHEAD)
    wait_recovered(cluster, limit=90)
    assert sum(send(cluster[1], (["EXISTS", key] for key in keys))) == len(keys)
    assert cluster[0].ask("DBSIZE") == len(keys)
