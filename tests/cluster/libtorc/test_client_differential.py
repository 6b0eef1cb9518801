"""The random commands of the differential tests, through libtorc in each of its forms, to Torc and to Valkey
Cluster. One Valkey on a plain connection says what is right."""

import itertools

import pytest

from comparison import ROUNDS, keys_of, tags_of
from differential import Wire, is_error, seeded, shown
from libtorc_driver import FORMS, Driver
from other_servers import redis_cluster, server_program
from random_bits import Bits, HyperLogLogs, Sorts, Subsequences
from random_hashes import FieldExpiryCommands, HashCommands
from random_lists import ListCommands
from random_sets import SetCommands
from random_stream_groups import GroupCommands
from random_streams import StreamCommands
from random_strings import StringCommands
from random_zsets import SortedSetCommands
from torc_cluster import running_server, slot_of

pytestmark = [pytest.mark.fetches, pytest.mark.slow]

FAMILIES = (StringCommands, ListCommands, HashCommands, FieldExpiryCommands, SetCommands, SortedSetCommands,
            StreamCommands, GroupCommands, Bits, Subsequences, HyperLogLogs, Sorts)
# In these Torc follows Redis where Valkey differs: the forms of numbers, XINFO GROUPS, BITCOUNT without an
# end, and GETEX with a wrong time. So one Redis says what is right for Torc.
AS_IN_REDIS = (StringCommands, SortedSetCommands, GroupCommands, Bits, Sorts)
STEPS = 40
CALL = b"return redis.pcall(unpack(ARGV))"


class WireDriver(Driver, Wire):
    pass


@pytest.fixture(scope="module")
def valkey():
    return server_program("valkey", "9.1")


@pytest.fixture(scope="module")
def valkey_cluster(valkey, tmp_path_factory):
    with redis_cluster(tmp_path_factory.mktemp("valkey"), valkey) as (ports, _):
        yield ports


def plain(reply):
    """A redisReply has one kind of nil. Of an error only the code counts, since Torc has Redis's texts."""
    if reply == [b"*-1"]:
        return b"$-1"
    if isinstance(reply, list):
        return [plain(element) for element in reply]
    return reply.split()[0] if is_error(reply) else reply


def keeps_order(words):
    """By docs/client.md: its keys are in one slot, and it does not block."""
    keys = keys_of(words)
    return len(tags_of(keys)) == 1 and b"BLOCK" not in map(bytes.upper, words)


class Round:
    """One placement of a family's keys."""

    def __init__(self, family, control, driver, slot_count):
        self.family, self.control, self.driver = family, control, driver
        self.tags = [b"{%d}" % family.rng.randrange(1000) for _ in range(slot_count)]

    def placed(self, words):
        return [self.tags[sum(word[3:4]) % len(self.tags)] + word[3:] if word.startswith(b"{t}") else word
                for word in words]

    def compare(self, form, commands):
        in_script = [keeps_order(words) and self.family.rng.random() < 0.15 for words in commands]
        sent = [[b"EVAL", CALL, 1, keys_of(words)[0], *words] if wraps else words
                for words, wraps in zip(commands, in_script)]
        for words, request, got in zip(commands, sent, self.driver.batch(form, *sent)):
            assert not (is_error(got) and got.startswith((b"-!", b"-MOVED", b"-ERR TORC"))), (words, got)
            expected = self.control.command(*request)
            ours, theirs = (self.family.compared(words, plain(reply)) for reply in (got, expected))
            assert ours == theirs, (form, shown(words), got, expected)
        repair = self.family.repair(words, expected, got)
        if repair:
            self.compare(form, [repair])

    def step(self, form, is_supported):
        """Only commands that keep an order travel together."""
        together = []
        for _ in range(self.family.rng.choice([1, 3, 20])):
            words = self.placed(self.family.next())
            if not is_supported(words):
                continue
            if keeps_order(words) and words[0] not in self.family.CHOOSING:
                together.append(words)
                continue
            if together:
                self.compare(form, together)
            self.compare(form, [words])
            together = []
        if together:
            self.compare(form, together)


def compare_family(kind, program, seed_port, is_supported):
    family, _ = seeded(kind)
    with running_server(program) as port, Wire(port) as control, WireDriver(seed_port) as driver:
        for slot_count in itertools.islice(itertools.cycle([1, 4, 2]), ROUNDS):
            assert control.command("FLUSHALL") == driver.command("FLUSHALL") == b"+OK"
            round_ = Round(family, control, driver, slot_count)
            for form in itertools.islice(itertools.cycle(FORMS), STEPS):
                round_.step(form, lambda words: is_supported(control, words))
            for key in round_.placed(family.KEYS):
                round_.compare("pipeline", [[b"TYPE", key], *family.contents(key)])
            assert control.command("DBSIZE") == driver.command("DBSIZE")


def is_timeless(_, words):
    """The two sides get a command at different times, which EXPIRETIME would show."""
    return words[0] != b"EXPIRE"


def fits_one_slot(control, words):
    """Valkey Cluster refuses the others. A malformed command may have any word in the place of a key."""
    found = control.command("COMMAND", "GETKEYS", *words)
    keys = [key[1][:-2] for key in found[1:]] if isinstance(found, list) else []
    if words[0].startswith(b"SORT"):
        keys += [pattern for option, pattern in zip(words, words[1:])
                 if option in (b"BY", b"GET") and pattern not in (b"#", b"nosort")]
    return is_timeless(control, words) and len(set(map(slot_of, keys))) == 1


@pytest.mark.parametrize("family", FAMILIES)
def test_torc_answers_as_one_valkey(cluster, valkey, control_program, family):
    compare_family(family, control_program if family in AS_IN_REDIS else valkey, cluster[0].port, is_timeless)


@pytest.mark.parametrize("family", FAMILIES)
def test_valkey_cluster_answers_as_one_valkey(valkey_cluster, valkey, family):
    compare_family(family, valkey, valkey_cluster[0], fits_one_slot)
