"""A backup is whole: it has the key groups, indexes, aliases and memcached's flags, and says what it
lacks. test_runbook.py restores such backups after each disaster."""

import ast
import random
import struct
import subprocess

import pytest

from data_samples import BACKUP_FOLDER
from everything import FLAGS, GROUPS, INDEXES, ask, contents, fill
from persisted import ok
from released import LEVELS, from_level
from released_tenants import expect_tenants
from ring_tool import BAD_SOURCE, PROBLEM, REFUSED, UNFINISHED, USAGE, WELL, address, run, run_at, well
from server_dumps import LATER_MS
from torc_cluster import ROOT, Cluster, Raw, running_server, slot_of, wait_until


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    """The file, what its cluster had, and what the export said."""
    path = tmp_path_factory.mktemp("backup") / "all.rdb"
    with Cluster(2, [], steady=True) as cluster:
        fill(cluster[0])
        yield path, contents(cluster[0]), well(cluster, "export", path), cluster


def with_settings(cluster):
    """A new node refuses functions, indexes and users for a moment."""
    wait_until(lambda: all(node.ask("FUNCTION", "FLUSH") == b"OK" for node in cluster.nodes))
    return cluster


@pytest.fixture
def one(new_cluster):
    return with_settings(new_cluster(1))


def text(data):
    return (bytes([len(data)]) if len(data) < 64 else struct.pack(">BI", 0x80, len(data))) + data


def aux(name, value):
    return b"\xfa" + text(name) + text(value)


def sized(*parts):
    return b"".join(struct.pack("<H", len(part)) + part for part in parts)


def group(name, *prefixes, keep=0):
    return aux(b"torc-group", struct.pack("<H", keep) + sized(name, *prefixes))


def index(*groups, version=1, database=0):
    body = b"".join(struct.pack("<I", len(words.split())) + sized(*words.split()) for words in groups)
    return aux(b"torc-index", struct.pack("<H", database) + sized(groups[0].split()[0]) +
               struct.pack("<BH", version, database) + body)


KEY = b"\0\1k\1v"


def rdb(folder, records, header=b"REDIS0009"):
    (folder / "made.rdb").write_bytes(header + records + b"\xff" + bytes(8))
    return folder / "made.rdb"


def test_everything_comes_back_and_a_second_import_finds_it_there(backup, one):
    path, written, _, _ = backup
    assert [written[0, key][0][1] for key in FLAGS] == list(FLAGS.values())
    assert len(written[INDEXES]) == 5 and len(written[GROUPS]) == 2
    plan = well(one, "import", path, "--dry-run")
    assert [line.split()[:2] for line in plan.splitlines() if line.startswith(("group", "index", "alias"))
            ] == [["group", "2"], ["index", "3"], ["alias", "2"]]
    assert ok(one[0], "TORC.GROUP", "LIST") == ok(one[0], "FT._LIST") == []
    for options in ([], ["--replace"], ["--flush", "--yes"]):
        well(one, "import", path, *options)
        assert contents(one[0]) == written


def test_users_stay_out_and_the_advice_saves_them(backup, new_cluster, tmp_path):
    _, _, said, cluster = backup
    assert "users, passwords and settings are not in the file" in said and "ACL LIST" in said
    ok(cluster[0], "ACL", "SETUSER", "accountant", "on", ">word", "~book:*", "+get", "db=5")
    well(cluster, "export", tmp_path / "users.rdb")
    assert b"accountant" not in (tmp_path / "users.rdb").read_bytes()
    (tmp_path / "users.acl").write_bytes(b"\n".join(ok(cluster[0], "ACL", "LIST")))
    new = new_cluster(1, ["--aclfile", tmp_path / "users.acl"])
    wait_until(lambda: new[0].ask("ACL", "LIST") == ok(cluster[0], "ACL", "LIST"))
    assert "users, passwords and settings are not in" in well(new, "import", tmp_path / "users.rdb")


def test_what_exists_and_differs_is_named_and_kept(backup, one):
    with one[0].raw(limit=30) as raw:
        ask(raw, "TORC.GROUP ADD jobs PREFIXES job:", "TORC.GROUP ADD other PREFIXES cart:1",
            "FT.CREATE books PREFIX 1 book: SCHEMA title TAG", "FT.CREATE own PREFIX 1 book: SCHEMA a TAG",
            "FT.ALIASADD library own", "SELECT 5",
            "ft.create docs prefix 1 doc: on json score 1 schema $.tags[*] as tags tag")  # the same
    before = contents(one[0])
    for options, word in ((["--dry-run"], "to be left out"), (["--replace"], "left out")):
        code, out, _ = run(one, "import", backup[0], *options)
        differs = "the cluster has one of that name that differs, and keeps it"
        assert code == PROBLEM and [line for line in out.splitlines() if line.startswith(word)] == [
            f"{word}: the group 'carts': the prefix 'cart:' overlaps 'cart:1' of the group 'other'",
            f"{word}: the group 'jobs': {differs}",
            f"{word}: the alias 'library' in database 0: {differs}",
            f"{word}: the index 'books' in database 0: {differs}"]
    after = contents(one[0])
    assert after[GROUPS] == before[GROUPS] and before[INDEXES].items() < after[INDEXES].items()

    code, _, err = run(one, "import", backup[0], "--flush", "--yes")
    assert code == PROBLEM and err.splitlines() == [
        "warning: --flush drops the index 'books' in database 0, and creates it as the source defines it",
        "warning: --flush drops the index 'own' in database 0, and the source does not bring it back; "
        "run FT.CREATE again"]
    assert contents(one[0]) == {**backup[1], GROUPS: before[GROUPS]}


def test_a_flush_for_another_server_names_the_indexes_that_it_drops(one):
    with one[0].raw() as raw:
        ask(raw, "SELECT 15", ("FT.CREATE", "late\x1b", "SCHEMA", "a", "TAG"))
        for option, left in (("--dry-run", 1), ("--yes", 0)):
            code, _, err = run(one, "import", ROOT / "tests/fuzz/corpus/file/valkey-9.1.rdb", "--flush",
                               option)
            assert code == WELL and "--flush drops the index 'late\\x1b' in database 15, and the" in err
            assert len(ask(raw, "FT._LIST")) == left


@pytest.mark.parametrize("make, look", [
    (("SET", "a", 1), ("KEYS", "*")), (("FT.CREATE", "own", "SCHEMA", "a", "TAG"), ("FT._LIST",)),
    (("FUNCTION", "LOAD", "#!lua name=own\nredis.register_function('f', function() end)"),
     ("FUNCTION", "LIST"))], ids=["key", "index", "function"])
def test_no_flush_unasked_or_for_a_user_who_may_not_add_the_definitions(one, tmp_path, make, look):
    path = rdb(tmp_path, group(b"jobs", b"job:") + index(b"i SCHEMA", b"a TAG", b"sortable TAG") +
               aux(b"torc-alias", b"\0\0" + sized(b"a") + b"i") + KEY)
    ok(one[0], *make)
    before = ok(one[0], *look)
    assert run(one, "import", path, "--flush")[0] == USAGE  # nobody to ask
    for command in ("TORC.GROUP ADD", "FT.CREATE", "FT.ALTER", "FT.ALIASADD"):
        ok(one[0], *"ACL SETUSER ann on >word ~* &* +@all".split(), "-" + command.replace(" ", "|"))
        code, _, err = run_at(f"redis://ann:word@{address(one[0])}", "import", path, "--flush", "--yes")
        assert code == REFUSED and f"refuses {command}: NOPERM" in err
    assert ok(one[0], *look) == before != []


def test_keys_that_share_a_slot_must_fit_into_its_node(new_cluster, tmp_path):
    def keys(prefix):
        return b"".join(b"\0" + text(b"%s%d" % (prefix, i)) + text(bytes(50_000)) for i in range(900))

    cluster = new_cluster(3, ["--memory", "48mb", "--copies", "1", "--threads", "1"])
    ok(cluster[0], "SET", "kept", 1)
    assert "lacks" not in well(cluster, "import", rdb(tmp_path, keys(b"job:")), "--dry-run")
    for records, named in [(group(b"jobs", b"job:") + keys(b"job:"), " of the group 'jobs'"),
                           (keys(b"{jobs}"), "")]:
        path = rdb(tmp_path, records)
        code, out, err = run(cluster, "import", path, "--flush", "--yes")
        assert code == BAD_SOURCE and "needs more memory" in err and "too little" not in out, out
        assert f"the largest is slot {slot_of(b'jobs')}, with 42.9M bytes{named}\n" in out
        assert run(cluster, "import", path)[0] == REFUSED
    assert ok(cluster[0], "KEYS", "*") == [b"kept"] and ok(cluster[0], "TORC.GROUP", "LIST") == []


def documents(count):
    """Small in a file, and large in an index: no word comes twice."""
    words = random.Random(1)
    return b"".join(b"\4" + text(b"d:%d" % i) + b"\1\1t" + text(words.randbytes(400).hex(" ", 4).encode())
                    for i in range(count))


def test_an_import_ends_when_all_copies_are_indexed(new_cluster, tmp_path):
    cluster = with_settings(new_cluster(2))
    well(cluster, "import", rdb(tmp_path, index(b"i SCHEMA", b"t TEXT") + documents(2000)))
    assert [node.client().info("search")["search_entries"] for node in cluster.nodes] == [2000, 2000]


def test_an_import_fails_if_its_index_evicts_keys(new_cluster, tmp_path):
    cluster = with_settings(new_cluster(1, ["--memory", "48mb", "--threads", "1"]))
    code, out, err = run(cluster, "import", rdb(tmp_path, index(b"i SCHEMA", b"t TEXT") + documents(8000)))
    assert code == UNFINISHED and "has evicted" in err and "too little" not in out, (out, err)


def test_the_advice_for_missing_slots_keeps_the_rescued_keys(one, tmp_path):
    code, _, err = run(one, "import", rdb(tmp_path, KEY + aux(b"torc-missing-slots", b"7")))
    assert code == WELL and "other nodes with --replace, and then your last backup without it" in err
    assert run(one, "import", rdb(tmp_path, b"\0\1k\3old\0\4lost\3old"))[0] == PROBLEM
    assert ok(one[0], "MGET", "k", "lost") == [b"v", b"old"]


def test_an_import_from_a_running_torc_says_what_only_a_file_brings(backup, one):
    advice = "are not copied from a running Torc; to get them, export a file"
    assert advice in well(one, "import", f"redis://{address(backup[3][0])}", "--dry-run")
    assert advice not in well(one, "import", backup[0], "--dry-run")


def test_a_group_for_the_rest_moves_no_keys_that_the_cluster_has(one, new_cluster, tmp_path):
    ok(one[0], "TORC.GROUP", "ADD", "all", "REST", "PREFIXES", "own:")
    ok(one[0], "RPUSH", "queue", 1)
    well(one, "export", tmp_path / "rest.rdb")
    new = new_cluster(1)
    ok(new[0], "SET", "other", 1)
    code, out, _ = run(new, "import", tmp_path / "rest.rdb")
    assert code == PROBLEM and "left out: the group 'all': it would move the keys" in out
    assert ok(new[0], "TORC.GROUP", "LIST") == []
    well(new, "import", tmp_path / "rest.rdb", "--flush", "--yes")
    assert ok(new[0], "TORC.GROUP", "LIST") == ok(one[0], "TORC.GROUP", "LIST")


def test_a_dry_run_advises_no_group_that_exists_or_would_overlap(one, tmp_path):
    def advised(records=b""):
        lists = b"".join(b"\1" + text(key) + b"\1\1a" for key in (b"mail:1", b"rq:queue", b"orders:us:1"))
        out = well(one, "import", rdb(tmp_path, records + lists), "--dry-run")
        return [line.split()[3] for line in out.splitlines() if "group add" in line]

    assert advised() == ["mail", "rq", "orders"]
    assert advised(group(b"letters", b"mail:")) == ["rq", "orders"]
    assert advised(group(b"all", b"")) == []
    ok(one[0], "TORC.GROUP", "ADD", "jobs", "PREFIXES", "rq", "orders:eu:")
    assert advised() == ["mail"]


def test_a_damaged_field_is_named_and_changes_nothing(one, tmp_path):
    ok(one[0], "SET", "kept", 1)
    good = index(b"i SCHEMA", b"a TAG")
    for records, message in [
        (aux(b"torc-group", b"\0"), "byte 9, AUX field 'torc-group': the file is damaged"),
        (group(b"jobs"), "'torc-group': the file is damaged"),  # without prefixes, it would be removed
        (group(b"jobs", b"a", keep=2), "'torc-group': the file is damaged"),
        (group(b"jobs", *(b"p%03d" % i for i in range(251))), "defines more than a cluster can hold"),
        (index(b"i SCHEMA"), "'torc-index': the file is damaged"),
        (index(b"i SCHEMA", b""), "'torc-index': the file is damaged"),
        (good.replace(b"\1\0i", b"\1\0j", 1), "'torc-index': the file is damaged"),
        (good.replace(b"\3\0TAG", b"\4\0TAG"), "'torc-index': the file is damaged"),
        (aux(b"torc-index", b"*1\r\n$8\r\nFLUSHALL\r\n"), "'torc-index': the file is damaged"),
        (index(b"i SCHEMA", b"a TAG", database=65535), "the source uses database 65535"),
        (aux(b"torc-alias", b"\0\0" + sized(b"a")), "'torc-alias': the file is damaged"),
        (aux(b"torc-flags", b"4294967296"), "AUX field 'torc-flags': the file is damaged"),
        (aux(b"torc-flags", b"-1"), "AUX field 'torc-flags': the file is damaged"),
        (aux(b"torc-flags", b"1") + b"\2\3set\1\1a", "key 'set': the file is damaged"),
        (aux(b"torc-missing-slots", b"some"), "'torc-missing-slots': the file is damaged"),
    ]:
        code, _, err = run(one, "import", rdb(tmp_path, records + KEY), "--flush", "--yes")
        assert code == BAD_SOURCE and message in err and "nothing is changed" in err, (records, err)
    assert ok(one[0], "KEYS", "*") == [b"kept"]


def test_an_odd_definition_is_left_out_and_is_no_command(one, tmp_path):
    ok(one[0], "SET", "kept", 1)
    for records, message in [
        (index(b"FLUSHALL SYNC", b"a TAG"), "the index 'FLUSHALL' in database 0: invalid definition"),
        (index(b"i SCHEMA", b"a \x1b[2J"), "the index 'i' in database 0: invalid definition"),
        (index(b"i SCHEMA", b"a TAG", version=2), "'i' in database 0: a later release of Torc has written"),
        (group(b"a b", b"p"), "the group 'a b': the name of a group has"),
        (group(b"g", b"p\r\nFLUSHALL\r\n"), "the group 'g': a prefix has 1 to 64 bytes"),
        (aux(b"torc-alias", b"\0\0" + sized(b"a") + b"i\r\nFLUSHALL\r\n"), "'a' in database 0: Unknown"),
        (aux(b"torc-later\x1b", b"FLUSHALL"), "AUX field 'torc-later\\x1b', which this release does not"),
    ]:
        code, out, _ = run(one, "import", rdb(tmp_path, records + KEY), "--replace")
        assert code == PROBLEM and message in out and "\x1b" not in out, (records, out)
    assert sorted(ok(one[0], "KEYS", "*")) == [b"k", b"kept"]
    assert ok(one[0], "TORC.GROUP", "LIST") == ok(one[0], "FT._LIST") == []


def test_the_released_tool_reads_a_new_export(backup, one, tmp_path, old):
    old.run_ring(backup[3][0], "export", tmp_path / "by-old.rdb", "--replace")
    old.run_ring(one[0], "import", tmp_path / "by-old.rdb", "--flush", "--yes")
    assert [key for key in contents(one[0]) if key not in backup[1]] == []
    assert ok(one[0], "DBSIZE") == ok(backup[3][0], "DBSIZE") and ok(one[0], "GET", "item:4") == b"\0text"


@pytest.mark.parametrize("commit", from_level(4), ids=lambda commit: commit[:12])
@pytest.mark.sample
def test_the_backup_of_a_release_is_restored(one, commit):
    """data_samples.py has made it."""
    well(one, "import", BACKUP_FOLDER / f"{commit[:12]}.rdb")
    assert contents(one[0]) == ast.literal_eval((BACKUP_FOLDER / f"{commit[:12]}.txt").read_text())
    if LEVELS[commit] >= 5:
        expect_tenants(one[0])


# ---- files of other servers, made by hand from their formats ----

def module_data(name, encoding, fields):
    characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    number = sum(characters.index(each) << 6 * place for place, each in enumerate(reversed(name)))
    return b"\xf7\x81" + struct.pack(">Q", number << 10 | encoding) + b"\2\1" + fields + b"\0"


def test_the_indexes_of_other_servers_are_named(cluster, tmp_path):
    empty = module_data("scdtype00", 1, b"\2\0") + module_data("ft_index0", 23, b"\2\0")
    well(cluster, "import", rdb(tmp_path, empty + KEY))
    for records, message in [
        (module_data("ft_index0", 23, b"\2\2\5\6books\0\2\7"),
         "first 'books' in database 0: search indexes of RediSearch (2): Torc cannot read their"),
        (module_data("Vk-Search", 1, b"\2\7\2\1\5\1x"), "search indexes of Valkey Search"),
        (aux(b"search-index", b"books ON HASH"), "search indexes of Dragonfly"),
        (module_data("scdtype00", 1, b"\2\1\5\1x"), "data of the module scdtype00 that belongs to no key"),
    ]:
        code, out, _ = run(cluster, "import", rdb(tmp_path, records + KEY), "--replace")
        assert code == PROBLEM and message in out and "copied 1 keys" in out, out


@pytest.mark.parametrize("codec, program", [(1, "lz4"), (2, "zstd")])
def test_a_file_that_valkey_has_compressed(cluster, tmp_path, codec, program):
    path = rdb(tmp_path, KEY, b"VALKEY080")
    frame = subprocess.run([program, "-c", path], capture_output=True, check=True).stdout
    for data, message in [(b"VCS\2%c\0\1" % codec + frame, "a compression of Valkey that Torc does not know"),
                          (b"VCS\1\7\0\1" + bytes(20), "(version 1, codec 7)"),
                          (b"VCS\1%c\0\1" % codec + frame[:-6], "is cut or damaged")]:
        path.write_bytes(data)
        code, _, err = run(cluster, "import", path)
        assert code == BAD_SOURCE and message in err, err
    path.write_bytes(b"VCS\1%c\0\1" % codec + frame)
    well(cluster, "import", path)
    assert ok(cluster[0], "GET", "k") == b"v"


def test_a_file_of_redis_enterprise(cluster, tmp_path):
    records = b"\x79\x41\0\xfc" + struct.pack("<Q", LATER_MS) + b"\x6b\x40\x43" + KEY
    well(cluster, "import", rdb(tmp_path, records, b"REDIS0012"))
    assert ok(cluster[0], "PEXPIRETIME", "k") == LATER_MS
    assert "Redis Enterprise's memcached items" in run(cluster, "import", rdb(tmp_path, b"\x66\1" + KEY))[2]


def test_a_file_of_dragonfly(cluster, tmp_path):
    later_s = struct.pack("<Bi", 0xc2, 2_000_000_000)  # since February 2023
    records = (aux(b"redis-ver", b"6.2.11") + aux(b"df-ver", b"v1.30.0") +
               b"\x1f\4hash\2\1a\1x\xc0\xff\1b\1y" + later_s + b"\x1e\3doc" + text(b'{"a":[1]}') +
               b"\x20\3set\1\1a" + later_s + b"\x21\6filter\0" + bytes(16) + b"\0\1\2\1\7\2ab" +
               b"\xdc" + struct.pack("<II", 3, 77) + KEY + b"\xdc\1\0\0\0\0\6sticky\1v")
    code, out, _ = run(cluster, "import", rdb(tmp_path, records))
    assert code == PROBLEM and "written by Dragonfly v1.30.0" in out and "copied 4 keys" in out, out
    assert "'set' in database 0: Torc has no sets whose members expire" in out
    assert "'filter' in database 0: Torc cannot read the Bloom filters of Dragonfly" in out
    with cluster[0].raw() as raw:
        assert ask(raw, "HPEXPIRETIME hash FIELDS 2 a b") == [-1, 3_675_209_600_000]
        assert (ask(raw, "HMGET hash a b"), ask(raw, "JSON.GET doc")) == ([b"x", b"y"], b'{"a":[1]}')
        assert [ask(raw, f"ITEM.GET {key}")[2] for key in ("k", "sticky")] == [77, 0]
    for records, padding in [(aux(b"df-ver", b"v1.30.0"), b"*"), (b"", b"\0")]:
        path = rdb(tmp_path, records + KEY)
        path.write_bytes(path.read_bytes().ljust(4096, padding))
        assert "copied 1 keys" in well(cluster, "import", path, "--replace")
    for records, message in [(b"\x23\1k\1", "count-min sketches of Dragonfly"), (b"\xca\1a", "*.dfs")]:
        code, _, err = run(cluster, "import", rdb(tmp_path, records))
        assert code == BAD_SOURCE and message in err, err


# ---- other servers load the file ----

def expect_loads(program, cluster, folder, *options):
    well(cluster, "export", folder / "dump.rdb", "--replace", *options)
    with running_server(program, "--dir", folder) as port, Raw(port) as server:
        wait_until(lambda: server.command("PING") == b"PONG")
        assert "they are equal" in well(cluster, "compare", f"redis://127.0.0.1:{port}")


@pytest.fixture
def without_modules(one):
    """The servers of the tests have no modules."""
    fill(one[0])
    with one[0].raw() as raw:
        ask(raw, "DEL filter doc:1", "SELECT 5", "DEL filter doc:1")
    return one


def test_redis_skips_the_fields_and_they_raise_no_version(without_modules, control_program, tmp_path):
    expect_loads(control_program, without_modules, tmp_path)
    with without_modules[0].raw() as raw:
        ask(raw, "FUNCTION FLUSH", "DEL hash stream", "SELECT 5", "DEL hash stream")
    well(without_modules, "export", tmp_path / "low.rdb")
    data = (tmp_path / "low.rdb").read_bytes()
    assert data.startswith(b"REDIS0008") and b"torc-index" in data and b"torc-flags" in data


@pytest.mark.slow
@pytest.mark.parametrize("server, version", [("valkey", "9.1"), ("redis", "8.8")])
@pytest.mark.fetches
def test_other_servers_skip_the_fields(without_modules, tmp_path, server, version):
    found = subprocess.run([ROOT / "tools" / "control_redis.sh", server, version], capture_output=True,
                           text=True, check=True)
    expect_loads(found.stdout.strip(), without_modules, tmp_path, "--for", server)
