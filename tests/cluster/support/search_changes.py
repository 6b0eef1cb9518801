"""Makes random changes at nodes and in the model of search_model.py alike."""

import copy
import json
import math
import os

import search_model as model
from differential import Wire
from search_random import Chooser
from torc_cluster import PATIENCE, encode, pairs, wait_until

ROUNDS = int(os.environ.get("TORC_ROUNDS", "1"))


def plain(wire):
    """A reply of Wire. A map becomes a flat list, and a double its text, as in RESP2."""
    if isinstance(wire, list):
        return [plain(element) for element in wire[1:]]
    if isinstance(wire, tuple):
        return wire[1][:-2]
    assert not wire.startswith(b"-"), wire
    return None if wire[:1] in b"$_" else int(wire[1:]) if wire.startswith(b":") else wire[1:]


class Client(Chooser):
    """Of one cluster, with a connection to each node in each protocol."""

    def __init__(self, cluster, stack, rng):
        super().__init__(rng)
        self.nodes = list(cluster.nodes)
        self.wires = [(stack.enter_context(Wire(node.port, 30 * PATIENCE)), protocol)
                      for node in cluster.nodes for protocol in (2, 3)]
        for wire, protocol in self.wires:
            wire.command("HELLO", protocol)

    def run(self, *commands):
        """In one pipeline. Returns the last reply."""
        wire, self.protocol = self.rng.choice(self.wires)
        wire.send(b"".join(encode(*words) for words in commands))
        return [plain(wire.reply()) for _ in commands][-1]

    def wait_past(self, time_ms):
        def now_ms(node):
            seconds, microseconds = map(int, node.ask("TIME"))
            return 1000 * seconds + microseconds // 1000
        wait_until(lambda: all(now_ms(node) > time_ms for node in self.nodes))

    def search(self, search):
        """The total, and the name, score and content of each hit."""
        reply = self.run(["FT.SEARCH", "random", *search.words])
        if self.protocol == 3:
            results = [pairs(result) for result in pairs(reply)[b"results"]]
            return pairs(reply)[b"total_results"], [
                (result[b"id"], result.get(b"score"), result.get(b"extra_attributes")) for result in results]
        rest = iter(reply[1:])
        return reply[0], [(name, next(rest) if search.with_scores else None,
                           None if search.no_content else next(rest)) for name in rest]


class Changes(Chooser):
    """A maker changes the model's keys, and returns the commands that do the same."""

    def __init__(self, rng, definition):
        super().__init__(rng)
        self.definition, self.keys = definition, {}

    def write(self):
        name = self.rng.choice(self.definition.key_names)
        key = self.keys[name] = self.definition.key()
        if key.type == "JSON":
            return [["DEL", name], ["JSON.SET", name, "$", json.dumps(key.members)]]
        return [["DEL", name], ["HSET", name, *(word for member in key.members.items() for word in member)]]

    def existing(self):
        name = self.rng.choice(sorted(self.keys))
        return name, self.keys[name], self.rng.choice(self.definition.fields)

    def set_field(self):
        name, key, field = self.existing()
        value = key.members[field.member] = self.definition.value(key.type, field)
        return [["HSET", name, field.member, value] if key.type == "HASH"
                else ["JSON.SET", name, "$." + field.member, json.dumps(value)]]

    def delete_field(self):
        name, key, field = self.existing()
        key.members.pop(field.member, None)
        return [["HDEL", name, field.member] if key.type == "HASH"
                else ["JSON.DEL", name, "$." + field.member]]

    def delete(self):
        name, _, _ = self.existing()
        del self.keys[name]
        return [self.rng.choice([["DEL", name], ["UNLINK", name], ["SET", name, "x"], ["EXPIRE", name, 0]])]

    def rename_or_copy(self):
        name, key, _ = self.existing()
        target = self.rng.choice([other for other in self.definition.key_names if other != name])
        self.keys[target] = copy.deepcopy(key)
        if self.chance(0.5):
            return [["COPY", name, target, "REPLACE"]]
        del self.keys[name]
        return [["RENAME", name, target]]

    def move_away(self):
        name, _, _ = self.existing()
        del self.keys[name]
        return [["COPY", name, name, "DB", 1, "REPLACE"], ["DEL", name]]

    def expire_late(self):
        name, _, _ = self.existing()
        return [["EXPIRE", name, 86400]]

    def expire(self, time_ms):
        """A key, or a field of a hash."""
        name, key, field = self.existing()
        if key.type == "HASH" and self.chance(0.5):
            key.members.pop(field.member, None)
            return [["HPEXPIREAT", name, time_ms, "FIELDS", 1, field.member]]
        del self.keys[name]
        return [["PEXPIREAT", name, time_ms]]

    def next(self):
        makers = {self.write: 5, self.set_field: 5, self.delete_field: 2, self.delete: 1,
                  self.rename_or_copy: 2, self.move_away: 1, self.expire_late: 1}
        return self.rng.choices(list(makers), list(makers.values()))[0]() if self.keys else self.write()


def is_close(text, number):
    return math.isclose(float(text), number, rel_tol=1e-5, abs_tol=1e-5)


def is_value(text, expected):
    if isinstance(expected, model.Json):
        return json.loads(text) == expected.value
    return text == expected if isinstance(expected, bytes) else is_close(text, expected)
