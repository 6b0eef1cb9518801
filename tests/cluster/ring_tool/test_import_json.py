"""JSON documents in export, import and compare. The servers of the other tests have no JSON module, so the
sources here are files, and another Torc."""

import json

from other_servers import rewriting
from persisted import ok
from ring_tool import PROBLEM, run, well
from torc_cluster import encode

TEXT = '{"z":[1,1500.0,-9223372036854775808],"a":"1.50e3 \\" \\u001f é","n":null}'.encode()
LARGE = json.dumps([{"id": i} for i in range(50_000)], separators=(",", ":")).encode()


def record(key, encoding, field):
    """As Redis writes a key of the type ReJSON-RL. The key and the field are below 64 bytes."""
    module_id = 0x45E25238DF912C00 + encoding
    return b"\7%c%s\x81%s\5%c%s\0" % (len(key), key, module_id.to_bytes(8, "big"), len(field), field)


def rdb_file(*records):
    return b"REDIS0012" + b"".join(records) + b"\xff" + bytes(8)


def test_documents_come_back_from_an_export(cluster, tmp_path):
    documents = {"small": TEXT, "large": LARGE}
    for key, text in documents.items():
        ok(cluster[0], "JSON.SET", key, "$", text)
    ok(cluster[0], "JSON.SET", "flag", "$", "true")
    path = tmp_path / "all.rdb"
    assert "for Redis 4.0 or later, and Valkey, with a JSON module" in well(cluster, "export", path)
    assert record(b"flag", 3, b"true") in path.read_bytes()
    ok(cluster[0], "FLUSHALL")
    assert ["json", "3", "0", "0"] in map(str.split, well(cluster, "import", path).splitlines())
    assert {key: ok(cluster[1], "JSON.GET", key) for key in documents} == documents
    assert sorted(cluster[2].client().scan_iter(_type="ReJSON-RL")) == [b"flag", b"large", b"small"]


def test_an_unknown_encoding_is_left_out(cluster, tmp_path):
    path = tmp_path / "redis.rdb"
    path.write_bytes(rdb_file(record(b"text", 3, b"[1]"), record(b"later", 5, b"?")))
    code, out, _ = run(cluster, "import", path)
    assert code == PROBLEM and "cannot store this value of type ReJSON-RL, in encoding 5" in out
    assert cluster[0].ask("KEYS", "*") == [b"text"]


def test_commands_on_documents_are_replayed(cluster, tmp_path):
    path = tmp_path / "appendonly.aof"
    path.write_bytes(rdb_file(record(b"a", 3, b'{"n":1,"list":[]}'))
                     + encode("JSON.NUMINCRBY", "a", "$.n", 2)
                     + encode("JSON.MSET", "a", "$.list", "[1]", "b", "$", "{}"))
    well(cluster, "import", path, "--flush", "--yes")
    assert cluster[0].ask("JSON.MGET", "a", "b", ".") == [b'{"n":3,"list":[1]}', b"{}"]


def test_compare_takes_numbers_and_escapes_by_their_value(cluster, new_cluster):
    other = new_cluster(1)[0]
    for node in (cluster[0], other):
        ok(node, "JSON.SET", "document", "$", TEXT)
    with rewriting(other, (b"1500.0", b"1.50e3"), (b"001f", b"001F")) as url:
        well(cluster, "compare", url)
    for change in (b"1500.0", b"1500.1"), (b"1.50e3", b"1500.0"), (b"808]", b"807]"), (b"001f", b"001e"):
        with rewriting(other, change) as url:
            code, out, _ = run(cluster, "compare", url)
        assert code == PROBLEM and "'document'" in out
