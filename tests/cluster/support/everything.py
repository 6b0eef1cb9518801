"""A cluster that has one of everything that a backup promises, and a way to compare all of it."""

import struct

import persisted
from persisted import FAR, ok
from torc_cluster import pairs, wait_until

LIBRARY = "#!lua name=kept\nredis.register_function('answer', function() return 42 end)"
DATABASES = (0, 5)
FLAGS = {b"item:1": 1, b"item:2": 300, b"item:4": 2 ** 32 - 1, b"job:item": 70000, b"item:plain": 0}
# What the cluster has besides keys. In `contents`, these stand beside the pairs of database and key.
FUNCTIONS, GROUPS, INDEXES = (None, "functions"), (None, "groups"), (None, "indexes")
DEFINITION = (b"index_name", b"index_definition", b"attributes", b"stopwords_list")


def ask(raw, *commands):
    """Commands as texts, or as tuples; none may fail. Returns the last reply."""
    for words in commands:
        reply = raw.attempt(*(words.split() if isinstance(words, str) else words))
        assert not isinstance(reply, Exception), (words, reply)
    return reply


def add_groups(node):
    ok(node, "TORC.GROUP", "ADD", "jobs", "KEEP", "PREFIXES", "job:", "it's queued")
    ok(node, "TORC.GROUP", "ADD", "carts", "PREFIXES", "cart:")


def fill(node):
    wait_until(lambda: node.ask("FUNCTION", "LOAD", LIBRARY) == b"kept")
    add_groups(node)
    persisted.fill(node, large=False)
    with node.raw(limit=30) as raw:
        for database in DATABASES:
            ask(raw, f"SELECT {database}", "RPUSH job:list a b", "SET cart:1 a", "BF.ADD filter a",
                ("JSON.SET", "doc:1", "$", '{"tags":["a","b"],"n":1.5}'), "GEOADD places 13 52 a",
                *(("HSET", f"book:{i}", "title", f"the title {i}", "weight", i, "v", struct.pack("2f", i, 1))
                  for i in range(12)),
                *(("ITEM.SET", key, b"\0text", f"F{flags}") for key, flags in FLAGS.items()),
                f"PEXPIREAT item:2 {FAR}",
                f"FT.CREATE books PREFIX 1 book: LANGUAGE german STOPWORDS 1 stop{database} SCHEMA "
                "v AS half VECTOR HNSW 6 TYPE FLOAT16 DIM 4 DISTANCE_METRIC IP "
                "v AS brain VECTOR FLAT 6 TYPE BFLOAT16 DIM 4 DISTANCE_METRIC COSINE "
                "v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 title TEXT WEIGHT 2 SORTABLE",
                # In one FT.CREATE, this field would be an option of the field before it.
                "FT.ALTER books SCHEMA ADD weight NUMERIC", "FT.ALIASADD library books")
        ask(raw, "FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA $.tags[*] AS tags TAG")


def _value(raw, key):
    kind = raw.command("TYPE", key)
    if kind == b"string":
        item = ask(raw, ("ITEM.GET", key))
        return item[14:], struct.unpack_from("<I", item, 2)[0]
    if kind == b"ReJSON-RL":
        return ask(raw, ("JSON.GET", key))
    if kind == b"MBbloom--":
        return ask(raw, ("DUMP", key))
    return persisted.value(raw, key)


def _indexes(raw, keys):
    """Also checks that each index finds its keys, by its name and by its alias."""
    found = {}
    for name in sorted(ask(raw, "FT._LIST")) + [b"library"]:
        info = raw.attempt("FT.INFO", name)
        if name == b"library" and "Unknown index" in str(info):
            continue
        assert isinstance(info, list), info
        found[name] = [pairs(info).get(part) for part in DEFINITION]
        prefix, = pairs(found[name][1])[b"prefixes"]
        hits = wait_until(lambda: isinstance(reply := raw.attempt(
            "FT.SEARCH", name, "*", "NOCONTENT", "LIMIT", 0, 100), list) and reply, 30)
        assert sorted(hits[1:]) == sorted(key for key in keys if key.startswith(prefix))
    return found


def contents(node, pattern="*"):
    found = {INDEXES: {}}
    with node.raw(limit=30) as raw:
        for database in DATABASES:
            keys = ask(raw, f"SELECT {database}", ("KEYS", pattern))
            for key in keys:
                found[database, key] = _value(raw, key), raw.command("PEXPIRETIME", key)
            found[INDEXES].update({(database, name): index for name, index in _indexes(raw, keys).items()})
        found[FUNCTIONS] = ask(raw, "FUNCTION LIST WITHCODE")
        found[GROUPS] = ask(raw, "TORC.GROUP LIST")
    return found
