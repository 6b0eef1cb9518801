"""Reads tests/gate.txt, which says what continuous integration runs."""

import fnmatch
import pathlib

TESTS = pathlib.Path(__file__).parents[2]
RULES = [line.split() for line in (TESTS / "gate.txt").read_text().splitlines() if line[:1] in ("+", "-")]
FILES_LEFT_OUT = [name for _, name in RULES if not name.startswith("@")]
KINDS = {name[1:]: sign == "+" for sign, name in RULES if name.startswith("@")}  # in the file's order


def has_file(path):
    return not any(fnmatch.fnmatchcase(str(path), f"{TESTS}/{pattern}") for pattern in FILES_LEFT_OUT)


def parameter(item, name):
    return item.callspec.params.get(name) if hasattr(item, "callspec") else None


def is_case(item, pattern):
    """The pattern leaves out what the mark `counted` adds to an id."""
    if measure := parameter(item, "measure"):
        pattern += f"-{measure}"
    return hasattr(item, "callspec") and fnmatch.fnmatchcase(item.callspec.id, pattern)


def marks_of(item):
    """A mark with `cases` counts only for the cases whose ids match one of these patterns."""
    return [mark for mark in item.iter_markers()
            if "cases" not in mark.kwargs or any(is_case(item, pattern) for pattern in mark.kwargs["cases"])]


def kinds_of(item):
    return {mark.name for mark in marks_of(item)}


def has(item):
    kinds = kinds_of(item)
    return has_file(item.path) and [True, *(added for kind, added in KINDS.items() if kind in kinds)][-1]
