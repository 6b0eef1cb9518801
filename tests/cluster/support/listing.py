"""Says which tests in Python `./dev test` runs for some paths, or for a pattern.

    listing.py --pattern PATTERN FOLDER...
    listing.py PATH[::NAME]...

Each line of the output is one of these, with tabs:

    run   TEST  steady|failover  [old]     a test to run; `old` if it needs the programs of the last release
    slow  PATH                             a test that matches, but is left out, and its file
"""

import argparse
import contextlib
import io
import os
import re
import sys

import pytest

import gate
from torc_cluster import ROOT


class Unimported(pytest.File):
    """A file that the gate leaves out may import what is not installed. It has no quick tests, so the names
    of its functions are enough."""

    def collect(self):
        for name in re.findall(r"^def (test_\w+)", self.path.read_text(), re.MULTILINE):
            yield Name.from_parent(self, name=name)


class Name(pytest.Item):
    def runtest(self):
        raise NotImplementedError


def is_in_quick_tier(item):
    return "quick" in gate.kinds_of(item) and gate.has(item) and item.path.parents[1].name == "cluster"


class Listing:
    def __init__(self, only_quick):
        self.only_quick = only_quick
        self.lines = []

    def pytest_pycollect_makemodule(self, module_path, parent):
        if self.only_quick and not gate.has_file(module_path):
            return Unimported.from_parent(parent, path=module_path)
        return None

    def pytest_collection_finish(self, session):
        self.lines = ["\t".join(self.fields_of(item)) for item in session.items]

    def fields_of(self, item):
        if self.only_quick and not is_in_quick_tier(item):
            return ["slow", str(item.path.relative_to(ROOT))]
        old = "old" if item.get_closest_marker("last_release") else ""
        kind = "failover" if item.get_closest_marker("failover") else "steady"
        return ["run", f"tests/{item.nodeid}", kind, old]


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--pattern", default="")
    parser.add_argument("paths", nargs="+")
    options = parser.parse_args()
    os.chdir(ROOT)
    listing, said = Listing(only_quick=bool(options.pattern)), io.StringIO()
    with contextlib.redirect_stdout(said), contextlib.redirect_stderr(said):
        status = pytest.main(["-qq", "-p", "no:cacheprovider", "--collect-only", "-k", options.pattern,
                              *options.paths], plugins=[listing])
    if options.pattern and status == pytest.ExitCode.USAGE_ERROR and "'-k'" in said.getvalue():
        return  # a regular expression, which only ctest reads
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        sys.exit(said.getvalue().strip())
    for line in listing.lines:
        print(line)


if __name__ == "__main__":
    main()
