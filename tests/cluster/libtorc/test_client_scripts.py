"""Scripts and other commands with movable keys through libtorc: at their keys' owner, in order, and once."""

import contextlib
import hashlib
import subprocess

import pytest

from libtorc import ETIMEOUT, EXAMPLES, PROGRAMS, seeds_of
from libtorc_driver import CALLED, FORMS, Driver, code_of
from recovery import epoch, fast_arguments, wait_recovered
from torc_cluster import PATIENCE, encode, wait_until

APPEND = "return redis.call('append', KEYS[1], ARGV[1])"


def check_order(driver, form):
    commands, expected = [], []
    for number in range(30):
        key = f"{form}:{number}"
        commands += [f"SET {key} a", ["EVAL", APPEND, 1, key, "bb"], f"APPEND {key} c", f"GETDEL {key}",
                     f"RPUSH {key} 2 1", f"SORT {key}", f"LMPOP 1 {key} LEFT", f"LPOP {key}"]
        expected += [b"OK", 3, 4, b"abbc", 2, [b"1", b"2"], [key.encode(), [b"2"]], b"1"]
    assert driver.batch(form, *commands) == expected


def test_they_keep_their_order_in_each_form(cluster):
    with Driver(cluster[0].port) as driver:
        for form in FORMS:
            check_order(driver, form)


def test_a_script_does_not_overtake_its_load(cluster):
    with Driver(cluster[0].port) as driver:
        for form in FORMS:
            commands, expected = [], []
            for number in range(6):
                key, script = f"{form}:{number}", f"{APPEND} -- {form} {number}"
                sha = hashlib.sha1(script.encode()).hexdigest()
                commands += [["SCRIPT", "LOAD", script], ["EVALSHA", sha, 1, key, "a"], f"APPEND {key} b"]
                expected += [sha.encode(), 1, 2]
            library = f"#!lua name=late\nredis.register_function('late', function() return '{form}' end)"
            commands += [["FUNCTION", "LOAD", library], *(f"FCALL late 1 {key}" for key in "abcdef")]
            expected += [b"late", *[form.encode()] * 6]
            assert driver.batch(form, *commands) == expected
            assert driver.command("FUNCTION", "DELETE", "late") == b"OK"


def use_each_function(driver):
    check_order(driver, "pipeline")
    assert driver.batch("atomic", "SET a x", "SET b y") == [b"OK"] * 2
    assert driver.command(".watch", "a") == CALLED
    assert driver.command(".script", APPEND, 1, "a", "x") == 2
    assert driver.commit("APPEND b y") == CALLED
    assert driver.commit("APPEND b y") == [2]
    driver.command(".invalidate", "a")
    assert driver.command(".load", "a", 600_000, 0, 0) == CALLED
    assert driver.command(".return", 0, "loaded") == driver.command("GET", "a") == b"loaded"


@pytest.mark.parametrize("database, options", [(0, []), (3, []), (3, ["seed_only"])],
                         ids=["plain", "database", "one address"])
def test_each_function_works_before_and_after_a_fork(cluster, database, options):
    with Driver(f"redis://127.0.0.1:{cluster[0].port}/{database}", *options) as driver:
        use_each_function(driver)
        assert driver.command(".watch", "a") == CALLED
        assert driver.command(".fork") == CALLED
        use_each_function(driver)
        assert driver.command(".return", 0) == 0
        assert driver.commit("DEL b") == CALLED, "the parent has seen the child's writes"
        assert driver.commit("DEL b") == [1]
    with cluster[0].raw() as raw:
        raw.command("SELECT", database)
        assert raw.command("KEYS", "*") == [b"a"]


@pytest.mark.parametrize("options", [(), ("replica",)], ids=["primary", "replica"])
def test_they_may_use_keys_that_they_do_not_name(cluster, options):
    read = "return redis.call('mget', 'weight:a', 'weight:b')"
    with Driver(cluster[0].port, *options) as driver:
        driver.batch("blocking", "MSET weight:a 2 weight:b 1", "RPUSH list a b")
        assert driver.batch("futures", ["EVAL", read, 1, "list"], ["EVAL_RO", read, 1, "list"],
                            "SORT_RO list BY weight:*", "SORT list BY weight:* STORE sorted") == [
            [b"2", b"1"], [b"2", b"1"], [b"b", b"a"], 2]


def test_a_key_can_go_to_another_database(cluster):
    with Driver(cluster[0].port) as driver:
        assert driver.batch("pipeline", "SET k 1", "COPY k k DB 1", "MOVE k 2", "GET k") == [
            b"OK", 1, 1, None]


def test_a_script_object_loads_itself_once(installed_redis):
    with Driver(installed_redis) as driver:
        for key in ("a", "b"):
            driver.batch("blocking", "SCRIPT FLUSH", "CONFIG RESETSTAT")
            assert [driver.command(".script", APPEND, 1, key, "x\0") for _ in range(3)] == [2, 4, 6]
            assert b"cmdstat_eval:calls=1," in driver.command("INFO", "commandstats")
        assert driver.command(".script", "return #KEYS + #ARGV", 0) == 0
        assert "Error compiling" in str(driver.attempt(".script", "retur", 0))


@pytest.mark.long
@pytest.mark.parametrize("change", ["SCRIPT FLUSH", "ACL SETUSER ann resetpass", "ACL SETUSER ann resetkeys"])
def test_a_refusal_after_a_lost_reply_leaves_the_outcome_unknown(new_cluster, change):
    node = new_cluster(1)[0]
    assert node.ask("ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@all") == b"OK"
    with Driver(f"redis://ann:pw@127.0.0.1:{node.port}") as driver, node.raw() as other:
        assert driver.command(".script", APPEND, 1, "k", "x") == 1
        other.command("CLIENT", "PAUSE", 60_000, "WRITE")
        driver.send(encode(".script", APPEND, 1, "k", "y"))
        wait_until(lambda: b" flags=b " in other.command("CLIENT", "LIST"), what="the script waits")
        other.command(*change.split())
        other.command("CLIENT", "KILL", "TYPE", "normal")
        other.command("CLIENT", "UNPAUSE")
        reply = driver.reply()
        assert code_of(reply) == ETIMEOUT and "may or may not" in str(reply)


@contextlib.contextmanager
def mixed_load(cluster, *options):
    """Runs tests/programs/client_mixed.c. Gives a function that waits for more of its rounds."""
    def rounds():
        reply = cluster[0].ask("GET", "rounds")
        return int(reply) if isinstance(reply, bytes) else 0

    def go_on(count=40):
        goal = rounds() + count
        wait_until(lambda: process.poll() is not None or rounds() >= goal, 60, "the load goes on")

    with subprocess.Popen([PROGRAMS / "client-mixed", seeds_of(cluster), *options], stdin=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as process:
        try:
            go_on()
            yield go_on
            errors = process.communicate(timeout=60 * PATIENCE)[1]
            assert process.returncode == 0 and not errors, errors
        finally:
            process.kill()


def test_threads_share_scripts_transactions_and_loads(cluster):
    with mixed_load(cluster, "all") as go_on:
        go_on(10)
    assert cluster[0].ask("GET", "watched") == cluster[0].ask("GET", "rounds")


@pytest.mark.failover
def test_scripts_count_once_through_kills(new_cluster):
    cluster = new_cluster(3, fast_arguments(lease_ms=1000))
    with mixed_load(cluster) as go_on:
        for node in cluster.nodes[1:]:
            before = epoch(cluster, cluster[0])
            node.kill()
            go_on()
            node.start().wait_answers()
            wait_recovered(cluster, after=before, limit=60)
            go_on()


@pytest.mark.long
def test_scripts_keep_their_order_while_their_keys_change_groups(new_cluster):
    cluster = new_cluster(3)
    with mixed_load(cluster) as go_on:
        for change in ("ADD mixed PREFIXES mixed:", "REMOVE mixed"):
            cluster[0].kept_raw().command("TORC.GROUP", *change.split())
            go_on(200)


@pytest.mark.parametrize("name, said", [
    ("script", "allowed\nallowed\nrefused\n"),
    ("transaction", "bob has 40\nbob has 80\nalice cannot pay\n"),
    ("leased_load", "loading price:7\n8 processes have the price\n")], ids=["script", "transaction", "load"])
def test_the_example(cluster, name, said):
    done = subprocess.run([EXAMPLES / name, seeds_of(cluster)], capture_output=True, text=True,
                          timeout=60 * PATIENCE, check=False)
    assert (done.returncode, done.stdout) == (0, said), done.stderr
