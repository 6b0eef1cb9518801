"""Replies as they are on the wire, and what the families of random commands share. A family says what its
commands are; comparison.py sends them to Torc and to redis-server.
"""

from seeds import SEED, generator
from torc_cluster import Raw

NUMBERS = [b"0", b"1", b"-1", b"2", b"-2", b"3", b"5", b"-7", b"20", b"-30", b"100", b"1000"]
ODD_NUMBERS = [b"x", b"", b"1.5", b"+1", b" 1", b"01", b"9223372036854775807",
               b"-9223372036854775807", b"-9223372036854775808", b"9223372036854775808"]
# Members that are stored as numbers of each size, and those that only look so.
NUMERIC_MEMBERS = [b"%d" % number for bits in range(7, 64, 8)
                   for number in (2**bits - 1, 2**bits, -2**bits, -2**bits - 1)]
NUMERIC_MEMBERS += [b"7", b"007", b"0", b"-0", b"00", b"1", b"+1", b"127 ", b"0127", b"+127", b"127.0",
                    b"\x7f", b"%d" % 2**64]
FOREVER = [b"0", b"0", b"1000", b"999.5"]  # timeouts that no test sees the end of
KEYS = [b"{t}a", b"{t}b", b"{t}c", b"{t}d"]
AGGREGATES = {b"*": 1, b"~": 1, b"%": 2, b">": 1}


class Wire(Raw):
    """Replies as they are on the wire, so that a null array is not a null string: a line, a pair of a line
    and its bytes, or a list of a line and what it announces. An error is a line too, and is not raised."""

    def reply(self):
        line = self._line()
        kind = line[:1]
        if kind in AGGREGATES:
            return [line] + [self.reply() for _ in range(AGGREGATES[kind] * int(line[1:]))]
        if kind in (b"$", b"=") and line != b"$-1":
            return (line, self._take(int(line[1:]) + 2))
        return line


def is_error(reply):
    return isinstance(reply, bytes) and reply.startswith(b"-")


def in_any_order(reply, together=1):
    """An array's elements sorted, as many of them taken together as belong to each other."""
    if not isinstance(reply, list):
        return reply
    elements = reply[1:]
    groups = [elements[i:i + together] for i in range(0, len(elements), together)]
    return [reply[0], *sorted(groups, key=repr)]


def without_fields(reply, names):
    """Maps at any depth, in either protocol, without the values of those names."""
    if not isinstance(reply, list):
        return reply
    return [None if isinstance(before, tuple) and before[1][:-2] in names else without_fields(element, names)
            for before, element in zip([None, *reply], reply)]


class Commands:
    """Random commands, lawful ones mostly. A family has makers with weights, and says what of a reply is
    compared."""

    KEYS = KEYS  # that observers look at
    MAKERS = ()  # (function of self that returns words, weight)
    CHOOSING = frozenset()  # names of commands whose effect is the server's choice: see repair()
    STEP_SIZES = (1, 1, 1, 2, 3, 5, 25)  # how many commands are sent together
    WAIT_CHANCE = 0.1  # of a step being next_wait()
    NAMES_MIN = 0  # so many different commands must succeed
    ENCODINGS = frozenset()  # that values must have had

    def __init__(self, rng):
        self.rng = rng
        self.names = set()  # of commands that were not refused
        self.encodings = set()

    def one(self, *choices):
        return self.rng.choice(choices)

    def key(self):
        return self.rng.choice(KEYS)

    def number(self):
        return self.rng.choice(ODD_NUMBERS if self.rng.random() < 0.04 else NUMBERS)

    def scan_words(self, name, patterns, kind, count):
        words = [name, self.key(), self.rng.choice([b"0"] * 9 + [b"x"])]
        if self.rng.random() < 0.3:
            words += [b"MATCH", self.rng.choice(patterns)]
        if self.rng.random() < 0.03:
            words += self.rng.choice([[b"COUNT", b"0"], [b"COUNT", b"x"], [b"TYPE", kind], [b"FOO"]])
        return [*words, b"COUNT", count]

    def random_words(self, name, together):
        """Members drawn at random; `together`: words that ask for what belongs to them."""
        count = [] if self.rng.random() < 0.2 else [self.number()]
        if count and count[0].startswith(b"-92"):
            count = [b"-4"]  # what Redis would write without end
        word = [self.rng.choice(together)] * (self.rng.random() < 0.4)
        return [name, self.key(), *count, *word]

    def next(self, maker=None):
        maker = maker or self.rng.choices(*zip(*self.MAKERS))[0]
        made = [word if isinstance(word, bytes) else str(word).encode() for word in maker(self)]
        if self.rng.random() < 0.01:
            made = made[:-1] if self.rng.random() < 0.5 else [*made, b"{t}more"]
        return made

    def some_keys(self):
        return self.rng.sample(KEYS, self.one(1, 1, 1, 2, 3))

    def next_wait(self):
        """A command that may block for ever. Families have their own; these wait for other types."""
        keys = self.some_keys()
        return self.one([b"BLPOP", *keys, b"0"], [b"BZPOPMIN", *keys, b"0"],
                        [b"XREAD", b"BLOCK", b"0", b"STREAMS", *keys, *[b"$"] * len(keys)])

    def compared(self, words, reply):
        """What of a reply is the same on both sides."""
        return reply

    def asked_before(self, words):
        """What tells, sent just before, what checked() has to know; None for nothing."""

    def checked(self, words, reply):
        """Looks at what the node replied."""

    def repair(self, words, expected, got):
        """After a command of CHOOSING: one that makes both sides equal again."""

    def contents(self, key):
        """Commands that show all of a value."""
        return [[b"GET", key]]

    def inspect(self, redis, torc, keys):
        """At the end of a round. Each side restores what the other has dumped, and Torc its own."""
        for key in keys:
            encoding = torc.command(b"OBJECT", b"ENCODING", key)
            if not isinstance(encoding, tuple):
                continue
            self.encodings.add(encoding[1][:-2].decode())
            for giver, taker in ((torc, redis), (redis, torc), (torc, torc)):
                dump = giver.command(b"DUMP", key)[1][:-2]
                assert taker.command(b"RESTORE", b"copy", 0, dump, b"REPLACE") == b"+OK"
                for original, copy in zip(self.contents(key), self.contents(b"copy")):
                    assert (self.compared(copy, taker.command(*copy)) ==
                            self.compared(original, giver.command(*original))), shown(original)

    def missing(self):
        """What the comparison has not come to yet."""
        if len(self.names) < self.NAMES_MIN:
            return f"more commands succeed than {sorted(self.names)}"
        return self.ENCODINGS - self.encodings


def shown(words):
    return [word[:40] for word in words[:12]]


def seeded(make):
    """Random commands, and what to say where one fails."""
    return make(generator()), f"seed {SEED}"
