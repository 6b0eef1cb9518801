"""torc_pipeline_execute_atomic and torc_watch."""

import contextlib

import pytest

from libtorc import ECLOSED, EINVAL, pause, seeds_of
from libtorc_driver import CALLED, EAGAIN, EPROTOCOL, EREPLY, EUNSUPPORTED, Driver, code_of
from other_servers import redis_cluster, rewriting, serving
from recovery import fast_arguments
from torc_cluster import Raw, slot_of, wait_until


@pytest.fixture
def driver(cluster):
    with Driver(cluster[0].port) as process:
        yield process


def test_a_transaction_may_use_any_keys(driver):
    replies = driver.batch("atomic", "SET a x", "INCR b", "INCR a", "BLPOP c 0", "MGET a b")
    assert "not an integer" in str(replies.pop(2))
    assert replies == [b"OK", 1, None, [b"x", b"1"]]
    assert driver.batch("atomic", "GET a", "DBSIZE") == [b"x", 2]


def test_a_refused_command_stops_all_and_is_named(driver):
    for reply in driver.batch("atomic", "SET a 1", "INCR", "SET b 1"):
        assert code_of(reply) == EREPLY and "not executed: ERR wrong number" in str(reply)
    assert driver.command("EXISTS", "a", "b") == 0


def test_a_command_that_could_not_be_appended_stops_all(driver):
    assert driver.command(".watch", "a") == CALLED
    assert code_of(driver.attempt(".append", "SELECT", 1)) == EINVAL
    assert code_of(driver.commit("INCR a")) == EINVAL
    assert driver.command("GET", "a") is None


def test_replies_may_come_while_a_large_transaction_is_sent(driver):
    assert driver.batch("atomic", *[["SET", "a", b"x" * 100_000]] * 100) == [b"OK"] * 100


def test_a_refused_multi_is_no_success(installed_redis):
    with Raw(installed_redis) as admin, Driver(installed_redis) as driver:
        admin.command("ACL", "SETUSER", "default", "-multi")
        reply = driver.batch("atomic", "INCR b")[0]
        assert code_of(reply) == EREPLY and "NOPERM" in str(reply)
        admin.command("ACL", "SETUSER", "default", "+multi")
        assert driver.batch("atomic", "GET b") == [None]

        admin.command("ACL", "SETUSER", "default", "-multi", "-set")
        assert code_of(driver.batch("atomic", "SET a 1")[0]) == EREPLY
        reply = driver.batch("atomic", "SET a 1", "INCR b")[0]
        assert code_of(reply) == EPROTOCOL and "one by one" in str(reply)
        assert code_of(driver.batch("atomic", "INCR b")[0]) == EREPLY
        assert driver.command("GET", "b") == b"1"


def test_an_unknown_outcome_is_told_and_not_repeated():
    with serving("redis-server") as server:
        with rewriting(server, (b"*1\r\n:4711", b"-UNCERTAIN gone")) as url, Driver(url) as driver:
            uncertain = driver.batch("atomic", "INCRBY a 4711")[0]
        with Driver(server.port) as driver:
            driver.command("PING")
            server.command("CLIENT", "PAUSE", 60_000, "WRITE")
            driver.send_batch("atomic", "INCR a")
            wait_until(lambda: b"blocked_clients:1" in server.command("INFO"), what="the transaction waits")
            server.command("CLIENT", "KILL", "TYPE", "normal")
            server.command("CLIENT", "UNPAUSE")
            broken = driver.reply()
        for reply in (uncertain, broken):
            assert code_of(reply) == ECLOSED and "may or may not" in str(reply)
        assert server.command("GET", "a") == b"4711"


def test_the_function_runs_until_its_keys_were_unchanged(cluster, driver):
    assert driver.command(".watch", "a", "b") == CALLED
    for key in ("a", "b"):
        cluster[1].ask("SET", key, 1)
        assert driver.commit("INCR c") == CALLED
    assert driver.commit("INCR c", "INCR a") == [1, 2]
    assert code_of(driver.attempt(".watch")) == EINVAL


def test_no_other_call_gets_the_watching_connection(driver):
    assert driver.command(".watch", "a") == CALLED
    assert driver.command(".watch", "{a}2") == CALLED
    driver.command("INCR", "a")
    assert driver.commit("INCR b") == [1]
    assert driver.commit() == CALLED
    assert driver.commit("INCR b") == [2]


def test_a_function_that_gives_up_leaves_nothing_behind(driver):
    for _ in range(70):  # more than there are connections
        assert driver.command(".watch", "a") == CALLED
        driver.command(".append", "INCR", "b")
        assert str(driver.attempt(".return", 5)).startswith("!5 ")
    assert driver.command(".watch", "{a}2") == CALLED
    driver.command("INCR", "a")
    assert driver.commit("INCR b") == [1]


def test_the_function_reads_at_the_primary(cluster):
    def reads():
        cluster.settle()
        return owner.client().info("commandstats").get("cmdstat_get", {}).get("calls", 0)

    def asks_owner():
        before = reads()
        assert driver.command(".get", "a") == b"1"
        return reads() > before

    owner = cluster.primary("a")
    owner.ask("SET", "a", 1)
    with Driver(cluster[0].port, "near", "replica") as driver:
        wait_until(lambda: not asks_owner(), what="the value is in the near cache")
        assert driver.command(".watch", "a") == CALLED
        assert asks_owner()
        assert driver.commit("PING", "INCR a") == [b"PONG", 2]
        assert driver.command(".get", "a") == b"2"


def test_a_lost_connection_watches_nothing(installed_redis):
    with Raw(installed_redis) as admin, Driver(installed_redis) as driver:
        assert driver.command(".watch", "a") == CALLED
        admin.command("CLIENT", "KILL", "TYPE", "normal")
        driver.command("GET", "a")  # meanwhile the handle sees that its connections are closed
        assert driver.commit("INCR a") == CALLED
        assert driver.commit("INCR a") == [1]


@pytest.mark.timing
def test_conflicts_end_and_no_fallback_answers(installed_redis):
    with Raw(installed_redis) as admin, Driver(installed_redis, "fallback", timeout_ms=1000) as driver:
        reply = driver.command(".watch", "a")
        while reply == CALLED:
            admin.command("INCR", "a")
            reply = driver.commit("INCR b")
        assert code_of(reply) == EAGAIN and admin.command("GET", "b") is None
        assert driver.command(".watch", "a") == CALLED
        admin.command("CLIENT", "PAUSE", 60_000, "WRITE")
        assert code_of(driver.attempt("GETEX", "a"))
        driver.attempt(".return", 1)
        assert driver.command("GETEX", "a") == b"fallback"


@pytest.mark.failover
@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_a_watch_begins_again_at_the_next_primary(new_cluster, fault):
    cluster = new_cluster(3, fast_arguments(lease_ms=1000))
    with Driver(seeds_of(cluster)) as driver, contextlib.ExitStack() as stack:
        assert driver.command(".watch", "a") == CALLED
        owner = cluster.primary("a")
        if fault == "kill":
            owner.kill()
        else:
            pause(owner)
            stack.callback(owner.kill)
        assert driver.command("INCR", "a") == 1
        assert driver.commit("INCR a") == CALLED
        assert driver.commit("INCR a") == [2]


@pytest.mark.long
def test_on_redis_cluster_a_transaction_has_one_slot_and_follows_it(tmp_path):
    with redis_cluster(tmp_path) as (ports, clients), Driver(ports[0]) as driver:
        assert code_of(driver.batch("atomic", "INCR a", "INCR b")[0]) == EUNSUPPORTED
        assert "CROSSSLOT" in str(driver.attempt(".watch", "a", "b"))
        assert driver.command(".watch", "a") == CALLED
        assert code_of(driver.commit("INCR b")) == EUNSUPPORTED

        old, new, _ = (client.execute_command("CLUSTER", "MYID") for client in clients)
        clients[1].execute_command("CLUSTER", "SETSLOT", slot_of("b"), "IMPORTING", old)
        clients[0].execute_command("CLUSTER", "SETSLOT", slot_of("b"), "MIGRATING", new)
        assert driver.batch("atomic", "INCR b", "INCR b") == [1, 2], "after ASK"
        for client in (clients[1], clients[0]):
            client.execute_command("CLUSTER", "SETSLOT", slot_of("b"), "NODE", new)
        assert driver.batch("atomic", "PING", "INCR b", "INCR {b}2") == [b"PONG", 3, 1], "after MOVED"
        assert driver.command(".watch", "b") == CALLED
        assert driver.commit("INCR b") == [4]
