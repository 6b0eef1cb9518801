"""A node serves in no cluster below the level of the last release.

That release stands in for older ones: --feature-level-max holds it one level lower."""

import json
import subprocess

import pytest

from persisted import contents, fill, kill_all, ok, persisting, start, start_all, stop_all, wait_ready
from released import NEW
from torc_cluster import PATIENCE, run_node, wait_until
from upgrade_steps import level, wait_level

pytestmark = pytest.mark.failover

OPTION = "--feature-level-max"
FLOOR = NEW.level - 1
HELD = [OPTION, str(FLOOR - 1)]
REFUSAL = f"the cluster runs at feature level {FLOOR - 1}, and this release needs level {FLOOR}"
CURE = "finish the upgrade to 0.9.0 first"
EXIT_SECONDS = 30


def held_cluster(new_cluster, old, count):
    cluster = persisting(new_cluster, count, "always", *HELD, program=old.node)
    fill(cluster[0], large=False)
    ok(cluster[0], "ACL", "SETUSER", "reader", "on", ">word", "~*", "+@read")
    return cluster


def stored(node):
    return contents(node), ok(node, "ACL", "LIST")


def install(node, programs, held=False):
    """For the node's next start."""
    node.program = programs.node
    if OPTION in node.arguments:
        at = node.arguments.index(OPTION)
        del node.arguments[at:at + 2]
    node.arguments += HELD if held else []


def files(node, but=None):
    paths = [path for path in node.state_dir.rglob("*") if path.is_file() and path.name != but]
    return {path: path.read_bytes() for path in paths}


def expect_refusal(node, complaint=REFUSAL, log_start=0):
    node.expected_to_end = True
    assert node.process.wait(timeout=EXIT_SECONDS * PATIENCE) == 2
    log = node.log()[log_start:]
    assert log.count(complaint) == 1 and CURE in log


def start_in_vain(node, complaint=REFUSAL):
    log_start = len(node.log())
    expect_refusal(node.start(), complaint, log_start)


@pytest.mark.upgrade
def test_a_node_beside_older_ones_exits_and_the_old_release_starts_again(new_cluster, old):
    cluster = held_cluster(new_cluster, old, 3)
    written = stored(cluster[0])
    node = cluster[0]
    assert node.terminate(EXIT_SECONDS) == 0
    before = files(node, but="node.state")

    install(node, NEW)
    start_in_vain(node)
    assert files(node, but="node.state") == before
    assert [level(other) for other in cluster.running()] == [FLOOR - 1] * 2

    install(node, old, held=True)
    start([node])
    wait_until(lambda: "this node has all its copies" in node.log()[node.log_start:], 30)
    cluster.wait_formed()
    assert stored(node) == written
    assert level(node) == FLOOR - 1
    assert old.run_ring(node, "check").endswith("\nAll is well.\n")


def test_a_node_with_the_only_files_leaves_them_to_the_old_release(new_cluster, old):
    cluster = held_cluster(new_cluster, old, 3)
    written = stored(cluster[0])
    kill_all(cluster)
    start(cluster.nodes[:1])
    for node in cluster.nodes[1:]:
        install(node, NEW)
        start_in_vain(node)
        install(node, old, held=True)
    start(cluster.nodes[1:])
    wait_ready(cluster)
    assert stored(cluster[1]) == written
    assert level(cluster[1]) == FLOOR - 1


def test_a_joining_node_and_the_tool_refuse_the_cluster(new_cluster, old):
    cluster = held_cluster(new_cluster, old, 1)
    cluster.program = NEW.node
    expect_refusal(cluster.start_next())
    assert cluster.info(cluster[0])["cluster_known_nodes"] == "1"

    done = subprocess.run([NEW.ring, "-s", f"127.0.0.1:{cluster[0].port}", "status"], capture_output=True,
                          text=True, timeout=60 * PATIENCE, check=False)
    assert (done.returncode, done.stdout) == (4, "")
    assert REFUSAL in done.stderr and CURE in done.stderr and done.stderr.count("\n") == 1


def test_a_lone_node_with_join_keeps_its_own_cluster(new_cluster, old):
    seed = held_cluster(new_cluster, old, 1)[0]
    node = new_cluster(1)[0]
    identity = ok(node, "CLUSTER", "MYID")
    assert node.terminate(EXIT_SECONDS) == 0
    node.arguments += ["--join", f"127.0.0.1:{seed.port}"]
    start_in_vain(node)

    del node.arguments[-2:]
    start([node])
    assert ok(node, "CLUSTER", "MYID") == identity


def test_a_member_that_is_down_holds_the_level(new_cluster, old):
    """All running members offer the floor, so the node learns of the level only when they admit it."""
    cluster = new_cluster(4, ["--lease-ms", int(1000 * PATIENCE), "--threads", 1, *HELD], program=old.node)
    rows = json.loads(old.run_ring(cluster[0], "status", "--json"))["nodes"]
    voters = {row["id"].encode() for row in rows if row["voter"]}
    # A voter could propose the rise before it is admitted.
    [node] = [each for each in cluster.nodes if ok(each, "CLUSTER", "MYID") not in voters]
    assert node.terminate(EXIT_SECONDS) == 0
    cluster.running()[0].kill()
    for other in cluster.running():
        other.wait_for_log("is dead", 60)
        ok(other, "CONFIG", "SET", "feature-level-max", FLOOR)

    install(node, NEW)
    start_in_vain(node)
    assert {level(other) for other in cluster.running()} == {FLOOR - 1}


@pytest.mark.parametrize("end_all", [stop_all, kill_all], ids=["stopped", "killed"])
def test_a_cluster_that_starts_from_older_files_rises_before_it_serves(new_cluster, old, end_all):
    cluster = held_cluster(new_cluster, old, 3)
    written = stored(cluster[0])
    end_all(cluster)
    for node in cluster.nodes:
        install(node, NEW)

    # One voter of three can decide nothing. A node that joins meanwhile waits for the rise.
    first = cluster[0]
    start([first])
    wait_until(lambda: level(first) == FLOOR - 1)
    assert not first.has_lease()
    cluster.program = NEW.node
    late = cluster.add()
    late.log_start = 0
    late.wait_for_log("it has not joined a cluster itself yet")

    start(cluster.nodes[1:3])
    wait_ready(cluster)
    assert stored(late) == written
    for node in cluster.nodes[:3]:
        log = node.log()[node.log_start:]
        assert log.index(f"the feature level has risen from {FLOOR - 1}") < log.index("has all its copies")


def test_the_option_for_a_way_back_is_refused_before_anything_is_written(new_cluster, old):
    cluster = held_cluster(new_cluster, old, 1)
    node = cluster[0]
    written = stored(node)
    stop_all(cluster)
    before = files(node)
    check = ["--check-config", "--port", node.port, "--state-dir", node.state_dir]

    install(node, NEW, held=True)
    start_in_vain(node, "Remove the option")
    code, output = run_node(*check, *HELD)
    assert code == 2 and "Remove the option" in output
    code, output = run_node(*check)
    assert code == 0 and f"have feature level {FLOOR - 1}" in output and CURE in output
    assert files(node) == before

    install(node, NEW)
    start_all(cluster)
    assert wait_level(cluster, above=FLOOR) == NEW.level
    assert stored(node) == written

    # Many config files still have the option. It is harmless once the level has risen.
    stop_all(cluster)
    install(node, NEW, held=True)
    start_all(cluster)
    assert stored(node) == written
    assert CURE not in run_node(*check, *HELD)[1]
