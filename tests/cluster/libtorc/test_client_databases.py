"""libtorc at client ports: with a database in its URL, and with one address only."""

import subprocess

import pytest

from forwarder import Forwarder
from libtorc import EXAMPLES, PROGRAMS, Near, Shell, Writer
from other_servers import redis_servers
from ring_tool import USAGE, run_at, well
from seeds import generator
from torc_cluster import BENCH, PATIENCE, wait_until

EVERY_CONNECTION = PROGRAMS / "client-secure"


def run(*words):
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=30 * PATIENCE, check=False)
    return done.returncode, done.stdout


def url(port, database=3):
    return f"redis://127.0.0.1:{port}/{database}"


@pytest.mark.parametrize("port", [pytest.param("port", marks=pytest.mark.long), "direct_port"])
def test_every_kind_of_connection_uses_the_database(cluster, port):
    cluster[0].client().rpush("nothing", "for a BLPOP in the wrong database")
    cluster[0].client().rpush("b", "for a STRLEN in the wrong database")
    assert run(EVERY_CONNECTION, url(getattr(cluster[0], port))) == (0, "ok\n")
    assert [cluster[0].client(db=number).get("near") for number in (0, 3)] == [None, b"1"]


def test_a_command_goes_to_the_client_port_of_its_owner(cluster):
    with Shell(url(cluster[0].port)) as shell:
        for key in "abcdef":
            shell.say(f"BLPOP {key} 0")
            [client] = wait_until(lambda: [one for one in cluster[0].client().client_list()
                                           if "b" in one["flags"]])
            assert (client["laddr"], client["db"]) == (f"127.0.0.1:{cluster.primary(key).port}", "3")
            cluster[0].client(db=3).rpush(key, "job")
            assert shell.read() == f"[{key} job]"
            cluster.settle()


def test_the_near_cache_follows_its_database(cluster):
    own, other = cluster[1].client(db=3), cluster[1].client(db=4)
    own.set("k", "first")
    other.set("k", "swapped")
    with Near(url(cluster[0].port)) as near:
        near.wait_for_hits("k")
        assert near.get("k") == "first"
        own.set("k", "second")
        wait_until(lambda: near.get("k") == "second")
        near.wait_for_hits("k")
        own.swapdb(3, 4)
        wait_until(lambda: near.get("k") == "swapped")


def test_nothing_runs_in_database_0_if_the_database_is_refused(cluster):
    with Shell(url(cluster[0].port, 9999), connected=False) as shell:
        assert "SELECT 9999: ERR" in shell.connect_error
        assert "SELECT 9999: ERR" in shell.ask("SET k 1")
    cluster.settle()
    assert cluster[0].ask("GET", "k") is None


@pytest.mark.long
def test_a_user_who_has_only_that_database(new_cluster):
    node = new_cluster(1)[0]
    assert node.ask("ACL", "SETUSER", "ann", "on", ">pw", "~*", "&*", "+@all", "-@dangerous", "db=3") == b"OK"
    assert run(EVERY_CONNECTION, f"redis://ann:pw@127.0.0.1:{node.port}/3") == (0, "ok\n")
    assert "SELECT 4: NOPERM" in run(EVERY_CONNECTION, f"redis://ann:pw@127.0.0.1:{node.port}/4")[1]


def test_a_database_of_redis(tmp_path):
    with redis_servers(1, tmp_path) as (ports, _), Shell(url(ports[0])) as shell:
        assert shell.ask("SET k 1") == "OK"
        assert shell.ask("MOVE k 3").startswith("-ERR source and destination")


def test_a_client_port_does_not_ignore_the_request_id_of_keys_that_have_moved_apart(cluster):
    write = Writer().name("MSETNX", "a", 1, "b", 2)
    first, second = cluster[0].ask(*write), cluster[0].ask(*write)
    assert str(first) == str(second) and (first == 1 or str(first).startswith("CROSSSLOT")), first


def test_the_tools_refuse_a_database_that_they_would_not_obey(cluster, tmp_path):
    plain, third, file = f"127.0.0.1:{cluster[0].port}", url(cluster[0].port), tmp_path / "empty.rdb"
    well(cluster, "export", file)
    cluster[0].client().set("k", 1)
    for words in ((third, "import", file, "--flush", "--yes"), (plain, "import", third, "--flush", "--yes"),
                  (f"{plain},{third}", "delete", "*", "--yes"), (plain, "compare", third), (third, "status")):
        code, _, errors = run_at(*words)
        assert code == USAGE and "only database 0" in errors, words
    code, text = run(BENCH, "--requests", "1", "-s", third)
    assert code == USAGE and "only database 0" in text
    assert cluster[0].ask("KEYS", "*") == [b"k"]


@pytest.mark.parametrize("database", [0, pytest.param(3, marks=pytest.mark.long)])
def test_with_seed_only_every_kind_of_connection_passes_the_load_balancer(cluster, database):
    seen = []
    with Forwarder(lambda _, data: seen.append(data)) as forwarder:
        port = forwarder.balance([node.port for node in cluster.nodes], generator())
        assert run(EVERY_CONNECTION, url(port, database), "seed-only") == (0, "ok\n")
        assert run(EXAMPLES / "one_address", url(port, database)) == (0, "visits is 1\n")
    traffic = b"".join(seen)
    for command in (b"TORC.ONCE", b"DBSIZE", b"BLPOP", b"STRLEN", b"SUBSCRIBE", b"near", b"visits"):
        assert b"\n%s\r" % command in traffic


def test_with_seed_only_no_other_address_is_used(cluster):
    other = next(node for node in cluster.nodes if node is not cluster.primary("visits"))
    assert "MOVED" in run(EXAMPLES / "one_address", f"127.0.0.1:{other.direct_port}")[1]
    assert "only one" in run(EXAMPLES / "one_address", f"{url(other.port)},{url(other.direct_port)}")[1]
    assert other.ask("GET", "visits") is None
