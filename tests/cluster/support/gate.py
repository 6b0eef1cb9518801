"""Reads tests/gate.txt, which says what continuous integration runs."""

import fnmatch
import pathlib

LINES = (pathlib.Path(__file__).parents[2] / "gate.txt").read_text().splitlines()
ADDED, LEFT_OUT = ([line[2:] for line in LINES if line.startswith(sign)] for sign in ("+ ", "- "))


def matches(test, pattern):
    return fnmatch.fnmatchcase(test, pattern.replace("[", "[[]"))


def has(test, is_failover):
    if is_failover:
        return any(matches(test, pattern) for pattern in ADDED)
    return not any(matches(test, pattern) for pattern in LEFT_OUT)
