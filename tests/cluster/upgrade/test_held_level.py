"""--feature-level-max holds an upgrade, which can then be finished or taken back."""

import pytest

import everything
from persisted import kill_all, ok, persisting, setting, start, start_all, stop_all, wait_ready
from recovery import fast_arguments, status
from released import NEW
from released_settings import POLICIES, set_policies
from released_tenants import expect_tenants, set_tenants
from torc_cluster import FLASH_DIR, parse_info, wait_until
from upgrade_clients import EXIT_SECONDS
from upgrade_steps import level, transaction, wait_level
from users import LockedCluster

OPTION = "--feature-level-max"
LAST = NEW.level - 1


def install(node, programs, level_max=None):
    """For the node's next start."""
    node.program = programs.node
    if OPTION in node.arguments:
        at = node.arguments.index(OPTION)
        del node.arguments[at:at + 2]
    if level_max:
        node.arguments += [OPTION, level_max]


def restart(nodes, programs, level_max=None):
    """One node at a time."""
    for node in nodes:
        assert node.terminate(EXIT_SECONDS) == 0
        install(node, programs, level_max)
        start([node])
        node.wait_for_log("this node has all its copies", 30, start=node.log_start)
        node.cluster.wait_formed()


def findings(node):
    return {each["kind"]: each["text"] for each in status(node)["findings"]
            if each["kind"].startswith("level-")}


def use_everything(cluster):
    node = cluster[0]
    set_tenants(node)
    everything.fill(node)
    ok(node, "MSET", *(word for i in range(500) for word in (f"key:{i}", i)))
    ok(node, "SAVE")  # what follows is only in the log
    ok(node, "SET", "large", bytes(range(256)) * 12000)
    with node.raw() as raw:
        assert transaction(raw, *(("INCR", f"key:{i}") for i in range(8))) == list(range(1, 9))
    ok(node, "EVAL", "for i = 8, 15 do redis.call('INCR', 'key:' .. i) end", 0)
    ok(node, "CONFIG", "SET", "timeout", 777, "compress", "auto", "eviction", "lfu")
    set_policies(node)
    ok(node, "ACL", "SETUSER", "saved", "on", ">word", "~key:*", "+@read")
    ok(node, "ACL", "SETUSER", "settler", "on", ">word", "~*", "+get", "(+debug|settle)")
    ok(node, "ACL", "SAVE")


def state(node):
    expect_tenants(node)
    names = ["timeout", "compress", *POLICIES]
    options = [setting(node, name) for name in names]
    return ok(node, "DBSIZE"), everything.contents(node), ok(node, "ACL", "LIST"), options


@pytest.mark.failover
@pytest.mark.parametrize("end_all", [None, stop_all, kill_all], ids=["one_by_one", "stopped", "killed"])
def test_a_held_upgrade_is_taken_back(new_cluster, old, tmp_path, end_all):
    users = tmp_path / "users.acl"
    users.write_text("user first on >word\n")
    cluster = persisting(new_cluster, 3, "always", "--aclfile", users, program=old.node)
    ok(cluster[0], "MSET", *(word for i in range(500) for word in (f"old:{i}", i)))
    restart(cluster.nodes, NEW, old.level)
    use_everything(cluster)
    restart(cluster.nodes[1:2], NEW, old.level)
    assert f"held at {old.level}, by {OPTION} at 3 of 3 nodes" in findings(cluster[0])["level-held"]
    written = state(cluster[0])
    assert written[0] > 1000
    NEW.run_ring(cluster[0], "export", tmp_path / "backup.rdb")

    if end_all is None:
        restart(cluster.nodes, old)
    else:
        end_all(cluster)
        for node in cluster.nodes:
            install(node, old)
        start_all(cluster)
    assert state(cluster[1]) == written
    assert old.run_ring(cluster[0], "check").endswith("\nAll is well.\n")
    old.run_ring(cluster[0], "import", tmp_path / "backup.rdb", "--flush", "--yes")
    assert state(cluster[2]) == written


@pytest.mark.failover
def test_a_cluster_on_loopback_with_a_password_and_no_secret_is_upgraded_and_taken_back(old):
    keys = [f"key:{i}" for i in range(200)]
    with LockedCluster(3, ["--requirepass", "pw", *fast_arguments()], ["pw"], program=old.node) as cluster:
        ok(cluster[0], "MSET", *(word for key in keys for word in (key, key)))
        for programs in NEW, old:
            for node in cluster.nodes:
                restart([node], programs, old.level)
                assert node.ask("MGET", *keys) == [key.encode() for key in keys]
                ok(node, "SET", "written", node.index)
                if programs is NEW:
                    node.wait_for_log("passwords do not protect the bus port", start=node.log_start)


@pytest.mark.failover
def test_values_on_flash_survive_the_way_back(new_cluster, old):
    flash = ["--memory", "64mb", "--flash-dir", FLASH_DIR, "--flash-size", "256mb"]
    cluster = new_cluster(3, [*fast_arguments(lease_ms=2000), *flash, OPTION, old.level])
    values = {f"key:{i}": b"%8d" % i * 4000 for i in range(2000)}
    for key, value in values.items():
        cluster[0].client().set(key, value)
    for node in cluster.nodes:
        assert int(parse_info(node.ask("INFO", "flash"))["flash_values"]) > 0
    count = ok(cluster[0], "DBSIZE")
    restart(cluster.nodes, old)
    assert all("using the flash file" in node.log() for node in cluster.nodes)
    assert sum(cluster[0].client().get(key) == value for key, value in values.items()) == count


@pytest.mark.failover
def test_a_held_upgrade_is_finished(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(lease_ms=2000), program=old.node)
    ok(cluster[0], "MSET", *(word for i in range(500) for word in (f"old:{i}", i)))
    restart(cluster.nodes, NEW, old.level)
    restart(cluster.nodes[:2], NEW)
    assert f"held at {old.level}, by {OPTION} at 1 of 3 nodes" in findings(cluster[0])["level-held"]
    restart(cluster.nodes[2:], NEW)
    assert wait_level(cluster, above=LAST) == NEW.level
    assert findings(cluster[0]) == {} and ok(cluster[0], "DBSIZE") == 500
    set_policies(cluster[0])


def test_a_lone_node_goes_back_with_its_files(new_cluster, old):
    cluster = persisting(new_cluster, 1, "everysec", OPTION, old.level)
    everything.fill(cluster[0])
    written = everything.contents(cluster[0])
    restart(cluster.nodes, old)
    assert everything.contents(cluster[0]) == written


def test_a_new_cluster_is_held_until_config_set_and_never_falls(new_cluster):
    cluster = new_cluster(2, [OPTION, LAST, "--threads", 1])
    assert f"feature level is held at {LAST}" in " ".join(NEW.run_ring(cluster[0], "status").split())
    assert [row["feature_level_max"] for row in status(cluster[0])["nodes"]] == [LAST, LAST]
    assert "whole number" in str(cluster[0].ask("CONFIG", "SET", "feature-level-max", NEW.level + 1))
    set_policies(cluster[0])
    for node in cluster.nodes:
        assert level(node) == LAST
        ok(node, "CONFIG", "SET", "feature-level-max", NEW.level)
    wait_level(cluster, above=LAST)
    late = cluster.add()
    cluster.wait_formed()
    assert level(late) == NEW.level and "cannot lower it" in late.log()
    assert list(findings(late)) == ["level-above-max"]


@pytest.mark.failover
def test_a_node_that_has_missed_the_rise_returns(new_cluster):
    """It remembers the lower level, and offers only that one at first."""
    cluster = new_cluster(3, [*fast_arguments(lease_ms=2000), OPTION, LAST])
    for node in cluster.nodes:
        node.log_start = 0
    absent = cluster[2]
    ok(absent, "CONFIG", "SET", "feature-level-max", NEW.level)
    assert absent.terminate(EXIT_SECONDS) == 0
    for node in cluster.running():
        ok(node, "CONFIG", "SET", "feature-level-max", NEW.level)
    wait_until(lambda: level(cluster[0]) == NEW.level, 60)
    start([absent])
    wait_ready(cluster)
    assert level(absent) == NEW.level


@pytest.mark.failover
def test_a_released_node_gets_no_unit_that_it_cannot_read(new_cluster, old):
    cluster = new_cluster(1, program=old.node)
    cluster.program = NEW.node
    node = cluster.add()
    cluster.wait_formed()
    assert [each.program for each in cluster.nodes] == [old.node, NEW.node]
    ok(node, "TORC.TENANT", "SET", "by-command", "DB", 1, "EVICT", "never", "LIMIT", "1Mi")
    NEW.run_ring(node, "tenant", "set", "by-tool", "--db", "2", "--limit", "1MiB", "--yes")
