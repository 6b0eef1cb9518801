"""What a search must answer, found by looking at every key. The rules are those of docs/search.md,
docs/search-queries.md and node/search/README.md.

The model has no index and no parser: a query is a tree of the clauses below, and search_random.py spells it.
A clause is a function of a document and of all documents. It returns the score that it adds, or None if the
document does not match."""

import functools
import itertools
import json
import math
import re
import struct
import unicodedata
from dataclasses import dataclass, field as default

STOP_WORDS = frozenset("a is the an and are as at be but by for if in into it no not of on or such that "
                       "their then there these they this to was will with".split())
# The English Snowball stems of the words that the tests use. Any other word of theirs is its own stem.
STEMS = {"running": "run", "runs": "run", "caches": "cach", "cached": "cach", "cache": "cach",
         "studies": "studi", "study": "studi", "strasse": "strass", "masse": "mass"}
EARTH_RADIUS_M = 6372797.560856
NUMBER_FORMATS = {"FLOAT16": "e", "BFLOAT16": None, "FLOAT32": "f", "FLOAT64": "d"}  # of struct
POSITION_GAP = 100  # between the strings of a JSON array


class Unindexable(Exception):
    pass


@dataclass
class Key:
    type: str  # HASH or JSON
    members: dict  # of a hash: bytes


@dataclass
class Field:
    member: str  # of the hash, or of the JSON object
    name: str
    type: str
    flags: set = default(default_factory=set)
    is_spread: bool = False  # the path ends in [*]
    separator: str = ""
    weight: float = 1.0
    metric: str = ""
    number_type: str = "FLOAT32"
    vectors: list = default(default_factory=list)  # that keys choose from

    def pack(self, vector):
        if self.number_type != "BFLOAT16":
            return struct.pack(f"<{len(vector)}{NUMBER_FORMATS[self.number_type]}", *vector)
        parts = map(math.frexp, vector)  # of which eight bits stay
        return b"".join(struct.pack("<f", math.ldexp(round(fraction * 256), exponent - 8))[2:]
                        for fraction, exponent in parts)

    def unpack(self, packed):
        if self.number_type == "BFLOAT16":
            return [struct.unpack("<f", b"\0\0" + packed[at:at + 2])[0] for at in range(0, len(packed), 2)]
        return [number for number, in struct.iter_unpack("<" + NUMBER_FORMATS[self.number_type], packed)]

    def rounded(self, vector):
        return self.unpack(self.pack(vector))

    def matches(self, key):
        """What the field's JSON path matches."""
        if self.member not in key.members:
            return []
        value = key.members[self.member]
        if not self.is_spread:
            return [value]
        return list(value.values()) if isinstance(value, dict) else value if isinstance(value, list) else []

    def scalars(self, key):
        """The matches, or their elements, that are not null."""
        return [value for match in self.matches(key)
                for value in (match if isinstance(match, list) else [match]) if value is not None]

    def fold(self, tag):
        return tag if "CASESENSITIVE" in self.flags else tag.lower()


@dataclass
class Schema:
    source: str
    prefixes: list
    fields: list
    stop_words: frozenset = STOP_WORDS
    score: float = 1.0

    def of_type(self, *types):
        return [field for field in self.fields if field.type in types]

    def words(self, text):
        spaced = ""
        for escaped, character in re.findall(r"(\\?)(.)", text, re.DOTALL):
            category = unicodedata.category(character)
            if escaped or category[0] in "LMN" or character == "_":
                spaced += character
            else:
                spaced += f"\1{character}\1" if category == "So" else "\0"
        spaced = spaced.replace("\1\1", "").replace("\1", "\0")  # pictures in a row are one word
        return [word for word in spaced.lower().split("\0") if word and word not in self.stop_words]


def is_number(value):
    return isinstance(value, (int, float)) and not isinstance(value, bool)


def require(condition):
    if not condition:
        raise Unindexable


def hash_values(field, key):
    if field.member not in key.members:
        return None
    value = key.members[field.member]
    if field.type == "VECTOR":
        require(len(value) == len(field.pack(field.vectors[0])))
        return [field.unpack(value)]
    if field.type == "NUMERIC":
        require(re.fullmatch(rb"[-+]?(inf|\d+\.?\d*(e[-+]?\d+)?)", value))
        return [float(value)]
    return [value.decode()]


def json_values(field, key):
    matches = [match for match in field.matches(key) if match is not None]
    if not matches:
        return None
    if field.type == "VECTOR":
        for match in matches:
            require(isinstance(match, list) and len(match) == len(field.vectors[0]))
            require(all(map(is_number, match)))
        return [field.rounded(match) for match in matches]
    values = field.scalars(key)
    if field.type == "TAG":
        values = [json.dumps(value) if isinstance(value, bool) else value for value in values]
    require(all(is_number(value) if field.type == "NUMERIC" else isinstance(value, str) for value in values))
    return values


class Document:
    """A key as one index sees it. Raises Unindexable."""

    def __init__(self, schema, name, key):
        self.schema, self.name, self.key = schema, name, key
        read = hash_values if schema.source == "HASH" else json_values
        self.values = {field.name: read(field, key) for field in schema.fields}  # None: missing
        self.items = {}  # tags, numbers, words with their positions, points or vectors
        for field in schema.fields:
            analyze = getattr(self, field.type.lower())
            self.items[field.name] = list(analyze(field, self.values[field.name] or []))
        self.length = sum(len(self.items[field.name]) for field in schema.of_type("TEXT"))

    def tag(self, field, values):
        for value in values:
            tags = [tag.strip(" \t") for tag in value.split(field.separator)] if field.separator else [value]
            yield from (field.fold(tag) for tag in tags if tag or "INDEXEMPTY" in field.flags)

    def numeric(self, _, values):
        return values

    def text(self, _, values):
        position = 0
        for value in values:
            for word in self.schema.words(value):
                yield position, word
                position += 1
            position += POSITION_GAP

    def geo(self, _, values):
        for value in values:
            require(re.fullmatch(r"[-\d.]+, ?[-\d.]+", value))
            longitude, latitude = map(float, value.split(","))
            require(abs(longitude) <= 180 and abs(latitude) <= 85.05112878)
            yield longitude, latitude

    def vector(self, _, values):
        require(all(math.isfinite(number) for value in values for number in value))
        return values

    def sort_value(self, field):
        if not self.values[field.name]:
            return None
        first = self.values[field.name][0]
        if field.type == "NUMERIC":
            return first
        if self.key.type == "HASH" and field.flags & {"SORTABLE", "UNF", "CASESENSITIVE"} == {"SORTABLE"}:
            first = first.lower()
        return first.encode()

    def distance(self, field, vector):
        distances = [vector_distance(field.metric, own, vector) for own in self.items[field.name]]
        return min(distances, default=None)


def documents_of(schema, keys):
    """The documents, and the number of keys that cannot be indexed."""
    documents, failures = [], 0
    for name, key in keys.items():
        if key.type == schema.source and name.startswith(tuple(schema.prefixes)):
            try:
                documents.append(Document(schema, name, key))
            except Unindexable:
                failures += 1
    return documents, failures


def vector_distance(metric, a, b):
    if metric == "L2":
        return sum((x - y) ** 2 for x, y in zip(a, b))
    product = sum(x * y for x, y in zip(a, b))
    if metric == "IP":
        return 1 - product
    lengths = math.hypot(*a) * math.hypot(*b)
    return 1 - product / lengths if lengths else 1


def earth_distance_m(a, b):
    (longitude_a, latitude_a), (longitude_b, latitude_b) = map(math.radians, a), map(math.radians, b)
    haversine = (math.sin((latitude_a - latitude_b) / 2) ** 2 +
                 math.cos(latitude_a) * math.cos(latitude_b) * math.sin((longitude_a - longitude_b) / 2) ** 2)
    return 2 * EARTH_RADIUS_M * math.asin(min(1, math.sqrt(haversine)))


@functools.cache
def edit_distance(a, b):
    if not a or not b:
        return len(a + b)
    return min(edit_distance(a[1:], b) + 1, edit_distance(a, b[1:]) + 1,
               edit_distance(a[1:], b[1:]) + (a[0] != b[0]))


# ---- clauses

def everything(_document, _documents):
    return 0


def any_item(field, fits):
    """A tag, number, point or vector of the field fits."""
    return lambda document, _: 0 if any(map(fits, document.items[field.name])) else None


def missing(field):
    return lambda document, _: 0 if document.values[field.name] is None else None


def among(names):
    return lambda document, _: 0 if document.name in names else None


def word(fields, fits):
    """fits(field, word) says which words count as this word. The score is BM25."""
    def frequency(document):
        return sum(field.weight for field in fields for _, own in document.items[field.name]
                   if fits(field, own))

    @functools.cache
    def statistics(documents):
        having = sum(frequency(other) > 0 for other in documents)
        return (math.log(1 + (len(documents) - having + 0.5) / (having + 0.5)),
                sum(other.length for other in documents) / len(documents))

    def clause(document, documents):
        own = frequency(document)
        if own == 0:
            return None
        rarity, average_length = statistics(documents)
        return rarity * own * 2.2 / (own + 1.2 * (0.25 + 0.75 * document.length / average_length))
    return clause


def exactly(wanted):
    return lambda _, own: own == wanted


def any_form_of(wanted):
    stem = STEMS.get(wanted, wanted)
    return lambda field, own: own == wanted if "NOSTEM" in field.flags else STEMS.get(own, own) == stem


def phrase(fields, words, slop=0, in_order=True):
    """Each of the words is a function as for word()."""
    score = all_of([word(fields, fits) for fits in words])

    def is_near(positions):
        return (len(set(positions)) == len(words) and max(positions) - min(positions) < len(words) + slop and
                (not in_order or list(positions) == sorted(positions)))

    def clause(document, documents):
        for field in fields:
            found = [[at for at, own in document.items[field.name] if fits(field, own)] for fits in words]
            if any(map(is_near, itertools.product(*found))):
                return score(document, documents)
        return None
    return clause


def all_of(clauses):
    def clause(*arguments):
        scores = [child(*arguments) for child in clauses]
        return None if None in scores else sum(scores)
    return clause


def any_of(clauses):
    def clause(*arguments):
        scores = [score for child in clauses if (score := child(*arguments)) is not None]
        return sum(scores) if scores else None
    return clause


def negated(child):
    return lambda *arguments: 0 if child(*arguments) is None else None


def optional(child):
    return lambda *arguments: child(*arguments) or 0


def weighted(child, weight):
    return lambda *arguments: None if (score := child(*arguments)) is None else score * weight


# ---- searches

@dataclass
class Json:
    """A text that must parse to this value."""
    value: object


@dataclass
class Hit:
    document: Document
    score: float
    distance: float | None


@dataclass
class Search:
    words: list = default(default_factory=list)  # of the command, after the index's name
    clause: object = everything
    ranks_by_text: bool = False
    dialect: int = 1
    distance_name: str = ""  # of KNN, or of a range that yields its distance
    distance_to: tuple = ()  # a field and a vector
    neighbours: int | None = None  # KNN's k
    sort_by: Field | str | None = None
    descending: bool = False
    offset: int = 0
    count: int = 10
    returned: dict | None = None  # for each name in the reply: a Field, a hash's field or the distance's name
    no_content: bool = False
    with_scores: bool = False

    def hits(self, schema, documents):
        """All hits, in the order of the reply."""
        hits, documents = [], frozenset(documents)
        for document in sorted(documents, key=lambda document: document.name.encode()):
            score = self.clause(document, documents)
            if score is not None:
                hits.append(Hit(document, schema.score * (score if self.ranks_by_text else 1),
                                document.distance(*self.distance_to) if self.distance_to else None))
        if self.neighbours is not None:
            nearest = sorted((hit for hit in hits if hit.distance is not None), key=lambda hit: hit.distance)
            hits = sorted(nearest[:self.neighbours], key=lambda hit: hit.document.name.encode())
        ordered = sorted((hit for hit in hits if self.order_value(hit) is not None), key=self.order_value,
                         reverse=self.descending or self.is_ordered_by_score())
        return ordered + [hit for hit in hits if self.order_value(hit) is None]

    def is_ordered_by_score(self):
        return self.sort_by is None and (self.neighbours is None or self.ranks_by_text)

    def order_value(self, hit):
        if isinstance(self.sort_by, Field):
            return hit.document.sort_value(self.sort_by)
        return hit.score if self.is_ordered_by_score() else hit.distance

    def content(self, hit):
        key = hit.document.key
        if self.returned is not None:
            content = {name: self.read(hit, source) for name, source in self.returned.items()}
        elif key.type == "HASH":
            content = {self.distance_name: hit.distance, **key.members}
        else:
            content = {self.distance_name: hit.distance,
                       "$": Json([key.members] if self.dialect >= 3 else key.members)}
        if self.returned is None and isinstance(self.sort_by, Field):
            content[self.sort_by.name] = self.read(hit, self.sort_by)
        return {name.encode(): value for name, value in content.items() if value is not None}

    def read(self, hit, source):
        key = hit.document.key
        if source == "__key":
            return hit.document.name.encode()
        if not isinstance(source, Field):
            return hit.distance if source == self.distance_name else key.members.get(source)
        if key.type == "HASH":
            return key.members.get(source.member)
        matches = source.matches(key)
        if self.dialect >= 3:
            return Json(matches) if matches else None
        if not matches or matches[0] is None:
            return None
        if isinstance(matches[0], bool):
            return b"%d" % matches[0]
        return matches[0].encode() if isinstance(matches[0], str) else Json(matches[0])
