"""torc-ring import and compare: files and running servers, into the shared nodes."""

import contextlib
import gzip
import itertools
import lzma
import pathlib
import re
import shlex
import struct
import subprocess
import threading
import time

import pytest

import server_dumps
from import_data import DATABASES, LIBRARY, assert_same, await_line, fill, following, saved
from other_servers import ask, serving
from ring_tool import (BAD_SOURCE, PROBLEM, REFUSED, UNFINISHED, UNREACHABLE, USAGE, WELL, begin, end, run,
                       well)
from seeds import generator
from server_dumps import LATER_MS, value_of
from torc_cluster import ROOT, Raw, encode, free_port_base, slot_of, wait_until

# Real servers have written these from the values of fill(); they are also the fuzzer's seeds.
KEPT = ROOT / "tests" / "fuzz" / "corpus" / "file"
MASS = 3000


@pytest.fixture
def target(cluster):
    cluster[0].ask("FUNCTION", "FLUSH")
    yield cluster
    cluster[0].ask("FUNCTION", "FLUSH")


@pytest.fixture
def source(control_program):
    with serving(control_program) as raw:
        yield raw


def fill_mass(raw):
    ask(raw, *(f"SET key:{i} {i:0100}" for i in range(MASS)), ("SET", "huge", bytes(range(256)) * 9000),
        ("SADD", "many", *range(MASS), "x"))


def rows(out):
    """The last table."""
    lines = out[out.rindex("\ntype "):].splitlines()[2:]
    words = itertools.takewhile(lambda row: all(word.isdigit() for word in row[1:]), map(str.split, lines))
    return {row[0]: [int(word) for word in row[1:]] for row in words}


# ---- files

def test_a_file_with_databases_expiries_groups_and_functions(source, target, tmp_path):
    fill(source)
    fill_mass(source)
    path = saved(source)
    plan = well(target, "import", path, "--dry-run")
    assert rows(plan) == {"string": [MASS + 5, 0, 0], "list": [1, 0, 0], "set": [2, 0, 0], "zset": [1, 0, 0],
                          "hash": [1, 0, 0], "stream": [1, 0, 0], "library": [1, 0, 0]}
    assert "memory: about 5.3M bytes with 2 copies" in plan and target[0].ask("DBSIZE") == 0
    out = well(target, "import", path)
    assert out.index("to copy") < out.index("copied") and rows(out) == rows(plan)
    assert_same(source, target)
    assert target[2].ask("FCALL", "moved", 0) == 7

    target[0].ask("SET", "text", "mine")
    target[0].ask("DEL", "12")
    code, out, _ = run(target, "import", path)
    assert code == PROBLEM and rows(out)["string"] == [1, 0, MASS + 4] and rows(out)["library"] == [0, 0, 1]
    assert "the key exists; --replace overwrites it" in out and target[0].ask("GET", "text") == b"mine"
    for compress in (gzip.compress, lambda data: lzma.compress(data, preset=0)):
        (tmp_path / "packed").write_bytes(compress(path.read_bytes()))
        assert rows(well(target, "import", tmp_path / "packed", "--replace")) == rows(plan)
    assert_same(source, target)


def test_what_redis_cli_writes_to_a_pipe(source, target, tmp_path):
    """It ends with the delimiter of the transfer."""
    def piped(port):
        command = ["redis-cli", "-p", str(port), "--rdb", "-"]
        data = subprocess.run(command, capture_output=True, timeout=60).stdout
        assert re.fullmatch(b"[0-9a-f]{40}", data[-40:])
        return data

    fill(source)
    ask(source, "CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 0")
    for port in (source.socket.getpeername()[1], target[0].port):
        data = piped(port)
        for content in (data, gzip.compress(data)):
            (tmp_path / "file").write_bytes(content)
            target[0].ask("FLUSHALL")
            well(target, "import", tmp_path / "file", "--replace")
            assert_same(source, target)


def test_commands_of_the_size_of_a_delimiter_are_replayed(target, tmp_path):
    command = encode("SET", "k", "v" * 13)
    assert len(command) == 40
    (tmp_path / "file").write_bytes(b"REDIS0011\xff" + bytes(8) + command)
    well(target, "import", tmp_path / "file")
    assert target[0].ask("GET", "k") == b"v" * 13


@pytest.mark.parametrize("name", ["redis-8.8.rdb", "valkey-9.1.rdb"])
def test_files_of_newer_servers(source, target, name):
    fill(source)
    well(target, "import", KEPT / name)
    assert_same(source, target)


def test_every_encoding_of_every_server_is_cut_out_or_named(target, tmp_path):
    foreign = {"array": "no arrays", "vector set": "type vectorset"}
    for server, group in itertools.groupby(server_dumps.recorded(), lambda line: line[0]):
        dumps = [line[1:] for line in group if line[1] != "library"]
        version, = struct.unpack("<H", dumps[0][1][-10:-8])
        head = b"VALKEY%03d" % version if version >= 80 else b"REDIS%04d" % version
        keys = b"".join(dump[:1] + b"\2%02d" % at + dump[1:-10] for at, (_, dump, _) in enumerate(dumps))
        expired = b"\xfc" + struct.pack("<Q", 5) + b"\0\3old\1x"
        (tmp_path / "file").write_bytes(head + keys + expired + b"\xff" + bytes(8))
        code, out, _ = run(target, "import", tmp_path / "file", "--replace")
        left_out = [foreign[name] for name, _, _ in dumps if name in foreign]
        assert code == (PROBLEM if left_out else WELL) and all(reason in out for reason in left_out), out
        assert rows(out)["string"][1] == 1 and sum(row[2] for row in rows(out).values()) == len(left_out)
        with target[0].raw() as raw:
            for at, (name, _, value) in enumerate(dumps):
                if name not in foreign:
                    assert value_of(raw, f"{at:02}", name == "timed hash") == value, (server, name)


def test_hashes_that_share_a_template(target, tmp_path):
    """Written by hand, from the description of Redis 8.10's format."""
    def listpack(*elements):
        body = b"".join(bytes([one, 1]) if isinstance(one, int) else
                        bytes([0x80 | len(one)]) + one + bytes([1 + len(one)]) for one in elements)
        return bytes([len(body) + 7]) + struct.pack("<IH", len(body) + 7, len(elements)) + body + b"\xff"

    names, packed_names = b"\2\3age\4name", b"\0" + listpack(b"age", b"name")
    values, packed_values = b"\xc0\x2a\3ann", listpack(7, 42, b"ann")
    templates = b"\xf2\7" + names + b"\xf2\2\1\1x"
    forms = [(30, packed_values), (32, b"\7" + values), (29, packed_names + packed_values),
             (29, b"\1" + names + packed_values), (31, packed_names + values), (31, b"\1" + names + values)]
    keys = b"".join(b"%c\1%d%s" % (kind, at, value) for at, (kind, value) in enumerate(forms))
    (tmp_path / "file").write_bytes(b"REDIS0015" + templates + keys + b"\xff" + bytes(8))
    assert rows(well(target, "import", tmp_path / "file")) == {"hash": [len(forms), 0, 0]}
    with target[0].raw() as raw:
        for at in range(len(forms)):
            assert raw.command("HGETALL", at) == [b"age", b"42", b"name", b"ann"]
        for wrong in (listpack(7, 42), listpack(7, 42, 1, 2)):
            dump = b"\x1d\1" + names + wrong + b"\x0f" + bytes(9)
            assert "Bad data" in str(raw.attempt("RESTORE", "k", 0, dump))
    (tmp_path / "file").write_bytes(b"REDIS0015" + keys + b"\xff" + bytes(8))
    assert "byte 9, key '0': the file is damaged" in run(target, "import", tmp_path / "file")[2]


def test_an_expiry_outlives_other_records_before_its_key(control_program, target, tmp_path):
    """KeyDB writes a property between the two, and the expiries of members as properties after the key."""
    def prop(name, value):
        return b"\xfa%c%s%c%s" % (len(name), name, len(value), value)

    expiry, stamp = b"\xfc" + struct.pack("<Q", LATER_MS), prop(b"mvcc-tstamp", b"1" * 60)
    keys = b"".join(expiry + b"\xf8\x3c" + stamp + b"\0\5%05d\1x" % i for i in range(5000))  # several reads
    rest = stamp + b"\0\5plain\1x" + expiry + b"\xfe\3\xfb\1\1" + stamp + b"\0\5three\1x"
    path = tmp_path / "dump.rdb"
    path.write_bytes(b"REDIS0009" + keys + rest + b"\xff" + bytes(8))
    well(target, "import", path)
    with serving(control_program, "--dir", tmp_path) as server:
        wait_until(lambda: server.command("PING") == b"PONG")
        assert "5002 of the cluster: they are equal" in well(target, "compare", server.url)
    assert [target[0].ask("PEXPIRETIME", key) for key in ("04999", "plain")] == [LATER_MS, -1]

    member = prop(b"keydb-subexpire-key", b"a") + prop(b"keydb-subexpire-when", b"%d" % LATER_MS)
    path.write_bytes(b"REDIS0009\2\3set\1\1a" + member + b"\xff" + bytes(8))
    code, out, _ = run(target, "import", path)
    assert code == PROBLEM and "left out: 1: an expiry that EXPIREMEMBER of KeyDB has set" in out


END = b"\xff" + bytes(8)


def test_a_blessed_key_is_copied_and_the_summary_says_that_it_may_be_evicted(target, tmp_path):
    expiry = b"\xfc" + struct.pack("<Q", LATER_MS)
    snapshot = b"REDIS0017\0\5first\1x" + expiry + b"\xf8\x3c\xf1\0\4kept\1y\0\4last\1z" + END
    commands = b"".join(encode(*words.split()) for words in [
        "SET first x", "MULTI", f"SET kept y PXAT {LATER_MS}", "BLESS SET kept NO-EVICT", "EXEC",
        "SET last z", "BLESS CLEAR last NO-EVICT"])
    for data in (snapshot, commands):
        (tmp_path / "file").write_bytes(data)
        code, out, _ = run(target, "import", tmp_path / "file")
        assert code == PROBLEM and "left out: 1, first 'kept' in database 0: the protection of BLESS" in out
        assert target[0].ask("PEXPIRETIME", "kept") == LATER_MS
        assert [target[0].ask("GETDEL", key) for key in ("first", "kept", "last")] == [b"x", b"y", b"z"]


@pytest.mark.parametrize("header, kind, value, reason", [
    (b"REDIS0017", 33, b"\x09\3abc", "Roaring bitmaps"),
    (b"REDIS0017", 34, bytes(8) + b"\3abc", "sets whose members expire"),
    (b"REDIS0017", 35, bytes(8) + b"\2\0\1a\x41\0\1b", "sets whose members expire"),
    (b"REDIS0017", 36, b"\x81" + bytes(8), "rate limiters"),
    (b"VALKEY081", 23, b"\2\1p\2\1f\1v\1g\1w\1q\1\1f\1v", "path hashes"),
], ids=["bitmap", "small_set", "large_set", "rate_limiter", "path_hash"])
def test_a_newer_type_is_left_out_and_the_next_key_is_copied(target, tmp_path, header, kind, value, reason):
    (tmp_path / "file").write_bytes(header + b"%c\3new" % kind + value + b"\0\4next\1x" + END)
    code, out, _ = run(target, "import", tmp_path / "file")
    assert code == PROBLEM and f"first 'new' in database 0: Torc has no {reason}" in out
    assert target[0].ask("KEYS", "*") == [b"next"]


def move_of_redis(task):
    return b"REDIS0012\xfa\x10cluster-asm-task%c%s\0\1k\1v" % (len(task), task) + END


def test_a_sound_file_that_torc_cannot_import_is_refused_with_the_cause(target, tmp_path):
    moving = "byte 9: slots were moving to the server when it wrote this"
    for data, message in [
        (b"VALKEY080\xf3\x28" + b"a" * 40 + b"\1\0\7\0\1k\1v" + END, moving),
        (encode("CLUSTER", "SYNCSLOTS", "CONF", "ASM-TASK", "1"), "shows that the source moves slots"),
        (b"VALKEY081\xf2" + encode("SET", "k", "v") + END, "that Valkey sends without a fork"),
        (b"REDIS0013\xf3\1" + END, "no metadata of keys"),
        (b"REDIS0010\xf6\1f" + END, "a release candidate of Redis 7.0"),
    ]:
        (tmp_path / "file").write_bytes(data)
        code, _, err = run(target, "import", tmp_path / "file")
        assert code == BAD_SOURCE and message in err and "damaged" not in err, (data, err)
    assert target[0].ask("DBSIZE") == 0


def test_a_snapshot_of_redis_is_copied_during_a_move_but_its_receiver_is_reported(target, tmp_path):
    (tmp_path / "file").write_bytes(move_of_redis(b"1:a:b:import:wait-stream-eof:0-7"))
    code, out, _ = run(target, "import", tmp_path / "file")
    assert code == PROBLEM and "slots were moving to the server" in out
    assert target[0].ask("GETDEL", "k") == b"v"
    for task in (b"", b"1:a:b:migrate:send-stream:0-7"):  # the sender has all keys of the slots
        (tmp_path / "file").write_bytes(move_of_redis(task))
        well(target, "import", tmp_path / "file")
        assert target[0].ask("GETDEL", "k") == b"v"


def test_a_bad_file_is_named_with_the_place_and_changes_nothing(target, tmp_path):
    good = (KEPT / "redis-8.8.rdb").read_bytes()
    key = b"REDIS0011\0\1a\1b"
    commands = encode("SET", "a", "b")
    for data, message in [
        (b"", "is empty"),
        (b"user,name\n", "is neither an RDB file nor an append-only file"),
        (b"REDIS00x1", "byte 0: this is no header"),
        (good[:-3], f"byte {len(good) - 9}: the file ends too early"),
        (good.replace(b"three", b"thre!"), f"byte {len(good) - 9}: the checksum is wrong"),
        (gzip.compress(good)[:-3], "gzip cannot expand it"),
        (gzip.compress(good + b"a" * 40)[:-3], "gzip cannot expand it"),
        (good + b"a" * 40 + commands, f"byte {len(good)}: this is no command"),
        (key + b"\0\3lie\x80\x7f\0\0\0abc", "byte 14, key 'lie': the file ends too early"),
        (key + b"\0\1k\xc7" + bytes(20), "byte 14, key 'k': the file is damaged"),
        (key + b"\x63\1k\1v", "byte 14: Torc does not know type 99 of Redis's RDB version 11"),
        (b"VALKEY080\xf1\0\1k\1v", "type 241 of Valkey's RDB version 80, so it cannot read on; or"),
        (key + b"\xfe\x20\0\1k\1v\xff" + bytes(8), "the source uses database 32"),
        (commands + commands[:-1], "byte 27: the file ends within a command"),
        (commands + encode("MULTI") + commands, "the file ends within a transaction"),
        (commands + b"SET a b\r\n", "byte 27: this is no command"),
        (commands + encode("TS.ADD", "a", 1, 1), "byte 27: 'TS.ADD' is a command that Torc does not"),
    ]:
        (tmp_path / "bad").write_bytes(data)
        code, _, err = run(target, "import", tmp_path / "bad")
        assert code == BAD_SOURCE and message in err and "nothing is changed" in err, (data, err)
    assert "no *.manifest" in run(target, "import", tmp_path)[2]
    (tmp_path / "a.manifest").write_text("file gone.rdb seq 1 type b\n")
    assert "gone.rdb: No such file" in run(target, "import", tmp_path)[2]
    assert target[0].ask("DBSIZE") == 0


def test_a_dry_run_names_the_prefixes_of_queues(source, target):
    ask(source, "HSET bull:mail:meta a 1", "RPUSH bull:mail:wait 1", "SADD rq:queues a",
        "HSET dramatiq:default.msgs a 1", "SET stat:processed 1", "RPUSH queue:low 1",
        "SADD _kombu.binding.celery a", "SADD _kombu.binding.celery.pidbox a", "RPUSH celery 1",
        "XADD orders:eu * f v", "RPUSH orders:us 1", ("RPUSH", "Ann's $(jobs):1", 1),
        "RPUSH recent:1 a", "EXPIRE recent:1 5000", "SET cache:1 a")
    out = well(target, "import", saved(source), "--dry-run")
    commands = [shlex.split(line) for line in out.splitlines() if line.startswith("  torc-ring group add ")]
    assert all(words[-1] == "--keep" for words in commands)
    assert {words[3]: set(words[4:-1]) for words in commands} == {
        "bullmq": {"bull:"}, "rq": {"rq:"}, "dramatiq": {"dramatiq"}, "orders": {"orders:"},
        "celery": {"_kombu.", "unacked", "celery"}, "annsjobs": {"Ann's $(jobs):"},
        "sidekiq": {"queue", "schedule", "retry", "dead", "processes", "stat:"}}


def test_an_append_only_folder(control_program, target):
    with serving(control_program, "--appendonly", "yes", "--appendfsync", "no",
                 "--aof-timestamp-enabled", "yes") as source:
        fill(source)
        ask(source, "BGREWRITEAOF")
        wait_until(lambda: b"aof_rewrite_in_progress:0" in ask(source, "INFO persistence"))
        ask(source, "MULTI", "INCR 12", "SELECT 3", "RPOPLPUSH list other", "EXEC", "SWAPDB 0 3",
            "SELECT 3", "SPOP set", "XREADGROUP GROUP group bob STREAMS stream >", "EXPIRE zset 5000", "PING")
        folder = pathlib.Path(ask(source, "CONFIG GET dir")[1].decode()) / "appendonlydir"
        assert rows(well(target, "import", folder))["commands"][0] > 5
        assert_same(source, target)

        target[0].ask("SET", "mine", 1)
        assert run(target, "import", folder, "--replace", "--yes")[0] == REFUSED
        assert run(target, "import", folder, "--flush")[0] == USAGE  # nobody to ask
        assert target[0].ask("GET", "mine") == b"1"
        well(target, "import", folder, "--flush", "--yes")
        assert_same(source, target)


def test_keys_that_were_renewed_in_time_outlive_a_late_replay(target, tmp_path):
    past, later = int(time.time()) - 1000, int(time.time()) + 100_000
    snapshot = b"REDIS0011\xfc" + struct.pack("<Q", past * 1000) + b"\0\4base\1x\xff" + bytes(8)
    commands = [f"PEXPIREAT base {later}000", f"SET kept 1 PXAT {past}000", "PERSIST kept",
                f"SET over 1 EXAT {past}", "INCR over", "SET old 1", f"EXPIREAT old {past}", "RENAME old new",
                f"EXPIREAT new {later} GT", "MOVE new 3", "SETEX relative 5000 x"]
    path = tmp_path / "appendonly.aof"
    path.write_bytes(snapshot + b"".join(encode(*words.split()) for words in commands))
    well(target, "import", path)
    with target[0].raw() as raw:
        assert [raw.command("EXPIRETIME", key) for key in ("base", "kept", "over")] == [later, -1, -2]
        assert 4000 < ask(raw, "TTL relative") <= 5000 and ask(raw, "SELECT 3", "EXPIRETIME new") == later

    path.write_bytes(encode("SET", "a", "x", "EXAT", later) + encode("INCR", "a"))
    code, _, err = run(target, "import", path, "--flush", "--yes")
    assert code == UNFINISHED and "byte 54: the cluster refuses 'INCR': ERR value is not" in err
    assert target[0].ask("EXPIRETIME", "a") == later

    path.write_bytes(encode("SADD", "a", 1, 2) + encode("SORT", "a", "BY", "w*", "ALPHA", "STORE", "b"))
    code, out, _ = run(target, "import", path, "--flush", "--yes")
    assert code == PROBLEM and "which of several possible results sort had" in out


@pytest.mark.parametrize("version, name, pending", [
    (None, "a.aof", [b"bob"]), (9, "a.aof", [b"bob"]), (10, "a.aof", []), (None, "a.aof.1.incr.aof", [])])
def test_a_deleted_entry_that_was_claimed_in_redis_6_stays_pending(target, tmp_path, version, name, pending):
    claim = "XCLAIM s g {} 0 1-1 TIME 5 RETRYCOUNT 1 FORCE JUSTID LASTID 1-1"
    commands = ["XADD s 1-1 f v", "XGROUP CREATE s g 0", claim.format("ann"), "XDEL s 1-1",
                claim.format("bob")]
    snapshot = b"REDIS%04d\xff" % version + bytes(8) if version else b""
    path = tmp_path / name
    path.write_bytes(snapshot + b"".join(encode(*words.split()) for words in commands))
    assert run(target, "import", path)[0] == WELL  # a part of a backup gets a warning
    assert [entry[1] for entry in target[0].ask("XPENDING", "s", "g", "-", "+", 9)] == pending


def test_fields_that_were_renewed_in_time_outlive_a_late_replay(target, tmp_path):
    past, many = 1000 * (int(time.time()) - 1000), range(700)
    timed = b"\x18" + struct.pack("<Q", past) + b"\2" + b"\1\4kept\1v" + b"\1\4over\1v"
    snapshot = b"REDIS0012" + timed[:1] + b"\4base" + timed[1:] + b"\xff" + bytes(8)
    commands = [("RESTORE", "restored", 0, timed + b"\x0c" + bytes(9)),
                ("HSETEX", "set", "EX", 1, "PXAT", past, "FIELDS", 2, "kept", "v", "over", "v"),
                ("HSET", "expired", "kept", "v", "over", "v"),
                ("HPEXPIREAT", "expired", past, "FIELDS", 2, "kept", "over"),
                ("HSETEX", "gone", "PXAT", past, "FIELDS", 1, "over", "v"),
                *(("HSETEX", "many", "PXAT", LATER_MS + i, "FIELDS", 1, i, "v" * 70) for i in many)]
    keys = ("base", "restored", "set", "expired")
    commands += [("HPEXPIREAT", key, LATER_MS, "GT", "FIELDS", 1, "kept") for key in keys]
    (tmp_path / "file").write_bytes(snapshot + b"".join(encode(*words) for words in commands))
    well(target, "import", tmp_path / "file")
    for key in keys:
        assert target[0].ask("HPEXPIRETIME", key, "FIELDS", 2, "kept", "over") == [LATER_MS, -2], key
    assert target[0].ask("HPEXPIRETIME", "many", "FIELDS", len(many), *many) == [LATER_MS + i for i in many]
    assert target[0].ask("EXISTS", "gone") == 0


def test_commands_that_share_a_key_keep_their_order_over_all_nodes(source, target, tmp_path):
    rng, commands = generator(1), []
    for number in range(400):
        one, other, third = (f"list{i}" for i in rng.sample(range(24), 3))
        push, move = f"RPUSH {one} {number}", f"LMOVE {one} {other} RIGHT LEFT"
        commands += rng.choice(8 * [[push], [move], ["MULTI", f"RPUSH {third} {number}", move, "EXEC"]] + [
            [f"SELECT {rng.choice(DATABASES)}"], [push, f"COPY {one} {other} REPLACE"],
            [f"SORT {one} LIMIT 0 9 STORE {other}"], [f"LMPOP 2 {one} {other} LEFT"], ["SWAPDB 0 3"],
            [f"SET name{number} {number}", push, f"SORT {one} LIMIT 0 9 DESC GET name* STORE {one}-sorted"]])
    ask(source, *commands)
    (tmp_path / "file").write_bytes(b"".join(encode(*words.split()) for words in commands))
    well(target, "import", tmp_path / "file")
    assert_same(source, target)


@pytest.mark.parametrize("eviction, message", [("noeviction", "OOM"), ("allkeys-lru", "the cluster is full")])
def test_a_cluster_that_fills_up(new_cluster, tmp_path, eviction, message):
    small = new_cluster(1, ["--memory", "16mb", "--eviction", eviction])
    value = b"\x80" + struct.pack(">I", 20_000) + bytes(20_000)
    path = tmp_path / "file"
    keys = b"".join(b"\0\4%04d" % i + value for i in range(1000))
    path.write_bytes(b"REDIS0011" + keys + b"\xff" + bytes(8))
    code, out, err = run(small, "import", path)
    assert code == UNFINISHED and message in err and "which is too little" in out and "NOT FINISHED" in out
    assert ("--allow-eviction" in err) == (eviction != "noeviction")


def test_a_file_that_may_replace_keys_outlives_a_lost_connection(new_cluster, tmp_path):
    cluster = new_cluster(1, ["--proxy-timeout-ms", 200])
    (tmp_path / "file").write_bytes(b"REDIS0011\0\1a\1x\0\1b\1y\xff" + bytes(8))
    with cluster[0].raw() as raw:
        ask(raw, "CLIENT PAUSE 60000 WRITE")
        process = begin(cluster, "import", tmp_path / "file", "--replace")
        wait_until(lambda: b"blocked_clients:1" in ask(raw, "INFO clients"))
        ask(raw, "CLIENT KILL TYPE normal", "CLIENT UNPAUSE")
        code, out, _ = end(process)
        assert code == WELL and "connecting to the cluster again" in out and rows(out)["string"][0] == 2
        assert ask(raw, "MGET a b") == [b"x", b"y"]


# ---- running servers

@pytest.mark.parametrize("diskless", ["yes", "no"])
def test_a_server_is_copied_as_by_a_replica(source, target, diskless, tmp_path):
    fill(source)
    fill_mass(source)
    ask(source, f"CONFIG SET repl-diskless-sync {diskless}", "ACL SETUSER mover on >p@ss ~* +@all",
        "ACL SETUSER default off")
    url = source.url.replace("//", "//mover:p%40ss@")
    code, _, err = run(target, "import", url.replace("p%40ss", "wrong"))
    assert code == UNREACHABLE and "WRONGPASS" in err and "wrong" not in err
    assert "scanned" not in well(target, "import", url)
    assert_same(source, target)
    (tmp_path / "password").write_text("p@ss\n")
    assert "are equal" in well(target, "compare", url.replace(":p%40ss", ""),
                               "--source-password-file", tmp_path / "password")


def test_a_server_that_forbids_psync_is_scanned(source, target):
    fill(source)
    fill_mass(source)
    ask(source, "ACL SETUSER default -psync")
    code, _, err = run(target, "import", source.url, "--follow")
    assert code == REFUSED and "refuses PSYNC" in err
    assert "That is no snapshot" in well(target, "import", source.url)
    assert_same(source, target)
    assert target[2].ask("FCALL", "moved", 0) == 7


def test_compare_finds_each_kind_of_difference(source, target):
    fill(source)
    well(target, "import", source.url)
    with target[0].raw() as raw:
        ask(raw, "PERSIST text", "DEL 12", "SET extra 1", "SADD set c", "ZINCRBY zset 1 a", "HSET hash f 2",
            "XACK stream group 1-1", "SELECT 3", "LMOVE list list LEFT RIGHT", "DEL text", "SADD text three")
    code, out, _ = run(target, "compare", source.url)
    assert code == PROBLEM and "9 keys of the source and 9 of the cluster" in out
    for line in ("1, first 'text' in database 0: the expiries differ", "differing: 5, first",
                 "1, first '12' in database 0: the cluster does not have the key",
                 "1, first 'extra' in database 0: only the cluster has the key",
                 "1, first 'text' in database 3: the types differ"):
        assert line in out


def test_compare_reads_large_values_to_their_ends(source, target):
    many = range(1, 2400)
    pairs = [word for i in many for word in (i, f"member{i}")]
    ask(source, ("SET", "text", "x" * 1_200_000), ("RPUSH", "list", *many), ("SADD", "set", *pairs),
        ("ZADD", "zset", *pairs), ("HSET", "hash", *pairs), ("HSET", "timed", *pairs),
        *(f"XADD {key} {i}-1 f v" for key in ("entries", "pending") for i in many),
        "XGROUP CREATE pending a 0", "XGROUP CREATE pending b 0", "XREADGROUP GROUP b ann STREAMS pending >")
    well(target, "import", source.url)
    assert "they are equal" in well(target, "compare", source.url)
    ask(source, "SETRANGE text 1199999 y", "LSET list -1 x", "SREM set 7", "ZINCRBY zset 1 member2399",
        "HSET hash 7 x", "XDEL entries 2398-1", "XACK pending b 2399-1",
        f"HPEXPIREAT timed {LATER_MS} FIELDS 1 7")
    code, out, _ = run(target, "compare", source.url)
    assert code == PROBLEM and "differing: 7, first" in out
    assert "1, first 'timed' in database 0: the expiries of fields differ" in out


def test_follow_resumes_and_ends_with_true_expiries(source, target):
    fill(source)
    with following(target, source.url, "--follow") as process:
        ask(source, "INCR count", "SELECT 3", "SETEX session 5000 x", "INCR count")
        assert ask(source, "CLIENT KILL TYPE replica") == 1
        ask(source, "INCR count", "SELECT 0", "FUNCTION DELETE moved", "PUBLISH a b",
            f"HPEXPIREAT hash {LATER_MS} FIELDS 2 f absent", "XADD stream MAXLEN ~ 1 LIMIT 9 3-1 f x",
            "SET last 1")
        wait_until(lambda: target[0].ask("GET", "last") == b"1")
        assert b"sync_full:1\r\n" in ask(source, "INFO stats")
        process.terminate()  # SIGINT is ignored where the tests run in the background
        assert end(process)[::2] == (WELL, "")
    assert_same(source, target)
    assert target[0].ask("FUNCTION", "LIST") == []


def test_follow_fetches_what_it_cannot_replay(control_program, target):
    with serving(control_program, "--rename-command", "append", "strange") as source:
        ask(source, ("SADD", "ties", *(f"member{i}" for i in range(200))), "SET text a EX 5000")
        with following(target, source.url, "--follow") as process:
            for round in range(20):
                ask(source, "MULTI", "SORT ties BY absent* ALPHA LIMIT 3 50 STORE sorted", "INCR count",
                    "EXEC", "LMOVE sorted popped LEFT RIGHT", "strange text b", f"COPY text copy{round} DB 3",
                    "strange gone x", "DEL gone")
            ask(source, "RENAME sorted renamed", "SWAPDB 0 3", "SET last 1")
            wait_until(lambda: target[0].ask("GET", "last") == b"1")
            wait_until(lambda: (out := run(target, "compare", source.url)[1]).count("differing") == 1
                       and "21, first" in out and "is held back" in out)
            process.terminate()
            assert end(process)[::2] == (WELL, "")
        assert_same(source, target)


@pytest.mark.failover
@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_follow_outlives_a_node_and_applies_each_write_once(source, new_cluster, fault):
    cluster = new_cluster(3, ["--proxy-timeout-ms", 500 if fault == "kill" else 3000])
    lost = cluster[2]

    def write(round):
        ask(source, *(words for i in range(30) for words in (f"INCR count{i}", f"RPUSH log{i} {round}")),
            *(words for i in range(30) for words in (
                "MULTI", f"RPUSH list{i} {round}", f"LMOVE list{i} list{i + 1} LEFT RIGHT", "EXEC")))

    def is_equal():
        return run(cluster, "compare", source.url)[0] == WELL

    with following(cluster, source.url, "--follow") as process:
        write(0)
        wait_until(is_equal)
        lost.pause()  # so that writes are under way
        write(1)
        if fault == "kill":
            lost.kill()
        await_line(process, "connecting to the cluster again")
        write(2)
        wait_until(lambda: lost not in cluster.primaries(cluster[0]))
        wait_until(is_equal, 30)
        if fault == "pause":
            lost.resume()  # it has not read its last requests yet
            cluster.wait_formed()
        write(3)
        wait_until(is_equal)
        process.terminate()
        assert end(process)[::2] == (WELL, "")


@pytest.mark.failover
def test_follow_stops_if_a_lost_node_had_the_only_copy(source, new_cluster):
    cluster = new_cluster(3, ["--copies", 1])
    with following(cluster, source.url, "--follow") as process:
        cluster[2].kill()
        code, out, err = end(process)
    assert code == UNFINISHED and "may have lost keys" in err and "NOT FINISHED" in out


def test_keys_of_a_key_group_arrive_in_its_slot_also_if_it_is_added_meanwhile(source, new_cluster):
    target = new_cluster(3)
    fill(source)
    fill_mass(source)
    well(target, "group", "add", "jobs", "key:", "stream", "--yes")
    with following(target, source.url, "--follow") as process:
        ask(source, "MULTI", "INCR count", "RENAME key:1 text", "XADD stream 3-1 f x", "EXEC")
        well(target, "group", "add", "more", "count", "text", "--yes")
        ask(source, "MULTI", "INCR count", "RENAME text key:1", "EXEC", "INCR count", "SET last 1")
        wait_until(lambda: target[0].ask("GET", "last") == b"1")
        process.terminate()
        assert end(process)[::2] == (WELL, "")
    assert_same(source, target)
    assert max(target.copies(slot_of("jobs"))) == MASS + 1
    well(target, "compare", source.url)


def test_follow_stops_where_the_source_cannot_resume(source, target):
    with following(target, source.url, "--follow") as process:
        ask(source, "CONFIG SET repl-backlog-size 16384", "MULTI", "CLIENT KILL TYPE replica",
            *[("SET", "a", "x" * 20_000)] * 50, "EXEC")
        code, out, err = end(process)
    assert code == UNFINISHED and "cannot resume" in err and "NOT FINISHED" in out


def test_a_switch_under_load_loses_no_write(source, target):
    fill(source)
    answered = []

    def write():
        with Raw(source.port, limit=60) as raw, contextlib.suppress(EOFError, OSError):
            while True:
                answered.append(ask(raw, "MULTI", "INCR up", "DECR down", "EXPIRE up 5000", "EXEC")[0])
                time.sleep(len(answered) / 2000)  # ever slower, so that any machine catches up

    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_until(lambda: answered)
        out = well(target, "import", source.url, "--switch", "--yes")
        assert "they are equal" in out and "Turn the applications over" in out
        wait_until(lambda: b"blocked_clients:1" in ask(source, "INFO clients"))
        assert target[0].ask("MGET", "up", "down") == [b"%d" % answered[-1], b"-%d" % answered[-1]]
        assert_same(source, target)
    finally:
        ask(source, "CLIENT KILL TYPE normal")
        writer.join()


def test_a_switch_that_fails_lets_the_source_write_again(source, target):
    fill(source)
    ask(source, "ACL SETUSER default -hscan")
    code, out, err = run(target, "import", source.url, "--switch", "--yes")
    assert code == UNFINISHED and "NOPERM" in err and "Turn" not in out
    assert ask(source, "SET free 1") == b"OK" and target[0].ask("PEXPIRETIME", "text") == LATER_MS


def test_a_cluster_is_found_from_one_address(control_program, target):
    buses = [free_port_base(1) for _ in range(2)]  # the kernel cannot choose these for the client ports
    with serving(control_program, "--cluster-enabled", "yes", "--cluster-port", buses[0]) as low, \
            serving(control_program, "--cluster-enabled", "yes", "--cluster-port", buses[1]) as high:
        ask(low, "CLUSTER SET-CONFIG-EPOCH 1", "CLUSTER ADDSLOTSRANGE 0 8191", ("FUNCTION", "LOAD", LIBRARY))
        ask(high, "CLUSTER SET-CONFIG-EPOCH 2", "CLUSTER ADDSLOTSRANGE 8192 16383",
            ("FUNCTION", "LOAD", LIBRARY), f"CLUSTER MEET 127.0.0.1 {low.port} {buses[0]}")
        wait_until(lambda: all(b"cluster_state:ok" in ask(raw, "CLUSTER INFO") for raw in (low, high)), 30)
        ask(low, "SET b 1")
        ask(high, "SET a 1")
        with following(target, low.url, "--follow") as process:
            ask(low, "INCR b")
            ask(high, "INCR a")
            wait_until(lambda: target[0].ask("MGET", "a", "b") == [b"2", b"2"])
            assert "2 keys of the source and 2 of the cluster" in well(target, "compare", high.url)
            ask(high, "FLUSHALL")
            code, _, err = end(process)
        assert code == UNFINISHED and "means one shard" in err and target[0].ask("GET", "b") == b"2"
        ask(low, ("CLUSTER", "SETSLOT", 7, "MIGRATING", ask(high, "CLUSTER MYID")))
        code, _, err = run(target, "import", high.url)
        assert code == REFUSED and "moves slots" in err
