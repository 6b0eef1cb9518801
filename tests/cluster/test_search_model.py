"""Random schemas, keys, changes and searches, against the model of search_model.py. One node and five nodes
get the same commands, at any node and in both protocols. TORC_ROUNDS=100 is a long run."""

import contextlib
import copy
import json
import math
import os
import time

import pytest

import search_model as model
from differential import Wire
from search_random import KEY_COUNT, Chooser, Definition, Query
from seeds import generator
from torc_cluster import PATIENCE, Cluster, encode, pairs, wait_until

ROUNDS = int(os.environ.get("TORC_ROUNDS", "1"))
SIZES = {"small": (4, KEY_COUNT), "large": (1, 3000)}  # schemas in a round, and names of keys
STEPS = 60  # for a schema: some changes, and a search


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


def check_reply(search, hits, total, rows):
    page = hits[search.offset:search.offset + search.count]
    by_name = {hit.document.name.encode(): hit for hit in hits}
    names = [name for name, _, _ in rows]
    shown = f"got {total}, {names}; expected {len(hits)}, {[hit.document.name for hit in page]}"
    assert total == len(hits) and len(rows) == len(set(names)) == len(page), shown
    for (name, score, content), expected in zip(rows, page):
        hit = by_name.get(name)
        may_swap = search.is_ordered_by_score() and search.ranks_by_text  # sums differ by rounding
        assert hit is expected or (hit and may_swap and math.isclose(hit.score, expected.score)), shown
        assert is_close(score, hit.score) if search.with_scores else score is None, (name, score, hit.score)
        fields, wanted = pairs(content or []), {} if search.no_content else search.content(hit)
        assert sorted((content or [])[::2]) == sorted(wanted), (name, content, wanted)
        assert all(is_value(fields[field], wanted[field]) for field in wanted), (name, content, wanted)


class Trial(Chooser):
    """The life of one index."""

    def __init__(self, rng, source, clients, key_count=KEY_COUNT):
        super().__init__(rng)
        self.clients = clients
        self.definition = Definition(rng, source, key_count)
        self.schema = self.definition.schema
        self.changes = Changes(rng, self.definition)
        self.hit_count = 0

    def run_everywhere(self, commands):
        for client in self.clients:
            client.run(*commands)

    def change(self, count):
        commands = [words for _ in range(count) for words in self.changes.next()]
        self.run_everywhere([["MULTI"], *commands, ["EXEC"]] if count < 5 and self.chance(0.2) else commands)

    def step(self):
        if self.chance(0.007):
            self.changes.keys.clear()
            flush = self.rng.choice([["FLUSHALL"], ["FLUSHDB", "ASYNC"]])
            self.run_everywhere([["MULTI"], flush, ["EXEC"]])  # a flush outside MULTI drops the index
            self.change(40)
        elif self.chance(0.005):
            self.run_everywhere([["SWAPDB", 0, 2], ["FT.SEARCH", "random", "*"], ["SWAPDB", 0, 2]])
        self.change(self.rng.randint(1, 4))
        if self.changes.keys and self.chance(0.15):
            time_ms = int(time.time() * 1000) + 10
            self.run_everywhere(self.changes.expire(time_ms))
            for client in self.clients:
                client.wait_past(time_ms)
        self.check()

    def check(self):
        documents, failures = model.documents_of(self.schema, self.changes.keys)
        self.check_search(Query(self.rng, self.schema).make(), documents)
        if self.chance(0.1):
            self.check_figures(documents, failures)

    def check_search(self, search, documents):
        hits, orders = search.hits(self.schema, documents), []
        self.hit_count += len(hits)
        for client in self.clients:
            try:
                total, rows = client.search(search)
                check_reply(search, hits, total, rows)
            except AssertionError as error:
                keys = "\n".join(f"{name} {key.members}" for name, key in sorted(self.changes.keys.items()))
                pytest.fail(f"{len(client.nodes)} nodes, RESP{client.protocol}: {search.words}\n{error}\n"
                            f"{self.definition.words} + {self.definition.last_field_words}\n{keys}", False)
            orders.append([name for name, _, _ in rows])
        assert all(order == orders[0] for order in orders), search.words

    def check_figures(self, documents, failures):
        for client in self.clients:
            info = pairs(client.run(["FT.INFO", "random"]))
            assert (info[b"num_docs"], info[b"hash_indexing_failures"]) == (len(documents), failures)
            for field in self.schema.of_type("TAG"):
                tags = {tag.encode() for document in documents for tag in document.items[field.name]}
                assert sorted(client.run(["FT.TAGVALS", "random", field.name])) == sorted(tags)

    def create(self):
        """Some of the keys are older than the index."""
        commands = [words for _ in self.definition.key_names for words in self.changes.write()]
        older = len(commands) * self.rng.randrange(3) // 2
        commands.insert(older, ["FT.CREATE", "random", *self.definition.words])
        self.run_everywhere(commands)

    def run(self):
        self.create()
        for step in range(STEPS):
            if step == STEPS // 3:
                added = self.definition.last_field_words
                self.run_everywhere([["FT.ALTER", "random", "SCHEMA", "ADD", *added]])
                self.schema.fields = self.definition.fields
            self.step()
        self.run_everywhere([["FT.DROPINDEX", "random"], ["FLUSHALL"]])


@pytest.fixture(scope="module")
def clusters():
    with Cluster(1, steady=True) as one, Cluster(5, steady=True) as five:
        five.compress_all()
        yield one, five


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("source", ["HASH", "JSON"])
def test_searches_find_what_the_model_finds(clusters, source, size):
    schema_count, key_count = SIZES[size]
    with contextlib.ExitStack() as stack:
        clients = [Client(cluster, stack, generator("search wires", source)) for cluster in clusters]
        hit_count = 0
        for number in range(ROUNDS * schema_count):
            trial = Trial(generator("search", source, size, number), source, clients, key_count)
            trial.run()
            hit_count += trial.hit_count
    assert hit_count > ROUNDS * schema_count * STEPS


@pytest.mark.failover
@pytest.mark.parametrize("source", ["HASH", "JSON"])
def test_searches_are_right_while_nodes_join_and_after_one_dies(new_cluster, source):
    cluster = new_cluster(1, ["--migration-rate", 400_000], room=3)
    with contextlib.ExitStack() as stack:
        client = Client(cluster, stack, generator("search wires"))
        trial = Trial(generator("search moves", source), source, [client], 400)
        trial.create()
        for _ in range(2):
            cluster.add()
            deadline = time.monotonic() + 120 * PATIENCE
            while not cluster.formed():
                assert time.monotonic() < deadline, "the slots have not moved"
                trial.change(2)
                trial.check()
        cluster[1].kill_process()
        for _ in range(STEPS):
            trial.check()
