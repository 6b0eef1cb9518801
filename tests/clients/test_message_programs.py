"""Programs whose servers send each other messages through Redis, from the folder programs. Each program has
two servers, and connections break while it runs: all of them at redis-server, which shows that the program is
right; and those to one of three nodes, which is killed."""

import pathlib
import random
import signal
import subprocess
import threading

import pytest
import redis

from forwarder import Forwarder
from interpreters import FOLDER, INTERPRETERS
from torc_cluster import PATIENCE

# With what comes before the ports.
PROGRAMS = [
    "socket_io.mjs pubsub",
    "socket_io.mjs sharded",
    "socket_io.mjs streams",
    "graphql_subscriptions.mjs",
    "channels_chat.py core.RedisChannelLayer",
    "channels_chat.py pubsub.RedisPubSubChannelLayer",
    "bottleneck.mjs",
    "rq_jobs.py",
]


@pytest.fixture
def at_redis_server(installed_redis):
    def disconnect():
        with redis.Redis(port=installed_redis) as client:
            client.client_kill_filter(_type="pubsub")
            client.client_kill_filter(_type="normal")

    return [installed_redis] * 2, disconnect


@pytest.fixture
def at_cluster(new_cluster):
    nodes = new_cluster(3).nodes
    targets = [nodes[0].port]

    def kill():
        # Channels fails if a connection of its pool is closed only after it has been taken.
        with forwarder.losing_connections():
            targets[:] = [nodes[2].port]
            nodes[0].kill()

    with Forwarder() as forwarder:
        yield [forwarder.balance(targets, random), nodes[1].port], kill


@pytest.mark.failover
@pytest.mark.parametrize("place", ["at_redis_server", "at_cluster"])
@pytest.mark.parametrize("program", PROGRAMS)
def test_messages_between_servers(program, place, request):
    ports, disconnect = request.getfixturevalue(place)
    file, *words = program.split()
    command = [INTERPRETERS[pathlib.Path(file).suffix], FOLDER / "programs" / file, *words, *ports]
    with subprocess.Popen([str(word) for word in command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as process:
        limit = threading.Timer(60 * PATIENCE, process.send_signal, [signal.SIGKILL])
        limit.start()
        try:
            said = []
            for line in process.stdout:
                said.append(line)
                if line == "ready\n":
                    disconnect()
                    process.stdin.write("go on\n")
                    process.stdin.close()
            process.wait()
        finally:
            limit.cancel()
    assert process.returncode == 0 and "ready\n" in said, "".join(said)
