"""Random transactions, and their comparison with redis-server."""

from differential import is_error, shown
from random_hashes import HashCommands
from random_lists import ListCommands
from random_sets import SetCommands
from random_zsets import SortedSetCommands


class TransactionCommands:
    """Transactions of random commands of all types, watched keys, and changes by another client."""

    def __init__(self, rng):
        self.rng = rng
        self.number = 0
        self.families = [kind(rng) for kind in (ListCommands, HashCommands, SetCommands, SortedSetCommands)]

    def command(self):
        """A random one whose reply is the same on both sides, with what is compared."""
        while True:
            family = self.rng.choice(self.families)
            words = family.next()
            # EXPIRE comes to the two sides at different times, which EXPIRETIME shows. EXPIREAT stays.
            if family.asked_before(words) is None and words[0] != b"EXPIRE":
                return words, family

    def touch(self):
        """A change of a key, or none."""
        self.number += 1
        key = self.rng.choice([b"{t}a", b"{t}b", b"{t}c"])
        words = self.rng.choice([[b"SET", key, b"%d" % self.number], [b"DEL", key], [b"EXISTS", key],
                                 [b"COPY", key, b"{t}d", b"REPLACE"]])
        return words, self.families[0]

    def next(self):
        """[(whose connection, words, family)]"""
        rng = self.rng
        made = []
        for _ in range(rng.randint(0, 2)):
            made.append((0, [b"WATCH", rng.choice([b"{t}a", b"{t}b", b"{t}c"])], None))
        if rng.random() < 0.1:
            made.append((0, [b"UNWATCH"], None))
        if rng.random() < 0.4:
            made.append((1, *self.touch()))
        if rng.random() < 0.3:
            made.append((0, *self.touch()))
        made.append((0, [b"MULTI"], None))
        for _ in range(rng.randint(0, 8)):
            made.append((0, *self.command()))
        if rng.random() < 0.2:
            made.append((1, *self.touch()))
        made.append((0, [b"DISCARD" if rng.random() < 0.05 else b"EXEC"], None))
        return made


def results(reply, queued):
    """What EXEC has returned, as each family compares it."""
    if not isinstance(reply, list):
        return reply.split(b" ", 1)[0]
    if reply == [b"*-1"]:
        return None
    assert len(reply) == len(queued) + 1
    return [family.compared(words, one) for one, (words, family) in zip(reply[1:], queued)]


def play(made, connections):
    """Sends one by one, and returns what is to be compared. An UNWATCH too many changes nothing."""
    seen = []
    queued = []
    for who, words, family in made:
        reply = connections[who].command(*words)
        if words[0] in (b"EXEC", b"DISCARD"):
            reply = results(reply, queued)
        elif reply == b"+QUEUED":
            queued.append((words, family))
        elif is_error(reply):
            reply = reply.split(b" ", 1)[0]
        elif family is not None:
            reply = family.compared(words, reply)
        seen.append(reply)
    return seen


def compare_transactions(commands, count, seed, servers, torcs):
    """Plays so many transactions at redis-server and at Torc, each by two clients."""
    executed = 0
    for number in range(count):
        made = commands.next()
        expected = play(made, servers)
        got = play(made, torcs)
        assert got == expected, f"{seed}, {number}: {[(who, shown(words)) for who, words, _ in made]}"
        executed += isinstance(got[-1], list)
    assert count // 4 < executed < count
