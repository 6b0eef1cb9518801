"""node-redis follows the events of a sentinel, and MOVING; ioredis follows MOVING.
test_failover_programs.py has all libraries."""

import contextlib
import pathlib
import select
import subprocess

import pytest

from torc_cluster import PATIENCE, SENTINEL_PORT, Raw, wait_until

pytestmark = pytest.mark.failover

FOLDER = pathlib.Path(__file__).parent / "programs"


@contextlib.contextmanager
def running(words, arguments):
    command = [*words, *map(str, arguments)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as program:
        try:
            yield program
        finally:
            program.kill()


def write_with(programs, text):
    """The ports of the nodes that they have used."""
    for program in programs:
        program.stdin.write(f"{text}\n".encode())
    for program in programs:
        assert select.select([program.stdout], [], [], 30 * PATIENCE)[0], f"{program.args} does not answer"
    return {int(program.stdout.readline()) for program in programs}


def ask_once(node, *words):
    with Raw(node.sentinel_port) as raw:
        return raw.attempt(*words)


@pytest.mark.recovery
def test_a_subscriber_of_node_redis_follows_its_master(new_cluster, useless_sentinel):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    port = int(wait_until(lambda: ask_once(cluster[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any"))[1])
    master, other, _ = sorted(cluster.nodes, key=lambda node: node.port != port)
    with running(["node", FOLDER / "sentinel_node_redis.mjs"],
                 [f"127.0.0.1:{useless_sentinel}", f"{other.host}:{other.sentinel_port}"]) as program:
        def hears(text):
            other.ask("PUBLISH", "news", text)
            is_ready = select.select([program.stdout], [], [], 0.2)[0]
            return is_ready and program.stdout.readline() == text + b"\n"

        wait_until(lambda: hears(b"before"), 30)
        master.kill()
        wait_until(lambda: hears(b"after"), 30)


def test_node_redis_is_told_to_move(new_cluster):
    node, other = new_cluster(2).nodes
    with running(["node", FOLDER / "moving.mjs"], [node.port]) as program:
        assert write_with([program], "before") == {node.port}
        assert node.terminate() == 0
        assert write_with([program], "after") == {other.port}


def test_ioredis_stays_with_the_node_to_which_it_has_moved(new_cluster):
    """docs/connect.md warns of this, and gives the cure."""
    cluster = new_cluster(2)
    node, other = cluster.nodes
    words = ["node", FOLDER / "moving_ioredis.mjs"]
    with running(words, [node.port, "auto"]) as moving, running(words, [node.port, "disabled"]) as staying:
        assert write_with([moving, staying], "before") == {node.port}
        assert node.terminate() == 0
        node.start().wait_answers()
        assert write_with([moving], "moved") == {other.port}
        other.kill()
        wait_until(lambda: write_with([staying], "after") == {node.port}, 30)
        assert write_with([moving], "after") == {0}
