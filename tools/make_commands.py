#!/usr/bin/env python3
"""Makes docs/commands.md: the syntax of each command that a client may send, from the command table.

usage: make_commands.py [--check]    --check: writes nothing; ends with 1 if the page is out of date
"""

import re
import subprocess
import sys
from dataclasses import dataclass

from make_compatibility import GROUPS, ROOT, read_notes, read_redis, read_table, table_source

PAGE = ROOT / "docs" / "commands.md"
SHORTHANDS = ROOT / "node" / "commands" / "describe" / "row_shorthands.h"

HEAD = """# Commands

<!-- Made by tools/make_commands.py from the command table. Change the table, not this page. -->

The syntax and the complexity of each command. `COMMAND DOCS` gives the same, and each command with
subcommands also has `HELP`. [Compatibility with Redis](compatibility.md) lists those that Torc refuses.

Send words in capitals as they stand, and replace the others. `[a]` is optional, `a | b` is a choice,
`(a b)` is a group, and `a ...` is one or more.
"""

# By the beginning of a command's name: the page that tells more than the table can.
EXPLANATIONS = {
    "BF.": "[Bloom filters](bloom.md)",
    "FT.": "[search](search.md)",
    "HOTKEYS ": "[hot keys](monitoring.md#hot-keys-and-big-keys)",
    "ITEM.": "[items](internals/protocol.md#items)",
    "JSON.": "[JSON documents](json.md)",
    "SENTINEL ": "[Sentinel clients](connect.md#survive-a-node)",
    "TORC.CHECK ": "[its replies](internals/protocol.md#torccheck)",
    "TORC.GROUP ": "[key groups](key-groups.md)",
    "TORC.LIMIT ": "[rate limits](rate-limits.md)",
    "TORC.LOCK": "[locks](internals/protocol.md#locks)",
    "TORC.ONCE": "[request IDs](internals/protocol.md#torconce)",
    "TORC.RECOVER": "[the runbook](runbook.md#data-files-are-damaged-everywhere)",
    "TORC.RESCUE": "[the runbook](runbook.md#the-majority-is-lost-for-good)",
    "TORC.RING ": "[its replies](internals/protocol.md#torcring)",
    "TORC.SEED": "[its replies](internals/protocol.md#torcseed)",
    "TORC.TENANT ": "[its replies](reference.md#commands-for-tenants)",
    "TORC.UNLOCK": "[locks](internals/protocol.md#locks)",
    "TORC.VIEW": "[its replies](internals/protocol.md#torcview)",
}
# Families that get a section of their own, and not that of their group in the table.
FAMILIES = {"SENTINEL ": "Sentinel port", "ITEM.": "Items of memcached", "TORC.": "Torc's own commands"}
TABLE_GROUPS = {"GROUP_BLOOM": "bf", "GROUP_SORTED_SET": "sorted-set"}  # the others have the name in GROUPS

STRING = r'"((?:[^"\\]|\\.)*)"'
ROW_START = re.compile(r'\{\s*"([a-z._|-]+)",\s*-?\d+,')
ROW_TEXTS = re.compile(rf"(GROUP_\w+),\s*\w+,\s*{STRING},\s*{STRING},\s*{STRING}")
ROW_SYNTAX = re.compile(rf"\.syntax =\s*\(?{STRING}")
ARGUMENT_TYPE = re.compile(r":(int|double|time|key|pattern|string)\b")  # see node/admin/command_syntax.h


@dataclass
class Row:
    section: str
    summary: str
    complexity: str
    syntax: str


def expanded_table() -> str:
    """The rows build their texts with macros. So this is what the compiler sees, but without headers."""
    source = re.sub(r"^#include.*", "", SHORTHANDS.read_text(encoding="utf-8") + table_source(), flags=re.M)
    expanded = subprocess.run(["gcc", "-E", "-P", "-w", "-x", "c", "-"], input=source, stdout=subprocess.PIPE,
                              text=True, check=True).stdout
    return re.sub(r'(?<!\\)"\s+"(?![,)])', "", expanded)


def section_of(name: str, group: str) -> str:
    for beginning, title in FAMILIES.items():
        if name.startswith(beginning):
            return title
    return GROUPS[TABLE_GROUPS.get(group, group.removeprefix("GROUP_").lower())]


def read_row(name: str, source: str) -> Row:
    texts = ROW_TEXTS.search(source)
    if texts is None:
        sys.exit(f"make_commands: the row of {name} is not understood")
    group, summary, _, complexity = texts.groups()
    syntax = ROW_SYNTAX.search(source)
    arguments = ARGUMENT_TYPE.sub("", syntax[1]).replace('\\"', '"') if syntax else ""
    return Row(section_of(name, group), summary, complexity, f"{name} {arguments}".strip())


def public_rows(notes: dict[str, str]) -> dict[str, Row]:
    parts = ROW_START.split(expanded_table())
    sources = {name.upper().replace("|", " "): source for name, source in zip(parts[1::2], parts[2::2])}
    return {name: read_row(name, sources[name]) for name, command in sorted(read_table().items())
            if not (command.internal or command.container or command.refused or name.endswith(" HELP")
                    or notes.get(name, "").startswith("refused: "))}


def as_text(text: str) -> str:
    """So that Markdown does not take the stars of O(N*M) for emphasis."""
    return re.sub(r"[*<\[]", r"\\\g<0>", text)


def entry(name: str, row: Row, differs: bool) -> str:
    sentences = [as_text(row.summary), f"Complexity: {as_text(row.complexity).rstrip('.')}."]
    sentences += [f"See {link}." for beginning, link in EXPLANATIONS.items() if name.startswith(beginning)]
    if differs:
        sentences.append("It [differs from Redis](compatibility.md#differences).")
    return f"\n### {name}\n\n`{row.syntax}`\n\n{' '.join(sentences)}\n"


def page() -> str:
    notes = read_notes({name for group in read_redis().groups.values() for name in group})
    rows = public_rows(notes)
    text = HEAD
    for section in [*GROUPS.values(), *FAMILIES.values()]:
        entries = [entry(name, row, name in notes) for name, row in rows.items() if row.section == section]
        if entries:
            text += f"\n## {section}\n" + "".join(entries)
    return text


def main() -> int:
    if sys.argv[1:] not in ([], ["--check"]):
        sys.exit(__doc__)
    text = page()
    if not sys.argv[1:]:
        PAGE.write_text(text, encoding="utf-8")
    elif not PAGE.exists() or PAGE.read_text(encoding="utf-8") != text:
        print("docs/commands.md is out of date: run tools/make_commands.py")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
