"""Changes of the ring while a member is down: copies are made anew where there is room, and a node that is
told to stop leaves nothing behind."""

import json
import signal
import urllib.error
import urllib.request

import pytest

import ring_tool
from recovery import fast_arguments, status
from torc_cluster import PATIENCE, slot_of, wait_until

pytestmark = pytest.mark.failover

KEYS = {f"key:{number}": f"value {number}".encode() for number in range(300)}
EXIT_SECONDS = 40


def write_all(cluster):
    with cluster.running()[0].client().pipeline(transaction=False) as pipe:
        for key, value in KEYS.items():
            pipe.set(key, value)
        assert all(pipe.execute())


def missing(cluster):
    with cluster.running()[0].client().pipeline(transaction=False) as pipe:
        for key in KEYS:
            pipe.get(key)
        return [key for key, value in zip(KEYS, pipe.execute()) if value != KEYS[key]]


def ready(node):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/readyz", timeout=5) as answer:
            return answer.status == 200
    except urllib.error.HTTPError as error:
        assert error.code == 503
        return False


def every_slot_has_its_copies(cluster):
    view = status(cluster.running()[0])
    return view and not view["changing"] and view["slots_short"] == view["slots_without_owner"] == 0


def test_a_new_node_takes_the_place_of_a_dead_one(new_cluster):
    cluster = new_cluster(3, room=4)
    write_all(cluster)
    cluster[1].kill()
    cluster.add()
    wait_until(lambda: every_slot_has_its_copies(cluster), 40, "every slot has two copies")
    assert missing(cluster) == []
    cluster.wait_copied(KEYS)


def test_a_node_that_is_lost_while_it_gets_its_slots_costs_no_copies(new_cluster):
    """The others stand in for it: slots that have both copies keep two."""
    cluster = new_cluster(4, fast_arguments(), room=5)
    cluster[0].client().mset({key: value * 300 for key, value in KEYS.items()})
    for node in cluster.nodes:
        node.client().config_set("migration-rate", "30kb")
    joiner = cluster.add()
    wait_until(lambda: status(cluster[0])["changing"], 20, "it gets its slots")
    joiner.kill()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 20, "it is down")
    short = [status(cluster[0])["slots_short"]]
    for node in cluster.running():
        node.client().config_set("migration-rate", "200kb")

    def mended():
        short.append(status(cluster[0])["slots_short"])
        return every_slot_has_its_copies(cluster)

    wait_until(mended, 60, "every slot has two copies")
    assert short == sorted(short, reverse=True)


def test_a_node_that_leaves_while_another_is_down_takes_nothing_along(new_cluster):
    cluster = new_cluster(4)
    write_all(cluster)
    cluster.wait_copied(KEYS)
    cluster[3].kill()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 20, "it is down")
    assert cluster[1].terminate(EXIT_SECONDS) == 0
    wait_until(lambda: missing(cluster) == [], 10, "every key is there")


def test_a_node_that_leaves_just_after_another_crashed_takes_nothing_along(new_cluster):
    cluster = new_cluster(4)
    write_all(cluster)
    cluster.wait_copied(KEYS)
    cluster[3].kill()
    assert cluster[1].terminate(EXIT_SECONDS) == 0
    wait_until(lambda: missing(cluster) == [], 10, "every key is there")


def test_two_nodes_that_leave_at_once_take_nothing_along(new_cluster):
    """Some slots have their copies on just these two."""
    cluster = new_cluster(4)
    write_all(cluster)
    cluster.wait_copied(KEYS)
    for node in cluster[1], cluster[2]:
        node.expected_to_end = True
        node.signal(signal.SIGTERM)
    assert [cluster[index].process.wait(EXIT_SECONDS * PATIENCE) for index in (1, 2)] == [0, 0]
    assert "leave-timeout" not in cluster[1].log() + cluster[2].log()
    wait_until(lambda: missing(cluster) == [], 10, "every key is there")


@pytest.mark.parametrize("choice, left", [("empty", None), ("older", b"old")])
def test_all_copies_with_the_last_writes_are_lost(new_cluster, choice, left):
    """Node 2 is out of reach while a key is changed, and then node 1, which alone has the change, dies."""
    cluster = new_cluster(3, [*fast_arguments(), "--replace-after", 0, "--last-copy-lost", choice])
    write_all(cluster)
    cluster.wait_copied(KEYS)
    key = next(key for key in KEYS
               if cluster[0].kept_raw().command("CLUSTER", "COUNTKEYSINSLOT", slot_of(key)) == 0)
    cluster[0].client().set(key, "old")
    cluster[2].pause()
    # Until node 1 knows it too, it sends its writes to node 2, which finds them in its socket when it wakes.
    wait_until(lambda: all(cluster.info(node)["cluster_nodes_down"] == "1" for node in cluster.nodes[:2]), 20,
               "both others know that node 2 is down")
    cluster[0].client().set(key, "new")
    cluster[1].kill()
    cluster[2].resume()
    cluster[1].start()  # empty: now the cluster knows that the change is lost
    cluster.wait_formed(40)
    assert cluster[0].client().get(key) == left


def test_a_rolling_restart_without_state(new_cluster):
    """As containers without volumes: each node comes back at its address as one that nobody knows, and the
    next one stops as soon as that one says that it is ready."""
    cluster = new_cluster(3)
    write_all(cluster)
    wait_until(lambda: all(map(ready, cluster.nodes)), 20, "all are ready")
    for node in cluster.nodes * 2:
        assert node.terminate(EXIT_SECONDS) == 0
        node.forget()
        node.start()
        wait_until(lambda: ready(node), 40, f"node {node.index} is ready")
    assert missing(cluster) == []
    wait_until(lambda: cluster.formed(), 40, "nothing is left of the nodes that are gone")


def test_an_address_means_the_node_that_is_up_there(new_cluster):
    """The view may still count on the node that had the address before."""
    cluster = new_cluster(3)
    cluster[2].kill()
    cluster[2].forget()
    cluster[2].start()
    cluster[2].wait_answers()
    wanted = ["plan", "weight", ring_tool.address(cluster[2]), 2, "--json"]

    def planned():
        code, out, err = ring_tool.run(cluster, *wanted)
        assert code == ring_tool.WELL or "one at a time" in err, err
        return json.loads(out) if code == ring_tool.WELL else None

    plan = wait_until(planned, 20, "no other change is under way")
    meant = [node["id"] for node in plan["nodes"] if node["after"]["weight"] == 2]
    assert meant == [cluster[2].ask("CLUSTER", "MYID").decode()]
