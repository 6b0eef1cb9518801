"""When a node's process dies, its watcher tells the voters, and nobody waits for the lease to end.

The lease here is far longer than any deadline. So a failover within a deadline is the watcher's work.
"""

import os
import pathlib
import re
import signal

import pytest

from first_process import FirstProcessCluster
from persisted import ok, setting
from secure_cluster import write_secrets
from torc_cluster import Cluster, parse_info, random_keys, wait_until

ARGUMENTS = ["--lease-ms", 60000, "--stuck-after-ms", -1, "--proxy-timeout-ms", 20000, "--threads", 1]
KEYS = random_keys(60, 1)


@pytest.fixture
def long_lease():
    """Makes clusters. In the end it kills their nodes, because an orderly stop may take a lease."""
    made = []

    def make(count=3, *arguments, kind=Cluster):
        made.append(kind(count, [*ARGUMENTS, *arguments], steady=False).__enter__())
        return made[-1]

    yield make
    for cluster in made:
        for node in cluster.running():
            node.kill()
        cluster.close()


def increment_all(node):
    """Returns the values that the keys have then."""
    with node.raw(limit=20) as raw:
        return {raw.command("INCR", key) for key in KEYS}


def watcher_of(node):
    return int(parse_info(node.ask("INFO", "server"))["watcher_process_id"])


def read_proc(pid, name):
    return pathlib.Path(f"/proc/{pid}/{name}").read_text()


def has_ended(pid):
    try:
        return "State:\tZ" in read_proc(pid, "status")
    except (FileNotFoundError, ProcessLookupError):
        return True


def is_pending(pid, number):
    [mask] = re.findall(r"^ShdPnd:\s+(\w+)", read_proc(pid, "status"), re.MULTILINE)
    return int(mask, 16) >> (number - 1) & 1


def wait_named(pid):
    wait_until(lambda: read_proc(pid, "comm") == "torc-watcher\n" and os.listdir(f"/proc/{pid}/fd") == [],
               what="the watcher has its name, and no descriptor")


@pytest.mark.parametrize("mode", ["off", "always"])
@pytest.mark.promise(4)
def test_each_node_in_turn_is_killed_and_started_at_once(long_lease, mode):
    """One of them is the voter that proposes first. The next run starts while the watcher still sends."""
    cluster = long_lease(3, "--persist", mode)
    wait_until(lambda: all(setting(node, "persist") == mode for node in cluster.nodes))
    assert increment_all(cluster[0]) == {1}
    for index, victim in enumerate(cluster.nodes):
        watcher = watcher_of(victim)
        victim.kill_process()
        assert increment_all(cluster[index - 1]) == {index + 2}
        victim.start().wait_answers()
        cluster.wait_formed()
        wait_until(lambda: has_ended(watcher), what="the watcher ends after its message")


def test_two_nodes_that_are_killed_together(long_lease):
    cluster = long_lease(5, "--copies", 3, "--persist", "everysec")
    wait_until(lambda: all(setting(node, "persist") == "everysec" for node in cluster.nodes))
    assert increment_all(cluster[0]) == {1}
    for node in cluster.nodes[:2]:
        node.pause()
    for node in cluster.nodes[:2]:
        node.kill_process()
    assert increment_all(cluster[2]) == {2}


def test_the_watcher_follows_a_rotation_of_the_secret(long_lease, tmp_path):
    old, new = "the secret of last year", "the secret of this year"
    path = write_secrets(tmp_path / "secret", old)
    cluster = long_lease(3, "--secret-file", path)
    for count, secrets in enumerate([(new, old), (new,)], 1):
        write_secrets(path, *secrets)
        for node in cluster.nodes:
            wait_until(lambda: node.log().count("reloaded the cluster secret") >= count)
    assert increment_all(cluster[0]) == {1}
    cluster[1].kill_process()
    assert increment_all(cluster[0]) == {2}


def test_the_watcher_stays_apart_from_the_node(long_lease):
    cluster = long_lease()
    node = cluster[1]
    watcher = watcher_of(node)
    assert node.children() == [watcher]
    wait_named(watcher)
    assert read_proc(watcher, "cmdline").rstrip("\0") == "torc-watcher"
    # A supervisor signals all processes of a service. SIGCHLD also comes when one thread ends.
    for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGCHLD:
        os.kill(watcher, number)
    wait_until(lambda: not is_pending(watcher, signal.SIGCHLD), what="the watcher has taken SIGCHLD")
    assert increment_all(node) == {1} and cluster.formed() and not has_ended(watcher)
    node.kill_process()
    assert increment_all(cluster[0]) == {2}


def test_a_node_goes_on_without_its_watcher(long_lease):
    node = long_lease(1)[0]
    os.kill(watcher_of(node), signal.SIGKILL)
    node.wait_for_log("torc-watcher has died")
    assert watcher_of(node) == 0 and node.children() == []
    assert ok(node, "SET", "k", "v") == b"OK" and node.terminate() == 0


def test_an_orderly_stop_leaves_no_process(long_lease):
    node = long_lease()[2]
    watcher = watcher_of(node)
    assert node.terminate() == 0
    assert not os.path.exists(f"/proc/{watcher}")


def test_as_process_1_the_watcher_outlives_the_node(long_lease):
    cluster = long_lease(kind=FirstProcessCluster)
    assert increment_all(cluster[0]) == {1}
    os.kill(cluster[1].pids()[1], signal.SIGKILL)
    assert increment_all(cluster[0]) == {2}
    assert cluster[1].wait_ended() == 128 + signal.SIGKILL


def has_allocator_thread(pid):
    threads = os.listdir(f"/proc/{pid}/task")
    return any("jemalloc" in read_proc(pid, f"task/{thread}/comm") for thread in threads)


def test_as_process_1_the_watcher_passes_signals_on(long_lease):
    node = long_lease(1, kind=FirstProcessCluster)[0]
    watcher, pid = node.pids()
    wait_named(watcher)
    assert watcher_of(node) == 1
    assert os.getpgid(pid) != os.getpgid(watcher), "Ctrl-C would reach the node twice"
    # A fork switches jemalloc's thread off. Sanitizer builds have no jemalloc.
    assert has_allocator_thread(pid) == has_allocator_thread(long_lease(1)[0].process.pid)
    os.kill(watcher, signal.SIGHUP)
    node.wait_for_log("SIGHUP: reloading")
    os.kill(watcher, signal.SIGTERM)
    assert node.wait_ended() == 0
