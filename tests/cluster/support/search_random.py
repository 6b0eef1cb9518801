"""Random schemas, keys and searches for search_model.py. Values come from small sets, so that most searches
have hits, and many hits tie."""

import fnmatch
import itertools
import math
import operator
import re
from dataclasses import dataclass

import search_model as model
from search_model import Field, Key, Schema, Search

PREFIXES = ["doc:", "doc:1", "item:", "{one}"]
KEY_PREFIXES = ["doc:", "item:", "{one}", "other:é"]
KEY_COUNT = 56
TAGS = ["red", "Red", "reed", "green", "dark green", "a-b", "x.y@z", "Émile", "émile", "7", "true", "the",
        "Maße", "Masse", "ガス", "カス", r"lab\42"]
WORDS = ["run", "running", "Runs", "cache", "caches", "CACHED", "study", "studies", "red", "reed", "fox",
         "Straße", "strasse", "Über", "r2_d2", "42", r"x\-b", "the", "and", "Maße", "masse", "काल", "😀"]
BETWEEN_WORDS = [" ", " ", " ", ", ", ".", "-", "\t", "! (", "—", "\u00a0", "” “", " -"]
NUMBERS = [0, 1, -1, 2, 3, 0.5, -2.25, 0.1, 1000, 1.7e18, -1e-7]
POINTS = [(7.44, 46.95), (7.45, 46.95), (8.54, 47.37), (2.35, 48.86), (-74.0, 40.71), (179.9, -16.5),
          (-179.9, -16.5), (0.0, 0.0), (10.0, 84.9), (-170.0, 84.9)]
METRES = {"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}
COMPARISONS = {"==": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
FLAGS = {"TAG": ["CASESENSITIVE", "INDEXEMPTY", "INDEXMISSING", "SORTABLE"],
         "NUMERIC": ["INDEXMISSING", "SORTABLE"], "TEXT": ["NOSTEM", "INDEXMISSING", "SORTABLE"],
         "GEO": ["INDEXMISSING"], "VECTOR": []}
# Closer distances might swap by rounding. The distances of L2 and IP are exact, since vectors hold quarters.
COSINE_MARGIN = 1e-4


def key_names(count):
    return [f"{prefix}{number}" for prefix in KEY_PREFIXES for number in range(count // len(KEY_PREFIXES))]


class Chooser:
    def __init__(self, rng):
        self.rng = rng

    def chance(self, probability):
        return self.rng.random() < probability

    def some(self, choices, least, most):
        return self.rng.sample(choices, min(len(choices), self.rng.randint(least, most)))

    def vector(self, field, dimensions):
        if field.metric != "COSINE":
            return [self.rng.randint(-4, 4) / 4 for _ in range(dimensions)]
        return field.rounded([self.rng.uniform(-1, 1) for _ in range(dimensions)])


class Definition(Chooser):
    """A random schema, the words that create it, and keys for it."""

    def __init__(self, rng, source, key_count=KEY_COUNT):
        super().__init__(rng)
        self.key_names = key_names(key_count)
        self.schema = Schema(source, self.some(PREFIXES, 2, 3) if self.chance(0.6) else [""], [])
        self.words = ["ON", source]
        if self.schema.prefixes != [""]:
            self.words += ["PREFIX", len(self.schema.prefixes), *self.schema.prefixes]
        if self.chance(0.2):
            self.schema.score = 0.5
            self.words += ["SCORE", 0.5]
        if self.chance(0.3):
            self.schema.stop_words = frozenset(self.some(["fox", "the", "red"], 0, 2))
            self.words += ["STOPWORDS", len(self.schema.stop_words), *sorted(self.schema.stop_words)]
        types = self.some(list(FLAGS), 3, 5) + self.rng.choices(list(FLAGS), [2, 2, 3, 1, 1], k=3)
        declared = [self.field(f"m{number}", type) for number, type in enumerate(types)]
        self.fields = [field for field, _ in declared]  # that keys have
        self.schema.fields = self.fields[:-1]
        self.words += ["SCHEMA", *(word for _, words in declared[:-1] for word in words)]
        self.last_field_words = declared[-1][1]  # for FT.ALTER

    def field(self, member, type):
        is_json = self.schema.source == "JSON"
        field = Field(member, "f" + member[1:] if is_json or self.chance(0.5) else member, type,
                      is_spread=is_json and self.chance(0.3))
        path = self.rng.choice([f"$.{member}", f'$["{member}"]', f"$..{member}", f"${member}"])
        path += "[*]" * field.is_spread
        words = [path if is_json else member, *(["AS", field.name] if field.name != member else []), type]
        if type == "TAG":
            field.separator = "" if is_json else ","
            if self.chance(0.4):
                field.separator = self.rng.choice(",|;")
                words += ["SEPARATOR", field.separator]
        elif type == "TEXT" and self.chance(0.4):
            field.weight = self.rng.choice([0.5, 2, 5])
            words += ["WEIGHT", field.weight]
        elif type == "VECTOR":
            field.metric = self.rng.choice(["L2", "IP", "COSINE"])
            field.number_type = self.rng.choice(list(model.NUMBER_FORMATS))
            dimensions = self.rng.choice([2, 3, 8, 17, 70])
            field.vectors = [self.vector(field, dimensions) for _ in range(12)] + [[0.0] * dimensions]
            is_graph = len(self.key_names) <= KEY_COUNT and self.chance(0.5)  # only a small graph is exact
            words += ["HNSW" if is_graph else "FLAT", 6, "DIM", dimensions, "DISTANCE_METRIC",
                      field.metric, "TYPE", field.number_type]
        flags = [flag for flag in FLAGS[type] if self.chance(0.35)]
        if "SORTABLE" in flags and self.chance(0.3):
            flags.append("UNF")
        field.flags = set(flags)
        return field, words + flags

    def single_value(self, field):
        if field.type == "TAG":
            separator = self.rng.choice([field.separator or ","] * 3 + [f" {field.separator} ", ";"])
            return separator.join(self.some(TAGS + [""], 0, 1 if self.chance(0.5) else 4))
        if field.type == "TEXT":
            return "".join(self.rng.choice(WORDS) + self.rng.choice(BETWEEN_WORDS)
                           for _ in range(self.rng.randint(0, 9)))
        if field.type == "GEO":
            return "%s,%s" % self.rng.choice(POINTS)
        if field.type == "NUMERIC":
            return self.rng.choice(NUMBERS) if self.chance(0.7) else self.rng.randint(-500, 5000) / 4
        off = self.rng.choice([1, 1.0002]) if "16" in field.number_type else 1  # less than either type keeps
        return [number * off for number in self.rng.choice(field.vectors)]

    def hash_value(self, field):
        if self.chance(0.02):
            return self.rng.choice([b"", b"nan", b"0,89", b"1 2 3"])
        value = self.single_value(field)
        if field.type == "NUMERIC" and self.chance(0.1):
            value = self.rng.choice(["inf", "-inf", "-0", "1.0", "2e0"])
        return field.pack(value) if field.type == "VECTOR" else str(value).encode()

    def json_value(self, field):
        if self.chance(0.03):
            return self.rng.choice([None, None, True, 7, "text", {"a": 1}, [[[1]]]])
        if field.is_spread or (field.type != "VECTOR" and self.chance(0.2)):
            return [None if self.chance(0.1) else self.single_value(field)
                    for _ in range(self.rng.randint(0, 3))]
        return self.single_value(field)

    def value(self, key_type, field):
        return self.hash_value(field) if key_type == "HASH" else self.json_value(field)

    def key(self):
        type = self.schema.source if self.chance(0.93) else self.rng.choice(["HASH", "JSON"])
        members = {field.member: self.value(type, field) for field in self.fields if self.chance(0.85)}
        return Key(type, {**members, "extra": b"more" if type == "HASH" else "more"})


@dataclass
class Part:
    """A part of a query."""
    text: str
    clause: object
    ranks_by_text: bool = False
    sign: str = ""  # of the outermost operator that is not in brackets


def escaped(text):
    return re.sub(r"[^\w\x80-\U0010ffff]", r"\\\g<0>", text)


class Query(Chooser):
    """Makes one random search."""

    def __init__(self, rng, schema):
        super().__init__(rng)
        self.schema = schema
        self.search = Search(dialect=rng.choice([1, 2, 2, 2, 3]))
        self.is_verbatim = self.chance(0.1)
        self.parameters = {}

    def parameter(self, value):
        name = f"p{len(self.parameters)}"
        self.parameters[name] = value
        return "$" + name

    def literal(self, value, spell=str):
        return self.parameter(value) if self.search.dialect >= 2 and self.chance(0.25) else spell(value)

    def pattern(self, choices):
        """The text of a prefix, suffix, infix or wildcard, and the function that matches it."""
        whole = self.rng.choice([choice for choice in choices if choice.isalpha() and len(choice) >= 3])
        glob = self.rng.choice([whole[:2] + "*", whole[:3] + "*", "*" + whole[-2:], "*" + whole[1:3] + "*"])
        text = glob
        if self.search.dialect >= 2 and self.chance(0.25):
            glob = self.rng.choice([f"?{whole[1:]}", f"{whole[0]}*{whole[-1]}", f"*?{whole[2]}*"])
            text = f"w'{glob}'"
        return text, lambda own, fold: fnmatch.fnmatchcase(own, fold(glob))

    def tag(self, field):
        if self.chance(0.15):
            text, fits = self.pattern(TAGS)
            return Part(f"@{field.name}:{{{text}}}", model.any_item(field, lambda own: fits(own, field.fold)))
        if "INDEXEMPTY" in field.flags and self.search.dialect >= 2 and self.chance(0.2):
            return Part(f'@{field.name}:{{""}}', model.any_item(field, lambda own: own == ""))
        tags = self.some(TAGS, 1, 4)
        spell = '"{}"'.format if self.search.dialect >= 2 and self.chance(0.3) else escaped
        text = self.rng.choice(["|", " | "]).join(self.literal(tag, spell) for tag in tags)
        folded = set(map(field.fold, tags))
        return Part(f"@{field.name}:{{{text}}}", model.any_item(field, lambda own: own in folded))

    def numeric(self, field):
        if self.search.dialect >= 2 and self.chance(0.2):
            (sign, compare), limit = self.rng.choice(list(COMPARISONS.items())), self.rng.choice(NUMBERS)
            return Part(f"@{field.name}{sign}{self.literal(limit)}",
                        model.any_item(field, lambda own: compare(own, limit)))
        ends = self.rng.choices(NUMBERS + [-math.inf, math.inf], k=2)
        low, high = sorted(ends) if self.chance(0.9) else ends
        excluded = [end for end in ("low", "high") if self.chance(0.3)]

        def fits(number):
            return ((low < number if "low" in excluded else low <= number) and
                    (number < high if "high" in excluded else number <= high))
        return Part(f"@{field.name}:[{'(' * ('low' in excluded)}{self.literal(low)} "
                    f"{'(' * ('high' in excluded)}{self.literal(high)}]", model.any_item(field, fits))

    def geo(self, field):
        centre, unit = self.rng.choice(POINTS), self.rng.choice(list(METRES))
        while True:
            radius = round(10 ** self.rng.uniform(2.5, 7.3) / METRES[unit], 2)
            radius_m = radius * METRES[unit]
            if all(abs(model.earth_distance_m(centre, point) / radius_m - 1) > 0.01 for point in POINTS):
                break
        return Part(f"@{field.name}:[{centre[0]} {centre[1]} {self.literal(radius)} {unit}]",
                    model.any_item(field, lambda own: model.earth_distance_m(centre, own) <= radius_m))

    def text(self, field):
        fields = self.schema.of_type("TEXT")
        if self.chance(0.6):
            fields = self.some(fields, 1, 2) if self.chance(0.3) else [field]
            scope = "@" + "|".join(one.name for one in fields) + ":"
        else:
            scope = ""
        parts = [self.term(fields) for _ in range(self.rng.choice([1, 1, 2]))]
        joined = self.join(self.rng.choice(" |"), parts) if len(parts) > 1 else parts[0]
        if scope and (len(parts) > 1 or self.chance(0.5)):
            return Part(f"{scope}({joined.text})", joined.clause, True)
        return Part(scope + joined.text, joined.clause, True, joined.sign)

    def term(self, fields):
        usable = [word for word in WORDS if self.schema.words(word)]
        chosen = self.rng.choice(usable)
        folded, = self.schema.words(chosen)
        kind = self.rng.choice(["word"] * 4 + ["phrase", "phrase", "near", "pattern", "fuzzy"])
        forms = model.exactly if self.is_verbatim else model.any_form_of
        if kind == "near":
            text = " ".join([chosen, *self.some(usable, 1, 2)])
            slop, in_order = self.rng.randint(0, 4), self.chance(0.5)
            clause = model.phrase(fields, list(map(forms, self.schema.words(text))), slop, in_order)
            return Part(f"({text})=>{{$slop: {slop}; $inorder: {str(in_order).lower()}}}", clause, True, "=>")
        if kind == "phrase":
            text = " ".join([chosen, *self.some(WORDS, 0, 1 if self.chance(0.8) else 2)])
            words = list(map(model.exactly, self.schema.words(text)))
            return Part(f'"{text}"', model.phrase(fields, words), True)
        if kind == "pattern":
            text, fits = self.pattern(usable)
            return Part(text, model.word(fields, lambda _, own: fits(own, str.lower)), True)
        if kind == "fuzzy" and chosen.isalpha():
            edits = self.rng.randint(1, 2)
            return Part("%" * edits + chosen + "%" * edits,
                        model.word(fields, lambda _, own: model.edit_distance(own, folded) <= edits), True)
        text = self.literal(chosen) if chosen.isalpha() else chosen
        text = self.rng.choice(["-42", text] if text == "42" else [f"“{text}”", text, text, text])
        return Part(text, model.word(fields, forms(folded)), True)

    def near(self, field):
        """A vector, and its distances from those that keys may have."""
        while True:
            vector = (self.rng.choice(field.vectors[:-1]) if self.chance(0.3)
                      else self.vector(field, len(field.vectors[0])))
            distances = sorted(model.vector_distance(field.metric, own, vector) for own in field.vectors)
            least_gap = min(farther - nearer for nearer, farther in itertools.pairwise(distances))
            if field.metric != "COSINE" or least_gap > COSINE_MARGIN:
                return vector, distances

    def vector_range(self, field, yields=False):
        vector, distances = self.near(field)
        radius = self.rng.choice([distance for distance in distances if distance > 0])
        radius += COSINE_MARGIN / 2 if field.metric == "COSINE" else 0
        text = f"@{field.name}:[VECTOR_RANGE {self.literal(radius)} {self.parameter(field.pack(vector))}]"
        if yields:
            self.search.distance_name, self.search.distance_to = "away", (field, vector)
            text += "=>{$YIELD_DISTANCE_AS: away}"
        return Part(text, model.any_item(
            field, lambda own: model.vector_distance(field.metric, own, vector) <= radius))

    def operand(self, part, bare_signs):
        """Dialect 1 binds its operators in its own way, so there every operand is in brackets."""
        is_bare = self.search.dialect >= 2 and part.sign in bare_signs and self.chance(0.7)
        return part.text if is_bare else f"({part.text})"

    def join(self, sign, parts):
        texts = [self.operand(part, ["", "-", " ", sign]) for part in parts]
        combine = model.all_of if sign == " " else model.any_of
        return Part(self.rng.choice([sign, f" {sign} "]).join(texts),
                    combine([part.clause for part in parts]), any(part.ranks_by_text for part in parts), sign)

    def part(self, depth, has_vectors):
        kind = self.rng.choice(["leaf"] * 4 + [" ", " ", "|", "|", "-", "~", "weight"]) if depth else "leaf"
        if kind == "leaf":
            field = self.rng.choice([field for field in self.schema.fields
                                     if has_vectors or field.type != "VECTOR"])
            if "INDEXMISSING" in field.flags and self.search.dialect >= 2 and self.chance(0.2):
                return Part(f"ismissing(@{field.name})", model.missing(field))
            makers = {"TAG": self.tag, "NUMERIC": self.numeric, "TEXT": self.text, "GEO": self.geo,
                      "VECTOR": self.vector_range}
            return makers[field.type](field)
        if kind in " |":
            count = self.rng.choice([2, 2, 3])
            return self.join(kind, [self.part(depth - 1, has_vectors) for _ in range(count)])
        child = self.part(depth - 1, has_vectors)
        if kind == "weight":
            return Part(f"({child.text})=>{{$weight: 2.5}}", model.weighted(child.clause, 2.5),
                        child.ranks_by_text, "=>")
        if kind == "~":
            return Part(f"~({child.text})", model.optional(child.clause), child.ranks_by_text, "-")
        text = f"({child.text})" if child.text == "42" else self.operand(child, [""])  # -42 is a word
        return Part("-" + text, model.negated(child.clause), False, "-")

    def root(self):
        search = self.search
        vector_fields = self.schema.of_type("VECTOR") if search.dialect >= 2 else []
        kind = self.rng.choice(["plain"] * 3 + ["KNN", "KNN", "range"]) if vector_fields else "plain"
        part = (Part("*", model.everything) if self.chance(0.12)
                else self.part(self.rng.randint(0, 3), kind == "plain" and search.dialect >= 2))
        if kind == "range":
            within = self.vector_range(self.rng.choice(vector_fields), yields=True)
            return within if part.text == "*" else self.join(" ", [within, part])
        if kind == "KNN":
            field = self.rng.choice(vector_fields)
            vector, _ = self.near(field)
            search.neighbours, search.distance_to = self.rng.choice([0, 1, 2, 5, 12, 100]), (field, vector)
            search.distance_name = "away" if self.chance(0.6) else f"__{field.name}_score"
            knn = f"KNN {self.literal(search.neighbours)} @{field.name} {self.parameter(field.pack(vector))}"
            part.text = part.text if part.text == "*" else f"({part.text})"
            part.text += f"=>[{knn} AS away]" if search.distance_name == "away" else f"=>[{knn}]"
        return part

    def sort_option(self):
        search = self.search
        search.sort_by = self.rng.choice(self.schema.of_type("TAG", "NUMERIC", "TEXT") +
                                         [search.distance_name] * 4 * bool(search.distance_name))
        direction = self.rng.choice([[], ["ASC"], ["DESC"], ["DESC"]])
        search.descending = direction == ["DESC"]
        return ["SORTBY", getattr(search.sort_by, "name", search.sort_by), *direction]

    def return_option(self):
        search, words = self.search, []
        sources = self.schema.fields + ["absent", "__key"] + ["extra"] * (self.schema.source == "HASH")
        search.returned = {}
        for source in self.some(sources, 1, 3) + [search.distance_name] * bool(search.distance_name):
            name = getattr(source, "name", source)
            alias = f"as_{name}" if self.chance(0.2) else name
            words += [name, "AS", alias] if alias != name else [name]
            search.returned[alias] = source
        return ["RETURN", len(words), *words]

    def make(self):
        search, options = self.search, []
        root = self.root()
        search.clause, search.ranks_by_text = root.clause, root.ranks_by_text
        if self.is_verbatim:
            options.append(["VERBATIM"])
        if self.chance(0.07):
            names = self.some(key_names(KEY_COUNT), 1, 30)
            search.clause = model.all_of([search.clause, model.among(names)])
            options.append(["INKEYS", len(names), *names])
        if self.schema.of_type("NUMERIC") and self.chance(0.07):
            field = self.rng.choice(self.schema.of_type("NUMERIC"))
            search.clause = model.all_of([search.clause, model.any_item(field, lambda own: own > 0)])
            options.append(["FILTER", field.name, "(0", "+inf"])
        if self.chance(0.45):
            options.append(self.sort_option())
        if self.chance(0.7):
            search.offset, search.count = self.rng.choice([(0, 0), (0, 1), (0, 3), (2, 4), (9, 5), (0, 100)])
            options.append(["LIMIT", search.offset, search.count])
        if self.chance(0.15):
            search.no_content = True
            options.append(self.rng.choice([["NOCONTENT"], ["RETURN", 0]]))
        elif self.chance(0.5):
            options.append(self.return_option())
        if self.chance(0.5):
            search.with_scores = True
            options.append(["WITHSCORES", *(["SCORER", "BM25STD"] if self.chance(0.3) else [])])
        if self.parameters:
            options.append(["PARAMS", 2 * len(self.parameters), *itertools.chain(*self.parameters.items())])
        is_implied = search.dialect == 2 and search.neighbours is not None and self.chance(0.3)
        if not is_implied and (search.dialect > 1 or self.chance(0.3)):
            options.append(["DIALECT", search.dialect])
        self.rng.shuffle(options)
        search.words = [root.text, *itertools.chain(*options)]
        return search
