"""The cluster's feature level rises when the last node is upgraded, and keeps released nodes out."""

import pytest

from recovery import fast_arguments
from released import NEW
from torc_cluster import PATIENCE, Node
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


def test_the_cluster_has_the_new_level_once_the_last_node_is_upgraded(new_cluster, old):
    cluster = new_cluster(3, fast_arguments(), program=old.node)
    for node in cluster.nodes:
        assert {level(other) for other in cluster.nodes} == {old.level}
        restart(cluster, node, NEW)
    assert wait_level(cluster, above=NEW.level - 1) == NEW.level


def test_a_node_of_a_lower_level_says_why_it_cannot_join(new_cluster, old):
    cluster = new_cluster(1, fast_arguments(), room=2)
    late = Node(cluster, 1, cluster.base + 1, [*cluster.arguments, *cluster.join_words()])
    cluster.nodes.append(late)
    late.program = old.node
    expect_end(late.start(), "this release is too old for the cluster to join")
    late.program = NEW.node
    late.start().wait_answers()
    cluster.wait_formed()


def test_a_released_node_does_not_open_the_state_of_a_higher_level(new_cluster, old):
    cluster = new_cluster(3, fast_arguments())
    level_before = wait_level(cluster)
    node = cluster[2]
    assert node.terminate(EXIT_SECONDS) == 0
    node.program = old.node
    expect_end(node.start(), "node.state was written by another version")
    node.program = NEW.node
    node.start().wait_answers()
    cluster.wait_formed()
    assert wait_level(cluster) == level_before


def test_a_founder_has_at_least_the_level_of_the_last_release(new_cluster):
    cluster = new_cluster(2, [*fast_arguments(), "--feature-level-max", NEW.level - 2])
    assert wait_level(cluster) == NEW.level - 1
    assert cluster[1].ask("SET", "key", "value") == b"OK"
