"""The cluster's feature level: it rises when the last node is upgraded, and keeps released nodes out."""

import pytest

from recovery import fast_arguments
from released import COMMITS, FIRST, NEW, each_of, of_levels
from torc_cluster import PATIENCE, Node, encode, key_for, wait_until
from upgrade_steps import level, wait_level

pytestmark = pytest.mark.failover

EXIT_SECONDS = 30


def restart(cluster, node, programs):
    assert node.terminate(EXIT_SECONDS) == 0
    node.program = programs.node
    node.start().wait_answers()
    cluster.wait_formed()


def expect_end(node, complaint):
    node.expected_to_end = True
    assert node.process.wait(timeout=EXIT_SECONDS * PATIENCE) == 1
    assert complaint in node.log()


@each_of(COMMITS)
def test_the_cluster_has_the_new_level_once_the_last_node_is_upgraded(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(), program=old.node)
    for node in cluster.nodes:
        assert {level(other) for other in cluster.nodes} == {old.level}
        restart(cluster, node, NEW)
    assert wait_level(cluster, above=NEW.level - 1) == NEW.level


@each_of(FIRST)
def test_a_node_that_knows_no_levels_is_not_admitted(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(), room=4)
    risen = wait_level(cluster)

    # Its operator is told why, and everything goes on.
    cluster.program = old.node
    late = cluster.add()
    wait_until(lambda: any(f"127.0.0.1:{late.port} runs a release that is too old" in node.log()
                           for node in cluster.nodes[:3]), what="a voter says so")
    assert cluster.formed(cluster.nodes[:3])
    assert old.run_ring(cluster[0], "check").endswith("\nAll is well.\n")

    # With the new release it joins, with the identity that it has.
    restart(cluster, late, NEW)
    assert wait_level(cluster) == risen


@each_of(of_levels(*range(1, NEW.level)))
def test_a_node_of_a_lower_level_says_why_it_cannot_join(new_cluster, old):
    cluster = new_cluster(1, fast_arguments(), room=2)
    late = Node(cluster, 1, cluster.base + 1, [*cluster.arguments, *cluster.join_words()])
    cluster.nodes.append(late)
    late.program = old.node
    expect_end(late.start(), "this release is too old for the cluster to join")
    late.program = NEW.node
    late.start().wait_answers()
    cluster.wait_formed()


@each_of(of_levels(1))
def test_a_file_that_limits_databases_waits_for_the_last_node(new_cluster, old, tmp_path):
    (tmp_path / "users").write_text("user tenant on nopass db=1\n")
    cluster = new_cluster(2, fast_arguments(), program=old.node)
    cluster[0].arguments += ["--aclfile", str(tmp_path / "users")]
    restart(cluster, cluster[0], NEW)
    cluster[0].wait_for_log("gets its users once all nodes run this release")
    assert cluster[1].ask("ACL", "USERS") == [b"default"]
    assert cluster[0].ask("SET", "key", "value") == b"OK"
    restart(cluster, cluster[1], NEW)
    wait_until(lambda: "db=1" in str(cluster[1].ask("ACL", "LIST")))


@each_of(FIRST)
def test_what_released_nodes_cannot_do_waits_for_the_last_one(new_cluster, old):
    cluster = new_cluster(2, fast_arguments(), program=old.node)
    restart(cluster, cluster[0], NEW)
    assert "works on the client port once every node" in str(
        cluster[0].ask("CLIENT", "TRACKING", "ON", "BCAST"))
    for request in (("EVAL", "return 1", 0), ("EVALSHA", "0" * 40, 0), ("SCRIPT", "LOAD", "return 1"),
                    ("FCALL", "f", 0), ("FUNCTION", "LOAD", "x"), ("FUNCTION", "LIST")):
        assert "scripts wait until all nodes" in str(cluster[0].ask(*request))
    for request in (("SELECT", 1), ("MOVE", "key", 1), ("SWAPDB", 0, 1), ("CLIENT", "KILL", "NAME", "a")):
        assert "once all nodes of the cluster run this release" in str(cluster[0].ask(*request))
    for key in "abcdefgh":  # of both nodes
        assert "once all nodes" in str(cluster[0].ask("HSETEX", key, "EX", 9, "FIELDS", 1, "f", "v"))
        for request in (("SETBIT", key, 1, 1), ("BITOP", "NOT", key, key), ("PFADD", key), ("PFMERGE", key)):
            assert "once all nodes of the cluster run this release" in str(cluster[0].ask(*request))
    with cluster[0].raw(limit=60) as raw:
        raw.send(b"*1048578\r\n$3\r\nDEL\r\n" + b"$1\r\n1\r\n" * 1_048_577 + encode("PING"))
        assert "more than 1048576 arguments" in raw.reply().args[0]
        assert raw.reply() == b"PONG"
        raw.send(b"*1048576\r\n$3\r\nDEL\r\n" + b"$1\r\n1\r\n" * 1_048_575)
        assert raw.reply() == 0


@each_of(of_levels(1))
def test_effects_of_level_2_wait_for_the_last_node(new_cluster, old):
    cluster = new_cluster(2, fast_arguments(), program=old.node)
    restart(cluster, cluster[0], NEW)
    primaries = cluster.primaries()
    own, other = (key_for(lambda slot: primaries[slot] is node) for node in cluster.nodes)
    for request in (("BITOP", "ONE", own, own), ("XADD", own, "DELREF", "*", "f", "v"),
                    ("XTRIM", own, "MAXLEN", 0, "ACKED"), ("XDELEX", own, "IDS", 1, 1),
                    ("XDELEX", other, "IDS", 1, 1), ("XACKDEL", own, "g", "IDS", 1, 1)):
        assert "once all nodes of the cluster run this release" in str(cluster[0].ask(*request))
    assert cluster[0].ask("XADD", own, "KEEPREF", "MAXLEN", 0, 1, "f", "v") == b"1-0"
    assert NEW.run_ring(cluster[0], "check").endswith("\nAll is well.\n")


@each_of(of_levels(*range(NEW.level)))
def test_a_released_node_does_not_open_the_state_of_a_higher_level(new_cluster, old):
    cluster = new_cluster(3, fast_arguments())
    level_before = wait_level(cluster)
    node = cluster[2]
    assert node.terminate(EXIT_SECONDS) == 0
    node.program = old.node
    expect_end(node.start(), "node.state was written by another version" if old.level >= 3 else
               "node.state is damaged or of another version")
    node.program = NEW.node
    node.start().wait_answers()
    cluster.wait_formed()
    assert wait_level(cluster) == level_before
