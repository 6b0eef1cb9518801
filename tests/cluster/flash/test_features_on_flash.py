"""Values on flash beside TLS, rate limits and a rescue."""

import pytest

from filling import fill
from forced_flash import fill_all, flash_metric, flash_options, force, wait_absent
from memory_peak import LIMIT, send
from ring_tool import well
from secure_cluster import Keys, TlsCluster
from seeds import random_bytes
from torc_cluster import USUAL_OVERHEAD, wait_until

SIZE = 2000
VALUES = {f"key:{number}": random_bytes(SIZE, number) for number in range(100)}


def store_on_flash(cluster, copies):
    force(cluster)
    fill(cluster[0], VALUES, VALUES.get)
    wait_absent(cluster, copies * len(VALUES) * SIZE)


def test_cold_values_are_served_over_tls(tmp_path):
    keys = Keys(tmp_path)
    with TlsCluster(keys, 3, ["--secret-file", keys.secret, *flash_options()], password="word") as cluster:
        store_on_flash(cluster, 2)
        assert send(cluster[1], (["GET", key] for key in VALUES)) == list(VALUES.values())
        assert cluster[2].ask("MGET", *VALUES) == list(VALUES.values())


def test_a_cold_read_takes_one_token_and_a_limited_one_causes_no_read(new_cluster):
    cluster = new_cluster(1, flash_options())
    store_on_flash(cluster, 1)
    assert cluster[0].ask("TORC.LIMIT", "SET", "PREFIX", "key:", 1, "BURST", 20) == b"OK"
    replies = send(cluster[0], (["GET", key] for key in VALUES))
    assert replies[:20] == list(VALUES.values())[:20]
    errors = [str(reply).split()[0] for reply in replies if isinstance(reply, Exception)]
    assert set(errors) == {"LIMITED"}
    assert flash_metric(cluster, "reads") <= len(VALUES) - len(errors)


@pytest.mark.long
@pytest.mark.failover
@pytest.mark.resident
def test_a_rescue_has_several_times_the_memory(new_cluster):
    cluster = new_cluster(2, ["--threads", 2, "--memory", LIMIT, *flash_options("512mb")])
    survivor, value = cluster[1], random_bytes(50_000)
    keys = [f"key:{number}" for number in range(3 * LIMIT // len(value))]
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    fill_all(survivor, keys, value)
    cluster[0].kill()
    wait_until(lambda: not isinstance(survivor.ask("TORC.RESCUE"), Exception), 60)
    assert survivor.counted_bytes(peak=True) <= 1.1 * LIMIT
    new = new_cluster(1)
    well(new, "import", survivor.state_dir / "rescue.rdb", "--yes")
    assert send(new[0], (["GET", key] for key in keys)).count(value) == len(keys)
