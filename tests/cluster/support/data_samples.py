"""Files that released nodes have written, which every later version must open. After a release, add its
commit to tools/released_commits.txt, and run

    /usr/bin/python3 tests/cluster/support/data_samples.py COMMIT

data_files/COMMIT.tar.xz has the state directory of one node for each mode of persistence and each way to
end. Each has a checkpoint, a recovery, later writes and settings; `contents.txt` lists the node's keys.
From feature level 3 on it also has JSON documents, Bloom filters, memcached's items and search indexes,
and from level 4 on vectors of 16 bits.
state_files/COMMIT.state is from the last node of a cluster of three.
backups/COMMIT.rdb is an export of all that everything.py writes, and COMMIT.txt lists its contents.
From level 5 on, all three have the tenants of released_tenants.py. Those of the state file are in
state_files/COMMIT.settings.
From level 6 on, the state directories have the options of released_settings.py, and the logs have a script
with a request ID. flash_files/COMMIT.tar.xz has the flash file that a node has kept at its stop, and the
state directory of the only other node, after the first was removed.
From level 7 on, the state file and the state directories have pins, and the checkpoints have a sender whose
request IDs are settled.
From level 8 on, they have the shared option replace-after, lists and hashes of integers, and the effects of
a command whose large input has stayed in its slot.
From level 9 on, the logs have a small MSET as a transaction, and the effects of the writes that 0.9.0
has corrected."""

import itertools
import pathlib
import shutil
import struct
import sys
import tarfile

import everything
from forced_flash import flash_dir, flash_options, force, wait_absent
from libtorc import Writer
from memcached_wire import Memcached
from persisted import FAR, MODES, arguments, contents, fill, kill_all, ok, start_all, stop_all
from pins import id_of, pinned, propose
from recovery import fast_arguments, status
from released import released
from released_settings import set_policies, set_replace_after
from released_tenants import set_tenants
from ring_tool import address
from torc_cluster import MEMCACHED_PORT, Cluster, wait_until

FOLDER = pathlib.Path(__file__).parent / "data_files"
STATE_FOLDER = pathlib.Path(__file__).parent / "state_files"
BACKUP_FOLDER = pathlib.Path(__file__).parent / "backups"
FLASH_FOLDER = pathlib.Path(__file__).parent / "flash_files"
ENDS = {"crash": kill_all, "stop": stop_all}
PORT = ["--memcached-port", MEMCACHED_PORT]
# Some are in a checkpoint, and the others only in the log.
PARTS = ("early", "late")
FLASH_OPTIONS = ["--lease-ms", 5000, "--threads", 2, "--copies", 2, *flash_options("4mb"), *PORT]
FLASH_VALUES = {f"cold:{number}": b"%8d" % number * 250 for number in range(100)}
FLASH_KEY_COUNT = 2 * len(FLASH_VALUES) + 1
ITEM_VALUE = "item" * 500
PINNED_SLOTS = (0, 4711, 16383)
SENDER = "7" * 32
SETTLED_WRITE = ("TORC.ONCE", SENDER, 1, 1, 0, "INCR", "settled")


def vector(number):
    return struct.pack("<2f", number, 0)


def write_level_3(node, part):
    for number in range(3):
        ok(node, "JSON.SET", f"doc:{part}:{number}", "$",
           f'{{"title": "{part} shoes", "price": 0, "tags": ["gone"], "v": [{number}, 0], "é": [null, 1.5]}}')
        ok(node, "JSON.NUMINCRBY", f"doc:{part}:{number}", "$.price", number)
        ok(node, "JSON.ARRAPPEND", f"doc:{part}:{number}", "$.tags", f'"tag{number}"')
        ok(node, "JSON.DEL", f"doc:{part}:{number}", "$.tags[0]")
        ok(node, "HSET", f"shop:{part}:{number}", "place", f"{number},50", "v", vector(number))
    ok(node, "FT.CREATE", f"{part}-docs", "ON", "JSON", "PREFIX", 1, f"doc:{part}:", "STOPWORDS", 1, "red",
       "SCHEMA", "$.title", "AS", "title", "TEXT", "$.price", "AS", "price", "NUMERIC", "SORTABLE",
       "$.v", "AS", "v", "VECTOR", "HNSW", 6, "TYPE", "FLOAT32", "DIM", 2, "DISTANCE_METRIC", "L2")
    ok(node, "FT.ALTER", f"{part}-docs", "SCHEMA", "ADD", "$.tags[*]", "AS", "tag", "TAG")
    ok(node, "FT.CREATE", f"{part}-hashes", "PREFIX", 1, f"shop:{part}:", "SCHEMA", "place", "GEO",
       "v", "VECTOR", "FLAT", 6, "TYPE", "FLOAT32", "DIM", 2, "DISTANCE_METRIC", "L2")
    ok(node, "FT.ALIASADD", f"{part}-shops", f"{part}-hashes")
    ok(node, "BF.RESERVE", f"filter:{part}", 0.01, 50)
    ok(node, "BF.MADD", f"filter:{part}", *range(200))  # so that it grows
    ok(node, "XADD", f"events:{part}", "IDMP", "producer", "message", "*", "f", "v")
    ok(node, "XGROUP", "CREATE", f"events:{part}", "group", 0)
    with Memcached(node.memcached_port) as client:
        assert client.ask(f"ms item:{part} 2 F77 E1234\r\nab") == b"HD"
        assert client.ask(f"ms stale:{part} 2 F4294967295\r\nab") == b"HD"
        assert client.ask(f"md stale:{part} I") == b"HD"
        assert client.ask(f"mg stale:{part}") == b"HD X W"


def expect_level_3(node, part):
    """What `contents.txt` does not show."""
    def search(index, query, *words):
        found = ok(node, "FT.SEARCH", f"{part}-{index}", query, "NOCONTENT", *words, "DIALECT", 2)
        return [int(key.split(b":")[2]) for key in found[1:]]

    assert search("docs", "red shoe", "SORTBY", "price", "DESC") == [2, 1, 0]
    assert search("docs", "@tag:{tag1|gone}") == search("shops", "@place:[1 50 5 km]") == [1]
    for index in ("docs", "shops"):
        assert search(index, "*=>[KNN 1 @v $v]", "PARAMS", 2, "v", vector(1.9)) == [2]
    assert ok(node, "BF.MEXISTS", f"filter:{part}", *range(200)) == [1] * 200
    with Memcached(node.memcached_port) as client:
        assert client.ask(f"mg item:{part} f c") == b"HD f77 c1234"
        assert client.ask(f"mg stale:{part} f") == b"HD f4294967295 Z X"


def write_level_4(node, part):
    """An index of the hashes of level 3, which reads each of their floats as two short ones."""
    ok(node, "FT.CREATE", f"{part}-short", "PREFIX", 1, f"shop:{part}:", "SCHEMA",
       "v", "AS", "half", "VECTOR", "HNSW", 6, "TYPE", "FLOAT16", "DIM", 4, "DISTANCE_METRIC", "L2",
       "v", "AS", "brain", "VECTOR", "FLAT", 6, "TYPE", "BFLOAT16", "DIM", 4, "DISTANCE_METRIC", "L2")


def expect_level_4(node, part):
    for field in ("half", "brain"):
        assert ok(node, "FT.SEARCH", f"{part}-short", f"*=>[KNN 1 @{field} $v]", "NOCONTENT",
                  "PARAMS", 2, "v", vector(2), "DIALECT", 2) == [1, f"shop:{part}:2".encode()]


def write_pins(node):
    """The node must be alone: the removal of a node deletes the pins that name it."""
    assert propose(node, [(slot, [node]) for slot in PINNED_SLOTS]) == b"OK"
    wait_until(lambda: (now := status(node))["pins"] and not now["changing"], 30)
    expect_pins(node)


def expect_pins(node):
    assert {slot: (pin["nodes"], pin["idle"]) for slot, pin in pinned(node).items()} == {
        slot: ([id_of(node)], False) for slot in PINNED_SLOTS}


def refuses_settled_write(node):
    return str(node.ask(*SETTLED_WRITE)).startswith("UNCERTAIN ")


def write_settled_sender(node):
    """A write to another slot settles the first one, whose slot forgets the outcome when it needs
    the room for other senders."""
    ok(node, *SETTLED_WRITE)
    ok(node, "TORC.ONCE", SENDER, 2, 2, 0, "INCR", "settler")
    for _ in range(8):
        ok(node, *Writer().name("INCR", "settled"))
    assert refuses_settled_write(node)


def write_level_8(node, part):
    ok(node, "RPUSH", f"ids:{part}", *range(-300, 300), 2 ** 63 - 1, "007", "-0")
    ok(node, "HSET", f"numbers:{part}", 1, -1, "007", 2 ** 63 - 1, 2 ** 63, "1.0")
    ok(node, "SADD", f"many:{part}", *(f"member:{number}" for number in range(5000)))
    ok(node, "SADD", f"few:{part}", "member:1", "other")
    assert ok(node, "SINTERSTORE", f"both:{part}", f"many:{part}", f"few:{part}") == 1
    ok(node, "DEL", f"many:{part}")


def write_level_9(node, part):
    ok(node, "MSET", f"pair:{part}:1", 1, f"pair:{part}:2", 2)
    finite, infinite, product = (f"{{{part}}}{name}" for name in ("finite", "infinite", "product"))
    ok(node, "ZADD", finite, 5, "member")
    ok(node, "ZADD", infinite, "inf", "member")
    ok(node, "ZINTERSTORE", product, 2, finite, infinite, "WEIGHTS", 1, 0)
    ok(node, "XADD", f"clamped:{part}", 1, "f", "v")
    ok(node, "XGROUP", "CREATE", f"clamped:{part}", "group", "$", "ENTRIESREAD", 100)


def write_part(node, part, level):
    if level >= 3:
        write_level_3(node, part)
    if level >= 4:
        write_level_4(node, part)
    if level >= 6:
        ok(node, *Writer().name("EVAL", "return redis.call('INCR', KEYS[1])", 1, f"once:{part}"))
    if level >= 8:
        write_level_8(node, part)
    if level >= 9:
        write_level_9(node, part)


def write_history(cluster, mode, level):
    node = cluster[0]
    fill(node, large=False)
    write_part(node, PARTS[0], level)
    if level >= 5:
        set_tenants(node)
        ok(node, "SET", "session:1", "kept")
    if level >= 6:
        set_policies(node)
    if level >= 7:
        write_pins(node)
        write_settled_sender(node)
    if level >= 8:
        set_replace_after(node)
    ok(node, "RPUSH", "in pieces", *["element" * 20] * 5000)
    ok(node, "CONFIG", "SET", "persist", mode, "timeout", 777)
    ok(node, "ACL", "SETUSER", "reader", "on", ">word", "~*", "+get", "db=0")
    ok(node, "FUNCTION", "LOAD", everything.LIBRARY)
    ok(node, "APPEND", "text", " three")
    ok(node, "SAVE")
    kill_all(cluster)
    start_all(cluster)
    ok(node, "TORC.GROUP", "ADD", "jobs", "KEEP", "PREFIXES", "key:1")
    with node.raw() as raw:
        for words in (["MULTI"], ["INCR", "left"], ["LPOP", "in pieces"], ["DEL", "set"], ["EXEC"]):
            raw.command(*words)
    ok(node, "XADD", "stream", "3-1", "f", "x")
    write_part(node, PARTS[1], level)


def make_data_files(programs, name):
    words = arguments(None, *(PORT if programs.level >= 3 else []))
    with tarfile.open(FOLDER / f"{name}.tar.xz", "x:xz") as archive:
        for mode, end in itertools.product(MODES, ENDS):
            with Cluster(1, words, program=programs.node) as cluster:
                node = cluster[0]
                write_history(cluster, mode, programs.level)
                if end == "crash" and mode != "always":
                    ok(node, "SAVE")
                (node.state_dir / "contents.txt").write_text(repr(contents(node)))
                ENDS[end](cluster)
                archive.add(node.state_dir, f"{mode}-{end}")


def make_state_file(programs, name):
    words = [*fast_arguments(lease_ms=2000), "--cluster-name", "kept", "--zone", "rack-1"]
    with Cluster(3, words, program=programs.node) as cluster:
        if programs.level >= 5:
            set_tenants(cluster[0])
        if programs.level >= 6:
            set_policies(cluster[0])
        for node in cluster.nodes[1:]:
            node.expected_to_end = True
            programs.run_ring(cluster[0], "remove", address(node), "--yes", "--watch")
            node.kill()
            cluster.wait_formed()
        if programs.level >= 7:
            write_pins(cluster[0])
        if programs.level >= 8:
            set_replace_after(cluster[0])
        assert cluster[0].terminate() == 0
        shutil.copyfile(cluster[0].state_dir / "node.state", STATE_FOLDER / f"{name}.state")
        if programs.level >= 5:
            shutil.copyfile(cluster[0].state_dir / "settings.state", STATE_FOLDER / f"{name}.settings")


def make_backup(programs, name):
    with Cluster(2, [], program=programs.node) as cluster:
        everything.fill(cluster[0])
        if programs.level >= 5:
            set_tenants(cluster[0])
            ok(cluster[0], "SET", "session:1", "kept")
        programs.run_ring(cluster[0], "export", BACKUP_FOLDER / f"{name}.rdb")
        (BACKUP_FOLDER / f"{name}.txt").write_text(repr(everything.contents(cluster[0])))


def write_cold_keys(node):
    """Every field of the list of keys has a value: the database, the expiry and an item's trailer."""
    with node.raw() as raw:
        for database, expiry in ((0, ()), (5, ("PXAT", FAR))):
            raw.command("SELECT", database)
            for key, value in FLASH_VALUES.items():
                raw.command("SET", key, value, *expiry)
    with Memcached(node.memcached_port) as client:
        assert client.ask(f"ms item {len(ITEM_VALUE)} F77 E1234\r\n{ITEM_VALUE}") == b"HD"


def expect_cold_keys(node):
    with node.raw() as raw:
        for database, expiry in ((0, -1), (5, FAR)):
            raw.command("SELECT", database)
            for key, value in FLASH_VALUES.items():
                assert (raw.command("GET", key), raw.command("PEXPIRETIME", key)) == (value, expiry)
    assert ok(node, "GET", "item") == ITEM_VALUE.encode()
    with Memcached(node.memcached_port) as client:
        assert client.ask("mg item f c") == b"HD f77 c1234"


def make_flash_file(programs, name):
    with Cluster(2, FLASH_OPTIONS, program=programs.node) as cluster:
        staying, stopping = cluster.nodes
        write_cold_keys(staying)
        force(cluster)
        wait_absent(cluster, 2 * FLASH_KEY_COUNT * len(ITEM_VALUE))
        node_id = ok(stopping, "CLUSTER", "MYID")
        assert stopping.terminate(60) == 0
        # So that a node with this state sends nothing to the port that the other one had.
        wait_until(lambda: staying.ask("CLUSTER", "FORGET", node_id) == b"OK")
        cluster.wait_formed()
        assert staying.terminate() == 0
        with tarfile.open(FLASH_FOLDER / f"{name}.tar.xz", "x:xz") as archive:
            archive.add(staying.state_dir, "state")
            archive.add(flash_dir(stopping), "flash")


if __name__ == "__main__":
    for make in (make_data_files, make_state_file, make_backup, make_flash_file):
        make(released(sys.argv[1]), sys.argv[1][:12])
