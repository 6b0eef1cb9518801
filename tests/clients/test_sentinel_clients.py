"""Libraries that are set up for Redis Sentinel survive their node.

Each program in the folder programs gets the sentinels' addresses. For each line of its input it writes
something, tries again after errors, and prints the port of the node that it has used."""

import contextlib
import json
import pathlib
import select
import subprocess
import sys

import pytest

from torc_cluster import PATIENCE, SENTINEL_PORT, Raw, wait_until

pytestmark = pytest.mark.failover

FOLDER = pathlib.Path(__file__).parent / "programs"
PROGRAMS = [["node", FOLDER / "sentinel_ioredis.mjs"], ["ruby", FOLDER / "sentinel_sidekiq.rb"],
            [sys.executable, FOLDER / "sentinel_python.py", "redis-py"],
            [sys.executable, FOLDER / "sentinel_python.py", "celery"]]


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


@pytest.fixture
def useless_sentinel(new_cluster):
    """The address of a sentinel that runs, but has no lease."""
    node, *others = new_cluster(3, ["--sentinel-port", SENTINEL_PORT]).nodes
    for other in others:
        other.kill()
    wait_until(lambda: str(ask_once(node, "SENTINEL", "CKQUORUM", "any")).startswith("NOQUORUM"))
    return f"{node.host}:{node.sentinel_port}"


def ask_once(node, *words):
    with Raw(node.sentinel_port) as raw:
        return raw.command(*words)


def test_clients_survive_their_node(new_cluster, useless_sentinel):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    faults = ["kill", "terminate", "pause"]
    with contextlib.ExitStack() as stack:
        sentinels = [useless_sentinel, *(f"{node.host}:{node.sentinel_port}" for node in cluster.nodes)]
        programs = [stack.enter_context(running(words, sentinels)) for words in PROGRAMS]
        for fault in faults:
            port = min(write_with(programs, f"before {fault}"))
            node = next(node for node in cluster.nodes if node.port == port)
            getattr(node, fault)()
            assert port not in write_with(programs, f"after {fault}")
            node.resume() if fault == "pause" else node.start()
            cluster.wait_formed()

    written = {f"{when} {fault}".encode() for when in ("before", "after") for fault in faults}
    client = cluster[0].client()
    assert client.smembers("ioredis") == client.smembers("redis-py") == written
    assert {json.loads(job)["args"][0].encode() for job in client.lrange("queue:default", 0, -1)} == written
    assert {json.loads(job)["headers"]["argsrepr"][2:-2].encode()
            for job in client.lrange("celery", 0, -1)} == written


def test_a_subscriber_of_node_redis_follows_its_master(new_cluster, useless_sentinel):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    port = int(wait_until(lambda: ask_once(cluster[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any"))[1])
    master, other, _ = sorted(cluster.nodes, key=lambda node: node.port != port)
    with running(["node", FOLDER / "sentinel_node_redis.mjs"],
                 [useless_sentinel, f"{other.host}:{other.sentinel_port}"]) as program:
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
