"""Random commands on strings and on whole keys."""

from differential import Commands

FAR_S = 4_000_000_000


class StringCommands(Commands):
    NAMES_MIN = 34

    def value(self):
        return self.one("", "x", 0, 1, 7, -3, 1.5, 2**63 - 1, "long" * 20)

    def pairs(self):
        return [word for _ in range(self.one(1, 2, 3)) for word in (self.key(), self.value())]

    def keys(self):
        return [self.key() for _ in range(self.one(1, 1, 2, 3))]

    def time(self, per_second):
        return self.one(*[(FAR_S + self.rng.randrange(3)) * per_second] * 8, 0, -1, "x")

    def expiry(self, other):
        return self.one([], [], [other], ["EXAT", self.time(1)], ["PXAT", self.time(1000)])

    def expire(self):
        name, per_second = self.one(("EXPIREAT", 1), ("PEXPIREAT", 1000))
        return [name, self.key(), self.time(per_second), *self.one([], [], ["NX"], ["XX"], ["GT"], ["LT"])]

    def compared(self, words, reply):
        relative = words[0] == b"EXPIRETIME" and reply[:1] == b":" and 0 < int(reply[1:]) < FAR_S
        return "a time" if relative else reply

    MAKERS = (
        (lambda s: ["SET", s.key(), s.value(), *s.one([], [], ["NX"], ["XX"]), *s.one([], ["GET"]),
                    *s.expiry("KEEPTTL")], 12),
        (lambda s: [s.one("SETNX", "GETSET", "APPEND"), s.key(), s.value()], 6),
        (lambda s: [s.one("SETEX", "PSETEX"), s.key(), s.one(10**8, 10**8, 0), s.value()], 2),
        (lambda s: [s.one("GET", "GETDEL", "STRLEN", "INCR", "DECR", "TYPE", "PERSIST"), s.key()], 14),
        (lambda s: ["GETEX", s.key(), *s.expiry("PERSIST")], 4),
        (lambda s: [s.one("INCRBY", "DECRBY"), s.key(), s.number()], 4),
        (lambda s: ["INCRBYFLOAT", s.key(), s.one(0, 0.5, -1.25, "1e2", "x", "inf")], 3),
        (lambda s: ["SETRANGE", s.key(), s.one(0, 1, 30, -1, "x"), s.value()], 3),
        (lambda s: ["GETRANGE", s.key(), s.number(), s.number()], 3),
        (lambda s: [s.one("MSET", "MSETNX"), *s.pairs()], 6),
        (lambda s: [s.one("MGET", "EXISTS", "TOUCH", "DEL", "UNLINK"), *s.keys()], 10),
        (lambda s: [s.one("RENAME", "RENAMENX"), s.key(), s.key()], 5),
        (lambda s: ["COPY", s.key(), s.key(), *s.one([], ["REPLACE"])], 3),
        (expire, 6),
        (lambda s: [s.one("EXPIRE", "PEXPIRE"), s.key(), s.one(10**8, 10**8, 0, -1)], 3),
        (lambda s: ["EXPIRETIME", s.key()], 5),
        (lambda s: ["RPUSH", s.key(), s.value()], 1),
    )
