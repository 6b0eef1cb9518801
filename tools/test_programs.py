#!/usr/bin/env python3
"""Prints the programs of the tests that ctest would run, as targets for ninja.

usage: test_programs.py BUILD [ARGUMENT...]

BUILD is a folder that CMake has configured; nothing in it need be built. The arguments are for ctest.
"""

import re
import subprocess
import sys
from pathlib import Path

ADDED = re.compile(r'^add_test\((?:\[=\[)?(.+?)(?:\]=\])? "([^"]+)"', re.MULTILINE)
LISTED = re.compile(r"^ *Test +#\d+: (.+)$", re.MULTILINE)


def names_of(build: Path, arguments: list[str]) -> set[str]:
    """The tests that ctest would run."""
    listed = subprocess.run(["ctest", "--test-dir", str(build), "-N", *arguments],
                            stdout=subprocess.PIPE, text=True, check=True).stdout
    return set(LISTED.findall(listed))


def program_of_each_test(build: Path) -> dict[str, Path]:
    """As seen from the build folder."""
    return {name: Path(program).relative_to(build)
            for file in (build / "tests").rglob("CTestTestfile.cmake")
            for name, program in ADDED.findall(file.read_text(encoding="utf-8"))}


def programs(build: Path, arguments: list[str]) -> set[str]:
    program_of = program_of_each_test(build)
    return {str(program_of[name]) for name in names_of(build, arguments)}


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    print("\n".join(sorted(programs(Path(sys.argv[1]).resolve(), sys.argv[2:]))))
