"""Real client libraries count while a node is killed, frozen or stopped. `pytest -s` shows what each saw.

The drivers for go-redis, rueidis, Jedis, Lettuce and StackExchange.Redis need libraries that Debian lacks.
Build such a driver, and name it in the environment: TORC_CLIENTS='Jedis=java JedisCounter;rueidis=./rueidis'.
"""

import contextlib
import os

import pytest

import counters
from failover_setup import LIMIT_SECONDS, build_go, find_stuck, load_balancer
from torc_cluster import PATIENCE, REPLICA_PORT, SENTINEL_PORT, Raw, wait_until

pytestmark = pytest.mark.failover
MODES = ["plain", "balanced", "sentinel", "cluster"]
LACKING_MODES = {"Celery": {"plain", "balanced", "cluster"}, "Sidekiq": {"plain", "balanced", "cluster"},
                 "GLIDE": {"sentinel"}, "Perl": {"cluster"},
                 "redis-py": {"cluster"}}  # Debian's version 4.3 does not recover when a node is killed
# As cluster clients, these libraries get no new slot table while a node is frozen.
PATIENT_CLUSTER_CLIENTS = {"GLIDE", "redis-rb"}
BY_HAND = dict(each.split("=", 1) for each in os.environ.get("TORC_CLIENTS", "").split(";") if each)
DEFAULT_TIMEOUT_SECONDS = 8  # longer than most default timeouts


@pytest.fixture(scope="module", params=["by_hand"] if BY_HAND else ["scripts", "go"])
def programs(request, tmp_path_factory):
    if request.param == "by_hand":
        return {name: command.split() for name, command in BY_HAND.items()}
    if request.param == "scripts":
        return counters.PROGRAMS
    return {"redigo": build_go("redigo", tmp_path_factory.mktemp("go"))}


def master_first(nodes):
    with Raw(nodes[0].sentinel_port) as raw:
        port = int(raw.command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
    return sorted(nodes, key=lambda node: node.port != port)


def start_counting(stack, programs, mode, settings, ports, cluster):
    arguments = [mode.replace("balanced", "plain"), settings, *(f"127.0.0.1:{port}" for port in ports)]
    running = [stack.enter_context(counters.counting(program, name, arguments, cluster))
               for name, program in programs.items() if mode not in LACKING_MODES.get(name, ())]
    assert not find_stuck(running)
    for counter in running:
        counter.longest_stall = 0
    return running


@pytest.mark.parametrize("fault, settings", [("kill", "defaults"), ("stop", "defaults"),
                                             ("freeze", "defaults"), ("freeze", "timeouts")])
@pytest.mark.parametrize("mode", MODES)
def test_no_increment_is_missing(programs, mode, fault, settings, new_cluster, tmp_path):
    """A plain client is at a node that survives. In the other modes, clients use the node that fails."""
    # phpredis crashes at a MOVED to the node that has woken up, unless CLUSTER SLOTS has listed a replica.
    replicas = ["--replica-port", REPLICA_PORT] if (mode, fault) == ("cluster", "freeze") else []
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT, *replicas])
    victim, survivor, _ = nodes = wait_until(lambda: master_first(cluster.nodes))
    with contextlib.ExitStack() as stack:
        if mode == "plain":
            ports = [survivor.port]
        elif mode == "balanced":
            ports = [stack.enter_context(load_balancer(nodes, tmp_path))]
        else:
            ports = [node.sentinel_port if mode == "sentinel" else node.direct_port for node in nodes]
        running = start_counting(stack, programs, mode, settings, ports, cluster)

        {"kill": victim.kill_process, "stop": victim.terminate, "freeze": victim.pause}[fault]()
        stuck = set()
        if fault == "freeze":
            if settings == "timeouts":
                patient = PATIENT_CLUSTER_CLIENTS if mode == "cluster" else ()
                stuck = find_stuck([counter for counter in running if counter.name not in patient])
            else:
                find_stuck(running, DEFAULT_TIMEOUT_SECONDS)  # many have none, and wait for the node
            wait_until(lambda: cluster.info(survivor)["cluster_nodes_down"] == "1", LIMIT_SECONDS)
            victim.resume()  # with requests in its sockets
            cluster.wait_formed()
        stuck |= find_stuck(running)
        for counter in running:
            counter.stop(0 if counter.name in stuck else LIMIT_SECONDS * PATIENCE)

    client = survivor.client()
    print("", *(f"{mode} {fault} {settings} {counter.describe(client)}" for counter in running), sep="\n")
    assert not stuck
    for counter in running:
        missing, doubled = counter.compare(client)
        assert missing == 0, counter.name
        # GLIDE gives up after 0.25 s, so its verdict would depend on the machine's load.
        if mode == "plain" and fault != "freeze" and counter.name != "GLIDE":
            assert (doubled, counter.errors) == (0, []), counter.name


def test_a_sentinel_without_a_lease_is_passed_over(programs, new_cluster, useless_sentinel):
    cluster = new_cluster(3, ["--sentinel-port", SENTINEL_PORT])
    ports = [useless_sentinel, *(node.sentinel_port for node in cluster.nodes)]
    with contextlib.ExitStack() as stack:
        for counter in start_counting(stack, programs, "sentinel", "timeouts", ports, cluster):
            # Perl's library tries no other sentinel. Its driver does, after the error.
            assert counter.name == "Perl" or not counter.errors, counter.name
