"""Random commands on hashes, and on the expiry of their fields."""

from differential import NUMERIC_MEMBERS, Commands, in_any_order, is_error

AMOUNTS = [b"1", b"-3", b"10", b"9223372036854775807", b"-9223372036854775807"]
ODD_AMOUNTS = [b"x", b"", b"1.5", b"+1", b" 1", b"01", b"9223372036854775808"]
FLOATS = [b"0.5", b"-1.25", b"3", b"1e2", b"5.0e3", b"0.1"]
ODD_FLOATS = [b"x", b"", b" 1", b"1 ", b"nan", b"inf", b"-inf", b"1e400", b"0x10"]


def pairs_of(reply):
    """field -> value of a HGETALL in either protocol."""
    elements = [element[1] for element in reply[1:]]
    return dict(zip(elements[::2], elements[1::2]))


def drawn(words, reply):
    """The fields of a HRANDFIELD that has a count, each in a list and perhaps with its value."""
    elements = reply[1:]
    if elements and isinstance(elements[0], list):
        elements = [text for element in elements for text in element[1:]]
    texts = [text for _, text in elements]
    size = 2 if len(words) == 4 else 1
    return [texts[i:i + size] for i in range(0, len(texts), size)]


class HashCommands(Commands):
    NAMES_MIN = 24
    ENCODINGS = {"listpack", "hashtable"}

    def __init__(self, rng):
        super().__init__(rng)
        self.pairs = {}  # of the hash that was read last

    def field(self):
        shape = self.rng.random()
        if shape < 0.25:
            return self.rng.choice(NUMERIC_MEMBERS)
        if shape < 0.7:
            return b"f%d" % self.rng.randrange(20)
        if shape < 0.98:
            return self.rng.choice([b"", b"f%d" % self.rng.randrange(1500)])
        return b"f" * self.rng.randint(60, 70)

    def value(self):
        shape = self.rng.random()
        if shape < 0.25:
            return self.rng.choice(NUMERIC_MEMBERS)
        if shape < 0.5:
            return self.rng.choice([b"1", b"", b"-5", b"12", b"3.25", b"9223372036854775800"])
        if shape < 0.97:
            return b"v%d" % self.rng.randrange(10**self.rng.randint(1, 12))
        if shape < 0.99:
            return b"x" * self.rng.choice([63, 64, 65, 66, 253, 254, 255, 256])
        return b"y" * self.rng.randint(1000, 20000)

    def several(self):
        if self.rng.random() < 0.03:
            return range(self.rng.randint(100, 700))
        return range(self.rng.choice([1, 1, 1, 2, 5]))

    def set_pairs(self, name):
        words = [name, self.key()]
        for _ in self.several():
            words += [self.field(), self.value()]
        return words

    def random_fields(self):
        return self.random_words(b"HRANDFIELD", [b"WITHVALUES", b"withvalues", b"VALUES"])

    def scan(self):
        return self.scan_words(b"HSCAN", [b"f1*", b"*7", b"*", b"f?", b"none"], b"hash", b"1000")

    def compared(self, words, reply):
        name = words[0]
        if is_error(reply):
            return reply
        if name in (b"HKEYS", b"HVALS"):
            return in_any_order(reply)
        if name == b"HGETALL":
            return in_any_order(reply, 2)
        if name == b"HSCAN" and isinstance(reply, list):
            return [reply[0], reply[1], in_any_order(reply[2], 2)]
        if name == b"HRANDFIELD":
            return [reply[0], len(reply)] if isinstance(reply, list) else isinstance(reply, tuple)
        return reply

    def contents(self, key):
        return [[b"HGETALL", key]]

    def asked_before(self, words):
        return [b"HGETALL", words[1]] if words[0] == b"HRANDFIELD" and len(words) > 1 else None

    def checked(self, words, reply):
        if words[0] == b"HGETALL" and isinstance(reply, list):
            self.pairs = pairs_of(reply)
        elif words[0] == b"HRANDFIELD" and isinstance(reply, list):
            elements = drawn(words, reply)
            for field, *value in elements:
                assert field in self.pairs
                assert value in ([], [self.pairs[field]])
            if not words[2].startswith(b"-"):
                assert len({field for field, *_ in elements}) == len(elements)

    MAKERS = (
        (lambda s: s.set_pairs(b"HSET"), 14),
        (lambda s: s.set_pairs(b"HMSET"), 3),
        (lambda s: [b"HSETNX", s.key(), s.field(), s.value()], 4),
        (lambda s: [b"HGET", s.key(), s.field()], 6),
        (lambda s: [b"HMGET", s.key(), *[s.field() for _ in s.several()]], 3),
        (lambda s: [b"HDEL", s.key(), *[s.field() for _ in s.several()]], 8),
        (lambda s: [b"HEXISTS", s.key(), s.field()], 3),
        (lambda s: [b"HSTRLEN", s.key(), s.field()], 3),
        (lambda s: [b"HLEN", s.key()], 3),
        (lambda s: [b"HGETALL", s.key()], 2),
        (lambda s: [b"HKEYS", s.key()], 2),
        (lambda s: [b"HVALS", s.key()], 2),
        (lambda s: [b"HINCRBY", s.key(), s.field(),
                    s.rng.choice(ODD_AMOUNTS if s.rng.random() < 0.1 else AMOUNTS)], 6),
        (lambda s: [b"HINCRBYFLOAT", s.key(), s.field(),
                    s.rng.choice(ODD_FLOATS if s.rng.random() < 0.1 else FLOATS)], 5),
        (lambda s: s.random_fields(), 6),
        (lambda s: s.scan(), 4),
        # What else may happen to a hash, and a string in its place.
        (lambda s: [b"DEL", s.key()], 1),
        (lambda s: [b"TYPE", s.key()], 1),
        (lambda s: [b"EXISTS", s.key()], 1),
        (lambda s: [b"COPY", s.key(), s.key(), b"REPLACE"], 1),
        (lambda s: [b"RENAME", s.key(), s.key()], 1),
        (lambda s: [b"EXPIRE", s.key(), b"1000"], 1),
        (lambda s: [b"PERSIST", s.key()], 1),
        (lambda s: [b"SET", s.key(), s.value()], 0.5),
        (lambda s: [b"GET", s.key()], 1),
        (lambda s: [b"APPEND", s.key(), s.value()], 0.2),
        (lambda s: [b"LPUSH", s.key(), s.value()], 0.2),
    )


class FieldExpiryCommands(Commands):
    """Each time is past or far ahead. Torc's errors are those of Redis 8.8: test_differential_newer.py
    compares them."""

    NAMES_MIN = 12
    FIELDS = (b"f", b"g", b"127", b"0127")

    def field(self):
        return self.one(*self.FIELDS)

    def fields(self):
        count = self.one(1, 1, 2, 3)
        return ["FIELDS", count, *[self.field() for _ in range(count)]]

    def expire(self):
        name, per_second = self.one(("HEXPIREAT", 1), ("HPEXPIREAT", 1000))
        time = self.one(1, *range(4_000_000_000, 4_000_000_005)) * per_second
        return [name, self.key(), time, *self.one([], [], ["NX"], ["XX"], ["GT"], ["LT"]), *self.fields()]

    def compared(self, words, reply):
        if is_error(reply):
            return "an error"
        return in_any_order(reply, 2) if words[0] == b"HGETALL" else reply

    def contents(self, key):
        return [[b"HGETALL", key], [b"HPEXPIRETIME", key, b"FIELDS", b"4", *self.FIELDS]]

    MAKERS = (
        (expire, 10),
        (lambda s: [s.one("HPERSIST", "HEXPIRETIME", "HPEXPIRETIME"), s.key(), *s.fields()], 8),
        (lambda s: [s.one("HSET", "HSET", "HSETNX", "HINCRBY"), s.key(), s.field(), 1], 12),
        (lambda s: ["HDEL", s.key(), s.field()], 2),
        (lambda s: ["HGETALL", s.key()], 2),
        (lambda s: s.one(["RENAME", s.key(), s.key()], ["COPY", s.key(), s.key(), "REPLACE"]), 2),
    )
