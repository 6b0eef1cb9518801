"""JSONPath for the model of JSON: random paths, their text, and what they match. A path is made as a tree, so
this file needs no parser. It follows RFC 9535 and Redis's manual, not Torc's code."""

import json
import operator
import re
from dataclasses import dataclass

ORDERS = {"<": operator.lt, "<=": operator.lt, ">": operator.gt, ">=": operator.gt}
PATTERNS = ["a", "^a", "b$", "(?i)A.", "[a-c]+", "é|x", "^$", "a{2,}"]  # mean the same to Python


@dataclass(frozen=True, eq=False)
class Match:
    """A place in a document: `holder[key]`. The root's holder is the dict of all keys."""

    holder: object
    key: object
    route: tuple = ()  # the keys from the root on

    @property
    def value(self):
        return self.holder[self.key]

    def child(self, key):
        return Match(self.value, key, (*self.route, key))

    def children(self):
        value = self.value
        keys = value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ()
        return [self.child(key) for key in keys]

    def with_descendants(self):
        yield self
        for child in self.children():
            yield from child.with_descendants()


def is_number(value):
    return type(value) in (int, float)


def equal(a, b):
    """As the RFC compares. Python alone would take True for 1."""
    if is_number(a) and is_number(b):
        return a == b
    if type(a) is not type(b):
        return False
    if isinstance(a, list):
        return len(a) == len(b) and all(map(equal, a, b))
    if isinstance(a, dict):
        return a.keys() == b.keys() and all(equal(a[name], b[name]) for name in a)
    return a == b


def compares(sign, a, b):
    if sign in ("=~", "search", "match"):
        find = re.fullmatch if sign == "match" else re.search
        return isinstance(a, str) and find(b.replace("$", r"\Z"), a) is not None
    if sign == "!=":
        return not equal(a, b)
    ordered = is_number(a) and is_number(b) or isinstance(a, str) and isinstance(b, str)
    return "=" in sign and equal(a, b) or sign in ORDERS and ordered and ORDERS[sign](a, b)


@dataclass
class Term:
    """A selector, a condition or an operand: its text, and a function of the current Match and the root's."""

    text: str
    run: object
    key: object = None  # of a selector that is a name or an index


@dataclass
class Segment:
    selectors: list
    descends: bool

    @property
    def key(self):
        return self.selectors[0].key if len(self.selectors) == 1 and not self.descends else None


def find(segments, start, root):
    matches = [start]
    for segment in segments:
        if segment.descends:
            matches = [below for match in matches for below in match.with_descendants()]
        matches = [found for match in matches for selector in segment.selectors
                   for found in selector.run(match, root)]
    return matches


@dataclass
class Path:
    text: str
    segments: list
    is_legacy: bool

    @property
    def is_singular(self):
        return all(segment.key is not None for segment in self.segments)

    def __str__(self):
        return self.text


class PathMaker:
    """Makes paths that mostly follow a given document, so that they match something."""

    def __init__(self, rng, names, scalar):
        self.rng, self.names, self.scalar = rng, names, scalar

    def chance(self, probability):
        return self.rng.random() < probability

    def quoted(self, text):
        written = json.dumps(text, ensure_ascii=self.chance(0.5))
        if self.chance(0.5):
            return written
        return "'" + written[1:-1].replace('\\"', '"').replace("'", "\\'") + "'"

    def name(self, near):
        name = self.rng.choice(list(near) if near and isinstance(near, dict) and self.chance(0.8)
                               else self.names)
        return Term(self.quoted(name), key=name, run=lambda match, _: (
            [match.child(name)] if isinstance(match.value, dict) and name in match.value else []))

    def bound(self, near):
        size = len(near) if isinstance(near, list) else 1
        return self.rng.randint(-size - 1, size)

    def index(self, near):
        index = self.bound(near)
        return Term(str(index), key=index, run=lambda match, _: (
            [match.child(index % len(match.value))]
            if isinstance(match.value, list) and -len(match.value) <= index < len(match.value) else []))

    def slice(self, near):
        start, end = (self.bound(near) if self.chance(0.7) else None for _ in range(2))
        step = self.rng.choice([None, None, 1, 2, 3, 100, -1, -2, 0])
        text = ":".join("" if part is None else str(part) for part in (start, end, step))
        return Term(text.removesuffix(":"), lambda match, _: (
            match.children()[start:end:step] if isinstance(match.value, list) and step != 0 else []))

    def query(self, near, singular=False):
        """Its run gives values. A query from the root is singular, or the model would be too slow."""
        from_root = self.chance(0.1)
        segments = self.segments(None if from_root else near, self.rng.choice([0, 1, 1, 2]),
                                 0 if singular or from_root else 0.15, filters=False)
        return Term(("$" if from_root else "@") + self.text_of(segments), lambda match, root: [
            found.value for found in find(segments, root if from_root else match, root)])

    def operand(self, near):
        kind = self.rng.choice(["query"] * 7 + ["length", "count", "value"])
        query = self.query(near, singular=kind == "length")
        function = {"length": lambda values: [len(v) for v in values if isinstance(v, (str, list, dict))],
                    "count": lambda values: [len(values)],
                    "value": lambda values: values if len(values) == 1 else []}.get(kind)
        return Term(f"{kind}({query.text})", lambda *at: function(query.run(*at))) if function else query

    def literal(self, value):
        return Term(self.quoted(value) if isinstance(value, str) else json.dumps(value), lambda *_: [value])

    def comparison(self, near):
        sign = self.rng.choice(["==", "==", "!=", *ORDERS, "=~", "match", "search"])
        if sign in ("=~", "match", "search"):
            left, right = self.query(near, singular=sign != "=~"), self.literal(self.rng.choice(PATTERNS))
        else:
            left = self.operand(near)
            right = self.operand(near) if self.chance(0.2) else self.literal(self.scalar())
        blank = self.rng.choice(["", " "])
        text = (f"{sign}({left.text},{blank}{right.text})" if sign.isalpha()
                else blank.join([left.text, sign, right.text]))
        return Term(text, lambda *at: any(compares(sign, a, b)
                                          for a in left.run(*at) for b in right.run(*at)))

    def condition(self, near, depth=0):
        kind = self.rng.choice(["compare"] * 4 + ["exists"] + ["!", "&&", "||"] * (depth < 2))
        if kind == "compare":
            return self.comparison(near)
        if kind == "exists":
            return self.query(near)
        first, second = self.condition(near, depth + 1), self.condition(near, depth + 1)
        if kind == "!":
            return Term(f"!({first.text})", lambda *at: not first.run(*at))
        combine = all if kind == "&&" else any
        return Term(f"({first.text} {kind} {second.text})",
                    lambda *at: combine(part.run(*at) for part in (first, second)))

    def some_child(self, near):
        children = list(near.values()) if isinstance(near, dict) else near if isinstance(near, list) else []
        return self.rng.choice(children) if children else None

    def filter(self, near):
        condition = self.condition(self.some_child(near))
        return Term(self.rng.choice(["?%s", "?(%s)"]) % condition.text,
                    lambda match, root: [child for child in match.children() if condition.run(child, root)])

    def selector(self, near, several, filters):
        if self.chance(several):
            kinds = ["*", "*"] + ["slice"] * 2 * isinstance(near, list) + ["filter"] * 2 * filters
            kind = self.rng.choice(kinds)
            return Term("*", lambda match, _: match.children()) if kind == "*" else getattr(self, kind)(near)
        return self.index(near) if isinstance(near, list) != self.chance(0.03) else self.name(near)

    def segments(self, near, count, several, filters=True):
        """`several`: the chance of a selector that may match several values."""
        segments = []
        while len(segments) < count and (isinstance(near, (list, dict)) or self.chance(0.1)):
            selectors = [self.selector(near, several, filters) for _ in range(1 + self.chance(several / 4))]
            descends = self.chance(several / 3) and not any(segment.descends for segment in segments)
            segments.append(Segment(selectors, descends))
            if selectors[0].key is None:
                near = self.some_child(near)
            else:
                near = next((match.value for match in selectors[0].run(Match([near], 0), None)), None)
        return segments

    def text_of(self, segments):
        text = ""
        for segment in segments:
            first = segment.selectors[0]
            short = first.key if isinstance(first.key, str) else first.text if first.text == "*" else ""
            if len(segment.selectors) == 1 and re.fullmatch(r"[\w*-]+", short) and self.chance(0.8):
                text += (".." if segment.descends else ".") + short
            else:
                dots = ".." if segment.descends else "." * self.chance(0.1)
                text += dots + "[" + ",".join(selector.text for selector in segment.selectors) + "]"
        return text

    def path(self, document, is_legacy):
        several = self.rng.choice([0, 0, 0.2] if is_legacy else [0, 0.3, 0.6])
        segments = self.segments(document, self.rng.choice([0, 1, 1, 1, 2, 2, 2, 3, 3, 5]), several)
        text = self.text_of(segments)
        if not is_legacy:
            return Path("$" + text, segments, False)
        may_drop_dot = re.match(r"\.[^.]", text) and self.chance(0.3)
        return Path(text[1:] if may_drop_dot else text or ".", segments, True)
