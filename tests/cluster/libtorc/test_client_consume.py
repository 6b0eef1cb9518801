"""Consumers of streams (libtorc) against real nodes, and against redis-server."""

import subprocess

import pytest
import redis
from redis.crc import key_slot

from libtorc import EXAMPLES
from torc_cluster import PATIENCE, wait_until


@pytest.fixture
def consume():
    """Starts consumers, and ends those that are left."""
    processes = []

    def start(seeds, name, idle_ms=60000):
        command = [EXAMPLES / "consume", seeds, "jobs", "workers", name, str(idle_ms)]
        processes.append(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        return processes[-1]

    yield start
    for process in processes:
        process.kill()
        process.communicate()


def seeds_of(nodes):
    return ",".join(f"127.0.0.1:{node.port}" for node in nodes)


def finish(process, *expected):
    """It has printed these lines, and ended well."""
    out, errors = process.communicate(timeout=20 * PATIENCE)
    assert (out.splitlines(), errors, process.returncode) == (list(expected), "", 0)


def pending(client):
    return client.xpending("jobs", "workers")["pending"]


@pytest.fixture(params=["redis_server", "cluster"])
def server(request):
    """Its seeds and a client."""
    found = request.getfixturevalue(request.param)
    if request.param == "redis_server":
        return f"127.0.0.1:{found}", redis.Redis(port=found)
    return seeds_of(found.nodes), found[0].client()


def test_entries_are_processed_and_acknowledged(server, consume):
    seeds, client = server
    client.xadd("jobs", {"text": "before"})
    process = consume(seeds, "a")
    for number in range(100):
        client.xadd("jobs", {"text": number})
    client.xadd("jobs", {"text": "stop"})
    finish(process, "before", *map(str, range(100)), "stop")
    assert pending(client) == 0


def test_what_is_not_acknowledged_comes_again(server, consume):
    seeds, client = server
    client.xgroup_create("jobs", "workers", "0", mkstream=True)
    client.xadd("jobs", {"text": "of a dead consumer"})
    client.xadd("jobs", {"text": "of the same name"})
    for name in ("dead", "a"):
        assert len(client.xreadgroup("workers", name, {"jobs": ">"}, count=1)[0][1]) == 1
    process = consume(seeds, "a", 300)
    client.xadd("jobs", {"text": "fail"})
    seen = sorted(process.stdout.readline() for _ in range(4))
    assert seen == ["again: fail\n", "again: of a dead consumer\n", "again: of the same name\n", "fail\n"]
    client.xadd("jobs", {"text": "stop"})
    finish(process, "stop")
    assert pending(client) == 0


def test_consumers_share_the_entries(server, consume):
    seeds, client = server
    processes = [consume(seeds, name) for name in "abc"]
    wait_until(lambda: len(client.xinfo_consumers("jobs", "workers")) == 3)
    for number in range(300):
        client.xadd("jobs", {"text": number})
    wait_until(lambda: client.xinfo_groups("jobs")[0]["lag"] == pending(client) == 0)
    seen = []
    while processes:
        client.xadd("jobs", {"text": "stop"})
        [ended] = wait_until(lambda: [process for process in processes if process.poll() is not None])
        processes.remove(ended)
        seen += ended.communicate()[0].splitlines()
    assert sorted(seen) == sorted([*map(str, range(300)), *["stop"] * 3])


def test_a_stream_deleted_under_a_waiting_read_is_no_outage(redis_server, consume):
    client = redis.Redis(port=redis_server)
    process = consume(f"127.0.0.1:{redis_server}", "a")
    wait_until(lambda: client.info("clients")["blocked_clients"] == 1)
    client.delete("jobs")
    client.xadd("jobs", {"text": "stop"})
    finish(process, "stop")


def test_the_stream_is_deleted_or_replaced(server, consume):
    seeds, client = server
    process = consume(seeds, "a")
    wait_until(lambda: client.exists("jobs"))
    client.xgroup_destroy("jobs", "workers")
    client.xadd("jobs", {"text": "first"})
    assert process.stdout.readline() == "first\n"
    client.delete("jobs")
    client.xadd("jobs", {"text": "second"})
    assert process.stdout.readline() == "second\n"
    client.set("jobs", "")
    outage = process.stderr.readline()
    assert outage.startswith("no entries at present: ") and "WRONGTYPE" in outage
    client.delete("jobs")
    client.xadd("jobs", {"text": "stop"})
    finish(process, "stop")


def test_a_key_that_is_no_stream(server, consume):
    seeds, client = server
    client.set("jobs", "")
    out, errors = consume(seeds, "a").communicate(timeout=20 * PATIENCE)
    assert out == "" and errors.startswith("consume: XGROUP CREATE: WRONGTYPE Operation against a key")


def only_waited(errors):
    """True if the consumer has said no more than that a node did not answer it for a while."""
    return all(line.startswith("no entries at present: ") for line in errors.splitlines())


@pytest.mark.failover
def test_the_node_of_the_stream_is_killed(new_cluster, consume):
    """Every entry that was added is processed once, as its consumer lives."""
    cluster = new_cluster(3)
    process = consume(seeds_of(cluster.nodes), "a", 2000)
    first = cluster.primaries()[key_slot(b"jobs")]
    client = next(node for node in cluster.nodes if node != first).client()
    for number in range(200):
        client.xadd("jobs", {"text": number})
        if number == 100:
            first.kill()
    client.xadd("jobs", {"text": "stop"})
    out, errors = process.communicate(timeout=60 * PATIENCE)
    assert only_waited(errors) and process.returncode == 0, errors
    seen = [line.removeprefix("again: ") for line in out.splitlines()]
    assert sorted(seen) == sorted([*map(str, range(200)), "stop"])
    assert pending(client) == 0


@pytest.mark.failover
def test_the_stream_moves_to_another_node(new_cluster, consume):
    cluster = new_cluster(2, ["--copies", 1])
    process = consume(seeds_of(cluster.nodes), "a")
    first = cluster.primaries()[key_slot(b"jobs")]
    client = next(node for node in cluster.nodes if node != first).client()
    client.xadd("jobs", {"text": "before"})
    assert process.stdout.readline() == "before\n"
    first.terminate(60)
    client.xadd("jobs", {"text": "stop"})
    finish(process, "stop")
    assert pending(client) == 0


@pytest.mark.failover
def test_the_node_of_the_stream_is_silent(new_cluster, consume):
    """Its connections stay open. The consumer goes on at the node that has taken over."""
    cluster = new_cluster(3)
    process = consume(seeds_of(cluster.nodes), "a", 1000)
    first = cluster.primaries()[key_slot(b"jobs")]
    client = next(node for node in cluster.nodes if node != first).client()
    client.xadd("jobs", {"text": "before"})
    assert process.stdout.readline() == "before\n"
    first.pause()
    client.xadd("jobs", {"text": "stop"})
    out, errors = process.communicate(timeout=60 * PATIENCE)
    first.resume()
    assert only_waited(errors), errors
    assert (out.removeprefix("again: "), process.returncode) == ("stop\n", 0)
