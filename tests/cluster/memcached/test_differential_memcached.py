"""Random requests in the text, meta and binary protocols get the same replies from three nodes as from a real
memcached. The requests avoid the differences of docs/memcached.md and node/memcached/README.md.
TORC_ROUNDS=100 is a long run."""

import base64
import os
import re
import struct
import subprocess
import time

import pytest

import memcached_wire as wire
from copy_check import Checked
from forced_flash import flash_metric, forced_cluster
from memcached_wire import Memcached, packet, real_memcached, storing
from seeds import generator
from torc_cluster import MEMCACHED_PORT, PATIENCE, Cluster

STEPS = 1200 * int(os.environ.get("TORC_ROUNDS", "1"))
KEYS = [b"a", b"b", b"{tag}c", b"d" * 180, b"\xc3\xa9*1", b"noreply", b"0"]
LONG_KEY = b"k" * 251
NUMBERS = [0, 1, 9, 10, 2**32, 2**63, 2**64 - 1]
TTL_STEP = 100000  # expiries differ by at least this many seconds, so a slow run cannot blur them
UNKNOWN_TOKEN = 2**63 + 5
# No item fills such a chunk. So memcached's search for a minus sign (see Run.value) ends at a zero byte,
# and never reaches the pointers of the next chunk.
LARGE_CHUNKS = ("--slab-min-size", "65536")
TOKEN_OR_TTL = re.compile(rb"^(VALUE \S+ \d+ \d+ )(\d+)(?=\r)|(?<= )(?:(c)(\d+)|t(\d+))(?=[ \r])", re.M)


@pytest.fixture(scope="module")
def nodes():
    with Cluster(3, ["--memcached-port", MEMCACHED_PORT]) as cluster:
        yield cluster


class Run:
    """Each request is made twice from the same random choices: side 0 is memcached, and side 1 is Torc.
    Only the tokens differ. Two servers agree if their tokens pair up one to one."""

    def __init__(self, name):
        self.rng = generator("memcached", name)
        self.side = 0
        self.pairs = [(0, 0)]
        self.last_pair = {}  # by key
        self.key_used = None
        self.has_counted = False
        self.is_simple = True  # the replies are about one key
        self.now = int(time.time())

    def twice(self, make):
        state = self.rng.getstate()
        requests = []
        for self.side in (0, 1):
            self.rng.setstate(state)
            requests.append(make(self))
        return requests

    def note_tokens(self, theirs, ours, are_of_key):
        for pair in zip(theirs, ours, strict=True):
            assert all((pair[0] == known[0]) == (pair[1] == known[1]) for known in self.pairs[-200:]), pair
            if pair[0] != 0:
                self.pairs.append(pair)
        if theirs and are_of_key:
            self.last_pair[self.key_used] = theirs[-1], ours[-1]

    def one_in(self, count):
        return self.rng.randrange(count) == 0

    def key(self):
        self.key_used = self.rng.choice(KEYS)
        return self.key_used

    def value(self):
        """None has a minus sign. In a counter from 2**63 on, memcached 1.6.18 looks for one beyond its
        end, and so finds those of earlier items."""
        return self.rng.choice([b"", b"x", b"END\r\n", b"\r\n\0\xff", b"1x", b"%d" % 2**64,
                                b"v" * self.rng.randrange(9000), *(b"%d" % number for number in NUMBERS)])

    def flags(self):
        return self.rng.choice([0, 0, 1, 16, 2**32 - 1])

    def expiry(self, past=True):
        return self.rng.choice([0, 0, TTL_STEP, 3 * TTL_STEP, self.now + 5 * TTL_STEP, *[2592001] * past])

    def token(self, of_key=False):
        """Mostly the last token that a reply had for the key."""
        known = self.last_pair.get(self.key_used, (0, 0))
        others = [] if of_key else [self.pairs[-1], (UNKNOWN_TOKEN, UNKNOWN_TOKEN)]
        return self.rng.choice([known, known, known, *others])[self.side]


def classic(run):
    rng = run.rng
    tail = rng.choice(["", "", "", " noreply", " "])
    key = run.key()
    expiry = -1 if run.one_in(20) else run.expiry()
    name = rng.choice("set set add replace append prepend cas cas get gets gets gat gats delete incr decr "
                      "touch".split())
    if name in ("get", "gets", "gat", "gats"):
        keys = rng.choice([b" ", b"  "]).join([*rng.choices(KEYS, k=rng.choice([0, 0, 0, 1, 5, 40])), key])
        run.is_simple = keys == key
        head = name if "e" in name else f"{name} {expiry}"
        return head.encode() + b" " + keys + rng.choice([b"\r\n", b" \r\n", b"\n"])
    if name == "delete":
        return b"delete %s%s%s\r\n" % (key, rng.choice([b"", b"", b" 0"]), tail.encode())
    if name in ("incr", "decr", "touch"):
        run.has_counted = name != "touch"
        number = expiry if name == "touch" else rng.choice(NUMBERS)
        return b"%s %s %d%s\r\n" % (name.encode(), key, number, tail.encode())
    tail = f" {run.token()}{tail}" if name == "cas" else tail
    return storing(key, run.value(), name, run.flags(), expiry, tail)


def meta(run):
    rng = run.rng
    name = rng.choice(["mg", "mg", "mg", "ms", "ms", "md", "ma"])
    key = run.key()
    invalidates = name in ("ms", "md") and run.one_in(3)
    # A key in base64 is not asked back: memcached would return it in the form in which it was stored.
    in_base64 = run.one_in(4) and name != "ms"
    likely = {"mg": "c c f s t v v".split(), "ms": ["c", f"F{run.flags()}"], "md": [],
              "ma": ["c", "t", "v", f"D{rng.choice(NUMBERS)}", f"J{rng.choice(NUMBERS)}"]}[name]
    rare = {"mg": ["u", f"N{run.expiry(False)}", f"R{rng.choice([2, 4, 6]) * TTL_STEP}"],
            "ms": [f"M{rng.choice('SEARP')}"], "md": [],
            "ma": [f"M{rng.choice('I+D-')}", f"N{run.expiry(False)}"]}[name]
    rare += ["q", f"O{rng.randrange(1000)}", "Phint", f"T{run.expiry(False)}", *["k"] * (not in_base64)]
    # Torc's tokens have no order, so with I it takes the token of another key for an old one.
    rare += [f"C{run.token(of_key=invalidates)}"] * (name != "mg")
    flags = list({flag[0]: flag for flag in [*(flag for flag in likely if run.one_in(2)),
                                             *(flag for flag in rare if run.one_in(4))]}.values())
    flags += ["I"] * invalidates + ["b"] * in_base64
    rng.shuffle(flags)
    if in_base64 and any(flag[0] == "N" for flag in flags):
        flags.remove("b")
    if {"t", "N", "T"} <= {flag[0] for flag in flags}:
        flags.remove("t")  # between N and T, memcached shows a time that never holds
    words = [name.encode(), base64.b64encode(key) if "b" in flags else key, *map(str.encode, flags)]
    run.has_counted = name == "ma"
    if name != "ms":
        return b" ".join(words) + b"\r\n"
    value = run.value()
    return b" ".join([*words[:2], b"%d" % len(value), *words[2:]]) + b"\r\n" + value + b"\r\n"


def mistake(run):
    key = run.key()
    # Older releases of memcached execute the value of a refused line. Newer ones skip it, as Torc does.
    silent = b"\r\nverbosity 0 noreply"
    return run.rng.choice([
        b"", b" ", b"g", b"bogus", b"GET " + key, b"get", b"get  ", b"gat", b"gat 1", b"gat x " + key,
        # Without mn, memcached would drop the replies to earlier requests.
        b"mn\r\nget " + LONG_KEY, b"mn\r\ngets %s %s" % (key, LONG_KEY),
        b"get " + LONG_KEY[1:], b"set " + key,
        b"set %s 0 0 19" % LONG_KEY + silent, b"set %s x 0 19" % key + silent,
        b"set %s 0 x 19 noreply" % key + silent, b"cas %s 0 0 19 x" % key + silent,
        b"set %s -1 0 19" % key + silent, b"set %s 0 0 -1" % key, b"set %s 0 0 2147483647" % key,
        b"set %s 0 0 1\r\nxy" % key, b"add %s 0 0 1 noreply\r\nxyz" % key, b"set %s +1 00 01\r\nx" % key,
        b"delete", b"delete %s 1" % key, b"delete %s 1 noreply" % key, b"delete " + LONG_KEY,
        b"delete %s 0 noreply x" % key, b"incr " + key, b"incr %s x" % key, b"decr %s -1" % key,
        b"incr %s %d" % (key, 2**64), b"incr %s 1" % LONG_KEY, b"touch %s x" % key, b"touch %s 1" % LONG_KEY,
        b"flush_all x", b"flush_all 0 0 0", b"flush_all noreply", b"flush_all 0", b"flush_all -1",
        b"verbosity", b"verbosity x", b"verbosity 0", b"verbosity 0 noreply", b"stats bogus", b"shutdown",
        b"mn", b"mn x", b"mx", b"mg", b"me", b"me absent", b"mg " + LONG_KEY, b"mg %s v v" % key,
        b"mg %s ?" % key, b"mg %s \xff" % key, b"mg %s Tx" % key, b"mg %s N" % key, b"mg ! b",
        b"mg YWJzZW50 b k", b"mg absent O" + b"o" * 31, b"mg absent O" + b"o" * 32,
        b"mg " + key + b" v" * 18, b"ms " + key, b"ms %s x" % key, b"ms %s 1 Fx\r\nx" % key,
        b"ms %s 1 MX\r\nx" % key, b"ms %s 1 MSS\r\nx" % key, b"ms %s 1 q\r\nxy" % key,
        b"ms %s 1 ?\r\nx" % key, b"ms %s 19" % LONG_KEY + silent, b"md %s Cx" % key, b"md %s q q" % key,
        b"ma %s MX" % key, b"ma %s Dx" % key, b"ma " + LONG_KEY,
    ]) + b"\r\n"


def binary(run):
    rng = run.rng
    key = run.key()
    options = {"opaque": rng.randrange(1, 2**32), "token": run.token() if run.one_in(3) else 0}
    expiry = struct.pack(">I", run.expiry())
    run.has_counted = run.one_in(6)
    if run.has_counted:
        extras = struct.pack(">QQ", rng.choice(NUMBERS), rng.choice(NUMBERS))
        return packet(rng.choice([wire.INCREMENT, wire.DECREMENT, wire.INCREMENTQ, wire.DECREMENTQ]), key,
                      extras=extras + rng.choice([expiry, b"\xff" * 4]), **options)
    opcodes, parts = rng.choice([
        *[([wire.GET, wire.GETQ, wire.GETK, wire.GETKQ], (key,))] * 5,
        *[([wire.SET, wire.SETQ, wire.ADD, wire.ADDQ, wire.REPLACE, wire.REPLACEQ],
           (key, run.value(), struct.pack(">I", run.flags()) + expiry))] * 6,
        *[([wire.APPEND, wire.APPENDQ, wire.PREPEND, wire.PREPENDQ], (key, run.value()))] * 2,
        *[([wire.TOUCH, wire.GAT, wire.GATQ, wire.GATK, wire.GATKQ], (key, b"", expiry))] * 2,
        ([wire.DELETE, wire.DELETEQ], (key,)),
        rng.choice([([wire.FLUSH, wire.FLUSHQ], (b"", b"", rng.choice([b"", bytes(4)]))), ([wire.NOOP], ()),
                    ([0x1b, 0x30, 0xff], (b"", run.value())), ([wire.STAT], (b"bogus",))])])
    return packet(rng.choice(opcodes), *parts, **options)


def exchange_text(connection, requests):
    """The replies without their tokens, and the tokens."""
    connection.send(requests + b"mg absent Oend\r\n")
    tokens = []

    def blur(match):
        if match[5]:
            return b"t%d" % round(int(match[5]) / TTL_STEP)
        tokens.append(int(match[2] or match[4]))
        return match[1] or match[3]

    return TOKEN_OR_TTL.sub(blur, connection.until(b"EN Oend\r\n")), tokens


def exchange_binary(connection, requests):
    connection.send(requests + packet(wire.NOOP, opaque=0))
    responses = []
    while (response := connection.response()).opaque != 0:
        responses.append(response)
    return [response._replace(token=0) for response in responses], [response.token for response in responses]


def settle_counter(theirs, ours, key, has_marks):
    """If a counter fits its old place, memcached pads it with spaces and keeps the item's marks."""
    wanted, got = (side.call(wire.GET, key) for side in (theirs, ours))
    if wanted.status == 0 and (has_marks or wanted.value.endswith(b" ")):
        assert (got.extras, got.value.rstrip(b" ")) == (wanted.extras, wanted.value.rstrip(b" "))
        for side in (theirs, ours):
            assert side.call(wire.SET, key, got.value, bytes(8)).status == 0


each_protocol = pytest.mark.parametrize(
    "makers", [(classic,) * 5 + (mistake,), (meta,) * 8 + (classic, mistake), (binary,)],
    ids=["text", "meta", "binary"])


@each_protocol
def test_random_requests(nodes, makers):
    run = Run(makers[0].__name__)
    exchange = exchange_binary if makers[0] is binary else exchange_text
    assert nodes[0].ask("FLUSHALL") == b"OK"
    with (real_memcached(*LARGE_CHUNKS) as port, Memcached(port) as theirs, Memcached(port) as their_other,
          Memcached(nodes[0].memcached_port) as first, Memcached(nodes[1].memcached_port) as second,
          Memcached(nodes[2].memcached_port) as our_other):
        history = []
        for _ in range(STEPS):
            run.has_counted, run.is_simple = False, True
            pipeline = [run.twice(run.rng.choice(makers))]
            while not run.has_counted and run.one_in(3):
                pipeline.append(run.twice(run.rng.choice(makers)))
            wanted, their_tokens = exchange(theirs, b"".join(pair[0] for pair in pipeline))
            ours = run.rng.choice([first, second])
            got, our_tokens = exchange(ours, b"".join(pair[1] for pair in pipeline))
            history += [pair[0].replace(KEYS[3], b"d...")[:100] for pair in pipeline]
            history.append(f"    {wanted}"[:100])
            assert got == wanted, "\n".join(map(str, history[-60:]))
            run.note_tokens(their_tokens, our_tokens, run.is_simple and len(pipeline) == 1)
            if run.has_counted:
                settle_counter(their_other, our_other, run.key_used, has_marks=meta in makers)
    assert len(run.pairs) > 20


@each_protocol
@pytest.mark.long
def test_random_requests_on_flash(makers):
    with forced_cluster(3, ["--memcached-port", MEMCACHED_PORT]) as cluster:
        test_random_requests(cluster, makers)
        assert flash_metric(cluster, "reads") > 20
        assert Checked(cluster).differing == 0


@pytest.mark.parametrize("request_bytes", [
    b"\x81" + packet(wire.NOOP)[1:], packet(wire.NOOP, b"k"), packet(wire.GET), packet(wire.GET, b"k", b"v"),
    packet(wire.GET, LONG_KEY), packet(wire.SET, b"k", b"v"), packet(wire.SET, b"", b"v", bytes(8)),
    packet(wire.INCREMENT, b"k", extras=bytes(8)), packet(wire.FLUSH, extras=bytes(2)), packet(wire.QUIT),
    packet(wire.QUITQ), packet(wire.TOUCH, b"k"), packet(wire.GET, b"key")[:11] + b"\1" + bytes(12) + b"key",
], ids=lambda value: value[:12].hex())
def test_binary_requests_that_end_the_connection(nodes, request_bytes):
    def outcome(port):
        with Memcached(port) as connection:
            assert connection.call(wire.NOOP).status == 0
            connection.send(request_bytes)
            return connection.rest()

    with real_memcached() as port:
        assert outcome(nodes[0].memcached_port) == outcome(port)


def test_memccapable(nodes):
    done = subprocess.run(["memccapable", "-h", "127.0.0.1", "-p", str(nodes[1].memcached_port), "-t", "30"],
                          capture_output=True, text=True, timeout=120 * PATIENCE, check=False)
    assert "All tests passed" in done.stdout, done.stdout + done.stderr


def test_a_negative_number_is_no_counter(nodes):
    with real_memcached() as port, Memcached(port) as theirs, Memcached(nodes[0].memcached_port) as ours:
        wanted, got = (exchange_text(side, b"set a 0 0 2\r\n-1\r\nincr a 1\r\n") for side in (theirs, ours))
    assert got == wanted and b"non-numeric" in got[0]
