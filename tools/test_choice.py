#!/usr/bin/env python3
"""Says which tests of ctest `./dev test` runs for some paths, or for a pattern.

usage: test_choice.py BUILD --pattern PATTERN
       test_choice.py BUILD [--name NAME] PATH...

BUILD is a folder that CMake has configured. A path begins with tests/, and means the tests whose programs are
compiled from that file, or from a file in that folder. Each line of the output is one of these, with tabs:

    run   TEST  PROGRAM     a test to run, and its target for ninja
    slow  PATH              a test that is left out, and the path that runs it
"""

import argparse
import collections
import os
import re
import sys
from pathlib import Path

from test_programs import names_of, program_of_each_test

OBJECT = re.compile(r'/CMakeFiles/([^/]+)\.dir/\S+ -c (.+?)",$', re.MULTILINE)


class Tests:
    def __init__(self, build: Path):
        self.build = build
        self.programs = program_of_each_test(build)
        self.sources: dict[str, list[Path]] = collections.defaultdict(list)  # of each target
        for target, source in OBJECT.findall((build / "compile_commands.json").read_text(encoding="utf-8")):
            self.sources[target].append(Path(source))

    def sources_of(self, test: str) -> list[Path]:
        return self.sources[self.programs[test].name]

    def siblings_of(self, test: str) -> set[str]:
        """All tests of its program."""
        return {other for other, program in self.programs.items() if program == self.programs[test]}

    def path_of(self, test: str) -> str:
        """What runs this test alone: the file after which its program is named, or else their folder."""
        sources = self.sources_of(test)
        named = [source for source in sources if self.programs[test].name.endswith(source.stem)]
        path = named[0] if len(named) == 1 else sources[0].parent
        suffix = f"::{short_name(test)}" if len(self.siblings_of(test)) > 1 else ""
        return f"tests/{os.path.relpath(path, Path('tests').resolve())}{suffix}"

    def within(self, paths: list[Path]) -> set[str]:
        wanted = [path.resolve() for path in paths]
        return {test for test in self.programs
                if any(source.is_relative_to(path) for source in self.sources_of(test) for path in wanted)}


def short_name(test: str) -> str:
    return test.split("/")[-1]


def match(tests: Tests, pattern: str) -> tuple[set[str], set[str]]:
    """The quick tests that match, and the slow ones."""
    matching = names_of(tests.build, ["-R", pattern])
    quick = names_of(tests.build, ["-E", "^sim/", "-LE", "gate"]) | names_of(tests.build, ["-L", "quick"])
    return matching & quick, matching - quick


def split_by_gate(tests: Tests, found: set[str]) -> tuple[set[str], set[str]]:
    """All tests of a simulator take an hour. So if the gate runs some of them, the others are left out."""
    in_gate = names_of(tests.build, ["-L", "quick|gate"])
    slow = {test for test in found - in_gate if tests.siblings_of(test) & in_gate}
    return found - slow, slow


def choose_by_name(found: set[str], name: str) -> set[str]:
    named = {test for test in found if short_name(test) == name}
    if not named:
        accepted = ", ".join(sorted(map(short_name, found))) or "none"
        sys.exit(f"dev: no test there is named '{name}'; accepted: {accepted}")
    return named


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--pattern")
    parser.add_argument("--name")
    parser.add_argument("paths", type=Path, nargs="*")
    options = parser.parse_intermixed_args()
    tests = Tests(options.build.resolve())
    if options.pattern is not None:
        chosen, slow = match(tests, options.pattern)
    elif options.name:
        chosen, slow = choose_by_name(tests.within(options.paths), options.name), set()
    else:
        chosen, slow = split_by_gate(tests, tests.within(options.paths))
    for test in sorted(chosen):
        print("run", test, tests.programs[test], sep="\t")
    for test in sorted(slow):
        print("slow", tests.path_of(test), sep="\t")


if __name__ == "__main__":
    main()
