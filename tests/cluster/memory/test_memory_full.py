"""A cluster that is full and may evict nothing refuses what Redis refuses over `maxmemory`, and nothing else.

TORC_REDIS=PATH and TORC_VALKEY=PATH add a comparison with that server, such as Redis 8.8 or Valkey 9.1.
"""

import contextlib
import itertools
import os
import re

import pytest

from differential import Wire, is_error
from torc_cluster import Cluster, encode, key_for, running_server, slot_of, wait_until

OOM = b"-OOM command not allowed when used memory > 'maxmemory'."
LIMIT = "4mb"
ARGUMENTS = ["--threads", 1, "--eviction", "none"]

# @ begins a key. Its first letter says what the key holds, and which command measures it. @n does not exist.
VALUES = {"t": ("SET @ 10", "STRLEN"), "l": ("RPUSH @ 1 2 3", "LLEN"), "s": ("SADD @ 1", "SCARD"),
          "z": ("ZADD @ 1 a 2 b", "ZCARD"), "h": ("HSET @ f 1 g 2", "HLEN"), "p": ("PFADD @ a", "PFCOUNT"),
          "g": ("GEOADD @ 10 50 a", "ZCARD"), "x": ("XADD @ 1-1 f v;XGROUP CREATE @ g 0", "XLEN"),
          "n": ("", "TYPE")}
WRITES = """
    append @t x; decr @t; decrby @t 2; getdel @t; getex @t persist; getset @t 1; incr @t; incrby @t 2;
    incrbyfloat @t 1; mset @n 1 @n2 2; msetnx @n 1 @n2 2; psetex @t 900000 1; set @t 1; setex @t 900 1;
    setnx @n 1; setrange @t 1 xyz; bitfield @t get u8 0; bitop and @n @t @t2; setbit @t 99 1; copy @t @n;
    del @t @l; unlink @t @l; expire @t 900; expireat @t 1; pexpire @t 900000; pexpireat @t 1; persist @t;
    move @t 1; rename @l @n; rename @h @t; renamenx @z @n; restore @n 0 x; sort @l; sort @l store @n;
    sort @l by nosort get #; blmove @l @l2 left right 1; blmove @n @l left right 1; blmpop 1 2 @n @l left;
    blpop @n @l 1; brpop @n @l 1; brpoplpush @l @n 1; linsert @l before 1 0; lmove @l @n left right;
    lmove @n @l left right; lmpop 2 @n @l left; lpop @l; lpush @l 1; lpushx @l 1; lrem @l 0 1;
    lset @l 0 1; ltrim @l 0 0; rpop @l; rpoplpush @l @l2; rpush @l 1; rpushx @l 1; sadd @s 2;
    sdiffstore @n @s @s2; sinterstore @n @s @s2; smove @s @n 1; smove @s @s2 1; spop @s; srem @s 1;
    sunionstore @n @s @s2; sunionstore @s @n @n2; bzmpop 1 2 @n @z min; bzpopmax @n @z 1;
    bzpopmin @n @z 1; zadd @z 3 c; zdiffstore @n 2 @z @z2; zincrby @z 1 a; zinterstore @n 2 @z @z2;
    zmpop 2 @n @z min; zpopmax @z; zpopmin @z; zrangestore @n @z 0 -1; zrem @z a; zremrangebylex @z - +;
    zremrangebyrank @z 0 0; zremrangebyscore @z 1 1; zunionstore @n 2 @z @z2; hdel @h f; hincrby @h f 1;
    hincrbyfloat @h f 1; hmset @h a 1; hpersist @h fields 1 f; hset @h a 1; hsetnx @h a 1;
    geoadd @g 11 50 b; georadius @g 10 50 1 km; georadius @g 10 50 1 km store @n;
    georadiusbymember @g a 1 km; geosearchstore @n @g frommember a byradius 1 km; pfadd @p b;
    pfdebug encoding @p; pfmerge @n @p @p2; xack @x g 1-1; xadd @x 2-1 f v; xautoclaim @x g c 0 0;
    xclaim @x g c 0 1-1; xdel @x 1-1; xgroup create @x h 0; xgroup createconsumer @x g c;
    xgroup delconsumer @x g c; xgroup destroy @x g; xgroup setid @x g 1-1;
    xreadgroup group g c streams @x @x2 > >; xsetid @x 9-1; xtrim @x maxlen 0"""
# Redis 7.4 lacks these commands, or treats them otherwise than Redis 8.8 and Valkey 9.1 do. They are
# refused in the same cases as SET, or as DEL.
NEWER = {"set @t 1": "hsetex @h fields 1 a 1; increx @t; msetex 2 @n 1 @n2 2; xidmprecord @x p a 1-1",
         "del @t @l": """
             delex @t; delifeq @t 10; hexpire @h 900 fields 1 f; hexpireat @h 1 fields 1 f;
             hpexpire @h 900000 fields 1 f; hpexpireat @h 1 fields 1 f; hgetdel @h fields 1 f;
             hgetex @h fields 1 f; xackdel @x g ids 1 1-1; xdelex @x ids 1 1-1; xnack @x g fail ids 1 1-1;
             xcfgset @x idmp-maxsize 5"""}
# These commands act on all keys or on none, or Redis lacks them.
OTHER_WRITES = set("""flushall flushdb swapdb migrate restore-asking debug|crash torc.lock torc.once
    torc.unlock function|delete function|flush function|load function|restore item.flush
    ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.create ft.drop ft.dropindex""".split())
# The servers that the tests run have no modules, and no memcached items.
NEWER["set @t 1"] += """;
    bf.add @n a; bf.insert @n items a; bf.loadchunk @n 1 a; bf.madd @n a b; bf.reserve @n 0.1 1;
    item.getex @n N0; item.incr @t; item.set @t 1; json.arrappend @n $ 1; json.arrinsert @n $ 0 1;
    json.merge @n $ 1; json.mset @n $ 1 @n2 $ 2; json.numincrby @n $ 1; json.nummultby @n $ 1;
    json.numpowby @n $ 1; json.set @n $ 1; json.strappend @n $ 1"""
NEWER["del @t @l"] += """;
    item.del @t; json.arrpop @n; json.arrtrim @n $ 0 0; json.clear @n; json.del @n; json.forget @n;
    json.toggle @n $"""

CALL = "return redis.call(unpack(ARGV))"
# With no-writes each write fails. If the write adds data, Redis and Valkey choose different errors.
TRY = "return redis.pcall(unpack(ARGV)).err ~= nil"
FUNCTIONS = [("plain", "", CALL), ("allowed", "'allow-oom'", CALL), ("reads", "'no-writes'", TRY)]
LIBRARY = "#!lua name=full\n" + "".join(
    f"redis.register_function{{function_name='{name}', flags={{{flags}}},"
    f" callback=function(KEYS, ARGV) {body} end}}\n" for name, flags, body in FUNCTIONS)


def script(text, name="EVAL"):
    return lambda words, keys: [[name, text, len(keys), *keys, *words]]


def in_multi(way):
    return lambda words, keys: [["MULTI"], ["LPOP", keys[0]], *way(words, keys), ["EXEC"]]


# Each way turns a command into requests. keys[0] is a list, and the other keys are those of the command.
WAYS = {"alone": lambda words, keys: [words],
        "script": script(CALL),
        "script that pops first": script("redis.call('LPOP', KEYS[1]) " + CALL),
        "script that pops after an error": script("local first = redis.pcall(unpack(ARGV)) "
                                                  "return {first, redis.call('LPOP', KEYS[1])}"),
        "script that adds first": script("redis.call('RPUSH', KEYS[1], 1) " + CALL),
        "script without declared keys": lambda words, keys: [
            ["EVAL", "redis.call('LPOP', table.remove(ARGV)) " + CALL, 0, *words, keys[0]]],
        "script without flags": script("#!lua\n" + CALL),
        "allow-oom": script("#!lua flags=allow-oom\n" + CALL),
        "no-writes": script("#!lua flags=no-writes\n" + TRY),
        "function": script("plain", "FCALL"),
        "function with allow-oom": script("allowed", "FCALL"),
        "function with no-writes": script("reads", "FCALL")}
WAYS |= {f"{name}, in MULTI": in_multi(WAYS[name]) for name in [
    "alone", "script", "script that pops first", "script without flags", "allow-oom", "function",
    "function with allow-oom"]}


def commands_of(text):
    return [command.strip() for command in text.split(";")]


class Case:
    """One command, sent in one way, on keys of its own."""

    numbers = itertools.count()

    def __init__(self, command, way, is_spread):
        number = next(self.numbers)
        names = dict.fromkeys(["@l0", *re.findall(r"@\w+", command)])
        keys = {name: f"{name[1:]}:{number}" if is_spread else f"{name[1:]}:{{{number}}}" for name in names}
        self.name = (command, way, "over slots" if is_spread else "in one slot")
        self.setup = [line.replace("@", key).split() for key in keys.values()
                      for line in VALUES[key[0]][0].split(";") if line]
        self.requests = WAYS[way]([keys.get(word, word) for word in command.split()], list(keys.values()))
        self.checks = [[check, key] for key in keys.values() for check in ("TYPE", VALUES[key[0]][1])]


def pipeline(wire, requests):
    replies = []
    for at in range(0, len(requests), 100):
        part = requests[at:at + 100]
        wire.send(b"".join(encode(*words) for words in part))
        replies += [wire.reply() for _ in part]
    return replies


def comparable(reply):
    """Redis refuses a command already when MULTI queues it. So the reason of an EXECABORT differs."""
    if isinstance(reply, list):
        return [comparable(element) for element in reply]
    return reply if not is_error(reply) else OOM if reply.startswith(OOM) else reply.split()[0]


def refusals(reply):
    return re.findall("-OOM|-EXECABORT", repr(reply))


def outcomes(port, cases, fill):
    """name -> the last reply of the case, and the types and sizes of its keys afterwards."""
    with Wire(port, 60) as wire:
        setup = [["FUNCTION", "LOAD", "REPLACE", LIBRARY], *(words for case in cases for words in case.setup)]
        assert not any(map(is_error, pipeline(wire, setup)))
        with fill():
            replies = iter(pipeline(wire, [words for case in cases for words in case.requests]))
        sizes = iter(pipeline(wire, [words for case in cases for words in case.checks]))
    return {case.name: comparable([[next(replies) for _ in case.requests][-1],
                                   [next(sizes) for _ in case.checks]])
            for case in cases}


@contextlib.contextmanager
def limited(*ports, limit=LIMIT):
    def set_limit(size):
        for port in ports:
            with Wire(port) as wire:
                assert wire.command("CONFIG", "SET", "maxmemory", size) == b"+OK"

    set_limit(limit)
    try:
        yield
    finally:
        set_limit(0)


def add_ballast(node, prefix="ballast"):
    """Several times LIMIT, so that a node with that limit is full whatever a test deletes."""
    with Wire(node.port, 60) as wire:
        pipeline(wire, [["SET", f"{prefix}:{i}", b"x" * 20_000] for i in range(1000)])


def is_refused(node, key):
    return str(node.ask("SETNX", key, 1)).startswith("OOM")


@contextlib.contextmanager
def full(nodes, *keys):
    """Those nodes are full, and so the keys' primaries refuse writes."""
    with limited(*(node.port for node in nodes)):
        wait_until(lambda: all(is_refused(nodes[0], key) for key in keys), what="writes are refused")
        yield
    wait_until(lambda: not any(is_refused(nodes[0], key) for key in keys), what="writes are accepted")


def key_of(cluster, primary, prefix="key", holds=lambda slot: True):
    table = cluster.primaries()
    return key_for(lambda slot: table[slot] is primary and holds(slot), prefix)


@pytest.fixture(scope="module")
def nodes():
    with Cluster(3, ARGUMENTS, steady=True) as cluster:
        add_ballast(cluster[0])
        yield cluster


def all_full(cluster):
    """Each slot has a full primary or a full replica. The first node, which clients ask, has no limit."""
    return full(cluster.nodes[1:], *(f"probe:{i}" for i in range(60)))


def table_of(port):
    with Wire(port) as wire:
        rows = [row for command in wire.command("COMMAND")[1:] for row in command[10][1:] or [command]]
    return {row[1][1][:-2].decode(): row for row in rows}


def test_every_write_and_every_script_is_answered_as_by_redis(nodes, control_program):
    newer = {command: like for like, text in NEWER.items() for command in commands_of(text)}
    commands = [*commands_of(WRITES), *newer]
    writes = {name for name, row in table_of(nodes[0].port).items() if b"+write" in row[3]}
    assert writes - OTHER_WRITES == {"|".join(command.split()[:1 + command.startswith("xgroup")])
                                     for command in commands}
    # What a script or a MULTI may do depends only on a command's flags, unless its keys are in several slots.
    cases = [Case(command, way, is_spread)
             for command, way, is_spread in itertools.product(commands, WAYS, (False, True))
             if command.count("@") > 1 or command in (*NEWER, "lpop @l")
             or way in ("alone", "alone, in MULTI", "script", "allow-oom")]
    ours = outcomes(nodes[0].port, cases, lambda: all_full(nodes))
    programs = [os.environ[name] for name in ("TORC_REDIS", "TORC_VALKEY") if name in os.environ]
    for program in [control_program, *programs]:
        with running_server(program) as port:
            known = table_of(port) if program in programs else {}
            theirs = outcomes(port, cases, lambda: limited(port, limit=1))
        different = {}
        for (command, *how), got in ours.items():
            expected = theirs[command, *how]
            if command in newer and command.split()[0] not in known:
                got, expected = refusals(got), refusals(theirs[newer[command], *how])
            if got != expected:
                different[command, *how] = (got, expected)
        assert not different, "\n".join([program, *map(str, different.items())])


def test_no_read_is_refused(nodes):
    reads = [[*name.split("|"), *(f"key{i}" if row[4] == b":%d" % i else 1
                                  for i in range(1 + name.count("|"), abs(int(row[2][1:]))))]
             for name, row in table_of(nodes[0].port).items() if b"+readonly" in row[3]]
    assert len(reads) > 80
    with all_full(nodes), Wire(nodes[0].port) as wire:
        for words in reads:
            replies = pipeline(wire, [words, ["MULTI"], ["GET", "other"], words, ["EXEC"]])
            assert "-OOM" not in repr(replies), words


MOVE = "redis.call('RPUSH', KEYS[2], redis.call('LPOP', KEYS[1]))"
COPY = "redis.call('RPUSH', KEYS[1], 'x') redis.call('RPUSH', KEYS[2], 'x')"


def check_draining(client, source, target, fill):
    """Only the slot of `target` is full."""
    assert slot_of(source) != slot_of(target)
    client.ask("DEL", source, target)
    assert client.ask("RPUSH", source, *"abcdef") == 6
    with fill, client.raw() as raw:
        assert str(raw.attempt("EVAL", COPY, 2, source, target)).startswith("OOM")
        assert str(raw.attempt("LMOVE", source, target, "LEFT", "RIGHT")).startswith("OOM")
        assert raw.command("EVAL", MOVE, 2, source, target) is None
        assert raw.command("EVAL", "#!lua flags=allow-oom\n" + COPY, 2, source, target) is None
        for words in [["MULTI"], ["LPOP", source], ["EVAL", COPY, 2, source, target]]:
            raw.command(*words)
        popped, error = raw.command("EXEC")
        assert (popped, str(error)[:3]) == (b"b", "OOM")
        assert raw.command("LRANGE", target, 0, -1) == [b"a", b"x"]
        assert raw.command("RENAME", source, target) == b"OK"
        assert raw.command("LRANGE", target, 0, -1) == [b"c", b"d", b"e", b"f", b"x"]
        assert raw.command("EXISTS", source) == 0


def owners(cluster):
    """For each of the first slots, the nodes that hold keys of it."""
    counts = {node: pipeline(node.kept_raw(), [["CLUSTER", "COUNTKEYSINSLOT", slot] for slot in range(2000)])
              for node in cluster.nodes}
    return [{node for node in cluster.nodes if counts[node][slot] > 0} for slot in range(2000)]


@pytest.mark.parametrize("role", ["primary", "replica"])
def test_queues_drain_if_only_one_node_is_full(nodes, role):
    first, second, crowded = nodes.nodes
    held = owners(nodes)
    source = key_of(nodes, first, "source", lambda slot: slot < len(held) and held[slot] == {first, second})
    target = key_of(nodes, crowded if role == "primary" else second, "target",
                    lambda slot: slot < len(held) and held[slot] == {second, crowded})
    check_draining(first, source, target, full([crowded], "{%s}probe" % target))


def test_queues_drain_if_a_kept_group_fills_its_node(new_cluster):
    cluster = new_cluster(2, ["--threads", 1, "--copies", 1])
    assert cluster[0].ask("TORC.GROUP", "ADD", "jobs", "KEEP", "PREFIXES", "job:") == b"OK"
    wait_until(lambda: {node.ask("CLUSTER", "KEYSLOT", "job:1") for node in cluster.nodes}
               == {slot_of("jobs")})
    add_ballast(cluster[0], "job")
    crowded = cluster.primary("jobs")
    other = next(node for node in cluster.nodes if node is not crowded)
    check_draining(other, key_of(cluster, other), "job:done", full([crowded], "job:probe"))
