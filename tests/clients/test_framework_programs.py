"""The settings and prefixes of docs/frameworks.md."""

import contextlib
import socket

import frameworks
from torc_cluster import SENTINEL_PORT, Raw

NAMES = ["bullmq", "celery", "rq", "sidekiq"]


def do_jobs(queues, numbers):
    for queue in queues:
        queue.add(numbers)
    for queue in queues:
        queue.wait(numbers)


def test_queues_survive_their_node(new_cluster):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    for name in NAMES:
        with cluster[0].raw(limit=60) as raw:
            assert raw.command("TORC.GROUP", "ADD", name, "KEEP", "PREFIXES",
                               *frameworks.PREFIXES[name]) == b"OK"
    sentinels = [node.sentinel_port for node in cluster.nodes]
    with Raw(sentinels[0]) as raw:
        port = int(raw.command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
    with contextlib.ExitStack() as stack:
        queues = [stack.enter_context(frameworks.running(name, sentinels)) for name in NAMES]
        do_jobs(queues, range(10))
        next(node for node in cluster.nodes if node.port == port).kill()
        do_jobs(queues, range(10, 20))

    prefixes = (*(prefix for name in NAMES for prefix in frameworks.PREFIXES[name]), socket.gethostname())
    keys = cluster.running()[0].client().keys()
    assert keys and [key for key in keys if not key.decode().startswith(prefixes)] == []
