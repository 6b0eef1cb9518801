"""Random commands on bitmaps and HyperLogLogs, and random LCS and SORT."""

from differential import KEYS, Commands


class Family(Commands):
    """What may happen to any key, beside the commands of the family."""

    OTHERS = (
        (lambda s: ["DEL", s.key()], 1),
        (lambda s: ["PEXPIREAT", s.key(), 9999999999999], 1),
        (lambda s: ["PEXPIRETIME", s.key()], 2),
        (lambda s: ["HSET", s.key(), "f", "v"], 0.1),
    )

    def mostly(self, usual, *odd):
        return self.one(*odd) if self.rng.random() < 0.02 else usual

    def some(self, make, least, most):
        return [word for _ in range(self.rng.randint(least, most)) for word in make()]

    def keys(self, least, most):
        return self.some(lambda: [self.key()], least, most)

    def missing(self):
        return set(self.NAMES.encode().split()) - self.names


class Bits(Family):
    NAMES = "SETBIT GETBIT BITCOUNT BITPOS BITOP BITFIELD BITFIELD_RO"

    def value(self):
        size = self.one(0, 1, 7, 33, 100, 600, 9000)
        return self.one(self.rng.randbytes(size), bytes(size), b"\xff" * size, size)

    def offset(self):
        return self.mostly(self.rng.randrange(self.one(16, 200, 6000)), -1, "x", "", 2**32, "#", "#-1")

    def range(self):
        words = [self.number(), self.number(), self.mostly(self.one("BIT", "byte"), "x")]
        return words[:self.one(0, 1, 2, 3, 3)]

    def field(self, *verbs):
        verb = self.mostly(self.one(*verbs), "SET", "x")
        if verb == "OVERFLOW":
            return [verb, self.mostly(self.one("WRAP", "sat", "FAIL"), "x")]
        width = self.one(1, 8, 63, self.rng.randint(1, 64))
        kind = self.mostly(self.one(f"i{width}", f"u{width}", "i64"), "i0", "i65", "", "x8", "u", "I8")
        operand = self.one(1, -1) * self.one(1, 2**(width - 1), 2**width - 1, self.rng.getrandbits(width))
        if verb == "SET":
            operand = max(operand, -2**62)  # Redis's own check overflows below that
        place = [verb, kind, self.one(self.offset(), f"#{self.rng.randrange(4)}")]
        return place if verb == "GET" else [*place, operand]

    MAKERS = Family.OTHERS + (
        (lambda s: ["SET", s.key(), s.value()], 6),
        (lambda s: ["GET", s.key()], 4),
        (lambda s: ["SETBIT", s.key(), s.offset(), s.mostly(s.one(0, 1), 2, -1, "x")], 10),
        (lambda s: ["GETBIT", s.key(), s.offset()], 5),
        (lambda s: ["BITCOUNT", s.key(), *s.range()], 15),
        (lambda s: ["BITPOS", s.key(), s.mostly(s.one(0, 1), 2, "x"), *s.range()], 15),
        (lambda s: ["BITOP", s.mostly(s.one("AND", "or", "XOR", "NOT"), "x"), *s.keys(2, 5)], 8),
        (lambda s: ["BITFIELD", s.key(),
                    *s.some(lambda: s.field("GET", "SET", "INCRBY", "OVERFLOW"), 0, 5)], 25),
        (lambda s: ["BITFIELD_RO", s.key(), *s.some(lambda: s.field("GET"), 0, 3)], 4),
    )


class Subsequences(Family):
    NAMES = "LCS SUBSTR"

    def text(self):
        return bytes(self.rng.choices(self.one(b"12", b"12ab", range(256)),
                                      k=self.one(0, 1, 5, 20, 64, 65, 150)))

    def option(self):
        return self.one(["LEN"], ["IDX"], ["WITHMATCHLEN"], ["MINMATCHLEN", self.number()])

    MAKERS = Family.OTHERS + (
        (lambda s: ["SET", s.key(), s.text()], 10),
        (lambda s: ["LCS", s.key(), s.key(), *s.some(s.option, 0, 3)], 25),
        (lambda s: ["SUBSTR", s.key(), s.number(), s.number()], 4),
    )


class HyperLogLogs(Family):
    """GET compares the bytes: both encodings, and the moment of the change."""

    NAMES = "PFADD PFCOUNT PFMERGE PFDEBUG"

    def elements(self):
        return [self.rng.randbytes(self.rng.randrange(20))
                for _ in range(self.mostly(self.one(0, 1, 5), 300, 900))]

    def compared(self, words, reply):
        """Without the cached count, which Torc does not store in a transaction or script."""
        is_value = words[0] == b"GET" and isinstance(reply, tuple) and reply[1].startswith(b"HYLL")
        return reply[1][:8] + reply[1][16:] if is_value else reply

    MAKERS = Family.OTHERS + (
        (lambda s: ["PFADD", s.key(), *s.elements()], 30),
        (lambda s: ["PFCOUNT", *s.keys(1, 3)], 12),
        (lambda s: ["PFMERGE", *s.keys(1, 3)], 1.5),
        (lambda s: ["PFDEBUG", s.mostly(s.one("ENCODING", "decode"), "TODENSE", "GETREG", "x"), s.key()], 3),
        (lambda s: ["GET", s.key()], 10),
        (lambda s: ["DEL", *KEYS], 0.1),
        (lambda s: ["SET", s.key(), s.one(1, "", "HYLL", b"HYLL" + bytes(20), b"HYLL\2" + bytes(20))], 0.1),
    )


class Sorts(Family):
    NAMES = "SORT SORT_RO"
    STORED = b"{t}stored"
    KEYS = [*KEYS, STORED]

    def element(self):
        """Not "" or " 2": releases of Redis disagree on whether these are numbers."""
        number = self.rng.randrange(-2, 12) * self.one(1, 1000)
        return self.mostly(number, "007", "x", "1.5", "1e1", "inf", "long" * 10)

    def name(self, element):
        return self.one(*["{t}"] * 12, "") + self.one(f"w{element}", f"h{element}x")

    def pattern(self):
        name = self.name("*")
        return self.mostly(name + "->f" * name.endswith("x"),
                           name + "->", name + "->g", "{t}w**", "*", "STORE")

    def sort(self):
        """Leaves out what Redis does not define: the order of a set, and that of equal texts as weights."""
        key, order = self.one((self.key(), []), (self.key(), ["ALPHA"]), (self.key(), ["BY", self.pattern()]),
                              (self.one(*KEYS[:3]), ["BY", "nosort"]))
        if "STORE" in order:
            key = KEYS[0]
        if self.rng.random() < 0.1:
            pattern = self.name("*")
            order = ["BY", pattern, "ALPHA", "GET", pattern]
        else:
            order += self.some(lambda: ["GET", self.one("#", self.pattern())], 0, 2)
        parts = [order, self.one([], ["ASC"], ["desc"]),
                 self.one([], ["LIMIT", self.mostly(self.one(-1, 0, 0, 2, 50), "x"),
                               self.one(-1, 0, 1, 3, 50)]),
                 self.one(*[[]] * 20, ["STORE", self.one(KEYS[0], self.STORED)])]
        self.rng.shuffle(parts)
        return [self.one("SORT", "SORT", "SORT_RO"), key, *sum(parts, [])]

    def contents(self, key):
        return [[b"LRANGE", key, b"0", b"-1"]]

    MAKERS = Family.OTHERS + (
        (lambda s: ["RPUSH", s.one(*KEYS[:2]), *s.some(lambda: [s.element()], 1, 4)], 5),
        (lambda s: ["ZADD", KEYS[2], *s.some(lambda: [s.rng.randrange(5), s.element()], 1, 4)], 3),
        (lambda s: ["SADD", KEYS[3], *s.some(lambda: [s.element()], 1, 4)], 3),
        (lambda s: ["SET", s.one("{t}", "") + f"w{s.element()}", s.element()], 4),
        (lambda s: ["HSET", s.one("{t}", "") + f"h{s.element()}x", "f", s.element()], 4),
        (lambda s: ["DEL", s.name(s.element())], 2),
        (lambda s: s.contents(s.one(KEYS[0], s.STORED))[0], 3),
        (lambda s: s.sort(), 40),
    )
