"""What the JSON commands reply and do, on Python's values. It follows Redis's manual and the tests of
redis-py, not Torc's code. Where they are silent, docs/json.md and node/store/types/json/README.md decide.

A command is a method. Its arguments are Python's values, and Paths of json_paths.py. Its result is a reply:
None, a number, bytes, a list, a Status or a Text. An error is raised as Refused."""

import copy
import json
import math
from dataclasses import dataclass

from json_paths import Match, Path, find, is_number

ROOT = Path(".", [], is_legacy=True)  # if a command is given no path
KINDS = {type(None): b"null", bool: b"boolean", int: b"integer", float: b"number", str: b"string",
         list: b"array", dict: b"object"}
OTHER_TYPE = object()  # the value of a key that holds no document
ERROR = object()


class Refused(Exception):
    """With a part of the error's text, where the manual gives the text."""


@dataclass
class Status:
    text: str


@dataclass
class Text:
    """JSON text in a bulk string. Floats may be spelled in another way than Python's."""

    text: str


OK = Status("OK")


def dumps(value):
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def formatted(value, indent, newline, space, depth=0):
    if not isinstance(value, (list, dict)) or not value:
        return dumps(value)
    pairs = ([(dumps(name) + ":" + space, child) for name, child in value.items()] if isinstance(value, dict)
             else [("", child) for child in value])
    lines = [newline + indent * (depth + 1) + label + formatted(child, indent, newline, space, depth + 1)
             for label, child in pairs]
    opening, closing = "{}" if isinstance(value, dict) else "[]"
    return opening + ",".join(lines) + newline + indent * depth + closing


def identical(a, b):
    """As JSON.ARRINDEX compares: 3 is not 3.0."""
    return json.dumps(a, sort_keys=True) == json.dumps(b, sort_keys=True)


def merged(target, patch):
    """RFC 7396."""
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    result = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name), value)
    return result


def outermost(matches):
    """Each place once, without the places inside other matches."""
    places = {match.route: match for match in matches}
    return [match for route, match in places.items()
            if not any(route[:depth] in places for depth in range(len(route)))]


def size_in_bytes(text):
    return len(text.encode())


def of_type(*types):
    return lambda value: type(value) in types


class Model:
    def __init__(self):
        self.keys = {}
        self.protocol = 2

    def exists(self, key):
        if self.keys.get(key) is OTHER_TYPE:
            raise Refused()
        return key in self.keys

    def find(self, key, segments):
        if not self.exists(key):
            raise Refused()
        root = Match(self.keys, key)
        return find(segments, root, root)

    def read(self, key, path, fits, answer, no_key=None, no_match=ERROR):
        """A legacy path answers for its first match. `no_key` and `no_match` are its other replies."""
        if not path.is_legacy:
            values = [match.value for match in self.find(key, path.segments)]
            return [answer(value) if fits(value) else None for value in values]
        matches = self.find(key, path.segments) if self.exists(key) else None
        if matches and fits(matches[0].value):
            return answer(matches[0].value)
        reply = no_key if matches is None else ERROR if matches else no_match
        if reply is ERROR:
            raise Refused()
        return reply

    def change(self, key, path, fits, change):
        """change(value) gives a function that makes the change at a Match, and the reply. All are asked
        before anything changes. A legacy path changes every match that fits, and answers for the last."""
        matches = self.find(key, path.segments)
        changes = {match.route: (match, *change(match.value)) for match in matches if fits(match.value)}
        if path.is_legacy and not changes:
            raise Refused()
        for match, apply, _ in sorted(changes.values(), key=lambda each: -len(each[0].route)):
            apply(match)
        if path.is_legacy:
            return next(changes[match.route][2] for match in reversed(matches) if match.route in changes)
        return [changes[match.route][2] if match.route in changes else None for match in matches]

    def replace(self, key, path, fits, new_value, answer):
        def change(value):
            new = new_value(value)
            return lambda match: match.holder.__setitem__(match.key, new), answer(new)
        return self.change(key, path, fits, change)

    def put(self, key, path, new_value, condition=None):
        """JSON.SET and JSON.MERGE. new_value(old) is asked for each place."""
        if not self.exists(key):
            if condition == "XX":
                return None
            if path.segments:
                raise Refused("new objects must be created at the root")
            self.keys[key] = new_value(None)
            return OK
        matches = self.find(key, path.segments)
        if condition == ("NX" if matches else "XX"):
            return None
        for match in outermost(matches):
            match.holder[match.key] = new_value(match.value)
        if matches:
            return OK
        if not path.is_singular:
            raise Refused("wrong static path")
        last = path.segments[-1].key
        if isinstance(last, int):
            raise Refused("index out of")
        for parent in self.find(key, path.segments[:-1]):
            if isinstance(parent.value, dict):
                parent.value[last] = new_value(None)
                return OK
        return None

    def set(self, key, path, value, condition=None):
        return self.put(key, path, lambda _: copy.deepcopy(value), condition)

    def merge(self, key, path, patch):
        return self.put(key, path, lambda old: merged(old, patch))

    def mset(self, *triples):
        trial = Model()
        for key, _, _ in triples:
            if self.exists(key):
                trial.keys[key] = copy.deepcopy(self.keys[key])
        try:
            if any(trial.set(*triple) is None for triple in triples):
                raise Refused()
        except Refused:
            if len({key for key, _, _ in triples}) > 1:
                raise Refused() from None  # each slot is tried alone, so the error may be a later triple's
            raise
        self.keys.update(trial.keys)
        return OK

    def get(self, key, *paths, form=None):
        if not self.exists(key):
            return None
        paths = paths or [ROOT]
        values = {path.text: [match.value for match in self.find(key, path.segments)] for path in paths}
        if all(path.is_legacy for path in paths):
            if not all(values.values()):
                raise Refused("does not exist")
            values = {text: found[0] for text, found in values.items()}
        result = values if len(paths) > 1 else values[paths[0].text]
        return Text(formatted(result, *form) if form else dumps(result))

    def mget(self, keys, path):
        def one(key):
            try:
                return self.get(key, path)
            except Refused:
                return None
        return [one(key) for key in keys]

    def delete(self, key, path=ROOT):
        matches = outermost(self.find(key, path.segments)) if self.exists(key) else []
        for match in sorted(matches, key=lambda match: -match.key if isinstance(match.key, int) else 0):
            del match.holder[match.key]
        if matches and self.keys.get(key) in ([], {}):
            del self.keys[key]
        return len(matches)

    def clear(self, key, path=ROOT):
        matches = outermost([match for match in self.find(key, path.segments)
                             if type(match.value) in (list, dict, int, float) and match.value])
        for match in matches:
            match.holder[match.key] = 0 if is_number(match.value) else type(match.value)()
        return len(matches)

    def type(self, key, path=ROOT):
        reply = None
        if self.exists(key):
            reply = self.read(key, path, lambda _: True, lambda value: KINDS[type(value)], no_match=None)
        return [reply] if self.protocol == 3 else reply

    def in_resp(self, value):
        if isinstance(value, dict):
            members = [(name.encode(), self.in_resp(child)) for name, child in value.items()]
            return [Status("{"), *(part for member in members for part in member)]
        if isinstance(value, list):
            return [Status("["), *map(self.in_resp, value)]
        if isinstance(value, bool):
            return Status(dumps(value))
        return value.encode() if isinstance(value, str) else self.number_reply(value)

    def number_reply(self, value):
        """RESP has no integers above 2**63 - 1."""
        return float(value) if isinstance(value, int) and value >= 2**63 else value

    def resp(self, key, path=ROOT):
        return self.read(key, path, lambda _: True, self.in_resp) if self.exists(key) else None

    def strlen(self, key, path=ROOT):
        return self.read(key, path, of_type(str), size_in_bytes)

    def arrlen(self, key, path=ROOT):
        return self.read(key, path, of_type(list), len)

    def objlen(self, key, path=ROOT):
        return self.read(key, path, of_type(dict), len, no_match=None)

    def objkeys(self, key, path=ROOT):
        return self.read(key, path, of_type(dict), lambda value: list(map(str.encode, value)), no_match=None)

    def arrindex(self, key, path, wanted, start=0, stop=0):
        def position(array):
            first = min(start, max(len(array) - 1, 0))  # "out-of-range indexes round to the array's ends"
            return next((index for index in range(len(array))[first:stop or None]
                         if type(array[index]) is type(wanted) and identical(array[index], wanted)), -1)
        return self.read(key, path, of_type(list), position, no_key=ERROR)

    def toggle(self, key, path):
        reply = self.replace(key, path, of_type(bool), lambda value: not value, int)
        return dumps(bool(reply)).encode() if path.is_legacy else reply

    def strappend(self, key, path, more):
        return self.replace(key, path, of_type(str), lambda text: text + more, size_in_bytes)

    def calculate(self, key, path, operation):
        def result(value):
            new = operation(value)
            if isinstance(new, int) and not -2**63 <= new < 2**64:
                new = float(new)
            if not math.isfinite(new):
                raise Refused()
            return new
        if self.protocol == 2:
            return Text(dumps(self.replace(key, path, is_number, result, lambda new: new)))
        return self.replace(key, Path(path.text, path.segments, False), is_number, result, self.number_reply)

    def numincrby(self, key, path, number):
        return self.calculate(key, path, lambda value: value + number)

    def nummultby(self, key, path, number):
        return self.calculate(key, path, lambda value: value * number)

    def splice(self, key, path, plan):
        """plan(array) gives a slice, the values that replace it, and the reply."""
        def change(array):
            part, values, reply = plan(array)
            return lambda _: array.__setitem__(part, copy.deepcopy(values)), reply
        return self.change(key, path, of_type(list), change)

    def arrappend(self, key, path, *values):
        def plan(array):
            return slice(len(array), None), values, len(array) + len(values)
        return self.splice(key, path, plan)

    def arrinsert(self, key, path, index, *values):
        def plan(array):
            if not -len(array) <= index <= len(array):
                raise Refused("index out of bounds")
            return slice(index, index), values, len(array) + len(values)
        return self.splice(key, path, plan)

    def arrpop(self, key, path=ROOT, index=-1):
        def plan(array):
            at = max(0, min(index + len(array) if index < 0 else index, len(array) - 1))
            return slice(at, at + 1), [], Text(dumps(array[at])) if array else None
        return self.splice(key, path, plan)

    def arrtrim(self, key, path, start, stop):
        def change(array):
            kept = slice(start, max(stop + len(array) if stop < 0 else stop, 0) + 1)
            return lambda _: array.__setitem__(slice(None), array[kept]), len(array[kept])
        return self.change(key, path, of_type(list), change)
