"""Redis's `save`, `appendonly` and `appendfsync` choose the mode, by CONFIG SET and in a config file."""

import itertools

import pytest

from persisted import arguments, kill_all, ok, persisting, setting, start, start_all, stop_all
from torc_cluster import NODE, run_node, wait_until

KEYS = {number: number for number in range(100)}
NAMES = ["save", "appendonly", "appendfsync"]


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


def words_at(node):
    return {name: setting(node, name) for name in NAMES}


@pytest.mark.parametrize("first, wanted, mode", [
    (["persist", "off"], ["60 1", "yes", "always"], "always"),
    (["persist", "off"], ["", "no", "always"], "off"),
    (["persist", "always", "save", "60 1"], ["", "no", "everysec"], "snapshot"),
    (["persist", "always", "save", ""], ["60 1", "no", "always"], "snapshot"),
    (["persist", "snapshot", "save", "60 1"], ["", "yes", "always"], "always")])
def test_each_name_leaves_the_others_alone_in_any_order(new_cluster, first, wanted, mode):
    node = new_cluster(1, ["--threads", 1])[0]
    for order in itertools.permutations(zip(NAMES, wanted)):
        ok(node, "CONFIG", "SET", "appendfsync", "everysec", "snapshot-every", 300)
        ok(node, "CONFIG", "SET", *first)
        expected = words_at(node)
        for name, value in order:
            ok(node, "CONFIG", "SET", name, value)
            expected[name] = value
            assert words_at(node) == expected, order
            assert first[1] == "off" or setting(node, "persist") != "off"
        assert setting(node, "persist") == mode


@pytest.mark.failover
@pytest.mark.parametrize("mode, commands", [
    ("always", ["appendonly no"]),
    (None, ["appendfsync always"]),
    (None, ["appendonly yes", "appendfsync always", "appendonly no"])])
def test_appendfsync_holds_at_every_node_and_through_a_restart(new_cluster, mode, commands):
    cluster = new_cluster(2, arguments(None))
    if mode:
        ok(cluster[0], "CONFIG", "SET", "persist", mode)
    for command in commands:
        ok(cluster[0], "CONFIG", "SET", *command.split())
    stop_all(cluster)
    start_all(cluster)
    ok(cluster[1], "CONFIG", "SET", "appendonly", "yes")
    wait_for_mode(cluster, "always")


@pytest.mark.failover
@pytest.mark.recovery
@pytest.mark.parametrize("mode, words", [("snapshot", ["save", ""]),
                                         ("everysec", ["save", "", "appendonly", "no"])])
def test_what_was_saved_stays_when_saving_is_switched_off(new_cluster, mode, words):
    cluster = persisting(new_cluster, 1, mode)
    cluster[0].client().mset(KEYS)
    ok(cluster[0], "SAVE")
    ok(cluster[0], "CONFIG", "SET", *words)
    kill_all(cluster)
    start_all(cluster)
    assert ok(cluster[0], "DBSIZE") == len(KEYS)
    assert words_at(cluster[0]) == {"save": "", "appendonly": "no", "appendfsync": "everysec"}


@pytest.mark.upgrade
def test_beside_the_last_release_appendfsync_is_not_forgotten_silently(new_cluster, old):
    cluster = new_cluster(1, program=old.node)
    cluster.program = NODE
    node = cluster.add()
    cluster.wait_formed()
    assert "once all nodes" in str(node.ask("CONFIG", "SET", "appendfsync", "always"))
    for name, value in ("appendfsync", "everysec"), ("appendonly", "yes"), ("appendfsync", "always"):
        ok(node, "CONFIG", "SET", name, value)
    assert "once all nodes" in str(node.ask("CONFIG", "SET", "appendonly", "no"))
    wait_for_mode(cluster, "always")
    for name, value in ("appendfsync", "everysec"), ("appendonly", "no"), ("save", ""):
        ok(node, "CONFIG", "SET", name, value)
    wait_for_mode(cluster, "snapshot")
    assert setting(cluster[0], "save") == ""
    assert b"appendfsync" not in (node.state_dir / "settings.state").read_bytes()


@pytest.mark.failover
@pytest.mark.recovery
@pytest.mark.parametrize("text, save", [("save 3600 1", "3600 1"), ("daemonize no", "300 1")])
def test_the_file_of_a_founder_gives_snapshots(new_cluster, tmp_path, text, save):
    (tmp_path / "redis.conf").write_text(text)
    cluster = new_cluster(1, arguments(None, "--config", tmp_path / "redis.conf"))
    cluster.arguments = arguments(None)
    cluster.add()
    cluster.wait_formed()
    cluster[0].client().mset(KEYS)
    assert keys_after_a_restart(cluster) == len(KEYS)
    assert [setting(node, "save") for node in cluster.nodes] == [save, save]


@pytest.mark.failover
def test_save_changes_nothing_at_a_node_that_joins_or_restarts(new_cluster, tmp_path):
    (tmp_path / "redis.conf").write_text("save 3600 1")
    cluster = new_cluster(1, arguments(None))
    cluster.add("--config", tmp_path / "redis.conf")
    cluster.wait_formed()
    cluster[0].arguments += ["--config", tmp_path / "redis.conf"]
    assert keys_after_a_restart(cluster) == 0
    for node in cluster.nodes:
        node.wait_for_log("nothing is saved: the cluster has persist off", start=node.log_start)
        assert (setting(node, "persist"), setting(node, "snapshot-every")) == ("off", "300")


def test_a_cluster_that_only_follows_its_file_counts_as_fresh(new_cluster, tmp_path):
    """Such a node may give its cluster up for that of another lone node."""
    (tmp_path / "redis.conf").write_text("save 3600 1")
    node = new_cluster(1, ["--config", tmp_path / "redis.conf"])[0]
    assert setting(node, "save") == "3600 1" and b"cluster_is_fresh:1" in ok(node, "INFO", "torc")
    ok(node, "CONFIG", "SET", "save", "60 1")
    assert b"cluster_is_fresh" not in ok(node, "INFO", "torc")


@pytest.mark.failover
def test_a_file_keeps_the_keys_until_config_set_chooses_another_mode(new_cluster, appends):
    cluster = new_cluster(1, arguments(None, *appends))
    cluster[0].client().mset(KEYS)
    assert keys_after_a_restart(cluster) == len(KEYS)
    assert (setting(cluster[0], "persist"), setting(cluster[0], "snapshot-every")) == ("everysec", "300")
    ok(cluster[0], "CONFIG", "SET", "persist", "off")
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
