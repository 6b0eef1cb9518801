"""What the inputs of multiplying_inputs.py work on, and how an input is written down.

All keys are in one slot. Each large value has about 1 MB, so that a reply with one copy of it is small, and a
reply with TIMES copies is far beyond the node's --memory.
"""

import dataclasses
import hashlib
import json
import struct

TIMES = 128  # of one command in a MULTI
OFTEN = 2000  # of an argument in one request; Lua passes at most 8000
MEMBERS = 20_000  # more than a worker may look at
SIZE = 1_000_000
TAG = "{s}"


@dataclasses.dataclass(frozen=True, eq=False)
class Subject:
    """Something that must exist before a request. Among the words of an input it stands for its name."""

    name: str
    make: list  # commands. Their connection stays open, so they may subscribe
    drop: list | None = None  # commands; None for a key


@dataclasses.dataclass
class Input:
    words: list
    subjects: list
    times: int  # in one MULTI
    error: str | None  # a part of the error that it gets alone. A refusal for its size needs none
    is_long: bool  # it takes a worker too long, so the meter must have noticed it
    undo: list  # commands that take back what it has done to anything but keys

    def __str__(self):
        start = " ".join(repr(word[:24])[2:-1] for word in self.words[:7])
        return start + (f" ... ({len(self.words)} words)" if len(self.words) > 7 else "")


def flatten(parts):
    """Text is split at spaces, bytes are not, and lists are flattened."""
    for part in parts:
        if isinstance(part, (list, tuple)):
            yield from flatten(part)
        elif isinstance(part, (bytes, Subject)):
            yield part
        else:
            yield from str(part).encode().split()


def command(*parts):
    return [part.name.encode() if isinstance(part, Subject) else part for part in flatten(parts)]


def send(*parts, needs=(), times=None, error=None, is_long=False, undo=()):
    """By default only a short request on keys is repeated TIMES in a MULTI."""
    words = command(*parts)
    named = [part for part in flatten(parts) if isinstance(part, Subject)]
    is_short = len(words) < 100 and any(word.startswith(TAG.encode()) and len(word) < 100 for word in words)
    return Input(words, list(dict.fromkeys([*needs, *named])), times or (TIMES if is_short else 4), error,
                 is_long, [command(line) for line in undo])


def long(*parts, times=2, **options):
    return send(*parts, times=times, is_long=True, **options)


def each(names, *parts, make=send, **options):
    """The same arguments for several commands, which commas separate."""
    return [make(name, *parts, **options) for name in names.split(",")]


def key(name, *commands):
    """In its commands, KEY stands for the key."""
    name = TAG + name
    return Subject(name, [[name.encode() if word == b"KEY" else word for word in command(line)]
                          for line in commands])


def numbered(form, count=OFTEN):
    return [form % number for number in range(count)]


# A key that does not exist. In a MULTI, each repetition of the command gets another one.
NEW = TAG + "new"
ABSENT = TAG + "absent"
HUGE = 2**62

NOISE = hashlib.shake_128(b"").digest(SIZE)  # no compression makes it smaller
NAMES = numbered(b"%040d", MEMBERS)
WIDE_NAMES = [b"a" * (SIZE // 4) + b"%d" % number for number in range(4)]
# It nearly matches at each byte of a run of a.
COSTLY_GLOB = b"*" + b"a?" * 8 + b"b*"
# Each of its bytes is looked at for each name, however short that is.
LONG_GLOB = b"*[" + b"~" * 4000 + b"]*"

TEXT = key("text", ["SET KEY", NOISE])
ZEROS = key("zeros", ["SETRANGE KEY", SIZE - 1, b"\0"])
NUMBER = key("number", "SET KEY 1")
PAGES = [key(f"page{number}", ["SET KEY", NOISE[number * 11_000:][:11_000]]) for number in range(2)]
LINE = key("line", ["SET KEY", NOISE[:100]])
LONG_NAME = key("a" * 60_000, "SET KEY 1")

LIST = key("list", ["RPUSH KEY", NAMES])
WIDE_LIST = key("wide-list", ["RPUSH KEY", NOISE, "x"])
# SORT finds the two BLANKS through them. These differ only at their ends.
POINTERS = key("pointers", ["RPUSH KEY", [0, 1] * 250])
MANY_POINTERS = key("many-pointers", ["RPUSH KEY", [0, 1] * 1200])
FEW_POINTERS = key("few-pointers", ["RPUSH KEY", [0, 1] * 20])
BLANKS = [key(f"blank{number}", ["SET KEY", b" " * (SIZE // 4) + b"%d" % number]) for number in range(2)]

HASH = key("hash", ["HSET KEY", [[name, 1] for name in NAMES]])
SMALL_HASH = key("small-hash", ["HSET KEY", [[name, 1] for name in NAMES[:128]]])
WIDE_HASH = key("wide-hash", ["HSET KEY f", NOISE])
SET = key("set", ["SADD KEY", NAMES])
SMALL_SET = key("small-set", ["SADD KEY", NAMES[:100]])
MIDDLE_SET = key("middle-set", ["SADD KEY", NAMES[:4000]])
WIDE_SET = key("wide-set", ["SADD KEY", WIDE_NAMES])
ZSET = key("zset", ["ZADD KEY", [[0, name] for name in NAMES]])
SMALL_ZSET = key("small-zset", ["ZADD KEY", [[0, name] for name in NAMES[:100]]])
MIDDLE_ZSET = key("middle-zset", ["ZADD KEY", [[0, name] for name in NAMES[:4000]]])
WIDE_ZSET = key("wide-zset", ["ZADD KEY", [[0, name] for name in WIDE_NAMES]])
WIDE_FIELDS = key("wide-fields", ["HSET KEY", [[name, 1] for name in WIDE_NAMES]])
PLACES = key("places", ["GEOADD KEY", [[number % 100 / 100, number // 100 / 200, name]
                                       for number, name in enumerate(NAMES)]])

# All entries are pending for the consumer c of the group g.
PENDING = ["XGROUP CREATE KEY g 0", "XREADGROUP GROUP g c STREAMS KEY >"]
IDS = [f"{number + 1}-0" for number in range(MEMBERS)]
STREAM = key("stream", *(["XADD KEY", entry, "f", name] for entry, name in zip(IDS, NAMES)), *PENDING)
WIDE_STREAM = key("wide-stream", ["XADD KEY 1-0 f", NOISE], *PENDING)
CROWDED_STREAM = key("crowded-stream", *(["XADD KEY", entry, "f v"] for entry in IDS[:OFTEN]), *PENDING,
                     *(["XGROUP CREATE KEY", name, 0] for name in NAMES[:500]),
                     *(["XGROUP CREATECONSUMER KEY g", name] for name in NAMES[:OFTEN]))

DENSE_COUNTER = key("dense", ["PFADD KEY", NAMES])
SPARSE_COUNTER = key("sparse", ["PFADD KEY", NAMES[:1000]])
FILTER = key("filter", "BF.RESERVE KEY 0.01 600000", "BF.ADD KEY x")
LAYERED_FILTER = key("layers", "BF.RESERVE KEY 0.01 1 EXPANSION 1", ["BF.MADD KEY", NAMES[:200]])


def expanding_dump(size):
    """A dump of a string of about that size, which LZF has compressed to a ninetieth. It has no checksum."""
    packed = b"\0a" + b"\xe0\xff\0" * (size // 264)
    return b"\0\xc3" + struct.pack(">BIBI", 0x80, len(packed), 0x80, 1 + size // 264 * 264) + packed + (
        b"\x09\0" + bytes(8))


def document(name, value):
    return key(name, ["JSON.SET KEY $", json.dumps(value).encode()])


def path(*parts):
    return "".join(parts).encode()


WIDE_DOCUMENT = document("wide-document", [{"a" * (SIZE // 2): "b" * (SIZE // 2)}])
WIDE_STRING = document("wide-string", ["a" * SIZE])
ARRAYS = document("arrays", [[1, True, "a" * 40]] * MEMBERS)
DEEP_DOCUMENT = document("deep", json.loads("[" * 60 + "1" + "]" * 60))
NEAR_MATCH = document("near-match", ["a" * 19 + "!"])
FIRST_OFTEN = path("$[", ",".join(["0"] * OFTEN), "]")
DESCENTS = path("$", "..*" * 4)  # half a million matches in DEEP_DOCUMENT
COSTLY_REGEX = path('$[?(@=~"^(a+)+$")]')


def index(name, schema, *commands):
    """An index of hashes whose names begin like its own."""
    prefix = f"{TAG}{name}:"
    return Subject(name, [command("FT.CREATE", name, "PREFIX 1", prefix, "SCHEMA", schema),
                          *(command("HSET", f"{prefix}{number}", fields)
                            for number, fields in enumerate(commands))],
                   [command("FT.DROPINDEX", name)])


VECTOR = struct.pack("4f", 1, 2, 3, 4)
ECHOING_INDEX = index("echoing", "t TEXT", ["t", b"x " * 5000])
WORDY_INDEX = index("wordy", "t TEXT k TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2",
                    *(["t", b" ".join(numbered(b"w%d" % number + b"x%d", 100)), "k", NAMES[number],
                       "v", VECTOR] for number in range(100)))
WIDE_INDEX = index("wide", "k TAG", ["k x f", NOISE])

CALLER = b"return redis.call(unpack(ARGV))"
# Each wants far more memory than the node has.
GREEDY_SCRIPTS = [b"local t = {} for i = 1, 1000 do t[i] = redis.call('GET', KEYS[1]) .. i end return 1",
                  b"local v, t = redis.call('GET', KEYS[1]), {} for i = 1, 1000 do t[i] = v end return t",
                  b"return #string.rep('x', 200000000)"]
SLOW_SCRIPT = b"return string.find(string.rep('a', 40), '.-.-.-.-b')"
PADDING = b"--" + NOISE[:SIZE // 2].hex().encode()
SLOW_STORED_SCRIPT, WIDE_SCRIPT = (
    Subject(hashlib.sha1(text).hexdigest(), [[b"SCRIPT", b"LOAD", text]], [command("SCRIPT FLUSH")])
    for text in (SLOW_SCRIPT, PADDING))


def library(name, *bodies):
    """Its functions are f0, f1 and so on."""
    functions = b"".join(b"redis.register_function{function_name = 'f%d', flags = {'no-writes'}, "
                         b"callback = function(KEYS) %s end}\n" % pair for pair in enumerate(bodies))
    return b"#!lua name=%s\n%s" % (name, functions)


LIBRARY = Subject("a" * 60_000, [[b"FUNCTION", b"LOAD", library(b"a" * 60_000, *GREEDY_SCRIPTS)]],
                  [command("FUNCTION FLUSH")])
USER = Subject("picky", [command("ACL SETUSER picky on nopass +@all",
                                 [[sign + b"*:%d" % number for sign in (b"~", b"&")]
                                  for number in range(10)])],
               [command("ACL DELUSER picky")])


def listener(verb, names):
    return Subject(verb, [command(verb, names)], [])


LISTENER = listener("SUBSCRIBE", LONG_NAME.name)
SHARD_LISTENER = listener("SSUBSCRIBE", LONG_NAME.name)
PATTERN_LISTENER = listener("PSUBSCRIBE", numbered(b"*:%d", 10))
COSTLY_LISTENER = listener("PSUBSCRIBE", b"*" + b"a?" * 15_000 + b"b*")
# It gets each message once for each of its patterns.
GREEDY_LISTENER = listener("PSUBSCRIBE", numbered(b"[c%d]"))
