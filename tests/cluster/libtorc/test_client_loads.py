"""torc_get_or_load beside writes, and its form with a lease. A test plays the loader, so it decides what
happens during a load."""

import contextlib

import pytest

from libtorc import ENOTFOUND
from libtorc_driver import CALLED, EIO, EUNSUPPORTED, Driver, code_of
from torc_cluster import Raw, encode, slot_of, wait_until

NO_LEASE, LEASE = -1, 600_000
ALWAYS_EARLY = 10**15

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
