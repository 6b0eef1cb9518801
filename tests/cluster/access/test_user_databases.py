"""A user is limited to some databases. The expected replies are those of Valkey 9.1."""

import pytest

from torc_cluster import pairs, parse_info
from users import EVERYTHING, add_user, error, forget_users, http_get, login, set_user

DENIED = "NOPERM No permissions to access database"


@pytest.fixture(autouse=True)
def tidy(cluster):
    yield
    forget_users(cluster)


@pytest.mark.parametrize("rules, described", [
    ("db=3,1,1", "db=1,3 -@all"), ("db=1 DB=02,+2147483647", "db=2,2147483647 -@all"),
    ("db=1 resetdbs", "resetdbs -@all"), ("db=1 alldbs", "-@all"), ("db=1 reset", "-@all"),
    ("(db=1) (alldbs)", "-@all (resetchannels db=1 -@all) (resetchannels -@all)")])
def test_rules_are_described(cluster, rules, described):
    set_user(cluster[0], "app", *rules.split())
    line = cluster[1].ask("ACL", "LIST")[0].decode()
    assert line == f"user app off sanitize-payload resetchannels {described}"


def test_wrong_rules_are_named(cluster):
    for rules, fault in [(["db=", "db=1,", "db=,1", "db=1,,2", "db=a", "db=-"], "Syntax error"),
                         (["db=-1", "db=2147483648", "db=" + "9" * 30],
                          "The provided database ID is out of range")]:
        for rule in rules:
            reply = cluster[0].ask("ACL", "SETUSER", "app", rule)
            assert error(reply).endswith(f"modifier '{rule}': {fault}")


def test_commands_need_the_databases_that_they_use(cluster):
    add_user(cluster[0], "app", *EVERYTHING, "db=1,2")
    before = int(parse_info(cluster[1].ask("INFO", "stats"))["acl_access_denied_db"])
    elsewhere = ["GET none", "DBSIZE", "KEYS *", "FLUSHDB", "WATCH none", "EVAL return 0", "MOVE none 1",
                 "COPY none other DB 1"]
    never = ["SELECT 0", "MOVE none 3", "COPY none other DB 3", "COPY none other DB 2 REPLACE db 3",
             "SWAPDB 1 3", "FLUSHALL", "SWAPDB 3 1"]
    with login(cluster[1], "app") as app:
        assert {error(app.attempt(*line.split())) for line in elsewhere + never} == {DENIED}
        assert app.command("PUBLISH", "channel", "x") == 0
        assert "not an integer" in error(app.attempt("SELECT", "x"))
        assert app.command("SWAPDB", 2, 2) == app.command("SELECT", 1) == b"OK"
        assert {error(app.attempt(*line.split())) for line in never} == {DENIED}
        assert [app.command("MOVE", "none", 2), app.command("COPY", "db", "3", "DB", 2)] == [0, 0]
    entry = pairs(cluster[1].ask("ACL", "LOG", 1)[0])
    assert (entry[b"reason"], entry[b"object"]) == (b"database", b"3")
    assert int(parse_info(cluster[1].ask("INFO", "stats"))["acl_access_denied_db"]) == (
        before + len(elsewhere) + 2 * len(never))
    assert cluster[2].ask("ACL", "DRYRUN", "app", "SELECT", 3) == (
        b"User app has no permissions to access database 3")
    assert pairs(cluster[2].ask("ACL", "GETUSER", "app"))[b"databases"] == b"db=1,2"


def test_the_dashboard_needs_all_databases(cluster):
    set_user(cluster[0], "default", "db=0")
    try:
        add_user(cluster[0], "app", *EVERYTHING, "db=0")
        assert [http_get(cluster[0], path, "app:pw").status for path in ("/", "/metrics")] == [403, 200]
    finally:
        set_user(cluster[0], "default", "alldbs")


def test_a_request_passes_one_selector_as_a_whole(cluster):
    add_user(cluster[0], "app", "+select", "(db=1 +get +move ~a*)", "(db=2 +get +move ~b*)")
    with login(cluster[2], "app") as app:
        assert app.command("SELECT", 1) == b"OK"
        assert app.command("GET", "a-none") is None
        assert error(app.attempt("GET", "b-none")) == "NOPERM No permissions to access a key"
        assert "NOPERM" in error(app.attempt("MOVE", "a-none", 2))


def test_a_transaction_is_checked_in_the_database_that_it_selects(cluster):
    add_user(cluster[0], "app", *EVERYTHING, "db=1", "(+select)")

    def queue(*lines):
        return [app.attempt(*line.split()) for line in ("MULTI", *lines)][-1]

    with login(cluster[1], "app") as app:
        queue("SELECT 1", "GET none")
        assert app.command("DISCARD") == b"OK"
        assert "NOPERM" in error(queue("GET none"))
        assert "EXECABORT" in error(app.attempt("EXEC"))
        queue("SELECT 1", "GET none")
        set_user(cluster[0], "app", "-echo")  # so that EXEC checks again
        assert app.command("EXEC") == [b"OK", None]
        assert "NOPERM" in error(queue("SELECT 2", "GET none"))
        assert "EXECABORT" in error(app.attempt("EXEC"))
        assert queue("GET none") == b"QUEUED"
        set_user(cluster[0], "app", "db=0")
        assert "NOPERM" in error(app.attempt("EXEC"))


@pytest.mark.parametrize("keys", [[], ["none"], ["none", "other", "third"]], ids=len)
def test_a_script_is_checked_in_the_database_that_it_selects(cluster, keys):
    add_user(cluster[0], "app", *EVERYTHING, "db=1,2", "(+select db=3)", "(+get db=4 ~*)")
    script = """local before = redis.acl_check_cmd('set', 'none', 1)
                redis.call('get', 'none')
                redis.call('select', ARGV[1])
                local may = redis.acl_check_cmd('get', 'none')
                return {before, may, type(redis.pcall('get', 'none'))}"""
    for node in cluster.nodes:
        with login(node, "app") as app:
            assert app.command("SELECT", 1) == b"OK"
            assert app.command("EVAL", script, len(keys), *keys, 2) == [1, 1, b"boolean"]
            assert app.command("EVAL", script, len(keys), *keys, 3) == [1, None, b"table"]
            assert "ACL failure in script" in error(app.attempt("EVAL", script, len(keys), *keys, 0))
