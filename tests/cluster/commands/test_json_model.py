"""Random JSON commands on three nodes, against the model of json_model.py: alone, in MULTI and in scripts,
at any node, in both protocols. Every reply and every document must be as the model says. TORC_ROUNDS=100 is a
long run."""

import copy
import json
import os
import re
import time
import uuid
from dataclasses import dataclass

import pytest

import persisted
import ring_tool
from differential import Wire
from json_model import OK, OTHER_TYPE, Model, Refused, Status, Text, dumps
from json_paths import Match, PathMaker, find, is_number
from seeds import generator
from torc_cluster import PATIENCE, encode, wait_until

ROUNDS = int(os.environ.get("TORC_ROUNDS", "1"))
STEPS = {"small": 400, "large": 50}  # in a round
KEYS = ["{t}a", "{t}b", "c", "d"]  # in three slots
NAMES = ["a", "b", "c", "id", "user-id", "é𝄞", "", "a b", "it's", 'q"\\\n', "7", "long" * 70]
STRINGS = ["", "a", "b", "aa", "ab", "Ab", "abc\n", "é", "𝄞x", '"\\/\b\f\r\t\x00\x1f\x7f', "1", "b" * 300]
INTEGERS = [0, 1, -1, 2, 3, 127, 128, -129, 65536, 2**31, -2**31 - 1, 2**53 + 1, 2**63 - 1, -2**63, 2**64 - 1]
FLOATS = [0.0, 1.0, 3.0, 0.5, -2.25, 0.1, 1e-7, 123456.789, 1e20, 1.7976931348623157e308, 5e-324]
BAD_TEXTS = ["", "{", "[1,]", "01", "tru", '"a', '{"a"}', "1 2", "NaN", '"\\ud800"', "[" * 200 + "]" * 200]
BAD_PATHS = ["$[", "$.a[?", "$..", "a..", "$['a]", "$[1:2:3:4]"]
SCRIPT = """
local replies = {}
for i, words in ipairs(cjson.decode(ARGV[1])) do replies[i] = redis.pcall(unpack(words)) end
return replies"""
ENDLESS_SCRIPT = """
for _, key in ipairs(KEYS) do redis.call('PERSIST', key) end
for _, words in ipairs(cjson.decode(ARGV[1])) do redis.pcall(unpack(words)) end
redis.log(redis.LOG_WARNING, ARGV[2])
while true do end"""


@dataclass
class Error:
    text: str


def plain(wire):
    """A reply of Wire, in the model's terms."""
    if isinstance(wire, list):
        return None if wire[0] == b"*-1" else [plain(element) for element in wire[1:]]
    if isinstance(wire, tuple):
        return wire[1][:-2]
    kind, text = wire[:1], wire[1:].decode(errors="replace")
    return None if kind in b"$_" else {b":": int, b",": float, b"+": Status, b"-": Error}[kind](text)


def with_pythons_floats(text):
    return re.sub(r'"(?:[^"\\]|\\.)*"|(-?\d+[.e][-+.e\d]*)',
                  lambda token: repr(float(token[1])) if token[1] else token[0], text)


def agrees(got, expected, protocol):
    if isinstance(expected, Refused):
        return isinstance(got, Error) and str(expected) in got.text
    if isinstance(expected, list):
        return (isinstance(got, list) and len(got) == len(expected) and
                all(agrees(*pair, protocol) for pair in zip(got, expected)))
    if isinstance(expected, Text):
        return isinstance(got, bytes) and (got.decode() == expected.text or
                                           with_pythons_floats(got.decode()) == expected.text)
    if isinstance(expected, float) and protocol == 2:
        return isinstance(got, bytes) and float(got) == expected
    return type(got) is type(expected) and got == expected


class Commands:
    """A maker returns the words of a random command, and a function that runs the command in the model."""

    def __init__(self, rng, size):
        self.rng, self.size = rng, size
        self.model = Model()
        self.paths = PathMaker(rng, NAMES, self.scalar)
        self.may_be_large = False  # the next value; not if it goes to many places
        self.succeeded = set()  # names of commands

    def chance(self, probability):
        return self.rng.random() < probability

    def number(self):
        return self.rng.choice([self.rng.randint(-3, 3), self.rng.randint(-3, 3), self.rng.choice(INTEGERS),
                                self.rng.choice(FLOATS)])

    def scalar(self):
        return self.rng.choice([None, self.chance(0.5), self.chance(0.5), self.number(), self.number(),
                                self.rng.choice(STRINGS), self.rng.choice(STRINGS)])

    def value(self, depth=2):
        if self.may_be_large and depth >= 2 and self.chance(0.15):
            return self.large_value()
        if depth == 0 or self.chance(0.3):
            return self.scalar()
        children = [self.value(depth - 1) for _ in range(self.rng.randint(0, 4))]
        return children if self.chance(0.5) else dict(zip(self.rng.sample(NAMES, 4), children))

    def large_value(self):
        count = self.rng.choice([30, 100, 300, 1000])
        if self.chance(0.15):
            return self.rng.choice(STRINGS[1:-1]) * 10 * count
        children = [self.value(self.rng.randint(0, 1)) for _ in range(count)]
        return children if self.chance(0.5) else {f"m{self.rng.randrange(2000)}": child for child in children}

    def document(self):
        self.may_be_large = self.size == "large"
        children = [self.value(3) for _ in range(5)]
        return children if self.chance(0.2) else dict(zip(self.rng.sample(NAMES, 5), children))

    def text(self, value):
        return json.dumps(value, ensure_ascii=self.chance(0.5), indent=self.rng.choice([None, None, None, 1]))

    def place(self, fits=lambda _: True):
        """A key, and a path that mostly matches a value that fits. Also returns that value, or None."""
        key = self.rng.choice(KEYS)
        root = Match([self.model.keys.get(key)], 0)
        for _ in range(self.rng.choice([1, 6, 6, 6])):
            path = self.paths.path(root.value, is_legacy=self.chance(0.3))
            matches = find(path.segments, root, root)
            self.may_be_large = self.size == "large" and len(matches) <= 5
            found = [match.value for match in matches if fits(match.value)]
            if found and len(found) < 2000:
                return key, path, found[0]
        return key, path if len(found) < 2000 else self.paths.path(None, is_legacy=False), None

    def array(self):
        """Also returns a function that draws an index."""
        key, path, array = self.place(lambda value: isinstance(value, list))
        return key, path, array or [], lambda: self.paths.bound(array)

    def named(self, name, *arguments):
        return ["JSON." + name.upper(), *arguments], lambda: getattr(self.model, name)(*arguments)

    def new_document(self):
        key, path, value = self.rng.choice(KEYS), self.paths.path(None, False), self.document()
        return ["JSON.SET", key, path, self.text(value)], lambda: self.model.set(key, path, value)

    def set(self):
        (key, path, _), value = self.place(), self.value()
        condition = self.rng.choice([[], [], [], ["NX"], ["XX"]])
        return (["JSON.SET", key, path, self.text(value), *condition],
                lambda: self.model.set(key, path, value, *condition))

    def merge(self):
        key, path, target = self.place(lambda value: isinstance(value, dict))
        patch = self.value()
        if isinstance(patch, dict) and target:
            patch[self.rng.choice(list(target))] = self.rng.choice([None, self.value()])
        return ["JSON.MERGE", key, path, self.text(patch)], lambda: self.model.merge(key, path, patch)

    def mset(self):
        triples = [(*self.place()[:2], self.value()) for _ in range(self.rng.randint(1, 3))]
        words = [word for key, path, value in triples for word in (key, path, self.text(value))]
        return ["JSON.MSET", *words], lambda: self.model.mset(*triples)

    def get(self):
        key, path, _ = self.place()
        paths = [path] + [self.paths.path(self.model.keys.get(key), self.chance(0.5)) for _ in range(2)]
        paths = list({path.text: path for path in paths}.values())[:self.rng.choice([0, 1, 1, 1, 1, 2, 3])]
        form = [self.rng.choice(["", " ", "\t\n"]) for _ in range(3)] if self.chance(0.2) else None
        options = ["INDENT", form[0], "NEWLINE", form[1], "SPACE", form[2]] if form else []
        return ["JSON.GET", key, *options, *paths], lambda: self.model.get(key, *paths, form=form)

    def mget(self):
        key, path, _ = self.place()
        keys = [key, *self.rng.choices(KEYS, k=self.rng.randint(0, 3))]
        return ["JSON.MGET", *keys, path], lambda: self.model.mget(keys, path)

    def with_optional_path(self):
        name, method, kind = self.rng.choice([
            ("DEL", "delete", object), ("FORGET", "delete", object), ("CLEAR", "clear", object),
            ("TYPE", "type", object), ("RESP", "resp", object), ("STRLEN", "strlen", str),
            ("ARRLEN", "arrlen", list), ("OBJLEN", "objlen", dict), ("OBJKEYS", "objkeys", dict)])
        key, path, _ = self.place(lambda value: isinstance(value, kind))
        words = [key, path][:1 if self.chance(0.05) else 2]
        return ["JSON." + name, *words], lambda: getattr(self.model, method)(*words)

    def toggle(self):
        key, path, _ = self.place(lambda value: isinstance(value, bool))
        return self.named("toggle", key, path)

    def strappend(self):
        (key, path, _), more = self.place(lambda value: isinstance(value, str)), self.rng.choice(STRINGS)
        return ["JSON.STRAPPEND", key, path, self.text(more)], lambda: self.model.strappend(key, path, more)

    def calculate(self):
        (key, path, _), number = self.place(is_number), self.number()
        name = self.rng.choice(["numincrby", "nummultby"])
        return self.named(name, key, path, number)

    def add_elements(self):
        key, path, _, index = self.array()
        name, where = self.rng.choice([("arrappend", []), ("arrinsert", [index()])])
        count = 200 if self.may_be_large and self.chance(0.1) else self.rng.randint(1, 3)
        values = [self.value(1) for _ in range(count)]
        return (["JSON." + name.upper(), key, path, *where, *map(self.text, values)],
                lambda: getattr(self.model, name)(key, path, *where, *values))

    def remove_elements(self):
        key, path, _, index = self.array()
        name, count = self.rng.choice([("arrpop", 0), ("arrpop", 1), ("arrtrim", 2)])
        return self.named(name, key, path, *(index() for _ in range(count)))

    def arrindex(self):
        key, path, array, index = self.array()
        wanted = self.rng.choice(array) if array and self.chance(0.7) else self.scalar()
        numbers = [index() for _ in range(self.rng.randint(0, 2))]
        return (["JSON.ARRINDEX", key, path, self.text(wanted), *numbers],
                lambda: self.model.arrindex(key, path, wanted, *numbers))

    def bad_argument(self):
        """Must change nothing."""
        def refuse():
            raise Refused()
        key, path, _ = self.place()
        text, bad_path = self.rng.choice(BAD_TEXTS), self.rng.choice(BAD_PATHS)
        return self.rng.choice([["JSON.SET", key, path, text], ["JSON.SET", key, bad_path, "1"],
                                ["JSON.MERGE", key, path, text], ["JSON.ARRAPPEND", key, "$..*", "1", text],
                                ["JSON.MSET", "c", "$", "1", key, "$", text]]), refuse

    def on_keys(self):
        keys, (source, target) = self.model.keys, self.rng.sample(KEYS, 2)

        def set_string():
            keys[target] = OTHER_TYPE
            return OK

        def copy_key():
            if source in keys:
                keys[target] = OTHER_TYPE if keys[source] is OTHER_TYPE else json.loads(dumps(keys[source]))
            return int(source in keys)

        def rename():
            if source not in keys:
                raise Refused("no such key")
            keys[target] = keys.pop(source)
            return OK

        other = next((key for key in keys if keys[key] is OTHER_TYPE), None)
        if other:
            return ["DEL", other], lambda: int(keys.pop(other) is OTHER_TYPE)
        return self.rng.choice([(["SET", target, "text"], set_string), (["RENAME", source, target], rename),
                                *[(["COPY", source, target, "REPLACE"], copy_key)] * 3])

    def next(self):
        """Runs a command in the model. Returns its words and the reply that is expected."""
        makers = {self.new_document: 3, self.set: 6, self.merge: 3, self.mset: 2, self.get: 6, self.mget: 1,
                  self.with_optional_path: 10, self.toggle: 2, self.strappend: 2, self.calculate: 4,
                  self.add_elements: 5, self.remove_elements: 4, self.arrindex: 2, self.bad_argument: 1,
                  self.on_keys: 2}
        if sum(isinstance(value, (list, dict)) for value in self.model.keys.values()) < 3:
            makers[self.new_document] = 15
        return self.run(self.rng.choices(list(makers), list(makers.values()))[0])

    def run(self, maker):
        words, run = maker()
        try:
            expected = run()
            self.succeeded.add(words[0])
        except Refused as refused:
            expected = refused
        return [str(word) for word in words], expected


def run_step(commands, wire, protocol):
    how = commands.rng.choice(["alone"] * 4 + ["MULTI", "EVAL"])
    commands.model.protocol = protocol = 2 if how == "EVAL" else protocol
    batch = [commands.next() for _ in range(1 if how == "alone" else commands.rng.randint(1, 5))]
    if how == "EVAL":
        script_words = json.dumps([words for words, _ in batch])
        replies = plain(wire.command("EVAL", SCRIPT, len(KEYS), *KEYS, script_words))
    elif how == "MULTI":
        assert plain(wire.command("MULTI")) == OK
        for words, _ in batch:
            assert plain(wire.command(*words)) == Status("QUEUED")
        replies = plain(wire.command("EXEC"))
    else:
        replies = [plain(wire.command(*batch[0][0]))]
    shown = [[word[:300] for word in words[:8]] for words, _ in batch]
    assert isinstance(replies, list) and len(replies) == len(batch), (how, shown, replies)
    for index, (got, (words, expected)) in enumerate(zip(replies, batch)):
        if how == "EVAL" and words[0] == "JSON.RESP":
            continue  # Lua's numbers are doubles, which lose digits
        if not agrees(got, expected, protocol):
            pytest.fail(f"{how}, RESP{protocol}: {shown[:index + 1]}\n"
                        f"got      {got!r:.2000}\nexpected {expected!r:.2000}")
    return shown


def check_documents(model, wire, after):
    for key in KEYS:
        if model.keys.get(key) is not OTHER_TYPE:
            got, expected = plain(wire.command("JSON.GET", key)), model.get(key)
            if not agrees(got, expected, 2):
                pytest.fail(f"{key} after {after}\ngot      {got!r:.2000}\nexpected {expected!r:.2000}")


def restore_all(wire):
    for key in KEYS:
        dump = plain(wire.command("DUMP", key))
        assert dump is None or plain(wire.command("RESTORE", key, 0, dump, "REPLACE")) == OK


@pytest.mark.parametrize("protocol", [2, 3])
@pytest.mark.parametrize("size", STEPS)
def test_random_commands_do_what_the_model_does(cluster, size, protocol):
    commands = Commands(generator("json", size, protocol), size)
    with (Wire(cluster[0].port, 30 * PATIENCE) as first, Wire(cluster[1].port, 30 * PATIENCE) as second,
          Wire(cluster[2].port, 30 * PATIENCE) as third):
        wires = [first, second, third]
        for wire in wires:
            wire.command("HELLO", protocol)
        for _ in range(ROUNDS):
            for _ in range(STEPS[size]):
                step = run_step(commands, commands.rng.choice(wires), protocol)
                check_documents(commands.model, commands.rng.choice(wires), step)
            ring_tool.well(cluster, "check")
            restore_all(first)
            check_documents(commands.model, second, "RESTORE")
    assert len(commands.succeeded) >= {"small": 20, "large": 10}[size], commands.succeeded


def run_steps(commands, wire, count):
    for _ in range(count):
        run_step(commands, wire, 2)


@pytest.mark.parametrize("size", STEPS)
def test_a_killed_script_leaves_the_documents_as_they_were(cluster, size):
    commands = Commands(generator("json undone", size), size)
    with Wire(cluster[0].port, 30 * PATIENCE) as wire:
        for _ in range(ROUNDS):
            run_steps(commands, wire, 15)
            before = {key: value if value is OTHER_TYPE else copy.deepcopy(value)
                      for key, value in commands.model.keys.items()}
            batch, mark = [commands.next()[0] for _ in range(30)], uuid.uuid4().hex
            wire.send(encode("EVAL", ENDLESS_SCRIPT, len(KEYS), *KEYS, json.dumps(batch), mark))
            wait_until(lambda: any(mark in node.log() for node in cluster.nodes), 30)
            wait_until(lambda: cluster[1].ask("SCRIPT", "KILL") == b"OK")
            assert "Script killed by user" in plain(wire.reply()).text
            commands.model.keys = before
            check_documents(commands.model, wire, "SCRIPT KILL")
    ring_tool.well(cluster, "check")


class Edits(Commands):
    """Commands that leave each document in its key, and many pieces long."""

    def place(self, fits=lambda _: True):
        while True:
            key, path, value = super().place(fits)
            if path.segments and path.segments[0].key is not None:
                return key, path, value

    def next(self):
        for key in KEYS:
            if len(dumps(self.model.keys.get(key))) < 200_000:
                value = {f"m{index}": [self.value(1), "é" * self.rng.choice([1, 500, 9000])]
                         for index in range(100)}
                self.model.keys[key] = value
                return ["JSON.SET", key, "$", dumps(value)], OK
        return self.run(self.rng.choice([self.set, self.merge, self.with_optional_path, self.strappend,
                                         self.calculate, self.add_elements, self.remove_elements]))


@pytest.mark.failover
def test_documents_move_to_new_nodes_while_they_are_changed(new_cluster):
    cluster = new_cluster(1, persisted.arguments(None, "--migration-rate", 1_000_000), room=3)
    commands = Edits(generator("json moves"), "large")
    with Wire(cluster[0].port, 30 * PATIENCE) as wire:
        run_steps(commands, wire, len(KEYS))
        for _ in range(2):
            cluster.add()
            deadline = time.monotonic() + 120 * PATIENCE
            while not cluster.formed():
                assert time.monotonic() < deadline, "the slots have not moved"
                run_steps(commands, wire, 5)
            check_documents(commands.model, wire, "the move")
            ring_tool.well(cluster, "check")


@pytest.mark.failover
def test_documents_survive_a_crash_of_all_nodes(new_cluster):
    cluster = persisted.persisting(new_cluster, 3, "always")
    commands = Edits(generator("json crashes"), "large")
    for _ in range(ROUNDS):
        with Wire(cluster[0].port, 30 * PATIENCE) as wire:
            run_steps(commands, wire, 20)
            wire.command("BGREWRITEAOF")
            run_steps(commands, wire, 20)
        persisted.kill_all(cluster)
        persisted.start_all(cluster)
        with Wire(cluster[1].port, 30 * PATIENCE) as wire:
            check_documents(commands.model, wire, "the crash")
        ring_tool.well(cluster, "check")
