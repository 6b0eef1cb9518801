"""Random commands on sets."""

from differential import Commands, in_any_order, is_error

UNORDERED = {b"SMEMBERS", b"SUNION", b"SINTER", b"SDIFF"}
COMBINED = (b"UNION", b"INTER", b"DIFF")
# For SINTERCARD; one that takes the word behind the keys for a key is refused earlier by a cluster.
ODD_COUNTS = [b"x", b"", b"0", b"-1", b"100", b"9223372036854775807", b"9223372036854775808"]


def texts(reply):
    return [text for _, text in reply[1:]]


class SetCommands(Commands):
    CHOOSING = frozenset([b"SPOP"])
    NAMES_MIN = 26
    ENCODINGS = {"intset", "listpack", "hashtable"}

    def __init__(self, rng):
        super().__init__(rng)
        self.members = set()  # of the set that was read last

    def member(self):
        shape = self.rng.random()
        if shape < 0.5:
            return b"%d" % self.rng.randrange(-15, 15)
        if shape < 0.7:
            return b"%d" % self.rng.choice([2**15, -2**15 - 1, 2**31, -2**31 - 1, 2**63 - 1, -2**63, 2**63])
        if shape < 0.75:
            return b"%d" % self.rng.randrange(1000)
        if shape < 0.97:
            return self.rng.choice([b"", b"a", b"b", b"c", b"01", b"-0", b"+1", b"1.0"])
        return b"m" * self.rng.randint(60, 70)

    def some_members(self):
        if self.rng.random() < 0.03:
            first = self.rng.randrange(1000)
            return [b"%d" % number for number in range(first, first + self.rng.randint(100, 700))]
        integers = self.rng.random() < 0.5
        members = [self.member() for _ in range(self.rng.choice([1, 1, 1, 2, 5]))]
        return [b"%d" % len(member) for member in members] if integers else members

    def keys(self, least=1):
        return [self.key() for _ in range(self.rng.choice([least, 1, 2, 2, 3]))]

    def count(self):
        if self.rng.random() < 0.3:
            return []
        count = self.number()
        return [b"-4" if count.startswith(b"-92") else count]  # what Redis would write without end

    def sintercard(self):
        keys = self.keys()
        count = b"%d" % len(keys) if self.rng.random() < 0.95 else self.rng.choice(ODD_COUNTS)
        words = [b"SINTERCARD", count, *keys]
        if self.rng.random() < 0.4:
            words += [b"LIMIT", self.number()]
        return words

    def scan(self):
        return self.scan_words(b"SSCAN", [b"1*", b"*", b"?", b"none"], b"set", b"3000")

    def compared(self, words, reply):
        name = words[0]
        if is_error(reply):
            return reply
        if name in UNORDERED:
            return in_any_order(reply)
        if name == b"SSCAN" and isinstance(reply, list):
            return [reply[0], reply[1], in_any_order(reply[2])]
        if name in (b"SRANDMEMBER", b"SPOP"):
            return [reply[0], len(reply)] if isinstance(reply, list) else isinstance(reply, tuple)
        return reply

    def asked_before(self, words):
        return [b"SMEMBERS", words[1]] if words[0] in (b"SRANDMEMBER", b"SPOP") and len(words) > 1 else None

    def checked(self, words, reply):
        if words[0] == b"SMEMBERS" and isinstance(reply, list):
            self.members = set(texts(reply))
        elif words[0] in (b"SRANDMEMBER", b"SPOP") and isinstance(reply, tuple):
            assert reply[1] in self.members
        elif words[0] in (b"SRANDMEMBER", b"SPOP") and isinstance(reply, list):
            drawn = texts(reply)
            assert self.members.issuperset(drawn)
            assert words[2].startswith(b"-") or len(set(drawn)) == len(drawn)

    def repair(self, words, expected, got):
        """Each side loses also what the other has popped."""
        if words[0] != b"SPOP":
            return None
        popped = [member[:-2] for reply in (expected, got) if not isinstance(reply, bytes)
                  for member in (texts(reply) if isinstance(reply, list) else [reply[1]])]
        return [b"SREM", words[1], *popped] if popped else None

    def contents(self, key):
        return [[b"SMEMBERS", key]]

    MAKERS = (
        (lambda s: [b"SADD", s.key(), *s.some_members()], 16),
        (lambda s: [b"SREM", s.key(), *s.some_members()], 8),
        (lambda s: [b"SCARD", s.key()], 3),
        (lambda s: [b"SISMEMBER", s.key(), s.member()], 5),
        (lambda s: [b"SMISMEMBER", s.key(), *s.some_members()], 3),
        (lambda s: [b"SMEMBERS", s.key()], 2),
        (lambda s: [b"SMOVE", s.key(), s.key(), s.member()], 8),
        (lambda s: [b"SPOP", s.key(), *s.count()], 4),
        (lambda s: [b"SRANDMEMBER", s.key(), *s.count()], 6),
        (lambda s: s.scan(), 4),
        (lambda s: [b"S" + s.rng.choice(COMBINED), *s.keys()], 8),
        (lambda s: [b"S" + s.rng.choice(COMBINED) + b"STORE", s.key(), *s.keys()], 6),
        (lambda s: s.sintercard(), 5),
        # What else may happen to a set, and a string in its place.
        (lambda s: [b"DEL", s.key()], 2),
        (lambda s: [b"TYPE", s.key()], 1),
        (lambda s: [b"EXISTS", s.key()], 1),
        (lambda s: [b"COPY", s.key(), s.key(), b"REPLACE"], 1),
        (lambda s: [b"RENAME", s.key(), s.key()], 1),
        (lambda s: [b"EXPIREAT", s.key(), b"9999999999"], 1),
        (lambda s: [b"EXPIRETIME", s.key()], 1),
        (lambda s: [b"PERSIST", s.key()], 1),
        (lambda s: [b"SET", s.key(), s.member()], 0.5),
        (lambda s: [b"GET", s.key()], 1),
        (lambda s: [b"LPUSH", s.key(), s.member()], 0.2),
    )
