#!/usr/bin/env python3
"""Checks that each folder includes only headers of itself and of folders before it.

The linker checks the same for calls: see cmake/layer.cmake.
"""
import re
import sys
from pathlib import Path

NODE = ("node/os node/resp node/store node/rdb node/config node/security "
        "node/commands node/core node/bus node/replicas "
        "node/memory node/hotkeys node/requests node/access "
        "node/tracking+node/pubsub+node/transactions+node/scripts"
        "+node/observe node/control node/admin node/table node")

# From the ground up: a folder may use what stands before it in the first line that names it. Those
# joined by + may not use each other.
ORDER = [
    "base ring replication",
    "base ring node/os",
    "base node/resp",
    "base node/store",
    "base ring replication " + NODE,
    "base ring torc client/secure+client/rules client/engine client/api client/ring+client/examples",
]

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


def main() -> int:
    """Prints what is wrong; 1 if anything is."""
    wrong = wrong_includes(Path(__file__).resolve().parent.parent, ORDER)
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
