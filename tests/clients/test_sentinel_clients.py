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

from torc_cluster import PATIENCE, SENTINEL_PORT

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


def test_clients_survive_their_node(new_cluster):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    faults = ["kill", "terminate", "pause"]
    with contextlib.ExitStack() as stack:
        sentinels = [f"{node.host}:{node.sentinel_port}" for node in cluster.nodes]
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


def test_node_redis_is_told_to_move(new_cluster):
    node, other = new_cluster(2).nodes
    with running(["node", FOLDER / "moving.mjs"], [node.port]) as program:
        assert write_with([program], "before") == {node.port}
        assert node.terminate() == 0
        assert write_with([program], "after") == {other.port}
