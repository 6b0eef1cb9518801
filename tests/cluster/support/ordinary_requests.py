"""Sends the inputs of ordinary_inputs.py to a full server: a node of any release, or Valkey."""

import dataclasses
import functools
import io
import itertools
import reprlib

import redis

from input_tables import CALLER, NEW, NOISE, Subjects, command, in_multi, name_of, run, table_of
from ordinary_values import FETCHED, OrdinaryInput
from torc_cluster import Raw, encode, parse_info

MEMORY = 128 * 2**20
FILLER = NOISE[:16_000]
# Only the fillers expire soon, so no subject is evicted.
POLICIES = {"evicting": "volatile-ttl", "not_evicting": "noeviction"}
EXCLUDING_FLAGS = {"in_multi": b"no_multi", "in_script": b"noscript"}

RIGHT, FULL, WRONG = "the right reply", "OOM for a write without eviction", "an error or a wrong reply"


@dataclasses.dataclass
class Outcome:
    given: OrdinaryInput
    way: str
    verdict: str
    seen: object = None

    def __str__(self):
        seen = str(self.seen)[:200] if isinstance(self.seen, Exception) else reprlib.repr(self.seen)
        return f"{self.given}, {self.way}: {seen}"


def parse(source):
    """As Raw.reply, but several times as fast, since all bytes have arrived."""
    line = source.readline()
    kind = line[:1]
    if kind == b"$":
        size = int(line[1:])
        return None if size < 0 else source.read(size + 2)[:-2]
    if kind == b"*":
        count = int(line[1:])
        return None if count < 0 else [parse(source) for _ in range(count)]
    if kind == b":":
        return int(line[1:])
    return line[1:-2] if kind == b"+" else redis.ResponseError(line[1:-2].decode(errors="replace"))


def exchange(port, requests):
    """Sends them on a new connection, and returns the bytes of all replies."""
    with Raw(port, limit=60) as raw:
        raw.send(requests + encode("QUIT"))
        return raw.rest().removesuffix(b"+OK\r\n")


@functools.lru_cache(maxsize=1)  # the next way mostly gets the same bytes
def replies_in(data):
    source, replies = io.BytesIO(data), []
    while source.tell() < len(data):
        replies.append(parse(source))
    return replies[0] if len(replies) == 1 else tuple(replies)


def last_reply(data, skipped, way):
    """The reply to the input, which follows so many others; or the first error among those."""
    source = io.BytesIO(data)
    for _ in range(skipped + 2 * (way == "in_multi")):
        if isinstance(reply := parse(source), Exception):
            return reply
    if way == "in_multi" and data.startswith(b"*1\r\n", source.tell()):
        source.readline()
    return replies_in(source.read())


class FullServer:
    """Has all subjects at once, and as many fillers as fit beside them."""

    def __init__(self, port, policy):
        self.port = port
        self.evicts = policy == "evicting"
        self.table = table_of(port)
        self.subjects = Subjects(port)
        self.raw = self.subjects.raw
        self.fillers = itertools.count()
        run(self.raw, [["CONFIG", "SET", "maxmemory-policy", POLICIES[policy]]])

    def make(self, subjects):
        """A full server might refuse them, so it has no limit meanwhile."""
        run(self.raw, [["CONFIG", "SET", "maxmemory", 0]])
        for subject in subjects:
            if subject in self.subjects.present:
                self.subjects.drop(subject)
            self.subjects.make(subject)
        run(self.raw, [["CONFIG", "SET", "maxmemory", MEMORY]])

    def evicted(self):
        return self.evicts and parse_info(self.raw.command("INFO", "stats"))["evicted_keys"]

    def fill(self):
        """Until a write is refused, or evicts a key."""
        evicted = self.evicted()
        for attempt in range(2 * MEMORY // (32 * len(FILLER))):
            names = [f"filler:{next(self.fillers)}" for _ in range(min(2 << attempt, 32))]
            self.raw.send(b"".join(encode("SET", name, FILLER, "EX", 100_000) for name in names))
            if any([self.raw.reply() != b"OK" for _ in names]) or self.evicted() != evicted:
                return
        raise AssertionError("the server does not become full")

    def flags(self, given):
        return self.table[name_of(given, self.table)]

    def adds_data(self, given):
        return given.adds_data or b"denyoom" in self.flags(given)

    def may_refuse(self, given):
        return not self.evicts and self.adds_data(given)

    def ways(self, given):
        ways = [way for way in given.ways if EXCLUDING_FLAGS.get(way) not in self.flags(given)]
        return ways[:1] if self.may_refuse(given) else ways  # one refusal is enough

    def request(self, given, way):
        words = given.words
        if given.fetch:
            at = words.index(FETCHED)
            words = [*words[:at], *command(self.raw.command(*given.fetch)), *words[at + 1:]]
        if way == "in_script":
            keys = parse(io.BytesIO(exchange(self.port, encode("COMMAND", "GETKEYS", *words))))
            keys = keys if isinstance(keys, list) else []
            words = ["EVAL", CALLER, len(keys), *keys, *words]
        requests = [*given.after, *(in_multi([words]) if way == "in_multi" else [words])]
        return b"".join(encode(*words) for words in requests)

    def send(self, given, way="alone"):
        return last_reply(exchange(self.port, self.request(given, way)), len(given.after), way)

    def judge(self, given, reply):
        """Returns the verdict, and what was wrong."""
        if self.may_refuse(given) and isinstance(reply, Exception) and "OOM " in str(reply):
            return FULL, None
        if given.reply != reply:
            return WRONG, reply
        if given.then and given.then.reply != (reply := self.send(given.then)):
            return WRONG, reply
        if given.heard and given.heard != (reply := self.subjects.present[given.subjects[0]].reply()):
            return WRONG, reply
        return RIGHT, None

    def spoils(self, given):
        if given.spoils is not None:
            return given.spoils
        return b"write" in self.flags(given) and given.words[1:2] != [NEW.encode()]  # else it only reads them

    def try_out(self, given, way):
        self.fill()
        outcome = Outcome(given, way, *self.judge(given, self.send(given, way)))
        if outcome.verdict != FULL:
            for words in [["DEL", NEW], *given.undo]:
                self.raw.attempt(*words)
            if given.subjects and self.spoils(given):
                self.make(given.subjects)
        return outcome

    def outcomes(self, inputs):
        self.make(dict.fromkeys(subject for given in inputs for subject in given.subjects))
        return [self.try_out(given, way) for given in inputs for way in self.ways(given)]
