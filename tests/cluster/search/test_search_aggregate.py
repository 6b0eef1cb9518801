"""FT.AGGREGATE. Random pipelines run on one node and on five, against a model that follows
docs/search-queries.md and node/search/README.md.
The hits come from search_model.py. TORC_ROUNDS=100 is a long run."""

import contextlib
import datetime
import functools
import itertools
import json
import math
import operator
import re
import statistics
from dataclasses import dataclass

import pytest
import redis

import search_model as model
from search_changes import ROUNDS, Changes, Client, is_value
from search_random import TAGS, Chooser, Definition, Query
from seeds import generator
from torc_cluster import Cluster, pairs

SCHEMAS = 2  # in a round, for each type of key
PIPELINES = 50  # for a schema
ARITHMETIC = {"+": operator.add, "-": operator.sub, "*": operator.mul}
COMPARISONS = {"==": operator.eq, "!=": operator.ne, "<": operator.lt, "<=": operator.le, ">": operator.gt,
               ">=": operator.ge}


# ---- values: None, a float, bytes, Matches, or a tuple for a list

@dataclass(frozen=True)
class Matches:
    """What a JSON path gives in dialect 3."""
    first: object
    text: bytes


def first_of(value):
    return value.first if isinstance(value, Matches) else value


def json_text(value):
    if isinstance(value, list):
        return f"[{','.join(map(json_text, value))}]"
    text = json.dumps(value, ensure_ascii=False)
    return re.sub(r"\.0$|(?<=e)\+|(?<=e-)0", "", text) if isinstance(value, float) else text


def as_number(value):
    value = first_of(value)
    if isinstance(value, bytes):
        return float(value) if re.fullmatch(rb"[-+]?(inf|\d+\.?\d*(e[-+]?\d+)?)", value) else None
    return value if isinstance(value, float) else None


def rank(value):
    """Sorts as the value does, with None last. Equal values have equal ranks, also NaN."""
    if isinstance(value, Matches):
        return (*rank(value.first), value.text)
    if isinstance(value, float):
        return (1,) if math.isnan(value) else (0, value)
    return (4,) if value is None else (2, value) if isinstance(value, bytes) else (3, tuple(map(rank, value)))


def is_true(value):
    return bool(value) and value == value


def calculate(sign, a, b):
    if sign in ("&&", "||"):
        return float((all if sign == "&&" else any)([is_true(a), is_true(b)]))
    if sign in COMPARISONS and a is None and b is None:
        return float(sign == "==")
    if sign in COMPARISONS and type(a) is type(b) and not isinstance(a, float):
        return float(COMPARISONS[sign](rank(a), rank(b)))
    a, b = as_number(a), as_number(b)
    if a is None or b is None:
        return float(sign == "!=") if sign in COMPARISONS else None
    return float({**ARITHMETIC, **COMPARISONS}[sign](a, b))


def date_part(part):
    """Of the date that DATE makes of a value."""
    def function(value):
        seconds = as_number(value)
        if seconds is None or not math.isfinite(seconds):
            return None
        return part(datetime.datetime.fromtimestamp(int(abs(seconds) % 1e6 * 5000), datetime.timezone.utc))
    return function


def of_text(function):
    return lambda value: function(value) if isinstance(value, bytes) else None


def as_text(value):
    return b"" if value is None or isinstance(value, tuple) else printed(value)


DATE = "abs({}) % 1e6 * 5000"  # in the next 158 years
FUNCTIONS = {
    "lower({})": of_text(bytes.lower),
    "upper({})": of_text(bytes.upper),
    "strlen({})": of_text(lambda text: float(len(text))),
    "startswith({}, 're')": of_text(lambda text: float(text.startswith(b"re"))),
    "contains({}, 'e')": of_text(lambda text: float(text.count(b"e"))),
    "substr({}, 1, 3)": of_text(lambda text: text[1:4]),
    "substr({}, -4, -1)": of_text(lambda text: text[-4:-1] if len(text) >= 4 else b""),
    "split({})": of_text(lambda text: tuple(filter(None, (piece.strip(b" ") for piece in text.split(b","))))),
    "format('<%s>', {})": lambda value: b"<%s>" % (b"(null)" if value is None else as_text(value)),
    "to_str({})": as_text,
    "to_number({})": as_number,
}
DATE_FUNCTIONS = {
    "timefmt({})": lambda date: date.strftime("%Y-%m-%dT%H:%M:%SZ").encode(),
    "parsetime(timefmt({}, '%F'), '%F')": lambda date: date.timestamp() // 86400 * 86400,
    "minute({})": lambda date: date.timestamp() // 60 * 60,
    "hour({})": lambda date: date.timestamp() // 3600 * 3600,
    "day({})": lambda date: date.timestamp() // 86400 * 86400,
    "month({})": lambda date: date.replace(day=1).timestamp() // 86400 * 86400,
    "dayofweek({})": lambda date: float(date.isoweekday() % 7),
    "dayofmonth({})": lambda date: float(date.day),
    "dayofyear({})": lambda date: float(date.timetuple().tm_yday - 1),
    "monthofyear({})": lambda date: float(date.month - 1),
    "year({})": lambda date: float(date.year),
}


def elements(value):
    return value if isinstance(value, tuple) else () if value is None else (value,)


def numbers_in(values):
    return [number for number in map(as_number, values) if number is not None]


def sort_rows(rows, keys):
    """Stable, with None last."""
    for name, way in reversed(keys):
        rows = sorted(rows, key=lambda row: rank(first_of(row.values[name])), reverse=way == "DESC")
        rows.sort(key=lambda row: row.values[name] is None)
    return rows


def reduce(function, names, options, rows):
    values = [row.values[names[0]] for row in rows] if names else rows
    if function == "COUNT":
        return float(len(values))
    if function == "COUNT_DISTINCT":
        return float(len({rank(value) for value in values if value is not None}))
    if function == "FIRST_VALUE":
        return sort_rows(rows, list(zip(names[1:], options)))[0].values[names[0]]
    if function in ("QUANTILE", "STDDEV"):
        numbers = numbers_in(element for value in values for element in elements(value))
        if function == "STDDEV":
            return (0.0 if len(numbers) < 2 else statistics.stdev(numbers) if all(map(math.isfinite, numbers))
                    else math.nan)
        numbers = sorted(number for number in numbers if number == number)
        return numbers[max(0, math.ceil(options[0] * len(numbers)) - 1)] if numbers else math.nan
    if function == "TOLIST":
        distinct = {rank(element): element for value in values for element in elements(value)}
        return tuple(distinct[place] for place in sorted(distinct))
    numbers = numbers_in(values)
    if function != "SUM" and not numbers:
        return None
    if function in ("MIN", "MAX"):
        return (min if function == "MIN" else max)([n for n in numbers if n == n], default=math.nan)
    total = math.fsum(numbers) if all(map(math.isfinite, numbers)) else sum(numbers)
    return total if function == "SUM" else total / len(numbers)


def printed(value):
    if isinstance(value, Matches):
        return value.text
    if isinstance(value, float):
        return b"%d" % value if abs(value) < 2 ** 63 and value.is_integer() else b"%.12g" % value
    return list(map(printed, value)) if isinstance(value, tuple) else value


@dataclass
class Row:
    tie: tuple  # the key, or the values of the group
    values: dict  # what steps see
    shown: dict  # what the reply has; a float is a score or a distance, which may be rounded
    hit: model.Hit | None = None


class Pipeline(Chooser):
    """Makes a random command, and runs each clause on the rows as soon as it is chosen."""

    def __init__(self, rng, schema, documents):
        super().__init__(rng)
        query = Query(rng, schema)
        self.search, root = query.search, query.root()
        self.search.clause, self.search.ranks_by_text = root.clause, root.ranks_by_text
        self.words = [root.text, "DIALECT", self.search.dialect, *["VERBATIM"] * query.is_verbatim]
        if query.parameters:
            self.words += ["PARAMS", 2 * len(query.parameters), *itertools.chain(*query.parameters.items())]
        self.rows = [Row((hit.document.name.encode(),), {}, {}, hit)
                     for hit in self.search.hits(schema, documents)]
        self.rows.sort(key=lambda row: (0 if self.search.neighbours is None else row.hit.distance, row.tie))
        self.names, self.total = [], None
        self.unloaded = {field.name: field for field in schema.of_type("TAG", "NUMERIC", "TEXT", "GEO")}
        self.begin()
        self.cuts, self.is_cut = [], False  # the clauses that are still to be written; see arrange()
        for _ in range(rng.randint(0, 5)):
            rng.choice([self.apply, self.filter, self.group, self.group, self.arrange, self.arrange])()
        self.words += self.cuts
        self.total = len(self.rows) if self.total is None else self.total

    def define(self, name, value_of, shown_of=None):
        self.unloaded.pop(name, None)
        self.names += [name] * (name not in self.names)
        for row in self.rows:
            row.values[name] = value_of(row)
            row.shown[name] = shown_of(row) if shown_of else printed(row.values[name])
            if shown_of and row.shown[name] is None:
                del row.shown[name]

    def load(self, field, is_explicit):
        def first_value_of(document):
            if not document.values[field.name]:
                return None
            first = document.values[field.name][0]
            if field.type == "NUMERIC":
                return float(first)
            if document.key.type == "JSON" and isinstance(field.scalars(document.key)[0], bool):
                return float(first == "true")
            return first.encode() if is_explicit else document.sort_value(field)

        def value_of(row):
            key, first = row.hit.document.key, first_value_of(row.hit.document)
            if first is None or key.type == "HASH" or self.search.dialect < 3:
                return first
            matches = field.matches(key)
            if "SORTABLE" in field.flags and len(matches) == 1 and not isinstance(matches[0], list):
                return first
            return Matches(first, json_text(matches).encode())
        self.define(field.name, value_of,
                    lambda row: self.search.read(row.hit, field) if is_explicit else printed(value_of(row)))

    def begin(self):
        adds_scores = self.chance(0.2)
        self.words += ["ADDSCORES"] if adds_scores else ["SCORER", "TFIDF"]
        for row in self.rows:
            if adds_scores:
                row.shown["__score"] = float(row.hit.score)
            if self.search.distance_name:
                row.shown[self.search.distance_name] = float(row.hit.distance)
        loaded = self.some(sorted(self.unloaded), 0, 2)
        self.words += ["LOAD", 1 + len(loaded), "@__key", *loaded]
        self.define("__key", lambda row: row.tie[0])
        for name in loaded:
            self.load(self.unloaded[name], True)

    def use(self, name):
        if name in self.unloaded:
            self.load(self.unloaded[name], False)
        return "@" + name

    def some_names(self, least, most):
        return self.some(self.names + sorted(self.unloaded), least, most)

    def operand(self, depth):
        text, function = self.expression(depth)
        return text, lambda row: first_of(function(row))

    def expression(self, depth):
        """The text, and a function of a row."""
        kind = self.rng.choice(["leaf", *["infix", "call"] * 3, "date", "!", "exists"]) if depth else "leaf"
        if kind == "leaf" and self.chance(0.6):
            name, = self.some_names(1, 1)
            return self.use(name), lambda row: row.values[name]
        if kind == "leaf" and self.chance(0.3):
            text = self.rng.choice(TAGS)
            return "'" + text.replace("\\", "\\\\") + "'", lambda _: text.encode()
        if kind == "leaf":
            number = self.rng.choice([0.0, 1.0, 2.0, -0.5, 7.0])
            return str(number), lambda _: number
        left_text, left = self.operand(depth - 1)
        if kind == "call":
            text, function = self.rng.choice(list(FUNCTIONS.items()))
            return text.format(left_text), lambda row: function(left(row))
        if kind == "date":
            text, part = self.rng.choice(list(DATE_FUNCTIONS.items()))
            return text.format(DATE.format(left_text)), lambda row: date_part(part)(left(row))
        if kind == "infix":
            sign = self.rng.choice([*ARITHMETIC, *ARITHMETIC, *COMPARISONS, "&&", "||"])
            right_text, right = self.operand(depth - 1)
            return f"({left_text} {sign} {right_text})", lambda row: calculate(sign, left(row), right(row))
        return (f"{kind}({left_text})",
                lambda row: float(not is_true(left(row)) if kind == "!" else left(row) is not None))

    def apply(self):
        text, function = self.expression(2)
        name = self.rng.choice(self.names + ["a", "b"])
        self.words += ["APPLY", text, "AS", name]
        self.define(name, function)

    def filter(self):
        text, function = self.operand(2)
        self.words += ["FILTER", text]
        self.rows = [row for row in self.rows if is_true(function(row))]

    def reducer(self):
        """The function, its properties, its other arguments, and the words."""
        function = self.rng.choice(["COUNT", "SUM", "SUM", "MIN", "MAX", "AVG", "TOLIST", "COUNT_DISTINCT",
                                    "STDDEV", "QUANTILE", "FIRST_VALUE", "FIRST_VALUE"])
        names = [] if function == "COUNT" else self.some_names(1, 2 if function == "FIRST_VALUE" else 1)
        words = list(map(self.use, names))
        sizes = [abs(number) for name in names for row in self.rows
                 for number in numbers_in(elements(row.values[name])) if number and math.isfinite(number)]
        if function in ("SUM", "AVG", "STDDEV") and sizes and max(sizes) > 1e11 * min(sizes):
            function = "MAX"  # the last digit of such a sum may depend on the order
        options = ([self.rng.choice([0, 0.25, 0.5, 0.9, 1])] if function == "QUANTILE"
                   else [self.rng.choice(["ASC", "DESC"])] * (len(names) == 2))
        words[1:1] = ["BY"] * (len(names) == 2)
        return function, names, options, ["REDUCE", function, len(words + options), *words, *options]

    def group(self):
        keys = self.some_names(0, 2)
        self.words += [*self.cuts, "GROUPBY", len(keys), *map(self.use, keys)]
        reducers = {f"r{len(self.words)}_{n}": self.reducer() for n in range(self.rng.randint(1, 3))}
        self.words += [word for alias, (*_, words) in reducers.items() for word in (*words, "AS", alias)]
        groups = {}
        for row in self.rows:
            for tie in itertools.product(*(elements(row.values[key]) or [None] for key in keys)):
                groups.setdefault(rank(tie), (tie, []))[1].append(row)
        self.rows = [Row(groups[place][0], {}, {}) for place in sorted(groups)]
        self.names, self.unloaded, self.total, self.cuts, self.is_cut = [], {}, None, [], False
        for position, key in enumerate(keys):
            self.define(key, lambda row: row.tie[position])
        for alias, (function, names, options, _) in reducers.items():
            self.define(alias, lambda row: reduce(function, names, options, groups[rank(row.tie)][1]))
            if function == "STDDEV":  # its last digits depend on the order, so no step may use it
                self.names.remove(alias)
                for row in self.rows:
                    row.shown[alias] = row.values[alias] if math.isfinite(row.values[alias]) else b"nan"
        if not self.names:
            self.words += ["APPLY", 1, "AS", "a"]
            self.define("a", lambda _: 1.0)

    def arrange(self):
        """SORTBY, MAX and LIMIT are one step, wherever they stand between two GROUPBY."""
        if self.is_cut:
            return
        self.is_cut, offset, count = True, 0, 10
        cuts = [["LIMIT", *self.rng.choice([(0, 0), (0, 3), (0, 12), (1, 6), (2, 100)])] for _ in range(2)]
        if self.chance(0.7):
            keys = [(name, self.rng.choice(["ASC", "DESC"])) for name in self.some_names(1, 2)]
            words = [word for name, way in keys for word in (self.use(name), way)]
            step = [["SORTBY", len(words), *words]]
            step += [["MAX", self.rng.choice([1, 4, 15])]] * self.chance(0.4)
            step = cuts[:1] * self.chance(0.3) + step
            self.rows = sort_rows(sorted(self.rows, key=lambda row: rank(row.tie)), keys)
        else:
            step = cuts[:1]
        self.words += itertools.chain(*step)
        self.cuts = cuts[1] * self.chance(0.3)
        for keyword, *numbers in filter(None, [*step, self.cuts]):
            offset, count = {"LIMIT": numbers, "MAX": (offset, *numbers)}.get(keyword, (offset, count))
        self.total = len(self.rows)
        self.rows = self.rows[offset:offset + count]


def aggregate(client, words):
    """The total, and the rows."""
    reply = client.run(["FT.AGGREGATE", "random", *words])
    if client.protocol == 2:
        return reply[0], reply[1:]
    fields = pairs(reply)
    return fields[b"total_results"], [pairs(row)[b"extra_attributes"] for row in fields[b"results"]]


def is_row(reply, row):
    got = {name.decode(): value for name, value in pairs(reply).items()}
    return len(reply) == 2 * len(row.shown) and got.keys() == row.shown.keys() and all(
        is_value(got[name], wanted) if isinstance(wanted, (float, model.Json)) else got[name] == wanted
        for name, wanted in row.shown.items())


@pytest.fixture(scope="module")
def clusters():
    with Cluster(1, steady=True) as one, Cluster(5, steady=True) as five:
        yield one, five


@pytest.mark.parametrize("source", ["HASH", "JSON"])
def test_pipelines_give_what_the_model_gives(clusters, source):
    with contextlib.ExitStack() as stack:
        clients = [Client(cluster, stack, generator("aggregate wires", source)) for cluster in clusters]
        row_count = 0
        for number in range(ROUNDS * SCHEMAS):
            rng = generator("aggregate", source, number)
            definition = Definition(rng, source)
            changes = Changes(rng, definition)
            commands = [words for _ in range(80) for words in changes.write()]
            for client in clients:
                client.run(["FLUSHALL"], ["FT.CREATE", "random", *definition.words], *commands)
            documents, _ = model.documents_of(definition.schema, changes.keys)
            for _ in range(PIPELINES):
                pipeline = Pipeline(rng, definition.schema, documents)
                row_count += len(pipeline.rows)
                for client in clients:
                    total, rows = aggregate(client, pipeline.words)
                    assert ((total, len(rows)) == (pipeline.total, len(pipeline.rows)) and
                            all(map(is_row, rows, pipeline.rows))), (
                        f"{len(client.nodes)} nodes: {definition.words}\n{pipeline.words}\n"
                        f"got {total}, {rows}\n"
                        f"expected {pipeline.total}, {[row.shown for row in pipeline.rows]}")
    assert row_count > ROUNDS * SCHEMAS * PIPELINES


@pytest.fixture
def sales(clusters):
    """Runs FT.AGGREGATE on so many keys that helpers do the work."""
    client = clusters[1].nodes[0].client()
    client.execute_command("FT.CREATE sales PREFIX 1 sale: SCHEMA shop TAG amount NUMERIC")
    pipeline = client.pipeline(transaction=False)
    for number in range(6000):
        pipeline.hset(f"sale:{number}", mapping={"shop": number % 3, "amount": number})
    pipeline.execute()
    yield functools.partial(client.execute_command, "FT.AGGREGATE", "sales", "*")
    client.flushall()


def test_a_long_aggregation_is_whole(sales):
    assert sales(*"GROUPBY 1 @shop REDUCE SUM 1 @amount AS sum".split()) == [
        3, *([b"shop", b"%d" % shop, b"sum", b"%d" % sum(range(shop, 6000, 3))] for shop in range(3))]
    assert sales(*"SORTBY 2 @amount DESC MAX 6000".split()) == [
        6000, *([b"amount", b"%d" % amount] for amount in reversed(range(6000)))]


@pytest.mark.long
def test_limits_and_the_timeout_give_errors(sales):
    with pytest.raises(redis.ResponseError, match="more than 1000000 rows or 128 MiB"):
        sales(*"SORTBY 1 @amount MAX 6000 APPLY $long AS text PARAMS 2 long".split(), "x" * 25000)
    with pytest.raises(redis.ResponseError, match="Timeout limit was reached"):
        sales("FILTER", "@amount" + "+2^3" * 30000, "TIMEOUT", 20)  # 700 million steps
    with pytest.raises(redis.ResponseError, match="unsupported reducer, at argument 6: `COUNT_DISTINCTISH`"):
        sales(*"GROUPBY 0 REDUCE COUNT_DISTINCTISH 1 @amount".split())
    assert sales("LIMIT", 0, 0) == [6000]


@pytest.mark.long
def test_groups_count_against_the_memory_limit():
    with Cluster(1, ["--memory", "64mb"], steady=True) as cluster:
        client = cluster.nodes[0].client()
        client.execute_command("FT.CREATE wide SCHEMA shop TAG")
        for number in range(100):
            client.hset(f"sale:{number}", "shop", number)

        def run(steps):
            return client.execute_command("FT.AGGREGATE", "wide", "*", "PARAMS", 2, "long", "x" * 1000000,
                                          *steps.split())
        for steps in ("APPLY $long AS text GROUPBY 2 @shop @text GROUPBY 0",  # in a node's part
                      "SORTBY 1 @shop MAX 100 APPLY $long AS text GROUPBY 2 @shop @text GROUPBY 0",  # merge
                      "SORTBY 1 @shop MAX 100 APPLY $long AS text",  # in the reply
                      "APPLY $long AS text GROUPBY 1 @shop REDUCE FIRST_VALUE 1 @text GROUPBY 0",
                      "APPLY format('%s%s',@shop,$long) AS text GROUPBY 0 REDUCE COUNT_DISTINCT 1 @text",
                      "APPLY $long AS a" + " APPLY format('%s%s',@a,@a) AS a" * 6 + " GROUPBY 0"):
            with pytest.raises(redis.ResponseError, match="maxmemory"):
                run(steps)
        assert run("APPLY upper($long) AS text GROUPBY 1 @text GROUPBY 0") == [1, []]
        assert client.dbsize() == 100
