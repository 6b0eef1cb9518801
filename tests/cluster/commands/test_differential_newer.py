"""The commands of Redis 7.4 to 8.8 and of Valkey 9.1 reply as there, with keys in several slots of three
nodes. See recorded.py. No reply depends on the clock: each time is past or far ahead."""

import pytest
from differential import Commands, in_any_order, is_error
from recorded import compare_recorded

FAR_S = 4_000_000_000
UNITS = {"EX": "HEXPIRE", "PX": "HPEXPIRE", "EXAT": "HEXPIREAT", "PXAT": "HPEXPIREAT"}
DIGEST_OF_X = "eaf06c6480b2cd11"


def without_clock(reply, exact_from):
    """Hides the times below `exact_from`, which were relative."""
    if isinstance(reply, list):
        return [without_clock(each, exact_from) for each in reply]
    return "a time" if reply[:1] == b":" and 0 < int(reply[1:]) < exact_from else reply


class Newer(Commands):
    EXACT_FROM = {b"HEXPIRETIME": FAR_S, b"HPEXPIRETIME": FAR_S * 1000, b"PEXPIRETIME": FAR_S * 1000,
                  b"HTTL": 2**63, b"HPTTL": 2**63}
    ODD_TIMES = (0, 0, -1, "x", 2**63)

    def maybe(self, *words, chance=0.4):
        return list(words) if self.rng.random() < chance else []

    def key(self):
        return self.one("{t}a", "{t}b", "{t}c", "d", "e")

    def value(self):
        return "long" * 20 if self.rng.random() < 0.01 else self.one("x", "", 1, 1, 7, -3, 1.5)

    def time(self, unit):
        if self.rng.random() < 0.1:
            return self.one(*self.ODD_TIMES, *[1, 1] * unit.endswith("AT"))
        ahead = self.one(0, 1, 254, 255, 70_000, 2**24, 2**33)
        return {"EX": 10**5, "PX": 10**8, "EXAT": FAR_S + ahead, "PXAT": FAR_S * 1000 + ahead}[unit]

    def expiry(self, other):
        unit = self.one(*UNITS, other, None)
        return [unit, self.time(unit)] if unit in UNITS else [unit] * (unit is not None)

    def arranged(self, *options):
        """In any order, and at times one of them twice."""
        options = [*options, *self.maybe(self.one(*options), chance=0.02)]
        self.rng.shuffle(options)
        return [word for option in options for word in option]

    def compared(self, words, reply):
        if words[0] in self.EXACT_FROM:
            return without_clock(reply, self.EXACT_FROM[words[0]])
        if words[0] == b"HSCAN" and isinstance(reply, list):
            return in_any_order(reply[2])
        return in_any_order(reply, 2) if words[0] == b"HGETALL" else reply


class Fields(Newer):
    ODD_TIMES = (*Newer.ODD_TIMES, 2**46)

    def field(self):
        return self.one(*"fghijk")

    def fields(self, values=False):
        count = self.one(1, 1, 2, 4)
        words = [word for _ in range(count) for word in [self.field(), *[self.value()] * values]]
        return ["FIELDS", count if self.rng.random() < 0.97 else self.one(0, -1, "x", 99), *words]

    def hexpire(self):
        unit = self.one(*UNITS)
        condition = self.maybe(self.one("NX", "XX", *["GT", "LT"] * 2 * unit.endswith("AT")))
        return [UNITS[unit], self.key(), self.time(unit), *self.arranged(condition, self.fields())]

    def named(self):
        name = self.one("HTTL", "HPTTL", "HEXPIRETIME", *["HPEXPIRETIME"] * 3, "HPERSIST", "HGETDEL")
        return [name, self.key(), *self.fields()]

    def hgetex(self):
        return ["HGETEX", self.key(), *self.arranged(self.expiry("PERSIST"), self.fields())]

    def hsetex(self):
        condition = self.maybe(self.one("FNX", "FXX"))
        return ["HSETEX", self.key(), *self.arranged(condition, self.expiry("KEEPTTL"), self.fields(True))]

    def older(self):
        key, field = self.key(), self.field()
        return self.one(["HSET", key, field, self.value()], ["HSETNX", key, field, 2], ["HDEL", key, field],
                        ["HINCRBY", key, field, 99], ["HINCRBYFLOAT", key, field, 0.5], ["HGETALL", key],
                        ["HLEN", key], ["HSCAN", key, 0, "NOVALUES", "COUNT", 100])

    def whole(self):
        key, other = self.key(), self.key()
        return self.one(["RENAME", key, other], ["COPY", key, other, "REPLACE"], ["DEL", key],
                        ["DEL", key, other], ["SET", key, "x", "NX"], ["EXISTS", key])

    MAKERS = ((hexpire, 20), (named, 25), (hgetex, 10), (hsetex, 20), (older, 22), (whole, 3))


class Strings(Newer):
    def comparison(self):
        name = self.one("IFEQ", "IFNE", "IFDEQ", "IFDNE")
        return [name, self.one(DIGEST_OF_X, DIGEST_OF_X.upper(), "0" * 16) if "D" in name else self.value()]

    def set(self):
        options = self.arranged(self.comparison(), self.maybe("GET"), self.expiry("KEEPTTL"))
        return ["SET", self.key(), self.value(), *options]

    def delex(self):
        return ["DELEX", self.key(), *self.one([], ["IFDEQ", "0"], ["IF", "x"], *[self.comparison()] * 5)]

    def msetex(self):
        keys = sorted({self.key() for _ in range(self.one(1, 2, 3))})
        count = len(keys) if self.rng.random() < 0.95 else self.one(0, -1, "x", 99)
        return ["MSETEX", count, *[word for key in keys for word in (key, self.value())],
                *self.arranged(self.maybe(self.one("NX", "XX")), self.expiry("KEEPTTL"))]

    def increx(self):
        kind = self.one("BYINT", "BYINT", "BYFLOAT")
        large = (2**63 - 1, -2**63) if kind == "BYINT" else (0.25, -1.5)
        lower, upper = sorted(self.one(-5, 0, 3, 10, *large) for _ in range(2))
        amount = self.maybe(kind, self.one(0, 1, 4, -6, *large), chance=0.7 if kind == "BYINT" else 1)
        expiry = self.expiry("PERSIST")
        return ["INCREX", self.key(), *self.arranged(
            amount, self.maybe("LBOUND", lower), self.maybe("UBOUND", upper), self.maybe("SATURATE"),
            expiry, self.maybe("ENX", chance=0.5 if len(expiry) == 2 else 0.05))]

    def read(self):
        return [self.one("GET", "DIGEST", "PEXPIRETIME"), self.key()]

    def other_type(self):
        return ["SADD", self.key(), "x"]

    def stream(self):
        key, entry = self.one("s", "t"), self.one(*range(1, 6))
        return self.one(["XADD", key, "0-*", "f", entry], ["XDEL", key, f"0-{entry}"],
                        ["XTRIM", key, "MAXLEN", entry - 1], ["XREAD", "STREAMS", "s", "t", "+", "+"])

    MAKERS = ((set, 20), (delex, 10), (msetex, 8), (increx, 30), (read, 27), (other_type, 2), (stream, 3))


class Bits(Newer):
    def bitop(self):
        operation = self.one("DIFF", "DIFF1", "ANDOR", "ONE", "one", "XOR")
        return ["BITOP", operation, *(self.key() for _ in range(self.one(2, 3, 3, 4, 6)))]

    def set(self):
        return ["SET", self.key(), self.rng.randbytes(self.one(0, 1, 3, 40, 40, 5000)),
                *self.maybe("EX", 10**5)]

    MAKERS = ((bitop, 30), (set, 20), (lambda s: [s.one("GET", "GET", "PEXPIRETIME"), s.key()], 40),
              (lambda s: ["DEL", s.key()], 4), (lambda s: ["SADD", s.key(), "x"], 1))


class References(Newer):
    """Streams stay within one node of Redis, whose bounds would show in trims."""

    OWN = (b"radix-", b"idmp-", b"pids-", b"iids-")  # fields of XINFO that differ, or that Torc leaves out
    # With ACKED, Redis 8.8 also replies 2 for an entry that does not exist. Its later versions reply this.
    WHEN_ABSENT = {b"XDELEX": b":-1", b"XACKDEL": b":1"}
    last = 1

    def key(self):
        return self.one("{t}a", "{t}a", "d")

    def group(self):
        return self.one("g", "g", "h")

    def id(self):
        return "x" if self.rng.random() < 0.005 else self.rng.randint(max(self.last - 15, 0), self.last + 1)

    def rule(self):
        return self.one([], ["KEEPREF"], ["DELREF"], ["delref"], ["ACKED"], ["ACKED"])

    def trim(self):
        return self.arranged(self.rule(), self.one(["MAXLEN", self.one(0, 3, 6)], ["MINID", self.id()]),
                             self.maybe("LIMIT", self.one(0, 1), chance=0.02))

    def deletion(self):
        ids = [self.id() for _ in range(self.one(1, 2, 5))]
        count = self.one(0, "x", len(ids) + 1) if self.rng.random() < 0.03 else len(ids)
        return self.arranged(self.rule(), ["IDS", count, *ids])

    def xadd(self):
        self.last += 1
        trim = self.maybe(*self.trim(), chance=0.2) or self.maybe(*self.rule(), chance=0.1)
        return ["XADD", self.key(), *trim, self.last, "f", "v"]

    def read(self):
        return ["XREADGROUP", "GROUP", self.group(), self.one("c", "d"), "COUNT", self.one(1, 3),
                *self.maybe("NOACK", chance=0.2), "STREAMS", self.key(), self.one(">", ">", ">", 0)]

    def look(self):
        return self.one(["XINFO", "GROUPS", self.key()], ["XINFO", "STREAM", self.key()],
                        ["XPENDING", self.key(), self.group()], ["XRANGE", self.key(), "-", "+"])

    def compared(self, words, reply):
        if words[:2] == [b"XINFO", b"STREAM"] and not is_error(reply):
            return [pair for pair in zip(reply[1::2], reply[2::2]) if not pair[0][1].startswith(self.OWN)]
        if words[0] in self.WHEN_ABSENT and b"ACKED" in words and isinstance(reply, list):
            return [self.WHEN_ABSENT[words[0]] if each == b":2" else each for each in reply]
        return reply

    MAKERS = ((xadd, 25), (read, 18), (look, 25),
              (lambda s: ["XTRIM", s.key(), *s.trim()], 3),
              (lambda s: ["XDELEX", s.key(), *s.deletion()], 5),
              (lambda s: ["XACKDEL", s.key(), s.group(), *s.deletion()], 8),
              (lambda s: ["XACK", s.key(), s.group(), s.id(), s.id(), s.id()], 8),
              (lambda s: ["XGROUP", "CREATE", s.key(), s.group(), s.one("$", 0, s.id()), "MKSTREAM"], 6),
              (lambda s: ["XGROUP", "DESTROY", s.key(), s.group()], 0.5),
              (lambda s: ["DEL", s.key()], 1.5))


def without_defaults(reply):
    """The fields of XINFO STREAM. Torc leaves out those about features that the stream has not used."""
    defaults = {b"idmp-duration": b":100", b"idmp-maxsize": b":100", b"pids-tracked": b":0",
                b"iids-tracked": b":0", b"iids-added": b":0", b"iids-duplicates": b":0",
                b"nacked-count": b":0"}
    fields = {name[1].strip(): value for name, value in zip(reply[1::2], reply[2::2])}
    return {name: value for name, value in fields.items()
            if not name.startswith(b"radix-") and defaults.get(name) != value}


class Producers(Newer):
    """Each stream begins with an id in the future, so that `*` does not depend on the clock."""

    FUTURE = FAR_S * 1000

    def key(self):
        return self.one("{t}a", "{t}a", "{t}b", "d")

    def name(self, *usual):
        return "" if self.rng.random() < 0.01 else self.one(*usual)

    def xadd(self):
        producer = self.name("p", "p", "q", 7)
        option = self.one(["IDMP", producer, self.name(*"abcdef", 12)], ["IDMPAUTO", producer])
        pairs = self.rng.choices([("f", "v"), ("fv", ""), ("g", 1)], k=self.one(1, 2, 2))
        options = self.arranged(option, ["NOMKSTREAM"], self.maybe("MAXLEN", 3, chance=0.1))
        return ["XADD", self.key(), *options, "*" if self.rng.random() < 0.98 else self.one(5, "5-*", "x"),
                *(word for pair in pairs for word in pair)]

    def xcfgset(self):
        return ["XCFGSET", self.key(), *self.arranged(
            self.maybe("IDMP-DURATION", self.one(100, 100, 100, 86400, 0, 86401, "x")),
            self.maybe("IDMP-MAXSIZE", self.one(2, 3, 3, 3, 100, 0, 10001), chance=0.8),
            self.maybe(self.one("IDMP-MAXSIZE", "x"), chance=0.03))]

    def xidmprecord(self):
        """Its producer has few messages, because Torc evicts by id, and Redis by arrival."""
        return ["XIDMPRECORD", self.key(), self.name("r"), self.name("a", "b"),
                self.one(*(f"{self.FUTURE}-{seq}" for seq in range(4)), "x")]

    def whole(self):
        key, other = self.key(), self.key()
        return self.one(["RENAME", key, other], ["COPY", key, other, "REPLACE"], ["DEL", key])

    def compared(self, words, reply):
        return without_defaults(reply) if words[0] == b"XINFO" and not is_error(reply) else reply

    MAKERS = ((xadd, 55), (xcfgset, 5), (xidmprecord, 5), (whole, 2),
              (lambda s: ["XADD", s.key(), f"{s.FUTURE}-*", "f", "v"], 8),
              (lambda s: ["XINFO", "STREAM", s.key(), *s.maybe("FULL")], 20))


class Claims(References):
    """An entry is idle for an hour only if XNACK or XCLAIM TIME has made it so. No two times are equal.
    CLAIM meets no deleted entry, because Redis 8.8 does not drop those yet."""

    HOUR_MS = 3_600_000
    CLAIMED = ("{t}a", "{t}b", "d")
    WITH_DELETED = "{t}e"
    times = 0

    def key(self):
        return self.one("{t}a", *self.CLAIMED, self.WITH_DELETED)

    def rule(self):
        return self.one(["DELREF"], ["ACKED"])

    def xnack(self):
        ids = [self.id() for _ in range(self.one(1, 3, 6))]
        count = self.one(0, "x", len(ids) + 9) if self.rng.random() < 0.03 else len(ids)
        return ["XNACK", self.key(), self.group(), self.one(*["SILENT", "fail", "FAIL"] * 9, "FATAL", "x"),
                *self.arranged(["IDS", count, *ids], self.maybe("FORCE", chance=0.2),
                               self.maybe("RETRYCOUNT", self.one(0, 3, 3, -1), chance=0.1))]

    def xclaim(self):
        self.times += 1
        return ["XCLAIM", self.key(), self.group(), "e", self.one(0, 0, self.HOUR_MS), self.id(),
                "TIME", self.times * 7919 % 1_000_003, *self.maybe("JUSTID")]

    def claim(self):
        keys = self.rng.sample(self.CLAIMED, self.one(1, 1, 2))
        # Redis also ignores CLAIM for the streams after an id other than >.
        ids = [*">" * (len(keys) - 1), self.one(*">" * 9, 0)]
        idle = self.HOUR_MS if self.rng.random() < 0.98 else self.one(-1, "x")
        return ["XREADGROUP", "GROUP", self.group(), self.one("c", "d"), *self.arranged(
            ["CLAIM", idle], self.maybe("COUNT", self.one(1, 2, 3), chance=0.7),
            self.maybe("NOACK", chance=0.1)), "STREAMS", *keys, *ids]

    def look(self):
        key, group = self.key(), self.group()
        return self.one(["XINFO", "STREAM", key, "FULL", "COUNT", 0], ["XPENDING", key, group],
                        ["XPENDING", key, group, *self.maybe("IDLE", self.HOUR_MS), "-", "+", 99],
                        ["XAUTOCLAIM", key, group, "e", self.HOUR_MS, 0, "COUNT", 1])

    def vague(self, reply):
        """Hides times. From 2^32 - 1 on, Torc does not count deliveries."""
        if isinstance(reply, dict):
            return {name: self.vague(value) for name, value in reply.items()}
        if isinstance(reply, list):
            return [self.vague(each) for each in reply]
        return "large" if reply[:1] == b":" and int(reply[1:]) > 2**32 else reply

    def compared(self, words, reply):
        if is_error(reply):
            return reply
        if words[0] == b"XINFO":
            reply = without_defaults(reply)
        if words[0] == b"XINFO" and isinstance(reply[b"groups"], list):
            reply[b"groups"] = [without_defaults(group) for group in reply[b"groups"][1:]]
        elif words[0] == b"XPENDING" and len(words) > 3:
            reply = [[*row[:3], row[3] if row[3] == b":-1" else b"idle", row[4]] for row in reply[1:]]
        return self.vague(reply)

    MAKERS = ((References.xadd, 22), (xnack, 16), (xclaim, 14), (claim, 14), (look, 20),
              (lambda s: ["XDEL", s.WITH_DELETED, s.id()], 3),
              (lambda s: ["XACK", s.key(), s.group(), s.id(), s.id()], 4),
              (lambda s: ["XGROUP", "CREATE", s.key(), s.group(), 0, "MKSTREAM"], 8),
              (lambda s: ["XGROUP", "DELCONSUMER", s.key(), s.group(), "c"], 0.5),
              (lambda s: ["COPY", s.one(*s.CLAIMED), s.key(), "REPLACE"], 0.5),
              (lambda s: ["DEL", s.key()], 0.7))


class Polygons(Newer):
    """Polygons are at most 40 degrees wide: Valkey misses members of some that span half of the map."""

    def point(self):
        return [round(self.rng.uniform(-10, 30), 4), round(self.rng.uniform(30, 70), 4)]

    def geoadd(self):
        return ["GEOADD", self.one("{t}a", "d"), *self.point(), self.rng.randrange(60)]

    def area(self):
        count = self.one(3, 3, 4, 5, 9)
        said = count if self.rng.random() < 0.95 else self.one(2, -1, "x", 99)
        points = [word for _ in range(count) for word in self.point()]
        return [["BYPOLYGON", said, *points[:-1], points[-1] if self.rng.random() < 0.98 else 89],
                [self.one("ASC", "DESC")], self.maybe("COUNT", self.one(1, 4)),
                self.maybe(*self.one(["FROMLONLAT", 1, 40], ["BYRADIUS", 1, "m"]), chance=0.03)]

    def geosearch(self):
        return ["GEOSEARCH", self.one("{t}a", "d", "none"),
                *self.arranged(*self.area(), self.maybe("WITHDIST"), self.maybe("WITHHASH"))]

    def store(self):
        return ["GEOSEARCHSTORE", "{t}b", self.one("{t}a", "d"),
                *self.arranged(*self.area(), self.maybe("STOREDIST"))]

    def compared(self, words, reply):
        if isinstance(reply, list) and words[0] == b"GEOSEARCH" and not {b"ASC", b"DESC"} & set(words):
            return sorted(reply[1:], key=repr)
        # These two errors have the words of Redis.
        return b"-" if is_error(reply) and (b"from script" in reply or b"one of BY" in reply) else reply

    MAKERS = ((geoadd, 30), (geosearch, 50), (store, 10), (lambda s: ["ZRANGE", "{t}b", 0, -1], 10))


class Valkey(Fields):
    """What Valkey alone has, and that the choices made for Redis suit its users. Its errors have other
    words, and its options stand before the fields."""

    ODD_TIMES = (10**8,)  # it reads a time only if the conditions hold

    def arranged(self, *options):
        return [word for option in options for word in option]

    def compared(self, words, reply):
        reply = super().compared(words, reply)
        return b"-" if is_error(reply) and reply.startswith((b"-ERR ", b"-WRONGTYPE ")) else reply

    def conditional(self):
        words = self.hsetex()
        return [*words[:2], *self.maybe(self.one("NX", "XX")), *words[2:]]

    def times(self):
        return ["HPEXPIRETIME", self.key(), "FIELDS", 2, self.field(), self.field()]

    def own(self):
        key = self.one("text", "text", "text", self.key())
        return self.one(["SET", "text", self.value()], ["DELIFEQ", key, self.value()],
                        ["SET", key, 1, "IFEQ", self.value()], ["ZADD", "z", 1, self.field()],
                        ["ZSCAN", "z", 0, "NOSCORES"], ["DEL", self.key()])

    MAKERS = ((conditional, 30), (times, 20), (Fields.hexpire, 10), (own, 40))


@pytest.mark.parametrize("family, variable",
                         [(Fields, "TORC_REDIS"), (Strings, "TORC_REDIS"), (Bits, "TORC_REDIS"),
                          (References, "TORC_REDIS"), (Producers, "TORC_REDIS"), (Claims, "TORC_REDIS"),
                          (Polygons, "TORC_VALKEY"), (Valkey, "TORC_VALKEY")])
def test_replies_are_those_of_the_newer_server(cluster, family, variable):
    compare_recorded([node.port for node in cluster.nodes], family, family.__name__.lower(), variable)
