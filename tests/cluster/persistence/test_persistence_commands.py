"""The commands and figures of persistence, and changes of the mode while a cluster runs."""

import itertools
import json
import time

import pytest

from http_port import scrape
from persisted import (MODES, data_files, info, kill_all, ok, persisting, setting, start, start_all, stop_all)
from ring_tool import well
from torc_cluster import wait_until


@pytest.mark.failover
def test_config_set_goes_from_every_mode_to_every_other(new_cluster):
    cluster = new_cluster(2)
    modes = ["off", *MODES]
    walk = [modes[index] for index in (1, 0, 2, 0, 3, 1, 2, 1, 3, 2, 3, 0)]
    assert set(zip(["off", *walk], walk)) == set(itertools.permutations(modes, 2))
    for number, mode in enumerate(walk):
        ok(cluster[0], "SET", number, mode)
        assert ok(cluster[number % 2], "CONFIG", "SET", "persist", mode) == b"OK"
        assert setting(cluster[number % 2], "persist") == mode
        if mode == "off":
            wait_until(lambda: data_files(cluster[0]) + data_files(cluster[1]) == [])
    assert cluster[1].client().mget(range(len(walk))) == [mode.encode() for mode in walk]
    stop_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "DBSIZE") == 0


@pytest.mark.failover
def test_the_promise_holds_when_config_set_replies_and_outlasts_the_option(new_cluster):
    cluster = new_cluster(3, ["--persist", "off"])
    cluster[0].client().mset({number: number for number in range(100)})
    ok(cluster[1], "CONFIG", "SET", "persist", "always", "idle-timeout", 500, "tcp-keepalive", 7)
    assert (setting(cluster[2], "idle-timeout"), setting(cluster[1], "tcp-keepalive")) == ("500", "7")
    ok(cluster[2], "SET", "last", 1)
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "DBSIZE") == 101 and setting(cluster[0], "persist") == "always"
    cluster[0].wait_for_log("--persist off has no effect")


def test_the_names_of_redis_choose_the_mode(new_cluster):
    node = new_cluster(1)[0]

    def after(*words):
        ok(node, "CONFIG", "SET", *words)
        return [setting(node, name) for name in ("persist", "save", "appendonly", "appendfsync")]

    assert after("appendonly", "no", "save", "", "appendfsync", "no") == ["off", "", "no", "everysec"]
    assert data_files(node) == []
    assert after("save", "900 1 60 100") == ["snapshot", "60 1", "no", "everysec"]
    assert after("appendonly", "yes") == ["everysec", "60 1", "yes", "everysec"]
    assert after("appendfsync", "always") == ["always", "60 1", "yes", "always"]
    assert after("appendonly", "yes") == after("save", "60 1") == ["always", "60 1", "yes", "always"]
    assert after("appendonly", "no") == ["snapshot", "60 1", "no", "always"]
    assert after("snapshot-every", 0) == after("save", "") == ["snapshot", "", "no", "always"]
    assert after("appendfsync", "everysec", "appendonly", "yes") == ["everysec", "", "yes", "everysec"]
    assert after("appendonly", "no") == ["snapshot", "", "no", "everysec"]
    assert after("save", "5 1") == ["snapshot", "5 1", "no", "everysec"]
    assert after("persist", "always", "appendonly", "yes") == ["always", "5 1", "yes", "always"]
    assert after("appendonly", "no", "save", "") == ["snapshot", "", "no", "always"]
    assert after("persist", "off") == after("save", "") == ["off", "", "no", "always"]
    for words, said in [(("persist", "often"), "one of off, snapshot"), (("save", "60"), "Invalid save"),
                        (("appendonly", "1"), "one of yes, no"),
                        (("appendfsync", "often"), "one of always, everysec"),
                        (("persist", "always", "appendonly", "no"), "contradict"),
                        (("persist", "always", "memory", "much"), "much")]:
        assert said in str(node.ask("CONFIG", "SET", *words))
    assert setting(node, "persist") == "off"


@pytest.mark.failover
def test_a_save_at_one_node_is_the_clusters(new_cluster):
    cluster = persisting(new_cluster, 3, "snapshot", "--snapshot-every", 0)
    keys = {number: number for number in range(100)}
    for key in keys:
        ok(cluster[0], "SET", key, 1)

    def changes():
        return sum(int(info(node)["rdb_changes_since_last_save"]) for node in cluster.nodes)

    assert changes() == len(keys)
    before = ok(cluster[1], "LASTSAVE")
    wait_until(lambda: time.time() >= before + 1)
    assert ok(cluster[1], "BGSAVE") == b"Background saving started"
    wait_until(lambda: ok(cluster[2], "LASTSAVE") > before)
    wait_until(lambda: info(cluster[1])["rdb_bgsave_in_progress"] == "0")
    shown = info(cluster[1])
    assert int(shown["rdb_last_save_time"]) == ok(cluster[1], "LASTSAVE")
    assert int(shown["rdb_last_bgsave_time_sec"]) >= 0
    assert (shown["rdb_last_bgsave_status"], shown["aof_enabled"], shown["loading"]) == ("ok", "0", "0")
    assert changes() < len(keys)
    assert "appendonly is disabled" in str(cluster[0].ask("WAITAOF", 1, 0, 0))
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "EXISTS", *keys) == len(keys)


@pytest.mark.failover
def test_snapshots_come_by_themselves(new_cluster):
    cluster = persisting(new_cluster, 1, "snapshot", "--snapshot-every", 1)
    ok(cluster[0], "SET", "key", 1)
    wait_until(lambda: info(cluster[0])["rdb_changes_since_last_save"] == "0")
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "GET", "key") == b"1"


@pytest.mark.failover
@pytest.mark.recovery
def test_waitaof_and_what_the_tools_show(new_cluster):
    cluster = persisting(new_cluster, 3, "everysec")
    with cluster[0].raw() as raw:
        assert raw.command("SET", "key", 1) == b"OK"
        assert raw.command("WAITAOF", 1, 1, 0) == [1, 1]
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[1], "GET", "key") == b"1"
    ok(cluster[0], "SAVE")
    assert "persist everysec, " in well(cluster, "status") and " ago\n" in well(cluster, "status")
    status = json.loads(well(cluster, "status", "--json"))
    assert status["persist"] == "everysec" and status["persist_age_ms"] is not None
    metrics = scrape(cluster[0])
    assert metrics.value("torc_cluster_persist_age_seconds") >= 0
    assert metrics.value("redis_aof_enabled") == 1 and metrics.value("torc_disk_syncs_total") > 0
    wait_until(lambda: scrape(cluster[0]).value("torc_disk_used_bytes") ==
               sum(path.stat().st_size for path in data_files(cluster[0])))


def test_a_cluster_client_may_send_bgrewriteaof_to_every_node(new_cluster):
    cluster = persisting(new_cluster, 2, "everysec")
    for node in cluster.nodes * 2:
        assert node.ask("BGREWRITEAOF", direct=True) == b"Background append only file rewriting started"


def test_bgrewriteaof_ends_between_snapshots(new_cluster):
    cluster = persisting(new_cluster, 2, "snapshot")
    for rewrites in range(1, 4):
        assert ok(cluster[0], "BGREWRITEAOF") == b"Background append only file rewriting started"
        wait_until(lambda: [(each["aof_rewrites"], each["aof_rewrite_in_progress"])
                            for each in map(info, cluster.nodes)] == [(str(rewrites), "0")] * 2)


@pytest.mark.failover
@pytest.mark.parametrize("way", ["plain", "direct", "multi", "script"])
@pytest.mark.recovery(cases=["multi"])
def test_flushall_is_saved_before_its_reply(new_cluster, way):
    cluster = persisting(new_cluster, 3, "snapshot")
    ok(cluster[0], "MSET", *range(200))
    ok(cluster[0], "SAVE")
    commands = {"multi": [["MULTI"], ["FLUSHALL"], ["EXEC"]],
                "script": [["EVAL", "return redis.call('flushall')", 0]]}.get(way, [["FLUSHALL", "ASYNC"]])
    for node in cluster.nodes if way == "direct" else cluster.nodes[:1]:
        with node.raw(direct=way == "direct") as raw:
            assert [raw.command(*words) for words in commands][-1] in (b"OK", [b"OK"])
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "DBSIZE") == 0


@pytest.mark.failover
def test_bgrewriteaof_drops_the_old_log(new_cluster):
    cluster = persisting(new_cluster, 1, "always")
    node = cluster[0]
    for number in range(50):
        ok(node, "SET", "key", b"%d" % number * 100_000)
    old = data_files(node)
    assert ok(node, "BGREWRITEAOF") == b"Background append only file rewriting started"
    wait_until(lambda: not set(old) & set(data_files(node)))
    wait_until(lambda: info(node)["aof_rewrite_in_progress"] == "0")
    wait_until(lambda: int(info(node)["aof_current_size"]) < 2_000_000)
    assert info(node)["aof_rewrites"] == "1"
    kill_all(cluster)
    start_all(cluster)
    assert ok(node, "GET", "key") == b"49" * 100_000


@pytest.mark.failover
def test_nothing_is_called_saved_while_slots_have_no_node(new_cluster):
    cluster = persisting(new_cluster, 3, "everysec", "--copies", 1)
    cluster.wait_formed()
    node = cluster[0]
    cluster[2].kill()
    wait_until(lambda: "CLUSTERDOWN" in str(node.ask("BGSAVE")), 30)
    before = ok(node, "LASTSAVE")
    wait_until(lambda: time.time() >= before + 2)
    with node.raw(limit=30) as raw:
        assert "CLUSTERDOWN" in str(raw.attempt("SAVE"))
    assert ok(node, "LASTSAVE") == before == int(info(node)["rdb_last_save_time"])
    start([cluster[2]])
    wait_until(lambda: ok(node, "LASTSAVE") > before, 30)


@pytest.mark.failover
def test_shutdown_saves_unless_it_is_told_not_to(new_cluster):
    cluster = persisting(new_cluster, 1, "snapshot", "--snapshot-every", 0)
    node = cluster[0]
    values = (b"%d" % number for number in itertools.count())

    def keeps_a_write(*words):
        value = next(values)
        ok(node, "SAVE")
        wait_until(lambda: int(info(node)["persist_age_ms"]) > 700)  # the snapshot's log goes on for a round
        ok(node, "SET", "key", value)
        node.expected_to_end = True
        with node.raw() as raw:
            raw.send(" ".join(["SHUTDOWN", *words]).encode() + b"\r\n")
            assert raw.rest() == b""
        assert node.process.wait(20) == 0
        start_all(cluster)
        return ok(node, "GET", "key") == value

    assert keeps_a_write("SAVE")
    wait_until(lambda: not keeps_a_write("NOSAVE"))
