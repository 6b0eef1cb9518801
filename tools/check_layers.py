#!/usr/bin/env python3
"""Checks that each folder includes only headers of itself and of folders before it.

In the folders of WITHOUT_CYCLES the modules (a header and its source) are in such an order too.
The linker checks the same for calls: see cmake/layer.cmake.
"""
import graphlib
import re
import sys
from pathlib import Path

NODE = ("node/os node/resp node/store node/rdb node/config node/security "
        "node/commands node/core node/bus node/replicas node/disk "
        "node/memory node/hotkeys node/requests node/access "
        "node/tracking+node/pubsub+node/transactions+node/scripts"
        "+node/observe+node/groups node/export node/control node/sentinel node/admin node/table node")

# From the ground up: a folder may use what stands before it in the first line that names it. Those
# joined by + may not use each other.
ORDER = [
    "base ring replication",
    "base ring node/os",
    "base node/resp",
    "base node/store",
    "base rdb",
    "base ring replication rdb " + NODE,
    "base ring torc client/secure+client/rules client/engine client/api client/examples",
    "base ring rdb torc client/secure+client/rules client/engine client/api client/import client/ring",
]

WITHOUT_CYCLES = ["node/requests"]

INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"')


def allowed_folders(order: list[str]) -> dict[str, set[str]]:
    """For each folder those it may include, itself among them."""
    allowed: dict[str, set[str]] = {}
    for line in order:
        before: set[str] = set()
        for group in line.split():
            for folder in group.split("+"):
                allowed.setdefault(folder, before | {folder})
            before = before | set(group.split("+"))
    return allowed


def wrong_includes(root: Path, order: list[str]) -> list[str]:
    """A line for each include of a header that the folder may not use."""
    allowed = allowed_folders(order)
    wrong = []
    for folder in allowed:
        for path in sorted((root / folder).glob("*.[ch]")):
            for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
                match = INCLUDE.match(line)
                if match is not None and str(Path(match[1]).parent) not in allowed[folder]:
                    name = path.relative_to(root)
                    wrong.append(f"{name}:{number}: {folder}/ may not include {match[1]}")
    return wrong


def include_cycle(root: Path, folder: str) -> list[str]:
    """A line if modules of the folder include each other."""
    uses: dict[str, set[str]] = {}
    for path in sorted((root / folder).glob("*.[ch]")):
        matches = map(INCLUDE.match, path.read_text(encoding="utf-8").splitlines())
        headers = [Path(match[1]) for match in matches if match is not None]
        uses.setdefault(path.stem, set()).update(
            header.stem for header in headers if str(header.parent) == folder and header.stem != path.stem)
    try:
        graphlib.TopologicalSorter(uses).prepare()
    except graphlib.CycleError as error:
        return [f"{folder}/ has a cycle of includes: {' -> '.join(reversed(error.args[1]))}"]
    return []


def main() -> int:
    """Prints what is wrong; 1 if anything is."""
    root = Path(__file__).resolve().parent.parent
    wrong = wrong_includes(root, ORDER)
    for folder in WITHOUT_CYCLES:
        wrong += include_cycle(root, folder)
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
