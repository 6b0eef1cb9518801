"""Random commands on the consumer groups of streams."""

from differential import KEYS, Commands, without_fields

GROUPS = [b"g1", b"g2", b"g1", b"", b"none"]
CONSUMERS = [b"a", b"b", b"c", b"a", b""]
LONG_AGO = b"1000"  # a time of delivery, in milliseconds since 1970
LONG = b"1000000000"  # milliseconds: entries delivered then have been idle for longer, others have not
ODD_IDS = [b"x", b"", b"-1", b"1-", b"-", b"1-2-3", b"18446744073709551616", b"$", b">", b"+"]
# What follows these in maps is not compared. Redis counts the nodes of a tree that is none of ours.
LEFT_OUT = {b"idle", b"inactive", b"seen-time", b"active-time", b"radix-tree-keys", b"radix-tree-nodes"}


def without_times(reply):
    """Of XINFO. Times of delivery have no name."""
    if isinstance(reply, list):
        return [without_times(element) for element in without_fields(reply, LEFT_OUT)]
    return b"a time" if isinstance(reply, bytes) and reply[:1] == b":" and len(reply) > 12 else reply


def without_last_but_one(reply):
    """XPENDING's entries: id, consumer, idle time, deliveries."""
    if not isinstance(reply, list):
        return reply
    return [[*entry[1:3], entry[4]] if isinstance(entry, list) and len(entry) == 5 else entry
            for entry in reply]


class GroupCommands(Commands):
    """Ids are small numbers, so that most commands name some that exist."""

    NAMES_MIN = 15
    WAIT_CHANCE = 0.2

    def __init__(self, rng):
        super().__init__(rng)
        self.last = {key: 1 for key in KEYS}

    def group(self):
        return self.rng.choice(GROUPS)

    def consumer(self):
        return self.rng.choice(CONSUMERS)

    def id(self):
        if self.rng.random() < 0.03:
            return self.rng.choice(ODD_IDS)
        last = max(self.last.values())
        number = self.rng.randint(max(0, last - 60), last)
        return b"%d" % number if self.rng.random() < 0.7 else b"%d-%d" % (number, self.rng.choice([0, 0, 1]))

    def ids(self):
        return [self.id() for _ in range(self.rng.choice([1, 1, 2, 5, 40]))]

    def entries_read(self):
        """The count must never pass that of the added entries: Torc clamps it, and Redis 7.4 does not."""
        return self.one(*[b"0"] * 8, b"-1", b"-1", b"-2", b"x", b"9223372036854775808")

    def edge(self):
        return self.rng.choice([b"-", b"+", self.id(), b"(" + self.id()])

    def options(self, *choices):
        """Some of the words, or lists of words."""
        words = []
        for choice in choices:
            if self.rng.random() < 0.25:
                words += choice if isinstance(choice, list) else [choice]
        if self.rng.random() < 0.02:
            words.append(self.rng.choice([b"FOO", b"COUNT", b"IDLE", b"LASTID"]))
        return words

    def xadd(self):
        key = self.key()
        self.last[key] += self.rng.choice([0, 1, 1, 1, 2])
        pairs = [b"f1", b"v1", b"f2", b"v2", b"f3", b"v3"][:2 * self.rng.randint(1, 3)]
        return [b"XADD", key, *self.options([b"MAXLEN", self.rng.choice([b"50", b"10"])]),
                b"%d-%d" % (self.last[key], self.rng.choice([0, 0, 1])), *pairs]

    def create(self):
        options = self.options(b"MKSTREAM", b"MKSTREAM", [b"ENTRIESREAD", self.entries_read()])
        start = self.rng.choice([b"$", b"0", self.id()])
        return [b"XGROUP", b"CREATE", self.key(), self.group(), start, *options]

    def set_id(self):
        return [b"XGROUP", b"SETID", self.key(), self.group(), self.rng.choice([b"$", b"0", self.id()]),
                *self.options([b"ENTRIESREAD", self.entries_read()])]

    def read(self):
        keys = [self.key() for _ in range(self.rng.choice([1, 1, 1, 2, 3]))]
        ids = [self.rng.choice([b">", b">", b">", b"0", self.id()]) for _ in keys]
        group = self.rng.choice([b"g1", b"g2", self.group()])
        consumer = self.consumer()
        options = self.options([b"COUNT", self.number()], [b"COUNT", b"3"], b"NOACK", [b"BLOCK", b"1"])
        return [b"XREADGROUP", b"GROUP", group, consumer, *options, b"STREAMS", *keys, *ids]

    def next_wait(self):
        keys = self.some_keys()
        return [b"XREADGROUP", b"GROUP", self.one(b"g1", b"g2"), self.consumer(), b"BLOCK", b"0",
                *self.options([b"COUNT", b"1"], b"NOACK"), b"STREAMS", *keys, *[b">"] * len(keys)]

    def pending(self):
        words = [b"XPENDING", self.key(), self.group()]
        if self.rng.random() < 0.3:
            return words
        if self.rng.random() < 0.3:
            words += [b"IDLE", self.rng.choice([b"0", LONG, b"x"])]
        words += [self.edge(), self.edge(), self.rng.choice([b"10", b"1000", self.number()])]
        return words + ([self.consumer()] if self.rng.random() < 0.4 else [])

    def claim(self):
        options = self.options([b"TIME", LONG_AGO], [b"TIME", LONG_AGO], [b"IDLE", b"5000000000"], b"FORCE",
                               b"JUSTID", [b"RETRYCOUNT", self.rng.choice([b"7", b"0", b"-3"])],
                               [b"LASTID", self.id()])
        idle = self.rng.choice([b"x", b"-1"] if self.rng.random() < 0.03 else [b"0", LONG])
        place = [self.key(), self.group(), self.consumer()]
        return [b"XCLAIM", *place, idle, *self.ids(), *options]

    def auto_claim(self):
        options = self.options([b"COUNT", self.rng.choice([b"1", b"2", b"5", self.number()])], b"JUSTID")
        place = [self.key(), self.group(), self.consumer()]
        return [b"XAUTOCLAIM", *place, self.one(b"0", LONG), self.one(b"0", b"-", self.edge()), *options]

    def contents(self, key):
        return [[b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"0"]]

    def compared(self, words, reply):
        if words[0] == b"XPENDING":
            return without_last_but_one(reply)
        return without_times(reply) if words[0] == b"XINFO" else reply

    MAKERS = (
        (xadd, 20),
        (lambda s: [b"XDEL", s.key(), *s.ids()], 2),
        (lambda s: [b"XTRIM", s.key(), b"MAXLEN", s.rng.choice([b"5", b"30"])], 0.5),
        (create, 3),
        (set_id, 1),
        (lambda s: [b"XGROUP", b"DESTROY", s.key(), s.group()], 0.5),
        (lambda s: [b"XGROUP", b"CREATECONSUMER", s.key(), s.group(), s.consumer()], 1),
        (lambda s: [b"XGROUP", b"DELCONSUMER", s.key(), s.group(), s.consumer()], 0.5),
        (read, 20),
        (lambda s: [b"XACK", s.key(), s.group(), *s.ids()], 10),
        (pending, 8),
        (claim, 8),
        (auto_claim, 5),
        (lambda s: [b"XINFO", b"GROUPS", s.key()], 5),
        (lambda s: [b"XINFO", b"STREAM", s.key(), b"FULL", *s.options([b"COUNT", b"1"], b"COUNT")], 2),
        (lambda s: [b"XINFO", b"CONSUMERS", s.key(), s.group()], 3),
        # What else may happen to a stream, and a string in its place.
        (lambda s: [b"DEL", s.key()], 0.3),
        (lambda s: [b"COPY", s.key(), s.key(), b"REPLACE"], 0.5),
        (lambda s: [b"RENAME", s.key(), s.key()], 0.3),
        (lambda s: [b"SETNX", s.key(), b"x"], 0.2),
        (lambda s: [b"TYPE", s.key()], 0.5),
        (lambda s: [b"XLEN", s.key()], 0.5),
    )
