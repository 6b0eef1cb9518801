"""torc_get_or_load beside writes, and its form with a lease. A test plays the loader, so it decides what
happens during a load."""

import contextlib
import pathlib
import re

import pytest

from libtorc import ENOTFOUND
from libtorc_driver import CALLED, EIO, EUNSUPPORTED, Driver, code_of
from relay import Relay
from torc_cluster import Raw, encode, slot_of, wait_until

NO_LEASE, LEASE = -1, 600_000
ALWAYS_EARLY = 10**15
# Parts of the requests that read the key, ask for a lease, and return a lease.
READ, ACQUIRE, RETURN = b"$3\r\nGET\r\n", b"has_waited, old", b"== ARGV[1] then return"

both_forms = pytest.mark.parametrize("lease_ms", [NO_LEASE, LEASE], ids=["plain", "leased"])


def load(lease_ms=LEASE, early_ms=0, absent_ttl_ms=0):
    return ".load", "k", lease_ms, early_ms, absent_ttl_ms


@pytest.fixture(params=["torc", pytest.param("redis", marks=pytest.mark.long)])
def port(request):
    """Of the key's owner. Debian's Redis has no SET IFEQ."""
    if request.param == "redis":
        return request.getfixturevalue("installed_redis")
    return request.getfixturevalue("cluster").primary("k").port


@pytest.fixture
def other(port):
    with Raw(port) as raw:
        yield raw


@pytest.fixture
def driver(port):
    with Driver(port) as process:
        yield process


@contextlib.contextmanager
def waiting(port, count):
    """Processes that have asked for the lease."""
    def clients_with_scripts():
        return {line.split()[0] for line in raw.command("CLIENT", "LIST").splitlines()
                if b" cmd=eval " in line}

    with contextlib.ExitStack() as stack, Raw(port) as raw:
        before = clients_with_scripts()
        drivers = [stack.enter_context(Driver(port)) for _ in range(count)]
        for process in drivers:
            process.send(encode(*load()))
        wait_until(lambda: len(clients_with_scripts() - before) == count, 30, "all wait for the lease")
        yield drivers


@both_forms
def test_an_early_reload_replaces_only_what_it_has_read(driver, other, lease_ms):
    for write, result, left in (("PING", (0, "loaded"), b"loaded"), ("PING", (ENOTFOUND,), None),
                                ("SET k new", (0, "loaded"), b"new"), ("SET k new", (ENOTFOUND,), b"new"),
                                ("DEL k", (0, "loaded"), None)):
        other.command("SET", "k", "old", "EX", 600)
        assert driver.command(*load(lease_ms, ALWAYS_EARLY, absent_ttl_ms=600_000)) == CALLED
        other.command(*write.split())
        driver.command(".return", *result)
        assert other.command("GET", "k") == left, (write, result)


@both_forms
def test_a_write_of_the_same_handle_outdates_a_load(driver, other, lease_ms):
    for form, write in (("blocking", "DEL k"), ("futures", "UNLINK a k"), ("atomic", "DEL k"),
                        ("callbacks", ["EVAL", "redis.call('del', KEYS[1])", 1, "k"]),
                        ("pipeline", "FLUSHDB")):
        for result in ((ENOTFOUND,), (0, "old")):
            assert driver.command(*load(lease_ms, absent_ttl_ms=600_000)) == CALLED
            driver.batch(form, write)
            driver.attempt(".return", *result)
            assert other.command("KEYS", "*") == [], write
    assert driver.command(*load(lease_ms)) == CALLED
    driver.batch("atomic", "SADD loaded k", "GET k")  # neither writes the key
    assert driver.command(".return", 0, "new") == other.command("GET", "k") == b"new"


def test_without_scripts_only_the_plain_form_works(installed_redis):
    with Raw(installed_redis) as other, Driver(installed_redis) as driver:
        other.command("ACL", "SETUSER", "default", "-@scripting")
        assert code_of(driver.attempt(*load())) == EUNSUPPORTED
        other.command("SET", "k", "old", "EX", 600)
        assert driver.command(*load(NO_LEASE, ALWAYS_EARLY)) == CALLED
        assert driver.command(".return", 0, "new") == other.command("GET", "k") == b"new"


def test_one_of_eight_processes_loads(port, driver, other):
    assert driver.command(*load()) == CALLED
    with waiting(port, 7) as waiters:
        (lease,) = other.command("KEYS", "*")
        assert lease.startswith(b"k#lease:") and slot_of(lease) == slot_of("k")
        assert driver.command(".return", 0, "value") == b"value"
        assert [waiter.reply() for waiter in waiters] == [b"value"] * 7
    assert other.command("KEYS", "*") == [b"k"]
    assert other.command("GET", "k") == b"value" and other.command("TTL", "k") > 0


@pytest.mark.timing
def test_those_who_wait_learn_that_there_is_no_value(port, driver):
    assert driver.command(*load()) == CALLED
    with waiting(port, 2) as waiters:
        assert code_of(driver.attempt(".return", ENOTFOUND)) == ENOTFOUND
        assert [code_of(waiter.reply()) for waiter in waiters] == [ENOTFOUND] * 2
    assert driver.command(*load()) == CALLED, "a later call asks the source again"


def test_a_dead_loader_and_a_failed_one_are_replaced(port, driver, other):
    assert driver.command(*load(lease_ms=100)) == CALLED
    driver.kill()
    with Driver(port) as second:
        assert second.command(*load()) == CALLED
        with waiting(port, 1) as (third,):
            assert code_of(second.attempt(".return", EIO)) == EIO
            assert third.reply() == CALLED
            assert third.command(".return", 0, "value") == other.command("GET", "k") == b"value"


@pytest.mark.parametrize("loss", ["invalidated", "expired"])
def test_a_lost_lease_stores_nothing(port, driver, other, loss):
    assert driver.command(*load(LEASE if loss == "invalidated" else 1)) == CALLED
    with Driver(port) as second:
        if loss == "invalidated":
            second.command(".invalidate", "k")
        assert second.command(*load()) == CALLED
        assert driver.command(".return", 0, "old") == b"old"
        assert other.command("GET", "k") is None
        assert second.command(".return", 0, "new") == other.command("GET", "k") == b"new"
        second.command(".invalidate", "k")
        assert other.command("KEYS", "*") == []


def test_a_wait_has_an_end_and_a_reload_has_no_wait(port, driver, other):
    assert driver.command(*load()) == CALLED
    with Driver(port) as second:
        assert second.command(*load(lease_ms=10)) == CALLED
        assert second.command(".return", 0, "own") == b"own"
        assert other.command("GET", "k") is None
        driver.command(".return", 0, "first")
        assert driver.command(*load(early_ms=ALWAYS_EARLY)) == CALLED
        assert second.command(*load(early_ms=ALWAYS_EARLY)) == b"first"


# ---- the three promises ----

@pytest.fixture
def relay(port):
    with Relay(port) as carrier:
        yield carrier


@contextlib.contextmanager
def threads_of_a_process(relay, count):
    with Driver(relay.port, "seed_only", threads=count) as process:
        for thread in process.threads:
            thread.process = process.process
        yield process.threads


def begin_load(thread, relay):
    """Returns when the thread has read the key, and waits for a load or runs its own loader."""
    def is_waiting():
        stats = pathlib.Path(f"/proc/{thread.process.pid}/task").glob("*/stat")
        return all(stat.read_text().rsplit(")", 1)[1].split()[0] == "S" for stat in stats)

    reads = relay.count(READ)
    thread.send(encode(*load()))
    relay.wait_for(READ, reads + 1)
    wait_until(lambda: relay.is_answered() and is_waiting())


@pytest.mark.parametrize("earlier", [(0, "old"), (ENOTFOUND,)], ids=["row", "no-row"])
@pytest.mark.parametrize("first_lease_ms", [LEASE, NO_LEASE], ids=["leased", "plain"])
def test_a_read_after_an_invalidation_takes_no_older_load(relay, driver, first_lease_ms, earlier):
    with threads_of_a_process(relay, 2) as (first, later):
        assert first.command(*load(first_lease_ms)) == CALLED
        driver.command(".invalidate", "k")
        begin_load(later, relay)
        first.attempt(".return", *earlier)
        assert later.reply() == CALLED
        assert later.command(".return", 0, "new") == b"new"


def test_a_read_after_an_invalidation_takes_no_value_that_a_failed_reload_has_kept(relay, driver, other):
    other.command("SET", "k", "old", "EX", 600)
    with threads_of_a_process(relay, 2) as (first, later):
        assert first.command(*load(early_ms=ALWAYS_EARLY)) == CALLED
        driver.command(".invalidate", "k")
        begin_load(later, relay)
        assert first.command(".return", EIO) == b"old"
        assert later.reply() == CALLED
        assert later.command(".return", 0, "new") == b"new"


def test_without_a_lease_a_read_takes_no_older_load(relay, other):
    other.command("RPUSH", "k", "as during an outage, the key cannot be read")
    with threads_of_a_process(relay, 2) as (first, later):
        assert first.command(*load()) == CALLED
        begin_load(later, relay)
        assert first.command(".return", 0, "old") == b"old"
        assert later.reply() == CALLED
        assert later.command(".return", 0, "new") == b"new"


def test_threads_share_an_older_load_whose_lease_is_confirmed(relay):
    with threads_of_a_process(relay, 3) as (first, *later):
        assert first.command(*load()) == CALLED
        for thread in later:
            begin_load(thread, relay)
        assert first.command(".return", 0, "row") == b"row"
        assert [thread.reply() for thread in later] == [b"row"] * 2
    assert relay.count(ACQUIRE) == 1


@pytest.mark.timing
def test_a_lease_is_returned_although_its_request_is_executed_late(relay, other):
    with Driver(relay.port, "seed_only", timeout_ms=200) as process:
        wait_until(lambda: process.attempt("PING") == b"PONG")
        relay.hold(ACQUIRE)
        assert process.command(*load()) == CALLED
        assert process.command(".return", 0, "row") == b"row"
        relay.wait_for(RETURN, 2)
        before = scripts_run(other)
        relay.release()
        wait_until(lambda: scripts_run(other) > before + 1 and other.command("KEYS", "*") == [], 30)


def scripts_run(raw):
    return sum(map(int, re.findall(rb"cmdstat_eval:calls=(\d+)", raw.command("INFO", "commandstats"))))


@pytest.mark.timing
@pytest.mark.parametrize("trouble", ["the end is lost", "the node is avoided"])
def test_a_lease_is_returned_when_the_node_answers_again(relay, other, trouble):
    with Driver(relay.port, "seed_only", timeout_ms=200) as process:
        wait_until(lambda: process.attempt("PING") == b"PONG")
        assert process.command(*load()) == CALLED
        relay.hold(b"")
        if trouble == "the node is avoided":
            assert process.command(".load", "another", LEASE, 0, 0) == CALLED
            process.command(".return", 0, "row")
        assert process.command(".return", 0, "row") == b"row"
        relay.wait_for(RETURN, 2)
        assert len(other.command("KEYS", "k#lease:*")) == 1
        relay.words = ()  # what was held stays so
        wait_until(lambda: other.command("KEYS", "*") == [], 30)


def test_a_call_waits_for_two_other_processes_and_then_loads(relay, driver, other):
    assert driver.command(*load()) == CALLED
    (lease,) = other.command("KEYS", "*")
    with Driver(relay.port, "seed_only") as waiter:
        waiter.send(encode(*load()))
        for holder in ("second", "third"):
            relay.wait_for(ACQUIRE, relay.count(ACQUIRE) + 3)
            assert not waiter.has_replied()
            other.command("SET", lease, holder)
        assert waiter.reply() == CALLED
        assert waiter.command(".return", 0, "own") == b"own"
    assert other.command("KEYS", "*") == [lease]


def test_a_load_of_another_thread_is_one_of_the_two(relay, other):
    with threads_of_a_process(relay, 2) as (first, later):
        assert first.command(*load()) == CALLED
        (lease,) = other.command("KEYS", "*")
        other.command("SET", lease, "second")
        begin_load(later, relay)
        first.command(".return", 0, "old")
        relay.wait_for(ACQUIRE, 4)
        assert not later.has_replied()
        other.command("SET", lease, "third")
        assert later.reply() == CALLED
        assert later.command(".return", 0, "own") == b"own"


def test_a_thread_whose_loader_hangs_is_replaced_after_its_lease(relay):
    with threads_of_a_process(relay, 2) as (first, later):
        assert first.command(*load(lease_ms=50)) == CALLED
        assert later.command(*load()) == CALLED
        assert later.command(".return", 0, "new") == b"new"
        assert first.command(".return", 0, "old") == b"old"
