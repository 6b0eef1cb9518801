"""Each command of the node's table either works through libtorc, in all four forms, or is refused with a
reason. Its arguments come from COMMAND DOCS, so a new command is tried without a change here.

The user may not run administrative commands. Of those, the test shows only that they reach a server."""

import itertools

import pytest

from libtorc import EINVAL
from libtorc_driver import FORMS, Driver, code_of
from other_servers import redis_cluster, server_program
from torc_cluster import Raw, running_server

USER = "ACL SETUSER app on >secret ~* &* +@all -@admin -migrate".split()
REFUSED = set(b"""asking auth client|reply client|tracking discard exec hello monitor multi psubscribe psync
punsubscribe quit readonly readwrite replconf reset script|debug select ssubscribe subscribe sunsubscribe sync
unsubscribe unwatch watch""".split())
# What a command's key holds, by the command's group.
VALUES = {b"string": "SET KEY 1", b"bitmap": "SET KEY 1", b"generic": "RPUSH KEY 1", b"list": "RPUSH KEY 1",
          b"hash": "HSET KEY 1 1", b"set": "SADD KEY 1", b"sorted-set": "ZADD KEY 1 1",
          b"geo": "GEOADD KEY 1 1 1", b"stream": "XGROUP CREATE KEY 1 0 MKSTREAM",
          b"json": "JSON.SET KEY $ [1]"}
# By the names of arguments. All others are 1.
ARGUMENTS = {b"script": b"return redis.call('type', KEYS[1])", b"path": b"$", b"host": b"127.0.0.1",
             b"seconds": b"1000", b"milliseconds": b"1000000"}
# Their replies depend on the time, or have a token.
VARYING = {b"torc.lock", b"object|idletime", b"item.incr", b"item.mgets", b"item.set", b"xadd"}


def fields(flat):
    return dict(zip(flat[::2], flat[1::2]))


def words_of(arguments, key):
    """Those that are required, and one key where keys are optional."""
    for argument in map(fields, arguments):
        kind = argument[b"type"]
        if b"optional" in argument.get(b"flags", ()) and kind != b"key":
            continue
        if b"token" in argument:
            yield argument[b"token"]
        if kind in (b"block", b"oneof"):
            yield from words_of(argument[b"arguments"][:1 if kind == b"oneof" else None], key)
        elif kind != b"pure-token":
            yield key if kind == b"key" else ARGUMENTS.get(argument[b"name"], b"1")


def table_of(raw):
    """{name: (its row of COMMAND, its COMMAND DOCS)}, with subcommands."""
    rows = raw.command("COMMAND")
    docs = {name: fields(doc) for name, doc in fields(raw.command("COMMAND", "DOCS")).items()}
    for doc in list(docs.values()):
        docs.update((name, fields(inner)) for name, inner in fields(doc.get(b"subcommands", [])).items())
    return {row[0]: (row, docs[row[0]]) for row in itertools.chain(rows, *(row[9] for row in rows))}


def shape(reply):
    return str(reply).split()[0] if isinstance(reply, Exception) else type(reply)


def try_command(driver, plain, row, doc):
    """A command with a key travels between two others on that key, which shows their order."""
    name, arity, flags = row[:3]
    key = b"{%s}" % name
    words = [*name.split(b"|"), *words_of(doc.get(b"arguments", []), key)]
    words += [b"1"] * (abs(arity) - len(words))
    if name in REFUSED:
        for form in FORMS:
            (reply,) = driver.batch(form, words)
            assert code_of(reply) == EINVAL and "needs a connection of its own" in str(reply), (words, reply)
        return
    commands = [words]
    if row[8] and key in words:
        value = VALUES.get(doc[b"group"], "DEL KEY").encode().replace(b"KEY", key).split()
        commands = [value, words, [b"DEL", key]]
    expected = [plain.attempt(*command) for command in commands]
    for form in FORMS:
        if name == b"move":
            plain.command("FLUSHALL")  # the key is in another database now
        batches = [[command] for command in commands] if b"blocking" in flags else [commands]
        got = [reply for batch in batches for reply in driver.batch(form, *batch)]
        compared = repr if row[8] and name not in VARYING else shape
        assert list(map(compared, got)) == list(map(compared, expected)), (form, words)


def test_on_torc_each_is_answered_as_at_the_client_port(new_cluster):
    cluster = new_cluster(3)
    cluster[0].ask(*USER)
    with cluster[0].raw() as plain, Driver(f"redis://app:secret@127.0.0.1:{cluster[0].port}") as driver:
        plain.command("AUTH", "app", "secret")
        table = table_of(plain)
        assert REFUSED < set(table)
        for row, doc in table.values():
            try_command(driver, plain, row, doc)
    for node in cluster.nodes:
        assert b"errorstat_MOVED" not in node.ask("INFO", "errorstats")


@pytest.mark.fetches
@pytest.mark.slow
def test_on_valkey_cluster_each_is_answered_as_by_one_valkey(cluster, tmp_path):
    valkey = server_program("valkey", "9.1")
    with redis_cluster(tmp_path, valkey) as (ports, clients), running_server(valkey) as port, \
            Raw(port) as alone, Raw(ports[0]) as member:
        for client in clients:
            client.execute_command(*USER)
        alone.command(*USER)
        for raw in (alone, member):
            raw.command("AUTH", "app", "secret")
        with Driver(f"redis://app:secret@127.0.0.1:{ports[0]}") as driver:
            for name, (row, doc) in table_of(cluster[0].kept_raw()).items():
                is_about_cluster = name.startswith(b"cluster|") or name == b"swapdb"
                if name not in (b"move", b"clusterscan"):  # one needs databases, the other a cluster
                    try_command(driver, member if is_about_cluster else alone, row, doc)
        assert not any("errorstat_MOVED" in client.info("errorstats") for client in clients)


@pytest.mark.long
def test_commands_on_all_keys_cover_a_redis_cluster(tmp_path):
    keys = sorted(b"key:%d" % number for number in range(20))
    library = "#!lua name=one\nredis.register_function('one', function() return 1 end)"
    with redis_cluster(tmp_path) as (ports, clients), Driver(ports[0]) as driver:
        for form in FORMS:
            driver.batch(form, *(["SET", key, 1] for key in keys))
            size, found, sha, _ = driver.batch(form, "DBSIZE", "KEYS *", ["SCRIPT", "LOAD", "return 1"],
                                               ["FUNCTION", "LOAD", library])
            assert (size, sorted(found)) == (len(keys), keys)
            for call in (["EVALSHA", sha], ["FCALL", "one"]):
                assert driver.batch(form, *([*call, 1, key] for key in keys)) == [1] * len(keys)
            assert driver.batch(form, ["SCRIPT", "EXISTS", sha]) == [[1]]
            clients[1].script_flush()
            assert driver.batch(form, ["SCRIPT", "EXISTS", sha]) == [[0]]
            assert driver.batch(form, "FLUSHALL", "FUNCTION FLUSH") == [b"OK"] * 2
        for key in keys:
            assert driver.batch("blocking", ["SET", key, 1], "RANDOMKEY", "FLUSHDB")[1] == key
        clients[1].execute_command("ACL", "SETUSER", "default", "-dbsize")
        assert str(driver.attempt("DBSIZE")).startswith("NOPERM")
        clients[2].shutdown(nosave=True)
        reply = driver.attempt("KEYS", "*")
        assert code_of(reply) and str(ports[2]) in str(reply)
