"""What multiplying_inputs.py and ordinary_inputs.py share: how an input is written down, the large values
that both use, and how those get into a server. Each value has about 1 MB, and all are in one slot."""

import dataclasses
import hashlib
import json

from torc_cluster import Raw, encode

OFTEN = 2000  # of an argument in one request; Lua passes at most 8000
MEMBERS = 20_000  # more than a worker may look at
MIDDLE = 4000  # members of the smaller values
SIZE = 1_000_000
TAG = "{s}"
CALLER = b"return redis.call(unpack(ARGV))"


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
    undo: list  # commands that take back what it has done, except to its subjects and the keys with TAG

    @classmethod
    def of(cls, parts, needs=(), undo=(), **fields):
        """`needs`: subjects that are not among the words."""
        flat = list(flatten(parts))
        named = [part for part in flat if isinstance(part, Subject)]
        return cls(command(flat), list(dict.fromkeys([*needs, *named])), [command(line) for line in undo],
                   **fields)

    def __str__(self):
        start = " ".join(repr(word[:24])[2:-1] for word in self.words[:7])
        return start + (f" ... ({len(self.words)} words)" if len(self.words) > 7 else "")


def flatten(parts):
    """Text is split at spaces, bytes are not, and lists are flattened."""
    for part in parts:
        if isinstance(part, (bytes, Subject)):
            yield part
        elif isinstance(part, (list, tuple)):
            yield from flatten(part)
        else:
            yield from str(part).encode().split()


def command(*parts):
    return [part.name.encode() if isinstance(part, Subject) else part for part in flatten(parts)]


def for_each(names, *parts, make, **options):
    """Inputs with the same arguments for several commands, which commas separate."""
    return [make(name, *parts, **options) for name in names.split(",")]


def key(name, *commands):
    """In its commands, KEY stands for the key."""
    name = TAG + name
    return Subject(name, [[name.encode() if word == b"KEY" else word for word in command(line)]
                          for line in commands])


def numbered(form, count=OFTEN):
    return [form % number for number in range(count)]


def document(name, value):
    return key(name, ["JSON.SET KEY $", json.dumps(value).encode()])


def script(text):
    return Subject(hashlib.sha1(text).hexdigest(), [[b"SCRIPT", b"LOAD", text]], [command("SCRIPT FLUSH")])


def library(name, *bodies):
    """Its functions are f0, f1 and so on."""
    functions = b"".join(b"redis.register_function{function_name = 'f%d', flags = {'no-writes'}, "
                         b"callback = function(KEYS) %s end}\n" % pair for pair in enumerate(bodies))
    return b"#!lua name=%s\n%s" % (name, functions)


def listener(verb, names):
    return Subject(verb, [command(verb, name) for name in flatten([names])], [])


# ---- values ----

NEW = TAG + "new"  # a key that does not exist, and that an input may create
ABSENT = TAG + "absent"

NOISE = hashlib.shake_128(b"").digest(SIZE)  # no compression makes it smaller
NAMES = numbered(b"%040d", MEMBERS)

TEXT = key("text", ["SET KEY", NOISE])
ZEROS = key("zeros", ["SETRANGE KEY", SIZE - 1, b"\0"])
LIST = key("list", ["RPUSH KEY", NAMES])
WIDE_LIST = key("wide-list", ["RPUSH KEY", NOISE, "x"])
HASH = key("hash", ["HSET KEY", [[name, 1] for name in NAMES]])
WIDE_HASH = key("wide-hash", ["HSET KEY f", NOISE])
SET = key("set", ["SADD KEY", NAMES])
MIDDLE_SET = key("middle-set", ["SADD KEY", NAMES[:MIDDLE]])
ZSET = key("zset", ["ZADD KEY", [[0, name] for name in NAMES]])
MIDDLE_ZSET = key("middle-zset", ["ZADD KEY", [[0, name] for name in NAMES[:MIDDLE]]])
PLACES = key("places", ["GEOADD KEY", [[number % 100 / 100, number // 100 / 200, name]
                                       for number, name in enumerate(NAMES)]])
DENSE_COUNTER = key("dense", ["PFADD KEY", NAMES])
FILTER = key("filter", "BF.RESERVE KEY 0.01 600000", "BF.ADD KEY x")
WIDE_STRING = document("wide-string", ["a" * SIZE])

# All entries are pending for the consumer c of the group g.
PENDING = ["XGROUP CREATE KEY g 0", "XREADGROUP GROUP g c STREAMS KEY >"]
IDS = [f"{number + 1}-0" for number in range(MEMBERS)]
STREAM = key("stream", *(["XADD KEY", entry, "f", name] for entry, name in zip(IDS, NAMES)), *PENDING)
WIDE_STREAM = key("wide-stream", ["XADD KEY 1-0 f", NOISE], *PENDING)
CROWDED_STREAM = key("crowded-stream", *(["XADD KEY", entry, "f v"] for entry in IDS[:OFTEN]), *PENDING,
                     *(["XGROUP CREATE KEY", name, 0] for name in NAMES[:500]),
                     *(["XGROUP CREATECONSUMER KEY g", name] for name in NAMES[:OFTEN]))


# ---- at a server ----

def in_multi(requests):
    return [[b"MULTI"], *requests, [b"EXEC"]]


def table_of(*ports):
    """The flags of each command and subcommand that can be sent to one of the ports."""
    rows = []
    for port in ports:
        with Raw(port) as raw:
            rows += raw.command("COMMAND")
    alone = [row for row in rows if not row[9] or abs(row[1]) == 1]
    return {row[0].decode(): row[2] for row in [*alone, *(sub for row in rows for sub in row[9])]}


def name_of(given, table):
    both = b"|".join(given.words[:2]).decode(errors="replace").lower()
    return both if both in table else given.words[0].decode().lower()


def run(raw, commands):
    """Returns the replies; none may be an error."""
    replies = []
    for at in range(0, len(commands), 500):
        raw.send(b"".join(encode(*words) for words in commands[at:at + 500]))
        replies += [raw.reply() for _ in commands[at:at + 500]]
    errors = [reply for reply in replies if isinstance(reply, Exception)]
    assert not errors, (str(commands[0])[:100], errors[0])
    return replies


class Subjects:
    """Makes and drops subjects at one server."""

    def __init__(self, port):
        self.port = port
        self.raw = Raw(port, limit=60)
        self.dumps = {}  # of subjects that are keys: RESTORE is faster than their commands
        self.present = {}  # subject -> the connection that has made it; None for a key

    def make(self, subject):
        self.present[subject] = None if subject.drop is None else Raw(self.port, limit=60)
        if subject.drop is not None:
            run(self.present[subject], subject.make)
        elif subject in self.dumps:
            run(self.raw, [["RESTORE", subject.name, 0, self.dumps[subject]]])
        else:
            self.dumps[subject] = run(self.raw, [*subject.make, ["DUMP", subject.name]])[-1]

    def drop(self, subject):
        if (raw := self.present.pop(subject)) is not None:
            raw.socket.close()
        for words in [["DEL", subject.name]] if subject.drop is None else subject.drop:
            self.raw.attempt(*words)  # the input may have dropped it
