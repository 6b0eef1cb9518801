"""Bitmaps, LCS, HyperLogLogs, geo and SORT against redis-server: the same random commands, the same replies.
"""

import re

import pytest
from differential import KEYS, Commands, in_any_order
from test_check import Checked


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


def with_fixed_decimals(reply):
    """Redis 7.4 writes coordinates with up to 17 decimals, and Redis 8 with as many as they need."""
    if isinstance(reply, list):
        return [with_fixed_decimals(element) for element in reply]
    text = reply[1][:-2] if isinstance(reply, tuple) else reply.removeprefix(b",")
    is_coordinate = re.fullmatch(rb"-?\d+\.\d{5,}(e-\d+)?", text)
    return (isinstance(reply, tuple), f"{float(text):.17f}") if is_coordinate else reply


class Places(Family):
    NAMES = ("GEOADD GEODIST GEOHASH GEOPOS GEORADIUS GEORADIUS_RO GEORADIUSBYMEMBER GEORADIUSBYMEMBER_RO "
             "GEOSEARCH GEOSEARCHSTORE")
    DISTANCES = b"{t}distances"  # never searched: as points they would be at equal distances
    KEYS = [*KEYS, DISTANCES]

    def point(self):
        longitude, latitude = self.one((13, 38), (0, 0), (180, -20), (-70, 68))
        spread = self.one(0.01, 3)
        return [(longitude + self.rng.uniform(-spread, spread) + 180) % 360 - 180,
                latitude + self.rng.uniform(-spread, spread)]

    def any_point(self):
        return self.mostly(self.point(), [181, 0], [0, 86], ["x", 0], [0, "inf"])

    def member(self):
        return [f"m{self.rng.randrange(self.one(5, 5, 300))}"]

    def unit(self):
        return [self.mostly(self.one("m", "KM", "km", "ft", "mi"), "x")]

    def length(self):
        return self.mostly(self.rng.uniform(0, self.one(2, 500)), 0, -1, "x")

    def options(self):
        return self.some(lambda: self.mostly(
            self.one(["ASC"], ["DESC"], ["COUNT", self.one(1, 2, 9)],
                     ["WITHDIST"], ["WITHHASH"], ["WITHCOORD"]),
            ["COUNT", 0], ["COUNT", "x"]), 0, 3)

    def radius(self):
        name, centre = self.one(("GEORADIUS", self.any_point()), ("GEORADIUSBYMEMBER", self.member()))
        store = self.one(*[[]] * 20, ["STORE", self.key()], ["STOREDIST", self.DISTANCES])
        return [name + self.one("", "_RO"), self.key(), *centre, self.length(), *self.unit(), *store,
                *self.options()]

    def search(self):
        centres = ["FROMLONLAT", *self.any_point()], ["FROMMEMBER", *self.member()]
        shapes = (["BYRADIUS", self.length(), *self.unit()],
                  ["BYBOX", self.length(), self.length(), *self.unit()])
        parts = [self.mostly(self.one(*both), [], both[0] + both[1]) for both in (centres, shapes)]
        parts.append(self.mostly(self.options(), ["ANY"], ["COUNT", 1000, "ANY", "ASC"]))
        self.rng.shuffle(parts)
        return [self.key(), *sum(parts, [])]

    def store(self):
        words = self.search() + self.one([], ["STOREDIST"])
        return ["GEOSEARCHSTORE", self.DISTANCES if "STOREDIST" in words else self.key(), *words]

    def contents(self, key):
        return [[b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"]]

    def compared(self, words, reply):
        reply = with_fixed_decimals(reply)
        searches = words[0].startswith((b"GEORADIUS", b"GEOSEARCH"))
        return in_any_order(reply) if searches and not {b"ASC", b"DESC", b"COUNT"} & set(words) else reply

    MAKERS = Family.OTHERS + (
        (lambda s: ["GEOADD", s.key(), *s.some(lambda: [s.one("NX", "XX", "ch")], 0, 2),
                    *s.some(lambda: s.any_point() + s.member(), 1, 4)], 15),
        (lambda s: ["GEOADD", s.key(), *[word for n in range(200) for word in (*s.point(), f"m{n}")]], 0.7),
        (lambda s: ["GEODIST", s.key(), *s.member(), *s.member(), *s.some(s.unit, 0, 1)], 6),
        (lambda s: [s.one("GEOPOS", "GEOHASH"), s.key(), *s.some(s.member, 0, 3)], 8),
        (lambda s: s.radius(), 25),
        (lambda s: ["GEOSEARCH", *s.search()], 25),
        (lambda s: s.store(), 3),
        (lambda s: s.contents(s.DISTANCES)[0], 2),
    )


class Sorts(Family):
    NAMES = "SORT SORT_RO"
    STORED = b"{t}stored"
    KEYS = [*KEYS, STORED]

    def element(self):
        """Not "" or " 2": releases of Redis disagree on whether these are numbers."""
        return self.mostly(self.rng.randrange(-2, 12), "x", "1.5", "1e1", "inf", "long" * 10)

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


@pytest.fixture(autouse=True)
def byte_order(monkeypatch):
    """SORT ALPHA of redis-server follows its locale."""
    monkeypatch.setenv("LC_ALL", "C")


@pytest.mark.parametrize("family", [Bits, Subsequences, HyperLogLogs, Places, Sorts])
def test_all_that_clients_see_is_as_in_redis(comparison, family):
    comparison.run(family)
    assert Checked(comparison.cluster).differing == 0
