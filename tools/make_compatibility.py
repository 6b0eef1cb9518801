#!/usr/bin/env python3
"""Makes docs/compatibility.md: what becomes of each command and each configuration name of Redis.

usage: make_compatibility.py [--check]    --check: writes nothing; ends with 1 if the page is out of date

The commands of Torc come from the rows of its table, its configuration names from node/config/, those of
Redis from tools/redis_names.txt, and what differs on purpose from tools/compatibility_notes.txt.
"""

import re
import sys
import textwrap
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs" / "compatibility.md"
WIDTH = 112

HEAD = """# Compatibility with Redis

<!-- Made by tools/make_compatibility.py from the command table. Change its notes, not this page. -->

Torc has the [commands](commands.md) of Redis 7.4, and some of Redis 8 and Valkey 9.
Look up a command or a name of `redis.conf` here. A command without a note behaves as in Redis, in RESP2 and
RESP3. Where Redis 8.8 and Valkey 9 differ, Torc follows Redis.
[Torc for Redis users](for-redis-users.md) has the differences that most people meet.

"""
SCOPES = """## Scope

On the client port, a command on keys takes keys of any slots, and is atomic. On the direct port its keys must
be in one slot of that node. A command without keys concerns the node that you ask. There are two exceptions.

These commands are [not always atomic](guarantees.md#what-is-not-atomic) across slots, outside of `MULTI` and
scripts:
{split}.

These commands cover all nodes, if you send them to the client port:
{cluster}.

"""
WITHOUT_KEYS = """## Commands without keys in MULTI and scripts

These work in both: `SELECT`, `PING`, `ECHO`, `TIME`, `PUBLISH`, `SPUBLISH`, `KEYS`, `SCAN`, `DBSIZE`,
`RANDOMKEY`, `FLUSHDB`, `FLUSHALL` and `PUBSUB`. `SCRIPT EXISTS` and `SCRIPT LOAD` work only in `MULTI`.

These work in both, but in `MULTI` they run after the commit: `INFO`, `WAIT`, `WAITAOF`, `LASTSAVE`, `LOLWUT`,
`CLUSTER KEYSLOT`, the subcommands of `COMMAND`, and every `HELP`. In a script they concern the script's node.

These work in neither: `SAVE`, `SHUTDOWN`, `MONITOR`, `CLIENT REPLY` and `CLIENT CACHING`.

All others, such as `CONFIG SET` and `FUNCTION LOAD`, work only in `MULTI`, and run in order after the commit.
Other clients' commands may come in between. If the client's node fails at that moment, they are not executed.
So a transaction may have no command on keys after `SWAPDB`, `AUTH`, `HELLO` or `CLIENT TRACKING`, no `FCALL`
after a change of functions, and no `EVALSHA` after `SCRIPT FLUSH`.

"""
SENTINEL = """## Sentinel

At the [Sentinel port](connect.md#survive-a-node), any master name works, but `SENTINEL MASTERS` lists only
`--sentinel-name` and the key groups. Commands that would change the node, such as `SHUTDOWN`, are refused.
Subscribers get `+switch-master`, `+sdown`, `-sdown`, `+odown`, `+sentinel` and `+slave`.
A node without a lease closes the connections to this port, so that clients try the next sentinel.

"""


class Scope(Enum):
    PLAIN = auto()  # its keys, or this node
    SPLIT = auto()
    CLUSTER = auto()


GROUPS = {
    "string": "Strings", "generic": "Keys", "list": "Lists", "hash": "Hashes", "set": "Sets",
    "sorted-set": "Sorted sets", "stream": "Streams", "bitmap": "Bitmaps", "hyperloglog": "HyperLogLogs",
    "geo": "Geo", "pubsub": "Pub/sub", "transactions": "Transactions", "scripting": "Scripts and functions",
    "connection": "Connection", "server": "Server", "cluster": "Cluster",
    "newer": "Of Redis 8 and Valkey 9", "json": "JSON", "bf": "Bloom filters", "search": "Search",
}

ROW = re.compile(r'\{"([a-z._|-]+)",\s*(-?\d+),\s*([A-Z_|\s0]+),\s*(ROUTE_\w+),\s*([\w, -]+?),\s*(GROUP_\w+),'
                 r'\s*(\w+),\s*((?:"[^"]*"\s*)+)')
REFUSED_ROW = re.compile(r'PLACED_BY_HAND\("([a-z-]+)", -?\d+,\s*"Refused: ([^"]*)",')


@dataclass
class Command:
    scope: Scope
    summary: str
    internal: bool = False
    container: bool = False
    refused: bool = False


@dataclass
class Redis:
    groups: dict[str, list[str]] = field(default_factory=dict)  # of commands
    names: list[str] = field(default_factory=list)  # of the configuration


def scope_of(name: str, route: str, flags: str, handler: str) -> Scope:
    if route == "ROUTE_SPLIT" and "SCRIPT" not in flags and "KEY_STREAMS" not in flags:
        return Scope.SPLIT
    passed_on = (name in ("swapdb", "monitor", "slowlog|get", "clusterscan")  # by their handlers
                 or name.startswith("ft.") or handler in ("hotkeys_command", "commandlog_get_command"))
    return Scope.CLUSTER if passed_on or route.startswith("ROUTE_ALL") else Scope.PLAIN


def table_source() -> str:
    paths = sorted([*ROOT.glob("node/command_table/*.c"), *ROOT.glob("node/**/command_rows.c")])
    return "".join(path.read_text(encoding="utf-8") for path in paths)


def read_table() -> dict[str, Command]:
    """By name, as clients write it."""
    source = table_source()
    internal = ["COMMAND_INTERNAL", *re.findall(r"^#define (\w+) .*COMMAND_INTERNAL", source, re.MULTILINE)]
    commands = {}
    for name, _, flags, route, _, _, handler, summary in ROW.findall(source):
        summary = "".join(re.findall(r'"([^"]*)"', summary))
        refused = handler in ("refused_command", "cluster_unsupported_command")
        commands[name.upper().replace("|", " ")] = Command(
            scope_of(name, route, flags, handler),
            re.sub("^Refused[:,] ", "", summary).rstrip(".") if refused else summary,
            any(flag in flags for flag in internal), handler == "NULL", refused)
    for name, reason in REFUSED_ROW.findall(source):
        commands["CLUSTER " + name.upper()] = Command(Scope.PLAIN, reason.rstrip("."), refused=True)
    written = len(re.findall(r'^    (?:\{"[a-z]|PLACED_BY_HAND\(")', source, re.MULTILINE))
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
            redis.groups.setdefault(group, []).append(line)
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
            if name in notes:
                sys.exit(f"make_compatibility: {name} has two notes")
            notes[name] = text
    return notes


def listed(names: list[str]) -> str:
    text = ", ".join(f"`{name}`".replace(" ", "~") for name in names)
    return textwrap.fill(text, WIDTH, break_long_words=False, break_on_hyphens=False).replace("~", " ")


def table(title: str, column: str, texts: dict[str, str]) -> str:
    """Commands with the same text share a row."""
    rows: dict[str, list[str]] = {}
    for name, text in texts.items():
        rows.setdefault(text, []).append(f"`{name}`")
    return (f"## {title}\n\n| commands | {column} |\n|---|---|\n"
            + "".join(f"| {', '.join(names)} | {text} |\n" for text, names in rows.items()) + "\n")


def commands_text(redis: Redis, ours: dict[str, Command]) -> str:
    text = "## Commands\n\nEach command with subcommands also has `HELP`.\n\n"
    for group, title in GROUPS.items():
        names = [name for name in redis.groups[group] if name in ours and not ours[name].refused]
        text += f"**{title}**\n{listed([name for name in names if not name.endswith(' HELP')])}.\n\n"
    missing = [name for group in redis.groups.values() for name in group if name not in ours]
    return text + (f"**Not there yet**\n{listed(missing)}.\n\n" if missing else "")


def own_commands_text(summaries: dict[str, str]) -> str:
    """Commands that another page explains, or that only tests and Torc's tools need, are merely named."""
    families = ("DEBUG ", "HOTKEYS ", "ITEM.", "SENTINEL ", "TORC.CHECK ", "TORC.FT.", "TORC.GROUP ",
                "TORC.LIMIT ", "TORC.RING ", "TORC.SEED", "TORC.TENANT ", "TORC.VIEW")
    named = [name for name in summaries if name.startswith(families)]
    described = {name: summary for name, summary in summaries.items() if name not in named}
    return (table("Other commands", "what it does", described)
            + "[The reference](commands.md) has their syntax, and describes the rest:\n"
            + f"{listed(named)}.\n\n")


NEAREST_VALUES = """
**Values that Torc lacks** become the nearest that it has, also in `CONFIG SET`. The log says so, and
`CONFIG GET` shows what is in force:

| Redis | Torc |
|---|---|
| `maxmemory-policy allkeys-lrm`, `volatile-lrm` | `allkeys-lru`, `volatile-lru`: reads count too |
| `appendfsync no` | `everysec` |
| `log-format legacy`, `logfmt` | `text` |
| the letters `ocarSTIV` of `notify-keyspace-events` | no such events; the other letters count |
| a number above Torc's range, such as `databases 10000` | the highest value |
"""


def strings(source: str, array: str) -> list[str]:
    match = re.search(rf"\b{array}\[\] = \{{(.*?)\n\}};", source, re.DOTALL)
    if match is None:
        sys.exit(f"make_compatibility: there is no array named {array}")
    return re.findall(r'"([^"]*)"', match[1])


def configuration_text(names: list[str]) -> str:
    folder = ROOT / "node" / "config"
    own = {name for table in folder.glob("config_table_*.c")
           for name in re.findall(r'\.name = "([^"]+)"', table.read_text(encoding="utf-8"))}
    config = (folder / "config.c").read_text(encoding="utf-8")
    others = strings(config, "aliases")
    aliases = dict(zip(others[::2], others[1::2]))
    redis_names = (folder / "redis_names.c").read_text(encoding="utf-8")
    idle, needed = strings(redis_names, "idle"), strings(redis_names, "needed")
    text = "## Configuration\n\nThese names of a `redis.conf` are options of Torc too:\n"
    text += listed([name for name in names if name in {*own, "include", "user"} - aliases.keys()]) + ".\n"
    text += "\nThese stand for an option of Torc:\n\n| Redis | Torc |\n|---|---|\n"
    text += "".join(f"| `{name}` | `{aliases[name]}` |\n" for name in names if name in aliases)
    text += NEAREST_VALUES
    text += "\n**These have no effect.** The node accepts them, and says so:\n"
    text += listed([name for name in names if name in idle and name not in own]) + ".\n"
    text += ("But `save` and `appendonly` "
             "[can turn persistence on](persistence.md#rediss-settings-of-persistence).\n")
    text += ("\n**These are refused.** A node with such a line does not start, unless the value asks for "
             "nothing,\nlike `no`, `\"\"` or `replicaof no one`:\n")
    text += listed([name for name in names if name in needed and name not in own]) + ".\n"
    rest = [name for name in names if name not in {*own, *aliases, *idle, *needed, "include", "user"}]
    return text + (f"\n**Not known**, and refused like any other word:\n{listed(rest)}.\n" if rest else "")


def page() -> str:
    ours = read_table()
    redis = read_redis()
    theirs = {name for group in redis.groups.values() for name in group}
    notes = read_notes(theirs)
    for name in [name for name, note in notes.items() if note.startswith("refused: ")]:
        ours[name] = Command(Scope.PLAIN, notes.pop(name).removeprefix("refused: "), refused=True)
    refused = {name: command.summary for name, command in ours.items() if command.refused}
    public = {name: command for name, command in sorted(ours.items())
              if not command.internal and not command.container and not name.endswith(" HELP")}
    scopes = {scope.name.lower(): listed([name for name, command in public.items() if command.scope == scope])
              for scope in Scope}
    own = {name: command.summary for name, command in public.items()
           if name not in theirs and not command.refused}
    return (HEAD + SCOPES.format(**scopes) + table("Differences", "difference", notes)
            + WITHOUT_KEYS + SENTINEL
            + table("Refused", "reason", dict(sorted(refused.items()))) + commands_text(redis, ours)
            + own_commands_text(own) + configuration_text(redis.names))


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
