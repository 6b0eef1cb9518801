"""Users' rules hold at every node, for open connections, and in scripts and transactions."""

import hashlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from torc_cluster import ROOT, encode, key_for, pairs, parse_info, wait_until
from users import EVERYTHING, add_user, code, error, forget_users, login, set_user, try_login

DENIED_IN_SCRIPT = "ACL failure in script: No permissions to access a key"


@pytest.fixture(autouse=True)
def tidy(cluster):
    yield
    forget_users(cluster)


def key_at(cluster, node, prefix):
    primaries = cluster.primaries()
    return key_for(lambda slot: primaries[slot] is node, prefix)


def test_a_change_holds_at_every_node_when_it_is_answered(cluster):
    add_user(cluster[0], "app", *EVERYTHING)
    clients = [login(node, "app", direct=direct) for node in cluster.nodes for direct in (False, True)]
    for turn in range(9):
        set_user(cluster[turn % 3], "app", "-echo")
        assert {code(client.attempt("ECHO", "x")) for client in clients} == {"NOPERM"}
        set_user(cluster[turn % 3], "app", "+@all")
        assert {client.command("ECHO", "x") for client in clients} == {b"x"}


def test_rules_for_default_reach_connections_that_never_logged_in(cluster):
    with cluster[1].raw() as plain:
        assert plain.command("ECHO", "x") == b"x"
        set_user(cluster[0], "default", "-echo")
        reply = plain.attempt("ECHO", "x")
        set_user(cluster[0], "default", "+@all")
    assert error(reply) == "NOPERM User default has no permissions to run the 'echo' command"


def test_a_user_without_cluster_info_sees_no_cluster(cluster):
    """JuiceFS takes a server for a cluster if the reply or the error has one of these texts."""
    add_user(cluster[0], "juicefs", *EVERYTHING, "-cluster|info")
    with login(cluster[1], "juicefs") as client:
        assert not re.search("cluster mode|cluster_state:", error(client.attempt("CLUSTER", "INFO")))


def test_concurrent_changes_of_one_user_all_count(cluster):
    patterns = [f"~p{number}" for number in range(18)]
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda number: set_user(cluster[number % 3], "app", patterns[number]), range(18)))
    for node in cluster.nodes:
        assert sorted(pairs(node.ask("ACL", "GETUSER", "app"))[b"keys"].decode().split()) == sorted(patterns)


def test_a_user_is_described_as_in_redis_7_2(cluster):
    add_user(cluster[0], "app", "%R~a", "%W~a", "%w~b", "&c", "+@READ", "-GET", "+config|get", "+get",
             "-config",
             "+select|1", "(+set ~x)")
    line = (f"user app on sanitize-payload #{hashlib.sha256(b'pw').hexdigest()} ~a %W~b resetchannels &c "
            "-@all +@read +get -config +select|1 (~x resetchannels -@all +set)")
    assert cluster[2].ask("ACL", "LIST") == [line.encode(),
                                             b"user default on nopass sanitize-payload ~* &* +@all"]
    assert len({cluster[0].ask("ACL", "GENPASS") for _ in range(3)}) == 3
    assert [len(cluster[0].ask("ACL", "GENPASS", *bits)) for bits in ([], [5], [4096])] == [64, 2, 1024]


@pytest.mark.parametrize("rules, words", [
    (["+nothing"], "Unknown command"), ([f"~{n}" for n in range(1025)], "Too many rules"),
    (["()"] * 65, "Too many selectors"), (["(~a) +get)"], "Syntax error"), (["+select|a b"], "Syntax error"),
    ([b"~a\0b"], "Syntax error"), (["~" + "x" * 40000, "&" + "x" * 40000], "at most 65536 bytes")])
def test_a_bad_rule_changes_nothing(cluster, rules, words):
    add_user(cluster[0], "app")
    before = cluster[1].ask("ACL", "LIST")
    assert words in error(cluster[1].ask("ACL", "SETUSER", "app", "off", *rules))
    assert cluster[1].ask("ACL", "LIST") == before


def waiting_clients(cluster, name):
    """Clients of the user "app" that wait for that channel or list."""
    clients = [login(cluster[1], "app") for _ in range(4)]
    blocked = int(parse_info(cluster[1].ask("INFO", "clients"))["blocked_clients"])
    for client, command in zip(clients, ("SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE")):
        assert client.command(command, name)[2] == 1
    clients[3].send(encode("BLPOP", name, 0))
    wait_until(lambda: int(parse_info(cluster[1].ask("INFO", "clients"))["blocked_clients"]) > blocked)
    return clients


def test_deleting_a_user_closes_its_connections(cluster):
    add_user(cluster[0], "app", *EVERYTHING)
    clients = [login(node, "app") for node in cluster.nodes] + waiting_clients(cluster, "news")
    assert cluster[2].ask("CLIENT", "LIST").count(b" user=app ") == len(clients)
    assert clients[0].command("ACL", "DELUSER", "app") == 1
    assert {client.rest() for client in clients} == {b""}
    assert {code(try_login(node, "app", "pw")) for node in cluster.nodes} == {"WRONGPASS"}


def test_only_waiting_clients_that_lose_their_permission_are_closed(cluster):
    add_user(cluster[0], "app", *EVERYTHING)
    losers, keepers = waiting_clients(cluster, "lost"), waiting_clients(cluster, "kept")
    set_user(cluster[0], "app", "resetkeys", "resetchannels", "~kept", "&kept")
    assert {client.rest() for client in losers} == {b""}
    for command in ("PUBLISH", "SPUBLISH", "RPUSH"):
        cluster[2].ask(command, "kept", "value")
    assert {client.reply()[-1] for client in keepers} == {b"value"}
    assert cluster[0].ask("CLIENT", "KILL", "USER", "app") == len(keepers)


def test_scripts_obey_the_caller_wherever_they_run(cluster):
    add_user(cluster[0], "app", "+@all", "~mine*", "~{mine*}:ok")
    near, far = (key_at(cluster, node, "mine") for node in cluster.nodes[:2])
    body = ("for i = 1, tonumber(ARGV[2]) do end for _, key in ipairs(KEYS) do redis.call('incr', key) end "
            "return redis.call('set', ARGV[1], #ARGV)")
    library = f"#!lua name=acl\nredis.register_function('put', function(KEYS, ARGV) {body} end)"
    assert cluster[2].ask("FUNCTION", "LOAD", library) == b"acl"
    calls = [("EVAL", body), ("EVALSHA", cluster[2].ask("SCRIPT", "LOAD", body)), ("FCALL", "put")]
    cases = [(call, keys, 0) for call in calls for keys in ([], [near], [far], [far, near])]
    cases += [(calls[0], keys, 500000) for keys in ([], [far], [far, near])]  # long enough for a helper
    with login(cluster[0], "app") as client:
        def in_transaction(*words):
            assert (client.command("MULTI"), client.command(*words)) == (b"OK", b"QUEUED")
            return client.command("EXEC")[0]

        for call, keys, steps in cases:
            for run in (client.attempt, in_transaction):
                assert run(*call, len(keys), *keys, f"{{{far}}}:ok", steps) == b"OK"
                assert client.command("GETDEL", f"{{{far}}}:ok") == b"2"
                assert DENIED_IN_SCRIPT in error(run(*call, len(keys), *keys, f"{{{far}}}:no", steps))
    assert cluster[0].ask("EXISTS", f"{{{far}}}:no") == 0
    assert pairs(cluster[1].ask("ACL", "LOG")[0])[b"context"] == b"lua"
    assert cluster[2].ask("FUNCTION", "DELETE", "acl") == b"OK"


@pytest.mark.parametrize("rules, executed",
                         [(["-set"], False), (["resetkeys", "~a"], False), (["-evalsha"], False),
                                             (["-eval", "-del"], True)])
def test_exec_checks_its_commands_against_new_rules(cluster, rules, executed):
    add_user(cluster[0], "app", *EVERYTHING)
    sha = cluster[1].ask("SCRIPT", "LOAD", "return redis.pcall('del', 'a')")
    with login(cluster[1], "app") as client:
        for words in (["MULTI"], ["SET", "a", 1], ["SET", "b", 1], ["EVALSHA", sha, 0]):
            client.attempt(*words)
        set_user(cluster[0], "app", *rules)
        reply = client.attempt("EXEC")
        assert "ACL failure" in error(reply[2]) if executed else code(reply) == "EXECABORT"
        assert client.command("PING") == b"PONG"
    assert cluster[0].ask("EXISTS", "a", "b") == (2 if executed else 0)


def test_no_wrapper_or_mode_lifts_the_rules(cluster):
    add_user(cluster[0], "app", "+@all", "~mine")
    once = ("TORC.ONCE", "ac" * 16, 1, 0, 0)
    with login(cluster[1], "app") as client:
        assert code(client.attempt(*once, "SET", "other", 1)) == "NOPERM"
        assert client.command(*once, "SET", "mine", 1) == b"OK"
        assert code(client.attempt("TORC.LOCK", "other", "me", 1000)) == "NOPERM"
        assert code(client.attempt("PSUBSCRIBE", "__keyspace@0__:*")) == "NOPERM"
        for wrapper in ((), once):
            reply = client.attempt(*wrapper, "torc.all.write", "mine", "SET", "other", 1)
            assert "unknown command" in error(reply)
        for words in (["SELECT", 1], ["CLIENT", "TRACKING", "ON"], ["CLIENT", "TRACKING", "OFF"],
                      ["READONLY"]):
            assert client.command(*words) == b"OK"
            assert code(client.attempt("GET", "other")) == "NOPERM"
            assert client.command("GET", "mine") is None  # still in database 1


def test_commands_newer_than_redis_7_check_their_keys(cluster):
    add_user(cluster[0], "app", "+@all", "%W~w", "%R~r")
    with login(cluster[1], "app") as client:
        for line in ("SET w v IFEQ old", "MSETEX 2 w 1 r 1", "HGETDEL w FIELDS 1 f", "HEXPIRE r 1 FIELDS 1 f",
                     "DELEX r", "DIGEST w"):
            assert code(client.attempt(*line.split())) == "NOPERM", line
        assert client.command("MSETEX", 1, "w", "r") == 1


def test_refusals_are_logged_and_counted(cluster):
    node = cluster[1]
    add_user(node, "app", "+get", "+publish", "+multi")
    before = parse_info(node.ask("INFO", "stats"))
    with login(node, "app") as client:
        for words in (["GET", "k"], ["PING"], ["GET", "k"], ["AUTH", "eve", "x"], ["MULTI"],
                      ["PUBLISH", "c", "m"]):
            client.attempt(*words)
    entries = node.client().acl_log()
    fields = ("reason", "context", "object", "username", "count")
    assert [[entry[name] for name in fields] for entry in entries] == [
        ["channel", "multi", "c", "app", 1], ["auth", "toplevel", "AUTH", "eve", 1],
        ["key", "toplevel", "k", "app", 2], ["command", "toplevel", "ping", "app", 1]]
    assert entries[0]["client-info"]["user"] == "app"
    after = parse_info(node.ask("INFO", "stats"))
    names = [f"acl_access_denied_{kind}" for kind in ("auth", "cmd", "key", "channel")]
    assert [int(after[name]) - int(before[name]) for name in names] == [1, 1, 2, 1]
    with login(node, "app") as client:
        for number in range(140):
            client.attempt("GET", f"{number:x<2000}")
    assert [len(pairs(entry)[b"object"]) for entry in node.ask("ACL", "LOG", 1000)] == [1024] * 128


def test_the_manual_lists_every_command_that_shows_names_of_keys(cluster):
    manual = " ".join(path.read_text() for path in (ROOT / "docs").glob("*.md"))
    (recipe,) = re.findall(r"To hide names, forbid (.*?), and allow no", " ".join(manual.split()))
    rules = ["-" + name.lower().replace(" ", "|") for name in re.findall("`(.*?)`", recipe)]
    add_user(cluster[0], "blind", "~own:*", "+@all", *rules)

    def finds_keys(row):
        """It reads the keyspace, and names no key that a pattern could be checked against."""
        return {b"@keyspace", b"@read"} <= set(row[6]) and all(b"not_key" in spec[1] for spec in row[8])

    rows = [row for command in cluster[0].ask("COMMAND") for row in command[9] or [command]]
    showing = [row for row in rows if finds_keys(row) and row[0] != b"dbsize"  # only a number
               or re.search(rb"getkeysin|tracking$|^monitor|(log|hotkeys)\|get$", row[0])]
    assert {b"keys", b"scan", b"clusterscan", b"randomkey"} <= {row[0] for row in showing}
    for name, arity, *_ in showing:
        words = name.split(b"|")
        verdict = cluster[0].ask("ACL", "DRYRUN", "blind", *words, *["0"] * (abs(arity) - len(words)))
        assert b"no permissions to run" in verdict, name
