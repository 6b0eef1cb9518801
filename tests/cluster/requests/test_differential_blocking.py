"""Commands that wait, against redis-server: some clients wait for what another one does, and each gets the
same reply at the same step, or goes on waiting."""

from differential import FOREVER, KEYS, Commands

SHORT_TIMEOUTS = [b"0.001", b"0.01", b"0x1p-10", b"1e-320"]
ODD_TIMEOUTS = [b"x", b"", b"-1", b"-0.5", b"nan", b"inf", b"-inf", b"1e400", b"1e16",
                b"9223372036854775807", b" 1", b"1 "]


class BlockingCommands(Commands):
    """Values of several types come and go at the same few keys."""

    STEP_SIZES = (1, 1, 1, 2, 4)
    WAIT_CHANCE = 0.45
    NAMES_MIN = 24

    def blocking(self, timeout):
        keys = [self.key() for _ in range(self.one(1, 1, 1, 2, 3))]
        # A cluster refuses a count earlier if it takes the word behind the keys for a key.
        count = b"%d" % len(keys) if self.rng.random() < 0.95 else self.one(b"x", b"0", b"-1", b"100")
        options = self.one([], [], [b"COUNT", self.number()])
        return self.one([b"BLPOP", *keys, timeout], [b"BRPOP", *keys, timeout],
                        [b"BLMOVE", self.key(), self.key(), self.end(), self.end(), timeout],
                        [b"BRPOPLPUSH", self.key(), self.key(), timeout],
                        [b"BLMPOP", timeout, count, *keys, self.end(), *options],
                        [b"BZPOPMIN", *keys, timeout], [b"BZPOPMAX", *keys, timeout],
                        [b"BZMPOP", timeout, count, *keys, self.one(b"MIN", b"max"), *options])

    def next_wait(self):
        return self.blocking(self.one(*FOREVER))

    def end(self):
        return self.one(*[b"LEFT", b"right"] * 10, b"UP")

    def contents(self, key):
        return [[b"LRANGE", key, b"0", b"-1"], [b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"]]

    def values(self):
        return [self.rng.choice([b"a", b"b", b"c", b"12", b"x" * 300]) for _ in range(self.rng.randint(1, 4))]

    def scored(self):
        words = []
        for member in self.rng.sample([b"a", b"b", b"c", b"d"], self.rng.randint(1, 3)):
            words += [self.rng.choice([b"1", b"2.5", b"-3", b"inf"]), member]
        return words

    def pair(self):
        return self.rng.sample(KEYS, 2)

    MAKERS = (
        (lambda s: s.blocking(s.one(*SHORT_TIMEOUTS)), 8),
        (lambda s: s.blocking(s.one(*ODD_TIMEOUTS)), 3),
        (lambda s: [b"SORT", s.key(), b"ALPHA", b"STORE", s.key()], 1),
        (lambda s: [b"RPUSH", s.key(), *s.values()], 8),
        (lambda s: [b"LPUSH", s.key(), *s.values()], 8),
        (lambda s: [b"RPUSHX", s.key(), *s.values()], 1),
        (lambda s: [b"LMOVE", *s.pair(), b"LEFT", b"RIGHT"], 2),
        (lambda s: [b"LPOP", s.key()], 2),
        (lambda s: [b"ZADD", s.key(), *s.scored()], 8),
        (lambda s: [b"ZINCRBY", s.key(), b"2", b"m"], 2),
        (lambda s: [b"ZUNIONSTORE", s.key(), b"2", s.key(), s.key()], 1),
        (lambda s: [b"ZRANGESTORE", *s.pair(), b"0", b"-1"], 1),
        (lambda s: [b"SADD", s.key(), b"m"], 0.5),
        (lambda s: [b"SET", s.key(), b"string"], 1),
        (lambda s: [b"RENAME", *s.pair()], 2),
        (lambda s: [b"COPY", *s.pair(), b"REPLACE"], 2),
        (lambda s: [b"PEXPIRE", s.key(), b"0"], 1),
        (lambda s: [b"DEL", s.key()], 6),
        (lambda s: [b"UNLINK", *KEYS], 3),
    )


def test_all_that_clients_see_is_as_in_redis(comparison):
    comparison.run(BlockingCommands, chains=2)
