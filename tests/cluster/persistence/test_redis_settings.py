"""Redis's `appendonly` and `save` turn persistence on, by CONFIG SET and in a config file."""

import pytest

from persisted import arguments, ok, persisting, setting, start, start_all, stop_all
from torc_cluster import run_node, wait_until

KEYS = {number: number for number in range(100)}


@pytest.fixture(name="appends")
def appends_fixture(tmp_path):
    """The options of a node whose file has `appendonly yes`."""
    (tmp_path / "redis.conf").write_text("save 1 1\nappendonly yes\nappendfsync everysec\n")
    return ["--config", tmp_path / "redis.conf"]


def wait_for_mode(cluster, mode):
    wait_until(lambda: {setting(node, "persist") for node in cluster.running()} == {mode}, what=mode)


def keys_after_a_restart(cluster):
    stop_all(cluster)
    start_all(cluster)
    return ok(cluster[0], "DBSIZE")


@pytest.mark.failover
@pytest.mark.parametrize("name, value", [("appendonly", "yes"), ("save", "3600 1")])
def test_config_set_keeps_the_keys_through_a_restart_of_all(new_cluster, name, value):
    cluster = new_cluster(2, arguments(None))
    cluster[0].client().mset(KEYS)
    assert ok(cluster[1], "CONFIG", "SET", name, value) == b"OK"
    assert keys_after_a_restart(cluster) == len(KEYS)
    assert setting(cluster[0], name) == value


@pytest.mark.failover
def test_a_file_keeps_the_keys_until_config_set_chooses_another_mode(new_cluster, appends):
    cluster = new_cluster(1, arguments(None, *appends))
    cluster[0].client().mset(KEYS)
    assert keys_after_a_restart(cluster) == len(KEYS)
    assert (setting(cluster[0], "persist"), setting(cluster[0], "snapshot-every")) == ("everysec", "300")
    ok(cluster[0], "CONFIG", "SET", "appendonly", "no", "save", "")
    assert keys_after_a_restart(cluster) == 0
    cluster[0].wait_for_log("'appendonly yes' has no effect: the cluster has persist off")
    assert setting(cluster[0], "persist") == "off"


@pytest.mark.parametrize("before, after",
                         [("off", "everysec"), ("snapshot", "snapshot"), ("always", "always")])
def test_the_file_of_a_joining_node_changes_only_the_mode_off(new_cluster, appends, before, after):
    cluster = new_cluster(1, ["--persist", before] if before != "off" else [])
    cluster.arguments = []
    cluster.add(*appends)
    cluster.wait_formed()
    wait_for_mode(cluster, after)
    ok(cluster[1], "SAVE")
    cluster.settle()
    assert setting(cluster[0], "persist") == after


@pytest.mark.failover
def test_a_node_with_an_outdated_view_does_not_lower_the_mode(new_cluster):
    cluster = persisting(new_cluster, 3, "snapshot")
    late = cluster[2]
    with late.raw(limit=30) as raw:
        assert raw.command("PING") == b"PONG"
        late.pause()
        wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1")
        ok(cluster[0], "CONFIG", "SET", "persist", "always")
        raw.send(b"CONFIG SET appendonly yes\r\n")
        late.resume()
        raw.reply()
    wait_until(cluster.formed, 30)
    wait_for_mode(cluster, "always")


@pytest.mark.failover
def test_a_file_waits_for_a_node_that_is_down(new_cluster, appends):
    cluster = new_cluster(3, arguments(None))
    cluster[2].kill()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1")
    cluster.add(*appends).wait_for_log("nothing is saved yet")
    assert setting(cluster[3], "persist") == "off"
    start([cluster[2]])
    wait_for_mode(cluster, "everysec")


def test_beside_flash_the_command_is_refused_and_a_file_warns(new_cluster, appends, tmp_path):
    warning = "'appendonly yes' has no effect, and nothing is saved"
    cluster = new_cluster(1)
    cluster.add(*appends, "--flash-dir", tmp_path / "flash", "--flash-size", "16mb").wait_for_log(warning)
    cluster.wait_formed()
    for node in cluster.nodes:
        for pair in ("appendonly", "yes"), ("save", "7 1"):
            reply = node.ask("CONFIG", "SET", "tcp-keepalive", 7, "idle-timeout", 7, *pair)
            assert "cannot be used with flash" in str(reply)
        for name in "tcp-keepalive", "idle-timeout", "snapshot-every":
            assert setting(node, name) != "7"
    cluster.add(*appends).wait_for_log(warning)
    cluster.wait_formed()
    wait_for_mode(cluster, "off")


def test_check_config_says_what_a_file_asks_for(appends, tmp_path):
    status, text = run_node("--check-config", *appends, "--state-dir", tmp_path / "state")
    assert status == 0 and "'appendonly yes' asks for persist everysec" in text
    assert not (tmp_path / "state").exists()
