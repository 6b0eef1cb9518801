"""torc-ring export and redis-cli --rdb: the whole cluster at one moment, as Redis loads it."""

import contextlib
import resource
import shutil
import signal
import socket
import subprocess
import threading

import pytest

from other_servers import loaded, server_program, version_of
from ring_tool import REFUSED, UNFINISHED, USAGE, WELL, begin, end, run, well
from seeds import generator
from server_dumps import LATER_MS, value_of
from torc_cluster import PATIENCE, encode, key_for, slot_of, wait_until

LIBRARY = "#!lua name=kept\nredis.register_function('kept', function() return 7 end)"
BIG = 12000  # elements of a value that is saved in pieces
MARK_SIZE = 40
FAILURE = b"-ERR the export has failed: "


def ask(raw, *commands):
    """Commands as texts, or as tuples; none may fail. Returns the last reply."""
    raw.send(b"".join(encode(*(words.split() if isinstance(words, str) else words)) for words in commands))
    replies = [raw.reply() for _ in commands]
    assert not [reply for reply in replies if isinstance(reply, Exception)]
    return replies[-1]


def add_each_type(raw):
    names = [f"{i:024}" for i in range(BIG)]
    numbered = [word for i, name in enumerate(names) for word in (i, name)]
    ask(raw, "SELECT 3", "SET text three", "RPUSH list a 1", "SELECT 0", f"SET text zero PXAT {LATER_MS}",
        ("SET", "", ""), "SET number -70000", "SADD set 1 b", "SADD numbers 1 2", "ZADD zset 0.1 a inf b",
        "HSET plain f 1", "HSET hash f 1 g 2", f"HPEXPIREAT hash {LATER_MS} FIELDS 1 g", "PFADD count a b",
        "XADD stream 1-1 f v", "XADD stream 2-1 g w", "XGROUP CREATE stream group 0",
        "XGROUP CREATECONSUMER stream group idle", "XREADGROUP GROUP group ann COUNT 1 STREAMS stream >",
        "XGROUP CREATE empty group $ MKSTREAM", ("SET", "big:text", bytes(range(256)) * 2000),
        ("RPUSH", "big:list", *names), ("SADD", "big:set", *names), ("ZADD", "big:zset", *numbered),
        ("HSET", "big:hash", *numbered), f"HPEXPIREAT big:hash {LATER_MS} FIELDS 2 7 900",
        *(("XADD", "big:stream", f"{i + 1}-1", "f", names[i] * 40) for i in range(400)),
        "XGROUP CREATE big:stream first 0", "XGROUP CREATE big:stream second 0",
        "XREADGROUP GROUP first ann COUNT 200 STREAMS big:stream >",
        "XREADGROUP GROUP first bob COUNT 70 STREAMS big:stream >")


def fill_ballast(raw, count=1600):
    """More than sockets hold, so that an export stops while its client does not read."""
    ask(raw, *(("SETRANGE", f"ballast:{i}", 10000, i) for i in range(count)))


def streams(raw):
    return [value_of(raw, key, timed=True) for key in ("stream", "empty", "big:stream")]


@contextlib.contextmanager
def stalled_export(node):
    """An export whose moment has passed at that node, and whose client reads no more."""
    with node.raw() as raw:
        raw.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        ask(raw, "REPLCONF capa eof rdb-only 1")
        raw.send(encode("SYNC"))
        while len(raw.buffer) < 20000:
            raw.buffer += (data := raw.socket.recv(65536))
            assert data and raw.buffer.startswith(b"$"), raw.buffer[:200]
        yield raw


def clock_ms(raw):
    seconds, microseconds = ask(raw, "TIME")
    return int(seconds) * 1000 + int(microseconds) // 1000


def assert_all_freed(nodes):
    wait_until(lambda: not any(node.client().info("memory")["memory_reserved"] for node in nodes))


def test_redis_and_import_load_all_that_the_cluster_has(cluster, control_program, tmp_path):
    path, second = tmp_path / "all.rdb", tmp_path / "cli.rdb"
    cli = ["redis-cli", "-p", str(cluster[2].port)]
    with cluster[1].raw() as raw:
        add_each_type(raw)
        ask(raw, "FUNCTION FLUSH", ("FUNCTION", "LOAD", LIBRARY))
        try:
            assert "for Redis 7.4 or later" in well(cluster, "export", path)
            well(cluster, "export", tmp_path / "valkey.rdb", "--for", "valkey")
            for option, name in (("--rdb", second), ("--functions-rdb", tmp_path / "functions.rdb")):
                subprocess.run([*cli, option, name], check=True, capture_output=True, timeout=30 * PATIENCE)
            with loaded(control_program, tmp_path / "functions.rdb") as server:
                assert (ask(server, "DBSIZE"), ask(server, "FCALL kept 0")) == (0, 7)
            with loaded(control_program, second) as server:
                assert "they are equal" in well(cluster, "compare", server.url)
            with loaded(control_program, path) as server:
                assert "they are equal" in well(cluster, "compare", server.url)
                assert streams(server) == streams(raw) and ask(server, "FCALL kept 0") == 7
                assert (tmp_path / "valkey.rdb").read_bytes().startswith(b"VALKEY080")
                ask(raw, "FLUSHALL", "FUNCTION FLUSH")
                well(cluster, "import", tmp_path / "valkey.rdb")
                assert "they are equal" in well(cluster, "compare", server.url)
                assert streams(server) == streams(raw) and ask(raw, "FCALL kept 0") == 7
        finally:
            cluster[0].ask("FUNCTION", "FLUSH")


def add_idle_consumer(raw, key):
    ask(raw, f"XGROUP CREATE {key} group $ MKSTREAM", f"XGROUP CREATECONSUMER {key} group idle")


def test_a_file_has_the_lowest_version_that_holds_the_data(cluster, tmp_path):
    path = tmp_path / "all.rdb"

    def expect(version, words="", *options):
        found, out = version_of(cluster, path, *options)
        assert found == version and words in out

    with cluster[0].raw() as raw:
        ask(raw, "FUNCTION FLUSH", "SET text 1", "HSET hash f 1", "RPUSH list 1", "ZADD zset 1 a")
        ask(raw, "SADD set a")
        ask(raw, *(f"SET {{stream}}{i} 1" for i in range(5000)))  # this slot's survey takes several steps
        expect("REDIS0008", "for Redis 4.0 or later, and Valkey")
        expect("REDIS0008", "", "--for", "valkey")
        try:
            ask(raw, ("FUNCTION", "LOAD", LIBRARY))
            expect("REDIS0010", "for Redis 7.0 or later, and Valkey")
        finally:
            ask(raw, "FUNCTION FLUSH")
        ask(raw, "XADD stream 1-1 f v", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g ann STREAMS stream >")
        expect("REDIS0010")
        add_idle_consumer(raw, "{stream}idle")
        expect("REDIS0011", "export with --for redis-7.0")
        expect("REDIS0010", "", "--for", "redis-7.0")
        ask(raw, "RENAME {stream}idle moved", "MOVE moved 2", "SWAPDB 2 5", "DEL stream")
        expect("REDIS0011")
        ask(raw, f"HPEXPIREAT hash {LATER_MS} FIELDS 1 f")
        expect("REDIS0012", "export with --for valkey")
        expect("VALKEY080", "for Valkey 9 or later", "--for", "valkey")
        code, _, err = run(cluster, "export", path, "--replace", "--for", "redis-7.0")
        assert code == REFUSED and "which Redis 7.0 cannot hold" in err
        assert path.read_bytes().startswith(b"VALKEY080")
        ask(raw, "HPERSIST hash FIELDS 1 f", "SELECT 5", "DEL moved")
        expect("REDIS0008")


@pytest.mark.slow
@pytest.mark.parametrize("change, version", [("DEL stream", 11), ("HPERSIST hash FIELDS 1 f", 12)])
def test_the_version_has_keys_that_change_before_the_survey_reaches_them(new_cluster, change, version):
    node = new_cluster(1, ["--busy-reply-threshold", "10"])[0]
    first = key_for(lambda slot: slot < min(slot_of("stream"), slot_of("hash")))
    with node.raw() as raw, node.raw() as script, node.raw() as export:
        add_idle_consumer(raw, "stream")
        ask(raw, "HSET hash f 1", *([f"HPEXPIREAT hash {LATER_MS} FIELDS 1 f"] if version == 12 else []))
        script.send(encode("EVAL", "while true do end", 1, first))
        wait_until(lambda: "busy running a script" in str(node.ask("TOUCH", first)))
        ask(export, "REPLCONF capa eof rdb-only 1")
        export.send(encode("SYNC"))
        assert export.socket.recv(100).startswith(b"$EOF:")
        assert b"cmd=sync" in ask(raw, "DEBUG REQUESTS")
        ask(raw, change, "SCRIPT KILL")
        assert export.rest().startswith(b"REDIS%04d" % version)


@pytest.mark.slow
@pytest.mark.fetches
def test_other_servers_load_the_file(cluster, tmp_path):
    path = tmp_path / "all.rdb"
    oldest = shutil.which("redis-server")  # Debian 12 has 7.0
    newest, valkey = server_program("redis", "8.8"), server_program("valkey", "9.1")

    def expect(programs, *options, times=True):
        version_of(cluster, path, *options)
        for program in programs:
            with loaded(program, path) as server:
                assert "they are equal" in well(cluster, "compare", server.url)
                assert not times or streams(server) == streams(raw)

    with cluster[0].raw() as raw:
        add_each_type(raw)
        expect([newest])
        expect([valkey], "--for", "valkey")
        ask(raw, "HPERSIST hash FIELDS 1 g", "HPERSIST big:hash FIELDS 2 7 900")
        expect([newest, valkey])
        expect([oldest], "--for", "redis-7.0", times=False)
        ask(raw, "XGROUP DELCONSUMER stream group idle")
        expect([oldest, newest, valkey])
        ask(raw, "DEL stream empty big:stream")
        expect([oldest, newest, valkey], times=False)


@pytest.mark.parametrize("changes", [
    ["APPEND text x", "INCR number", "SREM set b", "RENAME zset other", "HPERSIST hash FIELDS 1 g",
     "DEL plain",
     "MOVE numbers 3", "XACK stream group 1-1", "SETRANGE big:text 9 x", "LPOP big:list", "SPOP big:set",
     "MULTI", "ZPOPMIN big:zset", "HSET big:hash 1 x", "SET new 1", "EXEC",
     ("EVAL", "return redis.call('xtrim', 'big:stream', 'maxlen', 1)", 0),
     *(f"PEXPIRE ballast:{i} 1" for i in range(0, 1600, 7))],
    ["SWAPDB 0 3", "FLUSHALL"],
    ["MULTI", "FLUSHALL", "SET new 1", "EXEC"],
], ids=["keys", "flush", "flush-in-a-transaction"])
def test_later_changes_are_not_in_the_file(cluster, control_program, tmp_path, changes):
    with cluster[0].raw() as raw:
        add_each_type(raw)
        fill_ballast(raw)
        well(cluster, "export", tmp_path / "before.rdb")
        with stalled_export(cluster[0]) as export:
            ask(raw, *changes)
            line, _, rest = export.rest().partition(b"\r\n")
    assert rest[-MARK_SIZE:] == line[-MARK_SIZE:], rest[-200:]
    (tmp_path / "during.rdb").write_bytes(rest[:-MARK_SIZE])
    with loaded(control_program, tmp_path / "before.rdb") as before, \
            loaded(control_program, tmp_path / "during.rdb") as during:
        assert ask(during, "DEBUG DIGEST") == ask(before, "DEBUG DIGEST")
        assert streams(during) == streams(before)
    assert_all_freed(cluster.nodes)


@pytest.mark.slow
@pytest.mark.counted
def test_a_full_node_writes_long_elements_in_pieces(new_cluster, tmp_path):
    """Each is longer than the 3 % of --memory that an export may use."""
    cluster = new_cluster(1, ["--memory", "64m", "--eviction", "none"])
    long = generator("long").randbytes(1 << 20).hex().encode() + b"end"
    with cluster[0].raw() as raw:
        ask(raw, ("HSET", "hash", "a", 1, "field", long, long, "value"), ("RPUSH", "list", "a", long, "z"),
            ("SADD", "set", "a", long), ("ZADD", "zset", 1, "a", 2, long),
            ("XADD", "stream", "1-1", "f", long), ("XGROUP", "CREATE", "stream", long, 0),
            ("JSON.SET", "json", "$", b'{"%s":"%s"}' % (long, long)))
        keys = ask(raw, "KEYS *")
        dumps = [ask(raw, ("DUMP", key)) for key in keys]
        wait_until(lambda: any("OOM" in str(raw.attempt("SETRANGE", f"fill:{ask(raw, 'DBSIZE')}", 30000, 1))
                               for _ in range(500)))
        well(cluster, "export", tmp_path / "full.rdb")
        ask(raw, "CONFIG SET maxmemory 0")
    data = (tmp_path / "full.rdb").read_bytes()
    assert all(dump[1:-10] in data for dump in dumps)
    well(cluster, "import", tmp_path / "full.rdb", "--flush", "--yes")


@pytest.mark.slow
def test_reading_what_has_expired_of_a_large_value_ends_no_export(new_cluster, control_program, tmp_path):
    node = new_cluster(1)[0]
    tag = key_for(lambda slot: slot > 16300)  # so that the export stalls before it reaches these keys
    fields, whole, written = (f"{{{tag}}}{name}" for name in ("fields", "whole", "written"))
    with node.raw() as raw:
        fill_ballast(raw)
        for key in (fields, written):
            ask(raw, *(("HSET", key, i, bytes(20000)) for i in range(1000)))
        ask(raw, f"SETRANGE {whole} 20000000 x", "RPUSH names a", "DEBUG SET-ACTIVE-EXPIRE 0",
            f"HPEXPIRE {fields} 1 FIELDS 2 1 2", f"HPEXPIRE {written} 1 FIELDS 1 1", f"PEXPIRE {whole} 1")
        # An export can begin within a millisecond, and a value lives through the one of its expiry.
        expired_ms = clock_ms(raw) + 1
        wait_until(lambda: clock_ms(raw) > expired_ms)
        with stalled_export(node) as export:
            ask(raw, "DEBUG SET-ACTIVE-EXPIRE 1")
            assert ask(raw, f"HMGET {fields} 1 3") == [None, bytes(20000)]
            assert (ask(raw, f"HLEN {fields}"), ask(raw, f"STRLEN {whole}")) == (998, 0)
            assert ask(raw, "MULTI", f"HEXISTS {fields} 2", f"EXISTS {whole}", "INCR n", "EXEC") == [0, 0, 1]
            assert ask(raw, ("EVAL", "return redis.call('hexists', KEYS[1], 2)", 1, fields)) == 0
            assert ask(raw, f"SORT names BY nosort GET {{{tag}}}fields*->2") == [None]
            assert ask(raw, f"HSETNX {written} 1 new") == 1
            line, _, rest = export.rest().partition(b"\r\n")
        assert rest[-MARK_SIZE:] == line[-MARK_SIZE:], rest[-200:]
        wait_until(lambda: node.client().info("stats")["expired_keys"] == 1)
    (tmp_path / "during.rdb").write_bytes(rest[:-MARK_SIZE])
    with loaded(control_program, tmp_path / "during.rdb") as server:
        assert (ask(server, f"HGET {fields} 3"), ask(server, f"HGET {written} 1")) == (bytes(20000), None)


def test_the_sum_of_a_bank_holds(cluster, control_program, tmp_path):
    accounts = [f"account:{i}" for i in range(50)]
    stop, failures, rounds = threading.Event(), [], [0, 0, 0]

    def transfer(index):
        rng = generator(index)
        try:
            with cluster[index].raw() as raw:
                while not stop.is_set():
                    pairs = (rng.sample(accounts, 2) for _ in range(20))
                    ask(raw, *(one for a, b in pairs for one in ("MULTI", f"DECR {a}", f"INCR {b}", "EXEC")))
                    rounds[index] += 1
        except Exception as error:
            failures.append(error)

    threads = [threading.Thread(target=transfer, args=(index,)) for index in range(3)]
    for thread in threads:
        thread.start()
    try:
        wait_until(lambda: failures or all(rounds))
        for number in range(3):
            well(cluster, "export", tmp_path / f"{number}.rdb")
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert not failures
    for number in range(3):
        with loaded(control_program, tmp_path / f"{number}.rdb") as server:
            amounts = [int(amount or 0) for amount in ask(server, ("MGET", *accounts))]
            assert any(amounts) and sum(amounts) == 0


def test_a_client_that_goes_leaves_nothing_behind(cluster, tmp_path):
    with cluster[0].raw() as raw:
        fill_ballast(raw)
        with stalled_export(cluster[0]):
            fill_ballast(raw)
            assert sum(node.client().info("memory")["memory_reserved"] for node in cluster.nodes) > 2 << 20
    assert_all_freed(cluster.nodes)
    well(cluster, "export", tmp_path / "next.rdb")


def test_a_file_is_whole_or_absent(cluster, tmp_path):
    path = tmp_path / "old.rdb"
    path.write_bytes(b"mine")
    cluster[0].ask("SETRANGE", "text", 100000, "x")
    for target, reason in ((path, "--replace overwrites it"), (tmp_path, "not a regular file"),
                           (tmp_path / "no" / "file", "No such file or directory")):
        code, _, err = run(cluster, "export", target)
        assert code == REFUSED and reason in err
    code, _, err = end(begin(cluster, "export", path, "--replace",
                             preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (50000, 50000))))
    assert code == UNFINISHED and f"cannot write {path}: File too large" in err
    assert list(tmp_path.iterdir()) == [path] and path.read_bytes() == b"mine"
    well(cluster, "export", path, "--replace")
    assert list(tmp_path.iterdir()) == [path] and path.read_bytes().startswith(b"REDIS00")
    for words in (["export"], ["export", path, "b"], ["export", path, "--for", "memcached"],
                  ["export", path, "--json"], ["export", path, "--flush"], ["status", "--for", "redis"]):
        assert run(cluster, *words)[0] == USAGE


def test_who_may_ask(cluster, tmp_path):
    node = cluster[0]
    with node.raw() as raw, node.raw(direct=True) as direct:
        assert "cannot replicate" in str(raw.attempt("SYNC"))
        assert "Unrecognized" in str(raw.attempt("REPLCONF", "rdb-for", "memcached"))
        assert "syntax" in str(raw.attempt("REPLCONF", "capa"))
        ask(direct, "REPLCONF capa eof rdb-only 1")
        assert "client port" in str(direct.attempt("SYNC"))
        ask(raw, "REPLCONF capa eof rdb-only 1", "MULTI")
        assert "not allowed" in str(raw.attempt("SYNC"))
    node.ask("ACL", "SETUSER", "careful", "on", ">secret", "~*", "+@all", "-@dangerous")
    try:
        with node.raw() as raw:
            ask(raw, "AUTH careful secret")
            assert "NOPERM" in str(raw.attempt("SYNC"))
        code, _, err = run(cluster, "export", tmp_path / "a.rdb", "--user", "careful", "--password", "secret")
        assert code == REFUSED and "NOPERM" in err and not list(tmp_path.iterdir())
    finally:
        node.ask("ACL", "DELUSER", "careful")


def test_a_slow_reader_fails_and_no_client_does(new_cluster):
    node = new_cluster(1, ["--memory", "128mb", "--eviction", "none"])[0]
    with node.raw() as raw:
        fill_ballast(raw, 2400)
        node.pin_overhead(40 << 20)
        limit = node.client().info("memory")["used_memory"] + (44 << 20)
        with stalled_export(node) as export:
            # Deletions would make room for their own old values, if the allocator is quick enough.
            ask(raw, f"CONFIG SET maxmemory {limit}", *(f"SETRANGE ballast:{i} 0 x" for i in range(2400)))
            assert FAILURE in (last := export.rest()[-300:]) and b"do not fit into --memory" in last
    assert_all_freed([node])


@pytest.mark.failover
def test_ctrl_c_leaves_no_file_and_a_lost_node_only_delays(new_cluster, tmp_path):
    cluster = new_cluster(3, ["--busy-reply-threshold", "10"])
    primaries = cluster.primaries()
    node = primaries[0]  # torc-ring asks this one
    key = key_for(lambda slot: primaries[slot] is node)

    def begin_export():
        """It waits for the slot of the script."""
        # Tests that run in the background would pass on that SIGINT is ignored.
        process = begin(cluster, "export", tmp_path / "all.rdb",
                        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        wait_until(lambda: exports() == 1)
        return process

    def exports():
        return sum(client["cmd"] == "sync" for client in node.client().client_list())

    with node.raw() as script:
        script.send(encode("EVAL", "while true do end", 1, key))
        wait_until(lambda: "busy running a script" in str(node.ask("TOUCH", key)))
        process = begin_export()
        process.send_signal(signal.SIGINT)
        code, _, err = end(process)
        assert code == UNFINISHED and "interrupted" in err and not list(tmp_path.iterdir())
        wait_until(lambda: exports() == 0)

        process = begin_export()
        code, _, err = run(cluster, "export", tmp_path / "second.rdb")
        assert code == REFUSED and "another export is running" in err
        node.ask("SET", key_for(lambda slot: primaries[slot] is node and slot != slot_of(key)), "kept value")
        node.kill()
        assert any("beginning again" in line for line in process.stdout)
        assert end(process)[::2] == (WELL, "") and b"kept value" in (tmp_path / "all.rdb").read_bytes()


def test_a_view_that_takes_no_slot_away_ends_no_export(new_cluster):
    cluster = new_cluster(2, room=3)
    with cluster[0].raw() as raw:
        fill_ballast(raw)
        with stalled_export(cluster[0]) as export:
            cluster.add("--weight", 0)
            cluster.wait_formed()
            ask(raw, "FLUSHALL")
            line, _, rest = export.rest().partition(b"\r\n")
        assert rest[-MARK_SIZE:] == line[-MARK_SIZE:] and rest.count(b"ballast:") == 1600, rest[-200:]
        fill_ballast(raw)
        with stalled_export(cluster[0]) as export:
            cluster[1].ask("CLUSTER", "FAILOVER")
            wait_until(lambda: cluster[0] not in cluster.primaries().values())
            assert b"the cluster has changed" in export.rest()[-300:]
