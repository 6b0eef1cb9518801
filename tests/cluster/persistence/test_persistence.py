"""What each mode of --persist promises, with real nodes. test_persistence_files.py has damaged files and
full disks, test_persistence_commands.py the commands, and test_persistence_power.py power cuts."""

import pytest

from persisted import MODES, Bank, contents, fill, kill_all, ok, persisting, start, start_all, stop_all
from ring_tool import well
from torc_cluster import encode, wait_until


@pytest.mark.failover
@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.recovery(cases=["*-3"])
def test_all_kinds_of_data_survive_a_stop_and_a_crash(new_cluster, mode, count):
    cluster = persisting(new_cluster, count, mode)
    fill(cluster[0])
    written = contents(cluster[0])
    stop_all(cluster)
    start_all(cluster)
    assert contents(cluster[-1]) == written

    ok(cluster[0], "APPEND", "text", " three")
    ok(cluster[0], "DEL", "list")
    written = contents(cluster[0])
    if mode != "always":
        ok(cluster[-1], "SAVE")
    kill_all(cluster)
    start_all(cluster)
    assert contents(cluster[0]) == written
    if count > 1:
        well(cluster, "check")


@pytest.mark.failover
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.recovery(cases=["everysec"])
def test_transactions_are_whole_after_a_stop_and_a_crash_under_load(new_cluster, mode):
    cluster = persisting(new_cluster, 3, mode)
    bank = Bank(cluster)
    bank.open()
    bank.wait_transfers(50)
    stop_all(cluster)
    start_all(cluster)
    bank.check()

    bank.open()
    bank.wait_transfers(50)
    saved = bank.acknowledged()
    ok(cluster[1], "SAVE")
    bank.wait_transfers(50)
    kill_all(cluster)
    start_all(cluster)
    bank.check(None if mode == "always" else saved)


@pytest.mark.failover
def test_nodes_that_stop_one_after_the_other_lose_nothing(new_cluster):
    cluster = persisting(new_cluster, 3, "everysec")
    fill(cluster[0], large=False)
    assert cluster[2].terminate() == 0
    ok(cluster[0], "DEL", *(f"key:{number}" for number in range(50)))  # its files still have them
    written = contents(cluster[0])
    assert cluster[1].terminate(40) == 0 and cluster[0].terminate(40) == 0
    start_all(cluster)
    assert contents(cluster[2]) == written


@pytest.mark.parametrize("mode", ["everysec", "always"])
def test_a_value_that_is_larger_than_the_queue_is_no_failure_of_the_disk(new_cluster, mode):
    cluster = persisting(new_cluster, 1, mode)
    with cluster[0].raw(limit=60) as raw:
        raw.send(encode("SET", "{a}large", b"x" * (80 << 20)) + encode("INCR", "{a}count") * 200)
        assert [raw.reply() for _ in range(201)][1:] == list(range(1, 201))
    ok(cluster[0], "SAVE")
    assert "cannot write" not in cluster[0].log()


@pytest.mark.failover
def test_a_node_does_not_call_the_cluster_ok_by_the_view_that_it_remembers(new_cluster):
    cluster = persisting(new_cluster, 3, "everysec")
    kill_all(cluster)
    start(cluster.nodes[:1])
    wait_until(lambda: cluster.info(cluster[0])["cluster_known_nodes"] == "3")
    assert cluster.info(cluster[0])["cluster_state"] == "fail"


@pytest.mark.failover
def test_without_persistence_nothing_is_written(new_cluster):
    cluster = new_cluster(1)
    ok(cluster[0], "SET", "key", "value")
    stop_all(cluster)
    start_all(cluster)
    assert cluster[0].ask("GET", "key") is None and not (cluster[0].state_dir / "data").exists()


@pytest.mark.failover
def test_keys_expire_while_the_node_is_down_but_not_in_the_middle_of_its_log(new_cluster):
    cluster = persisting(new_cluster, 1, "always")
    with cluster[0].raw() as raw:
        for words in (["MULTI"], ["SET", "{a}gone", 1, "PX", 200], ["SET", "{a}kept", 1, "PX", 200], ["EXEC"],
                      ["MULTI"], ["INCR", "{a}kept"], ["PERSIST", "{a}kept"], ["EXEC"]):
            raw.command(*words)
    kept = cluster[0].ask("GET", "{a}kept")
    kill_all(cluster)
    start_all(cluster)
    wait_until(lambda: cluster[0].ask("GET", "{a}gone") is None)
    assert cluster[0].ask("GET", "{a}kept") == kept


@pytest.mark.failover
def test_flushed_and_swapped_databases_stay_so(new_cluster):
    cluster = persisting(new_cluster, 2, "always")
    node = cluster[0]
    node.client().mset({number: number for number in range(50)})
    ok(node, "FLUSHALL")
    node.client().mset({"moved": 1, "swapped": 2})
    ok(node, "MOVE", "moved", 5)
    ok(node, "SWAPDB", 0, 5)
    kill_all(cluster)
    start_all(cluster)
    assert contents(node) == {(0, b"moved"): (b"1", -1), (5, b"swapped"): (b"2", -1)}


@pytest.mark.failover
def test_a_key_group_comes_back_with_its_keys(new_cluster):
    cluster = persisting(new_cluster, 3, "everysec")
    fill(cluster[0], large=False)
    written = contents(cluster[0])
    assert ok(cluster[0], "TORC.GROUP", "ADD", "keys", "PREFIXES", "key:") == b"OK"
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "TORC.GROUP", "LIST") != []
    assert contents(cluster[1]) == written


@pytest.mark.failover
def test_slots_that_have_moved_come_back(new_cluster):
    cluster = persisting(new_cluster, 2, "everysec", room=3)
    fill(cluster[0], large=False)
    written = contents(cluster[0])
    ok(cluster[0], "SAVE")
    cluster.add()
    cluster.wait_formed()
    kill_all(cluster)
    start_all(cluster)
    assert contents(cluster[2]) == written


@pytest.mark.failover
def test_the_tokens_of_a_lock_never_go_back(new_cluster):
    cluster = persisting(new_cluster, 1, "snapshot")
    before = ok(cluster[0], "TORC.LOCK", "lock", "owner", 60000)
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "TORC.LOCK", "lock", "other", 60000) > before


@pytest.mark.failover
def test_a_smaller_memory_evicts_after_loading(new_cluster):
    cluster = persisting(new_cluster, 1, "everysec")
    node = cluster[0]
    value = b"v" * 100_000
    for number in range(800):
        node.client().set(number, value)
    stop_all(cluster)
    node.arguments += ["--memory", "64mb"]
    start_all(cluster)
    wait_until(lambda: node.client().info("memory")["used_memory"] < 64 * 2**20)
    keys = node.client().keys()
    assert 0 < len(keys) < 800 and node.client().get(keys[0]) in (value, None)
