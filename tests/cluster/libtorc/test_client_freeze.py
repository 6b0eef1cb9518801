"""libtorc leaves a frozen node once the cluster has taken it down. No timeout helps it here."""

import contextlib
import signal
import subprocess

import pytest
import redis

from libtorc import ECLOSED, EXAMPLES, Load, Shell, check_counters, error_code, pause, seeds_of
from other_servers import redis_servers
from torc_cluster import PATIENCE, key_for, wait_until

pytestmark = pytest.mark.failover
TAKEN_DOWN = "the cluster has taken the node down"
SHORT_LEASE = ["--lease-ms", int(1000 * PATIENCE)]


@contextlib.contextmanager
def example(name, *arguments):
    """Yields a function that reads its next line. It ends after a minute, so that a hang fails."""
    command = ["timeout", str(60 * PATIENCE), EXAMPLES / name, *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield lambda: process.stdout.readline().rstrip("\n")
        finally:
            process.terminate()


def patient_shell(stack, seeds):
    shell = stack.enter_context(Shell(seeds))
    shell.ask(".timeout 3600000")
    return shell


def blocked_commands(node):
    return {client["cmd"] for client in node.client().client_list() if "b" in client["flags"]}


@pytest.mark.recovery
def test_calls_blocked_calls_consumers_and_subscriptions_leave_a_frozen_node(new_cluster):
    cluster = new_cluster(3, SHORT_LEASE)
    table, seeds = cluster.primaries(), seeds_of(cluster)
    tag = "{%s}" % key_for(lambda slot: table[slot] is cluster[2], "frozen")
    with contextlib.ExitStack() as stack:
        writer, popper, reader = (patient_shell(stack, seeds) for _ in range(3))
        subscriber = stack.enter_context(example("subscribe", seeds, tag))
        consumer = stack.enter_context(example("consume", seeds, f"{tag}stream", "group", "name"))
        assert subscriber() == "subscribed"
        assert writer.ask(f"INCR {tag}") == "(1)"
        popper.say(f"BLPOP {tag}list 0")
        reader.say(f"XREAD BLOCK 0 STREAMS {tag}stream 0")
        wait_until(lambda: blocked_commands(cluster[2]) == {"blpop", "xread", "xreadgroup"})
        pause(cluster[2])
        stack.callback(cluster[2].kill)

        assert writer.ask(f"INCR {tag}") == "(2)"
        lost = popper.read()
        assert error_code(lost) == ECLOSED and f"{TAKEN_DOWN}; it may or may not have been executed" in lost
        popper.say(f"BLPOP {tag}list 0")
        assert writer.ask(f"RPUSH {tag}list job") == "(1)"
        assert popper.read() == f"[{tag}list job]"
        assert writer.ask(f"XADD {tag}stream 1-1 text hello") == "1-1"
        assert "hello" in reader.read() and "hello" in consumer()
        assert (subscriber(), subscriber()) == (f"lost: {TAKEN_DOWN}", "subscribed")
        assert cluster[0].ask("SPUBLISH", tag, "news") == 1
        assert subscriber() == f"{tag}: news"


@pytest.mark.parametrize("fault", ["freeze", "kill"])
@pytest.mark.parametrize("database", [0, 3])
def test_no_call_fails_and_each_counts_once(new_cluster, fault, database):
    cluster = new_cluster(3)
    read = cluster[0].client(db=database).get
    load = Load(f"redis://127.0.0.1:{cluster[0].port}/{database}", threads=3)
    load.wait_progress(read)
    if fault == "freeze":
        pause(cluster[2])
    else:
        cluster[2].kill()
    load.wait_progress(read)
    if fault == "freeze":
        cluster[2].resume()
        load.wait_progress(read)
    counters = load.finish()
    assert {(unknown, refused) for _, _, unknown, refused in counters} == {(0, 0)}
    check_counters(counters, read)


def test_a_write_that_was_given_up_does_not_overwrite_a_later_one(new_cluster):
    """It has no request ID, and lies unread at the frozen node's client port."""
    cluster = new_cluster(3, SHORT_LEASE)
    with contextlib.ExitStack() as stack:
        shell = patient_shell(stack, seeds_of(cluster))
        name = shell.ask("CLUSTER MYID").encode()
        [frozen] = [node for node in cluster.nodes if node.ask("CLUSTER", "MYID") == name]
        pause(frozen)
        assert error_code(shell.ask("MSET a old b old")) == ECLOSED
        assert shell.ask("MSET a new b new") == "OK"
        frozen.resume()
        wait_until(lambda: frozen in cluster.primaries().values(), 60, "the node leads slots again")
        assert frozen.ask("MGET", "a", "b") == [b"new", b"new"]


def test_a_blocked_call_leaves_a_frozen_primary_of_redis_cluster(tmp_path):
    options = ("--cluster-enabled", "yes", "--cluster-config-file", "nodes.conf")
    with redis_servers(2, tmp_path, *options) as (ports, processes), contextlib.ExitStack() as stack:
        old, new = (redis.Redis(port=port, decode_responses=True) for port in ports)
        old.execute_command("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        old.config_set("repl-diskless-sync-delay", 0)
        old.execute_command("CLUSTER", "MEET", "127.0.0.1", ports[1])
        name = old.execute_command("CLUSTER", "MYID")
        wait_until(lambda: new.execute_command("CLUSTER", "REPLICATE", name), 20)
        wait_until(lambda: old.set("k", 1) and len(old.execute_command("CLUSTER", "SLOTS")[0]) == 4, 30,
                   "the replica is listed")
        shell = patient_shell(stack, f"127.0.0.1:{ports[0]}")
        shell.say("BLPOP list 0")
        wait_until(lambda: old.info("clients")["blocked_clients"] == 1)
        processes[0].send_signal(signal.SIGSTOP)
        stack.callback(processes[0].send_signal, signal.SIGCONT)
        new.execute_command("CLUSTER", "FAILOVER", "TAKEOVER")
        assert TAKEN_DOWN in shell.read()
        assert shell.ask("RPUSH list job") == "(1)"
