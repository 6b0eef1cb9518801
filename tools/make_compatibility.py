#!/usr/bin/env python3
"""Makes docs/compatibility.md: what becomes of each command and each configuration name of Redis.

usage: make_compatibility.py [--check]    --check: writes nothing; ends with 1 if the page is out of date

The commands of Torc come from node/table/, its configuration names from node/config/, those of Redis
from tools/redis_names.txt, and what differs on purpose from tools/compatibility_notes.txt.
"""

import re
import sys
import textwrap
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs" / "compatibility.md"
WIDTH = 112

HEAD = """# Compatibility with Redis

<!-- Made by tools/make_compatibility.py from the command table. Change its notes, not this page. -->

This is what becomes of each command and each configuration name of Redis 7.4. In RESP2 and RESP3, a command
that is listed here takes Redis's arguments and options, and gives Redis's replies and errors, except for what
its line says.

Torc also has some [commands of Redis 8 and Valkey 9](#commands-of-redis-8-and-valkey-9). It accepts the
options of both. Where the two reply differently, mostly in errors, Torc follows Redis 8.8.

"""
REACHES = {
    "any slots": ("Any node answers. The keys may be in any slots, and the command is atomic.",
                  "All keys must be in one slot. Only the node that leads it answers, others reply "
                  "`-MOVED`."),
    "all slots": ("The keys may be in any slots. On several slots the command is not atomic, but in `MULTI`.",
                  "The same."),
    "cluster": ("The command means all nodes.", "It means this node."),
    "node": ("It means the node that you ask.", "The same."),
}

GROUPS = {
    "string": "Strings", "generic": "Keys", "list": "Lists", "hash": "Hashes", "set": "Sets",
    "sorted-set": "Sorted sets", "stream": "Streams", "bitmap": "Bitmaps", "hyperloglog": "HyperLogLogs",
    "geo": "Geo", "pubsub": "Pub/sub", "transactions": "Transactions", "scripting": "Scripts and functions",
    "connection": "Connection", "server": "Server", "cluster": "Cluster",
    "newer": "Commands of Redis 8 and Valkey 9",
}

ROW = re.compile(r'\{"([a-z._|-]+)",\s*(-?\d+),\s*([A-Z_|\s0]+),\s*(ROUTE_\w+),\s*([\w, -]+?),\s*(GROUP_\w+),'
                 r'\s*(\w+),\s*((?:"[^"]*"\s*)+)')
REFUSED_ROW = re.compile(r'PLACED_BY_HAND\("([a-z-]+)", -?\d+,\s*"Refused: ([^"]*)",')


@dataclass
class Command:
    reach: str
    summary: str
    internal: bool = False
    container: bool = False
    refused: bool = False


@dataclass
class Redis:
    groups: dict[str, dict[str, str]] = field(default_factory=dict)  # group -> command -> its options
    names: list[str] = field(default_factory=list)  # of the configuration


def reach_of(route: str, flags: str) -> str:
    if route == "ROUTE_SLOT" or "SCRIPT" in flags or "KEY_STREAMS" in flags:
        return "any slots"
    if route.startswith("ROUTE_SPLIT"):
        return "all slots"
    return "cluster" if route.startswith("ROUTE_ALL") else "node"


def read_table() -> dict[str, Command]:
    """By name, as clients write it."""
    paths = sorted((ROOT / "node" / "table").glob("*.c"))
    source = "".join(path.read_text(encoding="utf-8") for path in paths)
    commands = {}
    for name, _, flags, route, _, _, handler, summary in ROW.findall(source):
        reach = reach_of(route, flags)
        # The handlers of these pass them on to all nodes.
        reach = "cluster" if name in ("swapdb", "monitor", "slowlog|get", "clusterscan") else reach
        reach = "cluster" if handler in ("hotkeys_command", "commandlog_get_command") else reach
        summary = "".join(re.findall(r'"([^"]*)"', summary))
        refused = handler == "refused_command"
        commands[name.upper().replace("|", " ")] = Command(
            reach, summary.replace("Refused", "refused").rstrip(".") if refused else summary,
            "COMMAND_INTERNAL" in flags, handler == "NULL", refused)
    for name, reason in REFUSED_ROW.findall(source):
        commands["CLUSTER " + name.upper()] = Command("node", f"refused: {reason.rstrip('.')}", refused=True)
    written = len(re.findall(r'\{"[a-z]|PLACED_BY_HAND\("', source))
    if written != len(commands):
        sys.exit(f"make_compatibility: {written} rows in the command table, {len(commands)} understood")
    return commands


def read_redis() -> Redis:
    redis = Redis()
    group = ""
    for line in (ROOT / "tools" / "redis_names.txt").read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            group = line.strip("[]")
        elif line and not line.startswith("#") and group == "configuration":
            redis.names.append(line)
        elif line and not line.startswith("#"):
            name, _, options = line.partition(": ")
            redis.groups.setdefault(group, {})[name] = options
    return redis


def read_notes(known: set[str]) -> dict[str, str]:
    notes = {}
    for line in (ROOT / "tools" / "compatibility_notes.txt").read_text(encoding="utf-8").splitlines():
        if not line or line[0] in "#[":
            continue
        names, _, text = line.partition(": ")
        for name in names.split(", "):
            if name not in known:
                sys.exit(f"make_compatibility: the notes name {name}, which Redis does not have")
            notes[name] = text
    return notes


def listed(names: list[str]) -> str:
    text = ", ".join(f"`{name}`".replace(" ", "~") for name in names)
    return textwrap.fill(text, WIDTH, break_long_words=False, break_on_hyphens=False).replace("~", " ")


def group_text(title: str, theirs: dict[str, str], ours: dict[str, Command], notes: dict[str, str]) -> str:
    text = f"## {title}\n\n"
    there = [name for name in theirs if name in ours]
    missing = [name for name in theirs if name not in ours]
    if there:
        text += "| command | options | reach | difference |\n|---|---|---|---|\n"
    for name in there:
        command = ours[name]
        note = command.summary if command.refused else notes.get(name, "")
        text += f"| {name} | {theirs[name]} | {command.reach} | {note} |\n"
    if missing:
        text += ("\n" if there else "") + "Not there yet:\n" + listed(missing) + ".\n"
        text += "".join(f"\n{notes[name]}\n" for name in missing if name in notes)
    return text + "\n"


def own_text(ours: dict[str, Command], theirs: set[str]) -> str:
    text = "## Other commands\n\n| command | reach | what it does |\n|---|---|---|\n"
    for name, command in sorted(ours.items()):
        if name not in theirs and not command.internal and not command.container:
            text += f"| {name} | {command.reach} | {command.summary} |\n"
    return text + "\n"


def strings(source: str, array: str) -> list[str]:
    match = re.search(rf"\b{array}\[\] = \{{(.*?)\n\}};", source, re.DOTALL)
    if match is None:
        sys.exit(f"make_compatibility: there is no array named {array}")
    return re.findall(r'"([^"]*)"', match[1])


def configuration_text(names: list[str]) -> str:
    folder = ROOT / "node" / "config"
    own = set(re.findall(r'\.name = "([^"]+)"', (folder / "config_table.c").read_text(encoding="utf-8")))
    config = (folder / "config.c").read_text(encoding="utf-8")
    others = strings(config, "aliases")
    aliases = dict(zip(others[::2], others[1::2]))
    redis_names = (folder / "redis_names.c").read_text(encoding="utf-8")
    idle, needed = strings(redis_names, "idle"), strings(redis_names, "needed")
    text = ("## Configuration\n\nThese names have an effect in a `redis.conf`. `man torc-node` says what "
            "each option does.\n\n| name in Redis | option of Torc |\n|---|---|\n")
    for name in names:
        if name in ("include", "user"):
            text += f"| `{name}` | the same, in a file |\n"
        elif name in own or name in aliases:
            text += f"| `{name}` | `{aliases.get(name, name)}` |\n"
    text += ("\n**No effect**, because Torc does not have what they tune. They are accepted, and the node "
             "says so:\n")
    text += listed([name for name in names if name in idle and name not in own]) + ".\n"
    text += ("\n**Refused**, because a node without them would be open to others, or not do what it was set "
             "up\nfor. A node with such a line does not start:\n")
    text += listed([name for name in names if name in needed and name not in own]) + ".\n"
    rest = [name for name in names if name not in {*own, *aliases, *idle, *needed, "include", "user"}]
    return text + (f"\n**Not known**, and refused like any other word:\n{listed(rest)}.\n" if rest else "")


def page() -> str:
    ours = read_table()
    redis = read_redis()
    theirs = {name for group in redis.groups.values() for name in group}
    notes = read_notes(theirs)
    text = HEAD + "| reach | on the client port | on the direct port |\n|---|---|---|\n"
    text += "".join(f"| {reach} | {client} | {direct} |\n" for reach, (client, direct) in REACHES.items())
    text += "\n"
    for group, title in GROUPS.items():
        text += group_text(title, redis.groups[group], ours, notes)
    return text + own_text(ours, theirs) + configuration_text(redis.names)


def main() -> int:
    text = page()
    if sys.argv[1:] == ["--check"]:
        if PAGE.exists() and PAGE.read_text(encoding="utf-8") == text:
            return 0
        print("docs/compatibility.md is out of date: run tools/make_compatibility.py")
        return 1
    if sys.argv[1:]:
        sys.exit(__doc__)
    PAGE.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
