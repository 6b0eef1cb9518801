#!/usr/bin/env python3
"""Checks that each folder includes only headers of itself and of folders before it.

A large folder is split into rooms, which are in such an order too. In the folders of WITHOUT_CYCLES so are
the modules (a header and its source). The linker checks the order of folders for calls: see
cmake/layer.cmake.

It also checks that only one file calls the handlers of commands.
"""
import graphlib
import re
import sys
from pathlib import Path

BELOW_FEATURES = ("node/os node/resp node/store node/index node/config node/security node/watcher "
                  "node/commands node/memcached node/core node/bus node/flash node/replicas "
                  "node/compression node/hotkeys node/usage node/memory node/requests node/access")
NODE = (BELOW_FEATURES + " node/tracking+node/pubsub+node/scripts+node/transactions"
        "+node/observe+node/groups+node/tenants+node/search+node/memcached_port node/export "
        "node/persistence node/control node/rescue node/sentinel node/admin node/command_table node")

# From the ground up: a folder may use what stands before it in the first line that names it. Those
# joined by + may not use each other.
ORDER = [
    "base ring replication",
    "base ring node/os",
    "base rdb+node/resp node/store",
    "base ring replication rdb " + BELOW_FEATURES + " node/scripts node/transactions",
    "base ring replication rdb " + NODE,
    "base ring torc client/secure+client/rules client/engine client/api client/examples",
    "base ring rdb torc client/secure+client/rules client/engine client/api client/import client/ring",
]

ROOT = Path(__file__).resolve().parent.parent

# Each type of value has a room of its own, and knows no other type.
VALUE_TYPES = "+".join(f"types/{path.name}" for path in (ROOT / "node/store/types").iterdir()
                       if path.is_dir())

# The rooms of a folder, from the ground up and in the same notation. A dot is the folder itself. A room
# may use all that its folder may use, and whoever may use the folder may use all of its rooms.
ROOMS = {
    "ring": ". placement view gossip membership quorum settings interest diagnosis",
    "replication": ". disk",
    "node/store": ". algorithms compression table keys item eviction+rdb types " + VALUE_TYPES,
    "node/index": ". vectors schema query entries results aggregate",
    "node/commands": ". describe+shared key+string+hash+list+set+zset+stream+json+bloom+item",
    "node/core": "stats+sessions+scripts . slots hooks",
    "node/transactions": "batch plan blocking commit merge multi",
    "node/control": "thread slots health views membership . commands",
    "node/persistence": "files .",
    "node/requests": "execute machine replies fanout peer client commands",
    "client/ring": "shared model setup render verbs .",
}

WITHOUT_CYCLES = ["node/control", "node/requests"]

INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"')

# Other files may only compare a command's handler.
HANDLER_CALLER = "node/core/handler_call.h"
HANDLER_USE = re.compile(r"(?:->|\.)handler\b(?!\s*[!=]=)")


def allowed_in_order(order: list[str]) -> dict[str, set[str]]:
    """For each name those that it may use, itself among them."""
    allowed: dict[str, set[str]] = {}
    for line in order:
        before: set[str] = set()
        for group in line.split():
            for name in group.split("+"):
                allowed.setdefault(name, before | {name})
            before = before | set(group.split("+"))
    return allowed


def allowed_folders(order: list[str], rooms: dict[str, str]) -> dict[str, set[str]]:
    """For each folder and room those that it may include, itself among them."""
    def rooms_of(folder: str) -> dict[str, set[str]]:
        return {str(Path(folder, room)): {str(Path(folder, used)) for used in uses}
                for room, uses in allowed_in_order([rooms.get(folder, ".")]).items()}

    allowed: dict[str, set[str]] = {}
    for folder, uses in allowed_in_order(order).items():
        below = {room for used in uses - {folder} for room in rooms_of(used)}
        allowed.update({room: below | inside for room, inside in rooms_of(folder).items()})
    return allowed


def wrong_includes(root: Path, order: list[str], rooms: dict[str, str]) -> list[str]:
    """A line for each include of a header that the folder may not use."""
    allowed = allowed_folders(order, rooms)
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
    """A line if modules of the folder, in whichever of its rooms, include each other."""
    def module(path: Path) -> str:
        return str(path.relative_to(folder).with_suffix(""))

    uses: dict[str, set[str]] = {}
    for path in sorted((root / folder).rglob("*.[ch]")):
        name = module(path.relative_to(root))
        matches = map(INCLUDE.match, path.read_text(encoding="utf-8").splitlines())
        headers = [Path(match[1]) for match in matches if match is not None]
        used = {module(header) for header in headers if header.is_relative_to(folder)}
        uses.setdefault(name, set()).update(used - {name})
    try:
        graphlib.TopologicalSorter(uses).prepare()
    except graphlib.CycleError as error:
        return [f"{folder}/ has a cycle of includes: {' -> '.join(reversed(error.args[1]))}"]
    return []


def wrong_handler_calls(root: Path) -> list[str]:
    """A line for each place in node/ that calls a command's handler, or takes it to call it later."""
    wrong = []
    for path in sorted((root / "node").rglob("*.[ch]")):
        name = path.relative_to(root)
        if name == Path(HANDLER_CALLER):
            continue
        text = path.read_text(encoding="utf-8")
        for match in HANDLER_USE.finditer(text):
            number = text.count("\n", 0, match.start()) + 1
            wrong.append(f"{name}:{number}: only {HANDLER_CALLER} may call a handler")
    return wrong


def main() -> int:
    """Prints what is wrong; 1 if anything is."""
    wrong = wrong_includes(ROOT, ORDER, ROOMS) + wrong_handler_calls(ROOT)
    for folder in WITHOUT_CYCLES:
        wrong += include_cycle(ROOT, folder)
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
