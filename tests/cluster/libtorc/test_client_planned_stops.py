"""A planned stop or removal of a node fails no call of libtorc, and no write counts twice."""

import re

import pytest

from libtorc import ECLOSED, Load, check_counters, seeds_of
from libtorc_driver import Driver, code_of
from placement import led_by
from ring_tool import address, well
from secure_cluster import Keys, TlsCluster
from torc_cluster import PATIENCE, encode, parse_info, wait_until

pytestmark = pytest.mark.failover


def finish_exactly(load, node):
    """Load.finish fails if the program has reported a failed call."""
    counters = load.finish()
    assert all(unknown == refused == 0 for _, _, unknown, refused in counters)
    with node.raw() as raw:
        check_counters(counters, lambda key: raw.command("GET", key))


def restart_each_under_load(cluster, load):
    for node in cluster.nodes:
        other = cluster[1 if node is cluster[0] else 0]
        load.wait_progress(lambda key, other=other: other.ask("GET", key))
        assert node.terminate(60) == 0
        node.start().wait_answers()
        cluster.wait_formed(60)
    finish_exactly(load, cluster[0])


@pytest.mark.recovery
def test_a_rolling_restart_fails_no_transaction_and_doubles_no_write(new_cluster):
    cluster = new_cluster(3)
    restart_each_under_load(cluster, Load(seeds_of(cluster), 16, kind=["unnamed"]))


def test_a_rolling_restart_with_tls_fails_no_transaction(tmp_path):
    keys = Keys(tmp_path)
    with TlsCluster(keys, 3, ["--tls-clients", "optional"]) as cluster:
        seeds = ",".join(f"rediss://127.0.0.1:{node.tls_port}" for node in cluster.nodes)
        load = Load(seeds, 16, kind=["unnamed"], environment={"SSL_CERT_FILE": str(keys.ca)})
        restart_each_under_load(cluster, load)


@pytest.mark.parametrize("verbs", [["remove"], ["drain", "remove"]], ids=" and ".join)
def test_a_removal_fails_no_transaction(new_cluster, verbs):
    cluster = new_cluster(5)
    load = Load(seeds_of(cluster), 16, kind=["unnamed"])
    for node in cluster.nodes[3:]:
        node.expected_to_end = True
        for verb in verbs:
            load.wait_progress(lambda key: cluster[0].ask("GET", key))
            well(cluster, verb, address(node), "--yes", "--watch")
        node.process.wait(30 * PATIENCE)
    finish_exactly(load, cluster[0])


def test_a_removed_node_says_that_a_waiting_message_was_not_published(new_cluster):
    """libtorc may send it again only then. The pause widens the moment in which the node has no lease."""
    cluster = new_cluster(4, ["--proxy-timeout-ms", 60_000])
    node = cluster[3]
    well(cluster, "drain", address(node), "--yes", "--watch")
    with node.raw() as raw:
        raw.command("HELLO", 2, "LASTLINE", 7)
        node.pause()
        node.expected_to_end = True
        wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 30)
        well(cluster, "remove", address(node), "--yes", "--watch")
        raw.send(encode("PUBLISH", "news", "hello"))
        node.resume()
        assert re.search("the message was not published|CLOSED 7 ", str(raw.reply()))
    assert node.process.wait(30 * PATIENCE) == 0


def test_a_blocked_command_waits_its_time_again_at_the_next_node(new_cluster):
    """It has used up more than timeout_ms when its node stops."""
    cluster = new_cluster(3)
    node, key = cluster[2], led_by(cluster, cluster[2])
    with Driver(seeds_of(cluster), timeout_ms=2000) as process:
        wait_until(lambda: process.attempt("PING") == b"PONG")
        process.send(encode("BLPOP", key, 6 * PATIENCE))
        wait_until(lambda: parse_info(node.ask("INFO", "clients"))["blocked_clients"] == "1")
        assert cluster[0].ask("BLPOP", "nothing", 2.5 * PATIENCE) is None
        assert node.terminate(60) == 0
        assert process.reply() is None


@pytest.mark.recovery
def test_shutdown_stops_one_node(new_cluster):
    """It has no reply, so a last line would make libtorc send it to the next node."""
    cluster = new_cluster(3)
    with Driver(seeds_of(cluster)) as process:
        assert code_of(process.attempt("SHUTDOWN")) == ECLOSED
        wait_until(lambda: sum(node.alive() for node in cluster.nodes) == 2, 60)
        next(node for node in cluster.nodes if not node.alive()).expected_to_end = True
        assert process.command("SET", "k", "value") == b"OK"
