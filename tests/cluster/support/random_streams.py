"""Random commands on streams."""

from differential import KEYS, Commands, is_error, without_fields

ODD_IDS = [b"x", b"", b"-", b"5-", b"-5", b"5-x", b"1-2-3", b"18446744073709551616", b"0-0", b"(5"]
FAR_IDS = [b"18446744073709551615-18446744073709551615", b"18446744073709551615", b"9999999999999-5"]
COUNTS = [b"0", b"1", b"2", b"10", b"150", b"1000"]


class StreamCommands(Commands):
    NAMES_MIN = 15
    WAIT_CHANCE = 0.2

    def __init__(self, rng):
        super().__init__(rng)
        self.last = 1  # of the ids that were added: a millisecond

    def id(self):
        shape = self.rng.random()
        if shape < 0.01:
            return self.rng.choice(ODD_IDS)
        near = max(0, self.last - self.rng.choice([0, 1, 5, 100, 1000]))
        return b"%d" % near if shape < 0.3 else b"%d-%d" % (near, self.rng.randrange(3))

    def new_id(self):
        if self.rng.random() < 0.03:
            return self.id()
        self.last += self.rng.choice([0, 0, 1, 1, 1, 2, 70])
        return self.rng.choice([b"%d-*" % self.last] * 3 + [b"%d-%d" % (self.last, self.rng.randrange(5))])

    def value(self):
        shape = self.rng.random()
        if shape < 0.4:
            return b"%d" % (self.rng.randrange(-2**63, 2**63) >> self.rng.randrange(64))
        if shape < 0.95:
            return b"v" * self.rng.randrange(20)
        return b"w" * self.rng.choice([63, 64, 127, 128, 4095, 4096, 5000])

    def pairs(self):
        if self.rng.random() < 0.8:
            return [b"field", self.value(), b"other", self.value()]
        return [word for _ in range(self.rng.randint(1, 20))
                for word in (self.rng.choice([b"", b"f", b"12", b"field"]), self.value())]

    def trim(self):
        kind = self.rng.choice([b"MAXLEN", b"maxlen", b"MINID"])
        threshold = self.id() if kind == b"MINID" else self.rng.choice([*COUNTS, self.number()])
        words = [kind, *self.rng.choice([[], [b"="], [b"="]]), threshold]
        if self.rng.random() < 0.02:
            words += self.rng.choice([[b"LIMIT", b"5"], [b"MINID", b"5"], [b"FOO"]])
        return words

    def add(self):
        options = []
        if self.rng.random() < 0.03:
            options = [b"NOMKSTREAM"]
        if self.rng.random() < 0.1:
            options += self.trim()
        return [b"XADD", self.key(), *options, self.new_id(), *self.pairs()]

    def ends(self):
        first = self.rng.choice([b"-", b"", b"", b"("])
        last = self.rng.choice([b"+", b"", b"", b"("])
        return [end if end in b"-+" and end else end + self.rng.choice([*FAR_IDS, *[self.id()] * 50])
                for end in (first, last)]

    def range(self, name):
        ends = self.ends()
        count = [b"COUNT", self.rng.choice([*COUNTS, self.number()])] if self.rng.random() < 0.6 else []
        return [name, self.key(), *(ends if name == b"XRANGE" else ends[::-1]), *count]

    def set_id(self):
        words = [b"XSETID", self.key(), self.one(self.id(), b"%d-7" % self.last)]
        if self.rng.random() < 0.5:
            words += [b"ENTRIESADDED", self.rng.choice([b"100000", self.number()])]
        if self.rng.random() < 0.5:
            words += [b"MAXDELETEDID", self.id()]
        return words

    def read(self):
        keys = self.rng.sample(KEYS, self.rng.choice([1, 1, 2, 3]))
        words = [b"XREAD"]
        if self.rng.random() < 0.7:
            words += [b"COUNT", self.rng.choice([*COUNTS, self.number()])]
        if self.rng.random() < 0.2:
            words += [b"BLOCK", self.rng.choice([b"1", b"1", b"1", b"-1", b"x"])]
        ids = [self.rng.choice([b"$", self.id(), self.id()]) for _ in keys]
        return words + [b"STREAMS", *keys, *ids]

    def next_wait(self):
        keys = self.some_keys()
        ids = [self.one(b"$", b"$", b"$", b"+", self.id(), b"%d" % (self.last + 3)) for _ in keys]
        return [b"XREAD", *self.one([], [b"COUNT", b"1"]), b"BLOCK", b"0", b"STREAMS", *keys, *ids]

    def contents(self, key):
        return [[b"XRANGE", key, b"-", b"+"], [b"XINFO", b"STREAM", key, b"FULL"]]

    def compared(self, words, reply):
        if is_error(reply) and words[0] == b"XREAD" and len(words) > 6:
            return "an error"  # of several that are due
        if is_error(reply):
            return reply.replace(b"an ID or '$'", b"an ID, '+', or '$'")  # as Redis 8 says
        if words[0] == b"XINFO" and isinstance(reply, list):
            return without_fields(reply, {b"radix-tree-keys", b"radix-tree-nodes"})  # Torc has no such tree
        return reply

    MAKERS = (
        (lambda s: s.add(), 60),
        (lambda s: s.range(b"XRANGE"), 8),
        (lambda s: s.range(b"XREVRANGE"), 8),
        (lambda s: s.read(), 10),
        (lambda s: [b"XDEL", s.key(), *[s.id() for _ in range(s.rng.choice([1, 1, 5]))]], 10),
        (lambda s: [b"XTRIM", s.key(), *s.trim()], 3),
        (lambda s: [b"XLEN", s.key()], 3),
        (lambda s: s.set_id(), 2),
        (lambda s: [b"XINFO", b"STREAM", s.key()], 4),
        (lambda s: [b"XINFO", b"STREAM", s.key(), b"FULL", *s.rng.choice([[], [b"COUNT", s.number()]])], 2),
        (lambda s: [b"DEL", s.key()], 0.5),
        (lambda s: [b"TYPE", s.key()], 1),
        (lambda s: [b"OBJECT", b"ENCODING", s.key()], 1),
        (lambda s: [b"COPY", s.key(), s.key(), b"REPLACE"], 1),
        (lambda s: [b"RENAME", s.key(), s.key()], 0.5),
        (lambda s: [b"SET", s.key(), b"5"], 0.2),
        (lambda s: [b"GET", s.key()], 0.5),
    )
