"""A node whose threads make no progress gets out of the way, and one that is only slow does not."""

import fcntl
import os
import secrets
import signal
import time

import pytest

from http_port import scrape
from recovery import epoch, fast_arguments, wait_recovered
from secure_cluster import Keys, http_get, security, write_secrets
from torc_cluster import PATIENCE, encode, key_for, parse_info, wait_until

LIMIT_S = PATIENCE
WATCHFUL = ["--stuck-after-ms", int(LIMIT_S * 1000), "--helper-stuck-after-ms", int(LIMIT_S * 1000)]


def probes(node):
    return [http_get(node, path, None)[0] for path in ("/healthz", "/readyz")]


def times_stuck(node):
    return int(parse_info(node.ask("INFO", "torc"))["times_stuck"])


@pytest.mark.failover
def test_others_take_over_from_a_stuck_worker_and_the_node_comes_back(new_cluster):
    cluster = new_cluster(3, [*fast_arguments(), *WATCHFUL, "--replace-after", 0])
    table = cluster.primaries()
    node = cluster[0]
    key = key_for(lambda slot: table[slot] is node)
    assert cluster[1].ask("INCR", key) == 1
    wait_until(lambda: probes(node) == [200, 200])
    before = epoch(cluster, cluster[1])
    with node.raw(limit=30) as sleeper:
        sleeper.send(encode("DEBUG", "SLEEP", 8 * LIMIT_S))
        wait_until(lambda: probes(node) == [503, 503])
        assert http_get(node, "/healthz", None)[1] == b"a worker is stuck\n"
        # The lease ends only once the other nodes have been told of the request.
        wait_until(lambda: scrape(node).value("torc_lease_remaining_seconds") == 0)
        assert cluster[1].ask("INCR", key) == 2
        assert epoch(cluster, cluster[1]) > before
        assert sleeper.reply() == b"OK"
    wait_recovered(cluster, [key])
    wait_until(lambda: probes(node) == [200, 200])
    assert node.ask("INCR", key) == 3
    assert scrape(node).value("torc_stuck_total") == 1
    log = node.log()
    assert " is stuck in debug|sleep" in log
    assert "no progress in a worker, command debug|sleep" in log
    assert ") debug_sleep_command\n" in log


@pytest.mark.failover
@pytest.mark.parametrize("thread", ["worker", "helper"])
def test_the_request_in_which_a_thread_is_stuck_is_not_sent_to_the_next_node(new_cluster, thread):
    cluster = new_cluster(3, [*fast_arguments(), *WATCHFUL])
    sender, victim, third = cluster.nodes
    table = cluster.primaries()
    key = key_for(lambda slot: table[slot] is victim)
    with sender.raw() as raw:
        where = ["HELPER"] if thread == "helper" else []
        raw.send(encode("DEBUG", "CRASH", key, "HANG", *where) + encode("INCR", key))
        replies = raw.reply(), raw.reply()
    health = http_get(victim, "/healthz", None)
    victim.kill()
    assert health[:2] == (503, f"a {thread} is stuck\n".encode())
    assert f"no progress in a {thread}, command debug|crash" in victim.log()
    assert str(replies[0]).startswith("CRASHED ") and replies[1] == 1
    assert times_stuck(sender) == times_stuck(third) == 0


@pytest.mark.failover
def test_a_node_that_rests_is_busy_or_was_stopped_is_not_stuck(new_cluster):
    node = new_cluster(1, ["--threads", 1, *WATCHFUL, "--busy-reply-threshold", 0])[0]
    with node.raw() as script, node.raw() as waiting, node.raw() as busy:
        script.send(encode("EVAL_RO", "while true do end", 1, "k"))  # a helper takes as long as it likes
        busy.send(encode("DEBUG", "SLEEP", LIMIT_S / 10) * 15)  # one round of the worker's loop
        assert [busy.reply() for _ in range(15)] == [b"OK"] * 15
        waiting.send(encode("KEYS", "*"))  # another one waits for the script
        time.sleep(2 * LIMIT_S)
        wait_until(lambda: node.ask("SCRIPT", "KILL") == b"OK")
        assert waiting.reply() == []
    time.sleep(2 + LIMIT_S)  # it begins to rest after two seconds
    node.pause()
    time.sleep(2 * LIMIT_S)
    node.resume()
    assert probes(node)[0] == 200
    assert node.ask("SET", "k", "v") == b"OK"
    assert times_stuck(node) == 0


@pytest.mark.failover
def test_a_control_thread_that_waits_for_a_file_is_stuck(new_cluster, tmp_path):
    secret = write_secrets(tmp_path / "secret", secrets.token_hex(32))
    node = new_cluster(1, ["--secret-file", secret, *WATCHFUL])[0]
    wait_until(lambda: probes(node) == [200, 200])
    with open(secret, "r+b") as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # instead of SIGIO, which would end this process
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)  # whoever opens the file waits until it is closed
        os.utime(secret)  # the control thread reloads it
        wait_until(lambda: probes(node) == [503, 503])
        assert http_get(node, "/healthz", None)[1] == b"the control thread is stuck\n"
    node.wait_for_log("makes progress again")
    assert "no progress in the control thread" in node.log()
    wait_until(lambda: probes(node) == [200, 200])
    assert node.terminate() == 0


@pytest.mark.failover
def test_a_stuck_node_can_be_stopped(new_cluster):
    node = new_cluster(1, [*WATCHFUL, "--leave-timeout", 1])[0]
    with node.raw() as sleeper:
        sleeper.send(encode("DEBUG", "SLEEP", 1000))
        wait_until(lambda: probes(node) == [503, 503])
        assert node.terminate() == 1
    assert "exiting without it" in node.log()


def test_signals_that_do_not_mean_stop_do_not_stop_the_node(new_cluster):
    node = new_cluster(1)[0]
    for number in (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGPIPE, signal.SIGXFSZ):
        node.signal(number)
    wait_until(lambda: "SIGHUP: reloading" in node.log() and node.log().count("ignoring SIGUSR") == 2)
    assert node.ask("PING") == b"PONG"


def test_sighup_reloads_the_secret_and_the_certificate(new_cluster, tmp_path):
    keys = Keys(tmp_path)
    cluster = new_cluster(2, ["--secret-file", keys.secret], room=3)
    node = cluster[1]
    assert node.terminate() == 0
    node.arguments += [*keys.options(), "--tls-port", cluster.base + 2]
    node.start().wait_answers()
    cluster.wait_formed()
    with node.raw() as raw:
        node.signal(signal.SIGHUP)
        wait_until(lambda: security(node)["tls_cert_loads"] == 2)
        node.wait_for_log("reloaded the cluster secret")
        assert raw.command("MSET", *range(40)) == b"OK"
