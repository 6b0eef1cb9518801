"""Nodes with flash: their start and stop, their limits, and changes of their cluster."""

import concurrent.futures
import shutil
import stat
import time

import pytest

from copy_check import Checked
from filling import fill, numbered
from forced_flash import (fill_all, flash_dir, flash_metric, flash_options, force, wait_absent,
                          wait_nothing_left)
from input_tables import in_multi
from memory_peak import LIMIT, MIB, send, send_well
from node_figures import counter
from recovery import fast_arguments, wait_recovered
from seeds import generator, random_bytes
from torc_cluster import NODE, USUAL_OVERHEAD, free_port_base, run_node, wait_until
from upgrade_steps import upgrade


def values_of(count, size, prefix="key:"):
    return {f"{prefix}{number}": random_bytes(size, number) for number in range(count)}


def store(node, values):
    fill(node, values, values.get)


def wrong_keys(node, values):
    return [key for (key, value), got in zip(values.items(), send(node, (["GET", key] for key in values)))
            if got != value]


# ---- start and stop ----

def refusal(tmp_path, *options):
    code, output = run_node("--port", free_port_base(1), "--state-dir", tmp_path / "state", *options)
    assert code > 0, output
    return output


def test_bad_options_are_refused_with_the_reason(tmp_path):
    folder = ["--flash-dir", tmp_path / "flash"]
    too_much = min(2 * shutil.disk_usage(tmp_path).total, 1 << 44)
    assert "--persist" in refusal(tmp_path, *folder, "--flash-size", "8mb", "--persist", "everysec")
    assert "--flash-size" in refusal(tmp_path, *folder)
    assert "--flash-dir" in refusal(tmp_path, "--flash-size", "8mb")
    assert "MiB free" in refusal(tmp_path, *folder, "--flash-size", too_much)
    assert list((tmp_path / "flash").iterdir()) == []


def test_the_file_belongs_to_one_node_while_it_runs(new_cluster, tmp_path):
    cluster = new_cluster(1, flash_options())
    folder = flash_dir(cluster[0])
    values = values_of(100, 10_000)
    force(cluster)
    store(cluster[0], values)
    wait_until(lambda: flash_metric(cluster, "written_bytes") >= 100 * 10_000)
    assert [stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()] == [0o600]
    assert "another node uses" in refusal(tmp_path, "--flash-dir", folder, "--flash-size", "8mb")
    assert len(list(folder.iterdir())) == 1
    assert wrong_keys(cluster[0], values) == []
    assert cluster[0].terminate() == 0
    assert list(folder.iterdir()) == []


# ---- the file's limits ----

@pytest.mark.long
@pytest.mark.parametrize("threads", [1, 16])
def test_the_collector_keeps_every_value_right(new_cluster, threads):
    cluster = new_cluster(1, ["--threads", threads, "--memory", "256mb", *flash_options("8mb")])
    force(cluster)

    def overwrite(client):
        rng, values = generator("overwrite", client), values_of(200, 3000, f"{client}:")
        store(cluster[0], values)
        for _ in range(40):
            changed = {key: rng.randbytes(rng.randint(600, 6000)) for key in rng.sample(list(values), 60)}
            store(cluster[0], changed)
            values |= changed
            assert wrong_keys(cluster[0], dict(rng.sample(list(values.items()), 60))) == []
        return wrong_keys(cluster[0], values)

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert list(pool.map(overwrite, range(4))) == [[]] * 4
    assert flash_metric(cluster, "admitted_bytes") > 2 * flash_metric(cluster, "size")
    assert flash_metric(cluster, "rewritten_bytes") > 0 == flash_metric(cluster, "failed_reads")
    assert cluster[0].ask("FLUSHALL") == b"OK"
    wait_nothing_left(cluster)


@pytest.mark.long
def test_beyond_the_write_rate_keys_are_evicted(new_cluster):
    began = time.monotonic()
    cluster = new_cluster(1, ["--threads", 2, "--memory", LIMIT, "--flash-write-rate", MIB,
                              *flash_options("256mb")])
    store(cluster[0], values_of(2000, 50_000))
    assert 0 < flash_metric(cluster, "written_bytes") <= (time.monotonic() - began + 2) * MIB
    assert counter(cluster[0], "evicted_keys") > 0
    assert cluster[0].ask("CONFIG", "SET", "flash-write-rate", 0) == b"OK"
    written = flash_metric(cluster, "written_bytes")
    store(cluster[0], values_of(2000, 50_000, "later:"))
    assert flash_metric(cluster, "written_bytes") > written + LIMIT


@pytest.mark.long
def test_a_flood_does_not_empty_a_full_file(new_cluster):
    """The node surveys its file every 50 ms, and in that time a flood writes a large part of this one."""
    cluster = new_cluster(1, ["--threads", 1, "--memory", LIMIT, "--eviction", "lru", *flash_options("64mb")])
    cluster[0].pin_overhead(USUAL_OVERHEAD)
    value, used = random_bytes(100_000), []
    for batch in range(200):
        fill(cluster[0], numbered(f"{batch}:", 20), value)
        if used or flash_metric(cluster, "full"):
            used.append(flash_metric(cluster, "value_bytes") / flash_metric(cluster, "size"))
    assert flash_metric(cluster, "evicted_keys") > 0
    assert min(used) > 0.75  # the node evicts above 85 %


# ---- a full node ----

SUMS_SIZES = "local sum = 0 for _, key in ipairs(%s) do sum = sum + #redis.call('GET', key) end return sum"
LARGE = 500_000
FULL = [f"{{t}}{number}" for number in range(200)] + [f"key:{number}" for number in range(200)]
IN_ONE_SLOT, IN_MANY_SLOTS = FULL[:200], FULL[200:]
# The requests, and the last reply if they must be answered.
GREEDY = {
    "named_often": ([["MGET", *FULL[:1] * 2000]], None),
    "named_often_over_slots": ([["MGET", *IN_MANY_SLOTS[:2] * 1000]], None),
    "mget_in_one_slot": ([["MGET", *IN_ONE_SLOT]], None),
    "mget_over_slots": ([["MGET", *IN_MANY_SLOTS]], None),
    "multi": (in_multi([["GET", key] for key in IN_ONE_SLOT]), None),
    "multi_over_slots": (in_multi([["GET", key] for key in IN_MANY_SLOTS]), None),
    "pipeline": ([["GETRANGE", key, 0, 0] for key in FULL] + [["STRLEN", FULL[0]]], LARGE),
    "script": ([["EVAL", SUMS_SIZES % "ARGV", 1, "{t}", *IN_ONE_SLOT]], 200 * LARGE),
    "script_with_declared_keys": ([["EVAL", SUMS_SIZES % "KEYS", 200, *IN_ONE_SLOT]], 200 * LARGE),
    "script_over_slots": ([["EVAL", SUMS_SIZES % "KEYS", 200, *IN_MANY_SLOTS]], None),
    "bitop": ([["BITOP", "OR", "{t}result", *IN_ONE_SLOT]], None),
}


@pytest.mark.long
@pytest.mark.timing
@pytest.mark.parametrize("name", GREEDY)
def test_a_request_for_more_than_the_memory_costs_no_key(new_cluster, name):
    """It is answered or refused."""
    cluster = new_cluster(1, ["--threads", 2, "--memory", LIMIT, "--proxy-timeout-ms", 60_000,
                              *flash_options("512mb")])
    node, value = cluster[0], random_bytes(LARGE)
    node.pin_overhead(USUAL_OVERHEAD)
    fill_all(node, FULL, value)
    requests, expected = GREEDY[name]
    reply = send(node, requests)[-1]
    parts = reply if isinstance(reply, list) else [reply]
    assert [part for part in parts if isinstance(part, Exception) and "OOM" not in str(part)] == []
    assert expected is None or reply == expected
    assert node.ask("EXISTS", *FULL) == len(FULL)
    assert node.counted_bytes(peak=True) <= 1.1 * LIMIT


# ---- changes of the cluster ----

def append_to_all(node, values):
    send_well(node, (["APPEND", key, "+"] for key in values))
    return {key: value + b"+" for key, value in values.items()}


@pytest.mark.failover
def test_nodes_with_and_without_flash_take_over_from_each_other(new_cluster):
    """Large values are refilled in pieces, and move out between those."""
    cluster = new_cluster(1, fast_arguments(lease_ms=1500), room=4)
    cluster.start_next(*flash_options("256mb"))
    cluster.add(*flash_options("256mb"))
    cluster.wait_formed()
    force(cluster)
    values = values_of(300, 2000) | values_of(8, 900_000, "large:")
    store(cluster[0], values)
    wait_recovered(cluster, list(values))
    for victim, other in ((cluster[1], cluster[2]), (cluster[0], cluster[1])):
        wait_absent(cluster, 200 * 2000)
        victim.kill_process()
        assert wrong_keys(other, values) == []
        victim.start().wait_answers()
        force(cluster)
        values = append_to_all(other, values)
        wait_recovered(cluster, list(values))
    cluster.add(*flash_options("256mb"))
    force(cluster)
    values = append_to_all(cluster[1], values)
    cluster.wait_formed()
    wait_recovered(cluster, list(values))
    assert wrong_keys(cluster[3], values) == []
    assert Checked(cluster).differing == 0
    assert cluster[0].ask("FLUSHALL") == b"OK"
    wait_nothing_left(cluster)


@pytest.mark.long
@pytest.mark.failover
def test_a_rolling_upgrade_to_nodes_with_flash(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(lease_ms=3000), program=old.node)
    values = values_of(300, 2000)
    store(cluster[0], values)
    wait_recovered(cluster, list(values))
    for node in cluster.nodes:
        node.arguments += ["--flash-dir", cluster.folder / f"flash-{node.index}", "--flash-size", "32mb"]
        upgrade(cluster, node)
        force(cluster)
        wait_absent(cluster, 100 * 2000)
        values = append_to_all(cluster[2], values)
        assert wrong_keys(cluster[1], values) == []
    assert {node.program for node in cluster.nodes} == {NODE}
    assert Checked(cluster).differing == 0
