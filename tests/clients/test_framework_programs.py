"""The settings and prefixes of docs/frameworks.md."""

import contextlib
import importlib.util
import socket

import frameworks
import pytest
from torc_cluster import SENTINEL_PORT, Raw

NAMES = ["bullmq", "celery", "rq", "sidekiq"]
if importlib.util.find_spec("dramatiq"):  # Debian has no package of it
    NAMES.append("dramatiq")


def do_jobs(queues, numbers):
    for queue in queues:
        queue.add(numbers)
    for queue in queues:
        queue.wait(numbers)


@pytest.mark.failover
@pytest.mark.parametrize("fault, names", [("kill", NAMES), ("pause", ["bullmq"])], ids=["kill", "pause"])
def test_queues_survive_their_node(new_cluster, fault, names):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    for name in names:
        with cluster[0].raw(limit=60) as raw:
            assert raw.command("TORC.GROUP", "ADD", name, "KEEP", "PREFIXES",
                               *frameworks.PREFIXES[name]) == b"OK"
    sentinels = [node.sentinel_port for node in cluster.nodes]
    with Raw(sentinels[0]) as raw:
        port = int(raw.command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
    with contextlib.ExitStack() as stack:
        queues = [stack.enter_context(frameworks.running(name, sentinels)) for name in names]
        do_jobs(queues, range(10))
        node = next(node for node in cluster.nodes if node.port == port)
        getattr(node, fault)()
        do_jobs(queues, range(10, 20))
        if fault == "pause":
            node.kill()

    prefixes = (*(prefix for name in names for prefix in frameworks.PREFIXES[name]), socket.gethostname())
    keys = cluster.running()[0].client().keys()
    assert keys and [key for key in keys if not key.decode().startswith(prefixes)] == []
